//! Customer segmentation. A changed customer is re-segmented immediately; a full pass over all customers is computed by
//! one node and applied in batches.
//!
//! Invariants: the profile counts are sums over all customers, and each customer has one index row per segment.
//! `Engine::index_derived_profile` must therefore be called wherever a customer's derived profile changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::segmentation::{
    ProfileCounts, SegmentationBatch, SegmentationRound, SegmentationRow, SegmentationRules, SegmentationStep,
    SegmentedCustomer, Thresholds, counts_key, read_segmentation, segment_key, segmentation_key,
};
use strowger_model::crm::{Customer, DerivedProfile, LastOffer, OfferResult};
use strowger_model::desktop::notes::WrapUpSummary;
use strowger_model::ids::{CallId, CustomerId, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::crm::{DirtyCustomers, OfferResponse};
use strowger_state::store::Writer;

use crate::Engine;

/// A site's rules and the thresholds from the last full pass, shared when segmenting many customers.
pub(crate) struct SegmentationInputs {
    site: Arc<Site>,
    thresholds: Thresholds,
}

pub(crate) struct Segmenter<'o> {
    existing: SegmentationRules<'o>,
    /// Rules for newly created customers, who have no dependent rows yet.
    new: SegmentationRules<'o>,
}

impl SegmentationInputs {
    pub(crate) fn segmenter(&self) -> Segmenter<'_> {
        let existing = SegmentationRules::new(&self.site, &self.thresholds);
        let new = existing.clone().for_new_customers();
        Segmenter { existing, new }
    }
}

impl Segmenter<'_> {
    /// Returns the customer with their derived profile as of `now`.
    pub(crate) fn segmented(&self, rows: &dyn Rows, (customer, is_new): (Customer, bool), now: TimeMs) -> Customer {
        let rules = if is_new { &self.new } else { &self.existing };
        rules.segmented(rows, customer, now)
    }
}

/// Writes the profile counts that a log entry has changed.
pub(crate) fn write_counts(dirty: DirtyCustomers, writer: &mut Writer<'_>) {
    for ((tenant, client), delta) in dirty.counts {
        if delta == ProfileCounts::default() {
            continue;
        }
        let key = counts_key(&tenant, client.as_ref());
        let mut counts: ProfileCounts = writer.read(Table::Segmentation, &key).unwrap_or_default();
        counts.add(&delta, 1);
        writer.put(Table::Segmentation, &key, &counts);
    }
}

impl Engine {
    /// Marks a customer for re-segmentation at the end of the command.
    pub(crate) fn mark_customer_dirty(&mut self, tenant: &TenantId, id: &CustomerId) {
        let key = (tenant.clone(), id.clone());
        self.state.batch.dirty_customers.customers.entry(key).or_default();
    }

    /// Marks a call's customer for re-segmentation after the contact was written or updated, and queues any new
    /// response to an offer. `previous` is the contact's earlier offer result.
    pub(crate) fn on_contact_written(&mut self, cdr: &CdrRow, previous: Option<OfferResult>) {
        let Some(id) = &cdr.customer else {
            return;
        };
        self.mark_customer_dirty(&cdr.tenant, id);
        let WrapUpSummary { offer_segment, answer, .. } = &cdr.summary;
        let (Some(segment), Some(answer)) = (offer_segment, answer) else {
            return;
        };
        if previous == Some(answer.result) {
            return;
        }
        let offered = LastOffer { segment: segment.clone(), result: answer.result, at: answer.at };
        let key = (cdr.tenant.clone(), id.clone());
        let responses = self.state.batch.dirty_customers.customers.entry(key).or_default();
        responses.push(OfferResponse { offered, previous });
    }

    pub(crate) fn segment_dirty_customers(&mut self, rows: &mut dyn Rows) {
        let mut dirty = std::mem::take(&mut self.state.batch.dirty_customers.customers);
        while let Some(((tenant, _), _)) = dirty.first_key_value() {
            let tenant = tenant.clone();
            let inputs = self.segmentation_inputs(rows, &tenant);
            let segmenter = inputs.as_ref().map(SegmentationInputs::segmenter);
            let next = |dirty: &mut BTreeMap<TenantKey<CustomerId>, Vec<OfferResponse>>| {
                let first = dirty.first_entry()?;
                (first.key().0 == tenant).then(|| first.remove_entry())
            };
            while let Some(((_, id), responses)) = next(&mut dirty) {
                if !responses.is_empty() {
                    self.record_offer_responses(rows, (&tenant, &id), responses);
                }
                self.segment_customer(rows, segmenter.as_ref(), (&tenant, &id));
            }
        }
        self.state.batch.dirty_customers.by_import = false;
        for tenant in std::mem::take(&mut self.state.batch.dirty_customers.rules_changed) {
            self.invalidate_round(rows, &tenant);
        }
    }

