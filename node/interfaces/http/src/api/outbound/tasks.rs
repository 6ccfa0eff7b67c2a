//! Campaign tasks, the agent commands that process them, and the DNC list.

use axum::Json;
use axum::extract::{Path, Query};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::{DncList, DncQuery, TaskDropQuery, TaskQuery};
use strowger_dialplan::{numbering, phone};
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Command, CrmChange, NewOptOut, Reply, TaskChange, TaskReply};
use strowger_model::crm::case::{CaseChange, CaseEdit};
use strowger_model::ids::{AgentId, CallId, CampaignName, ClientName, TenantId};
use strowger_model::number::E164;
use strowger_model::outbound::personalisation::address_key;
use strowger_model::outbound::task::{NewTask, OptOut, Task, TaskState, keys};
use strowger_model::time::TimeMs;
use strowger_service::crm::customers::{identifier_filter, invalid_body, non_blank, page_limit, parse_number};
use strowger_service::error::{ApiError, Body};
use strowger_service::name_lookup::parse_id;
use strowger_service::outbound::{dnc_repair, do_not_call};
use strowger_service::reader::{Reader, Unscoped, WritableCall};
use strowger_service::view;

use super::campaigns::visible_campaign;
use crate::api::call::cdrs::{parse_range, parse_time};
use crate::api::commands::parse_call_id;
use crate::limits;

