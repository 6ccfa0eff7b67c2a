//! Agent answer: the whisper announcement before bridging, and late answers.

use strowger_model::acd::agent::{AgentActivity, AgentState};
use strowger_model::call::reconcile::{
    Audio, CallObserved, Effect, LegObserved, LegPhase, reconcile_plan, whisper_to_play,
};
use strowger_model::call::stage::{Bridged, Stage};
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, ObservedLegState};
use strowger_model::command::{Action, Command, Reply};
use strowger_model::ids::{AgentId, BlobId, CallId, LegId, QueueName};
use strowger_model::site::{Site, Strategy, Target};

use crate::harness::{Phone, World, agent_key, answered, held, site};

const SALES: BlobId = BlobId([8; 32]);
const MUSIC: BlobId = BlobId([2; 32]);
const GREETING: BlobId = BlobId([1; 32]);

/// The default site, with a whisper announcement on the support queue.
fn whisper_site() -> Site {
    let mut site = site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").agent_announcement = Some(SALES);
    site
}

fn staffed_world(site: Site, agents: &[&str]) -> World {
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    for agent in agents {
        world.sign_in(agent);
    }
    world
}

/// Sets up a bridged call with both legs up, before its owner node has played any whisper announcement.
fn bridge_call(world: &mut World) -> (CallRow, LegId, LegId, CallObserved) {
    let call = world.call("anonymous", "4008");
    let far = world.far_leg(call);
    world.set_phase(call, far, LegPhase::Proposed);
    world.observe(call, vec![answered(far)]);
    let row = world.row(call);
    let caller = row.legs[0].id;
    let up = |audio| LegObserved {
        is_resumed: false,
        phase: LegPhase::Up,
        audio,
        last_transfer_report: None,
        announced: false,
        sent_early_media: false,
        last_conference_tone: 0,
        shows_monitoring: false,
        played_recording_notice: false,
    };
    let observed = CallObserved {
        greeted: true,
        legs: [(caller, up(Audio::Music(MUSIC))), (far, up(Audio::Silence))].into(),
        ..CallObserved::default()
    };
    (row, caller, far, observed)
}

/// The audio changes that reconciliation plans, per leg.
fn audio_changes(row: &CallRow, observed: &CallObserved) -> Vec<(LegId, Audio)> {
    let effects = reconcile_plan(Some(row), observed).into_iter();
    effects
        .filter_map(|effect| match effect {
            Effect::SetAudio(leg, audio) => Some((leg, audio)),
            _ => None,
        })
        .collect()
}

#[test]
fn whisper_plays_before_bridging() {
    let mut world = staffed_world(whisper_site(), &["amy"]);
    let (row, caller, far, mut observed) = bridge_call(&mut world);
    assert_eq!(row.stage, Stage::Bridged(Bridged { far }));
    assert!(row.answered_at.is_some(), "the call counts as answered from the commit");
    assert_eq!(whisper_to_play(&row, &observed), Some(SALES));
    let whisper = (far, Audio::Whisper(SALES));
    let expected = std::slice::from_ref(&whisper);
    assert_eq!(audio_changes(&row, &observed), expected, "the caller hears music");
    observed.legs.get_mut(&far).expect("the leg is up").audio = whisper.1;
    assert_eq!(audio_changes(&row, &observed), []);

    // The caller's greeting continues, followed by music.
    observed.greeted = false;
    let mut greeted = row.clone();
    greeted.greeting = Some(GREETING);
    assert_eq!(
        audio_changes(&greeted, &observed),
        [(caller, Audio::Prompt(GREETING))],
        "the announcement does not change what the caller hears"
    );
    observed.greeted = true;

    observed.legs.get_mut(&far).expect("the leg is up").announced = true;
    assert_eq!(
        audio_changes(&row, &observed),
        [(caller, Audio::Bridge(far)), (far, Audio::Bridge(caller))],
        "both legs are bridged together"
    );
}

