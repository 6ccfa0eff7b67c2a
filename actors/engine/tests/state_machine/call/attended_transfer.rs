//! Attended transfer: a party that is in two calls connects their two remote parties to each other.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::{Audio, LegPhase};
use strowger_model::call::{Cause, Disposition, FlowRef};
use strowger_model::command::{Command, Observation, Reply};
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::limits;
use strowger_model::pbx::registration::{ContactRequest, Register};

use crate::harness::{World, ended, flow, held, site, tenant};
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, phones, refer, transfer_status, transfers};

/// Connects a call via service address `at`, which another node may hold.
fn connect_call_at(world: &mut World, at: u8, from: &str, to: &str) -> (CallId, LegId, LegId) {
    let Reply::Call { call, leg } = world.invite_at(at, from, to) else {
        panic!("{from} to {to} was not admitted");
    };
    world.run();
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    world.advance(5_000);
    (call, leg, far)
}

/// Sends a REFER with Replaces on `leg`, naming the transferor's leg in the `other` call.
pub fn attended_transfer(world: &mut World, (call, leg): (CallId, LegId), other: (CallId, LegId)) {
    let referred = Observation::Referred {
        leg,
        request: u32::try_from(world.index).expect("log index fits in u32"),
        to: String::new(),
        replaces: Some(OtherLeg { call: other.0, leg: other.1 }),
    };
    world.observe(call, vec![referred]);
    world.run();
}

fn assert_bridged(world: &World, call: CallId, id: LegId, other: LegId) {
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(leg_audio(world, call, id), Audio::Bridge(other));
    assert_eq!(leg_audio(world, call, other), Audio::Bridge(id));
}

#[test]
fn attended_transfer_joins_two_calls() {
    // Covers a consultation call on the same node as the first call, and one on another node.
    for at in [1, 2] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        world.observe(call, vec![held(callee, true)]);
        world.run();
        assert!(matches!(leg_audio(&world, call, caller), Audio::Music(_)));
        let (consult, transferor, target) = connect_call_at(&mut world, at, "1002", "1003");
        attended_transfer(&mut world, (call, callee), (consult, transferor));
        assert_bridged(&world, call, caller, target);
        assert_eq!(transfer_status(&world, call, callee), Some(200));
        assert!(!world.is_live(consult), "the consultation call is cleared");
        world.advance(limits::TRANSFER_GRACE_MS);
        let is_cleared = world.row(call).leg(callee).is_some_and(|leg| !leg.is_live());
        assert!(is_cleared, "a lingering transferor leg is hung up");
        world.advance(20_000);
        hang_up(&mut world, call, target);
        let (cdr, consult_cdr) = (world.cdr(call), world.cdr(consult));
        assert_eq!((consult_cdr.joined, consult_cdr.talk_ms), (Some(call), 5_000));
        assert_eq!(consult_cdr.disposition, Disposition::Answered);
        assert_eq!(cdr.transfers[0].consult, Some(consult));
        assert_eq!(cdr.talk_ms, 15_000 + limits::TRANSFER_GRACE_MS + 20_000);
        let expected = [("1002".to_string(), "1003".to_string(), 200)];
        assert_eq!(transfers(&world, call), expected);
    }
}

#[test]
fn transfer_works_for_any_call_direction() {
    // The transferor is the callee in the first call, the second, both or neither.
    for (first, second) in [
        (("1001", "1002"), ("1002", "1003")),
        (("1002", "1001"), ("1003", "1002")),
        (("1001", "1002"), ("1003", "1002")),
        (("1002", "1001"), ("1002", "1003")),
        (("+495550", "1002"), ("1003", "1002")),
        (("+495550", "1002"), ("+495551", "1002")),
    ] {
        for refer_in_first in [true, false] {
            let mut world = phones();
            let calls = [first, second].map(|(from, to)| {
                let (call, caller, callee) = establish_call(&mut world, from, to);
                let transferor = if from == "1002" { caller } else { callee };
                let other = if from == "1002" { callee } else { caller };
                (call, transferor, other)
            });
            let [call_a, call_b] = calls;
            let (referred, replaced) = if refer_in_first { (call_a, call_b) } else { (call_b, call_a) };
            attended_transfer(&mut world, (referred.0, referred.1), (replaced.0, replaced.1));
            // The final NOTIFY may be sent in the call that the transfer ends.
            assert_eq!(transfer_status(&world, referred.0, referred.1), Some(200), "{first:?} {second:?}");
            world.advance(limits::TRANSFER_GRACE_MS);
            let live: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
            assert_eq!(live.len(), 1, "{first:?} {second:?}");
            assert_bridged(&world, live[0], call_a.2, call_b.2);
            hang_up(&mut world, live[0], call_a.2);
            assert!(!world.is_live(live[0]));
            let joined = world.cdrs().iter().filter(|cdr| cdr.joined.is_some()).count();
            assert_eq!(joined, 1, "{first:?} {second:?}");
        }
    }
}