pub async fn list(reader: Reader, Query(query): Query<TaskQuery>) -> Result<Json<api::TaskPage>, ApiError> {
    let (tenant, site) = (reader.tenant(), reader.site()?);
    let campaign = non_blank(query.campaign).map(|name| visible_campaign(&site, &name));
    let campaign = campaign.transpose()?;
    let number = identifier_filter("number", query.number)?.map(|text| {
        let number = numbering::e164(&site.numbering, &text).or_else(|| address_key(&text));
        number.ok_or_else(|| invalid_body("invalid phone number".to_owned()))
    });
    if number.is_some() {
        reader.permit_number_search()?;
    }
    let customer = non_blank(query.customer).map(|id| reader.follow_merges(&id));
    let index_prefix = match (number.transpose()?, &customer, &campaign) {
        (Some(number), ..) => keys::by_number(&tenant, number),
        (None, Some(customer), _) => keys::by_customer(&tenant, customer),
        (None, None, Some(campaign)) => keys::by_campaign(&tenant, campaign),
        (None, None, None) => {
            let next = "add campaign=NAME, customer=ID or number=NUMBER";
            return Err(ApiError::bad_request("a task filter is required", next));
        }
    };
    let state = non_blank(query.state);
    if let Some(name) = state.as_deref().filter(|name| !TaskState::NAMES.contains(name)) {
        return Err(ApiError::invalid_choice(format!("invalid task state \"{name}\""), &TaskState::NAMES));
    }
    let after = non_blank(query.after).map(|id| parse_id("task", &id)).transpose()?;
    let limit = page_limit(query.limit);
    let period = parse_range(query.from.as_deref(), query.to.as_deref(), &reader.zone())?;
    let matches_filter = move |task: &Task| {
        let matches_campaign = campaign.as_ref().is_none_or(|name| task.campaign == *name);
        let matches_state = state.as_deref().is_none_or(|name| task.state.as_str() == name);
        let mut times = task.attempts.iter().map(|attempt| attempt.at).chain([task.created_at]);
        matches_campaign && matches_state && times.any(|at| period.contains(&at))
    };
    let page = reader.blocking(move |reader| reader.tasks(&index_prefix, after, limit, matches_filter));
    page.await.map(Json)
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Task>, ApiError> {
    let task = reader.find(&id)?;
    let mut details = reader.task(&task);
    for (attempt, attempt_view) in task.attempts.iter().zip(&mut details.attempts) {
        let cdr = reader.row::<CdrRow>(attempt.call);
        attempt_view.recording = cdr.and_then(|cdr| Some(cdr.recording?.into()));
    }
    Ok(Json(details))
}

pub async fn decision(reader: Reader, Path(id): Path<String>) -> Result<Json<api::TaskDecision>, ApiError> {
    let (task, site): (Task, _) = (reader.find(&id)?, reader.site()?);
    reader.blocking(move |reader| reader.task_decision(&site, &task)).await.map(Json)
}

pub async fn edit(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::TaskEdit>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let task: Task = reader.find(&id)?;
    let site = reader.site()?;
    if !task.state.is_open() {
        let next = "add the customer to the call list again";
        return Err(ApiError::bad_request(format!("{id} is already closed"), next));
    }
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let at = match request.due.trim() {
        // The time must still be in the future when the change is committed.
        "now" => reader.now().plus(limits::CALL_BACK_NOW_MS),
        due => parse_time(Some(due), &zone)?.unwrap_or_default(),
    };
    let change = match task.case {
        Some(case) => {
            CrmChange::Case(Box::new(CaseChange::Edit(CaseEdit { case, call_back: Some(at), ..CaseEdit::default() })))
        }
        None => CrmChange::Task(TaskChange::Reschedule { task: task.id, at, agent: task.agent }),
    };
    reader.propose(None, change).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

pub async fn convert(
    reader: Reader,
    Path(id): Path<String>,
    Body(report): Body<api::TaskConversion>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let task: Task = reader.find(&id)?;
    if !reader.has_level(2) {
        return Err(ApiError::upgrade_pending("conversions need feature level 2"));
    }
    let change = TaskChange::Convert { task: task.id, converted: report.converted };
    reader.propose(None, CrmChange::Task(change)).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

pub async fn remove(
    reader: Reader,
    Path(id): Path<String>,
    Query(query): Query<TaskDropQuery>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let task: Task = reader.find(&id)?;
    let change = TaskChange::Drop { task: task.id, reason: non_blank(query.reason).unwrap_or_default() };
    reader.propose(None, CrmChange::Task(change)).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

fn dnc_client(query: &DncList, reader: &Reader) -> Result<Option<ClientName>, ApiError> {
    let client = reader.requested_client(&*reader.site()?, query.client.as_deref())?;
    if client.is_some() && !reader.has_level(2) {
        let what = "client do-not-call lists need feature level 2";
        return Err(ApiError::upgrade_pending(what));
    }
    Ok(client)
}

pub async fn list_dnc(
    reader: Reader,
    Query(query): Query<DncQuery>,
    Query(list): Query<DncList>,
) -> Result<Json<Vec<api::OptOut>>, ApiError> {
    let client = dnc_client(&list, &reader)?;
    let tenant = reader.tenant();
    let number = identifier_filter("number", query.number)?;
    let number = number.map(|text| parse_dnc_entry(&reader, &text)).transpose()?;
    let after = non_blank(query.after);
    let after = after.map(|text| parse_dnc_entry(&reader, &text)).transpose()?;
    if number.is_some() || after.is_some() {
        reader.permit_number_search()?;
    }
    let limit = page_limit(query.limit);
    let scan = reader.blocking(move |reader| {
        let prefix = match number {
            Some(number) => keys::dnc_entry(&tenant, client.as_ref(), number),
            None => keys::dnc_list(&tenant, client.as_ref()),
        };
        let after = after.map(|after| keys::dnc_entry(&tenant, client.as_ref(), after));
        let found = reader.scan::<OptOut>(prefix, after).take(limit);
        found.map(|entry| view::outbound::tasks::opt_out(&entry)).collect()
    });
    scan.await.map(Json)
}

fn parse_dnc_entry(reader: &Reader, text: &str) -> Result<E164, ApiError> {
    parse_number(&reader.site()?.numbering, text)
        .or_else(|reason| address_key(text).ok_or(reason))
        .map_err(invalid_body)
}

pub async fn add_dnc(
    reader: Reader,
    Query(list): Query<DncList>,
    Body(request): Body<api::OptOutRequest>,
) -> Result<Json<serde_json::Value>, ApiError> {
    if request.numbers.len() > limits::PAGE_MAX {
        let next = "send at most 1,000 numbers per request";
        return Err(ApiError::bad_request("too many numbers", next));
    }
    let reason = non_blank(request.reason).unwrap_or_default();
    let numbers = request.numbers.iter();
    let site = reader.site()?;
    let numbers = numbers.map(|text| {
        phone::parse(&site.numbering, text)
            .or_else(|reason| address_key(text).ok_or(reason))
            .map_err(|reason| ApiError::bad_request(reason, "correct the number; nothing was added"))
    });
    let numbers = numbers.collect::<Result<Vec<E164>, ApiError>>()?;
    let client = dnc_client(&list, &reader)?;
    if client.is_some() {
        reader.check_rate_limit()?;
    }
    for change in do_not_call::list_changes(client.as_ref(), &numbers, &reason) {
        reader.propose(None, change).await?;
    }
    Ok(Json(serde_json::json!({ "numbers": numbers.len() })))
}

pub async fn remove_dnc(
    reader: Reader,
    Path(number): Path<String>,
    Query(list): Query<DncList>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let entry = parse_dnc_entry(&reader, &number)?;
    if let Some(client) = dnc_client(&list, &reader)? {
        let change = TaskChange::ClientOptIn { client, number: entry };
        reader.propose(None, CrmChange::Task(change)).await?;
    } else {
        dnc_repair::remove(&*Unscoped::from_reader(&reader)?, entry).await?;
    }
    Ok(Json(serde_json::json!({ "number": entry.to_string() })))
}

/// Executes an agent's campaign command. Returns the call that it originated.
pub(crate) async fn run_task_command(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    action: api::Action,
) -> Result<Option<CallId>, ApiError> {
    let change = match action {
        api::Action::TaskNext { agent, campaign, preview } => {
            reader.wait_dnc_checked().await?;
            let (agent, campaign) = (AgentId::from(agent), non_blank(campaign).map(CampaignName::from));
            if preview && reader.has_level(2) {
                TaskChange::Preview { agent, campaign, confirm: true }
            } else {
                TaskChange::Next { agent, campaign, is_auto_dialled: false }
            }
        }
        api::Action::TaskFollowUp { call, at, any_agent } => {
            reschedule(reader, reader.writable_call(parse_call_id(call)?)?, &at, any_agent)?
        }
        api::Action::OptOut { call } => {
            let call = parse_call_id(call)?;
            let writable_call = reader.writable_call(call)?;
            let (list, number) = (reader.dnc_list_of(&writable_call), remote_number(writable_call)?);
            do_not_call::add_command(
                list,
                vec![NewOptOut { number, reason: "said so in a call".to_owned(), call: Some(call) }],
            )
        }
        _ => return Ok(None),
    };
    let change = CrmChange::Task(change);
    let command = Command::Crm { id, tenant, change };
    match reader.commit(&command).await? {
        Reply::Task(TaskReply::Started { call, .. }) => Ok(Some(call)),
        _ => Ok(None),
    }
}

/// Parses a follow-up time, and returns it with the assigned agent (`None` if any agent may call).
fn follow_up_assignment(reader: &Reader, at: &str, any_agent: bool) -> Result<(TimeMs, Option<AgentId>), ApiError> {
    let at = parse_time(Some(at), &reader.zone())?.unwrap_or_default();
    Ok((at, reader.agent().filter(|_| !any_agent)))
}

fn reschedule(reader: &Reader, writable_call: WritableCall, at: &str, any_agent: bool) -> Result<TaskChange, ApiError> {
    let (at, agent) = follow_up_assignment(reader, at, any_agent)?;

    let task = writable_call.task.ok_or_else(|| ApiError::not_found(format!("campaign for {}", writable_call.call)))?;
    Ok(TaskChange::Reschedule { task: task.id, at, agent })
}

/// Builds the follow-up task submitted with a call's wrap-up.
pub(crate) fn follow_up_task(reader: &Reader, call: CallId, request: api::NextCall) -> Result<NewTask, ApiError> {
    let site = reader.site()?;
    let (due, agent) = follow_up_assignment(reader, &request.at, request.any_agent)?;
    let WritableCall { task, number, customer, .. } = reader.writable_call(call)?;
    let campaign = match (non_blank(request.campaign), &task) {
        (Some(name), _) => visible_campaign(&site, &name)?,
        (None, Some(task)) => task.campaign.clone(),
        (None, None) => {
            let next = "specify the campaign for the follow-up call";
            let what = format!("{call} was not a campaign call");
            return Err(ApiError::bad_request(what, next));
        }
    };
    let number = task.map(|task| task.number).or(number);
    if number.is_none() && customer.is_none() {
        return Err(invalid_body(format!("no customer or number is known for a follow-up to {call}")));
    }
    Ok(NewTask {
        campaign,
        customer,
        number,
        due: Some(due),
        case: None,
        agent,
        reason: non_blank(request.reason).unwrap_or_default(),
        data: Default::default(),
    })
}

fn remote_number(writable_call: WritableCall) -> Result<E164, ApiError> {
    let WritableCall { call, task, number, .. } = writable_call;
    let number = task.map(|task| task.number).or(number);
    number.ok_or_else(|| {
        let next = "add the number with `strowger dnc add`";
        ApiError::bad_request(format!("the remote number of {call} is unknown"), next)
    })
}
