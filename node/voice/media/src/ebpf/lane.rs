//! A lane: the way of one phone's packets through the kernel, to another phone.
//!
//! A worker and the kernel share its [`RelayRecord`] without a lock. The kernel sends a packet only after it has raised the
//! count in `state` by compare-and-swap, and the worker closes the lane in the same word. So the count at the close is
//! final. The worker changes the description of the packets only while the lane is closed.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::time::Instant;

use super::{KernelRelay, Request, RtpEndpoints, key};
use crate::limits;
use crate::rtp::{HEADER, Header};

/// The lowest bit of `state`: the lane is open. The other bits count the packets.
pub(super) const OPEN: u64 = 1;
/// Times of arrival that a record keeps. A power of two.
pub(super) const ARRIVALS: usize = 32;
/// Bytes of the headers of IPv4 and UDP, without options.
pub(super) const IP_HEADER: u32 = 20;
pub(super) const UDP_HEADER: u32 = 8;

/// A lane in the memory of the kernel. Any bytes are a valid record.
#[repr(C)]
pub(super) struct RelayRecord {
    /// [`OPEN`], and the count of packets. It only rises, so no value comes a second time.
    pub(super) state: AtomicU64,
    /// The kernel stops at this count.
    pub(super) allowed: AtomicU64,
    /// The interface by which the phone is reached, or 0. Its packets count only if they come by the same one.
    pub(super) interface: AtomicU32,
    /// The kernel notes that interface here when a packet has come by it.
    pub(super) seen_at: AtomicU32,
    /// Bytes of a packet with its IP header.
    pub(super) length: AtomicU32,
    /// The step of the timestamps.
    pub(super) samples: AtomicU32,
    pub(super) received: RtpBase,
    pub(super) sent: RtpBase,
    /// Addresses and ports of the packets that are sent, and their interface.
    pub(super) sent_key: [AtomicU32; 3],
    pub(super) sent_by: AtomicU32,
    /// When the last packets came, in nanoseconds. The count of a packet says where its time stands.
    pub(super) arrivals: [AtomicU64; ARRIVALS],
}

/// The RTP header that a packet with the count 0 would have.
#[repr(C)]
pub(super) struct RtpBase {
    /// The first two bytes: version 2, no options, no marker, and the payload type.
    pub(super) kind: AtomicU32,
    pub(super) sequence: AtomicU32,
    pub(super) timestamp: AtomicU32,
    pub(super) ssrc: AtomicU32,
}

impl RtpBase {
    fn set(&self, first: &Header, count: u64, samples: u32) {
        // Sequence numbers and timestamps wrap, so only the lower bits of the count matter.
        let sequence = first.sequence.wrapping_sub(count as u16);
        let timestamp = (count as u32).wrapping_mul(samples);
        let kind = 0x8000 | u32::from(first.payload_type);
        self.kind.store(kind, Relaxed);
        self.sequence.store(sequence.into(), Relaxed);
        self.timestamp.store(first.timestamp.wrapping_sub(timestamp), Relaxed);
        self.ssrc.store(first.ssrc, Relaxed);
    }
}

impl RelayRecord {
    pub(super) fn set_interface(&self, interface: Option<u32>) {
        self.interface.store(interface.unwrap_or(0), Relaxed);
    }

    /// Forgets the phone, so that the record can serve another one.
    pub(super) fn clear(&self) {
        self.set_interface(None);
        self.seen_at.store(0, Relaxed);
    }
}

/// Packets that follow each other without a gap. Each has as many bytes of sound as samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PacketRun {
    /// The header of the first one as it comes, and as it is sent.
    pub(crate) received: Header,
    pub(crate) sent: Header,
    pub(crate) samples: u16,
}

/// The lane for the packets of one phone. The kernel forgets the phone when this is dropped.
#[derive(Debug)]
pub(crate) struct RelayEntry {
    relay: Arc<KernelRelay>,
    number: u32,
    ends: RtpEndpoints,
    /// The count up to which the worker knows the packets.
    taken: u64,
    /// Packets that the kernel may send beyond those.
    lead: u64,
}

impl RelayEntry {
    pub(super) fn new(relay: Arc<KernelRelay>, number: u32, ends: RtpEndpoints) -> Self {
        Self { relay, number, ends, taken: 0, lead: 0 }
    }

    pub(crate) fn endpoints(&self) -> RtpEndpoints {
        self.ends
    }

    /// Has the kernel send these packets to the phone of the lane `to`. False if it has not yet seen a packet of each
    /// phone. Such a packet proves that the phone is reached as its addresses say: this machine does not translate
    /// them, and does not encrypt the packets with IPsec.
    pub(crate) fn open(&mut self, packets: &PacketRun, to: &Self) -> bool {
        let (Some(_), Some(sent_by)) = (self.proven_interface(), to.proven_interface()) else {
            return false;
        };
        let record = self.relay.record(self.number);
        // One count is left out, so that a packet that the kernel was judging at the last close fails its swap.
        let count = (record.state.load(Acquire) >> 1) + 1;
        let samples = u32::from(packets.samples);
        let headers = IP_HEADER + UDP_HEADER + HEADER as u32;
        record.length.store(headers + samples, Relaxed);
        record.samples.store(samples, Relaxed);
        record.received.set(&packets.received, count, samples);
        record.sent.set(&packets.sent, count, samples);
        let sent_key = key(to.ends.local, to.ends.phone);
        for (word, bytes) in record.sent_key.iter().zip(sent_key.as_chunks().0) {
            word.store(u32::from_ne_bytes(*bytes), Relaxed);
        }
        record.sent_by.store(sent_by, Relaxed);
        let lead_samples = limits::LANE_LEAD.as_millis() as u64 * 8;
        self.lead = (lead_samples / u64::from(samples.max(1))).min(ARRIVALS as u64);
        self.taken = count;
        record.allowed.store(count + self.lead, Relaxed);
        record.state.store(count << 1 | OPEN, Release);
        true
    }

    /// True if the open lane still sends by the interface at which the phone of `to` is reached.
    pub(crate) fn routes_to(&self, to: &Self) -> bool {
        to.proven_interface() == Some(self.record().sent_by.load(Relaxed))
    }

    /// The kernel sends nothing more. [`RelayEntry::pop_arrival`] tells the last packets.
    pub(crate) fn close(&self) {
        self.record().state.fetch_and(!OPEN, AcqRel);
    }

    /// The time of arrival of the next packet that the kernel has sent. For each one taken it may send one more.
    pub(crate) fn pop_arrival(&mut self) -> Option<Instant> {
        let record = self.relay.record(self.number);
        if record.state.load(Acquire) >> 1 <= self.taken {
            return None;
        }
        let arrival = record.arrivals[self.taken as usize % ARRIVALS].load(Relaxed);
        self.taken += 1;
        record.allowed.store(self.taken + self.lead, Release);
        Some(self.relay.instant(arrival))
    }

    pub(crate) fn refresh_route(&self) {
        if self.relay.requests.len() < limits::LANES as usize {
            self.relay.request(Request::Route(self.number, self.ends));
        }
    }

    fn proven_interface(&self) -> Option<u32> {
        let record = self.record();
        let interface = record.interface.load(Relaxed);
        (interface != 0 && interface == record.seen_at.load(Relaxed)).then_some(interface)
    }

    fn record(&self) -> &RelayRecord {
        self.relay.record(self.number)
    }
}

impl Drop for RelayEntry {
    fn drop(&mut self) {
        self.close();
        self.relay.request(Request::Remove(self.number, self.ends));
    }
}
