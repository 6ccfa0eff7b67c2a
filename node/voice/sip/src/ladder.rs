//! A ring buffer of recent SIP messages, indexed by trace key: a leg, or a group defined by [`crate::trace`].
//!
//! The oldest are evicted first. Credentials, keys and DTMF digits are redacted on read.
//!
//! Invariant: total memory never exceeds the configured budget.

use crate::limits;
use crate::message::repair;
use crate::transport::{Flow, Protocol};
use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::time::SystemTime;

/// Per-message memory overhead: the queue slot and unused buffer capacity.
const OVERHEAD: usize = 512;

/// Headers that carry credentials.
const PROOFS: [&str; 4] = ["authorization", "proxy-authorization", "authentication-info", "proxy-authentication-info"];
/// SDP lines that carry keys or passwords.
const KEYS: [&str; 4] = ["a=crypto:", "a=key-mgmt:", "a=ice-pwd:", "k="];

/// A SIP message as seen on the wire, with secrets redacted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Carried")]
pub struct TracedMessage {
    /// Unix time in microseconds, by this node's clock.
    pub at_us: u64,
    pub protocol: Protocol,
    pub local: SocketAddr,
    pub remote: SocketAddr,
    pub is_sent: bool,
    pub text: String,
}

struct Entry {
    at_us: u64,
    flow: Flow,
    is_sent: bool,
    thread: u64,
    bytes: Bytes,
}

impl Entry {
    fn size(&self) -> usize {
        self.bytes.len() + OVERHEAD
    }
}

#[derive(Default)]
struct Kept {
    entries: VecDeque<Entry>,
    size: usize,
}

pub(crate) struct Ladder {
    kept: Mutex<Kept>,
    size_max: usize,
    hasher: RandomState,
}

impl Ladder {
    /// `size_max` is the memory budget in bytes; 0 disables tracing.
    pub(crate) fn new(size_max: usize) -> Self {
        Self { kept: Mutex::default(), size_max, hasher: RandomState::new() }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.size_max > 0
    }

    pub(crate) fn size(&self) -> usize {
        self.kept.lock().size
    }

    pub(crate) fn record(&self, flow: &Flow, call_id: &str, bytes: Bytes, is_sent: bool) {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let entry = Entry {
            at_us: now.map_or(0, |since| u64::try_from(since.as_micros()).unwrap_or(u64::MAX)),
            flow: *flow,
            is_sent,
            thread: self.hasher.hash_one(thread(call_id)),
            bytes,
        };
        let mut kept = self.kept.lock();
        kept.size += entry.size();
        kept.entries.push_back(entry);
        while kept.size > self.size_max {
            let Some(oldest) = kept.entries.pop_front() else {
                break;
            };
            kept.size -= oldest.size();
        }
    }

    /// Drops the messages that match `predicate`, and all others with the same trace keys.
    pub(crate) fn erase_matching(&self, is_written: impl Fn(&str) -> bool) {
        // Match against a snapshot: holding the lock over a full scan would stall signalling.
        let all: Vec<(u64, Bytes)> = {
            let kept = self.kept.lock();
            let entries = kept.entries.iter();
            entries.map(|entry| (entry.thread, entry.bytes.clone())).collect()
        };
        let named = all.iter().filter(|(_, bytes)| is_written(&String::from_utf8_lossy(bytes)));
        let mut gone: Vec<u64> = named.map(|(thread, _)| *thread).collect();
        gone.sort_unstable();
        let mut kept = self.kept.lock();
        let Kept { entries, size } = &mut *kept;
        entries.retain(|entry| {
            let stays = gone.binary_search(&entry.thread).is_err();
            *size -= if stays { 0 } else { entry.size() };
            stays
        });
    }

