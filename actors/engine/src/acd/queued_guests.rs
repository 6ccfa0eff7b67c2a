//! Strangers in queues: they stand behind the other callers of their priority, and take only a part of the places.
//!
//! They seek an agent as soon as something has come from them: the owner of the call says so. From a *silent* stranger
//! nothing has come yet.

use strowger_model::call::{CallRow, GuestState};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId, QueueName, TenantKey};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// By how much the priority of a caller is lowered in a queue. It is as much as callers gain there until they
    /// are overtaken by nobody: until then, all others of the same priority are served before a stranger.
    pub(crate) fn guest_priority_penalty(&self, id: CallId, queue: &QueueName) -> i64 {
        let call = self.state.calls.get(&id).filter(|call| call.stranger.is_some());
        let spec = call.and_then(|call| self.queue_spec(&(call.tenant.clone(), queue.clone())));
        spec.map_or(0, |spec| {
            let age_max_ms = i64::try_from(spec.age_max_ms).unwrap_or(i64::MAX);
            let gained = age_max_ms.saturating_mul(i64::from(spec.slope)) / 1_000;
            gained.saturating_add(1)
        })
    }

    /// False for a stranger who is one too many of these in a queue.
    pub(crate) fn has_guest_capacity(&self, id: CallId, queue: &TenantKey<QueueName>) -> bool {
        let call = self.state.calls.get(&id);
        if call.is_none_or(|call| call.stranger.is_none()) {
            return true;
        }
        let limit = self.queue_spec(queue);
        let limit = limit.and_then(|spec| spec.treatment.max_length.as_ref());
        let part = limit.map_or(limits::STRANGERS_PER_QUEUE, |(most, _)| {
            let most = usize::try_from(*most).unwrap_or(usize::MAX);
            most.div_ceil(2).min(limits::STRANGERS_PER_QUEUE)
        });
        let strangers = self.waiting_calls(queue).filter(|call| call.stranger.is_some());
        strangers.count() <= part
    }

    /// A caller waits in a queue: sets when it is looked whether anything has come, if that is a silent stranger.
    pub(crate) fn arm_guest_media_timer(&mut self, id: CallId) {
        if self.state.calls.get(&id).and_then(CallRow::silent_guest_leg).is_some() {
            for wait_ms in [limits::SILENT_LOOK_MS, limits::UNHEARD_MS] {
                self.set_deadline_in(wait_ms, Deadline::Call(id));
            }
        }
    }

    /// Something has come from the far end of a leg: if that is a stranger, agents may be rung now.
    pub(crate) fn leg_media_received(&mut self, id: CallId, leg: LegId) {
        let call = self.state.calls.get(&id);
        if call.and_then(CallRow::silent_guest_leg) != Some(leg) {
            return;
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.stranger = Some(GuestState::Heard);
        }
        self.state.batch.own_crm.released.push(id);
    }
}
