//! Disk faults in a running cluster: I/O errors, torn writes, log corruption, and lost or stale data. The node is
//! fenced or recovers, and no acknowledged write is lost.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cluster::damage::{data, entries, flip, open};
use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, verb};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually, within_time};
use strowger_tests::process::is_gone;
use strowger_tests::programs;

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
        let taken = within_time(DEADLINE, || {
            let mut apis = self.cluster.apis().into_iter();
            apis.find_map(|api| {
                let answer = api.post("/v1/extensions/import", &body).ok()?;
                (answer.status == 200).then_some(())
            })
        });
        taken.expect("a majority acknowledges");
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
pub fn alarm(cluster: &Cluster, asked: u64, code: &str) -> Value {
    eventually(DEADLINE, code, || {
        let overview = cluster.api(asked).get("/v1/overview").ok()?.json;
        let alarms = overview["alarms"].as_array()?.clone();
        alarms.into_iter().find(|alarm| alarm["code"] == code)
    })
}

/// Waits until `node` is declared down and its addresses have moved to the other nodes.
pub fn declared_down(cluster: &Cluster, node: u64) {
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
fn shim(folder: &Path) -> Option<PathBuf> {
    let library = folder.join("shim.so");
    let mut compile = Command::new("cc");
    compile.args(["-shared", "-fPIC", "-O1", "-o"]).arg(&library);
    compile.arg(programs::fixture("tests/e2e/cluster/disks/shim.c")).arg("-ldl");
    match compile.status() {
        Ok(status) if status.success() => Some(library),
        other => {
            strowger_tests::prerequisite::missing(format!("a C compiler ({other:?})"));
            None
        }
    }
}

/// Restarts the leader or a follower with the fault-injection shim, and returns its number.
fn faulty(cluster: &mut Cluster, of_leader: bool, environment: &[(&str, &str)]) -> u64 {
    let node = if of_leader { 1 } else { follower(cluster) };
    cluster.end(node);
    cluster.restart_with(node, environment);
    let leader = cluster.leader();
    if of_leader && leader != node {
        // A leader that shuts down hands over to the first of the others.
        cluster.end(leader);
        cluster.restart(leader);
    }
    assert_eq!(cluster.leader() == node, of_leader, "node {node}");
    node
}

/// Injects failed (`eio`) or `torn` writes: on the leader if the fault's flag is set, otherwise on a follower.
fn writes_fail(faults: &[(&str, bool)]) {
    let folder = tempfile::tempdir().expect("temp dir");
    let Some(library) = shim(folder.path()) else {
        return;
    };
    let word = folder.path().join("fault");
    let environment = [
        ("LD_PRELOAD", library.to_str().expect("plain ASCII")),
        ("STROWGER_FAULT", word.to_str().expect("plain ASCII")),
    ];
    let mut cluster = Cluster::start("basic.toml");
    let mut next = 30_000;
    for &(fault, of_leader) in faults {
        let node = faulty(&mut cluster, of_leader, &environment);
        let mut history = History::new(&cluster, next);
        history.write_many(3);
        std::fs::write(&word, fault).expect("written");
        history.write_many(5);
        if fault == "eio" {
            eventually(DEADLINE, "the process logs the error and exits", || {
                let log = cluster.log(node);
                let told = log.iter().any(|line| line.to_string().contains("SW0443"));
                (told && is_gone(cluster.pid(node))).then_some(())
            });
        }
        declared_down(&cluster, node);
        history.write_many(3);
        history.check(&others(node));
        std::fs::remove_file(&word).expect("removed");
        next = history.next;
        let acknowledged = history.acknowledged;
        if fault == "eio" {
            cluster.end(node);
        }
        // A torn write was never acknowledged, so the node restarts without it.
        cluster.restart(node);
        let history = History { cluster: &cluster, acknowledged, next };
        history.check(&[1, 2, 3]);
        println!("{fault}, leader: {of_leader}: all acknowledged writes are on every node");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn failed_or_torn_writes_lose_nothing_acknowledged() {
    writes_fail(&[("eio", true), ("torn", false)]);
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn writes_that_fail_at_any_node_lose_nothing_acknowledged() {
    writes_fail(&[("eio", false), ("eio", true), ("torn", false), ("torn", true)]);
}

/// Stalls one node's disk per round: the leader's for `true`, a follower's for `false`.
fn disk_hangs(turns: &[bool]) {
    let folder = tempfile::tempdir().expect("temp dir");
    let Some(library) = shim(folder.path()) else {
        return;
    };
    let word = folder.path().join("fault");
    let environment = [
        ("LD_PRELOAD", library.to_str().expect("plain ASCII")),
        ("STROWGER_FAULT", word.to_str().expect("plain ASCII")),
    ];
    let mut cluster = Cluster::start("basic.toml");
    let mut next = 31_000;
    for &of_leader in turns {
        let node = faulty(&mut cluster, of_leader, &environment);
        let mut history = History::new(&cluster, next);
        history.write_many(3);
        std::fs::write(&word, "hang").expect("written");
        history.write_many(3);
        declared_down(&cluster, node);
        history.write_many(3);
        history.check(&others(node));
        std::fs::remove_file(&word).expect("removed");
        history.check(&[1, 2, 3]);
        next = history.next;
        eventually(DEADLINE, "the node is up again", || {
            let nodes = cluster.any_api().list("/v1/nodes")?;
            nodes.iter().all(|node| node["state"] == "up").then_some(())
        });
        let told = cluster.log(node);
        let alarm = told.iter().any(|line| line.to_string().contains("SW0408"));
        assert!(alarm, "the stall is logged");
        println!("leader: {of_leader}: all acknowledged writes are on every node");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn a_disk_that_hangs_costs_its_node_the_lead_until_it_answers() {
    disk_hangs(&[true]);
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn a_disk_may_hang_at_the_leader_and_at_another_node() {
    disk_hangs(&[false, true]);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_call_rejected_during_a_disk_stall_never_rings() {
    let folder = tempfile::tempdir().expect("temp dir");
    let Some(library) = shim(folder.path()) else {
        return;
    };
    let word = folder.path().join("fault");
    let environment = [
        ("LD_PRELOAD", library.to_str().expect("plain ASCII")),
        ("STROWGER_FAULT", word.to_str().expect("plain ASCII")),
    ];
    let mut cluster = Cluster::start("basic.toml");
    let node = faulty(&mut cluster, true, &environment);
    let address = eventually(DEADLINE, "the leader holds an address", || {
        cluster.sip().iter().copied().find(|address| cluster.holder(*address) == node)
    });
    let [caller, callee] = ["1003", "1004"].map(|user| {
        let phone = Phone::new([127, 0, 0, 76].into(), user, &cluster.password(user), 440);
        assert_eq!(phone.register(address, 600), Some(200));
        phone
    });
    std::fs::write(&word, "hang").expect("written");
    let call = caller.call(address, "1004");
    assert_eq!(call.ended(DEADLINE).and_then(|view| view.status), Some(503));
    declared_down(&cluster, node);
    let peer = cluster.api(others(node)[0]);
    eventually(DEADLINE, "no call is left", || peer.list("/v1/calls").filter(Vec::is_empty));
    assert!(callee.calls().is_empty(), "the callee rang");
    // There is no CDR if another entry stalled the log before the call reached it.
    let cdrs = peer.cdrs().expect("CDRs");
    println!("{} CDRs", cdrs.len());
    assert!(cdrs.iter().all(|cdr| cdr["disposition"] == "failed"), "{cdrs:?}");
    std::fs::remove_file(&word).expect("removed");
}

#[test]
fn damaged_old_or_lost_data_are_refused_and_node_rejoins() {
    let mut cluster = Cluster::start("basic.toml");
    let node = follower(&cluster);
    let home = data(&cluster, node);
    let mut history = History::new(&cluster, 50_000);
    history.write_many(5);
    history.check(&[1, 2, 3]);
    let (mut acknowledged, next) = (history.acknowledged, history.next);

    // A stale copy of the data is restored.
    cluster.end(node);
    let old = home.with_file_name("old");
    let copied = Command::new("cp").arg("-a").arg(&home).arg(&old).status();
    assert!(copied.is_ok_and(|status| status.success()), "copied");
    cluster.restart(node);
    let mut history = History { cluster: &cluster, acknowledged, next };
    history.write_many(5);
    history.check(&[1, 2, 3]);
    acknowledged = history.acknowledged;
    cluster.end(node);
    let kept = home.with_file_name("kept");
    std::fs::rename(&home, &kept).expect("moved");
    std::fs::rename(&old, &home).expect("put back");
    let (code, _, err) = cluster.run_to_its_end(node, &[]);
    println!("stale data: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0407"), "{err}");
    println!("{}", alarm(&cluster, others(node)[0], "SW0407"));

    // The store is lost, but the node identity remains.
    std::fs::remove_dir_all(home.join("store")).expect("removed");
    let (code, _, err) = cluster.run_to_its_end(node, &[]);
    println!("lost store: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0426"), "{err}");

    // Everything is lost.
    std::fs::remove_dir_all(&home).expect("removed");
    let (code, _, err) = cluster.run_to_its_end(node, &[]);
    println!("lost directory: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0410"), "{err}");

    // A flipped bit in the log: the last entry is read at start-up, and the error names it.
    std::fs::rename(&kept, &home).expect("put back");
    let db = open(&home);
    let last = entries(&db).pop().expect("a log");
    flip(&db, "raft", &last);
    drop(db);
    let (code, _, err) = cluster.run_to_its_end(node, &[]);
    println!("bit rot: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0421") && err.contains("checksum"), "{err}");

    // Remove the node and join an empty one, which gets all its data from its peers.
    let api = cluster.api(others(node)[0]);
    declared_down(&cluster, node);
    let (code, _, err) = cluster.command(&["node", "remove", &node.to_string()]);
    assert_eq!(code, 0, "{err}");
    let file = node_file(&cluster.dir().join("n4"), 4);
    let wish = json!({ "ttl_s": 600, "node": 4 });
    let token = api.post("/v1/nodes/invite", &wish).expect("the node answers").json;
    let token = token["token"].as_str().expect("a token").to_owned();
    let (code, _, err) = verb("join", &file, &["--token", &token]);
    assert_eq!(code, 0, "{err}");
    let fresh = Daemon::run(&file, 4);
    eventually(DEADLINE, "the new node is a voter and has caught up", || {
        let nodes = fresh.api().list("/v1/nodes")?;
        let up = nodes.iter().filter(|row| row["state"] == "up").count();
        let learns = nodes.iter().any(|row| row["role"] == "learner");
        let rows = fresh.api().list("/v1/extensions")?;
        let has = |name: &String| rows.iter().any(|row| row["extension"] == name.as_str());
        (up == 3 && !learns && acknowledged.iter().all(has)).then_some(())
    });
    assert_eq!(fresh.end(), Some(0));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
