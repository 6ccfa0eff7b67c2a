//! Reapplies erasures made after the restored state, which still contains the erased data subjects.
//!
//! The tombstones in a later state identify the subjects in the restored rows, and the new cluster erases them again.
//! The new cluster raises its feature level first, so the erasure requests work whatever the feature level of the
//! backup.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strowger_dialplan::numbering;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, LegRole};
use strowger_model::command::CrmChange;
use strowger_model::conversation::ConversationRow;
use strowger_model::conversation::read::emails;
use strowger_model::crm::erasure::{ManualAction, OriginalErasure};
use strowger_model::crm::shared_address::{SharedAddresses, own_addresses};
use strowger_model::crm::{Case, Customer, EraseRequest, ErasureRow, Tombstone, Version, VersionContent, keys};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{ClientName, CustomerId, ErasureId, TenantId};
use strowger_model::keys::{secret_key, tombstone_secret};
use strowger_model::limits::ERASURES;
use strowger_model::number::E164;
use strowger_model::outbound::personalisation::EMAIL;
use strowger_model::outbound::task::Task;
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_platform::operator_error::printable;
use strowger_platform::tombstones::TombstoneKey;

use super::CarryOver;
use super::state::LaterState;

/// Describes an erasure for the operator.
pub(super) fn describe(row: &ErasureRow) -> String {
    format!("erasure {} of {} by {}", row.id, row.requested_at, printable(&row.by))
}

/// The identifier of a data subject in the restored rows.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Customer(CustomerId),
    Number(E164),
    Email(String),
    /// The rows of a number or address that are not linked to a customer, for one client or (`None`) for all clients.
    Unlinked(String, Option<ClientName>),
}

/// Searches the restored rows for erased data subjects.
pub(super) struct Search<'a> {
    later: &'a LaterState,
    keys: BTreeMap<TenantId, TombstoneKey>,
    /// The latest erasure for each tombstone, by client scope.
    erasures: BTreeMap<Tombstone, BTreeMap<Option<ClientName>, ErasureId>>,
    sites: BTreeMap<TenantId, Arc<Site>>,
    found: BTreeMap<ErasureId, BTreeSet<Subject>>,
    /// Erased addresses that belong to a customer in the restored rows. They are only erased with that customer.
    owned: BTreeMap<ErasureId, BTreeSet<Subject>>,
    /// For each erased customer, the addresses that the erasure covered only for some clients, or not at all.
    shared: BTreeMap<(ErasureId, Subject), SharedAddresses>,
    /// Address owners that still exist in the later state, and so are not the erased subject.
    conflicts: BTreeMap<ErasureId, CustomerId>,
}

impl<'a> Search<'a> {
    pub(super) fn new(later: &'a LaterState) -> Self {
        let mut erasures: BTreeMap<Tombstone, BTreeMap<_, _>> = BTreeMap::new();
        for row in later.erasures.values() {
            for tombstone in &row.tombstones {
                erasures.entry(*tombstone).or_default().insert(row.client.clone(), row.id);
            }
        }
        Self {
            later,
            keys: later.tombstone_keys(),
            erasures,
            sites: BTreeMap::new(),
            found: BTreeMap::new(),
            owned: BTreeMap::new(),
            shared: BTreeMap::new(),
            conflicts: BTreeMap::new(),
        }
    }

