//! The eBPF program, which runs at tc ingress, before the firewall.
//!
//! It forwards a packet only if it is exactly the next one of an open entry: same addresses, ports, length, payload
//! type and SSRC, with the next sequence number and timestamp. Other packets are untouched.

use std::mem::offset_of;
use std::os::fd::BorrowedFd;

use super::assembler::Comparison::{Equal, GreaterOrEqual, NotEqual, NotEqual32};
use super::assembler::Operand::{Address, Immediate};
use super::assembler::Operation::{Add, And, Move, Multiply, ShiftLeft, ShiftRight};
use super::assembler::Register::{R0, R1, R2, R3, R6, R7, R8, R9, R10};
use super::assembler::Width::{U8, U16, U32, U64};
use super::assembler::{Assembler, Atomic, Instruction, MemoryOperand, Operand, Register, Width};
use super::entry::{ARRIVALS, IP_HEADER, OPEN, RelayRecord, RtpBase};
use crate::socket::TOS_VOICE;

/// Registers for the `__sk_buff`, the relay record, its state, and the scratch memory.
const PACKET: Register = R6;
const RECORD: Register = R7;
const STATE: Register = R8;
const SCRATCH: Register = R9;
/// The packet count; valid from [`load_count`] until the next helper call.
const COUNT: Register = R3;

/// Per-CPU scratch memory for the current packet. The stack is unsuitable: many kernels reject partial-word stack
/// writes from a process with limited capabilities.
pub(super) type Scratch = [u64; 11];
/// Scratch offsets: inbound headers, outbound headers and egress interface.
const RECEIVED: i16 = 0;
const SENT: i16 = 40;
const EGRESS: MemoryOperand = MemoryOperand(SCRATCH, 80, U32);

/// Passes the packet on to other filters or the network stack.
const TC_ACT_UNSPEC: i32 = -1;
const ETHERNET_HEADER: i32 = 14;
const DO_NOT_FRAGMENT: i32 = 0x4000;
/// Mask for the "more fragments" flag and the fragment offset.
const FRAGMENTED: i32 = 0x3fff;
const TIME_TO_LIVE: i32 = 64;

/// Offsets into the concatenated IPv4 (RFC 791), UDP (RFC 768) and RTP (RFC 3550) headers.
mod offset {
    pub(super) const VERSION: i16 = 0;
    pub(super) const TOS: i16 = 1;
    pub(super) const LENGTH: i16 = 2;
    pub(super) const ID: i16 = 4;
    pub(super) const FRAGMENT: i16 = 6;
    pub(super) const TTL: i16 = 8;
    pub(super) const PROTOCOL: i16 = 9;
    pub(super) const IP_CHECKSUM: i16 = 10;
    pub(super) const ADDRESSES: i16 = 12;
    pub(super) const PORTS: i16 = 20;
    pub(super) const UDP_LENGTH: i16 = 24;
    pub(super) const UDP_CHECKSUM: i16 = 26;
    pub(super) const RTP_FIRST_WORD: i16 = 28;
    pub(super) const SEQUENCE: i16 = 30;
    pub(super) const TIMESTAMP: i16 = 32;
    pub(super) const SSRC: i16 = 36;
    pub(super) const END: i16 = 40;
}

/// Fields of `struct __sk_buff` (linux/bpf.h).
mod packet {
    use super::{MemoryOperand, PACKET, U32};

    pub(super) const LEN: MemoryOperand = MemoryOperand(PACKET, 0, U32);
    pub(super) const PKT_TYPE: MemoryOperand = MemoryOperand(PACKET, 4, U32);
    pub(super) const PROTOCOL: MemoryOperand = MemoryOperand(PACKET, 16, U32);
    pub(super) const VLAN_PRESENT: MemoryOperand = MemoryOperand(PACKET, 20, U32);
    pub(super) const IFINDEX: MemoryOperand = MemoryOperand(PACKET, 40, U32);
}

/// Helper IDs and flags, named as in bpf-helpers(7).
mod helper {
    pub(super) const MAP_LOOKUP_ELEM: i32 = 1;
    pub(super) const KTIME_GET_NS: i32 = 5;
    pub(super) const SKB_STORE_BYTES: i32 = 9;
    pub(super) const L3_CSUM_REPLACE: i32 = 10;
    pub(super) const L4_CSUM_REPLACE: i32 = 11;
    pub(super) const SKB_LOAD_BYTES: i32 = 26;
    pub(super) const CSUM_DIFF: i32 = 28;
    pub(super) const SKB_GET_XFRM_STATE: i32 = 66;
    pub(super) const REDIRECT_NEIGH: i32 = 152;

    pub(super) const F_PSEUDO_HDR: i32 = 0x10;
    /// Leaves a zero UDP checksum (no checksum) unchanged.
    pub(super) const F_MARK_MANGLED_0: i32 = 0x20;
    /// Size of `struct bpf_xfrm_state`.
    pub(super) const XFRM_STATE: i32 = 28;
}

/// A field of the relay record.
macro_rules! record {
    ($width:expr, $($field:tt)+) => {
        MemoryOperand(RECORD, offset_of!(RelayRecord, $($field)+) as i16, $width)
    };
}

