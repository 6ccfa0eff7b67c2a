//! Disk faults in a running cluster: I/O errors, torn writes, log corruption, and lost or stale data. The node is
//! fenced or recovers, and no acknowledged write is lost.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cluster::corruption::{data_dir, entries, flip_bit, open};
use serde_json::{Value, json};
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::process::has_exited;

/// A client's acknowledged writes: extensions imported one at a time.
struct History<'a> {
    cluster: &'a Cluster,
    acknowledged: Vec<String>,
    next: u32,
}

impl<'a> History<'a> {
    fn new(cluster: &'a Cluster, next: u32) -> Self {
        Self { cluster, acknowledged: Vec::new(), next }
    }

    /// Imports one extension through the first node that accepts it.
    fn write(&mut self) {
        let name = self.next.to_string();
        self.next += 1;
        let body = json!({ "file": "f.csv", "text": format!("extension,password\n{name},p\n") });
        let accepted = poll_until(DEADLINE, || {
            let mut apis = self.cluster.apis().into_iter();
            apis.find_map(|api| {
                let response = api.post("/v1/extensions/import", &body).ok()?;
                (response.status == 200).then_some(())
            })
        });
        accepted.expect("a majority acknowledges");
        self.acknowledged.push(name);
    }

    fn write_many(&mut self, count: usize) {
        (0..count).for_each(|_| self.write());
    }

    /// Checks that all acknowledged extensions exist on each of these nodes.
    fn check(&self, nodes: &[u64]) {
        for node in nodes {
            eventually(DEADLINE, "all acknowledged writes are present", || {
                let rows = self.cluster.api(*node).list("/v1/extensions")?;
                let has = |name: &String| rows.iter().any(|row| row["extension"] == name.as_str());
                self.acknowledged.iter().all(has).then_some(())
            });
        }
    }
}

/// Waits until `node` reports an alarm with this code, and returns it.
pub fn wait_for_alarm(cluster: &Cluster, node: u64, code: &str) -> Value {
    eventually(DEADLINE, code, || {
        let overview = cluster.api(node).get("/v1/overview").ok()?.json;
        let alarms = overview["alarms"].as_array()?.clone();
        alarms.into_iter().find(|alarm| alarm["code"] == code)
    })
}

/// Waits until `node` is declared down and its addresses have moved to the other nodes.
pub fn wait_declared_down(cluster: &Cluster, node: u64) {
    let other = cluster.api(node % 3 + 1);
    eventually(DEADLINE, "its addresses have moved", || {
        let nodes = other.list("/v1/nodes")?;
        let id = format!("node_{node}");
        let node = nodes.iter().find(|node| node["id"] == id.as_str())?;
        let held = node["service_addresses"].as_array().map_or(0, Vec::len);
        (node["state"] == "down" && held == 0).then_some(())
    });
}

/// A follower, so that its faults do not affect the leader.
fn follower(cluster: &Cluster) -> u64 {
    cluster.leader() % 3 + 1
}

fn others(node: u64) -> [u64; 2] {
    [node % 3 + 1, (node + 1) % 3 + 1]
}

/// Compiles the fault-injection shim; `None` without a C compiler.
pub(super) fn build_shim(dir: &Path) -> Option<PathBuf> {
    let library = dir.join("shim.so");
    let mut compile = Command::new("cc");
    compile.args(["-shared", "-fPIC", "-O1", "-o"]).arg(&library);
    compile.arg(binaries::fixture("tests/e2e/cluster/disks/shim.c")).arg("-ldl");
    match compile.status() {
        Ok(status) if status.success() => Some(library),
        other => {
            strowger_tests::prerequisite::missing(format!("a C compiler ({other:?})"));
            None
        }
    }
}

/// Restarts the leader or a follower with the fault-injection shim, and returns its number.
fn restart_with_shim(cluster: &mut Cluster, on_leader: bool, environment: &[(&str, &str)]) -> u64 {
    let node = if on_leader { 1 } else { follower(cluster) };
    cluster.terminate(node);
    cluster.restart_with(node, environment);
    let leader = cluster.leader();
    if on_leader && leader != node {
        // A leader that shuts down hands leadership to the lowest-numbered other node, which is node 1.
        cluster.terminate(leader);
        cluster.restart(leader);
    }
    assert_eq!(cluster.leader() == node, on_leader, "node {node}");
    node
}

