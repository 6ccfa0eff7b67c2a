//! Agent-first callbacks: the offer, the call to the customer, and failures on either side.

use proptest::prelude::*;
use strowger_model::acd::agent::AgentState;
use strowger_model::acd::callback::{CallbackRow, CallbackState};
use strowger_model::call::reconcile::{Audio, CallObserved, Effect, LegPhase, reconcile_plan};
use strowger_model::call::{Caller, Cause, Disposition, LegRole};
use strowger_model::command::{Action, CallArrived, Command, Observation, Reply};
use strowger_model::ids::{AgentId, BlobId, CallId, LegId, QueueName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{CallbackOrder, Site};
use strowger_state::State;

use crate::harness::{World, answered};
use crate::proptest_config::cases;
use crate::rows::Replica;
use crate::site::{address, site, tenant};

const DESK: &str = "sip:1005@desk";

/// The default site, with agent-first callbacks on the support queue.
fn agent_first_site() -> Site {
    let mut site = site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    let rule = spec.and_then(|spec| spec.treatment.callback.as_mut());
    rule.expect("callbacks are enabled").first = CallbackOrder::Agent;
    site
}

/// The customer at 1005 has requested a callback; no agent is signed in.
fn world() -> (World, CallId) {
    let mut world = World::with_site(agent_first_site());
    world.register("1005", "desk", 7_200);
    world.register("1001", "amy", 7_200);
    world.register("1002", "bob", 7_200);
    let origin = world.call("1005", "4008");
    request_callback(&mut world, origin);
    (world, origin)
}

fn request_callback(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    let digit = DtmfDigit::parse('1').expect("a DTMF digit");
    world.observe(call, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    assert_eq!(world.call_state(call), "over");
}

fn sign_in_and_settle(world: &mut World, agent: &str) {
    world.sign_in(agent);
    world.run();
    world.advance(10);
}

fn callback_row(world: &World, origin: CallId) -> Option<CallbackRow> {
    world.state(|state| state.callbacks.get(&origin).cloned())
}

/// The callback's current call, ringing an agent or dialling the customer.
fn callback_call(world: &World, origin: CallId) -> CallId {
    let row = callback_row(world, origin).expect("the callback exists");
    let call = row.state.call();
    call.unwrap_or_else(|| panic!("no call in progress: {row:?}"))
}

/// The call offered to bob, and bob's leg.
fn offer_to_bob(world: &World, origin: CallId) -> (CallId, LegId) {
    let call = callback_call(world, origin);
    (call, world.leg_at(call, "sip:1002@bob"))
}

/// Bob has answered and the customer's phone rings.
fn world_dialling_customer() -> (World, CallId, CallId) {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    let (call, leg) = offer_to_bob(&world, origin);
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "dialling");
    (world, origin, call)
}

fn attempts_recorded(world: &World, origin: CallId) -> usize {
    let cdrs = world.cdrs().into_iter();
    cdrs.filter(|cdr| cdr.callback == Some(origin)).count()
}

#[test]
fn agent_then_customer_answer_and_are_bridged() {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    let (call, leg) = offer_to_bob(&world, origin);
    assert_eq!((world.call_state(call).as_str(), world.agent("bob")), ("offered", AgentState::Offered));
    assert_eq!(world.row(call).legs.len(), 1, "the customer is not rung yet");
    let caller_id = world.state(|state| {
        let row = &state.calls[&call];
        state.presented_caller_id(row, &row.legs[0].role).number
    });
    assert_eq!(caller_id, "1005", "the agent sees the customer's number");
    world.advance(3_000);
    world.answer_leg(call, leg);
    assert_eq!(world.agent("bob"), AgentState::Talking);
    assert_eq!(world.observed[&call].legs[&leg].audio, Audio::Ringing);
    let row = callback_row(&world, origin).expect("the callback remains until the customer answers");
    assert_eq!((row.attempts, row.state.as_str()), (1, "dialling"));
    assert_eq!(world.queue_stats("support").entered, 1, "only the original call");
    world.advance(4_000);
    let customer = world.leg_at(call, DESK);
    world.answer_leg(call, customer);
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(world.observed[&call].legs[&leg].audio, Audio::Bridge(customer));
    assert_eq!(world.observed[&call].legs[&customer].audio, Audio::Bridge(leg));
    assert_eq!(world.row(call).legs[0].role, LegRole::Caller);
    assert!(callback_row(&world, origin).is_none());
    world.advance(9_000);
    world.caller_hangs_up(call);
    assert_eq!(world.agent("bob"), AgentState::WrapUp);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms, cdr.wait_ms()), (Disposition::Answered, 9_000, Some(0)));
    assert_eq!(cdr.agent.as_ref().map(|agent| agent.as_str()), Some("bob"));
    assert_eq!(cdr.callback, Some(origin));
    let stats = world.queue_stats("support");
    assert_eq!((stats.entered, stats.answered, stats.callback_taken), (2, 1, 1));
    assert_eq!((stats.offers, stats.missed), (1, 0));
    let agent_stats = world.agent_stats("bob");
    assert_eq!((agent_stats.answered, agent_stats.offers, agent_stats.missed), (1, 1, 0));
    world.advance(3_600_000);
    assert_eq!(world.cdrs().len(), 2, "no further dialling");
}

