//! Bills conversations from the interval statistics of a client's present and former queues.

use std::collections::BTreeSet;

use strowger_model::conversation::Medium;
use strowger_model::ids::{ClientName, QueueName, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::security::tenure::Tenures;
use strowger_model::statistics::counted::OutcomeCounters;
use strowger_model::statistics::statement::{BillingTerms, StatementBuilder};
use strowger_model::statistics::tally::{QUARTER_MS, StatsCounters, Subject};
use strowger_model::time::TimeMs;

use crate::statistics::channels::for_each_row;
use crate::statistics::shares::{ClientShare, Counters};

/// A month of a client's conversations.
pub struct ChannelBilling<'a> {
    /// The stored statistics.
    pub rows: &'a dyn RowsRead,
    /// The owners of the queues.
    pub tenures: &'a Tenures,
    pub tenant: &'a TenantId,
    pub client: &'a ClientName,
    /// The start and the exclusive end.
    pub month: (TimeMs, TimeMs),
    /// The client's terms in that month, oldest first.
    pub terms: &'a [BillingTerms],
}

impl ChannelBilling<'_> {
    /// Adds the month to a statement, pricing each interval at the rates in force at its end.
    pub fn add_to(&self, sums: &mut StatementBuilder) {
        let owner = self.tenures.as_queue_owner(Some(self.client));
        let moved = self.tenures.queue_owners.iter();
        let moved = moved.filter_map(|(queue, owners)| owners.share_of(&owner).map(|_| queue));
        let listed = self.terms.iter().flat_map(|terms| &terms.client.queues);
        for queue in listed.chain(moved).collect::<BTreeSet<_>>() {
            for medium in Medium::ALL {
                self.each_interval(medium, queue, |tally: StatsCounters, terms| {
                    sums.add_channel(medium, &tally, terms);
                });
                self.each_interval(medium, queue, |tally: OutcomeCounters, terms| {
                    sums.add_channel_outcomes(&tally.calls, terms);
                });
            }
        }
    }

    fn each_interval<T: Counters>(&self, medium: Medium, queue: &QueueName, mut take: impl FnMut(T, &BillingTerms)) {
        let subject = Subject::ChannelQueue(medium, queue.clone());
        let share = ClientShare::for_subject(self.tenures, self.client, &subject);
        let first = share.clone().map(|share| ClientShare { number: Some(0), ..share });
        let of = (T::TABLE, self.tenant, &subject);
        for_each_row(self.rows, of, self.month, |quarter, total: T| {
            let end = quarter.plus(QUARTER_MS);
            let mut begun = self.terms.iter().filter(|terms| terms.from < end);
            let Some(prices) = begun.clone().next_back() else {
                return;
            };
            let Some((share, first)) = share.as_ref().zip(first.as_ref()) else {
                if prices.client.queues.contains(queue) {
                    take(total, prices);
                }
                return;
            };
            let mut bill = |share: &ClientShare, total: T| {
                if let Some(part) = share.part_of_interval(self.rows, (self.tenant, &subject), quarter, total) {
                    take(part, prices);
                }
            };
            // Moves below feature level 3 left no per-client counters, so the first owner's are split by the site
            // versions of that time.
            let is_first = share.number == Some(0);
            let earlier = begun.rfind(|terms| terms.version < share.owners.since_version);
            if earlier.map_or(is_first, |terms| terms.client.queues.contains(queue)) {
                bill(first, total);
            }
            if !is_first {
                bill(share, T::default());
            }
        });
    }
}
