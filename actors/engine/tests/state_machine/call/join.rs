//! Attended transfer: a party with two calls joins their remote parties.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::{Audio, LegPhase};
use strowger_model::call::{Cause, Disposition, FlowRef};
use strowger_model::command::{Command, Observation, Reply};
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::limits;
use strowger_model::pbx::registration::{ContactRequest, Register};

use crate::harness::{World, ended, flow, held, site, tenant};
use crate::pbx::transfer::{hangs_up, hears, phones, refer, talk, told, transfers};

/// Connects a call via service address `at`, which another node may hold.
fn talk_at(world: &mut World, at: u8, from: &str, to: &str) -> (CallId, LegId, LegId) {
    let Reply::Call { call, leg } = world.invite_at(at, from, to) else {
        panic!("{from} to {to} was not admitted");
    };
    world.run();
    let far = world.far_leg(call);
    world.answers(call, far);
    world.advance(5_000);
    (call, leg, far)
}

/// Sends a REFER with Replaces on `leg`, naming the transferor's leg in the `other` call.
pub fn connect(world: &mut World, (call, leg): (CallId, LegId), other: (CallId, LegId)) {
    let referred = Observation::Referred {
        leg,
        request: u32::try_from(world.index).expect("log index fits in u32"),
        to: String::new(),
        joins: Some(OtherLeg { call: other.0, leg: other.1 }),
    };
    world.observe(call, vec![referred]);
    world.run();
}

fn hear_each_other(world: &World, call: CallId, one: LegId, other: LegId) {
    assert_eq!(world.word(call), "bridged");
    assert_eq!(hears(world, call, one), Audio::Bridge(other));
    assert_eq!(hears(world, call, other), Audio::Bridge(one));
}

#[test]
fn two_talks_become_one() {
    // The consultation call is on the same node, then on another.
    for at in [1, 2] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        world.observe(call, vec![held(called, true)]);
        world.run();
        assert!(matches!(hears(&world, call, caller), Audio::Music(_)));
        let (consult, asks, asked) = talk_at(&mut world, at, "1002", "1003");
        connect(&mut world, (call, called), (consult, asks));
        hear_each_other(&world, call, caller, asked);
        assert_eq!(told(&world, call, called), Some(200));
        assert!(!world.is_live(consult), "the consultation call is cleared");
        world.advance(limits::TRANSFER_LEFT_MS);
        let left = world.row(call).leg(called).is_some_and(|leg| !leg.is_live());
        assert!(left, "a lingering transferor leg is hung up");
        world.advance(20_000);
        hangs_up(&mut world, call, asked);
        let (cdr, asked) = (world.cdr(call), world.cdr(consult));
        assert_eq!((asked.joined, asked.talk_ms), (Some(call), 5_000));
        assert_eq!(asked.disposition, Disposition::Answered);
        assert_eq!(cdr.transfers[0].consult, Some(consult));
        assert_eq!(cdr.talk_ms, 15_000 + limits::TRANSFER_LEFT_MS + 20_000);
        let passed = [("1002".to_string(), "1003".to_string(), 200)];
        assert_eq!(transfers(&world, call), passed);
    }
}

#[test]
fn whoever_called_in_both_talks_the_parties_are_connected() {
    // The transferor is the callee in the first call, the second, both or neither.
    for (first, second) in [
        (("1001", "1002"), ("1002", "1003")),
        (("1002", "1001"), ("1003", "1002")),
        (("1001", "1002"), ("1003", "1002")),
        (("1002", "1001"), ("1002", "1003")),
        (("+495550", "1002"), ("1003", "1002")),
        (("+495550", "1002"), ("+495551", "1002")),
    ] {
        for asks_in_first in [true, false] {
            let mut world = phones();
            let calls = [first, second].map(|(from, to)| {
                let (call, caller, called) = talk(&mut world, from, to);
                let own = if from == "1002" { caller } else { called };
                let other = if from == "1002" { called } else { caller };
                (call, own, other)
            });
            let [one, two] = calls;
            let (here, there) = if asks_in_first { (one, two) } else { (two, one) };
            connect(&mut world, (here.0, here.1), (there.0, there.1));
            // The final NOTIFY may go out on the call that ends.
            assert_eq!(told(&world, here.0, here.1), Some(200), "{first:?} {second:?}");
            world.advance(limits::TRANSFER_LEFT_MS);
            let live: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
            assert_eq!(live.len(), 1, "{first:?} {second:?}");
            hear_each_other(&world, live[0], one.2, two.2);
            hangs_up(&mut world, live[0], one.2);
            assert!(!world.is_live(live[0]));
            let joined = world.cdrs().iter().filter(|cdr| cdr.joined.is_some()).count();
            assert_eq!(joined, 1, "{first:?} {second:?}");
        }
    }
}

