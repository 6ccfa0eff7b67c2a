//! Sorts all customers anew after a change of the rules, and once a day, because time passes.
//!
//! One node works them out from its copy of the rows, outside of `apply`, and commits only what has changed. Each
//! portion says behind which customer it begins, so that another node can go on, and two nodes do no harm.
//!
//! Something may happen to a customer after the node has looked. Then `apply` has sorted the customer by itself, and
//! the portion leaves the customer as that is: the row of a customer has the log index of the last such entry
//! ([`Customer::touched`]), and a portion the one up to which its node had read.

use serde::{Deserialize, Serialize};

use super::spread::ValueDistributions;
use super::{DerivedProfile, SegmentationRules, Thresholds};
use crate::cluster::meta::{META_KEY, MetaRow};
use crate::crm::customer::read_customer;
use crate::crm::formula::Date;
use crate::crm::{Customer, keys};
use crate::encoding::{decode_row, encode};
use crate::ids::{CustomerId, TenantId};
use crate::keys::{append, hash_u64, tagged_key, terminated};
use crate::limits;
use crate::ports::{RowsRead, Table};
use crate::site::Site;
use crate::time::TimeMs;

/// Ends the key of this row behind the tenant.
const SORTING: u8 = b's';

/// A look at all customers: by which rules, and for which day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SortingRound")]
pub struct SegmentationRound {
    /// A hash of the rules.
    pub rules: u64,
    /// The day by the company's clock, in days after 1970-01-01.
    pub day: i32,
    /// The end of the last import, if that can change who is among the best.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub imported_at: Option<TimeMs>,
}

impl SegmentationRound {
    /// The round that a site needs at this time. `imported_at` is the end of the last import: the customers whom it
    /// has changed are sorted already, but others may have come to the best ones, or be among them no more.
    pub fn for_site(site: &Site, now: TimeMs, imported_at: Option<TimeMs>) -> Self {
        let (records, standing) = (&site.records, &site.standing);
        let mut segments = standing.segments.iter();
        let has_best = segments.any(|one| one.top_percent.is_some());
        // A campaign sorts nobody.
        let rules = encode(&(
            (&records.customer_fields, &records.kinds, &records.cases),
            &standing.values,
            &standing.segments,
            &site.timezone,
        ));
        Self {
            rules: hash_u64(&rules),
            day: site.clock(now).day(Date::Time(now)),
            imported_at: imported_at.filter(|_| has_best),
        }
    }

