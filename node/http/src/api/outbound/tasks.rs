//! Tasks of campaigns, the commands with which agents work them off, and the numbers that nobody may dial.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::{DncList, DncQuery, TaskDropQuery, TaskQuery};
use strowger_core::call::Caller;
use strowger_core::crm::Direction;
use strowger_core::crm::case::{CaseChange, CaseEdit};
use strowger_core::crm::merge::present_id;
use strowger_core::desktop::rules::outcomes::record_of;
use strowger_core::ids::{
    AgentId, CallId, CampaignName, ClientName, CustomerId, Extension, TaskId, TenantId,
};
use strowger_core::number::E164;
use strowger_core::outbound::recipient::address_key;
use strowger_core::outbound::task::{
    CallTask, NewTask, OptOut, Task, TaskState, keys, read_task, tasks_at,
};
use strowger_core::ports::{RowsRead, Table};
use strowger_core::state::command::{Command, CrmChange, NewOptOut, Reply, TaskChange, TaskReply};
use strowger_core::state::decode_row;
use strowger_core::time::TimeMs;
use strowger_dialplan::{directory, numbering, phone};
use strowger_platform::fault::{Fault, code};
use strowger_service::commit::{commit, stored, unexpected};
use strowger_service::crm::customers::{
    bad, desk, filled, number_of, page_limit, propose, reading,
};
use strowger_service::error::{Body, Refused};
use strowger_service::outbound::{dnc_repair, do_not_call};
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::{NodeContext, view};

use super::campaigns::{seen, wish_of};
use crate::api::call::cdrs::moment;
use crate::api::commands::call_named;
use crate::api::desktop::session::permit_talk;
use crate::limits;

type Shared = State<Arc<NodeContext>>;

pub async fn list(
    State(context): Shared,
    Query(wanted): Query<TaskQuery>,
) -> Result<Json<api::TaskPage>, Refused> {
    let (tenant, site) = desk(&context)?;
    let own = scope();
    let campaign = filled(wanted.campaign).map(|name| seen(&site, &name));
    let campaign = campaign.transpose()?;
    let number = filled(wanted.number).map(|text| {
        let number = numbering::e164(&site.numbering, &text).or_else(|| address_key(&text));
        number.ok_or_else(|| bad("invalid phone number".to_owned()))
    });
    if number.is_some() {
        context.permit_numbers()?;
    }
    let customer = match filled(wanted.customer).map(CustomerId::from) {
        Some(named) => {
            let tenant = tenant.clone();
            Some(reading(&context, move |rows| present_id(rows, &tenant, named)).await?)
        }
        None => None,
    };
    let list = match (number.transpose()?, &customer, &campaign) {
        (Some(number), ..) => keys::of_number(&tenant, number),
        (None, Some(customer), _) => keys::of_customer(&tenant, customer),
        (None, None, Some(campaign)) => keys::of_campaign(&tenant, campaign),
        (None, None, None) => {
            let next = "add campaign=NAME, customer=ID or number=NUMBER";
            return Err(Refused::bad_request("a task filter is required", next));
        }
    };
    let state = filled(wanted.state);
    if let Some(word) = state
        .as_deref()
        .filter(|word| !TaskState::WORDS.contains(word))
    {
        let next = format!("use one of {}", TaskState::WORDS.join(", "));
        return Err(Refused::bad_request(
            format!("invalid task state \"{word}\""),
            &next,
        ));
    }
    let after = filled(wanted.after).map(|id| task_named(&id)).transpose()?;
    let limit = page_limit(wanted.limit);
    let is_meant = move |task: &Task| {
        let is_of = campaign.as_ref().is_none_or(|name| task.campaign == *name);
        let is_in = state
            .as_deref()
            .is_none_or(|word| task.state.as_str() == word);
        is_of && is_in && own.sees_task(&site, task)
    };
    let finding = reading(&context, move |rows| {
        part(rows, &tenant, (&list, after), limit, is_meant)
    });
    let (mut page, reader) = (finding.await?, Bearer::present()?);
    let tasks = page.tasks.into_iter();
    page.tasks = tasks.map(|task| told(&reader, task)).collect();
    Ok(Json(page))
}

