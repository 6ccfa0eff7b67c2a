//! Phones that crash mid-call, and a phone that floods its call with re-INVITEs.

use std::time::Duration;

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::{Running, Sipp};

use crate::failover::reinvite::assert_tone;

/// The surviving party is released within this time.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(30);

const AUTO_ANSWER: Policy = Policy::Answer { after: Duration::ZERO, talk_time: None };

fn phone(cluster: &Cluster, user: &str, tone_hz: u32) -> Phone {
    let address = "127.0.0.76".parse().expect("an address");
    let phone = Phone::new(address, user, &cluster.password(user), tone_hz);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
    phone
}

/// Simulates a phone that crashes and restarts immediately on the same port: it answers OPTIONS, but has lost its
/// dialogs.
fn restart(cluster: &Cluster, phone: Phone) -> Phone {
    let (address, user, hz) = (phone.address(), phone.user().to_owned(), phone.tone_hz());
    drop(phone);
    let restarted = Phone::at(address, &user, &cluster.password(&user), hz);
    assert_eq!(restarted.register(cluster.service(0), 600), Some(200), "{user}");
    restarted
}

/// Connects a customer to an agent. Returns their phones, the agent's first, and the customer's call.
fn connect_to_agent(cluster: &Cluster) -> ([Phone; 2], Call) {
    let agent = phone(cluster, "1001", 620);
    agent.set_policy(AUTO_ANSWER);
    let (code, _, error) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{error}");
    let address = "127.0.0.78".parse().expect("an address");
    let customer = Phone::new(address, "5550001", "", 440);
    let call = customer.call(cluster.service(0), "4008");
    let connected = call.wait(DETECTION_TIMEOUT, |_| call.audio().detects_tone(620));
    connected.expect("the agent takes the call");
    ([agent, customer], call)
}

/// Starts a caller that never sends RTP and does not advertise its capabilities. Returns it, the callee's phone and the
/// answered call.
fn start_silent_caller(cluster: &Cluster) -> (Running, Phone, Call) {
    let callee = phone(cluster, "1009", 800);
    callee.set_policy(AUTO_ANSWER);
    let password = cluster.password("1008");
    let login = format!("[authentication username=1008 password={password}]");
    let local = "127.0.0.79:6079".parse().expect("an address");
    let caller = Sipp::new("call_auth", local)
        .to(cluster.service(0), "0")
        .rows([format!("1008;{login};1009")])
        .key("talk_ms", "90000")
        .timeout(2 * DETECTION_TIMEOUT)
        .start();
    let answered = callee.incoming(0, DEADLINE).expect("it rings");
    let connected = answered.wait(DEADLINE, |view| view.phase == Phase::Up);
    connected.expect("the phone has answered");
    (caller, callee, answered)
}

#[test]
fn call_is_released_when_the_far_end_crashes() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let caller = phone(&cluster, "1003", 440);
    let crashing = phone(&cluster, "1004", 620);
    crashing.set_policy(AUTO_ANSWER);
    let secret = cluster.password("1005");
    let mut dying = Baresip::start(&Account {
        address: "127.0.0.77".parse().expect("an address"),
        port: 0,
        server: Some(server),
        user: "1005",
        password: &secret,
        transport: "tcp",
        tone_hz: 880,
        auto_answer: true,
    });
    assert!(dying.wait_registered(DEADLINE), "{}", dying.log());
    let calls = [("1004", 620), ("1005", 880)].map(|(number, hz)| {
        let call = caller.call(server, number);
        assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
        assert_tone(&call, hz, number);
        (number, call)
    });

    let (silent_caller, _callee, answered) = start_silent_caller(&cluster);
    let ([agent, _customer], queue_call) = connect_to_agent(&cluster);

    let vanishing_caller = phone(&cluster, "1006", 500);
    let ringing_phone = phone(&cluster, "1007", 700);
    vanishing_caller.call(server, "1007");
    let ringing = ringing_phone.incoming(0, DEADLINE).expect("it rings");
    eventually(DEADLINE, "the caller is probed with OPTIONS", || (vanishing_caller.options_count() > 0).then_some(()));

    // The crashed callee and the agent restart immediately. The baresip phone stays down and refuses connections. The
    // caller of the ringing call and the silent caller disappear.
    let _restarted = [crashing, agent].map(|phone| restart(&cluster, phone));
    queue_call.audio().clear_samples();
    drop(dying);
    drop(vanishing_caller);
    drop(silent_caller);
    for (number, call) in calls {
        // The announcement plays before the BYE.
        let view = call.ended(DETECTION_TIMEOUT + DEADLINE);
        let view = view.unwrap_or_else(|| panic!("{number}: {:?}", call.view()));
        assert!(view.ended_by_peer, "{number}: {view:?}");
    }
    let view = answered.ended(DETECTION_TIMEOUT);
    assert!(view.is_some(), "the silent caller's call was not released: {:?}", answered.view());
    let view = ringing.ended(DETECTION_TIMEOUT);
    assert!(view.is_some(), "still ringing after the caller vanished: {:?}", ringing.view());
    let requeued = queue_call.wait(DETECTION_TIMEOUT, |_| queue_call.audio().detects_tone(MUSIC_HZ));
    requeued.unwrap_or_else(|| panic!("the customer was not requeued: {:?}", queue_call.view()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn reinvite_flood_is_rate_limited() {
    let cluster = Cluster::single("basic.toml");
    let caller = phone(&cluster, "1003", 440);
    let callee = phone(&cluster, "1004", 620);
    callee.set_policy(AUTO_ANSWER);
    let call = caller.call(cluster.service(0), "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let changes = (0..20).flat_map(|_| [call.hold(), call.resume()]);
    let statuses: Vec<Option<u16>> = changes.collect();
    assert!(statuses.iter().take(12).all(|status| *status == Some(200)), "{statuses:?}");
    assert!(statuses.contains(&Some(500)), "{statuses:?}");
    // Transfers share this rate limit, which may have refilled by one request by now.
    let refused = (0..3).any(|_| call.refer("999") == Some(500));
    assert!(refused, "a transfer is refused too");
    assert_eq!(call.view().phase, Phase::Up);
    // The last request that the limit let through may have been a hold.
    eventually(DEADLINE, "the limit refills", || (call.resume() == Some(200)).then_some(()));
    assert_tone(&call, 620, "the call continues");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
