//! Aggregate segmentation counts. They are updated in the same commit as each customer, so they always equal the sums
//! over all customers.
//!
//! There is one row per client, and one for customers without a client. The tenant's totals are the sum of all rows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::OfferResult;
use crate::crm::Customer;
use crate::encoding::decode_row;
use crate::ids::{ClientName, TenantId};
use crate::keys::tagged_key;
use crate::ports::{RowsRead, Table};
use crate::scan::scan_all;

/// The key tag of these rows, after the tenant.
const COUNTS: u8 = b'c';

/// Customer counts by derived profile, and offer response counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "StandingCounts")]
pub struct ProfileCounts {
    /// All customers.
    pub customers: i64,
    /// Customers whose key fields are all populated, and confirmed where required.
    #[serde(rename = "effective", skip_serializing_if = "crate::encoding::is_default")]
    pub complete: i64,
    /// Customers missing each key field. A customer may be missing several.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub missing: BTreeMap<String, i64>,
    /// Customers with an unconfirmed value, by key field.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub unconfirmed: BTreeMap<String, i64>,
    /// Customers in at least one segment.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub in_segments: i64,
    /// Customers per segment. A customer may be in several.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub segments: BTreeMap<String, i64>,
    /// Customers with at least one truthy computed value.
    #[serde(rename = "valued", skip_serializing_if = "crate::encoding::is_default")]
    pub with_value: i64,
    /// Customers with an offer in their screen pop.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub with_offer: i64,
    /// Calls in which the offer was accepted, by segment.
    #[serde(rename = "taken", skip_serializing_if = "crate::encoding::is_default")]
    pub accepted: BTreeMap<String, i64>,
    /// Calls in which the offer was declined, by segment.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub declined: BTreeMap<String, i64>,
}

impl ProfileCounts {
    pub fn for_customer(customer: &Customer) -> Self {
        let derived = &customer.derived;
        let count_once = |name: &String| (name.clone(), 1);
        Self {
            customers: 1,
            complete: i64::from(derived.is_complete()),
            missing: derived.missing.iter().map(count_once).collect(),
            unconfirmed: derived.unconfirmed.iter().map(count_once).collect(),
            in_segments: i64::from(!derived.segments.is_empty()),
            segments: derived.segments.iter().map(count_once).collect(),
            with_value: i64::from(derived.values.values().any(|computed| computed.is_truthy())),
            with_offer: i64::from(derived.offer_segment.is_some()),
            ..Self::default()
        }
    }

    pub fn for_offer_result(segment: &str, result: OfferResult) -> Self {
        let map = BTreeMap::from([(segment.to_owned(), 1)]);
        match result {
            OfferResult::Accepted => Self { accepted: map, ..Self::default() },
            OfferResult::Declined => Self { declined: map, ..Self::default() },
        }
    }

    /// Adds `other` multiplied by `factor`; -1 subtracts it.
    pub fn add(&mut self, other: &Self, factor: i64) {
        let Self {
            customers,
            complete,
            missing,
            unconfirmed,
            in_segments,
            segments,
            with_value,
            with_offer,
            accepted,
            declined,
        } = other;
        let totals = [
            (&mut self.customers, customers),
            (&mut self.complete, complete),
            (&mut self.in_segments, in_segments),
            (&mut self.with_value, with_value),
            (&mut self.with_offer, with_offer),
        ];
        for (sum, part) in totals {
            *sum = sum.saturating_add(part.saturating_mul(factor));
        }
        let by_name = [
            (&mut self.missing, missing),
            (&mut self.unconfirmed, unconfirmed),
            (&mut self.segments, segments),
            (&mut self.accepted, accepted),
            (&mut self.declined, declined),
        ];
        for (sums, parts) in by_name {
            for (name, part) in parts {
                let sum = sums.entry(name.clone()).or_default();
                *sum = sum.saturating_add(part.saturating_mul(factor));
            }
            sums.retain(|_, sum| *sum != 0);
        }
    }
}

/// Key of a client's counts, or of those of customers without a client.
pub fn counts_key(tenant: &TenantId, client: Option<&ClientName>) -> Vec<u8> {
    tagged_key(tenant, COUNTS, client.map_or("", ClientName::as_str))
}

pub fn client_counts(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, client: &ClientName) -> ProfileCounts {
    let row = rows.get(Table::Segmentation, &counts_key(tenant, Some(client)));
    row.and_then(|row| decode_row(&row)).unwrap_or_default()
}

pub fn total_counts(rows: &(impl RowsRead + ?Sized), tenant: &TenantId) -> ProfileCounts {
    let mut sum = ProfileCounts::default();
    let all = scan_all(rows, Table::Segmentation, counts_key(tenant, None), None);
    for counts in all.filter_map(|(_, row)| decode_row(&row)) {
        sum.add(&counts, 1);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subtracting_added_counts_restores_zero() {
        let mut counts = ProfileCounts::for_offer_result("best", OfferResult::Accepted);
        counts.add(&ProfileCounts::for_offer_result("best", OfferResult::Declined), 2);
        counts.customers = 1;
        counts.missing.insert("region".to_owned(), 1);
        let mut sum = ProfileCounts::default();
        sum.add(&counts, 3);
        assert_eq!((sum.customers, sum.declined["best"]), (3, 6));
        sum.add(&counts, -3);
        assert_eq!(sum, ProfileCounts::default());
    }
}
