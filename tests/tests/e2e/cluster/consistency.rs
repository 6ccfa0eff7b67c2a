//! API reads are linearizable on every node, and a node without quorum serves no personal data.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use serde_json::json;
use strowger_tests::api::Api;
use strowger_tests::linearizability::{self, Access, Operation};
use strowger_tests::netns_cluster::site::{FailoverMode, Site};
use strowger_tests::netns_cluster::{NetnsCluster, service};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::rng::SeededRng;

use super::slow_nodes::SlowDisks;

/// The register is this agent's pause reason.
const REGISTER: &str =
    "[[agent]]\nid = \"k\"\ncontact = \"sip:k@192.0.2.1\"\nqueues = []\nsigned_in = true\nqualify_s = 0\n";

fn start() -> Option<NetnsCluster> {
    NetnsCluster::start(
        Site::new(FailoverMode::Reinvite, (1..=3).map(service)).with_one_agent().append(REGISTER).text(),
        "",
    )
}

#[test]
fn minority_node_explains_itself_but_serves_no_personal_data() {
    let Some(cluster) = start() else { return };
    let run = |arguments: &[&str]| {
        let (code, out, err) = cluster.command(arguments);
        assert_eq!(code, 0, "{arguments:?}: {out}{err}");
        out
    };
    run(&["customer", "add", "C1", "name=Confidential"]);
    let revoked = cluster.api(1).with_token(run(&["token", "add", "--role", "admin", "--name", "leaver"]).trim());
    assert_eq!(revoked.get("/v1/customers/C1").expect("a response").status, 200);

    // The CLI asks node 1 first.
    cluster.isolate(1);
    let status = |api: &Api, path| api.get(path).expect("a response").status;
    assert_eq!(status(&cluster.api(1), "/v1/customers/C1"), 503);
    eventually(DEADLINE, "the majority has a leader", || {
        (status(&cluster.api(2), "/v1/customers/C1") == 200).then_some(())
    });
    run(&["token", "revoke", "leaver"]);
    eventually(DEADLINE, "local reads end", || {
        (cluster.api(1).get_local("/v1/customers/C1").ok()?.status == 503).then_some(())
    });
    for path in ["/v1/customers/C1", "/v1/calls", "/v1/nodes", "/v1/backup"] {
        assert_eq!(status(&revoked, path), 503, "{path}");
    }
    assert_eq!(status(&cluster.api(1), "/v1/backup"), 503);
    // The failure detector times each peer separately, so one may still be a suspect.
    eventually(DEADLINE, "both peers are reported down", || {
        let nodes = cluster.api(1).list("/v1/nodes").expect("the node explains its state");
        (nodes.iter().filter(|node| node["state"] == "down").count() == 2).then_some(())
    });
    assert!(run(&["customer", "show", "C1"]).contains("Confidential"));
    let (code, report, _) = cluster.command(&["doctor"]);
    assert!(code != 0 && !report.contains("no leader"), "{report}");

    cluster.rejoin(1);
    eventually(DEADLINE, "the revocation arrives", || {
        let status = status(&revoked, "/v1/customers/C1");
        assert_ne!(status, 200);
        (status == 401).then_some(())
    });
}

fn write(api: &Api, value: String) -> Option<Operation> {
    let (started, body) = (Instant::now(), json!({"id": value, "type": "agent_pause", "agent": "k", "reason": value}));
    let ended = match api.post("/v1/commands", &body) {
        Ok(response) if response.status == 200 => Some(Instant::now()),
        // Nothing was proposed.
        Ok(response) if response.status == 503 => return None,
        Ok(_) | Err(_) => None,
    };
    Some(Operation { started, ended, access: Access::Write(value) })
}

fn read(api: &Api, is_local: bool) -> Option<Operation> {
    let started = Instant::now();
    let response = if is_local { api.get_local("/v1/agents/k") } else { api.get("/v1/agents/k") };
    let value = response.ok()?.json["reason"].as_str()?.to_owned();
    Some(Operation { started, ended: Some(Instant::now()), access: Access::Read(value) })
}

