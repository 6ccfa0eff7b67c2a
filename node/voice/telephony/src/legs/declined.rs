//! Somebody declines a call at one phone, or the phone sends it to a number that leads nowhere, while another phone of
//! the same person has not even said that it got the call: that one is unplugged, and the caller does not wait for it
//! any longer.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_model::call::{DesiredLegState, LegRole};
use strowger_model::ids::LegId;
use strowger_sip::leg::Leg;
use strowger_state::pbx::forward::is_forwarded_by;
use strowger_supervisor::task;

use super::super::Shared;
use super::log_leg_error;

/// A phone that is there has sent 100 or 180 by then.
const HEARD_WITHIN: Duration = Duration::from_millis(500);

/// A phone has refused its call with this status. If a person did that, phones that say nothing stop ringing.
pub(super) fn on_rejected(shared: &Arc<Shared>, leg: LegId, status: u16) {
    if matches!(status, 486 | 600 | 603) {
        give_up_silent(shared, leg, Duration::ZERO);
    }
}

/// A phone has sent its call on to another number. If nobody rings there, phones that say nothing stop ringing.
pub(super) fn on_redirected(shared: &Arc<Shared>, leg: LegId) {
    // The state knows by then whom the other number rings.
    give_up_silent(shared, leg, HEARD_WITHIN);
}

/// Ends the calls to other phones of the same party that say nothing, after `pause` at the earliest.
fn give_up_silent(shared: &Arc<Shared>, leg: LegId, pause: Duration) {
    for (other, sip, began) in others(shared, leg) {
        let shared = Arc::clone(shared);
        task::spawn(async move {
            let rest = HEARD_WITHIN.saturating_sub(began.elapsed());
            tokio::time::sleep(rest.max(pause)).await;
            // Without its lease this node sends nothing, so that the silence proves nothing.
            if shared.cluster.lease_valid() && !rings_elsewhere(&shared, other) {
                log_leg_error(other, sip.abort_if_no_response());
            }
        });
    }
}

/// True while somebody rings to whom another phone of the same extension has sent the call.
fn rings_elsewhere(shared: &Shared, leg: LegId) -> bool {
    let is_forwarded = shared.with_call(leg, |_, call| {
        let role = &call.leg(leg)?.role;
        Some(matches!(role, LegRole::Extension(extension) if is_forwarded_by(call, extension)))
    });
    is_forwarded == Some(true)
}

/// The other legs to phones of the same party, and when their calls were sent.
fn others(shared: &Shared, leg: LegId) -> Vec<(LegId, Leg, Instant)> {
    let rung: Option<Vec<LegId>> = shared.with_call(leg, |_, call| {
        let own = call.legs.iter().find(|row| row.id == leg).map(|row| &row.role);
        let own = own.filter(|role| matches!(role, LegRole::Extension(_) | LegRole::Agent(_)))?;
        let others = call.legs.iter().filter(|row| row.id != leg && row.role == *own);
        let others = others.filter(|row| row.is_live() && row.want == DesiredLegState::Alert);
        Some(others.map(|row| row.id).collect())
    });
    let sent = |leg: LegId| {
        let sent = |entry: &mut super::LegEntry| Some((leg, entry.sip.clone()?, entry.began));
        shared.legs.with_entry(leg, sent).flatten()
    };
    rung.into_iter().flatten().filter_map(sent).collect()
}
