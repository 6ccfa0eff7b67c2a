//! A client's monthly statement: the calls that ended in the month, the service delivered, and the charges.
//!
//! Digital channels come from interval statistics, everything else from CDRs. [`StatementEntry::from_cdr`] classifies a
//! CDR, and [`StatementEntry::counts_toward`] decides which statistics count it. Totals and drill-down lists both use
//! these, so they always agree.
//!
//! Each call counts once, however many queues it entered, under the terms in effect when it ended. A charge is whole
//! units times a price in millionths of the tenant's currency. Agent hours count in thousandths.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::cdr::CdrRow;
use crate::call::{LegRole, LegRow};
use crate::conversation::Medium;
use crate::desktop::notes::ChosenOutcome;
use crate::ids::{ClientName, NodeId, QueueName, TenantId, TrunkName};
use crate::keys::{append, terminated};
use crate::outbound::dial_result::MACHINE_OUTCOME;
use crate::quality::score::ScoreSum;
use crate::site::{ClientSpec, Numbering, PricedUnit, Site, SlaSpec, Tariff};
use crate::statistics::counted_event::CountedEvent;
use crate::statistics::counters::{StatsCounters, StatsEvent};
use crate::time::TimeMs;

const MINUTE_MS: u64 = 60_000;
/// A thousandth of an hour.
const MILLIHOUR_MS: u64 = 3_600;

named_enum! {
    /// A statement statistic that supports drill-down to its calls.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum StatementStat {
        /// All of the client's inbound and outbound calls.
        Calls = "calls",
        /// An internal party was connected to the caller or callee.
        Contacts = "contacts",
        /// Arrived after hours.
        Closed = "closed",
        /// Entered a queue.
        Offered = "offered",
        /// Answered from a queue by an agent.
        Answered = "answered",
        /// Answered within the SLA threshold.
        AnsweredInTarget = "answered_in_target",
        /// Answered after the SLA threshold.
        AnsweredLate = "answered_late",
        /// Abandoned before an answer.
        Abandoned = "abandoned",
        /// Abandoned within the SLA threshold.
        AbandonedInTarget = "abandoned_in_target",
        /// A short abandon, which may be excluded from the service level.
        ShortAbandoned = "short_abandoned",
        /// Routed elsewhere by an overflow rule.
        Overflowed = "overflowed",
        CallbackTaken = "callback_taken",
        NodeLost = "node_lost",
        /// A repeat call after an answered one.
        CalledAgain = "called_again",
        /// Rated by the caller in a post-call survey.
        Surveys = "surveys",
        /// Rated as satisfactory.
        Satisfied = "satisfied",
        /// A contact for which no outcome was chosen.
        WithoutOutcome = "without_outcome",
        /// Also entered a queue of another client, or of no client. It is hidden from the client's own token.
        Shared = "shared",
        /// Dialled by a campaign.
        Dialled = "dialled",
        /// An answered call of an agentless campaign.
        Agentless = "agentless",
        CompletedSurveys = "completed_surveys",
    }
}

/// A client's contract and the outbound rates, effective from a given time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BillingTerms {
    pub from: TimeMs,
    /// The site version that introduced them.
    pub version: u64,
    /// The client's configuration at that time.
    pub client: ClientSpec,
    /// A partial site with only the numbering plan and tariff, which are needed to price calls.
    site: Site,
    /// The queues of other clients.
    foreign_queues: BTreeSet<QueueName>,
    /// The outcomes that only other clients have.
    foreign_outcomes: BTreeSet<String>,
}

impl BillingTerms {
    pub fn new(from: TimeMs, client: ClientSpec, (numbering, tariff): (Numbering, Tariff)) -> Self {
        let site = Site { numbering, tariff, ..Site::default() };
        Self { from, version: 0, client, site, foreign_queues: BTreeSet::new(), foreign_outcomes: BTreeSet::new() }
    }

    /// Excludes the outcomes of the site's other clients.
    #[must_use]
    pub fn excluding(mut self, others: impl IntoIterator<Item = ClientSpec>) -> Self {
        for other in others {
            self.foreign_queues.extend(other.queues);
            self.foreign_outcomes.extend(other.outcomes);
        }
        self.foreign_outcomes.retain(|name| !self.client.outcomes.contains(name));
        self
    }

