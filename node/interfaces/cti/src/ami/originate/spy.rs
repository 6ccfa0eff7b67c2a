//! Maps `Application: ChanSpy` to call monitoring.

use strowger_api::Action;

use super::dial_string::arguments;
use crate::ami::Manager;
use crate::ami::call_actions::all_channels;
use crate::ami::channel::bridged;
use crate::ami::message::Request;
use crate::ami::response::Outcome;

impl Manager {
    /// Rings the `supervisor` extension and returns the monitored call, or `None` if it was already monitoring and only
    /// the mode changed.
    pub(super) async fn spy(&self, request: &Request, supervisor: &str) -> Outcome<Option<String>> {
        let (target, options) = arguments(request);
        // ExtenSpy names an extension and its context.
        let resource = target.split_once('/').map_or(target, |(_, resource)| resource);
        let endpoint = resource.split('@').next().unwrap_or(resource).trim_end_matches('-');
        let calls = self.session.calls();
        let channel = all_channels(&calls)
            .filter(|channel| {
                channel.endpoint() == endpoint
                    || channel.name().eq_ignore_ascii_case(target)
                    || channel.unique_id() == target
            })
            .min_by_key(|channel| (!channel.leg.is_answered, bridged(channel.call).is_empty(), channel.is_holding()))
            .ok_or("No such channel")?;
        let is_monitoring = channel
            .call
            .row
            .monitors
            .iter()
            .any(|monitor| monitor.extension.as_str() == supervisor && monitor.since.is_some());
        let call = channel.call.id.to_string();
        let action = Action::CallMonitor {
            call: call.clone(),
            at: supervisor.to_owned(),
            mode: Some(monitor_mode(options).to_owned()),
            whisper_to: (monitor_mode(options) == "whisper").then(|| channel.leg.id.to_string()),
        };
        self.session.command(action).await?;
        Ok((!is_monitoring).then_some(call))
    }
}

/// The monitoring mode for ChanSpy's options, whose arguments are in brackets.
fn monitor_mode(options: &str) -> &'static str {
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
    fn option_arguments_do_not_affect_the_mode() {
        assert_eq!(["qg(Bw)b", "v(2)w", "qB"].map(monitor_mode), ["listen", "whisper", "join"]);
    }
}
