//! Introducing zones in a running cluster: recordings are replicated across them, and an address fails back with its
//! call.

use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use crate::recording::failover::{AgentCall, enable_recording, get_recording, service_address_of};

fn set_zone(cluster: &mut Cluster, node: u64, zone: &str) {
    cluster.terminate(node);
    cluster.restart_with(node, &[("STROWGER__NODE__ZONE", zone)]);
}

fn await_doctor(cluster: &Cluster, description: &str, predicate: impl Fn(&str) -> bool) {
    eventually(DEADLINE, description, || {
        let (_, report, _) = cluster.command(&["doctor", "--output", "csv"]);
        report.lines().any(|line| line.starts_with("zones,") && predicate(line)).then_some(())
    });
}

fn await_audio(cluster: &Cluster) {
    eventually(DEADLINE, "the call is recorded", || {
        let recording = cluster.any_api().list("/v1/recordings")?.pop()?;
        get_recording(cluster, recording["id"].as_str()?)?["length_ms"].as_u64().filter(|ms| *ms > 2_000)
    });
}

fn has_audio(cluster: &Cluster) -> [bool; 3] {
    [1, 2, 3].map(|node| cluster.dir().join(format!("n{node}/data/recordings")).exists())
}

#[test]
#[ignore = "make test-long PART=failover"]
fn existing_recordings_spread_when_zones_are_set() {
    let mut cluster = Cluster::start_with("basic.toml", enable_recording);
    let service = service_address_of(&cluster, 1);
    let call = AgentCall::connect(&cluster, service, service);
    await_audio(&cluster);
    call.hang_up(&cluster);
    set_zone(&mut cluster, 1, "north");
    set_zone(&mut cluster, 2, "north");
    let loss = "losing north would cost quorum (1 of 3 voters left)";
    await_doctor(&cluster, "the recording is at risk", |line| {
        line.contains(&format!("{loss} and data (recordings: 1); node_3 has no zone"))
    });
    set_zone(&mut cluster, 3, "south");
    await_doctor(&cluster, "only quorum is at risk", |line| line.ends_with(loss));
    assert_eq!(has_audio(&cluster), [true; 3]);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn recorded_call_fails_over_to_the_other_zone_and_back() {
    let mut cluster = Cluster::start_with("basic.toml", enable_recording);
    for (node, zone) in [(1, "north"), (2, "north"), (3, "south")] {
        set_zone(&mut cluster, node, zone);
    }
    let service = service_address_of(&cluster, 1);
    let file = cluster.site_dir().join("basic.toml");
    let text = std::fs::read_to_string(&file).expect("the site file");
    for (zone, is_reported) in [("nroth", true), ("north", false)] {
        let keys = format!("[cluster]\nfailback_s = 2\npreferred_zones = {{'{}' = '{zone}'}}", service.ip());
        std::fs::write(&file, text.replace("[cluster]", &keys)).expect("writable directory");
        let (code, out, err) = cluster.command(&["site", "apply", &file.to_string_lossy()]);
        let output = out + &err;
        assert_eq!((code, output.contains("prefers zone")), (0, is_reported), "{output}");
        await_doctor(&cluster, "doctor agrees", |line| line.contains("prefers zone") == is_reported);
    }
    let call = AgentCall::connect(&cluster, service, service);
    await_audio(&cluster);
    let first = cluster.holder(service);
    assert_eq!(has_audio(&cluster), [first == 1, first == 2, true]);
    cluster.kill(first);
    for holder in [3, 3 - first] {
        eventually(DEADLINE, "the address moves", || (cluster.holder(service) == holder).then_some(()));
        call.assert_audio();
    }
    call.hang_up(&cluster);
}
