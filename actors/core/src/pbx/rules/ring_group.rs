//! Ring groups: several extensions ring for one call, all at once or one after the other. If nobody
//! answers, the call goes on where the site says.
//!
//! Invariants: a member who forwards all calls, takes none now, or cannot be reached is passed
//! over, and what members forward otherwise does not concern the group; a call passes so many
//! groups in a row and no more.

use crate::call::{Cause, DesiredLegState, Disposition, LegRow};
use crate::ids::{CallId, Extension, GroupName, TenantId};
use crate::state::{State, TenantKey};

impl State {
    /// True if a member can be rung for a call to its group: not the caller, for example.
    pub(crate) fn can_ring_member(&self, id: CallId, key: &TenantKey<Extension>) -> bool {
        let is_there = self.calls.get(&id).is_some_and(|call| {
            let is_own = |leg: &LegRow| self.party_at(call, leg).extension.as_ref() == Some(&key.1);
            let stays =
                |leg: &LegRow| leg.is_live() && !matches!(leg.want, DesiredLegState::End(_));
            call.legs.iter().any(|leg| stays(leg) && is_own(leg))
        });
        !is_there && self.is_member_available(key, Some(id))
    }

    /// True if a member of a group takes this call now, or a new one.
    pub fn is_member_available(&self, key: &TenantKey<Extension>, id: Option<CallId>) -> bool {
        let row = self.forwarding.get(key);
        let forwards = row.is_some_and(|row| row.always.is_some());
        !forwards && !self.is_busy_or_dnd(key, id) && self.is_reachable(key)
    }

    /// True if nobody is there for the calls of a group, and they lead nowhere else.
    pub fn is_group_unavailable(&self, tenant: &TenantId, name: &GroupName) -> bool {
        let spec = self.site(tenant);
        let spec = spec.and_then(|site| site.ring_groups.get(name));
        spec.is_none_or(|spec| {
            let mut members = spec.members.iter();
            let is_there = |member: &Extension| {
                self.is_member_available(&(tenant.clone(), member.clone()), None)
            };
            spec.otherwise.is_none() && spec.outside.is_empty() && !members.any(is_there)
        })
    }

    /// Rings somebody who is not in the group. If `ring` finds nobody, the call stays as it was:
    /// other phones may still ring for it.
    pub(crate) fn ring_non_member(
        &mut self,
        id: CallId,
        ring: impl FnOnce(&mut Self) -> Option<(Disposition, Cause)>,
    ) -> Option<(Disposition, Cause)> {
        let call = self.calls.get(&id)?;
        let before = (call.stage.clone(), call.outside.clone());
        self.restart_ring_timeout(id);
        let refused = ring(self);
        if let Some(call) = self.calls.get_mut(&id).filter(|_| refused.is_some()) {
            (call.stage, call.outside) = before;
        }
        refused
    }
}
