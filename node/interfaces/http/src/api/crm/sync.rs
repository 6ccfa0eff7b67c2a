//! Scheduled CRM sync jobs: their status, and manual runs.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_background::crm::sync::SyncJob;
use strowger_model::command::{Command, CrmChange, SyncUpdate};
use strowger_model::ids::CrmSyncName;
use strowger_model::time::TimeMs;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;

pub async fn list(Unscoped(context): Unscoped) -> Json<Vec<api::CustomerSync>> {
    let site = context.site();
    let (rows, now) = (context.cluster.rows(), context.now());
    let jobs = site.map(|site| SyncJob::all(&site, &*rows)).unwrap_or_default();
    Json(jobs.iter().map(|job| sync_view(job, now)).collect())
}

pub async fn run(Unscoped(context): Unscoped, Path(name): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let tenant = context.tenant();
    let change = CrmChange::Sync { name: CrmSyncName::from(name.as_str()), update: SyncUpdate::Requested };
    let command = Command::crm(tenant, change);
    context.commit(&command).await?;
    Ok(Json(serde_json::json!({ "name": name })))
}

fn sync_view(job: &SyncJob, now: TimeMs) -> api::CustomerSync {
    let row = job.row.as_ref();
    let state = match row.map(|row| (row.failures, row.ended_at)) {
        None => "waiting",
        Some((0, None)) => "running",
        Some((0, Some(_))) => "ended",
        Some(_) => "failed",
    };
    let next_at = Some(job.due_at()).filter(|due_at| *due_at > now);
    let reason = row.map(|row| row.failure.clone());
    api::CustomerSync {
        name: job.name.to_string(),
        state: state.to_owned(),
        rows: row.map_or(0, |row| row.next_offset),
        created: row.map_or(0, |row| row.created),
        updated: row.map_or(0, |row| row.updated),
        rejected: row.map_or(0, |row| row.rejected),
        began_at: row.map(|row| row.started_at.into()),
        ended_at: row.and_then(|row| row.ended_at).map(Into::into),
        next_at: next_at.map(Into::into),
        failures: row.map_or(0, |row| row.failures),
        error: reason.filter(|reason| !reason.is_empty()),
    }
}
