//! Cluster jobs that run on every node: announcing itself, declaring dead nodes down, proposing ticks for due
//! deadlines, and comparing state hashes.
//!
//! Only the leader declares nodes down and proposes ticks. Any node may announce itself again when the state lists it
//! as down.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use strowger_model::command::{Command, Reply};
use strowger_model::ids::NodeId;
use strowger_model::ports::{FEATURE_LEVEL, IncarnationNumber};
use strowger_model::time::TimeMs;
use strowger_state::SharedState;
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::command_client::CommandClient;
use crate::wake::WakeHub;

/// How often the liveness of other nodes is checked without an event.
pub const LIVENESS_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often a node checks whether a hash comparison is due.
const COMPARE_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// State hashes are compared after this many entries.
const COMPARE_ENTRIES: u64 = 1_024;
/// State hashes are also compared after this time, if anything was applied.
const COMPARE_AGE: Duration = Duration::from_secs(10);
/// The timeout for these jobs' proposals.
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for a node-down proposal. It is short because a partitioned leader may be wrong, and its proposal must
/// not reach the next leader when the partition heals.
pub const DECLARE_DOWN_TIMEOUT: Duration = Duration::from_millis(300);
/// Minimum time between ticks, so that one tick handles deadlines that are close together.
const TICK_INTERVAL_MIN: Duration = Duration::from_millis(5);
/// How often the leader checks for deadlines without a wake-up.
const TICK_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often a follower checks whether it has become leader and must propose ticks.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// This node's view of cluster membership. The daemon implements it.
pub trait Membership: Send + Sync + 'static {
    fn incarnation(&self) -> IncarnationNumber;

    /// True while this node holds a lease, and so may act on its own.
    fn lease_valid(&self) -> bool;

    /// Invalidates the lease that this node held when it was declared down at `declared`.
    fn relinquish_lease(&self, declared: TimeMs);

    /// Whether this node believes that it is the leader.
    fn is_leader(&self) -> bool;

    /// Whether this node is the leader and has applied everything that earlier leaders committed.
    fn is_caught_up_leader(&self) -> bool;

    /// The incarnation of `node` that has certainly crashed or whose lease has certainly expired: 0 if the incarnation
    /// is unknown, `None` while the node may still act.
    fn expired_incarnation(&self, node: NodeId) -> Option<IncarnationNumber>;

    /// Called with true before proposing that `node` is down, and with false afterwards. In between, `node` must not be
    /// granted a lease.
    fn set_declaring_down(&self, node: NodeId, is_declaring: bool) {
        let _ = (node, is_declaring);
    }

    /// The deadline for periodic work that is due after `delay`. It may be slightly earlier, to coalesce with other
    /// timers.
    fn coalesced_deadline(&self, delay: Duration) -> Instant {
        Instant::now() + delay
    }

    /// The wall clock of this node.
    fn now(&self) -> TimeMs;

    /// This node's state has diverged at this log index, so the node must stop permanently.
    fn fence(&self, index: u64);
}

#[derive(Clone)]
pub struct ClusterJobs {
    pub node: NodeId,
    /// Address of its API and cluster ports, as announced.
    pub address: IpAddr,
    pub version: &'static str,
    /// A witness votes, but carries no calls or recordings.
    pub witness: bool,
    pub state: SharedState,
    pub commands: CommandClient,
    pub cluster: Arc<dyn Membership>,
}

