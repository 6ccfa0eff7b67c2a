//! Tracks who owned each agent, queue or client name over time.
//!
//! Historical rows refer to these objects by name, but a name can be reused or move to another client. Each name
//! therefore has a list of ownership periods. They are delimited by ids rather than timestamps, because ids increase
//! with the log even when the clock steps back.
//!
//! A name without periods has never changed owners, so all its history belongs to the current object.
//!
//! Credentials belong to a period's *entity*, which changes when the name is reused. Voicemail, forwarding and
//! callbacks belong to its *generation*, which also changes with the client or an extension's agent. A rollback resumes
//! both.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::cluster::clock::ClockReversal;
use crate::ids::{AgentId, ClientName, Extension, QueueName};
use crate::ports::time::OUTAGE_MS_MAX;
use crate::statistics::counters::{StatsCounters, Subject};
use crate::statistics::per_client::{QueueOwner, QueueOwners};
use crate::time::TimeMs;

/// Maximum ownership periods per name. They are bounded because every site version stores them. Beyond the limit, the
/// two oldest are merged.
const PERIODS_MAX: usize = 16;

/// The entity id or generation given to a merged period if the two original periods had different ones. It never equals
/// a current id or generation.
pub const MIXED: u64 = u64::MAX;

named_enum! {
    /// The kinds of named objects, named after their sections in the site file. An object can be owned only by objects
    /// whose kind is declared earlier in this enum.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum NameKind {
        Client = "client",
        /// A team, which exists while it has members.
        Team = "team",
        Queue = "queue",
        Campaign = "campaign",
        Agent = "agent",
        Extension = "extension",
    }
}

impl NameKind {
    pub fn for_subject(subject: &Subject) -> Option<Self> {
        match subject {
            Subject::Queue(_) | Subject::ChannelQueue(..) => Some(Self::Queue),
            Subject::Agent(_) | Subject::ChannelAgent(..) => Some(Self::Agent),
            Subject::Client(_) => Some(Self::Client),
            Subject::Tier(_) | Subject::Ivr(_) | Subject::PerClient(_) => None,
        }
    }
}

/// The site change that starts or ends an ownership period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TermBound")]
pub struct PeriodBound {
    /// The new site version.
    pub version: u64,
    /// Ids from this one on were minted after the change.
    pub first_id: u64,
    pub at: TimeMs,
}

/// An object's owners: its clients, a campaign's queue, or an extension's agents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ownership {
    /// Each owner's kind, name and [generation](OwnershipPeriod::generation).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owners: BTreeSet<(NameKind, String, u64)>,
    /// True for an agent who works both for a client and on other queues.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_shared: bool,
}

impl Ownership {
    /// The names and generations of the owners of one kind.
    pub fn of_kind(&self, kind: NameKind) -> impl Iterator<Item = (&str, u64)> {
        let owners = self.owners.iter().filter(move |owner| owner.0 == kind);
        owners.map(|(_, name, generation)| (name.as_str(), *generation))
    }

    pub fn has_kind(&self, kind: NameKind) -> bool {
        self.of_kind(kind).next().is_some()
    }

    /// True if both are owned by clients but share no client, or both are owned by agents but share no agent.
    pub fn is_foreign_to(&self, other: &Self) -> bool {
        [NameKind::Client, NameKind::Agent].into_iter().any(|kind| {
            let mut common = self.owners.intersection(&other.owners);
            self.has_kind(kind) && other.has_kind(kind) && !common.any(|owner| owner.0 == kind)
        })
    }
}

/// A period in which a name denoted one entity with the same owners.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "NameTerm")]
pub struct OwnershipPeriod {
    /// Its start; zero for the first period.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub from: PeriodBound,
    /// Its end, unless it is current.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub until: Option<PeriodBound>,
    /// Distinguishes successive objects with the same name: the site version that reused the name, or 0 for the
    /// original object. Credentials are tied to this id.
    #[serde(rename = "holder", default, skip_serializing_if = "crate::encoding::is_default")]
    pub entity_id: u64,
    /// The ownership generation: like `entity_id`, but it also changes when the object passes to other clients or
    /// agents. Voicemail, forwarding settings and callbacks are tied to the generation.
    #[serde(rename = "custody", default, skip_serializing_if = "crate::encoding::is_default")]
    pub generation: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ownership: Ownership,
    /// The name's cumulative statistics at the start.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub baselines: Vec<(Subject, StatsCounters)>,
}

