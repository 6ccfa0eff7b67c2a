//! Adapts an account's outbox to the job runner's queue interface. The state machine tracks claims, attempts and
//! ordering.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_model::conversation::{Attachment, ConversationRow, Medium, Message, MessageId, SendResult, read};
use strowger_model::limits::LABEL_BYTES;
use strowger_platform::operator_error::code;
use strowger_service::conversation;
use tokio::time::{Instant, timeout};

use crate::channels::connector::{REMEDY, Session, error_text};
use crate::channels::limits;
use crate::channels::sms::receipt_monitor::ReceiptMonitor;
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict};

/// The protocol that sends an account's messages, one at a time.
pub(crate) trait Transport: Send + Sync + 'static {
    /// The protocol name shown in the alarm.
    const PROTOCOL: &'static str;
    /// The receiver deduplicates, so a message with an unknown outcome is sent again.
    const DEDUPLICATES: bool = false;

    /// Connects or paces before each claim, so that no message is claimed while the provider is down. Cancel-safe.
    fn ready(&self, _session: &Session) -> impl Future<Output = Result<(), Failure>> + Send {
        async { Ok(()) }
    }

    /// Checks the provider while nothing is due.
    fn probe(&self, _session: &Session) -> impl Future<Output = Result<(), Failure>> + Send {
        async { Ok(()) }
    }

    /// Makes one attempt, and returns the provider's id of each part.
    fn send(
        &self,
        session: &Session,
        row: &ConversationRow,
        message: &Message,
    ) -> impl Future<Output = Result<Vec<String>, Failure>> + Send;
}

impl Session {
    /// Sends the outbox. Never returns.
    pub(crate) async fn run_outbox(&self, transport: impl Transport) {
        let outbox = Outbox {
            session: self.clone(),
            transport,
            claimed: Mutex::default(),
            provider_ids: Mutex::default(),
            receipts: Mutex::default(),
            probe_at: Mutex::new(Instant::now()),
        };
        Box::pin(crate::jobs::run(Arc::clone(&self.context), Arc::new(outbox))).await;
    }

    /// Waits until the result of the message in flight, if any, is committed. Its receipt may arrive before that.
    pub(crate) async fn wait_settled(&self) {
        let mut in_flight = self.in_flight.subscribe();
        if *in_flight.borrow_and_update() {
            let _ = timeout(limits::RESPONSE_TIMEOUT, in_flight.changed()).await;
        }
    }

    /// The attachments of a message, with their content.
    pub(crate) async fn attachments(&self, message: &Message) -> Result<Vec<(Attachment, Vec<u8>)>, Failure> {
        let mut files = Vec::new();
        for file in &message.content.attachments {
            let bytes = conversation::download(&self.context, file.id).await;
            files.push((file.clone(), bytes.map_err(error_text).map_err(Failure::temporary)?));
        }
        Ok(files)
    }
}

struct Outbox<T> {
    session: Session,
    transport: T,
    /// Passed from `fetch` to `run`.
    claimed: Mutex<Option<(ConversationRow, Message)>>,
    /// Passed from `run` to `settle`.
    provider_ids: Mutex<Vec<String>>,
    receipts: Mutex<ReceiptMonitor>,
    probe_at: Mutex<Instant>,
}

impl<T: Transport> Queue for Outbox<T> {
    fn spec(&self) -> Spec {
        let alarm_key = format!("{} {}", self.session.id, T::PROTOCOL);
        let alarm = format!("connector {alarm_key} is failing");
        Spec {
            alarm_key,
            timeout: limits::STALL_TIMEOUT,
            debounce: limits::OUTBOX_DEBOUNCE,
            ..Spec::new(JobKind::Message, self.session.id.as_str(), alarm, REMEDY)
        }
    }