    /// The messages with these trace keys, oldest first, up to the response size limit.
    pub(crate) fn traced_messages(&self, threads: &[String]) -> Vec<TracedMessage> {
        let wanted = threads.iter().take(limits::LADDER_THREADS_MAX);
        let mut wanted: Vec<u64> = wanted.map(|one| self.hasher.hash_one(thread(one))).collect();
        // Sorted for binary search, since the scan holds a lock that stalls signalling.
        wanted.sort_unstable();
        let mut left = limits::LADDER_ANSWER_BYTES;
        let mut found = Vec::new();
        {
            let kept = self.kept.lock();
            let meant = kept.entries.iter();
            for entry in meant.filter(|entry| wanted.binary_search(&entry.thread).is_ok()) {
                let Some(rest) = left.checked_sub(entry.size()) else {
                    break;
                };
                left = rest;
                found.push((entry.at_us, entry.flow, entry.is_sent, entry.bytes.clone()));
            }
        }
        let found = found.into_iter();
        let found = found.map(|(at_us, flow, is_sent, bytes)| TracedMessage {
            at_us,
            protocol: flow.protocol,
            local: flow.local,
            remote: flow.remote,
            is_sent,
            text: redact_secrets(&String::from_utf8_lossy(&bytes)),
        });
        found.collect()
    }
}

/// The trace key of an outbound leg: the prefix of its Call-ID, whichever node owns it.
#[must_use]
pub fn leg_thread(index: u64, n: u32) -> String {
    format!("c{index:x}-{n:x}")
}

/// The part of a Call-ID that identifies its leg. Ours end with an epoch and a MAC.
fn thread(call_id: &str) -> &str {
    let is_ours = call_id.starts_with('c') && call_id.bytes().filter(|b| *b == b'-').count() == 3;
    let mut ends = call_id.match_indices('-').map(|(at, _)| at);
    match ends.nth(1).filter(|_| is_ours) {
        Some(end) => call_id.get(..end).unwrap_or(call_id),
        None => call_id,
    }
}

/// Extracts Call-ID, To and method from a message we built, which never uses compact header names.
pub(crate) fn scan_headers(bytes: &[u8]) -> Option<(&str, &str, &str)> {
    let (mut call_id, mut to, mut method) = (None, None, None);
    let mut start = 0;
    for end in memchr::memchr_iter(b'\n', bytes) {
        let line = bytes.get(std::mem::replace(&mut start, end + 1)..end)?;
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        if let Some(value) = line.strip_prefix(b"Call-ID: ") {
            call_id = std::str::from_utf8(value).ok();
        } else if let Some(value) = line.strip_prefix(b"To: ") {
            to = std::str::from_utf8(value).ok();
        } else if let Some(value) = line.strip_prefix(b"CSeq: ") {
            let word = value.rsplit(|byte| *byte == b' ').next();
            method = word.and_then(|word| std::str::from_utf8(word).ok());
        }
        if line.is_empty() || (call_id.is_some() && to.is_some() && method.is_some()) {
            break;
        }
    }
    Some((call_id?, to.unwrap_or(""), method?))
}

