//! Lists customers, and looks them up by phone number, e-mail address, name or segment.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use strowger_analytics::search::SearchIndex;
use strowger_api as api;
use strowger_api::ops::CustomerQuery;
use strowger_model::crm::Customer;
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::field::is_email;
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::number::E164;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_service::crm::customer_filter::CustomerFilter;
use strowger_service::crm::customers::{invalid_body, page_limit, parse_number, read_blocking, tenant_and_site};
use strowger_service::crm::word_search::by_words;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::Principal;
use strowger_service::{NodeContext, view};

pub async fn list(
    Unscoped(context): Unscoped,
    Query(query): Query<CustomerQuery>,
) -> Result<Json<Vec<api::Customer>>, ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let number = strowger_service::crm::customers::identifier_filter("number", query.number)?;
    let [name, segment, after] =
        [query.name, query.segment, query.after].map(|text| text.filter(|text| !text.is_empty()));
    let is_fuzzy = query.fuzzy == Some(true) && query.phone.is_none() && query.email.is_none() && segment.is_none();
    let id = number.as_deref().or(name.as_deref()).filter(|_| is_fuzzy);
    let id = id.map(CustomerId::from);
    let number = match number.map(|text| parse_number(&site.numbering, &text)) {
        Some(Err(_)) if is_fuzzy => None,
        number => number.transpose().map_err(invalid_body)?,
    };
    let phone = query.phone.map(|text| parse_phone(&site, &text));
    let filter = CustomerFilter {
        numbers: phone.transpose()?.into_iter().chain(number).collect(),
        email: query.email.as_deref().map(parse_email).transpose()?,
        name,
        segment,
        after: after.map(CustomerId::from),
        limit: page_limit(query.limit),
    };
    check_filter(&context, &site, &filter)?;
    let analytics = Arc::clone(&context.analytics);
    let found = read_blocking(&context, move |rows| match id {
        Some(id) => fuzzy_search(rows, &tenant, id, &filter),
        None => filter.find(rows, &SearchIndex::new(&analytics), &tenant),
    });
    let (found, mask) = (found.await?, Principal::current()?.mask);
    let customers = found.iter().map(view::crm::customer);
    Ok(Json(customers.map(|customer| mask.redact_customer(customer)).collect()))
}

fn parse_phone(site: &Site, text: &str) -> Result<E164, ApiError> {
    // An unescaped `+` arrives as a space. The rest must not be parsed as a national number.
    let text = match text.strip_prefix(' ') {
        Some(rest) if rest.starts_with(|first: char| matches!(first, '1'..='9')) => {
            format!("+{rest}")
        }
        _ => text.trim().to_owned(),
    };
    parse_number(&site.numbering, &text).map_err(|reason| {
        let next = "use a full number in national or international format";
        ApiError::bad_request(format!("invalid `phone`: {reason}"), next)
    })
}

fn parse_email(text: &str) -> Result<String, ApiError> {
    let address = text.trim().to_lowercase();
    is_email(&address).then_some(address).ok_or_else(|| {
        let next = "use a full address such as anna@example.com; in a URL, write + as %2B";
        ApiError::bad_request(format!("invalid `email` \"{text:.100}\""), next)
    })
}

/// Rejects an unknown segment, and filters on masked values, which repeated guesses would reveal.
fn check_filter(context: &NodeContext, site: &Site, filter: &CustomerFilter) -> Result<(), ApiError> {
    let principal = Principal::current()?;
    if !filter.numbers.is_empty() {
        context.permit_number_search()?;
    }
    if filter.name.is_some() {
        context.permit_name_search()?;
    }
    if filter.email.is_some() && !principal.mask.shows_numbers() {
        let reason = "has no access to unmasked addresses and cannot search by e-mail address";
        return Err(context.forbid(&principal, reason));
    }
    if let Some(name) = &filter.segment
        && site.segment(name).is_none()
    {
        let known = site.segmentation.segments.iter().map(|segment| segment.name.as_str());
        return Err(ApiError::unknown_name("segment", name, known));
    }
    Ok(())
}

fn fuzzy_search(rows: &dyn RowsRead, tenant: &TenantId, id: CustomerId, filter: &CustomerFilter) -> Vec<Customer> {
    let mut found = Vec::from_iter(read_customer(rows, tenant, &canonical_id(rows, tenant, id)));
    if let Some(number) = filter.numbers.first() {
        found.extend(customers_by_number(rows, tenant, *number));
    } else if let Some(name) = &filter.name {
        found.extend(by_words(rows, tenant, name, filter.limit));
    }
    let mut seen = BTreeSet::new();
    found.retain(|customer| seen.insert(customer.profile.id.clone()));
    found.truncate(filter.limit);
    found
}
