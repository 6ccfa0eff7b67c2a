//! BLF: subscribers are notified when an extension is ringing, busy or idle, including across failover.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::blf::{BlfPhone, BlfState, attribute, blf_state};
use strowger_tests::phone::message::Message;
use strowger_tests::phone::{Login, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::node_kill::OUTAGE_MAX;

fn loopback(octet: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, octet])
}

fn phone(cluster: &Cluster, user: &str, server: SocketAddr) -> Phone {
    let phone = Phone::new(loopback(81), user, &cluster.password(user), 440);
    assert_eq!(phone.register(server, 600), Some(200), "{user}");
    phone
}

fn blf_phone(cluster: &Cluster, user: &str, server: SocketAddr) -> BlfPhone {
    let login = Login::new(user, &cluster.password(user));
    BlfPhone::new(loopback(82), login, server)
}

#[test]
fn blf_tracks_an_extension_through_a_call() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let mut watcher = blf_phone(&cluster, "1005", server);

    println!("SUBSCRIBE requires authentication and a supported event package");
    let mut impostor = BlfPhone::new(loopback(82), Login::new("1005", "guess"), server);
    let rejected = impostor.subscribe("1004", "dialog", 600);
    assert_eq!(rejected.status(), Some(401));
    let unknown = watcher.subscribe("1005", "conference", 600);
    assert_eq!(unknown.status(), Some(489));
    let supported = "dialog, presence, message-summary";
    assert_eq!(unknown.header("Allow-Events"), Some(supported));
    assert_eq!(watcher.subscribe("1077", "dialog", 600).status(), Some(404));
    let too_brief = watcher.subscribe("1004", "dialog", 5);
    assert_eq!(too_brief.status(), Some(423));
    assert_eq!(too_brief.header("Min-Expires"), Some("30"));

    println!("idle, ringing, busy, idle");
    let (caller, callee) = (phone(&cluster, "1003", server), phone(&cluster, "1004", server));
    let granted = watcher.subscribe("1004", "dialog", 600);
    assert_eq!(granted.status(), Some(200), "{granted:?}");
    assert_eq!(granted.header("Expires"), Some("600"));
    let first = watcher.wait_for_state(BlfState::Idle, DEADLINE).expect("initial NOTIFY");
    let state = first.message.header("Subscription-State");
    assert!(state.is_some_and(|state| state.starts_with("active;expires=")));
    let started = Instant::now();
    let call = caller.call(server, "1004");
    let ringing = watcher.wait_for_state(BlfState::Ringing, DEADLINE).expect("BLF shows ringing");
    println!("  BLF shows ringing {} ms after the INVITE", (ringing.at - started).as_millis());
    let body = &ringing.message.body;
    assert_eq!(attribute(body, "direction").as_deref(), Some("recipient"));
    assert!(!body.contains("sip:1003"), "the caller ID is not disclosed: {body}");
    let incoming = callee.incoming(0, DEADLINE).expect("the callee rings");
    incoming.answer();
    assert!(call.answered(DEADLINE));
    let busy = watcher.wait_for_state(BlfState::Busy, DEADLINE).expect("BLF shows busy");
    assert!(!busy.message.body.contains("sip:1003"), "the remote party is not disclosed");
    call.hang_up();
    watcher.wait_for_state(BlfState::Idle, DEADLINE).expect("BLF shows idle");

    println!("the BLF key picks up the next call");
    let call = caller.call(server, "1004");
    let ringing = watcher.wait_for_state(BlfState::Ringing, DEADLINE).expect("BLF shows ringing");
    let dialog_attribute = |name| attribute(&ringing.message.body, name).expect("dialog-info identifies the call");
    let dialog = format!(
        "{};to-tag={};from-tag={}",
        dialog_attribute("call-id"),
        dialog_attribute("local-tag"),
        dialog_attribute("remote-tag")
    );
    let picker = phone(&cluster, "1005", server);
    // Pickup is refused until the call has rung for a second.
    let pickup = eventually(DEADLINE, "the call is picked up", || {
        let pickup = picker.call_replacing(server, "1004", &dialog);
        pickup.answered(DEADLINE).then_some(pickup)
    });
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    pickup.ended(DEADLINE).expect("the pickup leg ends");
    watcher.wait_for_state(BlfState::Idle, DEADLINE).expect("BLF shows idle");

    println!("refresh and unsubscribe");
    let before = watcher.notifications().len();
    assert_eq!(watcher.renew(600).status(), Some(200));
    watcher.wait(before, DEADLINE, |_| true).expect("a NOTIFY follows each refresh");
    assert_eq!(watcher.renew(0).status(), Some(200));
    let is_terminated = |notify: &Message| {
        let state = notify.header("Subscription-State");
        state.is_some_and(|state| state.starts_with("terminated"))
    };
    watcher.wait(before, DEADLINE, is_terminated).expect("final NOTIFY");
    assert_eq!(watcher.renew(600).status(), Some(481));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn blf_shows_queue_offers_and_drops_stale_subscriptions() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(1);
    let _agent = phone(&cluster, "1001", server);
    let mut watcher = blf_phone(&cluster, "1005", server);
    assert_eq!(watcher.subscribe("1001", "dialog", 600).status(), Some(200));
    watcher.wait_for_state(BlfState::Idle, DEADLINE).expect("initial NOTIFY");
    let (code, _, error) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{error}");
    let customer = Phone::new(loopback(83), "5550001", "", 440);
    let call = customer.call(server, "4008");
    assert!(call.answered(DEADLINE));
    watcher.wait_for_state(BlfState::Ringing, DEADLINE).expect("BLF shows the offer");
    // Some clients use the presence package for their contact list.
    for (extension, basic) in [("1001", "open"), ("1002", "closed")] {
        let mut presence = self::blf_phone(&cluster, "1006", server);
        assert_eq!(presence.subscribe(extension, "presence", 600).status(), Some(200));
        let basic = format!("<basic>{basic}</basic>");
        let notification = presence.wait(0, DEADLINE, |notify| notify.body.contains(&basic));
        assert!(notification.is_some(), "{extension}: {:?}", presence.notifications());
    }
    // Simulates a phone that has rebooted and lost its subscription.
    watcher.respond_with(481);
    call.hang_up();
    watcher.wait_for_state(BlfState::Idle, DEADLINE).expect("one last NOTIFY");
    let unexpected = watcher.wait(usize::MAX, Duration::from_secs(1), |_| true);
    assert!(unexpected.is_none());
    assert_eq!(watcher.renew(600).status(), Some(481));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn blf_recovers_after_failover() {
    let mut cluster = Cluster::start("basic.toml");
    let leader = cluster.leader();
    let sip = cluster.sip().to_vec();
    let find_address = |cluster: &Cluster, on_leader: bool| {
        let mut matching = sip.iter().filter(|&&address| (cluster.holder(address) == leader) == on_leader);
        *matching.next().expect("every node holds an address")
    };
    let (failing, surviving) = (find_address(&cluster, true), find_address(&cluster, false));
    let [caller, callee] = ["1003", "1004"].map(|user| phone(&cluster, user, surviving));
    let mut watcher = blf_phone(&cluster, "1005", failing);
    assert_eq!(watcher.subscribe("1004", "dialog", 600).status(), Some(200));
    let call = caller.call(surviving, "1004");
    callee.incoming(0, DEADLINE).expect("the callee rings").answer();
    assert!(call.answered(DEADLINE));
    watcher.wait_for_state(BlfState::Busy, DEADLINE).expect("BLF shows busy");

    let (before, killed_at) = (watcher.notifications().len(), cluster.kill(leader));
    let notification = watcher.wait(before, DEADLINE, |_| true);
    let notification = notification.expect("the new address holder sends a NOTIFY");
    assert_eq!(blf_state(&notification.message), BlfState::Busy);
    let outage = notification.at.saturating_duration_since(killed_at);
    latency::record("BLF recovers", outage, 2 * OUTAGE_MAX);
    call.hang_up();
    watcher.wait_for_state(BlfState::Idle, DEADLINE).expect("BLF shows idle");

    // The subscription can still be refreshed within the same dialog.
    assert_eq!(watcher.renew(600).status(), Some(200));
    let call = caller.call(surviving, "1004");
    watcher.wait_for_state(BlfState::Ringing, DEADLINE).expect("BLF shows ringing again");
    call.hang_up();
    watcher.wait_for_state(BlfState::Idle, DEADLINE).expect("BLF shows idle again");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
