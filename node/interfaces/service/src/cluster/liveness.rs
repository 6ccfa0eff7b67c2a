//! Whether signalling and calls go on. Requests are answered on another runtime, so an answer alone does not show it.
//! A task beside the calls leaves a sign of life every second.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::beat;

use crate::NodeContext;

const EVERY: Duration = Duration::from_secs(1);

/// If the last sign is as old as this, signalling hangs: a busy machine is never so late, and phones begin to give up.
const OLD: Duration = Duration::from_secs(5);

/// The last sign of life of signalling and calls. Nobody waits for the first one.
#[derive(Default)]
pub struct SignallingLiveness(parking_lot::Mutex<Option<Instant>>);

impl SignallingLiveness {
    pub fn record_heartbeat(&self, at: Instant) {
        *self.0.lock() = Some(at);
    }

    /// Says for how long signalling and calls have hung; `None` while they go on.
    pub fn describe_stall(&self) -> Option<String> {
        let last = *self.0.lock();
        let age = last?.elapsed();
        (age >= OLD).then(|| format!("signalling and call processing have been stalled for {} s", age.as_secs()))
    }
}

/// Leaves signs of life until the node ends. It has to run on the runtime of the calls.
pub async fn run(context: Arc<NodeContext>) {
    let mut every = beat::aligned_interval(EVERY);
    loop {
        tokio::select! {
            () = context.stop.cancelled() => return,
            _ = every.tick() => context.sign_of_life.record_heartbeat(Instant::now()),
        }
    }
}