#[test]
fn agent_asks_a_colleague_and_is_free_after_the_transfer() {
    for asks_customer in [true, false] {
        let mut world = World::at_work(&["amy"]);
        world.register("1006", "desk", 3_600);
        let call = world.call("anonymous", "4008");
        let customer = world.caller_leg(call);
        world.agent_answers(call);
        let amy = world.far_leg(call);
        world.advance(10_000);
        world.observe(call, vec![held(amy, true)]);
        world.advance(1_000);
        let (consult, asks, asked) = talk_at(&mut world, 2, "1001", "1006");
        assert_eq!(world.agent("amy"), AgentState::Held);
        let (here, there) = ((call, amy), (consult, asks));
        if asks_customer {
            connect(&mut world, here, there);
        } else {
            connect(&mut world, there, here);
        }
        hear_each_other(&world, call, customer, asked);
        world.advance(limits::TRANSFER_LEFT_MS);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        let figure = world.agent_figure("amy");
        assert_eq!((figure.talk_ms, figure.hold_ms), (10_000, 6_000));
        world.advance(60_000);
        assert_eq!(world.agent("amy"), AgentState::Ready);
        hangs_up(&mut world, call, customer);
        let cdr = world.cdr(call);
        assert_eq!(cdr.agent.as_ref().map(|agent| agent.as_str()), Some("amy"));
        assert_eq!(cdr.talk_ms, 16_000 + limits::TRANSFER_LEFT_MS + 60_000);
        assert_eq!(world.agent_figure("amy").talk_ms, 10_000);
    }
}

/// A semi-attended transfer: 1002, connected to 1001, calls a target and completes the transfer while it rings.
struct Early {
    call: CallId,
    caller: LegId,
    called: LegId,
    consult: CallId,
    /// The target's ringing leg in the consultation call.
    rung: LegId,
}

fn connects_early(world: &mut World, at: u8, to: &str) -> Early {
    let (call, caller, called) = talk(world, "1001", "1002");
    let Reply::Call { call: consult, leg } = world.invite_at(at, "1002", to) else {
        panic!("the call to {to} was not admitted");
    };
    world.run();
    let rung = world.far_leg(consult);
    world.advance(3_000);
    connect(world, (call, called), (consult, leg));
    assert!(!world.is_live(consult));
    assert_eq!(world.word(call), "transferring");
    assert_eq!(told(world, call, called), Some(100));
    assert!(matches!(hears(world, call, caller), Audio::Music(_)));
    Early { call, caller, called, consult, rung }
}

#[test]
fn colleague_who_still_rings_gets_the_party_on_the_same_leg() {
    for to in ["1003", "05550"] {
        let mut world = phones();
        let early = connects_early(&mut world, 1, to);
        let Early { call, caller, rung, .. } = early;
        assert_eq!(world.row(call).legs.len(), 3, "no new leg is created");
        assert!(world.seen[&call].legs[&rung].known, "no second INVITE");
        world.answers(call, rung);
        hear_each_other(&world, call, caller, rung);
        assert_eq!(told(&world, call, early.called), Some(200));
        hangs_up(&mut world, call, caller);
        let cdr = world.cdr(early.consult);
        assert_eq!((cdr.disposition, cdr.joined), (Disposition::Abandoned, Some(call)));
    }
}

#[test]
fn party_comes_back_from_a_colleague_who_rang_on() {
    for (refusal, status) in [(Some(Cause::BUSY), 486), (None, 480)] {
        let mut world = phones();
        let Early { call, caller, called, rung, .. } = connects_early(&mut world, 1, "1003");
        match refusal {
            Some(cause) => world.ends(call, rung, cause),
            None => world.advance(limits::TRANSFER_RING_MS),
        }
        assert_eq!(told(&world, call, called), Some(status));
        hear_each_other(&world, call, caller, called);
        assert!(world.row(call).leg(rung).is_some_and(|leg| !leg.is_live()));
    }
}

