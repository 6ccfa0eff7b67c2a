//! The test oracle for customers. It tracks committed customer commands independently of the stored rows, and checks
//! each campaign call: no number may be dialled after an opt-out, outside calling hours, too often, or twice
//! concurrently.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::command::codec::{decode_command, decode_reply};
use strowger_model::command::{Command, CrmChange, Reply, TaskChange, TaskReply, WrapUpSubmission};
use strowger_model::ids::{CallId, CustomerId, TaskId};
use strowger_model::number::E164;
use strowger_model::outbound::compliance::PredictiveCallStatus;
use strowger_model::outbound::task::CallTask;
use strowger_model::ports::Proposal;
use strowger_state::State;

use super::{leads, site};
use crate::carrier::{Carrier, is_refundable};
use crate::plan::Plan;
use crate::site::tenant;
use crate::world::World;

/// A violated property and a description.
pub type Violation = (&'static str, String);

/// The expected customer state, derived from committed commands.
#[derive(Debug, Default)]
pub struct Oracle {
    /// The initial customer import has finished.
    pub is_imported: bool,
    /// The customer matching each call's caller ID.
    pub callers: BTreeMap<CallId, CustomerId>,
    /// Numbers that have opted out of campaigns, with the log index of the opt-out. Times cannot order an opt-out
    /// against a dial, because the clock may step back between them.
    pub opted_out: BTreeMap<E164, u64>,
    /// Dialled campaign calls, with the log index of the dial.
    pub dialled: BTreeMap<CallId, u64>,
    /// The number of dialled campaign calls.
    pub dials: u64,
    /// Attempts per task since its customer last answered or rescheduled.
    attempts: BTreeMap<TaskId, u32>,
    /// The tasks for which each number was dialled.
    tasks_at: BTreeMap<E164, BTreeSet<TaskId>>,
    /// Tasks that were rescheduled during their call.
    rescheduled: BTreeSet<TaskId>,
    /// Customers for whom an agent has saved a sales lead.
    pub with_lead: BTreeSet<u64>,
    /// Customers whose erasure has begun.
    pub erased: BTreeSet<CustomerId>,
    /// Cases at the end of the run.
    pub cases: usize,
    /// The outbound trunk.
    pub carrier: Carrier,
    /// Each leg's address on the carrier network.
    pub carrier_addresses: crate::networks::CarrierAddresses,
    /// Calls to list leads.
    pub leads: leads::LeadCalls,
}

impl World {
    /// Tracks an entry's commands, and checks the calls that it started or ended.
    pub fn update_oracle(&mut self, (batch, replies): (&[Proposal], &[Vec<u8>]), cdrs: &[CdrRow], state: &State) {
        if self.plan.customers == 0 {
            return;
        }
        for (proposal, reply) in batch.iter().zip(replies) {
            let command = decode_command(&proposal.command);
            let Some((command, reply)) = command.zip(decode_reply(reply)) else {
                continue;
            };
            if let Reply::Task(TaskReply::Started { call, .. }) = &reply {
                self.arrived.insert(*call, state.meta.index);
            }
            if let (Command::Crm { change: CrmChange::Task(TaskChange::Pacing(_)), .. }, Reply::Done) =
                (&command, &reply)
            {
                self.count("pacing rounds");
            }
            if matches!(reply, Reply::UndoStarted { .. }) {
                self.count("imports undone");
            }
            self.oracle.track(&self.plan, &command, &reply, state);
        }
        for call in state.calls.values() {
            // Calls placed by the predictive pacer appear in no reply, so they are discovered in the state.
            if let Some(status) = call.predictive_status()
                && self.arrived.insert(call.id, call.id.index()).is_none()
                && status != PredictiveCallStatus::Reserved
            {
                self.count("overdial calls");
            }
        }
        self.check_carrier(state);
        self.check_lead_calls(cdrs, state);
        if let Err((property, reason)) = self.oracle.check_calls(&self.plan, cdrs, state) {
            self.record_violation(property, reason);
        }
    }
}

impl Oracle {
    /// True while more customers may opt out. Most must remain dialable.
    pub fn may_opt_out(&self, plan: &Plan) -> bool {
        let opted_out = u64::try_from(self.opted_out.len()).unwrap_or(u64::MAX);
        opted_out < plan.customers / 5
    }

    fn track(&mut self, plan: &Plan, command: &Command, reply: &Reply, state: &State) {
        match (command, reply) {
            (Command::CallArrived(arrived), Reply::Call { call, .. }) if self.is_imported => {
                let number = arrived.from.e164;
                let customer = number.and_then(|number| site::customer_by_number(plan, number));
                self.callers.extend(customer.map(|id| (*call, id)));
            }
            (Command::Authored(authored), Reply::Erasure { .. }) => {
                self.erased.insert(authored.target.as_str().into());
            }
            (_, Reply::Import(progress)) => self.is_imported |= progress.ended_at.is_some(),
            (Command::Crm { change, .. }, Reply::Done | Reply::Case { .. }) => {
                self.track_change(change, state);
            }
            _ => {}
        }
    }

    fn track_change(&mut self, change: &CrmChange, state: &State) {
        match change {
            CrmChange::Task(TaskChange::OptOut(requests)) => {
                for request in requests {
                    self.opt_out(request.number, state.meta.index);
                }
            }
            CrmChange::Task(TaskChange::Reschedule { task, .. }) => {
                let is_for_task = |call: &CallRow| {
                    let call_task = call.task.as_ref().filter(|_| !call.is_cdr_written);
                    call_task.is_some_and(|call_task| call_task.id == *task)
                };
                if state.calls.values().any(is_for_task) {
                    self.rescheduled.insert(*task);
                } else {
                    self.attempts.remove(task);
                }
            }
            CrmChange::SubmitWrapUp(wrap_up) if wrap_up.outcome.as_deref() == Some(site::DNC_OUTCOME) => {
                // While the call is still clearing, another outcome may replace this one, so the CDR decides.
                let call = state.calls.get(&wrap_up.call);
                let has_ended = call.is_none_or(|call| call.is_cdr_written);
                if let Some(number) = dialled_number(wrap_up, state).filter(|_| has_ended) {
                    self.opt_out(number, state.meta.index);
                }
            }
            _ => {}
        }
    }

    fn opt_out(&mut self, number: E164, index: u64) {
        self.opted_out.entry(number).or_insert(index);
    }

    fn check_calls(&mut self, plan: &Plan, cdrs: &[CdrRow], state: &State) -> Result<(), Violation> {
        for cdr in cdrs {
            let Some(task) = &cdr.task else {
                self.track_returned_call(cdr);
                continue;
            };
            self.check_call(plan, (cdr.call, task), &cdr.legs, state.meta.index)?;
            if cdr.final_outcomes().iter().any(|outcome| outcome.name == site::DNC_OUTCOME) {
                self.opt_out(task.number, state.meta.index);
            }
            if is_refundable(cdr)
                && let Some(attempts) = self.attempts.get_mut(&task.id)
            {
                *attempts = attempts.saturating_sub(1);
            }
            let was_rescheduled = self.rescheduled.remove(&task.id);
            let is_dialled = cdr.legs.iter().any(is_trunk_leg);
            if is_dialled && (was_rescheduled || cdr.answered_at.is_some()) {
                self.attempts.remove(&task.id);
            }
        }
        // When the breaker opens because many calls in a row had the same status, those calls are refunded whatever
        // that status was.
        if state.breakers.values().any(|row| row.run_status().is_some()) {
            self.attempts.clear();
        }
        for row in state.campaigns.values() {
            let (abandoned, answered) = (row.dialer.abandoned, row.dialer.answered);
            if abandoned * 100 > answered * u64::from(site::ABANDON_PERCENT) {
                let reason = format!("{} abandoned {abandoned} of {answered} calls", row.name);
                return Err(("abandon-limit", reason));
            }
        }
        let mut live = BTreeMap::new();
        for call in state.calls.values().filter(|call| !call.is_cdr_written) {
            let Some(task) = &call.task else {
                continue;
            };
            self.check_call(plan, (call.id, task), &call.legs, state.meta.index)?;
            let mut legs = call.legs.iter();
            let is_dialled = legs.any(|leg| is_trunk_leg(leg) && leg.is_live());
            let other = is_dialled.then(|| live.insert(task.number, call.id));
            if let Some(other) = other.flatten() {
                let reason = format!("{other} and {} both dial {}", call.id, task.number);
                return Err(("dialled-twice", reason));
            }
        }
        Ok(())
    }

    /// As in a campaign call, an outcome that postpones the lead restarts its attempts.
    fn track_returned_call(&mut self, cdr: &CdrRow) -> Option<()> {
        cdr.summary.outcomes.iter().find(|outcome| outcome.name == site::POSTPONING_OUTCOME)?;
        let tasks = self.tasks_at.get(&cdr.from.parse().ok()?)?;
        self.attempts.retain(|task, _| !tasks.contains(task));
        Some(())
    }

    /// Checks a campaign call once, when its customer is first dialled.
    fn check_call(
        &mut self,
        plan: &Plan,
        (call, task): (CallId, &CallTask),
        legs: &[LegRow],
        index: u64,
    ) -> Result<(), Violation> {
        let mut trunk_legs = legs.iter().filter(|leg| is_trunk_leg(leg));
        let Some(at) = trunk_legs.next().map(|leg| leg.started_at) else {
            return Ok(());
        };
        if self.dialled.contains_key(&call) {
            return Ok(());
        }
        self.dialled.insert(call, index);
        self.dials += 1;
        self.tasks_at.entry(task.number).or_default().insert(task.id);
        let attempts = self.attempts.entry(task.id).or_default();
        *attempts += 1;
        // The attempt limit is checked only for these campaigns. In the others, a new callback promise or a list
        // recycle resets the count.
        let is_limited = [site::MANUAL_CAMPAIGN, site::PREDICTIVE].contains(&task.campaign.as_str());
        let opt_out_index = self.opted_out.get(&task.number);
        let reason = if opt_out_index.is_some_and(|since| *since < index) {
            "despite an opt-out"
        } else if !site::is_open(plan, at) {
            "outside calling hours"
        } else if is_limited && *attempts > site::ATTEMPTS {
            "more often than the campaign allows"
        } else {
            return Ok(());
        };
        let description = format!("{call} for {} dials {} {reason}", task.id, task.number);
        Err(("wrong-dial", description))
    }
}

/// True for the trunk leg to a dialled customer.
pub fn is_trunk_leg(leg: &LegRow) -> bool {
    matches!(leg.role, LegRole::Trunk(..))
}

/// The campaign number dialled in the call that this wrap-up belongs to.
fn dialled_number(wrap_up: &WrapUpSubmission, state: &State) -> Option<E164> {
    let agent = (tenant(), wrap_up.agent.clone()?);
    let last = state.agents.get(&agent)?.desktop.last.as_ref()?;
    let task = last.task.as_ref().filter(|_| last.call == wrap_up.call)?;
    Some(task.number)
}
