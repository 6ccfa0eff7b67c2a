//! Consensus, durability, and deduplication of retried requests.

use std::sync::Arc;
use std::time::Duration;

use strowger_cluster::cluster::PeerHandler;
use strowger_cluster::{CallError, Liveness, RequestPriority, limits};
use strowger_kit::cluster as common;
use strowger_kit::cluster::{Node, block_on, cluster_of, leader_of, rows, start_first_node, wait, write};
use strowger_port::{Outcome, Proposer, RequestId};

#[test]
fn proposals_from_any_node_replicate_to_all() {
    let nodes = cluster_of(3, |_| {});
    for n in 0..60 {
        let node = &nodes[n % 3];
        assert!(write(node.cluster(), &format!("call-{n:03}=x")).starts_with(&format!("{}@", n + 1)));
    }
    wait("every node has applied all entries", || nodes.iter().all(|node| rows(node.cluster()).len() == 60));
    let hashes: Vec<_> = nodes.iter().map(|node| block_on(node.cluster().state_hash()).expect("hash").1).collect();
    assert!(hashes.windows(2).all(|pair| pair[0] == pair[1]));
    wait("every node holds a lease and sees the others", || {
        nodes.iter().all(|node| {
            node.cluster().lease_valid()
                && (1..=3).all(|peer| matches!(node.cluster().liveness(peer), Liveness::Alive { .. }))
        })
    });
}

#[test]
fn live_learner_of_a_single_voter_is_not_declared_dead() {
    let learners = |config: &mut strowger_cluster::ClusterConfig| config.promote = false;
    let node = start_first_node(learners);
    let mut learner = common::prepare_joining_node(node.cluster());
    learner.open(learners);
    let alive = |peer| matches!(node.cluster().liveness(peer), Liveness::Alive { .. });
    wait("the learner is alive and has a lease", || alive(2) && learner.cluster().lease_valid());
    // Check for longer than the grace period that covers leases granted by an earlier leader.
    let until = std::time::Instant::now() + Duration::from_millis(1_500);
    while std::time::Instant::now() < until {
        assert!(alive(2), "{:?}", node.cluster().liveness(2));
        std::thread::sleep(Duration::from_millis(2));
    }
    learner.close();
    wait("the stopped learner is declared dead", || matches!(node.cluster().liveness(2), Liveness::Dead { .. }));
}

#[test]
fn node_keeps_its_data_after_a_restart_at_a_new_address() {
    let mut node = start_first_node(|_| {});
    write(node.cluster(), "kept=1");
    let (incarnation, id) = (node.cluster().incarnation(), node.cluster().cluster_id());
    node.close();
    node.address = common::free_address();
    node.open(|_| {});
    assert_eq!(rows(node.cluster()).get("kept").map(String::as_str), Some("1"));
    assert_eq!(node.cluster().incarnation(), incarnation + 1);
    assert_eq!(node.cluster().cluster_id(), id);
    assert!(write(node.cluster(), "next=2").starts_with("2@"), "the state machine was restored");
    let address = node.address.to_string();
    wait("the new address is committed", || node.cluster().members()[0].address == address);
}

#[test]
fn renumbered_nodes_reconnect_via_the_address_map() {
    let mut nodes = cluster_of(3, |_| {});
    write(nodes[0].cluster(), "kept=1");
    let mut moved = std::collections::BTreeMap::new();
    for node in &mut nodes {
        node.close();
        let std::net::IpAddr::V4(old) = node.address.ip() else {
            panic!("tests use IPv4");
        };
        let [first, second, third, last] = old.octets();
        let new = std::net::Ipv4Addr::new(first, second ^ 128, third, last);
        moved.insert(node.address.ip(), new.into());
        node.address.set_ip(new.into());
    }
    for node in &mut nodes {
        node.open(|config| config.moved.clone_from(&moved));
    }
    leader_of(&nodes);
    let addresses: Vec<String> = nodes.iter().map(|node| node.address.to_string()).collect();
    wait("all new addresses are committed", || {
        let members = nodes[0].cluster().members();
        members.iter().all(|member| addresses.contains(&member.address))
    });
    assert_eq!(rows(nodes[0].cluster())["kept"], "1");
}

