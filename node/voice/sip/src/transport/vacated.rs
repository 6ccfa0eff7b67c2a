//! The listeners of a service address that this node gives up.
//!
//! Phones over TCP, TLS and WebSocket learn at once that their connection has ended. They connect again within
//! milliseconds, when the next holder of the address may not listen yet. Some phones that are refused then wait
//! for a minute, and nobody can call them meanwhile. So the listeners stay open for a moment, but the system
//! drops everything that arrives there. The phone gets no answer, and its system tries again after a second
//! (RFC 6298 §2).

use nix::sys::socket::setsockopt;
use nix::{libc, setsockopt_impl, sockopt_impl};
use socket2::{SockFilter, SockRef};
use std::sync::Arc;
use tokio::net::TcpListener;

sockopt_impl!(MinTtl, SetOnly, libc::IPPROTO_IP, libc::IP_MINTTL, libc::c_int);
sockopt_impl!(MinHopLimit, SetOnly, libc::IPPROTO_IPV6, libc::IPV6_MINHOPCOUNT, libc::c_int);

/// A service address that is not served here any more. Until this value is dropped, attempts to connect there
/// get no answer, and no other process of this machine can serve the address.
#[derive(Debug)]
pub struct VacatedListeners {
    listeners: Vec<Arc<TcpListener>>,
    /// The connections that ended with it.
    pub(super) connections: usize,
}

impl VacatedListeners {
    /// Lets the system drop everything that arrives at these listeners from now on.
    pub(super) fn blackhole(mut listeners: Vec<Arc<TcpListener>>) -> Self {
        // They are closed from the first to the last. The next holder tries plain TCP first: when that port is
        // free, the others must be free too, or phones over TLS are refused there.
        listeners.reverse();
        let vacated = Self { listeners, connections: 0 };
        for listener in &vacated.listeners {
            // The filter keeps nothing of any segment (BPF_RET with 0).
            let nothing = SockFilter::new(0x06, 0, 0, 0);
            if SockRef::from(&**listener).attach_filter(&[nothing]).is_err() {
                // Recent kernels require CAP_NET_ADMIN for that. A minimum TTL needs no privilege, and lets only
                // neighbours that send the maximum through. They are accepted, and reset a moment later.
                let _ = setsockopt(listener, MinTtl, &255);
                let _ = setsockopt(listener, MinHopLimit, &255);
            }
        }
        vacated
    }

    /// True if phones or others were connected there. They probably connect again at once.
    #[must_use]
    pub fn had_connections(&self) -> bool {
        self.connections > 0
    }
}