#[test]
fn colleague_who_rings_at_another_node_misses_no_call() {
    let mut world = phones();
    let early = connects_early(&mut world, 2, "1003");
    let third = world.leg_at(early.call, "sip:1003@desk");
    assert_ne!(third, early.rung);
    let legs = world.cdr(early.consult).legs;
    let first = legs.iter().find(|leg| leg.id == early.rung);
    assert_eq!(first.and_then(|leg| leg.cause), Some(Cause::ELSEWHERE));
    world.answers(early.call, third);
    hear_each_other(&world, early.call, early.caller, third);
}

#[test]
fn colleague_who_rang_on_is_rung_anew_after_node_death() {
    let mut world = phones();
    let Early { call, caller, rung, .. } = connects_early(&mut world, 1, "1003");
    let epoch = world.row(call).epoch;
    world.node_down(1, 1);
    world.run();
    let cancelled = world.state(|state| state.orphaned_legs.get(&rung).map(|row| row.epoch));
    assert_eq!(cancelled, Some(epoch), "the CANCEL matches the INVITE");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    hear_each_other(&world, call, caller, third);
}

/// The numbers that call lists show in place of the original caller and callee; empty if unchanged.
fn ends_now(world: &World, call: CallId) -> [String; 2] {
    let ends = world.state(|state| state.changed_endpoints(&state.calls[&call]));
    [ends.from, ends.to].map(|end| end.map(|end| end.number).unwrap_or_default())
}

#[test]
fn lists_name_the_party_that_has_taken_the_place_of_another() {
    for (caller_leaves, now) in [(false, ["", "1003"]), (true, ["1003", ""])] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        let leaves = if caller_leaves { caller } else { called };
        assert_eq!(ends_now(&world, call), ["", ""]);
        refer(&mut world, call, leaves, "1004");
        let busy = world.leg_at(call, "sip:1004@desk");
        world.ends(call, busy, Cause::BUSY);
        assert_eq!(ends_now(&world, call), ["", ""]);
        refer(&mut world, call, leaves, "1003");
        assert_eq!(ends_now(&world, call), now);
        let third = world.leg_at(call, "sip:1003@desk");
        world.answers(call, third);
        assert_eq!(ends_now(&world, call), now);
    }
    let mut world = phones();
    let (call, _, called) = talk(&mut world, "1001", "1002");
    let (consult, asks, asked) = talk_at(&mut world, 2, "1002", "1003");
    connect(&mut world, (call, called), (consult, asks));
    assert_eq!(ends_now(&world, call), ["", "1003"]);
    refer(&mut world, call, asked, "4008");
    assert_eq!(ends_now(&world, call), ["", "support"]);
}

#[test]
fn party_gets_the_place_in_the_queue_that_was_asked() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let consult = world.call("1002", "4008");
    let asks = world.caller_leg(consult);
    world.advance(3_000);
    connect(&mut world, (call, called), (consult, asks));
    assert_eq!(world.word(call), "queued");
    assert_eq!(told(&world, call, called), Some(200));
    assert!(!world.is_live(consult));
    hangs_up(&mut world, call, caller);
    assert_eq!(world.figure("support").overflowed, 1);
}

#[test]
fn calls_go_on_as_they_were_when_they_cannot_be_joined() {
    let mut world = phones();
    world.register("1005", "elsewhere", 3_600);
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let (other, one, two) = talk(&mut world, "1003", "1004");
    let (consult, asks, asked) = talk(&mut world, "1002", "1006");
    let nobody = (CallId(1), LegId(2));
    for (joins, status) in [
        // An unrelated call, an unknown call, an unknown leg, and the call itself.
        ((other, one), 603),
        (nobody, 481),
        ((consult, LegId(2)), 481),
        ((call, called), 481),
    ] {
        connect(&mut world, (call, called), joins);
        assert_eq!(told(&world, call, called), Some(status), "{joins:?}");
        hear_each_other(&world, call, caller, called);
        hear_each_other(&world, other, one, two);
        hear_each_other(&world, consult, asks, asked);
    }
    hangs_up(&mut world, consult, asked);
    connect(&mut world, (call, called), (consult, asks));
    assert_eq!(told(&world, call, called), Some(481));
    hear_each_other(&world, call, caller, called);
}

