//! Voicemail-to-e-mail, as a job queue on the leader.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use strowger_audio::recording::assembly::Layout;
use strowger_media::Clip;
use strowger_model::command::{Command, VoicemailChange};
use strowger_model::ids::RecordingId;
use strowger_model::ivr::announcement::Language;
use strowger_model::operations::job::MAIL_TARGET;
use strowger_model::operations::restore_hold::HeldWork;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_platform::config::MailConfig;
use strowger_service::NodeContext;

use crate::delivery::email::{EmailAttachment, OutboundEmail, SmtpSender, connect};
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, commit};
use crate::notifications::limits;

/// E-mails voicemail while this node leads.
pub async fn run(context: Arc<NodeContext>, mail: Option<MailConfig>) {
    let sender = mail.as_ref().and_then(SmtpSender::from_config);
    context.without_mail.store(sender.is_none(), Ordering::Relaxed);
    let open = move |context, ()| VoicemailQueue { context, sender: sender.clone() };
    crate::jobs::run_on_leader(context, |_| vec![()], open).await;
}

struct VoicemailQueue {
    context: Arc<NodeContext>,
    sender: Option<SmtpSender>,
}

/// A voicemail with its mailbox's settings.
struct Notification {
    row: VoicemailRow,
    to: String,
    language: Language,
    timezone: String,
}

impl Queue for VoicemailQueue {
    fn spec(&self) -> Spec {
        let remedy = "check [mail] in the node file; the messages remain in their mailboxes";
        Spec {
            timeout: limits::EMAIL_JOB_TIMEOUT,
            ..Spec::new(JobKind::Voicemail, MAIL_TARGET, "cannot e-mail voicemail", remedy)
        }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let state = self.context.state.read();
        let rows = state.voicemails_to_email().map(|(row, _)| row);
        let jobs = rows.filter(|row| row.is_message()).map(Job::for_voicemail);
        Ok(fetch.batch(jobs))
    }

    async fn run(&self, job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        let Some(row) = self.row(job) else {
            return Ok(Outcome::Obsolete);
        };
        if let Some(delay) = self.send_delay(&row) {
            return Ok(Outcome::Postponed(delay));
        }
        let (id, left_at) = (row.id, row.left_at);
        let notification = self
            .notification(row)
            .ok_or_else(|| Failure::permanent("the voicemail box was removed, or has no `email`"))?;
        let sender = connect(self.sender.as_ref()).await?;
        let wav = EmailAttachment { name: format!("{id}.wav"), media_type: "audio/wav", bytes: self.wav(id).await? };
        let (subject, text) = compose(&notification);
        let email = OutboundEmail {
            to: std::slice::from_ref(&notification.to),
            // A restored or new cluster reuses recording ids, so the Message-ID also includes the time.
            id: format!("{id}.{}", left_at.0),
            subject,
            text,
        };
        attempt.claim().await?;
        sender.send(email, vec![wav]).await?;
        Ok(Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, _: &Verdict) -> bool {
        let Some(row) = self.row(job).filter(|row| row.is_mail_due) else {
            return true;
        };
        let mailed =
            Command::Voicemail { tenant: row.tenant, message: row.id, change: VoicemailChange::Mailed(row.mailbox) };
        commit(&self.context, &mailed).await
    }
}

impl VoicemailQueue {
    /// The job's voicemail; `None` once it has been deleted or forwarded to another mailbox.
    fn row(&self, job: &Job) -> Option<VoicemailRow> {
        let state = self.context.state.read();
        let row = state.voicemail(job.entity.parse().ok()?)?;
        (Job::for_voicemail(row).item == job.item).then(|| row.clone())
    }

    /// How long to postpone the e-mail, either because notifications are on hold after a restore, or because the end of
    /// the audio may not be on disk yet.
    fn send_delay(&self, row: &VoicemailRow) -> Option<Duration> {
        // The clock may have stepped back.
        let age_ms = self.context.now().distance(row.ended_at?);
        let state = self.context.state.read();
        if state.meta.restore_hold.covers(&HeldWork::Notifications, row.id.index()) {
            return Some(limits::RESTORE_HOLD_RECHECK);
        }
        limits::RECORDING_SETTLED_MS.checked_sub(age_ms).map(Duration::from_millis)
    }

