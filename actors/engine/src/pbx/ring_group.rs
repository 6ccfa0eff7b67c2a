//! Ring groups: several extensions ring for one call, all at once or one after the other. If nobody
//! answers, the call goes on where the site says.
//!
//! Invariants: a member who forwards all calls, takes none now, or cannot be reached is passed
//! over, and what members forward otherwise does not concern the group; a call passes so many
//! groups in a row and no more.

use strowger_model::call::{Cause, DesiredLegState, Disposition, LegRow};
use strowger_model::ids::{CallId, Extension, TenantKey};

use crate::Engine;

impl Engine {
    /// True if a member can be rung for a call to its group: not the caller, for example.
    pub(crate) fn can_ring_member(&self, id: CallId, key: &TenantKey<Extension>) -> bool {
        let is_there = self.state.calls.get(&id).is_some_and(|call| {
            let is_own = |leg: &LegRow| self.party_at(call, leg).extension.as_ref() == Some(&key.1);
            let stays = |leg: &LegRow| leg.is_live() && !matches!(leg.want, DesiredLegState::End(_));
            call.legs.iter().any(|leg| stays(leg) && is_own(leg))
        });
        !is_there && self.is_member_available(key, Some(id))
    }

    /// Rings somebody who is not in the group. If `ring` finds nobody, the call stays as it was:
    /// other phones may still ring for it.
    pub(crate) fn ring_non_member(
        &mut self,
        id: CallId,
        ring: impl FnOnce(&mut Self) -> Option<(Disposition, Cause)>,
    ) -> Option<(Disposition, Cause)> {
        let call = self.state.calls.get(&id)?;
        let before = (call.stage.clone(), call.outside.clone());
        self.restart_ring_timeout(id);
        let refused = ring(self);
        if let Some(call) = self.state.calls.get_mut(&id).filter(|_| refused.is_some()) {
            (call.stage, call.outside) = before;
        }
        refused
    }
}