/// Registers `extension` from source address `host`, independently of its Contact.
fn registers_from(world: &mut World, extension: &str, host: u8) {
    let contact = ContactRequest {
        contact: format!("sip:{extension}@desk"),
        expires_s: 3_600,
        q: 1_000,
        ..ContactRequest::default()
    };
    world.propose(Command::Register(Register {
        tenant: tenant(),
        extension: Extension::from(extension),
        flow: FlowRef { remote: ([127, 0, 0, host], 5062).into(), ..flow(1, 5062) },
        call_id: format!("reg-{extension}"),
        cseq: 1,
        contacts: vec![contact],
        remove_all: false,
    }));
}

#[test]
fn two_lines_are_of_one_phone_only_if_both_registered_there() {
    // The Contact host is the same in both cases.
    for (host, status) in [(66, 200), (67, 603)] {
        let mut world = World::new();
        registers_from(&mut world, "1002", 66);
        registers_from(&mut world, "1004", host);
        let (call, _, called) = talk(&mut world, "1001", "1002");
        let (other, _, line) = talk(&mut world, "1003", "1004");
        connect(&mut world, (call, called), (other, line));
        assert_eq!(told(&world, call, called), Some(status), "{host}");
    }
}

#[test]
fn party_is_not_lost_when_the_second_call_cannot_take_it() {
    // The transferor is first the callee, then the caller.
    for (from, to) in [("1001", "1002"), ("1002", "1001")] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, from, to);
        let (asks, stays) = match from {
            "1002" => (caller, called),
            _ => (called, caller),
        };
        let help = world.call("1002", "112");
        let second = world.caller_leg(help);
        connect(&mut world, (call, asks), (help, second));
        assert_eq!(told(&world, call, asks), Some(603));
        hangs_up(&mut world, call, asks);
        assert!(matches!(hears(&world, call, stays), Audio::Music(_)));
        let again = world.leg_at(call, "sip:1002@desk");
        assert_eq!(world.seen[&call].legs[&again].phase, LegPhase::Alerting);
        world.answers(call, again);
        hear_each_other(&world, call, stays, again);
    }
}

#[test]
fn agent_talks_on_when_the_caller_comes_back() {
    let mut world = World::at_work(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("1006", "4008");
    let caller = world.caller_leg(call);
    world.agent_answers(call);
    let amy = world.far_leg(call);
    let help = world.call("1006", "112");
    let second = world.caller_leg(help);
    connect(&mut world, (call, caller), (help, second));
    hangs_up(&mut world, call, caller);
    assert_eq!(world.agent("amy"), AgentState::Talking);
    let again = world.leg_at(call, "sip:1006@desk");
    world.answers(call, again);
    hear_each_other(&world, call, amy, again);
}

#[test]
fn phone_is_rung_again_although_it_talks_in_the_other_call() {
    let mut world = phones();
    world.register("1008", "desk", 3_600);
    // Two unauthenticated callers cannot be joined.
    let (call, _, called) = talk(&mut world, "anonymous", "4010");
    let (other, _, own) = talk(&mut world, "anonymous", "4010");
    connect(&mut world, (call, called), (other, own));
    assert_eq!(told(&world, call, called), Some(603));
    hangs_up(&mut world, call, called);
    let again = world.leg_at(call, "sip:1008@desk");
    let waits = world.state(|state| {
        let row = &state.calls[&call];
        let target = row.leg(again).and_then(|leg| leg.target.as_ref());
        state.rings_in_consult(row, target.expect("a recall target"))
    });
    assert!(!waits, "the INVITE is sent immediately");
}

#[test]
fn joined_call_outlives_its_node_at_every_moment() {
    // Fail before the transfer, right after it, and after the transferor is cleared.
    for moment in 0..3 {
        // Node 1 owns the call, node 2 the consultation call.
        for dies in [1, 2] {
            let mut world = phones();
            let (call, caller, called) = talk(&mut world, "1001", "1002");
            let (consult, asks, asked) = talk_at(&mut world, 2, "1002", "1003");
            let owners = [call, consult].map(|call| world.row(call).owner.0);
            assert_eq!(owners, [1, 2]);
            let dies = |world: &mut World| {
                world.node_down(dies, 1);
                world.run();
            };
            if moment == 0 {
                dies(&mut world);
            }
            connect(&mut world, (call, called), (consult, asks));
            if moment == 2 {
                world.advance(limits::TRANSFER_LEFT_MS);
            }
            if moment > 0 {
                dies(&mut world);
            }
            hear_each_other(&world, call, caller, asked);
            hangs_up(&mut world, call, asked);
            world.advance(60_000);
            assert!(world.state(|state| state.calls.is_empty()));
        }
    }
}

#[test]
fn old_owner_still_reports_a_party_that_hung_up() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let (consult, asks, asked) = talk_at(&mut world, 2, "1002", "1003");
    let epoch = world.row(consult).epoch;
    let joins = Some(OtherLeg { call: consult, leg: asks });
    let referred = Observation::Referred { leg: called, request: 7, to: String::new(), joins };
    world.observe(call, vec![referred]);
    // The target hangs up before the consultation call's owner has seen the transfer.
    let reply = world.observe_under(consult, epoch, vec![ended(asked, Cause::NORMAL)]);
    assert_eq!(reply, Reply::Done);
    world.run();
    assert_eq!(world.cdr(call).transfers[0].consult, Some(consult));
    let ended = world.cdr(call).legs.into_iter().find(|leg| leg.id == caller);
    assert!(ended.is_some_and(|leg| !leg.is_live()), "the caller's leg is cleared");
    world.advance(60_000);
    assert!(world.state(|state| state.calls.is_empty()));
}