/// A task as its reader may see it. A client company does not see the cards of customers, and so not their names.
fn told(reader: &Bearer, mut task: api::Task) -> api::Task {
    if reader.scope.is_clients() {
        task.name = None;
    }
    reader.mask.task(task)
}

/// The next tasks of a list that are meant. Of a long list only so many are looked at.
fn part(
    rows: &dyn RowsRead,
    tenant: &TenantId,
    (list, after): (&[u8], Option<TaskId>),
    limit: usize,
    is_meant: impl Fn(&Task) -> bool,
) -> api::TaskPage {
    let mut after = after.map(|id| keys::newest_first(list.to_vec(), id));
    let mut page = api::TaskPage::default();
    for _ in 0..limits::TASK_PAGES {
        let found = tasks_at(rows, tenant, (list, after.as_deref()), limits::PAGE_DEFAULT);
        let Some(last) = found.last().map(|last| last.id) else {
            page.next = None;
            return page;
        };
        after = Some(keys::newest_first(list.to_vec(), last));
        page.next = Some(last.to_string());
        for task in found.iter().filter(|task| is_meant(task)) {
            page.tasks
                .push(view::outbound::tasks::named_task(rows, tenant, task));
            if page.tasks.len() >= limit {
                page.next = Some(task.id.to_string());
                return page;
            }
        }
    }
    page
}

fn task_named(id: &str) -> Result<TaskId, Refused> {
    id.parse()
        .map_err(|_| Refused::not_found(format!("task {id}")))
}

/// The task with this id, if the bearer of the present request sees its campaign.
async fn found(context: &NodeContext, id: &str) -> Result<(TenantId, Task), Refused> {
    let (tenant, site) = desk(context)?;
    let (task, own) = (task_named(id)?, tenant.clone());
    let found = reading(context, move |rows| read_task(rows, &own, task)).await?;
    let found = found.filter(|task| scope().sees_task(&site, task));
    let found = found.ok_or_else(|| Refused::not_found(format!("task {id}")))?;
    Ok((tenant, found))
}

