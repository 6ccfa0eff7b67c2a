//! Blind transfer.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{AgentId, CallId, Extension, LegId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::Site;

use crate::call::join::connect;
use crate::harness::{Phone, World, held, site, tenant};

/// Phones at 1001 to 1006.
pub fn phones() -> World {
    let mut world = World::new();
    for extension in ["1001", "1002", "1003", "1004", "1005", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// Connects a call and lets it run for ten seconds. Returns the call, the caller's leg and the callee's leg.
pub fn talk(world: &mut World, from: &str, to: &str) -> (CallId, LegId, LegId) {
    let call = world.call(from, to);
    let far = world.far_leg(call);
    world.answers(call, far);
    assert_eq!(world.word(call), "bridged");
    world.advance(10_000);
    (call, world.caller_leg(call), far)
}

/// Sends a REFER from `leg`.
pub fn refer(world: &mut World, call: CallId, leg: LegId, to: &str) {
    let request = u32::try_from(world.index).expect("the log index fits in u32");
    let to = to.to_string();
    let joins = None;
    let referred = Observation::Referred { leg, request, to, joins };
    world.observe(call, vec![referred.clone()]);
    // Simulates a retransmission to the call's next owner.
    world.observe(call, vec![referred]);
    world.run();
}

/// The last transfer status reported to a leg.
pub fn told(world: &World, call: CallId, leg: LegId) -> Option<u16> {
    let seen = world.seen[&call].legs.get(&leg)?;
    seen.told.map(|told| told.status)
}

pub fn hears(world: &World, call: CallId, leg: LegId) -> Audio {
    world.seen[&call].legs[&leg].audio.clone()
}

pub fn hangs_up(world: &mut World, call: CallId, leg: LegId) {
    world.ends(call, leg, Cause::NORMAL);
}

/// The transfers in the CDR, as transferor, target and status.
pub fn transfers(world: &World, call: CallId) -> Vec<(String, String, u16)> {
    let transfers = world.cdr(call).transfers.into_iter();
    let told = transfers.map(|one| (one.by.clone(), one.to.clone(), one.report().status));
    told.collect()
}

#[test]
fn either_party_passes_the_other_one_on() {
    for caller_asks in [false, true] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        let (asks, stays, number) = match caller_asks {
            true => (caller, called, "1002"),
            false => (called, caller, "1001"),
        };
        refer(&mut world, call, asks, "1003");
        assert_eq!(world.word(call), "transferring");
        assert_eq!(told(&world, call, asks), Some(100));
        assert!(matches!(hears(&world, call, stays), Audio::Music(_)));
        let third = world.leg_at(call, "sip:1003@desk");
        let role = LegRole::Extension(Extension::from("1003"));
        let shown = world.state(|state| state.presented_caller_id(&state.calls[&call], &role));
        assert_eq!(shown.number, number, "the target sees the transferee");
        world.advance(5_000);
        world.answers(call, third);
        assert_eq!(world.word(call), "bridged");
        assert_eq!(hears(&world, call, stays), Audio::Bridge(third));
        assert_eq!(hears(&world, call, third), Audio::Bridge(stays));
        assert_eq!(told(&world, call, asks), Some(200));
        assert!(world.row(call).leg(asks).is_some_and(|leg| leg.is_live()));
        world.advance(limits::TRANSFER_LEFT_MS);
        let left = world.row(call).leg(asks).is_some_and(|leg| !leg.is_live());
        assert!(left, "the transferor is released after the grace period");
        world.advance(20_000);
        hangs_up(&mut world, call, stays);
        let cdr = world.cdr(call);
        assert_eq!(cdr.disposition, Disposition::Answered);
        assert_eq!(cdr.talk_ms, 10_000 + limits::TRANSFER_LEFT_MS + 20_000);
        let by = if caller_asks { "1001" } else { "1002" };
        let passed = [(by.to_string(), "1003".to_string(), 200)];
        assert_eq!(transfers(&world, call), passed);
    }
}

#[test]
fn party_passed_on_hears_on_while_its_phone_holds_and_resumes() {
    for music in [site().music, None] {
        let mut world = World::with_site(Site { music, ..site() });
        for extension in ["1001", "1002", "1003"] {
            world.register(extension, "desk", 3_600);
        }
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        // The callee sent early media.
        world.seen.get_mut(&call).expect("observed call").early = Some(called);
        refer(&mut world, call, called, "1003");
        assert_eq!(hears(&world, call, called), Audio::Silence);
        let wanted = music.map_or(Audio::Ringing, Audio::Music);
        for is_held in [true, false] {
            world.observe(call, vec![held(caller, is_held)]);
            world.run();
            assert_eq!(hears(&world, call, caller), wanted, "held: {is_held}");
        }
        let third = world.leg_at(call, "sip:1003@desk");
        world.answers(call, third);
        assert_eq!(hears(&world, call, caller), Audio::Bridge(third));
    }
}

#[test]
fn caller_passed_on_hears_ringing_where_a_site_has_no_music() {
    let mut site = Site { music: None, ..site() };
    for queue in site.queues.values_mut() {
        queue.music = None;
    }
    let mut world = World::with_site(site);
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    // Most phones hold the call on the first press of the transfer key.
    world.observe(call, vec![held(called, true)]);
    world.run();
    refer(&mut world, call, called, "4009");
    assert_eq!(world.word(call), "queued");
    assert_eq!(hears(&world, call, caller), Audio::Ringing, "in the queue");
}

#[test]
fn numbers_that_lead_nowhere_leave_the_talk_as_it_was() {
    for (to, status) in [
        ("", 404),
        ("1999", 404),
        ("112", 403),
        ("*11", 403),
        // The transferor and the transferee.
        ("1002", 482),
        ("1001", 482),
        // Not registered.
        ("1008", 480),
    ] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        refer(&mut world, call, called, to);
        assert_eq!(told(&world, call, called), Some(status), "{to}");
        assert_eq!(world.word(call), "bridged", "{to}");
        assert_eq!(hears(&world, call, caller), Audio::Bridge(called), "{to}");
        world.advance(60_000);
        hangs_up(&mut world, call, called);
        assert_eq!(world.cdr(call).talk_ms, 70_000, "{to}");
    }
}