#[test]
fn extension_that_asked_outside_pays_for_that() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1002"));
    spec.expect("a configured extension").calls_out = Some(1);
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.register("1002", "desk", 3_600);
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let (consult, asks, asked) = talk_at(&mut world, 2, "1002", "05550");
    connect(&mut world, (call, called), (consult, asks));
    hear_each_other(&world, call, caller, asked);
    let calls_out = |world: &World, extension: &str| {
        let extension = (tenant(), Extension::from(extension));
        world.state(|state| state.outbound_call_count(&extension))
    };
    assert_eq!((calls_out(&world, "1001"), calls_out(&world, "1002")), (0, 1));
    hangs_up(&mut world, call, caller);
    assert_eq!(calls_out(&world, "1002"), 0);
}

#[test]
fn colleague_who_was_asked_is_not_busy_with_that() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1003"));
    spec.expect("a configured extension").one_call = true;
    let spec = site.extensions.get_mut(&Extension::from("1002"));
    spec.expect("a configured extension").calls_out = Some(1);
    for to in ["1003", "05550"] {
        let mut world = World::with_site(site.clone());
        for extension in ["1001", "1002", "1003"] {
            world.register(extension, "desk", 3_600);
        }
        let (call, _, called) = talk(&mut world, "1001", "1002");
        let consult = world.call("1002", to);
        let asks = world.caller_leg(consult);
        connect(&mut world, (call, called), (consult, asks));
        assert_eq!(world.word(call), "transferring", "{to}");
    }
}

#[test]
fn party_follows_the_question_that_was_passed_on() {
    let mut world = phones();
    let (call, _, called) = talk(&mut world, "1001", "1002");
    let (consult, asks, reception) = talk(&mut world, "1002", "1003");
    refer(&mut world, consult, reception, "1004");
    connect(&mut world, (call, called), (consult, asks));
    assert_eq!(world.row(call).transfers[0].to, "1004");
    world.leg_at(call, "sip:1004@desk");
}

#[test]
fn customer_passed_to_an_agent_whose_phone_dies_waits_again() {
    let mut world = World::at_work(&["amy", "bob"]);
    let call = world.call("+495550", "4008");
    world.agent_answers(call);
    let first = world.far_leg(call);
    let amy_has_it = world.agent("amy") == AgentState::Talking;
    let consult = world.call(if amy_has_it { "1001" } else { "1002" }, "4008");
    let asks = world.caller_leg(consult);
    world.agent_answers(consult);
    let second = world.far_leg(consult);
    let customer = world.caller_leg(call);
    connect(&mut world, (call, first), (consult, asks));
    hear_each_other(&world, consult, customer, second);
    world.ends(consult, second, Cause::SILENCE);
    assert_eq!(world.word(consult), "queued");
}
