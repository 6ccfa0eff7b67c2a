//! Secure DTMF capture on the desktop: the captures that an agent can request, and their results.

use strowger_api as api;
use strowger_model::call::{CallRow, LegRow};
use strowger_model::desktop::notes::{SecureDtmfCapture, WrapUpSummary};
use strowger_model::site::Site;
use strowger_state::State;

pub(crate) fn capture_results(summary: &WrapUpSummary) -> Vec<api::SecureCaptureResult> {
    let one = |one: &SecureDtmfCapture| api::SecureCaptureResult {
        secret: one.secret.clone(),
        outcome: one.outcome.as_str().to_owned(),
        agent: one.agent.as_ref().map(ToString::to_string),
        at: Some(one.at.into()),
    };
    summary.secrets.iter().map(one).collect()
}

fn title_of(site: &Site, name: &str) -> String {
    let spec = site.workplace.secrets.get(name);
    let title = spec.map(|spec| spec.title.clone());
    let title = title.filter(|title| !title.is_empty());
    title.unwrap_or_else(|| name.to_owned())
}

/// Adds the secrets that the agent can request now. While the remote party is entering digits, the agent can cancel
/// instead.
pub(crate) fn add_to_desk(desk: &mut api::Desk, (state, site): (&State, &Site), own: Option<(&CallRow, &LegRow)>) {
    let Some((call, leg)) = own else {
        return;
    };
    if call.secure_dtmf_requester() == Some(leg.id) {
        desk.can.push("call_reconnect".to_owned());
        if let Some(shown) = &mut desk.call {
            "consulting".clone_into(&mut shown.state);
            let typed = call.secure_dtmf_name().map(|name| api::SecureCaptureResult {
                secret: title_of(site, name),
                outcome: "asked".to_owned(),
                ..api::SecureCaptureResult::default()
            });
            if typed.is_some() {
                // The summary already has this capture, without a result.
                shown.secrets.pop();
            }
            shown.secrets.extend(typed);
        }
        return;
    }
    let secrets = &site.workplace.secrets;
    if secrets.is_empty() || !state.can_request_secure_dtmf(call, leg.id) {
        return;
    }
    let secrets = secrets.keys().map(|name| api::DeskSecureCapture { name: name.clone(), title: title_of(site, name) });
    desk.secrets = secrets.collect();
    desk.can.push("call_secret".to_owned());
}