#[test]
fn restarted_follower_catches_up() {
    let mut nodes = cluster_of(3, |_| {});
    let follower = (leader_of(&nodes) + 1) % 3;
    nodes[follower].close();
    let writer = (follower + 1) % 3;
    for n in 0..20 {
        write(nodes[writer].cluster(), &format!("while-away-{n}"));
    }
    nodes[follower].open(|_| {});
    wait("the follower has caught up", || rows(nodes[follower].cluster()).len() == 20);
    write(nodes[follower].cluster(), "back");
}

#[test]
fn quorum_loss_expires_leases_and_rejects_proposals() {
    let mut nodes = cluster_of(3, |_| {});
    let leader = leader_of(&nodes);
    let (first, second) = ((leader + 1) % 3, (leader + 2) % 3);
    write(nodes[leader].cluster(), "before");
    // Otherwise the first confirmation by the new voters could arrive after the lease appears to have expired.
    wait("the leader has its lease", || nodes[leader].cluster().lease_valid());
    nodes[first].close();
    nodes[second].close();
    let isolated = nodes[leader].cluster();
    wait("the lease of a leader without quorum expires", || !isolated.lease_valid());
    let outcome = block_on(isolated.propose(b"lost".to_vec(), Duration::from_millis(500)));
    assert_eq!(outcome, Outcome::NoQuorum, "definitely not appended");
    // The result is also definite when the deadline passes in the middle of an attempt.
    let short_deadlines = (0..2_000).map(|n| async move {
        tokio::time::sleep(Duration::from_micros(250 * n)).await;
        let deadline = Duration::from_micros(100 * (n % 40));
        isolated.propose(b"lost".to_vec(), deadline).await
    });
    let outcomes = block_on(futures_util::future::join_all(short_deadlines));
    let uncertain = outcomes.iter().filter(|outcome| **outcome != Outcome::NoQuorum);
    assert_eq!(uncertain.count(), 0);
    nodes[first].open(|_| {});
    write(nodes[leader].cluster(), "after");
    assert!(!rows(nodes[leader].cluster()).contains_key("lost"));
}

struct Echo;

impl PeerHandler for Echo {
    fn call(
        &self,
        from: u64,
        priority: RequestPriority,
        body: Vec<u8>,
    ) -> std::pin::Pin<Box<dyn Future<Output = Result<Vec<u8>, String>> + Send + '_>> {
        Box::pin(async move {
            match (&*body, priority) {
                (b"refuse", _) => Err("not today".to_owned()),
                (b"hang", _) => std::future::pending().await,
                (_, RequestPriority::Control) => Ok([format!("{from}:").into_bytes(), body].concat()),
                (_, RequestPriority::Bulk) => Ok(body),
            }
        })
    }

    fn message(&self, from: u64, body: Vec<u8>) {
        let message = (from, body);
        RECEIVED.lock().expect("not poisoned").push(message);
    }
}

static RECEIVED: std::sync::Mutex<Vec<(u64, Vec<u8>)>> = std::sync::Mutex::new(Vec::new());

