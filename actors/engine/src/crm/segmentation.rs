//! Customer segmentation: immediately for a customer who has changed, and for all customers in batches computed by a
//! node.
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
use strowger_state::crm::{Answered, DirtyCustomers};
use strowger_state::store::Writer;

use crate::Engine;

/// A site's rules and the thresholds from the last full pass, shared when segmenting many customers.
pub(crate) struct SegmentationInputs {
    site: Arc<Site>,
    thresholds: Thresholds,
}

pub(crate) struct Segmenter<'o> {
    known: SegmentationRules<'o>,
    /// Rules for newly created customers, who have no dependent rows yet.
    new: SegmentationRules<'o>,
}

impl SegmentationInputs {
    pub(crate) fn segmenter(&self) -> Segmenter<'_> {
        let known = SegmentationRules::new(&self.site, &self.thresholds);
        let new = known.clone().for_new_customers();
        Segmenter { known, new }
    }
}

impl Segmenter<'_> {
    /// Returns the customer with their derived profile as of `now`.
    pub(crate) fn segmented(&self, rows: &dyn Rows, (customer, is_new): (Customer, bool), now: TimeMs) -> Customer {
        let rules = if is_new { &self.new } else { &self.known };
        rules.segmented(rows, customer, now)
    }
}

/// Writes the profile counts that a log entry has changed.
pub(crate) fn write_counts(touched: DirtyCustomers, writer: &mut Writer<'_>) {
    for ((tenant, client), counted) in touched.counts {
        if counted == ProfileCounts::default() {
            continue;
        }
        let key = counts_key(&tenant, client.as_ref());
        let mut counts: ProfileCounts = writer.read(Table::Standing, &key).unwrap_or_default();
        counts.add(&counted, 1);
        writer.put(Table::Standing, &key, &counts);
    }
}

impl Engine {
    /// Marks a customer for re-segmentation at the end of the command.
    pub(crate) fn mark_customer_dirty(&mut self, tenant: &TenantId, id: &CustomerId) {
        let key = (tenant.clone(), id.clone());
        self.state.batch.touched.customers.entry(key).or_default();
    }

    /// Handles a call's contact being written or updated. `previous` is the offer result that it had before.
    pub(crate) fn contact_written(&mut self, record: &CdrRow, before: Option<OfferResult>) {
        let Some(id) = &record.customer else {
            return;
        };
        self.mark_customer_dirty(&record.tenant, id);
        let WrapUpSummary { strategy, answer, .. } = &record.summary;
        let (Some(segment), Some(answer)) = (strategy, answer) else {
            return;
        };
        if before == Some(answer.result) {
            return;
        }
        let offered = LastOffer { segment: segment.clone(), result: answer.result, at: answer.at };
        let key = (record.tenant.clone(), id.clone());
        let answers = self.state.batch.touched.customers.entry(key).or_default();
        answers.push(Answered { offered, before });
    }

    pub(crate) fn segment_dirty_customers(&mut self, rows: &mut dyn Rows) {
        let mut touched = std::mem::take(&mut self.state.batch.touched.customers);
        while let Some(((tenant, _), _)) = touched.first_key_value() {
            let tenant = tenant.clone();
            let order = self.segmentation_inputs(rows, &tenant);
            let sorting = order.as_ref().map(SegmentationInputs::segmenter);
            let next = |touched: &mut BTreeMap<TenantKey<CustomerId>, Vec<Answered>>| {
                let first = touched.first_entry()?;
                (first.key().0 == tenant).then(|| first.remove_entry())
            };
            while let Some(((_, id), answers)) = next(&mut touched) {
                if !answers.is_empty() {
                    self.note_answers(rows, (&tenant, &id), answers);
                }
                self.segment_customer(rows, sorting.as_ref(), (&tenant, &id));
            }
        }
        self.state.batch.touched.by_import = false;
        for tenant in std::mem::take(&mut self.state.batch.touched.other_rules) {
            self.forget_round(rows, &tenant);
        }
    }

