//! Merging of duplicate customers.
//!
//! The source customer leaves a redirect row, so that imports, links and API clients that still use its id resolve to
//! the target. Its versions remain in the history under the former id.

use serde::{Deserialize, Serialize};

use super::history::WrittenBy;
use super::{Customer, Profile, keys};
use crate::encoding::decode_row;
use crate::ids::{CustomerId, TenantId};
use crate::keys::{index_prefix, tagged_key};
use crate::limits;
use crate::number::E164;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergedRow {
    pub tenant: TenantId,
    /// The source customer's former id.
    pub from: CustomerId,
    /// The target customer.
    pub into: CustomerId,
    /// The source's last version.
    pub version: u64,
    /// The target's version that the merge produced.
    #[serde(rename = "taken_with")]
    pub target_version: u64,
    /// The source's numbers. See [`restore_merged_numbers`].
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub numbers: Vec<E164>,
    pub at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub by: WrittenBy,
    /// Some contacts, records, cases or tasks have yet to be moved to the target.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_moving: bool,
}

impl MergedRow {
    /// Its primary key, and its key in the reverse index from the target.
    pub fn keys(&self) -> [Vec<u8>; 2] {
        let mut reverse = reverse_prefix(&self.tenant, &self.into);
        reverse.extend_from_slice(self.from.as_str().as_bytes());
        [merged_key(&self.tenant, &self.from), reverse]
    }
}

fn merged_key(tenant: &TenantId, from: &CustomerId) -> Vec<u8> {
    tagged_key(tenant, b'f', from.as_str())
}

/// The former id in a key of [`Table::Merged`]; `None` for the reverse index.
pub fn merged_id_of(key: &[u8]) -> Option<CustomerId> {
    let after_tenant = key.splitn(2, |byte| *byte == 0).nth(1)?;
    keys::id_after(after_tenant.strip_prefix(b"f")?, 0)
}

/// Prefix of a target's reverse index. Each key ends with a source id.
fn reverse_prefix(tenant: &TenantId, into: &CustomerId) -> Vec<u8> {
    index_prefix(tenant, b'i', into.as_str())
}

/// The redirect row of a merged customer; `None` for any other id.
pub fn read_merged(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, from: &CustomerId) -> Option<MergedRow> {
    decode_row(&rows.get(Table::Merged, &merged_key(tenant, from))?)
}

/// Resolves a customer id, following the redirect if it was merged.
pub fn canonical_id(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, id: CustomerId) -> CustomerId {
    read_merged(rows, tenant, &id).map_or(id, |merged| merged.into)
}

/// The customers merged into `into`, ordered by former id; at most [`limits::MERGES_PER_CUSTOMER`].
pub fn merged_into(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, into: &CustomerId) -> Vec<MergedRow> {
    let prefix = reverse_prefix(tenant, into);
    let page = rows.scan(Table::Merged, &prefix, None, limits::MERGES_PER_CUSTOMER);
    let ids = page.iter().filter_map(|(key, _)| keys::id_after(key, prefix.len()));
    ids.filter_map(|id| read_merged(rows, tenant, &id)).collect()
}

/// Adds back to an imported profile the numbers that `existing` gained through merges. The data source may still list
/// the merged customers separately. Its row for the target then lacks these numbers, and its row for the other customer
/// is ignored, so the numbers would otherwise no longer identify anyone.
pub fn restore_merged_numbers(rows: &(impl RowsRead + ?Sized), existing: &Customer, profile: &mut Profile) {
    let numbers = existing.profile.numbers.iter().copied();
    let dropped: Vec<E164> = numbers.filter(|number| !profile.numbers.contains(number)).collect();
    if dropped.is_empty() {
        return;
    }
    let sources = merged_into(rows, &existing.tenant, &existing.profile.id);
    let is_from_merge = |number: &E164| sources.iter().any(|row| row.numbers.contains(number));
    let capacity = limits::CUSTOMER_NUMBERS.saturating_sub(profile.numbers.len());
    let restored = dropped.into_iter().filter(is_from_merge).take(capacity);
    profile.numbers.extend(restored);
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeFieldConflict {
    pub name: String,
    pub kept: String,
    /// The source's value, which survives only in the history.
    pub discarded: String,
}

/// The result of merging two customers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergePlan {
    pub profile: Profile,
    /// The source values that the merged profile discards.
    pub conflicts: Vec<MergeFieldConflict>,
}

