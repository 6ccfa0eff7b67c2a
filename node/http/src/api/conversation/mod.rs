//! Conversations for agents and supervisors: one conversation, its operations, and `why`.

pub mod attachments;
pub mod chat;
pub mod connectors;
pub mod lists;
pub mod messages;
pub mod sms;

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::conversation::{ConversationAction as Action, ConversationRow};
use strowger_core::crm::Case;
use strowger_core::crm::case::read_case;
use strowger_core::ids::{AgentId, CaseId};
use strowger_core::ports::Table;
use strowger_core::state::decode_row;
use strowger_platform::masking::HIDDEN;
use strowger_service::crm::customers::{desk, filled, reading};
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::{AccessScope, Thing};
use strowger_service::security::principal::{Bearer, about, scope};
use strowger_service::{NodeContext, conversation, view};

use crate::limits;

routes! {
    interaction_list => lists::list,
    interaction_show => show,
    interaction_transcript => messages::list,
    interaction_attachment => attachments::download,
    interaction_send => messages::start,
    interaction_reply => messages::send,
    attachment_upload => attachments::upload,
    interaction_upload => attachments::attach,
    interaction_draft => messages::draft,
    interaction_save_draft => messages::save_draft,
    interaction_command => command,
    interaction_delete => remove,
    interaction_problems => lists::problems,
    interaction_inbox => lists::inbox,
}

pub(super) type Shared = State<Arc<NodeContext>>;

