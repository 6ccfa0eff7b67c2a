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
fn told() -> Site {
    let mut site = site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").agent_announcement = Some(SALES);
    site
}

fn at_work(site: Site, agents: &[&str]) -> World {
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    for agent in agents {
        world.sign_in(agent);
    }
    world
}

/// A bridged call with both legs up, before its owner has played any announcement.
fn bridged(world: &mut World) -> (CallRow, LegId, LegId, CallObserved) {
    let call = world.call("anonymous", "4008");
    let far = world.far_leg(call);
    world.set_phase(call, far, LegPhase::Proposed);
    world.observe(call, vec![answered(far)]);
    let row = world.row(call);
    let caller = row.legs[0].id;
    let up = |audio| LegObserved {
        known: false,
        phase: LegPhase::Up,
        audio,
        told: None,
        announced: false,
        told_early: false,
        noticed: 0,
        overheard: false,
        informed: false,
    };
    let seen = CallObserved {
        greeted: true,
        legs: [(caller, up(Audio::Music(MUSIC))), (far, up(Audio::Silence))].into(),
        ..CallObserved::default()
    };
    (row, caller, far, seen)
}

/// The audio changes that reconciliation plans, per leg.
fn heard(row: &CallRow, seen: &CallObserved) -> Vec<(LegId, Audio)> {
    let effects = reconcile_plan(Some(row), seen).into_iter();
    effects
        .filter_map(|effect| match effect {
            Effect::Hear(leg, audio) => Some((leg, audio)),
            _ => None,
        })
        .collect()
}

#[test]
fn an_agent_hears_the_announcement_before_both_are_bridged() {
    let mut world = at_work(told(), &["amy"]);
    let (row, caller, far, mut seen) = bridged(&mut world);
    assert_eq!(row.stage, Stage::Bridged(Bridged { far }));
    assert!(row.answered_at.is_some(), "the call counts as answered from the commit");
    assert_eq!(whisper_to_play(&row, &seen), Some(SALES));
    let whisper = (far, Audio::Whisper(SALES));
    let wanted = std::slice::from_ref(&whisper);
    assert_eq!(heard(&row, &seen), wanted, "the caller hears music");
    seen.legs.get_mut(&far).expect("the leg is up").audio = whisper.1;
    assert_eq!(heard(&row, &seen), []);

    // The caller's greeting continues, followed by music.
    seen.greeted = false;
    let mut greeted = row.clone();
    greeted.greeting = Some(GREETING);
    assert_eq!(
        heard(&greeted, &seen),
        [(caller, Audio::Prompt(GREETING))],
        "the announcement does not change what the caller hears"
    );
    seen.greeted = true;

    seen.legs.get_mut(&far).expect("the leg is up").announced = true;
    assert_eq!(heard(&row, &seen), [(caller, Audio::Bridge(far)), (far, Audio::Bridge(caller))], "both legs are bridged together");
}

