//! Nodes, service addresses and sites.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{CallRow, Disposition};
use strowger_model::command::{Action, Command, Rejection, Reply, SiteApply};
use strowger_model::ids::{AgentId, CallId, Extension, LegId, NodeId};
use strowger_model::keys::secret_key;
use strowger_model::ports::{FEATURE_LEVEL, RowsRead, Table};
use strowger_model::site::FailoverMode;
use strowger_state::{State, Wake};

use crate::harness::{World, address, agent_key, agent_spec, expect_rejection, site, tenant};
use crate::rows::Replica;

pub fn address_counts(world: &World) -> BTreeMap<u64, usize> {
    let mut held = BTreeMap::new();
    world.state(|state| {
        for row in state.addresses.values() {
            *held.entry(row.holder.unwrap_or_default().0).or_default() += 1;
        }
    });
    held
}

pub fn epochs(world: &World) -> BTreeMap<IpAddr, (Option<NodeId>, u32)> {
    world.state(|state| {
        let rows = state.addresses.values();
        rows.map(|row| (row.address, (row.holder, row.epoch))).collect()
    })
}

/// The last octet of a service address that `node` holds.
pub fn address_of(world: &World, node: u64) -> u8 {
    let found = (1..=6).find(|n| world.state(|state| state.holder(address(*n))) == Some(NodeId(node)));
    found.expect("each node holds addresses")
}

#[test]
fn addresses_are_balanced_and_fail_over_to_survivors() {
    let mut world = World::new();
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
    let before = epochs(&world);
    assert_eq!(world.node_down(2, 1), Reply::Done);
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 3), (3, 3)]));
    for (address, (holder, epoch)) in epochs(&world) {
        let (old_holder, old_epoch) = before[&address];
        let moved = old_holder != holder;
        assert_eq!(epoch, old_epoch + u32::from(moved), "the epoch increments when the holder changes");
    }
    assert!(world.replica.wakes.take().contains(&Wake::Cluster));
    assert_eq!(world.node_down(2, 1), Reply::Done, "idempotent");
}

#[test]
fn rejoining_node_regains_its_share_of_addresses() {
    let mut world = World::new();
    world.node_down(2, 1);
    world.node_up(2, 2);
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
}

#[test]
fn addresses_with_calls_are_not_rebalanced() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1002", "desk", 3_600);
    world.node_down(2, 1);
    for at in 1..=6 {
        world.invite_at(at, "1001", "1002");
    }
    world.run();
    world.node_up(2, 2);
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 3), (3, 3)]));
    for call in world.arrived.clone() {
        world.caller_hangs_up(call);
    }
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
}

#[test]
fn failover_plan_matches_the_actual_failover() {
    for failover in [FailoverMode::Address, FailoverMode::Reinvite] {
        for dead in 1..=3 {
            let mut site = site();
            site.failover = failover;
            let mut world = World::with_site(site);
            world.register("1001", "desk", 3_600);
            world.register("1002", "desk", 3_600);
            for at in (1..=6).cycle().take(18) {
                let Reply::Call { call, .. } = world.invite_at(at, "1001", "1002") else {
                    panic!("not admitted");
                };
                world.run();
                world.answer_leg(call, world.far_leg(call));
            }
            let survivors = (1..=3).filter(|survivor| *survivor != dead).map(NodeId);
            let planned = survivors.flat_map(|survivor| {
                let calls = world.state(|state| state.failover_plan(NodeId(dead), survivor));
                assert!(!calls.is_empty(), "{failover:?}: {survivor} gets its share");
                calls
            });
            let planned = planned.map(|(call, anchor)| {
                let mut row = world.row(call);
                row.move_to(anchor);
                row.moved_at = Some(strowger_model::time::TimeMs(world.now));
                (call, row)
            });
            let planned: BTreeMap<CallId, CallRow> = planned.collect();
            world.node_down(dead, 1);
            let moved: BTreeMap<CallId, CallRow> = world.state(|state| {
                let rows = state.moved_calls();
                rows.map(|row| (row.id, row.clone())).collect()
            });
            assert_eq!(moved.len(), 6);
            assert_eq!(planned, moved, "{failover:?}, node {dead}");
        }
    }
}

