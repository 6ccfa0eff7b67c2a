//! Datagrams on the Unix socket between the daemon and the modem. Both ends are the same binary.
//!
//! The modem has no clock: the RTP engine sends a tick for each frame, so tests can run faster than real time.

use std::io;
use std::os::unix::net::UnixDatagram;

pub const MESSAGE_BYTES_MAX: usize = 4_096;

/// The far end's T.38 parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct T38 {
    /// `T38FaxMaxDatagram`.
    pub datagram_bytes: u16,
    /// `T38MaxBitRate`.
    pub bit_rate: u16,
    /// Whether UDPTL redundancy is enabled.
    pub redundancy: bool,
}

/// One datagram. The modem sends only `Audio` and `Udptl`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message<'a> {
    /// Advances the clock by this many 8 kHz samples.
    Tick(u16),
    Audio {
        sequence: u16,
        timestamp: u32,
        /// Little-endian 16-bit samples.
        pcm: &'a [u8],
    },
    Udptl(&'a [u8]),
    /// The call has switched to T.38, or to audio if `None`.
    Transport(Option<T38>),
    /// The received fax is stored, so its last page may be confirmed.
    Stored,
    Hangup,
}

impl<'a> Message<'a> {
    /// Sends the message without allocating.
    ///
    /// # Errors
    /// The message is too long, the socket buffer is full, or the peer has closed.
    pub fn send(self, socket: &UnixDatagram) -> io::Result<()> {
        let (kind, short, long, body): (u8, u16, u32, &[u8]) = match self {
            Self::Tick(samples) => (0, samples, 0, &[]),
            Self::Audio { sequence, timestamp, pcm } => (1, sequence, timestamp, pcm),
            Self::Udptl(datagram) => (2, 0, 0, datagram),
            Self::Transport(None) => (3, 0, 0, &[]),
            Self::Transport(Some(t38)) => {
                (4, t38.datagram_bytes, t38.bit_rate.into(), if t38.redundancy { &[1] } else { &[] })
            }
            Self::Stored => (5, 0, 0, &[]),
            Self::Hangup => (6, 0, 0, &[]),
        };
        let mut buffer = [0; MESSAGE_BYTES_MAX];
        let mut free = &mut buffer[..];
        for part in [&[kind][..], &short.to_le_bytes(), &long.to_le_bytes(), body] {
            io::Write::write_all(&mut free, part)?;
        }
        let length = MESSAGE_BYTES_MAX - free.len();
        socket.send(&buffer[..length]).map(drop)
    }

    /// Receives the next message.
    ///
    /// # Errors
    /// No message is pending, or it is malformed.
    pub fn receive(socket: &UnixDatagram, buffer: &'a mut [u8; MESSAGE_BYTES_MAX]) -> io::Result<Self> {
        let length = socket.recv(buffer)?;
        Self::parse(&buffer[..length]).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        let (short, rest) = rest.split_first_chunk()?;
        let (long, body) = rest.split_first_chunk()?;
        let (short, long) = (u16::from_le_bytes(*short), u32::from_le_bytes(*long));
        Some(match kind {
            0 => Self::Tick(short),
            1 => Self::Audio { sequence: short, timestamp: long, pcm: body },
            2 => Self::Udptl(body),
            3 => Self::Transport(None),
            4 => Self::Transport(Some(T38 {
                datagram_bytes: short,
                bit_rate: long.try_into().ok()?,
                redundancy: !body.is_empty(),
            })),
            5 => Self::Stored,
            6 => Self::Hangup,
            _ => return None,
        })
    }
}

pub fn samples(pcm: &[u8]) -> impl Iterator<Item = i16> {
    pcm.as_chunks().0.iter().map(|pair| i16::from_le_bytes(*pair))
}
