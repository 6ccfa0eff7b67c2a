//! Detects account errors that appear only in delivery receipts, and then allows only one text at a time, as a probe.
//!
//! Any node may record a receipt, so receipts are read from the stored messages.

use std::time::Duration;

use strowger_model::conversation::{MessageId, MessageStatus};
use strowger_platform::external_error::{Backoff, Failure, Scope};
use tokio::time::Instant;

use super::{SmsProtocol, gateway_errors, limits};

/// Backoff between probes. It is long, because each probe is a real text.
const PROBE_BACKOFF: Backoff = Backoff::from_secs(30, 900);

#[derive(Default)]
pub(crate) struct ReceiptMonitor {
    /// The texts being monitored, in send order. Receipt order would mislead, since failures are reported sooner than
    /// deliveries.
    watched: Vec<(MessageId, Instant)>,
    /// The error, and the number of failed probes.
    account_error: Option<(String, u32)>,
}

impl ReceiptMonitor {
    /// Records an accepted text. True if it is a probe.
    pub fn watch(&mut self, id: MessageId) -> bool {
        if self.watched.len() >= limits::WATCHED_TEXTS && self.has_timed_out() {
            self.watched.remove(0);
        }
        if self.watched.len() < limits::WATCHED_TEXTS {
            self.watched.push((id, Instant::now()));
        }
        self.account_error.is_some()
    }

    /// Fails while the next text must wait. `read` returns a message's status and error.
    pub fn check(
        &mut self,
        protocol: SmsProtocol,
        read: impl Fn(MessageId) -> Option<(MessageStatus, Option<String>)>,
    ) -> Result<(), Failure> {
        let mut errors = Vec::new();
        for (id, _) in self.watched.iter().rev() {
            match read(*id) {
                Some((MessageStatus::Delivered, _)) => {
                    self.account_error = None;
                    break;
                }
                Some((MessageStatus::Failed, error)) => errors.push(error),
                _ => errors.push(None),
            }
        }
        // A successful delivery shows that the account works, so stop watching it and all earlier texts.
        self.watched.drain(..self.watched.len() - errors.len());
        errors.retain(|error| error.as_ref().is_none_or(|error| streak_limit(protocol, error).is_some()));
        let error = errors.chunk_by(|a, b| a == b).find_map(|run| {
            let error = run.first()?.as_ref()?;
            (self.account_error.is_some() || run.len() >= streak_limit(protocol, error)?).then_some(error)
        });
        let pause = match error {
            Some(error) => self.trip(error),
            None if self.account_error.is_none() => Duration::ZERO,
            // Either no probe has been sent yet, or it failed because of its recipient. Allow another.
            None if errors.is_empty() => {
                self.watched.clear();
                Duration::ZERO
            }
            None if self.has_timed_out() => {
                self.account_error = None;
                Duration::ZERO
            }
            None => limits::RETRY_DELAY,
        };
        match &self.account_error {
            Some((error, _)) if !pause.is_zero() => Err(Failure::provider(error.as_str()).with_retry_after(pause)),
            _ => Ok(()),
        }
    }

    /// Records an account error, and returns the pause before the next probe, measured from when the last watched text
    /// was sent.
    fn trip(&mut self, error: &str) -> Duration {
        let probes = self.account_error.as_ref().map_or(0, |(_, probes)| probes + 1);
        let elapsed = self.watched.last().map_or(Duration::ZERO, |(_, sent)| sent.elapsed());
        self.account_error = Some((error.to_owned(), probes));
        self.watched.clear();
        PROBE_BACKOFF.delay(probes).saturating_sub(elapsed)
    }

    fn has_timed_out(&self) -> bool {
        self.watched.first().is_some_and(|(_, sent)| sent.elapsed() >= limits::RECEIPT_TIMEOUT)
    }
}

/// How many consecutive receipts with this error pause the account; `None` for a recipient error.
fn streak_limit(protocol: SmsProtocol, error: &str) -> Option<usize> {
    if protocol == SmsProtocol::Twilio {
        return match gateway_errors::receipt_scope(error) {
            Some(Scope::Provider) => Some(1),
            Some(_) => None,
            None => Some(limits::REJECTED_STREAK),
        };
    }
    match error.split(' ').next()? {
        "rejected" => Some(limits::REJECTED_STREAK),
        "undeliverable" => Some(limits::UNDELIVERABLE_STREAK),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The send times, in seconds, over 100 s. Texts sent before second 80 fail with `code`; a receipt takes 2 s.
    async fn send_times(code: u32) -> Vec<u32> {
        let (mut monitor, mut sent, mut due) = (ReceiptMonitor::default(), Vec::new(), Instant::now());
        for now in 0..100 {
            let read = |id: MessageId| {
                let status = if id.seq < 80 { MessageStatus::Failed } else { MessageStatus::Delivered };
                (id.seq + 2 <= now).then(|| (status, Some(format!("undeliverable (carrier error {code})"))))
            };
            if due <= Instant::now() {
                if let Err(failure) = monitor.check(SmsProtocol::Twilio, read) {
                    due = Instant::now() + failure.retry_after.expect("a pause");
                } else {
                    monitor.watch(MessageId { seq: now, ..MessageId::default() });
                    sent.push(now);
                }
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        sent
    }

    #[tokio::test(start_paused = true)]
    async fn account_errors_admit_one_probe_at_a_time() {
        assert_eq!(send_times(30_034).await[..6], [0, 1, 31, 91, 93, 94]);
        assert_eq!(send_times(30_007).await[..8], [0, 1, 2, 3, 33, 93, 95, 96]);
        assert_eq!(send_times(30_005).await.len(), 100);
    }
}