#[test]
fn missed_offer_moves_on_without_counting_an_attempt() {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "amy");
    sign_in_and_settle(&mut world, "bob");
    let first = callback_call(&world, origin);
    world.leg_at(first, "sip:1001@amy");
    let later = world.call("1006", "4008");
    assert_eq!(world.offered_to(later).as_deref(), Some("bob"));
    world.caller_hangs_up(later);
    world.advance(15_000);
    assert_eq!(world.call_state(first), "over");
    let (second, leg) = offer_to_bob(&world, origin);
    assert_ne!(first, second);
    assert_eq!(world.agent_stats("amy").missed, 1);
    assert_eq!(attempts_recorded(&world, origin), 0);
    let row = callback_row(&world, origin).expect("the callback exists");
    assert_eq!(row.attempts, 0);
    // Bob declines; amy is offered it again only after both have missed it.
    world.end_leg(second, leg, Cause::BUSY);
    assert_eq!(callback_row(&world, origin).map(|row| row.state), Some(CallbackState::Waiting));
    world.advance(4_999);
    assert_eq!(world.agent("amy"), AgentState::Offered, "her five-second delay has elapsed");
    let prefix = callback_call(&world, origin).0.to_be_bytes();
    let explanations = world.replica.rows.scan(Table::Explanation, &prefix, None, 9);
    assert_eq!(explanations.len(), 1, "each offer is explained");
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn agent_declines_a_callback_from_the_desktop() {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    let (call, _) = offer_to_bob(&world, origin);
    let agent = Some(AgentId::from("bob"));
    assert_eq!(world.act(Action::Decline { call, agent }), Reply::Done);
    world.run();
    assert_eq!(world.call_state(call), "over");
    let row = callback_row(&world, origin).expect("the callback exists");
    assert_eq!((row.state, row.attempts), (CallbackState::Waiting, 0));
    assert_eq!(world.agent_stats("bob").missed, 1);
}

#[test]
fn two_missed_callback_offers_auto_pause_the_agent() {
    let (mut world, _) = world();
    sign_in_and_settle(&mut world, "bob");
    world.advance(15_000);
    world.advance(20_000);
    assert_eq!(world.agent("bob"), AgentState::Paused);
    assert_eq!(world.queue_stats("support").missed, 2);
}

#[test]
fn phone_failure_is_not_a_missed_offer() {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    let (call, leg) = offer_to_bob(&world, origin);
    world.end_leg(call, leg, Cause::from_status(503));
    assert_eq!(world.agent("bob"), AgentState::NoPhone);
    assert_eq!(world.queue_stats("support").missed, 0);
    world.advance(10_000);
    offer_to_bob(&world, origin);
}

