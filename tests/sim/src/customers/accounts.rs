//! Cross-checks all customer rows: every ended call with a customer has an interaction, tasks and cases match their
//! CDRs, summaries match the rows they count, and segments match the rules.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use strowger_model::call::Cause;
use strowger_model::call::cdr::CdrRow;
use strowger_model::crm::case::{CaseList, CaseSearch, find_cases};
use strowger_model::crm::case_sum::CaseSumRow;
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

use super::books::{Books, Broken, is_outside};
use super::{attribution, imports, site, sorting};
use crate::carrier::{check_refunds, is_refundable};
use crate::disk::Disk;
use crate::site::tenant;
use crate::world::World;

/// Audit interval during a run, in ms.
pub const EVERY: u64 = 300_000;
/// Interval at which `audit_if_due` is called, in ms.
const LOOK: u64 = 1_000;

impl World {
    pub fn audit_at_times(&mut self) {
        if self.now() % EVERY < LOOK {
            self.audit(false);
        }
    }

    /// Cross-checks all customer rows. If `is_final`, no work may be outstanding.
    pub fn audit(&mut self, is_over: bool) {
        let leader = self.agreement.leader.filter(|_| self.plan.customers > 0);
        let Some((leader, state)) = leader.zip(self.agreed_state()) else {
            return;
        };
        let Some(disk) = self.nodes.get(&leader).map(|node| &node.disk) else {
            return;
        };
        let (cases, checked) = {
            let state = state.read();
            if !state.erasures.is_empty() {
                // An erasure takes several commits, between which the tables disagree.
                return;
            }
            let accounts = Accounts::of(disk, &state, &self.books, self.plan.first_level);
            let undone = imports::check(disk, &self.books, self.plan.customers).map_err(|why| ("import-undo", why));
            (accounts.cases.len(), accounts.check(is_over).and(undone))
        };
        self.books.cases = cases;
        if let Err((property, why)) = checked {
            self.broken(property, why);
        }
    }

    /// True once agents have submitted all required outcomes, segmentation is complete, and every undo has finished.
    pub fn is_work_done(&self, state: &State) -> bool {
        let leader = self.agreement.leader.filter(|_| self.plan.customers > 0);
        let Some(node) = leader.and_then(|leader| self.nodes.get(&leader)) else {
            return true;
        };
        let mut agents = state.agents.values();
        !agents.any(|agent| agent.awaits_outcome() || !agent.missing_fields().is_empty())
            && sorting::is_sorted(&node.disk, state)
            && !imports::runs(&node.disk).iter().any(|run| run.is_undoing())
    }
}

/// True for the key of a deadline that belongs to a call, and so must not outlive it.
pub fn is_for_a_call(key: &[u8]) -> bool {
    // The key starts with the due time.
    let deadline = key.get(8..).and_then(decode_row::<Deadline>);
    deadline.is_some_and(|deadline| match deadline {
        Deadline::Call(_)
        | Deadline::Clearing(_)
        | Deadline::Wait(_)
        | Deadline::Leftover(_)
        | Deadline::Place(..)
        | Deadline::Callback(_)
        | Deadline::Minute(_) => true,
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
        | Deadline::CasesOf(..)
        | Deadline::Loans
        | Deadline::Conversation(_)
        | Deadline::ConversationRouting
        | Deadline::ConversationRetention
        | Deadline::EmailIndex(_)
        | Deadline::SmsParts(_)
        | Deadline::ImportUndo(..)
        | Deadline::LeadLists
        | Deadline::Voicemail(_)
        | Deadline::Failback
        | Deadline::RedateSweep
        | Deadline::Merge(..) => false,
    })
}

/// A snapshot of the customer and call rows.
struct Accounts<'w> {
    disk: &'w Disk,
    state: &'w State,
    books: &'w Books,
    first_level: u32,
    records: BTreeMap<CallId, CdrRow>,
    tasks: Vec<Task>,
    cases: Vec<Case>,
}

/// The decoded rows of a table.
pub fn all<T: DeserializeOwned>(disk: &Disk, table: Table) -> Vec<T> {
    let rows = disk.scan(table, &[], None, usize::MAX);
    let rows = rows.iter().filter_map(|(_, row)| decode_row(row));
    rows.collect()
}

