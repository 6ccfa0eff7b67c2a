//! Attended transfer and call park states.

use std::time::Instant;

use super::{Begun, CALLER_HZ, OTHER_HZ, Row, Scene, nothing};
use crate::failover::reinvite::{answers, hears};
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::poll::DEADLINE;

impl Scene {
    /// Connects two phones through the victim. The callee then holds, and consults a colleague through another node.
    fn asks(&self, from: &str, called: &str, colleague: &str) -> Begun {
        let mut begun = self.talks(from, called);
        assert_eq!(begun.calls[1].hold(), Some(200));
        let asked = self.phone(colleague, OTHER_HZ);
        answers(&asked);
        let consult = begun.phones[1].call(self.living, colleague);
        assert!(consult.answered(DEADLINE), "{:?}", consult.view());
        let answered = asked.incoming(0, DEADLINE).expect("the colleague rings");
        begun.phones.push(asked);
        begun.calls.extend([consult, answered]);
        begun
    }
}

/// Completes the attended transfer, connecting the caller to the colleague.
fn connect(begun: &mut Begun) {
    let asks = &begun.calls[1];
    assert_eq!(asks.refer_to(&begun.calls[2]), Some(202), "{:?}", asks.view());
    begun.connected = Some(Instant::now());
    begun.calls[2].ended(DEADLINE).expect("the consultation call ends");
}

/// The held call is on a surviving node, and the consultation goes through the victim.
fn asks_there(scene: &Scene) -> Begun {
    let caller = scene.phone("1097", CALLER_HZ);
    let [asks, asked] = ["1098", "1099"].map(|user| scene.phone(user, OTHER_HZ));
    answers(&asks);
    answers(&asked);
    let waits = caller.call(scene.living, "1098");
    assert!(waits.answered(DEADLINE), "{:?}", waits.view());
    let own = asks.incoming(0, DEADLINE).expect("the transferor rings");
    assert_eq!(own.hold(), Some(200));
    let consult = asks.call(scene.dying, "1099");
    assert!(consult.answered(DEADLINE), "{:?}", consult.view());
    let answered = asked.incoming(0, DEADLINE).expect("the colleague rings");
    hears(&answered, OTHER_HZ, "consultation audio before the kill");
    Begun {
        phones: vec![caller, asks, asked],
        calls: vec![consult, answered, waits, own],
        asked: None,
        callback: None,
        connected: None,
    }
}

pub(super) const ROWS: [Row; 5] = [
    Row {
        name: "consulting, held call on another node",
        word: "bridged",
        passes: None,
        from: "1098",
        begin: asks_there,
        meanwhile: nothing,
        after: |_, begun| {
            let [consult, answered, waits, own] = &begun.calls[..] else {
                unreachable!("the setup creates four legs");
            };
            hears(answered, OTHER_HZ, "consultation audio after the kill");
            assert_eq!(own.refer_to(consult), Some(202), "{:?}", own.view());
            consult.ended(DEADLINE).expect("the consultation call ends");
            for (call, hz) in [(waits, OTHER_HZ), (answered, CALLER_HZ)] {
                call.audio().forget();
                hears(call, hz, "audio after the transfer");
            }
            answered.hang_up();
            waits.ended(DEADLINE).expect("the caller receives a BYE");
            // The talk time is in the other call's CDR.
            None
        },
        records: &["answered"],
    },
    Row {
        name: "held for a DTMF consultation",
        word: "held",
        passes: None,
        from: "1094",
        begin: |scene| {
            let mut begun = scene.talks("1094", "1095");
            let asked = scene.phone("1096", OTHER_HZ);
            answers(&asked);
            let own = begun.calls[1].audio();
            own.dial("*2");
            hears(&begun.calls[0], MUSIC_HZ, "music before");
            own.dial("1096#");
            let answered = asked.incoming(0, DEADLINE).expect("the colleague rings");
            begun.calls.push(answered);
            begun.phones.push(asked);
            hears(&begun.calls[2], OTHER_HZ, "consultation audio before the kill");
            begun
        },
        meanwhile: nothing,
        after: |_, begun| {
            hears(&begun.calls[0], MUSIC_HZ, "music after");
            hears(&begun.calls[2], OTHER_HZ, "consultation audio after the kill");
            begun.calls[1].hang_up();
            begun.connected = Some(Instant::now());
            Some([begun.calls[0].clone(), begun.calls[2].clone()])
        },
        records: &["answered"],
    },
    Row {
        name: "held for a consultation",
        word: "held",
        passes: None,
        from: "1031",
        begin: |scene| {
            let begun = scene.asks("1031", "1032", "1033");
            hears(&begun.calls[0], MUSIC_HZ, "music before");
            begun
        },
        meanwhile: nothing,
        after: |_, begun| {
            hears(&begun.calls[0], MUSIC_HZ, "music after");
            hears(&begun.calls[3], OTHER_HZ, "consultation audio after the kill");
            connect(begun);
            Some([begun.calls[0].clone(), begun.calls[3].clone()])
        },
        records: &["answered"],
    },
    Row {
        name: "after an attended transfer",
        word: "bridged",
        passes: None,
        from: "1034",
        begin: |scene| {
            let mut begun = scene.asks("1034", "1035", "1036");
            connect(&mut begun);
            hears(&begun.calls[3], CALLER_HZ, "audio to the colleague before the kill");
            begun
        },
        meanwhile: nothing,
        after: |_, begun| Some([begun.calls[0].clone(), begun.calls[3].clone()]),
        records: &["answered"],
    },
    Row {
        name: "parked in a slot",
        word: "parked",
        passes: None,
        from: "1037",
        begin: |scene| {
            let mut begun = scene.talks("1037", "1038");
            begun.phones.push(scene.phone("1039", OTHER_HZ));
            assert_eq!(begun.calls[1].refer("701"), Some(202));
            hears(&begun.calls[0], MUSIC_HZ, "music before");
            begun
        },
        meanwhile: nothing,
        after: |scene, begun| {
            hears(&begun.calls[0], MUSIC_HZ, "music after");
            let taker = begun.phones[2].call(scene.living, "701");
            assert!(taker.answered(DEADLINE), "{:?}", taker.view());
            Some([begun.calls[0].clone(), taker])
        },
        records: &["answered"],
    },
];
