//! A killed leader is replaced immediately, in a single election. Commands proposed meanwhile wait for the new leader.

use std::time::{Duration, Instant};

use strowger_cluster::{ClusterEvent, Liveness};
use strowger_kit::cluster as common;
use strowger_kit::cluster::{Node, child, cluster_of, wait, write};
use strowger_port::{Outcome, Proposer};

#[test]
#[ignore = "make test, as a child process of other tests"]
fn child_node() {
    child::run_child(|_| {});
}

/// Transfers leadership to node 1, which runs in a child process, and waits until the others' crash detectors are
/// connected to it.
fn make_child_leader(nodes: &[Node]) {
    wait("the child is the leader", || {
        for node in nodes {
            if node.cluster().leader() == Some(node.cluster().node()) {
                common::block_on(node.cluster().transfer_leader(1));
            }
        }
        std::thread::sleep(Duration::from_millis(50));
        nodes.iter().all(|node| node.cluster().leader() == Some(1))
    });
    // A survivor can campaign immediately only if it has an entry from the dead leader.
    write(nodes[0].cluster(), "led-by-the-child");
    wait("the survivors watch the child", || nodes.iter().all(|node| node.cluster().stats().watched.contains(&1)));
}

#[test]
fn proposals_survive_a_leader_crash() {
    /// Shorter than the dial timeout.
    const DEADLINE: Duration = Duration::from_millis(900);
    let mut nodes = cluster_of(3, |_| {});
    let mut old = nodes.remove(0);
    old.close();
    let (dir, address) = (old.dir.path().to_owned(), old.address);
    for round in 0..3 {
        let mut process = child::spawn("election::child_node", &dir, address, &[]);
        assert!(child::wait_until_up(&mut process));
        make_child_leader(&nodes);

        process.kill().expect("kill");
        let outcomes = common::block_on(async {
            let schedule = (0..60_u32).flat_map(|tick| nodes.iter().map(move |node| (tick, node)));
            let proposals = schedule.map(|(tick, node)| async move {
                tokio::time::sleep(Duration::from_millis(2) * tick).await;
                let command = format!("round-{round}-{tick}-{}", node.cluster().node());
                let cluster = node.cluster();
                (tick, cluster.propose(command.into_bytes(), DEADLINE).await)
            });
            futures_util::future::join_all(proposals).await
        });
        process.wait().expect("wait");

        for (tick, outcome) in outcomes {
            assert!(
                matches!(outcome, Outcome::Committed(_)),
                "round {round}, {} ms after the kill: {outcome:?}",
                2 * tick
            );
        }
    }
}

#[test]
fn killed_leader_is_replaced_before_its_lease_expires() {
    let mut nodes = cluster_of(3, |_| {});
    let mut old = nodes.remove(0);
    old.close();
    let (dir, address) = (old.dir.path().to_owned(), old.address);
    for round in 0..3 {
        let mut process = child::spawn("election::child_node", &dir, address, &[]);
        assert!(child::wait_until_up(&mut process));
        write(nodes[1].cluster(), &format!("before-{round}"));
        make_child_leader(&nodes);
        let term = nodes[0].cluster().stats().term;
        let mut events = nodes[0].cluster().events();
        let forced: u64 = nodes.iter().map(|node| node.cluster().stats().forced_elections).sum();

        let killed = Instant::now();
        process.kill().expect("kill");
        write(nodes[0].cluster(), &format!("after-{round}"));
        let took = killed.elapsed();
        process.wait().expect("wait");

        let stats = nodes[0].cluster().stats();
        assert_eq!(stats.term, term + 1, "exactly one election");
        let forced_after: u64 = nodes.iter().map(|node| node.cluster().stats().forced_elections).sum();
        assert!(forced_after > forced, "a survivor campaigned without waiting for the lease");
        // Another survivor may have detected the crash first and started the election.
        wait("this node confirms the crash too", || {
            std::iter::from_fn(|| events.try_recv().ok()).any(|event| {
                matches!(event, ClusterEvent::Liveness { node: 1, liveness: Liveness::Dead { certain: true, .. } })
            })
        });
        println!("round {round}: committed {took:?} after the kill");
    }
}

#[test]
#[ignore = "make test-long PART=crates"]
fn new_leader_of_a_long_log_reaches_current_and_lagging_followers() {
    let mut nodes = cluster_of(3, |_| {});
    for entry in 0..700 {
        if entry == 600 {
            nodes[2].close();
        }
        write(nodes[0].cluster(), &format!("entry-{entry}"));
    }
    let old = common::leader_of(&nodes[..2]);
    let new = nodes[1 - old].cluster().node();
    wait("leadership moves", || {
        common::block_on(nodes[old].cluster().transfer_leader(new));
        nodes[old].cluster().leader() == Some(new)
    });
    write(nodes[old].cluster(), "last");
    nodes[2].open(|_| {});
    wait("the lagging follower catches up", || common::rows(nodes[2].cluster()) == common::rows(nodes[old].cluster()));
}