#[test]
fn party_comes_back_when_the_colleague_does_not_answer() {
    // Busy, declined, and no answer.
    for refusal in [Some(486), Some(603), None] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        // Most phones hold first.
        world.observe(call, vec![held(called, true)]);
        refer(&mut world, call, called, "1003");
        let third = world.leg_at(call, "sip:1003@desk");
        match refusal {
            Some(status) => world.ends(call, third, Cause::from_status(status)),
            None => world.advance(limits::TRANSFER_RING_MS),
        }
        assert_eq!(world.word(call), "held");
        let status = if refusal.is_some() { 486 } else { 480 };
        assert_eq!(told(&world, call, called), Some(status));
        world.observe(call, vec![held(called, false)]);
        world.run();
        assert_eq!(hears(&world, call, called), Audio::Bridge(caller));
        // The second attempt succeeds.
        refer(&mut world, call, called, "1004");
        let fourth = world.leg_at(call, "sip:1004@desk");
        world.answers(call, fourth);
        assert_eq!(hears(&world, call, caller), Audio::Bridge(fourth));
    }
}

#[test]
fn events_tell_how_each_transfer_went() {
    let mut world = phones();
    let (call, _, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1999");
    refer(&mut world, call, called, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.ends(call, third, Cause::BUSY);
    refer(&mut world, call, called, "1004");
    let fourth = world.leg_at(call, "sip:1004@desk");
    world.answers(call, fourth);
    let events = world.events().into_iter();
    let ended = events.filter(|event| event.kind == "call.transfer_ended");
    let told: Vec<_> = ended.map(|event| event.fields).collect();
    let wanted = [("1999", 404), ("1003", 486), ("1004", 200)].map(|(to, status)| {
        let fields = [("by", Value::from("1002")), ("to", Value::from(to)), ("status", Value::Number(status))];
        let fields = fields.map(|(name, value)| (name.to_string(), value));
        fields.to_vec()
    });
    assert_eq!(told, wanted);
}

#[test]
fn phones_ring_again_that_have_hung_up() {
    // The phone hangs up on the REFER response, while the target rings, or right after the rejection.
    for (to, rings) in [("1999", false), ("1003", true), ("1008", false)] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        refer(&mut world, call, called, to);
        hangs_up(&mut world, call, called);
        if rings {
            let third = world.leg_at(call, "sip:1003@desk");
            world.ends(call, third, Cause::BUSY);
        }
        assert_eq!(world.word(call), "transferring", "{to}");
        let again = world.leg_at(call, "sip:1002@desk");
        assert_ne!(again, called);
        world.answers(call, again);
        assert_eq!(hears(&world, call, caller), Audio::Bridge(again), "{to}");
        hangs_up(&mut world, call, again);
        assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    }
    // A hangup after the grace period is deliberate, and ends the call.
    let mut world = phones();
    let (call, _, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1999");
    world.advance(limits::TRANSFER_LEFT_MS);
    hangs_up(&mut world, call, called);
    assert!(!world.is_live(call));
}

#[test]
fn call_ends_when_nobody_is_left_to_answer() {
    let mut world = phones();
    let (call, _, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1003");
    hangs_up(&mut world, call, called);
    world.advance(limits::TRANSFER_RING_MS);
    assert!(world.is_live(call));
    world.advance(limits::TRANSFER_RING_MS);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 10_000));
    assert_eq!(transfers(&world, call)[0].2, 480);
}

#[test]
fn everything_ends_when_the_party_passed_on_leaves() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1003");
    world.advance(5_000);
    hangs_up(&mut world, call, caller);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 10_000));
    assert_eq!(transfers(&world, call)[0].2, 487);
}

