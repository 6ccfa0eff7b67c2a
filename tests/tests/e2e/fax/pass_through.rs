//! Fax pass-through between two phones: T.38 on both legs or neither, including across a failover, and G.711 without
//! transcoding.

use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Changes, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{answers, hears};
use crate::media::g722::{hears_in, shows};

/// Datagrams that each side sends per round.
const DATAGRAMS: u8 = 50;
/// Silence this long would raise the no-audio alarm in a voice call.
const MISSED: Duration = Duration::from_secs(4);

/// One side's datagrams for one round, with lengths up to a full packet.
fn pages(side: u8, round: u8) -> Vec<Vec<u8>> {
    let datagram = |number: u8| {
        let length = usize::from(number) * 28;
        let mut bytes = vec![0, number, side, round];
        bytes.extend((0..length).map(|at| at as u8 ^ number));
        bytes
    };
    (0..DATAGRAMS).map(datagram).collect()
}

/// The datagrams of `side` and `round` that this leg has received so far.
fn came(end: &Call, side: u8, round: u8) -> Vec<Vec<u8>> {
    let mut all = end.audio().fax();
    all.retain(|one| one.get(2..4) == Some(&[side, round][..]));
    all
}

/// Both legs send their datagrams, and must receive the other's byte for byte.
fn passes(ends: [&Call; 2], round: u8) {
    let [first, second] = ends;
    first.audio().send_fax(pages(1, round));
    second.audio().send_fax(pages(2, round));
    for (end, side) in [(first, 2), (second, 1)] {
        eventually(DEADLINE, "all datagrams arrive", || {
            (came(end, side, round).len() >= usize::from(DATAGRAMS)).then_some(())
        });
        assert!(came(end, side, round) == pages(side, round), "side {side}");
    }
}

/// The parties of the only call that are flagged as sending no audio, and the number of no-audio alarms.
fn missed(cluster: &Cluster) -> Option<(Value, usize)> {
    let api = cluster.any_api();
    let calls = api.list("/v1/calls")?;
    let alarms = api.list("/v1/alarms")?;
    let alarms = alarms.iter().filter(|alarm| alarm["code"] == "SW0636");
    Some((calls.first()?["no_sound_from"].clone(), alarms.count()))
}

#[test]
fn fax_passes_as_both_ends_have_it_or_not_at_all() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let (dying, living): (Vec<_>, Vec<_>) = {
        let all = cluster.sip().iter().copied();
        all.partition(|address| cluster.holder(*address) == victim)
    };
    let phone = |user: &str, hz: u32| {
        let host = "127.0.0.94".parse().expect("an address");
        let phone = Phone::new(host, user, &cluster.password(user), hz);
        assert_eq!(phone.register(living[0], 600), Some(200), "{user}");
        answers(&phone);
        phone
    };
    let (caller, called) = (phone("1003", 440), phone("1004", 620));
    let call = caller.call(dying[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = called.incoming(0, DEADLINE).expect("the callee received the call");
    hears(&call, 620, "the caller");
    hears(&other, 440, "the callee");

    println!("the callee does not support T.38");
    called.set_changes(Changes::Refused(488, 1));
    assert_eq!(call.offer_fax(), Some(488));
    for (end, hz) in [(&call, 620), (&other, 440)] {
        end.audio().forget();
        hears(end, hz, "audio after the rejected offer");
    }

    println!("the callee now supports T.38, and offers it");
    assert_eq!(other.offer_fax(), Some(200));
    let terms = other.peer_message().body;
    assert!(terms.contains("a=T38FaxUdpEC:t38UDPRedundancy"), "{terms}");
    passes([&call, &other], 1);
    std::thread::sleep(MISSED);
    let nobody = Some((json!([]), 0));
    assert_eq!(missed(&cluster), nobody, "a fax machine may be silent");

    println!("node {victim} is killed");
    cluster.kill(victim);
    for (from, to) in [(&call, &other), (&other, &call)] {
        eventually(DEADLINE, "T.38 is relayed again", || {
            from.audio().send_fax(vec![vec![0, 0, 9, 9]]);
            (!came(to, 9, 9).is_empty()).then_some(())
        });
    }
    passes([&call, &other], 2);

    println!("the call returns to audio");
    assert_eq!(call.end_fax(), Some(200));
    for (end, hz) in [(&call, 620), (&other, 440)] {
        end.audio().forget();
        hears(end, hz, "after the fax");
    }

    println!("the callee's hold collides with a T.38 re-INVITE");
    called.set_changes(Changes::Refused(491, 1));
    let before = called.changes_seen();
    std::thread::scope(|scope| {
        let asks = scope.spawn(|| call.offer_fax());
        eventually(DEADLINE, "the callee gets the re-INVITE", || (called.changes_seen() > before).then_some(()));
        assert_eq!(other.hold(), Some(200), "the hold is accepted immediately");
        assert_eq!(asks.join().expect("offer thread does not panic"), Some(488));
    });
    assert_eq!(other.resume(), Some(200));
    hears(&call, 620, "after the hold");
    call.hang_up();
    other.ended(DEADLINE).expect("the callee receives a BYE");

    println!("a fax machine without T.38 switches to G.711");
    caller.speak_g722();
    called.speak_g722();
    let call = caller.call(living[0], "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = called.incoming(1, DEADLINE).expect("the callee received the call");
    hears_in(&call, 620, true, "the caller in G.722");
    call.audio().speak_g711();
    assert_eq!(call.resume(), Some(200));
    shows(&cluster, ["PCMU", "PCMU"], false);
    hears_in(&call, 620, false, "the caller in G.711");
    hears_in(&other, 440, false, "the callee in G.711 too");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
