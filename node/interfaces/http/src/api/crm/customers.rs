//! Customers: details are read from rows; changes and imports are proposed as commands.
//!
//! Phone numbers and field values are normalised here, before they are proposed.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::PageQuery;
use strowger_formats::table::crm::forbids_calls;
use strowger_model::command::{CrmChange, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::file_merge::FileColumns;
use strowger_model::crm::merge::read_merged;
use strowger_model::crm::{Customer, ImportRow, Profile, RejectedRow, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::CustomerId;
use strowger_model::ports::{RowsRead, Table};
use strowger_platform::masking::Mask;
use strowger_platform::operator_error::code;
use strowger_service::commit::{outcome_unknown, wait_stored};
use strowger_service::crm::customers::{
    CustomerInput, input_from_line, invalid_body, normalise_profile, page_limit, propose, read_blocking,
    tenant_and_site,
};
use strowger_service::crm::erased_people::{ErasedPeople, HELD_FOR_REVIEW};
use strowger_service::crm::fields;
use strowger_service::error::{ApiError, Body};
use strowger_service::outbound::do_not_call;
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::principal::Principal;
use strowger_service::{NodeContext, view};

use super::batch_import::{self, BatchPosition, Row, Upload};
use super::merge;
use crate::api::unknown_inputs::refuse_erasure;
use crate::limits;

pub async fn show(
    reader: Reader,
    Path(id): Path<String>,
    Query(page): Query<PageQuery>,
) -> Result<Json<api::CustomerDetails>, ApiError> {
    let limit = page_limit(page.limit);
    let after = match page.after.as_deref().filter(|after| !after.is_empty()) {
        None => None,
        Some(cursor) => Some(
            hex::decode(cursor)
                .ok()
                .filter(|key| key.len() == 16)
                .ok_or_else(|| invalid_body(format!("invalid timeline cursor \"{cursor}\"")))?,
        ),
    };
    let not_found = ApiError::not_found(format!("customer {id}"));
    let details = reader.blocking(move |reader| reader.customer_details(&id, after, limit));
    details.await?.map(Json).ok_or(not_found)
}

/// Restores the masked values in a submitted profile. The principal saw the old profile masked, so a value that is sent
/// back in its masked form keeps its original.
fn unmask_profile(mask: &Mask, old: &Profile, mut input: CustomerInput) -> CustomerInput {
    input.name = mask.restore_masked(&input.name, &old.name);
    fields::restore_masked(mask, &old.fields, &mut input.fields);
    let numbers = old.numbers.iter().map(ToString::to_string);
    unmask_list(mask, numbers.collect(), &mut input.numbers);
    // Tags may be masked too, since an order number looks like a phone number.
    unmask_list(mask, old.tags.iter().cloned().collect(), &mut input.tags);
    input
}

/// Restores the original of each list item that was sent back in its masked form.
fn unmask_list(mask: &Mask, mut before: Vec<String>, input: &mut [String]) {
    for text in input {
        let is_original = |original: &String| mask.redact_text(original) == text.as_str();
        if let Some(index) = before.iter().position(is_original) {
            *text = before.remove(index);
        }
    }
}

/// Writes a profile and returns the customer as stored.
async fn write(
    context: &NodeContext,
    id: Option<String>,
    profile: Profile,
    expected: Option<u64>,
) -> Result<Json<api::Customer>, ApiError> {
    let (tenant, _) = tenant_and_site(context)?;
    let dnc_input = (tenant.clone(), profile.clone());
    let reply = propose(context, id, CrmChange::Put { profile, expected }).await?;
    let new_dnc_numbers =
        read_blocking(context, move |rows| do_not_call::unlisted_numbers(rows, &dnc_input.0, &dnc_input.1));
    for change in do_not_call::global_list_changes(&new_dnc_numbers.await?, do_not_call::CUSTOMER_DNC_REASON) {
        propose(context, None, change).await?;
    }
    let Reply::Customer { id, version } = reply else {
        return Err(ApiError::new(
            code::OUTCOME_UNKNOWN,
            "unexpected reply from the cluster",
            "check the current state",
        ));
    };
    let found = wait_stored(context, move |rows| {
        let found = read_customer(rows, &tenant, &id);
        found.filter(|found| found.version >= version)
    });
    let found = found.await?;
    let found = found.ok_or_else(outcome_unknown)?;
    let mask = Principal::current()?.mask;
    Ok(Json(mask.redact_customer(view::crm::customer(&found))))
}

fn split_body(body: api::CustomerProfile) -> (Option<String>, Option<u64>, CustomerInput) {
    let input = CustomerInput {
        name: body.name,
        tier: body.tier,
        tags: body.tags,
        fields: body.fields,
        numbers: body.numbers,
        owner: body.owner,
        client: body.client,
    };
    (body.command, body.version, input)
}

pub async fn create(
    Unscoped(context): Unscoped,
    Body(body): Body<api::CustomerProfile>,
) -> Result<Json<api::Customer>, ApiError> {
    let site = context.site()?;
    let (command, _, input) = split_body(body);
    let profile = normalise_profile(&site, CustomerId::from(""), input, None).map_err(invalid_body)?;
    write(&context, command, profile, Some(0)).await
}

pub async fn put(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Body(body): Body<api::CustomerProfile>,
) -> Result<Json<api::Customer>, ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let (command, version, mut input) = split_body(body);
    let (id, mask) = (CustomerId::from(id), Principal::current()?.mask);
    let customer = id.clone();
    let old = read_blocking(&context, move |rows| read_customer(rows, &tenant, &customer)).await?;
    let old = old.map(|old| old.profile);
    if let Some(old) = old.as_ref().filter(|_| !mask.shows_numbers()) {
        input = unmask_profile(&mask, old, input);
    }
    if let Some(old) = &old {
        refuse_erasure([
            ("name", input.name.is_empty() && !old.name.is_empty()),
            ("numbers", input.numbers.is_empty() && !old.numbers.is_empty()),
            ("tags", input.tags.is_empty() && !old.tags.is_empty()),
            ("fields", old.fields.keys().any(|name| !input.fields.contains_key(name))),
            ("tier", input.tier.is_none() && old.tier.is_some()),
            ("owner", input.owner.is_none() && old.owner.is_some()),
            ("client", input.client.is_none() && old.client.is_some()),
        ])?;
    }
    let profile = normalise_profile(&site, id, input, old.as_ref()).map_err(invalid_body)?;
    write(&context, command, profile, version).await
}

pub async fn patch(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Body(body): Body<api::CustomerPatch>,
) -> Result<Json<api::Customer>, ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let customer = CustomerId::from(id.as_str());
    let found = read_blocking(&context, move |rows| read_customer(rows, &tenant, &customer)).await?;
    let Some(found) = found else {
        return Err(merge::customer_not_found(&context, &id).await);
    };
    let old = found.profile;
    let fields = fields::patched(&old.fields, body.fields);
    let numbers = || old.numbers.iter().map(ToString::to_string).collect();
    let input = CustomerInput {
        name: body.name.unwrap_or_else(|| old.name.clone()),
        tier: body.tier.or_else(|| old.tier.clone()),
        tags: body.tags.unwrap_or_else(|| old.tags.iter().cloned().collect()),
        fields,
        numbers: body.numbers.unwrap_or_else(numbers),
        owner: body.owner.or_else(|| old.owner.as_ref().map(ToString::to_string)),
        client: body.client.or_else(|| old.client.as_ref().map(ToString::to_string)),
    };
    let input = unmask_profile(&Principal::current()?.mask, &old, input);
    let profile = normalise_profile(&site, old.id.clone(), input, Some(&old)).map_err(invalid_body)?;
    // Without a version check, a concurrent change since this read would be silently overwritten.
    let expected = Some(body.version.unwrap_or(found.version));
    write(&context, body.command, profile, expected).await
}

