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
use strowger_model::crm::file_merge::FileColumns;
use strowger_model::crm::history::{as_of, versions};
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::record::read_record;
use strowger_model::crm::{HistorySubject, KindSpec, Record, RecordContent};
use strowger_model::ids::{CustomerId, KindName, RecordId, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_platform::operator_error::code;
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
    let kinds = kinds
        .iter()
        .map(|(name, kind)| strowger_site::record_kind::to_api_kind(name.as_str(), &kind.title, &kind.fields));
    let all = std::iter::once(strowger_site::record_kind::customer_kind(&site)).chain(kinds);
    Ok(Json(all.collect()))
}

fn resolve_kind(site: Arc<Site>, kind: &str) -> Result<(TenantId, Arc<Site>, KindName), ApiError> {
    let (tenant, name) = (site.tenant.clone(), KindName::from(kind));
    if site.kind(&name).is_none() {
        let kinds = site.kinds();
        let known = kinds.keys().map(|name| name.as_str());
        return Err(ApiError::unknown_name("record type", kind, known));
    }
    Ok((tenant, site, name))
}

fn not_found(kind: &KindName, id: impl std::fmt::Display) -> ApiError {
    ApiError::not_found(format!("{kind} {id}"))
}

pub async fn list(
    reader: Reader,
    Path(kind): Path<String>,
    Query(query): Query<RecordQuery>,
) -> Result<Json<Vec<api::Record>>, ApiError> {
    if kind == CONTACT && query.customer.is_none() {
        let limit = page_limit(query.limit);
        return contact_import::list(&reader, non_blank(query.after), limit).await;
    }
    let (.., kind) = resolve_kind(reader.site()?, &kind)?;
    let customer = non_blank(query.customer);
    if customer.is_none() && !reader.scope.is_unrestricted() {
        let what = "this token can only list records per customer";
        return Err(ApiError::bad_request(what, "add customer=ID"));
    }
    reader.permit_resources(customer.iter().map(|id| ("customers", id.as_str())))?;
    let limit = page_limit(query.limit);
    let after = non_blank(query.after).map(RecordId::from);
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
    let (.., kind) = resolve_kind(reader.site()?, &kind)?;
    reader.record(&kind, &id).map(Json)
}

/// A record as received, before it is normalised.
struct RecordInput {
    id: RecordId,
    customer: Option<String>,
    client: Option<String>,
    fields: BTreeMap<String, String>,
}

