//! The conversation API for agents and supervisors: its routes, and the operations on a single conversation.

pub mod agent_work;
pub mod attachments;
pub mod chat;
pub mod commands;
pub mod connectors;
pub mod lists;
pub mod mail_imports;
pub mod messages;
pub mod sms;
pub mod unsubscribe;

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::conversation::{ConversationAction as Action, ConversationRow};
use strowger_model::crm::Case;
use strowger_service::crm::customers::non_blank;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;

routes! {
    interaction_list => lists::list,
    interaction_show => show,
    interaction_transcript => messages::list,
    interaction_attachment => attachments::download,
    interaction_preview => attachments::preview,
    interaction_imports => mail_imports::list,
    interaction_send => messages::start,
    interaction_reply => messages::send,
    attachment_upload => attachments::upload,
    interaction_upload => attachments::attach,
    interaction_draft => messages::draft,
    interaction_save_draft => messages::save_draft,
    interaction_command => commands::single,
    interaction_bulk => commands::bulk,
    interaction_typing => typing,
    interaction_delete => remove,
    interaction_problems => lists::problems,
    interaction_inbox => lists::inbox,
    interaction_dismiss_notice => agent_work::dismiss_notice,
    interaction_compose_draft => agent_work::draft,
    interaction_save_compose_draft => agent_work::save_draft,
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Conversation>, ApiError> {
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

pub async fn remove(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Conversation>, ApiError> {
    let row = reader.find::<ConversationRow>(&id)?;
    idempotency::prepare_response(&reader.conversation(&row));
    reader.act(&row, Action::Delete).await?;
    Ok(Json(reader.conversation(&row)))
}

fn visible_case(reader: &Reader, id: Option<String>) -> Result<Option<Case>, ApiError> {
    non_blank(id).map(|id| reader.find(&id)).transpose()
}
