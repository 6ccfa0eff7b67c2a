//! Teardown timeout for legs whose far end does not confirm the hangup.

use std::sync::Arc;
use std::time::Duration;

use strowger_cluster::ticker;
use strowger_model::call::{Cause, LegRole};
use strowger_model::ids::LegId;
use strowger_supervisor::task;

use super::{NodeLegs, ended_event, report_event};
use crate::signalling::late_answer;

/// Time after our BYE or CANCEL at which a leg is considered ended.
const TEARDOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// Teardown timeout for a trunk leg. The carrier may consider the channel busy until it responds, so the channel is not
/// reused earlier.
const TRUNK_TEARDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The SIP reason phrase for a cause; empty for the default phrase.
pub(super) fn reason_phrase(cause: Cause) -> &'static str {
    match cause {
        Cause::NOT_FORWARDED => "Forwarding Failed",
        _ => "",
    }
}

impl NodeLegs {
    /// Reports a leg as ended if its teardown does not complete in time.
    pub(super) fn force_end_after_timeout(&self, leg: LegId) {
        let shared = Arc::clone(&self.shared);
        let is_trunk = shared.with_call(leg, |_, call| {
            Some(match call.leg(leg)?.transport_role() {
                LegRole::Caller => call.from.trunk.is_some(),
                LegRole::Trunk(..) => true,
                LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => false,
            })
        });
        let (timeout, cause) = if is_trunk == Some(true) {
            (TRUNK_TEARDOWN_TIMEOUT, Cause::NO_RESPONSE)
        } else {
            (TEARDOWN_TIMEOUT, Cause::NORMAL)
        };
        task::spawn(async move {
            tokio::time::sleep_until(ticker::aligned_deadline(timeout)).await;
            if let Some(remaining) = late_answer::time_left(&shared, leg) {
                tokio::time::sleep(remaining + timeout).await;
            }
            let is_live = shared.legs.with_entry(leg, |entry| !entry.ended).unwrap_or(false);
            if is_live {
                report_event(&shared, leg, ended_event(cause));
            }
        });
    }
}
