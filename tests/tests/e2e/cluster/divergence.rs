//! A node whose replica diverges is detected and fenced; the others continue.

use std::path::Path;

use rocksdb::{DB, IteratorMode, Options};
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// The key of the queue's stats, without the group and table prefix: tenant, kind, name.
const STATS_KEY: &[u8] = b"demo\0queue\0main\0";

/// Adds one caller to the queue's stored stats, with a valid checksum, as if a bit had flipped in memory before the row
/// was written.
fn tamper(store: &Path) {
    let families = ["default", "raft", "state", "crm", "crm_idx", "local"];
    let db = DB::open_cf(&Options::default(), store, families).expect("the node is stopped");
    let state = db.cf_handle("state").expect("the column family exists");
    let rows = db.iterator_cf(state, IteratorMode::Start);
    let (key, checksummed) =
        rows.map(|row| row.expect("readable")).find(|(key, _)| key.ends_with(STATS_KEY)).expect("the queue has stats");
    let mut value = checksummed[..checksummed.len() - 8].to_vec();
    // The length-prefixed field name, which is followed by the count of queued callers.
    let name = b"\xa7entered";
    let found = value.windows(name.len()).position(|part| part == name);
    let entered = found.expect("the stats have an `entered` field") + name.len();
    assert_eq!(value[entered], 1, "one caller so far");
    value[entered] += 1;
    crate::cluster::corruption::forge(&db, "state", &key, &value);
}

fn call_queue(cluster: &Cluster, caller: &Phone, service: usize) {
    let call = caller.call(cluster.service(service), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
}

#[test]
fn diverged_node_is_fenced_and_the_others_continue() {
    let mut cluster = Cluster::start("basic.toml");
    let caller = Phone::new("127.0.0.76".parse().expect("an address"), "5550001", "", 440);
    call_queue(&cluster, &caller, 0);
    let victim = cluster.leader() % 3 + 1;
    eventually(DEADLINE, "the caller is counted everywhere", || {
        let stats = cluster.api(victim).list("/v1/figures")?;
        (stats.first()?["abandoned"] == 1).then_some(())
    });
    cluster.terminate(victim);
    tamper(&cluster.dir().join(format!("n{victim}/data/store")));
    cluster.restart(victim);
    let breaches = eventually(DEADLINE, "the per-second invariant check fails", || {
        cluster.api(victim).metric("strowger_invariant_breaches_total", &[]).filter(|breaches| *breaches > 0.5)
    });
    println!("node {victim}: {breaches} checks found a broken invariant");

    // Another call changes the row again, so that the difference appears in the hash.
    call_queue(&cluster, &caller, 0);
    let other = cluster.api(victim % 3 + 1);
    let alarm = eventually(DEADLINE, "the others raise the alarm", || {
        let overview = other.get("/v1/overview").ok()?.json;
        let alarms = overview["alarms"].as_array()?.clone();
        alarms.into_iter().find(|alarm| alarm["code"] == "SW0403")
    });
    println!("{alarm}");
    assert!(alarm["what"].as_str().is_some_and(|what| what.contains(&format!("node_{victim}"))), "{alarm}");
    eventually(DEADLINE, "its process has ended and its addresses have moved", || {
        let nodes = other.list("/v1/nodes")?;
        let id = format!("node_{victim}");
        let node = nodes.iter().find(|node| node["id"] == id.as_str())?;
        let held = node["service_addresses"].as_array().map_or(0, Vec::len);
        (node["state"] == "down" && held == 0).then_some(())
    });
    for service in 0..cluster.sip().len() {
        call_queue(&cluster, &caller, service);
    }
    println!("all six addresses still serve calls");

    let file = cluster.dir().join(format!("n{victim}/node.toml"));
    let (code, stderr) = eventually(DEADLINE, "the data directory is unlocked", || {
        let mut command = binaries::strowgerd();
        let output = command.arg("run").arg("--config").arg(&file).output();
        let output = output.expect("the binary starts");
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        // Its connections close before its process has ended.
        (!stderr.contains("SW0420")).then_some((output.status.code(), stderr))
    });
    assert_eq!(code, Some(1), "{stderr}");
    assert!(stderr.contains("SW0403"), "{stderr}");
    println!("restart: {stderr}");

    crate::cluster::repair::repair(&mut cluster, victim);
    call_queue(&cluster, &caller, 0);
    crate::cluster::repair::assert_consistent(&cluster);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
