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

use super::death::{Greeting, WatchIdentity, Watcher};
use super::pulse_socket::HeartbeatSocket;
use crate::transport::resolve;
use crate::{beat, limits};

/// Five big-endian 64-bit words.
const BODY: usize = 40;
/// The body and its MAC.
const FRAME: usize = BODY + blake3::OUT_LEN;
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
    ends: &HeartbeatEndpoints,
    member: &WatchIdentity,
) -> io::Result<Infallible> {
    // Otherwise the kernel would retransmit a lost heartbeat for minutes, with exponential backoff.
    SockRef::from(&stream).set_tcp_user_timeout(Some(limits::PULSE_UNTAKEN_MAX))?;
    let mut socket = HeartbeatSocket::new(stream)?;
    let (node, incarnation) = (ends.peer.node, ends.peer.incarnation);
    let (pulses, mut another_ended) = (&member.pulses, member.ended.subscribe());
    let mut turns = beat::aligned_interval(limits::PULSE);
    let mut unread = Vec::new();
    let mut sent: Option<BootTime> = None;
    let mut end_awaited_until = BootTime::default();
    loop {
        let is_turn = tokio::select! {
            biased;
            woken = socket.readable() => woken.map(|()| false)?,
            Ok(()) = another_ended.changed() => {
                end_awaited_until = BootTime::now().plus(limits::END_AWAITED);
                socket.enable_wakeup();
                false
            }
            _ = turns.tick() => true,
        };
        let mut is_answer = false;
        while let Some(waited) = socket.read(&mut unread)? {
            is_answer |= hear(&mut unread, waited, ends, pulses)?;
            // One read is enough unless stale heartbeats have queued up, and those enable the wake-up below.
            if is_turn {
                break;
            }
        }
        let now = BootTime::now();
        let is_due = sent.is_none_or(|sent| now.since(sent) >= limits::PULSE_RARE);
        if is_answer || (is_turn && (is_due || pulses.needs_fast_heartbeat(node, now))) {
            let mut pulse = pulses.next_heartbeat(node, incarnation, now);
            // Polling once per tick is too slow while the lease is at risk or the peer may have crashed.
            if pulse.is_urgent || now < end_awaited_until {
                socket.enable_wakeup();
            } else {
                socket.disable_wakeup();
            }
            // An urgent reply to an urgent heartbeat could loop forever.
            pulse.is_urgent &= !is_answer;
            sent = Some(now);
            socket.write(&encode(&pulse, &ends.our_key))?;
        }
    }
}

/// Consumes the complete frames in `buffer`, whose last byte was queued in the socket for `waited`. True if one of them
/// requests an immediate ack.
fn hear(
    unread: &mut Vec<u8>,
    waited: Duration,
    ends: &HeartbeatEndpoints,
    pulses: &HeartbeatTracker,
) -> io::Result<bool> {
    let (node, incarnation) = (ends.peer.node, ends.peer.incarnation);
    let (frames, rest) = unread.as_chunks::<FRAME>();
    let whole = unread.len() - rest.len();
    let mut is_urgent = false;
    for frame in frames {
        let pulse = decode(frame, &ends.their_key);
        let pulse = pulse.ok_or_else(|| io::Error::other("heartbeat is not from a cluster member"))?;
        pulses.on_heartbeat(node, incarnation, pulse, waited, BootTime::now());
        is_urgent |= pulse.is_urgent;
    }
    unread.drain(..whole);
    Ok(is_urgent)
}

fn encode(pulse: &Heartbeat, key: &[u8; 32]) -> Vec<u8> {
    let micros = |time: Option<BootTime>| {
        let since_start = time.unwrap_or_default().since(BootTime::default());
        u64::try_from(since_start.as_micros()).unwrap_or(0)
    };
    let numbers = [
        micros(Some(pulse.sent)),
        micros(pulse.echo),
        micros(pulse.permit),
        pulse.voters.0,
        u64::from(pulse.reports) | if pulse.is_urgent { URGENT } else { 0 },
    ];
    let body = numbers.map(u64::to_be_bytes);
    let proof = blake3::keyed_hash(key, body.as_flattened());
    [body.as_flattened(), proof.as_bytes()].concat()
}

