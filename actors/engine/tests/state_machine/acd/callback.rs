//! Callbacks: eligibility, ordering, retries and agent selection.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::callback::CallbackState;
use strowger_model::call::{Caller, Cause, Disposition, LegRole};
use strowger_model::command::{Action, CallArrived, Command, CrmChange, Observation, Rejection, Reply};
use strowger_model::ids::{CallId, QueueName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::site::{Callback, CallbackOrder, SegmentSpec, Site, Target};
use strowger_state::State;

use crate::crm::customers::{crm, profile, put};
use crate::harness::{Phone, World, expect_rejection};
use crate::rows::Replica;
use crate::site::{address, site, tenant};

fn site_with(change: impl FnOnce(&mut Callback)) -> Site {
    let mut rule = Callback {
        key: DtmfDigit::parse('1').expect("a DTMF digit"),
        after_ms: 5_000,
        attempts: 2,
        pause_ms: 60_000,
        prefix: "0".to_string(),
        hours: None,
        first: CallbackOrder::Customer,
        messages_only: false,
    };
    change(&mut rule);
    let mut site = site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").treatment.callback = Some(rule);
    site
}

pub fn world() -> World {
    World::with_site(site_with(|_| {}))
}

pub fn press_callback_key(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    let digit = DtmfDigit::parse('1').expect("a DTMF digit");
    world.observe(call, vec![Observation::Dtmf { leg, digit }]);
    world.run();
}

/// An extension calls, waits 6 s and requests a callback.
pub fn request_callback(world: &mut World, from: &str) -> CallId {
    let call = world.call(from, "4008");
    world.advance(6_000);
    press_callback_key(world, call);
    assert_eq!(world.call_state(call), "over");
    assert_eq!(world.cdr(call).disposition, Disposition::CallbackTaken);
    call
}

/// The call of the callback attempt that is currently dialling, if any.
pub fn current_attempt(world: &World, origin: CallId) -> Option<CallId> {
    world.state(|state| match &state.callbacks.get(&origin)?.state {
        CallbackState::Dialling { call, .. } => Some(*call),
        _ => None,
    })
}

pub fn sign_in_bob(world: &mut World) {
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    world.run();
}

#[test]
fn callback_is_dialled_in_order_and_served() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = request_callback(&mut world, "1005");
    assert_eq!(world.queue_stats("support").callback_taken, 1);
    sign_in_bob(&mut world);
    let call = current_attempt(&world, origin).expect("bob is available");
    assert_eq!((world.call_state(call), world.agent("bob")), ("dialling".into(), AgentState::Offered));
    let leg = world.leg_at(call, "sip:1005@desk");
    let caller_id = world.state(|state| {
        let row = &state.calls[&call];
        let role = &row.leg(leg).expect("the leg exists").role;
        state.presented_caller_id(row, role).number
    });
    assert_eq!(caller_id, "4008", "the customer sees the dialled number");
    world.answer_leg(call, leg);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.row(call).legs[0].role, LegRole::Caller);
    world.agent_answers(call);
    assert_eq!(world.call_state(call), "bridged");
    world.advance(9_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 9_000));
    assert_eq!(cdr.callback, Some(origin));
    assert!(world.state(|state| state.callbacks.is_empty()));
    world.advance(3_600_000);
    assert_eq!(world.cdrs().len(), 2, "no further dialling");
}

#[test]
fn callback_carries_the_customers_tier_and_offer() {
    for first in [CallbackOrder::Customer, CallbackOrder::Agent] {
        let mut site = site_with(|rule| rule.first = first);
        site.segmentation.segments.push(SegmentSpec {
            name: "all".to_owned(),
            tier: Some("gold".to_owned()),
            offer: "Offer the warranty".to_owned(),
            ..SegmentSpec::default()
        });
        let mut world = World::with_site(site);
        world.register("1005", "desk", 36_000);
        put(&mut world, profile("lee", &[]));
        let call = world.call("1005", "4008");
        let customer = Some("lee".into());
        crm(&mut world, CrmChange::Attach { call, customer });
        world.advance(6_000);
        press_callback_key(&mut world, call);
        sign_in_bob(&mut world);
        let attempt = world.state(|state| state.callbacks[&call].state.call());
        let call = world.row(attempt.expect("bob is available"));
        let actual = (call.tier.as_deref(), call.summary.offer_segment.as_deref());
        assert_eq!(actual, (Some("gold"), Some("all")), "{first:?}");
    }
}

