//! Tracks committed customer commands independently of the rows, and checks each campaign call: no number is dialled
//! after an opt-out, outside calling hours, too often, or twice concurrently.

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
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::{leads, site};
use crate::carrier::{Carrier, is_refundable};
use crate::plan::Plan;
use crate::site::tenant;
use crate::world::World;

/// A violated property and a description.
pub type Broken = (&'static str, String);

/// The expected customer state, derived from committed commands.
#[derive(Debug, Default)]
pub struct Books {
    /// The initial customer import has finished.
    pub are_known: bool,
    /// The customer matching each call's caller ID.
    pub callers: BTreeMap<CallId, CustomerId>,
    /// Numbers that have opted out of campaigns, and when.
    pub opted_out: BTreeMap<E164, TimeMs>,
    /// Dialled campaign calls, with the cluster time of the dial. A clock step shifts the time in the CDR.
    pub dialled: BTreeMap<CallId, TimeMs>,
    /// The number of dialled campaign calls.
    pub dials: u64,
    /// Attempts per task since its customer last answered or rescheduled.
    tries: BTreeMap<TaskId, u32>,
    /// Tasks that were rescheduled during their call.
    agreed: BTreeSet<TaskId>,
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
    pub fn keep_books(&mut self, (batch, replies): (&[Proposal], &[Vec<u8>]), records: &[CdrRow], state: &State) {
        if self.plan.customers == 0 {
            return;
        }
        for (proposal, reply) in batch.iter().zip(replies) {
            let command = decode_command(&proposal.command);
            let Some((command, reply)) = command.zip(decode_reply(reply)) else {
                continue;
            };
            if let Reply::Task(TaskReply::Begun { call, .. }) = &reply {
                self.arrived.insert(*call, state.meta.index);
            }
            if let (Command::Crm { change: CrmChange::Task(TaskChange::Pace(_)), .. }, Reply::Done) = (&command, &reply)
            {
                self.count("pacing rounds");
            }
            if matches!(reply, Reply::UndoStarted { .. }) {
                self.count("imports undone");
            }
            self.books.note(&self.plan, &command, &reply, state);
        }
        for call in state.calls.values() {
            // The pacer's calls appear in no reply.
            if let Some(fate) = call.pacing_result()
                && self.arrived.insert(call.id, call.id.index()).is_none()
                && fate != PredictiveCallStatus::Reserved
            {
                self.count("surplus calls");
            }
        }
        self.check_carrier(state);
        self.check_lead_calls(records, state);
        if let Err((property, why)) = self.books.judge(&self.plan, records, state) {
            self.broken(property, why);
        }
    }
}

impl Books {
    /// True while more customers may opt out. Most must remain dialable.
    pub fn may_opt_out(&self, plan: &Plan) -> bool {
        let gone = u64::try_from(self.opted_out.len()).unwrap_or(u64::MAX);
        gone < plan.customers / 5
    }

    fn note(&mut self, plan: &Plan, command: &Command, reply: &Reply, state: &State) {
        match (command, reply) {
            (Command::CallArrived(arrived), Reply::Call { call, .. }) if self.are_known => {
                let number = arrived.from.e164;
                let customer = number.and_then(|number| site::with_number(plan, number));
                self.callers.extend(customer.map(|one| (*call, one)));
            }
            (Command::Given(given), Reply::Erasure { .. }) => {
                self.erased.insert(given.on.as_str().into());
            }
            (_, Reply::Import(progress)) => self.are_known |= progress.ended_at.is_some(),
            (Command::Crm { change, .. }, Reply::Done | Reply::Case { .. }) => {
                self.note_change(change, state);
            }
            _ => {}
        }
    }

    fn note_change(&mut self, change: &CrmChange, state: &State) {
        match change {
            CrmChange::Task(TaskChange::OptOut(wishes)) => {
                for wish in wishes {
                    self.opt_out(wish.number, state.meta.now);
                }
            }
            CrmChange::Task(TaskChange::Again { task, .. }) => {
                let is_called = |call: &CallRow| {
                    let own = call.task.as_ref().filter(|_| !call.recorded);
                    own.is_some_and(|own| own.id == *task)
                };
                if state.calls.values().any(is_called) {
                    self.agreed.insert(*task);
                } else {
                    self.tries.remove(task);
                }
            }
            CrmChange::EndTalk(end) if end.outcome.as_deref() == Some(site::REFUSES) => {
                // While the call is still clearing, another outcome may replace this one, so the CDR decides.
                let call = state.calls.get(&end.call);
                let is_over = call.is_none_or(|call| call.recorded);
                if let Some(number) = number_of(end, state).filter(|_| is_over) {
                    self.opt_out(number, state.meta.now);
                }
            }
            _ => {}
        }
    }

    fn opt_out(&mut self, number: E164, now: TimeMs) {
        self.opted_out.entry(number).or_insert(now);
    }

    fn judge(&mut self, plan: &Plan, records: &[CdrRow], state: &State) -> Result<(), Broken> {
        for record in records {
            let Some(task) = &record.task else {
                continue;
            };
            self.judge_call(plan, (record.call, task), &record.legs)?;
            if record.final_outcomes().iter().any(|outcome| outcome.name == site::REFUSES) {
                self.opt_out(task.number, state.meta.now);
            }
            if is_refundable(record)
                && let Some(tries) = self.tries.get_mut(&task.id)
            {
                *tries = tries.saturating_sub(1);
            }
            let has_agreed = self.agreed.remove(&task.id);
            let is_dialled = record.legs.iter().any(is_outside);
            if is_dialled && (has_agreed || record.answered_at.is_some()) {
                self.tries.remove(&task.id);
            }
        }
        // A run of identical results refunds calls of any status.
        let outage = state.trunk_outage(&(tenant(), "out".into()));
        if outage.is_some_and(|open| open.run_status.is_some()) {
            self.tries.clear();
        }
        for row in state.campaigns.values() {
            let (abandoned, answered) = (row.dialer.abandoned, row.dialer.answered);
            if abandoned * 100 > answered * u64::from(site::ABANDON_PERCENT) {
                let why = format!("{} abandoned {abandoned} of {answered} calls", row.name);
                return Err(("abandon-limit", why));
            }
        }
        let mut live = BTreeMap::new();
        for call in state.calls.values().filter(|call| !call.recorded) {
            let Some(task) = &call.task else {
                continue;
            };
            self.judge_call(plan, (call.id, task), &call.legs)?;
            let mut legs = call.legs.iter();
            let is_dialled = legs.any(|leg| is_outside(leg) && leg.is_live());
            let other = is_dialled.then(|| live.insert(task.number, call.id));
            if let Some(other) = other.flatten() {
                let why = format!("{other} and {} both dial {}", call.id, task.number);
                return Err(("dialled-twice", why));
            }
        }
        Ok(())
    }

    /// Checks a campaign call once, when its customer is first dialled.
    fn judge_call(&mut self, plan: &Plan, (call, task): (CallId, &CallTask), legs: &[LegRow]) -> Result<(), Broken> {
        let mut outside = legs.iter().filter(|leg| is_outside(leg));
        let Some(at) = outside.next().map(|leg| leg.started_at) else {
            return Ok(());
        };
        if self.dialled.contains_key(&call) {
            return Ok(());
        }
        self.dialled.insert(call, at);
        self.dials += 1;
        let tries = self.tries.entry(task.id).or_default();
        *tries += 1;
        // Other campaigns are exempt: a new callback promise resets the count, and so does a recycle.
        let is_limited = [site::CHECK, site::PREDICTIVE].contains(&task.campaign.as_str());
        let refused = self.opted_out.get(&task.number);
        let why = if refused.is_some_and(|since| *since < at) {
            "despite an opt-out"
        } else if !site::is_open(plan, at) {
            "outside calling hours"
        } else if is_limited && *tries > site::ATTEMPTS {
            "more often than the campaign allows"
        } else {
            return Ok(());
        };
        let what = format!("{call} for {} dials {} {why}", task.id, task.number);
        Err(("wrong-dial", what))
    }
}

/// True for the trunk leg to a dialled customer.
pub fn is_outside(leg: &LegRow) -> bool {
    matches!(leg.role, LegRole::Trunk(..))
}

/// The campaign number dialled in the call that this wrap-up belongs to.
fn number_of(end: &WrapUpSubmission, state: &State) -> Option<E164> {
    let agent = (tenant(), end.agent.clone()?);
    let last = state.agents.get(&agent)?.workplace.last.as_ref()?;
    let task = last.task.as_ref().filter(|_| last.call == end.call)?;
    Some(task.number)
}
