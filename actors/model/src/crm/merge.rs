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
    pub taken_with: u64,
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
        let mut leading = all_into(&self.tenant, &self.into);
        leading.extend_from_slice(self.from.as_str().as_bytes());
        [merged_key(&self.tenant, &self.from), leading]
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
fn all_into(tenant: &TenantId, into: &CustomerId) -> Vec<u8> {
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

/// The customers merged into `into`, ordered by former id; at most [`limits::MERGED_INTO_ONE`].
pub fn merged_into(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, into: &CustomerId) -> Vec<MergedRow> {
    let prefix = all_into(tenant, into);
    let page = rows.scan(Table::Merged, &prefix, None, limits::MERGED_INTO_ONE);
    let ids = page.iter().filter_map(|(key, _)| keys::id_after(key, prefix.len()));
    ids.filter_map(|id| read_merged(rows, tenant, &id)).collect()
}

/// Re-adds to an imported profile the numbers that `existing` gained through merges. A data source that still has both
/// customers omits them from this row, and its row for the other customer is ignored, so they would otherwise identify
/// no customer.
pub fn restore_merged_numbers(rows: &(impl RowsRead + ?Sized), known: &Customer, profile: &mut Profile) {
    let numbers = known.profile.numbers.iter().copied();
    let lost: Vec<E164> = numbers.filter(|number| !profile.numbers.contains(number)).collect();
    if lost.is_empty() {
        return;
    }
    let former = merged_into(rows, &known.tenant, &known.profile.id);
    let is_theirs = |number: &E164| former.iter().any(|row| row.numbers.contains(number));
    let room = limits::CUSTOMER_NUMBERS.saturating_sub(profile.numbers.len());
    let kept = lost.into_iter().filter(is_theirs).take(room);
    profile.numbers.extend(kept);
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeFieldConflict {
    pub name: String,
    pub stays: String,
    /// The source's value, which survives only in the history.
    pub goes: String,
}

/// The result of merging two customers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergePlan {
    pub profile: Profile,
    /// The source values that the merged profile discards.
    pub left_out: Vec<MergeFieldConflict>,
}

/// Merges two profiles. Values of `into` win, and `from` fills in the gaps. Numbers and tags are combined, and the
/// primary number is unchanged.
pub fn plan(from: &Customer, into: &Customer) -> Result<MergePlan, String> {
    let (old, new) = (&from.profile, &into.profile);
    if old.id == new.id {
        return Err(format!("{} is one customer already", old.id));
    }
    if old.client != new.client {
        let of = |profile: &Profile| match &profile.client {
            Some(client) => format!("{} is a customer of the company {client}", profile.id),
            None => format!("{} is a customer of no client company", profile.id),
        };
        let why = "customers of different companies stay apart";
        return Err(format!("{}, and {}: {why}", of(old), of(new)));
    }
    if let Some(copy) = &from.fetched {
        let (id, crm) = (&old.id, &copy.from);
        let why = format!("{id} comes from your own system {crm}, and would come again");
        return Err(format!("{why}: merge the two there first"));
    }
    let mut profile = new.clone();
    let mut left_out = Vec::new();
    let mut leave = |name: &str, stays: &str, goes: &str| {
        if !stays.is_empty() && !goes.is_empty() && stays != goes {
            left_out.push(MergeFieldConflict { name: name.to_owned(), stays: stays.to_owned(), goes: goes.to_owned() });
        }
    };
    let texts = new.built_in_fields().into_iter().zip(old.built_in_fields());
    for ((name, stays), (_, goes)) in texts {
        if ["name", "tier", "owner"].contains(&name) {
            leave(name, &stays, &goes);
        }
    }
    let written = old.fields.iter().filter(|(_, text)| !text.is_empty());
    for (name, goes) in written {
        let stays = profile.fields.entry(name.clone()).or_default();
        if stays.is_empty() {
            stays.clone_from(goes);
        }
        leave(name, stays, goes);
    }
    if profile.name.is_empty() {
        profile.name.clone_from(&old.name);
    }
    profile.tier = profile.tier.or_else(|| old.tier.clone());
    profile.owner = profile.owner.or_else(|| old.owner.clone());
    profile.tags.extend(old.tags.iter().cloned());
    for number in &old.numbers {
        if !profile.numbers.contains(number) {
            profile.numbers.push(*number);
        }
    }
    let fits = profile.check();
    fits.map_err(|why| format!("the two do not fit on one card: {why}"))?;
    Ok(MergePlan { profile, left_out })
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::crm::DerivedProfile;

    fn customer(id: &str, numbers: &[&str], fields: &[(&str, &str)]) -> Customer {
        let text = |(name, text): &(&str, &str)| ((*name).to_owned(), (*text).to_owned());
        let numbers = numbers.iter().map(|one| one.parse().expect("valid number"));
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
            copied: BTreeMap::new(),
            fetched: None,
            written_by: WrittenBy::Exchange,
            standing: DerivedProfile::default(),
            offered: None,
            touched: 1,
            confirmed: BTreeMap::new(),
        }
    }

    #[test]
    fn the_card_that_stays_counts_and_the_other_adds_to_it() {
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
        let left = merged.left_out.iter();
        let left = left.map(|one| (one.name.as_str(), one.stays.as_str(), one.goes.as_str()));
        let wanted = [("name", "Name B", "Name A"), ("city", "Berlin", "Bonn")];
        assert_eq!(left.collect::<Vec<_>>(), wanted);
    }

    #[test]
    fn customers_of_different_companies_stay_apart() {
        let (from, mut into) = (customer("A", &[], &[]), customer("B", &[], &[]));
        into.profile.client = Some("acme".into());
        let why = plan(&from, &into).expect_err("clients differ");
        assert!(why.contains("acme") && why.contains("stay apart"), "{why}");
        assert!(plan(&into, &from).is_err());
        assert!(plan(&from, &from).is_err(), "self-merge is rejected");
    }
}
