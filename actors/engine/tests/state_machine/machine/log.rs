//! The log: request deduplication, restarts and determinism.

use strowger_engine::PbxMachine;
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
use crate::rows::{MemRows, Replica, WakeRecorder};

fn request(node: u64, incarnation: u64, sequence: u64) -> RequestId {
    RequestId { node, incarnation, sequence }
}

fn proposal(request: RequestId, command: &Command) -> Proposal {
    Proposal { request, command: encode_command(command) }
}

/// A queue call's arrival, as proposed by the holder of the first service address.
fn arrival(world: &World) -> Command {
    let address = crate::harness::address(1);
    let row = world.state(|state| state.addresses[&address].clone());
    Command::CallArrived(strowger_model::command::CallArrived {
        tenant: tenant(),
        address,
        node: row.holder.unwrap_or(NodeId(0)),
        epoch: row.epoch,
        from: caller("anonymous"),
        to: "4008".to_string(),
        sip_call_id: "x".to_string(),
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
    })
}

#[test]
fn duplicate_request_gets_the_cached_reply() {
    let mut world = World::new();
    let original = proposal(request(2, 1, 1), &arrival(&world));
    let first = world.commit(vec![original.clone()]);
    let duplicates = world.commit(vec![original.clone(), original.clone()]);
    assert_eq!(duplicates, [first[0].clone(), first[0].clone()]);
    assert_eq!(world.queue_stats("support").entered, 1);
    world.replica = Replica::restored(&world.replica.rows);
    assert_eq!(world.commit(vec![original]), first, "also deduplicated after a restart");
    assert_eq!(world.queue_stats("support").entered, 1);
}

#[test]
fn request_outside_the_dedup_window_is_refused() {
    let mut world = World::new();
    let tick = |sequence: u64| proposal(request(2, 1, sequence), &Command::Tick);
    let last = u64::try_from(limits::REPLIES_PER_PROPOSER).unwrap_or(0) + 1;
    for sequence in 1..=last {
        assert_eq!(world.commit(vec![tick(sequence)]), [Reply::Done]);
    }
    let expired = Reply::Refused(Rejection::ReplyExpired);
    assert_eq!(world.commit(vec![tick(1)]), std::slice::from_ref(&expired));
    assert_eq!(world.commit(vec![tick(2)]), [Reply::Done]);
    let cached = world.replica.rows.scan(Table::Reply, &2u64.to_be_bytes(), None, usize::MAX);
    assert_eq!(cached.len(), limits::REPLIES_PER_PROPOSER);
    world.replica = Replica::restored(&world.replica.rows);
    assert_eq!(world.commit(vec![tick(1)]), [expired]);
}

#[test]
fn new_proposer_incarnation_resets_the_dedup_window() {
    let mut world = World::new();
    let tick = |incarnation: u64| proposal(request(2, incarnation, 1), &Command::Tick);
    world.commit(vec![tick(1)]);
    assert_eq!(world.commit(vec![tick(2)]), [Reply::Done]);
    let stale = Reply::Refused(Rejection::Stale);
    assert_eq!(world.commit(vec![tick(1)]), std::slice::from_ref(&stale));
    let cached = world.replica.rows.scan(Table::Reply, &2u64.to_be_bytes(), None, usize::MAX);
    assert_eq!(cached.len(), 1, "replies of the older incarnation are gone");
    world.replica = Replica::restored(&world.replica.rows);
    assert_eq!(world.commit(vec![tick(1)]), [stale]);
}

#[test]
fn undecodable_command_is_refused() {
    let mut world = World::new();
    let mut truncated = encode_command(&Command::NodeDown { node: NodeId(1), incarnation: 1 });
    truncated.pop();
    for command in [Vec::new(), vec![9], vec![1], vec![1, 200], truncated] {
        assert!(decode_command(&command).is_none());
        let request = request(3, 1, u64::try_from(command.len()).unwrap_or(0) + 10);
        let bad = Proposal { request, command };
        let replies = world.commit(vec![bad]);
        assert_eq!(replies, [Reply::Refused(Rejection::Unreadable)]);
    }
}

