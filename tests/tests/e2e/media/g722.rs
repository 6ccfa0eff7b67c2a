//! G.722 is used end to end when both phones support it, including after a failover. Audio is transcoded only between a
//! G.711-only phone and a G.722 leg.

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phone, ReinvitePolicy};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};

use crate::failover::reinvite::{assert_tone, auto_answer};

/// The number of packets inspected.
const PACKETS: u64 = 10;

/// Asserts that the phone receives this tone, and that either all or none of the packets are G.722.
pub(crate) fn assert_tone_and_codec(call: &Call, hz: u32, g722: bool, label: &str) {
    call.audio().clear_samples();
    assert_tone(call, hz, label);
    call.audio().reset();
    let counts =
        eventually(DEADLINE, label, || Some(call.audio().counts()).filter(|counts| counts.received >= PACKETS));
    let expected = if g722 { counts.received } else { 0 };
    assert_eq!(counts.g722_packets, expected, "{label}: {counts:?}");
}

/// Waits until the API shows these codecs and this transcoding state for the only call.
pub(crate) fn wait_for_codecs(cluster: &Cluster, codecs: [&str; 2], transcoded: bool) {
    let mut calls = None;
    let matches = |call: &Value| {
        let legs = call["legs"].as_array()?.iter();
        let legs = legs.filter(|leg| leg["state"] == "answered");
        let actual: Vec<&str> = legs.filter_map(|leg| leg["codec"].as_str()).collect();
        let mut parties = call["parties"].as_array()?.iter();
        let is_transcoded = parties.any(|party| party["transcoded"] == true);
        (actual == codecs && is_transcoded == transcoded).then_some(())
    };
    let found = poll_until(DEADLINE, || {
        calls = cluster.any_api().list("/v1/calls");
        matches(calls.as_ref()?.first()?)
    });
    assert!(found.is_some(), "{codecs:?} {transcoded}: {calls:#?}");
}

#[test]
fn g722_is_used_end_to_end_or_transcoded() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let (victim_addresses, survivor_addresses): (Vec<_>, Vec<_>) = {
        let all = cluster.sip().iter().copied();
        all.partition(|address| cluster.holder(*address) == victim)
    };
    let phone = |user: &str, hz: u32| {
        let host = "127.0.0.93".parse().expect("an address");
        let phone = Phone::new(host, user, &cluster.password(user), hz);
        assert_eq!(phone.register(survivor_addresses[0], 600), Some(200), "{user}");
        auto_answer(&phone);
        phone
    };
    let [caller, callee, g711_phone] = [("1003", 440), ("1004", 620), ("1005", 880)].map(|(user, hz)| phone(user, hz));
    caller.enable_g722();
    callee.enable_g722();

    let call = caller.call(victim_addresses[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee received the call");
    assert_tone_and_codec(&call, 620, true, "the caller");
    assert_tone_and_codec(&callee_leg, 440, true, "the callee");
    wait_for_codecs(&cluster, ["G722", "G722"], false);
    assert_eq!(callee_leg.hold(), Some(200));
    assert_tone_and_codec(&call, MUSIC_HZ, true, "the caller on hold");
    assert_eq!(callee_leg.resume(), Some(200));

    println!("node {victim} is killed");
    cluster.kill(victim);
    assert_tone_and_codec(&call, 620, true, "the caller after the failover");
    assert_tone_and_codec(&callee_leg, 440, true, "the callee after the failover");
    wait_for_codecs(&cluster, ["G722", "G722"], false);

    assert_eq!(callee_leg.refer("1005"), Some(202));
    let third = g711_phone.incoming(0, DEADLINE).expect("the transfer target rings");
    assert_tone_and_codec(&call, 880, true, "the transferred caller");
    assert_tone_and_codec(&third, 440, false, "the G.711 phone");
    wait_for_codecs(&cluster, ["G722", "PCMU"], true);
    let transcoded = cluster.apis().into_iter().filter_map(|api| {
        let packets = api.metric("strowger_rtp_transcoded_total", &[]);
        packets.filter(|packets| *packets > 0.0)
    });
    assert_eq!(transcoded.count(), 1, "only the call's owner counts transcoded packets");
    call.hang_up();
    third.ended(DEADLINE).expect("the transfer target receives a BYE");

    // A direct call between the two needs no transcoding.
    let call = caller.call(survivor_addresses[0], "1005");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_tone_and_codec(&call, 880, false, "the caller of a G.711 phone");
    wait_for_codecs(&cluster, ["PCMU", "PCMU"], false);
    call.hang_up();
    let second = g711_phone.incoming(1, DEADLINE).expect("the callee rings");
    second.ended(DEADLINE).expect("the callee receives a BYE");

    // A phone with G.711 disabled rejects the first offer and accepts the second.
    callee.require_g722();
    let call = g711_phone.call(survivor_addresses[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let callee_leg = callee.incoming(1, DEADLINE).expect("the callee received the call");
    assert_tone_and_codec(&call, 620, false, "the G.711 caller");
    assert_tone_and_codec(&callee_leg, 880, true, "the G.722-only callee");
    wait_for_codecs(&cluster, ["PCMU", "G722"], true);
}

#[test]
fn queue_calls_use_the_best_common_codec() {
    let cluster = Cluster::single("basic.toml");
    let (host, server) = ("127.0.0.93".parse().expect("an address"), cluster.service(0));
    let [agent, caller] =
        [("1001", 620), ("1003", 440)].map(|(user, hz)| Phone::new(host, user, &cluster.password(user), hz));
    assert_eq!(agent.register(server, 600), Some(200));
    auto_answer(&agent);
    agent.call(server, "*11").ended(DEADLINE).expect("signed in");
    caller.enable_g722();
    let check_call = |codec: &str, reinvites: usize| {
        let call = caller.call(server, "4008");
        assert_tone(&call, 620, "the agent");
        wait_for_codecs(&cluster, [codec; 2], false);
        assert_tone_and_codec(&call, 620, codec == "G722", "the agent");
        assert_eq!(caller.reinvite_count(), reinvites);
        call.hang_up();
        call.ended(DEADLINE).expect("the call ends");
    };
    check_call("PCMU", 0);
    agent.enable_g722();
    check_call("G722", 1);
    caller.set_reinvite_policy(ReinvitePolicy::Reject(488, 1));
    check_call("PCMU", 2);
}
