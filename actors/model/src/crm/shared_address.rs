//! Phone numbers and e-mail addresses shared by several customers. A shared address is ambiguous in a row only if more
//! than one of the customers who share it is visible to that row's client.

use std::collections::{BTreeMap, BTreeSet};

use super::customer::customers_by_number;
use super::ownership::{SubjectScope, own_emails};
use super::{Customer, DataSubject, Profile};
use crate::acd::abandoned::is_same_number;
use crate::conversation::read::customers_at;
use crate::ids::{ClientName, CustomerId};
use crate::limits::CUSTOMERS_PER_NUMBER;
use crate::ports::RowsRead;
use crate::site::Site;

/// Shared numbers (E.164) and e-mail addresses, each with the clients in whose rows it is unambiguous.
pub type SharedAddresses = BTreeMap<String, BTreeSet<ClientName>>;

/// A customer's numbers and own e-mail addresses.
pub fn own_addresses(profile: &Profile) -> Vec<String> {
    let numbers = profile.numbers.iter().map(ToString::to_string);
    numbers.chain(own_emails(profile)).collect()
}

/// The clients for which `address` identifies `customer` unambiguously, because they can see this customer but none of
/// the other `candidates` with that address. `None` if the address is not shared.
pub fn unambiguous_clients(
    site: &Site,
    customer: &Customer,
    address: &str,
    candidates: &[Customer],
) -> Option<BTreeSet<ClientName>> {
    let others: Vec<&Customer> = candidates
        .iter()
        .filter(|other| {
            other.profile.id != customer.profile.id
                && own_addresses(&other.profile).iter().any(|owned| owned == address)
        })
        .collect();
    // An index lookup stops at this limit, so there may be more owners.
    let is_complete = candidates.len() < CUSTOMERS_PER_NUMBER;
    let clients = site.clients.keys().chain(&customer.profile.client).filter(|client| {
        let client = Some(*client);
        is_complete && customer.is_visible_to(client) && !others.iter().any(|other| other.is_visible_to(client))
    });
    (!others.is_empty()).then(|| clients.cloned().collect())
}

/// Adds the shared addresses found in the indexes to those already `known`.
pub fn shared_addresses(
    rows: &dyn RowsRead,
    site: &Site,
    customer: &Customer,
    mut known: SharedAddresses,
) -> SharedAddresses {
    let (tenant, profile) = (&customer.tenant, &customer.profile);
    let numbers = profile.numbers.iter().map(|number| (customers_by_number(rows, tenant, *number), number.to_string()));
    let emails = own_emails(profile).into_iter().map(|address| (customers_at(rows, tenant, &address), address));
    for (holders, address) in numbers.chain(emails) {
        if let Some(clients) = unambiguous_clients(site, customer, &address, &holders) {
            known.entry(address).and_modify(|known| known.retain(|client| clients.contains(client))).or_insert(clients);
        }
    }
    known
}

impl DataSubject {
    /// A data subject that matches the rows with this number (E.164) or e-mail address that are not linked to any
    /// customer.
    pub fn unlinked(address: &str, client: Option<ClientName>) -> Self {
        Self {
            shared: address.parse().ok().into_iter().collect(),
            scope: Some(SubjectScope {
                client,
                shared: [(address.to_lowercase(), BTreeSet::new())].into(),
                third_parties: Vec::new(),
                is_unlinked: true,
            }),
            ..Self::default()
        }
    }

    /// True if the request covers only unlinked rows.
    pub fn is_unlinked(&self) -> bool {
        self.scope.as_ref().is_some_and(|scope| scope.is_unlinked)
    }

    /// The shared addresses that identify the person in some unlinked rows.
    pub fn attributable_addresses(&self) -> impl Iterator<Item = &String> {
        let shared = self.scope.iter().flat_map(|scope| &scope.shared);
        shared.filter(|(_, clients)| self.is_unlinked() || !clients.is_empty()).map(|(address, _)| address)
    }

    /// True if one of the subject's addresses may refer to another person in a row of `client`.
    pub fn is_ambiguous(&self, address: &str, client: Option<&ClientName>) -> bool {
        match self.scope.as_ref().and_then(|scope| scope.shared.get(address)) {
            None => false,
            Some(_) if self.is_unlinked() => self.client().is_some_and(|scope_client| Some(scope_client) != client),
            Some(clients) => client.is_none_or(|client| !clients.contains(client)),
        }
    }

    /// True for a shared number that identifies the subject in a call with this customer and client.
    pub(crate) fn matches_shared_number(
        &self,
        number: &str,
        customer: Option<&CustomerId>,
        client: Option<&ClientName>,
    ) -> bool {
        (customer.is_none() || !self.is_unlinked())
            && self.attributable_addresses().any(|address| {
                !address.contains('@') && is_same_number(address, number) && !self.is_ambiguous(address, client)
            })
    }
}
