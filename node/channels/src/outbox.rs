//! A connector's access to its account's outbox.

use std::time::Duration;

use strowger_core::conversation::{Attachment, ConversationRow, Message, MessageId, SendResult};
use strowger_platform::fault::code;
use strowger_service::conversation;

use crate::connector::{Session, reason};
use crate::limits;

impl Session {
    /// Waits until a message can be claimed. Cancel-safe.
    pub async fn wait_due(&self) {
        conversation::wait_outbox_due(&self.context, &self.id).await;
    }

    /// Claims up to `max` messages. With `resend`, those whose lease has expired are included.
    ///
    /// # Errors
    /// When the claim was not confirmed.
    pub async fn claim(
        &self,
        max: u32,
        lease: Duration,
        resend: bool,
    ) -> Result<Vec<(ConversationRow, Message)>, String> {
        conversation::claim(&self.context, &self.id, max, lease, resend)
            .await
            .map_err(reason)
    }

    /// Commits the result of an attempt. It retries through a loss of quorum, since only this node knows the result.
    pub async fn settle(&self, id: MessageId, result: SendResult) {
        while let Err(refused) =
            conversation::settle(&self.context, &self.id, id, result.clone()).await
        {
            if ![code::NO_QUORUM, code::OUTCOME_UNKNOWN, code::BUSY].contains(&&*refused.0.code) {
                tracing::warn!(%id, error = refused.0.what, "cannot record a delivery result");
                return;
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    /// The result of a temporary error: a retry with backoff, or a failure once the message is too old.
    pub fn retry(&self, message: &Message, error: impl Into<String>) -> SendResult {
        let error = error.into();
        if self.context.confirmed_now().0.saturating_sub(message.at.0) >= limits::RETRY_PERIOD_MS {
            return SendResult::Failed(error);
        }
        let after_ms = 2_u64
            .saturating_pow(message.attempts)
            .saturating_mul(500)
            .min(limits::RETRY_MAX_MS);
        SendResult::Retry { after_ms, error }
    }

    /// Claims one message, if any is due.
    pub(crate) async fn claim_next(
        &self,
        resend: bool,
    ) -> Result<Option<(ConversationRow, Message)>, String> {
        if self
            .next_due_ms()
            .is_none_or(|due| due > self.context.now().0)
        {
            return Ok(None);
        }
        Ok(self.claim(1, limits::CLAIM_LEASE, resend).await?.pop())
    }

    /// Settles an attempt, and fails the connector unless the server gave a final response.
    pub(crate) async fn conclude(&self, id: MessageId, result: SendResult) -> Result<(), String> {
        self.settle(id, result.clone()).await;
        match result {
            SendResult::Sent(_) | SendResult::Failed(_) => {
                self.report_success();
                Ok(())
            }
            // The server's text may name the recipient, so it stays out of alarms and logs.
            SendResult::Retry { .. } | SendResult::Unknown(_) => Err(format!(
                "cannot send; see `strowger interaction show {}`",
                id.conversation
            )),
        }
    }

    /// After a successful probe, waits for a message or the next probe.
    pub(crate) async fn await_work(&self) {
        // A server that accepts the login but defers every message is not healthy.
        if self.next_due_ms().is_none() {
            self.report_success();
        }
        let _ = self
            .idle(tokio::time::timeout(
                limits::PROBE_INTERVAL,
                self.wait_due(),
            ))
            .await;
    }

    /// The attachments of a message, with their content.
    pub(crate) async fn attachments(
        &self,
        message: &Message,
    ) -> Result<Vec<(Attachment, Vec<u8>)>, String> {
        let mut files = Vec::new();
        for file in &message.content.attachments {
            let bytes = conversation::download(&self.context, file.id)
                .await
                .map_err(reason)?;
            files.push((file.clone(), bytes));
        }
        Ok(files)
    }

    fn next_due_ms(&self) -> Option<u64> {
        let state = self.context.state.read();
        Some(
            state
                .next_claim_at(&(self.tenant.clone(), self.id.clone()))?
                .0,
        )
    }
}
