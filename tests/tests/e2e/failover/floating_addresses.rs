//! Floating service addresses on one network: each node adds its addresses to its interface and announces them, so
//! failover is transparent to phones.
//!
//! Three nodes run in network namespaces on one bridge, and the phones in a fourth. Without the privileges for that,
//! each test reports that it was skipped.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use serde_json::Value;
use strowger_tests::apart::site::{Site, Takeover, passwords, secret};
use strowger_tests::apart::{Apart, moving, phones};
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::behind::Behind;
use strowger_tests::cluster::{MUSIC_HZ, node_number};
use strowger_tests::latency;
use strowger_tests::phone::message::response_to;
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// The carrier's host.
const CARRIER: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 73, 0, 120));
/// Longer than an address stays on the host after its daemon dies.
const EXPIRED: Duration = Duration::from_secs(8);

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
    Site::new(Takeover::Address, (1..=3).map(moving)).and(&carrier).with_one_agent()
}

/// An auto-answering phone registered through service address number `index`.
fn phone(at: u8, user: &str, hz: u32) -> Phone {
    let phone = Phone::new(phones(), user, &secret(user), hz);
    assert_eq!(phone.register(moving(at), 600), Some(200), "{user}");
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    phone
}

fn hears(call: &Call, hz: u32, what: &str) {
    call.wait(DEADLINE, |_| call.audio().hears(hz))
        .unwrap_or_else(|| panic!("{what}: {:?} {:?}", call.view(), call.audio().counts()));
}

/// The number of the node that holds a service address.
fn holder(cluster: &Apart, address: u8) -> u8 {
    let wanted = moving(address).ip().to_string();
    eventually(DEADLINE, "the address has a holder", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        let holds = nodes.iter().find(|node| {
            let held = node["service_addresses"].as_array();
            node["state"] == "up" && held.is_some_and(|held| held.iter().any(|at| *at == *wanted))
        });
        u8::try_from(node_number(&holds?["id"])?).ok()
    })
}

fn one_record(cluster: &Apart, number: &str) {
    let rows = eventually(DEADLINE, &format!("{number} has a CDR"), || {
        let rows = cluster.any_api().cdrs()?;
        let own = rows.into_iter().filter(|row| row["from"] == number);
        let rows: Vec<Value> = own.collect();
        (!rows.is_empty()).then_some(rows)
    });
    assert_eq!(rows.len(), 1, "{rows:#?}");
    assert_eq!(rows[0]["disposition"], "answered", "{rows:#?}");
}

