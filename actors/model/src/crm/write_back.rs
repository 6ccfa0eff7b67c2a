//! The CDR data that is disclosed to an external CRM or webhook.

use std::collections::BTreeSet;

use crate::call::cdr::CdrRow;
use crate::call::{Disposition, LegRow};
use crate::crm::Direction;
use crate::ids::ClientName;
use crate::keys::hash_u64;
use crate::site::Site;

impl CdrRow {
    pub fn external_number(&self) -> &str {
        let is_out = self.direction == Direction::Out && self.callback.is_none();
        let dialled = self.legs.iter().filter(|leg| leg.external.is_none()).find_map(|leg| Some(leg.role.trunk()?.1));
        match dialled {
            _ if !is_out => &self.from,
            Some(number) => number,
            None => &self.to,
        }
    }

    /// True for an external call, unless it was rejected or failed before reaching a queue, or its originating phone
    /// never answered.
    pub fn is_told_outside(&self) -> bool {
        let is_outside =
            self.customer.is_some() || self.trunk.is_some() || self.legs.iter().any(LegRow::is_outside_party);
        let is_refused = matches!(self.disposition, Disposition::Rejected | Disposition::Failed);
        is_outside && !self.is_unanswered_originate() && (self.queue.is_some() || !is_refused)
    }

    /// True if the call involved several clients, none of which may see all of it.
    pub fn is_shared(&self, site: &Site) -> bool {
        let queues = self.attribution().routed_queues();
        let of_queues = queues.filter_map(|queue| site.client_of_queue(queue));
        let clients: BTreeSet<&ClientName> = self.client.iter().chain(of_queues).collect();
        clients.len() > 1
    }

    /// A hash of the external party.
    pub fn party(&self) -> u64 {
        let customer = self.customer.as_ref().map(|id| id.as_str());
        hash_u64(customer.unwrap_or_else(|| self.external_number()).as_bytes())
    }
}
