//! SIP transport protocols, their properties, and the ports we listen on.

use crate::message::{Scheme, Uri};
use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

named_enum! {
    /// A transport protocol. Named as in a Via header.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Protocol {
        Udp = "UDP",
        Tcp = "TCP",
        Tls = "TLS",
        /// WebSocket (RFC 7118).
        Ws = "WS",
        /// WebSocket over TLS.
        Wss = "WSS",
    }
}

impl Protocol {
    /// The URI `transport` parameter; `None` for UDP, the default. WS and WSS use the same value (RFC 7118 §5.2.3).
    #[must_use]
    pub fn parameter(self) -> Option<&'static str> {
        match self {
            Self::Udp => None,
            Self::Tcp => Some("tcp"),
            Self::Tls => Some("tls"),
            Self::Ws | Self::Wss => Some("ws"),
        }
    }

    /// The protocol that a URI requires; `None` if unspecified. `sips` implies TLS regardless of other parameters (RFC
    /// 3261 §26.2.2).
    #[must_use]
    pub fn from_uri(uri: &Uri) -> Option<Self> {
        let is_secure = uri.scheme == Scheme::Sips;
        let transport = uri.transport();
        let is_transport = |name: &str| transport.is_some_and(|transport| transport.eq_ignore_ascii_case(name));
        match is_secure {
            true if is_transport("ws") || is_transport("wss") => Some(Self::Wss),
            true => Some(Self::Tls),
            false => Self::ALL.into_iter().find(|protocol| is_transport(protocol.as_str())),
        }
    }

    /// Whether the transport is connection-oriented and retransmits on its own.
    #[must_use]
    pub fn is_reliable(self) -> bool {
        self != Self::Udp
    }

    #[must_use]
    pub fn is_secure(self) -> bool {
        matches!(self, Self::Tls | Self::Wss)
    }

    /// WebSocket peers are browsers, which cannot accept connections.
    #[must_use]
    pub fn is_websocket(self) -> bool {
        matches!(self, Self::Ws | Self::Wss)
    }
}

/// The ports to listen on; 0 picks an ephemeral port, `None` disables the transport.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ports {
    pub udp: u16,
    pub tcp: Option<u16>,
    pub tls: Option<u16>,
    pub ws: Option<u16>,
    /// WebSocket over TLS.
    pub wss: Option<u16>,
}

impl Ports {
    #[must_use]
    pub fn port(&self, protocol: Protocol) -> Option<u16> {
        match protocol {
            Protocol::Udp => Some(self.udp),
            Protocol::Tcp => self.tcp,
            Protocol::Tls => self.tls,
            Protocol::Ws => self.ws,
            Protocol::Wss => self.wss,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocol_is_derived_from_uri() {
        for (uri, expected) in [
            ("sip:1001@192.0.2.1", None),
            ("sip:1001@192.0.2.1;transport=UDP", Some(Protocol::Udp)),
            ("sip:telco.example;transport=tcp", Some(Protocol::Tcp)),
            ("sip:telco.example;transport=tls", Some(Protocol::Tls)),
            ("sips:telco.example", Some(Protocol::Tls)),
            ("sips:telco.example;transport=tcp", Some(Protocol::Tls)),
            ("sip:a@b.invalid;transport=ws", Some(Protocol::Ws)),
            ("sips:a@b.invalid;transport=ws", Some(Protocol::Wss)),
            ("sip:telco.example;transport=sctp", None),
        ] {
            let parsed = Uri::parse(uri).expect(uri);
            assert_eq!(Protocol::from_uri(&parsed), expected, "{uri}");
        }
    }
}
