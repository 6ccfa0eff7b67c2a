//! Fax pass-through between two phones: T.38 on both legs or neither, including across a failover, and G.711 without
//! transcoding.

use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, ReinvitePolicy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{assert_tone, auto_answer};
use crate::media::g722::{assert_tone_and_codec, wait_for_codecs};

/// Datagrams that each side sends per round.
const DATAGRAMS: u8 = 50;
/// Silence this long would raise the no-audio alarm in a voice call.
const NO_AUDIO_TIME: Duration = Duration::from_secs(4);

/// One side's datagrams for one round, with lengths up to a full packet.
fn datagrams(side: u8, round: u8) -> Vec<Vec<u8>> {
    let datagram = |number: u8| {
        let length = usize::from(number) * 28;
        let mut bytes = vec![0, number, side, round];
        bytes.extend((0..length).map(|at| at as u8 ^ number));
        bytes
    };
    (0..DATAGRAMS).map(datagram).collect()
}

/// The datagrams of `side` and `round` that this leg has received so far.
fn received_datagrams(leg: &Call, side: u8, round: u8) -> Vec<Vec<u8>> {
    let mut all = leg.audio().fax();
    all.retain(|datagram| datagram.get(2..4) == Some(&[side, round][..]));
    all
}

/// Both legs send their datagrams, and must receive the other's byte for byte.
fn assert_relayed(legs: [&Call; 2], round: u8) {
    let [first, second] = legs;
    first.audio().send_fax(datagrams(1, round));
    second.audio().send_fax(datagrams(2, round));
    for (leg, side) in [(first, 2), (second, 1)] {
        eventually(DEADLINE, "all datagrams arrive", || {
            (received_datagrams(leg, side, round).len() >= usize::from(DATAGRAMS)).then_some(())
        });
        assert!(received_datagrams(leg, side, round) == datagrams(side, round), "side {side}");
    }
}

/// The parties of the only call that are flagged as sending no audio, and the number of no-audio alarms.
fn no_audio_status(cluster: &Cluster) -> Option<(Value, usize)> {
    let api = cluster.any_api();
    let calls = api.list("/v1/calls")?;
    let alarms = api.list("/v1/alarms")?;
    let alarms = alarms.iter().filter(|alarm| alarm["code"] == "SW0636");
    Some((calls.first()?["no_sound_from"].clone(), alarms.count()))
}

#[test]
fn t38_is_negotiated_on_both_legs_or_neither() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let (victim_addresses, survivor_addresses): (Vec<_>, Vec<_>) = {
        let all = cluster.sip().iter().copied();
        all.partition(|address| cluster.holder(*address) == victim)
    };
    let phone = |user: &str, hz: u32| {
        let host = "127.0.0.94".parse().expect("an address");
        let phone = Phone::new(host, user, &cluster.password(user), hz);
        assert_eq!(phone.register(survivor_addresses[0], 600), Some(200), "{user}");
        auto_answer(&phone);
        phone
    };
    let (caller, callee) = (phone("1003", 440), phone("1004", 620));
    let call = caller.call(victim_addresses[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee received the call");
    assert_tone(&call, 620, "the caller");
    assert_tone(&callee_leg, 440, "the callee");

    println!("the callee does not support T.38");
    callee.set_reinvite_policy(ReinvitePolicy::Reject(488, 1));
    assert_eq!(call.offer_fax(), Some(488));
    for (leg, hz) in [(&call, 620), (&callee_leg, 440)] {
        leg.audio().clear_samples();
        assert_tone(leg, hz, "audio after the rejected offer");
    }

    println!("the callee now supports T.38, and offers it");
    assert_eq!(callee_leg.offer_fax(), Some(200));
    let sdp = callee_leg.peer_message().body;
    assert!(sdp.contains("a=T38FaxUdpEC:t38UDPRedundancy"), "{sdp}");
    assert_relayed([&call, &callee_leg], 1);
    std::thread::sleep(NO_AUDIO_TIME);
    let all_clear = Some((json!([]), 0));
    assert_eq!(no_audio_status(&cluster), all_clear, "a fax machine may be silent");

    println!("node {victim} is killed");
    cluster.kill(victim);
    for (from, to) in [(&call, &callee_leg), (&callee_leg, &call)] {
        eventually(DEADLINE, "T.38 is relayed again", || {
            from.audio().send_fax(vec![vec![0, 0, 9, 9]]);
            (!received_datagrams(to, 9, 9).is_empty()).then_some(())
        });
    }
    assert_relayed([&call, &callee_leg], 2);

    println!("the call returns to audio");
    assert_eq!(call.end_fax(), Some(200));
    for (leg, hz) in [(&call, 620), (&callee_leg, 440)] {
        leg.audio().clear_samples();
        assert_tone(leg, hz, "after the fax");
    }

    println!("the callee's hold collides with a T.38 re-INVITE");
    callee.set_reinvite_policy(ReinvitePolicy::Reject(491, 1));
    let before = callee.reinvite_count();
    std::thread::scope(|scope| {
        let offer = scope.spawn(|| call.offer_fax());
        eventually(DEADLINE, "the callee gets the re-INVITE", || (callee.reinvite_count() > before).then_some(()));
        assert_eq!(callee_leg.hold(), Some(200), "the hold is accepted immediately");
        assert_eq!(offer.join().expect("offer thread does not panic"), Some(488));
    });
    assert_eq!(callee_leg.resume(), Some(200));
    assert_tone(&call, 620, "after the hold");
    call.hang_up();
    callee_leg.ended(DEADLINE).expect("the callee receives a BYE");

    println!("a fax machine without T.38 switches to G.711");
    caller.enable_g722();
    callee.enable_g722();
    let call = caller.call(survivor_addresses[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let callee_leg = callee.incoming(1, DEADLINE).expect("the callee received the call");
    assert_tone_and_codec(&call, 620, true, "the caller in G.722");
    call.audio().disable_g722();
    assert_eq!(call.resume(), Some(200));
    wait_for_codecs(&cluster, ["PCMU", "PCMU"], false);
    assert_tone_and_codec(&call, 620, false, "the caller in G.711");
    assert_tone_and_codec(&callee_leg, 440, false, "the callee in G.711 too");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
