//! Maps `Application: ChanSpy` to call monitoring.

use strowger_api::Action;

use super::dial_string::arguments;
use crate::ami::Manager;
use crate::ami::call_actions::all;
use crate::ami::channel::bridged;
use crate::ami::message::Request;
use crate::ami::response::Outcome;

impl Manager {
    /// Rings the `supervisor` extension and returns the monitored call, or `None` if it was already monitoring and only
    /// the mode changed.
    pub(super) async fn spy(&self, request: &Request, at: &str) -> Outcome<Option<String>> {
        let (wanted, options) = arguments(request);
        // ExtenSpy names an extension and its context.
        let resource = wanted.split_once('/').map_or(wanted, |(_, resource)| resource);
        let endpoint = resource.split('@').next().unwrap_or(resource).trim_end_matches('-');
        let calls = self.session.calls();
        let channel = all(&calls)
            .filter(|one| {
                one.endpoint() == endpoint || one.name().eq_ignore_ascii_case(wanted) || one.unique_id() == wanted
            })
            .min_by_key(|one| (!one.leg.is_answered, bridged(one.call).is_empty(), one.is_holding()))
            .ok_or("No such channel")?;
        let is_listening = channel.call.row.listeners.iter().any(|one| one.at.as_str() == at && one.since.is_some());
        let call = channel.call.id.to_string();
        let listen = Action::CallListen {
            call: call.clone(),
            at: at.to_owned(),
            mode: Some(mode(options).to_owned()),
            whisper_to: (mode(options) == "whisper").then(|| channel.leg.id.to_string()),
        };
        self.session.command(listen).await?;
        Ok((!is_listening).then_some(call))
    }
}

/// The monitoring mode for ChanSpy's options, whose arguments are in brackets.
fn mode(options: &str) -> &'static str {
    let flags: String = options.split(['(', ')']).step_by(2).collect();
    if flags.contains('B') {
        "join"
    } else if flags.contains(['w', 'W']) {
        "whisper"
    } else {
        "listen"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_arguments_select_no_mode() {
        assert_eq!(["qg(Bw)b", "v(2)w", "qB"].map(mode), ["listen", "whisper", "join"]);
    }
}
