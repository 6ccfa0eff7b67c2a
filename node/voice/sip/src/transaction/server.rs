//! The server side: answers retransmitted requests, repeats what must be repeated.
//!
//! INVITE: Proceeding → Completed (non-2xx) → Confirmed, or Accepted (2xx, RFC 6026).
//! Others: Trying → Proceeding → Completed.

use super::{SendClass, TransactionIo, TransactionKey};
use crate::message::Request;
use crate::timer::{Intervals, TimerEvent, TransactionTimer};
use crate::token::LegToken;
use crate::transport::Flow;
use bytes::Bytes;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// No final response yet.
    Proceeding,
    /// Final response sent; INVITE: non-2xx, waiting for the ACK.
    Completed,
    /// INVITE: the ACK came; absorbs further ones.
    Confirmed,
    /// INVITE: 2xx sent; absorbs retransmitted INVITEs.
    Accepted,
}

#[derive(Debug)]
pub(crate) enum Arrival {
    New,
    /// It is a retransmission and was handled.
    Absorbed,
    Full,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AckMatch {
    /// A 2xx, or no transaction here: the ACK is for the leg.
    Success,
    Refusal,
    /// Our refusal, over TCP: no further ACK can come, so the transaction is over.
    Over,
    /// A refusal we never sent. The node that held the address before us refused the INVITE too,
    /// so the caller does not wait for our answer any more.
    RefusedElsewhere(Option<LegToken>),
}

#[derive(Debug)]
pub(crate) struct ServerTx {
    invite: bool,
    bye: bool,
    /// The request is outside dialogs, so refusing it affects no call.
    new: bool,
    /// The response was 503.
    refused: bool,
    /// Repeat a refusal only when the INVITE is repeated: one datagram with a forged source must
    /// not make us send ten.
    pub(super) answers_once: bool,
    flow: Flow,
    state: State,
    last: Option<Bytes>,
    interval: Duration,
    /// The INVITE, until it has a final response: a CANCEL needs it.
    pub(super) request: Option<Arc<Request>>,
    /// The leg made for the INVITE.
    pub(super) leg: Option<LegToken>,
    /// There was no leg yet when a CANCEL came, or the ACK for another node's refusal.
    pub(super) cancelled: bool,
    /// Hash of Call-ID, From tag and CSeq, for finding merged requests.
    pub(super) identity: Option<u64>,
    /// Becomes true when our refusal of the INVITE is acknowledged.
    pub(super) refusal_known: Arc<AtomicBool>,
}

impl ServerTx {
    pub(super) fn new(request: &Arc<Request>, flow: Flow) -> Self {
        let invite = request.method == crate::message::Method::Invite;
        Self {
            invite,
            bye: request.method == crate::message::Method::Bye,
            new: request.headers.to_tag().is_none(),
            refused: false,
            answers_once: false,
            flow,
            state: State::Proceeding,
            last: None,
            interval: Duration::ZERO,
            request: invite.then(|| Arc::clone(request)),
            leg: None,
            cancelled: false,
            identity: None,
            refusal_known: Arc::default(),
        }
    }

    pub(super) fn source(&self) -> IpAddr {
        self.flow.remote.ip()
    }

    pub(super) fn is_open(&self) -> bool {
        self.state == State::Proceeding
    }

    /// True for a refusal over UDP that was repeated in vain until now.
    pub(super) fn lacks_ack(&self) -> bool {
        let repeats = !self.flow.protocol.is_reliable() && !self.answers_once;
        self.invite && repeats && self.state == State::Completed
    }

    pub(super) fn on_retransmission(&self, wire: &dyn TransactionIo) {
        // In Accepted the leg repeats the 2xx by its own timer. Answering here too would double
        // the traffic for a lost 200.
        if matches!(self.state, State::Proceeding | State::Completed)
            && let Some(last) = &self.last
        {
            wire.send(&self.flow, last, self.class());
        }
    }

    pub(super) fn send_once(&self, wire: &dyn TransactionIo, bytes: &Bytes) {
        wire.send(&self.flow, bytes, self.class());
    }

    /// Sends a response. True when the transaction is over at once.
    pub(super) fn respond(
        &mut self,
        wire: &dyn TransactionIo,
        times: &Intervals,
        key: &TransactionKey,
        status: u16,
        bytes: Bytes,
    ) -> bool {
        if self.state != State::Proceeding {
            return false;
        }
        self.refused = status == 503;
        wire.send(&self.flow, &bytes, self.class());
        if status < 200 {
            self.last = Some(bytes);
            return false;
        }
        self.request = None;
        let reliable = self.flow.protocol.is_reliable();
        let arm = |after, kind| wire.arm(after, TimerEvent::Server(key.clone(), kind));
        if !self.invite {
            self.state = State::Completed;
            self.last = Some(bytes);
            if !reliable {
                arm(times.transaction_timeout(), TransactionTimer::Forget);
            }
            return reliable;
        }
        if status < 300 {
            self.state = State::Accepted;
            self.last = None;
            arm(times.transaction_timeout(), TransactionTimer::Forget);
            return false;
        }
        self.state = State::Completed;
        self.last = Some(bytes);
        if !reliable && !self.answers_once {
            self.interval = times.t1;
            arm(self.interval, TransactionTimer::Retransmit);
        }
        arm(times.transaction_timeout(), TransactionTimer::GiveUp);
        false
    }

    /// Handles an ACK; `answered` is the leg whose tag it carries.
    pub(super) fn on_ack(
        &mut self,
        wire: &dyn TransactionIo,
        times: &Intervals,
        key: &TransactionKey,
        answered: Option<LegToken>,
    ) -> AckMatch {
        let same = |(ours, theirs): (LegToken, LegToken)| (ours.index, ours.n) == (theirs.index, theirs.n);
        match self.state {
            State::Accepted => AckMatch::Success,
            State::Completed => {
                self.state = State::Confirmed;
                self.refusal_known.store(true, Ordering::Release);
                self.last = None;
                if self.flow.protocol.is_reliable() {
                    return AckMatch::Over;
                }
                wire.arm(times.t4, TimerEvent::Server(key.clone(), TransactionTimer::Forget));
                AckMatch::Refusal
            }
            // The ACK is for an answer that the leg's old owner sent with our tag.
            State::Proceeding if self.leg.zip(answered).is_some_and(same) => AckMatch::Success,
            State::Proceeding if self.invite => {
                self.cancelled = true;
                AckMatch::RefusedElsewhere(self.leg)
            }
            State::Proceeding | State::Confirmed => AckMatch::Refusal,
        }
    }

    /// Handles a timer. True when the transaction is over.
    pub(super) fn on_timer(
        &mut self,
        wire: &dyn TransactionIo,
        times: &Intervals,
        key: &TransactionKey,
        kind: TransactionTimer,
    ) -> bool {
        match kind {
            TransactionTimer::Retransmit => {
                if self.state == State::Completed
                    && let Some(last) = &self.last
                {
                    wire.send(&self.flow, last, self.class());
                    self.interval = times.backoff(self.interval);
                    wire.arm(self.interval, TimerEvent::Server(key.clone(), TransactionTimer::Retransmit));
                }
                false
            }
            TransactionTimer::GiveUp => self.state == State::Completed,
            TransactionTimer::Forget => true,
        }
    }

    fn class(&self) -> SendClass {
        if self.bye {
            SendClass::ByeOk
        } else if self.new && self.refused {
            SendClass::Refusal
        } else {
            SendClass::Ordinary
        }
    }
}
