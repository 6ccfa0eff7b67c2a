//! Custom records, with or without a customer, their kinds, and the version history of records and customers.
//!
//! Field values are normalised here, before they are proposed. A scoped principal sees the records of its visible
//! customers, plus those without a customer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::{RecordQuery, VersionQuery};
use strowger_model::command::{CrmChange, Reply};
use strowger_model::crm::facts::CONTACT;
use strowger_model::crm::from_file::FileColumns;
use strowger_model::crm::history::{as_of, versions};
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::record::read_record;
use strowger_model::crm::{HistorySubject, KindSpec, Record, RecordContent};
use strowger_model::ids::{CustomerId, KindName, RecordId, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::fault::code;
use strowger_platform::masking::Mask;
use strowger_service::commit::{outcome_unknown, unexpected_reply, wait_stored};
use strowger_service::crm::customers::{
    invalid_body, non_blank, page_limit, propose, read_blocking, resolve_client, resolve_customer, tenant_and_site,
};
use strowger_service::crm::fields;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::principal::Principal;
use strowger_service::{NodeContext, view};

use super::batch_import::{self, BatchPosition, Row, Upload};
use super::{contact_import, merge};
use crate::api::call::cdrs::{parse_range, parse_time};

pub async fn kinds(reader: Reader) -> Result<Json<Vec<api::Kind>>, ApiError> {
    let site = reader.site()?;
    let kinds = site.kinds();
    let kinds =
        kinds.iter().map(|(name, kind)| strowger_site::record_kind::kind(name.as_str(), &kind.title, &kind.fields));
    let all = std::iter::once(strowger_site::record_kind::customer_kind(&site)).chain(kinds);
    Ok(Json(all.collect()))
}

fn known(site: Arc<Site>, kind: &str) -> Result<(TenantId, Arc<Site>, KindName), ApiError> {
    let (tenant, name) = (site.tenant.clone(), KindName::from(kind));
    if site.kind(&name).is_none() {
        let kinds = site.kinds();
        let known = kinds.keys().map(|name| name.as_str());
        return Err(ApiError::unknown_name("record type", kind, known));
    }
    Ok((tenant, site, name))
}

fn missing(kind: &KindName, id: impl std::fmt::Display) -> ApiError {
    ApiError::not_found(format!("{kind} {id}"))
}

pub async fn list(
    reader: Reader,
    Path(kind): Path<String>,
    Query(wanted): Query<RecordQuery>,
) -> Result<Json<Vec<api::Record>>, ApiError> {
    if kind == CONTACT && wanted.customer.is_none() {
        let limit = page_limit(wanted.limit);
        return contact_import::list(&reader, non_blank(wanted.after), limit).await;
    }
    let (.., kind) = known(reader.site()?, &kind)?;
    let customer = non_blank(wanted.customer);
    if customer.is_none() && !reader.scope.is_unrestricted() {
        let what = "this token can only list records per customer";
        return Err(ApiError::bad_request(what, "add customer=ID"));
    }
    reader.permit_resources(customer.iter().map(|id| ("customers", id.as_str())))?;
    let limit = page_limit(wanted.limit);
    let after = non_blank(wanted.after).map(RecordId::from);
    let page = reader.blocking(move |reader| reader.records(&kind, customer.as_deref(), after, limit));
    page.await.map(Json)
}

async fn read(
    context: &NodeContext,
    tenant: &TenantId,
    kind: &KindName,
    id: &RecordId,
) -> Result<Option<Record>, ApiError> {
    let (tenant, kind, id) = (tenant.clone(), kind.clone(), id.clone());
    read_blocking(context, move |rows| read_record(rows, &tenant, &kind, &id)).await
}

pub async fn show(reader: Reader, Path((kind, id)): Path<(String, String)>) -> Result<Json<api::Record>, ApiError> {
    let (.., kind) = known(reader.site()?, &kind)?;
    reader.record(&kind, &id).map(Json)
}

/// A record as received, before it is normalised.
struct Written {
    id: RecordId,
    customer: Option<String>,
    client: Option<String>,
    fields: BTreeMap<String, String>,
}

/// Normalises a record to its stored form. `before` is the content being replaced.
fn content(
    rows: &dyn RowsRead,
    site: &Site,
    kind: &KindName,
    written: Written,
    before: Option<&RecordContent>,
) -> Result<RecordContent, String> {
    let spec = site.kind(kind).ok_or("the record type is no longer configured")?;
    let none = BTreeMap::new();
    let old = before.map_or(&none, |before| &before.fields);
    for (name, text) in &written.fields {
        if spec.field(name).is_none() && old.get(name) != Some(text) {
            return Err(unknown_field(kind, spec, name));
        }
    }
    let customer = non_blank(written.customer);
    let customer = customer.map(|customer| resolve_customer(rows, site, &customer));
    let client = before.and_then(|before| before.client.as_ref());
    let content = RecordContent {
        kind: kind.clone(),
        id: written.id,
        customer: customer.transpose()?,
        client: resolve_client(site, written.client, client)?,
        fields: fields::normalise_fields(site, &spec.fields, old, written.fields)?,
    };
    content.check()?;
    Ok(content)
}

fn unknown_field(kind: &KindName, spec: &KindSpec, name: &str) -> String {
    let known: Vec<&str> = spec.fields.iter().map(|field| field.name.as_str()).collect();
    format!("record type {kind} has no field {name:.40}; available: {}", known.join(", "))
}

/// Writes a record and returns it as stored.
async fn write(
    context: &NodeContext,
    command: Option<String>,
    content: RecordContent,
    expected: Option<u64>,
) -> Result<Json<api::Record>, ApiError> {
    let (tenant, _) = tenant_and_site(context)?;
    let kind = content.kind.clone();
    let reply = propose(context, command, CrmChange::PutRecord { content, expected }).await?;
    let Reply::Record { id, version } = reply else {
        return Err(unexpected_reply(&reply));
    };
    let found = wait_stored(context, move |rows| {
        let found = read_record(rows, &tenant, &kind, &id);
        found.filter(|found| found.version >= version)
    });
    let found = found.await?.ok_or_else(outcome_unknown)?;
    let mask = Principal::current()?.mask;
    Ok(Json(mask.redact_record(view::crm::record(&found))))
}

/// Normalises a record on a blocking thread, and writes it. `before` is the content being replaced.
async fn store(
    context: &NodeContext,
    (site, kind): (Arc<Site>, KindName),
    (command, expected): (Option<String>, Option<u64>),
    written: Written,
    before: Option<RecordContent>,
) -> Result<Json<api::Record>, ApiError> {
    let made = read_blocking(context, move |rows| content(rows, &site, &kind, written, before.as_ref()));
    let content = made.await?.map_err(invalid_body)?;
    write(context, command, content, expected).await
}

pub async fn create(
    Unscoped(context): Unscoped,
    Path(kind): Path<String>,
    Body(wish): Body<api::RecordRequest>,
) -> Result<Json<api::Record>, ApiError> {
    let (_, site, kind) = known(context.site()?, &kind)?;
    let written = Written { id: RecordId::from(""), customer: wish.customer, client: wish.client, fields: wish.fields };
    let given = (wish.command, Some(0));
    store(&context, (site, kind), given, written, None).await
}

pub async fn put(
    Unscoped(context): Unscoped,
    Path((kind, id)): Path<(String, String)>,
    Body(wish): Body<api::RecordRequest>,
) -> Result<Json<api::Record>, ApiError> {
    let (tenant, site, kind) = known(context.site()?, &kind)?;
    let id = RecordId::from(id);
    let old = read(&context, &tenant, &kind, &id).await?;
    let old = old.map(|old| old.content);
    let mut written = Written { id, customer: wish.customer, client: wish.client, fields: wish.fields };
    if let Some(old) = &old {
        fields::restore_masked(&Principal::current()?.mask, &old.fields, &mut written.fields);
    }
    let given = (wish.command, wish.version);
    store(&context, (site, kind), given, written, old).await
}

pub async fn patch(
    Unscoped(context): Unscoped,
    Path((kind, id)): Path<(String, String)>,
    Body(wish): Body<api::RecordPatch>,
) -> Result<Json<api::Record>, ApiError> {
    let (tenant, site, kind) = known(context.site()?, &kind)?;
    let id = RecordId::from(id);
    let found = read(&context, &tenant, &kind, &id).await?;
    let found = found.ok_or_else(|| missing(&kind, &id))?;
    let old = found.content;
    let mut fields = fields::patched(&old.fields, wish.fields);
    fields::restore_masked(&Principal::current()?.mask, &old.fields, &mut fields);
    let customer = || old.customer.as_ref().map(ToString::to_string);
    let client = || old.client.as_ref().map(ToString::to_string);
    let written =
        Written { id, customer: wish.customer.or_else(customer), client: wish.client.or_else(client), fields };
    // Without a version check, a concurrent change since this read would be silently overwritten.
    let given = (wish.command, Some(wish.version.unwrap_or(found.version)));
    store(&context, (site, kind), given, written, Some(old)).await
}

pub async fn remove(
    Unscoped(context): Unscoped,
    Path((kind, id)): Path<(String, String)>,
) -> Result<Json<serde_json::Value>, ApiError> {
    // A record can be deleted even if its kind is no longer configured.
    let change = CrmChange::DeleteRecord { kind: KindName::from(kind.as_str()), id: RecordId::from(id.as_str()) };
    propose(&context, None, change).await?;
    Ok(Json(serde_json::json!({ "kind": kind, "id": id })))
}

pub async fn import(
    Unscoped(context): Unscoped,
    Path(kind): Path<String>,
    Body(upload): Body<api::RecordUpload>,
) -> Result<Json<api::CustomerImport>, ApiError> {
    batch_import::import_batch(&context, prepare(&context, &kind, upload)?).await
}

pub(crate) fn prepare(context: &NodeContext, kind: &str, upload: api::RecordUpload) -> Result<Upload, ApiError> {
    if kind == CONTACT {
        return contact_import::prepare(context, upload);
    }
    let (tenant, site, kind) = known(context.site()?, kind)?;
    let (rows, mask) = (upload.rows, Principal::current()?.mask);
    let columns: BTreeSet<String> = upload.columns.into_iter().collect();
    let overwrites = upload.overwrite;
    let portion = BatchPosition {
        import: upload.import,
        offset: upload.offset,
        restart: upload.restart,
        last: upload.last,
        rows: rows.len(),
        rejects: upload.rejects,
        columns: columns.clone(),
        overwrites,
    };
    let read = move |stored: &dyn RowsRead| -> batch_import::Rows {
        let file = FileColumns { names: &columns, overwrites };
        // A later row with the same id wins, even if it matches what is currently stored.
        let mut changed: BTreeSet<RecordId> = BTreeSet::new();
        let rows = rows.into_iter().map(|row| {
            let line = row.line;
            let content = line_content(stored, &site, &kind, &mask, row);
            let read = content.map(|content| {
                let is_same = says_nothing(stored, &site.tenant, file, &content);
                if is_same && !changed.contains(&content.id) {
                    return Row::Same(Some(content));
                }
                changed.insert(content.id.clone());
                Row::Record(content)
            });
            (line, read)
        });
        rows.collect()
    };
    Ok(Upload { tenant, portion, read: Box::new(read) })
}

/// True if the row would leave the record unchanged.
fn says_nothing(rows: &dyn RowsRead, tenant: &TenantId, file: FileColumns<'_>, content: &RecordContent) -> bool {
    let known = || read_record(rows, tenant, &content.kind, &content.id);
    let known = (!file.names.is_empty()).then(known).flatten();
    known.is_some_and(|known| {
        let (whole, hashes) = file.merge_record(Some(&known), content.clone());
        whole == known.content && hashes == known.copied
    })
}

/// Parses a record from a row. Values that are masked for the uploader stay unchanged.
fn line_content(
    rows: &dyn RowsRead,
    site: &Site,
    kind: &KindName,
    mask: &Mask,
    row: api::RecordLine,
) -> Result<RecordContent, String> {
    let id = row.id.trim();
    if id.is_empty() {
        return Err("missing id".to_owned());
    }
    let mut written =
        Written { id: RecordId::from(id), customer: row.customer, client: row.client, fields: row.fields };
    if !mask.shows_numbers()
        && let Some(old) = read_record(rows, &site.tenant, kind, &written.id)
    {
        fields::restore_masked(mask, &old.content.fields, &mut written.fields);
    }
    content(rows, site, kind, written, None)
}

pub async fn customer_history(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Query(past): Query<VersionQuery>,
) -> Result<Json<Vec<api::PastVersion>>, ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let period = parse_range(past.from.as_deref(), past.to.as_deref(), &zone)?;
    let named = CustomerId::from(id.as_str());
    let own = read_blocking(&context, move |rows| canonical_id(rows, &tenant, named)).await?;
    let (of, is_one) = (HistorySubject::Customer(own.clone()), past.at.is_some());
    let Json(shown) = history(&context, of, format!("customer {id}"), past).await?;
    let Json(mut shown) = merge::with_merged_history(&context, own, (shown, is_one)).await?;
    shown.retain(|one| is_written_in(one, &period));
    Ok(Json(shown))
}

