//! Conversations for agents and supervisors: one conversation and its operations.

pub mod attachments;
pub mod chat;
pub mod connectors;
pub mod lists;
pub mod messages;
pub mod sms;
pub mod unsubscribe;

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_core::conversation::{ConversationAction as Action, ConversationRow};
use strowger_core::crm::Case;
use strowger_core::crm::case::CaseOwner;
use strowger_service::crm::customers::non_blank;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::security::principal::set_audit_target;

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
    interaction_typing => typing,
    interaction_delete => remove,
    interaction_problems => lists::problems,
    interaction_inbox => lists::inbox,
}

pub async fn show(
    reader: Reader,
    Path(id): Path<String>,
) -> Result<Json<api::Conversation>, ApiError> {
    let (reader, row) = reader.open_conversation(&id).await?;
    Ok(Json(reader.conversation(&row)))
}

pub async fn typing(
    reader: Reader,
    Path(id): Path<String>,
    Body(indicator): Body<api::ChatTyping>,
) -> Result<Json<api::ChatTyping>, ApiError> {
    reader.set_typing(&reader.find::<ConversationRow>(&id)?, indicator.typing);
    Ok(Json(indicator))
}

pub async fn remove(
    reader: Reader,
    Path(id): Path<String>,
) -> Result<Json<api::Conversation>, ApiError> {
    let row = reader.find::<ConversationRow>(&id)?;
    reader.act(&row, Action::Delete).await?;
    Ok(Json(reader.conversation(&row)))
}

pub async fn command(
    reader: Reader,
    Path(id): Path<String>,
    Body(command): Body<api::ConversationCommand>,
) -> Result<Json<api::Conversation>, ApiError> {
    use api::ConversationCommand as Command;
    let row = reader.find::<ConversationRow>(&id)?;
    reader.count_change()?;
    let (verb, action) = match command {
        Command::Accept => ("accept", Action::Accept),
        Command::Script { script, answers } => {
            reader.require_level(3, "agent scripts on text channels")?;
            let answers = reader.unmask_answers(&script, answers);
            ("script", Action::Script(script, answers))
        }
        Command::Decline => ("decline", Action::Decline),
        Command::Transfer { queue, agent } => {
            let (kind, name, action) = match (non_blank(queue), non_blank(agent)) {
                (Some(queue), None) => ("queue", queue.clone(), Action::ToQueue(queue.into())),
                (None, Some(agent)) => ("agent", agent.clone(), Action::ToAgent(agent.into())),
                _ => {
                    return Err(ApiError::bad_request(
                        "the transfer target is missing or ambiguous",
                        "give either `queue` or `agent`",
                    ));
                }
            };
            if reader.scope.is_client_scope() {
                reader.permit_resources(std::iter::once((kind, name.as_str())))?;
            }
            if let Some(owner) = CaseOwner::parse(&format!("{kind}:{name}")) {
                reader.permit_owner(&owner)?;
            }
            ("transfer", action)
        }
        Command::Link { customer, case } => {
            let (customer, case) = (
                non_blank(customer),
                visible_case(&reader, case)?.map(|case| case.id),
            );
            if customer.is_none() && case.is_none() {
                return Err(ApiError::bad_request(
                    "nothing to link",
                    "give `customer` or `case`",
                ));
            }
            // As in a call, an agent may choose any customer of the conversation's client.
            if reader.agent().is_none() {
                reader.permit_resources(customer.iter().map(|id| ("customer", id.as_str())))?;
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
                outcome: non_blank(outcome),
                note: note.unwrap_or_default(),
            },
        ),
        Command::Retry { seq } => ("retry", Action::Retry(seq)),
        Command::Dismiss { seq } => ("dismiss", Action::Dismiss(seq)),
    };
    set_audit_target(&format!("{verb} {}", row.id));
    reader.act(&row, action).await?;
    reader.reload(&row).await.map(Json)
}

fn visible_case(reader: &Reader, id: Option<String>) -> Result<Option<Case>, ApiError> {
    non_blank(id).map(|id| reader.find(&id)).transpose()
}