#[test]
fn callback_key_needs_minimum_wait_and_verified_number() {
    let mut world = world();
    let early = world.call("1005", "4008");
    world.advance(4_999);
    press_callback_key(&mut world, early);
    assert_eq!(world.call_state(early), "queued");
    world.advance(1);
    press_callback_key(&mut world, early);
    assert_eq!(world.call_state(early), "over");
    // The caller ID of an unauthenticated INVITE can be spoofed.
    let unverified = world.call("claims +861062345678", "4008");
    let external = world.call("via-out", "4008");
    world.advance(10_000);
    press_callback_key(&mut world, unverified);
    press_callback_key(&mut world, external);
    assert_eq!(world.call_state(unverified), "queued");
    assert_eq!(world.call_state(external), "queued", "the call has no caller ID");
}

#[test]
fn callback_keeps_its_queue_position() {
    let mut world = world();
    for extension in ["1005", "1006", "1007"] {
        world.register(extension, "desk", 36_000);
    }
    let first = world.call("1005", "4008");
    world.advance(1_000);
    let origin = request_callback(&mut world, "1006");
    let last = world.call("1007", "4008");
    sign_in_bob(&mut world);
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
    assert_eq!(current_attempt(&world, origin), None);
    world.agent_answers(first);
    world.caller_hangs_up(first);
    world.advance(10_000);
    let call = current_attempt(&world, origin).expect("the callback precedes the last caller");
    assert_eq!(world.offered_to(last), None);
    let leg = world.leg_at(call, "sip:1006@desk");
    world.answer_leg(call, leg);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    world.agent_answers(call);
    world.caller_hangs_up(call);
    world.advance(10_000);
    assert_eq!(world.offered_to(last).as_deref(), Some("bob"));
}

#[test]
fn failed_callback_is_retried_until_attempts_run_out() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    world.phones.insert("sip:1005@desk".into(), Phone::Refuses(486));
    let origin = request_callback(&mut world, "1005");
    sign_in_bob(&mut world);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    let state = world.state(|state| state.callbacks[&origin].clone());
    assert_eq!(state.attempts, 1);
    assert!(matches!(state.state, CallbackState::RetryWait { .. }));
    world.phones.insert("sip:1005@desk".into(), Phone::Rings);
    world.advance(60_000);
    let call = current_attempt(&world, origin).expect("the second attempt");
    world.advance(60_000);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert!(world.state(|state| state.callbacks.is_empty()), "both attempts are used");
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
    let attempts = world.cdrs().into_iter().filter(|cdr| cdr.callback == Some(origin));
    assert_eq!(attempts.count(), 2, "one CDR per attempt");
    world.advance(3_600_000);
    assert_eq!(world.cdrs().len(), 3);
}

#[test]
fn node_failure_while_dialling_costs_one_attempt() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = request_callback(&mut world, "1005");
    sign_in_bob(&mut world);
    let call = current_attempt(&world, origin).expect("bob is available");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(current_attempt(&world, origin), None);
    assert_eq!(world.cdr(call).disposition, Disposition::NodeLost);
    let restored = Replica::restored(&world.replica.rows);
    assert_eq!(restored.state.read().check_invariants(), Vec::<String>::new());
    assert_eq!(*restored.state.read().callbacks, world.state(|state| state.callbacks.clone()));
    world.advance(60_000);
    let retry = current_attempt(&world, origin).expect("a surviving node retries");
    assert_ne!(world.row(retry).owner, owner);
}

