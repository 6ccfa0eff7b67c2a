//! Bills conversations from the interval statistics of a client's present and former queues.

use std::collections::BTreeSet;

use strowger_model::conversation::Medium;
use strowger_model::ids::{ClientName, QueueName, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::security::ownership::OwnershipHistory;
use strowger_model::statistics::counted_event::OutcomeCounters;
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, Subject};
use strowger_model::statistics::statement::{BillingTerms, StatementBuilder};
use strowger_model::time::TimeMs;

use crate::statistics::channels::for_each_row;
use crate::statistics::per_client::{Counters, PerClientCounters};

/// A month of a client's conversations.
pub struct ChannelBilling<'a> {
    /// The stored statistics.
    pub rows: &'a dyn RowsRead,
    /// The owners of the queues.
    pub ownership_history: &'a OwnershipHistory,
    pub tenant: &'a TenantId,
    pub client: &'a ClientName,
    /// The start and the exclusive end.
    pub month: (TimeMs, TimeMs),
    /// The client's terms in that month, oldest first.
    pub terms: &'a [BillingTerms],
}

impl ChannelBilling<'_> {
    /// Adds the month to a statement, pricing each interval at the rates in force at its end.
    pub fn add_to(&self, statement: &mut StatementBuilder) {
        let owner = self.ownership_history.as_queue_owner(Some(self.client));
        let moved = self.ownership_history.queue_owners.iter();
        let moved = moved.filter_map(|(queue, owners)| owners.owner_index(&owner).map(|_| queue));
        let listed = self.terms.iter().flat_map(|terms| &terms.client.queues);
        for queue in listed.chain(moved).collect::<BTreeSet<_>>() {
            for medium in Medium::ALL {
                self.for_each_interval(medium, queue, |counters: StatsCounters, terms| {
                    statement.add_channel(medium, &counters, terms);
                });
                self.for_each_interval(medium, queue, |counters: OutcomeCounters, terms| {
                    statement.add_channel_outcomes(&counters.calls, terms);
                });
            }
        }
    }

    fn for_each_interval<T: Counters>(
        &self,
        medium: Medium,
        queue: &QueueName,
        mut visit: impl FnMut(T, &BillingTerms),
    ) {
        let subject = Subject::ChannelQueue(medium, queue.clone());
        let per_client = PerClientCounters::for_subject(self.ownership_history, self.client, &subject);
        let first = per_client.clone().map(|per_client| PerClientCounters { owner_index: Some(0), ..per_client });
        let key = (T::TABLE, self.tenant, &subject);
        for_each_row(self.rows, key, self.month, |interval, total: T| {
            let end = interval.plus(STATS_INTERVAL_MS);
            let mut started = self.terms.iter().filter(|terms| terms.from < end);
            let Some(prices) = started.clone().next_back() else {
                return;
            };
            let Some((per_client, first)) = per_client.as_ref().zip(first.as_ref()) else {
                if prices.client.queues.contains(queue) {
                    visit(total, prices);
                }
                return;
            };
            let mut bill = |per_client: &PerClientCounters, total: T| {
                if let Some(part) = per_client.part_of_interval(self.rows, (self.tenant, &subject), interval, total) {
                    visit(part, prices);
                }
            };
            // Queue moves made below feature level 3 have no per-client counters, and count under the first owner.
            // Attribute those counters using the site version that was in effect at the time.
            let is_first = per_client.owner_index == Some(0);
            let earlier = started.rfind(|terms| terms.version < per_client.owners.since_version);
            if earlier.map_or(is_first, |terms| terms.client.queues.contains(queue)) {
                bill(first, total);
            }
            if !is_first {
                bill(per_client, T::default());
            }
        });
    }
}