    /// Inspects a restored row. Relies on site rows being visited before the rows that depend on them, with the newest
    /// site version last.
    pub(super) fn visit(&mut self, table: Table, key: &[u8], value: &[u8]) -> Option<()> {
        self.erasures.first_key_value()?;
        match table {
            Table::Site => {
                let row: SiteRow = decode_row(value)?;
                self.sites.insert(row.site.tenant.clone(), row.site);
            }
            Table::Customer => self.visit_customer(key, &decode_row(value)?),
            Table::Conversation | Table::ClosedConversation => {
                let row: ConversationRow = decode_row(value)?;
                self.visit_addresses(&row.tenant, row.client.as_ref(), &[&row.party.address, &row.party.claimed]);
            }
            Table::Task => {
                let row = decode_row::<Task>(value)?;
                let site = Arc::clone(self.sites.get(&row.tenant)?);
                let client = site.campaign(&row.campaign).and_then(|spec| site.client_of_campaign(spec));
                let email = row.data.values.get(EMAIL).map_or("", String::as_str);
                if row.customer.is_none() {
                    let numbers: Vec<String> = row.known_numbers().iter().map(ToString::to_string).collect();
                    let addresses = numbers.iter().chain(&row.lead.emails).map(String::as_str);
                    self.visit_addresses(&row.tenant, client, &addresses.chain([email]).collect::<Vec<_>>());
                }
            }
            Table::Case => {
                let row = decode_row::<Case>(value).filter(|row| row.content.customer.is_none())?;
                self.visit_addresses(&row.tenant, row.content.client.as_ref(), &[&row.content.number?.to_string()]);
            }
            // Search the history too, because undoing an import could bring back an overwritten version of a customer.
            Table::History => {
                let VersionContent::Customer(profile) = decode_row::<Version>(value)?.content else {
                    return None;
                };
                let tenant = self.keys.keys().next()?.clone();
                let numbers = profile.numbers.iter().copied().map(Subject::Number);
                for subject in numbers.chain(emails(&profile).into_iter().map(Subject::Email)) {
                    self.add(&tenant, &subject);
                }
            }
            Table::Cdr => {
                let row: CdrRow = decode_row(value)?;
                self.visit_addresses(&row.tenant, row.client.as_ref(), &[row.external_number()]);
            }
            // The restore turns a call in progress into a CDR.
            Table::Call => {
                let row: CallRow = decode_row(value)?;
                self.visit_addresses(&row.tenant, row.client.as_ref(), &[&row.from.number, &row.to]);
                for leg in &row.legs {
                    if let LegRole::Trunk(_, number) = &leg.role {
                        self.visit_addresses(&row.tenant, row.client.as_ref(), &[number.as_str()]);
                    }
                }
            }
            Table::Callback => {
                let row: CallbackRow = decode_row(value)?;
                let client = self.sites.get(&row.tenant)?.client_of_queue(&row.queue).cloned();
                self.visit_addresses(&row.tenant, client.as_ref(), &[&row.from.number]);
            }
            // Recordings and voicemail can outlive their CDR.
            Table::Recording => {
                let row: RecordingRow = decode_row(value)?;
                self.visit_addresses(&row.tenant, row.client.as_ref(), &[&row.from, &row.to]);
            }
            _ => {}
        }
        Some(())
    }

    fn visit_customer(&mut self, key: &[u8], row: &Customer) {
        let customer = Subject::Customer(row.profile.id.clone());
        let mut erasure = self.erasures_of(&row.tenant, &customer).into_iter().max_by_key(|erasure| erasure.id);
        for number in row.profile.numbers.iter().copied().map(Subject::Number) {
            for number_erasure in self.erasures_of(&row.tenant, &number) {
                // The number is still erased if its owner belongs to another erasure or client.
                let is_unrelated = erasure
                    .map_or(!row.is_visible_to(number_erasure.client.as_ref()), |customer_erasure| {
                        customer_erasure.id != number_erasure.id
                    });
                if is_unrelated {
                    continue;
                }
                self.owned.entry(number_erasure.id).or_default().insert(number.clone());
                match erasure {
                    Some(_) => {}
                    None if self.later.has_customer(key) => {
                        drop(self.conflicts.insert(number_erasure.id, row.profile.id.clone()))
                    }
                    // The customer was removed, and then erased by number.
                    None => erasure = Some(number_erasure),
                }
            }
        }
        let Some(erasure) = erasure else { return };
        let shared = self.shared_addresses(erasure, row);
        for (address, clients) in &shared {
            let covered = clients.iter().map(|client| Subject::Unlinked(address.clone(), Some(client.clone())));
            self.owned.entry(erasure.id).or_default().extend(covered);
        }
        self.shared.insert((erasure.id, customer.clone()), shared);
        self.found.entry(erasure.id).or_default().insert(customer);
    }