#[test]
fn a_new_owner_interrupts_nobody_for_an_announcement() {
    let mut world = at_work(told(), &["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let before = world.row(call);
    world.node_down(before.owner.0, 1);
    world.run();
    let row = world.row(call);
    assert_ne!(row.owner, before.owner);
    let (caller, far) = (row.legs[0].id, world.far_leg(call));
    let hears = |leg| world.seen[&call].legs[&leg].audio.clone();
    assert_eq!(hears(caller), Audio::Bridge(far));
    assert_eq!(hears(far), Audio::Bridge(caller));
}

#[test]
fn without_an_announcement_an_answer_bridges_at_once() {
    let mut world = at_work(site(), &["amy"]);
    let (row, caller, far, mut seen) = bridged(&mut world);
    seen.greeted = false;
    assert_eq!(whisper_to_play(&row, &seen), None);
    let both = [(caller, Audio::Bridge(far)), (far, Audio::Bridge(caller))];
    assert_eq!(heard(&row, &seen), both, "even during the greeting");
}

#[test]
fn an_agent_who_holds_hears_the_announcement_after_resuming() {
    let mut world = at_work(told(), &["amy"]);
    let (row, caller, far, mut seen) = bridged(&mut world);
    seen.legs.get_mut(&far).expect("the leg is up").audio = Audio::Whisper(SALES);
    world.observe(row.id, vec![held(far, true)]);
    let row = world.row(row.id);
    assert_eq!(heard(&row, &seen), [(far, Audio::Silence)]);
    seen.legs.get_mut(&far).expect("the leg is up").audio = Audio::Silence;
    world.observe(row.id, vec![held(far, false)]);
    let row = world.row(row.id);
    assert_eq!(heard(&row, &seen), [(far, Audio::Whisper(SALES))]);
    // If the caller holds, the whisper continues and the caller's audio is unchanged.
    world.observe(row.id, vec![held(caller, true)]);
    let row = world.row(row.id);
    assert_eq!(heard(&row, &seen), [(far, Audio::Whisper(SALES))]);
}

#[test]
fn a_caller_who_leaves_during_the_announcement_ends_the_call() {
    let mut world = at_work(told(), &["amy"]);
    let (row, _, far, _) = bridged(&mut world);
    world.advance(2_000);
    world.leaves(row.id);
    assert!(!world.is_live(row.id));
    let cdr = world.cdr(row.id);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 2_000, "talk time counts from the answer");
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    assert!(cdr.legs.iter().any(|leg| leg.id == far));
}

#[test]
fn a_caller_left_during_the_announcement_gets_the_next_agent() {
    // The agent leg's cause, the resulting agent state, and the missed count.
    let table = [
        (Cause::NORMAL, AgentState::Ready, 1),
        (Cause::SILENCE, AgentState::NoPhone, 0),
        (Cause::FAILURE, AgentState::NoPhone, 0),
    ];
    for (cause, amy, missed) in table {
        let mut world = at_work(told(), &["amy"]);
        world.whispers_last = true;
        let (row, caller, far, _) = bridged(&mut world);
        let (id, order) = (row.id, row.visit.as_ref().map(|visit| visit.order));
        let behind = world.call("anonymous", "4008");
        world.advance(1_000);
        assert_eq!(world.figure("support").answered, 0, "not counted until the whisper ends");
        world.sign_in("bob");
        assert_eq!(world.offered_to(behind).as_deref(), Some("bob"));
        world.sign_in("cat");
        world.ends(id, far, cause);

        let row = world.row(id);
        assert_eq!((row.agent.clone(), row.answered_at), (None, None), "{cause:?}");
        assert!(row.leg(caller).is_some_and(|leg| leg.is_live()));
        assert_eq!(row.visit.as_ref().map(|visit| visit.order), order);
        assert_eq!(world.offered_to(id).as_deref(), Some("cat"), "{cause:?}");
        assert_eq!(world.agent("amy"), amy, "{cause:?}");
        assert_eq!(world.figure("support").missed, missed);

        world.whispers_last = false;
        world.agent_answers(id);
        world.run();
        assert_eq!(world.row(id).whisper_leg(), None);
        world.advance(3_000);
        world.leaves(id);
        let cdr = world.cdr(id);
        assert_eq!(cdr.disposition, Disposition::Answered);
        assert_eq!((cdr.wait_ms(), cdr.talk_ms), (Some(1_000), 3_000));
        let figure = world.figure("support");
        assert_eq!((figure.entered, figure.answered), (2, 1), "each caller is counted once");
        assert_eq!(world.agent_figure("amy").answered, 0);
    }
}

#[test]
fn a_caller_returned_by_an_agent_leaves_after_the_longest_wait() {
    let mut site = told();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    let sales = Target::Queue(QueueName::from("sales"));
    spec.expect("the queue exists").treatment.max_wait = Some((5_000, sales));
    let mut world = at_work(site, &["amy"]);
    world.whispers_last = true;
    let (row, _, far, _) = bridged(&mut world);
    world.advance(6_000);
    assert!(world.row(row.id).exits.is_empty(), "an agent has answered");
    world.ends(row.id, far, Cause::NORMAL);
    world.advance(1);
    assert_eq!(world.row(row.id).exits.len(), 1);
}

#[test]
fn nothing_is_wrapped_up_after_a_bye_that_crossed_the_answer() {
    let mut world = at_work(site(), &["amy"]);
    let idle_since = |world: &World| {
        let amy = agent_key("amy");
        world.state(|state| state.agents[&amy].idle_since)
    };
    let before = idle_since(&world);
    world.advance(1_000);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let caller = world.caller_leg(call);
    world.ends(call, caller, Cause::CANCELLED);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 0));
    assert_eq!(world.figure("support").answered, 1, "an answer is final");
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(idle_since(&world), before, "her idle time is unchanged");
}

