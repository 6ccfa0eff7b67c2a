//! Fast-path rejection of new calls on a flooded socket, without a full parse.
//!
//! At tenfold overload, nine in ten INVITEs are rejected. Parsing each one and its ACK would take a third of the CPU
//! away from the admitted calls, so this scans only the few headers that the response must echo. Anything unusual falls
//! back to the full parser.
//!
//! A rejected INVITE leaves no state, not even a trace.

use std::fmt::Write as _;
use std::net::SocketAddr;

use bytes::Bytes;

use super::EndpointCore;
use super::handler::retry_after;
use crate::message::Uri;
use crate::stats::DropReason;
use crate::transaction::TransactionKey;
use crate::transport::{FloodBudget, Flow, TransportHandler};

/// The To tag of fast-path rejections, which identifies their ACKs.
const TAG: &str = ";tag=overload";

/// Larger requests fall back to the full parser.
const BYTES_MAX: usize = 4_096;
/// Requests with more Vias below the top one fall back to the full parser.
const EXTRA_VIAS_MAX: usize = 8;

/// An INVITE with one of these headers skips the fast path, because it may have priority or continue an earlier
/// request.
const BYPASS_HEADERS: [&str; 3] = ["Authorization", "Proxy-Authorization", "Replaces"];

impl EndpointCore {
    /// Rejects a new call under overload, or drops the ACK of such a rejection. Returns false for any other datagram,
    /// which then takes the normal path.
    pub(super) fn shed_datagram(&self, raw: &[u8], flow: Flow, budget: FloodBudget) -> bool {
        if raw.starts_with(b"ACK ") {
            return Head::parse(raw).is_some_and(|head| head.to.ends_with(TAG));
        }
        let invite = raw.starts_with(b"INVITE ").then(|| Head::parse(raw));
        let rejection = invite.flatten().and_then(|head| {
            let via = TopVia::parse(head.via, flow.remote).filter(|_| head.is_new())?;
            let is_known = self.table.is_known(&TransactionKey::for_invite(via.branch, via.sent_by)?);
            // A retransmitted INVITE may belong to a call that is already admitted, here or on a failed node.
            let should_reject = !is_known
                && !self.handler.is_failover_pending(head.call_id)
                && self.handler.should_shed(&Uri::parse(head.uri)?, budget);
            should_reject.then(|| head.build_rejection(&via, flow.remote))
        });
        let (Some(rejection), Some(me)) = (rejection, self.weak_self.upgrade()) else {
            return false;
        };
        self.stats.count_dropped(DropReason::Overload);
        if !self.transport.is_fenced() {
            let receiver: std::sync::Arc<dyn TransportHandler> = me;
            self.transport.send(&receiver, &flow, &rejection);
        }
        true
    }
}

/// The parts of a request needed to reject it.
#[derive(Default)]
struct Head<'a> {
    uri: &'a str,
    via: &'a str,
    extra_vias: Vec<&'a str>,
    from: &'a str,
    to: &'a str,
    call_id: &'a str,
    cseq: &'a str,
}

impl<'a> Head<'a> {
    /// `None` if the request has a bypass header or an unusual form.
    fn parse(raw: &'a [u8]) -> Option<Self> {
        if raw.len() > BYTES_MAX {
            return None;
        }
        let mut lines = std::str::from_utf8(raw).ok()?.split('\n');
        let (_, uri) = lines.next()?.strip_suffix(" SIP/2.0\r")?.split_once(' ')?;
        let mut head = Self { uri, ..Self::default() };
        loop {
            let line = lines.next()?.strip_suffix('\r')?;
            if line.is_empty() {
                break;
            }
            let (name, value) = line.split_once(':')?;
            let is_named = |known: &str| name.eq_ignore_ascii_case(known);
            if name.contains([' ', '\t']) || BYPASS_HEADERS.into_iter().any(is_named) {
                return None;
            }
            let field = if is_named("Via") || is_named("v") {
                if head.via.is_empty() {
                    &mut head.via
                } else if head.extra_vias.len() >= EXTRA_VIAS_MAX {
                    return None;
                } else {
                    head.extra_vias.push("");
                    head.extra_vias.last_mut()?
                }
            } else if is_named("From") || is_named("f") {
                &mut head.from
            } else if is_named("To") || is_named("t") {
                &mut head.to
            } else if is_named("Call-ID") || is_named("i") {
                &mut head.call_id
            } else if is_named("CSeq") {
                &mut head.cseq
            } else {
                continue;
            };
            if !field.is_empty() || value.bytes().any(|byte| byte.is_ascii_control()) {
                return None;
            }
            *field = value.trim_ascii();
        }
        let required = [head.via, head.from, head.to, head.call_id, head.cseq];
        required.iter().all(|value| !value.is_empty()).then_some(head)
    }

    /// True if To has no parameters, and so no tag.
    fn is_new(&self) -> bool {
        self.to.ends_with('>') || !self.to.contains(';')
    }

