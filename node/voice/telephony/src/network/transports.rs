//! This node's SIP transports: the ports from the node file, and conversion between stored transports and SIP
//! protocols.

use std::net::IpAddr;

use smart_default::SmartDefault;
use strowger_model::call::Transport;
use strowger_sip::transport::{Ports, Protocol};

/// The SIP ports of the node file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SmartDefault)]
pub struct SipPorts {
    #[default(5_060)]
    pub udp: u16,
    #[default(5_060)]
    pub tcp: u16,
    #[default(5_061)]
    pub tls: u16,
    #[default(5_080)]
    pub ws: u16,
    #[default(5_443)]
    pub wss: u16,
    /// Whether unencrypted WebSocket is served on every address, not only on loopback.
    pub ws_open: bool,
}

impl SipPorts {
    /// The ports that are served at a service address.
    pub fn for_address(&self, address: IpAddr) -> Ports {
        let is_ws_served = self.ws_open || address.is_loopback();
        Ports {
            udp: self.udp,
            tcp: Some(self.tcp),
            tls: Some(self.tls),
            ws: is_ws_served.then_some(self.ws),
            wss: Some(self.wss),
        }
    }

    pub fn port(&self, protocol: Protocol) -> u16 {
        match protocol {
            Protocol::Udp => self.udp,
            Protocol::Tcp => self.tcp,
            Protocol::Tls => self.tls,
            Protocol::Ws => self.ws,
            Protocol::Wss => self.wss,
        }
    }

    pub fn contains(&self, port: u16) -> bool {
        [self.udp, self.tcp, self.tls, self.ws, self.wss].contains(&port)
    }
}

/// Converts a stored transport to the SIP stack's protocol.
pub fn protocol_of(transport: Transport) -> Protocol {
    match transport {
        Transport::Udp => Protocol::Udp,
        Transport::Tcp => Protocol::Tcp,
        Transport::Tls => Protocol::Tls,
        Transport::Ws => Protocol::Ws,
        Transport::Wss => Protocol::Wss,
    }
}

/// Converts the SIP stack's protocol to a stored transport.
pub fn transport_of(protocol: Protocol) -> Transport {
    match protocol {
        Protocol::Udp => Transport::Udp,
        Protocol::Tcp => Transport::Tcp,
        Protocol::Tls => Transport::Tls,
        Protocol::Ws => Transport::Ws,
        Protocol::Wss => Transport::Wss,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_websocket_is_loopback_only_by_default() {
        let ports = SipPorts::default();
        let (loopback, lan) = (IpAddr::from([127, 0, 0, 2]), IpAddr::from([192, 0, 2, 10]));
        assert_eq!(ports.for_address(loopback).ws, Some(5_080));
        assert_eq!((ports.for_address(lan).ws, ports.for_address(lan).wss), (None, Some(5_443)));
        let open = SipPorts { ws_open: true, ..ports };
        assert_eq!(open.for_address(lan).ws, Some(5_080));
    }
}
