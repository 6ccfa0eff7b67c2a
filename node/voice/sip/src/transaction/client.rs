//! Client transactions: retransmit requests until answered, acknowledge non-2xx responses, and time out.
//!
//! INVITE: Calling → Proceeding → Completed (non-2xx) or Accepted (2xx, RFC 6026). Others: Calling → Proceeding →
//! Completed.

use super::{SendClass, TransactionIo, TransactionKey, build_ack};
use crate::message::{Method, Request, Response};
use crate::timer::{Intervals, TimerEvent, TransactionTimer};
use crate::token::LegToken;
use crate::transport::Flow;
use bytes::Bytes;
use std::time::Duration;

/// Timeout for an INVITE with only provisional responses, like a proxy's Timer C (RFC 3261 §16.6 step 11). Otherwise a
/// callee that failed while ringing would go undetected.
const RINGING_MAX: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Calling,
    Proceeding,
    Completed,
    Accepted,
}

/// The transaction user that receives the response.
pub(crate) enum ClientOwner {
    Leg(LegToken),
    /// The sender of a request outside any leg; called once, with `None` on timeout.
    Once(Box<dyn FnOnce(Option<Response>) + Send>),
    /// The response is ignored (CANCEL).
    Detached,
}

pub(crate) enum Effect {
    /// Nothing to report; the transaction continues.
    Nothing,
    Deliver,
    Timeout,
    Terminated,
}

pub(crate) struct ClientTx {
    request: Request,
    bytes: Bytes,
    ack: Option<Bytes>,
    flow: Flow,
    state: State,
    interval: Duration,
    /// The owner no longer waits for a response, so the request is not retransmitted.
    abandoned: bool,
    pub(super) owner: ClientOwner,
    /// Distinguishes its timers from those of an earlier transaction with the same branch.
    pub(super) generation: u32,
}

impl ClientTx {
    pub(super) fn new(request: Request, flow: Flow, owner: ClientOwner, generation: u32) -> Self {
        let bytes = request.to_bytes();
        Self {
            request,
            bytes,
            ack: None,
            flow,
            state: State::Calling,
            interval: Duration::ZERO,
            abandoned: false,
            owner,
            generation,
        }
    }

    pub(super) fn request(&self) -> &Request {
        &self.request
    }

    /// True until its final response.
    pub(super) fn is_pending(&self) -> bool {
        matches!(self.state, State::Calling | State::Proceeding)
    }

    pub(super) fn stop_retransmitting(&mut self) {
        self.abandoned = true;
    }

    fn is_invite(&self) -> bool {
        self.request.method == Method::Invite
    }

    pub(super) fn start(&mut self, io: &dyn TransactionIo, intervals: &Intervals, key: &TransactionKey) {
        self.transmit(io, intervals, key);
        io.arm(
            intervals.transaction_timeout(),
            TimerEvent::Client(key.clone(), TransactionTimer::Timeout, self.generation),
        );
    }

    /// Takes over an INVITE that another node has sent, and that has had a provisional response.
    pub(super) fn resume(&mut self, io: &dyn TransactionIo, key: &TransactionKey) {
        // No Timer B is queued, so the first timeout is the ringing timeout; see `on_timer`.
        (self.state, self.interval) = (State::Proceeding, Duration::MAX);
        io.arm(RINGING_MAX, TimerEvent::Client(key.clone(), TransactionTimer::Timeout, self.generation));
    }

    /// Continues over another flow. The timeout keeps running.
    pub(super) fn resend(
        &mut self,
        io: &dyn TransactionIo,
        intervals: &Intervals,
        key: &TransactionKey,
        request: Request,
        flow: Flow,
    ) {
        self.bytes = request.to_bytes();
        (self.request, self.flow) = (request, flow);
        self.transmit(io, intervals, key);
    }

    /// Sends the request, and starts the retransmission timer unless it is running.
    fn transmit(&mut self, io: &dyn TransactionIo, intervals: &Intervals, key: &TransactionKey) {
        io.send(&self.flow, &self.bytes, SendClass::Ordinary);
        if self.interval.is_zero() && !io.is_reliable(&self.flow) {
            self.interval = intervals.t1;
            io.arm(self.interval, TimerEvent::Client(key.clone(), TransactionTimer::Retransmit, self.generation));
        }
    }

