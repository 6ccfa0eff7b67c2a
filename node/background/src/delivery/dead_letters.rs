//! Dead letters of webhooks and CRM write-backs below feature level 3. From level 3, job rows replace them.

use strowger_model::command::{Command, Reply};
use strowger_model::ids::TenantId;
use strowger_model::operations::dead_letter::{DeadLetterChange, Delivery};
use strowger_service::NodeContext;

use crate::delivery::limits;

/// Adds a dead letter. Returns false if the list is full or the commit failed, in which case the job must stay in its
/// source queue.
pub async fn add(context: &NodeContext, tenant: &TenantId, delivery: Delivery, reason: &str) -> bool {
    let change = DeadLetterChange::Rejected(tenant.clone(), Box::new(delivery), reason.to_owned());
    let reply = context.commands.propose(&Command::DeadLetters(change), limits::COMMIT_DEADLINE).await;
    matches!(reply, Ok(Reply::Done))
}