    /// Derives an erasure's scope from its tombstones, because the customers who shared an address at the time of the
    /// erasure may be missing from the restored rows.
    fn shared_addresses(&self, erasure: &ErasureRow, row: &Customer) -> SharedAddresses {
        let covers = |subject: Subject| {
            self.tombstone(&row.tenant, &subject).is_some_and(|tombstone| erasure.tombstones.contains(&tombstone))
        };
        let mut shared = SharedAddresses::new();
        for address in own_addresses(&row.profile) {
            if !covers(Subject::from_address(&address)) {
                let site = self.sites.get(&row.tenant);
                let clients = site.into_iter().flat_map(|site| site.clients.keys()).chain(&erasure.client);
                let clients = clients
                    .filter(|client| covers(Subject::Unlinked(address.clone(), Some(ClientName::clone(client)))));
                shared.insert(address.clone(), clients.cloned().collect());
            }
        }
        shared
    }

    fn visit_addresses(&mut self, tenant: &TenantId, client: Option<&ClientName>, addresses: &[&str]) {
        for address in addresses {
            let address = match address.contains('@') {
                true => Some(address.to_lowercase()),
                false => {
                    self.sites.get(tenant).and_then(|site| Some(numbering::e164(&site.numbering, address)?.to_string()))
                }
            };
            let Some(address) = address else { continue };
            self.add(tenant, &Subject::from_address(&address));
            self.add(tenant, &Subject::Unlinked(address.clone(), None));
            if client.is_some() {
                self.add(tenant, &Subject::Unlinked(address, client.cloned()));
            }
        }
    }

    fn add(&mut self, tenant: &TenantId, subject: &Subject) {
        for erasure in self.erasures_of(tenant, subject) {
            self.found.entry(erasure.id).or_default().insert(subject.clone());
        }
    }

