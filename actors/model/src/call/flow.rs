//! Paths of signalling: how a far end is reached.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::NodeId;

named_enum! {
    /// Transport protocol of a flow.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Transport {
        /// Datagrams.
        Udp = "udp",
        /// A connection.
        Tcp = "tcp",
        /// An encrypted connection.
        Tls = "tls",
        /// A WebSocket of a browser (RFC 7118).
        Ws = "ws",
        /// An encrypted WebSocket of a browser.
        Wss = "wss",
    }
}

impl Transport {
    /// True if nobody on the way can read or change what is sent.
    pub fn is_secure(self) -> bool {
        matches!(self, Self::Tls | Self::Wss)
    }
}

/// The path a phone was last heard on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FlowRef {
    pub transport: Transport,
    /// Our address: a service address and port.
    pub local: SocketAddr,
    /// The phone's address as seen by us.
    pub remote: SocketAddr,
    /// Number of the connection on the node that accepted it; `None` for datagrams.
    pub connection: Option<u64>,
    /// The node that heard it. Only there does `connection` mean anything.
    pub node: NodeId,
    /// Proxies between us and the phone, the nearest first (Path, RFC 3327). Each request to the
    /// phone names them as its route.
    pub path: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegTarget {
    /// Request URI.
    pub uri: String,
    /// Path to a registered phone; `None` when the URI is resolved as it stands.
    pub flow: Option<FlowRef>,
}