#[test]
fn failed_attempt_frees_the_agent_and_is_retried() {
    let table = [
        (Cause::BUSY, Disposition::Busy),
        (Cause::from_status(603), Disposition::Rejected),
        (Cause::NO_ANSWER, Disposition::NoAnswer),
    ];
    for (cause, disposition) in table {
        let (mut world, origin, call) = world_dialling_customer();
        let leg = world.leg_at(call, DESK);
        world.end_leg(call, leg, cause);
        assert_eq!(world.cdr(call).disposition, disposition);
        assert_eq!(world.agent("bob"), AgentState::Ready, "nothing to wrap up");
        assert_eq!(world.agent_stats("bob").missed, 0);
        let row = callback_row(&world, origin).expect("one attempt is left");
        assert_eq!((row.attempts, row.state.as_str()), (1, "resting"));
        world.advance(30_000);
        let (call, leg) = offer_to_bob(&world, origin);
        world.answer_leg(call, leg);
        // This time the customer does not answer.
        world.advance(60_000);
        assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
        assert!(callback_row(&world, origin).is_none(), "both attempts are used");
        assert_eq!(attempts_recorded(&world, origin), 2);
        assert_eq!(world.agent("bob"), AgentState::Ready);
        assert_eq!(world.queue_stats("support").answered, 0);
        world.advance(3_600_000);
        assert_eq!(world.cdrs().len(), 3);
    }
}

#[test]
fn unregistered_customer_counts_as_an_attempt() {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    world.register("1005", "desk", 0);
    let (call, leg) = offer_to_bob(&world, origin);
    world.answer_leg(call, leg);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Failed, Cause::NOT_REGISTERED));
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(callback_row(&world, origin).map(|row| row.attempts), Some(1));
}

#[test]
fn agent_hangup_cancels_the_customer_leg() {
    let (mut world, origin, call) = world_dialling_customer();
    let near = world.leg_at(call, "sip:1002@bob");
    let customer = world.leg_at(call, DESK);
    world.end_leg(call, near, Cause::NORMAL);
    assert_eq!(world.call_state(call), "over");
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
    assert!(!world.is_live(call), "{customer} has ended too");
    let cdr = world.cdr(call);
    assert_eq!(cdr.calling_and_called(), ("4008", "1005"), "the PBX placed the call");
    assert!(!cdr.is_abandoned());
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(callback_row(&world, origin).map(|row| row.attempts), Some(1));
}

#[test]
fn node_failure_in_any_state_never_dials_twice() {
    // During the offer: no attempt is counted.
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    let (call, _) = offer_to_bob(&world, origin);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(attempts_recorded(&world, origin), 0);
    let (retry, leg) = offer_to_bob(&world, origin);
    assert_ne!(world.row(retry).owner, owner);
    // While dialling the customer: the attempt is counted.
    world.answer_leg(retry, leg);
    let owner = world.row(retry).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(world.cdr(retry).disposition, Disposition::NodeLost);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    let row = callback_row(&world, origin).expect("one attempt is left");
    assert_eq!((row.attempts, row.state.as_str()), (1, "resting"));
    let restored = Replica::restored(&world.replica.rows);
    assert_eq!(restored.dump(), world.replica.dump());
    assert_eq!(restored.state.read().check_invariants(), Vec::<String>::new());
}

#[test]
fn cancelled_callback_stops_all_ringing() {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    let (call, _) = offer_to_bob(&world, origin);
    world.act(Action::CancelCallback { callback: origin });
    world.run();
    assert_eq!((world.call_state(call).as_str(), world.agent("bob")), ("over", AgentState::Ready));
    assert_eq!(attempts_recorded(&world, origin), 0);

    let (mut world, origin, call) = world_dialling_customer();
    world.act(Action::CancelCallback { callback: origin });
    world.run();
    assert_eq!((world.call_state(call).as_str(), world.agent("bob")), ("over", AgentState::Ready));
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);

    // A supervisor hangs up the offer: the agent is not rung again immediately.
    let (mut world, origin) = self::world();
    sign_in_and_settle(&mut world, "bob");
    let (call, _) = offer_to_bob(&world, origin);
    world.act(Action::Hangup { call });
    world.run();
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(world.queue_stats("support").missed, 0);
    world.advance(5_000);
    offer_to_bob(&world, origin);
}