    fn build_rejection(&self, via: &TopVia<'_>, source: SocketAddr) -> Bytes {
        let mut text = String::with_capacity(512);
        text.extend(["SIP/2.0 503 Service Unavailable\r\nVia: SIP/2.0/UDP ", via.sent_by]);
        for param in via.params.split(';') {
            text.extend([";", param]);
            // Writing to a string cannot fail.
            if param == "rport" {
                let _ = write!(text, "={};received={}", source.port(), source.ip());
            }
        }
        for extra_via in &self.extra_vias {
            text.extend(["\r\nVia: ", extra_via]);
        }
        text.extend(["\r\nFrom: ", self.from, "\r\nTo: ", self.to, TAG]);
        text.extend(["\r\nCall-ID: ", self.call_id, "\r\nCSeq: ", self.cseq]);
        text.extend(["\r\nRetry-After: ", &retry_after()]);
        text.push_str("\r\nContent-Length: 0\r\n\r\n");
        text.into()
    }
}

/// The top Via of a request whose responses go back to its source.
struct TopVia<'a> {
    sent_by: &'a str,
    params: &'a str,
    branch: &'a str,
}

impl<'a> TopVia<'a> {
    fn parse(value: &'a str, source: SocketAddr) -> Option<Self> {
        let rest = value.strip_prefix("SIP/2.0/UDP ")?;
        let (sent_by, params) = rest.split_once(';')?;
        let is_plain = !rest.bytes().any(|byte| matches!(byte, b' ' | b',' | b'"'));
        let param_list = params.split(';');
        let branch = param_list.clone().find_map(|param| param.strip_prefix("branch="))?;
        // Each `rport` is expanded in the response, so duplicates would amplify traffic to a spoofed source.
        let replies_to_source = match param_list.filter(|param| *param == "rport").count() {
            0 => sent_by.parse() == Ok(source),
            count => count == 1,
        };
        (is_plain && replies_to_source).then_some(Self { sent_by, params, branch })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{HeaderName, Message, parse};

    const INVITE: &str = "INVITE sip:4008@h SIP/2.0\r\n\
        Via: SIP/2.0/UDP 10.0.0.9:5070;rport;branch=z9hG4bKa\r\n\
        v: SIP/2.0/TCP far;branch=z9hG4bKb\r\nf: <sip:a@h>;tag=1\r\nTO: <sip:4008@h;user=phone>\r\n\
        Call-ID: one\r\nCSeq: 1 INVITE\r\nMax-Forwards: 70\r\nContent-Length: 0\r\n\r\n";

    fn rejection(text: &str) -> Option<(TransactionKey, Bytes)> {
        let source = "192.0.2.9:6000".parse().expect("valid address");
        let head = Head::parse(text.as_bytes()).filter(Head::is_new)?;
        let via = TopVia::parse(head.via, source)?;
        let key = TransactionKey::for_invite(via.branch, via.sent_by)?;
        Some((key, head.build_rejection(&via, source)))
    }

    #[test]
    fn rejection_matches_the_invite_transaction() {
        for (old, new) in [
            ("", ""),
            ("10.0.0.9:5070", "phone.example"),
            ("10.0.0.9:5070", "[2001:db8::9]"),
            ("10.0.0.9:5070", "[2001:DB8::9]:5070"),
            ("10.0.0.9:5070;rport", "192.0.2.9:6000"),
        ] {
            let text = INVITE.replacen(old, new, 1);
            let (key, bytes) = rejection(&text).expect(new);
            let parsed = (parse(text.as_bytes()), parse(&bytes));
            let (Ok(Message::Request(invite)), Ok(Message::Response(response))) = parsed else {
                panic!("{new}: {bytes:?}");
            };
            assert_eq!(key, TransactionKey::for_request(&invite), "{new}");
            let headers = &response.headers;
            assert_eq!((response.status, headers.to_tag()), (503, Some("overload")));
            assert_eq!(headers.list(&HeaderName::Via).len(), 2);
            assert_eq!(headers.cseq(), invite.headers.cseq());
            assert!(headers.get(&HeaderName::RetryAfter).is_some());
            let via = headers.via().expect("Via header");
            let port = text.contains("rport").then_some(Some("6000"));
            assert_eq!((via.branch(), via.param("rport")), (Some("z9hG4bKa"), port));
        }
    }

    #[test]
    fn unusual_invites_fall_back_to_the_parser() {
        for (old, new) in [
            ("phone>", "phone>;tag=2"),
            ("<sip:4008@h;user=phone>", "sip:4008@h ; TAG = 2"),
            ("phone>", "phone>\r\n ;tag=a:b"),
            ("Max-Forwards", "authorization"),
            ("Max-Forwards", "Replaces "),
            ("Max-Forwards", "To"),
            ("Call-ID: one", "Subject: one"),
            ("one", "o\rne"),
            (";rport", ""),
            (";rport", ";rport;rport"),
            ("one", &"long".repeat(BYTES_MAX)),
            ("f: ", &format!("{}f: ", "v: a\r\n".repeat(EXTRA_VIAS_MAX))),
            ("z9hG4bKa", "old"),
            ("z9hG4bKa", "z9hG4bKa, SIP/2.0/UDP other"),
            ("\r\n\r\n", "\r\n"),
        ] {
            assert_eq!(rejection(&INVITE.replacen(old, new, 1)), None, "{new:?}");
        }
    }
}
