//! Wait reasons, and repeat callers for first-call resolution (FCR): callers who return to a queue in which an agent
//! has already answered them.
//!
//! Invariant: each answered call is counted as unresolved at most once.

use strowger_model::acd::last_contact::{LastContactRow, contact_key};
use strowger_model::acd::saved_position::redial_number;
use strowger_model::acd::wait_reason::WaitReason;
use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, CallId};
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::statistics::tally::Fact;
use strowger_state::acd::queue_order::LiveWaitReason;
use strowger_state::statistics::QueueContact;
use strowger_state::store::read_row;

use crate::Engine;

impl Engine {
    /// Processes the callers who entered a queue or were answered during the last command.
    pub(crate) fn track_repeat_callers(&mut self, rows: &mut dyn Rows) {
        for call in std::mem::take(&mut self.state.batch.own_crm.released) {
            self.note_hindrance(call);
        }
        for contact in std::mem::take(&mut self.state.batch.contacts) {
            if contact.agent.is_none() {
                self.note_hindrance(contact.call);
            }
            let call = self.state.calls.get(&contact.call);
            let Some(caller) = call.and_then(|call| self.lasting_name(call)) else {
                continue;
            };
            match &contact.agent {
                Some(agent) => self.note_served(rows, &contact, &caller, agent),
                None => self.note_return(rows, &contact, &caller),
            }
        }
    }

    /// Records why a queued caller has not been offered to an agent yet.
    fn note_hindrance(&mut self, id: CallId) {
        let hindrance = self.hindrance_of(id);
        if hindrance.is_some()
            && let Some(call) = self.state.calls.get_mut_quietly(&id)
        {
            call.hindrance = hindrance;
        }
    }

    fn hindrance_of(&self, id: CallId) -> Option<WaitReason> {
        // A call that is waiting for its screen pop is evaluated once it is released.
        let call = self.state.calls.get(&id).filter(|call| !call.awaits_screen_pop())?;
        Some(match self.live_wait_reason(call)? {
            LiveWaitReason::Rings(_) | LiveWaitReason::Unheard => return None,
            LiveWaitReason::Kept(agent, _) => WaitReason::Kept(agent.clone()),
            LiveWaitReason::Skills => {
                let visit = call.visit.as_ref()?;
                let queue = (call.tenant.clone(), visit.queue.clone());
                let rule = self.queue_spec(&queue)?.skills_at(visit.step);
                let names = &rule.names() | &call.data.skill.names();
                WaitReason::Skills(names.into_iter().cloned().collect())
            }
            LiveWaitReason::NobodyAtWork => WaitReason::NobodyAtWork,
            LiveWaitReason::NobodyFree | LiveWaitReason::Missed | LiveWaitReason::Turn => WaitReason::AllBusy,
        })
    }

    /// The key that identifies a caller across calls; `None` for an anonymous caller.
    fn lasting_name(&self, call: &CallRow) -> Option<String> {
        let customer = call.customer.as_ref();
        let customer = customer.map(|customer| format!("customer {customer}"));
        customer.or_else(|| redial_number(&self.served_party(call)))
    }

    fn note_served(&mut self, rows: &mut dyn Rows, contact: &QueueContact, caller: &str, agent: &AgentId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&contact.call) else {
            return;
        };
        let key = contact_key(now, &call.tenant, &contact.queue, caller);
        let row = LastContactRow { at: now, agent: agent.clone(), call: contact.call };
        self.writer(rows).put(Table::Contact, &key, &row);
    }

    /// Counts a repeat call if an agent answered the same caller in this queue within the FCR window.
    fn note_return(&mut self, rows: &mut dyn Rows, contact: &QueueContact, caller: &str) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&contact.call) else {
            return;
        };
        // An outbound call is not a repeat call.
        if self.has_level(3) && call.caller().is_some_and(|leg| leg.is_outside_party() && leg.target.is_some()) {
            return;
        }
        let (tenant, queue) = (call.tenant.clone(), &contact.queue);
        for at in [now, now.before(limits::RESOLVED_MS)] {
            let key = contact_key(at, &tenant, queue, caller);
            let row = read_row::<LastContactRow>(rows, Table::Contact, &key);
            let is_meant = |row: &LastContactRow| {
                // A caller answered in this same call was requeued from hold or transferred.
                row.call != contact.call && now.since(row.at) <= limits::RESOLVED_MS
            };
            let Some(row) = row.filter(is_meant) else {
                continue;
            };
            self.writer(rows).delete(Table::Contact, &key);
            self.count_queue(&tenant, queue, Fact::CalledAgain);
            let agent = (tenant, row.agent);
            // The agent may have been removed since.
            let is_there = self.state.agents.contains_key(&agent);
            if is_there {
                self.count_agent(&agent, Fact::CalledAgain);
            }
            let agent = Some(&agent.1).filter(|_| is_there);
            self.attach_fact(contact.call, Some(queue), agent, Fact::CalledAgain);
            return;
        }
    }
}
