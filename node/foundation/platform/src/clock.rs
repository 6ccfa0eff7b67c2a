//! The daemon's two clocks: cluster time, which drives all decisions, and the system clock, which is only an input to
//! cluster time.

use std::sync::OnceLock;
use std::time::{SystemTime, UNIX_EPOCH};

use strowger_cluster::limits::CLOCK_OFFSET_MAX_MS;
use strowger_cluster::{Cluster, ticker};
use strowger_model::ids::NodeId;
use strowger_model::time::TimeMs;

use crate::alarms::NodeAlarms;
use crate::operator_error::code;
use crate::{clock_offset, limits};

/// How many consecutive checks must find clock skew before the alarm is raised. The delay lets cluster time converge on
/// the majority's clocks.
const SKEW_CHECKS: u32 = 4;

type Reader = Box<dyn Fn() -> Option<u64> + Send + Sync>;

static CLUSTER_TIME: OnceLock<Reader> = OnceLock::new();

/// Makes [`wall`] follow this cluster for the rest of the process.
pub fn follow(cluster: &Cluster) {
    CLUSTER_TIME.get_or_init(|| cluster.synced_clock());
}

/// The current cluster time. Falls back to the system clock in offline tools, and until the node has seen a leader.
pub fn wall() -> TimeMs {
    CLUSTER_TIME.get().and_then(|read| read()).map_or_else(system, TimeMs)
}

pub fn system() -> TimeMs {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    TimeMs(u64::try_from(since.unwrap_or_default().as_millis()).unwrap_or(u64::MAX))
}

/// Raises an alarm when the system clock differs from cluster time. Node alarms propagate to every node.
pub async fn watch_skew(node: NodeId, alarms: NodeAlarms) {
    let mut ticker = ticker::aligned_interval(limits::CHECK_INTERVAL);
    let (key, mut checks) = (node.to_string(), 0_u32);
    loop {
        ticker.tick().await;
        let offset_ms = system().0.cast_signed() - wall().0.cast_signed();
        checks = checks.saturating_add(1);
        if offset_ms.abs() <= CLOCK_OFFSET_MAX_MS {
            checks = 0;
            alarms.clear(code::CLOCK_OFFSET, &key);
        } else if checks >= SKEW_CHECKS {
            let what = format!("the system clock is {} cluster time", clock_offset::describe_offset(offset_ms));
            let next = "compare `strowger clock show` with the real time; correct the wrong clocks and enable NTP";
            alarms.critical(code::CLOCK_OFFSET, &key, what, next);
        }
    }
}
