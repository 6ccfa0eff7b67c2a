//! Forced recovery after two of three nodes are permanently lost: the third becomes a single-node cluster, serves calls
//! and accepts new nodes. A returning old node is rejected.

use std::time::Duration;

use serde_json::json;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

#[test]
fn recovered_survivor_runs_alone_and_rejects_old_nodes() {
    let mut cluster = Cluster::start("basic.toml");
    let csv = cluster.site_dir().join("more.csv");
    std::fs::write(&csv, "extension,password\n2001,precious\n").expect("written");
    let file = csv.to_str().expect("plain ASCII").to_owned();
    let (code, _, err) = cluster.command(&["extension", "import", &file]);
    assert_eq!(code, 0, "{err}");
    let phone = |last_octet: u8, user: &str, password: &str| {
        let address = format!("127.0.0.{last_octet}").parse().expect("an address");
        Phone::new(address, user, password, 440)
    };
    let caller = phone(89, "2001", "precious");
    assert_eq!(caller.register(cluster.service(0), 600), Some(200));
    let survivor = cluster.dir().join("n1/node.toml");
    let (code, _, err) = run_subcommand("recover", &survivor, &["--force"]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0420"), "the daemon is running: {err}");

    cluster.kill(2);
    cluster.kill(3);
    cluster.terminate(1);
    let old = cluster.dir().join("n2/data");
    let saved = cluster.dir().join("n2/kept");
    eventually(DEADLINE, "the killed processes have released their data", || std::fs::rename(&old, &saved).ok());
    std::fs::remove_dir_all(cluster.dir().join("n3/data")).expect("removed");

    let (code, out, err) = run_subcommand("recover", &survivor, &[]);
    println!("{out}{err}");
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0118"), "{err}");
    assert!(out.contains("node_2,node_3 are removed"), "{out}");
    let (code, second_out, _) = run_subcommand("recover", &survivor, &[]);
    assert_eq!((code, second_out), (1, out.clone()), "nothing was changed");
    let (code, out, err) = run_subcommand("recover", &survivor, &["--force"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("recovered node=1 lost=node_2,node_3"), "{out}");

    cluster.restart(1);
    let api = cluster.api(1);
    eventually(DEADLINE, "the survivor holds every address", || {
        let nodes = api.list("/v1/nodes")?;
        let node_1 = nodes.iter().find(|node| node["id"] == "node_1")?;
        let held = node_1["service_addresses"].as_array()?.len();
        let up = nodes.iter().filter(|node| node["state"] == "up").count();
        (held == 6 && up == 1).then_some(())
    });
    assert_eq!(caller.register(cluster.service(5), 600), Some(200));
    let callee = phone(90, "1002", &cluster.password("1002"));
    callee.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    assert_eq!(callee.register(cluster.service(3), 600), Some(200));
    let call = caller.call(cluster.service(5), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
    let (code, _, err) = run_subcommand("recover", &survivor, &["--force"]);
    assert_eq!(code, 1, "{err}");

    // The lost nodes are removed; new ones join under new numbers.
    for node in ["2", "3"] {
        let (code, _, err) = cluster.command(&["node", "remove", node]);
        assert_eq!(code, 0, "{err}");
    }
    let mut fresh = Vec::new();
    for number in [4, 5] {
        let file = node_file(&cluster.dir().join(format!("n{number}")), number);
        let request = json!({ "ttl_s": 600, "node": number });
        let response = api.post("/v1/nodes/invite", &request).expect("the node answers");
        let token = response.json["token"].as_str().expect("a token").to_owned();
        let (code, _, err) = run_subcommand("join", &file, &["--token", &token]);
        assert_eq!(code, 0, "{err}");
        fresh.push(Daemon::run(&file, number));
    }
    eventually(DEADLINE, "all three are voters with two addresses each", || {
        let nodes = api.list("/v1/nodes")?;
        let is_balanced = |node: &serde_json::Value| {
            let held = node["service_addresses"].as_array().map_or(0, Vec::len);
            node["state"] == "up" && node["role"] != "learner" && held == 2
        };
        (nodes.len() == 3 && nodes.iter().all(is_balanced)).then_some(())
    });

    std::fs::rename(&saved, &old).expect("put back");
    let (code, _, err) = cluster.run_until_exit(2, &[]);
    println!("an old node: {}", err.trim());
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0404"), "{err}");
    let nodes = api.list("/v1/nodes").expect("nodes");
    assert_eq!(nodes.len(), 3, "{nodes:#?}");
    for service in cluster.sip() {
        assert_eq!(caller.register(*service, 600), Some(200), "{service}");
    }
    for daemon in fresh {
        assert_eq!(daemon.terminate(), Some(0));
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
