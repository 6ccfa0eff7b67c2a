//! The listeners of a service address that this node is releasing.
//!
//! Phones on TCP, TLS and WebSocket notice immediately that their connection has closed, and reconnect within
//! milliseconds, possibly before the node taking over the address is listening. Some phones back off for a minute when
//! their connection is refused, and are unreachable meanwhile. So the listeners stay open briefly while the kernel
//! drops everything sent to them. The phone's SYN goes unanswered and is retransmitted after a second (RFC 6298 §2).

use nix::sys::socket::setsockopt;
use nix::{libc, setsockopt_impl, sockopt_impl};
use socket2::{SockFilter, SockRef};
use std::sync::Arc;
use tokio::net::TcpListener;

sockopt_impl!(MinTtl, SetOnly, libc::IPPROTO_IP, libc::IP_MINTTL, libc::c_int);
sockopt_impl!(MinHopLimit, SetOnly, libc::IPPROTO_IPV6, libc::IPV6_MINHOPCOUNT, libc::c_int);

/// A released service address. Until this is dropped, connection attempts go unanswered, and no other process on this
/// machine can bind the address.
#[derive(Debug)]
pub struct VacatedListeners {
    listeners: Vec<Arc<TcpListener>>,
    /// Number of connections that were closed.
    pub(super) connections: usize,
}

impl VacatedListeners {
    /// Makes the kernel drop everything sent to these listeners.
    pub(super) fn blackhole(mut listeners: Vec<Arc<TcpListener>>) -> Self {
        // Listeners are closed in order, so put plain TCP last. The node taking over the address binds that port first,
        // and the other ports must be free by then, or TLS phones are refused.
        listeners.reverse();
        let vacated = Self { listeners, connections: 0 };
        for listener in &vacated.listeners {
            // A filter that drops every segment (BPF_RET with 0).
            let drop_all = SockFilter::new(0x06, 0, 0, 0);
            if SockRef::from(&**listener).attach_filter(&[drop_all]).is_err() {
                // Recent kernels require CAP_NET_ADMIN for socket filters. As a fallback, require a TTL of 255, which
                // needs no privilege and blocks all but on-link hosts that send the maximum TTL. Their connections are
                // accepted, and reset shortly after.
                let _ = setsockopt(listener, MinTtl, &255);
                let _ = setsockopt(listener, MinHopLimit, &255);
            }
        }
        vacated
    }

    /// Whether any peers were connected; they will probably reconnect immediately.
    #[must_use]
    pub fn had_connections(&self) -> bool {
        self.connections > 0
    }
}
