//! The log: request deduplication, restarts and determinism.

use strowger_engine::ExchangeMachine;
use strowger_model::call::Cause;
use strowger_model::call::stage::Stage;
use strowger_model::command::codec::{decode_command, encode_command};
use strowger_model::command::{Action, Command, DelayedObservation, Rejection, Reply};
use strowger_model::ids::{CallId, NodeId};
use strowger_model::limits;
use strowger_model::operations::event::event_position;
use strowger_model::ports::{EntryMeta, Machine, Proposal, RequestId, RowsRead, Table};
use strowger_state::{SharedState, Wake};

use crate::harness::{Phone, World, caller, tenant};
use crate::rows::{Copy, MemRows, Recorder};

fn request(node: u64, incarnation: u64, sequence: u64) -> RequestId {
    RequestId { node, incarnation, sequence }
}

fn proposal(request: RequestId, command: &Command) -> Proposal {
    Proposal { request, command: encode_command(command) }
}

/// A queue call's arrival, as proposed by the holder of the first service address.
fn arrival(world: &World) -> Command {
    let at = crate::harness::address(1);
    let row = world.state(|state| state.addresses[&at].clone());
    Command::CallArrived(strowger_model::command::CallArrived {
        tenant: tenant(),
        address: at,
        node: row.holder.unwrap_or(NodeId(0)),
        epoch: row.epoch,
        from: caller("anonymous"),
        to: "4008".to_string(),
        sip_call_id: "x".to_string(),
        remote: None,
        called: None,
        checkpoint: Some(b"invite".to_vec()),
        replaces: None,
        known_as: Vec::new(),
        data: Default::default(),
        is_stranger: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    })
}

#[test]
fn a_repeated_request_is_answered_and_not_repeated() {
    let mut world = World::new();
    let once = proposal(request(2, 1, 1), &arrival(&world));
    let first = world.commit(vec![once.clone()]);
    let again = world.commit(vec![once.clone(), once.clone()]);
    assert_eq!(again, [first[0].clone(), first[0].clone()]);
    assert_eq!(world.figure("support").entered, 1);
    world.copy = Copy::restored(&world.copy.rows);
    assert_eq!(world.commit(vec![once]), first, "also deduplicated after a restart");
    assert_eq!(world.figure("support").entered, 1);
}

#[test]
fn a_request_out_of_the_window_is_refused() {
    let mut world = World::new();
    let ask = |sequence: u64| proposal(request(2, 1, sequence), &Command::Tick);
    let last = u64::try_from(limits::REPLIES_PER_PROPOSER).unwrap_or(0) + 1;
    for sequence in 1..=last {
        assert_eq!(world.commit(vec![ask(sequence)]), [Reply::Done]);
    }
    let forgotten = Reply::Refused(Rejection::Forgotten);
    assert_eq!(world.commit(vec![ask(1)]), std::slice::from_ref(&forgotten));
    assert_eq!(world.commit(vec![ask(2)]), [Reply::Done]);
    let kept = world.copy.rows.scan(Table::Reply, &2u64.to_be_bytes(), None, usize::MAX);
    assert_eq!(kept.len(), limits::REPLIES_PER_PROPOSER);
    world.copy = Copy::restored(&world.copy.rows);
    assert_eq!(world.commit(vec![ask(1)]), [forgotten]);
}

#[test]
fn a_new_incarnation_of_a_proposer_starts_a_new_window() {
    let mut world = World::new();
    let ask = |incarnation: u64| proposal(request(2, incarnation, 1), &Command::Tick);
    world.commit(vec![ask(1)]);
    assert_eq!(world.commit(vec![ask(2)]), [Reply::Done]);
    let stale = Reply::Refused(Rejection::Stale);
    assert_eq!(world.commit(vec![ask(1)]), std::slice::from_ref(&stale));
    let kept = world.copy.rows.scan(Table::Reply, &2u64.to_be_bytes(), None, usize::MAX);
    assert_eq!(kept.len(), 1, "replies of the older incarnation are gone");
    world.copy = Copy::restored(&world.copy.rows);
    assert_eq!(world.commit(vec![ask(1)]), [stale]);
}

