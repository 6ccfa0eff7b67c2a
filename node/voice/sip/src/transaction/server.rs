//! Server transactions: absorb retransmitted requests and retransmit responses.
//!
//! INVITE: Proceeding → Completed (non-2xx) → Confirmed, or Accepted (2xx, RFC 6026). Others: Trying → Proceeding →
//! Completed.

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
    /// INVITE: ACK received; absorbs duplicates.
    Confirmed,
    /// INVITE: 2xx sent; absorbs retransmitted INVITEs.
    Accepted,
}

#[derive(Debug)]
pub(crate) enum Arrival {
    New,
    /// A retransmission, already handled.
    Absorbed,
    Full,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AckMatch {
    /// The ACK is for a 2xx, or matches no transaction, so it goes to the leg.
    Success,
    Refusal,
    /// Acknowledges our rejection over TCP: no duplicate can follow, so the transaction ends.
    Terminated,
    /// Acknowledges a rejection that we never sent. The previous holder of the address rejected the INVITE, so the
    /// caller no longer expects our response.
    RefusedElsewhere(Option<LegToken>),
}

#[derive(Debug)]
pub(crate) struct ServerTx {
    invite: bool,
    bye: bool,
    /// Rejecting an out-of-dialog request affects no call.
    out_of_dialog: bool,
    is_503: bool,
    /// Resend a rejection only when the INVITE is retransmitted, so that one spoofed datagram is not amplified tenfold.
    pub(super) no_retransmit: bool,
    flow: Flow,
    state: State,
    last_response: Option<Bytes>,
    interval: Duration,
    /// The INVITE, until it has a final response: a CANCEL needs it.
    pub(super) request: Option<Arc<Request>>,
    /// The leg created for the INVITE.
    pub(super) leg: Option<LegToken>,
    /// A CANCEL, or the ACK for another node's rejection, arrived before there was a leg.
    pub(super) cancelled: bool,
    /// Hash of Call-ID, From tag and CSeq, for finding merged requests.
    pub(super) identity: Option<u64>,
    /// Set when our rejection of the INVITE is acknowledged.
    pub(super) rejection_acked: Arc<AtomicBool>,
}

impl ServerTx {
    pub(super) fn new(request: &Arc<Request>, flow: Flow) -> Self {
        let invite = request.method == crate::message::Method::Invite;
        Self {
            invite,
            bye: request.method == crate::message::Method::Bye,
            out_of_dialog: request.headers.to_tag().is_none(),
            is_503: false,
            no_retransmit: false,
            flow,
            state: State::Proceeding,
            last_response: None,
            interval: Duration::ZERO,
            request: invite.then(|| Arc::clone(request)),
            leg: None,
            cancelled: false,
            identity: None,
            rejection_acked: Arc::default(),
        }
    }

    pub(super) fn source(&self) -> IpAddr {
        self.flow.remote.ip()
    }

    pub(super) fn is_open(&self) -> bool {
        self.state == State::Proceeding
    }

    /// True for a rejection retransmitted over UDP that is still unacknowledged.
    pub(super) fn lacks_ack(&self) -> bool {
        let retransmits = !self.flow.protocol.is_reliable() && !self.no_retransmit;
        self.invite && retransmits && self.state == State::Completed
    }

    pub(super) fn on_retransmission(&self, io: &dyn TransactionIo) {
        // In Accepted the leg retransmits the 2xx on its own timer. Responding here too would double the traffic for a
        // lost 200.
        if matches!(self.state, State::Proceeding | State::Completed)
            && let Some(last) = &self.last_response
        {
            io.send(&self.flow, last, self.class());
        }
    }

    pub(super) fn send_once(&self, io: &dyn TransactionIo, bytes: &Bytes) {
        io.send(&self.flow, bytes, self.class());
    }

