//! Re-segments all customers after a rule change, and daily, because rules can depend on the date.
//!
//! One node evaluates the rules against its replica, outside `apply`, and commits only the differences. Each batch
//! names the cursor that it starts from, so another node can resume, and two concurrent nodes do no harm.
//!
//! A customer may change after the node has read it. `apply` has then re-segmented that customer itself, and the batch
//! must not overwrite the result. To detect this, each customer row carries the log index of its last change
//! ([`Customer::modified_index`]), and each batch the index that its node had read up to.

use serde::{Deserialize, Serialize};

use super::distribution::ValueDistributions;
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

/// The key tag of the progress row, after the tenant.
const PROGRESS_TAG: u8 = b's';

/// Identifies a pass over all customers by its rules and day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SortingRound")]
pub struct SegmentationRound {
    /// A hash of the rules.
    pub rules: u64,
    /// The site's local day, in days since 1970-01-01.
    pub day: i32,
    /// The end of the last import, if it can affect percentile segments.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub imported_at: Option<TimeMs>,
}

impl SegmentationRound {
    /// The round that a site needs at this time. `imported_at` is the end of the last import: the imported customers
    /// are already segmented, but the percentile thresholds may have moved for the others.
    pub fn for_site(site: &Site, now: TimeMs, imported_at: Option<TimeMs>) -> Self {
        let (records, segmentation) = (&site.records, &site.segmentation);
        let mut segments = segmentation.segments.iter();
        let has_percentiles = segments.any(|segment| segment.top_percent.is_some());
        // Campaigns do not affect segmentation, so they are left out of the hash.
        let rules = encode(&(
            (&records.customer_fields, &records.kinds, &records.cases),
            &segmentation.values,
            &segmentation.segments,
            &site.timezone,
        ));
        Self {
            rules: hash_u64(&rules),
            day: site.clock(now).day(Date::Time(now)),
            imported_at: imported_at.filter(|_| has_percentiles),
        }
    }

