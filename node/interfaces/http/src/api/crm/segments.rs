//! Customer segmentation: segment counts, the sales funnel, and previews of formulas before they are saved.

use std::sync::Arc;
use std::time::Instant;

use axum::extract::Query;
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::{FunnelQuery, SegmentTestQuery};
use strowger_model::crm::facts::{CASE, CONTACT, TASK};
use strowger_model::crm::formula::{Formula, FormulaSchema, Type, ZonedClock};
use strowger_model::crm::segmentation::{
    SEGMENTS, SegmentationRound, SegmentationRules, client_counts, read_segmentation, total_counts,
};
use strowger_model::crm::{Customer, keys, last_import};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, CustomerId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{SegmentSpec, Site};
use strowger_model::time::TimeMs;
use strowger_platform::masking::{HIDDEN, Mask, MaskExempt};
use strowger_service::crm::customers::{invalid_body, non_blank, read_blocking, resolve_client, tenant_and_site};
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::Principal;
use strowger_service::view;
use tokio::sync::Semaphore;

use crate::limits;

/// Case fields that are never masked for a principal who can see the case.
const UNMASKED_CASE_FIELDS: &[&str] =
    &["id", "kind", "state", "open", "owner", "step", "due", "call_back", "reopened", "customer", "client"];

/// Campaign task fields that are never masked: all except the phone number.
const UNMASKED_TASK_FIELDS: &[&str] = &["id", "campaign", "state", "open", "reached", "calls", "agent", "outcome"];

/// Limits concurrent formula previews.
static PREVIEW_PERMITS: Semaphore = Semaphore::const_new(limits::FORMULA_PREVIEWS_MAX);

pub async fn list(
    Unscoped(context): Unscoped,
) -> Result<(Extension<MaskExempt>, Json<api::CustomerSegments>), ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let now = context.now();
    let listing = read_blocking(&context, move |rows| {
        let counts = total_counts(rows, &tenant);
        let segmentation = read_segmentation(rows, &tenant);
        let mut segments = view::crm::customer_segments(&site, &counts, segmentation.as_ref());
        let due_round = SegmentationRound::for_site(&site, now, last_import(rows, &tenant));
        let is_started = segmentation.is_some_and(|row| {
            let is_running = row.ended_at.is_none() && row.round.rules == due_round.rules;
            is_running || row.round.covers(&due_round)
        });
        if !is_started && segments.customers > 0 {
            // The counts are stale: they were computed with different rules or on an earlier day.
            segments.last_run =
                Some(api::SegmentationRun { state: "waiting".to_owned(), ..api::SegmentationRun::default() });
        }
        segments
    });
    Ok((Extension(MaskExempt), Json(listing.await?)))
}

pub async fn funnel(
    Unscoped(context): Unscoped,
    Query(query): Query<FunnelQuery>,
) -> Result<(Extension<MaskExempt>, Json<api::SalesFunnel>), ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let client = resolve_client(&site, query.client, None).map_err(invalid_body)?;
    let funnel = read_blocking(&context, move |rows| {
        let counts = match &client {
            Some(client) => client_counts(rows, &tenant, client),
            None => total_counts(rows, &tenant),
        };
        view::crm::customer_funnel(&site, client.as_ref(), &counts)
    });
    Ok((Extension(MaskExempt), Json(funnel.await?)))
}

enum Criterion {
    Formula(Formula),
    Segment(SegmentSpec),
}

impl Criterion {
    fn from_query(site: &Site, query: &SegmentTestQuery) -> Result<Self, ApiError> {
        let next = "see docs/reference/formulas.md, or `strowger segment list` for value names";
        match (&query.when, &query.name) {
            (Some(text), None) => {
                let formula = Formula::parse(text);
                let formula = formula.map_err(|error| ApiError::bad_request(error.to_string(), next))?;
                let errors = formula.check_condition(site);
                match errors.first() {
                    Some(error) => Err(ApiError::bad_request(error.to_string(), next)),
                    None => Ok(Self::Formula(formula)),
                }
            }
            (None, Some(name)) => {
                let spec = site.segment(name);
                let known = site.segmentation.segments.iter().map(|segment| segment.name.as_str());
                let spec = spec.ok_or_else(|| ApiError::unknown_name("segment", name, known))?;
                Ok(Self::Segment(spec.clone()))
            }
            (Some(_), Some(_)) | (None, None) => {
                let what = "either a formula or a segment name is required, but not both";
                Err(ApiError::bad_request(what, "add when=FORMULA or name=SEGMENT"))
            }
        }
    }
}

