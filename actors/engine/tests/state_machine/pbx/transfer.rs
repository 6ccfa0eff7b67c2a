//! Blind transfer.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{AgentId, CallId, Extension, LegId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::Site;

use crate::call::attended_transfer::attended_transfer;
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
pub fn establish_call(world: &mut World, from: &str, to: &str) -> (CallId, LegId, LegId) {
    let call = world.call(from, to);
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    assert_eq!(world.call_state(call), "bridged");
    world.advance(10_000);
    (call, world.caller_leg(call), far)
}

/// Sends a REFER from `leg`.
pub fn refer(world: &mut World, call: CallId, leg: LegId, to: &str) {
    let request = u32::try_from(world.index).expect("the log index fits in u32");
    let to = to.to_string();
    let replaces = None;
    let referred = Observation::Referred { leg, request, to, replaces };
    world.observe(call, vec![referred.clone()]);
    // Report the REFER twice, as happens when it is retransmitted to the call's new owner after a failover.
    world.observe(call, vec![referred]);
    world.run();
}

/// The last transfer status reported to a leg.
pub fn transfer_status(world: &World, call: CallId, leg: LegId) -> Option<u16> {
    let observed = world.observed[&call].legs.get(&leg)?;
    observed.last_transfer_report.map(|report| report.status)
}

pub fn leg_audio(world: &World, call: CallId, leg: LegId) -> Audio {
    world.observed[&call].legs[&leg].audio.clone()
}

pub fn hang_up(world: &mut World, call: CallId, leg: LegId) {
    world.end_leg(call, leg, Cause::NORMAL);
}

/// The transfers in the CDR, as transferor, target and status.
pub fn transfers(world: &World, call: CallId) -> Vec<(String, String, u16)> {
    let transfers = world.cdr(call).transfers.into_iter();
    let summaries = transfers.map(|transfer| (transfer.by.clone(), transfer.to.clone(), transfer.report().status));
    summaries.collect()
}

#[test]
fn either_party_can_blind_transfer() {
    for caller_transfers in [false, true] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        let (transferor, transferee, number) = match caller_transfers {
            true => (caller, callee, "1002"),
            false => (callee, caller, "1001"),
        };
        refer(&mut world, call, transferor, "1003");
        assert_eq!(world.call_state(call), "transferring");
        assert_eq!(transfer_status(&world, call, transferor), Some(100));
        assert!(matches!(leg_audio(&world, call, transferee), Audio::Music(_)));
        let third = world.leg_at(call, "sip:1003@desk");
        let role = LegRole::Extension(Extension::from("1003"));
        let presented = world.state(|state| state.presented_caller_id(&state.calls[&call], &role));
        assert_eq!(presented.number, number, "the target sees the transferee");
        world.advance(5_000);
        world.answer_leg(call, third);
        assert_eq!(world.call_state(call), "bridged");
        assert_eq!(leg_audio(&world, call, transferee), Audio::Bridge(third));
        assert_eq!(leg_audio(&world, call, third), Audio::Bridge(transferee));
        assert_eq!(transfer_status(&world, call, transferor), Some(200));
        assert!(world.row(call).leg(transferor).is_some_and(|leg| leg.is_live()));
        world.advance(limits::TRANSFER_GRACE_MS);
        let is_released = world.row(call).leg(transferor).is_some_and(|leg| !leg.is_live());
        assert!(is_released, "the transferor is released after the grace period");
        world.advance(20_000);
        hang_up(&mut world, call, transferee);
        let cdr = world.cdr(call);
        assert_eq!(cdr.disposition, Disposition::Answered);
        assert_eq!(cdr.talk_ms, 10_000 + limits::TRANSFER_GRACE_MS + 20_000);
        let by = if caller_transfers { "1001" } else { "1002" };
        let expected = [(by.to_string(), "1003".to_string(), 200)];
        assert_eq!(transfers(&world, call), expected);
    }
}

#[test]
fn transferee_audio_is_unchanged_by_hold_and_resume() {
    for music in [site().music, None] {
        let mut world = World::with_site(Site { music, ..site() });
        for extension in ["1001", "1002", "1003"] {
            world.register(extension, "desk", 3_600);
        }
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        // The callee sent early media.
        world.observed.get_mut(&call).expect("observed call").early = Some(callee);
        refer(&mut world, call, callee, "1003");
        assert_eq!(leg_audio(&world, call, callee), Audio::Silence);
        let expected = music.map_or(Audio::Ringing, Audio::Music);
        for is_held in [true, false] {
            world.observe(call, vec![held(caller, is_held)]);
            world.run();
            assert_eq!(leg_audio(&world, call, caller), expected, "held: {is_held}");
        }
        let third = world.leg_at(call, "sip:1003@desk");
        world.answer_leg(call, third);
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(third));
    }
}