    /// The final outcomes of a call, without those chosen for another client after a transfer.
    pub fn outcomes<'r>(&self, row: &'r CdrRow) -> Vec<&'r ChosenOutcome> {
        let mut outcomes = row.final_outcomes();
        outcomes.retain(|chosen| {
            let queue = row.counted_outcome(chosen).and_then(|outcome| outcome.queue);
            !self.foreign_outcomes.contains(&chosen.name)
                && queue.is_none_or(|queue| self.is_billable_queue(row, &queue))
        });
        outcomes
    }

    fn is_billable_queue(&self, row: &CdrRow, queue: &QueueName) -> bool {
        !self.foreign_queues.contains(queue) || self.owns_queue(row, queue)
    }

    fn owns_queue(&self, row: &CdrRow, queue: &QueueName) -> bool {
        self.client.queues.contains(queue) || row.former_queues.contains(queue)
    }

    /// The terms for a call that ended at this time: the latest in effect, or else the earliest.
    pub fn effective_at(history: &[Self], ended_at: TimeMs) -> Option<&Self> {
        let in_effect = history.iter().rev().find(|terms| terms.from <= ended_at);
        in_effect.or(history.first())
    }

    /// True if nothing that a statement shows differs.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        self.client == other.client
            && self.site == other.site
            && self.foreign_queues == other.foreign_queues
            && self.foreign_outcomes == other.foreign_outcomes
    }

    /// The currency of the prices; empty if the site names none.
    pub fn currency(&self) -> &str {
        &self.site.tariff.currency
    }

    pub fn rentals(&self) -> &BTreeMap<TrunkName, u64> {
        &self.site.tariff.rentals
    }

    /// The billable minutes of a leg, if it is an answered trunk leg: outbound, or to a toll-free number.
    pub fn trunk_charge(&self, row: &CdrRow, leg: &LegRow) -> Option<Charge> {
        let ms = leg.ended_at.unwrap_or(row.ended_at).since(leg.connected_at()?);
        self.minute_charge(Self::rated_number(row, leg)?, leg.target.is_some(), ms)
    }

    /// The number that decides the rate of a trunk leg: the destination, or an inbound leg's DID.
    pub fn rated_number<'r>(row: &'r CdrRow, leg: &'r LegRow) -> Option<&'r str> {
        let number = match leg.transport_role() {
            LegRole::Trunk(_, number) => number.as_str(),
            // In a callback, the customer's leg takes the caller role once it is answered.
            LegRole::Caller if row.trunk.is_some() => row.from.as_str(),
            _ => return None,
        };
        // A leg without a target is inbound.
        Some(if leg.target.is_some() { number } else { &row.to })
    }

    /// The carrier's charge for a connection of `ms` with a [rated number](Self::rated_number).
    pub fn minute_charge(&self, number: &str, is_outbound: bool, ms: u64) -> Option<Charge> {
        let (per, price) = match is_outbound {
            true => (PricedUnit::TrunkMinute, self.outbound_rate(number)),
            false => (PricedUnit::InboundMinute, *self.site.tariff.inbound.get(number)?),
        };
        Some(Charge { per, price, units: billable_minutes(ms) })
    }

    /// The per-minute rate for a number as sent to a trunk; 0 if no rate matches.
    fn outbound_rate(&self, number: &str) -> u64 {
        let number = self.site.normalize_number(number);
        self.site.tariff.price(&number).unwrap_or(0)
    }
}

/// True for a campaign call that its agent marked as an answering machine.
fn is_campaign_machine(row: &CdrRow) -> bool {
    row.campaign_call.is_some() && row.is_marked_machine()
}

/// Rounds a duration up to whole minutes; an answered call counts at least one.
fn billable_minutes(ms: u64) -> u64 {
    ms.div_ceil(MINUTE_MS).max(1)
}

/// How a caller left the queues. Once the call is answered, later queue exits are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum QueueExit {
    Answered,
    Abandoned { short: bool },
    Overflowed,
    CallbackTaken,
    NodeLost,
}

/// A call as classified for a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatementEntry {
    /// `None` for a call that was in no queue.
    exit: Option<QueueExit>,
    /// The total queue wait until the caller was answered or left, in ms.
    waited_ms: u64,
    in_target: bool,
    is_contact: bool,
    has_outcome: bool,
    is_closed: bool,
    is_shared: bool,
    is_repeat: bool,
    satisfied: Option<bool>,
    dials: u64,
    agentless_minutes: u64,
    completes_survey: bool,
    talk_ms: u64,
    wrap_ms: u64,
}

