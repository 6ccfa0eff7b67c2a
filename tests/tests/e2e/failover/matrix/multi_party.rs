//! Failover matrix cases for conferences, supervisor monitoring and recording.

use std::net::SocketAddr;

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use super::{CALLER_HZ, CallSetup, Case, Fixture, OTHER_HZ, noop};
use crate::failover::reinvite::{assert_tone, auto_answer};
use crate::media::mixed_audio::{assert_mix_minus, assert_only_tones};

/// The tone of a third party.
const THIRD_HZ: u32 = 880;
/// The conference participants, with their tones.
const PARTICIPANTS: [(&str, u32); 5] =
    [("1083", CALLER_HZ), ("1084", OTHER_HZ), ("1085", THIRD_HZ), ("1070", 1_040), ("1071", 1_330)];

impl Fixture {
    /// Connects two phones through the victim. The callee then consults a third party.
    fn consult_third_party(&self, [from, callee, third]: [&str; 3]) -> CallSetup {
        let mut setup = self.connect(from, callee);
        let third_phone = self.phone(third, THIRD_HZ);
        auto_answer(&third_phone);
        setup.calls[1].audio().send_dtmf("*2");
        setup.calls[1].audio().send_dtmf(&format!("{third}#"));
        let third_leg = third_phone.incoming(0, DEADLINE).expect("the third party rings");
        setup.calls.push(third_leg);
        setup.phones.push(third_phone);
        assert_tone(&setup.calls[2], OTHER_HZ, "consultation audio");
        setup
    }
}

fn assert_three_way_audio(setup: &CallSetup) {
    let tones = [CALLER_HZ, OTHER_HZ, THIRD_HZ];
    let parties: Vec<_> = setup.calls.iter().zip(tones).collect();
    assert_mix_minus(&parties);
}

/// Dials the conference room at this service address.
fn join_conference(phone: &Phone, address: SocketAddr) -> Call {
    let call = phone.call(address, "7000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call
}

fn assert_conference_audio(setup: &CallSetup) {
    let tones = PARTICIPANTS.iter().map(|(_, hz)| *hz);
    let parties: Vec<_> = setup.calls.iter().zip(tones).collect();
    assert_mix_minus(&parties);
}

/// The first participant joins through the victim. The others alternate between a survivor and the victim.
fn set_up_conference(fixture: &Fixture) -> CallSetup {
    let phones = PARTICIPANTS.map(|(user, hz)| fixture.phone(user, hz));
    let first = join_conference(&phones[0], fixture.victim_address);
    assert_tone(&first, MUSIC_HZ, "music for the first participant");
    let mut calls = vec![first];
    let addresses = [fixture.survivor_address, fixture.victim_address].into_iter().cycle();
    let others = phones.iter().skip(1).zip(addresses);
    calls.extend(others.map(|(phone, address)| join_conference(phone, address)));
    let setup = CallSetup { phones: phones.into(), calls, pending_request: None, callback: None, connected_at: None };
    assert_conference_audio(&setup);
    setup
}

/// A call through the victim, with a supervisor whispering to the callee.
fn set_up_whisper(fixture: &Fixture) -> CallSetup {
    let mut setup = fixture.connect("1086", "1087");
    let supervisor = fixture.phone("1088", THIRD_HZ);
    auto_answer(&supervisor);
    let id = eventually(DEADLINE, "the call is listed", || {
        let calls = fixture.cluster.any_api().list("/v1/calls")?;
        let call = calls.iter().find(|row| row["from"] == "1086")?;
        call["id"].as_str().map(str::to_owned)
    });
    fixture.command(&["call", "whisper", &id, "--at", "1088"]);
    let supervisor_leg = supervisor.incoming(0, DEADLINE).expect("the supervisor's phone rings");
    setup.phones.push(supervisor);
    setup.calls.push(supervisor_leg);
    assert_whisper_audio(&setup);
    setup
}

fn assert_whisper_audio(setup: &CallSetup) {
    let [caller, callee, supervisor_leg] = &setup.calls[..] else {
        unreachable!("the setup creates three legs");
    };
    assert_only_tones(callee, &[CALLER_HZ, THIRD_HZ], &[OTHER_HZ]);
    assert_only_tones(caller, &[OTHER_HZ], &[CALLER_HZ, THIRD_HZ]);
    assert_only_tones(supervisor_leg, &[CALLER_HZ, OTHER_HZ], &[THIRD_HZ]);
}

/// Waits until the call from 1089 is being recorded.
fn wait_for_recording(fixture: &Fixture) {
    eventually(DEADLINE, "the call is being recorded", || {
        let calls = fixture.cluster.any_api().list("/v1/calls")?;
        let call = calls.iter().find(|row| row["from"] == "1089")?;
        (call["recording"] == "on").then_some(())
    });
}

/// A call through the victim to a number that is always recorded.
fn set_up_recording(fixture: &Fixture) -> CallSetup {
    let (caller, callee) = (fixture.phone("1089", CALLER_HZ), fixture.phone("1040", OTHER_HZ));
    auto_answer(&callee);
    let call = caller.call(fixture.victim_address, "4010");
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee rings");
    let setup = CallSetup {
        phones: vec![caller, callee],
        calls: vec![call, callee_leg],
        pending_request: None,
        callback: None,
        connected_at: None,
    };
    setup.assert_two_way_audio();
    wait_for_recording(fixture);
    setup
}

pub(super) const CASES: [Case; 4] = [
    Case {
        name: "being recorded",
        api_state: "bridged",
        trigger: None,
        from: "1089",
        setup: set_up_recording,
        after_kill: noop,
        verify: |fixture, setup| {
            setup.assert_two_way_audio();
            wait_for_recording(fixture);
            Some(setup.pair())
        },
        dispositions: &["answered"],
    },
    Case {
        name: "in a three-way conference",
        api_state: "conference",
        trigger: None,
        from: "1080",
        setup: |fixture| {
            let setup = fixture.consult_third_party(["1080", "1081", "1082"]);
            setup.calls[1].audio().send_dtmf("*3");
            assert_three_way_audio(&setup);
            setup
        },
        after_kill: noop,
        verify: |_, setup| {
            assert_three_way_audio(setup);
            setup.calls[2].hang_up();
            Some(setup.pair())
        },
        dispositions: &["answered"],
    },
    Case {
        name: "with a supervisor whispering",
        api_state: "bridged",
        trigger: None,
        from: "1086",
        setup: set_up_whisper,
        after_kill: noop,
        verify: |_, setup| {
            setup.calls.iter().for_each(|call| call.audio().clear_samples());
            assert_whisper_audio(setup);
            setup.calls[2].hang_up();
            Some(setup.pair())
        },
        dispositions: &["answered"],
    },
    Case {
        name: "in a five-party conference room",
        api_state: "conference",
        trigger: None,
        from: "1083",
        setup: set_up_conference,
        after_kill: noop,
        verify: |fixture, setup| {
            assert_conference_audio(setup);
            // A participant who rejoins reaches the same conference.
            setup.calls[4].hang_up();
            setup.calls[4] = join_conference(&setup.phones[4], fixture.survivor_address);
            assert_conference_audio(setup);
            setup.calls.iter().for_each(Call::hang_up);
            None
        },
        dispositions: &["answered"],
    },
];