/// Sets up three queue calls on node 2, of which Amy has answered the first, and one call on node 3.
pub fn busy_cluster() -> (World, Vec<CallId>, CallId) {
    let mut world = World::with_agents(&["amy", "bob", "cat"]);
    let victim_address = address_of(&world, 2);
    let survivor_address = address_of(&world, 3);
    let mut calls = Vec::new();
    for _ in 0..3 {
        let Reply::Call { call, .. } = world.invite_at(victim_address, "anonymous", "4008") else {
            panic!("not admitted");
        };
        calls.push(call);
    }
    let Reply::Call { call: other, .. } = world.invite_at(survivor_address, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.run();
    world.agent_answers(calls[0]);
    assert_eq!(world.agent("amy"), AgentState::Talking);
    world.advance(2_000);
    (world, calls, other)
}

#[test]
fn calls_of_a_dead_node_resume_on_the_new_holders() {
    let (mut world, calls, other) = busy_cluster();
    let ringing_legs: Vec<LegId> = calls[1..].iter().map(|call| world.far_leg(*call)).collect();
    let offered_agent = world.offered_to(calls[1]);
    let missed = |world: &World| world.state(|state| state.agents.values().map(|row| row.missed).sum::<u32>());
    assert_eq!(missed(&world), 0);
    world.node_down(2, 1);
    for call in &calls {
        let row = world.row(*call);
        let address = world.state(|state| state.addresses[&row.address].clone());
        assert_eq!((Some(row.owner), row.epoch), (address.holder, address.epoch));
        assert_ne!(row.owner, NodeId(2));
    }
    assert_eq!(world.agent("amy"), AgentState::Talking, "the call stays connected");
    assert_eq!(world.offered_to(calls[1]), offered_agent, "offered as before");
    for (call, leg) in calls[1..].iter().zip(ringing_legs) {
        let orphan = world.state(|state| state.orphaned_legs.get(&leg).cloned());
        assert_eq!(orphan.map(|row| row.call), Some(*call), "the old ringing leg is cancelled");
        assert_ne!(world.far_leg(*call), leg, "redialled on a new leg");
    }
    assert_eq!(missed(&world), 0, "failover causes no missed offers");
    assert!(world.is_live(other));
    world.run();
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());

    world.advance(3_000);
    world.caller_hangs_up(calls[0]);
    let cdr = world.cdr(calls[0]);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 5_000, "one CDR covers the whole call");
    assert_ne!(cdr.node, NodeId(2));
    world.agent_answers(calls[1]);
    world.caller_hangs_up(calls[1]);
    world.caller_hangs_up(calls[2]);
    assert_eq!(world.cdr(calls[1]).disposition, Disposition::Answered);
    assert_eq!(world.cdr(calls[2]).disposition, Disposition::Abandoned);
    let stats = world.queue_stats("support");
    assert_eq!((stats.entered, stats.answered), (4, 2));
    assert_eq!((stats.abandoned, stats.node_lost), (1, 0));
}