    pub(crate) fn reconcile_segment_rules(&mut self, before: Option<&Site>, site: &Site) {
        let now = self.state.meta.now;
        let rules = |site: &Site| SegmentationRound::for_site(site, now, None).rules;
        if before.is_some_and(|before| rules(before) != rules(site)) {
            let tenant = site.tenant.clone();
            self.state.batch.touched.other_rules.push(tenant);
        }
    }

    /// Invalidates the last full pass, even if its rules are restored soon: customers who change in the meantime are
    /// segmented by different rules.
    fn forget_round(&mut self, rows: &mut dyn Rows, tenant: &TenantId) {
        if let Some(mut row) = read_segmentation(rows, tenant) {
            // The default round matches no site.
            row.round = SegmentationRound::default();
            let key = segmentation_key(tenant);
            self.writer(rows).put(Table::Standing, &key, &row);
        }
    }

    /// Sets the customer's tier and offer on callback calls, which are created without access to on-disk rows.
    pub(crate) fn enrich_callback_calls(&mut self, rows: &dyn Rows) {
        for id in std::mem::take(&mut self.state.batch.touched.called_back) {
            let call = self.state.calls.get(&id);
            let known = call.and_then(|call| read_customer(rows, &call.tenant, call.customer.as_ref()?));
            if let Some((known, call)) = known.zip(self.state.calls.get_mut_quietly(&id)) {
                call.tier = known.tier().map(str::to_owned);
                call.summary.strategy = known.standing.strategy;
            }
        }
    }

    /// Stores and counts a customer's responses to offers.
    fn note_answers(&mut self, rows: &mut dyn Rows, (tenant, id): (&TenantId, &CustomerId), answers: Vec<Answered>) {
        let Some(mut customer) = read_customer(rows, tenant, id) else {
            return;
        };
        let client = (tenant.clone(), customer.profile.client.clone());
        let counts = self.state.batch.touched.counts.entry(client).or_default();
        for Answered { offered, before } in answers {
            if let Some(before) = before {
                counts.add(&ProfileCounts::for_offer_result(&offered.segment, before), -1);
            }
            counts.add(&ProfileCounts::for_offer_result(&offered.segment, offered.result), 1);
            customer.offered = Some(offered);
        }
        self.store_customer(rows, tenant, id, &customer);
    }

    /// Re-segments a customer. Without a site, the derived profile is unchanged.
    pub(crate) fn segment_customer(
        &mut self,
        rows: &mut dyn Rows,
        sorting: Option<&Segmenter<'_>>,
        (tenant, id): (&TenantId, &CustomerId),
    ) {
        // The customer may have been deleted by the same command.
        let Some(before) = read_customer(rows, tenant, id) else {
            return;
        };
        let mut customer = before.clone();
        customer.touched = self.state.meta.index;
        if let Some(sorting) = sorting {
            customer = sorting.segmented(rows, (customer, false), self.state.meta.now);
        }
        self.store_sorted(rows, &before, &customer);
        if !self.state.batch.touched.by_import {
            self.emit_profile_change(&before.standing, &customer);
        }
    }

    pub(crate) fn segmentation_inputs(&self, rows: &dyn Rows, tenant: &TenantId) -> Option<SegmentationInputs> {
        let site = Arc::clone(self.site(tenant)?);
        let mut segments = site.standing.segments.iter();
        let row = match segments.any(|one| one.top_percent.is_some()) {
            true => read_segmentation(rows, tenant),
            false => None,
        };
        let thresholds = row.map(|row| row.thresholds).unwrap_or_default();
        Some(SegmentationInputs { site, thresholds })
    }

    fn store_sorted(&mut self, rows: &mut dyn Rows, before: &Customer, after: &Customer) {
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
        let Some(one) = after.or(before) else {
            return;
        };
        let (tenant, id) = (&one.tenant, &one.profile.id);
        let none = DerivedProfile::default();
        let old = &before.map_or(&none, |before| &before.standing).segments;
        let new = &after.map_or(&none, |after| &after.standing).segments;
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
        let before = before.filter(|before| before.touched > 0);
        let counts = &mut self.state.batch.touched.counts;
        for (one, times) in [(before, -1), (after, 1)] {
            let Some(one) = one else {
                continue;
            };
            let client = (tenant.clone(), one.profile.client.clone());
            let counts = counts.entry(client).or_default();
            counts.add(&ProfileCounts::for_customer(one), times);
        }
    }