    fn erasures_of(&self, tenant: &TenantId, subject: &Subject) -> Vec<&'a ErasureRow> {
        let later = self.later;
        let ids = self.tombstone(tenant, subject).and_then(|tombstone| self.erasures.get(&tombstone));
        ids.into_iter().flat_map(BTreeMap::values).filter_map(|id| later.erasures.get(id)).collect()
    }

    fn tombstone(&self, tenant: &TenantId, subject: &Subject) -> Option<Tombstone> {
        let key = self.keys.get(tenant)?;
        Some(match subject {
            Subject::Customer(id) => key.hash_customer(id),
            Subject::Number(number) => key.hash_number(*number),
            Subject::Email(address) => key.hash_email(address),
            Subject::Unlinked(address, client) => key.hash_unlinked(address, client.as_ref()),
        })
    }

    /// Adds the commands and rows that reapply the erasures. Returns the number of erasures that need no manual action.
    pub(super) fn finish(mut self, carry_over: &mut CarryOver) -> usize {
        for (tenant, key) in &self.keys {
            carry_over.secrets.entry(secret_key(tenant, &tombstone_secret())).or_insert(Some(key.0.to_vec()));
        }
        let mut reapplied = 0;
        for row in self.later.erasures.values() {
            let subjects =
                &self.found.remove(&row.id).unwrap_or_default() - &self.owned.remove(&row.id).unwrap_or_default();
            let has_capacity = carry_over.pending_erasures + subjects.len() <= ERASURES;
            let blocker = match self.conflicts.get(&row.id) {
                _ if !self.keys.contains_key(&row.tenant) => Some("it needs the backup key".to_owned()),
                _ if !has_capacity => Some(format!("at most {ERASURES} can be pending")),
                Some(owner) => Some(format!(
                    "its number belongs to the customer {} in the restored data",
                    printable(owner.as_str())
                )),
                None => None,
            };
            if subjects.is_empty() && blocker.is_none() {
                // Keep the erasure row even though nothing matched, because the e-mail connector needs its tombstones
                // to skip this sender. Its id is one of the new timeline, so that the next restore sees it as later.
                let id = ErasureId(ErasureId::from_parts(carry_over.first_index, u32::MAX).0 - carry_over.receipts);
                carry_over.receipts += 1;
                let mut row = ErasureRow {
                    id,
                    original_id: Some(row.id),
                    subject: None,
                    cursor: None,
                    held: Vec::new(),
                    index: carry_over.first_index,
                    is_customer_deleted: true,
                    erased_at: row.erased_at.or(Some(row.requested_at)),
                    ..row.clone()
                };
                // The new cluster does not track these archive objects, and would wait for their deletion forever.
                let backlog = ManualAction::ArchiveBacklog;
                if !std::mem::take(&mut row.archive_objects).is_empty() && !row.manual_actions.contains(&backlog) {
                    row.manual_actions.push(backlog);
                }
                // An unconfirmed erasure stays pending, because only a purge can confirm it.
                let (table, key) = if row.confirmed_at.is_none() && carry_over.pending_erasures < ERASURES {
                    carry_over.pending_erasures += 1;
                    (Table::Erasure, id.0.to_be_bytes().to_vec())
                } else {
                    (Table::Erased, keys::completed_erasure(&row.tenant, id))
                };
                carry_over.rows.push((table, (key, encode_row(&row))));
            }
            for subject in subjects.into_iter().filter(|_| has_capacity) {
                carry_over.pending_erasures += 1;
                let shared = self.shared.remove(&(row.id, subject.clone())).unwrap_or_default();
                carry_over
                    .add_change(&row.tenant, CrmChange::Erase(EraseRequest { shared, ..subject.into_request(row) }));
            }
            reapplied += usize::from(blocker.is_none());
            carry_over.report.push(match blocker {
                Some(reason) => format!("cannot reapply {}, because {reason}: repeat it manually", describe(row)),
                None => format!("reapplying {}", describe(row)),
            });
        }
        reapplied
    }
}

impl Subject {
    /// Accepts an E.164 number or an e-mail address.
    fn from_address(address: &str) -> Self {
        address.parse().map_or_else(|_| Self::Email(address.to_owned()), Self::Number)
    }

