//! Secure DTMF capture on the desktop: the captures that an agent can request, and their results.

use strowger_api as api;
use strowger_model::call::{CallRow, LegRow};
use strowger_model::desktop::notes::{SecureDtmfCapture, WrapUpSummary};
use strowger_model::site::Site;
use strowger_state::State;

pub(crate) fn capture_results(summary: &WrapUpSummary) -> Vec<api::SecureCaptureResult> {
    let result = |capture: &SecureDtmfCapture| api::SecureCaptureResult {
        secret: capture.secret.clone(),
        outcome: capture.outcome.as_str().to_owned(),
        agent: capture.agent.as_ref().map(ToString::to_string),
        at: Some(capture.at.into()),
    };
    summary.secure_captures.iter().map(result).collect()
}

fn secure_dtmf_title(site: &Site, name: &str) -> String {
    let spec = site.desktop.secrets.get(name);
    let title = spec.map(|spec| spec.title.clone());
    let title = title.filter(|title| !title.is_empty());
    title.unwrap_or_else(|| name.to_owned())
}

/// Adds the secure DTMF captures that the agent can request now. While the remote party is entering digits, offers the
/// command to cancel instead.
pub(crate) fn add_to_desk(desk: &mut api::Desk, (state, site): (&State, &Site), current: Option<(&CallRow, &LegRow)>) {
    let Some((call, leg)) = current else {
        return;
    };
    if call.secure_dtmf_requester() == Some(leg.id) {
        desk.available_commands.push("call_reconnect".to_owned());
        if let Some(desk_call) = &mut desk.call {
            "consulting".clone_into(&mut desk_call.state);
            let pending = call.secure_dtmf_name().map(|name| api::SecureCaptureResult {
                secret: secure_dtmf_title(site, name),
                outcome: "asked".to_owned(),
                ..api::SecureCaptureResult::default()
            });
            if pending.is_some() {
                // The summary already has this capture, without a result.
                desk_call.secure_captures.pop();
            }
            desk_call.secure_captures.extend(pending);
        }
        return;
    }
    let secrets = &site.desktop.secrets;
    if secrets.is_empty() || !state.can_request_secure_dtmf(call, leg.id) {
        return;
    }
    let secrets =
        secrets.keys().map(|name| api::DeskSecureCapture { name: name.clone(), title: secure_dtmf_title(site, name) });
    desk.secure_captures = secrets.collect();
    desk.available_commands.push("call_secret".to_owned());
}
