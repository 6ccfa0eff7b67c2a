//! The RTP header (RFC 3550 §5.1): parsed with all lengths checked, and written without CSRCs or extension.
//!
//! The parser skips CSRCs and the extension, and strips padding.

/// The fixed header size, without CSRCs and extension.
pub(crate) const HEADER: usize = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Packet<'a> {
    pub(crate) marker: bool,
    pub(crate) payload_type: u8,
    pub(crate) sequence: u16,
    pub(crate) timestamp: u32,
    pub(crate) ssrc: u32,
    pub(crate) payload: &'a [u8],
}

impl<'a> Packet<'a> {
    /// `None` for invalid RTP: too short, wrong version, a CSRC list, extension or padding longer than the packet, or a
    /// padding length of zero.
    pub(crate) fn parse(bytes: &'a [u8]) -> Option<Self> {
        let (header, mut rest) = bytes.split_first_chunk::<HEADER>()?;
        let [flags, kind, s0, s1, t0, t1, t2, t3, c0, c1, c2, c3] = *header;
        if flags >> 6 != 2 {
            return None;
        }
        rest = rest.get(usize::from(flags & 0x0f) * 4..)?;
        if flags & 0x10 != 0 {
            let (extension, after) = rest.split_first_chunk::<4>()?;
            let [_, _, high, low] = *extension;
            rest = after.get(usize::from(u16::from_be_bytes([high, low])) * 4..)?;
        }
        if flags & 0x20 != 0 {
            let padding = usize::from(*rest.last()?);
            if padding == 0 {
                return None;
            }
            rest = rest.get(..rest.len().checked_sub(padding)?)?;
        }
        Some(Self {
            marker: kind & 0x80 != 0,
            payload_type: kind & 0x7f,
            sequence: u16::from_be_bytes([s0, s1]),
            timestamp: u32::from_be_bytes([t0, t1, t2, t3]),
            ssrc: u32::from_be_bytes([c0, c1, c2, c3]),
            payload: rest,
        })
    }
}

/// The header length including CSRCs and extension; `None` for invalid RTP.
pub(crate) fn header_length(bytes: &[u8]) -> Option<usize> {
    let flags = *bytes.first().filter(|flags| **flags >> 6 == 2)?;
    let mut length = HEADER + usize::from(flags & 0x0f) * 4;
    if flags & 0x10 != 0 {
        let [_, _, high, low] = *bytes.get(length..)?.first_chunk::<4>()?;
        length += 4 + usize::from(u16::from_be_bytes([high, low])) * 4;
    }
    (length <= bytes.len()).then_some(length)
}

pub(crate) fn ssrc_and_sequence(bytes: &[u8]) -> Option<(u32, u16)> {
    let [_, _, s0, s1, _, _, _, _, c0, c1, c2, c3] = *bytes.first_chunk::<HEADER>()?;
    let ssrc = u32::from_be_bytes([c0, c1, c2, c3]);
    Some((ssrc, u16::from_be_bytes([s0, s1])))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) marker: bool,
    pub(crate) payload_type: u8,
    pub(crate) sequence: u16,
    pub(crate) timestamp: u32,
    pub(crate) ssrc: u32,
}

impl Header {
    /// Writes the header. Returns the rest of the buffer, or `None` when it is too small.
    pub(crate) fn write<'b>(&self, buffer: &'b mut [u8]) -> Option<&'b mut [u8]> {
        let (head, body) = buffer.split_first_chunk_mut::<HEADER>()?;
        let [s0, s1] = self.sequence.to_be_bytes();
        let [t0, t1, t2, t3] = self.timestamp.to_be_bytes();
        let [c0, c1, c2, c3] = self.ssrc.to_be_bytes();
        let kind = (self.payload_type & 0x7f) | if self.marker { 0x80 } else { 0 };
        *head = [0x80, kind, s0, s1, t0, t1, t2, t3, c0, c1, c2, c3];
        Some(body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn packet(flags: u8, rest: &[u8]) -> Vec<u8> {
        let mut bytes = vec![flags, 0x88, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10];
        bytes.extend_from_slice(rest);
        bytes
    }

    #[test]
    fn header_round_trips() {
        let header = Header { marker: true, payload_type: 101, sequence: 9, timestamp: 77, ssrc: 5 };
        let mut buffer = [7; 20];
        let body = header.write(&mut buffer).expect("fits");
        assert_eq!(body.len(), 8);
        let read = Packet::parse(&buffer).expect("valid");
        assert_eq!((read.marker, read.payload_type, read.sequence), (true, 101, 9));
        assert_eq!((read.timestamp, read.ssrc, read.payload), (77, 5, &[7u8; 8][..]));
        assert!(header.write(&mut [0; 11]).is_none());
    }

    #[test]
    fn csrcs_extension_and_padding_are_stripped() {
        let mut rest = vec![0; 4];
        rest.extend_from_slice(&[0xbe, 0xde, 0, 1, 1, 1, 1, 1]);
        rest.extend_from_slice(&[42, 43, 0, 2]);
        let bytes = packet(0xb1, &rest);
        assert_eq!(Packet::parse(&bytes).map(|p| p.payload), Some(&[42u8, 43][..]));
    }

    #[test]
    fn inconsistent_lengths_are_rejected() {
        assert!(Packet::parse(&[]).is_none());
        assert!(Packet::parse(&packet(0x80, &[])[..11]).is_none());
        assert!(Packet::parse(&packet(0x40, &[1, 2])).is_none(), "version 1");
        assert!(Packet::parse(&packet(0x8f, &[0; 59])).is_none(), "15 CSRC need 60 bytes");
        assert!(Packet::parse(&packet(0x90, &[0; 3])).is_none(), "truncated extension header");
        assert!(Packet::parse(&packet(0x90, &[0, 0, 0, 2, 0, 0, 0, 0])).is_none());
        assert!(Packet::parse(&packet(0xa0, &[1, 2, 4])).is_none(), "padding beyond payload");
        assert!(Packet::parse(&packet(0xa0, &[1, 2, 0])).is_none(), "zero padding length");
        assert!(Packet::parse(&packet(0xa0, &[])).is_none());
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..80)) {
            if let Some(packet) = Packet::parse(&bytes) {
                prop_assert!(packet.payload.len() + HEADER <= bytes.len());
            }
        }
    }
}
