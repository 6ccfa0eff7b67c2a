//! Fax-to-e-mail, as a job queue on the leader.

use std::sync::Arc;

use strowger_model::command::Command;
use strowger_model::conversation::{MessageId, read};
use strowger_model::fax::FaxChange;
use strowger_model::ids::InteractionId;
use strowger_model::operations::job::{EXPIRED, MAIL_TARGET};
use strowger_model::operations::restore_hold::HeldWork;
use strowger_platform::config::MailConfig;
use strowger_service::NodeContext;
use strowger_service::crm::customers::read_blocking;
use strowger_state::State;

use crate::delivery::email::{EmailAttachment, OutboundEmail, SmtpSender, connect};
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, commit};
use crate::notifications::limits;

/// E-mails received faxes while this node leads.
pub async fn run(context: Arc<NodeContext>, mail: Option<MailConfig>) {
    let sender = mail.as_ref().and_then(SmtpSender::from_config);
    let open = move |context, ()| FaxQueue { context, sender: sender.clone() };
    crate::jobs::run_on_leader(context, |_| vec![()], open).await;
}

struct FaxQueue {
    context: Arc<NodeContext>,
    sender: Option<SmtpSender>,
}

impl Queue for FaxQueue {
    fn spec(&self) -> Spec {
        let remedy = "check [mail] in the node file; the faxes remain stored";
        Spec {
            timeout: limits::EMAIL_JOB_TIMEOUT,
            ..Spec::new(JobKind::Fax, MAIL_TARGET, "cannot e-mail faxes", remedy)
        }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let state = self.context.state.read();
        let due = state.fax_mail.values().filter(|row| !is_on_restore_hold(&state, row.id));
        Ok(fetch.batch(due.map(|row| Job::new(row.id, row.id))))
    }

    async fn run(&self, job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        let Ok(id) = job.item.parse::<InteractionId>() else {
            return Ok(Outcome::Obsolete);
        };
        if is_on_restore_hold(&self.context.state.read(), id) {
            return Ok(Outcome::Postponed(limits::RESTORE_HOLD_RECHECK));
        }
        // Stored rows lag behind the state in memory.
        crate::jobs::wait_stored(&self.context).await;
        let stored = read_blocking(&self.context, move |rows| {
            let content = read::message(rows, MessageId { conversation: id, seq: 1 })?.content;
            let pdf = content.attachments.first()?.id;
            Some((read::conversation(rows, id)?, pdf, content.text))
        });
        let (row, pdf, warning) = match stored.await {
            Ok(Some(fax)) => fax,
            Ok(None) => return self.dead_letter(EXPIRED),
            Err(error) => return Err(Failure::temporary(error.0.what)),
        };
        let bytes = self.context.attachments.read(pdf).await;
        let Some(bytes) = bytes.map_err(|error| Failure::temporary(error.what))? else {
            return self.dead_letter(EXPIRED);
        };
        let line = row.account.name();
        let to = self.context.state.read().fax_line(&row.tenant, line).map(|line| line.email.clone());
        let Some(to) = to.filter(|to| !to.is_empty()) else {
            return self.dead_letter("the fax line was removed, or has no `email`");
        };
        let from = match row.party.address.as_str() {
            "" => "an unknown number",
            number => number,
        };
        let email = OutboundEmail {
            to: &to,
            id: format!("{id}.{}", row.started_at.0),
            subject: format!("{}, from {from}", row.subject),
            text: format!("New fax for {line} from {from}.\n{warning}\n"),
        };
        let pdf = EmailAttachment { name: format!("{id}.pdf"), media_type: "application/pdf", bytes };
        let sender = connect(self.sender.as_ref()).await?;
        attempt.claim().await?;
        sender.send(email, vec![pdf]).await?;
        Ok(Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, _: &Verdict) -> bool {
        let id = job.item.parse::<InteractionId>().ok();
        let Some(row) = id.and_then(|id| self.context.state.read().fax_mail.get(&id.0).cloned()) else {
            return true;
        };
        commit(&self.context, &Command::Fax(row.tenant, FaxChange::Mailed(row.id))).await
    }
}

impl FaxQueue {
    /// Fails the job permanently, which makes it a dead letter. Feature level 2 has no dead letters for faxes and would
    /// retry forever, so below level 3 the job is logged and dropped instead.
    fn dead_letter(&self, reason: &str) -> Result<Outcome, Failure> {
        if self.context.state.read().has_level(3) {
            return Err(Failure::permanent(reason));
        }
        tracing::warn!(reason, "fax not e-mailed");
        Ok(Outcome::Obsolete)
    }
}

fn is_on_restore_hold(state: &State, id: InteractionId) -> bool {
    state.meta.restore_hold.covers(&HeldWork::Notifications, id.index())
}
