//! Guests (unauthenticated callers) in queues: they rank behind other callers of the same priority, and are limited to
//! a share of the queue's capacity.
//!
//! A guest is routed normally only once the node that owns the call reports media from them. Until then they are called
//! a *silent guest*.

use strowger_model::call::{CallRow, GuestState};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId, QueueName, TenantKey};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// The priority penalty for a guest in `queue`. It is just above the priority that a caller gains by waiting
    /// `age_max_ms`, so other callers of the same priority are served first until the guest has waited that long. After
    /// that, no caller can be overtaken.
    pub(crate) fn guest_priority_penalty(&self, id: CallId, queue: &QueueName) -> i64 {
        let call = self.state.calls.get(&id).filter(|call| call.guest.is_some());
        let spec = call.and_then(|call| self.queue_spec(&(call.tenant.clone(), queue.clone())));
        spec.map_or(0, |spec| {
            let age_max_ms = i64::try_from(spec.age_max_ms).unwrap_or(i64::MAX);
            let gained = age_max_ms.saturating_mul(i64::from(spec.slope)) / 1_000;
            gained.saturating_add(1)
        })
    }

    /// Returns false if this call is a guest and exceeds the queue's guest quota.
    pub(crate) fn has_guest_capacity(&self, id: CallId, queue: &TenantKey<QueueName>) -> bool {
        let call = self.state.calls.get(&id);
        if call.is_none_or(|call| call.guest.is_none()) {
            return true;
        }
        let limit = self.queue_spec(queue);
        let limit = limit.and_then(|spec| spec.treatment.max_length.as_ref());
        let quota = limit.map_or(limits::GUESTS_PER_QUEUE, |(max, _)| {
            let max = usize::try_from(*max).unwrap_or(usize::MAX);
            max.div_ceil(2).min(limits::GUESTS_PER_QUEUE)
        });
        let guests = self.waiting_calls(queue).filter(|call| call.guest.is_some());
        // The count includes this call, which has already entered the queue.
        guests.count() <= quota
    }

    /// Schedules the media checks for a waiting caller who is a silent guest.
    pub(crate) fn arm_guest_media_timer(&mut self, id: CallId) {
        if self.state.calls.get(&id).and_then(CallRow::silent_guest_leg).is_some() {
            for wait_ms in [limits::SILENT_GUEST_POLL_MS, limits::GUEST_MEDIA_TIMEOUT_MS] {
                self.set_deadline_in(wait_ms, Deadline::Call(id));
            }
        }
    }

    /// Handles media received on a leg: a silent guest becomes routable.
    pub(crate) fn leg_media_received(&mut self, id: CallId, leg: LegId) {
        let call = self.state.calls.get(&id);
        if call.and_then(CallRow::silent_guest_leg) != Some(leg) {
            return;
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.guest = Some(GuestState::Active);
        }
        self.state.batch.external_crm.released.push(id);
    }
}
