//! A node with corrupt data serves no wrong results, the scrub detects the corruption, and the node is repaired from
//! its peers.

use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::run_subcommand;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::{binaries, customers};

use crate::cluster::corruption::{compact, corrupt_bytes, corrupt_sst, data_dir, forge, keys, open};
use crate::cluster::disks::{wait_declared_down, wait_for_alarm};
use crate::recording::failover::{AgentCall, enable_recording, get_recording, service_address_of, stored_path};

const SCRUB_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs `strowgerd repair`, and starts the node.
pub fn repair(cluster: &mut Cluster, node: u64) {
    let (code, out, err) = run_subcommand("repair", &cluster.node_file(node), &[]);
    println!("{err}{out}");
    assert_eq!(code, 0, "{err}");
    assert!(err.contains("copied ") && out.contains(&format!("repaired node={node}")));
    cluster.restart(node);
}

/// Waits until all nodes are up with the same state, and no cluster alarm is left.
pub fn assert_consistent(cluster: &Cluster) {
    eventually(DEADLINE, "all nodes agree", || {
        let (nodes, alarms) = (cluster.api(1).list("/v1/nodes")?, cluster.api(1).list("/v1/alarms")?);
        let agree = nodes.iter().all(|node| node["state"] == "up" && node["state_hash"] == nodes[0]["state_hash"]);
        (agree && !alarms.iter().any(|alarm| alarm["code"].to_string().contains("SW04"))).then_some(())
    });
}

fn import(cluster: &Cluster, count: u64) {
    let file = cluster.dir().join("customers.csv");
    let rows = (1..=count).map(|n| format!("{},Customer {n},+4930{}\n", customers::id(n), customers::number(n)));
    std::fs::write(&file, format!("id,name,number\n{}", rows.collect::<String>())).expect("written");
    let (code, _, err) = binaries::run(cluster.client().args(["customer", "import"]).arg(&file));
    assert_eq!(code, 0, "{err}");
}

/// Runs a command through these nodes only. Returns the exit code and all output.
fn run_through(cluster: &Cluster, nodes: &[u64], arguments: &[&str]) -> (i32, String) {
    let urls: Vec<String> = nodes.iter().map(|node| cluster.api(*node).base().to_owned()).collect();
    // The CLI would also try the nodes that it remembers.
    let _ = std::fs::remove_file(cluster.dir().join("admin.token.nodes"));
    let (code, out, err) = binaries::run(cluster.client().args(["--api", &urls.join(",")]).args(arguments));
    (code, out + &err)
}

fn export(cluster: &Cluster, nodes: &[u64]) -> (i32, String) {
    run_through(cluster, nodes, &["customer", "export", &cluster.dir().join("export.csv").display().to_string()])
}

fn doctor_check(cluster: &Cluster, check: &str) -> Value {
    let (_, out, err) = cluster.command(&["--output", "json", "doctor"]);
    let checks: Vec<Value> = serde_json::from_str(&out).expect(&err);
    checks.into_iter().find(|row| row["check"] == check).expect("the check exists")
}

