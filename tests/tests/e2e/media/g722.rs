//! G.722 is used end to end when both phones support it, including after a failover. Audio is transcoded only between a
//! G.711-only phone and a G.722 leg.

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Changes, Phone};
use strowger_tests::poll::{DEADLINE, eventually, within_time};

use crate::failover::reinvite::{answers, hears};

/// The number of packets inspected.
const PACKETS: u64 = 10;

/// Asserts that the phone receives this tone, and that either all or none of the packets are G.722.
pub(crate) fn hears_in(call: &Call, hz: u32, g722: bool, what: &str) {
    call.audio().forget();
    hears(call, hz, what);
    call.audio().reset();
    let counts = eventually(DEADLINE, what, || Some(call.audio().counts()).filter(|counts| counts.received >= PACKETS));
    let wanted = if g722 { counts.received } else { 0 };
    assert_eq!(counts.in_g722, wanted, "{what}: {counts:?}");
}

/// Waits until the API shows these codecs and this transcoding state for the only call.
pub(crate) fn shows(cluster: &Cluster, codecs: [&str; 2], transcoded: bool) {
    let mut seen = None;
    let fits = |call: &Value| {
        let legs = call["legs"].as_array()?.iter();
        let legs = legs.filter(|leg| leg["state"] == "answered");
        let own: Vec<&str> = legs.filter_map(|leg| leg["codec"].as_str()).collect();
        let mut parties = call["parties"].as_array()?.iter();
        let is_transcoded = parties.any(|party| party["transcoded"] == true);
        (own == codecs && is_transcoded == transcoded).then_some(())
    };
    let found = within_time(DEADLINE, || {
        seen = cluster.any_api().list("/v1/calls");
        fits(seen.as_ref()?.first()?)
    });
    assert!(found.is_some(), "{codecs:?} {transcoded}: {seen:#?}");
}

#[test]
fn g722_is_kept_where_both_have_it_and_else_transcoded() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let (dying, living): (Vec<_>, Vec<_>) = {
        let all = cluster.sip().iter().copied();
        all.partition(|address| cluster.holder(*address) == victim)
    };
    let phone = |user: &str, hz: u32| {
        let host = "127.0.0.93".parse().expect("an address");
        let phone = Phone::new(host, user, &cluster.password(user), hz);
        assert_eq!(phone.register(living[0], 600), Some(200), "{user}");
        answers(&phone);
        phone
    };
    let [caller, called, narrow] = [("1003", 440), ("1004", 620), ("1005", 880)].map(|(user, hz)| phone(user, hz));
    caller.speak_g722();
    called.speak_g722();

    let call = caller.call(dying[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = called.incoming(0, DEADLINE).expect("the callee received the call");
    hears_in(&call, 620, true, "the caller");
    hears_in(&other, 440, true, "the callee");
    shows(&cluster, ["G722", "G722"], false);
    assert_eq!(other.hold(), Some(200));
    hears_in(&call, MUSIC_HZ, true, "the caller on hold");
    assert_eq!(other.resume(), Some(200));

    println!("node {victim} is killed");
    cluster.kill(victim);
    hears_in(&call, 620, true, "the caller after the failover");
    hears_in(&other, 440, true, "the callee after the failover");
    shows(&cluster, ["G722", "G722"], false);

    assert_eq!(other.refer("1005"), Some(202));
    let third = narrow.incoming(0, DEADLINE).expect("the transfer target rings");
    hears_in(&call, 880, true, "the transferred caller");
    hears_in(&third, 440, false, "the G.711 phone");
    shows(&cluster, ["G722", "PCMU"], true);
    let transcoded = cluster.apis().into_iter().filter_map(|api| {
        let packets = api.metric("strowger_rtp_transcoded_total", &[]);
        packets.filter(|packets| *packets > 0.0)
    });
    assert_eq!(transcoded.count(), 1, "only the call's owner counts transcoded packets");
    call.hang_up();
    third.ended(DEADLINE).expect("the transfer target receives a BYE");

    // A direct call between the two needs no transcoding.
    let call = caller.call(living[0], "1005");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    hears_in(&call, 880, false, "the caller of a G.711 phone");
    shows(&cluster, ["PCMU", "PCMU"], false);
    call.hang_up();
    let second = narrow.incoming(1, DEADLINE).expect("the callee rings");
    second.ended(DEADLINE).expect("the callee receives a BYE");

    // A phone with G.711 disabled rejects the first offer and accepts the second.
    called.need_g722();
    let call = narrow.call(living[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = called.incoming(1, DEADLINE).expect("the callee received the call");
    hears_in(&call, 620, false, "the G.711 caller");
    hears_in(&other, 880, true, "the G.722-only callee");
    shows(&cluster, ["PCMU", "G722"], true);
}

#[test]
fn queue_calls_use_the_best_common_codec() {
    let cluster = Cluster::single("basic.toml");
    let (host, server) = ("127.0.0.93".parse().expect("an address"), cluster.service(0));
    let [agent, caller] =
        [("1001", 620), ("1003", 440)].map(|(user, hz)| Phone::new(host, user, &cluster.password(user), hz));
    assert_eq!(agent.register(server, 600), Some(200));
    answers(&agent);
    agent.call(server, "*11").ended(DEADLINE).expect("signed in");
    caller.speak_g722();
    let talk = |codec: &str, reinvites: usize| {
        let call = caller.call(server, "4008");
        hears(&call, 620, "the agent");
        shows(&cluster, [codec; 2], false);
        hears_in(&call, 620, codec == "G722", "the agent");
        assert_eq!(caller.changes_seen(), reinvites);
        call.hang_up();
        call.ended(DEADLINE).expect("the call ends");
    };
    talk("PCMU", 0);
    agent.speak_g722();
    talk("G722", 1);
    caller.set_changes(Changes::Refused(488, 1));
    talk("PCMU", 2);
}