#[test]
fn an_agent_who_was_heard_ends_the_call_by_leaving() {
    let mut world = at_work(told(), &["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    assert_eq!(world.figure("support").answered, 1);
    let far = world.far_leg(call);
    world.ends(call, far, Cause::NORMAL);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn the_announcement_comes_from_the_site_in_force_at_the_answer() {
    let mut world = at_work(site(), &["amy"]);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.apply_site(told(), 1), Reply::Site { version: 2 });
    let far = world.far_leg(call);
    world.observe(call, vec![answered(far)]);
    assert_eq!(world.row(call).pending_whisper(), Some((far, SALES)));
    // A call between extensions has none.
    let other = world.call("1005", "1002");
    let far = world.far_leg(other);
    world.answers(other, far);
    assert_eq!(world.row(other).pending_whisper(), None);
}

/// A world in which the `crossing` phones answer just as they are cancelled.
fn crossing(site: Site, agents: &[&str], crossing: &[&str]) -> World {
    let mut world = at_work(site, agents);
    for extension in crossing {
        let uri = format!("sip:{extension}@desk");
        world.phones.insert(uri, Phone::Crosses);
    }
    world
}

fn late_leg(world: &World, call: CallId, agent: &str) -> LegId {
    let role = LegRole::Agent(AgentId::from(agent));
    let leg = world.leg(call, |own| *own == role);
    assert_eq!(leg.seen, ObservedLegState::Answered);
    assert!(matches!(leg.want, DesiredLegState::End(_)), "{leg:?}");
    leg.id
}

#[test]
fn an_answer_after_the_caller_has_left_is_not_counted() {
    let mut world = crossing(site(), &["amy"], &["1001"]);
    let call = world.call("anonymous", "4008");
    world.advance(3_000);
    world.leaves(call);
    let leg = late_leg(&world, call, "amy");
    // The CDR does not wait for the late-answer notice.
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    assert_eq!((cdr.talk_ms, cdr.agent.clone()), (0, None));
    assert!(cdr.legs.iter().all(|leg| leg.ended_at.is_some()));
    assert_eq!(world.figure("support").abandoned, 1);

    // The next caller waits until that leg is over.
    let next = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(next), None);
    world.advance(2_000);
    assert_eq!(world.agent("amy"), AgentState::Offered);
    assert_eq!(world.word(call), "clearing");
    world.ends(call, leg, Cause::NORMAL);
    assert!(!world.is_live(call));
    assert_eq!(world.offered_to(next).as_deref(), Some("amy"), "offered immediately");
    let _ = world.cdr(call);
    let row = world.state(|state| state.agents[&agent_key("amy")].clone());
    assert_eq!((row.missed, row.calls, row.talk_ms), (0, 0, 0));
    let figure = world.agent_figure("amy");
    assert_eq!((figure.missed, figure.answered), (0, 0));
    let ended = world.events().into_iter();
    let ended = ended.filter(|event| event.kind == "call.ended");
    assert_eq!(ended.count(), 1, "call.ended is emitted once");
}

#[test]
fn an_agent_who_answers_second_is_free_when_that_leg_is_over() {
    let mut all = site();
    let spec = all.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").strategy = Strategy::RingAll;
    let mut world = crossing(all, &["amy", "bob"], &["1002"]);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to_all(call).len(), 2);
    let amy = world.leg_at(call, "sip:1001@desk");
    world.answers(call, amy);
    let bob = late_leg(&world, call, "bob");
    assert_eq!(world.row(call).stage, Stage::Bridged(Bridged { far: amy }));
    assert_eq!(world.agent("bob"), AgentState::Offered);
    world.ends(call, bob, Cause::NORMAL);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(world.agent("amy"), AgentState::Talking);
    assert_eq!(world.agent_figure("bob").missed, 0);
    assert_eq!(world.agent_figure("bob").answered, 0);
    world.leaves(call);
    assert_eq!(world.cdr(call).agent, Some(AgentId::from("amy")));
}

