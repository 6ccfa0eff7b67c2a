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
use crate::statistics::counted::CountedFact;
use crate::statistics::tally::{Fact, StatsCounters};
use crate::time::TimeMs;

const MINUTE_MS: u64 = 60_000;
/// A thousandth of an hour.
const MILLIHOUR_MS: u64 = 3_600;

named_enum! {
    /// A statement statistic that supports drill-down to its calls.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum StatementFigure {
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
    /// The parts of the site that rating needs.
    house: Site,
    /// The queues of other clients.
    foreign_queues: BTreeSet<QueueName>,
    /// The outcomes that only other clients have.
    foreign_outcomes: BTreeSet<String>,
}

impl BillingTerms {
    pub fn new(from: TimeMs, client: ClientSpec, (numbering, tariff): (Numbering, Tariff)) -> Self {
        let house = Site { numbering, tariff, ..Site::default() };
        Self { from, version: 0, client, house, foreign_queues: BTreeSet::new(), foreign_outcomes: BTreeSet::new() }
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
            let queue = row.counted_outcome(chosen).and_then(|one| one.queue);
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
    pub fn effective_at(all: &[Self], ended_at: TimeMs) -> Option<&Self> {
        let come = all.iter().rev().find(|one| one.from <= ended_at);
        come.or(all.first())
    }

    /// True if nothing that a statement shows differs.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        self.client == other.client
            && self.house == other.house
            && self.foreign_queues == other.foreign_queues
            && self.foreign_outcomes == other.foreign_outcomes
    }

    /// The currency of the prices; empty if the site names none.
    pub fn currency(&self) -> &str {
        &self.house.tariff.currency
    }

    pub fn rentals(&self) -> &BTreeMap<TrunkName, u64> {
        &self.house.tariff.rentals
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
            // The customer of a callback becomes the caller on answering.
            LegRole::Caller if row.trunk.is_some() => row.from.as_str(),
            _ => return None,
        };
        // A leg without a target is inbound.
        Some(if leg.target.is_some() { number } else { &row.to })
    }

    /// The carrier's charge for a connection of `ms` with a [rated number](Self::rated_number).
    pub fn minute_charge(&self, number: &str, is_outbound: bool, ms: u64) -> Option<Charge> {
        let (per, price) = match is_outbound {
            true => (PricedUnit::TrunkMinute, self.outside(number)),
            false => (PricedUnit::InboundMinute, *self.house.tariff.inbound.get(number)?),
        };
        Some(Charge { per, price, units: begun_minutes(ms) })
    }

    /// The per-minute rate for a number as sent to a trunk; 0 if no rate matches.
    fn outside(&self, number: &str) -> u64 {
        let number = self.house.normalize_number(number);
        self.house.tariff.price(&number).unwrap_or(0)
    }
}

/// True for a campaign call that its agent marked as an answering machine.
fn is_campaign_machine(row: &CdrRow) -> bool {
    row.campaign_call.is_some() && row.is_marked_machine()
}

/// Rounds a duration up to whole minutes; an answered call counts at least one.
fn begun_minutes(ms: u64) -> u64 {
    ms.div_ceil(MINUTE_MS).max(1)
}

