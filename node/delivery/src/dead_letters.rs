//! Moves a rejected message to the dead-letter list, for webhook senders and CRM writers.

use strowger_core::ids::TenantId;
use strowger_core::operations::dead_letter::{DeadLetterChange, Delivery};
use strowger_core::state::command::{Command, Rejection, Reply};
use strowger_service::NodeContext;

use crate::limits;

/// Commits a dead letter. After an error the sender must retry the message, or it would be lost.
pub async fn add(
    context: &NodeContext,
    tenant: &TenantId,
    delivery: Delivery,
    reason: &str,
) -> Result<(), String> {
    let change = DeadLetterChange::Rejected(tenant.clone(), Box::new(delivery), reason.to_owned());
    match context
        .commands
        .propose(&Command::DeadLetters(change), limits::COMMIT_DEADLINE)
        .await
    {
        Ok(Reply::Refused(Rejection::Conflict(full))) => {
            Err(format!("rejected ({reason}), and {full}"))
        }
        Ok(Reply::Refused(_)) | Err(_) => Err(format!("rejected ({reason})")),
        Ok(_) => Ok(()),
    }
}