#[test]
fn agent_is_free_after_the_transfer_and_the_caller_is_not_lost() {
    let mut world = World::at_work(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    world.advance(2_000);
    world.agent_answers(call);
    world.advance(10_000);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "1006");
    assert_eq!(world.agent("amy"), AgentState::Talking);
    hangs_up(&mut world, call, amy);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    assert_eq!(world.agent_figure("amy").talk_ms, 10_000);
    world.advance(limits::TRANSFER_RING_MS);
    assert_eq!(world.word(call), "transferring");
    world.leg_at(call, "sip:1001@desk");
    world.advance(limits::TRANSFER_RING_MS);
    // Requeued, and offered immediately.
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    world.agent_answers(call);
    world.advance(1_000);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.queue.as_ref().map(|queue| queue.as_str()), Some("support"));
    assert_eq!(cdr.talk_ms, 11_000);
    assert_eq!(world.figure("support").answered, 2);
}

#[test]
fn agent_who_takes_a_caller_over_serves_as_any_other() {
    for asks_first in [false, true] {
        let mut world = World::at_work(&["amy", "bob"]);
        let call = world.call("anonymous", "4008");
        world.agent_answers(call);
        world.advance(5_000);
        assert_eq!(world.agent("amy"), AgentState::Talking);
        let amy = world.far_leg(call);
        if asks_first {
            let (consult, asks, _) = talk(&mut world, "1001", "1002");
            connect(&mut world, (call, amy), (consult, asks));
        } else {
            refer(&mut world, call, amy, "1002");
            let bob = world.leg_at(call, "sip:1002@desk");
            world.answers(call, bob);
        }
        assert_eq!(world.agent("bob"), AgentState::Talking);
        world.advance(20_000);
        world.leaves(call);
        assert_eq!(world.agent("bob"), AgentState::WrapUp);
        let figure = world.agent_figure("bob");
        assert_eq!((figure.answered, figure.talk_ms), (1, 20_000));
        assert_eq!(world.agent_figure("amy").answered, 1);
        assert_eq!(world.figure("support").answered, 1);
        world.advance(10_000);
        assert_eq!(world.agent("bob"), AgentState::Ready);
    }
}

#[test]
fn caller_of_a_dead_phone_goes_back_to_the_front_of_the_queue() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    let later = world.call("anonymous", "4008");
    let amy = world.far_leg(call);
    world.ends(call, amy, Cause::SILENCE);
    assert_eq!(world.word(call), "queued");
    world.sign_in("bob");
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.offered_to(later), None);
    world.agent_answers(call);
    world.advance(5_000);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 15_000));
    let passed = [("amy".to_string(), "queue:support".to_string(), 200)];
    assert_eq!(transfers(&world, call), passed);
}

