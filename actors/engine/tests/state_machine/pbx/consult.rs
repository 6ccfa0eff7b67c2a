//! Consultation and attended transfer by in-call feature code, on a single line.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::stage::InCallDtmfMode;
use strowger_model::call::{Cause, ConfirmationTone, Disposition, LegRole};
use strowger_model::command::{Action, Observation, Rejection, Reply};
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::limits;

use crate::harness::{Phone, World, refusal};
use crate::pbx::transfer::{hangs_up, hears, phones, refer, talk, transfers};

/// Dials `digits` during a call.
pub fn dials(world: &mut World, call: CallId, leg: LegId, digits: &str) {
    let digits = digits.to_string();
    world.observe(call, vec![Observation::Dialled { leg, digits }]);
    world.run();
}

/// Dials the consultation code and then `number` from one of the call's legs.
pub fn asks(world: &mut World, call: CallId, leg: u8, number: &str) {
    let legs = world.row(call).legs;
    let leg = legs.get(usize::from(leg) % legs.len().max(1));
    if let Some(leg) = leg.map(|leg| leg.id) {
        for digits in ["*2", number] {
            let digits = digits.to_string();
            world.observe(call, vec![Observation::Dialled { leg, digits }]);
        }
    }
}

fn hear_each_other(world: &World, call: CallId, one: LegId, other: LegId) {
    assert_eq!(hears(world, call, one), Audio::Bridge(other));
    assert_eq!(hears(world, call, other), Audio::Bridge(one));
}

fn hears_music(world: &World, call: CallId, leg: LegId) {
    assert!(matches!(hears(world, call, leg), Audio::Music(_)));
}

fn is_live(world: &World, call: CallId, leg: LegId) -> bool {
    world.row(call).leg(leg).is_some_and(|leg| leg.is_live())
}

#[test]
fn colleague_is_asked_with_the_same_phone() {
    for caller_asks in [false, true] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        let (asks, waits, number) = if caller_asks { (caller, called, "1001") } else { (called, caller, "1002") };
        dials(&mut world, call, asks, "*2");
        assert_eq!(world.word(call), "held");
        hears_music(&world, call, waits);
        assert_eq!(hears(&world, call, asks), Audio::Tone(ConfirmationTone::Done));
        world.advance(5_000);
        dials(&mut world, call, asks, "1003");
        let third = world.leg_at(call, "sip:1003@desk");
        assert_eq!(hears(&world, call, asks), Audio::Ringing);
        hears_music(&world, call, waits);
        let role = LegRole::Extension(Extension::from("1003"));
        let shown = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
        assert_eq!(shown.shown.number, number, "the colleague sees the transferor");
        world.advance(5_000);
        world.answers(call, third);
        assert_eq!(world.word(call), "held");
        hear_each_other(&world, call, asks, third);
        hears_music(&world, call, waits);
        world.advance(5_000);
        hangs_up(&mut world, call, asks);
        assert_eq!(world.word(call), "bridged");
        hear_each_other(&world, call, waits, third);
        world.advance(5_000);
        hangs_up(&mut world, call, third);
        let cdr = world.cdr(call);
        assert_eq!(cdr.talk_ms, 30_000);
        let parts: Vec<&str> = cdr.segments.iter().map(|one| one.kind.as_str()).collect();
        assert_eq!(parts, ["ring", "talk", "hold", "ring", "consult", "talk"]);
        let passed = [(number.to_string(), "1003".to_string(), 200)];
        assert_eq!(transfers(&world, call), passed);
    }
}

