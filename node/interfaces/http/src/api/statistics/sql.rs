//! Ad hoc SQL on the reporting database.

use std::time::Duration;

use axum::Json;
use axum::extract::Query;
use strowger_analytics::query::{QueryError, audit_text, columns, limits, tables};
use strowger_api::{QueryResult, SqlColumn, SqlQuery, SqlSchemaQuery, SqlTable};
use strowger_service::commit::audit_request;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::principal::{set_audit_failure, set_audit_target, spawn_with_principal};
use strowger_service::statistics::sql::QueryKind;
use tokio::sync::oneshot;

use super::report_page::parse_period;

pub async fn query(reader: Reader, Body(query): Body<SqlQuery>) -> Result<Json<QueryResult>, ApiError> {
    let context = Unscoped::from_reader(&reader)?;
    if !reader.mask.shows_numbers() || reader.mask.redacts_content() {
        return Err(reader.forbid("may not use `query`, because [privacy] masks data for its role"));
    }
    let period = parse_period(&reader, query.period.as_deref().unwrap_or_default())?;
    let mut job = context.sql_job(&query.sql, period);
    if let Some(seconds) = query.timeout_s {
        let max_s = limits::TIMEOUT_MAX.as_secs();
        if !(1..=max_s).contains(&seconds) {
            return Err(ApiError::bad_request(
                format!("invalid timeout {seconds}"),
                &format!("use 1 to {max_s} seconds"),
            ));
        }
        job.timeout = Duration::from_secs(seconds);
    }
    reader.check_rate_limit()?;
    set_audit_target(&audit_text(&query.sql));
    let kind = if query.allow_incomplete { QueryKind::AdHocIncomplete } else { QueryKind::AdHoc };
    // The task outlives the request, so that a cancelled query is audited too.
    let (_connected, disconnected) = oneshot::channel::<()>();
    let audited = spawn_with_principal(async move {
        let result = tokio::select! {
            result = context.run_sql(job, kind, query.period.is_some()) => result,
            _ = disconnected => Err(ApiError(QueryError::Unavailable("cancelled".to_owned()).into())),
        };
        if let Err(ApiError(error)) = &result {
            set_audit_failure(&error.code);
        }
        // An error message can reveal data too, so it also waits for the audit entry.
        audit_request(&context).await.and(result)
    });
    audited.await?.map(Json)
}

pub async fn schema(_: Reader, Query(query): Query<SqlSchemaQuery>) -> Result<Json<Vec<SqlTable>>, ApiError> {
    let mut all: Vec<_> = tables().collect();
    if let Some(name) = &query.table {
        let found = tables().find(|table| table.name.eq_ignore_ascii_case(name));
        all = vec![found.ok_or_else(|| ApiError::unknown_name("table", name, all.iter().map(|table| table.name)))?];
    }
    let described = all.into_iter().map(|table| SqlTable {
        name: table.name.to_owned(),
        description: table.doc.to_owned(),
        columns: columns(table)
            .map(|column| SqlColumn {
                name: column.name.to_owned(),
                kind: column.kind.sqlite().to_owned(),
                description: column.doc.to_owned(),
            })
            .collect(),
    });
    Ok(Json(described.collect()))
}