#[test]
fn ringing_extension_is_redialled_after_failover() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1002", "desk", 3_600);
    let at = address_of(&world, 2);
    let Reply::Call { call, .. } = world.invite_at(at, "1001", "1002") else {
        panic!("not admitted");
    };
    world.run();
    let old_leg = world.far_leg(call);
    world.node_down(2, 1);
    world.run();
    let new_leg = world.far_leg(call);
    assert_ne!(new_leg, old_leg);
    assert_eq!(world.state(|state| state.orphaned_legs.len()), 1);
    world.answer_leg(call, new_leg);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn unanswered_call_fails_over_only_with_a_stored_invite() {
    let mut world = World::new();
    let at = address_of(&world, 2);
    let Reply::Call { call, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    // This INVITE was too long to be stored: no other node can answer it.
    world.checkpoints_invites = false;
    let Reply::Call { call: lost, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.node_down(2, 1);
    assert_eq!(world.cdr(lost).disposition, Disposition::NodeLost);
    assert!(world.is_live(call), "the stored INVITE can be answered");
    world.run();
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn mass_call_loss_writes_one_cdr_per_call() {
    let mut world = World::new();
    world.checkpoints_invites = false;
    let at = address_of(&world, 2);
    world.in_bulk(|world| {
        for _ in 0..500 {
            world.invite_at(at, "anonymous", "4008");
        }
    });
    world.node_down(2, 1);
    let cdrs = world.cdrs();
    let calls: BTreeSet<_> = cdrs.iter().map(|cdr| cdr.call).collect();
    assert_eq!((cdrs.len(), calls.len()), (500, 500));
    assert_eq!(world.queue_stats("support").node_lost, 500);
}

#[test]
fn restarted_node_resumes_its_calls() {
    let mut world = World::new();
    let at = address_of(&world, 2);
    let Reply::Call { call, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    let epoch = world.row(call).epoch;
    assert_eq!(world.node_up(2, 2), Reply::Done);
    let row = world.row(call);
    assert_eq!((row.owner, row.epoch), (NodeId(2), epoch + 1));
    let stale = Reply::Refused(Rejection::Stale);
    assert_eq!(world.node_down(2, 1), stale, "that incarnation is over");
    assert_eq!(world.node_up(2, 1), stale);
    assert_eq!(address_counts(&world)[&2], 2);
}

#[test]
fn restarted_node_holds_its_addresses_at_a_higher_epoch() {
    let mut world = World::new();
    let host = address_of(&world, 2);
    let before = epochs(&world);
    let Reply::Call { call, .. } = world.invite_at(host, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.node_up(2, 2);
    assert!(world.is_live(call));
    for (address, (holder, epoch)) in epochs(&world) {
        let (old_holder, old_epoch) = before[&address];
        assert_eq!(holder, old_holder);
        assert_eq!(epoch, old_epoch + u32::from(holder == Some(NodeId(2))), "{address}");
    }
    let kinds: Vec<String> = world.events().into_iter().map(|event| event.kind).collect();
    let ended = kinds.iter().position(|kind| kind == "call.ended");
    let moved = kinds.iter().rposition(|kind| kind == "address.moved");
    assert!(ended < moved, "the old calls end first: {kinds:?}");
    let after = epochs(&world);
    world.node_up(2, 2);
    assert_eq!(epochs(&world), after, "idempotent");
}

#[test]
fn deleting_a_queue_ends_its_waiting_calls_with_cdrs() {
    let mut world = World::with_agents(&["amy"]);
    let offered = world.call("anonymous", "4008");
    let waiting = world.call("anonymous", "4008");
    let elsewhere = world.call("1004", "4009");
    let mut config = site();
    let support = "support".into();
    config.queues.remove(&support);
    config.numbers.remove("4008");
    for agent in config.agents.values_mut() {
        agent.queues.remove(&support);
    }
    assert_eq!(world.apply_site(config, 1), Reply::Site { version: 2 });
    world.run();
    for call in [offered, waiting] {
        let cdr = world.cdr(call);
        assert_eq!(cdr.disposition, Disposition::Abandoned);
        assert_eq!(cdr.cause.status, 480, "distinct from a caller hangup (487)");
        assert_eq!(cdr.queue, Some("support".into()));
    }
    let stats = world.queue_stats("support");
    assert_eq!((stats.entered, stats.abandoned), (2, 2));
    assert_eq!(world.queue_stats("sales").entered, 1);
    assert_eq!(world.offered_to(elsewhere).as_deref(), Some("amy"));
}

#[test]
fn node_wrongly_declared_down_can_rejoin() {
    let mut world = World::new();
    world.node_down(2, 1);
    assert_eq!(world.node_up(2, 1), Reply::Done);
    assert_eq!(address_counts(&world)[&2], 2);
}

#[test]
fn addresses_are_unassigned_until_a_node_is_up() {
    let mut world = World::new();
    for node in 1..=3 {
        world.node_down(node, 1);
    }
    assert_eq!(address_counts(&world), BTreeMap::from([(0, 6)]));
    world.node_up(3, 2);
    assert_eq!(address_counts(&world), BTreeMap::from([(3, 6)]));
}

#[test]
fn draining_node_releases_addresses_and_gets_no_new_ones() {
    let mut world = World::new();
    let node = NodeId(3);
    assert_eq!(world.act(Action::Drain { node, on: true }), Reply::Done);
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 3), (2, 3)]));
    world.node_down(1, 1);
    assert_eq!(address_counts(&world), BTreeMap::from([(2, 6)]));
    world.act(Action::Drain { node, on: false });
    assert_eq!(address_counts(&world), BTreeMap::from([(2, 3), (3, 3)]));
}

#[test]
fn addresses_stay_put_when_every_node_is_drained() {
    let mut world = World::new();
    world.propose(Command::RaiseLevel { level: FEATURE_LEVEL });
    world.node_down(3, 1);
    let drain = |world: &mut World, node: u64| {
        let node = NodeId(node);
        assert_eq!(world.act(Action::Drain { node, on: true }), Reply::Done);
    };
    drain(&mut world, 1);
    assert_eq!(address_counts(&world), BTreeMap::from([(2, 6)]));
    let before = epochs(&world);
    drain(&mut world, 2);
    world.propose(Command::Tick);
    assert_eq!(epochs(&world), before, "addresses do not move between drained nodes");
    world.node_down(2, 1);
    assert_eq!(address_counts(&world), BTreeMap::from([(1, 6)]), "node 1 serves");
}

#[test]
fn only_a_down_node_can_be_forgotten() {
    let mut world = World::new();
    let forget = |node: u64| Action::ForgetNode { node: NodeId(node) };
    let up = world.act(forget(2));
    assert!(matches!(expect_rejection(&up), Rejection::Conflict(_)));
    world.node_down(2, 1);
    assert_eq!(world.act(forget(2)), Reply::Done);
    let repeated = world.act(forget(2));
    assert!(matches!(expect_rejection(&repeated), Rejection::NotFound(_)));
    assert!(world.state(|state| !state.nodes.contains_key(&NodeId(2))));
}

#[test]
fn reapplying_the_site_keeps_stats_calls_and_sign_ins() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let waiting = world.call("anonymous", "4008");
    let mut config = site();
    config.agents.remove(&AgentId::from("bob"));
    config.queues.values_mut().for_each(|queue| queue.wrap_ms = 0);
    let spec = agent_spec(Some("1005"), &["support"], true);
    config.agents.insert(AgentId::from("fay"), spec);
    assert_eq!(world.apply_site(config, 1), Reply::Site { version: 2 });
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(world.call_state(waiting), "queued");
    assert_eq!(world.queue_stats("support").answered, 1);
    assert_eq!(world.agent("bob"), AgentState::Talking, "bob stays until the call ends");
    assert_eq!(world.agent("fay"), AgentState::NoPhone, "signed in by the site");
    world.caller_hangs_up(call);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(world.offered_to(waiting), None, "bob was removed from the site");
    assert_eq!(world.apply_site(site_without_bob(), 2), Reply::Site { version: 3 });
    assert!(world.state(|state| !state.agents.contains_key(&agent_key("bob"))));
}

