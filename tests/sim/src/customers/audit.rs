//! Cross-checks all customer rows: every ended call with a customer has an interaction, tasks and cases match their
//! CDRs, summaries match the rows they count, and segments match the rules.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use strowger_model::call::Cause;
use strowger_model::call::cdr::CdrRow;
use strowger_model::crm::case::{CaseList, CaseSearch, find_cases};
use strowger_model::crm::case_summary::CaseSummaryRow;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::segmentation::{ProfileCounts, SegmentationRules, read_segmentation, total_counts};
use strowger_model::crm::{Case, Channel, Customer, Interaction};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, CampaignName, InteractionId, KindName, QueueName};
use strowger_model::number::E164;
use strowger_model::outbound::campaign::TaskCounts;
use strowger_model::outbound::task::{Attempt, Task, keys, read_opt_out, tasks_by_index};
use strowger_model::ports::{RowsRead, Table};
use strowger_state::State;

use super::oracle::{Oracle, Violation, is_trunk_leg};
use super::{attribution, imports, segmentation, site};
use crate::carrier::{check_refunds, is_refundable};
use crate::disk::Disk;
use crate::site::tenant;
use crate::world::World;

/// Audit interval during a run, in ms.
pub const INTERVAL_MS: u64 = 300_000;
/// Interval at which `audit_if_due` is called, in ms.
const POLL_INTERVAL_MS: u64 = 1_000;

impl World {
    pub fn audit_if_due(&mut self) {
        if self.now() % INTERVAL_MS < POLL_INTERVAL_MS {
            self.audit(false);
        }
    }

    /// Cross-checks all customer rows. If `is_final`, no work may be outstanding.
    pub fn audit(&mut self, is_final: bool) {
        let leader = self.raft.leader.filter(|_| self.plan.customers > 0);
        let Some((leader, state)) = leader.zip(self.committed_state()) else {
            return;
        };
        let Some(disk) = self.nodes.get(&leader).map(|node| &node.disk) else {
            return;
        };
        let (cases, result) = {
            let state = state.read();
            if !state.erasures.is_empty() {
                // An erasure takes several commits, between which the tables disagree.
                return;
            }
            let audit = Audit::load(disk, &state, &self.oracle, self.plan.first_level);
            let undo_result =
                imports::check(disk, &self.oracle, self.plan.customers).map_err(|reason| ("import-undo", reason));
            (audit.cases.len(), audit.check(is_final).and(undo_result))
        };
        self.oracle.cases = cases;
        if let Err((property, reason)) = result {
            self.record_violation(property, reason);
        }
    }

    /// True once agents have submitted all required outcomes, segmentation is complete, and every undo has finished.
    pub fn is_work_done(&self, state: &State) -> bool {
        let leader = self.raft.leader.filter(|_| self.plan.customers > 0);
        let Some(node) = leader.and_then(|leader| self.nodes.get(&leader)) else {
            return true;
        };
        let mut agents = state.agents.values();
        !agents.any(|agent| agent.awaits_outcome() || !agent.missing_fields().is_empty())
            && segmentation::is_up_to_date(&node.disk, state)
            && !imports::runs(&node.disk).iter().any(|run| run.is_undoing())
    }
}

/// True for the key of a deadline that belongs to a call, and so must not outlive it.
pub fn is_call_deadline(key: &[u8]) -> bool {
    // The key starts with the due time.
    let deadline = key.get(8..).and_then(decode_row::<Deadline>);
    deadline.is_some_and(|deadline| match deadline {
        Deadline::Call(_)
        | Deadline::Clearing(_)
        | Deadline::Wait(_)
        | Deadline::OrphanedLeg(_)
        | Deadline::SavedPosition(..)
        | Deadline::Callback(_)
        | Deadline::BilledMinute(_) => true,
        Deadline::Agent(..)
        | Deadline::Registration(..)
        | Deadline::Events
        | Deadline::Usage(..)
        | Deadline::Hours(..)
        | Deadline::Token(_)
        | Deadline::Subscription(..)
        | Deadline::Ban(..)
        | Deadline::Outage(_)
        | Deadline::Fax
        | Deadline::DurationWarning(..)
        | Deadline::Duration(..)
        | Deadline::Case(..)
        | Deadline::OrphanedCases(..)
        | Deadline::TemporaryAssignments
        | Deadline::Conversation(_)
        | Deadline::ConversationRouting
        | Deadline::ConversationRetention
        | Deadline::EmailIndex(_)
        | Deadline::SmsParts(_)
        | Deadline::ImportUndo(..)
        | Deadline::LeadLists
        | Deadline::Voicemail(_)
        | Deadline::Failback
        | Deadline::Handover
        | Deadline::RedateSweep
        | Deadline::Merge(..) => false,
    })
}

