//! CDR filters that need the site or CRM rows: free text, campaign, IVR, segment and product.
//!
//! Reports group calls with the same functions, so a statistic and its drill-down agree.

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_model::call::cdr::CdrRow;
use strowger_model::crm::case::cases_of_call;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::record::read_record;
use strowger_model::crm::{Customer, lead};
use strowger_model::ids::CallId;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::statistics::counters::StatsEvent;
use strowger_platform::masking::Mask;

use super::NumberFilter;
use crate::security::access_scope::AccessScope;
use crate::view::acd::agent_name;

#[derive(Debug)]
pub struct Facets {
    pub site: Arc<Site>,
    /// Free text, from [`terms`].
    pub terms: Vec<Term>,
    /// Free text may match customer names.
    pub can_view_names: bool,
    /// The call was placed for this campaign.
    pub campaign: Option<String>,
    /// The call started in this IVR menu or flow.
    pub ivr: Option<String>,
    /// The customer is in this segment.
    pub segment: Option<String>,
    /// A case or lead of the call names this product.
    pub product: Option<String>,
}

#[derive(Debug)]
pub struct Term {
    pub(super) text: String,
    pub(super) number: Option<NumberFilter>,
}

/// Turns words into search terms. A phone number that was typed in groups is one term.
pub fn terms(words: &[&str], site: &Arc<Site>, mask: &Mask) -> Vec<Term> {
    let is_number = |word: &str| word.chars().all(|c| "0123456789+-()/.".contains(c));
    let groups = words.chunk_by(|word, next| is_number(word) && is_number(next));
    let term = |group: &[&str]| {
        let text = group.concat().to_lowercase();
        let number = || NumberFilter::new(Some(Arc::clone(site)), &text).with_mask(mask.clone());
        let number = is_number(&text).then(number);
        Term { text, number }
    };
    groups.map(term).collect()
}

impl Facets {
    /// No conditions.
    pub fn new(site: Arc<Site>, can_view_names: bool) -> Self {
        Self { site, terms: Vec::new(), can_view_names, campaign: None, ivr: None, segment: None, product: None }
    }

    pub(super) fn matches_facets(&self, rows: &dyn RowsRead, scope: &AccessScope, row: &CdrRow) -> bool {
        let campaign = row.attribution().campaign.map(|campaign| campaign.as_str());
        (self.campaign.is_none() || self.campaign.as_deref() == campaign)
            && (self.ivr.is_none() || self.ivr == ivr_entry(row))
            && self.terms.iter().all(|term| self.matches(rows, scope, row, term))
            && self.segment.as_ref().is_none_or(|name| segments(rows, row).contains(name))
            && self.product.as_ref().is_none_or(|id| products(rows, &self.site, row.call).contains(id))
    }

    /// Only data visible to the principal can match; repeated searches would reveal anything else.
    pub(crate) fn matches(&self, rows: &dyn RowsRead, scope: &AccessScope, row: &CdrRow, term: &Term) -> bool {
        let contains_term = |text: &str| text.to_lowercase().contains(&term.text);
        if row.attribution().queues().any(|queue| contains_term(queue.as_str()))
            || row.attribution().agents().any(|agent| contains_term(agent.as_str()))
            || row.final_outcomes().iter().any(|outcome| contains_term(&outcome.name))
        {
            return true;
        }
        if let Some(number) = &term.number {
            let digits = number.without_trunk_prefix();
            let matches_number =
                |candidate: &str| number.mask.redact_text(candidate).contains(digits) || number.matches(candidate);
            return scope.withheld_in_cdr(row).is_empty() && (matches_number(&row.from) || matches_number(&row.to));
        }
        let mut agents = row.attribution().agents().filter_map(|agent| agent_name(&self.site, agent));
        row.disposition.as_str().starts_with(&term.text)
            || row.call.to_string().eq_ignore_ascii_case(&term.text)
            || !scope.is_client_scope() && agents.any(|name| contains_term(&name))
            || self.can_view_names && customer(rows, row).is_some_and(|customer| contains_term(&customer.profile.name))
    }
}

fn customer(rows: &dyn RowsRead, row: &CdrRow) -> Option<Customer> {
    let id = canonical_id(rows, &row.tenant, row.customer.clone()?);
    read_customer(rows, &row.tenant, &id)
}

fn ivr_entry(row: &CdrRow) -> Option<String> {
    let is_counted = row.counted.iter().any(|event| matches!(event.event, StatsEvent::Ivr { .. }));
    row.menus.first().filter(|_| is_counted).map(|visit| visit.script.to_string())
}

/// The current segments of the call's customer.
pub fn segments(rows: &dyn RowsRead, row: &CdrRow) -> BTreeSet<String> {
    customer(rows, row).map(|customer| customer.derived.segments).unwrap_or_default()
}

/// The products that the call's cases and lead name.
pub fn products(rows: &dyn RowsRead, site: &Site, call: CallId) -> BTreeSet<String> {
    let cases = cases_of_call(rows, &site.tenant, call);
    let case_products = cases.iter().filter_map(|case| case.product(site.case_kind(&case.content.kind)?));
    let lead = read_record(rows, &site.tenant, &lead::kind(), &lead::id_for_call(call));
    let lead_product = lead.and_then(|mut lead| lead.content.fields.remove("product"));
    case_products.map(str::to_owned).chain(lead_product).filter(|id| !id.is_empty()).collect()
}