pub(super) struct Maps<'a> {
    /// Record indices by addresses and ports.
    pub(super) table: BorrowedFd<'a>,
    pub(super) records: BorrowedFd<'a>,
    pub(super) scratch: BorrowedFd<'a>,
}

pub(super) fn assemble(maps: &Maps<'_>) -> Vec<Instruction> {
    let mut code = Assembler::default();
    code.alu(PACKET, Move, R1);
    read_headers(&mut code, maps.scratch);
    find_record(&mut code, maps);
    expect_next_packet(&mut code);
    build_headers(&mut code);
    count_packet(&mut code);
    send(&mut code);
    code.finish(TC_ACT_UNSPEC)
}

/// Exits unless the packet is an unfragmented IPv4 UDP datagram for this host.
fn read_headers(code: &mut Assembler, scratch: BorrowedFd<'_>) {
    let ipv4 = i32::from((libc::ETH_P_IP as u16).to_be());
    expect(code, packet::PROTOCOL, ipv4);
    expect(code, packet::PKT_TYPE, libc::PACKET_HOST.into());
    expect(code, packet::VLAN_PRESENT, 0);
    let zero_key = MemoryOperand(R10, -4, U32);
    code.alu(R1, Move, 0);
    code.store(zero_key, R1);
    map_lookup(code, scratch, Address(R10, zero_key.1));
    code.alu(SCRATCH, Move, R0);
    let (from, length) = (Immediate(ETHERNET_HEADER), Immediate(offset::END.into()));
    let arguments = [PACKET.into(), from, Address(SCRATCH, RECEIVED), length];
    code.call(helper::SKB_LOAD_BYTES, &arguments);
    code.exit_if(R0, NotEqual, 0);
    // Version 4, without options.
    expect(code, received(offset::VERSION, U8), 0x45);
    expect(code, received(offset::PROTOCOL, U8), libc::IPPROTO_UDP);
    code.load_be(R1, received(offset::FRAGMENT, U16));
    code.alu(R1, And, FRAGMENTED);
    code.exit_if(R1, NotEqual, 0);
}

/// Exits unless the packet matches an entry, and records its ingress interface.
fn find_record(code: &mut Assembler, maps: &Maps<'_>) {
    map_lookup(code, maps.table, Address(SCRATCH, RECEIVED + offset::ADDRESSES));
    map_lookup(code, maps.records, R0.into());
    code.alu(RECORD, Move, R0);
    // Skip packets decrypted by IPsec: replies must be encrypted, which only the socket path does.
    let (buffer, length) = (Address(SCRATCH, SENT), Immediate(helper::XFRM_STATE));
    let arguments = [PACKET.into(), Immediate(0), buffer, length, Immediate(0)];
    code.call(helper::SKB_GET_XFRM_STATE, &arguments);
    code.exit_if(R0, Equal, 0);
    code.load(R1, packet::IFINDEX);
    code.load(R2, record!(U32, interface));
    code.exit_if(R1, NotEqual, R2);
    code.store(record!(U32, seen_interface), R1);
}

/// Exits unless the entry is open and expects exactly this packet.
fn expect_next_packet(code: &mut Assembler) {
    // An atomic operation, so that no field is read before the state.
    code.alu(STATE, Move, 0);
    code.atomic(Atomic::FetchAdd, record!(U64, state), STATE);
    code.alu(R1, Move, STATE);
    code.alu(R1, And, OPEN as i32);
    code.exit_if(R1, Equal, 0);
    load_count(code);
    code.load(R1, record!(U64, limit));
    code.exit_if(COUNT, GreaterOrEqual, R1);

    code.load(R1, record!(U32, length));
    code.load(R2, packet::LEN);
    code.alu(R2, Add, -ETHERNET_HEADER);
    code.exit_if(R1, NotEqual, R2);
    expect_on_wire(code, received(offset::LENGTH, U16));
    code.alu(R1, Add, -(IP_HEADER as i32));
    expect_on_wire(code, received(offset::UDP_LENGTH, U16));
    for_each_rtp_field(code, offset_of!(RelayRecord, received), |code, at, width| {
        expect_on_wire(code, received(at, width));
    });
}

/// Writes the new headers to the scratch memory. The checksums are still the old ones.
fn build_headers(code: &mut Assembler) {
    for at in (0..offset::END).step_by(8) {
        code.load(R1, received(at, U64));
        code.store(sent(at, U64), R1);
    }
    for (field, value) in [
        (sent(offset::TOS, U8), TOS_VOICE as i32),
        (sent(offset::ID, U16), 0),
        (sent(offset::FRAGMENT, U16), DO_NOT_FRAGMENT),
        (sent(offset::TTL, U8), TIME_TO_LIVE),
    ] {
        code.alu(R1, Move, value);
        code.store_be(field, R1);
    }
    let MemoryOperand(_, sent_key, _) = record!(U32, sent_key);
    for at in [0, 4, 8] {
        code.load(R1, MemoryOperand(RECORD, sent_key + at, U32));
        code.store(sent(offset::ADDRESSES + at, U32), R1);
    }
    for_each_rtp_field(code, offset_of!(RelayRecord, sent), |code, at, width| {
        code.store_be(sent(at, width), R1);
    });
    code.load(R1, record!(U32, egress));
    code.store(EGRESS, R1);
}

