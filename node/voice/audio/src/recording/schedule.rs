//! Schedules a node's replica checks.
//!
//! A recording is scheduled when its row changes: its call ends, or a node registers a replica or reports one as
//! corrupt or missing. A sweep of all rows finds any other recordings that need work. A recording stays scheduled until
//! a check finds nothing left to do, so an idle system reads no rows, however many recordings it stores.
//!
//! A sweep is triggered by node startup, a membership change or a snapshot install. Otherwise a slow sweep runs once a
//! day to find files that are missing from the local disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use strowger_model::ids::{NodeId, RecordingId};
use strowger_platform::external_error::Backoff;
use strowger_state::Wake;

use crate::recording::limits;

/// Delay before a changed row is checked. By then the call has settled and the other nodes have registered their
/// replicas too.
const SETTLE_DELAY: Duration = Duration::from_millis(limits::RECORDING_SETTLED_MS);

/// The cluster's nodes, each with whether it currently accepts new replicas.
pub type ReplicaTargets = BTreeMap<NodeId, bool>;

/// The recordings to check in one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaScan {
    Ids(Vec<RecordingId>),
    /// The next batch of a sweep, after this key; `None` starts from the beginning.
    After(Option<Vec<u8>>),
}

/// The result of checking a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaStatus {
    /// Nothing is left to do until its row changes.
    Done,
    /// The call ended too recently.
    Settling,
    /// Under-replicated, or this node has work to do for it.
    Pending {
        /// It has had only one replica for longer than the grace period.
        is_single: bool,
    },
}

#[derive(Debug)]
struct ScheduledCheck {
    at: Instant,
    /// Checks that left it pending, for the backoff.
    retries: u32,
    is_single: bool,
}

impl ScheduledCheck {
    fn new(at: Instant) -> Self {
        Self { at, retries: 0, is_single: false }
    }
}

/// A sweep over all recording rows.
#[derive(Debug)]
struct Sweep {
    /// The last key that was read.
    after: Option<Vec<u8>>,
    /// The time of the next step.
    at: Instant,
    is_slow: bool,
}

/// The recordings that a node has to check. Each pending one takes about 70 bytes.
#[derive(Debug)]
pub struct ReplicationSchedule {
    pending: BTreeMap<RecordingId, ScheduledCheck>,
    sweep: Option<Sweep>,
    sweep_started_at: Instant,
    nodes: ReplicaTargets,
}

impl ReplicationSchedule {
    /// An empty schedule. The first update with a list of nodes triggers a sweep.
    pub fn new(now: Instant) -> Self {
        Self { pending: BTreeMap::new(), sweep: None, sweep_started_at: now, nodes: ReplicaTargets::new() }
    }

    /// Schedules checks in response to changed rows and the current membership.
    pub fn update(&mut self, woken: &BTreeSet<Wake>, nodes: ReplicaTargets, now: Instant) {
        let is_urgent = woken.contains(&Wake::All) || !nodes.keys().eq(self.nodes.keys());
        let since = now.duration_since(self.sweep_started_at);
        let is_due = self.sweep.is_none() && since >= limits::FULL_CHECK_INTERVAL;
        if is_urgent || is_due {
            self.sweep_started_at = now;
            self.sweep = Some(Sweep { after: None, at: now, is_slow: !is_urgent });
        }
        if nodes != self.nodes {
            // A node may have recovered, or a disk may have free space again.
            for check in self.pending.values_mut() {
                (check.at, check.retries) = (now, 0);
            }
            self.nodes = nodes;
        }
        for wake in woken {
            if let Wake::Recording(id) = wake {
                let at = now + SETTLE_DELAY;
                let check = self.pending.entry(*id).or_insert_with(|| ScheduledCheck::new(at));
                check.at = check.at.min(at);
            }
        }
    }

    /// The scan that is due, if any. The newest recordings come first and the sweep last. An overdue sweep takes
    /// priority, or it would starve when many recordings are under-replicated.
    pub fn next_scan(&self, now: Instant) -> Option<ReplicaScan> {
        let sweep = self.sweep.as_ref().filter(|sweep| sweep.at <= now);
        let overdue = sweep.map(|sweep| now.duration_since(sweep.at));
        let step = sweep.map(|sweep| ReplicaScan::After(sweep.after.clone()));
        if overdue >= Some(limits::REPLICATION_POLL_INTERVAL) {
            return step;
        }
        let due = self.pending.iter().rev().filter(|(_, check)| check.at <= now);
        let due = due.map(|(id, _)| *id).take(limits::RECORDINGS_PER_STEP);
        let due: Vec<RecordingId> = due.collect();
        if due.is_empty() { step } else { Some(ReplicaScan::Ids(due)) }
    }

    /// Records the results of a scan. A recording that stays pending is rechecked with exponential backoff.
    pub fn record_results(&mut self, statuses: &BTreeMap<RecordingId, ReplicaStatus>, now: Instant) {
        for (id, status) in statuses {
            match *status {
                ReplicaStatus::Done => {
                    self.pending.remove(id);
                }
                ReplicaStatus::Settling => {
                    self.pending.insert(*id, ScheduledCheck::new(now + SETTLE_DELAY));
                }
                ReplicaStatus::Pending { is_single } => {
                    let check = self.pending.entry(*id).or_insert_with(|| ScheduledCheck::new(now));
                    let backoff = Backoff::new(limits::REPLICA_CHECK_BACKOFF_MIN, limits::REPLICA_CHECK_BACKOFF_MAX);
                    check.at = now + backoff.delay(check.retries);
                    check.retries += 1;
                    check.is_single = is_single;
                }
            }
        }
    }