impl StatementEntry {
    /// Classifies a CDR under the terms in effect for it.
    pub fn from_cdr(row: &CdrRow, terms: &BillingTerms) -> Self {
        let mut segments = row.transferred_periods();
        let mut entry = Self {
            is_contact: !is_campaign_machine(row)
                && (row.answered_at.is_some() || segments.any(|segment| segment.answered_at.is_some())),
            has_outcome: !terms.outcomes(row).is_empty(),
            is_shared: row.attribution().routed_queues().any(|queue| !terms.owns_queue(row, queue)),
            talk_ms: row.talk_ms,
            dials: row.dials(),
            agentless_minutes: row.agentless_ms().map_or(0, billable_minutes),
            completes_survey: row.completes_survey(),
            ..Self::default()
        };
        let mut wait_start = None;
        for event in &row.counted {
            entry.apply_event(event, &mut wait_start);
        }
        entry.in_target = entry.waited_ms <= terms.client.sla.sl_ms;
        entry
    }

    /// Applies one event of the call. `wait_start` tracks when the current wait began.
    fn apply_event(&mut self, counted: &CountedEvent, wait_start: &mut Option<TimeMs>) {
        let elapsed_ms = wait_start.map_or(0, |wait_start| counted.at.since(wait_start));
        let (exit, waited_ms) = match counted.event {
            StatsEvent::Entered => {
                *wait_start = Some(counted.at);
                self.exit.get_or_insert(QueueExit::Overflowed);
                return;
            }
            // A transfer from another agent, whose answer has already been counted.
            StatsEvent::Answered { .. } if counted.queue.is_none() => return,
            StatsEvent::Answered { wait_ms, .. } => (QueueExit::Answered, wait_ms),
            StatsEvent::Abandoned { short, .. } => (QueueExit::Abandoned { short }, elapsed_ms),
            StatsEvent::Overflowed => (QueueExit::Overflowed, elapsed_ms),
            StatsEvent::CallbackTaken => (QueueExit::CallbackTaken, elapsed_ms),
            StatsEvent::NodeLost => (QueueExit::NodeLost, elapsed_ms),
            StatsEvent::Surveyed { satisfied } => {
                self.satisfied = Some(satisfied);
                return;
            }
            StatsEvent::WrapUpTime(ms) | StatsEvent::OutboundWrapUpTime(ms) => {
                self.wrap_ms = self.wrap_ms.saturating_add(ms);
                return;
            }
            StatsEvent::RepeatCall => {
                self.is_repeat = true;
                return;
            }
            StatsEvent::AfterHours => {
                self.is_closed = true;
                return;
            }
            StatsEvent::Offered
            | StatsEvent::Missed
            | StatsEvent::Transferred
            | StatsEvent::TalkTime { .. }
            | StatsEvent::AdvertRequested
            | StatsEvent::Outbound { .. }
            | StatsEvent::Ivr { .. }
            | StatsEvent::WaitEstimate { .. }
            | StatsEvent::RingTime(_)
            | StatsEvent::StaffedTime { .. } => return,
        };
        if self.exit != Some(QueueExit::Answered) {
            self.exit = Some(exit);
            self.waited_ms = self.waited_ms.saturating_add(waited_ms);
        }
        *wait_start = None;
    }

    pub fn counts_toward(&self, stat: StatementStat) -> bool {
        let is_answered = self.exit == Some(QueueExit::Answered);
        let is_abandoned = matches!(self.exit, Some(QueueExit::Abandoned { .. }));
        match stat {
            StatementStat::Calls => true,
            StatementStat::Contacts => self.is_contact,
            StatementStat::Closed => self.is_closed,
            StatementStat::Offered => self.exit.is_some(),
            StatementStat::Answered => is_answered,
            StatementStat::AnsweredInTarget => is_answered && self.in_target,
            StatementStat::AnsweredLate => is_answered && !self.in_target,
            StatementStat::Abandoned => is_abandoned,
            StatementStat::AbandonedInTarget => is_abandoned && self.in_target,
            StatementStat::ShortAbandoned => self.exit == Some(QueueExit::Abandoned { short: true }),
            StatementStat::Overflowed => self.exit == Some(QueueExit::Overflowed),
            StatementStat::CallbackTaken => self.exit == Some(QueueExit::CallbackTaken),
            StatementStat::NodeLost => self.exit == Some(QueueExit::NodeLost),
            StatementStat::CalledAgain => self.is_repeat,
            StatementStat::Surveys => self.satisfied.is_some(),
            StatementStat::Satisfied => self.satisfied == Some(true),
            StatementStat::WithoutOutcome => self.is_contact && !self.has_outcome,
            StatementStat::Shared => self.is_shared,
            StatementStat::Dialled => self.dials > 0,
            StatementStat::Agentless => self.agentless_minutes > 0,
            StatementStat::CompletedSurveys => self.completes_survey,
        }
    }
}

