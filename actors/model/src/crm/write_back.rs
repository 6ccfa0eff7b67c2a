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
        let is_outbound = self.direction == Direction::Out && self.callback.is_none();
        let dialled = self.legs.iter().filter(|leg| leg.external.is_none()).find_map(|leg| Some(leg.role.trunk()?.1));
        match dialled {
            _ if !is_outbound => &self.from,
            Some(number) => number,
            None => &self.to,
        }
    }

    /// True for an external call, unless it was rejected or failed before reaching a queue, or its originating phone
    /// never answered.
    pub fn qualifies_for_write_back(&self) -> bool {
        let is_external =
            self.customer.is_some() || self.trunk.is_some() || self.legs.iter().any(LegRow::is_external_party);
        let is_refused = matches!(self.disposition, Disposition::Rejected | Disposition::Failed);
        is_external && !self.is_unanswered_originate() && (self.queue.is_some() || !is_refused)
    }

    /// True if the call involved several clients, none of which may see all of it.
    pub fn spans_clients(&self, site: &Site) -> bool {
        let queues = self.attribution().routed_queues();
        let queue_clients = queues.filter_map(|queue| site.client_of_queue(queue));
        let clients: BTreeSet<&ClientName> = self.client.iter().chain(queue_clients).collect();
        clients.len() > 1
    }

    /// A hash of the external party.
    pub fn party_hash(&self) -> u64 {
        let customer = self.customer.as_ref().map(|id| id.as_str());
        hash_u64(customer.unwrap_or_else(|| self.external_number()).as_bytes())
    }
}
