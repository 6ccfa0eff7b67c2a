//! Mirrors redacted SIP messages to Homer as HEP version 3 over UDP.
//!
//! Signalling never waits for the collector: a message that cannot be queued or sent is dropped and counted.

use crate::ladder::redact_secrets;
use crate::limits;
use crate::message::HeaderName;
use crate::stats::{DropReason, Stats};
use crate::transport::Flow;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};
use strowger_supervisor::Inbox;
use tokio::net::{UdpSocket, lookup_host};
use tokio::sync::mpsc;

/// The interval between DNS lookups of the collector, which also limits how often a failure is logged.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub struct HepCollector {
    /// `HOST:PORT`.
    pub address: String,
    pub agent_id: u32,
}

struct Captured {
    since_epoch: Duration,
    flow: Flow,
    bytes: Bytes,
    is_sent: bool,
    correlation_id: String,
}

pub(super) struct Exporter {
    queue: mpsc::Sender<Captured>,
    stats: Arc<Stats>,
    /// Maps each leg's Call-ID to that of its call's first leg, in a current and a previous generation.
    first_legs: Mutex<[HashMap<String, String>; 2]>,
}

impl Exporter {
    pub(super) fn start(collector: HepCollector, stats: &Arc<Stats>) -> Self {
        let (queue, queued) = mpsc::channel(limits::HEP_QUEUE_MAX);
        strowger_supervisor::spawn_consumer("sip-hep", &(collector, Arc::clone(stats)), queued, run);
        Self { queue, stats: Arc::clone(stats), first_legs: Mutex::default() }
    }

    pub(super) fn correlate(&self, call_id: &str, first_leg: &str) {
        let mut generations = self.first_legs.lock();
        let [current, previous] = &mut *generations;
        // Rotating two generations bounds memory without dropping the most recent legs.
        if current.len() >= limits::HEP_LEGS_MAX {
            *previous = std::mem::take(current);
        }
        if call_id.len().max(first_leg.len()) <= limits::HEP_CALL_ID_BYTES_MAX {
            current.insert(call_id.to_owned(), first_leg.to_owned());
        }
    }

    pub(super) fn export(&self, flow: &Flow, call_id: &str, bytes: Bytes, is_sent: bool) {
        let first_leg = self.first_legs.lock().iter().find_map(|legs| legs.get(call_id).cloned());
        let captured = Captured {
            correlation_id: first_leg.unwrap_or_else(|| call_id.to_owned()),
            since_epoch: UNIX_EPOCH.elapsed().unwrap_or_default(),
            flow: *flow,
            bytes,
            is_sent,
        };
        if self.queue.try_send(captured).is_err() {
            self.stats.count_dropped(DropReason::Hep);
        }
    }
}

async fn run((collector, stats): (HepCollector, Arc<Stats>), mut queue: Inbox<mpsc::Receiver<Captured>>) {
    let (mut socket, mut resolve_at) = (None, Instant::now());
    while let Some(captured) = queue.recv().await {
        if resolve_at <= Instant::now() {
            match connect(&collector.address).await {
                Ok(connected) => socket = Some(connected),
                Err(reason) => {
                    tracing::warn!(address = %collector.address, %reason, "cannot reach the HEP collector; check `hep` in the node file")
                }
            }
            resolve_at = Instant::now() + RESOLVE_INTERVAL;
        }
        let is_sent = match (&socket, encode(&captured, collector.agent_id)) {
            (Some(socket), Some(packet)) => socket.send(&packet).await.is_ok(),
            _ => false,
        };
        if !is_sent {
            stats.count_dropped(DropReason::Hep);
        }
    }
}

async fn connect(address: &str) -> io::Result<UdpSocket> {
    let remote = lookup_host(address).await?.min_by_key(|address| address.is_ipv6()).ok_or(io::ErrorKind::NotFound)?;
    let socket = UdpSocket::bind(if remote.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).await?;
    socket.connect(remote).await?;
    Ok(socket)
}

/// Encodes a HEP packet; `None` if the message is too long.
fn encode(captured: &Captured, agent_id: u32) -> Option<Vec<u8>> {
    let (flow, time) = (captured.flow, captured.since_epoch);
    let (from, to) = if captured.is_sent { (flow.local, flow.remote) } else { (flow.remote, flow.local) };
    let octets = |ip: IpAddr| match ip {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let (family, source_chunk) = if from.is_ipv4() { (2, 3) } else { (10, 5) };
    let ip_protocol = if flow.protocol.is_reliable() { 6 } else { 17 };
    let payload = payload(&captured.bytes);
    // An upstream B2BUA may correlate its legs with an X-CID header. Homer prefers our correlation ID chunk over that
    // header, so use the header's value for the chunk.
    let upstream = payload.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("X-CID").then(|| value.trim())
    });
    let chunks: [(u8, &[u8]); 12] = [
        (1, &[family]),
        (2, &[ip_protocol]),
        (7, &from.port().to_be_bytes()),
        (8, &to.port().to_be_bytes()),
        (9, &u32::try_from(time.as_secs()).ok()?.to_be_bytes()),
        (10, &time.subsec_micros().to_be_bytes()),
        // The payload is SIP.
        (11, &[1]),
        (12, &agent_id.to_be_bytes()),
        (source_chunk, &octets(from.ip())),
        (source_chunk + 1, &octets(to.ip())),
        (17, upstream.unwrap_or(&captured.correlation_id).as_bytes()),
        (15, payload.as_bytes()),
    ];
    let mut body = Vec::new();
    for (kind, value) in chunks {
        body.extend(frame([0, 0, 0, kind], value)?);
    }
    frame(*b"HEP3", &body)
}

/// A packet or chunk. Its length includes the six bytes of its header.
fn frame(tag: [u8; 4], value: &[u8]) -> Option<Vec<u8>> {
    let length = u16::try_from(value.len() + 6).ok()?.to_be_bytes();
    Some([tag.as_slice(), length.as_slice(), value].concat())
}

/// The redacted message, with Content-Length recomputed for the redacted body.
fn payload(bytes: &[u8]) -> String {
    let text = redact_secrets(&String::from_utf8_lossy(bytes));
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or((&text, ""));
    let is_length = |line: &str| {
        line.split_once(':').is_some_and(|(name, _)| HeaderName::from_text(name.trim()) == HeaderName::ContentLength)
    };
    let lines: Vec<&str> = head.split("\r\n").filter(|line| !is_length(line)).collect();
    format!("{}\r\nContent-Length: {}\r\n\r\n{body}", lines.join("\r\n"), body.len())
}
