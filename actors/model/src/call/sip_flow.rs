//! SIP flows: the transport path to a far end.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::NodeId;

named_enum! {
    /// Transport protocol of a flow.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Transport {
        /// UDP.
        Udp = "udp",
        /// TCP.
        Tcp = "tcp",
        /// TLS over TCP.
        Tls = "tls",
        /// WebSocket (RFC 7118).
        Ws = "ws",
        /// WebSocket over TLS.
        Wss = "wss",
    }
}

impl Transport {
    /// True if the transport is encrypted.
    pub fn is_secure(self) -> bool {
        matches!(self, Self::Tls | Self::Wss)
    }
}

/// The flow on which a phone last sent a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FlowRef {
    pub transport: Transport,
    /// Our address: a service address and port.
    pub local: SocketAddr,
    /// The phone's address as seen by us.
    pub remote: SocketAddr,
    /// The connection id on the accepting node; `None` for UDP.
    pub connection: Option<u64>,
    /// The receiving node. `connection` is valid only there.
    pub node: NodeId,
    /// Proxies between us and the phone, nearest first (Path, RFC 3327). They form the route set of requests to the
    /// phone.
    pub path: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegTarget {
    /// Request URI.
    pub uri: String,
    /// The flow to a registered phone; `None` to resolve the URI instead.
    pub flow: Option<FlowRef>,
}
