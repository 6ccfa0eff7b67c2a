//! Runs the modem of one fax call on a blocking thread, and commits its result.

pub(crate) mod check;

use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::time::Duration;

use strowger_audio::recording::attachments::{Attachments, Upload};
use strowger_media::fax::link::Message;
use strowger_media::fax::{Modem, Program, Report, Settings};
use strowger_model::command::{Command, Reply};
use strowger_model::conversation::{
    Attachment, ConversationChange, ConversationParty, InboundMessage, Medium, MessageContent, read,
};
use strowger_model::fax::{FaxAttempt, FaxChange, header, subject};
use strowger_model::ids::{AccountId, CallId, TenantId};
use strowger_platform::operator_error::{OperatorError, code};
use tracing::{info, warn};

use crate::Shared;

/// Long enough for a leader election.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum length of a T.30 station ID.
const STATION_ID_MAX: usize = 20;

pub(crate) struct FaxTransfer {
    call: CallId,
    tenant: TenantId,
    line: String,
    sender: ConversationParty,
    attempt: Option<FaxAttempt>,
    settings: Settings,
    allows_t38: bool,
}

impl FaxTransfer {
    pub(crate) fn for_call(shared: &Shared, id: CallId) -> Option<Self> {
        let state = shared.state.read();
        let call = state.calls.get(&id)?;
        let (fax, site) = (call.fax()?, state.site(&call.tenant)?);
        let spec = site.faxes.get(&fax.line)?;
        let failures = fax.attempt.map_or(0, |attempt| attempt.failures);
        let number = site.fax_number(&fax.line).map_or("", String::as_str);
        Some(Self {
            call: id,
            tenant: call.tenant.clone(),
            line: fax.line.clone(),
            sender: state.fax_sender(call),
            attempt: fax.attempt,
            settings: Settings {
                station_id: number.chars().filter(|c| c.is_ascii_digit() || *c == '+').take(STATION_ID_MAX).collect(),
                header: spec.header.clone(),
                timezone: site.timezone.clone(),
                slow: failures > 0,
            },
            // Retries alternate between G.711 and T.38, because some carriers accept T.38 but fail to carry it.
            allows_t38: spec.t38 && failures.is_multiple_of(2),
        })
    }

    pub(crate) fn allows_t38(&self) -> bool {
        self.allows_t38
    }

    pub(crate) fn is_sending(&self) -> bool {
        self.attempt.is_some()
    }

    /// Runs the transfer, and blocks until the call can be ended. `attach` connects the modem's socket to the leg.
    pub(crate) fn run(&self, shared: &Shared, attach: impl FnOnce(&Arc<UnixDatagram>) -> bool) {
        let outcome = self.transmit(shared, attach);
        let committed = match (self.attempt, &outcome) {
            (Some(attempt), Ok((.., report))) => {
                let error = report.error.as_ref().map(|error| format!("{error} (pages confirmed: {})", report.pages));
                self.commit(shared, FaxChange::Transmitted { attempt, details: self.details(report), error })
            }
            (Some(attempt), Err(error)) => {
                self.commit(shared, FaxChange::Transmitted { attempt, details: Vec::new(), error: Some(error.clone()) })
            }
            (None, Ok((.., report))) if report.pages == 0 => return,
            (None, Ok((modem, _, report))) => self.store(shared, modem, report),
            (None, Err(error)) => Err(error.clone()),
        };
        match (committed, outcome) {
            (Ok(()), Ok((modem, link, _))) => {
                // Only after the commit, so that the sender never sees success for a fax that was not stored.
                let _ = Message::Stored.send(&link);
                modem.wait();
            }
            (Ok(()), Err(_)) => {}
            (Err(error), _) if self.is_sending() => {
                warn!(call = %self.call, %error, "cannot commit the fax result")
            }
            (Err(error), _) => {
                let what = format!("the fax of {} was not stored: {error}", self.call);
                let next = "fix the cause; the sender saw a failure and has to resend";
                shared.alarms.warning(code::FAX_LOST, shared.node.to_string(), what, next);
            }
        }
    }