/// A line item: a number of units at one price.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    pub per: PricedUnit,
    /// The unit price, in millionths of the tenant's currency.
    pub price: u64,
    pub units: u64,
}

impl Charge {
    /// The amount, in millionths.
    pub fn amount(&self) -> u64 {
        let scale = if self.per == PricedUnit::AgentHour { 1_000 } else { 1 };
        u64::try_from(u128::from(self.price) * u128::from(self.units) / scale).unwrap_or(u64::MAX)
    }
}

/// The numerator and denominator of the average handling time (AHT), counted as in queue statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InboundWork {
    /// Answers by agents.
    pub answered: u64,
    /// Talk, hold and wrap-up.
    pub handling_ms: u64,
}

/// The totals of a month.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Statement {
    /// Call counts by [`StatementStat`] name.
    pub calls: BTreeMap<String, u64>,
    /// Contacts by final outcome.
    pub outcomes: BTreeMap<String, u64>,
    /// The total wait of answered callers, in ms.
    pub waited_ms: u64,
    /// The total talk time, including hold, in ms.
    pub talk_ms: u64,
    /// The total wrap-up time, in ms.
    pub wrap_ms: u64,
    /// The line items, by unit and price.
    pub charges: Vec<Charge>,
    /// The most recent SLA.
    #[serde(rename = "agreed")]
    pub sla: SlaSpec,
    pub currency: String,
    /// The answers and handling time in the client's queues; `None` in a statement issued at feature level 1.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub inbound: Option<InboundWork>,
    /// The conversations in its queues.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub channels: BTreeMap<Medium, StatsCounters>,
    /// The quality reviews scored in the month.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub quality: ScoreSum,
}

impl Statement {
    pub fn count(&self, stat: StatementStat) -> u64 {
        self.calls.get(stat.as_str()).copied().unwrap_or(0)
    }

    /// The counts as queue statistics, to derive the service level and other ratios.
    pub fn counters(&self) -> StatsCounters {
        StatsCounters {
            entered: self.count(StatementStat::Offered),
            answered: self.count(StatementStat::Answered),
            answered_in_target: self.count(StatementStat::AnsweredInTarget),
            abandoned: self.count(StatementStat::Abandoned),
            abandoned_in_target: self.count(StatementStat::AbandonedInTarget),
            short_abandoned: self.count(StatementStat::ShortAbandoned),
            surveys: self.count(StatementStat::Surveys),
            satisfied: self.count(StatementStat::Satisfied),
            repeat_calls: self.count(StatementStat::CalledAgain),
            answered_wait_ms: self.waited_ms,
            ..StatsCounters::default()
        }
    }

    /// The service level by the SLA's formula, in permille; `None` without callers.
    pub fn service_level(&self) -> Option<u64> {
        let counters = self.counters();
        counters.service_level(self.sla.sl_formula, counters.entered)
    }

    /// The average handling time (AHT), ms.
    pub fn handling_ms(&self) -> Option<u64> {
        if let Some(inbound) = self.inbound {
            return inbound.handling_ms.checked_div(inbound.answered);
        }
        let total_ms = self.talk_ms.saturating_add(self.wrap_ms);
        total_ms.checked_div(self.count(StatementStat::Contacts))
    }

    /// The total billed to the client or, with `is_cost`, the tenant's cost, in millionths.
    pub fn total(&self, is_cost: bool) -> u64 {
        let charges = self.charges.iter();
        let selected = charges.filter(|charge| charge.per.is_cost() == is_cost);
        selected.fold(0, |sum, charge| sum.saturating_add(charge.amount()))
    }
}

