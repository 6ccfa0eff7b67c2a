//! Leg recovery: after a re-INVITE failover, the call's new owner redials a phone whose dialog did not survive.
//!
//! Meanwhile the leg keeps its ID and is marked as holding, so stages, agents, recordings and statistics see only a
//! hold. If the phone does not answer within the grace period, the leg ends like that of an unresponsive phone (see
//! `stages::party_loss`).

use strowger_model::call::{Cause, DesiredLegState, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Starts the grace period, or restarts it after a further failover.
    pub(super) fn begin_leg_recovery(&mut self, id: CallId, leg: LegId) -> Option<()> {
        let now = self.state.meta.now;
        let until = now.plus(limits::LEG_RECOVERY_MS);
        let row = self.state.calls.leg_mut(id, leg).filter(|row| row.is_established())?;
        row.recovery_until = Some(until);
        let was_held = std::mem::replace(&mut row.held, true);
        self.state.set_deadline(until, Deadline::Call(id));
        self.event("call.leg_lost", id, [("leg", leg.to_string().into())]);
        self.hold_updated(id, leg, now, !was_held);
        Some(())
    }

    /// Completes recovery once the phone answers the new dialog. A hold set by command persists, but a hold set by the
    /// phone ended with its old dialog.
    pub(super) fn finish_leg_recovery(
        &mut self,
        id: CallId,
        leg: LegId,
        store_dialog: impl FnOnce(&mut LegRow),
    ) -> Option<()> {
        let row = self.state.calls.leg_mut(id, leg)?;
        store_dialog(row);
        (row.recovery_until, row.held) = (None, row.held_by_command);
        let is_resumed = !row.held;
        self.event("call.leg_recovered", id, [("leg", leg.to_string().into())]);
        self.hold_updated(id, leg, self.state.meta.now, is_resumed);
        Some(())
    }

    pub(super) fn on_leg_recovery_deadline(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let legs = self.state.calls.legs(id);
        let due = legs.filter(|leg| leg.is_recovering() && leg.recovery_until <= Some(now));
        let due: Vec<LegId> = due.map(|leg| leg.id).collect();
        for leg in due {
            self.mark_ending(id, leg, Cause::NO_RESPONSE);
        }
    }

    /// Treats an expired or failed recovery as a dead phone, and returns the cause to use.
    pub(super) fn fail_leg_recovery(&mut self, id: CallId, leg: LegId, cause: Cause) -> Option<Cause> {
        let row = self.state.calls.leg(id, leg)?;
        let has_expired = row.recovery_until.is_some() && row.desired == DesiredLegState::End(Cause::NO_RESPONSE);
        if !(has_expired || row.is_recovering() && cause.status != Cause::NORMAL.status) {
            return None;
        }
        // Undo any release, so that the stage sees a lost phone, not a leg that we hung up (see
        // `reroute_orphaned_peer`).
        self.state.calls.leg_mut(id, leg)?.desired = DesiredLegState::Answer;
        Some(Cause::NO_RESPONSE)
    }
}
