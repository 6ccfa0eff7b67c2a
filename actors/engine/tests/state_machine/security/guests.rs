//! Guests (unauthenticated callers) and failed logins: limits on the CDRs, events, queue slots and agents they can
//! consume.

use std::net::IpAddr;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{Caller, Cause, Disposition, LegRole};
use strowger_model::command::{CallArrived, Command, FailedLogins, Observation, Reply};
use strowger_model::ids::{CallId, Extension, NodeId, QueueName};
use strowger_model::limits::{FAILED_LOGINS_REPORTED, GUEST_MEDIA_TIMEOUT_MS, SILENT_GUEST_POLL_MS};
use strowger_model::site::{NumberSpec, Target};

use crate::harness::{World, address, caller, site, tenant};
use crate::trunk::channels::assert_restart_preserves_state;

/// An INVITE from `from` at service address `at`.
pub fn call_arrived(world: &World, at: u8, from: Caller, to: &str) -> CallArrived {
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
        external_numbers: Vec::new(),
        data: Default::default(),
        is_guest: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    }
}

/// Proposes an INVITE at the first service address.
fn propose_arrival(world: &mut World, from: Caller, to: &str, is_guest: bool) -> Reply {
    let call = CallArrived { is_guest, ..call_arrived(world, 1, from, to) };
    world.propose(Command::CallArrived(call))
}

/// A guest call that has sent no RTP yet.
fn guest_call(world: &mut World, to: &str) -> CallId {
    let reply = propose_arrival(world, caller("claims +4930555"), to, true);
    let Reply::Call { call, .. } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    call
}

/// Reports the caller's first RTP.
fn receive_media(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    world.observe(call, vec![Observation::LegVerified { leg }]);
    world.run();
}

#[test]
fn only_one_guest_without_media_is_offered_at_a_time() {
    let mut world = World::with_agents(&["bob", "cat"]);
    let [first, next, third] = [(); 3].map(|()| guest_call(&mut world, "4008"));
    let offered = |world: &World| [first, next].map(|call| world.offered_to(call));
    world.advance(SILENT_GUEST_POLL_MS - 1);
    assert_eq!(offered(&world), [None, None], "media may still arrive");
    world.advance(1);
    assert_eq!(offered(&world), [Some("bob".to_string()), None]);
    world.agent_answers(first);
    world.advance(GUEST_MEDIA_TIMEOUT_MS);
    assert!(world.is_live(next), "cat is free for the next one");
    assert_eq!(world.agent("cat"), AgentState::Ready);
    let cdr = world.cdr(third);
    let ending = (cdr.disposition, cdr.cause);
    assert_eq!(ending, (Disposition::Abandoned, Cause::GUEST_TIMEOUT));
    let listed = world.state(|state| state.abandoned_callers.len());
    assert_eq!(listed, 0, "not listed as abandoned");
    assert_restart_preserves_state(&world);
    // The first guest sends media after all.
    receive_media(&mut world, first);
    world.advance(SILENT_GUEST_POLL_MS);
    assert_eq!(world.offered_to(next).as_deref(), Some("cat"));
}

#[test]
fn guest_without_media_is_offered_only_to_an_otherwise_idle_agent() {
    let mut world = World::with_agents(&["bob"]);
    let active = world.call("1005", "4008");
    world.agent_answers(active);
    let silent = guest_call(&mut world, "4008");
    world.advance(GUEST_MEDIA_TIMEOUT_MS / 2 - 1);
    let authenticated = world.call("1006", "4008");
    world.caller_hangs_up(active);
    // Wrap-up ends.
    world.advance(GUEST_MEDIA_TIMEOUT_MS / 2);
    assert_eq!(world.offered_to(authenticated).as_deref(), Some("bob"));
    assert_eq!(world.offered_to(silent), None);
    world.advance(1);
    assert!(!world.is_live(silent), "no agent is free");
}

