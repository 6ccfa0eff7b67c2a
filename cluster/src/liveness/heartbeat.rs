//! Transports the heartbeats of [`strowger_lease::HeartbeatTracker`], and probes the host of a peer whose heartbeats
//! are overdue.
//!
//! Heartbeats flow in both directions on one crash detector connection: the one dialled by the lower-numbered node. A
//! probe is a TCP connect to the cluster port. The kernel responds even if the process is suspended, so a probe fails
//! only if the host is unreachable.
//!
//! While acks are timely, the connection is read only when a heartbeat is sent. A peer crash is still detected
//! immediately, since it also closes the other connection between the two nodes.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use socket2::SockRef;
use strowger_lease::{BootTime, Heartbeat, HeartbeatTracker, VotersHash};
use strowger_port::NodeNumber;
use tokio::net::TcpStream;
use tokio::time::MissedTickBehavior;

use super::crash_detector::{Greeting, WatchIdentity, Watcher};
use super::heartbeat_socket::HeartbeatSocket;
use crate::transport::resolve;
use crate::{limits, ticker};

/// Five big-endian 64-bit words.
const BODY_LEN: usize = 40;
/// The body and its MAC.
const FRAME_LEN: usize = BODY_LEN + blake3::OUT_LEN;
/// A flag in the last word, above the report count.
const URGENT: u64 = 1 << 32;

pub struct HeartbeatEndpoints {
    pub peer: Greeting,
    /// The MAC key for outgoing heartbeats, valid for this connection only.
    pub our_key: [u8; 32],
    /// The MAC key for incoming heartbeats.
    pub their_key: [u8; 32],
}

/// Exchanges heartbeats until the connection closes or delivers an invalid frame.
pub async fn exchange_heartbeats(
    stream: TcpStream,
    endpoints: &HeartbeatEndpoints,
    member: &WatchIdentity,
) -> io::Result<Infallible> {
    // Otherwise the kernel would retransmit a lost heartbeat for minutes, with exponential backoff.
    SockRef::from(&stream).set_tcp_user_timeout(Some(limits::HEARTBEAT_TCP_TIMEOUT))?;
    let mut socket = HeartbeatSocket::new(stream)?;
    let (node, incarnation) = (endpoints.peer.node, endpoints.peer.incarnation);
    let (tracker, mut other_closed) = (&member.heartbeats, member.closed.subscribe());
    let mut ticks = ticker::aligned_interval(limits::HEARTBEAT_INTERVAL);
    let mut buffer = Vec::new();
    let mut sent: Option<BootTime> = None;
    let mut close_window_end = BootTime::default();
    loop {
        let is_tick = tokio::select! {
            biased;
            woken = socket.readable() => woken.map(|()| false)?,
            Ok(()) = other_closed.changed() => {
                close_window_end = BootTime::now().plus(limits::PEER_CLOSE_WINDOW);
                socket.enable_wakeup();
                false
            }
            _ = ticks.tick() => true,
        };
        let mut is_reply = false;
        while let Some(waited) = socket.read(&mut buffer)? {
            is_reply |= process_frames(&mut buffer, waited, endpoints, tracker)?;
            // On a tick, one read is enough. If stale heartbeats have queued up, the next outgoing heartbeat is urgent,
            // which enables wake-ups below so that the rest are read.
            if is_tick {
                break;
            }
        }
        let now = BootTime::now();
        let is_due = sent.is_none_or(|sent| now.since(sent) >= limits::SLOW_HEARTBEAT_INTERVAL);
        if is_reply || (is_tick && (is_due || tracker.needs_fast_heartbeat(node, now))) {
            let mut heartbeat = tracker.next_heartbeat(node, incarnation, now);
            // Polling once per tick is too slow while the lease is at risk or the peer may have crashed.
            if heartbeat.is_urgent || now < close_window_end {
                socket.enable_wakeup();
            } else {
                socket.disable_wakeup();
            }
            // An urgent reply to an urgent heartbeat could loop forever.
            heartbeat.is_urgent &= !is_reply;
            sent = Some(now);
            socket.write(&encode(&heartbeat, &endpoints.our_key))?;
        }
    }
}

/// Consumes the complete frames in `buffer`, whose last byte was queued in the socket for `waited`. True if one of them
/// requests an immediate ack.
fn process_frames(
    buffer: &mut Vec<u8>,
    waited: Duration,
    endpoints: &HeartbeatEndpoints,
    tracker: &HeartbeatTracker,
) -> io::Result<bool> {
    let (node, incarnation) = (endpoints.peer.node, endpoints.peer.incarnation);
    let (frames, rest) = buffer.as_chunks::<FRAME_LEN>();
    let consumed = buffer.len() - rest.len();
    let mut is_urgent = false;
    for frame in frames {
        let heartbeat = decode(frame, &endpoints.their_key);
        let heartbeat = heartbeat.ok_or_else(|| io::Error::other("heartbeat is not from a cluster member"))?;
        tracker.on_heartbeat(node, incarnation, heartbeat, waited, BootTime::now());
        is_urgent |= heartbeat.is_urgent;
    }
    buffer.drain(..consumed);
    Ok(is_urgent)
}

