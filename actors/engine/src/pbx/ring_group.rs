//! Ring groups: several extensions ring for one call, simultaneously or in sequence. An unanswered call goes to the
//! group's fallback.
//!
//! Invariants: a member with unconditional forwarding or DND, or who is unreachable, is skipped; members' other
//! forwarding settings are ignored; the number of groups that a call passes through in a row is bounded.

use strowger_model::call::{Cause, DesiredLegState, Disposition, LegRow};
use strowger_model::ids::{CallId, Extension, TenantKey};

use crate::Engine;

impl Engine {
    /// Whether a member can be rung for a group call: available, and not already on the call.
    pub(crate) fn can_ring_member(&self, id: CallId, key: &TenantKey<Extension>) -> bool {
        let is_on_call = self.state.calls.get(&id).is_some_and(|call| {
            let is_member = |leg: &LegRow| self.party_at(call, leg).extension.as_ref() == Some(&key.1);
            let is_active = |leg: &LegRow| leg.is_live() && !matches!(leg.desired, DesiredLegState::End(_));
            call.legs.iter().any(|leg| is_active(leg) && is_member(leg))
        });
        !is_on_call && self.is_member_available(key, Some(id))
    }

    /// Rings a destination outside the group. If `ring` fails, the call is left unchanged, since other phones may still
    /// be ringing.
    pub(crate) fn ring_non_member(
        &mut self,
        id: CallId,
        ring: impl FnOnce(&mut Self) -> Option<(Disposition, Cause)>,
    ) -> Option<(Disposition, Cause)> {
        let call = self.state.calls.get(&id)?;
        let before = (call.stage.clone(), call.external_target.clone());
        self.restart_ring_timeout(id);
        let failure = ring(self);
        if let Some(call) = self.state.calls.get_mut(&id).filter(|_| failure.is_some()) {
            (call.stage, call.external_target) = before;
        }
        failure
    }
}