fn is_written_in(version: &api::PastVersion, period: &std::ops::Range<TimeMs>) -> bool {
    strowger_analytics::statistics::parse_time(&version.from_at, &TimeZone::UTC).is_none_or(|at| period.contains(&at))
}

pub async fn record_history(
    Unscoped(context): Unscoped,
    Path((kind, id)): Path<(String, String)>,
    Query(past): Query<VersionQuery>,
) -> Result<Json<Vec<api::PastVersion>>, ApiError> {
    let (_, _, kind) = known(context.site()?, &kind)?;
    let what = format!("{kind} {id}");
    let of = HistorySubject::Record(kind, RecordId::from(id));
    history(&context, of, what, past).await
}

pub(crate) async fn history(
    context: &NodeContext,
    of: HistorySubject,
    what: String,
    past: VersionQuery,
) -> Result<Json<Vec<api::PastVersion>>, ApiError> {
    let (tenant, site) = tenant_and_site(context)?;
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let at = parse_time(past.at.as_deref(), &zone)?;
    let all = read_blocking(context, move |rows| versions(rows, &tenant, &of)).await?;
    let Some(oldest) = all.last() else {
        return Err(ApiError::not_found(what));
    };
    let period = parse_range(past.from.as_deref(), past.to.as_deref(), &zone)?;
    let mut shown = view::crm::history(&all);
    shown.retain(|one| is_written_in(one, &period));
    if let Some(at) = at {
        let Some(held) = as_of(&all, at) else {
            let why = match oldest.number {
                1 => format!("{what} did not exist at that time"),
                _ => format!("the history of {what} is not retained that far back"),
            };
            let next = format!("the oldest version dates from {}", oldest.from);
            return Err(ApiError::new(code::NOT_FOUND, why, next));
        };
        shown.retain(|one| one.version == held.number);
    }
    let mask = Principal::current()?.mask;
    let shown = shown.into_iter().map(|one| mask.redact_version(one));
    Ok(Json(shown.collect()))
}
