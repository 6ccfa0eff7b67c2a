//! Phones that crash mid-call, and a phone that floods its call with re-INVITEs.

use std::time::Duration;

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::{Running, Sipp};

use crate::failover::reinvite::hears;

/// The surviving party is released within this time.
const HALF_A_MINUTE: Duration = Duration::from_secs(30);

const AT_ONCE: Policy = Policy::Answer { after: Duration::ZERO, talk: None };

fn phone(cluster: &Cluster, user: &str, tone_hz: u32) -> Phone {
    let address = "127.0.0.76".parse().expect("an address");
    let phone = Phone::new(address, user, &cluster.password(user), tone_hz);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
    phone
}

/// Simulates a phone that crashes and restarts immediately on the same port: it answers OPTIONS, but has lost its
/// dialogs.
fn restarted(cluster: &Cluster, phone: Phone) -> Phone {
    let (address, user, hz) = (phone.address(), phone.user().to_owned(), phone.tone_hz());
    drop(phone);
    let again = Phone::at(address, &user, &cluster.password(&user), hz);
    assert_eq!(again.register(cluster.service(0), 600), Some(200), "{user}");
    again
}

/// Connects a customer to an agent. Returns their phones, the agent's first, and the customer's call.
fn served(cluster: &Cluster) -> ([Phone; 2], Call) {
    let agent = phone(cluster, "1001", 620);
    agent.set_policy(AT_ONCE);
    let (code, _, error) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{error}");
    let address = "127.0.0.78".parse().expect("an address");
    let customer = Phone::new(address, "5550001", "", 440);
    let call = customer.call(cluster.service(0), "4008");
    let talks = call.wait(HALF_A_MINUTE, |_| call.audio().hears(620));
    talks.expect("the agent takes the call");
    ([agent, customer], call)
}

/// Starts a caller that never sends RTP and does not advertise its capabilities. Returns it, the callee's phone and the
/// answered call.
fn never_heard(cluster: &Cluster) -> (Running, Phone, Call) {
    let called = phone(cluster, "1009", 800);
    called.set_policy(AT_ONCE);
    let password = cluster.password("1008");
    let login = format!("[authentication username=1008 password={password}]");
    let place = "127.0.0.79:6079".parse().expect("an address");
    let caller = Sipp::new("call_auth", place)
        .to(cluster.service(0), "0")
        .rows([format!("1008;{login};1009")])
        .key("talk_ms", "90000")
        .timeout(2 * HALF_A_MINUTE)
        .start();
    let taken = called.incoming(0, DEADLINE).expect("it rings");
    let talks = taken.wait(DEADLINE, |view| view.phase == Phase::Up);
    talks.expect("the phone has answered");
    (caller, called, taken)
}

#[test]
fn party_is_told_when_the_other_phone_has_died() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let caller = phone(&cluster, "1003", 440);
    let crashing = phone(&cluster, "1004", 620);
    crashing.set_policy(AT_ONCE);
    let secret = cluster.password("1005");
    let mut dying = Baresip::start(&Account {
        address: "127.0.0.77".parse().expect("an address"),
        port: 0,
        server: Some(server),
        user: "1005",
        password: &secret,
        transport: "tcp",
        tone_hz: 880,
        answers: true,
    });
    assert!(dying.registers(DEADLINE), "{}", dying.log());
    let talks = [("1004", 620), ("1005", 880)].map(|(number, hz)| {
        let call = caller.call(server, number);
        assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
        hears(&call, hz, number);
        (number, call)
    });

    let (mute, _called, taken) = never_heard(&cluster);
    let ([agent, _customer], served) = served(&cluster);

    let leaving = phone(&cluster, "1006", 500);
    let rung = phone(&cluster, "1007", 700);
    leaving.call(server, "1007");
    let ring = rung.incoming(0, DEADLINE).expect("it rings");
    eventually(DEADLINE, "the caller is probed with OPTIONS", || (leaving.options_seen() > 0).then_some(()));

    // Two phones restart immediately. Another stays down and refuses connections. The last one's call has not been
    // answered yet.
    let _again = [crashing, agent].map(|phone| restarted(&cluster, phone));
    served.audio().forget();
    drop(dying);
    drop(leaving);
    drop(mute);
    for (number, call) in talks {
        // The announcement plays before the BYE.
        let told = call.ended(HALF_A_MINUTE + DEADLINE);
        let told = told.unwrap_or_else(|| panic!("{number}: {:?}", call.view()));
        assert!(told.ended_by_peer, "{number}: {told:?}");
    }
    let told = taken.ended(HALF_A_MINUTE);
    assert!(told.is_some(), "the silent caller's call was not released: {:?}", taken.view());
    let told = ring.ended(HALF_A_MINUTE);
    assert!(told.is_some(), "still ringing after the caller vanished: {:?}", ring.view());
    let waits = served.wait(HALF_A_MINUTE, |_| served.audio().hears(MUSIC_HZ));
    waits.unwrap_or_else(|| panic!("the customer was not requeued: {:?}", served.view()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn phone_that_changes_its_call_without_pause_is_refused() {
    let cluster = Cluster::single("basic.toml");
    let caller = phone(&cluster, "1003", 440);
    let called = phone(&cluster, "1004", 620);
    called.set_policy(AT_ONCE);
    let call = caller.call(cluster.service(0), "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let changes = (0..20).flat_map(|_| [call.hold(), call.resume()]);
    let statuses: Vec<Option<u16>> = changes.collect();
    assert!(statuses.iter().take(12).all(|one| *one == Some(200)), "{statuses:?}");
    assert!(statuses.contains(&Some(500)), "{statuses:?}");
    // Transfers share this rate limit, which may have refilled by one request by now.
    let refused = (0..3).any(|_| call.refer("999") == Some(500));
    assert!(refused, "a transfer is refused too");
    assert_eq!(call.view().phase, Phase::Up);
    hears(&call, 620, "the call continues");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