/// A snapshot of the customer and call rows.
struct Audit<'w> {
    disk: &'w Disk,
    state: &'w State,
    oracle: &'w Oracle,
    first_level: u32,
    cdrs: BTreeMap<CallId, CdrRow>,
    tasks: Vec<Task>,
    cases: Vec<Case>,
}

/// The decoded rows of a table.
pub fn read_table<T: DeserializeOwned>(disk: &Disk, table: Table) -> Vec<T> {
    let rows = disk.scan(table, &[], None, usize::MAX);
    let rows = rows.iter().filter_map(|(_, row)| decode_row(row));
    rows.collect()
}

impl<'w> Audit<'w> {
    fn load(disk: &'w Disk, state: &'w State, oracle: &'w Oracle, first_level: u32) -> Self {
        let cdrs = read_table::<CdrRow>(disk, Table::Cdr).into_iter();
        Self {
            disk,
            state,
            oracle,
            first_level,
            cdrs: cdrs.map(|cdr| (cdr.call, cdr)).collect(),
            tasks: read_table(disk, Table::Task),
            cases: read_table(disk, Table::Case),
        }
    }

    fn check(&self, is_final: bool) -> Result<(), Violation> {
        self.check_interactions().map_err(|reason| ("contacts", reason))?;
        self.cdrs.values().try_for_each(attribution::check).map_err(|reason| ("attribution", reason))?;
        self.check_attempts().map_err(|reason| ("attempts", reason))?;
        check_refunds(&self.tasks, self.cdrs.values()).map_err(|reason| ("refund", reason))?;
        self.check_task_lists().map_err(|reason| ("task-lists", reason))?;
        super::leads::check_lists(&self.tasks, self.state).map_err(|reason| ("task-lists", reason))?;
        self.check_cases().map_err(|reason| ("cases", reason))?;
        super::case_actions::check(self.disk, &self.cases).map_err(|reason| ("case-actions", reason))?;
        super::appointments::check(self.disk, &self.cases).map_err(|reason| ("appointments", reason))?;
        self.check_case_summaries().map_err(|reason| ("case-summaries", reason))?;
        self.check_segmentation().map_err(|reason| ("segmentation", reason))?;
        if is_final {
            self.check_settled().map_err(|reason| ("outbox", reason))?;
        }
        Ok(())
    }

    /// Checks that each CDR with a customer has exactly one matching interaction, unless the customer was never
    /// dialled, and that calls from a customer's number are attributed to that customer.
    fn check_interactions(&self) -> Result<(), String> {
        let mut interactions: Vec<Interaction> = read_table(self.disk, Table::Interaction);
        interactions.retain(|interaction| !matches!(interaction.channel, Channel::Digital(_) | Channel::Visit));
        for interaction in &interactions {
            let cdr = interaction.call.and_then(|call| self.cdrs.get(&call));
            let expected = cdr.and_then(|cdr| {
                let mut expected = Interaction::from_cdr(interaction.id, cdr)?;
                // A requeued call has two waits. At feature level 1 the interaction stores the last wait, and at later
                // levels the first.
                if self.first_level > 1 || expected.wait_ms != interaction.wait_ms {
                    expected.wait_ms = cdr.first_wait().map_or(0, |wait| wait.ms);
                }
                // The CDR does not reference the voicemail, so take that from the interaction. The channel is voicemail
                // unless an agent answered first.
                expected.voicemail = interaction.voicemail;
                if interaction.voicemail.is_some() && expected.agent.is_none() {
                    expected.channel = Channel::Voicemail;
                }
                Some(expected)
            });
            if expected.as_ref() != Some(interaction) {
                return Err(format!("{interaction:?}, but the CDR implies {expected:?}"));
            }
        }
        let customer_calls = self.cdrs.values();
        let has_interaction = |cdr: &&CdrRow| Interaction::from_cdr(InteractionId(0), cdr).is_some();
        let customer_calls = customer_calls.filter(has_interaction).count();
        if customer_calls != interactions.len() {
            let interactions = interactions.len();
            return Err(format!("{interactions} interactions for {customer_calls} calls"));
        }
        for (call, caller) in &self.oracle.callers {
            // An erased customer's calls are anonymous.
            let cdr = self.cdrs.get(call).filter(|_| !self.oracle.erased.contains(caller));
            let mismatch = cdr.filter(|cdr| cdr.customer.as_ref() != Some(caller));
            if let Some(mismatch) = mismatch {
                let found = &mismatch.customer;
                return Err(format!("{call} was made by {caller}, but is attributed to {found:?}"));
            }
        }
        Ok(())
    }