#[test]
fn corrupt_sst_during_a_call_is_fenced_and_repaired() {
    let mut cluster = Cluster::start_with("basic.toml", enable_recording);
    let peer = cluster.leader();
    let node = peer % 3 + 1;
    import(&cluster, 3_000);
    assert_consistent(&cluster);
    // Let indexing finish before the restart. Afterwards it would load the customers' blocks into the cache, which
    // would hide the corruption. The lag metric cannot tell: it is also 0 before the first batch.
    eventually(DEADLINE, "the customers are indexed", || {
        let query = "SELECT count(*) AS n FROM customers";
        let (code, output) = run_through(&cluster, &[node], &["--output", "json", "query", query]);
        (code == 0 && serde_json::from_str::<Value>(&output).ok()?[0]["n"] == 3_000).then_some(())
    });
    cluster.terminate(node);
    compact(&data_dir(&cluster, node), "crm");
    cluster.restart(node);
    eventually(DEADLINE, "the node holds an address again", || {
        cluster.sip().iter().find(|address| cluster.holder(**address) == node)
    });
    let address = service_address_of(&cluster, node);
    let call = AgentCall::connect(&cluster, address, address);
    let mut events = cluster.api(node).events("now").expect("connected");

    corrupt_sst(&data_dir(&cluster, node), "crm");
    let (code, output) = export(&cluster, &[node]);
    assert!(code == 4 && output.contains("SW0401"), "{code}: {output}");
    for path in ["/v1/customers/C0000001", "/v1/cdrs", "/health/live", "/health/ready"] {
        let response = cluster.api(node).get(path).expect("it responds");
        assert!(response.status == 503 && response.json.to_string().contains("SW0401"), "{path}: {}", response.json);
    }
    eventually(DEADLINE, "its event stream closes", || events.poll().err());
    let (code, output) = export(&cluster, &[node, peer]);
    assert!(code == 0 && output.contains("exported 3000 rows"), "{output}");
    wait_declared_down(&cluster, node);
    call.assert_audio();
    assert!(wait_for_alarm(&cluster, peer, "SW0401")["next"].to_string().contains("strowgerd repair"));

    cluster.kill(node);
    let (code, _, err) = cluster.run_until_exit(node, &[]);
    assert!(code == 1 && err.contains("SW0401") && err.contains("strowgerd repair"), "{err}");
    assert!(doctor_check(&cluster, "nodes are up and answer").to_string().contains("the store is corrupt"));
    assert!(cluster.command(&["node", "list"]).1.contains("the store is corrupt"));

    repair(&mut cluster, node);
    let (code, output) = export(&cluster, &[node]);
    assert!(code == 0 && output.contains("exported 3000 rows"), "{output}");
    call.assert_audio();
    call.hang_up(&cluster);
    assert_consistent(&cluster);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn undecodable_row_fails_its_request_but_fences_no_node() {
    let mut cluster = Cluster::single("basic.toml");
    import(&cluster, 30);
    cluster.terminate(1);
    let db = open(&data_dir(&cluster, 1));
    let key = keys(&db, "crm").into_iter().find(|key| key.ends_with(b"C0000020"));
    forge(&db, "crm", &key.expect("the customer"), b"\xa1x");
    drop(db);
    cluster.restart(1);
    let (code, output) = export(&cluster, &[1]);
    assert!(code == 1 && output.contains("SW0462"), "{code}: {output}");
    let status = |id| cluster.api(1).get(&format!("/v1/customers/{id}")).expect("it responds").status;
    assert_eq!([status("C0000020"), status("C0000021")], [500, 200]);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn scrub_finds_corruption_in_unread_data() {
    let mut cluster = Cluster::start_with("basic.toml", enable_recording);
    import(&cluster, 30);
    let call = AgentCall::connect(&cluster, cluster.service(0), cluster.service(0));
    std::thread::sleep(Duration::from_secs(4));
    let id = call.hang_up(&cluster);
    eventually(SCRUB_TIMEOUT, "two replicas", || (get_recording(&cluster, &id)?["copies"] == 2).then_some(()));
    let replicas: Vec<_> = (1..=3).filter_map(|node| Some((node, stored_path(&cluster, node, &id)?))).collect();
    let (node, file) = replicas[0].clone();

    // The first chunk is damaged in both replicas, and the second in one.
    replicas.iter().for_each(|(_, file)| corrupt_bytes(file, 1_000));
    let wav = cluster.site_dir().join("damaged.wav");
    let (code, _, error) = cluster.command(&["recording", "export", &id, &wav.display().to_string()]);
    assert!(code == 1 && error.contains("SW0466") && wav.exists(), "{error}");
    assert_eq!(get_recording(&cluster, &id).expect("the recording")["gaps"][0]["cause"], "damage");
    let repairable = std::fs::read(&file).expect("the replica");
    corrupt_bytes(&file, 30_000);
    cluster.terminate(node);
    let db = open(&data_dir(&cluster, node));
    let key = keys(&db, "crm").into_iter().find(|key| key.ends_with(b"C0000020"));
    crate::cluster::corruption::flip_bit(&db, "crm", &key.expect("the customer"));
    drop(db);
    cluster.restart(node);
    eventually(SCRUB_TIMEOUT, "the scrub fences the node", || {
        (cluster.api(node).get("/health/live").ok()?.status == 503).then_some(())
    });

    // The fenced daemon is still running.
    repair(&mut cluster, node);
    eventually(SCRUB_TIMEOUT, "the lost chunk is reported", || {
        doctor_check(&cluster, "scrub").to_string().contains(&format!("node_{node}: damaged recordings")).then_some(())
    });
    assert!(std::fs::read(&file).expect("the replica still exists") == repairable);
    corrupt_bytes(&replicas[1].1, 1_000);
    eventually(SCRUB_TIMEOUT, "all replicas are intact", || {
        (doctor_check(&cluster, "scrub")["result"] == "fine").then_some(())
    });
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