#[test]
fn no_later_caller_overtakes_that_of_a_dead_phone() {
    // With and without qualify probes.
    for qualify_s in [None, Some(0)] {
        let mut site = site();
        let station = site.extensions.get_mut(&Extension::from("1001"));
        station.expect("configured extension").qualify_s = qualify_s;
        let mut world = World::with_site(site);
        world.register("1001", "desk", 3_600);
        world.sign_in("amy");
        let call = world.call("anonymous", "4008");
        world.agent_answers(call);
        world.advance(10_000);
        let later = world.call("anonymous", "4008");
        let amy = world.far_leg(call);
        world.ends(call, amy, Cause::SILENCE);
        // Her phone has restarted, and she ends wrap-up early.
        let agent = AgentId::from("amy");
        assert_eq!(world.act(Action::Ready { agent }), Reply::Done);
        world.run();
        assert_eq!(world.offered_to(later), None, "{qualify_s:?}");
        let offered = world.offered_to(call);
        assert_eq!(offered.as_deref(), Some("amy"), "{qualify_s:?}");
    }
}

#[test]
fn each_failed_transfer_stays_in_the_record() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    for _ in 0..limits::TRANSFERS_PER_CALL + 2 {
        refer(&mut world, call, called, "1999");
    }
    refer(&mut world, call, called, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    hangs_up(&mut world, call, caller);
    let all = transfers(&world, call);
    assert_eq!(all.len(), limits::TRANSFERS_PER_CALL - 1);
    let (last, failed) = all.split_last().expect("at least one transfer");
    assert_eq!(last.2, 200);
    assert!(failed.iter().all(|one| one.2 == 404), "{failed:?}");
}

#[test]
fn transfer_reaches_a_queue_by_name() {
    let mut world = World::at_work(&["amy", "dan"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "queue:sales");
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
}

#[test]
fn caller_is_passed_on_to_a_queue() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "4009");
    assert_eq!(told(&world, call, amy), Some(200));
    assert_eq!(world.word(call), "queued");
    world.advance(limits::TRANSFER_LEFT_MS);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.sign_in("dan");
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
    world.agent_answers(call);
    world.advance(5_000);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.queue.as_ref().map(|queue| queue.as_str()), Some("sales"));
    assert_eq!(cdr.agent.as_ref().map(|agent| agent.as_str()), Some("dan"));
    assert_eq!((cdr.wait_ms(), cdr.talk_ms), (Some(3_000), 15_000));
    let first = cdr.transferred_talks().next().expect("the first conversation is retained");
    assert_eq!(first.talk_ms, 10_000);
    assert_eq!(world.figure("support").talk_ms, 10_000);
    assert_eq!(world.figure("sales").talk_ms, 5_000);
}

#[test]
fn agent_gets_no_caller_back_at_once_from_the_own_queue() {
    let mut site = site();
    for queue in site.queues.values_mut() {
        queue.wrap_ms = 0;
    }
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "4008");
    assert_eq!(world.offered_to(call), None);
    world.advance(limits::MISSED_SKIP_MS);
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn transfer_outside_is_a_call_of_the_party_that_asks() {
    for barred in [false, true] {
        let mut site = site();
        let spec = site.extensions.get_mut(&Extension::from("1002"));
        spec.expect("configured extension").calls_out = Some(u32::from(!barred));
        let mut world = World::with_site(site);
        world.register("1001", "desk", 3_600);
        world.register("1002", "desk", 3_600);
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        refer(&mut world, call, called, "05550");
        if barred {
            assert_eq!(told(&world, call, called), Some(403));
            assert_eq!(hears(&world, call, caller), Audio::Bridge(called));
            continue;
        }
        let owner = (tenant(), Extension::from("1002"));
        assert_eq!(world.state(|state| state.outbound_call_count(&owner)), 1);
        let outside = world.leg_at(call, "sip:5550@127.0.0.80:5080");
        world.answers(call, outside);
        world.advance(limits::TRANSFER_LEFT_MS);
        assert_eq!(hears(&world, call, caller), Audio::Bridge(outside));
        // External parties cannot transfer.
        let may = world.state(|state| state.can_transfer(&state.calls[&call], outside));
        assert!(!may);
        let may = world.state(|state| state.can_transfer(&state.calls[&call], caller));
        assert!(may);
    }
}

