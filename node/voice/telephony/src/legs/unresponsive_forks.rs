//! Aborts unresponsive forks once a user declines a call on one phone, or redirects it to an invalid number. A phone of
//! the same user that has sent no provisional response is presumably unplugged, so the caller should not wait for it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_model::call::{DesiredLegState, LegRole};
use strowger_model::ids::LegId;
use strowger_sip::leg::Leg;
use strowger_state::pbx::forward::is_forwarded_by;
use strowger_supervisor::task;

use super::super::Shared;
use super::log_leg_error;

/// A reachable phone sends 100 or 180 within this time.
const PROVISIONAL_TIMEOUT: Duration = Duration::from_millis(500);

/// Handles a rejected INVITE. If the status means that the user declined, aborts the unresponsive forks.
pub(super) fn on_rejected(shared: &Arc<Shared>, leg: LegId, status: u16) {
    if matches!(status, 486 | 600 | 603) {
        abort_unresponsive_forks(shared, leg, Duration::ZERO);
    }
}

/// Handles a redirect. Aborts the unresponsive forks unless the redirect target is ringing.
pub(super) fn on_redirected(shared: &Arc<Shared>, leg: LegId) {
    // The delay lets the state machine resolve the redirect target first.
    abort_unresponsive_forks(shared, leg, PROVISIONAL_TIMEOUT);
}

/// Aborts the same party's other forks that have not responded, after at least `min_delay`.
fn abort_unresponsive_forks(shared: &Arc<Shared>, leg: LegId, min_delay: Duration) {
    for (other, sip, started) in sibling_forks(shared, leg) {
        let shared = Arc::clone(shared);
        task::spawn(async move {
            let remaining = PROVISIONAL_TIMEOUT.saturating_sub(started.elapsed());
            tokio::time::sleep(remaining.max(min_delay)).await;
            // A node without a lease sends nothing, so a missing response proves nothing.
            if shared.cluster.lease_valid() && !is_redirect_ringing(&shared, other) {
                log_leg_error(other, sip.abort_if_no_response());
            }
        });
    }
}

/// Whether the call is ringing at a target that another phone of this extension redirected it to.
fn is_redirect_ringing(shared: &Shared, leg: LegId) -> bool {
    let is_forwarded = shared.with_call(leg, |_, call| {
        let role = &call.leg(leg)?.role;
        Some(matches!(role, LegRole::Extension(extension) if is_forwarded_by(call, extension)))
    });
    is_forwarded == Some(true)
}

/// The other alerting legs to the same party, with their start times.
fn sibling_forks(shared: &Shared, leg: LegId) -> Vec<(LegId, Leg, Instant)> {
    let alerting: Option<Vec<LegId>> = shared.with_call(leg, |_, call| {
        let own_role = call.legs.iter().find(|row| row.id == leg).map(|row| &row.role);
        let own_role = own_role.filter(|role| matches!(role, LegRole::Extension(_) | LegRole::Agent(_)))?;
        let others = call.legs.iter().filter(|row| row.id != leg && row.role == *own_role);
        let others = others.filter(|row| row.is_live() && row.desired == DesiredLegState::Alert);
        Some(others.map(|row| row.id).collect())
    });
    let fork_info = |leg: LegId| {
        let read = |entry: &mut super::LegEntry| Some((leg, entry.sip.clone()?, entry.created_at));
        shared.legs.with_entry(leg, read).flatten()
    };
    alerting.into_iter().flatten().filter_map(fork_info).collect()
}
