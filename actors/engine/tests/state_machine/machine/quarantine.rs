//! Panic isolation: a panicking step is rolled back and quarantined, and the rest of its entry is applied.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use strowger_model::acd::agent::AgentState;
use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::operations::quarantine::QUARANTINE_ALARM;
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::step::{BlockedCalls, CALL_TEARDOWN, ENTRY_FINISH, ENTRY_START, Step};
use strowger_state::wake::{Changes, Observer};

use crate::harness::{World, tenant};
use crate::rows::Replica;

/// Makes the matching steps panic, and counts the panics.
fn inject_panic(replica: &mut Replica, panics: impl Fn(&Step) -> bool + Send + Sync + 'static) -> Arc<AtomicUsize> {
    let count = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&count);
    replica.machine.set_failpoint(Some(Arc::new(move |step: &Step| {
        if panics(step) {
            counter.fetch_add(1, Relaxed);
            resume_unwind(Box::new("injected panic"));
        }
    })));
    count
}

/// Lets a step of this kind succeed, then injects a panic into the final step of the same log entry.
fn inject_panic_at_finish(replica: &mut Replica, kind: &'static str) {
    let has_run = AtomicBool::new(false);
    inject_panic(replica, move |step| {
        has_run.fetch_or(step.kind == kind, Relaxed);
        step.kind == ENTRY_FINISH && has_run.swap(false, Relaxed)
    });
}

fn quarantined_kinds(world: &World) -> Vec<String> {
    world.state(|state| state.quarantine.keys().cloned().collect())
}

fn act(action: Action) -> Command {
    Command::Act { id: String::new(), tenant: tenant(), action }
}

fn sign_out(agent: &str) -> Command {
    act(Action::SignOut { agent: agent.into() })
}

fn drain(node: u64) -> Command {
    act(Action::Drain { node: NodeId(node), on: true })
}

const SIGN_OUT: &str = "command Act.SignOut";

#[test]
fn only_the_panicking_command_is_dropped_on_every_replica() {
    let in_step: fn(&mut Replica) = |replica| drop(inject_panic(replica, |step| step.kind == SIGN_OUT));
    for inject in [in_step, |replica| inject_panic_at_finish(replica, SIGN_OUT)] {
        let mut world = World::with_agents(&["eve"]);
        let mut peer = Replica::restored(&world.replica.rows);
        inject(&mut world.replica);
        inject(&mut peer);
        let replies = world.propose_all(&[drain(2), sign_out("eve"), drain(3)]);
        let refused = Reply::Refused(Rejection::Quarantined(world.index));
        assert_eq!(replies, [Reply::Done, refused, Reply::Done]);
        assert_eq!(quarantined_kinds(&world), [SIGN_OUT]);
        assert_eq!(world.agent("eve"), AgentState::Ready);
        let events = world.events().into_iter();
        assert_eq!(events.filter(|event| event.kind == "node.draining").count(), 2);

        let (meta, batch) = world.log.last().cloned().expect("an entry");
        peer.apply(meta, &batch);
        assert!(peer.rows == world.replica.rows);
        assert_eq!(Replica::restored(&peer.rows).dump(), world.replica.dump());
        assert_eq!(world.commit(batch), replies, "a retransmission");
    }
}

#[test]
fn transient_panic_leaves_no_trace() {
    let (mut world, mut healthy) = (World::with_agents(&["eve"]), World::with_agents(&["eve"]));
    let is_first = AtomicBool::new(true);
    let panics =
        inject_panic(&mut world.replica, move |step| step.kind == ENTRY_FINISH && is_first.swap(false, Relaxed));
    world.call("1001", "4008");
    healthy.call("1001", "4008");
    assert_eq!(panics.load(Relaxed), 1);
    assert!(world.replica.rows == healthy.replica.rows);
}

#[test]
fn quarantined_command_backs_off_until_the_alarm_is_acknowledged() {
    let mut world = World::with_agents(&["eve"]);
    let panics = inject_panic(&mut world.replica, |step| step.kind == SIGN_OUT);
    for _ in 0..50 {
        assert_ne!(world.propose(sign_out("eve")), Reply::Done);
        world.now += 200;
    }
    assert_eq!(panics.load(Relaxed), 8, "twice each at 0, 1, 3 and 7 s");
    world.replica.machine.set_failpoint(None);
    world.propose(Command::Acknowledge(AcknowledgementRow {
        code: QUARANTINE_ALARM.to_owned(),
        by: String::new(),
        at: TimeMs(world.now),
        faults: Default::default(),
    }));
    assert!(quarantined_kinds(&world).is_empty());
    assert_eq!(world.propose(sign_out("eve")), Reply::Done);
}

#[test]
fn panics_per_entry_and_quarantined_subjects_per_kind_are_bounded() {
    let mut world = World::new();
    let panics = inject_panic(&mut world.replica, |step| step.kind == SIGN_OUT);
    let commands: Vec<_> = (0..250).map(|n| sign_out(&format!("a{n}"))).collect();
    for entry in commands.chunks(10) {
        world.propose_all(entry);
        assert_eq!(panics.swap(0, Relaxed), 1 + limits::QUARANTINE_PANICS_PER_ENTRY);
    }
    let subjects = world.state(|state| state.quarantine[SIGN_OUT].subjects.len());
    assert_eq!(subjects, limits::QUARANTINE_SUBJECTS_MAX);
}