impl ClusterJobs {
    /// Announces that this node is up, unless the state already lists it as up.
    pub async fn announce_up(&self) {
        let incarnation = self.cluster.incarnation();
        let (row, witness) = {
            let state = self.state.read();
            let row = state.nodes.get(&self.node).filter(|node| node.incarnation == incarnation);
            (row.map(|node| (node.up, node.since, node.witness)), self.witness && state.has_level(2))
        };
        match row {
            Some((true, _, stored)) if stored == witness => return,
            // Give up the old lease first; otherwise this node would come up only to be declared down again.
            Some((false, declared, _)) => self.cluster.relinquish_lease(declared),
            Some(_) | None => {}
        }
        if !self.cluster.lease_valid() {
            return;
        }
        let command = Command::NodeUp {
            node: self.node,
            incarnation,
            address: self.address,
            version: self.version.to_owned(),
            level: FEATURE_LEVEL,
            witness,
        };
        match self.commands.propose(&command, PROPOSE_TIMEOUT).await {
            Ok(Reply::Done) => info!(node = %self.node, incarnation, "this node is up"),
            Ok(other) => warn!(?other, "node-up command rejected"),
            Err(error) => debug!(%error, "node-up command not committed yet"),
        }
    }

    /// Whether the state lists this incarnation of this node as up.
    fn is_up(&self) -> bool {
        let state = self.state.read();
        let row = state.nodes.get(&self.node).filter(|node| node.up);
        row.is_some_and(|node| node.incarnation == self.cluster.incarnation())
    }

    /// As leader, declares down every node that has certainly failed. A new leader first applies everything that
    /// earlier leaders committed, since they may have declared this very node down.
    ///
    /// A node without a lease declares no node down, since it is partitioned itself. Neither does one that is not up
    /// yet: after a failure of all nodes, the calls of the last one declared down would have no node to move to.
    pub async fn declare_dead_nodes(&self) {
        if !self.cluster.is_caught_up_leader() || !self.cluster.lease_valid() || !self.is_up() {
            return;
        }
        let up: Vec<(NodeId, IncarnationNumber)> = {
            let state = self.state.read();
            let up = state.nodes.values().filter(|node| node.up);
            up.map(|node| (node.id, node.incarnation)).collect()
        };
        for (node, incarnation) in up.into_iter().filter(|(node, _)| *node != self.node) {
            if self.cluster.expired_incarnation(node).is_some() {
                self.cluster.set_declaring_down(node, true);
                self.declare_down_if_expired(node, incarnation).await;
                self.cluster.set_declaring_down(node, false);
            }
        }
    }

    /// Declares a node down if this incarnation of it has ended.
    async fn declare_down_if_expired(&self, node: NodeId, incarnation: IncarnationNumber) {
        // Checked again, because the node may have been granted a lease before `set_declaring_down` blocked that.
        let Some(dead) = self.cluster.expired_incarnation(node) else {
            return;
        };
        // Ignore the expiry of an older incarnation. The expiry of a later one does prove that this one has ended: the
        // later one may have started and crashed before it was announced.
        if dead != 0 && dead < incarnation {
            return;
        }
        info!(%node, incarnation, "declaring a node down");
        let command = Command::NodeDown { node, incarnation };
        if let Err(error) = self.commands.propose(&command, DECLARE_DOWN_TIMEOUT).await {
            debug!(%node, %error, "the node is not declared down yet");
        }
    }

    /// As leader, activates the highest feature level that every node supports.
    pub async fn raise_feature_level(&self) {
        if !self.cluster.is_leader() {
            return;
        }
        let (level, active) = {
            let state = self.state.read();
            (state.supported_level(), state.meta.feature_level)
        };
        // The supported level also covers nodes that are down, since they may come back.
        let level = level.map_or(0, |level| level.min(FEATURE_LEVEL));
        if level <= active {
            return;
        }
        match self.commands.propose(&Command::RaiseLevel { level }, PROPOSE_TIMEOUT).await {
            Ok(Reply::Done) => info!(level, "feature level activated: all nodes support it"),
            Ok(other) => warn!(?other, level, "feature level upgrade rejected"),
            Err(error) => debug!(%error, level, "feature level upgrade not committed yet"),
        }
    }