pub async fn remove(Unscoped(context): Unscoped, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let customer = CustomerId::from(id.as_str());
    super::gdpr::delete_conversations(&context, customer.clone()).await?;
    loop {
        let customer = customer.clone();
        if propose(&context, None, CrmChange::Delete { customer }).await? != Reply::More {
            return Ok(Json(serde_json::json!({ "id": id })));
        }
    }
}

pub async fn import(
    Unscoped(context): Unscoped,
    Body(upload): Body<api::CustomerUpload>,
) -> Result<Json<api::CustomerImport>, ApiError> {
    batch_import::import_batch(&context, prepare(&context, upload)?).await
}

pub(crate) fn prepare(context: &Arc<NodeContext>, upload: api::CustomerUpload) -> Result<Upload, ApiError> {
    let (tenant, site) = tenant_and_site(context)?;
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
    let context = Arc::clone(context);
    let validate = move |stored: &dyn RowsRead| -> batch_import::Rows {
        let erased = (!upload.include_erased).then(|| ErasedPeople::read(&context, stored, &site.tenant));
        let file = FileColumns { names: &columns, overwrites };
        let merged_prefix = keys::customers(&site.tenant);
        let has_merged = !stored.scan(Table::Merged, &merged_prefix, None, 1).is_empty();
        // A later row with the same id wins, even if it matches what is currently stored.
        let mut changed: BTreeSet<CustomerId> = BTreeSet::new();
        let mut validate_row = |row| -> Result<Row, String> {
            let (id, mut input) = input_from_line(row)?;
            let needs_existing = !mask.shows_numbers() || !file.names.is_empty();
            let existing = needs_existing.then(|| read_customer(stored, &site.tenant, &id));
            let existing = existing.flatten();
            // Values that are masked for the uploader stay unchanged.
            if let Some(old) = existing.as_ref().filter(|_| !mask.shows_numbers()) {
                input = unmask_profile(&mask, &old.profile, input);
            }
            let row = normalise_profile(&site, id, input, None)?;
            if has_merged && let Some(merged) = read_merged(stored, &site.tenant, &row.id) {
                return Ok(Row::Merged(row, merged.into));
            }
            if erased.as_ref().is_some_and(|erased| erased.would_restore(stored, &row)) {
                return Err(HELD_FOR_REVIEW.to_owned());
            }
            let is_redundant = !file.names.is_empty() && is_unchanged(file, existing.as_ref(), &row)?;
            if is_redundant && !forbids_calls(&row.fields) && !changed.contains(&row.id) {
                return Ok(Row::Unchanged(None));
            }
            changed.insert(row.id.clone());
            Ok(Row::Customer(row))
        };
        let rows = rows.into_iter().map(|row| (row.line, validate_row(row)));
        rows.collect()
    };
    Ok(Upload { tenant, position, validate: Box::new(validate) })
}