#[test]
fn agent_is_released_after_attended_transfer() {
    for refer_on_customer_call in [true, false] {
        let mut world = World::with_agents(&["amy"]);
        world.register("1006", "desk", 3_600);
        let call = world.call("anonymous", "4008");
        let customer = world.caller_leg(call);
        world.agent_answers(call);
        let amy = world.far_leg(call);
        world.advance(10_000);
        world.observe(call, vec![held(amy, true)]);
        world.advance(1_000);
        let (consult, transferor, target) = connect_call_at(&mut world, 2, "1001", "1006");
        assert_eq!(world.agent("amy"), AgentState::Held);
        let (customer_side, consult_side) = ((call, amy), (consult, transferor));
        if refer_on_customer_call {
            attended_transfer(&mut world, customer_side, consult_side);
        } else {
            attended_transfer(&mut world, consult_side, customer_side);
        }
        assert_bridged(&world, call, customer, target);
        world.advance(limits::TRANSFER_GRACE_MS);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        let stats = world.agent_stats("amy");
        assert_eq!((stats.talk_ms, stats.hold_ms), (10_000, 6_000));
        world.advance(60_000);
        assert_eq!(world.agent("amy"), AgentState::Ready);
        hang_up(&mut world, call, customer);
        let cdr = world.cdr(call);
        assert_eq!(cdr.agent.as_ref().map(|agent| agent.as_str()), Some("amy"));
        assert_eq!(cdr.talk_ms, 16_000 + limits::TRANSFER_GRACE_MS + 60_000);
        assert_eq!(world.agent_stats("amy").talk_ms, 10_000);
    }
}

/// A semi-attended transfer: 1002, connected to 1001, calls a target and completes the transfer while it rings.
struct SemiAttended {
    call: CallId,
    caller: LegId,
    callee: LegId,
    consult: CallId,
    /// The target's ringing leg in the consultation call.
    ringing_leg: LegId,
}

fn semi_attended_transfer(world: &mut World, at: u8, to: &str) -> SemiAttended {
    let (call, caller, callee) = establish_call(world, "1001", "1002");
    let Reply::Call { call: consult, leg } = world.invite_at(at, "1002", to) else {
        panic!("the call to {to} was not admitted");
    };
    world.run();
    let ringing_leg = world.far_leg(consult);
    world.advance(3_000);
    attended_transfer(world, (call, callee), (consult, leg));
    assert!(!world.is_live(consult));
    assert_eq!(world.call_state(call), "transferring");
    assert_eq!(transfer_status(world, call, callee), Some(100));
    assert!(matches!(leg_audio(world, call, caller), Audio::Music(_)));
    SemiAttended { call, caller, callee, consult, ringing_leg }
}

#[test]
fn semi_attended_transfer_reuses_the_ringing_leg() {
    for to in ["1003", "05550"] {
        let mut world = phones();
        let transfer = semi_attended_transfer(&mut world, 1, to);
        let SemiAttended { call, caller, ringing_leg, .. } = transfer;
        assert_eq!(world.row(call).legs.len(), 3, "no new leg is created");
        assert!(world.observed[&call].legs[&ringing_leg].is_resumed, "no second INVITE");
        world.answer_leg(call, ringing_leg);
        assert_bridged(&world, call, caller, ringing_leg);
        assert_eq!(transfer_status(&world, call, transfer.callee), Some(200));
        hang_up(&mut world, call, caller);
        let cdr = world.cdr(transfer.consult);
        assert_eq!((cdr.disposition, cdr.joined), (Disposition::Abandoned, Some(call)));
    }
}