/// Redacts credentials, keys and DTMF digits from a message.
pub(crate) fn redact_secrets(text: &str) -> String {
    // Empty lines may come before a message (RFC 3261 §7.5).
    let text = text.trim_ascii_start();
    let repaired = repair::line_endings(text.as_bytes()).and_then(|bytes| String::from_utf8(bytes).ok());
    let text = repaired.as_deref().unwrap_or(text);
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or((text, ""));
    let mut out = String::with_capacity(text.len());
    let mut hides = false;
    for line in head.split("\r\n") {
        // A line that starts with whitespace continues the previous header.
        if line.starts_with([' ', '\t']) && hides {
            continue;
        }
        let name = line.split(':').next().unwrap_or_default().trim();
        hides = PROOFS.iter().any(|one| name.eq_ignore_ascii_case(one));
        out.push_str(if hides { name } else { line });
        out.push_str(if hides { ": …\r\n" } else { "\r\n" });
    }
    out.push_str("\r\n");
    if head.starts_with("INFO ") && !body.is_empty() {
        // DTMF digits may be a PIN.
        out.push('…');
        return out;
    }
    // Some phones end SDP lines with a bare LF.
    for line in body.split_inclusive('\n') {
        match KEYS.iter().find(|key| line.trim_start().starts_with(**key)) {
            Some(key) => out.push_str(&format!("{key}…\r\n")),
            None => out.push_str(line),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Ladder {
        fn sent(&self, flow: &Flow, bytes: &Bytes) {
            self.record(flow, scan_headers(bytes).expect("valid message").0, bytes.clone(), true);
        }
    }

    fn flow() -> Flow {
        let address = |text: &str| text.parse().expect("valid address");
        Flow::udp(address("192.0.2.10:5060"), address("192.0.2.20:5060"))
    }

    fn message(first: &str, call_id: &str, method: &str) -> Bytes {
        format!("{first}\r\nVia: x\r\nCall-ID: {call_id}\r\nCSeq: 1 {method}\r\n\r\n").into()
    }

    #[test]
    fn a_leg_is_found_whichever_node_owns_it() {
        let ladder = Ladder::new(1 << 20);
        let ours = ["c1f-2-1-a0b1c2d3e4f5", "c1f-2-9-a0b1c2d3e4f6"];
        for call_id in ours {
            ladder.sent(&flow(), &message("BYE sip:a SIP/2.0", call_id, "BYE"));
        }
        let answer = message("SIP/2.0 200 OK", "theirs@192.0.2.20", "INVITE");
        ladder.record(&flow(), "theirs@192.0.2.20", answer, false);
        assert_eq!(ladder.traced_messages(&[leg_thread(0x1f, 2)]).len(), 2);
        let theirs = ladder.traced_messages(&["theirs@192.0.2.20".to_owned()]);
        assert_eq!(theirs.len(), 1);
        assert!(!theirs[0].is_sent && theirs[0].text.starts_with("SIP/2.0 200"));
        assert!(ladder.traced_messages(&["x".to_owned()]).is_empty());
    }

    #[test]
    fn the_oldest_messages_make_room() {
        let ladder = Ladder::new(10 * (OVERHEAD + 100));
        for n in 0..1_000 {
            let bye = message("BYE sip:a SIP/2.0", &format!("call {n}"), "BYE");
            ladder.sent(&flow(), &bye);
        }
        let kept = ladder.kept.lock();
        assert!(kept.size <= ladder.size_max && kept.entries.len() >= 10);
        let counted: usize = kept.entries.iter().map(Entry::size).sum();
        assert_eq!(counted, kept.size);
        drop(kept);
        assert!(ladder.traced_messages(&["call 0".to_owned()]).is_empty());
        assert_eq!(ladder.traced_messages(&["call 999".to_owned()]).len(), 1);
        let off = Ladder::new(0);
        off.sent(&flow(), &message("BYE sip:a SIP/2.0", "x", "BYE"));
        assert!(off.traced_messages(&["x".to_owned()]).is_empty());
    }

    #[test]
    fn calls_with_a_number_are_forgotten_as_a_whole() {
        let ladder = Ladder::new(1 << 20);
        for (first, call_id, method) in [
            ("INVITE sip:13800138000@a SIP/2.0", "one", "INVITE"),
            ("SIP/2.0 200 OK", "one", "INVITE"),
            ("INVITE sip:1001@a SIP/2.0", "two", "INVITE"),
        ] {
            ladder.sent(&flow(), &message(first, call_id, method));
        }
        ladder.erase_matching(|text| text.contains("13800138000"));
        assert!(ladder.traced_messages(&["one".to_owned()]).is_empty());
        assert_eq!(ladder.traced_messages(&["two".to_owned()]).len(), 1);
        let kept = ladder.kept.lock();
        let counted: usize = kept.entries.iter().map(Entry::size).sum();
        assert_eq!(counted, kept.size);
    }

    #[test]
    fn secrets_are_not_shown() {
        let text = "INVITE sip:a SIP/2.0\r\nAuthorization: Digest username=\"a\",\r\n \
                    response=\"geheim\"\r\nCall-ID: x\r\n\r\nv=0\r\na=crypto:1 geheim\r\na=sendrecv\r\n\
                    m=audio 9 RTP/AVP 0\nk=clear:geheim\n";
        let shown = redact_secrets(text);
        assert!(!shown.contains("geheim"), "{shown}");
        for line in ["authorization: …", "call-id: x", "a=crypto:…", "a=sendrecv"] {
            assert!(shown.to_lowercase().contains(line), "{line}: {shown}");
        }
        for before in ["", "\r\n\r\n"] {
            let info = "INFO sip:a SIP/2.0\r\nCall-ID: x\r\n\r\nSignal=7\r\n";
            let digits = redact_secrets(&format!("{before}{info}"));
            assert!(!digits.contains('7'), "{digits}");
        }
    }
}
