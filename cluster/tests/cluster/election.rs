//! A killed leader is replaced immediately, in a single election. Commands proposed meanwhile wait for the new leader.

use std::time::{Duration, Instant};

use strowger_cluster::{ClusterEvent, Liveness};
use strowger_kit::cluster as common;
use strowger_kit::cluster::{Node, child, cluster_of, wait, write};
use strowger_port::{Outcome, Proposer};

#[test]
#[ignore = "make test, as a child process of other tests"]
fn child_node() {
    child::body(|_| {});
}

/// Transfers leadership to node 1, which runs in a child process, and waits until the others' crash detectors are
/// connected to it.
fn child_leads(nodes: &[Node]) {
    wait("the child is the leader", || {
        for node in nodes {
            if node.cluster().leader() == Some(node.cluster().node()) {
                common::block(node.cluster().transfer_leader(1));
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
fn proposal_survives_the_death_of_the_leader() {
    /// Shorter than the dial timeout.
    const DEADLINE: Duration = Duration::from_millis(900);
    let mut nodes = cluster_of(3, |_| {});
    let mut old = nodes.remove(0);
    old.close();
    let (dir, address) = (old.dir.path().to_owned(), old.address);
    for round in 0..3 {
        let mut process = child::spawn("election::child_node", &dir, address, &[]);
        assert!(child::is_up(&mut process));
        child_leads(&nodes);

        process.kill().expect("kill");
        let outcomes = common::block(async {
            let each = (0..60_u32).flat_map(|at| nodes.iter().map(move |node| (at, node)));
            let proposals = each.map(|(at, node)| async move {
                tokio::time::sleep(Duration::from_millis(2) * at).await;
                let command = format!("round-{round}-{at}-{}", node.cluster().node());
                let cluster = node.cluster();
                (at, cluster.propose(command.into_bytes(), DEADLINE).await)
            });
            futures_util::future::join_all(proposals).await
        });
        process.wait().expect("wait");

        for (at, outcome) in outcomes {
            assert!(
                matches!(outcome, Outcome::Committed(_)),
                "round {round}, {} ms after the kill: {outcome:?}",
                2 * at
            );
        }
    }
}

#[test]
fn a_killed_leader_is_replaced_long_before_its_lease_ends() {
    let mut nodes = cluster_of(3, |_| {});
    let mut old = nodes.remove(0);
    old.close();
    let (dir, address) = (old.dir.path().to_owned(), old.address);
    for round in 0..3 {
        let mut process = child::spawn("election::child_node", &dir, address, &[]);
        assert!(child::is_up(&mut process));
        write(nodes[1].cluster(), &format!("before-{round}"));
        child_leads(&nodes);
        let term = nodes[0].cluster().stats().term;
        let mut events = nodes[0].cluster().events();
        let forced: u64 = nodes.iter().map(|node| node.cluster().stats().forced_elections).sum();

        let killed = Instant::now();
        process.kill().expect("kill");
        write(nodes[0].cluster(), &format!("after-{round}"));
        let took = killed.elapsed();
        process.wait().expect("wait");

        let figures = nodes[0].cluster().stats();
        assert_eq!(figures.term, term + 1, "exactly one election");
        let now: u64 = nodes.iter().map(|node| node.cluster().stats().forced_elections).sum();
        assert!(now > forced, "a survivor campaigned without waiting for the lease");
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
        common::block(nodes[old].cluster().transfer_leader(new));
        nodes[old].cluster().leader() == Some(new)
    });
    write(nodes[old].cluster(), "last");
    nodes[2].open(|_| {});
    wait("the lagging follower catches up", || common::rows(nodes[2].cluster()) == common::rows(nodes[old].cluster()));
}
