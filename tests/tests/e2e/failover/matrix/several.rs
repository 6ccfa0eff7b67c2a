//! Conference, monitoring and recording states.

use std::net::SocketAddr;

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use super::{Begun, CALLER_HZ, OTHER_HZ, Row, Scene, nothing};
use crate::failover::reinvite::{answers, hears};
use crate::media::mixes::{all_hear, hears_only};

/// The tone of a third party.
const THIRD_HZ: u32 = 880;
/// The conference participants, with their tones.
const ROOM: [(&str, u32); 5] =
    [("1083", CALLER_HZ), ("1084", OTHER_HZ), ("1085", THIRD_HZ), ("1070", 1_040), ("1071", 1_330)];

impl Scene {
    /// Connects two phones through the victim. The callee then consults a third party.
    fn three(&self, [from, called, third]: [&str; 3]) -> Begun {
        let mut begun = self.talks(from, called);
        let asked = self.phone(third, THIRD_HZ);
        answers(&asked);
        begun.calls[1].audio().dial("*2");
        begun.calls[1].audio().dial(&format!("{third}#"));
        let answered = asked.incoming(0, DEADLINE).expect("the third party rings");
        begun.calls.push(answered);
        begun.phones.push(asked);
        hears(&begun.calls[2], OTHER_HZ, "consultation audio");
        begun
    }
}

fn all_talk(begun: &Begun) {
    let tones = [CALLER_HZ, OTHER_HZ, THIRD_HZ];
    let parties: Vec<_> = begun.calls.iter().zip(tones).collect();
    all_hear(&parties);
}

/// Dials the conference room at this service address.
fn enters(phone: &Phone, at: SocketAddr) -> Call {
    let call = phone.call(at, "7000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call
}

fn all_in_the_room_talk(begun: &Begun) {
    let tones = ROOM.iter().map(|(_, hz)| *hz);
    let parties: Vec<_> = begun.calls.iter().zip(tones).collect();
    all_hear(&parties);
}

/// The first participant joins through the victim. The others alternate between a survivor and the victim.
fn in_a_room(scene: &Scene) -> Begun {
    let phones = ROOM.map(|(user, hz)| scene.phone(user, hz));
    let first = enters(&phones[0], scene.dying);
    hears(&first, MUSIC_HZ, "music for the first participant");
    let mut calls = vec![first];
    let addresses = [scene.living, scene.dying].into_iter().cycle();
    let others = phones.iter().skip(1).zip(addresses);
    calls.extend(others.map(|(phone, at)| enters(phone, at)));
    let begun = Begun { phones: phones.into(), calls, asked: None, callback: None, connected: None };
    all_in_the_room_talk(&begun);
    begun
}

/// A call through the victim, with a supervisor whispering to the callee.
fn with_a_whisper(scene: &Scene) -> Begun {
    let mut begun = scene.talks("1086", "1087");
    let supervisor = scene.phone("1088", THIRD_HZ);
    answers(&supervisor);
    let id = eventually(DEADLINE, "the call is listed", || {
        let calls = scene.cluster.any_api().list("/v1/calls")?;
        let own = calls.iter().find(|row| row["from"] == "1086")?;
        own["id"].as_str().map(str::to_owned)
    });
    scene.command(&["call", "whisper", &id, "--at", "1088"]);
    let ear = supervisor.incoming(0, DEADLINE).expect("the supervisor's phone rings");
    begun.phones.push(supervisor);
    begun.calls.push(ear);
    is_whispered_to(&begun);
    begun
}

fn is_whispered_to(begun: &Begun) {
    let [caller, called, ear] = &begun.calls[..] else {
        unreachable!("the setup creates three legs");
    };
    hears_only(called, &[CALLER_HZ, THIRD_HZ], &[OTHER_HZ]);
    hears_only(caller, &[OTHER_HZ], &[CALLER_HZ, THIRD_HZ]);
    hears_only(ear, &[CALLER_HZ, OTHER_HZ], &[THIRD_HZ]);
}

/// Waits until the call from 1089 is being recorded.
fn is_recorded(scene: &Scene) {
    eventually(DEADLINE, "the call is being recorded", || {
        let calls = scene.cluster.any_api().list("/v1/calls")?;
        let own = calls.iter().find(|row| row["from"] == "1089")?;
        (own["recording"] == "on").then_some(())
    });
}

/// A call through the victim to a number that is always recorded.
fn with_a_recording(scene: &Scene) -> Begun {
    let (caller, called) = (scene.phone("1089", CALLER_HZ), scene.phone("1040", OTHER_HZ));
    answers(&called);
    let call = caller.call(scene.dying, "4010");
    let other = called.incoming(0, DEADLINE).expect("the callee rings");
    let begun =
        Begun { phones: vec![caller, called], calls: vec![call, other], asked: None, callback: None, connected: None };
    begun.hear_each_other();
    is_recorded(scene);
    begun
}

pub(super) const ROWS: [Row; 4] = [
    Row {
        name: "being recorded",
        word: "bridged",
        passes: None,
        from: "1089",
        begin: with_a_recording,
        meanwhile: nothing,
        after: |scene, begun| {
            begun.hear_each_other();
            is_recorded(scene);
            Some(begun.pair())
        },
        records: &["answered"],
    },
    Row {
        name: "in a three-way conference",
        word: "conference",
        passes: None,
        from: "1080",
        begin: |scene| {
            let begun = scene.three(["1080", "1081", "1082"]);
            begun.calls[1].audio().dial("*3");
            all_talk(&begun);
            begun
        },
        meanwhile: nothing,
        after: |_, begun| {
            all_talk(begun);
            begun.calls[2].hang_up();
            Some(begun.pair())
        },
        records: &["answered"],
    },
    Row {
        name: "with a supervisor whispering",
        word: "bridged",
        passes: None,
        from: "1086",
        begin: with_a_whisper,
        meanwhile: nothing,
        after: |_, begun| {
            begun.calls.iter().for_each(|call| call.audio().forget());
            is_whispered_to(begun);
            begun.calls[2].hang_up();
            Some(begun.pair())
        },
        records: &["answered"],
    },
    Row {
        name: "in a five-party conference room",
        word: "conference",
        passes: None,
        from: "1083",
        begin: in_a_room,
        meanwhile: nothing,
        after: |scene, begun| {
            all_in_the_room_talk(begun);
            // A participant who rejoins reaches the same conference.
            begun.calls[4].hang_up();
            begun.calls[4] = enters(&begun.phones[4], scene.living);
            all_in_the_room_talk(begun);
            begun.calls.iter().for_each(Call::hang_up);
            None
        },
        records: &["answered"],
    },
];
