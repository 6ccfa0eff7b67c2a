//! Guests (unauthenticated callers) and failed logins: limits on the CDRs, events, queue slots and agents they can
//! consume.

use std::net::IpAddr;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{Caller, Cause, Disposition, LegRole};
use strowger_model::command::{CallArrived, Command, FailedLogins, Observation, Reply};
use strowger_model::ids::{CallId, Extension, NodeId, QueueName};
use strowger_model::limits::{FAILED_LOGINS_TOLD, SILENT_LOOK_MS, UNHEARD_MS};
use strowger_model::site::{NumberSpec, Target};

use crate::harness::{World, address, caller, site, tenant};
use crate::trunk::channels::restarts_equal;

/// An INVITE from `from` at service address `at`.
pub fn arrived(world: &World, at: u8, from: Caller, to: &str) -> CallArrived {
    let row = world.state(|state| state.addresses[&address(at)].clone());
    CallArrived {
        tenant: tenant(),
        address: address(at),
        node: row.holder.unwrap_or_default(),
        epoch: row.epoch,
        from,
        to: to.to_string(),
        sip_call_id: "a".to_string(),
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
    }
}

/// Proposes an INVITE at the first service address.
fn arrives(world: &mut World, from: Caller, to: &str, is_stranger: bool) -> Reply {
    let call = CallArrived { is_stranger, ..arrived(world, 1, from, to) };
    world.propose(Command::CallArrived(call))
}

/// A guest call that has sent no RTP yet.
fn stranger(world: &mut World, to: &str) -> CallId {
    let reply = arrives(world, caller("claims +4930555"), to, true);
    let Reply::Call { call, .. } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    call
}

/// Reports the caller's first RTP.
fn speaks(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    world.observe(call, vec![Observation::LegHeard { leg }]);
    world.run();
}

#[test]
fn one_silent_stranger_at_a_time_has_an_agent() {
    let mut world = World::at_work(&["bob", "cat"]);
    let [first, next, third] = [(); 3].map(|()| stranger(&mut world, "4008"));
    let offered = |world: &World| [first, next].map(|call| world.offered_to(call));
    world.advance(SILENT_LOOK_MS - 1);
    assert_eq!(offered(&world), [None, None], "media may still arrive");
    world.advance(1);
    assert_eq!(offered(&world), [Some("bob".to_string()), None]);
    world.agent_answers(first);
    world.advance(UNHEARD_MS);
    assert!(world.is_live(next), "cat is free for the next one");
    assert_eq!(world.agent("cat"), AgentState::Ready);
    let record = world.cdr(third);
    let ending = (record.disposition, record.cause);
    assert_eq!(ending, (Disposition::Abandoned, Cause::UNHEARD));
    let listed = world.state(|state| state.unreached.len());
    assert_eq!(listed, 0, "not listed as abandoned");
    restarts_equal(&world);
    // The first guest sends media after all.
    speaks(&mut world, first);
    world.advance(SILENT_LOOK_MS);
    assert_eq!(world.offered_to(next).as_deref(), Some("cat"));
}

#[test]
fn silent_stranger_gets_only_an_agent_who_is_left_over() {
    let mut world = World::at_work(&["bob"]);
    let talk = world.call("1005", "4008");
    world.agent_answers(talk);
    let silent = stranger(&mut world, "4008");
    world.advance(UNHEARD_MS / 2 - 1);
    let known = world.call("1006", "4008");
    world.leaves(talk);
    // Wrap-up ends.
    world.advance(UNHEARD_MS / 2);
    assert_eq!(world.offered_to(known).as_deref(), Some("bob"));
    assert_eq!(world.offered_to(silent), None);
    world.advance(1);
    assert!(!world.is_live(silent), "no agent is free");
}

