//! The duties of every node in the cluster: announcing that it is up, declaring dead nodes
//! down, proposing ticks when something is due, and comparing the hash of its state with the
//! others.
//!
//! Only the leader declares nodes down and proposes ticks. Any node may announce itself again
//! when the state says it is down.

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
pub const LOOK: Duration = Duration::from_millis(50);
/// How often a node checks whether hashes are to be compared.
const COMPARE_LOOK: Duration = Duration::from_millis(250);
/// The hashes of the nodes are compared after this many entries,
const COMPARE_ENTRIES: u64 = 1_024;
/// or after this time if anything was applied.
const COMPARE_AGE: Duration = Duration::from_secs(10);
/// How long a proposal of these duties may take.
pub const PROPOSE: Duration = Duration::from_secs(2);
/// How long the proposal to declare a node down may take. It is short because a leader that is
/// cut off may be wrong: its proposal must not reach the next leader when the two meet again.
pub const DECLARE: Duration = Duration::from_millis(300);
/// Least pause between two ticks, so that deadlines close together are handled by one.
const TICK_PAUSE: Duration = Duration::from_millis(5);
/// Longest pause before the leader looks for deadlines without having been woken.
const TICK_LOOK: Duration = Duration::from_secs(1);
/// How often a node that does not lead checks whether it does, so that it has to propose ticks.
const LEAD_LOOK: Duration = Duration::from_millis(100);

/// This node's place in its cluster. The daemon implements it.
pub trait Membership: Send + Sync + 'static {
    fn incarnation(&self) -> IncarnationNumber;

    /// True while this node holds a lease, and so may act on its own.
    fn lease_valid(&self) -> bool;

    /// This node was declared down at `declared`: the lease it held then is void.
    fn surrender_lease(&self, declared: TimeMs);

    /// True while this node leads, as far as it knows.
    fn is_leader(&self) -> bool;

    /// True while this node leads and has applied everything that earlier leaders committed.
    fn is_caught_up_leader(&self) -> bool;

    /// The incarnation of `node` that has surely died, or whose lease has surely run out; 0 when it
    /// is unknown which one it was, `None` while the node may still act.
    fn expired_incarnation(&self, node: NodeId) -> Option<IncarnationNumber>;

    /// Called with `begins` true before `node` is proposed to be down, and with false afterwards.
    /// In between, `node` must not be granted a lease.
    fn set_declaring_down(&self, node: NodeId, begins: bool) {
        let _ = (node, begins);
    }

    /// When regular work that is due after `pause` is done. It may be a little earlier, together with other work.
    fn coalesced_deadline(&self, pause: Duration) -> Instant {
        Instant::now() + pause
    }

    /// The wall clock of this node.
    fn now(&self) -> TimeMs;

    /// The state of this node was found to differ at this log index: the node must stop for good.
    fn fence(&self, index: u64);
}

#[derive(Clone)]
pub struct ClusterJobs {
    pub node: NodeId,
    /// Address of its API and cluster ports, as announced.
    pub address: IpAddr,
    pub version: &'static str,
    /// It votes, but carries no calls or recordings.
    pub witness: bool,
    pub state: SharedState,
    pub commands: CommandClient,
    pub cluster: Arc<dyn Membership>,
}