#[test]
fn log_time_is_monotonic() {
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
fn wakeups_are_deferred_until_rows_are_published() {
    let mut world = World::new();
    world.replica.wakes.take();
    let command = proposal(request(2, 1, 1), &arrival(&world));
    let meta = EntryMeta { index: world.index + 1, stamp_ms: world.now };
    let replica = &mut world.replica;
    replica.apply_unpublished(meta, &[command]);
    assert_eq!(replica.wakes.take(), []);
    replica.machine.on_published(meta.index);
    let wakes = replica.wakes.take();
    assert!(wakes.iter().any(|wake| matches!(wake, Wake::Call(_))));
    assert!(wakes.contains(&Wake::Events));
    replica.machine.restore(&replica.rows);
    assert_eq!(replica.wakes.take(), [Wake::All]);
}

#[test]
fn node_is_woken_for_calls_it_owns_or_owned() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1005", "desk", 3_600);
    let call = world.call("1001", "1005");
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    let owner = world.row(call).owner.0;
    world.node_down(owner, 1);
    let failover_index = world.index;
    let new_owner = world.row(call).owner.0;
    let replica_for = |node: Option<u64>| {
        let (state, wakes) = (SharedState::default(), WakeRecorder::default());
        let mut machine = PbxMachine::new(state.clone(), Box::new(wakes.clone()));
        if let Some(node) = node {
            machine = machine.for_node(NodeId(node));
        }
        Replica { machine, state, rows: MemRows::default(), wakes }
    };
    // Indexes of the entries that wake a node for the call.
    let woken = |node: Option<u64>| -> Vec<u64> {
        let mut replica = replica_for(node);
        let wake_index = |(meta, batch): &(EntryMeta, Vec<Proposal>)| {
            replica.apply(*meta, batch);
            let wakes = replica.wakes.take();
            wakes.contains(&Wake::Call(call)).then_some(meta.index)
        };
        world.log.iter().filter_map(wake_index).collect()
    };
    let all = woken(None);
    assert_eq!(woken(Some(owner)), all);
    let later: Vec<u64> = all.into_iter().filter(|index| *index >= failover_index).collect();
    assert!(!later.is_empty(), "the call has moved");
    assert_eq!(woken(Some(new_owner)), later);
    let third = 1 + 2 + 3 - owner - new_owner;
    assert_eq!(woken(Some(third)), later, "a third node cannot tell the previous owner");

    // Wake-ups delivered to a node before their entry's rows are written.
    let early_wakes = |node: u64| -> Vec<(u64, Wake)> {
        let mut replica = replica_for(Some(node));
        let before_writing = |(meta, batch): &(EntryMeta, Vec<Proposal>)| {
            replica.apply_unpublished(*meta, batch);
            let wakes = replica.wakes.take();
            replica.machine.on_published(meta.index);
            let later = replica.wakes.take();
            assert!(wakes.iter().all(|wake| later.contains(wake)));
            let index = meta.index;
            wakes.into_iter().map(move |wake| (index, wake))
        };
        world.log.iter().flat_map(before_writing).collect()
    };
    let urgent = [(failover_index, Wake::Call(call)), (failover_index, Wake::Cluster)];
    assert_eq!(early_wakes(new_owner), urgent, "the new owner resumes the call immediately");
    assert_eq!(early_wakes(third), []);
}

/// Simulates a caller who hangs up while the cluster cannot commit, so that the hangup is reported late.
fn report_hangup_late(world: &mut World) {
    let call = world.call("1004", "1003");
    assert!(matches!(world.row(call).stage, Stage::Bridged { .. }));
    world.advance(20_000);
    let (leg, epoch) = (world.caller_leg(call), world.row(call).epoch);
    let late = DelayedObservation { age_ms: 7_000, observation: crate::harness::ended(leg, Cause::NORMAL) };
    world.propose(Command::CallObservedLate { call, epoch, observations: vec![late] });
    world.run();
}

/// A short workload: internal calls, a queue, a node failure and an expiry.
pub fn short_workload() -> World {
    let mut world = World::with_agents(&["amy", "bob", "eve"]);
    world.phones.insert("sip:1003@desk".into(), Phone::Answers);
    world.phones.insert("sip:1004@desk".into(), Phone::Refuses(486));
    let call = world.call("1004", "1003");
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
    world.caller_hangs_up(queued[4]);
    world.act(Action::Hangup { call });
    world.run();
    world.call("1002", "*13");
    world.node_down(2, 1);
    world.run();
    world.advance(45_000);
    world.node_up(2, 2);
    report_hangup_late(&mut world);
    let base = 1;
    world.apply_site(crate::harness::site(), base);
    world.advance(3_600_000);
    world
}

#[test]
fn same_log_yields_identical_replicas() {
    let world = short_workload();
    let mut other = Replica::new();
    for (meta, batch) in &world.log {
        other.apply(*meta, batch);
    }
    assert_eq!(other.machine.state_hash(), world.replica.machine.state_hash());
    assert_eq!(other.dump(), world.replica.dump());
    assert!(other.rows == world.replica.rows);
}

#[test]
fn restart_at_any_log_index_preserves_state() {
    let world = short_workload();
    let mut replica = Replica::new();
    for (meta, batch) in &world.log {
        let expected = replica.apply(*meta, batch);
        let restarted = Replica::restored(&replica.rows);
        assert_eq!(restarted.dump(), replica.dump(), "after {}", meta.index);
        // Continue the log on the restarted replica.
        replica = restarted;
        let _ = expected;
    }
    assert_eq!(replica.machine.state_hash(), world.replica.machine.state_hash());
}

#[test]
fn event_positions_have_no_gaps() {
    let world = short_workload();
    let rows = world.replica.rows.scan(Table::Event, &[], None, usize::MAX);
    let positions: Vec<_> = rows.iter().filter_map(|(key, _)| event_position(key)).collect();
    assert_eq!(positions.len(), rows.len());
    for pair in positions.windows(2) {
        let next_in_entry = pair[1] == (pair[0].0, pair[0].1 + 1);
        let next_entry = pair[1].0 > pair[0].0 && pair[1].1 == 0;
        assert!(next_in_entry || next_entry, "{pair:?}");
    }
}

#[test]
fn expired_events_are_pruned_beyond_one_batch() {
    let mut world = World::new();
    let sign_in_and_out = |world: &mut World| {
        world.sign_in("eve");
        let agent = "eve".into();
        world.act(Action::SignOut { agent });
    };
    // Two events per round, exceeding one pruning batch in total.
    let rounds = limits::EVENTS_PRUNED_PER_TICK / 2 + 50;
    world.in_bulk(|world| {
        for _ in 0..rounds {
            sign_in_and_out(world);
        }
    });
    assert!(world.events().len() > limits::EVENTS_PRUNED_PER_TICK);
    world.advance(limits::EVENTS_RETENTION_MS - 120_000);
    assert!(world.events().len() > limits::EVENTS_PRUNED_PER_TICK);
    world.advance(190_000);
    assert!(world.events().is_empty(), "{} left", world.events().len());
    let due = world.state(|state| state.next_deadline());
    assert!(due.is_some(), "the next pruning is scheduled");
}
