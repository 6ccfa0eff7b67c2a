//! Reads a queue's [per-client counters](strowger_model::statistics::per_client).

use serde::de::DeserializeOwned;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, TenantId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::ownership::OwnershipHistory;
use strowger_model::statistics::counted_event::OutcomeCounters;
use strowger_model::statistics::counters::{StatsCounters, Subject, interval_key};
use strowger_model::statistics::per_client::QueueOwners;
use strowger_model::time::TimeMs;

use crate::statistics::visibility::{HiddenStatistics, Visibility};

/// Selects one client's counters for a queue that was moved or removed.
#[derive(Clone, Debug)]
pub struct PerClientCounters {
    pub(crate) owners: QueueOwners,
    /// `None` if the client never owned the queue.
    pub(crate) owner_index: Option<usize>,
}

impl PerClientCounters {
    /// `None` unless the subject's queue was moved or removed.
    pub fn for_subject(ownership_history: &OwnershipHistory, client: &ClientName, subject: &Subject) -> Option<Self> {
        let owners = ownership_history.queue_owners.get(subject.counted_queue()?)?.clone();
        let owner_index = owners.owner_index(&ownership_history.as_queue_owner(Some(client)));
        Some(Self { owners, owner_index })
    }

    /// True if the client has ever owned the queue.
    pub fn has_history(&self) -> bool {
        self.owner_index.is_some()
    }

    pub(crate) fn is_current(&self) -> bool {
        self.owner_index == Some(self.owners.current_owner_index())
    }

    /// The client's part of a subject's `total`. `read` loads the counters of a per-client subject for the same period.
    pub(crate) fn part_of<T: Counters>(
        &self,
        subject: &Subject,
        mut total: T,
        read: impl Fn(&Subject) -> Option<T>,
    ) -> Option<T> {
        let stored = |owner_index| read(&subject.per_client_subject(owner_index));
        match self.owner_index? {
            0 => {
                for other in self.owners.stored_owner_indexes().filter_map(stored) {
                    total.deduct(&other);
                }
                (total != T::default()).then_some(total)
            }
            number => stored(number),
        }
    }

    /// The client's part of a 15-minute interval.
    pub(crate) fn part_of_interval<T: Counters>(
        &self,
        rows: &dyn RowsRead,
        (tenant, subject): (&TenantId, &Subject),
        interval: TimeMs,
        total: T,
    ) -> Option<T> {
        self.part_of(subject, total, |client_subject| {
            decode_row(&rows.get(T::TABLE, &interval_key(tenant, client_subject, interval))?)
        })
    }
}

/// Narrows a reader's queue statistics to one client's counters.
pub struct ClientFilter<'a> {
    /// The reader, whose restrictions take precedence.
    pub reader: &'a dyn Visibility,
    /// The owners of the queues.
    pub ownership_history: &'a OwnershipHistory,
    /// The client; `None` filters nothing.
    pub client: Option<ClientName>,
}

impl Visibility for ClientFilter<'_> {
    fn hidden_statistics(&self, subject: &Subject) -> Option<HiddenStatistics> {
        self.reader.hidden_statistics(subject)
    }

    fn client_counters(&self, subject: &Subject) -> Option<PerClientCounters> {
        let selected = || PerClientCounters::for_subject(self.ownership_history, self.client.as_ref()?, subject);
        self.reader.client_counters(subject).or_else(selected)
    }

    fn hidden_in_client_counters(&self, subject: &Subject) -> Option<HiddenStatistics> {
        self.reader.hidden_in_client_counters(subject)
    }
}

/// A row of interval statistics.
pub(crate) trait Counters: DeserializeOwned + Default + PartialEq {
    const TABLE: Table;

    fn deduct(&mut self, other: &Self);
}

impl Counters for StatsCounters {
    const TABLE: Table = Table::Interval;

    fn deduct(&mut self, other: &Self) {
        self.subtract(other);
    }
}

impl Counters for OutcomeCounters {
    const TABLE: Table = Table::IntervalOutcome;

    fn deduct(&mut self, other: &Self) {
        for (name, calls) in &other.calls {
            self.adjust(name, 0_i64.saturating_sub_unsigned(*calls));
        }
    }
}