#[test]
fn bytes_that_are_no_command_are_refused_and_answered_again() {
    let mut world = World::new();
    let mut cut = encode_command(&Command::NodeDown { node: NodeId(1), incarnation: 1 });
    cut.pop();
    for command in [Vec::new(), vec![9], vec![1], vec![1, 200], cut] {
        assert!(decode_command(&command).is_none());
        let request = request(3, 1, u64::try_from(command.len()).unwrap_or(0) + 10);
        let bad = Proposal { request, command };
        let replies = world.commit(vec![bad]);
        assert_eq!(replies, [Reply::Refused(Rejection::Unreadable)]);
    }
}

#[test]
fn log_time_never_steps_back() {
    let mut world = World::new();
    let before = world.state(|state| state.meta.now);
    world.now -= 60_000;
    world.propose(Command::Tick);
    assert_eq!(world.state(|state| state.meta.now), before);
    world.now += 61_000;
    world.propose(Command::Tick);
    assert_eq!(world.state(|state| state.meta.now.since(before)), 1_000);
}

#[test]
fn wake_ups_wait_until_the_rows_can_be_read() {
    let mut world = World::new();
    world.copy.wakes.take();
    let command = proposal(request(2, 1, 1), &arrival(&world));
    let meta = EntryMeta { index: world.index + 1, stamp_ms: world.now };
    let copy = &mut world.copy;
    copy.apply_unpublished(meta, &[command]);
    assert_eq!(copy.wakes.take(), []);
    copy.machine.on_published(meta.index);
    let wakes = copy.wakes.take();
    assert!(wakes.iter().any(|wake| matches!(wake, Wake::Call(_))));
    assert!(wakes.contains(&Wake::Events));
    copy.machine.restore(&copy.rows);
    assert_eq!(copy.wakes.take(), [Wake::All]);
}

#[test]
fn a_node_is_woken_for_calls_that_are_or_were_its_own() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1005", "desk", 3_600);
    let call = world.call("1001", "1005");
    let far = world.far_leg(call);
    world.answers(call, far);
    let owner = world.row(call).owner.0;
    world.node_down(owner, 1);
    let moved = world.index;
    let heir = world.row(call).owner.0;
    let copy_of = |node: Option<u64>| {
        let (state, wakes) = (SharedState::default(), Recorder::default());
        let mut machine = ExchangeMachine::new(state.clone(), Box::new(wakes.clone()));
        if let Some(node) = node {
            machine = machine.for_node(NodeId(node));
        }
        Copy { machine, state, rows: MemRows::default(), wakes }
    };
    // Indexes of the entries that wake a node for the call.
    let woken = |node: Option<u64>| -> Vec<u64> {
        let mut copy = copy_of(node);
        let looks = |(meta, batch): &(EntryMeta, Vec<Proposal>)| {
            copy.apply(*meta, batch);
            let wakes = copy.wakes.take();
            wakes.contains(&Wake::Call(call)).then_some(meta.index)
        };
        world.log.iter().filter_map(looks).collect()
    };
    let all = woken(None);
    assert_eq!(woken(Some(owner)), all);
    let later: Vec<u64> = all.into_iter().filter(|index| *index >= moved).collect();
    assert!(!later.is_empty(), "the call has moved");
    assert_eq!(woken(Some(heir)), later);
    let third = 1 + 2 + 3 - owner - heir;
    assert_eq!(woken(Some(third)), later, "a third node cannot tell the previous owner");

    // Wake-ups delivered to a node before their entry's rows are written.
    let early = |node: u64| -> Vec<(u64, Wake)> {
        let mut copy = copy_of(Some(node));
        let before_writing = |(meta, batch): &(EntryMeta, Vec<Proposal>)| {
            copy.apply_unpublished(*meta, batch);
            let wakes = copy.wakes.take();
            copy.machine.on_published(meta.index);
            let later = copy.wakes.take();
            assert!(wakes.iter().all(|wake| later.contains(wake)));
            let index = meta.index;
            wakes.into_iter().map(move |wake| (index, wake))
        };
        world.log.iter().flat_map(before_writing).collect()
    };
    let urgent = [(moved, Wake::Call(call)), (moved, Wake::Cluster)];
    assert_eq!(early(heir), urgent, "the new owner resumes the call immediately");
    assert_eq!(early(third), []);
}

