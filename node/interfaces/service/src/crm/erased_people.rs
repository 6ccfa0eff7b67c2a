//! Recognises erased people in imported rows. A client's next cumulative file would otherwise bring them back, and a
//! campaign would call them as new leads.

use std::collections::BTreeMap;

use strowger_model::conversation::read::emails;
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::{ErasureRow, Profile, Tombstone, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, TenantId};
use strowger_model::number::E164;
use strowger_model::outbound::lead::Lead;
use strowger_model::ports::{RowsRead, Table};
use strowger_platform::tombstones::TombstoneKey;

use crate::NodeContext;

pub struct ErasedPeople {
    tenant: TenantId,
    /// `None` before the first erasure.
    key: Option<TombstoneKey>,
    /// The clients whose data each tombstone's erasures covered; `None` is all of them.
    tombstones: BTreeMap<Tombstone, Vec<Option<ClientName>>>,
}

impl ErasedPeople {
    /// Blocks.
    pub fn read(context: &NodeContext, rows: &dyn RowsRead, tenant: &TenantId) -> Self {
        let pending: Vec<ErasureRow> = context.state.read().erasures.values().cloned().collect();
        let receipts = rows.scan(Table::Erased, &keys::completed_erasures(tenant), None, usize::MAX);
        let mut tombstones = BTreeMap::<_, Vec<_>>::new();
        for erasure in receipts.iter().filter_map(|(_, row)| decode_row::<ErasureRow>(row)).chain(pending) {
            for tombstone in erasure.tombstones {
                tombstones.entry(tombstone).or_default().push(erasure.client.clone());
            }
        }
        Self { tenant: tenant.clone(), key: context.vault.tombstone_key(rows, tenant), tombstones }
    }

    pub fn has_number(&self, client: Option<&ClientName>, number: E164) -> bool {
        self.has_address(client, &number.to_string(), |key| key.hash_number(number))
            || self.covers(client, |key| key.hash_lead_number(number))
    }

    pub fn has_account(&self, client: Option<&ClientName>, lead: &Lead) -> bool {
        let tombstone = self.key.as_ref().and_then(|key| key.hash_account(lead));
        tombstone.is_some_and(|tombstone| self.covers(client, |_| tombstone))
    }

    pub fn has_email(&self, client: Option<&ClientName>, address: &str) -> bool {
        self.has_address(client, address, |key| key.hash_email(address))
    }

    /// True if the row would bring an erased customer back. A number that a current customer has is that customer's.
    pub fn would_restore(&self, rows: &dyn RowsRead, row: &Profile) -> bool {
        let client = row.client.as_ref();
        let is_unclaimed = |number: &E164| customers_by_number(rows, &self.tenant, *number).is_empty();
        let is_erased = self.covers(client, |key| key.hash_customer(&row.id))
            || row.numbers.iter().any(|number| self.has_number(client, *number) && is_unclaimed(number))
            || self.key.is_some()
                && emails(row).iter().any(|address| self.covers(client, |key| key.hash_email(address)));
        is_erased && read_customer(rows, &self.tenant, &row.id).is_none()
    }

    /// An address that somebody else shares has tombstones only for its unlinked rows.
    fn has_address(
        &self,
        client: Option<&ClientName>,
        address: &str,
        hash: impl Fn(&TombstoneKey) -> Tombstone,
    ) -> bool {
        self.covers(client, hash)
            || [None, client].into_iter().any(|scope| self.covers(client, |key| key.hash_unlinked(address, scope)))
    }

    fn covers(&self, client: Option<&ClientName>, hash: impl Fn(&TombstoneKey) -> Tombstone) -> bool {
        let scopes = self.key.as_ref().and_then(|key| self.tombstones.get(&hash(key)));
        scopes.into_iter().flatten().any(|scope| client.is_none() || scope.is_none() || scope.as_ref() == client)
    }
}

/// Why an imported row of an erased person is rejected.
pub const HELD_FOR_REVIEW: &str =
    "this person was erased; remove the row, or if they have consented again, use --include-erased";