#[test]
fn repeat_call_cancels_callback_offer_and_gets_its_agent() {
    let (mut world, origin) = world();
    sign_in_and_settle(&mut world, "bob");
    let (offer, _) = offer_to_bob(&world, origin);
    let repeat_call = world.call("1005", "4008");
    assert_eq!(world.call_state(offer), "over");
    assert_eq!(world.offered_to(repeat_call).as_deref(), Some("bob"));
    world.agent_answers(repeat_call);
    assert!(callback_row(&world, origin).is_none());
    assert_eq!(world.queue_stats("support").answered, 1);
}

#[test]
fn external_customer_is_dialled_after_the_agent_answers() {
    let mut world = World::with_site(agent_first_site());
    world.register("1002", "bob", 7_200);
    let row = world.state(|state| state.addresses[&address(1)].clone());
    let reply = world.propose(Command::CallArrived(CallArrived {
        tenant: tenant(),
        address: address(1),
        node: row.holder.unwrap_or_default(),
        epoch: row.epoch,
        from: Caller {
            number: "13800138000".to_string(),
            e164: "+8613800138000".parse().ok(),
            ..crate::harness::caller("via-out")
        },
        to: "4008".to_string(),
        sip_call_id: "in-trunk".to_string(),
        remote: None,
        called: None,
        checkpoint: Some(b"invite".to_vec()),
        replaces: None,
        external_numbers: Vec::new(),
        data: Default::default(),
        is_guest: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    }));
    let Reply::Call { call: origin, .. } = reply else {
        panic!("not admitted: {reply:?}");
    };
    world.run();
    request_callback(&mut world, origin);
    let trunk = (tenant(), "out".into());
    let in_use = |world: &World| world.state(|state| state.channels_in_use(&trunk));
    sign_in_and_settle(&mut world, "bob");
    assert_eq!(in_use(&world), 0);
    let (call, leg) = offer_to_bob(&world, origin);
    world.answer_leg(call, leg);
    assert_eq!(in_use(&world), 1);
    let customer = world.leg_at(call, "sip:13800138000@127.0.0.80:5080");
    world.answer_leg(call, customer);
    assert_eq!((world.call_state(call).as_str(), in_use(&world)), ("bridged", 1));
    world.caller_hangs_up(call);
    assert_eq!(in_use(&world), 0);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

/// The outcome of one round: of the offer and, if the agent answers, of the call to the customer.
#[derive(Clone, Copy, Debug)]
enum Round {
    Declined,
    Missed,
    PhoneFails,
    NodeLostDuringOffer,
    Busy,
    NoAnswer,
    AgentHangsUp,
    NodeLostWhileDialling,
    Reached,
}

fn round() -> impl Strategy<Value = Round> {
    prop_oneof![
        Just(Round::Declined),
        Just(Round::Missed),
        Just(Round::PhoneFails),
        Just(Round::NodeLostDuringOffer),
        Just(Round::Busy),
        Just(Round::NoAnswer),
        Just(Round::AgentHangsUp),
        Just(Round::NodeLostWhileDialling),
        Just(Round::Reached),
    ]
}

/// Crashes and restarts the node that owns the call.
fn restart_owner(world: &mut World, call: CallId) {
    let owner = world.row(call).owner;
    let incarnation = world.state(|state| state.nodes[&owner].incarnation);
    world.node_down(owner.0, incarnation);
    world.reconcile();
    world.node_up(owner.0, incarnation + 1);
    world.run();
}

proptest! {
    #![proptest_config(cases(60))]

    #[test]
    fn attempts_match_cdrs_and_customer_is_served_once(
        rounds in prop::collection::vec(round(), 1..12),
    ) {
        let (mut world, origin) = world();
        sign_in_and_settle(&mut world, "bob");
        let mut attempts = 0;
        for round in rounds {
            // Wait out any auto-pause, phone backoff or missed-offer delay until the next offer.
            for _ in 0..100 {
                let row = callback_row(&world, origin);
                if row.is_none_or(|row| matches!(row.state, CallbackState::Offered { .. })) {
                    break;
                }
                world.act(Action::Ready { agent: "bob".into() });
                world.run();
                world.advance(1_000);
            }
            let Some(row) = callback_row(&world, origin) else { break };
            prop_assert!(matches!(row.state, CallbackState::Offered { .. }), "{:?}", row);
            let (call, leg) = offer_to_bob(&world, origin);
            match round {
                Round::Declined => world.end_leg(call, leg, Cause::BUSY),
                Round::Missed => world.advance(15_000),
                Round::PhoneFails => world.end_leg(call, leg, Cause::from_status(503)),
                Round::NodeLostDuringOffer => restart_owner(&mut world, call),
                _ => {
                    world.answer_leg(call, leg);
                    attempts += 1;
                }
            }
            match round {
                Round::Busy => {
                    let customer = world.leg_at(call, DESK);
                    world.end_leg(call, customer, Cause::BUSY);
                }
                Round::NoAnswer => world.advance(60_000),
                Round::AgentHangsUp => world.end_leg(call, leg, Cause::NORMAL),
                Round::NodeLostWhileDialling => restart_owner(&mut world, call),
                Round::Reached => {
                    let customer = world.leg_at(call, DESK);
                    world.answer_leg(call, customer);
                    world.caller_hangs_up(call);
                    prop_assert!(callback_row(&world, origin).is_none());
                }
                _ => {}
            }
            prop_assert_eq!(attempts_recorded(&world, origin), attempts);
            prop_assert!(attempts <= 2);
            let row = callback_row(&world, origin);
            prop_assert!(row.is_none_or(|row| usize::try_from(row.attempts) == Ok(attempts)));
        }
        let stats = world.queue_stats("support");
        prop_assert!(stats.answered <= 1, "served twice");
        let waiting = world.state(|state| {
            let queue = crate::site::queue_key("support");
            state.waiting_count(&queue)
        });
        prop_assert_eq!(stats.entered, stats.departures() + waiting);
    }
}

#[test]
fn whisper_plays_while_the_customer_rings() {
    let (mut world, origin) = world();
    let mut site = agent_first_site();
    let whisper = BlobId([8; 32]);
    let spec = site.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").agent_announcement = Some(whisper);
    assert_eq!(world.apply_site(site, 1), Reply::Site { version: 2 });
    sign_in_and_settle(&mut world, "bob");
    let (call, leg) = offer_to_bob(&world, origin);
    world.set_phase(call, leg, LegPhase::Proposed);
    world.observe(call, vec![answered(leg)]);
    let row = world.row(call);
    assert_eq!(row.pending_whisper(), Some((leg, whisper)));
    let mut observed = CallObserved::default();
    let audio_changes = |observed: &CallObserved| {
        let effects = reconcile_plan(Some(&row), observed).into_iter();
        let changes = effects.filter_map(|effect| match effect {
            Effect::SetAudio(leg_id, audio) => Some((leg_id, audio)),
            _ => None,
        });
        changes.collect::<Vec<_>>()
    };
    observed.legs.entry(leg).or_default().phase = LegPhase::Up;
    assert_eq!(audio_changes(&observed), [(leg, Audio::Whisper(whisper))]);
    observed.legs.entry(leg).or_default().announced = true;
    assert_eq!(audio_changes(&observed), [(leg, Audio::Ringing)]);
    world.run();
    let customer = world.leg_at(call, DESK);
    world.answer_leg(call, customer);
    assert_eq!(world.row(call).pending_whisper(), None, "the customer is not kept waiting");
}
