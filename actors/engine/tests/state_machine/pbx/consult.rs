//! Consultation and attended transfer by in-call feature code, on a single line.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::stage::InCallDtmfMode;
use strowger_model::call::{Cause, ConfirmationTone, Disposition, LegRole};
use strowger_model::command::{Action, Observation, Rejection, Reply};
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::limits;

use crate::harness::{Phone, World, expect_rejection};
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, phones, refer, transfers};

/// Dials `digits` during a call.
pub fn dial_in_call(world: &mut World, call: CallId, leg: LegId, digits: &str) {
    let digits = digits.to_string();
    world.observe(call, vec![Observation::Dialled { leg, digits }]);
    world.run();
}

/// Dials the consultation code and then `number` from one of the call's legs.
pub fn dial_consultation(world: &mut World, call: CallId, leg: u8, number: &str) {
    let legs = world.row(call).legs;
    let leg = legs.get(usize::from(leg) % legs.len().max(1));
    if let Some(leg) = leg.map(|leg| leg.id) {
        for digits in ["*2", number] {
            let digits = digits.to_string();
            world.observe(call, vec![Observation::Dialled { leg, digits }]);
        }
    }
}

fn assert_bridged(world: &World, call: CallId, id: LegId, other: LegId) {
    assert_eq!(leg_audio(world, call, id), Audio::Bridge(other));
    assert_eq!(leg_audio(world, call, other), Audio::Bridge(id));
}

fn assert_hold_music(world: &World, call: CallId, leg: LegId) {
    assert!(matches!(leg_audio(world, call, leg), Audio::Music(_)));
}

fn is_live(world: &World, call: CallId, leg: LegId) -> bool {
    world.row(call).leg(leg).is_some_and(|leg| leg.is_live())
}

#[test]
fn attended_transfer_by_feature_code() {
    for caller_consults in [false, true] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        let (transferor, transferee, number) =
            if caller_consults { (caller, callee, "1001") } else { (callee, caller, "1002") };
        dial_in_call(&mut world, call, transferor, "*2");
        assert_eq!(world.call_state(call), "held");
        assert_hold_music(&world, call, transferee);
        assert_eq!(leg_audio(&world, call, transferor), Audio::Tone(ConfirmationTone::Success));
        world.advance(5_000);
        dial_in_call(&mut world, call, transferor, "1003");
        let third = world.leg_at(call, "sip:1003@desk");
        assert_eq!(leg_audio(&world, call, transferor), Audio::Ringing);
        assert_hold_music(&world, call, transferee);
        let role = LegRole::Extension(Extension::from("1003"));
        let presented = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
        assert_eq!(presented.caller_id.number, number, "the colleague sees the transferor");
        world.advance(5_000);
        world.answer_leg(call, third);
        assert_eq!(world.call_state(call), "held");
        assert_bridged(&world, call, transferor, third);
        assert_hold_music(&world, call, transferee);
        world.advance(5_000);
        hang_up(&mut world, call, transferor);
        assert_eq!(world.call_state(call), "bridged");
        assert_bridged(&world, call, transferee, third);
        world.advance(5_000);
        hang_up(&mut world, call, third);
        let cdr = world.cdr(call);
        assert_eq!(cdr.talk_ms, 30_000);
        let segment_kinds: Vec<&str> = cdr.segments.iter().map(|segment| segment.kind.as_str()).collect();
        assert_eq!(segment_kinds, ["ring", "talk", "hold", "ring", "consult", "talk"]);
        let expected = [(number.to_string(), "1003".to_string(), 200)];
        assert_eq!(transfers(&world, call), expected);
    }
}

