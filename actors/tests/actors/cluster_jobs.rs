//! The leader's cluster jobs: declaring nodes down and raising the feature level.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strowger_actors::command_client::CommandClient;
use strowger_actors::membership::{ClusterJobs, Membership};
use strowger_kit::rows::Replica;
use strowger_model::command::codec::encode_command;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::ports::{EntryMeta, Outcome, Proposal, ProposeFuture, Proposer, RequestId};
use strowger_model::time::TimeMs;

/// Commits immediately.
struct Log(Mutex<(Replica, u64)>);

impl Log {
    fn commit(&self, command: Vec<u8>) -> Vec<u8> {
        let mut guard = self.0.lock().expect("lock not poisoned");
        let (replica, index) = &mut *guard;
        *index += 1;
        let request = RequestId { node: 1, incarnation: 1, sequence: *index };
        let meta = EntryMeta { index: *index, stamp_ms: 1_000_000 + *index };
        let mut replies = replica.apply(meta, &[Proposal { request, command }]);
        replies.pop().expect("one proposal has one reply")
    }

    fn node_up(&self, node: u64, incarnation: u64) {
        self.commit(encode_command(&Command::NodeUp {
            node: NodeId(node),
            incarnation,
            address: IpAddr::from([127, 0, 0, 1]),
            version: String::from("1"),
            level: strowger_model::ports::FEATURE_LEVEL,
            witness: false,
        }));
    }

    fn is_up(&self, node: u64) -> bool {
        let guard = self.0.lock().expect("lock not poisoned");
        let state = guard.0.state.read();
        state.nodes.get(&NodeId(node)).is_some_and(|node| node.up)
    }
}

struct FakeProposer(Arc<Log>);

impl Proposer for FakeProposer {
    fn propose(&self, command: Vec<u8>, _deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move { Outcome::Committed(self.0.commit(command)) })
    }

    fn retry_proposal(&self, _request: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        // Outcomes are never unknown here, so a retry is just a new proposal.
        self.propose(command, deadline)
    }
}

/// A fake membership for a leader in its second incarnation. It reports the lease of every other node as expired.
struct SoleSurvivorLeader {
    expired_incarnation: u64,
    up_to_date: AtomicBool,
}

impl Membership for SoleSurvivorLeader {
    fn incarnation(&self) -> u64 {
        2
    }
    fn lease_valid(&self) -> bool {
        true
    }
    fn relinquish_lease(&self, _declared: TimeMs) {}

    fn is_leader(&self) -> bool {
        true
    }
    fn is_caught_up_leader(&self) -> bool {
        self.up_to_date.load(Ordering::Acquire)
    }
    fn expired_incarnation(&self, _node: NodeId) -> Option<u64> {
        Some(self.expired_incarnation)
    }
    fn now(&self) -> TimeMs {
        TimeMs(1_000_000)
    }
    fn fence(&self, index: u64) {
        panic!("unexpected fencing at {index}");
    }
}

fn log() -> Arc<Log> {
    Arc::new(Log(Mutex::new((Replica::new(), 0))))
}

fn cluster_jobs(log: &Arc<Log>, expired_incarnation: u64) -> ClusterJobs {
    let up_to_date = AtomicBool::new(true);
    cluster_jobs_with(log, Arc::new(SoleSurvivorLeader { expired_incarnation, up_to_date }))
}

fn cluster_jobs_with(log: &Arc<Log>, cluster: Arc<SoleSurvivorLeader>) -> ClusterJobs {
    let state = log.0.lock().expect("lock not poisoned").0.state.clone();
    ClusterJobs {
        witness: false,
        node: NodeId(1),
        address: IpAddr::from([127, 0, 0, 1]),
        version: "1",
        state,
        commands: CommandClient::new(Arc::new(FakeProposer(Arc::clone(log)))),
        cluster,
    }
}

#[tokio::test]
async fn command_above_active_feature_level_never_reaches_the_log() {
    let log = log();
    log.node_up(1, 1);
    let jobs = cluster_jobs(&log, 0);
    let commands = jobs.commands.clone().gated_by(jobs.state.clone());
    let level_2 = Command::ArchivePurged(Vec::new());
    let before = jobs.state.read().meta.index;
    let reply = commands.propose(&level_2, Duration::from_secs(1)).await;
    assert_eq!(reply, Ok(Reply::Refused(Rejection::Unreadable)));
    assert_eq!(jobs.state.read().meta.index, before);
    jobs.raise_feature_level().await;
    let reply = commands.propose(&level_2, Duration::from_secs(1)).await;
    assert_eq!(reply, Ok(Reply::Done));
}

#[tokio::test]
async fn leader_declares_no_node_down_before_announcing_itself() {
    let log = log();
    log.node_up(1, 1);
    log.node_up(2, 1);
    let jobs = cluster_jobs(&log, 0);
    jobs.declare_dead_nodes().await;
    assert!(log.is_up(2), "no node could take over the calls of node 2");
    jobs.announce_up().await;
    assert!(log.is_up(1), "the leader has announced itself");
    jobs.declare_dead_nodes().await;
    assert!(!log.is_up(2), "node 2 is declared down afterwards");
}

#[tokio::test]
async fn node_is_declared_down_when_a_newer_incarnation_expires() {
    let log = log();
    log.node_up(1, 2);
    log.node_up(2, 7);
    cluster_jobs(&log, 6).declare_dead_nodes().await;
    assert!(log.is_up(2), "expiry of an older incarnation is ignored");
    cluster_jobs(&log, 8).declare_dead_nodes().await;
    assert!(!log.is_up(2), "the calls of node 2 must not wait for its return");
}

#[tokio::test]
async fn new_leader_catches_up_before_declaring_nodes_down() {
    let log = log();
    log.node_up(1, 2);
    log.node_up(2, 1);
    let cluster = Arc::new(SoleSurvivorLeader { expired_incarnation: 0, up_to_date: AtomicBool::new(false) });
    let jobs = cluster_jobs_with(&log, Arc::clone(&cluster));
    jobs.declare_dead_nodes().await;
    assert!(log.is_up(2), "node 1 may be down itself by now");
    cluster.up_to_date.store(true, Ordering::Release);
    jobs.declare_dead_nodes().await;
    assert!(!log.is_up(2));
}