#[test]
fn failover_does_not_replay_the_whisper() {
    let mut world = staffed_world(whisper_site(), &["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let before = world.row(call);
    world.node_down(before.owner.0, 1);
    world.run();
    let row = world.row(call);
    assert_ne!(row.owner, before.owner);
    let (caller, far) = (row.legs[0].id, world.far_leg(call));
    let audio_of = |leg| world.observed[&call].legs[&leg].audio.clone();
    assert_eq!(audio_of(caller), Audio::Bridge(far));
    assert_eq!(audio_of(far), Audio::Bridge(caller));
}

#[test]
fn answer_without_a_whisper_bridges_immediately() {
    let mut world = staffed_world(site(), &["amy"]);
    let (row, caller, far, mut observed) = bridge_call(&mut world);
    observed.greeted = false;
    assert_eq!(whisper_to_play(&row, &observed), None);
    let both = [(caller, Audio::Bridge(far)), (far, Audio::Bridge(caller))];
    assert_eq!(audio_changes(&row, &observed), both, "even during the greeting");
}

#[test]
fn whisper_replays_after_the_agent_resumes_from_hold() {
    let mut world = staffed_world(whisper_site(), &["amy"]);
    let (row, caller, far, mut observed) = bridge_call(&mut world);
    observed.legs.get_mut(&far).expect("the leg is up").audio = Audio::Whisper(SALES);
    world.observe(row.id, vec![held(far, true)]);
    let row = world.row(row.id);
    assert_eq!(audio_changes(&row, &observed), [(far, Audio::Silence)]);
    observed.legs.get_mut(&far).expect("the leg is up").audio = Audio::Silence;
    world.observe(row.id, vec![held(far, false)]);
    let row = world.row(row.id);
    assert_eq!(audio_changes(&row, &observed), [(far, Audio::Whisper(SALES))]);
    // If the caller holds, the whisper continues and the caller's audio is unchanged.
    world.observe(row.id, vec![held(caller, true)]);
    let row = world.row(row.id);
    assert_eq!(audio_changes(&row, &observed), [(far, Audio::Whisper(SALES))]);
}

#[test]
fn caller_hangup_during_the_whisper_ends_the_call() {
    let mut world = staffed_world(whisper_site(), &["amy"]);
    let (row, _, far, _) = bridge_call(&mut world);
    world.advance(2_000);
    world.caller_hangs_up(row.id);
    assert!(!world.is_live(row.id));
    let cdr = world.cdr(row.id);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 2_000, "talk time counts from the answer");
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    assert!(cdr.legs.iter().any(|leg| leg.id == far));
}

#[test]
fn agent_drop_during_the_whisper_requeues_the_caller() {
    // Each case: the agent leg's hangup cause, the resulting agent state, and the missed offer count.
    let table = [
        (Cause::NORMAL, AgentState::Ready, 1),
        (Cause::NO_RESPONSE, AgentState::NoPhone, 0),
        (Cause::FAILURE, AgentState::NoPhone, 0),
    ];
    for (cause, amy, missed) in table {
        let mut world = staffed_world(whisper_site(), &["amy"]);
        world.manual_whispers = true;
        let (row, caller, far, _) = bridge_call(&mut world);
        let (id, order) = (row.id, row.queue_entry.as_ref().map(|queue_entry| queue_entry.order));
        let next_caller = world.call("anonymous", "4008");
        world.advance(1_000);
        assert_eq!(world.queue_stats("support").answered, 0, "not counted until the whisper ends");
        world.sign_in("bob");
        assert_eq!(world.offered_to(next_caller).as_deref(), Some("bob"));
        world.sign_in("cat");
        world.end_leg(id, far, cause);

        let row = world.row(id);
        assert_eq!((row.agent.clone(), row.answered_at), (None, None), "{cause:?}");
        assert!(row.leg(caller).is_some_and(|leg| leg.is_live()));
        assert_eq!(row.queue_entry.as_ref().map(|queue_entry| queue_entry.order), order);
        assert_eq!(world.offered_to(id).as_deref(), Some("cat"), "{cause:?}");
        assert_eq!(world.agent("amy"), amy, "{cause:?}");
        assert_eq!(world.queue_stats("support").missed, missed);

        world.manual_whispers = false;
        world.agent_answers(id);
        world.run();
        assert_eq!(world.row(id).whisper_leg(), None);
        world.advance(3_000);
        world.caller_hangs_up(id);
        let cdr = world.cdr(id);
        assert_eq!(cdr.disposition, Disposition::Answered);
        assert_eq!((cdr.wait_ms(), cdr.talk_ms), (Some(1_000), 3_000));
        let stats = world.queue_stats("support");
        assert_eq!((stats.entered, stats.answered), (2, 1), "each caller is counted once");
        assert_eq!(world.agent_stats("amy").answered, 0);
    }
}

#[test]
fn requeued_caller_exits_after_max_wait() {
    let mut site = whisper_site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    let sales = Target::Queue(QueueName::from("sales"));
    spec.expect("the queue exists").treatment.max_wait = Some((5_000, sales));
    let mut world = staffed_world(site, &["amy"]);
    world.manual_whispers = true;
    let (row, _, far, _) = bridge_call(&mut world);
    world.advance(6_000);
    assert!(world.row(row.id).exits.is_empty(), "an agent has answered");
    world.end_leg(row.id, far, Cause::NORMAL);
    world.advance(1);
    assert_eq!(world.row(row.id).exits.len(), 1);
}

#[test]
fn no_wrap_up_when_caller_hangup_races_the_answer() {
    let mut world = staffed_world(site(), &["amy"]);
    let idle_since = |world: &World| {
        let amy = agent_key("amy");
        world.state(|state| state.agents[&amy].idle_since)
    };
    let before = idle_since(&world);
    world.advance(1_000);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let caller = world.caller_leg(call);
    world.end_leg(call, caller, Cause::CANCELLED);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 0));
    assert_eq!(world.queue_stats("support").answered, 1, "an answer is final");
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(idle_since(&world), before, "her idle time is unchanged");
}