#[test]
fn failed_consultation_reconnects_the_held_party() {
    for case in [
        "dial timeout",
        "no number",
        "a wrong number",
        "no answer",
        "declined",
        "cancelled while ringing",
        "the colleague hangs up",
        "cancelled after answer",
    ] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        dial_in_call(&mut world, call, callee, "*2");
        match case {
            "dial timeout" => world.advance(limits::CONSULT_DIAL_MS),
            "no number" => dial_in_call(&mut world, call, callee, ""),
            "a wrong number" => dial_in_call(&mut world, call, callee, "1999"),
            _ => {
                dial_in_call(&mut world, call, callee, "1003");
                let third = world.leg_at(call, "sip:1003@desk");
                match case {
                    "no answer" => world.advance(limits::TRANSFER_RING_MS),
                    "declined" => world.end_leg(call, third, Cause::from_status(603)),
                    "cancelled while ringing" => dial_in_call(&mut world, call, callee, "*2"),
                    "the colleague hangs up" => {
                        world.answer_leg(call, third);
                        hang_up(&mut world, call, third);
                    }
                    _ => {
                        world.answer_leg(call, third);
                        dial_in_call(&mut world, call, callee, "*2");
                    }
                }
                assert!(!is_live(&world, call, third), "{case}");
            }
        }
        assert_eq!(world.call_state(call), "bridged", "{case}");
        assert_bridged(&world, call, caller, callee);
        // A later consultation still succeeds.
        dial_in_call(&mut world, call, callee, "*2");
        dial_in_call(&mut world, call, callee, "1004");
        let fourth = world.leg_at(call, "sip:1004@desk");
        world.answer_leg(call, fourth);
        hang_up(&mut world, call, callee);
        assert_bridged(&world, call, caller, fourth);
    }
}

#[test]
fn early_hangup_transfers_and_recalls_on_busy() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    dial_in_call(&mut world, call, callee, "*2");
    dial_in_call(&mut world, call, callee, "1003");
    hang_up(&mut world, call, callee);
    assert_hold_music(&world, call, caller);
    let third = world.leg_at(call, "sip:1003@desk");
    world.end_leg(call, third, Cause::BUSY);
    // The transferor is recalled, with a display prefix that says so.
    let recall = world.leg_at(call, "sip:1002@desk");
    let role = LegRole::Extension(Extension::from("1002"));
    let party = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
    assert_eq!((&*party.prefix, &*party.caller_id.number), ("Back: ", "1001"));
    world.answer_leg(call, recall);
    assert_bridged(&world, call, caller, recall);
}

#[test]
fn in_call_codes_are_ignored_where_not_allowed() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "05550");
    // A code from the trunk side, and a code that is not configured.
    dial_in_call(&mut world, call, callee, "*2");
    dial_in_call(&mut world, call, caller, "*4");
    // The conference code has no effect, because no consultation is in progress.
    dial_in_call(&mut world, call, caller, "*3");
    assert_bridged(&world, call, caller, callee);
    let may_dial = |leg| world.state(|state| state.in_call_dial_mode(&state.calls[&call], leg).is_some());
    assert_eq!([caller, callee].map(may_dial), [true, false]);
    // A door station cannot use in-call codes, because anyone can reach its keypad.
    let (call, door, callee) = establish_call(&mut world, "1090", "1002");
    dial_in_call(&mut world, call, door, "*2");
    assert_bridged(&world, call, door, callee);
}

#[test]
fn consultation_continues_when_the_customer_hangs_up() {
    let mut world = World::with_agents(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    world.advance(10_000);
    dial_in_call(&mut world, call, amy, "*2");
    dial_in_call(&mut world, call, amy, "1006");
    let third = world.leg_at(call, "sip:1006@desk");
    world.answer_leg(call, third);
    world.advance(5_000);
    world.caller_hangs_up(call);
    assert_bridged(&world, call, amy, third);
    world.advance(5_000);
    hang_up(&mut world, call, amy);
    assert!(!world.is_live(call));
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    let stats = world.agent_stats("amy");
    assert_eq!(stats.talk_ms + stats.hold_ms, 15_000, "only time with the customer counts");
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 20_000));
}

#[test]
fn consultation_continues_when_the_held_agent_hangs_up() {
    let mut world = World::with_agents(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("1005", "4008");
    world.agent_answers(call);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    world.advance(10_000);
    dial_in_call(&mut world, call, caller, "*2");
    dial_in_call(&mut world, call, caller, "1006");
    let third = world.leg_at(call, "sip:1006@desk");
    world.answer_leg(call, third);
    world.advance(5_000);
    hang_up(&mut world, call, amy);
    assert_bridged(&world, call, caller, third);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(5_000);
    hang_up(&mut world, call, caller);
    assert_eq!(world.cdr(call).talk_ms, 20_000);
    let stats = world.agent_stats("amy");
    assert_eq!(stats.talk_ms + stats.hold_ms, 15_000, "only time with the caller counts");
}

#[test]
fn consulting_caller_is_requeued_when_the_agent_phone_fails() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("1005", "4008");
    world.agent_answers(call);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    dial_in_call(&mut world, call, caller, "*2");
    world.end_leg(call, amy, Cause::NO_RESPONSE);
    assert_eq!(world.call_state(call), "queued");
}