#[test]
fn stranger_who_is_heard_is_offered_at_once() {
    let mut world = World::at_work(&["bob"]);
    let call = stranger(&mut world, "4008");
    assert_eq!(world.offered_to(call), None);
    speaks(&mut world, call);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn stranger_sent_to_another_queue_has_all_the_time_again() {
    let mut site = site();
    let [support, sales] = ["support", "sales"].map(QueueName::from);
    let queue = site.queues.get_mut(&support).expect("configured queue");
    queue.treatment.max_wait = Some((15_000, Target::Queue(sales)));
    let mut world = World::with_site(site);
    let call = stranger(&mut world, "4008");
    world.advance(15_000 + UNHEARD_MS - 1);
    assert!(world.is_live(call));
    world.advance(1);
    assert!(!world.is_live(call));
}

#[test]
fn known_callers_go_before_strangers_who_wait_longer() {
    let mut world = World::at_work(&[]);
    let first = stranger(&mut world, "4008");
    speaks(&mut world, first);
    world.advance(60_000);
    let known = world.call("+4930123", "4008");
    let places =
        |world: &World| [first, known].map(|call| world.state(|state| state.queue_position(&state.calls[&call])));
    assert_eq!(places(&world), [Some(2), Some(1)]);
    let priority = world.row(first).visit.map(|visit| visit.own_priority());
    assert_eq!(priority, Some(0), "the displayed priority is unchanged");
    // Guests do not starve.
    world.advance(540_000);
    assert_eq!(places(&world), [Some(1), Some(2)]);
}

#[test]
fn strangers_leave_half_of_the_places_to_others() {
    let mut site = site();
    let [support, sales] = ["support", "sales"].map(QueueName::from);
    let queue = site.queues.get_mut(&support).expect("configured queue");
    queue.treatment.max_length = Some((4, Target::Queue(sales.clone())));
    let mut world = World::with_site(site);
    let strangers = [(); 3].map(|()| stranger(&mut world, "4008"));
    let known = ["1005", "1006", "1007"].map(|from| world.call(from, "4008"));
    let queue = |call: CallId| world.row(call).visit.map(|visit| visit.queue);
    let wanted = [&support, &support, &sales].map(|queue| Some(queue.clone()));
    assert_eq!(strangers.map(queue), wanted);
    assert_eq!(known.map(queue), wanted);
}

#[test]
fn a_stranger_who_is_refused_leaves_no_record_and_no_event() {
    let mut site = site();
    let to_1006 = NumberSpec {
        target: Target::Extension(Extension::from("1006")),
        public: true,
        greeting: None,
        hours: None,
        record: None,
        alerting: Default::default(),
    };
    site.numbers.insert("4010".to_string(), to_1006);
    let mut world = World::with_site(site);
    world.register("1005", "desk", 3_600);
    let events = world.events().len();
    for (to, cause) in [
        ("1005", Cause::FORBIDDEN),
        ("4009", Cause::FORBIDDEN),
        ("*11", Cause::FORBIDDEN),
        ("0123", Cause::FORBIDDEN),
        ("7777", Cause::FORBIDDEN),
        ("4010", Cause::NOT_REGISTERED),
    ] {
        let before = world.state(|state| state.guest_rejection(&tenant(), &caller("anonymous"), to));
        assert_eq!(before, Some(cause), "{to}");
        let reply = world.invite_at(1, "anonymous", to);
        assert_eq!(reply, Reply::CallRefused(cause), "{to}");
    }
    assert_eq!((world.cdrs().len(), world.events().len()), (0, events));
    assert!(world.state(|state| state.calls.is_empty()));
    // An extension's refused call gets a CDR, and guests can reach public numbers.
    let refused = world.invite_at(1, "1005", "1006");
    assert_eq!(refused, Reply::CallRefused(Cause::NOT_REGISTERED));
    assert_eq!(world.cdrs().len(), 1);
    let taken = world.state(|state| state.guest_rejection(&tenant(), &caller("anonymous"), "4008"));
    assert_eq!(taken, None);
}

#[test]
fn strangers_at_one_source_have_five_calls_over_all_nodes() {
    let mut world = World::new();
    let call = |world: &mut World, source: &str, at: u8| {
        let call = CallArrived { source: source.parse().ok(), ..arrived(world, at, caller("anonymous"), "4008") };
        let reply = world.propose(Command::CallArrived(call));
        world.run();
        reply
    };
    let is_taken = |reply: &Reply| matches!(reply, Reply::Call { .. });
    let taken = [1, 3, 5, 1, 3].map(|at| call(&mut world, "2001:db8::1", at));
    assert!(taken.iter().all(is_taken), "{taken:?}");
    restarts_equal(&world);
    let before = (world.cdrs().len(), world.events().len());
    // One IPv6 subscriber has a whole /64.
    let sixth = call(&mut world, "2001:db8::2", 5);
    assert_eq!(sixth, Reply::CallRefused(Cause::STRANGERS));
    assert_eq!((world.cdrs().len(), world.events().len()), before);
    assert!(is_taken(&call(&mut world, "2001:db8:0:1::1", 5)));
    let Reply::Call { call: first, .. } = taken[0] else {
        panic!("{taken:?}");
    };
    world.leaves(first);
    assert!(is_taken(&call(&mut world, "2001:db8::2", 5)));
}

#[test]
fn a_hidden_caller_is_hidden_from_phones_and_kept_in_the_record() {
    let mut world = World::at_work(&[]);
    let mut from = caller("1001");
    from.hidden = true;
    let reply = arrives(&mut world, from, "1002", false);
    let Reply::Call { call, .. } = reply else {
        panic!("{reply:?}");
    };
    let role = LegRole::Extension(Extension::from("1002"));
    let shown = world.state(|state| state.presented_caller_id(&state.calls[&call], &role));
    assert!(shown.hidden);
    world.leaves(call);
    assert_eq!(world.cdr(call).from, "1001");
}

#[test]
fn failed_logins_are_events_of_a_bounded_number() {
    let mut world = World::new();
    let before = world.events().len();
    let failed = |n: usize| FailedLogins {
        source: IpAddr::from([192, 0, 2, u8::try_from(n).unwrap_or(0)]),
        account: "1001".to_string(),
        count: 7,
    };
    let reply = world.propose(Command::LoginsFailed { node: NodeId(2), failed: (0..100).map(failed).collect() });
    assert_eq!(reply, Reply::Done);
    let events = world.events().split_off(before);
    assert_eq!(events.len(), FAILED_LOGINS_TOLD);
    assert_eq!(events[0].kind, "login.failed");
    let source = ("source".to_string(), "192.0.2.0".into());
    assert!(events[0].fields.contains(&source), "{events:?}");
}