#[test]
fn agent_hangup_after_the_whisper_ends_the_call() {
    let mut world = staffed_world(whisper_site(), &["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    assert_eq!(world.queue_stats("support").answered, 1);
    let far = world.far_leg(call);
    world.end_leg(call, far, Cause::NORMAL);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn whisper_uses_the_configuration_at_answer_time() {
    let mut world = staffed_world(site(), &["amy"]);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.apply_site(whisper_site(), 1), Reply::Site { version: 2 });
    let far = world.far_leg(call);
    world.observe(call, vec![answered(far)]);
    assert_eq!(world.row(call).pending_whisper(), Some((far, SALES)));
    // A call between extensions has no whisper announcement.
    let other = world.call("1005", "1002");
    let far = world.far_leg(other);
    world.answer_leg(other, far);
    assert_eq!(world.row(other).pending_whisper(), None);
}

/// A world in which the `crossing` phones answer just as they are cancelled.
fn cancel_race_world(site: Site, agents: &[&str], crossing: &[&str]) -> World {
    let mut world = staffed_world(site, agents);
    for extension in crossing {
        let uri = format!("sip:{extension}@desk");
        world.phones.insert(uri, Phone::RacesCancel);
    }
    world
}

fn late_leg(world: &World, call: CallId, agent: &str) -> LegId {
    let role = LegRole::Agent(AgentId::from(agent));
    let leg = world.leg(call, |leg_role| *leg_role == role);
    assert_eq!(leg.observed, ObservedLegState::Answered);
    assert!(matches!(leg.desired, DesiredLegState::End(_)), "{leg:?}");
    leg.id
}

#[test]
fn answer_after_caller_hangup_is_not_counted() {
    let mut world = cancel_race_world(site(), &["amy"], &["1001"]);
    let call = world.call("anonymous", "4008");
    world.advance(3_000);
    world.caller_hangs_up(call);
    let leg = late_leg(&world, call, "amy");
    // The CDR is written immediately, while the agent who answered too late is still being notified.
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    assert_eq!((cdr.talk_ms, cdr.agent.clone()), (0, None));
    assert!(cdr.legs.iter().all(|leg| leg.ended_at.is_some()));
    assert_eq!(world.queue_stats("support").abandoned, 1);

    // The next caller waits until that leg is over.
    let next = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(next), None);
    world.advance(2_000);
    assert_eq!(world.agent("amy"), AgentState::Offered);
    assert_eq!(world.call_state(call), "clearing");
    world.end_leg(call, leg, Cause::NORMAL);
    assert!(!world.is_live(call));
    assert_eq!(world.offered_to(next).as_deref(), Some("amy"), "offered immediately");
    let _ = world.cdr(call);
    let row = world.state(|state| state.agents[&agent_key("amy")].clone());
    assert_eq!((row.missed, row.calls, row.talk_ms), (0, 0, 0));
    let stats = world.agent_stats("amy");
    assert_eq!((stats.missed, stats.answered), (0, 0));
    let ended = world.events().into_iter();
    let ended = ended.filter(|event| event.kind == "call.ended");
    assert_eq!(ended.count(), 1, "call.ended is emitted once");
}

#[test]
fn second_agent_to_answer_is_freed_when_the_leg_ends() {
    let mut ring_all = site();
    let spec = ring_all.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").strategy = Strategy::RingAll;
    let mut world = cancel_race_world(ring_all, &["amy", "bob"], &["1002"]);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to_all(call).len(), 2);
    let amy = world.leg_at(call, "sip:1001@desk");
    world.answer_leg(call, amy);
    let bob = late_leg(&world, call, "bob");
    assert_eq!(world.row(call).stage, Stage::Bridged(Bridged { far: amy }));
    assert_eq!(world.agent("bob"), AgentState::Offered);
    world.end_leg(call, bob, Cause::NORMAL);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(world.agent("amy"), AgentState::Talking);
    assert_eq!(world.agent_stats("bob").missed, 0);
    assert_eq!(world.agent_stats("bob").answered, 0);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).agent, Some(AgentId::from("amy")));
}