#[test]
fn transferee_hears_ringback_without_hold_music() {
    let mut site = Site { music: None, ..site() };
    for queue in site.queues.values_mut() {
        queue.music = None;
    }
    let mut world = World::with_site(site);
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    // Most phones hold the call on the first press of the transfer key.
    world.observe(call, vec![held(callee, true)]);
    world.run();
    refer(&mut world, call, callee, "4009");
    assert_eq!(world.call_state(call), "queued");
    assert_eq!(leg_audio(&world, call, caller), Audio::Ringing, "in the queue");
}

#[test]
fn transfer_to_an_invalid_target_keeps_the_call() {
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
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        refer(&mut world, call, callee, to);
        assert_eq!(transfer_status(&world, call, callee), Some(status), "{to}");
        assert_eq!(world.call_state(call), "bridged", "{to}");
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(callee), "{to}");
        world.advance(60_000);
        hang_up(&mut world, call, callee);
        assert_eq!(world.cdr(call).talk_ms, 70_000, "{to}");
    }
}

#[test]
fn failed_transfer_returns_the_call_to_the_transferor() {
    // Busy, declined, and no answer.
    for refusal in [Some(486), Some(603), None] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        // Most phones put the call on hold before sending the REFER.
        world.observe(call, vec![held(callee, true)]);
        refer(&mut world, call, callee, "1003");
        let third = world.leg_at(call, "sip:1003@desk");
        match refusal {
            Some(status) => world.end_leg(call, third, Cause::from_status(status)),
            None => world.advance(limits::TRANSFER_RING_MS),
        }
        assert_eq!(world.call_state(call), "held");
        let status = if refusal.is_some() { 486 } else { 480 };
        assert_eq!(transfer_status(&world, call, callee), Some(status));
        world.observe(call, vec![held(callee, false)]);
        world.run();
        assert_eq!(leg_audio(&world, call, callee), Audio::Bridge(caller));
        // The second attempt succeeds.
        refer(&mut world, call, callee, "1004");
        let fourth = world.leg_at(call, "sip:1004@desk");
        world.answer_leg(call, fourth);
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(fourth));
    }
}

#[test]
fn each_transfer_emits_its_result() {
    let mut world = phones();
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1999");
    refer(&mut world, call, callee, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.end_leg(call, third, Cause::BUSY);
    refer(&mut world, call, callee, "1004");
    let fourth = world.leg_at(call, "sip:1004@desk");
    world.answer_leg(call, fourth);
    let events = world.events().into_iter();
    let ended = events.filter(|event| event.kind == "call.transfer_ended");
    let results: Vec<_> = ended.map(|event| event.fields).collect();
    let expected = [("1999", 404), ("1003", 486), ("1004", 200)].map(|(to, status)| {
        let fields = [("by", Value::from("1002")), ("to", Value::from(to)), ("status", Value::Number(status))];
        let fields = fields.map(|(name, value)| (name.to_string(), value));
        fields.to_vec()
    });
    assert_eq!(results, expected);
}

#[test]
fn failed_transfer_recalls_a_transferor_who_hung_up() {
    // The transferor hangs up as soon as the REFER is answered, while the target rings, or right after the transfer is
    // rejected.
    for (to, target_rings) in [("1999", false), ("1003", true), ("1008", false)] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        refer(&mut world, call, callee, to);
        hang_up(&mut world, call, callee);
        if target_rings {
            let third = world.leg_at(call, "sip:1003@desk");
            world.end_leg(call, third, Cause::BUSY);
        }
        assert_eq!(world.call_state(call), "transferring", "{to}");
        let recall = world.leg_at(call, "sip:1002@desk");
        assert_ne!(recall, callee);
        world.answer_leg(call, recall);
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(recall), "{to}");
        hang_up(&mut world, call, recall);
        assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    }
    // A hangup after the grace period is deliberate, and ends the call.
    let mut world = phones();
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1999");
    world.advance(limits::TRANSFER_GRACE_MS);
    hang_up(&mut world, call, callee);
    assert!(!world.is_live(call));
}

#[test]
fn call_ends_when_transfer_and_recall_go_unanswered() {
    let mut world = phones();
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1003");
    hang_up(&mut world, call, callee);
    world.advance(limits::TRANSFER_RING_MS);
    assert!(world.is_live(call));
    world.advance(limits::TRANSFER_RING_MS);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 10_000));
    assert_eq!(transfers(&world, call)[0].2, 480);
}

#[test]
fn transferee_hangup_cancels_the_transfer() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1003");
    world.advance(5_000);
    hang_up(&mut world, call, caller);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 10_000));
    assert_eq!(transfers(&world, call)[0].2, 487);
}