    pub(crate) fn emit_profile_change(&mut self, before: &DerivedProfile, customer: &Customer) {
        let now = &customer.standing;
        let is_same = before.segments == now.segments && before.tier == now.tier && before.strategy == now.strategy;
        if is_same {
            return;
        }
        let segments: Vec<&str> = now.segments.iter().map(String::as_str).collect();
        let fields = [
            ("segments", Value::from(segments.join(","))),
            ("tier", customer.tier().into()),
            ("offer", now.strategy.clone().into()),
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
            SegmentationStep::Begin { round, thresholds } => self.begin_sorting(rows, tenant, (round, thresholds)),
            SegmentationStep::Portion(portion) => self.take_portion(rows, tenant, portion),
        }
    }

    fn begin_sorting(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (round, thresholds): (SegmentationRound, Thresholds),
    ) -> Result<Reply, Rejection> {
        let known = read_segmentation(rows, tenant);
        if known.is_some_and(|known| known.round == round) {
            return Err(Rejection::Stale);
        }
        let now = self.state.meta.now;
        let row = SegmentationRow {
            tenant: tenant.clone(),
            round,
            index: self.state.meta.index,
            after: None,
            looked: 0,
            changed: 0,
            thresholds,
            began_at: now,
            updated_at: now,
            ended_at: None,
        };
        let key = segmentation_key(tenant);
        self.writer(rows).put(Table::Standing, &key, &row);
        Ok(Reply::Done)
    }

    fn take_portion(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        portion: SegmentationBatch,
    ) -> Result<Reply, Rejection> {
        let row = read_segmentation(rows, tenant);
        let row = row.filter(|row| row.ended_at.is_none() && row.after == portion.after);
        let mut row = row.ok_or(Rejection::Stale)?;
        let (count, most) = (portion.changes.len(), limits::SORTED_AT_ONCE);
        if count > most {
            let what = format!("{count} customers at once, at most {most} are taken");
            return Err(Rejection::Conflict(what));
        }
        for SegmentedCustomer { customer, standing } in portion.changes {
            let Some(before) = read_customer(rows, tenant, &customer) else {
                continue;
            };
            // The customer has changed since the node read it.
            let is_newer = before.touched > portion.seen;
            if is_newer || (before.touched > 0 && before.standing == standing) {
                continue;
            }
            let after = Customer { standing, touched: before.touched.max(1), ..before.clone() };
            self.store_sorted(rows, &before, &after);
            row.changed += 1;
        }
        let now = self.state.meta.now;
        row.after = portion.until;
        row.looked = row.looked.saturating_add(portion.looked);
        row.updated_at = now;
        row.ended_at = portion.is_last.then_some(now);
        let key = segmentation_key(tenant);
        self.writer(rows).put(Table::Standing, &key, &row);
        if portion.is_last {
            let fields = [("looked", Value::from(row.looked)), ("changed", row.changed.into())];
            self.event("customer.all_sorted", tenant, fields);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn check_call_has_offer(&self, rows: &dyn Rows, call: CallId) -> Result<(), Rejection> {
        if self.strategy_in(rows, call).is_some() {
            return Ok(());
        }
        let what = format!("there is no offer on the card of the customer in {call}");
        Err(Rejection::Conflict(what))
    }

    /// The segment whose offer was shown in a call's screen pop.
    fn strategy_in(&self, rows: &dyn Rows, id: CallId) -> Option<String> {
        if let Some(call) = self.state.calls.get(&id).filter(|call| !call.recorded) {
            return call.summary.strategy.clone();
        }
        self.ended_call_cdr(rows, id)?.summary.strategy
    }
}