#[test]
fn signed_out_agent_is_not_offered_the_callback() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = request_callback(&mut world, "1005");
    sign_in_bob(&mut world);
    let call = current_attempt(&world, origin).expect("bob is available");
    world.act(Action::SignOut { agent: "bob".into() });
    let leg = world.leg_at(call, "sip:1005@desk");
    world.answer_leg(call, leg);
    assert_eq!((world.call_state(call).as_str(), world.offered_to(call)), ("queued", None));
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

fn position(world: &World, call: CallId) -> Option<u64> {
    world.state(|state| state.queue_position(&state.calls[&call]))
}

#[test]
fn queue_position_counts_earlier_callbacks() {
    let mut world = world();
    world.register("1006", "desk", 36_000);
    let busy = Phone::Refuses(486);
    world.phones.insert("sip:1006@desk".into(), busy);
    let first = world.call("1005", "4008");
    world.advance(1_000);
    let origin = request_callback(&mut world, "1006");
    let last = world.call("1007", "4008");
    assert_eq!((position(&world, first), position(&world, last)), (Some(1), Some(3)));
    // A callback that awaits a retry does not count towards positions.
    world.caller_hangs_up(first);
    sign_in_bob(&mut world);
    assert_eq!(world.offered_to(last).as_deref(), Some("bob"));
    assert_eq!(position(&world, last), Some(1));
    world.act(Action::SignOut { agent: "bob".into() });
    let leg = world.leg_at(last, "sip:1002@bob");
    world.end_leg(last, leg, Cause::BUSY);
    world.advance(60_000);
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
    assert_eq!(position(&world, last), Some(2));
}

#[test]
fn position_counts_thousands_of_callbacks() {
    use std::collections::BTreeMap;
    use strowger_model::acd::assignment::PriorityFactors;
    use strowger_model::acd::callback::{CallbackIndex, CallbackRow};
    let from = |n: u64| Caller { number: n.to_string(), ..crate::harness::caller("via-out") };
    let row = |n: u64| CallbackRow {
        id: CallId(n),
        tenant: tenant(),
        queue: QueueName::from("support"),
        from: from(n),
        to: String::new(),
        order: n,
        since: strowger_model::time::TimeMs(0),
        priority: 0,
        step: 0,
        customer: None,
        requested_at: strowger_model::time::TimeMs(0),
        attempts: 0,
        skipped_agents: Vec::new(),
        state: CallbackState::Waiting,
        message: None,
        repeat_call: None,
        reached_agent: false,
        data: Default::default(),
        from_outage: false,
        refunds: Default::default(),
    };
    let rows: BTreeMap<u64, CallbackRow> = (1..=10_000).map(|n| (n, row(n))).collect();
    let index = CallbackIndex::from_rows(rows.values());
    let queue = (tenant(), QueueName::from("support"));
    let waiting_line = index.waiting_line(&queue).expect("callbacks are waiting");
    let now = strowger_model::time::TimeMs(60_000);
    let factors = PriorityFactors { order: 20_000, entered_at: now, weight: 0, slope: 1, age_max_ms: 600_000 };
    assert_eq!(waiting_line.count_ahead(0, &factors, now), 10_000);
}

#[test]
fn disabling_queue_callbacks_suspends_pending_ones() {
    let mut world = world();
    let origin = request_callback(&mut world, "1005");
    let mut no_callback_site = site();
    let spec = no_callback_site.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").treatment.callback = None;
    world.apply_site(no_callback_site, 1);
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
    sign_in_bob(&mut world);
    assert_eq!(world.agent("bob"), AgentState::Ready);
}

#[test]
fn duplicate_requests_create_one_callback() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    // Both calls are queued, and each requests a callback.
    let first = world.call("1005", "4008");
    let second = world.call("1005", "4008");
    world.advance(6_000);
    press_callback_key(&mut world, first);
    press_callback_key(&mut world, second);
    let pending = world.state(|state| state.callbacks.keys().copied().collect::<Vec<_>>());
    assert_eq!(pending, [first]);
}