/// Merges two profiles. Values of `into` win, and `from` fills in the gaps. Numbers and tags are combined, and the
/// primary number is unchanged.
pub fn plan(from: &Customer, into: &Customer) -> Result<MergePlan, String> {
    let (source, target) = (&from.profile, &into.profile);
    if source.id == target.id {
        return Err(format!("{} is one customer already", source.id));
    }
    if source.client != target.client {
        let describe = |profile: &Profile| match &profile.client {
            Some(client) => format!("{} is a customer of the company {client}", profile.id),
            None => format!("{} is a customer of no client company", profile.id),
        };
        let reason = "customers of different companies stay apart";
        return Err(format!("{}, and {}: {reason}", describe(source), describe(target)));
    }
    if let Some(origin) = &from.fetch_origin {
        let (id, crm) = (&source.id, &origin.from);
        let reason = format!("{id} comes from your own system {crm}, and would come again");
        return Err(format!("{reason}: merge the two there first"));
    }
    let mut profile = target.clone();
    let mut conflicts = Vec::new();
    let mut record_conflict = |name: &str, kept: &str, discarded: &str| {
        if !kept.is_empty() && !discarded.is_empty() && kept != discarded {
            conflicts.push(MergeFieldConflict {
                name: name.to_owned(),
                kept: kept.to_owned(),
                discarded: discarded.to_owned(),
            });
        }
    };
    let built_in = target.built_in_fields().into_iter().zip(source.built_in_fields());
    for ((name, kept), (_, discarded)) in built_in {
        if ["name", "tier", "owner"].contains(&name) {
            record_conflict(name, &kept, &discarded);
        }
    }
    let populated = source.fields.iter().filter(|(_, text)| !text.is_empty());
    for (name, discarded) in populated {
        let kept = profile.fields.entry(name.clone()).or_default();
        if kept.is_empty() {
            kept.clone_from(discarded);
        }
        record_conflict(name, kept, discarded);
    }
    if profile.name.is_empty() {
        profile.name.clone_from(&source.name);
    }
    profile.tier = profile.tier.or_else(|| source.tier.clone());
    profile.owner = profile.owner.or_else(|| source.owner.clone());
    profile.tags.extend(source.tags.iter().cloned());
    for number in &source.numbers {
        if !profile.numbers.contains(number) {
            profile.numbers.push(*number);
        }
    }
    let validation = profile.check();
    validation.map_err(|reason| format!("the two do not fit on one card: {reason}"))?;
    Ok(MergePlan { profile, conflicts })
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::crm::DerivedProfile;

    fn customer(id: &str, numbers: &[&str], fields: &[(&str, &str)]) -> Customer {
        let text = |(name, text): &(&str, &str)| ((*name).to_owned(), (*text).to_owned());
        let numbers = numbers.iter().map(|number| number.parse().expect("valid number"));
        Customer {
            tenant: TenantId::from("t"),
            profile: Profile {
                id: CustomerId::from(id),
                name: format!("Name {id}"),
                tier: None,
                tags: BTreeSet::from([id.to_owned()]),
                fields: fields.iter().map(text).collect(),
                numbers: numbers.collect(),
                owner: None,
                client: None,
            },
            version: 1,
            created_at: TimeMs(1),
            updated_at: TimeMs(1),
            last_contact_at: None,
            last_agent: None,
            source_hashes: BTreeMap::new(),
            fetch_origin: None,
            field_history: Vec::new(),
            written_by: WrittenBy::System,
            derived: DerivedProfile::default(),
            last_offer: None,
            modified_index: 1,
            confirmations: BTreeMap::new(),
        }
    }

    #[test]
    fn target_wins_and_source_fills_gaps() {
        let shared = "+493012345678";
        let mut from = customer("A", &["+4915111111111", shared], &[("city", "Bonn"), ("size", "M"), ("note", "")]);
        from.profile.tier = Some("gold".to_owned());
        let into = customer("B", &[shared], &[("city", "Berlin"), ("size", "")]);
        let merged = plan(&from, &into).expect("mergeable customers");
        let numbers = merged.profile.numbers.iter().map(ToString::to_string);
        assert_eq!(numbers.collect::<Vec<_>>(), [shared, "+4915111111111"]);
        assert_eq!(merged.profile.id.as_str(), "B");
        assert_eq!(merged.profile.tier.as_deref(), Some("gold"));
        assert_eq!(merged.profile.fields["city"], "Berlin");
        assert_eq!(merged.profile.fields["size"], "M");
        assert!(!merged.profile.fields.contains_key("note"), "empty fields are not copied");
        let tags = merged.profile.tags.iter().map(String::as_str);
        assert_eq!(tags.collect::<Vec<_>>(), ["A", "B"]);
        let conflicts = merged.conflicts.iter();
        let conflicts =
            conflicts.map(|conflict| (conflict.name.as_str(), conflict.kept.as_str(), conflict.discarded.as_str()));
        let expected = [("name", "Name B", "Name A"), ("city", "Berlin", "Bonn")];
        assert_eq!(conflicts.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn customers_of_different_clients_cannot_be_merged() {
        let (from, mut into) = (customer("A", &[], &[]), customer("B", &[], &[]));
        into.profile.client = Some("acme".into());
        let error = plan(&from, &into).expect_err("clients differ");
        assert!(error.contains("acme") && error.contains("stay apart"), "{error}");
        assert!(plan(&into, &from).is_err());
        assert!(plan(&from, &from).is_err(), "self-merge is rejected");
    }
}