#[test]
fn party_on_hold_is_taken_back_from_every_question() {
    for way in [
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
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        dials(&mut world, call, called, "*2");
        match way {
            "dial timeout" => world.advance(limits::ASKED_DIALLED_MS),
            "no number" => dials(&mut world, call, called, ""),
            "a wrong number" => dials(&mut world, call, called, "1999"),
            _ => {
                dials(&mut world, call, called, "1003");
                let third = world.leg_at(call, "sip:1003@desk");
                match way {
                    "no answer" => world.advance(limits::TRANSFER_RING_MS),
                    "declined" => world.ends(call, third, Cause::from_status(603)),
                    "cancelled while ringing" => dials(&mut world, call, called, "*2"),
                    "the colleague hangs up" => {
                        world.answers(call, third);
                        hangs_up(&mut world, call, third);
                    }
                    _ => {
                        world.answers(call, third);
                        dials(&mut world, call, called, "*2");
                    }
                }
                assert!(!is_live(&world, call, third), "{way}");
            }
        }
        assert_eq!(world.word(call), "bridged", "{way}");
        hear_each_other(&world, call, caller, called);
        // A later consultation still succeeds.
        dials(&mut world, call, called, "*2");
        dials(&mut world, call, called, "1004");
        let fourth = world.leg_at(call, "sip:1004@desk");
        world.answers(call, fourth);
        hangs_up(&mut world, call, called);
        hear_each_other(&world, call, caller, fourth);
    }
}

#[test]
fn caller_is_passed_on_when_the_phone_hangs_up_too_soon() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    dials(&mut world, call, called, "*2");
    dials(&mut world, call, called, "1003");
    hangs_up(&mut world, call, called);
    hears_music(&world, call, caller);
    let third = world.leg_at(call, "sip:1003@desk");
    world.ends(call, third, Cause::BUSY);
    // The transferor is recalled, with a display prefix that says so.
    let again = world.leg_at(call, "sip:1002@desk");
    let role = LegRole::Extension(Extension::from("1002"));
    let party = world.state(|state| state.ringing_party_id(&state.calls[&call], &role));
    assert_eq!((&*party.before, &*party.shown.number), ("Back: ", "1001"));
    world.answers(call, again);
    hear_each_other(&world, call, caller, again);
}

#[test]
fn keys_say_nothing_where_nobody_may_be_passed_on() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "05550");
    // A code from the trunk side, and a code that is not configured.
    dials(&mut world, call, called, "*2");
    dials(&mut world, call, caller, "*4");
    // There is no consultation to conference in.
    dials(&mut world, call, caller, "*3");
    hear_each_other(&world, call, caller, called);
    let may = |leg| world.state(|state| state.in_call_dial_mode(&state.calls[&call], leg).is_some());
    assert_eq!([caller, called].map(may), [true, false]);
    // A door station's keypad is open to the public.
    let (call, door, called) = talk(&mut world, "1090", "1002");
    dials(&mut world, call, door, "*2");
    hear_each_other(&world, call, door, called);
}

#[test]
fn two_others_talk_on_when_the_customer_leaves() {
    let mut world = World::at_work(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    world.advance(10_000);
    dials(&mut world, call, amy, "*2");
    dials(&mut world, call, amy, "1006");
    let third = world.leg_at(call, "sip:1006@desk");
    world.answers(call, third);
    world.advance(5_000);
    world.leaves(call);
    hear_each_other(&world, call, amy, third);
    world.advance(5_000);
    hangs_up(&mut world, call, amy);
    assert!(!world.is_live(call));
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    let figure = world.agent_figure("amy");
    assert_eq!(figure.talk_ms + figure.hold_ms, 15_000, "only time with the customer counts");
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 20_000));
}

#[test]
fn two_others_talk_on_when_the_agent_on_hold_leaves() {
    let mut world = World::at_work(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("1005", "4008");
    world.agent_answers(call);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    world.advance(10_000);
    dials(&mut world, call, caller, "*2");
    dials(&mut world, call, caller, "1006");
    let third = world.leg_at(call, "sip:1006@desk");
    world.answers(call, third);
    world.advance(5_000);
    hangs_up(&mut world, call, amy);
    hear_each_other(&world, call, caller, third);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(5_000);
    hangs_up(&mut world, call, caller);
    assert_eq!(world.cdr(call).talk_ms, 20_000);
    let figure = world.agent_figure("amy");
    assert_eq!(figure.talk_ms + figure.hold_ms, 15_000, "only time with the caller counts");
}

#[test]
fn caller_who_dials_returns_to_the_queue_of_a_dead_phone() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("1005", "4008");
    world.agent_answers(call);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    dials(&mut world, call, caller, "*2");
    world.ends(call, amy, Cause::SILENCE);
    assert_eq!(world.word(call), "queued");
}