    /// As leader, proposes a tick whenever the earliest deadline has passed. Never returns.
    pub async fn run_ticks(self, wakes: WakeHub) {
        let mut changed = wakes.deadline();
        loop {
            let is_leader = self.cluster.is_leader();
            let wait = if is_leader { self.until_tick() } else { LEADER_POLL_INTERVAL };
            if !wait.is_zero() {
                let until = if is_leader {
                    Instant::now() + wait.max(TICK_INTERVAL_MIN)
                } else {
                    self.cluster.coalesced_deadline(wait)
                };
                tokio::select! {
                    biased;
                    // Deadlines change with nearly every entry; only the leader needs to wake for that.
                    _ = changed.changed(), if is_leader => {}
                    () = tokio::time::sleep_until(until) => {}
                }
                continue;
            }
            if let Err(error) = self.commands.propose(&Command::Tick, PROPOSE_TIMEOUT).await {
                debug!(%error, "failed to commit tick");
            }
            tokio::time::sleep(TICK_INTERVAL_MIN).await;
        }
    }

    /// The time until the next tick is due, at most [`TICK_POLL_INTERVAL`].
    fn until_tick(&self) -> Duration {
        let due = self.state.read().next_tick();
        let now = self.cluster.now();
        due.map_or(TICK_POLL_INTERVAL, |due| Duration::from_millis(due.since(now)).min(TICK_POLL_INTERVAL))
    }

    /// Whether a panic has occurred since the last hash comparison started. It may have happened on this node alone, so
    /// any node may start a new comparison. The running comparison, which is `age` old, first gets time to finish;
    /// otherwise a stream of panics would keep restarting it.
    fn has_unverified_panic(&self, age: Duration) -> bool {
        let state = self.state.read();
        let row = &state.compare;
        let mut up = state.nodes.values().filter(|node| node.up);
        state.last_panic_index() >= row.index.max(1)
            && (age >= PROPOSE_TIMEOUT || up.all(|node| row.reports.contains_key(&node.id)))
    }

    /// Runs the state hash comparison: the leader starts comparisons, and every node reports its hash. Returns only if
    /// this node's state has diverged, after fencing the node.
    pub async fn run_hash_comparison(self) {
        let incarnation = self.cluster.incarnation();
        // The index and time of the last comparison seen, and of the last one reported.
        let mut last_seen = (0, Instant::now());
        let mut last_report: Option<(u64, Instant)> = None;
        let mut interval =
            tokio::time::interval_at(self.cluster.coalesced_deadline(Duration::ZERO), COMPARE_POLL_INTERVAL);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        loop {
            interval.tick().await;
            let (row, applied, up, diverged) = {
                let state = self.state.read();
                let node_row = state.nodes.get(&self.node);
                let up = node_row.is_some_and(|node| node.up && node.incarnation == incarnation);
                let diverged = state.diverged_at(self.node);
                (state.compare.clone(), state.meta.index, up, diverged)
            };
            if let Some(index) = diverged {
                return self.cluster.fence(index);
            }
            if last_seen.0 != row.index {
                last_seen = (row.index, Instant::now());
            }
            let now = Instant::now();
            // A report shows in the row only once it is applied here, so it is not repeated on every poll.
            let is_recently_reported =
                last_report.is_some_and(|(index, at)| index == row.index && now - at < PROPOSE_TIMEOUT);
            if up && row.index > 0 && !row.reports.contains_key(&self.node) && !is_recently_reported {
                last_report = Some((row.index, now));
                let command = Command::HashReport { node: self.node, incarnation, index: row.index, hash: row.hash };
                if let Err(error) = self.commands.propose(&command, PROPOSE_TIMEOUT).await {
                    debug!(%error, "state hash not reported yet");
                }
                continue;
            }
            let entries = applied.saturating_sub(row.index);
            let is_old_enough = entries >= COMPARE_ENTRIES || now - last_seen.1 >= COMPARE_AGE;
            // There is nothing to compare unless an entry was applied since the last comparison.
            let is_due = self.cluster.is_leader() && is_old_enough && applied > row.last;
            if (is_due || self.has_unverified_panic(now - last_seen.1))
                && let Err(error) = self.commands.propose(&Command::CompareHashes, PROPOSE_TIMEOUT).await
            {
                debug!(%error, "failed to start state hash comparison");
            }
        }
    }
}