fn site_without_bob() -> strowger_model::site::Site {
    let mut config = site();
    config.agents.remove(&AgentId::from("bob"));
    config
}

#[test]
fn site_with_a_stale_base_version_is_refused() {
    let mut world = World::new();
    let stale = Reply::Refused(Rejection::Stale);
    assert_eq!(world.apply_site(site(), 0), stale);
    assert_eq!(world.apply_site(site(), 2), stale);
    assert_eq!(world.apply_site(site(), 1), Reply::Site { version: 2 });
}

#[test]
fn removing_an_extension_drops_its_registrations() {
    let mut world = World::with_agents(&["bob"]);
    let mut config = site();
    config.extensions.remove(&Extension::from("1002"));
    world.apply_site(config, 1);
    assert_eq!(world.agent("bob"), AgentState::NoPhone);
    let reported = world.state(|state| state.agents[&agent_key("bob")].reported_state);
    assert_eq!(reported, AgentState::NoPhone, "the change is reported");
    let reply = world.register("1002", "desk", 60);
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
}

#[test]
fn service_addresses_are_the_union_of_all_sites() {
    let mut world = World::new();
    let mut other = site();
    other.tenant = "beta".into();
    other.domain = "beta.example".to_string();
    other.service_addresses = vec![address(6), address(7)];
    world.apply_site(other, 0);
    assert_eq!(world.state(|state| state.addresses.len()), 7);
    let mut fewer = site();
    fewer.service_addresses.truncate(2);
    world.apply_site(fewer, 1);
    let remaining: Vec<_> = world.state(|state| state.addresses.keys().copied().collect());
    assert_eq!(remaining, [address(1), address(2), address(6), address(7)]);
    let tenants = world.state(|state| {
        let tenant_of = |domain: &str| state.tenant_of(domain).map(|row| row.site.tenant.to_string());
        [tenant_of("BETA.example"), tenant_of("acme.example"), tenant_of("127.0.1.1"), tenant_of("nobody.example")]
    });
    let names: Vec<Option<&str>> = tenants.iter().map(Option::as_deref).collect();
    assert_eq!(names, [Some("beta"), Some("acme"), Some("acme"), None]);
}

