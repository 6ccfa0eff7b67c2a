//! UDPTL framing with redundancy (ITU-T T.38 §9.1, in aligned PER). FEC data is ignored: only the primary packet of
//! such a datagram is used.

use std::collections::VecDeque;

use crate::fax::link::T38;

/// Earlier packets repeated in each datagram.
const REDUNDANCY: usize = 3;
/// A datagram up to this many sequence numbers behind is dropped as late. One further behind starts a new stream.
const LATE_MAX: u16 = 100;

pub(super) struct Udptl {
    parameters: T38,
    sequence: u16,
    /// The last packets sent, newest first.
    history: VecDeque<Vec<u8>>,
    expected: u16,
}

impl Udptl {
    pub(super) fn new(parameters: T38) -> Self {
        Self { parameters, sequence: 0, history: VecDeque::new(), expected: 0 }
    }

    /// Frames an IFP packet, with as much redundancy as fits the far end's datagram size.
    pub(super) fn encode(&mut self, packet: Vec<u8>) -> Vec<u8> {
        let mut datagram = self.sequence.to_be_bytes().to_vec();
        self.sequence = self.sequence.wrapping_add(1);
        write_packet(&mut datagram, &packet);
        datagram.extend([0, 0]);
        let count_at = datagram.len() - 1;
        for earlier in &self.history {
            if datagram.len() + earlier.len() + 2 > self.parameters.datagram_bytes.into() {
                break;
            }
            write_packet(&mut datagram, earlier);
            datagram[count_at] += 1;
        }
        if self.parameters.redundancy {
            self.history.push_front(packet);
            self.history.truncate(REDUNDANCY);
        }
        datagram
    }

    /// The new IFP packets of a datagram, oldest first. `None` if it is malformed or late.
    pub(super) fn decode<'a>(&mut self, datagram: &'a [u8]) -> Option<Vec<(u16, &'a [u8])>> {
        let (sequence, mut rest) = datagram.split_first_chunk()?;
        let sequence = u16::from_be_bytes(*sequence);
        if (1..=LATE_MAX).contains(&self.expected.wrapping_sub(sequence)) {
            return None;
        }
        let mut packets = vec![(sequence, read_packet(&mut rest)?)];
        // The top bit selects FEC instead of redundancy.
        if rest.split_off_first()? & 0x80 == 0 {
            // Redundant packets that have already been delivered must not reach the terminal twice.
            let missing = sequence.wrapping_sub(self.expected);
            for age in 1..=read_length(&mut rest)?.min(missing) {
                packets.push((sequence.wrapping_sub(age), read_packet(&mut rest)?));
            }
        }
        self.expected = sequence.wrapping_add(1);
        packets.retain(|(_, packet)| !packet.is_empty());
        packets.reverse();
        Some(packets)
    }
}

fn write_packet(datagram: &mut Vec<u8>, packet: &[u8]) {
    let [.., high, low] = packet.len().to_be_bytes();
    if packet.len() >= 0x80 {
        datagram.push(high | 0x80);
    }
    datagram.push(low);
    datagram.extend(packet);
}

fn read_packet<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = read_length(rest)?;
    rest.split_off(..usize::from(length))
}

fn read_length(rest: &mut &[u8]) -> Option<u16> {
    match *rest.split_off_first()? {
        short @ ..0x80 => Some(short.into()),
        high @ 0x80..0xC0 => Some(u16::from_be_bytes([high & 0x3F, *rest.split_off_first()?])),
        // PER fragments only lengths of 16 KB or more, which are not supported.
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn udptl(datagram_bytes: u16) -> Udptl {
        Udptl::new(T38 { datagram_bytes, bit_rate: 14_400, redundancy: true })
    }

    #[test]
    fn redundancy_recovers_lost_packets_once() {
        let (mut sender, mut receiver) = (udptl(400), udptl(400));
        let [_, _, third] = [2, 4, 6].map(|indicator| sender.encode(vec![indicator]));
        assert_eq!(third, [0, 2, 1, 6, 0, 2, 1, 4, 1, 2]);
        assert_eq!(receiver.decode(&third), Some(vec![(0, &[2][..]), (1, &[4]), (2, &[6])]));
        assert_eq!(receiver.decode(&third), None);
    }

    #[test]
    fn datagrams_fit_the_far_end_and_truncated_ones_are_dropped() {
        let mut sender = udptl(300);
        let [_, _, third] = [1, 2, 3].map(|byte| sender.encode(vec![byte; 130]));
        assert_eq!(third.len(), 268);
        assert_eq!(udptl(300).decode(&third).map(|packets| packets.len()), Some(2));
        assert!((0..third.len()).all(|end| udptl(300).decode(&third[..end]).is_none()));
    }
}