impl OwnershipPeriod {
    /// True unless the period had ended when `id` was minted.
    pub fn outlasts(&self, id: u64) -> bool {
        self.until.is_none_or(|until| id < until.first_id)
    }

    /// The cumulative statistics of a subject at the start.
    pub fn baseline_of(&self, subject: &Subject) -> StatsCounters {
        let found = self.baselines.iter().find(|(candidate, _)| candidate == subject);
        found.map(|(_, counters)| counters.clone()).unwrap_or_default()
    }

    /// The range of timestamps that rows from this period may carry, used to attribute rows that have no id. It
    /// includes time ranges that were repeated because the clock stepped back.
    pub fn date_range(&self, reversals: &[ClockReversal]) -> Range<TimeMs> {
        let mut dates = self.from.at..self.until.map_or(TimeMs(u64::MAX), |until| until.at.plus(1));
        for step in reversals.iter().filter(|step| step.first_id >= self.from.first_id) {
            // A long backward step means that the clock had been far in the future. Without a cap, the range would
            // cover the next owner's rows until the clock caught up.
            let is_long = step.by_ms > OUTAGE_MS_MAX;
            let reached = step.to.plus(if is_long { step.lost_ms } else { step.by_ms }).plus(1);
            dates = if self.outlasts(step.first_id) {
                dates.start.min(step.to)..dates.end.max(reached)
            } else if is_long {
                dates.start..dates.end.min(reached)
            } else {
                dates
            };
        }
        dates
    }
}

/// A name that a site change gives to another entity, client or agent.
#[derive(Clone, Copy, Debug)]
pub struct NameHandover<'t> {
    pub kind: NameKind,
    pub name: &'t str,
    pub old: &'t OwnershipPeriod,
    pub new: &'t OwnershipPeriod,
}

impl NameHandover<'_> {
    /// True if the name now denotes another object; false if the object has moved.
    pub fn is_reuse(&self) -> bool {
        self.old.entity_id != self.new.entity_id
    }
}

/// The ownership periods of every name that was removed or has changed owners.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Tenures")]
pub struct OwnershipHistory {
    names: BTreeMap<NameKind, BTreeMap<String, Vec<OwnershipPeriod>>>,
    /// The queues that were moved or removed. Unlike those in `names`, their periods are never merged: billing depends
    /// on them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue_owners: BTreeMap<QueueName, QueueOwners>,
    /// For each extension, the id minted when its user was last removed. Removing a user does not change the site, so
    /// it ends no ownership period.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub vacated: BTreeMap<Extension, u64>,
    /// The same for agents.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub vacated_agents: BTreeMap<AgentId, u64>,
}

impl OwnershipHistory {
    /// The lowest row id that a login for this extension may see, given the id `issued` at which the login was granted.
    /// This hides the history of a predecessor in the same ownership generation: a removed user, or an agent. Returns
    /// `None` if there was no predecessor, in which case the login also sees older rows.
    pub fn first_visible_id(&self, extension: &Extension, issued: u64) -> Option<u64> {
        let (kind, name) = (NameKind::Extension, extension.as_str());
        let agents = self.periods(kind, name).iter().filter(|period| period.ownership.has_kind(NameKind::Agent));
        let starts = agents.map(|period| period.from.first_id).filter(|start| *start < issued);
        starts
            .chain(self.vacated.get(extension).copied())
            .filter(|id| self.is_same_generation(kind, name, *id))
            .map(|id| id.max(issued))
            .max()
    }

    /// Pairs a client name with its latest ownership generation, which together identify a queue's owner.
    pub fn as_queue_owner(&self, client: Option<&ClientName>) -> QueueOwner {
        client.map(|name| (name.clone(), self.generation_of(NameKind::Client, name.as_str())))
    }