#[test]
fn failed_agent_transfer_requeues_the_caller() {
    let mut world = World::with_agents(&["amy"]);
    world.register("1006", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    world.advance(2_000);
    world.agent_answers(call);
    world.advance(10_000);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "1006");
    assert_eq!(world.agent("amy"), AgentState::Talking);
    hang_up(&mut world, call, amy);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    assert_eq!(world.agent_stats("amy").talk_ms, 10_000);
    world.advance(limits::TRANSFER_RING_MS);
    assert_eq!(world.call_state(call), "transferring");
    world.leg_at(call, "sip:1001@desk");
    world.advance(limits::TRANSFER_RING_MS);
    // Requeued, and offered immediately.
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    world.agent_answers(call);
    world.advance(1_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.queue.as_ref().map(|queue| queue.as_str()), Some("support"));
    assert_eq!(cdr.talk_ms, 11_000);
    assert_eq!(world.queue_stats("support").answered, 2);
}

#[test]
fn agent_receiving_a_transfer_gets_talk_time_and_wrap_up() {
    for is_attended in [false, true] {
        let mut world = World::with_agents(&["amy", "bob"]);
        let call = world.call("anonymous", "4008");
        world.agent_answers(call);
        world.advance(5_000);
        assert_eq!(world.agent("amy"), AgentState::Talking);
        let amy = world.far_leg(call);
        if is_attended {
            let (consult, consult_leg, _) = establish_call(&mut world, "1001", "1002");
            attended_transfer(&mut world, (call, amy), (consult, consult_leg));
        } else {
            refer(&mut world, call, amy, "1002");
            let bob = world.leg_at(call, "sip:1002@desk");
            world.answer_leg(call, bob);
        }
        assert_eq!(world.agent("bob"), AgentState::Talking);
        world.advance(20_000);
        world.caller_hangs_up(call);
        assert_eq!(world.agent("bob"), AgentState::WrapUp);
        let stats = world.agent_stats("bob");
        assert_eq!((stats.answered, stats.talk_ms), (1, 20_000));
        assert_eq!(world.agent_stats("amy").answered, 1);
        assert_eq!(world.queue_stats("support").answered, 1);
        world.advance(10_000);
        assert_eq!(world.agent("bob"), AgentState::Ready);
    }
}

#[test]
fn agent_phone_failure_requeues_the_caller_at_the_front() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    let later = world.call("anonymous", "4008");
    let amy = world.far_leg(call);
    world.end_leg(call, amy, Cause::NO_RESPONSE);
    assert_eq!(world.call_state(call), "queued");
    world.sign_in("bob");
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.offered_to(later), None);
    world.agent_answers(call);
    world.advance(5_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 15_000));
    let expected = [("amy".to_string(), "queue:support".to_string(), 200)];
    assert_eq!(transfers(&world, call), expected);
}

#[test]
fn requeued_caller_is_not_overtaken_by_later_callers() {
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
        world.end_leg(call, amy, Cause::NO_RESPONSE);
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
fn cdr_keeps_a_bounded_list_of_failed_transfers() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    for _ in 0..limits::TRANSFERS_PER_CALL + 2 {
        refer(&mut world, call, callee, "1999");
    }
    refer(&mut world, call, callee, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    hang_up(&mut world, call, caller);
    let all = transfers(&world, call);
    assert_eq!(all.len(), limits::TRANSFERS_PER_CALL - 1);
    let (last, failed) = all.split_last().expect("at least one transfer");
    assert_eq!(last.2, 200);
    assert!(failed.iter().all(|transfer| transfer.2 == 404), "{failed:?}");
}

#[test]
fn transfer_reaches_a_queue_by_name() {
    let mut world = World::with_agents(&["amy", "dan"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "queue:sales");
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
}

#[test]
fn transfer_to_a_queue_splits_the_talk_time() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "4009");
    assert_eq!(transfer_status(&world, call, amy), Some(200));
    assert_eq!(world.call_state(call), "queued");
    world.advance(limits::TRANSFER_GRACE_MS);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.sign_in("dan");
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
    world.agent_answers(call);
    world.advance(5_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.queue.as_ref().map(|queue| queue.as_str()), Some("sales"));
    assert_eq!(cdr.agent.as_ref().map(|agent| agent.as_str()), Some("dan"));
    assert_eq!((cdr.wait_ms(), cdr.talk_ms), (Some(3_000), 15_000));
    let first = cdr.transferred_periods().next().expect("the first conversation is retained");
    assert_eq!(first.talk_ms, 10_000);
    assert_eq!(world.queue_stats("support").talk_ms, 10_000);
    assert_eq!(world.queue_stats("sales").talk_ms, 5_000);
}

