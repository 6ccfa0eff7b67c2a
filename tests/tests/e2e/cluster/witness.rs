//! Two servers and a witness, which votes but carries no calls or recordings.

use std::time::Duration;

use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::cluster::quorum_loss::service_of;

#[test]
fn call_fails_over_between_two_servers_with_a_witness() {
    let mut cluster = Cluster::start_with("basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let number = "[[number]]\nnumber = \"4001\"\ntarget = \"extension:1002\"\nrecord = \"always\"\n";
        std::fs::write(&path, std::fs::read_to_string(&path).expect("readable site file") + number)
            .expect("writable site file");
    });
    cluster.terminate(3);
    cluster.restart_with(3, &[("STROWGER__NODE__WITNESS", "true")]);
    let witness = eventually(DEADLINE, "node 3 is a witness", || {
        cluster.api(1).list("/v1/nodes")?.pop().filter(|node| node["witness"] == true)
    });
    assert_eq!(witness["service_addresses"].as_array().map(Vec::len), Some(0));
    // Record on node 2, because it would replicate to node 3 first if that were not a witness.
    let service = service_of(&cluster, 2);
    let [caller, callee] = [("1001", 440), ("1002", 620)]
        .map(|(user, hz)| Phone::new([127, 0, 0, 82].into(), user, &cluster.password(user), hz));
    assert_eq!(callee.register(service, 600), Some(200));
    callee.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let call = caller.call(service, "4001");
    let recorded_ms = |cluster: &Cluster| {
        let id = cluster.api(1).list("/v1/recordings")?.pop()?["id"].as_str()?.to_owned();
        cluster.api(1).get(&format!("/v1/recordings/{id}")).ok()?.json["length_ms"].as_u64()
    };
    let before = eventually(DEADLINE, "the call is recorded", || recorded_ms(&cluster).filter(|ms| *ms > 2_000));
    cluster.kill(2);
    eventually(DEADLINE, "the recording continues", || recorded_ms(&cluster).filter(|ms| *ms > before + 2_000));
    call.audio().clear_samples();
    call.wait(DEADLINE, |_| call.audio().detects_tone(620)).expect("the call survives");
    assert!(cluster.sip().iter().all(|address| cluster.holder(*address) == 1));
    let has_audio = |node: u64| cluster.dir().join(format!("n{node}/data/recordings")).exists();
    assert_eq!([1, 2, 3].map(has_audio), [true, true, false]);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn witness_hands_leadership_to_a_server() {
    let mut cluster = Cluster::start("basic.toml");
    cluster.terminate(1);
    cluster.restart_with(1, &[("STROWGER__NODE__WITNESS", "true")]);
    let api = cluster.api(1);
    let await_leader = |is_witness: bool| {
        eventually(DEADLINE, "the expected leader", || {
            let nodes = api.list("/v1/nodes")?;
            let leader = nodes.iter().find(|node| node["role"] == "leader")?;
            node_number(&leader["id"]).filter(|id| (*id == 1) == is_witness)
        })
    };
    // A leader that shuts down hands leadership to the lowest-numbered node, which is the witness.
    cluster.terminate(await_leader(false));
    await_leader(true);
    await_leader(false);
}
