//! BLF: subscribers are notified when an extension is ringing, busy or idle, including across failover.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::lamp::{Lamp, Light, attribute, light};
use strowger_tests::phone::message::Message;
use strowger_tests::phone::{Login, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::node_kill::OUTAGE_MAX;

fn local(last: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, last])
}

fn phone(cluster: &Cluster, user: &str, server: SocketAddr) -> Phone {
    let phone = Phone::new(local(81), user, &cluster.password(user), 440);
    assert_eq!(phone.register(server, 600), Some(200), "{user}");
    phone
}

fn lamp(cluster: &Cluster, user: &str, server: SocketAddr) -> Lamp {
    let login = Login::new(user, &cluster.password(user));
    Lamp::new(local(82), login, server)
}

#[test]
fn a_lamp_follows_a_colleague_through_a_call() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let mut lamp = lamp(&cluster, "1005", server);

    println!("SUBSCRIBE requires authentication and a supported event package");
    let mut stranger = Lamp::new(local(82), Login::new("1005", "guess"), server);
    let refused = stranger.subscribe("1004", "dialog", 600);
    assert_eq!(refused.status(), Some(401));
    let unknown = lamp.subscribe("1005", "conference", 600);
    assert_eq!(unknown.status(), Some(489));
    let known = "dialog, presence, message-summary";
    assert_eq!(unknown.header("Allow-Events"), Some(known));
    assert_eq!(lamp.subscribe("1077", "dialog", 600).status(), Some(404));
    let brief = lamp.subscribe("1004", "dialog", 5);
    assert_eq!(brief.status(), Some(423));
    assert_eq!(brief.header("Min-Expires"), Some("30"));

    println!("idle, ringing, busy, idle");
    let (caller, called) = (phone(&cluster, "1003", server), phone(&cluster, "1004", server));
    let granted = lamp.subscribe("1004", "dialog", 600);
    assert_eq!(granted.status(), Some(200), "{granted:?}");
    assert_eq!(granted.header("Expires"), Some("600"));
    let first = lamp.shows(Light::Free, DEADLINE).expect("initial NOTIFY");
    let state = first.message.header("Subscription-State");
    assert!(state.is_some_and(|state| state.starts_with("active;expires=")));
    let begun = Instant::now();
    let call = caller.call(server, "1004");
    let rings = lamp.shows(Light::Rings, DEADLINE).expect("BLF shows ringing");
    println!("  BLF shows ringing {} ms after the INVITE", (rings.at - begun).as_millis());
    let body = &rings.message.body;
    assert_eq!(attribute(body, "direction").as_deref(), Some("recipient"));
    assert!(!body.contains("sip:1003"), "the caller ID is not disclosed: {body}");
    let incoming = called.incoming(0, DEADLINE).expect("the callee rings");
    incoming.answer();
    assert!(call.answered(DEADLINE));
    let talks = lamp.shows(Light::Talks, DEADLINE).expect("BLF shows busy");
    assert!(!talks.message.body.contains("sip:1003"), "the remote party is not disclosed");
    call.hang_up();
    lamp.shows(Light::Free, DEADLINE).expect("BLF shows idle");

    println!("the BLF key picks up the next call");
    let call = caller.call(server, "1004");
    let rings = lamp.shows(Light::Rings, DEADLINE).expect("BLF shows ringing");
    let named = |name| attribute(&rings.message.body, name).expect("dialog-info identifies the call");
    let dialog = format!("{};to-tag={};from-tag={}", named("call-id"), named("local-tag"), named("remote-tag"));
    let picker = phone(&cluster, "1005", server);
    // Pickup is refused until the call has rung for a second.
    let taken = eventually(DEADLINE, "the call is picked up", || {
        let taken = picker.call_for(server, "1004", &dialog);
        taken.answered(DEADLINE).then_some(taken)
    });
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    taken.ended(DEADLINE).expect("the pickup leg ends");
    lamp.shows(Light::Free, DEADLINE).expect("BLF shows idle");

    println!("refresh and unsubscribe");
    let before = lamp.reports().len();
    assert_eq!(lamp.renew(600).status(), Some(200));
    lamp.wait(before, DEADLINE, |_| true).expect("a NOTIFY follows each refresh");
    assert_eq!(lamp.renew(0).status(), Some(200));
    let is_last = |report: &Message| {
        let state = report.header("Subscription-State");
        state.is_some_and(|state| state.starts_with("terminated"))
    };
    lamp.wait(before, DEADLINE, is_last).expect("final NOTIFY");
    assert_eq!(lamp.renew(600).status(), Some(481));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn lamps_show_offers_of_queues_and_forget_lost_phones() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(1);
    let _agent = phone(&cluster, "1001", server);
    let mut lamp = lamp(&cluster, "1005", server);
    assert_eq!(lamp.subscribe("1001", "dialog", 600).status(), Some(200));
    lamp.shows(Light::Free, DEADLINE).expect("initial NOTIFY");
    let (code, _, error) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{error}");
    let customer = Phone::new(local(83), "5550001", "", 440);
    let call = customer.call(server, "4008");
    assert!(call.answered(DEADLINE));
    lamp.shows(Light::Rings, DEADLINE).expect("BLF shows the offer");
    // Some clients use the presence package for their contact list.
    for (extension, basic) in [("1001", "open"), ("1002", "closed")] {
        let mut list = self::lamp(&cluster, "1006", server);
        assert_eq!(list.subscribe(extension, "presence", 600).status(), Some(200));
        let basic = format!("<basic>{basic}</basic>");
        let told = list.wait(0, DEADLINE, |report| report.body.contains(&basic));
        assert!(told.is_some(), "{extension}: {:?}", list.reports());
    }
    // Simulates a phone that has rebooted and lost its subscription.
    lamp.answer_with(481);
    call.hang_up();
    lamp.shows(Light::Free, DEADLINE).expect("one last NOTIFY");
    let gone = lamp.wait(usize::MAX, Duration::from_secs(1), |_| true);
    assert!(gone.is_none());
    assert_eq!(lamp.renew(600).status(), Some(481));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn lamps_are_right_soon_after_a_node_dies() {
    let mut cluster = Cluster::start("basic.toml");
    let leader = cluster.leader();
    let sip = cluster.sip().to_vec();
    let at = |cluster: &Cluster, is_leaders: bool| {
        let mut fitting = sip.iter().filter(|&&address| (cluster.holder(address) == leader) == is_leaders);
        *fitting.next().expect("every node holds an address")
    };
    let (dying, safe) = (at(&cluster, true), at(&cluster, false));
    let [caller, called] = ["1003", "1004"].map(|user| phone(&cluster, user, safe));
    let mut lamp = lamp(&cluster, "1005", dying);
    assert_eq!(lamp.subscribe("1004", "dialog", 600).status(), Some(200));
    let call = caller.call(safe, "1004");
    called.incoming(0, DEADLINE).expect("the callee rings").answer();
    assert!(call.answered(DEADLINE));
    lamp.shows(Light::Talks, DEADLINE).expect("BLF shows busy");

    let (before, killed_at) = (lamp.reports().len(), cluster.kill(leader));
    let told = lamp.wait(before, DEADLINE, |_| true);
    let told = told.expect("the new address holder sends a NOTIFY");
    assert_eq!(light(&told.message), Light::Talks);
    let outage = told.at.saturating_duration_since(killed_at);
    latency::record("BLF recovers", outage, 2 * OUTAGE_MAX);
    call.hang_up();
    lamp.shows(Light::Free, DEADLINE).expect("BLF shows idle");

    // The subscription can still be refreshed within the same dialog.
    assert_eq!(lamp.renew(600).status(), Some(200));
    let call = caller.call(safe, "1004");
    lamp.shows(Light::Rings, DEADLINE).expect("BLF shows ringing again");
    call.hang_up();
    lamp.shows(Light::Free, DEADLINE).expect("BLF shows idle again");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