    fn notification(&self, row: VoicemailRow) -> Option<Notification> {
        let state = self.context.state.read();
        let mailbox = (row.tenant.clone(), row.mailbox.clone());
        Some(Notification {
            // A removed mailbox's name may have been reassigned.
            to: state.email_of(&mailbox).filter(|_| row.removal.is_none())?.to_owned(),
            language: state.mailbox_spec(&mailbox)?.language,
            timezone: state.site(&row.tenant)?.timezone.clone(),
            row,
        })
    }

    /// The audio as a mono WAV file.
    async fn wav(&self, id: RecordingId) -> Result<Vec<u8>, Failure> {
        let catalog = self.context.recordings();
        let layout = Layout::find(&catalog.cluster, id).await;
        let available: u64 = layout.chunks.iter().map(|part| part.samples).sum();
        if catalog.row(id).is_none_or(|row| available < row.samples.max(1)) {
            return Err(match Layout::is_missing_everywhere(&catalog.cluster, id).await {
                true => Failure::permanent("the audio is lost"),
                false => Failure::temporary("no reachable node has the audio"),
            });
        }
        let range = 0..layout.samples;
        let (pcm, is_complete) = layout.checked_mono_audio(&catalog, id, &range).await;
        if !is_complete {
            return Err(Failure::temporary("part of the audio is unreadable"));
        }
        Ok(Clip::from_pcm(pcm).to_wav())
    }
}

/// The e-mail's subject and body, in the mailbox's language.
fn compose(notification: &Notification) -> (String, String) {
    let (row, from) = (&notification.row, &notification.row.from);
    let number = Some(&from.number).filter(|number| !from.hidden && !number.is_empty());
    // The caller ID is untrusted, and must not inject headers.
    let number = number.map(|number| number.replace(char::is_control, " "));
    let left_at = row.left_at.timestamp().unwrap_or(Timestamp::MAX);
    let timezone = TimeZone::get(&notification.timezone).unwrap_or(TimeZone::UTC);
    let left_at = left_at.to_zoned_datetime(timezone);
    let left_at = left_at.strftime("%Y-%m-%d %H:%M").to_string();
    let (seconds, mailbox) = (row.length_ms().div_ceil(1_000), &row.mailbox);
    match notification.language {
        Language::En | Language::Pack(_) => {
            let number = number.unwrap_or_else(|| "an unknown number".to_owned());
            (
                format!("Voicemail from {number}"),
                format!("New voicemail for {mailbox} from {number}.\n\n{left_at}, {seconds} s\n"),
            )
        }
        Language::Zh => {
            let number = number.unwrap_or_else(|| "未知号码".to_owned());
            (format!("{number} 的留言"), format!("{number} 给 {mailbox} 留言。\n\n{left_at}，{seconds} 秒\n"))
        }
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::call::Caller;
    use strowger_model::ids::CallId;
    use strowger_model::time::TimeMs;

    use super::*;

    fn notification() -> Notification {
        let row = VoicemailRow {
            id: RecordingId(77),
            tenant: "t".into(),
            mailbox: "1001".into(),
            from: Caller {
                number: "+4930555\r\nBcc: all@example.com".to_owned(),
                display: String::new(),
                extension: None,
                trunk: None,
                e164: None,
                hidden: false,
            },
            to: "1001".to_owned(),
            customer: None,
            call: CallId(76),
            left_at: TimeMs(1_798_122_600_000),
            ended_at: Some(TimeMs(1_798_122_612_000)),
            played_at: None,
            is_greeting: false,
            is_mail_due: true,
            is_lost: false,
            removal: None,
            greeting: strowger_model::voicemail::mailbox::GreetingKind::default(),
            is_kept: false,
            awaits_silence_check: false,
        };
        Notification {
            row,
            to: "anna@example.com".to_owned(),
            language: Language::En,
            timezone: "Europe/Berlin".to_owned(),
        }
    }

    #[test]
    fn caller_id_cannot_inject_headers() {
        assert!(!compose(&notification()).0.contains(['\r', '\n']));
    }

    #[test]
    fn email_shows_caller_and_duration_but_no_withheld_number() {
        let mut notification = notification();
        notification.row.from.number = "+4930555".to_owned();
        let (subject, text) = compose(&notification);
        assert_eq!(subject, "Voicemail from +4930555");
        assert!(text.contains("for 1001") && text.contains(", 12 s"), "{text}");
        notification.row.from.hidden = true;
        notification.language = Language::Zh;
        assert_eq!(compose(&notification).0, "未知号码 的留言");
    }
}
