//! Fax over UDPTL (ITU-T T.38). Datagrams are relayed unchanged; only their source is checked.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::Leg;
use crate::codec;
use crate::received_packet::ReceivedPacket;
use crate::socket::SendBatch;
use crate::worker::LegEventSink;

/// RTP may still be in flight this long after the switch to fax. A fax machine would read it as UDPTL with a high
/// sequence number, and drop what follows as old.
const LATE_RTP_MAX: Duration = Duration::from_secs(2);

/// Latch on the first datagram: a fax machine behind NAT may wait for a reply before sending more.
const LATCH_DATAGRAMS: u32 = 1;

/// True if this looks like RTP (RFC 3550 §5.1). UDPTL starts with a sequence number counting from 0, so it does not
/// match in the first minutes.
fn is_rtp(bytes: &[u8]) -> bool {
    bytes.first().is_some_and(|first| first >> 6 == 2)
}

impl Leg {
    /// Validates a fax datagram. Returns it if it should be relayed.
    pub(super) fn receive_fax<'a>(
        &mut self,
        bytes: &'a [u8],
        source: SocketAddr,
        now: Instant,
        sink: &mut LegEventSink,
    ) -> Option<ReceivedPacket<'a>> {
        // An oversized datagram arrives empty.
        if bytes.is_empty() {
            self.stats.malformed_dropped += 1;
            sink.totals.malformed_dropped += 1;
            return None;
        }
        let since = self.fax_since.unwrap_or(now);
        if is_rtp(bytes) && now.saturating_duration_since(since) < LATE_RTP_MAX {
            return None;
        }
        if !self.accept_source(source, LATCH_DATAGRAMS, sink) {
            return None;
        }
        self.stats.packets_received += 1;
        self.stats.bytes_received += u64::try_from(bytes.len()).unwrap_or(0);
        sink.totals.packets_received += 1;
        self.last_received = Some(now);
        self.steady_packets = 0;
        self.on_activity(now, sink);
        Some(ReceivedPacket::Fax(bytes))
    }

    pub(super) fn send_fax(
        &mut self,
        bytes: &[u8],
        target: SocketAddr,
        batch: &mut SendBatch,
        sink: &mut LegEventSink,
    ) {
        let sent = batch.push(target, |buffer| {
            codec::copy_payload(bytes, buffer.get_mut(..bytes.len())?);
            Some(bytes.len())
        });
        self.count_sent(sent, bytes.len(), sink);
    }
}