#[test]
fn each_party_outside_counts_when_two_are_connected() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1001"));
    spec.expect("configured extension").calls_out = Some(3);
    let mut world = World::with_site(site);
    let (call, caller, first) = talk(&mut world, "1001", "05550");
    refer(&mut world, call, caller, "05551");
    let second = world.leg_at(call, "sip:5551@127.0.0.80:5080");
    world.answers(call, second);
    hangs_up(&mut world, call, caller);
    assert_eq!(hears(&world, call, first), Audio::Bridge(second));
    let payer = (tenant(), Extension::from("1001"));
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 2);
    world.call("1001", "05552");
    let fourth = world.invite_at(2, "1001", "05553");
    assert_eq!(fourth, Reply::CallRefused(Cause::CALLS_OUT));
    hangs_up(&mut world, call, first);
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
}

#[test]
fn party_is_passed_on_again_and_again() {
    let mut world = phones();
    let (call, caller, mut at) = talk(&mut world, "1001", "1002");
    for to in ["1003", "1004", "1002", "1003"] {
        refer(&mut world, call, at, to);
        hangs_up(&mut world, call, at);
        at = world.leg_at(call, &format!("sip:{to}@desk"));
        world.answers(call, at);
        assert_eq!(hears(&world, call, caller), Audio::Bridge(at));
        world.advance(10_000);
    }
    hangs_up(&mut world, call, at);
    assert_eq!(world.cdr(call).talk_ms, 50_000);
    assert_eq!(transfers(&world, call).len(), 4);
}

#[test]
fn transfer_outlives_the_node_at_every_moment() {
    // While the target rings, with and without the transferor, and during the recall.
    for (hung_up, refused) in [(false, false), (true, false), (true, true)] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        refer(&mut world, call, called, "1003");
        if hung_up {
            hangs_up(&mut world, call, called);
        }
        if refused {
            let third = world.leg_at(call, "sip:1003@desk");
            world.ends(call, third, Cause::BUSY);
        }
        let owner = world.row(call).owner;
        world.node_down(owner.0, 1);
        world.run();
        assert_eq!(world.word(call), "transferring");
        let contact = if refused { "sip:1002@desk" } else { "sip:1003@desk" };
        let rung = world.leg_at(call, contact);
        world.answers(call, rung);
        assert_eq!(hears(&world, call, caller), Audio::Bridge(rung));
        if !hung_up {
            assert_eq!(told(&world, call, called), Some(200));
        }
    }
}

#[test]
fn colleague_who_forwards_is_reached_where_the_phone_says() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.observe(call, vec![crate::harness::forwards(third, &["1004"])]);
    world.run();
    let fourth = world.leg_at(call, "sip:1004@desk");
    world.answers(call, fourth);
    assert_eq!(hears(&world, call, caller), Audio::Bridge(fourth));
    assert_eq!(told(&world, call, called), Some(200));
}

#[test]
fn colleague_who_forwards_to_a_queue_leaves_the_caller_there() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.observe(call, vec![crate::harness::forwards(third, &["4008"])]);
    world.run();
    assert_eq!(world.word(call), "queued");
    assert_eq!(told(&world, call, called), Some(200));
    world.advance(5_000);
    hangs_up(&mut world, call, caller);
    assert!(!world.is_live(call));
    let cdr = world.cdr(call);
    assert_eq!((cdr.wait_ms(), cdr.talk_ms), (Some(5_000), 10_000));
}

#[test]
fn colleague_who_answers_at_once_is_connected() {
    let mut world = phones();
    world.phones.insert("sip:1003@desk".into(), Phone::Answers);
    let (call, _, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "1003");
    assert_eq!(told(&world, call, called), Some(200));
    assert_eq!(world.word(call), "bridged");
}
