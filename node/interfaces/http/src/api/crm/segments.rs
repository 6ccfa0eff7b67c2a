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
const SHOWN_OF_CASES: &[&str] =
    &["id", "kind", "state", "open", "owner", "step", "due", "call_back", "reopened", "customer", "client"];

/// Likewise for campaign tasks: all fields except the number.
const SHOWN_OF_TASKS: &[&str] = &["id", "campaign", "state", "open", "reached", "calls", "agent", "outcome"];

/// Limits concurrent formula previews.
static TRIES: Semaphore = Semaphore::const_new(limits::TRIES_MAX);

pub async fn list(
    Unscoped(context): Unscoped,
) -> Result<(Extension<MaskExempt>, Json<api::CustomerSegments>), ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let now = context.now();
    let listing = read_blocking(&context, move |rows| {
        let counts = total_counts(rows, &tenant);
        let sorting = read_segmentation(rows, &tenant);
        let mut listed = view::crm::customer_segments(&site, &counts, sorting.as_ref());
        let wanted = SegmentationRound::for_site(&site, now, last_import(rows, &tenant));
        let is_begun = sorting.is_some_and(|row| {
            let is_under_way = row.ended_at.is_none() && row.round.rules == wanted.rules;
            is_under_way || row.round.covers(&wanted)
        });
        if !is_begun && listed.customers > 0 {
            // The counts are stale: they come from other rules or an earlier day.
            listed.sorting =
                Some(api::SegmentationRun { state: "waiting".to_owned(), ..api::SegmentationRun::default() });
        }
        listed
    });
    Ok((Extension(MaskExempt), Json(listing.await?)))
}

pub async fn funnel(
    Unscoped(context): Unscoped,
    Query(wanted): Query<FunnelQuery>,
) -> Result<(Extension<MaskExempt>, Json<api::SalesFunnel>), ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let client = resolve_client(&site, wanted.client, None).map_err(invalid_body)?;
    let counting = read_blocking(&context, move |rows| {
        let counts = match &client {
            Some(client) => client_counts(rows, &tenant, client),
            None => total_counts(rows, &tenant),
        };
        view::crm::customer_funnel(&site, client.as_ref(), &counts)
    });
    Ok((Extension(MaskExempt), Json(counting.await?)))
}

enum Test {
    Formula(Formula),
    Segment(SegmentSpec),
}