/// Records the arrival time and counts the packet. Exits if the state has changed since the packet was matched.
fn count_packet(code: &mut Assembler) {
    code.call(helper::KTIME_GET_NS, &[]);
    load_count(code);
    code.alu(COUNT, And, ARRIVALS as i32 - 1);
    code.alu(COUNT, ShiftLeft, 3);
    code.alu(R1, Move, RECORD);
    code.alu(R1, Add, COUNT);
    code.store(MemoryOperand(R1, offset_of!(RelayRecord, arrivals) as i16, U64), R0);
    code.alu(R0, Move, STATE);
    code.alu(R1, Move, STATE);
    code.alu(R1, Add, 2);
    code.atomic(Atomic::CompareAndSwap, record!(U64, state), R1);
    code.exit_if(R0, NotEqual, STATE);
}

/// Rewrites the headers and sends the packet. Checksums are updated incrementally (RFC 1624), so a packet corrupted on
/// its way here still fails its checksum.
fn send(code: &mut Assembler) {
    let (to, length) = (Immediate(ETHERNET_HEADER), Immediate(offset::END.into()));
    let arguments = [PACKET.into(), to, Address(SCRATCH, SENT), length, Immediate(0)];
    code.call(helper::SKB_STORE_BYTES, &arguments);
    code.exit_if(R0, NotEqual, 0);
    let ip = (helper::L3_CSUM_REPLACE, offset::IP_CHECKSUM);
    let udp = (helper::L4_CSUM_REPLACE, offset::UDP_CHECKSUM);
    let optional = helper::F_MARK_MANGLED_0;
    let pseudo_header = optional | helper::F_PSEUDO_HDR;
    for ((replace, checksum), changed, flags) in [
        (ip, 0..offset::PORTS, 0),
        (udp, offset::ADDRESSES..offset::PORTS, pseudo_header),
        (udp, offset::PORTS..offset::END, optional),
    ] {
        let (old, new) = (Address(SCRATCH, RECEIVED + changed.start), Address(SCRATCH, SENT + changed.start));
        let length = Immediate((changed.end - changed.start).into());
        code.call(helper::CSUM_DIFF, &[old, length, new, length, Immediate(0)]);
        let checksum = Immediate(ETHERNET_HEADER + i32::from(checksum));
        let arguments = [PACKET.into(), checksum, Immediate(0), R0.into(), Immediate(flags)];
        code.call(replace, &arguments);
    }
    code.load(R1, EGRESS);
    let arguments = [R1.into(), Immediate(0), Immediate(0), Immediate(0)];
    code.call(helper::REDIRECT_NEIGH, &arguments);
}

/// Computes each RTP header field of the current packet into `R1`, from the [`RtpBase`] at record offset `stream`, and
/// calls `emit` with the field's offset and width.
fn for_each_rtp_field(code: &mut Assembler, stream: usize, emit: impl Fn(&mut Assembler, i16, Width)) {
    let field = |offset: usize| MemoryOperand(RECORD, (stream + offset) as i16, U32);
    load_count(code);
    code.load(R1, field(offset_of!(RtpBase, first_word)));
    emit(code, offset::RTP_FIRST_WORD, U16);
    code.load(R1, field(offset_of!(RtpBase, sequence)));
    code.alu(R1, Add, COUNT);
    code.alu(R1, And, 0xffff);
    emit(code, offset::SEQUENCE, U16);
    code.load(R1, record!(U32, samples));
    code.alu(R1, Multiply, COUNT);
    code.load(R2, field(offset_of!(RtpBase, timestamp)));
    code.alu(R1, Add, R2);
    emit(code, offset::TIMESTAMP, U32);
    code.load(R1, field(offset_of!(RtpBase, ssrc)));
    emit(code, offset::SSRC, U32);
}

fn load_count(code: &mut Assembler) {
    code.alu(COUNT, Move, STATE);
    code.alu(COUNT, ShiftRight, 1);
}

/// Exits unless the map contains the key at this address. Leaves a pointer to the value in `R0`.
fn map_lookup(code: &mut Assembler, map: BorrowedFd<'_>, key: Operand) {
    code.load_map(R1, map);
    code.call(helper::MAP_LOOKUP_ELEM, &[R1.into(), key]);
    code.exit_if(R0, Equal, 0);
}

fn expect(code: &mut Assembler, field: MemoryOperand, value: i32) {
    code.load(R1, field);
    code.exit_if(R1, NotEqual, value);
}

/// Exits unless a header field equals `R1`.
fn expect_on_wire(code: &mut Assembler, field: MemoryOperand) {
    code.load_be(R2, field);
    code.exit_if(R2, NotEqual32, R1);
}

fn received(at: i16, width: Width) -> MemoryOperand {
    MemoryOperand(SCRATCH, RECEIVED + at, width)
}

fn sent(at: i16, width: Width) -> MemoryOperand {
    MemoryOperand(SCRATCH, SENT + at, width)
}
