//! Floating service addresses on one network: each node adds its addresses to its interface and announces them, so
//! failover is transparent to phones.
//!
//! Three nodes run in network namespaces on one bridge, and the phones in a fourth. Without the privileges for that,
//! each test reports that it was skipped.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{MUSIC_HZ, node_number};
use strowger_tests::latency;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, floating, phone_ip};
use strowger_tests::netns_host::NetnsHost;
use strowger_tests::phone::message::response_to;
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// The carrier's host.
const CARRIER: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 73, 0, 120));
/// An upper bound on how long a service address stays on a host after its daemon dies.
const ADDRESS_EXPIRY_MAX: Duration = Duration::from_secs(8);

fn site() -> Site {
    let carrier = format!(
        r#"[[trunk]]
name = "carrier"
destinations = ["sip:{CARRIER}:5070"]
sources = ["{CARRIER}/32"]
auth = "ip"
channels = 2
qualify_s = 0

[[route]]
prefix = "9"
strip = 1
trunk = "carrier"
"#
    );
    Site::new(FailoverMode::Address, (1..=3).map(floating)).append(&carrier).with_one_agent()
}

/// An auto-answering phone registered through service address number `index`.
fn phone(index: u8, user: &str, hz: u32) -> Phone {
    let phone = Phone::new(phone_ip(), user, &secret(user), hz);
    assert_eq!(phone.register(floating(index), 600), Some(200), "{user}");
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    phone
}

fn assert_tone(call: &Call, hz: u32, label: &str) {
    call.wait(DEADLINE, |_| call.audio().detects_tone(hz))
        .unwrap_or_else(|| panic!("{label}: {:?} {:?}", call.view(), call.audio().counts()));
}

/// The number of the node that holds a service address.
fn holder(cluster: &NetnsCluster, address: u8) -> u8 {
    let expected = floating(address).ip().to_string();
    eventually(DEADLINE, "the address has a holder", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        let holder_node = nodes.iter().find(|node| {
            let addresses = node["service_addresses"].as_array();
            node["state"] == "up" && addresses.is_some_and(|addresses| addresses.iter().any(|held| *held == *expected))
        });
        u8::try_from(node_number(&holder_node?["id"])?).ok()
    })
}

fn assert_one_cdr(cluster: &NetnsCluster, number: &str) {
    let rows = eventually(DEADLINE, &format!("{number} has a CDR"), || {
        let rows = cluster.any_api().cdrs()?;
        let matching = rows.into_iter().filter(|row| row["from"] == number);
        let rows: Vec<Value> = matching.collect();
        (!rows.is_empty()).then_some(rows)
    });
    assert_eq!(rows.len(), 1, "{rows:#?}");
    assert_eq!(rows[0]["disposition"], "answered", "{rows:#?}");
}

