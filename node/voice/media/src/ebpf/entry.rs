//! A relay entry: forwards one far end's packets to another inside the kernel.
//!
//! A worker and the kernel share the entry's [`RelayRecord`] without a lock. One atomic word, `state`, holds both the
//! open flag and the packet count. The kernel sends a packet only after incrementing the count by compare-and-swap, so
//! the count is final once the worker has cleared the flag. The worker changes the header templates only while the
//! entry is closed.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::time::Instant;

use super::{KernelRelay, Request, RtpEndpoints, key};
use crate::limits;
use crate::rtp::{HEADER, Header};

/// Bit 0 of `state`: the entry is open. The other bits count packets.
pub(super) const OPEN: u64 = 1;
/// Arrival times per record. Must be a power of two.
pub(super) const ARRIVALS: usize = 32;
/// IPv4 and UDP header sizes, without options.
pub(super) const IP_HEADER: u32 = 20;
pub(super) const UDP_HEADER: u32 = 8;

/// The state of an entry, shared with the kernel. Any bit pattern is valid.
#[repr(C)]
pub(super) struct RelayRecord {
    /// [`OPEN`] and the packet count. The count is monotonic, so no value repeats.
    pub(super) state: AtomicU64,
    /// The kernel stops at this count.
    pub(super) limit: AtomicU64,
    /// Index of the interface that routes to the far end, or 0. The far end's packets match only if they also arrive on
    /// this interface.
    pub(super) interface: AtomicU32,
    /// The kernel copies `interface` here once a packet has arrived on that interface.
    pub(super) seen_interface: AtomicU32,
    /// Packet length, including the IP header.
    pub(super) length: AtomicU32,
    /// Timestamp increment per packet.
    pub(super) samples: AtomicU32,
    pub(super) received: RtpBase,
    pub(super) sent: RtpBase,
    /// Addresses, ports and interface for outbound packets.
    pub(super) sent_key: [AtomicU32; 3],
    pub(super) egress: AtomicU32,
    /// Recent arrival times in nanoseconds, indexed by packet count.
    pub(super) arrivals: [AtomicU64; ARRIVALS],
}

/// The RTP header fields at packet count 0. The program derives each packet's header from these and the current count.
#[repr(C)]
pub(super) struct RtpBase {
    /// The first two bytes: version 2, no padding, extension, CSRCs or marker, and the payload type.
    pub(super) first_word: AtomicU32,
    pub(super) sequence: AtomicU32,
    pub(super) timestamp: AtomicU32,
    pub(super) ssrc: AtomicU32,
}

impl RtpBase {
    fn set(&self, first: &Header, count: u64, samples: u32) {
        // Sequence numbers and timestamps wrap, so only the lower bits of the count matter.
        let sequence = first.sequence.wrapping_sub(count as u16);
        let timestamp = (count as u32).wrapping_mul(samples);
        let first_word = 0x8000 | u32::from(first.payload_type);
        self.first_word.store(first_word, Relaxed);
        self.sequence.store(sequence.into(), Relaxed);
        self.timestamp.store(first.timestamp.wrapping_sub(timestamp), Relaxed);
        self.ssrc.store(first.ssrc, Relaxed);
    }
}

impl RelayRecord {
    pub(super) fn set_interface(&self, interface: Option<u32>) {
        self.interface.store(interface.unwrap_or(0), Relaxed);
    }

    /// Resets the record for reuse.
    pub(super) fn clear(&self) {
        self.set_interface(None);
        self.seen_interface.store(0, Relaxed);
    }
}

/// A run of consecutive packets with one payload byte per sample.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PacketRun {
    /// The first packet's inbound and outbound headers.
    pub(crate) received: Header,
    pub(crate) sent: Header,
    pub(crate) samples: u16,
}

/// The relay entry for one far end's packets. Dropping it removes it from the kernel.
#[derive(Debug)]
pub(crate) struct RelayEntry {
    relay: Arc<KernelRelay>,
    index: u32,
    endpoints: RtpEndpoints,
    /// The packet count that the worker has accounted for.
    consumed: u64,
    /// How many packets the kernel may forward beyond that.
    lead: u64,
}

impl RelayEntry {
    pub(super) fn new(relay: Arc<KernelRelay>, index: u32, endpoints: RtpEndpoints) -> Self {
        Self { relay, index, endpoints, consumed: 0, lead: 0 }
    }

    pub(crate) fn endpoints(&self) -> RtpEndpoints {
        self.endpoints
    }

    /// Starts forwarding these packets to the far end of `to`. False until the kernel has seen a packet from both far
    /// ends, which proves that this host applies neither NAT nor IPsec to them.
    pub(crate) fn open(&mut self, packets: &PacketRun, to: &Self) -> bool {
        let (Some(_), Some(egress)) = (self.verified_interface(), to.verified_interface()) else {
            return false;
        };
        let record = self.relay.record(self.index);
        // Skip one count, so that a packet in flight during the last close fails its compare-and-swap.
        let count = (record.state.load(Acquire) >> 1) + 1;
        let samples = u32::from(packets.samples);
        let headers = IP_HEADER + UDP_HEADER + HEADER as u32;
        record.length.store(headers + samples, Relaxed);
        record.samples.store(samples, Relaxed);
        record.received.set(&packets.received, count, samples);
        record.sent.set(&packets.sent, count, samples);
        let sent_key = key(to.endpoints.local, to.endpoints.remote);
        for (word, bytes) in record.sent_key.iter().zip(sent_key.as_chunks().0) {
            word.store(u32::from_ne_bytes(*bytes), Relaxed);
        }
        record.egress.store(egress, Relaxed);
        let lead_samples = limits::KERNEL_RELAY_LEAD.as_millis() as u64 * 8;
        self.lead = (lead_samples / u64::from(samples.max(1))).min(ARRIVALS as u64);
        self.consumed = count;
        record.limit.store(count + self.lead, Relaxed);
        record.state.store(count << 1 | OPEN, Release);
        true
    }

    /// True if the open entry still uses the right egress interface for `to`.
    pub(crate) fn routes_to(&self, to: &Self) -> bool {
        to.verified_interface() == Some(self.record().egress.load(Relaxed))
    }

    /// Stops forwarding. [`RelayEntry::pop_arrival`] still returns the remaining packets.
    pub(crate) fn close(&self) {
        self.record().state.fetch_and(!OPEN, AcqRel);
    }

    /// Pops the arrival time of the next forwarded packet. Each pop lets the kernel forward one more.
    pub(crate) fn pop_arrival(&mut self) -> Option<Instant> {
        let record = self.relay.record(self.index);
        if record.state.load(Acquire) >> 1 <= self.consumed {
            return None;
        }
        let arrival = record.arrivals[self.consumed as usize % ARRIVALS].load(Relaxed);
        self.consumed += 1;
        record.limit.store(self.consumed + self.lead, Release);
        Some(self.relay.instant(arrival))
    }

    pub(crate) fn refresh_route(&self) {
        if self.relay.requests.len() < limits::KERNEL_RELAY_ENTRIES as usize {
            self.relay.request(Request::Route(self.index, self.endpoints));
        }
    }

    fn verified_interface(&self) -> Option<u32> {
        let record = self.record();
        let interface = record.interface.load(Relaxed);
        (interface != 0 && interface == record.seen_interface.load(Relaxed)).then_some(interface)
    }

    fn record(&self) -> &RelayRecord {
        self.relay.record(self.index)
    }
}

impl Drop for RelayEntry {
    fn drop(&mut self) {
        self.close();
        self.relay.request(Request::Remove(self.index, self.endpoints));
    }
}
