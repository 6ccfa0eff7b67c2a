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
use strowger_platform::failure::Backoff;
use strowger_state::Wake;

use crate::recording::limits;

/// Delay before a changed row is checked. By then the call has settled and the other nodes have registered their
/// replicas too.
const SETTLED: Duration = Duration::from_millis(limits::RECORDING_SETTLED_MS);

/// The cluster's nodes, each with whether it currently accepts new replicas.
pub type ReplicaTargets = BTreeMap<NodeId, bool>;

/// The recordings to check in one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaScan {
    At(Vec<RecordingId>),
    /// The next batch of a sweep, after this key; `None` starts from the beginning.
    After(Option<Vec<u8>>),
}

/// The result of checking a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaStatus {
    /// Nothing is left to do until its row changes.
    Done,
    /// The call ended too recently.
    Early,
    /// Under-replicated, or this node has work to do for it.
    Open {
        /// It has had only one replica for longer than the grace period.
        is_single: bool,
    },
}

#[derive(Debug)]
struct Turn {
    at: Instant,
    /// Checks that left it pending, for the backoff.
    retries: u32,
    is_single: bool,
}

impl Turn {
    fn new(at: Instant) -> Self {
        Self { at, retries: 0, is_single: false }
    }
}

/// A sweep over all recording rows.
#[derive(Debug)]
struct Walk {
    /// The last key that was read.
    after: Option<Vec<u8>>,
    /// The time of the next step.
    at: Instant,
    is_slow: bool,
}

/// The recordings that a node has to check. Each pending one takes about 70 bytes.
#[derive(Debug)]
pub struct ReplicationSchedule {
    open: BTreeMap<RecordingId, Turn>,
    walk: Option<Walk>,
    walked_at: Instant,
    nodes: ReplicaTargets,
}

impl ReplicationSchedule {
    /// An empty schedule. The first update with a list of nodes triggers a sweep.
    pub fn new(now: Instant) -> Self {
        Self { open: BTreeMap::new(), walk: None, walked_at: now, nodes: ReplicaTargets::new() }
    }

    /// Schedules checks in response to changed rows and the current membership.
    pub fn update(&mut self, woken: &BTreeSet<Wake>, nodes: ReplicaTargets, now: Instant) {
        let is_urgent = woken.contains(&Wake::All) || !nodes.keys().eq(self.nodes.keys());
        let since = now.duration_since(self.walked_at);
        let is_due = self.walk.is_none() && since >= limits::RECORDINGS_CHECKED;
        if is_urgent || is_due {
            self.walked_at = now;
            self.walk = Some(Walk { after: None, at: now, is_slow: !is_urgent });
        }
        if nodes != self.nodes {
            // A node may have recovered, or a disk may have free space again.
            for turn in self.open.values_mut() {
                (turn.at, turn.retries) = (now, 0);
            }
            self.nodes = nodes;
        }
        for wake in woken {
            if let Wake::Recording(id) = wake {
                let at = now + SETTLED;
                let turn = self.open.entry(*id).or_insert_with(|| Turn::new(at));
                turn.at = turn.at.min(at);
            }
        }
    }

    /// The scan that is due, if any. The newest recordings come first and the sweep last. An overdue sweep takes
    /// priority, or it would starve when many recordings are under-replicated.
    pub fn next_scan(&self, now: Instant) -> Option<ReplicaScan> {
        let walk = self.walk.as_ref().filter(|walk| walk.at <= now);
        let waits = walk.map(|walk| now.duration_since(walk.at));
        let step = walk.map(|walk| ReplicaScan::After(walk.after.clone()));
        if waits >= Some(limits::RECORDINGS_LOOKED) {
            return step;
        }
        let due = self.open.iter().rev().filter(|(_, turn)| turn.at <= now);
        let due = due.map(|(id, _)| *id).take(limits::RECORDINGS_PER_STEP);
        let due: Vec<RecordingId> = due.collect();
        if due.is_empty() { step } else { Some(ReplicaScan::At(due)) }
    }

    /// Records the results of a scan. A recording that stays pending is rechecked with exponential backoff.
    pub fn record_results(&mut self, found: &BTreeMap<RecordingId, ReplicaStatus>, now: Instant) {
        for (id, found) in found {
            match *found {
                ReplicaStatus::Done => {
                    self.open.remove(id);
                }
                ReplicaStatus::Early => {
                    self.open.insert(*id, Turn::new(now + SETTLED));
                }
                ReplicaStatus::Open { is_single } => {
                    let turn = self.open.entry(*id).or_insert_with(|| Turn::new(now));
                    let backoff = Backoff::new(limits::RECORDING_COMPARED, limits::RECORDING_LACKED);
                    turn.at = now + backoff.delay(turn.retries);
                    turn.retries += 1;
                    turn.is_single = is_single;
                }
            }
        }
    }