pub async fn show(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Task>, Refused> {
    let (tenant, task) = found(&context, &id).await?;
    let reader = Bearer::present()?;
    let completing = reading(&context, move |rows| {
        let mut shown = view::outbound::tasks::named_task(rows, &tenant, &task);
        for (attempt, shown) in task.attempts.iter().zip(&mut shown.attempts) {
            let record = record_of(rows, attempt.call);
            let recording = record.and_then(|record| record.recording);
            shown.recording = recording.map(|recording| recording.to_string());
        }
        told(&reader, shown)
    });
    completing.await.map(Json)
}

pub async fn create(
    State(context): Shared,
    Body(wish): Body<api::TaskWish>,
) -> Result<Json<api::Task>, Refused> {
    let (tenant, site) = desk(&context)?;
    let campaign = seen(&site, &wish.campaign)?;
    let line = api::TaskLine {
        id: None,
        line: 0,
        customer: wish.customer,
        number: wish.number,
        due: wish.due,
        agent: wish.agent,
        why: wish.why,
        data: wish.data,
    };
    let read = reading(&context, move |rows| wish_of(rows, &site, &campaign, line));
    let wish = read.await?.map_err(bad)?;
    let reply = propose(&context, None, CrmChange::Task(TaskChange::Add(wish))).await?;
    let Reply::Task(TaskReply::Made { task, .. }) = reply else {
        return Err(unexpected(&reply));
    };
    let found = stored(&context, move |rows| read_task(rows, &tenant, task)).await?;
    let found = found.ok_or_else(|| Refused::not_found(format!("task {task}")))?;
    Ok(Json(view::outbound::tasks::task(&found)))
}

pub async fn edit(
    State(context): Shared,
    Path(id): Path<String>,
    Body(wish): Body<api::TaskEdit>,
) -> Result<Json<serde_json::Value>, Refused> {
    let (_, task) = found(&context, &id).await?;
    let (_, site) = desk(&context)?;
    if !task.state.is_open() {
        let next = "add the customer to the call list again";
        return Err(Refused::bad_request(
            format!("{id} is already closed"),
            next,
        ));
    }
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let at = match wish.due.trim() {
        // The time has to lie ahead when the change is committed.
        "now" => context.now().plus(limits::CALL_BACK_NOW_MS),
        due => moment(Some(due), &zone)?.unwrap_or_default(),
    };
    let change = match task.case {
        Some(case) => CrmChange::Case(Box::new(CaseChange::Edit(CaseEdit {
            case,
            call_back: Some(at),
            ..CaseEdit::default()
        }))),
        None => CrmChange::Task(TaskChange::Again {
            task: task.id,
            at,
            agent: task.agent,
        }),
    };
    propose(&context, None, change).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

pub async fn convert(
    State(context): Shared,
    Path(id): Path<String>,
    Body(report): Body<api::TaskConversion>,
) -> Result<Json<serde_json::Value>, Refused> {
    let (_, task) = found(&context, &id).await?;
    if !context.state.read().has_level(2) {
        return Err(Refused(Fault::new(
            code::REFUSED,
            "conversions need feature level 2",
            "finish upgrading all nodes",
        )));
    }
    let change = TaskChange::Convert {
        task: task.id,
        converted: report.converted,
    };
    propose(&context, None, CrmChange::Task(change)).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

pub async fn remove(
    State(context): Shared,
    Path(id): Path<String>,
    Query(reason): Query<TaskDropQuery>,
) -> Result<Json<serde_json::Value>, Refused> {
    let (_, task) = found(&context, &id).await?;
    let change = TaskChange::Drop {
        task: task.id,
        why: filled(reason.why).unwrap_or_default(),
    };
    propose(&context, None, CrmChange::Task(change)).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

fn dnc_client(query: &DncList, context: &NodeContext) -> Result<Option<ClientName>, Refused> {
    let client = context.requested_client(&desk(context)?.1, query.client.as_deref())?;
    if client.is_some() && !context.state.read().has_level(2) {
        let what = "client do-not-call lists need feature level 2";
        return Err(Refused(Fault::new(
            code::REFUSED,
            what,
            "finish upgrading all nodes",
        )));
    }
    Ok(client)
}

pub async fn opt_outs(
    State(context): Shared,
    Query(wanted): Query<DncQuery>,
    Query(list): Query<DncList>,
) -> Result<Json<Vec<api::OptOut>>, Refused> {
    let client = dnc_client(&list, &context)?;
    let (tenant, _) = desk(&context)?;
    let number = filled(wanted.number);
    let number = number
        .map(|text| number_named(&context, &text))
        .transpose()?;
    let after = filled(wanted.after);
    let after = after
        .map(|text| number_named(&context, &text))
        .transpose()?;
    if number.is_some() || after.is_some() {
        context.permit_numbers()?;
    }
    let limit = page_limit(wanted.limit);
    let finding = reading(&context, move |rows| {
        let prefix = match number {
            Some(number) => keys::dnc_entry(&tenant, client.as_ref(), number),
            None => keys::dnc_list(&tenant, client.as_ref()),
        };
        let after = after.map(|after| keys::dnc_entry(&tenant, client.as_ref(), after));
        let page = rows.scan(Table::OptOut, &prefix, after.as_deref(), limit);
        let found = page.iter().filter_map(|(_, row)| decode_row::<OptOut>(row));
        found
            .map(|one| view::outbound::tasks::opt_out(&one))
            .collect()
    });
    finding.await.map(Json)
}

fn number_named(context: &NodeContext, text: &str) -> Result<E164, Refused> {
    number_of(&desk(context)?.1.numbering, text)
        .or_else(|why| address_key(text).ok_or(why))
        .map_err(bad)
}

pub async fn opt_out(
    State(context): Shared,
    Query(list): Query<DncList>,
    Body(wish): Body<api::OptOutWish>,
) -> Result<Json<serde_json::Value>, Refused> {
    if wish.numbers.len() > limits::PAGE_MAX {
        let next = "send at most 1,000 numbers per request";
        return Err(Refused::bad_request("too many numbers", next));
    }
    let why = filled(wish.why).unwrap_or_default();
    let numbers = wish.numbers.iter();
    let (_, site) = desk(&context)?;
    let numbers = numbers.map(|text| {
        phone::parse(&site.numbering, text)
            .or_else(|why| address_key(text).ok_or(why))
            .map_err(|why| Refused::bad_request(why, "correct the number; nothing was added"))
    });
    let numbers = numbers.collect::<Result<Vec<E164>, Refused>>()?;
    let client = dnc_client(&list, &context)?;
    if client.is_some() {
        context.count_change(&Bearer::present()?)?;
    }
    for change in do_not_call::list_changes(client.as_ref(), &numbers, &why) {
        propose(&context, None, change).await?;
    }
    Ok(Json(serde_json::json!({ "numbers": numbers.len() })))
}

pub async fn opt_in(
    State(context): Shared,
    Path(number): Path<String>,
    Query(list): Query<DncList>,
) -> Result<Json<serde_json::Value>, Refused> {
    let found = number_named(&context, &number)?;
    if let Some(client) = dnc_client(&list, &context)? {
        let change = TaskChange::ClientOptIn {
            client,
            number: found,
        };
        propose(&context, None, CrmChange::Task(change)).await?;
    } else {
        dnc_repair::remove(&context, found).await?;
    }
    Ok(Json(serde_json::json!({ "number": found.to_string() })))
}

/// True for commands with which agents work off a list.
pub(crate) fn works_off(action: &api::Action) -> bool {
    matches!(
        action,
        api::Action::TaskNext { .. } | api::Action::TaskAgain { .. } | api::Action::OptOut { .. }
    )
}

/// Carries out such a command. Returns the call that it has begun.
pub(crate) async fn work_off(
    context: &Arc<NodeContext>,
    (id, tenant): (String, TenantId),
    action: api::Action,
) -> Result<Option<CallId>, Refused> {
    let change = match action {
        api::Action::TaskNext {
            agent,
            campaign,
            preview,
        } => {
            dnc_repair::until_checked(context).await?;
            let (agent, campaign) = (
                AgentId::from(agent),
                filled(campaign).map(CampaignName::from),
            );
            if preview && context.state.read().has_level(2) {
                TaskChange::Preview {
                    agent,
                    campaign,
                    confirm: true,
                }
            } else {
                TaskChange::Next {
                    agent,
                    campaign,
                    is_paced: false,
                }
            }
        }
        api::Action::TaskAgain { call, at, anybody } => {
            let call = call_named(call)?;
            permit_talk(context, call).await?;
            again(context, call, &at, anybody).await?
        }
        api::Action::OptOut { call } => {
            let call = call_named(call)?;
            permit_talk(context, call).await?;
            let number = party_of(context, call).await?;
            let list =
                context
                    .state
                    .read()
                    .dnc_list_of_call(&*context.cluster.rows(), &tenant, call);
            do_not_call::addition(
                list,
                vec![NewOptOut {
                    number,
                    why: "said so in a call".to_owned(),
                    call: Some(call),
                }],
            )
        }
        _ => return Ok(None),
    };
    let change = CrmChange::Task(change);
    let command = Command::Crm { id, tenant, change };
    match commit(context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Task(TaskReply::Begun { call, .. }) => Ok(Some(call)),
        _ => Ok(None),
    }
}

/// The time of the next call, and the agent who will make it, unless anybody may.
fn agreed(
    context: &NodeContext,
    at: &str,
    anybody: bool,
) -> Result<(TimeMs, Option<AgentId>), Refused> {
    let (_, site) = desk(context)?;
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let at = moment(Some(at), &zone)?.unwrap_or_default();
    let agent = match Bearer::present()?.scope {
        AccessScope::Agent(own, _) => Some(own),
        AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Client(_) => None,
    };
    Ok((at, agent.filter(|_| !anybody)))
}

async fn again(
    context: &NodeContext,
    call: CallId,
    at: &str,
    anybody: bool,
) -> Result<TaskChange, Refused> {
    let (at, agent) = agreed(context, at, anybody)?;
    let task = behind(context, call).await?.task;
    let task = task.ok_or_else(|| Refused::not_found(format!("campaign for {call}")))?;
    Ok(TaskChange::Again {
        task: task.id,
        at,
        agent,
    })
}

/// The next call with the party of a talk, as it is written with the end of that talk.
pub(crate) async fn next_call(
    context: &NodeContext,
    call: CallId,
    wish: api::NextCall,
) -> Result<NewTask, Refused> {
    let (_, site) = desk(context)?;
    let (due, agent) = agreed(context, &wish.at, wish.anybody)?;
    let Outside {
        task,
        number,
        customer,
    } = behind(context, call).await?;
    let campaign = match (filled(wish.campaign), &task) {
        (Some(name), _) => seen(&site, &name)?,
        (None, Some(task)) => task.campaign.clone(),
        (None, None) => {
            let next = "specify the campaign for the follow-up call";
            let what = format!("{call} was not a campaign call");
            return Err(Refused::bad_request(what, next));
        }
    };
    let number = task.map(|task| task.number).or(number);
    if number.is_none() && customer.is_none() {
        return Err(bad(format!(
            "no customer or number is known for a follow-up to {call}"
        )));
    }
    Ok(NewTask {
        campaign,
        customer,
        number,
        due: Some(due),
        case: None,
        agent,
        why: filled(wish.why).unwrap_or_default(),
        data: Default::default(),
    })
}

/// The party outside in a call, as far as there is one.
struct Outside {
    /// The task for which the call was made.
    task: Option<CallTask>,
    number: Option<E164>,
    customer: Option<CustomerId>,
}

/// The party outside in a call, which may be over.
async fn behind(context: &NodeContext, call: CallId) -> Result<Outside, Refused> {
    let live = {
        let state = context.state.read();
        state.calls.get(&call).map(|row| {
            let site = state.site(&row.tenant);
            Outside {
                task: row.task.clone(),
                number: site.and_then(|site| view::desktop::known_number(site, row)),
                customer: row.customer.clone(),
            }
        })
    };
    if let Some(live) = live {
        return Ok(live);
    }
    let (_, site) = desk(context)?;
    let record = reading(context, move |rows| record_of(rows, call)).await?;
    let record = record.ok_or_else(|| Refused::not_found(call.to_string()))?;
    // The customer of a callback has called first.
    let number = if record.direction == Direction::In || record.callback.is_some() {
        numbering::e164(&site.numbering, &record.from)
    } else {
        // The digit for an outside line is no part of it.
        let from = Caller::at_extension(Extension::from(record.from.as_str()));
        directory::called(&site, &from, &record.to)
    };
    Ok(Outside {
        task: record.task,
        number,
        customer: record.customer,
    })
}

/// The number of the party outside in a call.
async fn party_of(context: &NodeContext, call: CallId) -> Result<E164, Refused> {
    let Outside { task, number, .. } = behind(context, call).await?;
    let number = task.map(|task| task.number).or(number);
    number.ok_or_else(|| {
        let next = "add the number with `strowger dnc add`";
        Refused::bad_request(format!("the remote number of {call} is unknown"), next)
    })
}