    fn transmit(
        &self,
        shared: &Shared,
        attach: impl FnOnce(&Arc<UnixDatagram>) -> bool,
    ) -> Result<(Modem, Arc<UnixDatagram>, Report), String> {
        let tiff = self.attempt.map(|attempt| load_tiff(shared, attempt)).transpose()?;
        let (mut modem, link) = Program::current()
            .spawn_modem(self.settings.clone(), tiff.as_deref())
            .map_err(|error| error.to_string())?;
        drop(tiff);
        let link = Arc::new(link);
        if !attach(&link) {
            let _ = Message::Hangup.send(&link);
        }
        let report = modem.report().map_err(|error| error.to_string())?;
        info!(call = %self.call, pages = report.pages, t38 = report.t38, error = report.error.as_deref(), "fax session ended");
        Ok((modem, link, report))
    }

    fn store(&self, shared: &Shared, modem: &Modem, report: &Report) -> Result<(), String> {
        let file = self.upload(shared, modem.pdf().map_err(|error| error.to_string())?)?;
        let mut content = MessageContent { attachments: vec![file], ..MessageContent::default() };
        content.headers.extend(self.details(report));
        content.headers.insert(header::PAGES.to_owned(), report.pages.to_string());
        let mut subject = subject(report.pages);
        if let Some(error) = &report.error {
            subject += " (partial)";
            content.text = format!("Pages may be missing: {error}.");
            content.headers.insert(header::PARTIAL.to_owned(), error.clone());
        }
        let account = AccountId::new(Medium::Fax, &self.line);
        let message =
            InboundMessage { account, from: self.sender.clone(), subject, content, ..InboundMessage::default() };
        self.commit(shared, FaxChange::Received(Box::new(message)))?;
        shared.alarms.clear(code::FAX_LOST, &shared.node.to_string());
        Ok(())
    }

    fn upload(&self, shared: &Shared, pdf: Vec<u8>) -> Result<Attachment, String> {
        let upload = Upload {
            conversation: None,
            name: "fax.pdf".to_owned(),
            media_type: "application/pdf".to_owned(),
            content: pdf.into(),
        };
        let commit = move |change: ConversationChange| async move {
            let command = Command::Conversation { tenant: self.tenant.clone(), change: Box::new(change) };
            let reason = match propose(shared, &command).await {
                Ok(Reply::Conversation(reply)) => return Ok(reply.attachment),
                Ok(other) => format!("unexpected reply {other:?}"),
                Err(reason) => reason,
            };
            Err(OperatorError::new(code::FAX_LOST, reason, "check quorum"))
        };
        let stored = shared.runtime.block_on(attachments(shared).upload(&shared.state, upload, commit));
        stored.map_err(|error| error.what)
    }

    fn details(&self, report: &Report) -> Vec<(String, String)> {
        let details = [
            (header::CALL, self.call.to_string()),
            (header::TRANSPORT, if report.t38 { "t38" } else { "g711" }.to_owned()),
            (header::BIT_RATE, report.bit_rate.to_string()),
            (header::REMOTE_ID, report.remote_id.clone()),
        ];
        details.map(|(name, value)| (name.to_owned(), value)).into()
    }

    fn commit(&self, shared: &Shared, change: FaxChange) -> Result<(), String> {
        let command = Command::Fax(self.tenant.clone(), change);
        shared.runtime.block_on(propose(shared, &command)).map(drop)
    }
}

fn load_tiff(shared: &Shared, attempt: FaxAttempt) -> Result<Vec<u8>, String> {
    const DELETED: &str = "the document was deleted";
    let message = read::message(&*shared.cluster.rows(), attempt.message).ok_or(DELETED)?;
    let mut files = message.content.attachments.iter();
    let tiff = files.find(|file| file.media_type == "image/tiff").ok_or(DELETED)?;
    let content = shared.runtime.block_on(attachments(shared).read(tiff.id));
    content.map_err(|error| error.what)?.ok_or_else(|| DELETED.to_owned())
}

fn attachments(shared: &Shared) -> Attachments {
    Attachments::new(&shared.cluster, shared.disk.dir())
}

async fn propose(shared: &Shared, command: &Command) -> Result<Reply, String> {
    match shared.commands.propose_with_retry(command, COMMIT_TIMEOUT).await {
        Ok(Reply::Refused(refusal)) => Err(refusal.to_string()),
        other => other.map_err(|error| error.to_string()),
    }
}