#[test]
fn callback_without_a_prefix_uses_outbound_routes() {
    // Each case: the caller's number as the carrier sends it, the route's prefix and strip count, and the expected
    // dialled number.
    for (number, (prefix, strip), dialled) in [
        ("+19175550123", ("9", 1), "+19175550123"),
        ("9175550123", ("9", 1), "9175550123"),
        ("+19175550123", ("1", 0), "19175550123"),
        ("+19175550123", ("+", 1), "19175550123"),
        ("9175550123", ("", 0), "9175550123"),
    ] {
        for first in CallbackOrder::ALL {
            let mut site = site_with(|rule| (rule.prefix, rule.first) = (String::new(), first));
            site.numbering.country = "1".to_owned();
            site.numbering.trunk_prefix = "1".to_owned();
            (site.routes[0].prefix, site.routes[0].strip) = (prefix.to_owned(), strip);
            let mut world = World::with_site(site);
            let from = Caller { number: number.to_owned(), ..crate::harness::caller("+19175550123") };
            let origin = trunk_call(&mut world, from);
            world.advance(6_000);
            press_callback_key(&mut world, origin);
            sign_in_bob(&mut world);
            let call = world.state(|state| state.callbacks.get(&origin)?.state.call());
            let call = call.unwrap_or_else(|| panic!("{number} over {prefix}: no attempt"));
            if first == CallbackOrder::Agent {
                world.answer_leg(call, world.leg_at(call, "sip:1002@bob"));
            }
            let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
            assert_eq!(leg.role, LegRole::Trunk("out".into(), dialled.to_owned()));
        }
    }
}