impl<'w> Accounts<'w> {
    fn of(disk: &'w Disk, state: &'w State, books: &'w Books, first_level: u32) -> Self {
        let records = all::<CdrRow>(disk, Table::Cdr).into_iter();
        Self {
            disk,
            state,
            books,
            first_level,
            records: records.map(|record| (record.call, record)).collect(),
            tasks: all(disk, Table::Task),
            cases: all(disk, Table::Case),
        }
    }

    fn check(&self, is_over: bool) -> Result<(), Broken> {
        self.contacts().map_err(|why| ("contacts", why))?;
        self.records.values().try_for_each(attribution::check).map_err(|why| ("attribution", why))?;
        self.attempts().map_err(|why| ("attempts", why))?;
        check_refunds(&self.tasks, self.records.values()).map_err(|why| ("refund", why))?;
        self.task_lists().map_err(|why| ("task-lists", why))?;
        super::leads::check_lists(&self.tasks, self.state).map_err(|why| ("task-lists", why))?;
        self.cases().map_err(|why| ("cases", why))?;
        super::case_actions::check(self.disk, &self.cases).map_err(|why| ("case-actions", why))?;
        super::service::check(self.disk, &self.cases).map_err(|why| ("appointments", why))?;
        self.case_sums().map_err(|why| ("case-sums", why))?;
        self.standings().map_err(|why| ("standings", why))?;
        if is_over {
            self.settled().map_err(|why| ("owed", why))?;
        }
        Ok(())
    }

    /// Each CDR with a customer has exactly one matching interaction, unless the customer was never dialled. A caller
    /// with a customer's number is identified as that customer.
    fn contacts(&self) -> Result<(), String> {
        let mut contacts: Vec<Interaction> = all(self.disk, Table::Interaction);
        contacts.retain(|contact| !matches!(contact.channel, Channel::Digital(_) | Channel::Visit));
        for contact in &contacts {
            let record = contact.call.and_then(|call| self.records.get(&call));
            let wanted = record.and_then(|record| {
                let mut wanted = Interaction::from_cdr(contact.id, record)?;
                // A requeued call has two waits. Level 1 stores the last, and later levels the first.
                if self.first_level > 1 || wanted.wait_ms != contact.wait_ms {
                    wanted.wait_ms = record.first_wait().map_or(0, |wait| wait.ms);
                }
                // Only the interaction references a voicemail. If an agent answered first, its channel remains a call.
                wanted.message = contact.message;
                if contact.message.is_some() && wanted.agent.is_none() {
                    wanted.channel = Channel::Message;
                }
                Some(wanted)
            });
            if wanted.as_ref() != Some(contact) {
                return Err(format!("{contact:?}, but the CDR implies {wanted:?}"));
            }
        }
        let known = self.records.values();
        let is_contact = |record: &&CdrRow| Interaction::from_cdr(InteractionId(0), record).is_some();
        let known = known.filter(is_contact).count();
        if known != contacts.len() {
            let contacts = contacts.len();
            return Err(format!("{contacts} interactions for {known} calls"));
        }
        for (call, caller) in &self.books.callers {
            // An erased customer's calls are anonymous.
            let record = self.records.get(call).filter(|_| !self.books.erased.contains(caller));
            let other = record.filter(|record| record.customer.as_ref() != Some(caller));
            if let Some(other) = other {
                let found = &other.customer;
                return Err(format!("{call} was made by {caller}, but is attributed to {found:?}"));
            }
        }
        Ok(())
    }

    /// Each call dialled for a task is one of its attempts, unless refunded, and the attempt matches the CDR.
    fn attempts(&self) -> Result<(), String> {
        let mut noted = 0;
        for task in &self.tasks {
            let call = task.call();
            if let Some(call) = call.filter(|call| !self.state.calls.contains_key(call)) {
                return Err(format!("{} waits for {call}, which has ended", task.id));
            }
            for attempt in &task.attempts {
                let is_right = match self.records.get(&attempt.call) {
                    Some(record) => {
                        noted += usize::from(!is_refundable(record));
                        is_as_recorded(attempt, record)
                    }
                    None => self.state.calls.contains_key(&attempt.call),
                };
                if !is_right {
                    return Err(format!("{}: the CDR does not match {attempt:?}", task.id));
                }
            }
        }
        let is_dialled =
            |record: &&CdrRow| record.task.is_some() && !is_refundable(record) && record.legs.iter().any(is_outside);
        let dialled = self.records.values().filter(is_dialled).count();
        if dialled != noted {
            return Err(format!("{noted} attempts for {dialled} calls"));
        }
        Ok(())
    }