/// The first masked field that the formula references; repeated previews could reveal its value. Customer text fields
/// count as masked and, if names are hidden, so do all other customer values.
fn masked_field_in(formula: &Formula, site: &Site, mask: &Mask) -> Option<String> {
    if mask.shows_numbers() {
        return None;
    }
    let references = formula.references();
    let customer_fields = references.fields.into_iter().map(|name| (None, name));
    let record_fields = references.records.into_iter();
    let mut all = customer_fields.chain(record_fields.map(|(kind, name)| (Some(kind), name)));
    let hidden = all.find(|(kind, name)| {
        let unmasked: &[&str] = match *kind {
            None => &["id", "owner", "client", "tier", "last_contact", SEGMENTS],
            Some(CONTACT) => &["queue", "agent", "outcome", "disposition"],
            Some(CASE) => UNMASKED_CASE_FIELDS,
            Some(TASK) => UNMASKED_TASK_FIELDS,
            Some(_) => &["id", "customer", "client"],
        };
        let fields = FormulaSchema::fields(site, *kind).unwrap_or_default();
        let is_hidden = match fields.get(*name) {
            Some(Type::Text | Type::List) => true,
            Some(_) => mask.redacts_names() && *kind != Some(CONTACT),
            // Not a field: the formula only counts records.
            None => false,
        };
        is_hidden && !unmasked.contains(name)
    });
    hidden.map(|(_, name)| name.to_owned())
}

pub async fn test_formula(
    Unscoped(context): Unscoped,
    Query(query): Query<SegmentTestQuery>,
) -> Result<Json<api::SegmentPreview>, ApiError> {
    let site = context.site()?;
    let (principal, criterion) = (Principal::current()?, Criterion::from_query(&site, &query)?);
    if let Criterion::Formula(formula) = &criterion
        && let Some(hidden) = masked_field_in(formula, &site, &principal.mask)
    {
        let reason = format!("has no access to the customer field {hidden} and cannot search by it");
        return Err(context.forbid(&principal, &reason));
    }
    let client = resolve_client(&site, query.client.clone(), None);
    let search = Search {
        criterion,
        client: client.map_err(invalid_body)?,
        after: non_blank(query.after).map(CustomerId::from),
        max_matches: query.show.unwrap_or(limits::PREVIEW_MATCHES_DEFAULT).min(limits::PREVIEW_MATCHES_MAX),
        mask: principal.mask,
        now: context.now(),
        site,
    };
    // The semaphore is never closed.
    let _permit = PREVIEW_PERMITS.acquire().await;
    read_blocking(&context, move |rows| search.run(rows)).await.map(Json)
}

/// A scan for the customers that match a formula or segment.
struct Search {
    criterion: Criterion,
    client: Option<ClientName>,
    /// Cursor: the last customer already scanned.
    after: Option<CustomerId>,
    max_matches: usize,
    mask: Mask,
    now: TimeMs,
    site: Arc<Site>,
}