#[test]
fn address_moves_to_another_machine_unnoticed_by_phones() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let at = (1..=3).find(|at| holder(&cluster, *at) == victim);
    let at = at.expect("each node holds an address");

    println!("one connected and one queued call, both via node {victim}, the leader");
    let (caller, called) = (phone(at, "1007", 440), phone(at, "1008", 620));
    let talking = caller.call(moving(at), "1008");
    assert!(talking.answered(DEADLINE), "{:?}", talking.view());
    let talked_to = called.incoming(0, DEADLINE).expect("the callee received the call");
    hears(&talking, 620, "audio to the caller");
    hears(&talked_to, 440, "audio to the callee");
    let first = Phone::new(phones(), "5550001", "", 500);
    let waiting = first.call(moving(at), "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());
    hears(&waiting, MUSIC_HZ, "music in the queue");

    println!("node {victim} is killed; its host stays up and still has the address");
    let stand = [&talking, &talked_to, &waiting];
    for call in stand {
        call.audio().reset();
    }
    cluster.kill(victim);
    for (call, hz) in [(&talking, 620), (&talked_to, 440), (&waiting, MUSIC_HZ)] {
        call.audio().forget();
        hears(call, hz, "audio after the failover");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms");
        let view = call.view();
        let told = view.peer_audio.map(|audio| audio.ip());
        assert_eq!(told, Some(moving(at).ip()), "the media address is unchanged: {view:?}");
    }
    let new = holder(&cluster, at);
    assert_ne!(new, victim);

    println!("the address expires on the dead daemon's host");
    let lost = latency::measure(EXPIRED, "the address expires on the old host", || {
        let addresses = cluster.addresses(victim);
        (!addresses.contains(&moving(at).ip())).then_some(addresses)
    });
    assert!(cluster.addresses(new).contains(&moving(at).ip()), "{lost:?}");
    for call in stand {
        call.audio().forget();
    }
    hears(&talking, 620, "audio after the address has expired");

    println!("the node restarts and acquires an address again");
    cluster.run(victim);
    cluster.wait_at_home();
    let agent = phone(at, "1001", 700);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
    hears(&waiting, 700, "audio from the agent");
    hears(&offer, 500, "audio from the caller");
    assert_eq!(talking.hold(), Some(200));
    hears(&talked_to, MUSIC_HZ, "music on hold");
    assert_eq!(talking.resume(), Some(200));
    hears(&talked_to, 440, "audio after resume");
    talked_to.hang_up();
    talking.ended(DEADLINE).expect("the caller receives a BYE");
    waiting.hang_up();
    let view = offer.ended(DEADLINE).expect("the agent receives a BYE");
    assert_eq!(view.phase, Phase::Ended);
    for number in ["1007", "5550001"] {
        one_record(&cluster, number);
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn caller_over_tls_behind_a_nat_is_heard_after_a_takeover() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let home = Behind::nat(phones()).expect("a network behind a NAT");
    let account = Account {
        address: home.address(),
        port: 0,
        server: Some(moving(1)),
        user: "1005",
        password: &secret("1005"),
        transport: "tls",
        tone_hz: 440,
        answers: false,
    };
    let mut inside = home.enter(|| Baresip::start(&account));
    assert!(inside.registers(DEADLINE), "{}", inside.log());
    let outside = phone(1, "1006", 620);
    inside.dial(&format!("sip:1006@{}", moving(1).ip()));
    let call = outside.incoming(0, DEADLINE).expect("the callee rings");
    hears(&call, 440, "audio from the caller");

    let victim = holder(&cluster, 1);
    cluster.kill(victim);
    eventually(DEADLINE, "the address fails over", || (holder(&cluster, 1) != victim).then_some(()));
    let before = inside.tenths_of(620);
    eventually(DEADLINE, "the caller still receives audio", || (inside.tenths_of(620) >= before + 10).then_some(()));
    call.audio().forget();
    hears(&call, 440, "audio from the caller after the failover");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_phone_behind_a_nat_and_a_carrier_of_one_address_talk_on() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let at = (1..=3).find(|at| holder(&cluster, *at) == victim);
    let at = at.expect("each node holds an address");
    let home = Behind::nat(phones()).expect("a network behind a NAT");
    let carrier = Behind::filter(CARRIER, moving(at).ip()).expect("a host behind a firewall");

    println!("a phone behind NAT has calls with a public phone, and with a carrier that accepts only one source address");
    let answer = Policy::Answer { after: Duration::ZERO, talk: None };
    let (inside, far) = (
        home.enter(|| Phone::new(home.address(), "1005", &secret("1005"), 440)),
        carrier.enter(|| Phone::at((CARRIER, 5_070).into(), "carrier", "", 500)),
    );
    far.set_policy(answer);
    inside.set_policy(answer);
    assert_eq!(inside.register(moving(at), 600), Some(200));
    let outside = phone(at, "1006", 620);
    let called = outside.call(moving(at), "1005");
    assert!(called.answered(DEADLINE), "{:?}", called.view());
    let calling_in = inside.incoming(0, DEADLINE).expect("the phone behind NAT rings");
    hears(&called, 440, "audio from behind the NAT");
    hears(&calling_in, 620, "audio to the phone behind NAT");
    let calling_out = home.enter(|| inside.call(moving(at), "95551234"));
    assert!(calling_out.answered(DEADLINE), "{:?}", calling_out.view());
    let at_carrier = far.incoming(0, DEADLINE).expect("the carrier receives the call");
    hears(&calling_out, 500, "audio from the carrier");
    hears(&at_carrier, 440, "audio to the carrier");

    println!("node {victim} is killed");
    let stand = [(&called, 440), (&calling_in, 620), (&calling_out, 500), (&at_carrier, 440)];
    for (call, _) in stand {
        call.audio().reset();
    }
    cluster.kill(victim);
    assert_ne!(holder(&cluster, at), victim);
    for (call, hz) in stand {
        call.audio().forget();
        hears(call, hz, "audio after the failover");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms");
    }

    println!("hold, resume and hangup from each side; then a new call to the phone behind NAT");
    assert_eq!(calling_in.hold(), Some(200));
    hears(&called, MUSIC_HZ, "music on hold");
    assert_eq!(calling_in.resume(), Some(200));
    hears(&called, 440, "audio after resume");
    called.hang_up();
    calling_in.ended(DEADLINE).expect("the BYE traverses the NAT");
    at_carrier.hang_up();
    calling_out.ended(DEADLINE).expect("the BYE traverses the NAT");
    let again = outside.call(moving(at), "1005");
    assert!(again.answered(DEADLINE), "{:?}", again.view());
    hears(&again, 440, "the phone behind NAT is reachable at its registered address");
    again.hang_up();
    let calls = eventually(DEADLINE, "each call has a CDR", || {
        let rows = cluster.any_api().cdrs()?;
        (rows.len() == 3).then_some(rows)
    });
    assert!(calls.iter().all(|row| row["disposition"] == "answered"), "{calls:#?}");
    let trunks = cluster.any_api().list("/v1/trunks").expect("the trunk list");
    assert_eq!(trunks[0]["in_use"], 0, "{trunks:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn node_cut_off_yields_address_that_another_announces() {
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let alone = cluster.leader() % 3 + 1;
    let at = (1..=3).find(|at| holder(&cluster, *at) == alone);
    let at = at.expect("each node holds an address");
    let (caller, called) = (phone(at, "1007", 440), phone(at, "1008", 620));
    let talking = caller.call(moving(at), "1008");
    assert!(talking.answered(DEADLINE), "{:?}", talking.view());
    let talked_to = called.incoming(0, DEADLINE).expect("the callee received the call");
    hears(&talking, 620, "audio to the caller");
    hears(&talked_to, 440, "audio to the callee");
    let idle = Phone::over_tcp(phones(), moving(at), "1009", &secret("1009"));
    idle.set_policy(Policy::Refuse(486));
    eventually(DEADLINE, "the TCP phone registers", || (idle.registrations() == 1).then_some(()));

    println!("node {alone} is partitioned from its peers; phones still reach every node");
    for call in [&talking, &talked_to] {
        call.audio().reset();
    }
    cluster.isolate(alone);
    eventually(DEADLINE, "the node releases its address", || {
        let said = "another node announced this service address; releasing it";
        let log = cluster.log(alone);
        let said = log.iter().any(|event| event["fields"]["message"] == said);
        (said && !cluster.addresses(alone).contains(&moving(at).ip())).then_some(())
    });
    for (call, hz) in [(&talking, 620), (&talked_to, 440)] {
        call.audio().forget();
        hears(call, hz, "audio via the new holder");
        let gap = call.audio().counts().gap_max.as_millis();
        println!("  audio gap of {gap} ms");
    }

    println!("the TCP phone's stale connection is reset, and it is reachable again");
    let other = phone(at, "1010", 500);
    eventually(DEADLINE, "the TCP phone receives a call", || {
        let refused = other.call(moving(at), "1009").ended(DEADLINE);
        refused.filter(|_| !idle.calls().is_empty())
    });
    assert!(idle.registrations() > 1, "over a new connection");

    println!("after the partition heals, the call has one owner and one CDR");
    cluster.rejoin(alone);
    cluster.wait_at_home();
    talked_to.hang_up();
    talking.ended(DEADLINE).expect("the caller receives a BYE");
    one_record(&cluster, "1007");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn phone_that_rang_over_a_lost_connection_is_not_found_busy() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader() % 3 + 1;
    let at = (1..=3).find(|at| holder(&cluster, *at) == victim);
    let at = at.expect("each node holds an address");
    let called = Phone::over_tcp(phones(), moving(at), "1009", &secret("1009"));
    // The phone responds with busy until the first INVITE has been cancelled.
    let mut is_ringing = false;
    called.set_script(move |request| {
        is_ringing &= request.method() != Some("CANCEL");
        let is_busy = request.method() == Some("INVITE") && std::mem::replace(&mut is_ringing, true);
        is_busy.then(|| response_to(request, 486))
    });
    eventually(DEADLINE, "the callee registers", || (called.registrations() == 1).then_some(()));
    let caller = phone(at, "1007", 440);
    let call = caller.call(moving(at), "1009");
    let rings = call.wait(DEADLINE, |view| view.phase == Phase::Ringing);
    rings.expect("the caller gets ringback");
    cluster.pull_plug(victim);
    eventually(DEADLINE, "the callee gets a new INVITE", || (called.calls().len() == 2).then_some(()));
    // A refusal would have been committed before this registration.
    assert_eq!(caller.register(moving(at), 600), Some(200));
    call.hang_up();
    let status = call.ended(DEADLINE).expect("the call is cancelled").status;
    assert_eq!(status, Some(487), "the call was still ringing");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