#[test]
fn cdr_does_not_wait_for_a_late_answer_notice() {
    let mut ring_all = site();
    let spec = ring_all.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").strategy = Strategy::RingAll;
    let mut world = cancel_race_world(ring_all, &["amy", "bob"], &["1002"]);
    let call = world.call("anonymous", "4008");
    let amy = world.leg_at(call, "sip:1001@desk");
    world.answer_leg(call, amy);
    world.advance(500);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 500);
    assert!(world.is_live(call));
    assert_eq!(world.agent("amy"), AgentState::WrapUp, "amy's leg has ended");
    // Hanging up a call that is over changes nothing.
    assert_eq!(world.act(Action::Hangup { call }), Reply::Done);
    // The call times out if its owner node never reports that the leg has ended.
    world.advance(40_000);
    assert!(!world.is_live(call));
    assert_eq!(world.agent("bob"), AgentState::Ready);
    let mut stored = world.cdr(call);
    // Wrap-up time is appended when wrap-up ends.
    stored.counted.truncate(cdr.counted.len());
    assert_eq!(stored, cdr, "the rest of the CDR is unchanged");
}

#[test]
fn node_failure_during_a_late_answer_leaves_one_cdr() {
    let mut world = cancel_race_world(site(), &["amy"], &["1001"]);
    let call = world.call("anonymous", "4008");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    let owner = world.row(call).owner.0;
    world.node_down(owner, 1);
    assert!(!world.is_live(call));
    assert_eq!(world.cdr(call), cdr);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let orphaned_leg = world.state(|state| {
        let mut rows = state.orphaned_legs.values();
        rows.find(|row| row.call == call).map(|row| row.checkpoint.is_some())
    });
    assert_eq!(orphaned_leg, Some(true), "a surviving node ends her leg");
}

#[test]
fn answer_racing_the_offer_timeout_has_one_outcome() {
    for answer_first in [true, false] {
        let mut world = staffed_world(site(), &["amy"]);
        let call = world.call("anonymous", "4008");
        let leg = world.far_leg(call);
        world.now += 15_000;
        let tick = Command::Tick;
        let answer = Command::CallObserved { call, epoch: world.row(call).epoch, observations: vec![answered(leg)] };
        world.set_phase(call, leg, LegPhase::Proposed);
        // Both commit in one log entry with the same timestamp, in either order.
        let both = if answer_first { [answer, tick] } else { [tick, answer] };
        world.propose_all(&both);
        world.run();
        let stats = world.queue_stats("support");
        let row = world.row(call);
        let amy = world.state(|state| state.agents[&agent_key("amy")].activity.clone());
        if answer_first {
            assert_eq!(row.stage, Stage::Bridged(Bridged { far: leg }));
            assert_eq!(amy, AgentActivity::Talking(call));
            assert_eq!((stats.answered, stats.missed), (1, 0));
        } else {
            assert!(row.is_waiting(), "{:?}", row.stage);
            assert_eq!(amy, AgentActivity::Idle);
            assert_eq!((stats.answered, stats.missed), (0, 1));
        }
        assert_ne!(row.leg(leg).map(|leg| leg.observed), Some(ObservedLegState::Fresh));
        world.caller_hangs_up(call);
        let _ = world.cdr(call);
    }
}

#[test]
fn no_agent_rings_while_a_caller_hangup_commits() {
    let mut world = staffed_world(site(), &["amy", "bob"]);
    let call = world.call("anonymous", "4008");
    let caller = world.caller_leg(call);
    // The caller's node has seen the hangup, but it has not been committed yet.
    world.set_phase(call, caller, LegPhase::Gone);
    world.advance(15_000);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    let leg = world.far_leg(call);
    let phase = world.observed[&call].legs.get(&leg).map(|leg| leg.phase);
    assert_eq!(phase, None, "bob's phone does not ring");
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
    assert_eq!(world.agent_stats("bob").missed, 0);
}
