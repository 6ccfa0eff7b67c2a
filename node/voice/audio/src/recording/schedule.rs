//! The recordings that a node has to look at, and when.
//!
//! A recording gets here when its row changes: its call is over, a node has noted that it has all sound, or that
//! its copy is damaged or missing. A walk through all rows finds the others that lack something. A recording
//! stays until a look finds nothing left to do. So an exchange at rest reads no rows, however many recordings it
//! keeps.
//!
//! A walk has a reason too: the node has started, others have joined or left, or a snapshot was installed.
//! Without any, there is a slow one once a day: it finds files that are missing on this node's disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use strowger_model::ids::{NodeId, RecordingId};
use strowger_platform::failure::Backoff;
use strowger_state::Wake;

use crate::recording::limits;

/// A changed row is looked at after this time. By then its call is settled, and the other nodes have noted
/// their copies too.
const SETTLED: Duration = Duration::from_millis(limits::RECORDING_SETTLED_MS);

/// The nodes of the cluster, each with whether it can make new copies now.
pub type ReplicaTargets = BTreeMap<NodeId, bool>;

/// The recordings of one look.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaScan {
    At(Vec<RecordingId>),
    /// The next ones of a walk, after this key; from the first one on if there is none.
    After(Option<Vec<u8>>),
}

/// The result of a look at a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaStatus {
    /// Nothing is left to do until its row changes.
    Done,
    /// Its call has ended only now.
    Early,
    /// It lacks a copy, or this node has something to do for it.
    Open {
        /// It has had only one copy for a while.
        is_single: bool,
    },
}

#[derive(Debug)]
struct Turn {
    at: Instant,
    /// Checks that left it open, for the backoff.
    retries: u32,
    is_single: bool,
}

impl Turn {
    fn new(at: Instant) -> Self {
        Self { at, retries: 0, is_single: false }
    }
}

/// A walk through the rows of all recordings.
#[derive(Debug)]
struct Walk {
    /// The last key that was read.
    after: Option<Vec<u8>>,
    /// The time of the next step.
    at: Instant,
    is_slow: bool,
}

/// The recordings that a node has to look at. While many lack a copy, each takes some 70 bytes here.
#[derive(Debug)]
pub struct ReplicationSchedule {
    open: BTreeMap<RecordingId, Turn>,
    walk: Option<Walk>,
    /// When the last walk began.
    walked_at: Instant,
    nodes: ReplicaTargets,
}

impl ReplicationSchedule {
    /// An empty agenda. The first nodes that it is told of are a reason for a walk.
    pub fn new(now: Instant) -> Self {
        Self { open: BTreeMap::new(), walk: None, walked_at: now, nodes: ReplicaTargets::new() }
    }

    /// Takes in the reasons to look at recordings: rows that have changed, and the nodes as they are now.
    pub fn update(&mut self, woken: &BTreeSet<Wake>, nodes: ReplicaTargets, now: Instant) {
        let is_urgent = woken.contains(&Wake::All) || !nodes.keys().eq(self.nodes.keys());
        let since = now.duration_since(self.walked_at);
        let is_due = self.walk.is_none() && since >= limits::RECORDINGS_CHECKED;
        if is_urgent || is_due {
            self.walked_at = now;
            self.walk = Some(Walk { after: None, at: now, is_slow: !is_urgent });
        }
        if nodes != self.nodes {
            // A node may be back, or a disk may have room again.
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

    /// The look that is due now, if there is one. The newest recordings come first, and the walk last. But it
    /// does not wait for long: if very many recordings lack a copy, some are always due.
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

    /// Notes what a look has found. A recording that stays open is left alone for twice as long each time.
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

    /// Notes a step of the walk: the last key that was read, or `None` at the end, and how long that took.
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

    /// Recordings that have had only one copy for a while.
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

    /// Two nodes, of which the second can make copies or not.
    fn nodes(is_fit: bool) -> ReplicaTargets {
        ReplicaTargets::from([(NodeId(1), true), (NodeId(2), is_fit)])
    }

    /// An agenda whose first walk is over.
    fn at_rest(now: Instant) -> ReplicationSchedule {
        let mut agenda = ReplicationSchedule::new(now);
        agenda.update(&BTreeSet::new(), nodes(true), now);
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::After(None)), "it has started");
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
        // A thousandth of a core is the most that the check may cost.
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
        assert_eq!(agenda.next_scan(now), None, "a node is only off");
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
        assert_eq!(agenda.next_scan(later), Some(ReplicaScan::At(vec![ID])), "its turn");
    }

    #[test]
    fn a_recording_stays_until_nothing_is_left_to_do() {
        let mut now = Instant::now();
        let mut agenda = at_rest(now);
        let woken = BTreeSet::from([Wake::Recording(ID)]);
        agenda.update(&woken, nodes(false), now);
        assert_eq!(agenda.next_scan(now), None, "its call has just ended");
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
        assert_eq!(agenda.next_scan(now), Some(ReplicaScan::At(vec![ID])), "there is room");
        agenda.record_results(&BTreeMap::from([(ID, ReplicaStatus::Done)]), now);
        now += limits::RECORDING_LACKED;
        assert_eq!((agenda.next_scan(now), agenda.under_replicated()), (None, 0));
    }
}