    pub(crate) fn reconcile_segment_rules(&mut self, before: Option<&Site>, site: &Site) {
        let now = self.state.meta.now;
        let rules = |site: &Site| SegmentationRound::for_site(site, now, None).rules;
        if before.is_some_and(|before| rules(before) != rules(site)) {
            let tenant = site.tenant.clone();
            self.state.batch.dirty_customers.rules_changed.push(tenant);
        }
    }

    /// Invalidates the last full pass. This is needed even if the old rules are soon restored, because customers who
    /// change in the meantime are segmented by different rules.
    fn invalidate_round(&mut self, rows: &mut dyn Rows, tenant: &TenantId) {
        if let Some(mut row) = read_segmentation(rows, tenant) {
            // The default round matches no site.
            row.round = SegmentationRound::default();
            let key = segmentation_key(tenant);
            self.writer(rows).put(Table::Segmentation, &key, &row);
        }
    }

    /// Sets the customer's tier and offer on callback calls, which are created without access to on-disk rows.
    pub(crate) fn enrich_callback_calls(&mut self, rows: &dyn Rows) {
        for id in std::mem::take(&mut self.state.batch.dirty_customers.called_back) {
            let call = self.state.calls.get(&id);
            let customer = call.and_then(|call| read_customer(rows, &call.tenant, call.customer.as_ref()?));
            if let Some((customer, call)) = customer.zip(self.state.calls.get_mut_untracked(&id)) {
                call.tier = customer.tier().map(str::to_owned);
                call.summary.offer_segment = customer.derived.offer_segment;
            }
        }
    }

