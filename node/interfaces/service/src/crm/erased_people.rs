//! Recognises erased people in imported rows. A client's next cumulative file would otherwise bring them back, and a
//! campaign would call them as new leads.

use std::collections::BTreeSet;

use strowger_model::crm::{ErasureRow, Tombstone, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::ClientName;
use strowger_model::number::E164;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_platform::secrets::Vault;
use strowger_platform::tombstones::TombstoneKey;

/// The tombstones of the erasures that covered one client's data.
pub struct ErasedPeople {
    /// `None` before the first erasure.
    key: Option<TombstoneKey>,
    client: Option<ClientName>,
    tombstones: BTreeSet<Tombstone>,
}

impl ErasedPeople {
    pub(crate) fn read(
        rows: &dyn RowsRead,
        vault: &Vault,
        (site, client): (&Site, Option<&ClientName>),
        pending: Vec<ErasureRow>,
    ) -> Self {
        let receipts = rows.scan(Table::Erased, &keys::completed_erasures(&site.tenant), None, usize::MAX);
        let erasures = receipts.iter().filter_map(|(_, row)| decode_row::<ErasureRow>(row)).chain(pending);
        let covering = erasures.filter(|row| client.is_none() || row.client.is_none() || row.client.as_ref() == client);
        Self {
            key: vault.tombstone_key(rows, &site.tenant),
            client: client.cloned(),
            tombstones: covering.flat_map(|row| row.tombstones).collect(),
        }
    }

    pub fn has_number(&self, number: E164) -> bool {
        self.key.as_ref().is_some_and(|key| self.matches(key, key.hash_number(number), &number.to_string()))
    }

    pub fn has_email(&self, address: &str) -> bool {
        self.key.as_ref().is_some_and(|key| self.matches(key, key.hash_email(address), address))
    }

    /// An address that somebody else shares has tombstones only for its unlinked rows.
    fn matches(&self, key: &TombstoneKey, tombstone: Tombstone, address: &str) -> bool {
        let unlinked = [None, self.client.as_ref()].map(|client| key.hash_unlinked(address, client));
        self.tombstones.contains(&tombstone) || unlinked.iter().any(|tombstone| self.tombstones.contains(tombstone))
    }
}
