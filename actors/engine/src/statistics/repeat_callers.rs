//! Wait reasons, and repeat callers for first-call resolution (FCR). A repeat caller is one who returns to a queue in
//! which an agent has already answered them.
//!
//! Invariant: each answered call is counted as unresolved at most once.

use strowger_model::acd::last_contact::{LastContactRow, contact_key};
use strowger_model::acd::saved_position::redial_number;
use strowger_model::acd::wait_reason::WaitReason;
use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, CallId};
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::statistics::counters::StatsEvent;
use strowger_state::acd::queue_order::LiveWaitReason;
use strowger_state::statistics::QueueContact;
use strowger_state::store::read_row;

use crate::Engine;

impl Engine {
    /// Processes the callers who entered a queue or were answered during the last command.
    pub(crate) fn track_repeat_callers(&mut self, rows: &mut dyn Rows) {
        for call in std::mem::take(&mut self.state.batch.external_crm.released) {
            self.record_wait_reason(call);
        }
        for contact in std::mem::take(&mut self.state.batch.contacts) {
            if contact.agent.is_none() {
                self.record_wait_reason(contact.call);
            }
            let call = self.state.calls.get(&contact.call);
            let Some(caller) = call.and_then(|call| self.repeat_caller_key(call)) else {
                continue;
            };
            match &contact.agent {
                Some(agent) => self.record_last_contact(rows, &contact, &caller, agent),
                None => self.count_repeat_call(rows, &contact, &caller),
            }
        }
    }

    /// Records why a queued caller has not been offered to an agent yet.
    fn record_wait_reason(&mut self, id: CallId) {
        let wait_reason = self.wait_reason_of(id);
        if wait_reason.is_some()
            && let Some(call) = self.state.calls.get_mut_untracked(&id)
        {
            call.wait_reason = wait_reason;
        }
    }

    fn wait_reason_of(&self, id: CallId) -> Option<WaitReason> {
        // A call that is waiting for its screen pop is evaluated once it is released.
        let call = self.state.calls.get(&id).filter(|call| !call.awaits_screen_pop())?;
        Some(match self.live_wait_reason(call)? {
            LiveWaitReason::Ringing(_) | LiveWaitReason::SilentGuest => return None,
            LiveWaitReason::Reserved(agent, _) => WaitReason::Reserved(agent.clone()),
            LiveWaitReason::Skills => {
                let queue_entry = call.queue_entry.as_ref()?;
                let queue = (call.tenant.clone(), queue_entry.queue.clone());
                let rule = self.queue_spec(&queue)?.skills_at(queue_entry.step);
                let names = &rule.names() | &call.data.skill.names();
                WaitReason::Skills(names.into_iter().cloned().collect())
            }
            LiveWaitReason::Unstaffed => WaitReason::Unstaffed,
            LiveWaitReason::AllBusy | LiveWaitReason::Missed | LiveWaitReason::Turn => WaitReason::AllBusy,
        })
    }

    /// The key that identifies a caller across calls; `None` for an anonymous caller.
    fn repeat_caller_key(&self, call: &CallRow) -> Option<String> {
        let customer = call.customer.as_ref();
        let customer = customer.map(|customer| format!("customer {customer}"));
        customer.or_else(|| redial_number(&self.served_party(call)))
    }

    fn record_last_contact(&mut self, rows: &mut dyn Rows, contact: &QueueContact, caller: &str, agent: &AgentId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&contact.call) else {
            return;
        };
        let key = contact_key(now, &call.tenant, &contact.queue, caller);
        let row = LastContactRow { at: now, agent: agent.clone(), call: contact.call };
        self.writer(rows).put(Table::LastContact, &key, &row);
    }

    /// Counts a repeat call if an agent answered the same caller in this queue within the FCR window.
    fn count_repeat_call(&mut self, rows: &mut dyn Rows, contact: &QueueContact, caller: &str) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&contact.call) else {
            return;
        };
        // An outbound call is not a repeat call.
        if self.has_level(3) && call.caller().is_some_and(|leg| leg.is_external_party() && leg.target.is_some()) {
            return;
        }
        let (tenant, queue) = (call.tenant.clone(), &contact.queue);
        for at in [now, now.before(limits::FCR_WINDOW_MS)] {
            let key = contact_key(at, &tenant, queue, caller);
            let row = read_row::<LastContactRow>(rows, Table::LastContact, &key);
            let is_repeat = |row: &LastContactRow| {
                // If the earlier answer was in this same call, the caller was only requeued from hold or transferred.
                row.call != contact.call && now.since(row.at) <= limits::FCR_WINDOW_MS
            };
            let Some(row) = row.filter(is_repeat) else {
                continue;
            };
            self.writer(rows).delete(Table::LastContact, &key);
            self.count_queue(&tenant, queue, StatsEvent::RepeatCall);
            let agent = (tenant, row.agent);
            // The agent may have been removed since.
            let exists = self.state.agents.contains_key(&agent);
            if exists {
                self.count_agent(&agent, StatsEvent::RepeatCall);
            }
            let agent = exists.then_some(&agent.1);
            self.attach_stats_event(contact.call, Some(queue), agent, StatsEvent::RepeatCall);
            return;
        }
    }
}
