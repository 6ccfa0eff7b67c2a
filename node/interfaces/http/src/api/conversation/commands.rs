//! Commands on conversations, singly and in bulk.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api::ops::ConversationCommandQuery;
use strowger_api::{self as api, ConversationCommand as Command};
use strowger_model::conversation::{ConversationAction as Action, ConversationRow};
use strowger_model::crm::case::CaseOwner;
use strowger_platform::operator_error::Exit;
use strowger_service::crm::customers::non_blank;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::security::principal::set_audit_target;

use super::visible_case;
use crate::api::call::cdrs::parse_time;

pub async fn single(
    reader: Reader,
    Path(id): Path<String>,
    Query(query): Query<ConversationCommandQuery>,
    Body(command): Body<Command>,
) -> Result<Json<api::Conversation>, ApiError> {
    reader.check_rate_limit()?;
    execute(&reader, &id, command, query.seen).await.map(Json)
}

pub async fn bulk(
    reader: Reader,
    Body(bulk): Body<api::ConversationBulk>,
) -> Result<Json<Vec<api::ConversationBulkResult>>, ApiError> {
    let (count, max) = (bulk.items.len(), api::ConversationBulk::ITEMS_MAX);
    if count > max {
        let what = format!("{count} items exceed the limit of {max}");
        return Err(ApiError::bad_request(what, "split the request"));
    }
    // Every ten items count as one request against the rate limit, so that a maximum-size bulk request fits within an
    // agent's burst allowance.
    for _ in 0..count.div_ceil(10) {
        reader.check_rate_limit()?;
    }
    let mut results = Vec::with_capacity(count);
    for api::ConversationBulkItem { id, command, seen } in bulk.items {
        let (state, code, error) = match execute(&reader, &id, command, seen).await {
            Ok(changed) => (Some(changed.state), None, None),
            // Without quorum, every further item would wait for its own timeout.
            Err(error) if error.0.exit == Exit::Unreachable => return Err(error),
            Err(ApiError(error)) => (None, Some(error.code.into_owned()), Some(error.what)),
        };
        results.push(api::ConversationBulkResult { id, state, code, error });
    }
    Ok(Json(results))
}

async fn execute(
    reader: &Reader,
    id: &str,
    command: Command,
    seen: Option<u32>,
) -> Result<api::Conversation, ApiError> {
    let row: ConversationRow = match command {
        // The state machine checks that the agent may pick it, or is handling one of the merged conversations.
        Command::Merge { .. } | Command::Pick => reader.with_queue_history().find(id)?,
        _ => reader.find(id)?,
    };
    let (verb, action) = translate_command(reader, &row, command)?;
    if matches!(
        action,
        Action::Pending | Action::Snooze(_) | Action::Resume | Action::Assign(_) | Action::Merge(_) | Action::Spam
    ) {
        reader.require_level(3, &format!("`{verb}`"))?;
    }
    if matches!(action, Action::Pick | Action::Label { .. }) {
        reader.require_level(4, &format!("`{verb}`"))?;
    }
    set_audit_target(&match &action {
        Action::Merge(into) => format!("{verb} {} into {into}", row.id),
        _ => format!("{verb} {}", row.id),
    });
    match seen {
        Some(seen) => Box::pin(reader.act_if_seen(&row, action, seen)).await?,
        None => reader.act(&row, action).await?,
    }
    reader.reload(&row).await
}

/// Translates a command to its audit log verb and core action.
fn translate_command(
    reader: &Reader,
    row: &ConversationRow,
    command: Command,
) -> Result<(&'static str, Action), ApiError> {
    Ok(match command {
        Command::Accept => ("accept", Action::Accept),
        Command::Script { script, answers } => {
            reader.require_level(3, "agent scripts on text channels")?;
            let answers = reader.unmask_answers(&script, answers);
            ("script", Action::Script(script, answers))
        }
        Command::Decline => ("decline", Action::Decline),
        Command::Pick => ("pick", Action::Pick),
        Command::Label { add, remove } => ("label", Action::Label { add: labels(&add)?, remove: labels(&remove)? }),
        Command::Transfer { queue, agent } => ("transfer", transfer(reader, queue, agent)?),
        Command::Link { customer, case } => ("link", link(reader, customer, case)?),
        Command::Pending => ("pending", Action::Pending),
        Command::Snooze { until } => {
            let until = parse_time(Some(&until), &reader.zone())?;
            ("snooze", Action::Snooze(until.unwrap_or_default()))
        }
        Command::Resume => ("resume", Action::Resume),
        Command::Assign { agent } => {
            permit_target(reader, "agent", &agent)?;
            ("assign", Action::Assign(agent.into()))
        }
        Command::Merge { into } => {
            ("merge", Action::Merge(reader.with_queue_history().find::<ConversationRow>(&into)?.id))
        }
        Command::Spam => ("spam", Action::Spam),
        Command::Close { outcome, note } => {
            ("close", Action::Close { outcome: non_blank(outcome), note: note.unwrap_or_default() })
        }
        Command::Retry { seq, to, replaces } => ("retry", reader.retry_action(row, seq, to, replaces)?),
        Command::Dismiss { seq } => ("dismiss", Action::Dismiss(seq)),
    })
}

/// Normalises labels here, because Unicode tables differ between software versions.
fn labels(typed: &[String]) -> Result<Vec<String>, ApiError> {
    let normalise = |label: &String| match label.trim() {
        text if text.is_empty() || text.contains(|c: char| c.is_control() || c == ',') => {
            Err(ApiError::bad_request(format!("invalid label {label:?}"), "use one line of text without commas"))
        }
        text => Ok(text.to_lowercase()),
    };
    typed.iter().map(normalise).collect()
}

fn transfer(reader: &Reader, queue: Option<String>, agent: Option<String>) -> Result<Action, ApiError> {
    match (non_blank(queue), non_blank(agent)) {
        (Some(queue), None) => {
            permit_target(reader, "queue", &queue)?;
            Ok(Action::ToQueue(queue.into()))
        }
        (None, Some(agent)) => {
            permit_target(reader, "agent", &agent)?;
            Ok(Action::ToAgent(agent.into()))
        }
        _ => {
            Err(ApiError::bad_request("the transfer target is missing or ambiguous", "give either `queue` or `agent`"))
        }
    }
}

fn permit_target(reader: &Reader, kind: &'static str, name: &str) -> Result<(), ApiError> {
    if reader.scope.is_client_scope() {
        reader.permit_resources(std::iter::once((kind, name)))?;
    }
    CaseOwner::parse(&format!("{kind}:{name}")).map_or(Ok(()), |owner| reader.permit_owner(&owner))
}

fn link(reader: &Reader, customer: Option<String>, case: Option<String>) -> Result<Action, ApiError> {
    let (customer, case) = (non_blank(customer), visible_case(reader, case)?.map(|case| case.id));
    if customer.is_none() && case.is_none() {
        return Err(ApiError::bad_request("nothing to link", "give `customer` or `case`"));
    }
    // As in a call, an agent may choose any customer of the conversation's client.
    if reader.agent().is_none() {
        reader.permit_resources(customer.iter().map(|id| ("customer", id.as_str())))?;
    }
    Ok(Action::Link { customer: customer.map(Into::into), case })
}
