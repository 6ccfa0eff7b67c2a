//! An agent's own notices, and their draft of a new message.

use axum::extract::Path;
use axum::{Extension, Json};
use strowger_api as api;
use strowger_model::conversation::{ComposeDraft, ConversationChange as Change, ConversationRow};
use strowger_model::ids::AgentId;
use strowger_platform::masking::MaskExempt;
use strowger_service::crm::customers::non_blank;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;

/// The draft is not masked, or the agent would send the masked text.
type Draft = (Extension<MaskExempt>, Json<api::NewConversationDraft>);

fn own_id(reader: &Reader, id: &str) -> Result<AgentId, ApiError> {
    reader.agent().filter(|agent| agent.as_str() == id).ok_or_else(|| ApiError::not_found(format!("agent {id}")))
}

pub async fn dismiss_notice(reader: Reader, Path(id): Path<String>) -> Result<Json<api::AgentInbox>, ApiError> {
    let agent = reader.agent().ok_or_else(|| ApiError::not_found(format!("notice about {id}")))?;
    let row: ConversationRow = reader.with_queue_history().find(&id)?;
    reader.change_own_inbox(Change::DismissNotice(agent.clone(), row.id)).await?;
    reader.inbox(agent, None).await.map(Json)
}

pub async fn draft(reader: Reader, Path(id): Path<String>) -> Result<Draft, ApiError> {
    own_id(&reader, &id)?;
    let ComposeDraft { dedup, account, to, cc, subject, text, customer, case } = reader.compose_draft();
    let (customer, case) = (customer.map(|id| id.to_string()), case.map(|id| id.to_string()));
    let draft =
        api::NewConversationDraft { id: dedup, account: account.to_string(), to, cc, subject, text, customer, case };
    Ok((Extension(MaskExempt), Json(draft)))
}

pub async fn save_draft(
    reader: Reader,
    Path(id): Path<String>,
    Body(new): Body<api::NewConversationDraft>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let agent = own_id(&reader, &id)?;
    let api::NewConversationDraft { id: dedup, account, to, cc, subject, text, customer, case } = new;
    let case =
        non_blank(case).map(|id| id.parse().map_err(|_| ApiError::not_found(format!("case {id}")))).transpose()?;
    let customer = non_blank(customer).map(Into::into);
    let draft = ComposeDraft { dedup, account: account.into(), to, cc, subject, text, customer, case };
    reader.change_own_inbox(Change::SaveComposeDraft(agent, Box::new(draft))).await?;
    Ok(Json(serde_json::json!({ "agent": id })))
}