    /// The names of one kind that have ownership periods.
    pub fn names(&self, kind: NameKind) -> impl Iterator<Item = &str> {
        self.names.get(&kind).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// The ownership periods of a name, oldest first.
    pub fn periods(&self, kind: NameKind, name: &str) -> &[OwnershipPeriod] {
        let periods = self.names.get(&kind).and_then(|names| names.get(name));
        periods.map_or(&[], Vec::as_slice)
    }

    /// False for a list or task created while its campaign's name belonged to another client or queue.
    pub fn is_current_campaign(&self, campaign: &crate::ids::CampaignName, id: u64) -> bool {
        let period_at = |id| self.period_at(NameKind::Campaign, campaign.as_str(), id);
        period_at(id)
            .zip(period_at(u64::MAX))
            .is_none_or(|(then, now)| then.generation == now.generation || then.ownership == now.ownership)
    }

    /// The ownership period of a row with this id. A row created while the name was not in use belongs to the next
    /// owner.
    pub fn period_at(&self, kind: NameKind, name: &str, id: u64) -> Option<&OwnershipPeriod> {
        let periods = self.periods(kind, name);
        periods.iter().find(|period| period.outlasts(id)).or(periods.last())
    }

    /// The ownership period that includes a site version.
    pub fn period_of_version(&self, kind: NameKind, name: &str, version: u64) -> Option<&OwnershipPeriod> {
        self.periods(kind, name)
            .iter()
            .find(|period| period.from.version <= version && period.until.is_none_or(|until| version < until.version))
    }

    /// The id of the latest entity with this name.
    pub fn entity_id_of(&self, kind: NameKind, name: &str) -> u64 {
        self.periods(kind, name).last().map_or(0, |period| period.entity_id)
    }

    /// The latest ownership generation of a name.
    pub fn generation_of(&self, kind: NameKind, name: &str) -> u64 {
        self.periods(kind, name).last().map_or(0, |period| period.generation)
    }

    /// True if the name denotes the same object as when `id` was minted.
    pub fn is_same_entity(&self, kind: NameKind, name: &str, id: u64) -> bool {
        self.period_at(kind, name, id).is_none_or(|period| period.entity_id == self.entity_id_of(kind, name))
    }

    /// True if the name's ownership generation has not changed since `id` was minted.
    pub fn is_same_generation(&self, kind: NameKind, name: &str, id: u64) -> bool {
        self.period_at(kind, name, id).is_none_or(|period| period.generation == self.generation_of(kind, name))
    }

    /// True if the name currently has the same identity as it had in site version `version`. `identity` selects what to
    /// compare: the entity id or the generation.
    pub fn resumes(&self, kind: NameKind, name: &str, version: u64, identity: fn(&OwnershipPeriod) -> u64) -> bool {
        let current = self.periods(kind, name).last().filter(|period| period.until.is_none());
        self.period_of_version(kind, name, version).is_none_or(|period| current.map(identity) == Some(identity(period)))
    }

    /// The handovers made by the latest site version.
    pub fn name_handovers(&self, version: u64) -> impl Iterator<Item = NameHandover<'_>> {
        self.names.iter().flat_map(move |(kind, names)| {
            names.iter().filter_map(move |(name, periods)| {
                let [old, new] = periods.last_chunk::<2>()?;
                let is_handover = new.from.version == version && new.generation != old.generation;
                is_handover.then_some(NameHandover { kind: *kind, name, old, new })
            })
        })
    }

    /// Ends a name's current ownership period. If the name has no periods yet, its first is created with `ownership`.
    pub fn end_period(&mut self, kind: NameKind, name: &str, ownership: Ownership, bound: PeriodBound) {
        let periods = self.periods_mut(kind, name);
        if periods.is_empty() {
            periods.push(OwnershipPeriod { ownership, ..OwnershipPeriod::default() });
        }
        if let Some(last) = periods.last_mut() {
            last.until.get_or_insert(bound);
        }
    }

    pub fn start_period(&mut self, kind: NameKind, name: &str, period: OwnershipPeriod) {
        let periods = self.periods_mut(kind, name);
        periods.push(period);
        if periods.len() > PERIODS_MAX {
            let second = periods.remove(1);
            let common = |value: u64, other: u64| if value == other { value } else { MIXED };
            if let Some(first) = periods.first_mut() {
                first.until = second.until;
                first.entity_id = common(first.entity_id, second.entity_id);
                first.generation = common(first.generation, second.generation);
                first.ownership.is_shared |= first.ownership != second.ownership;
                first.ownership.owners.retain(|owner| second.ownership.owners.contains(owner));
            }
        }
    }

    fn periods_mut(&mut self, kind: NameKind, name: &str) -> &mut Vec<OwnershipPeriod> {
        self.names.entry(kind).or_default().entry(name.to_owned()).or_default()
    }
}
