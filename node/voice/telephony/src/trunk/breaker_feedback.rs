//! Reports a carrier's responses to automatically dialled calls to the state machine, which feeds them into the trunk's
//! circuit breaker.

use strowger_actors::ports::LegEvent;
use strowger_model::breaker::dial::CarrierResponse;
use strowger_model::ids::{CallId, LegId};
use strowger_platform::external_error::redact;
use strowger_sip::leg::LegEvent as SipEvent;
use strowger_sip::transport::UNDELIVERED;

use crate::Shared;
use crate::legs::report_event;

/// True for a campaign call, callback or fax that is currently being dialled. Always false below feature level 3.
pub(super) fn is_automatic(shared: &Shared, call: CallId) -> bool {
    shared.state.read().calls.get(&call).is_some_and(|call| call.auto_dialling().is_some())
}

/// Reports a response unless the call's row already has it.
pub(crate) fn on_leg_event(shared: &Shared, leg: LegId, event: &SipEvent) -> Option<()> {
    if !matches!(event, SipEvent::Ringing | SipEvent::Progress { .. } | SipEvent::Failed { .. }) {
        return None;
    }
    let progress = shared.with_call(leg, |_, call| Some(call.auto_dialling()?.progress.clone()))?;
    let response = match event {
        _ if progress.leg != leg => return None,
        SipEvent::Ringing | SipEvent::Progress { status: 180, .. } if progress.ringing_at.is_none() => {
            CarrierResponse::Ringing
        }
        SipEvent::Progress { status: 181.., .. } if !progress.has_progress => CarrierResponse::Progress,
        SipEvent::Failed { status, reason, retry_after_s, q850 } if reason != UNDELIVERED => {
            let phrase = redact(&reason.replace(char::is_control, " "));
            let cause = q850.map(|cause| format!(", Q.850 cause {cause}")).unwrap_or_default();
            let retry = retry_after_s.map(|seconds| format!(", Retry-After {seconds}")).unwrap_or_default();
            CarrierResponse::Final(format!("{status} {phrase:.150}{cause}{retry}"), *retry_after_s)
        }
        _ => return None,
    };
    report_event(shared, leg, LegEvent::Carrier(response));
    Some(())
}