#[test]
fn peer_rpcs_and_messages_are_delivered_or_time_out() {
    let nodes = cluster_of(2, |_| {});
    let (cluster, peer) = (nodes[0].cluster(), nodes[1].cluster());
    let call = |body: &[u8], priority, ms| {
        block_on(cluster.call(peer.node(), priority, body.to_vec(), Duration::from_millis(ms)))
    };
    assert!(matches!(call(b"early", RequestPriority::Control, 2_000), Err(CallError::Refused { .. })));
    peer.set_handler(Arc::new(Echo));
    assert_eq!(call(b"hi", RequestPriority::Control, 2_000), Ok(b"1:hi".to_vec()));
    let large = vec![7; 8 << 20];
    assert_eq!(call(&large, RequestPriority::Bulk, 10_000), Ok(large));
    let refused = CallError::Refused { node: 2, reason: "not today".to_owned() };
    assert_eq!(call(b"refuse", RequestPriority::Control, 2_000), Err(refused));
    assert_eq!(call(b"hang", RequestPriority::Control, 100), Err(CallError::Timeout(2)));
    let unknown = block_on(cluster.call(9, RequestPriority::Control, Vec::new(), Duration::from_secs(1)));
    assert_eq!(unknown, Err(CallError::Unknown(9)));
    for n in 0..100_u8 {
        cluster.send(2, vec![n]).expect("queued");
    }
    let arrived = || RECEIVED.lock().expect("not poisoned").clone();
    wait("all messages arrive", || arrived().len() == 100);
    let expected: Vec<_> = (0..100_u8).map(|n| (1, vec![n])).collect();
    assert_eq!(arrived(), expected, "in order");
}

#[test]
fn retried_request_returns_the_cached_reply() {
    let nodes = cluster_of(3, |_| {});
    let follower = nodes[(leader_of(&nodes) + 1) % 3].cluster();
    let first = write(follower, "once");
    let request = RequestId { node: follower.node(), incarnation: follower.incarnation(), sequence: 1 };
    let deadline = Duration::from_secs(5);
    let retried = block_on(follower.retry_proposal(request, b"once".to_vec(), deadline));
    assert_eq!(retried, Outcome::Committed(first.into_bytes()));
    assert!(write(follower, "twice").starts_with("2@"), "the retry was not applied again");
}

#[test]
fn concurrent_proposals_are_batched() {
    let nodes = cluster_of(3, |_| {});
    let follower = nodes[(leader_of(&nodes) + 1) % 3].cluster();
    let replies: Vec<_> = block_on(async {
        let all = (0..2_000).map(|n| follower.propose(format!("key-{n}").into_bytes(), Duration::from_secs(10)));
        futures_util::future::join_all(all).await
    });
    assert!(replies.iter().all(|reply| matches!(reply, Outcome::Committed(_))));
    wait("the follower has applied all proposals", || rows(follower).len() == 2_000);
    let stats = follower.stats();
    assert!(stats.entries < 500, "2000 proposals took {} entries", stats.entries);
}

#[test]
fn busy_log_loses_nothing_with_a_spare_follower() {
    let tune = |config: &mut strowger_cluster::ClusterConfig| config.is_proposer_local = |_| true;
    let mut nodes = cluster_of(3, tune);
    let mut written = 0;
    let mut write_for = |nodes: &[Node], duration: Duration| {
        let (leader, started) = (nodes[leader_of(nodes)].cluster(), std::time::Instant::now());
        while started.elapsed() < duration {
            written += 1;
            write(leader, &format!("key{written}"));
        }
        written
    };
    // Each node is stopped once right after a commit: the leader, the spare follower and the other one.
    for victim in 0..nodes.len() {
        let duration = limits::COMMIT_NOTIFY_EAGER_PERIOD + 5 * limits::COMMIT_NOTIFY_DELAY_BUSY;
        write_for(&nodes, duration);
        let stopped = nodes[victim].cluster().node();
        nodes[victim].close();
        let survivor = nodes[(victim + 1) % nodes.len()].cluster();
        wait("a survivor is elected leader", || survivor.leader().is_some_and(|leader| leader != stopped));
        let written = write_for(&nodes, limits::COMMIT_NOTIFY_DELAY_BUSY);
        nodes[victim].open(tune);
        for node in &nodes {
            wait("each node has each row", || rows(node.cluster()).len() == written);
        }
    }
}