impl Search {
    fn run(self, rows: &dyn RowsRead) -> api::SegmentPreview {
        let (site, tenant) = (&*self.site, &self.site.tenant);
        let segmentation = read_segmentation(rows, tenant);
        let thresholds = segmentation.map(|row| row.thresholds).unwrap_or_default();
        let rules = SegmentationRules::new(site, &thresholds);
        let rules = match &self.criterion {
            Criterion::Formula(formula) => rules.with_formula(formula),
            Criterion::Segment(_) => rules,
        };
        let prefix = keys::customers(tenant);
        let mut after = self.after.as_ref().map(|id| keys::customer(tenant, id));
        let mut preview = api::SegmentPreview::default();
        let deadline = Instant::now() + limits::PREVIEW_TIME_BUDGET;
        loop {
            let batch_size = limits::SEGMENTATION_BATCH;
            let page = rows.scan(Table::Customer, &prefix, after.as_deref(), batch_size);
            let customers = page.iter().filter_map(|(_, row)| decode_row(row));
            for customer in customers.filter(|customer| self.matches_client(customer)) {
                self.evaluate(rows, &rules, customer, &mut preview);
            }
            if page.len() < batch_size {
                return preview;
            }
            after = page.last().map(|(key, _)| key.clone());
            if Instant::now() >= deadline {
                let last = after.as_deref();
                let last = last.and_then(|key| keys::id_after(key, prefix.len()));
                preview.cursor = last.map(|id| id.to_string());
                return preview;
            }
        }
    }

    fn matches_client(&self, customer: &Customer) -> bool {
        let client = self.client.as_ref();
        client.is_none_or(|client| customer.profile.client.as_ref() == Some(client))
    }

    fn evaluate(
        &self,
        rows: &dyn RowsRead,
        rules: &SegmentationRules<'_>,
        customer: Customer,
        preview: &mut api::SegmentPreview,
    ) {
        preview.scanned += 1;
        let clock = self.site.clock(self.now);
        let facts = rules.facts(rows, customer, self.now);
        let is_match = match &self.criterion {
            Criterion::Formula(formula) => formula.matches(&facts, &clock),
            Criterion::Segment(spec) => facts.customer.derived.segments.contains(&spec.name),
        };
        if !is_match {
            return;
        }
        preview.found += 1;
        if preview.customers.len() >= self.max_matches {
            return;
        }
        let explain = |formula: &Formula, clock: &ZonedClock<'_>| -> Vec<String> {
            let reasons = formula.explain(&facts, clock);
            reasons.iter().map(ToString::to_string).collect()
        };
        let mut reasons = match &self.criterion {
            Criterion::Formula(formula) => explain(formula, &clock),
            Criterion::Segment(spec) => {
                let when = spec.when.as_ref();
                when.map_or_else(Vec::new, |when| explain(when, &clock))
            }
        };
        if let Criterion::Segment(spec) = &self.criterion
            && spec.top_percent.is_some()
            && let Some(value) = facts.customer.derived.values.get(&spec.by)
        {
            reasons.push(format!("{} {}: within top_percent", spec.by, value.display()));
        }
        let profile = &facts.customer.profile;
        let mut segment_match =
            api::SegmentMatch { id: profile.id.as_str().into(), name: profile.name.clone(), explanation: reasons };
        if self.mask.redacts_names() {
            // The explanation contains customer data.
            HIDDEN.clone_into(&mut segment_match.name);
            segment_match.explanation.clear();
        }
        preview.customers.push(segment_match);
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::site::PrivacyLevel;

    use super::*;

    #[test]
    fn formulas_cannot_reference_masked_fields() {
        let site = Site::default();
        for (text, level, expected) in [
            ("name contains \"Lee\"", PrivacyLevel::Full, None),
            ("name contains \"Lee\"", PrivacyLevel::LastFour, Some("name")),
            ("money > 500", PrivacyLevel::LastFour, None),
            ("money > 500", PrivacyLevel::Hidden, Some("money")),
            ("sum(purchase.price) > 500", PrivacyLevel::Hidden, Some("price")),
            ("count(purchase) > 3", PrivacyLevel::Hidden, None),
            ("count(contact, outcome == \"sold\") > 3", PrivacyLevel::Hidden, None),
            ("count(contact, note contains \"Lee\") > 3", PrivacyLevel::LastFour, Some("note")),
            ("count(case, kind == \"complaint\" and open) > 0", PrivacyLevel::Hidden, None),
            ("count(case, subject contains \"Lee\") > 0", PrivacyLevel::LastFour, Some("subject")),
        ] {
            let formula = Formula::parse(text).expect(text);
            let hidden = masked_field_in(&formula, &site, &Mask::new(level, None));
            assert_eq!(hidden.as_deref(), expected, "{text}");
        }
    }
}
