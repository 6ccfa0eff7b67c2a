//! Detects stalls of signalling and call processing. Requests run on another runtime, so an HTTP response alone does
//! not prove liveness. A task on the call runtime records a heartbeat every second.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::ticker;

use crate::NodeContext;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// Heartbeat age at which signalling counts as stalled: load alone never causes such a delay, and phones start to time
/// out.
const STALL_THRESHOLD: Duration = Duration::from_secs(5);

/// The last heartbeat of the call runtime. No stall is reported before the first one.
#[derive(Default)]
pub struct SignallingLiveness(parking_lot::Mutex<Option<Instant>>);

impl SignallingLiveness {
    pub fn record_heartbeat(&self, at: Instant) {
        *self.0.lock() = Some(at);
    }

    /// Describes how long signalling has been stalled; `None` while it is live.
    pub fn describe_stall(&self) -> Option<String> {
        let last = *self.0.lock();
        let age = last?.elapsed();
        (age >= STALL_THRESHOLD)
            .then(|| format!("signalling and call processing have been stalled for {} s", age.as_secs()))
    }
}

/// Records heartbeats until the node stops. Must run on the call runtime.
pub async fn run(context: Arc<NodeContext>) {
    let mut interval = ticker::aligned_interval(HEARTBEAT_INTERVAL);
    loop {
        tokio::select! {
            () = context.stop.cancelled() => return,
            _ = interval.tick() => context.liveness.record_heartbeat(Instant::now()),
        }
    }
}