fn decode(frame: &[u8; FRAME], key: &[u8; 32]) -> Option<Heartbeat> {
    let (body, proof) = frame.split_first_chunk::<BODY>()?;
    // `blake3::Hash` compares in constant time.
    if blake3::keyed_hash(key, body) != *proof {
        return None;
    }
    let numbers: [[u8; 8]; 5] = body.as_chunks::<8>().0.try_into().ok()?;
    let [sent, echo, permit, voters, last] = numbers.map(u64::from_be_bytes);
    let time = |micros: u64| (micros > 0).then(|| BootTime::from_uptime(Duration::from_micros(micros)));
    Some(Heartbeat {
        sent: time(sent)?,
        echo: time(echo),
        permit: time(permit),
        voters: VotersHash(voters),
        reports: u32::try_from(last % URGENT).ok()?,
        is_urgent: last & URGENT != 0,
    })
}

/// Notifies the watcher's subscribers when the heartbeats of `node` are about to time out, and again on timeout. Never
/// returns.
pub async fn watch_silence(node: NodeNumber, watcher: &Watcher) {
    let (pulses, transport) = (&watcher.member.pulses, &watcher.transport);
    let mut turns = beat::aligned_interval(limits::PULSE);
    loop {
        turns.tick().await;
        pulses.tick(node);
        if !pulses.is_overdue(node, BootTime::now()) {
            continue;
        }
        let address = match transport.address(node) {
            Some(address) => resolve(&address).await.ok(),
            None => None,
        };
        let mut looks = tokio::time::interval(limits::PROBE_PAUSE);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut probes = FuturesUnordered::new();
        let (mut was_fading, mut was_silent) = (false, false);
        while pulses.is_overdue(node, BootTime::now()) {
            tokio::select! {
                // Probe responses come first, so that the peer is not judged silent while one is waiting to be read.
                biased;
                Some(has_answered) = probes.next() => if has_answered {
                    pulses.on_probe_response(node, BootTime::now());
                },
                _ = turns.tick() => pulses.tick(node),
                _ = looks.tick() => {
                    let is_fading = pulses.is_nearly_silent(node, BootTime::now());
                    if is_fading && !was_fading {
                        watcher.peers.mark_nearly_silent(node);
                    }
                    was_fading = is_fading;
                    let is_silent = pulses.is_silent(node, BootTime::now());
                    if is_silent && !was_silent {
                        // If the queue is full, the leader's lease expires shortly afterwards anyway.
                        let _ = watcher.silent.try_send(node);
                    }
                    was_silent = is_silent;
                    if is_silent {
                        // Enough probes have gone unanswered, and the failover needs the CPU.
                        looks.reset_after(limits::PULSE);
                    }
                    if let Some(address) = address
                        && pulses.take_probe(node, BootTime::now())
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
    match tokio::time::timeout(limits::PROBE_WAIT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => !matches!(error.kind(), HostUnreachable | NetworkUnreachable | NetworkDown),
        Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pulse_keeps_its_bytes_and_needs_its_key() {
        let at = |micros| BootTime::from_uptime(Duration::from_micros(micros));
        let pulse = Heartbeat {
            sent: at(1),
            echo: Some(at(2)),
            permit: None,
            voters: VotersHash::from_voters(&[1, 2, 3].into()),
            reports: 5,
            is_urgent: true,
        };
        let mut frame: [u8; FRAME] = encode(&pulse, &[7; 32]).try_into().expect("one frame");
        let numbers = [1, 2, 0, 0x8590_d073_5b89_591f, 0x1_0000_0005_u64];
        assert_eq!(&frame[..BODY], numbers.map(u64::to_be_bytes).as_flattened());
        assert_eq!(decode(&frame, &[7; 32]), Some(pulse));
        assert_eq!(decode(&frame, &[8; 32]), None);
        frame[15] ^= 1;
        assert_eq!(decode(&frame, &[7; 32]), None);
    }
}
