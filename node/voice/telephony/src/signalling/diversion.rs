//! Builds the Diversion (RFC 5806) and History-Info (RFC 7044) headers of a forwarded call.

use strowger_dialplan::numbering;
use strowger_model::call::{CallRow, ForwardReason, LegRole, LegRow};
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_sip::message::{HeaderName, Uri};
use strowger_state::pbx::forward::DiversionEntry;

use crate::Shared;

/// The headers for a leg to `to`, with our host or a carrier's. Empty if the call was not forwarded.
pub fn headers(shared: &Shared, call: &CallRow, leg: &LegRow, to: &Uri, host: &str) -> Vec<(HeaderName, String)> {
    let diverted = {
        let state = shared.state.read();
        let mut diverted = state.diversions(call, leg);
        let site = state.site(&call.tenant);
        if let LegRole::Trunk(name, _) = leg.transport_role()
            && let Some((site, trunk)) = site.and_then(|site| Some((site, site.trunks.get(name)?)))
        {
            for entry in &mut diverted {
                entry.number = numbering::format_caller_id(site, trunk, &entry.number);
            }
        }
        diverted
    };
    format_headers(&diverted, to, host)
}

fn format_headers(diverted: &[DiversionEntry], to: &Uri, host: &str) -> Vec<(HeaderName, String)> {
    if diverted.is_empty() {
        return Vec::new();
    }
    let uri = |entry: &DiversionEntry| Uri::sip(Some(&entry.number), host, None);
    // Diversion lists the most recent entry first.
    let diversion = diverted.iter().rev();
    let diversion = diversion.map(|entry| format!("<{}>;reason={};counter=1", uri(entry), reason(entry.reason)));
    let diversion: Vec<String> = diversion.collect();
    let mut index = "1".to_owned();
    let mut history = Vec::new();
    let targets = diverted.iter().map(uri).chain([to.clone()]);
    for (n, target) in targets.enumerate() {
        // Each target after the first was reached from the previous one.
        history.push(match n.checked_sub(1).and_then(|previous| diverted.get(previous)) {
            None => format!("<{target}>;index={index}"),
            Some(previous) => {
                let from = index.clone();
                index.push_str(".1");
                format!("<{target};cause={}>;index={index};mp={from}", cause(previous.reason))
            }
        });
    }
    vec![(HeaderName::Diversion, diversion.join(", ")), (HeaderName::HistoryInfo, history.join(", "))]
}

/// The reason in Diversion (RFC 5806 §4).
fn reason(reason: ForwardReason) -> &'static str {
    match reason {
        ForwardReason::Phone | ForwardReason::Transfer => "deflection",
        ForwardReason::FollowMe => "follow-me",
        ForwardReason::Setting(ForwardWhen::Always) => "unconditional",
        ForwardReason::Setting(ForwardWhen::Busy) => "user-busy",
        ForwardReason::Setting(ForwardWhen::NoAnswer) => "no-answer",
        ForwardReason::Setting(ForwardWhen::Unreachable) => "unavailable",
    }
}

/// The cause in the URI of the new target (RFC 4458 §2).
fn cause(reason: ForwardReason) -> u16 {
    match reason {
        ForwardReason::Phone | ForwardReason::Transfer => 480,
        ForwardReason::FollowMe | ForwardReason::Setting(ForwardWhen::Always) => 302,
        ForwardReason::Setting(ForwardWhen::Busy) => 486,
        ForwardReason::Setting(ForwardWhen::NoAnswer) => 408,
        ForwardReason::Setting(ForwardWhen::Unreachable) => 503,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_forwards_are_listed_in_both_headers() {
        let entry =
            |number: &str, when| DiversionEntry { number: number.to_owned(), reason: ForwardReason::Setting(when) };
        let diverted = [entry("1002", ForwardWhen::Always), entry("1003", ForwardWhen::Busy)];
        let to = Uri::sip(Some("030123"), "192.0.2.50", None);
        let headers = format_headers(&diverted, &to, "192.0.2.1");
        let diversion = "<sip:1003@192.0.2.1>;reason=user-busy;counter=1, \
                         <sip:1002@192.0.2.1>;reason=unconditional;counter=1";
        let history = "<sip:1002@192.0.2.1>;index=1, \
                       <sip:1003@192.0.2.1;cause=302>;index=1.1;mp=1, \
                       <sip:030123@192.0.2.50;cause=486>;index=1.1.1;mp=1.1";
        assert_eq!(
            headers,
            [(HeaderName::Diversion, diversion.to_owned()), (HeaderName::HistoryInfo, history.to_owned()),]
        );
        assert_eq!(format_headers(&[], &to, "192.0.2.1"), []);
    }
}