    /// Records a sweep step: the last key read (`None` at the end) and the step's duration.
    pub fn advance_sweep(&mut self, after: Option<Vec<u8>>, took: Duration, now: Instant) {
        if after.is_none() {
            self.walk = None;
        }
        let Some(walk) = &mut self.walk else { return };
        walk.after = after;
        walk.at = now;
        if walk.is_slow {
            let rest = took.saturating_mul(limits::RECORDINGS_CHECK_REST);
            walk.at += rest.min(limits::RECORDINGS_CHECK_REST_MAX);
        }
    }

    /// The number of recordings that have had only one replica for longer than the grace period.
    pub fn under_replicated(&self) -> usize {
        self.open.values().filter(|turn| turn.is_single).count()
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
    fn nodes(is_fit: bool) -> ReplicaTargets {
        ReplicaTargets::from([(NodeId(1), true), (NodeId(2), is_fit)])
    }

    /// A schedule whose initial sweep has finished.
    fn at_rest(now: Instant) -> ReplicationSchedule {
        let mut agenda = ReplicationSchedule::new(now);
        agenda.update(&BTreeSet::new(), nodes(true), now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::After(None)), "startup triggers a sweep");
        agenda.advance_sweep(Some(vec![1]), seconds(1), now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::After(Some(vec![1]))));
        agenda.advance_sweep(None, seconds(1), now);
        agenda
    }

    #[test]
    fn an_exchange_at_rest_reads_nothing_for_a_day() {
        let start = Instant::now();
        let mut agenda = at_rest(start);
        let day = limits::RECORDINGS_CHECKED;
        for later in [seconds(2), seconds(3_600), day - seconds(1)] {
            agenda.update(&BTreeSet::new(), nodes(true), start + later);
            assert_eq!(agenda.next_scan(start + later), None, "{later:?}");
        }
        let now = start + day;
        agenda.update(&BTreeSet::new(), nodes(true), now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::After(None)));
        // The check may use at most 0.1 % of a core.
        let took = Duration::from_millis(3);
        agenda.advance_sweep(Some(vec![1]), took, now);
        assert_eq!(agenda.next_scan(now + took * 1_000), None);
        let later = now + limits::RECORDINGS_CHECK_REST_MAX;
        assert_eq!(agenda.next_scan(later), Some(ReplicaScan::After(Some(vec![1]))));
    }

    #[test]
    fn a_walk_begins_when_nodes_leave_or_rows_are_replaced() {
        let now = Instant::now();
        let mut agenda = at_rest(now);
        agenda.update(&BTreeSet::new(), nodes(false), now);
        assert_eq!(agenda.next_scan(now), None, "a node that is merely down triggers no sweep");
        let left = ReplicaTargets::from([(NodeId(1), true)]);
        agenda.update(&BTreeSet::new(), left.clone(), now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::After(None)));
        agenda.advance_sweep(None, seconds(1), now);
        agenda.update(&BTreeSet::from([Wake::All]), left, now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::After(None)));
    }

    #[test]
    fn a_walk_goes_on_while_recordings_are_always_due() {
        let start = Instant::now();
        let mut agenda = at_rest(start);
        agenda.update(&BTreeSet::from([Wake::Recording(ID)]), nodes(true), start);
        let now = start + SETTLED;
        agenda.update(&BTreeSet::from([Wake::All]), nodes(true), now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::At(vec![ID])));
        let later = now + limits::RECORDINGS_LOOKED;
        assert_eq!(agenda.next_scan(later), Some(ReplicaScan::After(None)));
        agenda.advance_sweep(Some(vec![1]), seconds(1), later);
        assert_eq!(agenda.next_scan(later), Some(ReplicaScan::At(vec![ID])), "the recording is checked next");
    }

    #[test]
    fn a_recording_stays_until_nothing_is_left_to_do() {
        let mut now = Instant::now();
        let mut agenda = at_rest(now);
        let woken = BTreeSet::from([Wake::Recording(ID)]);
        agenda.update(&woken, nodes(false), now);
        assert_eq!(agenda.next_scan(now), None, "the call has just ended");
        now += SETTLED;
        let open = BTreeMap::from([(ID, ReplicaStatus::Open { is_single: true })]);
        for _ in 0..20 {
            assert_eq!(agenda.next_scan(now), Some(ReplicaScan::At(vec![ID])));
            agenda.record_results(&open, now);
            assert_eq!((agenda.next_scan(now), agenda.under_replicated()), (None, 1));
            now += limits::RECORDING_LACKED;
        }
        agenda.record_results(&open, now);
        agenda.update(&BTreeSet::new(), nodes(true), now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::At(vec![ID])), "a node accepts replicas again");
        agenda.record_results(&BTreeMap::from([(ID, ReplicaStatus::Done)]), now);
        now += limits::RECORDING_LACKED;
        assert_eq!((agenda.next_scan(now), agenda.under_replicated()), (None, 0));
    }
}