    /// Stores and counts a customer's responses to offers.
    fn record_offer_responses(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, id): (&TenantId, &CustomerId),
        responses: Vec<OfferResponse>,
    ) {
        let Some(mut customer) = read_customer(rows, tenant, id) else {
            return;
        };
        let client = (tenant.clone(), customer.profile.client.clone());
        let counts = self.state.batch.dirty_customers.counts.entry(client).or_default();
        for OfferResponse { offered, previous } in responses {
            if let Some(before) = previous {
                counts.add(&ProfileCounts::for_offer_result(&offered.segment, before), -1);
            }
            counts.add(&ProfileCounts::for_offer_result(&offered.segment, offered.result), 1);
            customer.last_offer = Some(offered);
        }
        self.store_customer(rows, tenant, id, &customer);
    }

    /// Re-segments a customer. Without a site, the derived profile is unchanged.
    pub(crate) fn segment_customer(
        &mut self,
        rows: &mut dyn Rows,
        segmenter: Option<&Segmenter<'_>>,
        (tenant, id): (&TenantId, &CustomerId),
    ) {
        // The customer may have been deleted by the same command.
        let Some(before) = read_customer(rows, tenant, id) else {
            return;
        };
        let mut customer = before.clone();
        customer.modified_index = self.state.meta.index;
        if let Some(segmenter) = segmenter {
            customer = segmenter.segmented(rows, (customer, false), self.state.meta.now);
        }
        self.store_segmented(rows, &before, &customer);
        if !self.state.batch.dirty_customers.by_import {
            self.emit_profile_change(&before.derived, &customer);
        }
    }

    pub(crate) fn segmentation_inputs(&self, rows: &dyn Rows, tenant: &TenantId) -> Option<SegmentationInputs> {
        let site = Arc::clone(self.site(tenant)?);
        let mut segments = site.segmentation.segments.iter();
        let row = match segments.any(|segment| segment.top_percent.is_some()) {
            true => read_segmentation(rows, tenant),
            false => None,
        };
        let thresholds = row.map(|row| row.thresholds).unwrap_or_default();
        Some(SegmentationInputs { site, thresholds })
    }

    fn store_segmented(&mut self, rows: &mut dyn Rows, before: &Customer, after: &Customer) {
        self.store_customer(rows, &after.tenant, &after.profile.id, after);
        self.index_derived_profile(rows, Some(before), Some(after));
    }

    /// Updates the profile counts and segment index for a customer change. `before` is `None` on creation, and `after`
    /// on deletion.
    pub(crate) fn index_derived_profile(
        &mut self,
        rows: &mut dyn Rows,
        before: Option<&Customer>,
        after: Option<&Customer>,
    ) {
        let Some(customer) = after.or(before) else {
            return;
        };
        let (tenant, id) = (&customer.tenant, &customer.profile.id);
        let empty = DerivedProfile::default();
        let old = &before.map_or(&empty, |before| &before.derived).segments;
        let new = &after.map_or(&empty, |after| &after.derived).segments;
        let mut writer = self.writer(rows);
        for left in old.difference(new) {
            let key = segment_key(tenant, left, id);
            writer.delete(Table::CustomerBySegment, &key);
        }
        for joined in new.difference(old) {
            let key = segment_key(tenant, joined, id);
            writer.put_bytes(Table::CustomerBySegment, &key, Vec::new());
        }
        // Customers written by an older release were never counted.
        let before = before.filter(|before| before.modified_index > 0);
        let counts = &mut self.state.batch.dirty_customers.counts;
        for (version, sign) in [(before, -1), (after, 1)] {
            let Some(customer) = version else {
                continue;
            };
            let client = (tenant.clone(), customer.profile.client.clone());
            let counts = counts.entry(client).or_default();
            counts.add(&ProfileCounts::for_customer(customer), sign);
        }
    }

    pub(crate) fn emit_profile_change(&mut self, before: &DerivedProfile, customer: &Customer) {
        let after = &customer.derived;
        let is_unchanged = before.segments == after.segments
            && before.tier == after.tier
            && before.offer_segment == after.offer_segment;
        if is_unchanged {
            return;
        }
        let segments: Vec<&str> = after.segments.iter().map(String::as_str).collect();
        let fields = [
            ("segments", Value::from(segments.join(","))),
            ("tier", customer.tier().into()),
            ("offer", after.offer_segment.clone().into()),
        ];
        self.event("customer.sorted", &customer.profile.id, fields);
    }

    /// Applies one step of a full re-segmentation. It is refused as stale if the site has changed since it was
    /// computed, or another node has advanced the pass.
    pub(crate) fn apply_segmentation_step(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (site_version, step): (u64, SegmentationStep),
    ) -> Result<Reply, Rejection> {
        let site = self.state.sites.get(tenant);
        if site.is_none_or(|site| site.version != site_version) {
            return Err(Rejection::Stale);
        }
        match step {
            SegmentationStep::Begin { round, thresholds } => self.begin_segmentation(rows, tenant, (round, thresholds)),
            SegmentationStep::Batch(batch) => self.apply_segmentation_batch(rows, tenant, batch),
        }
    }

    fn begin_segmentation(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (round, thresholds): (SegmentationRound, Thresholds),
    ) -> Result<Reply, Rejection> {
        let existing = read_segmentation(rows, tenant);
        if existing.is_some_and(|existing| existing.round == round) {
            return Err(Rejection::Stale);
        }
        let now = self.state.meta.now;
        let row = SegmentationRow {
            tenant: tenant.clone(),
            round,
            index: self.state.meta.index,
            after: None,
            scanned: 0,
            changed: 0,
            thresholds,
            started_at: now,
            updated_at: now,
            ended_at: None,
        };
        let key = segmentation_key(tenant);
        self.writer(rows).put(Table::Segmentation, &key, &row);
        Ok(Reply::Done)
    }

    fn apply_segmentation_batch(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        batch: SegmentationBatch,
    ) -> Result<Reply, Rejection> {
        let row = read_segmentation(rows, tenant);
        let row = row.filter(|row| row.ended_at.is_none() && row.after == batch.after);
        let mut row = row.ok_or(Rejection::Stale)?;
        let (count, max) = (batch.changes.len(), limits::SEGMENTATION_BATCH);
        if count > max {
            let reason = format!("{count} customers at once, at most {max} are taken");
            return Err(Rejection::Conflict(reason));
        }
        for SegmentedCustomer { customer, derived } in batch.changes {
            let Some(before) = read_customer(rows, tenant, &customer) else {
                continue;
            };
            // The customer has changed since the node read it.
            let is_newer = before.modified_index > batch.read_index;
            if is_newer || (before.modified_index > 0 && before.derived == derived) {
                continue;
            }
            let after = Customer { derived, modified_index: before.modified_index.max(1), ..before.clone() };
            self.store_segmented(rows, &before, &after);
            row.changed += 1;
        }
        let now = self.state.meta.now;
        row.after = batch.until;
        row.scanned = row.scanned.saturating_add(batch.scanned);
        row.updated_at = now;
        row.ended_at = batch.is_last.then_some(now);
        let key = segmentation_key(tenant);
        self.writer(rows).put(Table::Segmentation, &key, &row);
        if batch.is_last {
            let fields = [("looked", Value::from(row.scanned)), ("changed", row.changed.into())];
            self.event("customer.all_sorted", tenant, fields);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn check_call_has_offer(&self, rows: &dyn Rows, call: CallId) -> Result<(), Rejection> {
        if self.offer_segment_of_call(rows, call).is_some() {
            return Ok(());
        }
        let reason = format!("there is no offer on the card of the customer in {call}");
        Err(Rejection::Conflict(reason))
    }

    /// The segment whose offer was shown in a call's screen pop.
    fn offer_segment_of_call(&self, rows: &dyn Rows, id: CallId) -> Option<String> {
        if let Some(call) = self.state.calls.get(&id).filter(|call| !call.is_cdr_written) {
            return call.summary.offer_segment.clone();
        }
        self.ended_call_cdr(rows, id)?.summary.offer_segment
    }
}
