//! Sending over SMPP. Each accepted part of a long text is committed, so that a later attempt continues after it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_model::conversation::sms::SmsChange;
use strowger_model::conversation::{ConversationRow, Message, MessageId};
use strowger_platform::external_error::{Failure, Scope};
use strowger_platform::operator_error::code;
use tokio::sync::watch;

use super::account::Account;
use super::link::Link;
use super::pacer::Pacer;
use super::pdu::{self, Segment};
use super::receipt::normalise;
use super::{alphabet, limits, smpp_status};
use crate::channels::connector::Session;
use crate::channels::outbox::Transport;

pub struct Submitter {
    link: watch::Receiver<Option<Arc<Link>>>,
    pacer: Pacer,
    /// Replaces `Message::accepted` below feature level 3.
    accepted: Mutex<BTreeMap<MessageId, Vec<String>>>,
}

impl Transport for Submitter {
    const PROTOCOL: &'static str = "SMPP outbox";

    async fn ready(&self, _: &Session) -> Result<(), Failure> {
        self.pacer.wait().await;
        let is_bound = |link: &Option<Arc<Link>>| link.as_ref().is_some_and(|link| link.close_reason().is_none());
        // The bind has its own alarm.
        let _ = self.link.clone().wait_for(is_bound).await;
        Ok(())
    }

    async fn send(&self, session: &Session, row: &ConversationRow, message: &Message) -> Result<Vec<String>, Failure> {
        let (account, sms) = (Account::from_session(session), &session.spec.sms);
        let validity = account.validity(row, message, limits::VALIDITY)?;
        let from = account.sender(row, message);
        let encoded = alphabet::encode(&message.content.text, sms.alphabet);
        let total = u8::try_from(encoded.parts.len()).unwrap_or(u8::MAX);
        // Stable across attempts, so that the handset can join their parts.
        let reference = u16::try_from((message.id.conversation.0 % 251 + u64::from(message.id.seq)) % 256).unwrap_or(0);
        let cached = self.accepted.lock().remove(&message.id);
        let mut ids = cached.unwrap_or_else(|| message.accepted.clone());
        if ids.len() >= encoded.parts.len() {
            // The account's alphabet has changed, so the text now splits differently. Start again.
            ids.clear();
        }
        if ids.len() > message.accepted.len() && session.context.has_level(3) {
            commit_progress(account, message.id, &ids).await?;
        }
        for (data, number) in encoded.parts.iter().zip(1..=total).skip(ids.len()) {
            let segment = Segment { reference, total, number };
            let body = |validity: Option<Duration>| {
                pdu::submit(&from, &row.party.address, encoded.coding, segment, data, validity)
            };
            match self.submit(session, validity, body).await {
                Ok(id) => ids.push(id),
                Err(failure) if number == 1 => return Err(failure),
                Err(mut failure) => {
                    failure.message = format!("part {number} of {total}: {failure}");
                    if !self.save_progress(session, message.id, ids) {
                        failure.scope = Scope::Permanent;
                    }
                    return Err(failure);
                }
            }
            if number < total && session.context.has_level(3) {
                commit_progress(account, message.id, &ids).await?;
            }
        }
        Ok(ids)
    }
}

impl Submitter {
    pub fn new(link: watch::Receiver<Option<Arc<Link>>>) -> Self {
        Self { link, pacer: Pacer::default(), accepted: Mutex::default() }
    }

    /// Submits one part, and returns its id.
    async fn submit(
        &self,
        session: &Session,
        validity: Duration,
        body: impl Fn(Option<Duration>) -> Vec<u8> + Send + Sync,
    ) -> Result<String, Failure> {
        self.pacer.wait().await;
        self.pacer.consume(session, 1);
        let link = Option::clone(&self.link.borrow());
        let link = link.ok_or_else(|| Failure::provider("not bound to the SMSC"))?;
        let mut response = link.request(pdu::SUBMIT_SM, body(Some(validity))).await?;
        if response.status == pdu::INVALID_VALIDITY && validity >= limits::SHORT_VALIDITY {
            tracing::warn!(account = %session.id, "the SMSC rejects the validity period; using its default");
            response = link.request(pdu::SUBMIT_SM, body(None)).await?;
        }
        if response.is_success() {
            let id = normalise(&pdu::c_string(&response.body));
            return Ok(id.chars().take(limits::ID_CHARACTERS).collect());
        }
        let failure = smpp_status::classify(response.status);
        if smpp_status::needs_rebind(response.status) {
            link.close(&failure.message);
        }
        Err(failure)
    }

    /// Remembers the accepted parts. Returns false if they cannot be saved, in which case a retry would send them
    /// again.
    fn save_progress(&self, session: &Session, id: MessageId, ids: Vec<String>) -> bool {
        if session.context.has_level(3) {
            return true;
        }
        let mut accepted = self.accepted.lock();
        accepted.len() < limits::PARTIAL_TEXTS && accepted.insert(id, ids).is_none()
    }
}

/// Commits the ids of the accepted parts. It keeps retrying during a loss of quorum, since only this node knows the
/// ids.
async fn commit_progress(account: Account<'_>, id: MessageId, ids: &[String]) -> Result<(), Failure> {
    let change = SmsChange::Accepted(account.id.clone(), id, ids.to_vec());
    while let Err(error) = account.commit(change.clone()).await {
        if ![code::NO_QUORUM, code::OUTCOME_UNKNOWN, code::BUSY].contains(&&*error.0.code) {
            return Err(Failure::unknown_outcome(error.0.what));
        }
        tokio::time::sleep(limits::RETRY_DELAY).await;
    }
    Ok(())
}