/// Normalises a record to its stored form. `before` is the content being replaced.
fn normalise_record(
    rows: &dyn RowsRead,
    site: &Site,
    kind: &KindName,
    input: RecordInput,
    before: Option<&RecordContent>,
) -> Result<RecordContent, String> {
    let spec = site.kind(kind).ok_or("the record type is no longer configured")?;
    let no_fields = BTreeMap::new();
    let old = before.map_or(&no_fields, |before| &before.fields);
    for (name, text) in &input.fields {
        if spec.field(name).is_none() && old.get(name) != Some(text) {
            return Err(unknown_field(kind, spec, name));
        }
    }
    let customer = non_blank(input.customer);
    let customer = customer.map(|customer| resolve_customer(rows, site, &customer));
    let client = before.and_then(|before| before.client.as_ref());
    let content = RecordContent {
        kind: kind.clone(),
        id: input.id,
        customer: customer.transpose()?,
        client: resolve_client(site, input.client, client)?,
        fields: fields::normalise_fields(site, &spec.fields, old, input.fields)?,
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
    input: RecordInput,
    before: Option<RecordContent>,
) -> Result<Json<api::Record>, ApiError> {
    let normalised = read_blocking(context, move |rows| normalise_record(rows, &site, &kind, input, before.as_ref()));
    let content = normalised.await?.map_err(invalid_body)?;
    write(context, command, content, expected).await
}

pub async fn create(
    Unscoped(context): Unscoped,
    Path(kind): Path<String>,
    Body(request): Body<api::RecordRequest>,
) -> Result<Json<api::Record>, ApiError> {
    let (_, site, kind) = resolve_kind(context.site()?, &kind)?;
    let input = RecordInput {
        id: RecordId::from(""),
        customer: request.customer,
        client: request.client,
        fields: request.fields,
    };
    let write_options = (request.command, Some(0));
    store(&context, (site, kind), write_options, input, None).await
}

pub async fn put(
    Unscoped(context): Unscoped,
    Path((kind, id)): Path<(String, String)>,
    Body(request): Body<api::RecordRequest>,
) -> Result<Json<api::Record>, ApiError> {
    let (tenant, site, kind) = resolve_kind(context.site()?, &kind)?;
    let id = RecordId::from(id);
    let old = read(&context, &tenant, &kind, &id).await?;
    let old = old.map(|old| old.content);
    let mut input = RecordInput { id, customer: request.customer, client: request.client, fields: request.fields };
    if let Some(old) = &old {
        crate::api::unknown_inputs::refuse_erasure([
            ("fields", old.fields.keys().any(|name| !input.fields.contains_key(name))),
            ("customer", input.customer.is_none() && old.customer.is_some()),
            ("client", input.client.is_none() && old.client.is_some()),
        ])?;
        fields::restore_masked(&Principal::current()?.mask, &old.fields, &mut input.fields);
    }
    let write_options = (request.command, request.version);
    store(&context, (site, kind), write_options, input, old).await
}

pub async fn patch(
    Unscoped(context): Unscoped,
    Path((kind, id)): Path<(String, String)>,
    Body(request): Body<api::RecordPatch>,
) -> Result<Json<api::Record>, ApiError> {
    let (tenant, site, kind) = resolve_kind(context.site()?, &kind)?;
    let id = RecordId::from(id);
    let found = read(&context, &tenant, &kind, &id).await?;
    let found = found.ok_or_else(|| not_found(&kind, &id))?;
    let old = found.content;
    let mut fields = fields::patched(&old.fields, request.fields);
    fields::restore_masked(&Principal::current()?.mask, &old.fields, &mut fields);
    let customer = || old.customer.as_ref().map(ToString::to_string);
    let client = || old.client.as_ref().map(ToString::to_string);
    let input = RecordInput {
        id,
        customer: request.customer.or_else(customer),
        client: request.client.or_else(client),
        fields,
    };
    // Without a version check, a concurrent change since this read would be silently overwritten.
    let write_options = (request.command, Some(request.version.unwrap_or(found.version)));
    store(&context, (site, kind), write_options, input, Some(old)).await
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
    let (tenant, site, kind) = resolve_kind(context.site()?, kind)?;
    let (rows, mask) = (upload.rows, Principal::current()?.mask);
    let columns: BTreeSet<String> = upload.columns.into_iter().collect();
    let overwrites = upload.overwrite;
    let position = BatchPosition {
        import: upload.import,
        offset: upload.offset,
        restart: upload.restart,
        last: upload.last,
        rows: rows.len(),
        rejects: upload.rejects,
        columns: columns.clone(),
        overwrites,
    };
    let validate = move |stored: &dyn RowsRead| -> batch_import::Rows {
        let file = FileColumns { names: &columns, overwrites };
        // A later row with the same id wins, even if it matches what is currently stored.
        let mut changed: BTreeSet<RecordId> = BTreeSet::new();
        let rows = rows.into_iter().map(|row| {
            let line = row.line;
            let content = parse_line(stored, &site, &kind, &mask, row);
            let validated = content.map(|content| {
                let is_redundant = is_unchanged(stored, &site.tenant, file, &content);
                if is_redundant && !changed.contains(&content.id) {
                    return Row::Unchanged(Some(content));
                }
                changed.insert(content.id.clone());
                Row::Record(content)
            });
            (line, validated)
        });
        rows.collect()
    };
    Ok(Upload { tenant, position, validate: Box::new(validate) })
}

/// True if the row would leave the record unchanged.
fn is_unchanged(rows: &dyn RowsRead, tenant: &TenantId, file: FileColumns<'_>, content: &RecordContent) -> bool {
    let existing = || read_record(rows, tenant, &content.kind, &content.id);
    let existing = (!file.names.is_empty()).then(existing).flatten();
    existing.is_some_and(|existing| {
        let (merged, hashes) = file.merge_record(Some(&existing), content.clone());
        merged == existing.content && hashes == existing.source_hashes
    })
}

/// Parses a record from a row. Values that are masked for the uploader stay unchanged.
fn parse_line(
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
    let mut input =
        RecordInput { id: RecordId::from(id), customer: row.customer, client: row.client, fields: row.fields };
    if !mask.shows_numbers()
        && let Some(old) = read_record(rows, &site.tenant, kind, &input.id)
    {
        fields::restore_masked(mask, &old.content.fields, &mut input.fields);
    }
    normalise_record(rows, site, kind, input, None)
}

pub async fn customer_history(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Query(query): Query<VersionQuery>,
) -> Result<Json<Vec<api::HistoricalVersion>>, ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let period = parse_range(query.from.as_deref(), query.to.as_deref(), &zone)?;
    let requested = CustomerId::from(id.as_str());
    let canonical = read_blocking(&context, move |rows| canonical_id(rows, &tenant, requested)).await?;
    let (subject, is_single_version) = (HistorySubject::Customer(canonical.clone()), query.at.is_some());
    let Json(versions) = history(&context, subject, format!("customer {id}"), query).await?;
    let Json(mut versions) = merge::with_merged_history(&context, canonical, (versions, is_single_version)).await?;
    versions.retain(|version| is_written_in(version, &period));
    Ok(Json(versions))
}