#[test]
fn failed_semi_attended_transfer_reconnects_the_transferor() {
    for (refusal, status) in [(Some(Cause::BUSY), 486), (None, 480)] {
        let mut world = phones();
        let SemiAttended { call, caller, callee, ringing_leg, .. } = semi_attended_transfer(&mut world, 1, "1003");
        match refusal {
            Some(cause) => world.end_leg(call, ringing_leg, cause),
            None => world.advance(limits::TRANSFER_RING_MS),
        }
        assert_eq!(transfer_status(&world, call, callee), Some(status));
        assert_bridged(&world, call, caller, callee);
        assert!(world.row(call).leg(ringing_leg).is_some_and(|leg| !leg.is_live()));
    }
}

#[test]
fn cross_node_semi_attended_transfer_causes_no_missed_call() {
    let mut world = phones();
    let transfer = semi_attended_transfer(&mut world, 2, "1003");
    let third = world.leg_at(transfer.call, "sip:1003@desk");
    assert_ne!(third, transfer.ringing_leg);
    let legs = world.cdr(transfer.consult).legs;
    let first = legs.iter().find(|leg| leg.id == transfer.ringing_leg);
    assert_eq!(first.and_then(|leg| leg.cause), Some(Cause::ANSWERED_ELSEWHERE));
    world.answer_leg(transfer.call, third);
    assert_bridged(&world, transfer.call, transfer.caller, third);
}

#[test]
fn semi_attended_target_is_redialled_after_failover() {
    let mut world = phones();
    let SemiAttended { call, caller, ringing_leg, .. } = semi_attended_transfer(&mut world, 1, "1003");
    let epoch = world.row(call).epoch;
    world.node_down(1, 1);
    world.run();
    let cancelled = world.state(|state| state.orphaned_legs.get(&ringing_leg).map(|row| row.epoch));
    assert_eq!(cancelled, Some(epoch), "the CANCEL matches the INVITE");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_bridged(&world, call, caller, third);
}

/// The numbers that call lists show in place of the original caller and callee; empty if unchanged.
fn changed_numbers(world: &World, call: CallId) -> [String; 2] {
    let endpoints = world.state(|state| state.changed_endpoints(&state.calls[&call]));
    [endpoints.from, endpoints.to].map(|endpoint| endpoint.map(|endpoint| endpoint.number).unwrap_or_default())
}

#[test]
fn call_lists_show_current_parties_after_transfer() {
    for (caller_transfers, expected) in [(false, ["", "1003"]), (true, ["1003", ""])] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        let referrer = if caller_transfers { caller } else { callee };
        assert_eq!(changed_numbers(&world, call), ["", ""]);
        refer(&mut world, call, referrer, "1004");
        let busy = world.leg_at(call, "sip:1004@desk");
        world.end_leg(call, busy, Cause::BUSY);
        assert_eq!(changed_numbers(&world, call), ["", ""]);
        refer(&mut world, call, referrer, "1003");
        assert_eq!(changed_numbers(&world, call), expected);
        let third = world.leg_at(call, "sip:1003@desk");
        world.answer_leg(call, third);
        assert_eq!(changed_numbers(&world, call), expected);
    }
    let mut world = phones();
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    let (consult, transferor, target) = connect_call_at(&mut world, 2, "1002", "1003");
    attended_transfer(&mut world, (call, callee), (consult, transferor));
    assert_eq!(changed_numbers(&world, call), ["", "1003"]);
    refer(&mut world, call, target, "4008");
    assert_eq!(changed_numbers(&world, call), ["", "support"]);
}

#[test]
fn transferee_joins_the_consulted_queue() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let consult = world.call("1002", "4008");
    let transferor = world.caller_leg(consult);
    world.advance(3_000);
    attended_transfer(&mut world, (call, callee), (consult, transferor));
    assert_eq!(world.call_state(call), "queued");
    assert_eq!(transfer_status(&world, call, callee), Some(200));
    assert!(!world.is_live(consult));
    hang_up(&mut world, call, caller);
    assert_eq!(world.queue_stats("support").overflowed, 1);
}