/// Runs one writer, one reader and one local reader on each node during `fault`. Returns the verdicts on the history with
/// the default reads, and with the local reads instead.
fn record(apis: &[Api], round: usize, fault: impl FnOnce()) -> [Result<(), String>; 2] {
    let initial = format!("r{round}");
    eventually(DEADLINE, "the register is written", || write(&apis[0], initial.clone())?.ended);
    let (is_done, completed) = (AtomicBool::new(false), [0; 3].map(AtomicUsize::new));
    let has_enough = || completed.iter().all(|count| count.load(Ordering::Relaxed) > 20);
    let [mut writes, reads, local_reads] = std::thread::scope(|scope| {
        let clients = [0, 1, 2].map(|kind| {
            let (is_done, completed) = (&is_done, &completed[kind]);
            Vec::from_iter(apis.iter().enumerate().map(|(node, api)| {
                scope.spawn(move || {
                    let steps = (0..).take_while(|_| !is_done.load(Ordering::Relaxed));
                    let steps = steps.inspect(|_| std::thread::sleep(Duration::from_millis(30)));
                    let operations = steps.filter_map(|n| match kind {
                        0 => write(api, format!("r{round}-{node}-{n}")),
                        _ => read(api, kind == 2),
                    });
                    Vec::from_iter(operations.inspect(|operation| {
                        completed.fetch_add(operation.ended.is_some().into(), Ordering::Relaxed);
                    }))
                })
            }))
        });
        fault();
        // A busy machine takes longer to produce a history worth checking.
        poll_until(DEADLINE, || has_enough().then_some(()));
        is_done.store(true, Ordering::Relaxed);
        clients.map(|threads| Vec::from_iter(threads.into_iter().flat_map(|thread| thread.join().expect("no panic"))))
    });
    assert!(has_enough(), "too few operations: {completed:?}");
    println!("round {round}: {} writes, {} reads, {} local reads", writes.len(), reads.len(), local_reads.len());
    // A write of unknown outcome that nobody has read may never have happened, and would only widen the search.
    let is_read = |access: &Access| {
        reads
            .iter()
            .chain(&local_reads)
            .any(|read| matches!((&read.access, access), (Access::Read(a), Access::Write(b)) if a == b))
    };
    writes.retain(|write| write.ended.is_some() || is_read(&write.access));
    [reads, local_reads].map(|reads| linearizability::check(&initial, &[writes.clone(), reads].concat()))
}

#[test]
#[ignore = "make test-long PART=failover"]
fn api_histories_are_linearizable_unless_reads_are_local() {
    let Some((mut cluster, disks)) = start().zip(SlowDisks::new()) else { return };
    for node in 1..=3 {
        cluster.terminate(node);
        cluster.run_with(node, &disks.environment(node.into()));
    }
    let (apis, mut rng) = (Vec::from_iter(cluster.numbers().map(|node| cluster.api(node))), SeededRng::new(1));
    let mut local_violations = 0;
    for round in 0..16 {
        // Each fault hits the leader twice, and a follower twice.
        let node = if round / 4 % 2 == 0 { cluster.leader() } else { cluster.leader() % 3 + 1 };
        let duration = Duration::from_millis(rng.between(1_500, 4_000));
        let [current, local] = record(&apis, round, || {
            std::thread::sleep(Duration::from_secs(1));
            match round % 4 {
                0 => drop(cluster.kill(node)),
                1 => cluster.freeze(node),
                2 => cluster.isolate(node),
                _ => disks.set(node.into(), true),
            }
            std::thread::sleep(duration);
            match round % 4 {
                0 => cluster.run_with(node, &disks.environment(node.into())),
                1 => cluster.thaw(node),
                2 => cluster.rejoin(node),
                _ => disks.set(node.into(), false),
            }
            cluster.wait_caught_up();
            std::thread::sleep(Duration::from_secs(1));
        });
        assert_eq!(current, Ok(()), "round {round}, node {node}");
        local_violations += usize::from(local.is_err());
    }
    println!("local reads were not linearizable in {local_violations} of 16 rounds");
    assert!(local_violations > 0);
}
