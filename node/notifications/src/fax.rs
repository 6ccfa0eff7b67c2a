//! Fax-to-e-mail. The leader sends, and then commits that; a successor may repeat a message with the same Message-ID.

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_core::conversation::{MessageId, read};
use strowger_core::fax::{FaxChange, FaxMailRow};
use strowger_core::operations::restore_hold::HeldWork;
use strowger_core::state::State;
use strowger_core::state::command::Command;
use strowger_delivery::email::{EmailAttachment, OutboundEmail, SmtpSender};
use strowger_platform::alarms::Severity;
use strowger_platform::config::MailConfig;
use strowger_platform::fault::code;
use strowger_service::NodeContext;
use strowger_service::crm::customers::read_blocking;
use tokio::time::Instant;

use crate::limits;
use crate::voicemail::retry_delay;

const ALARM: &str = "fax";

/// Mails received faxes while this node leads.
pub async fn run(context: Arc<NodeContext>, mail: Option<MailConfig>) {
    let way = mail.as_ref().and_then(SmtpSender::from_config);
    // Failures and next attempt, by fax.
    let mut backoff = BTreeMap::<u64, (u32, Instant)>::new();
    let leads = || context.cluster.is_caught_up_leader() && context.cluster.lease_valid();
    loop {
        backoff.retain(|id, _| leads() && context.state.read().fax_mail.contains_key(id));
        if backoff.is_empty() {
            context.conditions.clear(code::FAX_MAIL, ALARM);
            context.until(|state| due(state).next().is_some()).await;
        }
        tokio::time::sleep(limits::MAIL_LOOK).await;
        let pending: Vec<FaxMailRow> = due(&context.state.read()).cloned().collect();
        for fax in pending {
            let (failures, next) = backoff
                .get(&fax.id.0)
                .copied()
                .unwrap_or((0, Instant::now()));
            if next <= Instant::now()
                && leads()
                // A hold may have been applied since the list was read.
                && due(&context.state.read()).any(|row| row.id == fax.id)
                && let Err(error) = deliver(&context, way.as_ref(), &fax).await
            {
                let what = format!(
                    "cannot e-mail fax {}: {}",
                    fax.id,
                    error.replace(char::is_control, " ")
                );
                let remedy = "check [mail] in the node file and the fax line's `email`; the fax remains stored";
                context
                    .conditions
                    .raise(code::FAX_MAIL, ALARM, Severity::Warning, what, remedy);
                backoff.insert(
                    fax.id.0,
                    (failures + 1, Instant::now() + retry_delay(failures)),
                );
            }
        }
    }
}

/// The faxes to mail, without those that a restore holds.
fn due(state: &State) -> impl Iterator<Item = &FaxMailRow> {
    let hold = &state.meta.restore_hold;
    state
        .fax_mail
        .values()
        .filter(move |row| !hold.covers(&HeldWork::Notifications, row.id.index()))
}

/// A deleted fax, or one whose line has no `email` any more, is just taken off the list.
async fn deliver(
    context: &NodeContext,
    way: Option<&SmtpSender>,
    fax: &FaxMailRow,
) -> Result<(), String> {
    let (id, index) = (fax.id, context.state.read().meta.index);
    let to = context
        .state
        .read()
        .fax_line(&fax.tenant, &fax.line)
        .map(|line| line.email.clone())
        .unwrap_or_default();
    // Stored rows lag behind the state in memory.
    context.cluster.wait_applied(index).await;
    let stored = read_blocking(context, move |rows| {
        let content = read::message(
            rows,
            MessageId {
                conversation: id,
                seq: 1,
            },
        )?
        .content;
        Some((
            read::conversation(rows, id)?,
            read::attachment_bytes(rows, content.attachments.first()?.id)?,
            content.text,
        ))
    });
    if let Some((row, bytes, warning)) = stored
        .await
        .map_err(|refused| refused.0.to_string())?
        .filter(|_| !to.is_empty())
    {
        let sender = if row.party.address.is_empty() {
            "an unknown number"
        } else {
            row.party.address.as_str()
        };
        let letter = OutboundEmail {
            to: &to,
            id: format!("{id}.{}", row.started_at.0),
            subject: format!("{}, from {sender}", row.subject),
            text: format!("New fax for {} from {sender}.\n{warning}\n", fax.line),
        };
        let pdf = EmailAttachment {
            name: format!("{id}.pdf"),
            kind: "application/pdf",
            bytes,
        };
        way.ok_or("no mail server is configured in the node file")?
            .send(letter, vec![pdf])
            .await?;
    }
    let mailed = Command::Fax(fax.tenant.clone(), FaxChange::Mailed(id));
    context
        .commands
        .propose_with_retry(&mailed, limits::COMMIT_DEADLINE)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}