#[test]
fn party_passed_on_is_taken_back_while_it_rings() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1003");
    let wrong = world.leg_at(call, "sip:1003@desk");
    let meaning = world.state(|state| state.in_call_dial_mode(&state.calls[&call], called));
    let Some(InCallDtmfMode::Codes(codes)) = meaning else {
        panic!("in-call codes are disabled");
    };
    assert!(codes.iter().any(|code| code == "*2"));
    dials(&mut world, call, called, "*2");
    assert!(!is_live(&world, call, wrong));
    hear_each_other(&world, call, caller, called);
    refer(&mut world, call, called, "1004");
    let right = world.leg_at(call, "sip:1004@desk");
    world.answers(call, right);
    hear_each_other(&world, call, caller, right);
}

#[test]
#[ignore = "make test-long PART=core"]
fn questions_in_vain_do_not_fill_the_row() {
    let mut world = phones();
    world.phones.insert("sip:1003@desk".into(), Phone::Refuses(486));
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    world.in_bulk(|world| {
        for _ in 0..limits::LEGS_PER_CALL {
            dials(world, call, called, "*2");
            dials(world, call, called, "1003");
        }
    });
    assert!(world.row(call).legs.len() < limits::LEGS_PER_CALL);
    hear_each_other(&world, call, caller, called);
}

#[test]
fn program_asks_connects_and_takes_back() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let consult = |to: &str| Action::Consult { call, to: to.to_string(), by: None };
    for early in [Action::Complete { call }, Action::Reconnect { call }] {
        let words = Rejection::Conflict(format!("nobody is being asked in {call}"));
        assert_eq!(refusal(&world.act(early)), &words);
    }
    assert_eq!(world.act(consult("1003")), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    hear_each_other(&world, call, called, third);
    assert_eq!(world.act(Action::Reconnect { call }), Reply::Done);
    world.run();
    hear_each_other(&world, call, caller, called);
    assert_eq!(world.act(consult("1004")), Reply::Done);
    world.run();
    let fourth = world.leg_at(call, "sip:1004@desk");
    world.answers(call, fourth);
    assert_eq!(world.act(Action::Complete { call }), Reply::Done);
    world.advance(1);
    world.run();
    hear_each_other(&world, call, caller, fourth);
    assert!(!is_live(&world, call, called), "the transferor is released");
    // Completing while the target rings transfers immediately.
    assert_eq!(world.act(consult("1003")), Reply::Done);
    world.run();
    assert_eq!(world.act(Action::Complete { call }), Reply::Done);
    world.run();
    assert!(!is_live(&world, call, fourth));
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    hear_each_other(&world, call, caller, third);
}

#[test]
fn nobody_is_asked_at_a_queue() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    world.advance(10_000);
    dials(&mut world, call, amy, "*2");
    dials(&mut world, call, amy, "4009");
    assert_eq!(world.word(call), "queued");
    world.advance(1);
    assert!(!is_live(&world, call, amy));
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
}

#[test]
fn question_outlives_the_node_at_every_moment() {
    // While dialling, while ringing, and while connected.
    for moment in 0..3 {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        dials(&mut world, call, called, "*2");
        if moment > 0 {
            dials(&mut world, call, called, "1003");
        }
        if moment > 1 {
            let third = world.leg_at(call, "sip:1003@desk");
            world.answers(call, third);
        }
        let owner = world.row(call).owner;
        world.node_down(owner.0, 1);
        world.run();
        hears_music(&world, call, caller);
        if moment == 0 {
            dials(&mut world, call, called, "1003");
        }
        let third = world.leg_at(call, "sip:1003@desk");
        if moment < 2 {
            world.answers(call, third);
        }
        hear_each_other(&world, call, called, third);
        hangs_up(&mut world, call, called);
        hear_each_other(&world, call, caller, third);
    }
}

#[test]
fn other_phones_cannot_enter_a_question() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    dials(&mut world, call, called, "*2");
    dials(&mut world, call, called, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    // Neither the held party nor the consulted one may transfer.
    for leg in [caller, third] {
        refer(&mut world, call, leg, "1004");
        hear_each_other(&world, call, called, third);
        hears_music(&world, call, caller);
    }
}
