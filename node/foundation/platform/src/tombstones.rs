//! Tombstones of erased data subjects: keyed hashes of their ids and numbers.
//!
//! They identify a subject in data that was out of reach when the erasure was requested, such as an older backup or the
//! files of a node that was down. The key is encrypted like any secret. Without it a tombstone cannot be linked to a
//! person, even by enumerating all numbers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strowger_dialplan::numbering;
use strowger_model::crm::data_subject::redact_numbers;
use strowger_model::crm::{ErasureRow, Tombstone};
use strowger_model::ids::{ClientName, CustomerId, TenantId};
use strowger_model::number::E164;
use strowger_model::outbound::lead::Lead;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;

use crate::secrets::Vault;

/// A marker file in the data directory: the node has purged an erasure that PostgreSQL has yet to apply.
pub const AWAITS_POSTGRES: &str = "erasure-awaits-postgres";

/// A tenant's tombstone hash key.
#[derive(Clone)]
pub struct TombstoneKey(pub [u8; 32]);

impl TombstoneKey {
    pub fn generate() -> Self {
        Self(rand::random())
    }

    fn tombstone(&self, kind: &str, text: &str) -> Tombstone {
        let hash = blake3::keyed_hash(&self.0, format!("{kind} {text}").as_bytes());
        let mut tombstone = Tombstone::default();
        for (to, from) in tombstone.iter_mut().zip(hash.as_bytes()) {
            *to = *from;
        }
        tombstone
    }

    pub fn hash_customer(&self, id: &CustomerId) -> Tombstone {
        self.tombstone("customer", id.as_str())
    }

    pub fn hash_email(&self, address: &str) -> Tombstone {
        self.tombstone("email", &address.to_lowercase())
    }

    /// The tombstone of a number (E.164) or e-mail address for which only the rows without a customer link were erased,
    /// for one client or for all. A customer still has the address, so it stays in logs and reports.
    pub fn hash_unlinked(&self, address: &str, client: Option<&ClientName>) -> Tombstone {
        let client = client.map_or("", ClientName::as_str);
        self.tombstone("unlinked", &format!("{client}\0{}", address.to_lowercase()))
    }

    /// The tombstone of a further number of an erased lead. It only holds imports, since others may share the number.
    pub fn hash_lead_number(&self, number: E164) -> Tombstone {
        self.tombstone("lead number", &number.to_string())
    }

    /// The tombstone of a lead's external ID. Files reuse IDs, so it needs a full name too.
    pub fn hash_account(&self, lead: &Lead) -> Option<Tombstone> {
        Some(self.tombstone("account", &format!("{} {}", lead.id_hash?, lead.full_name_hash()?)))
    }

    pub fn hash_number(&self, number: E164) -> Tombstone {
        self.tombstone("number", &number.to_string())
    }
}

/// The subjects of a set of erasures, identified by their tombstones.
pub struct ErasedSubjects {
    tenants: Vec<TenantTombstones>,
}

struct TenantTombstones {
    key: TombstoneKey,
    site: Arc<Site>,
    tombstones: BTreeSet<Tombstone>,
}

impl ErasedSubjects {
    /// Skips tenants without a site or a key, because their subjects cannot be matched.
    pub fn from_erasures<'a>(
        erasures: impl Iterator<Item = &'a ErasureRow>,
        (rows, vault): (&dyn RowsRead, &Vault),
        site: impl Fn(&TenantId) -> Option<Arc<Site>>,
    ) -> Self {
        let mut tombstones: BTreeMap<&TenantId, BTreeSet<Tombstone>> = BTreeMap::new();
        for row in erasures {
            tombstones.entry(&row.tenant).or_default().extend(&row.tombstones);
        }
        let tenants = tombstones.into_iter().filter_map(|(tenant, tombstones)| {
            Some(TenantTombstones { key: vault.tombstone_key(rows, tenant)?, site: site(tenant)?, tombstones })
        });
        Self { tenants: tenants.collect() }
    }

    /// Whether `number`, in written or dialled form, belongs to an erased subject.
    pub fn has_number(&self, number: &str) -> bool {
        let digits = number.trim_start_matches('+');
        self.tenants.iter().any(|tenant| {
            let normalized = numbering::e164(&tenant.site.numbering, number);
            let mut candidates = normalized.into_iter().chain(E164::from_digits(digits));
            candidates.any(|candidate| tenant.tombstones.contains(&tenant.key.hash_number(candidate)))
        })
    }

    /// Whether `text` contains an erased subject's number.
    pub fn appears_in(&self, text: &str) -> bool {
        redact_numbers(text, |number| self.has_number(number)).is_some()
    }

    /// Whether `id` is an erased customer's.
    pub fn has_customer(&self, id: &str) -> bool {
        let id = CustomerId::from(id);
        let mut tenants = self.tenants.iter();
        tenants.any(|tenant| tenant.tombstones.contains(&tenant.key.hash_customer(&id)))
    }
}

impl ErasedSubjects {
    /// A single subject with a Chinese number, for tests.
    #[doc(hidden)]
    pub fn for_test(id: &str, number: &str) -> Self {
        let key = TombstoneKey([7; 32]);
        let number: E164 = number.parse().expect("a number");
        let mut site = Site::default();
        site.numbering.country = "86".to_owned();
        let tenant = TenantTombstones {
            tombstones: [key.hash_customer(&id.into()), key.hash_number(number)].into(),
            key,
            site: Arc::new(site),
        };
        Self { tenants: vec![tenant] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn erased_number_matches_in_any_format() {
        let erased = ErasedSubjects::for_test("C-7", "+8613912345678");
        for number in ["+8613912345678", "8613912345678", "13912345678"] {
            assert!(erased.has_number(number), "{number}");
        }
        assert!(!erased.has_number("+8613912345679") && !erased.has_number("C-7"));
        assert!(erased.has_customer("C-7") && !erased.has_customer("+8613912345678"));
    }
}