    fn into_request(self, erasure: &ErasureRow) -> EraseRequest {
        let original = OriginalErasure {
            id: erasure.id,
            requested_at: erasure.requested_at,
            by: erasure.by.clone(),
            client: erasure.client.clone(),
        };
        let mut request = EraseRequest {
            tombstones: erasure.tombstones.clone(),
            original: Some(Box::new(original)),
            manual_actions: erasure.manual_actions.clone(),
            ..EraseRequest::default()
        };
        match self {
            Self::Customer(id) => request.customer = Some(id),
            Self::Number(number) => request.number = Some(number),
            Self::Email(address) => request.email = Some(address),
            Self::Unlinked(address, client) => {
                request = Self::from_address(&address).into_request(erasure);
                (request.is_unlinked, request.client) = (true, client);
            }
        }
        request
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strowger_model::command::Command;

    use super::*;

    fn number(last: u8) -> E164 {
        format!("+493055500{last}").parse().expect("a number")
    }

    fn customer(id: &str, number: E164) -> Vec<u8> {
        let profile = json!({
            "id": id, "name": "", "tier": null, "tags": [], "fields": {}, "numbers": [number], "owner": null,
        });
        let row = json!({
            "tenant": "t", "profile": profile, "version": 1, "created_at": 0, "updated_at": 0,
            "last_contact_at": null, "last_agent": null,
        });
        encode_row(&serde_json::from_value::<Customer>(row).expect("a customer"))
    }

    #[test]
    fn erasure_is_reapplied_but_spares_former_number_owner() {
        let (mut later, key) = (LaterState::default(), TombstoneKey([7; 32]));
        later.visit_row(Table::Customer, b"renumbered", b"", &[]);
        let tombstones = [
            key.hash_customer(&"erased".into()),
            key.hash_number(number(2)),
            key.hash_number(number(3)),
            key.hash_email("new@example.com"),
        ];
        for (index, tombstone) in (2..).zip(tombstones) {
            let row = json!({"id": ErasureId::from_parts(index, 0), "tenant": "t", "asked_at": 0, "by": "", "marks": [tombstone]});
            later.visit_row(
                Table::Erased,
                b"",
                &encode_row(&serde_json::from_value::<ErasureRow>(row).expect("an erasure")),
                &[],
            );
        }
        assert_eq!(Search::new(&later).finish(&mut CarryOver::default()), 0, "no erasure is reapplied without the key");

        later.credentials.secrets.insert(("t".into(), tombstone_secret()), Some(key.0.to_vec()));
        let mut search = Search::new(&later);
        for (last, id) in (1..).zip(["erased", "removed", "renumbered", "other"]) {
            search.visit(Table::Customer, id.as_bytes(), &customer(id, number(last)));
        }
        let mut carry_over = CarryOver::default();
        assert_eq!(search.finish(&mut carry_over), 3);
        let erased = carry_over.commands.iter().map(|command| match command {
            Command::Crm { change: CrmChange::Erase(request), .. } => {
                request.original.as_ref().and(request.customer.clone())
            }
            _ => None,
        });
        assert_eq!(Vec::from_iter(erased), [Some("erased".into()), Some("removed".into())]);
        assert!(carry_over.report[2].contains("customer renumbered"));
        assert_eq!(Vec::from_iter(carry_over.rows.iter().map(|row| row.0)), [Table::Erasure]);
        assert_eq!(carry_over.secrets.len(), 1, "the tombstone key is kept");
        let (_, (_, receipt)) = &carry_over.rows[0];
        let receipt: ErasureRow = decode_row(receipt).expect("an erasure");
        assert_eq!(receipt.original_id, Some(ErasureId::from_parts(5, 0)));
        assert_eq!(receipt.confirmed_at, None);
    }

    #[test]
    fn shared_number_erasure_keeps_its_client_scope() {
        let (mut later, key) = (LaterState::default(), TombstoneKey([7; 32]));
        let (tenant, address) = (TenantId::from("t"), number(1).to_string());
        let [acme, beta] = ["acme", "beta"].map(ClientName::from);
        later.credentials.secrets.insert((tenant.clone(), tombstone_secret()), Some(key.0.to_vec()));
        for (index, client) in [(2, &acme), (3, &beta)] {
            let mut tombstones = vec![key.hash_unlinked(&address, Some(client))];
            tombstones.extend((index == 2).then(|| key.hash_customer(&"erased".into())));
            let row = json!({
                "id": ErasureId::from_parts(index, 0), "tenant": "t", "asked_at": 0, "by": "", "marks": tombstones, "client": client,
            });
            let row: ErasureRow = serde_json::from_value(row).expect("an erasure");
            later.visit_row(Table::Erased, b"", &encode_row(&row), &[]);
        }
        let mut search = Search::new(&later);
        search.sites.insert(tenant.clone(), Arc::default());
        for id in ["erased", "relative"] {
            search.visit(Table::Customer, id.as_bytes(), &customer(id, number(1)));
        }
        for client in [None, Some(&acme), Some(&beta)] {
            search.visit_addresses(&tenant, client, &[&address]);
        }
        let mut carry_over = CarryOver::default();
        assert_eq!(search.finish(&mut carry_over), 2);
        let scopes = carry_over.commands.into_iter().map(|command| match command {
            Command::Crm { change: CrmChange::Erase(request), .. } => {
                (request.shared, request.is_unlinked, request.client)
            }
            other => panic!("{other:?}"),
        });
        let partial = SharedAddresses::from([(address, [acme].into())]);
        assert_eq!(Vec::from_iter(scopes), [(partial, false, None), (SharedAddresses::new(), true, Some(beta))]);
    }
}
