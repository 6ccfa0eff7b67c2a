//! Per-client counters for a queue that has changed owners.
//!
//! The queue's own counters include all events. While any owner but the first has the queue, each event is also counted
//! under that owner's [`Subject::PerClient`]. The first owner's share is the total minus those. Splitting the
//! statistics therefore needs no dates, rewrites no rows, and adds no writes for a queue that stays with one client.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::counters::Subject;
use crate::ids::ClientName;

/// A client with its ownership generation, which distinguishes clients that reuse a name. `None` is no client.
pub type QueueOwner = Option<(ClientName, u64)>;

/// The successive owners of a queue name. A removed queue keeps its last owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueOwners {
    /// The site version that first moved or removed the queue.
    pub since_version: u64,
    /// For each ownership period, the first id minted in it and its owner. An owner is identified by the index of its
    /// first period, the "owner index".
    periods: Vec<(u64, QueueOwner)>,
}

impl QueueOwners {
    pub fn new(since_version: u64, first: QueueOwner) -> Self {
        Self { since_version, periods: vec![(0, first)] }
    }

    pub fn transfer_to(&mut self, first_id: u64, owner: QueueOwner) {
        if self.periods.last().is_none_or(|last| last.1 != owner) {
            self.periods.push((first_id, owner));
        }
    }

    /// The index of an owner's counters; `None` if it never owned the queue.
    pub fn owner_index(&self, owner: &QueueOwner) -> Option<usize> {
        self.periods.iter().position(|period| period.1 == *owner)
    }

    /// The index of the owner when `id` was minted.
    pub fn owner_index_at(&self, id: u64) -> usize {
        self.owner_index_during(id..=id, None)
    }

    pub fn current_owner_index(&self) -> usize {
        self.owner_index_at(u64::MAX)
    }

    /// The owner index for a call that spans `ids`: that of the call's client if it owned the queue at any point in
    /// that span, or else that of the last owner in the span.
    pub fn owner_index_during(&self, ids: RangeInclusive<u64>, client: Option<&ClientName>) -> usize {
        let started = |id: u64| self.periods.partition_point(|period| period.0 <= id);
        let span = started(*ids.start()).saturating_sub(1)..started(*ids.end());
        let periods = self.periods.get(span).unwrap_or_default();
        let client_period = periods.iter().find(|period| period.1.as_ref().map(|owner| &owner.0) == client);
        client_period.or(periods.last()).and_then(|period| self.owner_index(&period.1)).unwrap_or(0)
    }

    pub fn client_at_index(&self, owner_index: usize) -> Option<&ClientName> {
        self.periods.get(owner_index)?.1.as_ref().map(|owner| &owner.0)
    }

    /// The indexes of the owners that have their own counter rows, which is every owner but the first.
    pub fn stored_owner_indexes(&self) -> impl Iterator<Item = usize> {
        let later = self.periods.iter().enumerate().skip(1);
        later.filter_map(|(at, period)| self.owner_index(&period.1).filter(|owner_index| *owner_index == at))
    }
}

impl Subject {
    /// The subject that stores one owner's counters for this subject.
    #[must_use]
    pub fn per_client_subject(&self, owner_index: usize) -> Self {
        Self::PerClient(format!("{owner_index}:{}:{}", self.kind(), self.name()))
    }
}