    /// True if completing this round also satisfies `required`. Re-importing a file resets its import row, so
    /// `required` may refer to an older import.
    pub fn covers(&self, required: &Self) -> bool {
        let is_same = self.rules == required.rules && self.day == required.day;
        is_same && self.imported_at >= required.imported_at
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SortingRow")]
pub struct SegmentationRow {
    pub tenant: TenantId,
    pub round: SegmentationRound,
    /// The log index at which the round began.
    pub index: u64,
    /// The last customer scanned; `None` before the first.
    pub after: Option<CustomerId>,
    #[serde(rename = "looked")]
    pub scanned: u64,
    /// Customers whose derived profile changed.
    pub changed: u64,
    /// The thresholds of the percentile segments.
    pub thresholds: Thresholds,
    #[serde(rename = "began_at")]
    pub started_at: TimeMs,
    /// When the last batch was committed.
    pub updated_at: TimeMs,
    /// When the scan completed.
    pub ended_at: Option<TimeMs>,
}

/// A customer's recomputed derived profile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Sorted")]
pub struct SegmentedCustomer {
    pub customer: CustomerId,
    #[serde(rename = "standing")]
    pub derived: DerivedProfile,
}

/// The results for a range of customers in a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Portion")]
pub struct SegmentationBatch {
    /// The cursor that it starts after; `None` for the first batch.
    pub after: Option<CustomerId>,
    /// The last customer in the batch.
    pub until: Option<CustomerId>,
    /// The log index that the node had applied when it read these customers.
    #[serde(rename = "seen")]
    pub read_index: u64,
    #[serde(rename = "looked")]
    pub scanned: u64,
    /// Customers whose derived profile has changed or is not counted yet, at most [`limits::SEGMENTATION_BATCH`].
    pub changes: Vec<SegmentedCustomer>,
    /// It completes the round.
    pub is_last: bool,
    /// The log index at which the round began. Only the node that computes the batch needs it.
    #[serde(skip)]
    round_index: u64,
}

/// A partial decode of a customer row, enough to decide whether to decode the rest.
#[derive(Deserialize)]
struct CustomerModifiedIndex {
    #[serde(rename = "touched", default)]
    modified_index: u64,
}

/// A re-segmentation step, proposed by the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SortStep")]
pub enum SegmentationStep {
    /// Starts a round at the first customer.
    Begin {
        round: SegmentationRound,
        /// The thresholds of the percentile segments.
        thresholds: Thresholds,
    },
    #[serde(rename = "Portion")]
    Batch(SegmentationBatch),
}

impl SegmentationBatch {
    /// An empty batch at a round's cursor. `applied` is the applied index, which must be read before `row`.
    pub fn resume_from(row: &SegmentationRow, applied: u64) -> Self {
        Self {
            after: row.after.clone(),
            until: row.after.clone(),
            read_index: applied.max(row.index),
            scanned: 0,
            changes: Vec::new(),
            is_last: false,
            round_index: row.index,
        }
    }

    /// The empty batch that follows this one.
    #[must_use]
    pub fn next(&self, applied: u64) -> Self {
        Self {
            after: self.until.clone(),
            until: self.until.clone(),
            read_index: applied.max(self.read_index),
            scanned: 0,
            changes: Vec::new(),
            is_last: false,
            round_index: self.round_index,
        }
    }

    /// Scans up to `max` more customers. Returns true if the batch is full or no customers remain. Customers changed
    /// since the round began, for example by an import, are skipped: `apply` has already segmented them with the same
    /// rules.
    pub fn advance(
        &mut self,
        rows: &(impl RowsRead + ?Sized),
        rules: &SegmentationRules<'_>,
        now: TimeMs,
        max: usize,
    ) -> bool {
        let page = customers_after(rows, &rules.site().tenant, self.until.as_ref(), max);
        let is_end = page.len() < max;
        for (id, row) in page {
            if self.changes.len() >= limits::SEGMENTATION_BATCH {
                return true;
            }
            self.scanned += 1;
            self.until = Some(id.clone());
            let partial = decode_row::<CustomerModifiedIndex>(&row);
            if partial.is_some_and(|partial| partial.modified_index > self.round_index) {
                continue;
            }
            let Some(mut customer) = decode_row::<Customer>(&row) else {
                continue;
            };
            let before = std::mem::take(&mut customer.derived);
            let is_counted = customer.modified_index > 0;
            let derived = rules.derive_profile(rows, customer, now);
            if derived != before || !is_counted {
                self.changes.push(SegmentedCustomer { customer: id, derived });
            }
        }
        self.is_last = is_end;
        is_end || self.changes.len() >= limits::SEGMENTATION_BATCH
    }
}

/// A scan of all customers' values that precedes a round, to compute the percentile thresholds.
#[derive(Clone, Debug, Default)]
pub struct ThresholdScan {
    after: Option<CustomerId>,
    distributions: ValueDistributions,
}

impl ThresholdScan {
    /// Scans up to `max` more customers. Returns true if none remain.
    pub fn advance(
        &mut self,
        rows: &(impl RowsRead + ?Sized),
        rules: &SegmentationRules<'_>,
        now: TimeMs,
        max: usize,
    ) -> bool {
        let page = customers_after(rows, &rules.site().tenant, self.after.as_ref(), max);
        let is_end = page.len() < max;
        for (id, row) in page {
            self.after = Some(id);
            if let Some(customer) = decode_row(&row) {
                rules.sample(rows, customer, now, &mut self.distributions);
            }
        }
        is_end
    }

    /// The resulting thresholds. Those in `before` that are still close enough are kept.
    pub fn thresholds(&self, rules: &SegmentationRules<'_>, before: &Thresholds) -> Thresholds {
        rules.thresholds(&self.distributions, before)
    }
}

/// A page of customer ids with their encoded rows.
fn customers_after(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    after: Option<&CustomerId>,
    max: usize,
) -> Vec<(CustomerId, Vec<u8>)> {
    let prefix = keys::customers(tenant);
    let after = after.map(|id| keys::customer(tenant, id));
    let page = rows.scan(Table::Customer, &prefix, after.as_deref(), max);
    let ids = page.into_iter().filter_map(|(key, row)| {
        let id = keys::id_after(&key, prefix.len())?;
        Some((id, row))
    });
    ids.collect()
}

pub fn segmentation_key(tenant: &TenantId) -> Vec<u8> {
    tagged_key(tenant, PROGRESS_TAG, "")
}

/// The progress of the latest round; `None` before the first.
pub fn read_segmentation(rows: &(impl RowsRead + ?Sized), tenant: &TenantId) -> Option<SegmentationRow> {
    decode_row(&rows.get(Table::Segmentation, &segmentation_key(tenant))?)
}

/// The log index up to which rows have been written. Entries applied after that index have not changed any customer.
pub fn applied_index(rows: &(impl RowsRead + ?Sized)) -> u64 {
    let meta = rows.get(Table::Meta, META_KEY);
    let meta = meta.and_then(|row| decode_row::<MetaRow>(&row));
    meta.map_or(0, |meta| meta.index)
}

/// Prefix of a segment's index rows.
fn segment_prefix(tenant: &TenantId, segment: &str) -> Vec<u8> {
    terminated(&[tenant.as_str(), segment])
}

pub fn segment_key(tenant: &TenantId, segment: &str, id: &CustomerId) -> Vec<u8> {
    append(segment_prefix(tenant, segment), id.as_str())
}

/// Up to `max` customers of a segment in id order, starting after the id `after`.
pub fn customers_in_segment(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    segment: &str,
    after: Option<&CustomerId>,
    max: usize,
) -> Vec<Customer> {
    let prefix = segment_prefix(tenant, segment);
    let after = after.map(|id| segment_key(tenant, segment, id));
    let page = rows.scan(Table::CustomerBySegment, &prefix, after.as_deref(), max);
    let ids = page.iter().filter_map(|(key, _)| keys::id_after(key, prefix.len()));
    ids.filter_map(|id| read_customer(rows, tenant, &id)).collect()
}