fn is_written_in(version: &api::HistoricalVersion, period: &std::ops::Range<TimeMs>) -> bool {
    strowger_analytics::statistics::parse_time(&version.from_at, &TimeZone::UTC).is_none_or(|at| period.contains(&at))
}

pub async fn record_history(
    Unscoped(context): Unscoped,
    Path((kind, id)): Path<(String, String)>,
    Query(query): Query<VersionQuery>,
) -> Result<Json<Vec<api::HistoricalVersion>>, ApiError> {
    let (_, _, kind) = resolve_kind(context.site()?, &kind)?;
    let label = format!("{kind} {id}");
    let subject = HistorySubject::Record(kind, RecordId::from(id));
    history(&context, subject, label, query).await
}

pub(crate) async fn history(
    context: &NodeContext,
    subject: HistorySubject,
    label: String,
    query: VersionQuery,
) -> Result<Json<Vec<api::HistoricalVersion>>, ApiError> {
    let (tenant, site) = tenant_and_site(context)?;
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let at = parse_time(query.at.as_deref(), &zone)?;
    let all = read_blocking(context, move |rows| versions(rows, &tenant, &subject)).await?;
    let Some(oldest) = all.last() else {
        return Err(ApiError::not_found(label));
    };
    let period = parse_range(query.from.as_deref(), query.to.as_deref(), &zone)?;
    let mut visible = view::crm::history(&all);
    visible.retain(|version| is_written_in(version, &period));
    if let Some(at) = at {
        let Some(version_at) = as_of(&all, at) else {
            let reason = match oldest.number {
                1 => format!("{label} did not exist at that time"),
                _ => format!("the history of {label} is not retained that far back"),
            };
            let next = format!("the oldest version dates from {}", oldest.from);
            return Err(ApiError::new(code::NOT_FOUND, reason, next));
        };
        visible.retain(|version| version.version == version_at.number);
    }
    let mask = Principal::current()?.mask;
    let visible = visible.into_iter().map(|version| mask.redact_version(version));
    Ok(Json(visible.collect()))
}