impl Test {
    fn of(site: &Site, wanted: &SegmentTestQuery) -> Result<Self, ApiError> {
        let next = "see docs/reference/formulas.md, or `strowger segment list` for value names";
        match (&wanted.when, &wanted.name) {
            (Some(text), None) => {
                let formula = Formula::parse(text);
                let formula = formula.map_err(|fault| ApiError::bad_request(fault.to_string(), next))?;
                let faults = formula.check_condition(site);
                match faults.first() {
                    Some(fault) => Err(ApiError::bad_request(fault.to_string(), next)),
                    None => Ok(Self::Formula(formula)),
                }
            }
            (None, Some(name)) => {
                let spec = site.segment(name);
                let known = site.standing.segments.iter().map(|one| one.name.as_str());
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

/// The first masked field that the formula references, whose value could be inferred by repeated previews: any customer
/// text field and, if names are hidden, any customer value.
fn hidden_in(formula: &Formula, site: &Site, mask: &Mask) -> Option<String> {
    if mask.shows_numbers() {
        return None;
    }
    let uses = formula.references();
    let own = uses.fields.into_iter().map(|name| (None, name));
    let of_records = uses.records.into_iter();
    let mut all = own.chain(of_records.map(|(kind, name)| (Some(kind), name)));
    let hidden = all.find(|(kind, name)| {
        let told: &[&str] = match *kind {
            None => &["id", "owner", "client", "tier", "last_contact", SEGMENTS],
            Some(CONTACT) => &["queue", "agent", "outcome", "disposition"],
            Some(CASE) => SHOWN_OF_CASES,
            Some(TASK) => SHOWN_OF_TASKS,
            Some(_) => &["id", "customer", "client"],
        };
        let fields = FormulaSchema::fields(site, *kind).unwrap_or_default();
        let is_hidden = match fields.get(*name) {
            Some(Type::Text | Type::Texts) => true,
            Some(_) => mask.hides_names() && *kind != Some(CONTACT),
            // Not a field: the formula only counts records.
            None => false,
        };
        is_hidden && !told.contains(name)
    });
    hidden.map(|(_, name)| name.to_owned())
}

pub async fn test_formula(
    Unscoped(context): Unscoped,
    Query(wanted): Query<SegmentTestQuery>,
) -> Result<Json<api::SegmentPreview>, ApiError> {
    let site = context.site()?;
    let (bearer, test) = (Principal::current()?, Test::of(&site, &wanted)?);
    if let Test::Formula(formula) = &test
        && let Some(hidden) = hidden_in(formula, &site, &bearer.mask)
    {
        let why = format!("has no access to the customer field {hidden} and cannot search by it");
        return Err(context.forbid(&bearer, &why));
    }
    let client = resolve_client(&site, wanted.client.clone(), None);
    let search = Search {
        test,
        client: client.map_err(invalid_body)?,
        after: non_blank(wanted.after).map(CustomerId::from),
        show: wanted.show.unwrap_or(limits::PICKED).min(limits::PICKED_MAX),
        mask: bearer.mask,
        now: context.now(),
        site,
    };
    // The semaphore is never closed.
    let _turn = TRIES.acquire().await;
    read_blocking(&context, move |rows| search.go(rows)).await.map(Json)
}

/// A scan for the customers that match a formula or segment.
struct Search {
    test: Test,
    client: Option<ClientName>,
    /// Cursor: the last customer already scanned.
    after: Option<CustomerId>,
    show: usize,
    mask: Mask,
    now: TimeMs,
    site: Arc<Site>,
}

impl Search {
    fn go(self, rows: &dyn RowsRead) -> api::SegmentPreview {
        let (site, tenant) = (&*self.site, &self.site.tenant);
        let sorting = read_segmentation(rows, tenant);
        let thresholds = sorting.map(|row| row.thresholds).unwrap_or_default();
        let rules = SegmentationRules::new(site, &thresholds);
        let rules = match &self.test {
            Test::Formula(formula) => rules.with_formula(formula),
            Test::Segment(_) => rules,
        };
        let prefix = keys::customers(tenant);
        let mut after = self.after.as_ref().map(|id| keys::customer(tenant, id));
        let mut answer = api::SegmentPreview::default();
        let until = Instant::now() + limits::TRY_TIME;
        loop {
            let most = limits::SORT_PAGE;
            let page = rows.scan(Table::Customer, &prefix, after.as_deref(), most);
            let customers = page.iter().filter_map(|(_, row)| decode_row(row));
            for customer in customers.filter(|one| self.is_meant(one)) {
                self.look(rows, &rules, customer, &mut answer);
            }
            if page.len() < most {
                return answer;
            }
            after = page.last().map(|(key, _)| key.clone());
            if Instant::now() >= until {
                let last = after.as_deref();
                let last = last.and_then(|key| keys::id_after(key, prefix.len()));
                answer.cursor = last.map(|id| id.to_string());
                return answer;
            }
        }
    }

    fn is_meant(&self, customer: &Customer) -> bool {
        let client = self.client.as_ref();
        client.is_none_or(|client| customer.profile.client.as_ref() == Some(client))
    }

    fn look(
        &self,
        rows: &dyn RowsRead,
        rules: &SegmentationRules<'_>,
        customer: Customer,
        answer: &mut api::SegmentPreview,
    ) {
        answer.looked += 1;
        let clock = self.site.clock(self.now);
        let facts = rules.facts(rows, customer, self.now);
        let is_picked = match &self.test {
            Test::Formula(formula) => formula.matches(&facts, &clock),
            Test::Segment(spec) => facts.customer.standing.segments.contains(&spec.name),
        };
        if !is_picked {
            return;
        }
        answer.found += 1;
        if answer.customers.len() >= self.show {
            return;
        }
        let why = |formula: &Formula, clock: &ZonedClock<'_>| -> Vec<String> {
            let reasons = formula.explain(&facts, clock);
            reasons.iter().map(ToString::to_string).collect()
        };
        let mut reasons = match &self.test {
            Test::Formula(formula) => why(formula, &clock),
            Test::Segment(spec) => {
                let when = spec.when.as_ref();
                when.map_or_else(Vec::new, |when| why(when, &clock))
            }
        };
        if let Test::Segment(spec) = &self.test
            && spec.top_percent.is_some()
            && let Some(own) = facts.customer.standing.values.get(&spec.by)
        {
            reasons.push(format!("{} {}: within top_percent", spec.by, own.display()));
        }
        let profile = &facts.customer.profile;
        let mut picked = api::SegmentMatch { id: profile.id.as_str().into(), name: profile.name.clone(), why: reasons };
        if self.mask.hides_names() {
            // The explanation contains customer data.
            HIDDEN.clone_into(&mut picked.name);
            picked.why.clear();
        }
        answer.customers.push(picked);
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::site::PrivacyLevel;

    use super::*;

    #[test]
    fn nobody_searches_by_something_hidden() {
        let site = Site::default();
        for (text, shows, wanted) in [
            ("name contains \"Lee\"", PrivacyLevel::Full, None),
            ("name contains \"Lee\"", PrivacyLevel::LastFour, Some("name")),
            ("money > 500", PrivacyLevel::LastFour, None),
            ("money > 500", PrivacyLevel::Nothing, Some("money")),
            ("sum(purchase.price) > 500", PrivacyLevel::Nothing, Some("price")),
            ("count(purchase) > 3", PrivacyLevel::Nothing, None),
            ("count(contact, outcome == \"sold\") > 3", PrivacyLevel::Nothing, None),
            ("count(contact, note contains \"Lee\") > 3", PrivacyLevel::LastFour, Some("note")),
            ("count(case, kind == \"complaint\" and open) > 0", PrivacyLevel::Nothing, None),
            ("count(case, subject contains \"Lee\") > 0", PrivacyLevel::LastFour, Some("subject")),
        ] {
            let formula = Formula::parse(text).expect(text);
            let hidden = hidden_in(&formula, &site, &Mask::new(shows, None));
            assert_eq!(hidden.as_deref(), wanted, "{text}");
        }
    }
}
