//! Fuzzes UDPTL: packets must arrive once, in order and unchanged, and redundancy must recover losses.
//!
//! The input starts with a 16-bit datagram size limit and a redundancy flag. Records follow, each with a loss flag, a
//! length and data. Each record is decoded as a datagram, and also sent as an IFP packet.

#[path = "../../../node/voice/media/src/fax/child/udptl.rs"]
mod udptl;

use self::udptl::Udptl;
use crate::link::T38;

/// A datagram size limit that fits four maximum-size packets.
const AMPLE_BYTES: u16 = 4 + 4 * 257;

pub fn datagrams(input: &[u8]) {
    let Some((&[high, low, redundancy], mut rest)) = input.split_first_chunk() else {
        return;
    };
    let parameters =
        T38 { datagram_bytes: u16::from_be_bytes([high, low]), bit_rate: 14_400, redundancy: redundancy & 1 == 1 };
    let (mut receiver, mut records) = (Udptl::new(parameters), Vec::new());
    while let [loss, length, tail @ ..] = rest {
        let (data, after) = tail.split_at(tail.len().min(usize::from(*length)));
        receive(&mut receiver, data);
        records.push((loss & 1 == 1, data));
        rest = after;
    }
    round_trip(parameters, &records);
}

fn receive(receiver: &mut Udptl, datagram: &[u8]) {
    let Some(packets) = receiver.decode(datagram) else {
        return;
    };
    let primary = u16::from_be_bytes([datagram[0], datagram[1]]);
    let ages = packets.iter().map(|(sequence, _)| primary.wrapping_sub(*sequence));
    assert!(ages.is_sorted_by(|older, newer| older > newer));
    assert!(packets.iter().map(|(_, packet)| packet.len() + 1).sum::<usize>() < datagram.len());
    assert_eq!(receiver.decode(datagram), None, "a duplicate");
}

fn round_trip(parameters: T38, records: &[(bool, &[u8])]) {
    let (mut sender, mut receiver) = (Udptl::new(parameters), Udptl::new(parameters));
    let is_redundant = parameters.redundancy && parameters.datagram_bytes >= AMPLE_BYTES;
    let recoverable = if is_redundant { 3 } else { 0 };
    let mut pending = Vec::new();
    for (sequence, &(is_lost, packet)) in (0..=u16::MAX).zip(records) {
        let datagram = sender.encode(packet.to_vec());
        // The primary packet is sent even if it exceeds the limit.
        assert!(datagram.len() <= usize::from(parameters.datagram_bytes).max(packet.len() + 6));
        if !packet.is_empty() {
            pending.push((sequence, packet));
        }
        if !is_lost {
            let received = receiver.decode(&datagram).expect("well-formed");
            let missed = pending.strip_suffix(&received[..]).expect("the latest packets");
            assert!(missed.iter().all(|(lost, _)| sequence - lost > recoverable));
            pending.clear();
        }
    }
}