pub async fn show(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Conversation>, Refused> {
    let row = visible(&context, &id).await?;
    Ok(Json(masked(&context, &Bearer::present()?, &row)))
}

pub async fn remove(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Conversation>, Refused> {
    let row = visible(&context, &id).await?;
    conversation::act(&context, row.id, None, Action::Delete).await?;
    Ok(Json(masked(&context, &Bearer::present()?, &row)))
}

pub async fn command(
    State(context): Shared,
    Path(id): Path<String>,
    Body(command): Body<api::ConversationCommand>,
) -> Result<Json<api::Conversation>, Refused> {
    use api::ConversationCommand as Command;
    let (row, bearer) = (visible(&context, &id).await?, Bearer::present()?);
    context.count_change(&bearer)?;
    let (verb, action) = match command {
        Command::Accept => ("accept", Action::Accept),
        Command::Decline => ("decline", Action::Decline),
        Command::Transfer { queue, agent } => {
            let (kind, name, action) = match (filled(queue), filled(agent)) {
                (Some(queue), None) => ("queue", queue.clone(), Action::ToQueue(queue.into())),
                (None, Some(agent)) => ("agent", agent.clone(), Action::ToAgent(agent.into())),
                _ => {
                    return Err(Refused::bad_request(
                        "the transfer target is missing or ambiguous",
                        "give either `queue` or `agent`",
                    ));
                }
            };
            if bearer.scope.is_clients() {
                context.permit_things(&bearer, std::iter::once((kind, name.as_str())))?;
            }
            ("transfer", action)
        }
        Command::Link { customer, case } => {
            let (customer, case) = (
                filled(customer),
                visible_case(&context, case).await?.map(|case| case.id),
            );
            if customer.is_none() && case.is_none() {
                return Err(Refused::bad_request(
                    "nothing to link",
                    "give `customer` or `case`",
                ));
            }
            // As in a call, an agent may choose any customer of the conversation's client.
            if acting_agent(&bearer).is_none() {
                context
                    .permit_things(&bearer, customer.iter().map(|id| ("customer", id.as_str())))?;
            }
            (
                "link",
                Action::Link {
                    customer: customer.map(Into::into),
                    case,
                },
            )
        }
        Command::Close { outcome, note } => (
            "close",
            Action::Close {
                outcome: filled(outcome),
                note: note.unwrap_or_default(),
            },
        ),
        Command::Retry { seq } => ("retry", Action::Retry(seq)),
        Command::Dismiss { seq } => ("dismiss", Action::Dismiss(seq)),
    };
    about(&format!("{verb} {}", row.id));
    conversation::act(&context, row.id, acting_agent(&bearer), action).await?;
    let row = conversation::conversation(&context, row.id).await?;
    Ok(Json(masked(&context, &bearer, &row)))
}

/// The ACD's explanations of a conversation's offers.
pub(super) async fn why(context: &NodeContext, id: &str) -> Result<Vec<api::Explanation>, Refused> {
    let id = visible(context, id).await?.id;
    let page = reading(context, move |rows| {
        rows.scan(
            Table::Explanation,
            &id.0.to_be_bytes(),
            None,
            limits::PAGE_MAX,
        )
    })
    .await?;
    let mut found: Vec<api::Explanation> = page
        .iter()
        .filter_map(|(_, value)| Some(view::acd::explanation(&decode_row(value)?)))
        .collect();
    let (scope, state) = (scope(), context.state.read());
    found.retain(|one| scope.sees(&state, Thing::Queue(&one.queue)));
    let is_seen = |agent: &str| !scope.is_clients() || scope.sees(&state, Thing::Agent(agent));
    for one in &mut found {
        one.call = id.to_string();
        one.candidates.retain(|one| is_seen(&one.agent));
        one.excluded.retain(|one| is_seen(&one.agent));
    }
    Ok(found)
}

pub(super) async fn sentence(context: &NodeContext, id: &str) -> Result<api::Sentence, Refused> {
    let row = visible(context, id).await?;
    Ok(api::Sentence {
        sentence: view::conversation::sentence(&masked(context, &Bearer::present()?, &row)),
    })
}

/// A hidden conversation is indistinguishable from a missing one.
async fn visible(context: &NodeContext, id: &str) -> Result<ConversationRow, Refused> {
    let id = id
        .parse()
        .map_err(|_| Refused::not_found(format!("interaction {id}")))?;
    let row = conversation::conversation(context, id).await?;
    scope()
        .sees_conversation(&row)
        .then_some(row)
        .ok_or_else(|| Refused::not_found(format!("interaction {id}")))
}

async fn visible_case(context: &NodeContext, id: Option<String>) -> Result<Option<Case>, Refused> {
    let Some(text) = filled(id) else {
        return Ok(None);
    };
    let (tenant, id) = (desk(context)?.0, text.parse::<CaseId>().ok());
    let case = reading(context, move |rows| read_case(rows, &tenant, id?)).await?;
    let sight = scope().of_cases(&context.state.read());
    case.filter(|case| sight.sees(case))
        .map(Some)
        .ok_or_else(|| Refused::not_found(format!("case {text}")))
}

pub(super) fn acting_agent(bearer: &Bearer) -> Option<AgentId> {
    let AccessScope::Agent(agent, _) = &bearer.scope else {
        return None;
    };
    Some(agent.clone())
}

/// The response filter masks numbers. This masks names, subjects and e-mail addresses.
fn masked(context: &NodeContext, bearer: &Bearer, row: &ConversationRow) -> api::Conversation {
    let now = context.now();
    let mut one = view::conversation::conversation(&context.state.read(), row, now);
    for (text, is_hidden) in [
        (&mut one.name, !bearer.sees_names()),
        (&mut one.subject, bearer.mask.hides_content()),
    ] {
        if is_hidden && !text.is_empty() {
            HIDDEN.clone_into(text);
        }
    }
    for address in one.claimed.iter_mut().chain([&mut one.address]) {
        if let Some(at) = address.rfind('@').filter(|_| !bearer.mask.is_open()) {
            address.replace_range(..at, HIDDEN);
        }
    }
    one
}

/// Masks the e-mail addresses that a server's error quotes, which may include a forwarding target.
fn mask_addresses(error: &str) -> String {
    let mask = |word: &str| match word.rsplit_once('@') {
        Some((_, domain)) => format!("{HIDDEN}@{domain}"),
        None => word.to_owned(),
    };
    error.split_inclusive([' ', '<']).map(mask).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bounce_reveals_no_address() {
        assert_eq!(
            mask_addresses("550 <Lee@a.example>: 李@b.example is unknown"),
            format!("550 <{HIDDEN}@a.example>: {HIDDEN}@b.example is unknown")
        );
    }
}