    /// True if nothing is left to be sorted for `wanted` once this round is over. While a file is imported again, its
    /// first import is forgotten: then `wanted` knows of an older one only.
    pub fn covers(&self, wanted: &Self) -> bool {
        let is_same = self.rules == wanted.rules && self.day == wanted.day;
        is_same && self.imported_at >= wanted.imported_at
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SortingRow")]
pub struct SegmentationRow {
    pub tenant: TenantId,
    pub round: SegmentationRound,
    /// Log index of the entry with which it began.
    pub index: u64,
    /// The last customer who was looked at; `None` before the first.
    pub after: Option<CustomerId>,
    pub looked: u64,
    /// Customers whose standing was another one.
    pub changed: u64,
    /// From which values on customers are among the best of their segments.
    pub thresholds: Thresholds,
    pub began_at: TimeMs,
    /// When the last portion was committed.
    pub updated_at: TimeMs,
    /// When the last customer was looked at.
    pub ended_at: Option<TimeMs>,
}

/// The standing of a customer as it was worked out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Sorted")]
pub struct SegmentedCustomer {
    pub customer: CustomerId,
    pub standing: DerivedProfile,
}

/// The customers who come next in a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Portion")]
pub struct SegmentationBatch {
    /// The customer behind whom it begins; `None` for the first portion.
    pub after: Option<CustomerId>,
    /// The last customer of the portion.
    pub until: Option<CustomerId>,
    /// The log index up to which everything was seen.
    pub seen: u64,
    pub looked: u64,
    /// Those whose standing has changed or is not counted yet, at most [`limits::SORTED_AT_ONCE`].
    pub changes: Vec<SegmentedCustomer>,
    /// Nobody comes behind it.
    pub is_last: bool,
    /// The log index of the entry with which the round began. Only the node that works the portion out needs it.
    #[serde(skip)]
    since: u64,
}

/// The part of a customer's row that says whether the rest has to be read.
#[derive(Deserialize)]
struct LastTouched {
    #[serde(default)]
    touched: u64,
}

/// A step of sorting all customers. Decisions of the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SortStep")]
pub enum SegmentationStep {
    /// A round begins with the first customer.
    Begin {
        round: SegmentationRound,
        /// From which values on customers are among the best of their segments.
        thresholds: Thresholds,
    },
    Portion(SegmentationBatch),
}

impl SegmentationBatch {
    /// Nothing yet, behind the customers that a round has passed. `applied` is the log index up to which the rows
    /// were written before the row of the round was read.
    pub fn resume_from(row: &SegmentationRow, applied: u64) -> Self {
        Self {
            after: row.after.clone(),
            until: row.after.clone(),
            seen: applied.max(row.index),
            looked: 0,
            changes: Vec::new(),
            is_last: false,
            since: row.index,
        }
    }

    /// Nothing yet, behind this portion.
    #[must_use]
    pub fn next(&self, applied: u64) -> Self {
        Self {
            after: self.until.clone(),
            until: self.until.clone(),
            seen: applied.max(self.seen),
            looked: 0,
            changes: Vec::new(),
            is_last: false,
            since: self.since,
        }
    }

    /// Looks at the customers who come next, at most so many. True if the portion is complete: it takes no more
    /// changes, or nobody is left. `apply` has sorted those by the same rules to whom something has happened since the
    /// round began, such as thousands from a file: they are passed over.
    pub fn advance(
        &mut self,
        rows: &(impl RowsRead + ?Sized),
        rules: &SegmentationRules<'_>,
        now: TimeMs,
        most: usize,
    ) -> bool {
        let page = customers_behind(rows, &rules.site().tenant, self.until.as_ref(), most);
        let is_end = page.len() < most;
        for (id, row) in page {
            if self.changes.len() >= limits::SORTED_AT_ONCE {
                return true;
            }
            self.looked += 1;
            self.until = Some(id.clone());
            let last = decode_row::<LastTouched>(&row);
            if last.is_some_and(|last| last.touched > self.since) {
                continue;
            }
            let Some(mut customer) = decode_row::<Customer>(&row) else {
                continue;
            };
            let before = std::mem::take(&mut customer.standing);
            let is_counted = customer.touched > 0;
            let standing = rules.derive_profile(rows, customer, now);
            if standing != before || !is_counted {
                self.changes.push(SegmentedCustomer { customer: id, standing });
            }
        }
        self.is_last = is_end;
        is_end || self.changes.len() >= limits::SORTED_AT_ONCE
    }
}

/// A look at the values of all customers before they are sorted: it finds who is among the best.
#[derive(Clone, Debug, Default)]
pub struct ThresholdScan {
    after: Option<CustomerId>,
    spreads: ValueDistributions,
}

impl ThresholdScan {
    /// Looks at the customers who come next, at most so many. True if nobody is left.
    pub fn advance(
        &mut self,
        rows: &(impl RowsRead + ?Sized),
        rules: &SegmentationRules<'_>,
        now: TimeMs,
        most: usize,
    ) -> bool {
        let page = customers_behind(rows, &rules.site().tenant, self.after.as_ref(), most);
        let is_end = page.len() < most;
        for (id, row) in page {
            self.after = Some(id);
            if let Some(customer) = decode_row(&row) {
                rules.weigh(rows, customer, now, &mut self.spreads);
            }
        }
        is_end
    }

    /// From which values on customers are among the best. Bounds that still do well stay as they were `before`.
    pub fn thresholds(&self, rules: &SegmentationRules<'_>, before: &Thresholds) -> Thresholds {
        rules.thresholds(&self.spreads, before)
    }
}

/// Customers by id, each with the row.
fn customers_behind(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    after: Option<&CustomerId>,
    most: usize,
) -> Vec<(CustomerId, Vec<u8>)> {
    let prefix = keys::customers(tenant);
    let after = after.map(|id| keys::customer(tenant, id));
    let page = rows.scan(Table::Customer, &prefix, after.as_deref(), most);
    let ids = page.into_iter().filter_map(|(key, row)| {
        let id = keys::id_after(&key, prefix.len())?;
        Some((id, row))
    });
    ids.collect()
}

pub fn segmentation_key(tenant: &TenantId) -> Vec<u8> {
    tagged_key(tenant, SORTING, "")
}

/// The last look at all customers; `None` if there was none yet.
pub fn read_segmentation(rows: &(impl RowsRead + ?Sized), tenant: &TenantId) -> Option<SegmentationRow> {
    decode_row(&rows.get(Table::Standing, &segmentation_key(tenant))?)
}

/// The log index up to which the rows are written. Later entries that are applied have changed no customer.
pub fn applied_index(rows: &(impl RowsRead + ?Sized)) -> u64 {
    let meta = rows.get(Table::Meta, META_KEY);
    let meta = meta.and_then(|row| decode_row::<MetaRow>(&row));
    meta.map_or(0, |meta| meta.index)
}

/// Beginning of the index rows of a segment.
fn segment_members(tenant: &TenantId, segment: &str) -> Vec<u8> {
    terminated(&[tenant.as_str(), segment])
}

pub fn segment_key(tenant: &TenantId, segment: &str, id: &CustomerId) -> Vec<u8> {
    append(segment_members(tenant, segment), id.as_str())
}

/// Customers of a segment by id, at most `most`, behind the one with the id `after`.
pub fn customers_in(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    segment: &str,
    after: Option<&CustomerId>,
    most: usize,
) -> Vec<Customer> {
    let prefix = segment_members(tenant, segment);
    let after = after.map(|id| segment_key(tenant, segment, id));
    let page = rows.scan(Table::CustomerBySegment, &prefix, after.as_deref(), most);
    let ids = page.iter().filter_map(|(key, _)| keys::id_after(key, prefix.len()));
    ids.filter_map(|id| read_customer(rows, tenant, &id)).collect()
}