#[test]
fn failed_join_leaves_all_calls_unchanged() {
    let mut world = phones();
    world.register("1005", "elsewhere", 3_600);
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let (other, other_caller, other_callee) = establish_call(&mut world, "1003", "1004");
    let (consult, transferor, target) = establish_call(&mut world, "1002", "1006");
    let unknown = (CallId(1), LegId(2));
    for (replaces, status) in [
        // An unrelated call, an unknown call, an unknown leg, and the call itself.
        ((other, other_caller), 603),
        (unknown, 481),
        ((consult, LegId(2)), 481),
        ((call, callee), 481),
    ] {
        attended_transfer(&mut world, (call, callee), replaces);
        assert_eq!(transfer_status(&world, call, callee), Some(status), "{replaces:?}");
        assert_bridged(&world, call, caller, callee);
        assert_bridged(&world, other, other_caller, other_callee);
        assert_bridged(&world, consult, transferor, target);
    }
    hang_up(&mut world, consult, target);
    attended_transfer(&mut world, (call, callee), (consult, transferor));
    assert_eq!(transfer_status(&world, call, callee), Some(481));
    assert_bridged(&world, call, caller, callee);
}

/// Registers `extension` from source address `host`, independently of its Contact.
fn register_from(world: &mut World, extension: &str, host: u8) {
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
fn transfer_across_two_extensions_requires_the_same_source_host() {
    // Only the source address differs between the cases; the Contact host is the same.
    for (host, status) in [(66, 200), (67, 603)] {
        let mut world = World::new();
        register_from(&mut world, "1002", 66);
        register_from(&mut world, "1004", host);
        let (call, _, callee) = establish_call(&mut world, "1001", "1002");
        let (other, _, line) = establish_call(&mut world, "1003", "1004");
        attended_transfer(&mut world, (call, callee), (other, line));
        assert_eq!(transfer_status(&world, call, callee), Some(status), "{host}");
    }
}

#[test]
fn transferor_is_recalled_after_a_refused_transfer() {
    // The transferor is first the callee, then the caller.
    for (from, to) in [("1001", "1002"), ("1002", "1001")] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, from, to);
        let (transferor, transferee) = match from {
            "1002" => (caller, callee),
            _ => (callee, caller),
        };
        let emergency = world.call("1002", "112");
        let second = world.caller_leg(emergency);
        attended_transfer(&mut world, (call, transferor), (emergency, second));
        assert_eq!(transfer_status(&world, call, transferor), Some(603));
        hang_up(&mut world, call, transferor);
        assert!(matches!(leg_audio(&world, call, transferee), Audio::Music(_)));
        let recall = world.leg_at(call, "sip:1002@desk");
        assert_eq!(world.observed[&call].legs[&recall].phase, LegPhase::Alerting);
        world.answer_leg(call, recall);
        assert_bridged(&world, call, transferee, recall);
    }
}

#[test]
fn agent_stays_in_the_call_while_caller_is_recalled() {
    let mut world = World::with_agents(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("1006", "4008");
    let caller = world.caller_leg(call);
    world.agent_answers(call);
    let amy = world.far_leg(call);
    let emergency = world.call("1006", "112");
    let second = world.caller_leg(emergency);
    attended_transfer(&mut world, (call, caller), (emergency, second));
    hang_up(&mut world, call, caller);
    assert_eq!(world.agent("amy"), AgentState::Talking);
    let recall = world.leg_at(call, "sip:1006@desk");
    world.answer_leg(call, recall);
    assert_bridged(&world, call, amy, recall);
}

#[test]
fn recall_is_not_deferred_by_an_unrelated_call() {
    let mut world = phones();
    world.register("1008", "desk", 3_600);
    // Two unauthenticated callers cannot be joined.
    let (call, _, callee) = establish_call(&mut world, "anonymous", "4010");
    let (other, _, other_callee) = establish_call(&mut world, "anonymous", "4010");
    attended_transfer(&mut world, (call, callee), (other, other_callee));
    assert_eq!(transfer_status(&world, call, callee), Some(603));
    hang_up(&mut world, call, callee);
    let recall = world.leg_at(call, "sip:1008@desk");
    let is_deferred = world.state(|state| {
        let row = &state.calls[&call];
        let target = row.leg(recall).and_then(|leg| leg.target.as_ref());
        state.rings_in_consult(row, target.expect("a recall target"))
    });
    assert!(!is_deferred, "the INVITE is sent immediately");
}

#[test]
fn joined_call_survives_failover_in_every_stage() {
    // The node fails before the transfer, right after it, or after the transferor's leg has been cleared.
    for stage in 0..3 {
        // Node 1 owns the call, node 2 the consultation call.
        for victim in [1, 2] {
            let mut world = phones();
            let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
            let (consult, transferor, target) = connect_call_at(&mut world, 2, "1002", "1003");
            let owners = [call, consult].map(|call| world.row(call).owner.0);
            assert_eq!(owners, [1, 2]);
            let kill_node = |world: &mut World| {
                world.node_down(victim, 1);
                world.run();
            };
            if stage == 0 {
                kill_node(&mut world);
            }
            attended_transfer(&mut world, (call, callee), (consult, transferor));
            if stage == 2 {
                world.advance(limits::TRANSFER_GRACE_MS);
            }
            if stage > 0 {
                kill_node(&mut world);
            }
            assert_bridged(&world, call, caller, target);
            hang_up(&mut world, call, target);
            world.advance(60_000);
            assert!(world.state(|state| state.calls.is_empty()));
        }
    }
}

#[test]
fn hangup_reported_by_the_old_owner_is_applied() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let (consult, transferor, target) = connect_call_at(&mut world, 2, "1002", "1003");
    let epoch = world.row(consult).epoch;
    let replaces = Some(OtherLeg { call: consult, leg: transferor });
    let referred = Observation::Referred { leg: callee, request: 7, to: String::new(), replaces };
    world.observe(call, vec![referred]);
    // The target hangs up before the consultation call's owner has seen the transfer.
    let reply = world.observe_under(consult, epoch, vec![ended(target, Cause::NORMAL)]);
    assert_eq!(reply, Reply::Done);
    world.run();
    assert_eq!(world.cdr(call).transfers[0].consult, Some(consult));
    let ended = world.cdr(call).legs.into_iter().find(|leg| leg.id == caller);
    assert!(ended.is_some_and(|leg| !leg.is_live()), "the caller's leg is cleared");
    world.advance(60_000);
    assert!(world.state(|state| state.calls.is_empty()));
}

