//! Client and server transactions (RFC 3261 §17, RFC 6026): sending and absorbing retransmissions.
//!
//! The state machines store the bytes to retransmit rather than whole messages. They do I/O through `TransactionIo` and
//! never call into the transaction user; results are returned instead. The leg handles a 2xx to INVITE and its ACK; the
//! transaction then only lingers to absorb retransmissions.

mod client;
mod server;
mod table;

pub(crate) use client::ClientOwner;
pub(crate) use server::{AckMatch, Arrival};
pub(crate) use table::{CancelEffect, TransactionTable, TransactionTableFull};

use crate::message::{HeaderName, Method, NameAddr, Request, Response, ViaRef, new_request};
use crate::timer::TimerEvent;
use crate::token::BRANCH_COOKIE;
use crate::transport::Flow;
use bytes::Bytes;
use std::fmt::Write;
use std::hash::{BuildHasher, Hash, Hasher, RandomState};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// Initial capacity, enough for most keys.
const TYPICAL_KEY_BYTES: usize = 128;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionKey {
    /// Cached hash of `text`, since each message looks its transaction up several times.
    hash: u64,
    text: Arc<str>,
}

impl Hash for TransactionKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

/// Class of an outgoing message, which decides whether a fenced endpoint may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SendClass {
    /// A 200 to a BYE: sent even when the endpoint is fenced.
    ByeOk,
    /// A 503 to an out-of-dialog request: it sends the caller to another node and affects no existing call.
    Refusal,
    Ordinary,
}

/// The network and timer operations that transactions need.
pub(crate) trait TransactionIo {
    fn send(&self, flow: &Flow, bytes: &Bytes, class: SendClass);
    /// Whether the transport guarantees delivery or reports failure, making retransmission unnecessary.
    fn is_reliable(&self, flow: &Flow) -> bool;
    /// Whether the source is exempt from limits.
    fn trusts(&self, source: IpAddr) -> bool;
    fn arm(&self, after: Duration, event: TimerEvent);
}

impl TransactionKey {
    fn new(text: &str) -> Self {
        // Randomly keyed, so that a sender cannot choose colliding branches.
        static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);
        Self { hash: HASHER.hash_one(text), text: text.into() }
    }

    pub(crate) fn method(&self) -> Option<Method> {
        self.text.rsplit('|').next().map(Method::from_name)
    }

    /// The server transaction a request belongs to; an ACK belongs to its INVITE's
    /// (RFC 3261 §17.2.3).
    pub(crate) fn for_request(request: &Request) -> Self {
        Self::server(request, &request.method)
    }

    /// The INVITE server transaction that a CANCEL targets.
    pub(crate) fn for_cancel_target(request: &Request) -> Self {
        Self::server(request, &Method::Invite)
    }

    /// The server transaction of an INVITE with this top Via branch and sent-by. `None` for an RFC 2543 branch.
    pub(crate) fn for_invite(branch: &str, sent_by: &str) -> Option<Self> {
        let has_port = !sent_by.ends_with(']') && sent_by.contains(':');
        let default_port = if has_port { "" } else { ":0" };
        let text = || [branch, "|", sent_by, default_port, "|INVITE"].concat();
        let is_unique = branch.len() > BRANCH_COOKIE.len() && branch.starts_with(BRANCH_COOKIE);
        is_unique.then(|| Self::new(&text()))
    }

    fn server(request: &Request, method: &Method) -> Self {
        let method = match method {
            Method::Ack => "INVITE",
            other => other.as_str(),
        };
        let headers = &request.headers;
        let via = headers.via_ref();
        let branch = via.as_ref().and_then(ViaRef::branch).unwrap_or("");
        let mut text = String::with_capacity(TYPICAL_KEY_BYTES);
        text.push_str(branch);
        // Writing to a string cannot fail.
        if !(branch.len() > BRANCH_COOKIE.len() && branch.starts_with(BRANCH_COOKIE)) {
            // An RFC 2543 branch is not unique, so add the fields that an INVITE shares with its retransmissions and
            // its ACK.
            let _ = write!(
                text,
                "|{}|{}|{}|{}",
                request.uri,
                headers.from_tag().unwrap_or(""),
                headers.call_id(),
                headers.cseq_number(),
            );
        }
        if let Some(via) = &via {
            let _ = write!(text, "|{}:{}", via.host, via.port.unwrap_or(0));
        }
        text.extend(["|", method]);
        Self::new(&text)
    }

    pub(crate) fn for_client(branch: &str, method: &Method) -> Self {
        Self::new(&[branch, "|", method.as_str()].concat())
    }
}