/// A caller hangs up while nothing can be committed.
fn told_late(world: &mut World) {
    let talk = world.call("1004", "1003");
    assert!(matches!(world.row(talk).stage, Stage::Bridged { .. }));
    world.advance(20_000);
    let (leg, epoch) = (world.caller_leg(talk), world.row(talk).epoch);
    let late = DelayedObservation { age_ms: 7_000, observation: crate::harness::ended(leg, Cause::NORMAL) };
    world.propose(Command::CallObservedLate { call: talk, epoch, observations: vec![late] });
    world.run();
}

/// A short workload: internal calls, a queue, a node failure and an expiry.
pub fn short_day() -> World {
    let mut world = World::at_work(&["amy", "bob", "eve"]);
    world.phones.insert("sip:1003@desk".into(), Phone::Answers);
    world.phones.insert("sip:1004@desk".into(), Phone::Refuses(486));
    let talk = world.call("1004", "1003");
    let mut queued: Vec<CallId> = Vec::new();
    for at in 1..=6 {
        if let Reply::Call { call, .. } = world.invite_at(at, "anonymous", "4008") {
            queued.push(call);
        }
    }
    world.run();
    world.agent_answers(queued[0]);
    world.advance(16_000);
    world.invite_at(2, "1003", "1004");
    world.invite_at(2, "1003", "1234");
    world.run();
    world.leaves(queued[4]);
    world.act(Action::Hangup { call: talk });
    world.run();
    world.call("1002", "*13");
    world.node_down(2, 1);
    world.run();
    world.advance(45_000);
    world.node_up(2, 2);
    told_late(&mut world);
    let base = 1;
    world.apply_site(crate::harness::site(), base);
    world.advance(3_600_000);
    world
}

#[test]
fn the_same_log_gives_the_same_rows_on_every_node() {
    let world = short_day();
    let mut other = Copy::new();
    for (meta, batch) in &world.log {
        other.apply(*meta, batch);
    }
    assert_eq!(other.machine.state_hash(), world.copy.machine.state_hash());
    assert_eq!(other.words(), world.copy.words());
    assert!(other.rows == world.copy.rows);
}

#[test]
fn a_restart_anywhere_in_the_log_changes_nothing() {
    let world = short_day();
    let mut going_on = Copy::new();
    for (meta, batch) in &world.log {
        let expected = going_on.apply(*meta, batch);
        let restarted = Copy::restored(&going_on.rows);
        assert_eq!(restarted.words(), going_on.words(), "after {}", meta.index);
        // Continue the log on the restarted replica.
        going_on = restarted;
        let _ = expected;
    }
    assert_eq!(going_on.machine.state_hash(), world.copy.machine.state_hash());
}

#[test]
fn events_carry_their_position_and_nothing_is_between_them() {
    let world = short_day();
    let rows = world.copy.rows.scan(Table::Event, &[], None, usize::MAX);
    let positions: Vec<_> = rows.iter().filter_map(|(key, _)| event_position(key)).collect();
    assert_eq!(positions.len(), rows.len());
    for pair in positions.windows(2) {
        let next_in_entry = pair[1] == (pair[0].0, pair[0].1 + 1);
        let next_entry = pair[1].0 > pair[0].0 && pair[1].1 == 0;
        assert!(next_in_entry || next_entry, "{pair:?}");
    }
}

#[test]
fn old_events_go_and_a_busy_hour_does_not_hold_them() {
    let mut world = World::new();
    let pause = |world: &mut World| {
        world.sign_in("eve");
        let agent = "eve".into();
        world.act(Action::SignOut { agent });
    };
    // Two events per round, exceeding one pruning batch in total.
    let rounds = limits::EVENTS_PRUNED_PER_TICK / 2 + 50;
    world.in_bulk(|world| {
        for _ in 0..rounds {
            pause(world);
        }
    });
    assert!(world.events().len() > limits::EVENTS_PRUNED_PER_TICK);
    world.advance(limits::EVENTS_KEPT_MS - 120_000);
    assert!(world.events().len() > limits::EVENTS_PRUNED_PER_TICK);
    world.advance(190_000);
    assert!(world.events().is_empty(), "{} left", world.events().len());
    let due = world.state(|state| state.next_deadline());
    assert!(due.is_some(), "the next pruning is scheduled");
}