/// True if the row would leave the customer unchanged.
///
/// # Errors
/// Fails if it would create a customer with neither name nor number, or the merged profile is invalid.
fn is_unchanged(file: FileColumns<'_>, existing: Option<&Customer>, row: &Profile) -> Result<bool, String> {
    let Some(existing) = existing else {
        if row.name.is_empty() && row.numbers.is_empty() {
            return Err("a new customer needs a name or a number; assign columns with --map".to_owned());
        }
        return row.check().map(|()| false);
    };
    let (merged, hashes) = file.merge_customer(Some(existing), row.clone());
    merged.check()?;
    Ok(existing.profile == merged && existing.source_hashes == hashes)
}

pub async fn imports(Unscoped(context): Unscoped) -> Result<Json<Vec<api::CustomerImport>>, ApiError> {
    let (tenant, _) = tenant_and_site(&context)?;
    let found = read_blocking(&context, move |rows| {
        let prefix = keys::imports(&tenant);
        let page = rows.scan(Table::CustomerImport, &prefix, None, limits::PAGE_MAX);
        let rows = page.iter().filter_map(|(_, row)| decode_row(row));
        rows.map(|row: ImportRow| view::crm::import(&row)).collect()
    });
    Ok(Json(found.await?))
}

pub async fn progress(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
) -> Result<Json<api::CustomerImport>, ApiError> {
    let (tenant, _) = tenant_and_site(&context)?;
    let key = keys::import(&tenant, &id);
    let found = read_blocking(&context, move |rows| decode_row::<ImportRow>(&rows.get(Table::CustomerImport, &key)?));
    let found = found.await?;
    found.map(|row| Json(view::crm::import(&row))).ok_or_else(|| ApiError::not_found(format!("import {id}")))
}

pub async fn rejects(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Query(page): Query<PageQuery>,
) -> Result<Json<Vec<api::CustomerReject>>, ApiError> {
    let (tenant, _) = tenant_and_site(&context)?;
    let limit = page_limit(page.limit);
    let after = match page.after.as_deref().filter(|after| !after.is_empty()) {
        None => None,
        Some(line) => {
            let line = line.parse().map_err(|_| invalid_body(format!("invalid line number \"{line}\"")))?;
            Some(keys::reject(&tenant, &id, line))
        }
    };
    let found = read_blocking(&context, move |rows| {
        let prefix = keys::rejects(&tenant, &id);
        let page = rows.scan(Table::CustomerImport, &prefix, after.as_deref(), limit);
        let lines = page.iter().filter_map(|(_, row)| decode_row(row));
        lines
            .map(|RejectedRow { line, reason }| api::CustomerReject { line, reason: strowger_api::reword(&reason) })
            .collect()
    });
    Ok(Json(found.await?))
}