    /// The task index and the campaign counters match the tasks.
    fn task_lists(&self) -> Result<(), String> {
        let wanted: BTreeSet<Vec<u8>> = self.tasks.iter().flat_map(keys::index_rows).collect();
        let found = self.disk.scan(Table::TaskIndex, &[], None, usize::MAX);
        let found: BTreeSet<Vec<u8>> = found.into_iter().map(|(key, _)| key).collect();
        if found != wanted {
            let (found, wanted) = (found.len(), wanted.len());
            return Err(format!("{found} task index rows, expected {wanted}"));
        }
        let mut counts: BTreeMap<CampaignName, TaskCounts> = BTreeMap::new();
        for task in &self.tasks {
            counts.entry(task.campaign.clone()).or_default().add(task);
        }
        for row in self.state.campaigns.values() {
            let mut wanted = counts.get(&row.name).copied().unwrap_or_default();
            if !self.books.erased.is_empty() {
                // Erased tasks still count, as ended ones.
                wanted.done = wanted.done.max(row.counts.done);
                wanted.never = wanted.never.max(row.counts.never);
                wanted.reached = wanted.reached.max(row.counts.reached);
            }
            if row.counts != wanted {
                let (name, counts) = (&row.name, row.counts);
                return Err(format!("{name} counts {counts:?} instead of {wanted:?}"));
            }
        }
        Ok(())
    }

    /// Each case references its originating call, and every promised callback is scheduled or made.
    fn cases(&self) -> Result<(), String> {
        for case in &self.cases {
            let id = case.id;
            let Some(first) = case.calls.first() else {
                if case.content.subject.starts_with(site::SUBJECT) {
                    // It came from a conversation.
                    continue;
                }
                return Err(format!("{id} has no call"));
            };
            let record = self.records.get(first).map(|record| &record.customer);
            let live = || self.state.calls.get(first).map(|call| &call.customer);
            if record.or_else(live) != Some(&case.content.customer) {
                return Err(format!("{id} and {first} have different customers"));
            }
            if !self.keeps_promise(case) {
                let call_back = case.content.call_back;
                return Err(format!("no callback task for {id}: {call_back:?}"));
            }
        }
        let search =
            CaseSearch { lists: vec![CaseList::All], most: usize::MAX, look_at: usize::MAX, ..CaseSearch::default() };
        let listed = find_cases(self.disk, &tenant(), &search, |_| true);
        let (listed, cases) = (listed.cases.len(), self.cases.len());
        if listed != cases {
            return Err(format!("{listed} of {cases} cases are listed"));
        }
        Ok(())
    }

    /// True if the promised callback has a task, has been made, or was withdrawn.
    fn keeps_promise(&self, case: &Case) -> bool {
        let (tenant, content) = (tenant(), &case.content);
        let Some(at) = content.call_back.filter(|_| case.is_open()) else {
            return true;
        };
        let customer = content.customer.as_ref();
        let customer = customer.and_then(|id| read_customer(self.disk, &tenant, id));
        let main = customer.and_then(|one| one.profile.numbers.first().copied());
        let refuses = |number: E164| read_opt_out(self.disk, &tenant, number).is_some();
        if content.number.or(main).is_none_or(refuses) {
            // Without a dialable number, the callback is left to the case owner.
            return true;
        }
        let list = keys::by_case(&tenant, case.id);
        let tasks = tasks_by_index(self.disk, &tenant, (&list, None), usize::MAX);
        if at <= self.state.meta.now {
            return !tasks.is_empty();
        }
        let stands = |task: &Task| {
            let is_in_time = task.call().is_some() || task.due <= at;
            task.state.is_open() && is_in_time
        };
        tasks.iter().any(stands)
    }