#[test]
fn removing_an_extension_deletes_its_secret() {
    let mut world = World::new();
    let key = secret_key(&tenant(), &Extension::from("1001"));
    let secret = |world: &World| world.replica.rows.get(Table::Secret, &key);
    assert_eq!(world.apply_site(site(), 1), Reply::Site { version: 2 });
    assert_eq!(secret(&world), Some(vec![7]), "retained while the extension exists");
    let mut config = site();
    config.extensions.remove(&Extension::from("1001"));
    let command =
        SiteApply { site: Arc::new(config), text: String::new(), base: 2, times: Vec::new(), secrets: Vec::new() };
    world.propose(Command::SiteApply(command));
    assert_eq!(secret(&world), None);
}

#[test]
fn realm_is_preserved_when_the_domain_changes() {
    let first = site();
    let mut corrected = site();
    corrected.domain = "acme.test".to_string();
    assert_eq!(corrected.realm(), "acme.test", "without inheritance, the realm is the domain");
    corrected.inherit_realm(&first);
    assert_eq!(corrected.realm(), "acme.example");
    let mut third = site();
    third.domain = "third.test".to_string();
    third.inherit_realm(&corrected);
    assert_eq!(third.realm(), "acme.example");
    let mut reverted = site();
    reverted.inherit_realm(&third);
    assert_eq!(reverted, first);
}

#[test]
fn secret_survives_a_rollback_that_drops_its_extension() {
    let mut world = World::new();
    let key = secret_key(&tenant(), &Extension::from("1001"));
    let mut config = site();
    config.extensions.remove(&Extension::from("1001"));
    let revert = |site, base| {
        Command::SiteRevert(SiteApply {
            site: Arc::new(site),
            text: String::new(),
            base,
            times: Vec::new(),
            secrets: Vec::new(),
        })
    };
    world.propose(revert(config, 1));
    world.propose(revert(site(), 2));
    assert_eq!(world.replica.rows.get(Table::Secret, &key), Some(vec![7]));
}

#[test]
fn secrets_never_appear_in_events() {
    let world = World::new();
    let key = secret_key(&tenant(), &Extension::from("1001"));
    assert_eq!(world.replica.rows.get(Table::Secret, &key), Some(vec![7]));
    assert!(!format!("{:?}", world.events()).contains("secret"));
}

#[test]
fn restore_from_backup_clears_calls_and_nodes() {
    let mut world = World::with_agents(&["amy"]);
    let connected = world.call("1003", "1002");
    let callee = world.far_leg(connected);
    world.answer_leg(connected, callee);
    let offered = world.call("anonymous", "4008");
    let waiting = world.call("anonymous", "4008");
    world.run();
    assert_eq!(world.propose(Command::Restored), Reply::Done);
    for call in [connected, offered, waiting] {
        assert!(!world.is_live(call));
        assert_eq!(world.cdr(call).disposition, Disposition::NodeLost);
    }
    assert_eq!(world.cdrs().len(), 3);
    let remaining = world.state(|state| (state.nodes.len(), state.orphaned_legs.len(), state.calls.len()));
    assert_eq!(remaining, (0, 0, 0), "nodes, orphaned legs, calls");
    assert!(world.state(|state| state.addresses.values().all(|row| row.holder.is_none())));
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let stats = world.queue_stats("support");
    assert_eq!(stats.node_lost, 2, "{stats:?}");
    let restored = Replica::restored(&world.replica.rows);
    assert_eq!(restored.dump(), world.replica.dump());

    // Nodes of the restored cluster start again at incarnation 1.
    assert_eq!(world.node_up(2, 1), Reply::Done);
    assert_eq!(address_counts(&world), BTreeMap::from([(2, 6)]));
    let new_call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(new_call).as_deref(), Some("amy"));
}