#[test]
fn blind_transfer_can_be_cancelled_while_ringing() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1003");
    let first_target = world.leg_at(call, "sip:1003@desk");
    let dtmf_mode = world.state(|state| state.in_call_dial_mode(&state.calls[&call], callee));
    let Some(InCallDtmfMode::Codes(codes)) = dtmf_mode else {
        panic!("in-call codes are disabled");
    };
    assert!(codes.iter().any(|code| code == "*2"));
    dial_in_call(&mut world, call, callee, "*2");
    assert!(!is_live(&world, call, first_target));
    assert_bridged(&world, call, caller, callee);
    refer(&mut world, call, callee, "1004");
    let second_target = world.leg_at(call, "sip:1004@desk");
    world.answer_leg(call, second_target);
    assert_bridged(&world, call, caller, second_target);
}

#[test]
#[ignore = "make test-long PART=core"]
fn failed_consultations_do_not_exhaust_the_leg_limit() {
    let mut world = phones();
    world.phones.insert("sip:1003@desk".into(), Phone::Refuses(486));
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    world.in_bulk(|world| {
        for _ in 0..limits::LEGS_PER_CALL {
            dial_in_call(world, call, callee, "*2");
            dial_in_call(world, call, callee, "1003");
        }
    });
    assert!(world.row(call).legs.len() < limits::LEGS_PER_CALL);
    assert_bridged(&world, call, caller, callee);
}

#[test]
fn api_consults_completes_and_reconnects() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let consult = |to: &str| Action::Consult { call, to: to.to_string(), by: None };
    for early in [Action::CompleteTransfer { call }, Action::Reconnect { call }] {
        let expected = Rejection::Conflict(format!("nobody is being asked in {call}"));
        assert_eq!(expect_rejection(&world.act(early)), &expected);
    }
    assert_eq!(world.act(consult("1003")), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_bridged(&world, call, callee, third);
    assert_eq!(world.act(Action::Reconnect { call }), Reply::Done);
    world.run();
    assert_bridged(&world, call, caller, callee);
    assert_eq!(world.act(consult("1004")), Reply::Done);
    world.run();
    let fourth = world.leg_at(call, "sip:1004@desk");
    world.answer_leg(call, fourth);
    assert_eq!(world.act(Action::CompleteTransfer { call }), Reply::Done);
    world.advance(1);
    world.run();
    assert_bridged(&world, call, caller, fourth);
    assert!(!is_live(&world, call, callee), "the transferor is released");
    // Completing while the target rings transfers immediately.
    assert_eq!(world.act(consult("1003")), Reply::Done);
    world.run();
    assert_eq!(world.act(Action::CompleteTransfer { call }), Reply::Done);
    world.run();
    assert!(!is_live(&world, call, fourth));
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_bridged(&world, call, caller, third);
}

#[test]
fn consulting_a_queue_becomes_a_blind_transfer() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    world.advance(10_000);
    dial_in_call(&mut world, call, amy, "*2");
    dial_in_call(&mut world, call, amy, "4009");
    assert_eq!(world.call_state(call), "queued");
    world.advance(1);
    assert!(!is_live(&world, call, amy));
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
}

#[test]
fn consultation_survives_failover_in_every_phase() {
    // The node fails while the number is being dialled, while the colleague's phone rings, or while the consultation is
    // connected.
    for phase in 0..3 {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        dial_in_call(&mut world, call, callee, "*2");
        if phase > 0 {
            dial_in_call(&mut world, call, callee, "1003");
        }
        if phase > 1 {
            let third = world.leg_at(call, "sip:1003@desk");
            world.answer_leg(call, third);
        }
        let owner = world.row(call).owner;
        world.node_down(owner.0, 1);
        world.run();
        assert_hold_music(&world, call, caller);
        if phase == 0 {
            dial_in_call(&mut world, call, callee, "1003");
        }
        let third = world.leg_at(call, "sip:1003@desk");
        if phase < 2 {
            world.answer_leg(call, third);
        }
        assert_bridged(&world, call, callee, third);
        hang_up(&mut world, call, callee);
        assert_bridged(&world, call, caller, third);
    }
}

#[test]
fn only_the_initiator_can_transfer_during_a_consultation() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    dial_in_call(&mut world, call, callee, "*2");
    dial_in_call(&mut world, call, callee, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    // Neither the held party nor the consulted one may transfer.
    for leg in [caller, third] {
        refer(&mut world, call, leg, "1004");
        assert_bridged(&world, call, callee, third);
        assert_hold_music(&world, call, caller);
    }
}
