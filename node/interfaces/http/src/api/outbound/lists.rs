//! Lead lists: their counters and settings, recycling, deletion and export.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::{LeadListQuery, LeadPageQuery};
use strowger_model::command::{CrmChange, ListChange, ListExpiry, ListSettings, TaskChange};
use strowger_model::ids::TaskId;
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::outbound::lead::{DNC, recyclable_results};
use strowger_model::outbound::list::{LeadList, RecycleFilter};
use strowger_service::commit::outcome_unknown;
use strowger_service::crm::customers::{non_blank, page_limit};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;
use strowger_service::view::outbound::lead_lists as view;

use super::campaigns::visible_campaign;
use crate::api::call::cdrs::parse_time;
use crate::limits;

type ListResult = Result<Json<api::LeadList>, ApiError>;

pub async fn list(reader: Reader, Query(query): Query<LeadListQuery>) -> Result<Json<Vec<api::LeadList>>, ApiError> {
    reader.require_level(3, "a lead list")?;
    let mut lists = reader.list::<LeadList>();
    if let Some(name) = non_blank(query.campaign) {
        lists.retain(|list| list.campaign.as_str() == name);
        if lists.is_empty() {
            visible_campaign(&*reader.site()?, &name)?;
        }
    }
    let now = reader.now();
    Ok(Json(lists.iter().map(|list| view::list(list, now)).collect()))
}

pub async fn show(reader: Reader, Path(path): Path<(String, String)>) -> ListResult {
    Ok(Json(view::list(&find(&reader, &path)?, reader.now())))
}

pub async fn set(
    reader: Reader,
    Path(path): Path<(String, String)>,
    Body(edit): Body<api::LeadListEdit>,
) -> ListResult {
    let list = find(&reader, &path)?;
    change(&reader, list, ListChange::Set(settings(&reader, &edit)?)).await
}

pub async fn delete(reader: Reader, Path(path): Path<(String, String)>) -> ListResult {
    change(&reader, find(&reader, &path)?, ListChange::Delete).await
}

pub async fn recycle(
    reader: Reader,
    Path(path): Path<(String, String)>,
    Body(request): Body<api::RecycleRequest>,
) -> ListResult {
    let list = find(&reader, &path)?;
    let api::RecycleRequest { results, outcomes, statuses } = request;
    let known = recyclable_results();
    let next = format!("use the results {}", known.join(", "));
    let entries: Vec<&String> = results.iter().chain(&outcomes).chain(&statuses).collect();
    if entries.is_empty() {
        return Err(ApiError::bad_request("no leads are selected", &next));
    }
    if entries.len() > limits::RECYCLE_ENTRIES || entries.iter().any(|entry| entry.len() > limits::LIST_HEADING_BYTES) {
        return Err(ApiError::bad_request("the selection is too large", "split it"));
    }
    if let Some(result) = results.iter().find(|result| !known.contains(&result.as_str())) {
        let what = match result.as_str() {
            DNC => "do-not-call leads cannot be recycled".to_owned(),
            _ => format!("invalid result \"{result}\""),
        };
        return Err(ApiError::bad_request(what, &next));
    }
    let filter = RecycleFilter { results, outcomes, statuses };
    change(&reader, list, ListChange::Recycle(filter)).await
}

pub async fn undo(
    reader: Reader,
    Path((name, list)): Path<(String, String)>,
) -> Result<Json<api::LeadImportUndo>, ApiError> {
    let campaign = visible_campaign(&*reader.site()?, &name)?;
    reader.require_level(4, "undoing a lead import")?;
    reader.check_rate_limit()?;
    let (import, key) = (reader.undoable_import(&campaign, &list)?, (reader.tenant(), campaign.clone()));
    reader.propose(None, CrmChange::Task(TaskChange::UndoLeadImport { campaign, import: import.id })).await?;
    let undo = |row: &CampaignRow| row.undo.as_deref().filter(|undo| undo.import.id == import.id).map(view::undo);
    reader.wait_applied::<CampaignRow>(&key, |row| row.and_then(undo).is_some()).await;
    reader.get::<CampaignRow>(&key).as_ref().and_then(undo).map(Json).ok_or_else(outcome_unknown)
}

pub async fn leads(
    reader: Reader,
    Path(path): Path<(String, String)>,
    Query(query): Query<LeadPageQuery>,
) -> Result<Json<api::TaskPage>, ApiError> {
    let list = find(&reader, &path)?;
    let after = non_blank(query.after).map(|text| {
        parse_cursor(&text)
            .ok_or_else(|| ApiError::bad_request("invalid `after` cursor", "use `next` from the previous page"))
    });
    let (after, limit) = (after.transpose()?, page_limit(query.limit).max(1));
    let (tasks, last) = reader.blocking(move |reader| reader.leads(&list, after, limit)).await?;
    // Hexadecimal, so that the line number is not masked as a phone number.
    let next = last.map(|(line, id)| format!("{id}_{line:x}"));
    Ok(Json(api::TaskPage { tasks, next }))
}

fn parse_cursor(text: &str) -> Option<(u64, TaskId)> {
    let (id, line) = text.rsplit_once('_')?;
    Some((u64::from_str_radix(line, 16).ok()?, id.parse().ok()?))
}

pub(super) fn settings(reader: &Reader, edit: &api::LeadListEdit) -> Result<ListSettings, ApiError> {
    let expiry = match edit.expires.as_deref().map(str::trim) {
        Some("never") => Some(ListExpiry::Never),
        Some("now") => Some(ListExpiry::Now),
        time => match parse_time(time, &reader.zone())? {
            Some(at) if at <= reader.now() => {
                let what = format!("the expiry {} is in the past", at.rfc3339());
                return Err(ApiError::bad_request(what, "use a later time, `now` or `never`"));
            }
            at => at.map(ListExpiry::At),
        },
    };
    Ok(ListSettings { is_paused: edit.paused, priority: edit.priority, expiry })
}

/// Finds a list by campaign and name. The lists of a removed campaign are found too, so that they can still be exported
/// and deleted.
fn find(reader: &Reader, (campaign, name): &(String, String)) -> Result<LeadList, ApiError> {
    if let Some(list) = reader.lead_list(&campaign.as_str().into(), name) {
        return Ok(list);
    }
    let campaign = visible_campaign(&*reader.site()?, campaign)?;
    let lists = reader.list::<LeadList>();
    let known = lists.iter().filter(|list| list.campaign == campaign);
    Err(ApiError::unknown_name("list", name, known.map(|list| list.name.as_str())))
}

async fn change(reader: &Reader, before: LeadList, change: ListChange) -> ListResult {
    reader.check_rate_limit()?;
    let key = before.list_key();
    let deleted =
        api::LeadList { state: "deleted".to_owned(), operation: None, open: 0, ..view::list(&before, reader.now()) };
    if matches!(change, ListChange::Delete) {
        idempotency::prepare_response(&deleted);
    }
    let change = TaskChange::ChangeList { campaign: before.campaign.clone(), list: before.id, change };
    reader.propose(None, CrmChange::Task(change)).await?;
    reader.wait_applied::<LeadList>(&key, |row| row.is_none_or(|row| row.revision > before.revision)).await;
    Ok(Json(match reader.get::<LeadList>(&key) {
        Some(list) => view::list(&list, reader.now()),
        None => deleted,
    }))
}
