//! A witness, a node that votes but carries no calls, delays declaring the last server down.

use std::time::{Duration, Instant};

use strowger_cluster::Liveness;

use crate::Shared;

/// How long to delay declaring the last server down: about as long as a SIP transaction would wait for a stalled node.
const LAST_SERVER_GRACE: Duration = Duration::from_secs(30);

/// Delays `NodeDown` while no other server could take over. Declaring the node down would then only end its calls,
/// which survive if it has merely stalled.
#[derive(Default)]
pub(super) struct LastServerGrace {
    since: Option<Instant>,
}

impl LastServerGrace {
    /// Call this regularly, on followers too.
    pub(super) fn is_active(&mut self, has_live_server: bool, now: Instant) -> bool {
        self.since = (!has_live_server).then_some(self.since.unwrap_or(now));
        self.since.is_some_and(|since| now < since + LAST_SERVER_GRACE)
    }
}

pub(super) fn has_live_server(shared: &Shared) -> bool {
    let state = shared.state.read();
    let mut servers = state.nodes.values().filter(|row| row.is_serving());
    servers.any(|row| !matches!(shared.cluster.liveness(row.id.0), Liveness::Dead { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outage_of_the_last_server_gets_one_grace_period() {
        let (mut grace, start) = (LastServerGrace::default(), Instant::now());
        let end = start + LAST_SERVER_GRACE;
        assert!(grace.is_active(false, start));
        assert!(!grace.is_active(false, end));
        assert!(!grace.is_active(true, end));
        assert!(grace.is_active(false, end));
    }
}