#[derive(Clone, Debug, Default)]
pub struct StatementBuilder {
    counts: [u64; StatementStat::ALL.len()],
    outcomes: BTreeMap<String, u64>,
    /// The total wait of answered callers, in ms.
    waited_ms: u64,
    talk_ms: u64,
    wrap_ms: u64,
    /// Quantities by unit and unit price.
    charges: BTreeMap<(PricedUnit, u64), u64>,
    /// Agent time in ms, by cost per minute.
    agents_ms: BTreeMap<u64, u64>,
    /// Billable agent time, ms, by the price of an hour.
    billable_ms: BTreeMap<u64, u64>,
    /// The counters of the client's queues.
    inbound: StatsCounters,
    channels: BTreeMap<Medium, StatsCounters>,
}

impl StatementBuilder {
    /// Adds one of the client's CDRs, under the terms in effect for it.
    pub fn add(&mut self, row: &CdrRow, terms: &BillingTerms) {
        let entry = StatementEntry::from_cdr(row, terms);
        for (stat, count) in StatementStat::ALL.into_iter().zip(&mut self.counts) {
            *count += u64::from(entry.counts_toward(stat));
        }
        if entry.exit == Some(QueueExit::Answered) {
            self.waited_ms = self.waited_ms.saturating_add(entry.waited_ms);
        }
        self.talk_ms = self.talk_ms.saturating_add(entry.talk_ms);
        self.wrap_ms = self.wrap_ms.saturating_add(entry.wrap_ms);
        if let Some(price) = terms.client.agent_minute {
            let spent = self.agents_ms.entry(price).or_default();
            *spent = spent.saturating_add(entry.talk_ms.saturating_add(entry.wrap_ms));
        }
        let is_client_queue =
            |event: &&CountedEvent| event.queue.as_ref().is_some_and(|queue| terms.owns_queue(row, queue));
        for event in row.counted.iter().filter(is_client_queue) {
            self.inbound.record(event.event);
        }
        if entry.is_contact {
            self.add_contact(row, terms);
        } else if is_campaign_machine(row) {
            self.charge_if_priced(&PricedUnit::Outcome(MACHINE_OUTCOME.to_owned()), 1, terms);
        }
        self.charge_if_priced(&PricedUnit::Dial, entry.dials, terms);
        self.charge_if_priced(&PricedUnit::AgentlessMinute, entry.agentless_minutes, terms);
        self.charge_if_priced(&PricedUnit::Survey, entry.completes_survey.into(), terms);
        self.add_agent_hours(row, terms);
        self.add_trunk_charges(row, terms);
    }

    /// Adds an interval of a digital channel.
    pub fn add_channel(&mut self, medium: Medium, counters: &StatsCounters, terms: &BillingTerms) {
        self.channels.entry(medium).or_default().add(counters);
        self.charge_if_priced(&PricedUnit::Conversation(medium), counters.handled, terms);
        if medium == Medium::Sms {
            self.charge_if_priced(&PricedUnit::SmsPart, counters.message_parts, terms);
        }
    }

    /// Bills the outcomes of conversations.
    pub fn add_channel_outcomes(&mut self, outcomes: &BTreeMap<String, u64>, terms: &BillingTerms) {
        for (name, count) in outcomes {
            self.charge_if_priced(&PricedUnit::Outcome(name.clone()), *count, terms);
        }
    }

    fn charge_if_priced(&mut self, per: &PricedUnit, units: u64, terms: &BillingTerms) {
        if let Some(price) = terms.client.prices.iter().find(|price| price.per == *per && units > 0) {
            self.charge(per, price.amount, units);
        }
    }

    fn add_agent_hours(&mut self, row: &CdrRow, terms: &BillingTerms) {
        let mut prices = terms.client.prices.iter();
        let Some(price) = prices.find(|price| price.per == PricedUnit::AgentHour) else {
            return;
        };
        for time in row.agent_times() {
            if time.queue.is_none_or(|queue| terms.is_billable_queue(row, queue)) {
                let sum = self.billable_ms.entry(price.amount).or_default();
                *sum = sum.saturating_add(time.ms);
            }
        }
    }