    /// The open-case summaries match the cases.
    fn case_sums(&self) -> Result<(), String> {
        let mut wanted: BTreeMap<KindName, CaseSumRow> = BTreeMap::new();
        for case in self.cases.iter().filter(|case| case.is_open()) {
            let kind = &case.content.kind;
            let new = || CaseSumRow::new(tenant(), kind.clone());
            let sum = wanted.entry(kind.clone()).or_insert_with(new);
            sum.open += 1;
            sum.overdue += u64::from(case.is_overdue());
            sum.first_due = sum.first_due.into_iter().chain(case.content.due).min();
            sum.look_at = sum.look_at.into_iter().chain(case.next_date()).min();
        }
        let found = self.state.case_sums.values();
        let found: BTreeMap<KindName, CaseSumRow> = found.map(|row| (row.kind.clone(), row.clone())).collect();
        if found != wanted {
            return Err(format!("{found:?} instead of {wanted:?}"));
        }
        Ok(())
    }

    /// The segment counters match the customers, and once segmentation is complete, each customer's derived profile
    /// matches the current rules.
    fn standings(&self) -> Result<(), String> {
        let customers: Vec<Customer> = all(self.disk, Table::Customer);
        let mut wanted = ProfileCounts::default();
        for customer in &customers {
            wanted.add(&ProfileCounts::for_customer(customer), 1);
        }
        for record in self.records.values().filter(|one| one.customer.is_some() || one.is_erased) {
            let offer = record.summary.strategy.as_ref();
            if let Some((segment, answer)) = offer.zip(record.summary.answer.as_ref()) {
                wanted.add(&ProfileCounts::for_offer_result(segment, answer.result), 1);
            }
        }
        let found = total_counts(self.disk, &tenant());
        if found != wanted {
            return Err(format!("{found:?} instead of {wanted:?}"));
        }
        let members: usize = customers.iter().map(|one| one.standing.segments.len()).sum();
        let listed = self.disk.scan(Table::CustomerBySegment, &[], None, usize::MAX);
        if listed.len() != members {
            let listed = listed.len();
            return Err(format!("{listed} index rows for {members} segment members"));
        }
        let row = read_segmentation(self.disk, &tenant());
        let row = row.filter(|_| sorting::is_sorted(self.disk, self.state));
        let Some((row, site)) = row.zip(self.state.sites.get(&tenant())) else {
            return Ok(());
        };
        let rules = SegmentationRules::new(&site.site, &row.thresholds);
        for customer in customers {
            let (id, found) = (customer.profile.id.clone(), customer.standing.clone());
            let wanted = rules.derive_profile(self.disk, customer, self.state.meta.now);
            if found != wanted {
                return Err(format!("{id} has {found:?} instead of {wanted:?}"));
            }
        }
        Ok(())
    }

    /// No required outcome is missing, and no opt-out was lost.
    fn settled(&self) -> Result<(), String> {
        let forced = Some(QueueName::from(site::FORCED));
        let owes = |record: &&CdrRow| {
            let is_forced = record.task.is_some() || record.queue == forced;
            // A caller who hung up just as the agent answered was never connected.
            let first = record.legs.first();
            let was_heard = first.is_none_or(|leg| leg.cause != Some(Cause::CANCELLED));
            let has_talked = record.answered_at.is_some() && record.agent.is_some() && was_heard;
            is_forced && has_talked && record.summary.outcome().is_none()
        };
        if let Some(record) = self.records.values().find(owes) {
            return Err(format!("{} has no outcome", record.call));
        }
        let numbers = self.books.opted_out.keys();
        let mut forgotten = numbers.filter(|number| read_opt_out(self.disk, &tenant(), **number).is_none());
        match forgotten.next() {
            Some(number) => Err(format!("the opt-out of {number} was lost")),
            None => Ok(()),
        }
    }
}

/// True if an attempt's disposition and outcome match its CDR.
fn is_as_recorded(attempt: &Attempt, record: &CdrRow) -> bool {
    let opts_out = record.final_outcomes().iter().any(|outcome| outcome.name == site::REFUSES);
    let outcome = opts_out.then_some(site::REFUSES).or(record.summary.outcome());
    attempt.disposition == Some(record.disposition) && attempt.outcome.as_deref() == outcome
}