#[test]
fn the_record_does_not_wait_for_a_late_answer_notice() {
    let mut all = site();
    let spec = all.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").strategy = Strategy::RingAll;
    let mut world = crossing(all, &["amy", "bob"], &["1002"]);
    let call = world.call("anonymous", "4008");
    let amy = world.leg_at(call, "sip:1001@desk");
    world.answers(call, amy);
    world.advance(500);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 500);
    assert!(world.is_live(call));
    assert_eq!(world.agent("amy"), AgentState::WrapUp, "amy's leg has ended");
    // Hanging up a call that is over changes nothing.
    assert_eq!(world.act(Action::Hangup { call }), Reply::Done);
    // The call times out if its owner never reports.
    world.advance(40_000);
    assert!(!world.is_live(call));
    assert_eq!(world.agent("bob"), AgentState::Ready);
    let mut kept = world.cdr(call);
    // Wrap-up time is appended when wrap-up ends.
    kept.counted.truncate(cdr.counted.len());
    assert_eq!(kept, cdr, "the rest of the CDR is unchanged");
}

#[test]
fn node_death_during_a_late_answer_notice_leaves_one_record() {
    let mut world = crossing(site(), &["amy"], &["1001"]);
    let call = world.call("anonymous", "4008");
    world.leaves(call);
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
fn an_answer_at_the_end_of_the_offer_has_one_outcome() {
    for answer_first in [true, false] {
        let mut world = at_work(site(), &["amy"]);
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
        let figure = world.figure("support");
        let row = world.row(call);
        let amy = world.state(|state| state.agents[&agent_key("amy")].activity.clone());
        if answer_first {
            assert_eq!(row.stage, Stage::Bridged(Bridged { far: leg }));
            assert_eq!(amy, AgentActivity::Talking(call));
            assert_eq!((figure.answered, figure.missed), (1, 0));
        } else {
            assert!(row.is_waiting(), "{:?}", row.stage);
            assert_eq!(amy, AgentActivity::Idle);
            assert_eq!((figure.answered, figure.missed), (0, 1));
        }
        assert_ne!(row.leg(leg).map(|leg| leg.seen), Some(ObservedLegState::Fresh));
        world.leaves(call);
        let _ = world.cdr(call);
    }
}

#[test]
fn nobody_is_rung_for_a_caller_whose_end_is_being_committed() {
    let mut world = at_work(site(), &["amy", "bob"]);
    let call = world.call("anonymous", "4008");
    let caller = world.caller_leg(call);
    // The caller's node has seen the end of the leg; the commit takes some time.
    world.set_phase(call, caller, LegPhase::Gone);
    world.advance(15_000);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    let leg = world.far_leg(call);
    let seen = world.seen[&call].legs.get(&leg).map(|leg| leg.phase);
    assert_eq!(seen, None, "bob's phone does not ring");
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
    assert_eq!(world.agent_figure("bob").missed, 0);
}