    async fn fetch(&self, _fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let mut batch = Batch::default();
        let is_probe_due = *self.probe_at.lock() <= Instant::now();
        if self.due_in() == Some(Duration::ZERO) {
            batch.jobs.extend(self.claim().await.inspect_err(|_| self.schedule_probe(Duration::ZERO))?);
        } else if is_probe_due {
            self.transport.probe(&self.session).await?;
            self.schedule_probe(limits::PROBE_INTERVAL);
        }
        let probe_in = self.probe_at.lock().duration_since(Instant::now());
        batch.next_fetch_in = Some(self.due_in().map_or(probe_in, |due_in| due_in.min(probe_in)));
        Ok(batch)
    }

    async fn run(&self, _job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        let Some((row, message)) = self.claimed.lock().take() else {
            return Ok(Outcome::Postponed(Duration::ZERO));
        };
        if !T::DEDUPLICATES {
            attempt.claim().await?;
        }
        self.session.in_flight.send_replace(true);
        let mut ids = self.transport.send(&self.session, &row, &message).await?;
        ids.retain(|id| id.len() <= LABEL_BYTES);
        *self.provider_ids.lock() = ids;
        if self.session.id.medium() == Medium::Sms && self.receipts.lock().watch(message.id) {
            return Ok(Outcome::Unconfirmed);
        }
        Ok(Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, verdict: &Verdict) -> bool {
        let Some(id) = MessageId::parse(&job.item) else {
            return true;
        };
        let (session, result) = (&self.session, self.result(verdict.clone()));
        if let Err(error) = conversation::settle(&session.context, &session.id, id, result).await {
            if [code::NO_QUORUM, code::OUTCOME_UNKNOWN, code::BUSY].contains(&&*error.0.code) {
                return false;
            }
            tracing::warn!(%id, error = error.0.what, "cannot record a delivery result");
        }
        self.schedule_probe(limits::PROBE_INTERVAL);
        session.in_flight.send_replace(false);
        true
    }
}

impl<T: Transport> Outbox<T> {
    async fn claim(&self) -> Result<Option<Job>, Failure> {
        let session = &self.session;
        // A timeout is not a failure: the transport may be waiting for a connector that raises its own alarm.
        let Ok(ready) = timeout(limits::PROBE_INTERVAL, self.transport.ready(session)).await else {
            return Ok(None);
        };
        ready?;
        self.check_receipts()?;
        let claim = conversation::claim(&session.context, &session.id, 1, limits::CLAIM_LEASE, T::DEDUPLICATES);
        let Ok(mut claimed) = claim.await else {
            // A cluster error must not open the provider's circuit breaker.
            tokio::time::sleep(limits::CLAIM_RETRY).await;
            return Ok(None);
        };
        let job = claimed
            .last()
            .map(|(row, message)| Job { attempts: message.attempts.saturating_sub(1), ..Job::new(message.id, row.id) });
        *self.claimed.lock() = claimed.pop();
        Ok(job)
    }

    fn check_receipts(&self) -> Result<(), Failure> {
        let rows = self.session.context.cluster.rows();
        self.receipts.lock().check(self.session.spec.sms.protocol, |id| {
            read::message(&*rows, id).map(|message| (message.status, message.error))
        })
    }

    fn result(&self, verdict: Verdict) -> SendResult {
        let result = match verdict {
            Verdict::Done => SendResult::Sent(self.provider_ids.lock().clone()),
            Verdict::Retry { after, error, counts_as_attempt } => {
                let after_ms = u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
                match counts_as_attempt {
                    true => SendResult::Retry { after_ms, error },
                    false => SendResult::Released { after_ms, error },
                }
            }
            Verdict::Failed(error) => SendResult::Failed(error),
            Verdict::Unknown(error) => SendResult::Unknown(error),
        };
        result.at_level(self.session.context.state.read().meta.feature_level)
    }

    fn due_in(&self) -> Option<Duration> {
        let Session { context, tenant, id, .. } = &self.session;
        let due = context.state.read().next_claim_at(&(tenant.clone(), id.clone()))?;
        Some(Duration::from_millis(due.since(context.now())))
    }

    fn schedule_probe(&self, delay: Duration) {
        *self.probe_at.lock() = Instant::now() + delay;
    }
}