    /// Checks that every call dialled for a task is recorded as one of its attempts, unless the attempt was refunded,
    /// and that each attempt matches its CDR.
    fn check_attempts(&self) -> Result<(), String> {
        let mut recorded = 0;
        for task in &self.tasks {
            let call = task.call();
            if let Some(call) = call.filter(|call| !self.state.calls.contains_key(call)) {
                return Err(format!("{} waits for {call}, which has ended", task.id));
            }
            for attempt in &task.attempts {
                let is_consistent = match self.cdrs.get(&attempt.call) {
                    Some(cdr) => {
                        recorded += usize::from(!is_refundable(cdr));
                        matches_cdr(attempt, cdr)
                    }
                    None => self.state.calls.contains_key(&attempt.call),
                };
                if !is_consistent {
                    return Err(format!("{}: the CDR does not match {attempt:?}", task.id));
                }
            }
        }
        let is_dialled = |cdr: &&CdrRow| cdr.task.is_some() && !is_refundable(cdr) && cdr.legs.iter().any(is_trunk_leg);
        let dialled = self.cdrs.values().filter(is_dialled).count();
        if dialled != recorded {
            let attempts = || self.tasks.iter().flat_map(|task| &task.attempts);
            let missing = self.cdrs.values().filter(is_dialled).find(|cdr| attempts().all(|at| at.call != cdr.call));
            return Err(format!("{recorded} attempts for {dialled} calls; none for {missing:?}"));
        }
        Ok(())
    }

    /// The task index and the campaign counters match the tasks.
    fn check_task_lists(&self) -> Result<(), String> {
        let expected: BTreeSet<Vec<u8>> = self.tasks.iter().flat_map(keys::index_rows).collect();
        let found = self.disk.scan(Table::TaskIndex, &[], None, usize::MAX);
        let found: BTreeSet<Vec<u8>> = found.into_iter().map(|(key, _)| key).collect();
        if found != expected {
            let (found, expected) = (found.len(), expected.len());
            return Err(format!("{found} task index rows, expected {expected}"));
        }
        let mut counts: BTreeMap<CampaignName, TaskCounts> = BTreeMap::new();
        for task in &self.tasks {
            counts.entry(task.campaign.clone()).or_default().add(task);
        }
        for row in self.state.campaigns.values() {
            let mut expected = counts.get(&row.name).copied().unwrap_or_default();
            if !self.oracle.erased.is_empty() {
                // Erased tasks are gone from the table, but the campaign still counts them as ended.
                expected.done = expected.done.max(row.counts.done);
                expected.do_not_call = expected.do_not_call.max(row.counts.do_not_call);
                expected.reached = expected.reached.max(row.counts.reached);
            }
            if row.counts != expected {
                let (name, counts) = (&row.name, row.counts);
                return Err(format!("{name} counts {counts:?} instead of {expected:?}"));
            }
        }
        Ok(())
    }

    /// Each case references its originating call, and every promised callback is scheduled or made.
    fn check_cases(&self) -> Result<(), String> {
        for case in &self.cases {
            let id = case.id;
            let Some(first) = case.calls.first() else {
                if case.content.subject.starts_with(site::SUBJECT) {
                    // It came from a conversation.
                    continue;
                }
                return Err(format!("{id} has no call"));
            };
            let cdr = self.cdrs.get(first).map(|cdr| &cdr.customer);
            let live = || self.state.calls.get(first).map(|call| &call.customer);
            if cdr.or_else(live) != Some(&case.content.customer) {
                return Err(format!("{id} and {first} have different customers"));
            }
            if !self.is_callback_covered(case) {
                let call_back = case.content.call_back;
                return Err(format!("no callback task for {id}: {call_back:?}"));
            }
        }
        let search = CaseSearch {
            lists: vec![CaseList::All],
            limit: usize::MAX,
            scan_limit: usize::MAX,
            ..CaseSearch::default()
        };
        let listed = find_cases(self.disk, &tenant(), &search, |_| true);
        let (listed, cases) = (listed.cases.len(), self.cases.len());
        if listed != cases {
            return Err(format!("{listed} of {cases} cases are listed"));
        }
        Ok(())
    }

    /// True if the promised callback has a task, has been made, or was withdrawn.
    fn is_callback_covered(&self, case: &Case) -> bool {
        let (tenant, content) = (tenant(), &case.content);
        let Some(at) = content.call_back.filter(|_| case.is_open()) else {
            return true;
        };
        let customer = content.customer.as_ref();
        let customer = customer.and_then(|id| read_customer(self.disk, &tenant, id));
        let primary = customer.and_then(|customer| customer.profile.numbers.first().copied());
        let has_opted_out = |number: E164| read_opt_out(self.disk, &tenant, number).is_some();
        if content.number.or(primary).is_none_or(has_opted_out) {
            // Without a dialable number, the callback is left to the case owner.
            return true;
        }
        let list = keys::by_case(&tenant, case.id);
        let tasks = tasks_by_index(self.disk, &tenant, (&list, None), usize::MAX);
        if at <= self.state.meta.now {
            return !tasks.is_empty();
        }
        let is_scheduled = |task: &Task| {
            let is_in_time = task.call().is_some() || task.due <= at;
            task.state.is_open() && is_in_time
        };
        tasks.iter().any(is_scheduled)
    }

