//! The demo with its simulated traffic.

use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;

#[test]
#[ignore = "make test-long PART=scenarios"]
fn traffic_fills_the_integration_lists() {
    let cluster = Cluster::sample_with_traffic();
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
    let (_, alarms, _) = cluster.command(&["alarm", "list"]);
    for connector_failure in ["SW0810", "SW0662", "SW0665"] {
        assert!(!alarms.contains(connector_failure), "{alarms}");
    }
}