    /// Records a sweep step: the last key read (`None` at the end) and the step's duration.
    pub fn advance_sweep(&mut self, after: Option<Vec<u8>>, elapsed: Duration, now: Instant) {
        if after.is_none() {
            self.sweep = None;
        }
        let Some(sweep) = &mut self.sweep else { return };
        sweep.after = after;
        sweep.at = now;
        if sweep.is_slow {
            let pause = elapsed.saturating_mul(limits::FULL_CHECK_PAUSE_FACTOR);
            sweep.at += pause.min(limits::FULL_CHECK_PAUSE_MAX);
        }
    }

    /// The number of recordings that have had only one replica for longer than the grace period.
    pub fn under_replicated(&self) -> usize {
        self.pending.values().filter(|check| check.is_single).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: RecordingId = RecordingId(7);

    fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    /// Two nodes; the argument sets whether the second accepts replicas.
    fn nodes(accepts_replicas: bool) -> ReplicaTargets {
        ReplicaTargets::from([(NodeId(1), true), (NodeId(2), accepts_replicas)])
    }

    /// A schedule whose initial sweep has finished.
    fn idle_schedule(now: Instant) -> ReplicationSchedule {
        let mut schedule = ReplicationSchedule::new(now);
        schedule.update(&BTreeSet::new(), nodes(true), now);
        assert_eq!(schedule.next_scan(now), Some(ReplicaScan::After(None)), "startup triggers a sweep");
        schedule.advance_sweep(Some(vec![1]), seconds(1), now);
        assert_eq!(schedule.next_scan(now), Some(ReplicaScan::After(Some(vec![1]))));
        schedule.advance_sweep(None, seconds(1), now);
        schedule
    }

    #[test]
    fn idle_system_reads_no_rows_for_a_day() {
        let start = Instant::now();
        let mut schedule = idle_schedule(start);
        let day = limits::FULL_CHECK_INTERVAL;
        for later in [seconds(2), seconds(3_600), day - seconds(1)] {
            schedule.update(&BTreeSet::new(), nodes(true), start + later);
            assert_eq!(schedule.next_scan(start + later), None, "{later:?}");
        }
        let now = start + day;
        schedule.update(&BTreeSet::new(), nodes(true), now);
        assert_eq!(schedule.next_scan(now), Some(ReplicaScan::After(None)));
        // The check may use at most 0.1 % of a core.
        let elapsed = Duration::from_millis(3);
        schedule.advance_sweep(Some(vec![1]), elapsed, now);
        assert_eq!(schedule.next_scan(now + elapsed * 1_000), None);
        let later = now + limits::FULL_CHECK_PAUSE_MAX;
        assert_eq!(schedule.next_scan(later), Some(ReplicaScan::After(Some(vec![1]))));
    }

    #[test]
    fn sweep_starts_on_node_removal_or_snapshot_install() {
        let now = Instant::now();
        let mut schedule = idle_schedule(now);
        schedule.update(&BTreeSet::new(), nodes(false), now);
        assert_eq!(schedule.next_scan(now), None, "a node that is merely down triggers no sweep");
        let remaining = ReplicaTargets::from([(NodeId(1), true)]);
        schedule.update(&BTreeSet::new(), remaining.clone(), now);
        assert_eq!(schedule.next_scan(now), Some(ReplicaScan::After(None)));
        schedule.advance_sweep(None, seconds(1), now);
        schedule.update(&BTreeSet::from([Wake::All]), remaining, now);
        assert_eq!(schedule.next_scan(now), Some(ReplicaScan::After(None)));
    }

    #[test]
    fn due_recordings_do_not_starve_the_sweep() {
        let start = Instant::now();
        let mut schedule = idle_schedule(start);
        schedule.update(&BTreeSet::from([Wake::Recording(ID)]), nodes(true), start);
        let now = start + SETTLE_DELAY;
        schedule.update(&BTreeSet::from([Wake::All]), nodes(true), now);
        assert_eq!(schedule.next_scan(now), Some(ReplicaScan::Ids(vec![ID])));
        let later = now + limits::REPLICATION_POLL_INTERVAL;
        assert_eq!(schedule.next_scan(later), Some(ReplicaScan::After(None)));
        schedule.advance_sweep(Some(vec![1]), seconds(1), later);
        assert_eq!(schedule.next_scan(later), Some(ReplicaScan::Ids(vec![ID])), "the recording is checked next");
    }

    #[test]
    fn recording_stays_scheduled_until_done() {
        let mut now = Instant::now();
        let mut schedule = idle_schedule(now);
        let woken = BTreeSet::from([Wake::Recording(ID)]);
        schedule.update(&woken, nodes(false), now);
        assert_eq!(schedule.next_scan(now), None, "the call has just ended");
        now += SETTLE_DELAY;
        let pending = BTreeMap::from([(ID, ReplicaStatus::Pending { is_single: true })]);
        for _ in 0..20 {
            assert_eq!(schedule.next_scan(now), Some(ReplicaScan::Ids(vec![ID])));
            schedule.record_results(&pending, now);
            assert_eq!((schedule.next_scan(now), schedule.under_replicated()), (None, 1));
            now += limits::REPLICA_CHECK_BACKOFF_MAX;
        }
        schedule.record_results(&pending, now);
        schedule.update(&BTreeSet::new(), nodes(true), now);
        assert_eq!(schedule.next_scan(now), Some(ReplicaScan::Ids(vec![ID])), "a node accepts replicas again");
        schedule.record_results(&BTreeMap::from([(ID, ReplicaStatus::Done)]), now);
        now += limits::REPLICA_CHECK_BACKOFF_MAX;
        assert_eq!((schedule.next_scan(now), schedule.under_replicated()), (None, 0));
    }
}
