//! The monthly statement of a client company: the calls that ended in a month, how well callers were served,
//! and the money.
//!
//! Digital channels come from interval statistics, everything else from CDRs.
//! [`StatementEntry::from_cdr`] says how a statement sees a record, and
//! [`StatementEntry::counts_toward`] which figures count it. The sums ask there, and so do the lists of calls behind a figure:
//! they cannot differ.
//!
//! Each call is counted once, however many queues it was in, by what was agreed on when it ended. Money is
//! whole units times a price in millionths of the tenant's currency. Agent hours count in thousandths.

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
    /// A figure of a statement that leads to its calls.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum StatementFigure {
        /// All calls that came for the client company, or were made for it.
        Calls = "calls",
        /// Somebody of the house has talked with the caller, or with the party that was called.
        Contacts = "contacts",
        /// Came while the hours of the number were closed.
        Closed = "closed",
        /// Came into a queue.
        Offered = "offered",
        /// Answered there by an agent.
        Answered = "answered",
        /// Answered within the time that was agreed on.
        AnsweredInTarget = "answered_in_target",
        /// Answered later.
        AnsweredLate = "answered_late",
        /// Gave up before an answer.
        Abandoned = "abandoned",
        /// Gave up within the time that was agreed on.
        AbandonedInTarget = "abandoned_in_target",
        /// Gave up so soon that it may not count against the service level.
        ShortAbandoned = "short_abandoned",
        /// Went on elsewhere by a rule of the queue.
        Overflowed = "overflowed",
        CallbackTaken = "callback_taken",
        NodeLost = "node_lost",
        /// Came again after an answer that did not help.
        CalledAgain = "called_again",
        /// Judged by its caller after the talk.
        Surveys = "surveys",
        /// Judged as good.
        Satisfied = "satisfied",
        /// A contact for which no outcome was chosen.
        WithoutOutcome = "without_outcome",
        /// Was also in a queue of another client company, or of none. The client's own token does not see it.
        Shared = "shared",
        /// Dialled by a campaign.
        Dialled = "dialled",
        /// An answered call of an agentless campaign.
        Agentless = "agentless",
        CompletedSurveys = "completed_surveys",
    }
}

/// The agreement with a client company, and the prices of calls outside, as they hold from a time on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BillingTerms {
    pub from: TimeMs,
    /// The site version that introduced them.
    pub version: u64,
    /// The client company, as the site has it then.
    pub client: ClientSpec,
    /// The rest of the site, as far as prices need it.
    house: Site,
    /// The queues of other clients.
    foreign_queues: BTreeSet<QueueName>,
    /// The outcomes that only other clients have.
    foreign_outcomes: BTreeSet<String>,
}

impl BillingTerms {
    /// The terms of a site that is in force from a time on.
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

    /// The terms that hold for a call that has ended then: the last that had come, or else the first.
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

    /// The price of a minute to this number, as it was dialled beyond a trunk; 0 if no rate says it.
    fn outside(&self, number: &str) -> u64 {
        let number = self.house.normalize_number(number);
        self.house.tariff.price(&number).unwrap_or(0)
    }
}

/// True for a campaign call that its agent marked as an answering machine.
fn is_campaign_machine(row: &CdrRow) -> bool {
    row.campaign_call.is_some() && row.is_marked_machine()
}

/// Minutes that have begun within such a time. There is one as soon as somebody has answered.
fn begun_minutes(ms: u64) -> u64 {
    ms.div_ceil(MINUTE_MS).max(1)
}

/// How a caller has left the queues. The first answer stands, whatever followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Left {
    Answered,
    Abandoned { short: bool },
    Overflowed,
    CallbackTaken,
    NodeLost,
}

/// A call as a statement sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatementEntry {
    /// `None` for a call that was in no queue.
    left: Option<Left>,
    /// The wait in queues until the caller was answered or left, ms.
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
    /// A record by the terms that hold for it.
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

    /// Takes in a fact of the call. `entered` says since when the caller waits.
    fn note(&mut self, one: &CountedFact, entered: &mut Option<TimeMs>) {
        let since_ms = entered.map_or(0, |entered| one.at.since(entered));
        let (left, waited_ms) = match one.fact {
            Fact::Entered => {
                *entered = Some(one.at);
                self.left.get_or_insert(Left::Overflowed);
                return;
            }
            // An agent has taken the caller over from a colleague, who had answered.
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

/// Some units at one price.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    pub per: PricedUnit,
    /// The price of one, in millionths of the tenant's currency.
    pub price: u64,
    pub units: u64,
}

impl Charge {
    /// The money, in millionths.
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

/// The sums of a month.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Statement {
    /// The number of calls of each figure, by the name of the [`StatementFigure`].
    pub calls: BTreeMap<String, u64>,
    /// Contacts by the outcome that holds.
    pub outcomes: BTreeMap<String, u64>,
    /// Waits of answered callers, ms.
    pub waited_ms: u64,
    /// Talk of all calls, hold included, ms.
    pub talk_ms: u64,
    /// Wrap-up behind them, ms.
    pub wrap_ms: u64,
    /// The money, by unit and price.
    pub charges: Vec<Charge>,
    /// The service level that was agreed on last.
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

    /// The counts in the form in which the service level and the other shares are worked out for figures.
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

    /// Service level by the formula that was agreed on, in thousandths; `None` without callers.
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

    /// The money that the client company pays, or that the calls cost the house, in millionths.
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
    /// Waits of answered callers, talk and wrap-up, ms.
    waited_ms: u64,
    talk_ms: u64,
    wrap_ms: u64,
    /// Units by what they are and what one costs.
    charges: BTreeMap<(PricedUnit, u64), u64>,
    /// Time of agents, ms, by the price of a minute.
    agents_ms: BTreeMap<u64, u64>,
    /// Billable agent time, ms, by the price of an hour.
    billable_ms: BTreeMap<u64, u64>,
    /// The facts of the client's queues.
    inbound: StatsCounters,
    channels: BTreeMap<Medium, StatsCounters>,
}

impl StatementBuilder {
    /// Takes in a record of the client company, by the terms that hold for it.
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
                // It is charged once, at the end.
                PricedUnit::Month => 0,
                PricedUnit::Conversation(_) | PricedUnit::SmsPart => 0,
                // These need no contact.
                PricedUnit::Dial | PricedUnit::AgentlessMinute | PricedUnit::Survey | PricedUnit::AgentHour => 0,
                // These are costs, and no price of a client company.
                PricedUnit::AgentMinute
                | PricedUnit::TrunkMinute
                | PricedUnit::InboundMinute
                | PricedUnit::TrunkRental(_) => 0,
            };
            // A price of the past for which nothing was done has no line.
            if units > 0 {
                self.charge(&price.per, price.amount, units);
            }
        }
    }

    /// The carrier's per-minute charges.
    fn add_outside(&mut self, row: &CdrRow, terms: &BillingTerms) {
        // A party that has talked on in another call is paid for there.
        let legs = row.legs.iter().filter(|_| row.joined.is_none());
        for charge in legs.filter_map(|leg| terms.trunk_charge(row, leg)) {
            self.charge(&charge.per, charge.price, charge.units);
        }
    }

    fn charge(&mut self, per: &PricedUnit, price: u64, units: u64) {
        let sum = self.charges.entry((per.clone(), price)).or_default();
        *sum = sum.saturating_add(units);
    }

    /// The statement, with the terms that hold at the end of the month, or now. They say what a month costs.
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

/// A statement as its client company got it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementRow {
    pub tenant: TenantId,
    pub client: ClientName,
    /// The beginning of the month.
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