    fn add_contact(&mut self, row: &CdrRow, terms: &BillingTerms) {
        let outcomes = terms.outcomes(row);
        for outcome in &outcomes {
            *self.outcomes.entry(outcome.name.clone()).or_default() += 1;
        }
        for price in &terms.client.prices {
            let units = match &price.per {
                PricedUnit::Call => 1,
                PricedUnit::Minute => billable_minutes(row.talk_ms),
                PricedUnit::Outcome(name) => outcomes.iter().map(|outcome| u64::from(outcome.name == *name)).sum(),
                // Charged once, in `finish`.
                PricedUnit::Month => 0,
                PricedUnit::Conversation(_) | PricedUnit::SmsPart => 0,
                // Charged in `add`, whether or not the call reached an agent.
                PricedUnit::Dial | PricedUnit::AgentlessMinute | PricedUnit::Survey | PricedUnit::AgentHour => 0,
                // Internal costs, which are never billed to a client.
                PricedUnit::AgentMinute
                | PricedUnit::TrunkMinute
                | PricedUnit::InboundMinute
                | PricedUnit::TrunkRental(_)
                | PricedUnit::Maintenance => 0,
            };
            // Skip zero quantities, so that a superseded price that was never used gets no line item.
            if units > 0 {
                self.charge(&price.per, price.amount, units);
            }
        }
    }

    /// The carrier's per-minute charges.
    fn add_trunk_charges(&mut self, row: &CdrRow, terms: &BillingTerms) {
        // A party that continued in another call is charged there.
        let legs = row.legs.iter().filter(|_| row.joined.is_none());
        for charge in legs.filter_map(|leg| terms.trunk_charge(row, leg)) {
            self.charge(&charge.per, charge.price, charge.units);
        }
    }

    fn charge(&mut self, per: &PricedUnit, price: u64, units: u64) {
        let sum = self.charges.entry((per.clone(), price)).or_default();
        *sum = sum.saturating_add(units);
    }

    /// Builds the statement. `last` holds the terms in effect at the end of the month, or the current terms if the
    /// month is not over, and determines the monthly fees.
    pub fn finish(mut self, last: &BillingTerms) -> Statement {
        for price in &last.client.prices {
            let months = u64::from(price.per == PricedUnit::Month);
            self.charge(&price.per, price.amount, months);
        }
        for (trunk, rental) in &last.client.trunk_rental {
            self.charge(&PricedUnit::TrunkRental(trunk.clone()), *rental, 1);
        }
        if let Some(cost) = last.client.maintenance {
            self.charge(&PricedUnit::Maintenance, cost, 1);
        }
        for (price, ms) in std::mem::take(&mut self.agents_ms) {
            self.charge(&PricedUnit::AgentMinute, price, ms.div_ceil(MINUTE_MS));
        }
        // Rounded down, so that the hours billed to all clients never exceed the hours worked.
        for (price, ms) in std::mem::take(&mut self.billable_ms) {
            self.charge(&PricedUnit::AgentHour, price, ms / MILLIHOUR_MS);
        }
        let names = StatementStat::ALL.map(|stat| stat.as_str().to_owned());
        let charges = self.charges.into_iter();
        let charges = charges.map(|((per, price), units)| Charge { per, price, units });
        Statement {
            calls: names.into_iter().zip(self.counts).collect(),
            outcomes: self.outcomes,
            channels: self.channels,
            quality: ScoreSum::default(),
            waited_ms: self.waited_ms,
            talk_ms: self.talk_ms,
            wrap_ms: self.wrap_ms,
            charges: charges.collect(),
            sla: last.client.sla.clone(),
            currency: last.currency().to_owned(),
            inbound: Some(InboundWork { answered: self.inbound.answered, handling_ms: self.inbound.handling_ms() }),
        }
    }
}

/// A statement as issued to its client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementRow {
    pub tenant: TenantId,
    pub client: ClientName,
    /// The start of the month.
    pub from: TimeMs,
    #[serde(rename = "made_at")]
    pub created_at: TimeMs,
    pub node: NodeId,
    pub statement: Statement,
}

impl StatementRow {
    pub fn key(&self) -> Vec<u8> {
        statement_key(&self.tenant, &self.client, self.from)
    }
}

/// The key of the statement of the month that begins at `from`.
pub fn statement_key(tenant: &TenantId, client: &ClientName, from: TimeMs) -> Vec<u8> {
    append(terminated(&[tenant.as_str(), client.as_str()]), from.0.to_be_bytes())
}