/// How a caller left the queues. The first answer is final.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Left {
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
    left: Option<Left>,
    /// The total queue wait until the caller was answered or left, in ms.
    waited_ms: u64,
    in_target: bool,
    has_talked: bool,
    has_outcome: bool,
    is_closed: bool,
    is_shared: bool,
    came_again: bool,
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
        let mut talks = row.transferred_talks();
        let mut entry = Self {
            has_talked: !is_campaign_machine(row)
                && (row.answered_at.is_some() || talks.any(|talk| talk.answered_at.is_some())),
            has_outcome: !terms.outcomes(row).is_empty(),
            is_shared: row.attribution().routed_queues().any(|queue| !terms.owns_queue(row, queue)),
            talk_ms: row.talk_ms,
            dials: row.dials(),
            agentless_minutes: row.agentless_ms().map_or(0, begun_minutes),
            completes_survey: row.completes_survey(),
            ..Self::default()
        };
        let mut entered = None;
        for one in &row.counted {
            entry.note(one, &mut entered);
        }
        entry.in_target = entry.waited_ms <= terms.client.agreed.sl_ms;
        entry
    }

    /// Applies one event of the call. `wait_start` tracks when the current wait began.
    fn note(&mut self, one: &CountedFact, entered: &mut Option<TimeMs>) {
        let since_ms = entered.map_or(0, |entered| one.at.since(entered));
        let (left, waited_ms) = match one.fact {
            Fact::Entered => {
                *entered = Some(one.at);
                self.left.get_or_insert(Left::Overflowed);
                return;
            }
            // A transfer from another agent, whose answer has already been counted.
            Fact::Answered { .. } if one.queue.is_none() => return,
            Fact::Answered { wait_ms, .. } => (Left::Answered, wait_ms),
            Fact::Abandoned { short, .. } => (Left::Abandoned { short }, since_ms),
            Fact::Overflowed => (Left::Overflowed, since_ms),
            Fact::CallbackTaken => (Left::CallbackTaken, since_ms),
            Fact::NodeLost => (Left::NodeLost, since_ms),
            Fact::Surveyed { satisfied } => {
                self.satisfied = Some(satisfied);
                return;
            }
            Fact::Wrapped(ms) | Fact::OutboundWrapped(ms) => {
                self.wrap_ms = self.wrap_ms.saturating_add(ms);
                return;
            }
            Fact::CalledAgain => {
                self.came_again = true;
                return;
            }
            Fact::Closed => {
                self.is_closed = true;
                return;
            }
            Fact::Offered
            | Fact::Missed
            | Fact::Transferred
            | Fact::Talked { .. }
            | Fact::Advert
            | Fact::Outbound { .. }
            | Fact::Ivr { .. }
            | Fact::Expected { .. }
            | Fact::Rang(_)
            | Fact::Staffed { .. } => return,
        };
        if self.left != Some(Left::Answered) {
            self.left = Some(left);
            self.waited_ms = self.waited_ms.saturating_add(waited_ms);
        }
        *entered = None;
    }

    pub fn counts_toward(&self, figure: StatementFigure) -> bool {
        let is_answered = self.left == Some(Left::Answered);
        let is_abandoned = matches!(self.left, Some(Left::Abandoned { .. }));
        match figure {
            StatementFigure::Calls => true,
            StatementFigure::Contacts => self.has_talked,
            StatementFigure::Closed => self.is_closed,
            StatementFigure::Offered => self.left.is_some(),
            StatementFigure::Answered => is_answered,
            StatementFigure::AnsweredInTarget => is_answered && self.in_target,
            StatementFigure::AnsweredLate => is_answered && !self.in_target,
            StatementFigure::Abandoned => is_abandoned,
            StatementFigure::AbandonedInTarget => is_abandoned && self.in_target,
            StatementFigure::ShortAbandoned => self.left == Some(Left::Abandoned { short: true }),
            StatementFigure::Overflowed => self.left == Some(Left::Overflowed),
            StatementFigure::CallbackTaken => self.left == Some(Left::CallbackTaken),
            StatementFigure::NodeLost => self.left == Some(Left::NodeLost),
            StatementFigure::CalledAgain => self.came_again,
            StatementFigure::Surveys => self.satisfied.is_some(),
            StatementFigure::Satisfied => self.satisfied == Some(true),
            StatementFigure::WithoutOutcome => self.has_talked && !self.has_outcome,
            StatementFigure::Shared => self.is_shared,
            StatementFigure::Dialled => self.dials > 0,
            StatementFigure::Agentless => self.agentless_minutes > 0,
            StatementFigure::CompletedSurveys => self.completes_survey,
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
    pub fn sum(&self) -> u64 {
        let scale = if self.per == PricedUnit::AgentHour { 1_000 } else { 1 };
        u64::try_from(u128::from(self.price) * u128::from(self.units) / scale).unwrap_or(u64::MAX)
    }
}

/// The two terms of the average handling time (AHT), as queue statistics count them.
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
    pub agreed: SlaSpec,
    pub currency: String,
    /// The work in the client's queues; `None` in a statement of feature level 1.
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
    pub fn count(&self, figure: StatementFigure) -> u64 {
        self.calls.get(figure.as_str()).copied().unwrap_or(0)
    }

    /// The counts as queue statistics, to derive the service level and other ratios.
    pub fn counters(&self) -> StatsCounters {
        StatsCounters {
            entered: self.count(StatementFigure::Offered),
            answered: self.count(StatementFigure::Answered),
            answered_in_target: self.count(StatementFigure::AnsweredInTarget),
            abandoned: self.count(StatementFigure::Abandoned),
            abandoned_in_target: self.count(StatementFigure::AbandonedInTarget),
            short_abandoned: self.count(StatementFigure::ShortAbandoned),
            surveys: self.count(StatementFigure::Surveys),
            satisfied: self.count(StatementFigure::Satisfied),
            called_again: self.count(StatementFigure::CalledAgain),
            answered_wait_ms: self.waited_ms,
            ..StatsCounters::default()
        }
    }

    /// The service level by the SLA's formula, in permille; `None` without callers.
    pub fn service_level(&self) -> Option<u64> {
        let tally = self.counters();
        tally.service_level(self.agreed.sl_formula, tally.entered)
    }

    /// The average handling time (AHT), ms.
    pub fn handling_ms(&self) -> Option<u64> {
        if let Some(inbound) = self.inbound {
            return inbound.handling_ms.checked_div(inbound.answered);
        }
        let all = self.talk_ms.saturating_add(self.wrap_ms);
        all.checked_div(self.count(StatementFigure::Contacts))
    }

    /// The total billed to the client or, with `is_cost`, the tenant's cost, in millionths.
    pub fn total(&self, is_cost: bool) -> u64 {
        let charges = self.charges.iter();
        let meant = charges.filter(|charge| charge.per.is_cost() == is_cost);
        meant.fold(0, |sum, charge| sum.saturating_add(charge.sum()))
    }
}