#[test]
fn address_failover_is_transparent_to_phones() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let index = (1..=3).find(|index| holder(&cluster, *index) == victim);
    let index = index.expect("each node holds an address");

    println!("one connected and one queued call, both via node {victim}, the leader");
    let (caller, callee) = (phone(index, "1007", 440), phone(index, "1008", 620));
    let caller_leg = caller.call(floating(index), "1008");
    assert!(caller_leg.answered(DEADLINE), "{:?}", caller_leg.view());
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee received the call");
    assert_tone(&caller_leg, 620, "audio to the caller");
    assert_tone(&callee_leg, 440, "audio to the callee");
    let queue_caller = Phone::new(phone_ip(), "5550001", "", 500);
    let queued = queue_caller.call(floating(index), "4008");
    assert!(queued.answered(DEADLINE), "{:?}", queued.view());
    assert_tone(&queued, MUSIC_HZ, "music in the queue");

    println!("node {victim} is killed; its host stays up and still has the address");
    let legs = [&caller_leg, &callee_leg, &queued];
    for call in legs {
        call.audio().reset();
    }
    cluster.kill(victim);
    for (call, hz) in [(&caller_leg, 620), (&callee_leg, 440), (&queued, MUSIC_HZ)] {
        call.audio().clear_samples();
        assert_tone(call, hz, "audio after the failover");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms");
        let view = call.view();
        let peer_ip = view.peer_audio.map(|audio| audio.ip());
        assert_eq!(peer_ip, Some(floating(index).ip()), "the media address is unchanged: {view:?}");
    }
    let new_holder = holder(&cluster, index);
    assert_ne!(new_holder, victim);

    println!("the address expires on the dead daemon's host");
    let remaining = latency::measure(ADDRESS_EXPIRY_MAX, "the address expires on the old host", || {
        let addresses = cluster.addresses(victim);
        (!addresses.contains(&floating(index).ip())).then_some(addresses)
    });
    assert!(cluster.addresses(new_holder).contains(&floating(index).ip()), "{remaining:?}");
    for call in legs {
        call.audio().clear_samples();
    }
    assert_tone(&caller_leg, 620, "audio after the address has expired");

    println!("the node restarts and acquires an address again");
    cluster.run(victim);
    cluster.wait_for_addresses();
    let agent = phone(index, "1001", 700);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
    assert_tone(&queued, 700, "audio from the agent");
    assert_tone(&offer, 500, "audio from the caller");
    assert_eq!(caller_leg.hold(), Some(200));
    assert_tone(&callee_leg, MUSIC_HZ, "music on hold");
    assert_eq!(caller_leg.resume(), Some(200));
    assert_tone(&callee_leg, 440, "audio after resume");
    callee_leg.hang_up();
    caller_leg.ended(DEADLINE).expect("the caller receives a BYE");
    queued.hang_up();
    let view = offer.ended(DEADLINE).expect("the agent receives a BYE");
    assert_eq!(view.phase, Phase::Ended);
    for number in ["1007", "5550001"] {
        assert_one_cdr(&cluster, number);
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn tls_caller_behind_nat_has_audio_after_failover() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let home = NetnsHost::behind_nat(phone_ip()).expect("a network behind a NAT");
    let account = Account {
        address: home.address(),
        port: 0,
        server: Some(floating(1)),
        user: "1005",
        password: &secret("1005"),
        transport: "tls",
        tone_hz: 440,
        auto_answer: false,
    };
    let mut nat_phone = home.enter(|| Baresip::start(&account));
    assert!(nat_phone.wait_registered(DEADLINE), "{}", nat_phone.log());
    let public_phone = phone(1, "1006", 620);
    nat_phone.dial(&format!("sip:1006@{}", floating(1).ip()));
    let call = public_phone.incoming(0, DEADLINE).expect("the callee rings");
    assert_tone(&call, 440, "audio from the caller");

    let victim = holder(&cluster, 1);
    cluster.kill(victim);
    eventually(DEADLINE, "the address fails over", || (holder(&cluster, 1) != victim).then_some(()));
    let before = nat_phone.tone_windows(620);
    eventually(DEADLINE, "the caller still receives audio", || {
        (nat_phone.tone_windows(620) >= before + 10).then_some(())
    });
    call.audio().clear_samples();
    assert_tone(&call, 440, "audio from the caller after the failover");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_through_nat_and_carrier_firewall_survive_failover() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let index = (1..=3).find(|index| holder(&cluster, *index) == victim);
    let index = index.expect("each node holds an address");
    let home = NetnsHost::behind_nat(phone_ip()).expect("a network behind a NAT");
    let carrier = NetnsHost::behind_firewall(CARRIER, floating(index).ip()).expect("a host behind a firewall");

    println!(
        "a phone behind NAT has calls with a public phone, and with a carrier that accepts only one source address"
    );
    let answer = Policy::Answer { after: Duration::ZERO, talk_time: None };
    let (nat_phone, carrier_phone) = (
        home.enter(|| Phone::new(home.address(), "1005", &secret("1005"), 440)),
        carrier.enter(|| Phone::at((CARRIER, 5_070).into(), "carrier", "", 500)),
    );
    carrier_phone.set_policy(answer);
    nat_phone.set_policy(answer);
    assert_eq!(nat_phone.register(floating(index), 600), Some(200));
    let public_phone = phone(index, "1006", 620);
    let public_leg = public_phone.call(floating(index), "1005");
    assert!(public_leg.answered(DEADLINE), "{:?}", public_leg.view());
    let nat_inbound = nat_phone.incoming(0, DEADLINE).expect("the phone behind NAT rings");
    assert_tone(&public_leg, 440, "audio from behind the NAT");
    assert_tone(&nat_inbound, 620, "audio to the phone behind NAT");
    let nat_outbound = home.enter(|| nat_phone.call(floating(index), "95551234"));
    assert!(nat_outbound.answered(DEADLINE), "{:?}", nat_outbound.view());
    let carrier_leg = carrier_phone.incoming(0, DEADLINE).expect("the carrier receives the call");
    assert_tone(&nat_outbound, 500, "audio from the carrier");
    assert_tone(&carrier_leg, 440, "audio to the carrier");

    println!("node {victim} is killed");
    let legs = [(&public_leg, 440), (&nat_inbound, 620), (&nat_outbound, 500), (&carrier_leg, 440)];
    for (call, _) in legs {
        call.audio().reset();
    }
    cluster.kill(victim);
    assert_ne!(holder(&cluster, index), victim);
    for (call, hz) in legs {
        call.audio().clear_samples();
        assert_tone(call, hz, "audio after the failover");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms");
    }

    println!("hold, resume and hangup from each side; then a new call to the phone behind NAT");
    assert_eq!(nat_inbound.hold(), Some(200));
    assert_tone(&public_leg, MUSIC_HZ, "music on hold");
    assert_eq!(nat_inbound.resume(), Some(200));
    assert_tone(&public_leg, 440, "audio after resume");
    public_leg.hang_up();
    nat_inbound.ended(DEADLINE).expect("the BYE traverses the NAT");
    carrier_leg.hang_up();
    nat_outbound.ended(DEADLINE).expect("the BYE traverses the NAT");
    let new_call = public_phone.call(floating(index), "1005");
    assert!(new_call.answered(DEADLINE), "{:?}", new_call.view());
    assert_tone(&new_call, 440, "the phone behind NAT is reachable at its registered address");
    new_call.hang_up();
    let cdrs = eventually(DEADLINE, "each call has a CDR", || {
        let rows = cluster.any_api().cdrs()?;
        (rows.len() == 3).then_some(rows)
    });
    assert!(cdrs.iter().all(|row| row["disposition"] == "answered"), "{cdrs:#?}");
    let trunks = cluster.any_api().list("/v1/trunks").expect("the trunk list");
    assert_eq!(trunks[0]["in_use"], 0, "{trunks:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn isolated_node_releases_address_announced_by_peer() {
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let isolated = cluster.leader() % 3 + 1;
    let index = (1..=3).find(|index| holder(&cluster, *index) == isolated);
    let index = index.expect("each node holds an address");
    let (caller, callee) = (phone(index, "1007", 440), phone(index, "1008", 620));
    let caller_leg = caller.call(floating(index), "1008");
    assert!(caller_leg.answered(DEADLINE), "{:?}", caller_leg.view());
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee received the call");
    assert_tone(&caller_leg, 620, "audio to the caller");
    assert_tone(&callee_leg, 440, "audio to the callee");
    let tcp_phone = Phone::over_tcp(phone_ip(), floating(index), "1009", &secret("1009"));
    tcp_phone.set_policy(Policy::Reject(486));
    eventually(DEADLINE, "the TCP phone registers", || (tcp_phone.registrations() == 1).then_some(()));

    println!("node {isolated} is partitioned from its peers; phones still reach every node");
    for call in [&caller_leg, &callee_leg] {
        call.audio().reset();
    }
    cluster.isolate(isolated);
    eventually(DEADLINE, "the node releases its address", || {
        let message = "another node announced this service address; releasing it";
        let log = cluster.log(isolated);
        let is_logged = log.iter().any(|event| event["fields"]["message"] == message);
        (is_logged && !cluster.addresses(isolated).contains(&floating(index).ip())).then_some(())
    });
    for (call, hz) in [(&caller_leg, 620), (&callee_leg, 440)] {
        call.audio().clear_samples();
        assert_tone(call, hz, "audio via the new holder");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms");
    }

    println!("the TCP phone's stale connection is reset, and it is reachable again");
    let other = phone(index, "1010", 500);
    eventually(DEADLINE, "the TCP phone receives a call", || {
        let refused = other.call(floating(index), "1009").ended(DEADLINE);
        refused.filter(|_| !tcp_phone.calls().is_empty())
    });
    assert!(tcp_phone.registrations() > 1, "over a new connection");

    println!("after the partition heals, the call has one owner and one CDR");
    cluster.rejoin(isolated);
    cluster.wait_for_addresses();
    callee_leg.hang_up();
    caller_leg.ended(DEADLINE).expect("the caller receives a BYE");
    assert_one_cdr(&cluster, "1007");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn phone_ringing_over_lost_connection_is_not_reported_busy() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader() % 3 + 1;
    let index = (1..=3).find(|index| holder(&cluster, *index) == victim);
    let index = index.expect("each node holds an address");
    let callee = Phone::over_tcp(phone_ip(), floating(index), "1009", &secret("1009"));
    // The phone responds with busy until the first INVITE has been cancelled.
    let mut is_ringing = false;
    callee.set_script(move |request| {
        is_ringing &= request.method() != Some("CANCEL");
        let is_busy = request.method() == Some("INVITE") && std::mem::replace(&mut is_ringing, true);
        is_busy.then(|| response_to(request, 486))
    });
    eventually(DEADLINE, "the callee registers", || (callee.registrations() == 1).then_some(()));
    let caller = phone(index, "1007", 440);
    let call = caller.call(floating(index), "1009");
    let ringing = call.wait(DEADLINE, |view| view.phase == Phase::Ringing);
    ringing.expect("the caller gets ringback");
    cluster.power_off(victim);
    eventually(DEADLINE, "the callee gets a new INVITE", || (callee.calls().len() == 2).then_some(()));
    // Use a registration as a barrier: a rejection of the call would have been committed before it.
    assert_eq!(caller.register(floating(index), 600), Some(200));
    call.hang_up();
    let status = call.ended(DEADLINE).expect("the call is cancelled").status;
    assert_eq!(status, Some(487), "the call was still ringing");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