#[test]
fn guest_with_media_is_offered_immediately() {
    let mut world = World::with_agents(&["bob"]);
    let call = guest_call(&mut world, "4008");
    assert_eq!(world.offered_to(call), None);
    receive_media(&mut world, call);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn overflow_restarts_the_guest_media_timeout() {
    let mut site = site();
    let [support, sales] = ["support", "sales"].map(QueueName::from);
    let queue = site.queues.get_mut(&support).expect("configured queue");
    queue.treatment.max_wait = Some((15_000, Target::Queue(sales)));
    let mut world = World::with_site(site);
    let call = guest_call(&mut world, "4008");
    world.advance(15_000 + GUEST_MEDIA_TIMEOUT_MS - 1);
    assert!(world.is_live(call));
    world.advance(1);
    assert!(!world.is_live(call));
}

#[test]
fn authenticated_callers_overtake_guests() {
    let mut world = World::with_agents(&[]);
    let first = guest_call(&mut world, "4008");
    receive_media(&mut world, first);
    world.advance(60_000);
    let authenticated = world.call("+4930123", "4008");
    let positions = |world: &World| {
        [first, authenticated].map(|call| world.state(|state| state.queue_position(&state.calls[&call])))
    };
    assert_eq!(positions(&world), [Some(2), Some(1)]);
    let priority = world.row(first).queue_entry.map(|entry| entry.base_priority());
    assert_eq!(priority, Some(0), "the displayed priority is unchanged");
    // Guests do not starve.
    world.advance(540_000);
    assert_eq!(positions(&world), [Some(1), Some(2)]);
}

#[test]
fn guests_get_at_most_half_of_a_queue() {
    let mut site = site();
    let [support, sales] = ["support", "sales"].map(QueueName::from);
    let queue = site.queues.get_mut(&support).expect("configured queue");
    queue.treatment.max_length = Some((4, Target::Queue(sales.clone())));
    let mut world = World::with_site(site);
    let guests = [(); 3].map(|()| guest_call(&mut world, "4008"));
    let authenticated = ["1005", "1006", "1007"].map(|from| world.call(from, "4008"));
    let queue = |call: CallId| world.row(call).queue_entry.map(|entry| entry.queue);
    let expected = [&support, &support, &sales].map(|queue| Some(queue.clone()));
    assert_eq!(guests.map(queue), expected);
    assert_eq!(authenticated.map(queue), expected);
}

#[test]
fn refused_guest_leaves_no_cdr_or_event() {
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
        let predicted = world.state(|state| state.guest_rejection(&tenant(), &caller("anonymous"), to));
        assert_eq!(predicted, Some(cause), "{to}");
        let reply = world.invite_at(1, "anonymous", to);
        assert_eq!(reply, Reply::CallRefused(cause), "{to}");
    }
    assert_eq!((world.cdrs().len(), world.events().len()), (0, events));
    assert!(world.state(|state| state.calls.is_empty()));
    // An extension's refused call gets a CDR, and guests can reach public numbers.
    let refused = world.invite_at(1, "1005", "1006");
    assert_eq!(refused, Reply::CallRefused(Cause::NOT_REGISTERED));
    assert_eq!(world.cdrs().len(), 1);
    let rejection = world.state(|state| state.guest_rejection(&tenant(), &caller("anonymous"), "4008"));
    assert_eq!(rejection, None);
}

#[test]
fn guest_calls_per_source_are_limited_cluster_wide() {
    let mut world = World::new();
    let call = |world: &mut World, source: &str, at: u8| {
        let call = CallArrived { source: source.parse().ok(), ..call_arrived(world, at, caller("anonymous"), "4008") };
        let reply = world.propose(Command::CallArrived(call));
        world.run();
        reply
    };
    let is_admitted = |reply: &Reply| matches!(reply, Reply::Call { .. });
    let replies = [1, 3, 5, 1, 3].map(|at| call(&mut world, "2001:db8::1", at));
    assert!(replies.iter().all(is_admitted), "{replies:?}");
    assert_restart_preserves_state(&world);
    let before = (world.cdrs().len(), world.events().len());
    // The limit applies to the whole /64, because a single IPv6 subscriber controls all of it.
    let sixth = call(&mut world, "2001:db8::2", 5);
    assert_eq!(sixth, Reply::CallRefused(Cause::GUEST_CALL_LIMIT));
    assert_eq!((world.cdrs().len(), world.events().len()), before);
    assert!(is_admitted(&call(&mut world, "2001:db8:0:1::1", 5)));
    let Reply::Call { call: first, .. } = replies[0] else {
        panic!("{replies:?}");
    };
    world.caller_hangs_up(first);
    assert!(is_admitted(&call(&mut world, "2001:db8::2", 5)));
}

#[test]
fn withheld_number_is_hidden_from_phones_but_kept_in_the_cdr() {
    let mut world = World::with_agents(&[]);
    let mut from = caller("1001");
    from.hidden = true;
    let reply = propose_arrival(&mut world, from, "1002", false);
    let Reply::Call { call, .. } = reply else {
        panic!("{reply:?}");
    };
    let role = LegRole::Extension(Extension::from("1002"));
    let presented = world.state(|state| state.presented_caller_id(&state.calls[&call], &role));
    assert!(presented.hidden);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).from, "1001");
}

#[test]
fn failed_login_events_are_bounded() {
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
    assert_eq!(events.len(), FAILED_LOGINS_REPORTED);
    assert_eq!(events[0].kind, "login.failed");
    let source = ("source".to_string(), "192.0.2.0".into());
    assert!(events[0].fields.contains(&source), "{events:?}");
}