/// Runs one round per `(fault, on_leader)` pair. `fault` is `eio` for failed writes or `torn` for partial ones, and is
/// injected on the leader or on a follower.
fn check_write_faults(faults: &[(&str, bool)]) {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(library) = build_shim(dir.path()) else {
        return;
    };
    let fault_file = dir.path().join("fault");
    let environment = [
        ("LD_PRELOAD", library.to_str().expect("plain ASCII")),
        ("STROWGER_FAULT", fault_file.to_str().expect("plain ASCII")),
    ];
    let mut cluster = Cluster::start("basic.toml");
    let mut next = 30_000;
    for &(fault, on_leader) in faults {
        let node = restart_with_shim(&mut cluster, on_leader, &environment);
        let mut history = History::new(&cluster, next);
        history.write_many(3);
        std::fs::write(&fault_file, fault).expect("written");
        history.write_many(5);
        if fault == "eio" {
            eventually(DEADLINE, "the process logs the error and exits", || {
                let log = cluster.log(node);
                let is_logged = log.iter().any(|line| line.to_string().contains("SW0443"));
                (is_logged && has_exited(cluster.pid(node))).then_some(())
            });
        }
        wait_declared_down(&cluster, node);
        history.write_many(3);
        history.check(&others(node));
        std::fs::remove_file(&fault_file).expect("removed");
        next = history.next;
        let acknowledged = history.acknowledged;
        if fault == "eio" {
            cluster.terminate(node);
        }
        // A torn write was never acknowledged, so the node restarts without it.
        cluster.restart(node);
        let history = History { cluster: &cluster, acknowledged, next };
        history.check(&[1, 2, 3]);
        println!("{fault}, leader: {on_leader}: all acknowledged writes are on every node");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn failed_or_torn_writes_lose_no_acknowledged_data() {
    check_write_faults(&[("eio", true), ("torn", false)]);
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn write_faults_on_any_node_lose_no_acknowledged_data() {
    check_write_faults(&[("eio", false), ("eio", true), ("torn", false), ("torn", true)]);
}

/// Stalls one node's disk per round: the leader's for `true`, a follower's for `false`.
fn check_disk_stalls(rounds: &[bool]) {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(library) = build_shim(dir.path()) else {
        return;
    };
    let mut cluster = Cluster::start("basic.toml");
    let mut next = 31_000;
    for (round, &on_leader) in rounds.iter().enumerate() {
        // A node of an earlier round still has the shim, and must not stall again.
        let fault_file = dir.path().join(format!("fault-{round}"));
        let environment = [
            ("LD_PRELOAD", library.to_str().expect("plain ASCII")),
            ("STROWGER_FAULT", fault_file.to_str().expect("plain ASCII")),
        ];
        let node = restart_with_shim(&mut cluster, on_leader, &environment);
        let mut history = History::new(&cluster, next);
        history.write_many(3);
        std::fs::write(&fault_file, "hang").expect("written");
        history.write_many(3);
        wait_declared_down(&cluster, node);
        history.write_many(3);
        history.check(&others(node));
        eventually(DEADLINE, "the stall is logged", || {
            cluster.log(node).iter().any(|line| line.to_string().contains("SW0408")).then_some(())
        });
        std::fs::remove_file(&fault_file).expect("removed");
        history.check(&[1, 2, 3]);
        next = history.next;
        eventually(DEADLINE, "the node is up again", || {
            let nodes = cluster.any_api().list("/v1/nodes")?;
            nodes.iter().all(|node| node["state"] == "up").then_some(())
        });
        println!("leader: {on_leader}: all acknowledged writes are on every node");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn leader_with_stalled_disk_steps_down_and_recovers() {
    check_disk_stalls(&[true]);
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn cluster_survives_disk_stalls_on_follower_and_leader() {
    check_disk_stalls(&[false, true]);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn call_rejected_during_a_disk_stall_never_rings() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(library) = build_shim(dir.path()) else {
        return;
    };
    let fault_file = dir.path().join("fault");
    let environment = [
        ("LD_PRELOAD", library.to_str().expect("plain ASCII")),
        ("STROWGER_FAULT", fault_file.to_str().expect("plain ASCII")),
    ];
    let mut cluster = Cluster::start("basic.toml");
    // Any two nodes commit, so the stall must hit both followers.
    let node = cluster.leader();
    for follower in others(node) {
        cluster.terminate(follower);
        cluster.restart_with(follower, &environment);
    }
    // Until then, an address of the leader may move back to a follower.
    let address = eventually(DEADLINE, "each node holds an address", || {
        let held = BTreeMap::from_iter(cluster.sip().iter().map(|address| (cluster.holder(*address), *address)));
        (held.len() == 3).then(|| held[&node])
    });
    let [caller, callee] = ["1003", "1004"].map(|user| {
        let phone = Phone::new([127, 0, 0, 76].into(), user, &cluster.password(user), 440);
        assert_eq!(phone.register(address, 600), Some(200));
        phone
    });
    std::fs::write(&fault_file, "hang").expect("written");
    let call = caller.call(address, "1004");
    assert_eq!(call.ended(DEADLINE).and_then(|view| view.status), Some(503));
    // The call may commit now, and does so before this write.
    std::fs::remove_file(&fault_file).expect("removed");
    History::new(&cluster, 32_000).write();
    let peer = cluster.api(others(node)[0]);
    eventually(DEADLINE, "no call is left", || peer.list("/v1/calls").filter(Vec::is_empty));
    assert!(callee.calls().is_empty(), "the callee rang");
    // There is no CDR if another entry stalled the log before the call reached it.
    let cdrs = peer.cdrs().expect("CDRs");
    println!("{} CDRs", cdrs.len());
    assert!(cdrs.iter().all(|cdr| cdr["disposition"] == "failed"), "{cdrs:?}");
}

#[test]
fn corrupt_stale_or_lost_data_is_refused_and_node_rejoins() {
    let mut cluster = Cluster::start("basic.toml");
    let node = follower(&cluster);
    let dir = data_dir(&cluster, node);
    let mut history = History::new(&cluster, 50_000);
    history.write_many(5);
    history.check(&[1, 2, 3]);
    let (mut acknowledged, next) = (history.acknowledged, history.next);

    // A stale copy of the data is restored.
    cluster.terminate(node);
    let old = dir.with_file_name("old");
    let copied = Command::new("cp").arg("-a").arg(&dir).arg(&old).status();
    assert!(copied.is_ok_and(|status| status.success()), "copied");
    cluster.restart(node);
    let mut history = History { cluster: &cluster, acknowledged, next };
    history.write_many(5);
    history.check(&[1, 2, 3]);
    acknowledged = history.acknowledged;
    cluster.terminate(node);
    let saved = dir.with_file_name("kept");
    std::fs::rename(&dir, &saved).expect("moved");
    std::fs::rename(&old, &dir).expect("put back");
    let (code, _, err) = cluster.run_until_exit(node, &[]);
    println!("stale data: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0407"), "{err}");
    println!("{}", wait_for_alarm(&cluster, others(node)[0], "SW0407"));

    // The store is lost, but the node identity remains.
    std::fs::remove_dir_all(dir.join("store")).expect("removed");
    let (code, _, err) = cluster.run_until_exit(node, &[]);
    println!("lost store: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0426"), "{err}");

    // Everything is lost.
    std::fs::remove_dir_all(&dir).expect("removed");
    let (code, _, err) = cluster.run_until_exit(node, &[]);
    println!("lost directory: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0410"), "{err}");

    // A flipped bit in the log: the last entry is read at start-up, and the error names it.
    std::fs::rename(&saved, &dir).expect("put back");
    let db = open(&dir);
    let last = entries(&db).pop().expect("a log");
    flip_bit(&db, "raft", &last);
    drop(db);
    let (code, _, err) = cluster.run_until_exit(node, &[]);
    println!("bit rot: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0421") && err.contains("checksum"), "{err}");

    // Remove the node and join an empty one, which gets all its data from its peers.
    let api = cluster.api(others(node)[0]);
    wait_declared_down(&cluster, node);
    let (code, _, err) = cluster.command(&["node", "remove", &node.to_string()]);
    assert_eq!(code, 0, "{err}");
    let file = node_file(&cluster.dir().join("n4"), 4);
    let request = json!({ "ttl_s": 600, "node": 4 });
    let token = api.post("/v1/nodes/invite", &request).expect("the node answers").json;
    let token = token["token"].as_str().expect("a token").to_owned();
    let (code, _, err) = run_subcommand("join", &file, &["--token", &token]);
    assert_eq!(code, 0, "{err}");
    let fresh = Daemon::run(&file, 4);
    eventually(DEADLINE, "the new node is a voter and has caught up", || {
        let nodes = fresh.api().list("/v1/nodes")?;
        let up = nodes.iter().filter(|row| row["state"] == "up").count();
        let has_learner = nodes.iter().any(|row| row["role"] == "learner");
        let rows = fresh.api().list("/v1/extensions")?;
        let has = |name: &String| rows.iter().any(|row| row["extension"] == name.as_str());
        (up == 3 && !has_learner && acknowledged.iter().all(has)).then_some(())
    });
    assert_eq!(fresh.terminate(), Some(0));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