#[test]
fn panicking_deadline_is_deferred_while_others_fire() {
    let mut world = World::new();
    world.register("1001", "desk", 60);
    inject_panic_at_finish(&mut world.replica, "deadline Events");
    world.now += limits::EVENTS_PRUNE_INTERVAL_MS + 120_000;
    assert_eq!(world.propose(Command::Tick), Reply::Done);
    assert_eq!(quarantined_kinds(&world), ["deadline Events"]);
    assert!(world.state(|state| state.registrations.is_empty()));
    world.replica.machine.set_failpoint(None);
    world.advance(limits::QUARANTINE_MS_MIN);
    let next = TimeMs(world.now + limits::EVENTS_PRUNE_INTERVAL_MS);
    assert_eq!(world.state(State::next_deadline), Some(next));
}

#[test]
fn stuck_call_ends_with_a_cdr_even_if_its_hangup_panics() {
    let mut world = World::with_agents(&[]);
    let [stuck, other] = [("1001", "1002"), ("1003", "1004")].map(|(from, to)| {
        let call = world.call(from, to);
        world.agent_answers(call);
        call
    });
    let is_hangup = AtomicBool::new(true);
    inject_panic(&mut world.replica, move |step| {
        step.blocks == Some(BlockedCalls::Call(stuck)) || step.kind == CALL_TEARDOWN && is_hangup.swap(false, Relaxed)
    });
    for backoff_ms in [0, 1_000, 2_000, 4_000] {
        assert!(!world.row(stuck).is_over());
        world.now += backoff_ms;
        world.observe(stuck, Vec::new());
    }
    assert!(!world.is_live(stuck) && !world.row(other).is_over());
    assert_eq!(world.cdr(stuck).talk_ms, 7_000);
}

#[test]
fn repeatedly_panicking_failover_drops_its_calls() {
    let mut world = World::with_agents(&[]);
    let call = world.call("1001", "1002");
    let owner = world.row(call).owner.0;
    inject_panic(&mut world.replica, |step| step.kind == "command NodeDown");
    for backoff_ms in [0, 1_000, 2_000] {
        assert!(!world.row(call).is_over());
        world.now += backoff_ms;
        world.node_down(owner, 1);
    }
    assert!(world.row(call).is_over());
}

#[test]
fn divergence_is_detected_even_if_every_step_panics() {
    let mut world = World::new();
    inject_panic(&mut world.replica, |step| step.kind != ENTRY_FINISH);
    world.now += 500;
    world.node_up(2, 2);
    assert_eq!(quarantined_kinds(&world), ["command NodeUp", ENTRY_START]);
    assert_eq!(world.state(|state| state.meta.now), TimeMs(world.now));
    world.propose(Command::CompareHashes);
    let (index, local_hash) = (world.index, world.state(|state| state.compare.hash));
    for (node, incarnation, hash) in [(1, 1, local_hash), (2, 2, [7; 16]), (3, 1, [7; 16])] {
        world.propose(Command::HashReport { node: NodeId(node), incarnation, index, hash });
    }
    assert_eq!(world.state(|state| state.diverged_at(NodeId(1))), Some(index));
}

#[test]
fn fatal_panic_keeps_the_previous_state_readable() {
    for (level, kind) in [(2, "command Act.Drain"), (3, ENTRY_FINISH)] {
        let mut world = World::empty();
        world.node_up(1, 1);
        world.propose(Command::RaiseLevel { level });
        let before = world.replica.dump();
        inject_panic(&mut world.replica, move |step| step.kind == kind);
        assert!(catch_unwind(AssertUnwindSafe(|| world.propose(drain(1)))).is_err());
        assert_eq!(world.replica.dump(), before);
    }
}

#[derive(Default)]
struct PanickingObserver {
    entries: AtomicUsize,
    agents: AtomicUsize,
    resyncs: AtomicUsize,
}

impl Observer for PanickingObserver {
    fn is_active(&self) -> bool {
        true
    }

    fn applied(&self, _: &State, changes: &Changes<'_>) {
        self.entries.fetch_add(1, Relaxed);
        self.agents.fetch_add(changes.agents.len(), Relaxed);
        resume_unwind(Box::new("injected panic"));
    }

    fn restored(&self, _: &State) {
        self.resyncs.fetch_add(1, Relaxed);
    }
}

#[test]
fn observer_does_not_see_rolled_back_steps_and_its_panic_is_contained() {
    let (mut world, observer) = (World::with_agents(&["eve"]), Arc::new(PanickingObserver::default()));
    world.replica.machine = world.replica.machine.with_observer(observer.clone());
    inject_panic_at_finish(&mut world.replica, SIGN_OUT);
    assert_eq!(world.propose_all(&[sign_out("eve"), drain(2)])[1], Reply::Done);
    let counts = [&observer.entries, &observer.agents, &observer.resyncs];
    assert_eq!(counts.map(|count| count.load(Relaxed)), [1, 0, 1]);
}
