//! Engine errors.

use std::io;
use std::net::{IpAddr, SocketAddr};

use crate::LegKey;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// No worker, or more than [`crate::limits::WORKERS_MAX`].
    #[error("invalid number of media workers {0}: use 1 to {max}", max = crate::limits::WORKERS_MAX)]
    Workers(usize),
    /// The port range contains no even/odd pair.
    #[error("the RTP port range {first}-{last} contains no even/odd port pair")]
    Ports { first: u16, last: u16 },
    /// A thread, poller or waker could not be created.
    #[error("cannot start a media worker: {0}")]
    Io(#[from] io::Error),
}

/// Why a leg was not opened. Nothing is held after any of these.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The leg is open already; its ports are unchanged.
    #[error("{0} is already open")]
    AlreadyOpen(LegKey),
    #[error("all {pairs} RTP port pairs of {local} are in use")]
    PortsExhausted {
        /// The service address.
        local: IpAddr,
        /// Size of its pool.
        pairs: usize,
    },
    /// The file descriptor budget for port pairs is exhausted.
    #[error("file descriptor limit reached with {0} RTP port pairs in use")]
    TooManyPorts(usize),
    #[error("RTP port {port} of {local} is in use by another leg")]
    PortInUse {
        /// The service address.
        local: IpAddr,
        port: u16,
    },
    /// The requested port is odd or outside the configured range.
    #[error("RTP port {0} is not an even port of the configured range")]
    PortOutOfRange(u16),
    #[error("cannot bind RTP socket {address}: {source}")]
    Bind { address: SocketAddr, source: io::Error },
    /// Too many local addresses have open legs.
    #[error("more than {max} local addresses", max = crate::limits::LOCAL_ADDRESSES_MAX)]
    TooManyAddresses,
    /// Every worker is at its leg limit.
    #[error("the media workers have reached their leg limit")]
    TooManyLegs,
    /// [`crate::Engine::admit`] has refused the call.
    #[error("the media threads are too busy to transcode another call")]
    CpuLimit,
    /// The worker's command queue is full; try again.
    #[error("the media worker's command queue is full")]
    Overloaded,
    #[error("the media engine is stopped")]
    Stopped,
}

/// Why a command for a leg was refused. The leg is unchanged after any of these.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MediaError {
    /// Never opened, or closed.
    #[error("{0} is not open")]
    UnknownLeg(LegKey),
    #[error("{0} cannot be bridged to itself")]
    SameLeg(LegKey),
    /// RTP payload types are seven bits wide.
    #[error("{0} is not an RTP payload type (0 to 127)")]
    PayloadType(u8),
    /// The far end did not negotiate telephone events, so digits cannot be sent.
    #[error("{0} has no telephone-event payload type")]
    NoTelephoneEvents(LegKey),
    /// The worker's command queue is full; try again.
    #[error("the media worker's command queue is full")]
    Overloaded,
    #[error("the media engine is stopped")]
    Stopped,
}