    /// The open-case summaries match the cases.
    fn check_case_summaries(&self) -> Result<(), String> {
        let mut expected: BTreeMap<KindName, CaseSummaryRow> = BTreeMap::new();
        for case in self.cases.iter().filter(|case| case.is_open()) {
            let kind = &case.content.kind;
            let new = || CaseSummaryRow::new(tenant(), kind.clone());
            let summary = expected.entry(kind.clone()).or_insert_with(new);
            summary.open += 1;
            summary.overdue += u64::from(case.is_overdue());
            summary.first_due = summary.first_due.into_iter().chain(case.content.due).min();
            summary.next_check_at = summary.next_check_at.into_iter().chain(case.next_date()).min();
        }
        let found = self.state.case_summaries.values();
        let found: BTreeMap<KindName, CaseSummaryRow> = found.map(|row| (row.kind.clone(), row.clone())).collect();
        if found != expected {
            return Err(format!("{found:?} instead of {expected:?}"));
        }
        Ok(())
    }

    /// The segment counters match the customers, and once segmentation is complete, each customer's derived profile
    /// matches the current rules.
    fn check_segmentation(&self) -> Result<(), String> {
        let customers: Vec<Customer> = read_table(self.disk, Table::Customer);
        let mut expected = ProfileCounts::default();
        for customer in &customers {
            expected.add(&ProfileCounts::for_customer(customer), 1);
        }
        for cdr in self.cdrs.values().filter(|cdr| cdr.customer.is_some() || cdr.is_erased) {
            let offer = cdr.summary.offer_segment.as_ref();
            if let Some((segment, answer)) = offer.zip(cdr.summary.answer.as_ref()) {
                expected.add(&ProfileCounts::for_offer_result(segment, answer.result), 1);
            }
        }
        let found = total_counts(self.disk, &tenant());
        if found != expected {
            return Err(format!("{found:?} instead of {expected:?}"));
        }
        let members: usize = customers.iter().map(|customer| customer.derived.segments.len()).sum();
        let listed = self.disk.scan(Table::CustomerBySegment, &[], None, usize::MAX);
        if listed.len() != members {
            let listed = listed.len();
            return Err(format!("{listed} index rows for {members} segment members"));
        }
        let row = read_segmentation(self.disk, &tenant());
        let row = row.filter(|_| segmentation::is_up_to_date(self.disk, self.state));
        let Some((row, site)) = row.zip(self.state.sites.get(&tenant())) else {
            return Ok(());
        };
        let rules = SegmentationRules::new(&site.site, &row.thresholds);
        for customer in customers {
            let (id, found) = (customer.profile.id.clone(), customer.derived.clone());
            let expected = rules.derive_profile(self.disk, customer, self.state.meta.now);
            if found != expected {
                return Err(format!("{id} has {found:?} instead of {expected:?}"));
            }
        }
        Ok(())
    }

    /// No required outcome is missing, and no opt-out was lost.
    fn check_settled(&self) -> Result<(), String> {
        let required_queue = Some(QueueName::from(site::OUTCOME_QUEUE));
        let lacks_outcome = |cdr: &&CdrRow| {
            let is_required = cdr.task.is_some() || cdr.queue == required_queue;
            // A caller who hung up just as the agent answered was never connected.
            let first = cdr.legs.first();
            let was_connected = first.is_none_or(|leg| leg.cause != Some(Cause::CANCELLED));
            let reached_agent = cdr.answered_at.is_some() && cdr.agent.is_some() && was_connected;
            is_required && reached_agent && cdr.summary.outcome().is_none()
        };
        if let Some(cdr) = self.cdrs.values().find(lacks_outcome) {
            return Err(format!("{} has no outcome", cdr.call));
        }
        let numbers = self.oracle.opted_out.keys();
        let mut lost = numbers.filter(|number| read_opt_out(self.disk, &tenant(), **number).is_none());
        match lost.next() {
            Some(number) => Err(format!("the opt-out of {number} was lost")),
            None => Ok(()),
        }
    }
}

/// True if an attempt's disposition and outcome match its CDR.
fn matches_cdr(attempt: &Attempt, cdr: &CdrRow) -> bool {
    let opts_out = cdr.final_outcomes().iter().any(|outcome| outcome.name == site::DNC_OUTCOME);
    let outcome = opts_out.then_some(site::DNC_OUTCOME).or(cdr.summary.outcome());
    attempt.disposition == Some(cdr.disposition) && attempt.outcome.as_deref() == outcome
}
