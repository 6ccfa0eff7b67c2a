//! The demo with its simulated traffic.

use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

#[test]
#[ignore = "make test-long PART=scenarios"]
fn traffic_fills_the_integration_lists() {
    let cluster = Cluster::sample_with_traffic(&["--nodes=1", "--incidents"]);
    for (command, field, value) in [
        ("interaction imports", "account", "email:service"),
        ("interaction list --state all", "subject", "Heat pump quote"),
        ("interaction problems", "status", "failed"),
        ("customer list --name Greta", "name", "Greta Lindner"),
        ("customer erasures", "by", "admin"),
        ("fax list", "state", "received"),
        ("fax list", "state", "sent"),
    ] {
        let command: Vec<&str> = command.split_whitespace().collect();
        eventually(Duration::from_secs(120), value, || {
            let mut rows = cluster.command_list(&command).into_iter();
            rows.find(|row| row[field] == value)
        });
    }
    // The alarms about targets wait for their periodic check.
    let alarms = eventually(Duration::from_secs(120), "every seeded incident has an alarm", || {
        let (_, alarms, _) = cluster.command(&["alarm", "list"]);
        let incidents = ["SW0666", "SW0730", "SW0801", "SW0880", "SW0881"];
        incidents.iter().all(|code| alarms.contains(code)).then_some(alarms)
    });
    for connector_failure in ["SW0810", "SW0662", "SW0665"] {
        assert!(!alarms.contains(connector_failure), "{alarms}");
    }
    assert!(cluster.control("kill")["error"].as_str().is_some_and(|error| error.contains("quorum")));
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn floor_is_healthy_and_its_calls_survive_each_kill() {
    strowger_tests::process::use_production_leases();
    let mut cluster = Cluster::sample_with_traffic(&[]);
    let dashboard = |cluster: &Cluster| cluster.any_api().get("/v1/board").expect("a dashboard").json;
    let first = dashboard(&cluster);
    assert_eq!(first["trend"]["sl_permille"].as_array().map(Vec::len), Some(30), "{first:#}");
    let yesterday = cluster.any_api().list("/v1/figures/intervals?of=queue&by=whole&from=yesterday&to=today");
    let yesterday = yesterday.expect("statistics");
    assert!(
        yesterday.len() == 4 && yesterday.iter().all(|queue| queue["answered"].as_u64() > Some(0)),
        "{yesterday:?}"
    );
    // The callback is the last part of the sample data.
    eventually(Duration::from_secs(120), "the demo is seeded, and every node has calls", || {
        assert_eq!(dashboard(&cluster)["alarms"], json!([]));
        let is_busy = cluster.command_list(&["node", "list"]).iter().all(|node| node["calls"].as_u64() > Some(0));
        cluster.command_list(&["customer", "erasures"]).pop().filter(|_| is_busy)
    });
    for _ in 0..2 {
        let is_recovering = |reply: &Value| reply["error"].as_str().is_some_and(|error| error.contains("recovering"));
        let killed = eventually(DEADLINE, "a kill", || Some(cluster.control("kill")).filter(|it| !is_recovering(it)));
        assert!(killed["calls"].as_u64() > Some(0) && killed["gap_ms"].as_u64() > Some(0), "{killed}");
        assert_eq!(killed["survived"], killed["calls"]);
        assert_eq!(cluster.control("status")["down"], json!([killed["node"]]));
        assert!(cluster.control("kill")["error"].as_str().is_some_and(|error| error.contains("restart")));
        assert_eq!(cluster.control("restart"), json!({"nodes": [killed["node"]]}));
        eventually(DEADLINE, "the alarm clears", || (dashboard(&cluster)["alarms"] == json!([])).then_some(()));
    }

    cluster.kill(1);
    let offered = |cluster: &Cluster| dashboard(cluster)["total"]["today"]["offered"].as_u64();
    let before = offered(&cluster);
    eventually(Duration::from_secs(120), "customers still call", || {
        offered(&cluster).filter(|now| Some(*now) != before)
    });
    let url = cluster.control("status")["reports_url"].as_str().expect("a URL").to_owned();
    eventually(DEADLINE, "the reports link logs in", || ureq::get(&url).call().ok());
    let login = ureq::get("http://127.0.0.2:8080/reports").header("Accept", "text/html").call().expect("a page");
    assert_eq!(ureq::ResponseExt::get_uri(&login).path(), "/login");
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}
