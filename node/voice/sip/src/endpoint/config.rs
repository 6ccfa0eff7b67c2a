//! Endpoint configuration.

use crate::limits;
use crate::timer::Intervals;
use crate::trace::HepCollector;
use crate::transport::{LocalCertResolver, RateLimits};

#[derive(Debug, Clone)]
pub struct EndpointConfig {
    /// Shared by the cluster; signs tags, Call-IDs and branches.
    pub token_key: [u8; 32],
    pub rate: RateLimits,
    /// Maximum number of connections. Each uses a file descriptor.
    pub connections_max: usize,
    /// The TLS server certificate. Without it, TLS is disabled.
    pub certificate: Option<LocalCertResolver>,
    /// T1, T2 and T4; shortened in tests.
    pub intervals: Intervals,
    /// Server and User-Agent header.
    pub product: String,
    /// Defers the 200 to a peer's BYE until [`Leg::confirm_end`](crate::leg::Leg::confirm_end), for at most
    /// [`BYE_DEFER_MAX`](limits::BYE_DEFER_MAX). If this node crashes meanwhile, the peer gets no 200 and retransmits
    /// its BYE to the leg's next owner.
    pub defer_bye_response: bool,
    /// Memory budget for SIP traces of recent calls; 0 disables them.
    pub ladder_bytes: usize,
    /// Receives a copy of every message.
    pub hep: Option<HepCollector>,
}

impl EndpointConfig {
    /// Defaults, with rate limiting disabled.
    #[must_use]
    pub fn new(token_key: [u8; 32]) -> Self {
        Self {
            token_key,
            rate: RateLimits { per_source_rps: 0, trusted: Vec::new() },
            connections_max: limits::CONNECTIONS_MAX,
            certificate: None,
            intervals: Intervals::default(),
            product: "Strowger".to_owned(),
            defer_bye_response: false,
            ladder_bytes: 0,
            hep: None,
        }
    }
}
