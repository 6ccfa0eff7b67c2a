//! Settings of an endpoint.

use crate::limits;
use crate::timer::Intervals;
use crate::trace::HepCollector;
use crate::transport::{LocalCertResolver, RateLimits};

#[derive(Debug, Clone)]
pub struct EndpointConfig {
    /// Shared by the cluster; signs tags, Call-IDs and branches.
    pub token_key: [u8; 32],
    pub rate: RateLimits,
    /// Largest number of connections. Each takes a descriptor of the process.
    pub connections_max: usize,
    /// Shown to peers that connect over TLS. Without it that is not served.
    pub certificate: Option<LocalCertResolver>,
    /// T1, T2 and T4; shortened in tests.
    pub intervals: Intervals,
    /// Server and User-Agent header.
    pub product: String,
    /// If true, the 200 to a peer's BYE waits for [`Leg::confirm_end`](crate::leg::Leg::confirm_end), no longer than
    /// [`BYE_HELD`](limits::BYE_HELD). If this node dies meanwhile, the peer gets no 200 and repeats
    /// its BYE to the leg's next owner.
    pub byes_wait: bool,
    /// Memory for the messages of the last calls; 0 = they are not kept.
    pub ladder_bytes: usize,
    /// Receives a copy of every message.
    pub hep: Option<HepCollector>,
}

impl EndpointConfig {
    /// The usual settings under this key, without rate limit.
    #[must_use]
    pub fn new(token_key: [u8; 32]) -> Self {
        Self {
            token_key,
            rate: RateLimits { per_source_rps: 0, trusted: Vec::new() },
            connections_max: limits::CONNECTIONS_MAX,
            certificate: None,
            intervals: Intervals::default(),
            product: "Strowger".to_owned(),
            byes_wait: false,
            ladder_bytes: 0,
            hep: None,
        }
    }
}