    pub(super) fn on_response(
        &mut self,
        io: &dyn TransactionIo,
        intervals: &Intervals,
        key: &TransactionKey,
        response: &Response,
    ) -> Effect {
        let is_pending = self.is_pending();
        if response.is_provisional() {
            if !is_pending {
                return Effect::Nothing;
            }
            if self.is_invite() && self.state == State::Calling {
                io.arm(RINGING_MAX, TimerEvent::Client(key.clone(), TransactionTimer::Timeout, self.generation));
            }
            self.state = State::Proceeding;
            return Effect::Deliver;
        }
        let terminate_after =
            |after| io.arm(after, TimerEvent::Client(key.clone(), TransactionTimer::Terminate, self.generation));
        if !self.is_invite() {
            if !is_pending {
                return Effect::Nothing;
            }
            self.state = State::Completed;
            // Timer K: absorb retransmitted responses (RFC 3261 §17.1.2.2).
            terminate_after(intervals.t4);
            return Effect::Deliver;
        }
        if response.is_success() {
            match self.state {
                State::Completed => return Effect::Nothing,
                State::Accepted => {}
                State::Calling | State::Proceeding => {
                    self.state = State::Accepted;
                    self.bytes = Bytes::new();
                    terminate_after(intervals.transaction_timeout());
                }
            }
            // Every 2xx is delivered, because the leg must acknowledge retransmissions and other forks (RFC 6026).
            return Effect::Deliver;
        }
        match (self.state, &self.ack) {
            (State::Completed, Some(ack)) => {
                io.send(&self.flow, ack, SendClass::Ordinary);
                Effect::Nothing
            }
            (State::Completed | State::Accepted, _) => Effect::Nothing,
            (State::Calling | State::Proceeding, _) => {
                let ack = build_ack(&self.request, response).to_bytes();
                io.send(&self.flow, &ack, SendClass::Ordinary);
                self.ack = Some(ack);
                self.state = State::Completed;
                // Timer D: repeat the ACK for as long as the peer may retransmit its response (RFC 3261 §17.1.1.2).
                terminate_after(intervals.transaction_timeout());
                Effect::Deliver
            }
        }
    }

    pub(super) fn on_timer(
        &mut self,
        io: &dyn TransactionIo,
        intervals: &Intervals,
        key: &TransactionKey,
        kind: TransactionTimer,
    ) -> Effect {
        let is_retransmitting = match self.state {
            State::Calling => true,
            // A provisional response stops only INVITE retransmissions. For other methods they also recover a lost
            // final response (RFC 3261 §17.1.2.2).
            State::Proceeding => !self.is_invite(),
            State::Completed | State::Accepted => false,
        };
        match kind {
            TransactionTimer::Retransmit => {
                if is_retransmitting && !self.abandoned {
                    io.send(&self.flow, &self.bytes, SendClass::Ordinary);
                    // Timer A doubles without bound, Timer E up to T2 (RFC 3261 §17.1.1.2, .2.2).
                    self.interval = match (self.is_invite(), self.state) {
                        (true, _) => self.interval * 2,
                        (false, State::Proceeding) => intervals.t2,
                        (false, _) => intervals.backoff(self.interval),
                    };
                    io.arm(
                        self.interval,
                        TimerEvent::Client(key.clone(), TransactionTimer::Retransmit, self.generation),
                    );
                }
                Effect::Nothing
            }
            // After a provisional response to an INVITE, Timer B no longer applies, but it is still queued ahead of the
            // ringing timeout. Setting `interval` to `Duration::MAX` records that Timer B has fired, so that only the
            // second timer ends the transaction.
            TransactionTimer::Timeout if is_retransmitting => Effect::Timeout,
            TransactionTimer::Timeout if self.state == State::Proceeding => {
                if self.interval == Duration::MAX {
                    return Effect::Timeout;
                }
                self.interval = Duration::MAX;
                Effect::Nothing
            }
            TransactionTimer::Timeout => Effect::Nothing,
            TransactionTimer::Terminate => Effect::Terminated,
        }
    }
}
