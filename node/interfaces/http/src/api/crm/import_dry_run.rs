//! Dry runs of imports. They have their own route, because an older node would ignore a dry-run flag on the import
//! route and store the rows.

use axum::Json;
use strowger_api as api;
use strowger_api::CustomerReject;
use strowger_dialplan::phone;
use strowger_service::crm::customers::invalid_body;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::{Reader, Unscoped};

use super::{batch_import, cases, customers, records};
use crate::api::outbound::campaigns;
use crate::limits::IMPORT_UPLOAD_ROWS;

pub async fn check(reader: Reader, Body(rows): Body<api::ImportCheck>) -> Result<Json<Vec<CustomerReject>>, ApiError> {
    if rows.tasks.len() + rows.cases.len() + rows.numbers.len() > IMPORT_UPLOAD_ROWS {
        return Err(invalid_body(format!("the batch has more than {IMPORT_UPLOAD_ROWS} rows")));
    }
    let is_outbound = rows.customers.is_none() && rows.records.is_none() && rows.cases.is_empty();
    if !reader.scope.is_unrestricted() && !is_outbound {
        return Err(reader.forbid("may import only leads and do-not-call numbers"));
    }
    let site = reader.site()?;
    let mut rejects = Vec::new();
    if let Some(upload) = rows.customers {
        let unscoped = Unscoped::from_reader(&reader)?;
        rejects.extend(batch_import::check(&unscoped, customers::prepare(&unscoped, upload)?).await?);
    }
    if let Some(upload) = rows.records {
        let unscoped = Unscoped::from_reader(&reader)?;
        rejects.extend(batch_import::check(&unscoped, records::prepare(&unscoped, &rows.target, upload)?).await?);
    }
    let reject = |line, reason: Option<String>| Some(CustomerReject { line, reason: reason? });
    for (index, number) in (0..).zip(&rows.numbers) {
        rejects.extend(reject(index, phone::parse(&site.numbering, number).err()));
    }
    for (index, case) in (0..).zip(rows.cases) {
        let error = cases::build_change(&reader, case, None).await.err();
        rejects.extend(reject(index, error.map(|error| error.0.what.clone())));
    }
    if !rows.tasks.is_empty() {
        let campaign = campaigns::visible_campaign(&site, &rows.target)?;
        let checked = reader.blocking(move |reader| {
            let parser = reader.lead_parser(&site, &campaign);
            let tasks = rows.tasks.into_iter();
            tasks.filter_map(|task| reject(task.line, parser.lead(task, &[]).err())).collect::<Vec<_>>()
        });
        rejects.extend(checked.await?);
    }
    Ok(Json(rejects))
}