fn encode(heartbeat: &Heartbeat, key: &[u8; 32]) -> Vec<u8> {
    let micros = |time: Option<BootTime>| {
        let since_start = time.unwrap_or_default().since(BootTime::default());
        u64::try_from(since_start.as_micros()).unwrap_or(0)
    };
    let words = [
        micros(Some(heartbeat.sent)),
        micros(heartbeat.ack),
        micros(heartbeat.permit),
        heartbeat.voters.0,
        u64::from(heartbeat.reports) | if heartbeat.is_urgent { URGENT } else { 0 },
    ];
    let body = words.map(u64::to_be_bytes);
    let mac = blake3::keyed_hash(key, body.as_flattened());
    [body.as_flattened(), mac.as_bytes()].concat()
}

fn decode(frame: &[u8; FRAME_LEN], key: &[u8; 32]) -> Option<Heartbeat> {
    let (body, mac) = frame.split_first_chunk::<BODY_LEN>()?;
    // `blake3::Hash` compares in constant time.
    if blake3::keyed_hash(key, body) != *mac {
        return None;
    }
    let words: [[u8; 8]; 5] = body.as_chunks::<8>().0.try_into().ok()?;
    let [sent, ack, permit, voters, last] = words.map(u64::from_be_bytes);
    let time = |micros: u64| (micros > 0).then(|| BootTime::from_uptime(Duration::from_micros(micros)));
    Some(Heartbeat {
        sent: time(sent)?,
        ack: time(ack),
        permit: time(permit),
        voters: VotersHash(voters),
        reports: u32::try_from(last % URGENT).ok()?,
        is_urgent: last & URGENT != 0,
    })
}

/// Notifies the watcher's subscribers when the heartbeats of `node` are about to time out, and again on timeout. Never
/// returns.
pub async fn watch_silence(node: NodeNumber, watcher: &Watcher) {
    let (tracker, transport) = (&watcher.member.heartbeats, &watcher.transport);
    let mut ticks = ticker::aligned_interval(limits::HEARTBEAT_INTERVAL);
    loop {
        ticks.tick().await;
        tracker.tick(node);
        if !tracker.is_overdue(node, BootTime::now()) {
            continue;
        }
        let address = match transport.address(node) {
            Some(address) => resolve(&address).await.ok(),
            None => None,
        };
        let mut probe_ticks = tokio::time::interval(limits::PROBE_INTERVAL);
        probe_ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut probes = FuturesUnordered::new();
        let (mut was_nearly_silent, mut was_silent) = (false, false);
        while tracker.is_overdue(node, BootTime::now()) {
            tokio::select! {
                // Probe responses come first, so that the peer is not judged silent while one is waiting to be read.
                biased;
                Some(has_responded) = probes.next() => if has_responded {
                    tracker.on_probe_response(node, BootTime::now());
                },
                _ = ticks.tick() => tracker.tick(node),
                _ = probe_ticks.tick() => {
                    let is_nearly_silent = tracker.is_nearly_silent(node, BootTime::now());
                    if is_nearly_silent && !was_nearly_silent {
                        watcher.peers.mark_nearly_silent(node);
                    }
                    was_nearly_silent = is_nearly_silent;
                    let is_silent = tracker.is_silent(node, BootTime::now());
                    if is_silent && !was_silent {
                        // If the queue is full, the leader's lease expires shortly afterwards anyway.
                        let _ = watcher.silent.try_send(node);
                    }
                    was_silent = is_silent;
                    if is_silent {
                        // Probe less often: the peer already counts as silent, and the failover needs the CPU.
                        probe_ticks.reset_after(limits::HEARTBEAT_INTERVAL);
                    }
                    if let Some(address) = address
                        && tracker.take_probe(node, BootTime::now())
                    {
                        probes.push(probe(address));
                    }
                }
            }
        }
    }
}

/// True unless the host at `address` appears to be down. A local failure, such as file descriptor exhaustion, is no
/// evidence of that.
async fn probe(address: SocketAddr) -> bool {
    use io::ErrorKind::{HostUnreachable, NetworkDown, NetworkUnreachable};
    match tokio::time::timeout(limits::PROBE_TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => !matches!(error.kind(), HostUnreachable | NetworkUnreachable | NetworkDown),
        Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heartbeat_encoding_is_stable_and_authenticated() {
        let at = |micros| BootTime::from_uptime(Duration::from_micros(micros));
        let heartbeat = Heartbeat {
            sent: at(1),
            ack: Some(at(2)),
            permit: None,
            voters: VotersHash::from_voters(&[1, 2, 3].into()),
            reports: 5,
            is_urgent: true,
        };
        let mut frame: [u8; FRAME_LEN] = encode(&heartbeat, &[7; 32]).try_into().expect("one frame");
        let words = [1, 2, 0, 0x8590_d073_5b89_591f, 0x1_0000_0005_u64];
        assert_eq!(&frame[..BODY_LEN], words.map(u64::to_be_bytes).as_flattened());
        assert_eq!(decode(&frame, &[7; 32]), Some(heartbeat));
        assert_eq!(decode(&frame, &[8; 32]), None);
        frame[15] ^= 1;
        assert_eq!(decode(&frame, &[7; 32]), None);
    }
}