/// The ACK for a non-2xx final response (RFC 3261 §17.1.1.3).
pub(crate) fn build_ack(request: &Request, response: &Response) -> Request {
    let mut ack = derive_request(request, Method::Ack);
    if let Some(to) = response.headers.get(&HeaderName::To) {
        ack.headers.set(HeaderName::To, to);
    }
    ack
}

/// Prepares a rejected request for a retry: sets a new CSeq and removes the Via, which is added again on send.
pub(crate) fn renumber(request: &mut Request, number: u32) {
    let cseq = format!("{number} {}", request.method);
    request.headers.remove(&HeaderName::Via);
    request.headers.set(HeaderName::CSeq, cseq);
}

/// The CANCEL for an INVITE (RFC 3261 §9.1).
pub(crate) fn build_cancel(request: &Request) -> Request {
    derive_request(request, Method::Cancel)
}

fn derive_request(request: &Request, method: Method) -> Request {
    let mut out = new_request(method.clone(), request.uri.clone());
    if let Some(via) = request.headers.get(&HeaderName::Via) {
        out.headers.push_front(HeaderName::Via, via);
    }
    for name in [HeaderName::Route, HeaderName::From, HeaderName::To, HeaderName::CallId] {
        for value in request.headers.get_all(&name) {
            out.headers.push(name.clone(), value);
        }
    }
    let number = request.headers.cseq_number();
    out.headers.push(HeaderName::CSeq, format!("{number} {method}"));
    out
}

/// Where the response to a request goes (RFC 3261 §18.2.2, RFC 3581).
///
/// Returns the flow and puts `received` and `rport` into the request's top Via, which the
/// response copies.
pub(crate) fn response_flow(request: &mut Request, flow: Flow) -> Flow {
    let Some(via) = request.headers.via_ref() else {
        return flow;
    };
    // Behind NAT the Via port is unreachable, whether or not the phone supports `rport`.
    let sent_by = via.host.trim_start_matches('[').trim_end_matches(']');
    let sent_by = sent_by.parse::<std::net::IpAddr>();
    let behind_nat = sent_by.is_ok_and(|ip| ip.to_canonical() != flow.remote.ip().to_canonical());
    let symmetric = behind_nat || via.has_rport();
    let port = via.port.unwrap_or(5060);
    let first = request.headers.get(&HeaderName::Via).unwrap_or("");
    let mut rewritten = String::with_capacity(first.len() + 64);
    via.write_with_received(flow.remote, &mut rewritten);
    for other in crate::message::split_list(first).skip(1) {
        rewritten.extend([", ", other]);
    }
    request.headers.replace_first(HeaderName::Via, rewritten);
    if flow.protocol.is_reliable() || symmetric {
        return flow;
    }
    let mut remote = flow.remote;
    remote.set_port(port);
    Flow { remote, ..flow }
}

/// The address of the first hop of a request: the top Route, or the Request-URI.
#[must_use]
pub fn next_hop(request: &Request) -> Option<std::net::SocketAddr> {
    let route = request
        .headers
        .get(&HeaderName::Route)
        .and_then(|value| crate::message::split_list(value).next())
        .and_then(NameAddr::parse);
    match route {
        Some(route) => route.uri.socket_address(),
        None => request.uri.socket_address(),
    }
}