#[derive(Clone, Debug, Default)]
pub struct StatementBuilder {
    counts: [u64; StatementFigure::ALL.len()],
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
        for (figure, count) in StatementFigure::ALL.into_iter().zip(&mut self.counts) {
            *count += u64::from(entry.counts_toward(figure));
        }
        if entry.left == Some(Left::Answered) {
            self.waited_ms = self.waited_ms.saturating_add(entry.waited_ms);
        }
        self.talk_ms = self.talk_ms.saturating_add(entry.talk_ms);
        self.wrap_ms = self.wrap_ms.saturating_add(entry.wrap_ms);
        if let Some(price) = terms.client.agent_minute {
            let spent = self.agents_ms.entry(price).or_default();
            *spent = spent.saturating_add(entry.talk_ms.saturating_add(entry.wrap_ms));
        }
        let is_clients = |one: &&CountedFact| one.queue.as_ref().is_some_and(|queue| terms.owns_queue(row, queue));
        for one in row.counted.iter().filter(is_clients) {
            self.inbound.record(one.fact);
        }
        if entry.has_talked {
            self.add_contact(row, terms);
        } else if is_campaign_machine(row) {
            self.charge_if_priced(&PricedUnit::Outcome(MACHINE_OUTCOME.to_owned()), 1, terms);
        }
        self.charge_if_priced(&PricedUnit::Dial, entry.dials, terms);
        self.charge_if_priced(&PricedUnit::AgentlessMinute, entry.agentless_minutes, terms);
        self.charge_if_priced(&PricedUnit::Survey, entry.completes_survey.into(), terms);
        self.add_agent_hours(row, terms);
        self.add_outside(row, terms);
    }

    /// Adds an interval of a digital channel.
    pub fn add_channel(&mut self, medium: Medium, tally: &StatsCounters, terms: &BillingTerms) {
        self.channels.entry(medium).or_default().add(tally);
        self.charge_if_priced(&PricedUnit::Conversation(medium), tally.handled, terms);
        if medium == Medium::Sms {
            self.charge_if_priced(&PricedUnit::SmsPart, tally.message_parts, terms);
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
                PricedUnit::Minute => begun_minutes(row.talk_ms),
                PricedUnit::Outcome(name) => outcomes.iter().map(|one| u64::from(one.name == *name)).sum(),
                // Charged once, in `finish`.
                PricedUnit::Month => 0,
                PricedUnit::Conversation(_) | PricedUnit::SmsPart => 0,
                // These need no contact.
                PricedUnit::Dial | PricedUnit::AgentlessMinute | PricedUnit::Survey | PricedUnit::AgentHour => 0,
                // Internal costs, which are never billed to a client.
                PricedUnit::AgentMinute
                | PricedUnit::TrunkMinute
                | PricedUnit::InboundMinute
                | PricedUnit::TrunkRental(_) => 0,
            };
            // An unused superseded price gets no line item.
            if units > 0 {
                self.charge(&price.per, price.amount, units);
            }
        }
    }

    /// The carrier's per-minute charges.
    fn add_outside(&mut self, row: &CdrRow, terms: &BillingTerms) {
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

    /// Builds the statement. `last` is the terms at the end of the month, or the current ones, and sets the monthly
    /// fees.
    pub fn finish(mut self, last: &BillingTerms) -> Statement {
        for price in &last.client.prices {
            let months = u64::from(price.per == PricedUnit::Month);
            self.charge(&price.per, price.amount, months);
        }
        for (trunk, share) in &last.client.trunk_rental {
            self.charge(&PricedUnit::TrunkRental(trunk.clone()), *share, 1);
        }
        for (price, ms) in std::mem::take(&mut self.agents_ms) {
            self.charge(&PricedUnit::AgentMinute, price, ms.div_ceil(MINUTE_MS));
        }
        // Rounded down, so that all clients together pay for no more than was worked.
        for (price, ms) in std::mem::take(&mut self.billable_ms) {
            self.charge(&PricedUnit::AgentHour, price, ms / MILLIHOUR_MS);
        }
        let names = StatementFigure::ALL.map(|figure| figure.as_str().to_owned());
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
            agreed: last.client.agreed.clone(),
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
    pub made_at: TimeMs,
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
