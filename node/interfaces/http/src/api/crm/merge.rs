//! Merging duplicate customers.
//!
//! A dry run uses the same merge plan as the command itself.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::command::{CrmChange, Rejection, Reply};
use strowger_model::crm::case::{CaseList, CaseSearch, find_cases};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::{MergeFieldConflict, MergePlan, merged_into, plan, read_merged};
use strowger_model::crm::{Customer, keys};
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::number::E164;
use strowger_model::outbound::task::{keys as task_keys, read_opt_out};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_platform::masking::HIDDEN;
use strowger_service::NodeContext;
use strowger_service::commit::{unexpected_reply, wait_stored};
use strowger_service::crm::customers::{
    invalid_body, non_blank, propose, read_blocking, resolve_customer, tenant_and_site,
};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::{Principal, set_audit_target};

use crate::limits;

pub(crate) async fn customer_not_found(context: &NodeContext, id: &str) -> ApiError {
    let not_found = || ApiError::not_found(format!("customer {id}"));
    let Ok((tenant, _)) = tenant_and_site(context) else {
        return not_found();
    };
    let customer = CustomerId::from(id);
    let merged = read_blocking(context, move |rows| read_merged(rows, &tenant, &customer)).await;
    match merged {
        Ok(Some(row)) => {
            let what = format!("customer {id} was merged into {}: edit that customer instead", row.into);
            ApiError::from_rejection(&Rejection::Conflict(what))
        }
        Ok(None) => not_found(),
        Err(error) => error,
    }
}

/// Annotates a customer's versions with the customers merged in at each one. Unless a single version was requested,
/// also appends the merged customers' versions.
pub(crate) async fn with_merged_history(
    context: &NodeContext,
    customer: CustomerId,
    (mut history, is_single_version): (Vec<api::HistoricalVersion>, bool),
) -> Result<Json<Vec<api::HistoricalVersion>>, ApiError> {
    let (tenant, _) = tenant_and_site(context)?;
    let read = read_blocking(context, move |rows| {
        let versions = match is_single_version {
            true => Vec::new(),
            false => strowger_service::view::crm::merged_history(rows, &tenant, &customer),
        };
        (merged_into(rows, &tenant, &customer), versions)
    });
    let (merged, versions) = read.await?;
    for merged in merged {
        let merge_version = history.iter_mut().find(|version| version.version == merged.target_version);
        if let Some(version) = merge_version {
            version.merged.push(merged.from.to_string());
        }
    }
    let mask = Principal::current()?.mask;
    history.extend(versions.into_iter().map(|version| mask.redact_version(version)));
    Ok(Json(history))
}

pub async fn merge(
    Unscoped(context): Unscoped,
    Path(from): Path<String>,
    Body(request): Body<api::MergeRequest>,
) -> Result<Json<api::CustomerMerge>, ApiError> {
    let into = non_blank(Some(request.into)).ok_or_else(|| {
        let what = "missing merge target".to_owned();
        invalid_body(what)
    })?;
    set_audit_target(&format!("{from} {into}"));
    let (tenant, site) = tenant_and_site(&context)?;
    let found = read_blocking(&context, move |rows| {
        let read = |text: &str| {
            let id = resolve_customer(rows, &site, text).map_err(invalid_body)?;
            let found = read_customer(rows, &site.tenant, &id);
            found.ok_or_else(|| ApiError::not_found(format!("customer {id}")))
        };
        if let Some(merged) = read_merged(rows, &site.tenant, &from.as_str().into()) {
            let what = format!("customer {from} was already merged into {}", merged.into);
            return Err(ApiError::from_rejection(&Rejection::Conflict(what)));
        }
        preview(rows, &site, &read(&from)?, &read(&into)?)
            .map_err(|reason| ApiError::from_rejection(&Rejection::Conflict(reason)))
    });
    let mut result = found.await??;
    if Principal::current()?.mask.redacts_names() {
        for conflict in &mut result.conflicts {
            HIDDEN.clone_into(&mut conflict.retained);
            HIDDEN.clone_into(&mut conflict.discarded);
        }
    }
    if request.dry_run {
        return Ok(Json(result));
    }
    let customer_id = |id: &str| CustomerId::from(id);
    let change = CrmChange::Merge(customer_id(&result.customer), customer_id(&result.into));
    result.done = true;
    idempotency::prepare_response(&result);
    let reply = propose(&context, request.command, change).await?;
    let Reply::Customer { id, version } = reply else {
        return Err(unexpected_reply(&reply));
    };
    let read = move |rows: &dyn RowsRead| {
        let found = read_customer(rows, &tenant, &id);
        found.filter(|found| found.version >= version)
    };
    if let Some(stored) = wait_stored(&context, read).await? {
        result.numbers = number_strings(&stored.profile.numbers);
    }
    Ok(Json(result))
}

fn number_strings(numbers: &[E164]) -> Vec<String> {
    numbers.iter().map(ToString::to_string).collect()
}

fn preview(rows: &dyn RowsRead, site: &Site, from: &Customer, into: &Customer) -> Result<api::CustomerMerge, String> {
    let (tenant, id) = (&site.tenant, &from.profile.id);
    let MergePlan { profile, conflicts } = plan(from, into)?;
    let has_opted_out = |number: &&E164| read_opt_out(rows, tenant, **number).is_some();
    let (existing_opt_outs, others): (Vec<&E164>, Vec<&E164>) = profile.numbers.iter().partition(has_opted_out);
    let opted_out = others.into_iter().filter(|_| !existing_opt_outs.is_empty());
    let count = |table: Table, prefix: &[u8]| {
        let page = rows.scan(table, prefix, None, limits::PAGE_MAX);
        u64::try_from(page.len()).unwrap_or(u64::MAX)
    };
    let field_conflicts = conflicts.into_iter();
    let field_conflicts = field_conflicts.map(|MergeFieldConflict { name, kept, discarded }| api::MergeConflict {
        name,
        retained: kept,
        discarded,
    });
    Ok(api::CustomerMerge {
        customer: id.as_str().into(),
        into: into.profile.id.to_string(),
        done: false,
        numbers: number_strings(&profile.numbers),
        conflicts: field_conflicts.collect(),
        opted_out: opted_out.map(ToString::to_string).collect(),
        contacts: count(Table::Interaction, &keys::timeline(tenant, id)),
        records: count(Table::RecordByCustomer, &keys::customer_records(tenant, id)),
        cases: count_cases(rows, tenant, id),
        tasks: count(Table::TaskIndex, &task_keys::by_customer(tenant, id)),
    })
}

fn count_cases(rows: &dyn RowsRead, tenant: &TenantId, customer: &CustomerId) -> u64 {
    let search = CaseSearch {
        lists: vec![CaseList::Customer(customer.clone())],
        limit: limits::PAGE_MAX,
        scan_limit: limits::PAGE_MAX,
        ..CaseSearch::default()
    };
    let found = find_cases(rows, tenant, &search, |_| true);
    u64::try_from(found.cases.len()).unwrap_or(u64::MAX)
}
