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

use crate::harness::{World, address, agent_key, agent_spec, refusal, site, tenant};
use crate::rows::Copy;

pub fn held(world: &World) -> BTreeMap<u64, usize> {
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

/// The host number of an address that `node` holds.
pub fn address_of(world: &World, node: u64) -> u8 {
    let found = (1..=6).find(|n| world.state(|state| state.holder(address(*n))) == Some(NodeId(node)));
    found.expect("each node holds addresses")
}

#[test]
fn addresses_are_spread_and_survivors_take_those_of_a_dead_node() {
    let mut world = World::new();
    assert_eq!(held(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
    let before = epochs(&world);
    assert_eq!(world.node_down(2, 1), Reply::Done);
    assert_eq!(held(&world), BTreeMap::from([(1, 3), (3, 3)]));
    for (address, (holder, epoch)) in epochs(&world) {
        let (held_by, at) = before[&address];
        let moved = held_by != holder;
        assert_eq!(epoch, at + u32::from(moved), "the epoch increments when the holder changes");
    }
    assert!(world.copy.wakes.take().contains(&Wake::Cluster));
    assert_eq!(world.node_down(2, 1), Reply::Done, "idempotent");
}

#[test]
fn a_node_that_comes_back_carries_its_share_again() {
    let mut world = World::new();
    world.node_down(2, 1);
    world.node_up(2, 2);
    assert_eq!(held(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
}

#[test]
fn addresses_with_calls_stay_until_these_have_ended() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1002", "desk", 3_600);
    world.node_down(2, 1);
    for at in 1..=6 {
        world.invite_at(at, "1001", "1002");
    }
    world.run();
    world.node_up(2, 2);
    assert_eq!(held(&world), BTreeMap::from([(1, 3), (3, 3)]));
    for call in world.arrived.clone() {
        world.leaves(call);
    }
    assert_eq!(held(&world), BTreeMap::from([(1, 2), (2, 2), (3, 2)]));
}

#[test]
fn a_node_foresees_exactly_the_talks_that_a_death_gives_it() {
    for takeover in [FailoverMode::Address, FailoverMode::Reinvite] {
        for dead in 1..=3 {
            let mut site = site();
            site.takeover = takeover;
            let mut world = World::with_site(site);
            world.register("1001", "desk", 3_600);
            world.register("1002", "desk", 3_600);
            for at in (1..=6).cycle().take(18) {
                let Reply::Call { call, .. } = world.invite_at(at, "1001", "1002") else {
                    panic!("not admitted");
                };
                world.run();
                world.answers(call, world.far_leg(call));
            }
            let heirs = (1..=3).filter(|heir| *heir != dead).map(NodeId);
            let foreseen = heirs.flat_map(|heir| {
                let calls = world.state(|state| state.failover_plan(NodeId(dead), heir));
                assert!(!calls.is_empty(), "{takeover:?}: {heir} gets its share");
                calls
            });
            let foreseen = foreseen.map(|(call, anchor)| {
                let mut row = world.row(call);
                row.move_to(anchor);
                (call, row)
            });
            let foreseen: BTreeMap<CallId, CallRow> = foreseen.collect();
            world.node_down(dead, 1);
            let moved: BTreeMap<CallId, CallRow> = world.state(|state| {
                let rows = state.moved_calls();
                rows.map(|row| (row.id, row.clone())).collect()
            });
            assert_eq!(moved.len(), 6);
            assert_eq!(foreseen, moved, "{takeover:?}, node {dead}");
        }
    }
}

/// Three calls on node 2, the first answered by amy, and one call on node 3.
pub fn busy() -> (World, Vec<CallId>, CallId) {
    let mut world = World::at_work(&["amy", "bob", "cat"]);
    let dying = address_of(&world, 2);
    let living = address_of(&world, 3);
    let mut calls = Vec::new();
    for _ in 0..3 {
        let Reply::Call { call, .. } = world.invite_at(dying, "anonymous", "4008") else {
            panic!("not admitted");
        };
        calls.push(call);
    }
    let Reply::Call { call: other, .. } = world.invite_at(living, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.run();
    world.agent_answers(calls[0]);
    assert_eq!(world.agent("amy"), AgentState::Talking);
    world.advance(2_000);
    (world, calls, other)
}

#[test]
fn calls_of_a_dead_node_go_on_at_the_new_address_holders() {
    let (mut world, calls, other) = busy();
    let rang: Vec<LegId> = calls[1..].iter().map(|call| world.far_leg(*call)).collect();
    let agents = world.offered_to(calls[1]);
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
    assert_eq!(world.offered_to(calls[1]), agents, "offered as before");
    for (call, leg) in calls[1..].iter().zip(rang) {
        let left = world.state(|state| state.orphaned_legs.get(&leg).cloned());
        assert_eq!(left.map(|row| row.call), Some(*call), "the old ringing leg is cancelled");
        assert_ne!(world.far_leg(*call), leg, "redialled on a new leg");
    }
    assert_eq!(missed(&world), 0, "failover causes no missed offers");
    assert!(world.is_live(other));
    world.run();
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    let restarted = Copy::restored(&world.copy.rows);
    assert_eq!(restarted.words(), world.copy.words());

    world.advance(3_000);
    world.leaves(calls[0]);
    let cdr = world.cdr(calls[0]);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!(cdr.talk_ms, 5_000, "one CDR covers the whole call");
    assert_ne!(cdr.node, NodeId(2));
    world.agent_answers(calls[1]);
    world.leaves(calls[1]);
    world.leaves(calls[2]);
    assert_eq!(world.cdr(calls[1]).disposition, Disposition::Answered);
    assert_eq!(world.cdr(calls[2]).disposition, Disposition::Abandoned);
    let figure = world.figure("support");
    assert_eq!((figure.entered, figure.answered), (4, 2));
    assert_eq!((figure.abandoned, figure.node_lost), (1, 0));
}

#[test]
fn a_caller_who_hears_an_extension_ring_goes_on_hearing_it() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1002", "desk", 3_600);
    let at = address_of(&world, 2);
    let Reply::Call { call, .. } = world.invite_at(at, "1001", "1002") else {
        panic!("not admitted");
    };
    world.run();
    let rang = world.far_leg(call);
    world.node_down(2, 1);
    world.run();
    let again = world.far_leg(call);
    assert_ne!(again, rang);
    assert_eq!(world.state(|state| state.orphaned_legs.len()), 1);
    world.answers(call, again);
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn another_node_can_answer_only_a_stored_invite() {
    let mut world = World::new();
    let at = address_of(&world, 2);
    let Reply::Call { call, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    // This INVITE was too long to be stored: no other node can answer it.
    world.keeps_invites = false;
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
fn a_drained_node_gives_its_calls_away() {
    let (mut world, calls, other) = busy();
    let reply = world.act(Action::Drain { node: NodeId(2), on: true });
    assert_eq!(reply, Reply::Done);
    assert!(!held(&world).contains_key(&2), "{:?}", held(&world));
    for call in calls.iter().chain([&other]) {
        assert_ne!(world.row(*call).owner, NodeId(2));
    }
    assert_eq!(world.agent("amy"), AgentState::Talking);
    assert!(world.cdrs().is_empty());
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn many_calls_lost_at_once_leave_a_record_each() {
    let mut world = World::new();
    world.keeps_invites = false;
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
    assert_eq!(world.figure("support").node_lost, 500);
}

#[test]
fn a_restarted_node_goes_on_with_its_calls() {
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
    assert_eq!(held(&world)[&2], 2);
}

#[test]
fn a_restarted_node_holds_its_addresses_at_a_higher_epoch() {
    let mut world = World::new();
    let at = address_of(&world, 2);
    let before = epochs(&world);
    let Reply::Call { call, .. } = world.invite_at(at, "anonymous", "4008") else {
        panic!("not admitted");
    };
    world.node_up(2, 2);
    assert!(world.is_live(call));
    for (address, (holder, epoch)) in epochs(&world) {
        let (held_by, at) = before[&address];
        assert_eq!(holder, held_by);
        assert_eq!(epoch, at + u32::from(holder == Some(NodeId(2))), "{address}");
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
fn callers_in_a_queue_that_leaves_the_site_leave_with_a_record() {
    let mut world = World::at_work(&["amy"]);
    let offered = world.call("anonymous", "4008");
    let waiting = world.call("anonymous", "4008");
    let elsewhere = world.call("1004", "4009");
    let mut changed = site();
    let support = "support".into();
    changed.queues.remove(&support);
    changed.numbers.remove("4008");
    for agent in changed.agents.values_mut() {
        agent.queues.remove(&support);
    }
    assert_eq!(world.apply_site(changed, 1), Reply::Site { version: 2 });
    world.run();
    for call in [offered, waiting] {
        let cdr = world.cdr(call);
        assert_eq!(cdr.disposition, Disposition::Abandoned);
        assert_eq!(cdr.cause.status, 480, "distinct from a caller hangup (487)");
        assert_eq!(cdr.queue, Some("support".into()));
    }
    let figure = world.figure("support");
    assert_eq!((figure.entered, figure.abandoned), (2, 2));
    assert_eq!(world.figure("sales").entered, 1);
    assert_eq!(world.offered_to(elsewhere).as_deref(), Some("amy"));
}

#[test]
fn a_node_declared_down_in_error_goes_on() {
    let mut world = World::new();
    world.node_down(2, 1);
    assert_eq!(world.node_up(2, 1), Reply::Done);
    assert_eq!(held(&world)[&2], 2);
}

#[test]
fn without_any_node_addresses_wait_for_the_first() {
    let mut world = World::new();
    for node in 1..=3 {
        world.node_down(node, 1);
    }
    assert_eq!(held(&world), BTreeMap::from([(0, 6)]));
    world.node_up(3, 2);
    assert_eq!(held(&world), BTreeMap::from([(3, 6)]));
}

#[test]
fn a_draining_node_gives_away_what_it_holds_and_gets_nothing() {
    let mut world = World::new();
    let node = NodeId(3);
    assert_eq!(world.act(Action::Drain { node, on: true }), Reply::Done);
    assert_eq!(held(&world), BTreeMap::from([(1, 3), (2, 3)]));
    world.node_down(1, 1);
    assert_eq!(held(&world), BTreeMap::from([(2, 6)]));
    world.act(Action::Drain { node, on: false });
    assert_eq!(held(&world), BTreeMap::from([(2, 3), (3, 3)]));
}

#[test]
fn addresses_rest_where_every_node_is_drained() {
    let mut world = World::new();
    world.propose(Command::Raise { level: FEATURE_LEVEL });
    world.node_down(3, 1);
    let drain = |world: &mut World, node: u64| {
        let node = NodeId(node);
        assert_eq!(world.act(Action::Drain { node, on: true }), Reply::Done);
    };
    drain(&mut world, 1);
    assert_eq!(held(&world), BTreeMap::from([(2, 6)]));
    let before = epochs(&world);
    drain(&mut world, 2);
    world.propose(Command::Tick);
    assert_eq!(epochs(&world), before, "addresses do not move between drained nodes");
    world.node_down(2, 1);
    assert_eq!(held(&world), BTreeMap::from([(1, 6)]), "node 1 serves");
}

#[test]
fn only_a_node_that_is_down_is_forgotten() {
    let mut world = World::new();
    let forget = |node: u64| Action::Forget { node: NodeId(node) };
    let up = world.act(forget(2));
    assert!(matches!(refusal(&up), Rejection::Conflict(_)));
    world.node_down(2, 1);
    assert_eq!(world.act(forget(2)), Reply::Done);
    let again = world.act(forget(2));
    assert!(matches!(refusal(&again), Rejection::NotFound(_)));
    assert!(world.state(|state| !state.nodes.contains_key(&NodeId(2))));
}

#[test]
fn a_site_applied_again_keeps_counters_calls_and_stations() {
    let mut world = World::at_work(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let waiting = world.call("anonymous", "4008");
    let mut changed = site();
    changed.agents.remove(&AgentId::from("bob"));
    changed.queues.values_mut().for_each(|queue| queue.wrap_ms = 0);
    let spec = agent_spec(Some("1005"), &["support"], true);
    changed.agents.insert(AgentId::from("fay"), spec);
    assert_eq!(world.apply_site(changed, 1), Reply::Site { version: 2 });
    assert_eq!(world.word(call), "bridged");
    assert_eq!(world.word(waiting), "queued");
    assert_eq!(world.figure("support").answered, 1);
    assert_eq!(world.agent("bob"), AgentState::Talking, "bob stays until the call ends");
    assert_eq!(world.agent("fay"), AgentState::NoPhone, "signed in by the site");
    world.leaves(call);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(world.offered_to(waiting), None, "bob was removed from the site");
    assert_eq!(world.apply_site(site_without_bob(), 2), Reply::Site { version: 3 });
    assert!(world.state(|state| !state.agents.contains_key(&agent_key("bob"))));
}

fn site_without_bob() -> strowger_model::site::Site {
    let mut changed = site();
    changed.agents.remove(&AgentId::from("bob"));
    changed
}

#[test]
fn a_site_based_on_an_older_version_is_refused() {
    let mut world = World::new();
    let stale = Reply::Refused(Rejection::Stale);
    assert_eq!(world.apply_site(site(), 0), stale);
    assert_eq!(world.apply_site(site(), 2), stale);
    assert_eq!(world.apply_site(site(), 1), Reply::Site { version: 2 });
}

#[test]
fn extensions_that_leave_the_site_take_their_phones_along() {
    let mut world = World::at_work(&["bob"]);
    let mut changed = site();
    changed.extensions.remove(&Extension::from("1002"));
    world.apply_site(changed, 1);
    assert_eq!(world.agent("bob"), AgentState::NoPhone);
    let shown = world.state(|state| state.agents[&agent_key("bob")].shown);
    assert_eq!(shown, AgentState::NoPhone, "the change is reported");
    let reply = world.register("1002", "desk", 60);
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)));
}

#[test]
fn addresses_come_and_go_with_the_sites_that_name_them() {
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
    let left: Vec<_> = world.state(|state| state.addresses.keys().copied().collect());
    assert_eq!(left, [address(1), address(2), address(6), address(7)]);
    let tenants = world.state(|state| {
        let of = |domain: &str| state.tenant_of(domain).map(|row| row.site.tenant.to_string());
        [of("BETA.example"), of("acme.example"), of("127.0.1.1"), of("nobody.example")]
    });
    let names: Vec<Option<&str>> = tenants.iter().map(Option::as_deref).collect();
    assert_eq!(names, [Some("beta"), Some("acme"), Some("acme"), None]);
}

#[test]
fn the_secret_of_an_extension_leaves_the_site_with_it() {
    let mut world = World::new();
    let key = secret_key(&tenant(), &Extension::from("1001"));
    let secret = |world: &World| world.copy.rows.get(Table::Secret, &key);
    assert_eq!(world.apply_site(site(), 1), Reply::Site { version: 2 });
    assert_eq!(secret(&world), Some(vec![7]), "retained while the extension exists");
    let mut changed = site();
    changed.extensions.remove(&Extension::from("1001"));
    let command =
        SiteApply { site: Arc::new(changed), text: String::new(), base: 2, times: Vec::new(), secrets: Vec::new() };
    world.propose(Command::SiteApply(command));
    assert_eq!(secret(&world), None);
}

#[test]
fn passwords_hold_when_the_domain_is_corrected() {
    let first = site();
    let mut corrected = site();
    corrected.domain = "acme.test".to_string();
    assert_eq!(corrected.realm(), "acme.test", "without inheritance, the realm is the domain");
    corrected.inherit_realm(&first);
    assert_eq!(corrected.realm(), "acme.example");
    let mut again = site();
    again.domain = "third.test".to_string();
    again.inherit_realm(&corrected);
    assert_eq!(again.realm(), "acme.example");
    let mut back = site();
    back.inherit_realm(&again);
    assert_eq!(back, first);
}

#[test]
fn a_secret_outlives_a_rollback_without_its_extension() {
    let mut world = World::new();
    let key = secret_key(&tenant(), &Extension::from("1001"));
    let mut changed = site();
    changed.extensions.remove(&Extension::from("1001"));
    let returned = |site, base| {
        Command::SiteReturned(SiteApply {
            site: Arc::new(site),
            text: String::new(),
            base,
            times: Vec::new(),
            secrets: Vec::new(),
        })
    };
    world.propose(returned(changed, 1));
    world.propose(returned(site(), 2));
    assert_eq!(world.copy.rows.get(Table::Secret, &key), Some(vec![7]));
}

#[test]
fn secrets_are_rows_and_never_events() {
    let world = World::new();
    let key = secret_key(&tenant(), &Extension::from("1001"));
    assert_eq!(world.copy.rows.get(Table::Secret, &key), Some(vec![7]));
    assert!(!format!("{:?}", world.events()).contains("secret"));
}

#[test]
fn a_state_from_a_backup_ends_every_call_and_has_no_node() {
    let mut world = World::at_work(&["amy"]);
    let talking = world.call("1003", "1002");
    let answering = world.far_leg(talking);
    world.answers(talking, answering);
    let offered = world.call("anonymous", "4008");
    let waiting = world.call("anonymous", "4008");
    world.run();
    assert_eq!(world.propose(Command::Refounded), Reply::Done);
    for call in [talking, offered, waiting] {
        assert!(!world.is_live(call));
        assert_eq!(world.cdr(call).disposition, Disposition::NodeLost);
    }
    assert_eq!(world.cdrs().len(), 3);
    let left = world.state(|state| (state.nodes.len(), state.orphaned_legs.len(), state.calls.len()));
    assert_eq!(left, (0, 0, 0), "nodes, orphaned legs, calls");
    assert!(world.state(|state| state.addresses.values().all(|row| row.holder.is_none())));
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let figure = world.figure("support");
    assert_eq!(figure.node_lost, 2, "{figure:?}");
    let restored = Copy::restored(&world.copy.rows);
    assert_eq!(restored.words(), world.copy.words());

    // Nodes of the restored cluster start again at incarnation 1.
    assert_eq!(world.node_up(2, 1), Reply::Done);
    assert_eq!(held(&world), BTreeMap::from([(2, 6)]));
    let again = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(again).as_deref(), Some("amy"));
}