#[test]
fn transfer_to_own_queue_initially_skips_the_transferring_agent() {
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
fn external_transfer_counts_against_the_transferor() {
    for barred in [false, true] {
        let mut site = site();
        let spec = site.extensions.get_mut(&Extension::from("1002"));
        spec.expect("configured extension").calls_out = Some(u32::from(!barred));
        let mut world = World::with_site(site);
        world.register("1001", "desk", 3_600);
        world.register("1002", "desk", 3_600);
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        refer(&mut world, call, callee, "05550");
        if barred {
            assert_eq!(transfer_status(&world, call, callee), Some(403));
            assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(callee));
            continue;
        }
        let payer = (tenant(), Extension::from("1002"));
        assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
        let external = world.leg_at(call, "sip:5550@127.0.0.80:5080");
        world.answer_leg(call, external);
        world.advance(limits::TRANSFER_GRACE_MS);
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(external));
        // External parties cannot transfer.
        let can_transfer = world.state(|state| state.can_transfer(&state.calls[&call], external));
        assert!(!can_transfer);
        let can_transfer = world.state(|state| state.can_transfer(&state.calls[&call], caller));
        assert!(can_transfer);
    }
}

#[test]
fn trunk_to_trunk_transfer_counts_both_legs() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1001"));
    spec.expect("configured extension").calls_out = Some(3);
    let mut world = World::with_site(site);
    let (call, caller, first) = establish_call(&mut world, "1001", "05550");
    refer(&mut world, call, caller, "05551");
    let second = world.leg_at(call, "sip:5551@127.0.0.80:5080");
    world.answer_leg(call, second);
    hang_up(&mut world, call, caller);
    assert_eq!(leg_audio(&world, call, first), Audio::Bridge(second));
    let payer = (tenant(), Extension::from("1001"));
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 2);
    world.call("1001", "05552");
    let fourth = world.invite_at(2, "1001", "05553");
    assert_eq!(fourth, Reply::CallRefused(Cause::OUTBOUND_CALL_LIMIT));
    hang_up(&mut world, call, first);
    assert_eq!(world.state(|state| state.outbound_call_count(&payer)), 1);
}

#[test]
fn call_can_be_transferred_repeatedly() {
    let mut world = phones();
    let (call, caller, mut current) = establish_call(&mut world, "1001", "1002");
    for to in ["1003", "1004", "1002", "1003"] {
        refer(&mut world, call, current, to);
        hang_up(&mut world, call, current);
        current = world.leg_at(call, &format!("sip:{to}@desk"));
        world.answer_leg(call, current);
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(current));
        world.advance(10_000);
    }
    hang_up(&mut world, call, current);
    assert_eq!(world.cdr(call).talk_ms, 50_000);
    assert_eq!(transfers(&world, call).len(), 4);
}

#[test]
fn transfer_survives_failover_in_every_phase() {
    // The node fails while the target rings (before or after the transferor hangs up), or during the recall.
    for (hung_up, refused) in [(false, false), (true, false), (true, true)] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        refer(&mut world, call, callee, "1003");
        if hung_up {
            hang_up(&mut world, call, callee);
        }
        if refused {
            let third = world.leg_at(call, "sip:1003@desk");
            world.end_leg(call, third, Cause::BUSY);
        }
        let owner = world.row(call).owner;
        world.node_down(owner.0, 1);
        world.run();
        assert_eq!(world.call_state(call), "transferring");
        let contact = if refused { "sip:1002@desk" } else { "sip:1003@desk" };
        let ringing = world.leg_at(call, contact);
        world.answer_leg(call, ringing);
        assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(ringing));
        if !hung_up {
            assert_eq!(transfer_status(&world, call, callee), Some(200));
        }
    }
}

#[test]
fn transfer_follows_a_redirect() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.observe(call, vec![crate::harness::redirected(third, &["1004"])]);
    world.run();
    let fourth = world.leg_at(call, "sip:1004@desk");
    world.answer_leg(call, fourth);
    assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(fourth));
    assert_eq!(transfer_status(&world, call, callee), Some(200));
}

#[test]
fn transfer_redirected_to_a_queue_enqueues_the_caller() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.observe(call, vec![crate::harness::redirected(third, &["4008"])]);
    world.run();
    assert_eq!(world.call_state(call), "queued");
    assert_eq!(transfer_status(&world, call, callee), Some(200));
    world.advance(5_000);
    hang_up(&mut world, call, caller);
    assert!(!world.is_live(call));
    let cdr = world.cdr(call);
    assert_eq!((cdr.wait_ms(), cdr.talk_ms), (Some(5_000), 10_000));
}

#[test]
fn transfer_to_an_auto_answering_phone_completes() {
    let mut world = phones();
    world.phones.insert("sip:1003@desk".into(), Phone::Answers);
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "1003");
    assert_eq!(transfer_status(&world, call, callee), Some(200));
    assert_eq!(world.call_state(call), "bridged");
}
