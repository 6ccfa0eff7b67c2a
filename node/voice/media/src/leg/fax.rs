//! Fax over UDPTL (ITU-T T.38): datagrams pass as they are. They are no RTP, and nothing is read in them
//! but their source.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::Leg;
use crate::coder;
use crate::received::ReceivedPacket;
use crate::socket::SendBatch;
use crate::worker::LegEventSink;

/// For so long after the change from sound, packets of RTP may still be under way. A fax machine would
/// take one for a datagram with a high number, and drop what follows as old.
const SOUND_LATE_MAX: Duration = Duration::from_secs(2);

/// A machine behind a NAT is known by its first datagram. It may wait for an answer before it sends more.
const LATCH_DATAGRAMS: u32 = 1;

/// True if this can be RTP (RFC 3550 §5.1). UDPTL begins with a number that rises from 0, and does not
/// look so within the first minutes.
fn is_rtp(bytes: &[u8]) -> bool {
    bytes.first().is_some_and(|first| first >> 6 == 2)
}

impl Leg {
    /// Judges a datagram of a far end that has fax. Returns it if it is to be relayed.
    pub(super) fn receive_fax<'a>(
        &mut self,
        bytes: &'a [u8],
        source: SocketAddr,
        now: Instant,
        sink: &mut LegEventSink,
    ) -> Option<ReceivedPacket<'a>> {
        // One that is longer than the buffer arrives without any bytes.
        if bytes.is_empty() {
            self.figures.malformed_dropped += 1;
            sink.tally.malformed_dropped += 1;
            return None;
        }
        let since = self.fax_since.unwrap_or(now);
        if is_rtp(bytes) && now.saturating_duration_since(since) < SOUND_LATE_MAX {
            return None;
        }
        if !self.is_from_phone(source, LATCH_DATAGRAMS, sink) {
            return None;
        }
        self.figures.packets_received += 1;
        self.figures.bytes_received += u64::try_from(bytes.len()).unwrap_or(0);
        sink.tally.packets_received += 1;
        self.last_received = Some(now);
        self.steady = 0;
        self.is_there(now, sink);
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
            coder::copy_payload(bytes, buffer.get_mut(..bytes.len())?);
            Some(bytes.len())
        });
        self.count_sent(sent, bytes.len(), sink);
    }
}