impl ClusterJobs {
    /// Announces that this node is up, unless the state says so already.
    pub async fn announce_up(&self) {
        let incarnation = self.cluster.incarnation();
        let (own, witness) = {
            let state = self.state.read();
            let own = state.nodes.get(&self.node).filter(|node| node.incarnation == incarnation);
            (own.map(|node| (node.up, node.since, node.witness)), self.witness && state.has_level(2))
        };
        match own {
            Some((true, _, known)) if known == witness => return,
            // Under its old lease it would come up, and be declared down again.
            Some((false, declared, _)) => self.cluster.surrender_lease(declared),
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
        match self.commands.propose(&command, PROPOSE).await {
            Ok(Reply::Done) => info!(node = %self.node, incarnation, "this node is up"),
            Ok(other) => warn!(?other, "node-up command rejected"),
            Err(why) => debug!(%why, "this node is not up yet"),
        }
    }

    /// True when the state says that this incarnation of this node is up.
    fn is_up(&self) -> bool {
        let state = self.state.read();
        let own = state.nodes.get(&self.node).filter(|node| node.up);
        own.is_some_and(|node| node.incarnation == self.cluster.incarnation())
    }

    /// As leader, declares down every node that has surely died. A new leader first applies
    /// everything that earlier leaders have committed, since they may have declared this very node
    /// down.
    ///
    /// A node without a lease declares nobody: it is cut off itself. Neither does one that is not
    /// up yet: if all nodes have died, the calls of the last one declared down would find no node
    /// to go to.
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
                self.declare_over(node, incarnation).await;
                self.cluster.set_declaring_down(node, false);
            }
        }
    }

    /// Declares a node down if this incarnation of it has ended.
    async fn declare_over(&self, node: NodeId, incarnation: IncarnationNumber) {
        let Some(dead) = self.cluster.expired_incarnation(node) else {
            return;
        };
        // The end of an older incarnation says nothing about this one. The end of a later one does:
        // the later one may have started and died before it was announced.
        if dead != 0 && dead < incarnation {
            return;
        }
        info!(%node, incarnation, "declaring a node down");
        let command = Command::NodeDown { node, incarnation };
        if let Err(why) = self.commands.propose(&command, DECLARE).await {
            debug!(%node, %why, "the node is not declared down yet");
        }
    }

    /// As leader, puts the highest feature level in force that every node can read.
    pub async fn raise_feature_level(&self) {
        if !self.cluster.is_leader() {
            return;
        }
        let (level, in_force) = {
            let state = self.state.read();
            (state.supported_level(), state.meta.feature_level)
        };
        let level = level.map_or(0, |level| level.min(FEATURE_LEVEL));
        if level <= in_force {
            return;
        }
        match self.commands.propose(&Command::Raise { level }, PROPOSE).await {
            Ok(Reply::Done) => info!(level, "feature level activated: all nodes support it"),
            Ok(other) => warn!(?other, level, "feature level upgrade rejected"),
            Err(why) => debug!(%why, level, "feature level upgrade not committed yet"),
        }
    }

    /// As leader, proposes a tick whenever the first deadline has passed, for ever.
    pub async fn run_ticks(self, wakes: WakeHub) {
        let (mut changed, mut moved) = (wakes.deadline(), wakes.cluster());
        loop {
            let leads = self.cluster.is_leader();
            let wait = if leads { self.until_tick() } else { LEAD_LOOK };
            if !wait.is_zero() {
                let until =
                    if leads { Instant::now() + wait.max(TICK_PAUSE) } else { self.cluster.coalesced_deadline(wait) };
                let may_have_moved = tokio::select! {
                    biased;
                    // Deadlines change with nearly every entry; only the leader has to look.
                    _ = changed.changed(), if leads => false,
                    _ = moved.changed() => true,
                    () = tokio::time::sleep_until(until) => false,
                };
                // The new holder of an address may learn late of an entry that another node
                // proposed, but not of a tick and of what comes before it.
                if !(may_have_moved && self.cluster.is_leader()) {
                    continue;
                }
            }
            if let Err(why) = self.commands.propose(&Command::Tick, PROPOSE).await {
                debug!(%why, "failed to commit tick");
            }
            tokio::time::sleep(TICK_PAUSE).await;
        }
    }

    /// How long until the next tick is due, [`TICK_LOOK`] at most.
    fn until_tick(&self) -> Duration {
        let due = self.state.read().next_tick();
        let now = self.cluster.now();
        due.map_or(TICK_LOOK, |due| Duration::from_millis(due.since(now)).min(TICK_LOOK))
    }

    /// True after a panic that no comparison covers. It may be this node's alone, so any node starts one. The current
    /// comparison, of this age, gets time to finish: otherwise a stream of panics would prevent every verdict.
    fn has_unverified_panic(&self, age: Duration) -> bool {
        let state = self.state.read();
        let row = &state.compare;
        let mut up = state.nodes.values().filter(|node| node.up);
        state.last_panic_index() >= row.index.max(1)
            && (age >= PROPOSE || up.all(|node| row.told.contains_key(&node.id)))
    }

    /// Compares the hash of the state between the nodes, for ever: as leader it starts comparisons,
    /// and every node reports its own hash. If this node's state was found to differ, the node is
    /// fenced off and this returns.
    pub async fn run_hash_comparison(self) {
        let incarnation = self.cluster.incarnation();
        // The last comparison seen and since when; the last one answered, and when.
        let mut seen = (0, Instant::now());
        let mut told: Option<(u64, Instant)> = None;
        let mut every = tokio::time::interval_at(self.cluster.coalesced_deadline(Duration::ZERO), COMPARE_LOOK);
        every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        loop {
            every.tick().await;
            let (row, applied, up, diverged) = {
                let state = self.state.read();
                let own = state.nodes.get(&self.node);
                let up = own.is_some_and(|node| node.up && node.incarnation == incarnation);
                let diverged = state.diverged_at(self.node);
                (state.compare.clone(), state.meta.index, up, diverged)
            };
            if let Some(index) = diverged {
                return self.cluster.fence(index);
            }
            if seen.0 != row.index {
                seen = (row.index, Instant::now());
            }
            let now = Instant::now();
            let recently = told.is_some_and(|(index, at)| index == row.index && now - at < PROPOSE);
            if up && row.index > 0 && !row.told.contains_key(&self.node) && !recently {
                told = Some((row.index, now));
                let command = Command::HashTold { node: self.node, incarnation, index: row.index, hash: row.hash };
                if let Err(why) = self.commands.propose(&command, PROPOSE).await {
                    debug!(%why, "state hash not reported yet");
                }
                continue;
            }
            let entries = applied.saturating_sub(row.index);
            let ripe = entries >= COMPARE_ENTRIES || now - seen.1 >= COMPARE_AGE;
            // Nothing was applied since the last comparison: there is nothing to compare.
            let is_due = self.cluster.is_leader() && ripe && applied > row.last;
            if (is_due || self.has_unverified_panic(now - seen.1))
                && let Err(why) = self.commands.propose(&Command::Compare, PROPOSE).await
            {
                debug!(%why, "failed to start state hash comparison");
            }
        }
    }
}