#[test]
fn transferred_outbound_callee_can_request_a_callback() {
    let mut site = site_with(|rule| rule.prefix = String::new());
    (site.routes[0].prefix, site.routes[0].strip) = ("0".to_owned(), 0);
    let mut world = World::with_site(site);
    let (origin, internal_leg, _) = crate::pbx::transfer::establish_call(&mut world, "1001", "0043199900");
    crate::pbx::transfer::refer(&mut world, origin, internal_leg, "4008");
    world.advance(6_000);
    let leg = world.row(origin).caller().expect("the customer waits").id;
    let digit = DtmfDigit::parse('1').expect("a DTMF digit");
    world.observe(origin, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    sign_in_bob(&mut world);
    let call = current_attempt(&world, origin).expect("the customer is dialled");
    let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    let dialled = LegRole::Trunk("out".into(), "0043199900".to_owned());
    assert_eq!(leg.role, dialled);
    assert_eq!(world.row(call).calling_and_called(), ("1001", "0043199900"));
}

pub fn trunk_call(world: &mut World, from: Caller) -> CallId {
    let row = world.state(|state| state.addresses[&address(1)].clone());
    let reply = world.propose(Command::CallArrived(CallArrived {
        tenant: tenant(),
        address: address(1),
        node: row.holder.unwrap_or_default(),
        epoch: row.epoch,
        from,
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
    origin
}

#[test]
fn external_callback_uses_one_trunk_channel() {
    let mut world = world();
    let from = Caller {
        number: "13800138000".to_string(),
        display: String::new(),
        extension: None,
        trunk: Some("out".into()),
        e164: "+8613800138000".parse().ok(),
        hidden: false,
    };
    let origin = trunk_call(&mut world, from);
    world.advance(6_000);
    press_callback_key(&mut world, origin);
    let trunk = (tenant(), "out".into());
    let in_use = |world: &World| world.state(|state| state.channels_in_use(&trunk));
    assert_eq!(in_use(&world), 0);
    sign_in_bob(&mut world);
    let call = current_attempt(&world, origin).expect("bob is available");
    let leg = world.leg_at(call, "sip:13800138000@127.0.0.80:5080");
    assert_eq!(in_use(&world), 1);
    world.answer_leg(call, leg);
    world.agent_answers(call);
    assert_eq!((world.call_state(call).as_str(), in_use(&world)), ("bridged", 1));
    world.caller_hangs_up(call);
    assert_eq!(in_use(&world), 0);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

fn withdrawn_callbacks(world: &World) -> Vec<String> {
    let events = world.events().into_iter();
    let events = events.filter(|event| event.kind == "callback.withdrawn");
    events.map(|event| event.entity).collect()
}

#[test]
fn an_operator_can_cancel_a_callback_in_any_state() {
    // Cancel while the callback is waiting.
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = request_callback(&mut world, "1005");
    let cancel = |callback| Action::CancelCallback { callback };
    assert_eq!(world.act(cancel(origin)), Reply::Done);
    let repeated = world.act(cancel(origin));
    assert!(matches!(expect_rejection(&repeated), Rejection::NotFound(_)), "{repeated:?}");
    // Another tenant cannot cancel it.
    let origin = request_callback(&mut world, "1005");
    let foreign = world.propose(Command::Act { id: String::new(), tenant: "other".into(), action: cancel(origin) });
    assert!(matches!(expect_rejection(&foreign), Rejection::NotFound(_)));
    // Cancel while dialling: the phone stops ringing and the agent is freed.
    sign_in_bob(&mut world);
    let call = current_attempt(&world, origin).expect("bob is available");
    assert_eq!(world.act(cancel(origin)), Reply::Done);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    // Cancel while awaiting a retry.
    let busy = Phone::Refuses(486);
    world.phones.insert("sip:1005@desk".into(), busy);
    let call = world.call("1005", "4009");
    press_callback_key(&mut world, call);
    world.sign_in("dan");
    world.register("1004", "dan", 36_000);
    world.run();
    assert_eq!(world.act(cancel(call)), Reply::Done);
    world.advance(3_600_000);
    assert!(world.state(|state| state.callbacks.is_empty() && state.calls.is_empty()));
    assert_eq!(withdrawn_callbacks(&world).len(), 3);
}

#[test]
fn cancel_racing_answer_is_decided_by_commit_order() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = request_callback(&mut world, "1005");
    sign_in_bob(&mut world);
    let call = current_attempt(&world, origin).expect("bob is available");
    let leg = world.leg_at(call, "sip:1005@desk");
    // The cancellation and the answer may commit in either order.
    world.act(Action::CancelCallback { callback: origin });
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "over");
    assert_eq!(world.queue_stats("support").answered, 0);

    let origin = request_callback(&mut world, "1005");
    let call = current_attempt(&world, origin).expect("bob is available");
    let leg = world.leg_at(call, "sip:1005@desk");
    world.answer_leg(call, leg);
    let late = world.act(Action::CancelCallback { callback: origin });
    assert!(matches!(expect_rejection(&late), Rejection::NotFound(_)));
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn repeat_call_inherits_the_callbacks_position() {
    let mut world = world();
    let origin = request_callback(&mut world, "1005");
    let between = world.call("1006", "4008");
    world.advance(30_000);
    // In another queue, this customer is a caller like any other.
    let sales = world.call("1005", "4009");
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
    world.caller_hangs_up(sales);
    let repeat_call = world.call("1005", "4008");
    assert_eq!((position(&world, repeat_call), position(&world, between)), (Some(1), Some(2)));
    assert!(world.state(|state| state.callbacks.is_empty()));
    assert_eq!(withdrawn_callbacks(&world), [origin.to_string()]);
    sign_in_bob(&mut world);
    assert_eq!(world.offered_to(repeat_call).as_deref(), Some("bob"));
    world.agent_answers(repeat_call);
    world.caller_hangs_up(repeat_call);
    world.advance(3_600_000);
    let stats = world.queue_stats("support");
    assert_eq!((stats.answered, stats.callback_taken), (1, 1));
}

#[test]
fn repeat_call_during_an_attempt_is_served_once() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = request_callback(&mut world, "1005");
    sign_in_bob(&mut world);
    let dialled = current_attempt(&world, origin).expect("bob is available");
    let repeat_call = world.call("1005", "4008");
    assert_eq!(world.call_state(dialled), "over");
    assert_eq!(world.cdr(dialled).disposition, Disposition::NoAnswer);
    assert_eq!(world.offered_to(repeat_call).as_deref(), Some("bob"));
    world.agent_answers(repeat_call);
    world.caller_hangs_up(repeat_call);
    world.advance(3_600_000);
    assert_eq!(world.queue_stats("support").answered, 1);
    assert!(world.state(|state| state.callbacks.is_empty()));
}

#[test]
fn unverified_caller_id_cannot_take_over_a_callback() {
    let mut world = world();
    let origin = request_callback(&mut world, "1005");
    let row = world.state(|state| state.addresses[&address(1)].clone());
    let from = Caller { extension: None, ..crate::harness::caller("1005") };
    world.propose(Command::CallArrived(CallArrived {
        tenant: tenant(),
        address: address(1),
        node: row.holder.unwrap_or_default(),
        epoch: row.epoch,
        from,
        to: "4008".to_string(),
        sip_call_id: "claimed".to_string(),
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
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
}

#[test]
fn overflowed_repeat_call_keeps_the_callback() {
    let mut full = site_with(|_| {});
    let spec = full.queues.get_mut(&QueueName::from("support"));
    let treatment = &mut spec.expect("the queue exists").treatment;
    treatment.max_length = Some((1, Target::Queue(QueueName::from("sales"))));
    let mut world = World::with_site(full);
    let origin = request_callback(&mut world, "1005");
    world.call("1006", "4008");
    let repeat_call = world.call("1005", "4008");
    let queue = world.row(repeat_call).queue_entry.map(|queue_entry| queue_entry.queue);
    assert_eq!(queue, Some(QueueName::from("sales")));
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
}

#[test]
fn a_customer_served_in_another_call_is_not_called_back() {
    let mut world = world();
    let first = world.call("1005", "4008");
    let second = world.call("1005", "4008");
    world.advance(6_000);
    press_callback_key(&mut world, second);
    assert!(world.state(|state| state.callbacks.contains_key(&second)));
    sign_in_bob(&mut world);
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
    world.agent_answers(first);
    assert_eq!(withdrawn_callbacks(&world), [second.to_string()]);
}

#[test]
fn web_callbacks_are_limited_per_number_and_per_day() {
    use strowger_model::acd::web_callback::WebCallback;
    use strowger_model::conversation::Medium;
    use strowger_model::ids::AccountId;
    use strowger_model::site::AccountSpec;

    let (mut site, account) = (site(), AccountId::new(Medium::Chat, "web"));
    let mut spec = AccountSpec::new(Medium::Chat);
    (spec.queue, spec.chat.callbacks_per_day) = (QueueName::from("support"), 3);
    spec.chat.callback_numbers = vec!["+4930".to_owned()];
    site.accounts.insert(account.clone(), spec);
    let mut world = World::with_site(site);
    let is_admitted = |world: &mut World, number: &str| {
        let request =
            WebCallback { tenant: tenant(), account: account.clone(), number: number.parse().expect("E.164") };
        let command = Command::WebCallback(request);
        let replies = [world.propose(command.clone()), world.propose(command)];
        assert_eq!(replies[0], replies[1], "a retry is not counted");
        let pending: Vec<CallId> = world.state(|state| state.callbacks.values().map(|row| row.id).collect());
        assert_eq!(pending.len(), usize::from(replies[0] == Reply::Done));
        for callback in pending {
            world.act(Action::CancelCallback { callback });
        }
        replies[0] == Reply::Done
    };
    let numbers =
        ["+494023125100", "+493023125100", "+493023125100", "+493023125100", "+493023125101", "+493023125102"];
    assert_eq!(numbers.map(|number| is_admitted(&mut world, number)), [false, true, true, false, true, false]);
    world.advance(86_400_000);
    assert!(is_admitted(&mut world, "+493023125100"));
}
