//! Emergency calls and their callbacks on a node without quorum.

use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::cluster::quorum_loss::service_of;
use crate::trunk::registration;

/// Site config for a trunk whose first destination is unreachable. All extensions present the same caller ID on it.
const TRUNK: &str = r#"
[[trunk]]
name = "telco"
destinations = ["sip:127.0.0.49:5070", "sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
qualify_s = 0

[[route]]
prefix = "0"
trunk = "telco"
"#;

/// Starts a cluster, the PSAP (700 Hz) and extension 1001 (440 Hz). Both phones auto-answer.
fn start() -> (Cluster, Phone, Phone) {
    let cluster = Cluster::start_with("basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("readable site file");
        std::fs::write(path, site.replace("[tenant]", "[tenant]\ncountry = \"49\"") + TRUNK)
            .expect("writable site file");
    });
    let psap = Phone::at(([127, 0, 0, 50], 5070).into(), "+4930555001", "", 700);
    let phone = Phone::new([127, 0, 0, 82].into(), "1001", &cluster.password("1001"), 440);
    for phone in [&psap, &phone] {
        phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    }
    (cluster, psap, phone)
}

fn await_alarm(cluster: &Cluster, node: u64, code: &str) {
    eventually(DEADLINE, code, || {
        cluster.api(node).list("/v1/alarms")?.into_iter().find(|alarm| alarm["code"] == code)
    });
}

fn assert_audio(extension: &Call, psap: &Call) {
    for (call, hz) in [(extension, 700), (psap, 440)] {
        call.audio().clear_samples();
        assert!(call.wait(DEADLINE, |_| call.audio().detects_tone(hz)).is_some(), "{:?}", call.view());
    }
}

/// Called number and disposition of each CDR, once node 1 has committed its whole journal.
fn committed_cdrs(cluster: &Cluster, count: usize) -> Vec<String> {
    let cdrs: Vec<Value> =
        eventually(DEADLINE, "the journal is committed", || cluster.api(1).cdrs().filter(|cdrs| cdrs.len() >= count));
    let summary = |cdr: &Value| format!("{} {}", cdr["to"], cdr["disposition"]).replace('"', "");
    cdrs.iter().map(summary).collect()
}

#[test]
fn emergency_call_and_callback_work_without_quorum() {
    let (mut cluster, psap, phone) = start();
    let (node2_address, node3_address) = (service_of(&cluster, 2), service_of(&cluster, 3));
    assert_eq!(phone.register(node2_address, 600), Some(200));
    cluster.kill(3);
    eventually(DEADLINE, "node 3's addresses fail over", || (cluster.holder(node3_address) != 3).then_some(()));
    let mut node1_addresses = cluster.sip().to_vec();
    node1_addresses.retain(|address| cluster.holder(*address) == 1);
    cluster.kill(2);
    await_alarm(&cluster, 1, "SW0605");
    let status =
        |from: &Phone, to| from.call(node1_addresses[0], to).ended(DEADLINE).expect("the call is rejected").status;
    assert_eq!(status(&psap, "4008"), Some(503), "no callback is expected yet");
    let impostor = Phone::new([127, 0, 0, 83].into(), "1002", "wrong", 500);
    assert_eq!(status(&impostor, "112"), Some(401));

    let call = phone.call(node1_addresses[0], "112");
    let answered = psap.incoming(1, DEADLINE).expect("the PSAP rings");
    assert_audio(&call, &answered);
    await_alarm(&cluster, 1, "SW0681");
    call.hang_up();
    answered.ended(DEADLINE).expect("the BYE is relayed");
    assert_eq!(status(&phone, "1002"), Some(503));

    // The phone is registered on a dead node. Place one callback through each of node 1's addresses, to check later
    // that none of them is rebalanced to another node.
    let callbacks = node1_addresses.iter().map(|address| {
        let before = phone.calls().len();
        let callback = psap.call(*address, "4008");
        (phone.incoming(before, DEADLINE).expect("the callback rings"), callback)
    });
    let callbacks: Vec<(Call, Call)> = callbacks.collect();
    eventually(DEADLINE, "REGISTER is answered", || {
        phone.register(node1_addresses[0], 600).filter(|status| *status == 200)
    });
    cluster.restart_without_waiting(2);
    cluster.restart_without_waiting(3);
    assert_eq!(committed_cdrs(&cluster, 1), ["112 answered"]);
    for ((answered, callback), address) in callbacks.iter().zip(&node1_addresses) {
        eventually(DEADLINE, "the address stays on node 1", || (cluster.holder(*address) == 1).then_some(()));
        assert_audio(answered, callback);
        callback.hang_up();
        answered.ended(DEADLINE).expect("the BYE is relayed");
    }
    assert_eq!(committed_cdrs(&cluster, 1 + node1_addresses.len())[1..], vec!["1001 answered"; node1_addresses.len()]);
    await_alarm(&cluster, 2, "SW0681");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn emergency_journal_survives_a_mid_call_crash() {
    let (mut cluster, psap, phone) = start();
    let service = service_of(&cluster, 1);
    cluster.kill(2);
    cluster.kill(3);
    await_alarm(&cluster, 1, "SW0605");
    let call = phone.call(service, "112");
    assert_audio(&call, &psap.incoming(0, DEADLINE).expect("the PSAP rings"));
    cluster.kill(1);
    cluster.restart_all_with(&[]);
    assert_eq!(committed_cdrs(&cluster, 1), ["112 node_lost"]);
}

#[test]
fn surviving_node_registers_with_carrier_for_callback() {
    let (mut cluster, carrier, phone) = registration::start(120, "auth = \"register\"");
    let contact = eventually(DEADLINE, "the trunk registers", || carrier.contacts().pop());
    let registered = cluster.sip().iter().find(|address| contact.contains(&address.ip().to_string()));
    let survivor = cluster.holder(*registered.expect("the contact is a service address")) % 3 + 1;
    let service = service_of(&cluster, survivor);
    for node in [survivor % 3 + 1, (survivor + 1) % 3 + 1] {
        cluster.kill_process(node);
    }
    // Call immediately, before the lease expires.
    let call = phone.call(service, "112");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    eventually(DEADLINE, "the contact moves", || carrier.contacts().pop().filter(|current| *current != contact));
    let status = |number| carrier.call(registration::sbc_ip(), number, DEADLINE);
    assert_eq!((status("+4930555401002"), status("+4930555401001")), (Some(503), Some(200)));
}
