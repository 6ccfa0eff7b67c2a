//! Calls pending write-back to external CRMs.

use axum::Json;
use strowger_api as api;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{WriteBack, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::CrmName;
use strowger_model::ports::{RowsRead, Table};
use strowger_platform::masking::HIDDEN;
use strowger_service::call::cdr_search;
use strowger_service::crm::customers::{read_blocking, tenant_and_site};
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::Principal;

use crate::limits;

pub async fn list(Unscoped(context): Unscoped) -> Result<Json<Vec<api::PendingWriteBack>>, ApiError> {
    let (tenant, site) = tenant_and_site(&context)?;
    let redacts_names = Principal::current()?.mask.redacts_names();
    let listing = read_blocking(&context, move |rows| {
        let mut calls = Vec::new();
        let crms = site.crms.iter().filter(|(_, spec)| spec.calls.is_some());
        for (name, _) in crms {
            let prefix = keys::write_backs(&tenant, name);
            let page = rows.scan(Table::WriteBack, &prefix, None, limits::PAGE_DEFAULT);
            let pending = page.iter().filter_map(|(_, row)| decode_row::<WriteBack>(row));
            calls.extend(pending.filter_map(|pending| pending_view(rows, name, &pending)));
        }
        calls
    });
    let mut calls = listing.await?;
    if redacts_names {
        let names = calls.iter_mut().filter_map(|call| call.name.as_mut());
        names.for_each(|name| HIDDEN.clone_into(name));
    }
    Ok(Json(calls))
}

/// The list entry for a pending call; `None` if its CDR was deleted, since it will then not be written back.
fn pending_view(rows: &dyn RowsRead, crm: &CrmName, pending: &WriteBack) -> Option<api::PendingWriteBack> {
    let (_, record) = cdr_search::find_by_call(rows, pending.call)?;
    let customer = record.customer.as_ref();
    let stored = customer.and_then(|id| read_customer(rows, &record.tenant, id));
    Some(api::PendingWriteBack {
        crm: crm.to_string(),
        call: pending.call.into(),
        since_at: pending.since.into(),
        number: record.external_number().to_owned(),
        agent: record.agent.as_ref().map(ToString::to_string),
        customer: customer.map(Into::into),
        name: stored.map(|stored| stored.profile.name),
        from: record.from,
        to: record.to,
    })
}
