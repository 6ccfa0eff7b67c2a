//! Stream framing: one request and one response per stream.
//!
//! Request: kind (1 byte), body. Response: 0 and the body, or 1 and an error message. A notification, which has no
//! response, is a datagram instead (RFC 9221).

use quinn::{RecvStream, SendStream, VarInt};

use crate::limits;

/// Purpose of a stream. These numbers are sent between nodes and never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum StreamKind {
    Vote = 1,
    /// Asks whether the peer would vote.
    PreVote = 2,
    /// Log entries and heartbeats.
    Append = 3,
    Transfer = 4,
    Snapshot = 5,
    /// Proposals for the leader.
    Propose = 6,
    /// An internal command, for the leader.
    Internal = 7,
    Lease = 8,
    /// Announces that a node has started, with its address.
    Hello = 9,
    /// Asks for the end of the peer's log.
    Position = 10,
    /// A daemon RPC with normal priority.
    Call = 11,
    /// A daemon RPC with low priority.
    CallBulk = 12,
    /// Asks the leader to remove a member.
    Remove = 13,
    /// Reports a node's position and asks whether it has lost data.
    Amnesia = 14,
    /// A new leader asks how long ago the voter last acknowledged another leader.
    OtherLeader = 15,
    /// Asks a voter whether a node is silent.
    Silence = 16,
    /// Reports that the sender is fenced or catching up, or no longer is.
    Availability = 17,
    /// A request of `strowgerd repair`.
    Repair = 18,
    /// A request about CA rotation or certificate renewal.
    Ca = 19,
    /// Asks for the peer's vote and, if it leads, its commit index.
    ReadIndex = 20,
    /// A notification with the sender's latencies.
    Health = 21,
}

impl StreamKind {
    const ALL: [Self; 21] = [
        Self::Vote,
        Self::PreVote,
        Self::Append,
        Self::Transfer,
        Self::Snapshot,
        Self::Propose,
        Self::Internal,
        Self::Lease,
        Self::Hello,
        Self::Position,
        Self::Call,
        Self::CallBulk,
        Self::Remove,
        Self::Amnesia,
        Self::OtherLeader,
        Self::Silence,
        Self::Availability,
        Self::Repair,
        Self::Ca,
        Self::ReadIndex,
        Self::Health,
    ];

    pub fn from_byte(byte: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| *kind as u8 == byte)
    }

    /// Data on streams of a higher priority is sent first.
    pub fn priority(self) -> i32 {
        match self {
            Self::Vote
            | Self::PreVote
            | Self::Transfer
            | Self::Lease
            | Self::Position
            | Self::OtherLeader
            | Self::Silence => 20,
            Self::Append | Self::ReadIndex | Self::Health => 10,
            Self::Propose
            | Self::Internal
            | Self::Hello
            | Self::Call
            | Self::Remove
            | Self::Amnesia
            | Self::Ca
            | Self::Availability => 0,
            Self::Snapshot | Self::CallBulk | Self::Repair => -10,
        }
    }
}

const OK: u8 = 0;
const REFUSED: u8 = 1;

#[derive(Debug, thiserror::Error)]
pub enum WireError {
    /// The stream or connection was closed.
    #[error("{0}")]
    Stream(String),
    #[error("{0}")]
    Refused(String),
}

impl WireError {
    pub fn stream(error: impl std::fmt::Display) -> Self {
        Self::Stream(error.to_string())
    }
}

/// Prefixes `body` with the byte `tag`.
pub fn frame(tag: u8, body: &[u8]) -> Vec<u8> {
    let mut frame = Vec::with_capacity(1 + body.len());
    frame.push(tag);
    frame.extend_from_slice(body);
    frame
}

/// Sends a whole request and closes our side of the stream.
pub async fn send_request(stream: &mut SendStream, kind: StreamKind, body: &[u8]) -> Result<(), WireError> {
    stream.set_priority(kind.priority()).map_err(WireError::stream)?;
    stream.write_chunk(frame(kind as u8, body).into()).await.map_err(WireError::stream)?;
    stream.finish().map_err(WireError::stream)
}

pub async fn read_response(stream: &mut RecvStream) -> Result<Vec<u8>, WireError> {
    let mut frame = stream.read_to_end(limits::RPC_BYTES_MAX).await.map_err(WireError::stream)?;
    match frame.first() {
        Some(&OK) => {
            frame.remove(0);
            Ok(frame)
        }
        Some(&REFUSED) => Err(WireError::Refused(String::from_utf8_lossy(&frame[1..]).into_owned())),
        _ => Err(WireError::Stream("unknown response format".to_owned())),
    }
}

/// Sends a response and closes our side of the stream.
pub async fn send_response(stream: &mut SendStream, response: Result<Vec<u8>, String>) {
    let (status, body) = match response {
        Ok(body) => (OK, body),
        Err(reason) => (REFUSED, reason.into_bytes()),
    };
    let frame = frame(status, &body);
    // If the peer has stopped reading, it needs no response.
    if stream.write_chunk(frame.into()).await.is_ok() {
        let _ = stream.finish();
    }
}

pub async fn read_kind(stream: &mut RecvStream) -> Option<StreamKind> {
    let mut byte = [0];
    stream.read_exact(&mut byte).await.ok()?;
    StreamKind::from_byte(byte[0])
}

/// Sends one frame of a longer stream: length, then bytes.
pub async fn send_frame(stream: &mut SendStream, body: &[u8]) -> Result<(), WireError> {
    let length = u32::try_from(body.len()).map_err(WireError::stream)?;
    stream.write_all(&length.to_be_bytes()).await.map_err(WireError::stream)?;
    stream.write_all(body).await.map_err(WireError::stream)
}

/// Reads one frame of a longer stream, `max` bytes at most.
pub async fn read_frame(stream: &mut RecvStream, max: usize) -> Result<Vec<u8>, WireError> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).await.map_err(WireError::stream)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > max {
        return Err(WireError::Stream(format!("invalid frame length: {length} bytes")));
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await.map_err(WireError::stream)?;
    Ok(body)
}

pub const CLOSE_REFUSED: VarInt = VarInt::from_u32(1);
/// Close code: this node is shutting down, or the peer's process has exited.
pub const CLOSE_GONE: VarInt = VarInt::from_u32(2);
/// Stream reset code: the caller has stopped waiting for the response.
pub const RESET_CANCELLED: VarInt = VarInt::from_u32(3);