#[test]
fn external_consultation_stays_charged_to_the_transferor() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1002"));
    spec.expect("a configured extension").calls_out = Some(1);
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.register("1002", "desk", 3_600);
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let (consult, transferor, target) = connect_call_at(&mut world, 2, "1002", "05550");
    attended_transfer(&mut world, (call, callee), (consult, transferor));
    assert_bridged(&world, call, caller, target);
    let calls_out = |world: &World, extension: &str| {
        let extension = (tenant(), Extension::from(extension));
        world.state(|state| state.outbound_call_count(&extension))
    };
    assert_eq!((calls_out(&world, "1001"), calls_out(&world, "1002")), (0, 1));
    hang_up(&mut world, call, caller);
    assert_eq!(calls_out(&world, "1002"), 0);
}

#[test]
fn consultation_leg_does_not_count_against_call_limits() {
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
        let (call, _, callee) = establish_call(&mut world, "1001", "1002");
        let consult = world.call("1002", to);
        let transferor = world.caller_leg(consult);
        attended_transfer(&mut world, (call, callee), (consult, transferor));
        assert_eq!(world.call_state(call), "transferring", "{to}");
    }
}

#[test]
fn transferee_follows_a_transferred_consultation() {
    let mut world = phones();
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    let (consult, transferor, reception) = establish_call(&mut world, "1002", "1003");
    refer(&mut world, consult, reception, "1004");
    attended_transfer(&mut world, (call, callee), (consult, transferor));
    assert_eq!(world.row(call).transfers[0].to, "1004");
    world.leg_at(call, "sip:1004@desk");
}

#[test]
fn transferred_customer_is_requeued_if_agent_phone_fails() {
    let mut world = World::with_agents(&["amy", "bob"]);
    let call = world.call("+495550", "4008");
    world.agent_answers(call);
    let first = world.far_leg(call);
    let amy_answered = world.agent("amy") == AgentState::Talking;
    let consult = world.call(if amy_answered { "1001" } else { "1002" }, "4008");
    let transferor = world.caller_leg(consult);
    world.agent_answers(consult);
    let second = world.far_leg(consult);
    let customer = world.caller_leg(call);
    attended_transfer(&mut world, (call, first), (consult, transferor));
    assert_bridged(&world, consult, customer, second);
    world.end_leg(consult, second, Cause::NO_RESPONSE);
    assert_eq!(world.call_state(consult), "queued");
    let transfers = world.row(consult).transfers;
    assert_eq!(Vec::from_iter(transfers.iter().map(|transfer| transfer.is_automatic)), [false, true]);
}