    /// Sends a response. Returns true if the transaction ends immediately.
    pub(super) fn respond(
        &mut self,
        io: &dyn TransactionIo,
        intervals: &Intervals,
        key: &TransactionKey,
        status: u16,
        bytes: Bytes,
    ) -> bool {
        if self.state != State::Proceeding {
            return false;
        }
        self.is_503 = status == 503;
        io.send(&self.flow, &bytes, self.class());
        if status < 200 {
            self.last_response = Some(bytes);
            return false;
        }
        self.request = None;
        let reliable = self.flow.protocol.is_reliable();
        let arm = |after, kind| io.arm(after, TimerEvent::Server(key.clone(), kind));
        if !self.invite {
            self.state = State::Completed;
            self.last_response = Some(bytes);
            // Timer J: over UDP, keep the response for retransmitted requests (RFC 3261 §17.2.2).
            if !reliable {
                arm(intervals.transaction_timeout(), TransactionTimer::Terminate);
            }
            return reliable;
        }
        if status < 300 {
            self.state = State::Accepted;
            self.last_response = None;
            arm(intervals.transaction_timeout(), TransactionTimer::Terminate);
            return false;
        }
        self.state = State::Completed;
        self.last_response = Some(bytes);
        if !reliable && !self.no_retransmit {
            self.interval = intervals.t1;
            arm(self.interval, TransactionTimer::Retransmit);
        }
        arm(intervals.transaction_timeout(), TransactionTimer::Timeout);
        false
    }

    /// Handles an ACK; `tagged_leg` is the leg identified by its To tag.
    pub(super) fn on_ack(
        &mut self,
        io: &dyn TransactionIo,
        intervals: &Intervals,
        key: &TransactionKey,
        tagged_leg: Option<LegToken>,
    ) -> AckMatch {
        let is_same_leg = |(a, b): (LegToken, LegToken)| (a.index, a.n) == (b.index, b.n);
        match self.state {
            State::Accepted => AckMatch::Success,
            State::Completed => {
                self.state = State::Confirmed;
                self.rejection_acked.store(true, Ordering::Release);
                self.last_response = None;
                if self.flow.protocol.is_reliable() {
                    return AckMatch::Terminated;
                }
                io.arm(intervals.t4, TimerEvent::Server(key.clone(), TransactionTimer::Terminate));
                AckMatch::Refusal
            }
            // The ACK is for a response that the leg's previous owner sent with our tag.
            State::Proceeding if self.leg.zip(tagged_leg).is_some_and(is_same_leg) => AckMatch::Success,
            State::Proceeding if self.invite => {
                self.cancelled = true;
                AckMatch::RefusedElsewhere(self.leg)
            }
            State::Proceeding | State::Confirmed => AckMatch::Refusal,
        }
    }

    /// Handles a timer. Returns true if the transaction has ended.
    pub(super) fn on_timer(
        &mut self,
        io: &dyn TransactionIo,
        intervals: &Intervals,
        key: &TransactionKey,
        kind: TransactionTimer,
    ) -> bool {
        match kind {
            TransactionTimer::Retransmit => {
                if self.state == State::Completed
                    && let Some(last) = &self.last_response
                {
                    io.send(&self.flow, last, self.class());
                    self.interval = intervals.backoff(self.interval);
                    io.arm(self.interval, TimerEvent::Server(key.clone(), TransactionTimer::Retransmit));
                }
                false
            }
            // Timer H stays queued after the ACK, so it counts only while the rejection is unacknowledged.
            TransactionTimer::Timeout => self.state == State::Completed,
            // Armed only after a final response. On an open transaction it is left over from one with the same key,
            // whose leg has since left this node and returned.
            TransactionTimer::Terminate => !self.is_open(),
        }
    }

    fn class(&self) -> SendClass {
        if self.bye {
            SendClass::ByeOk
        } else if self.out_of_dialog && self.is_503 {
            SendClass::Refusal
        } else {
            SendClass::Ordinary
        }
    }
}
