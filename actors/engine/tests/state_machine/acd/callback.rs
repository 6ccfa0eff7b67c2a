//! Callbacks: eligibility, ordering, retries and agent selection.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::callback::CallbackState;
use strowger_model::call::{Caller, Cause, Disposition, LegRole};
use strowger_model::command::{Action, CallArrived, Command, CrmChange, Observation, Rejection, Reply};
use strowger_model::ids::{CallId, QueueName};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::site::{Callback, CallbackOrder, SegmentSpec, Site, Target};
use strowger_state::State;

use crate::crm::customers::{crm, profile, put};
use crate::harness::{Phone, World, refusal};
use crate::rows::Copy;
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

pub fn press(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    let key = DtmfDigit::parse('1').expect("a DTMF digit");
    world.observe(call, vec![Observation::KeyPressed { leg, key }]);
    world.run();
}

/// An extension calls, waits 6 s and requests a callback.
pub fn taken(world: &mut World, from: &str) -> CallId {
    let call = world.call(from, "4008");
    world.advance(6_000);
    press(world, call);
    assert_eq!(world.word(call), "over");
    assert_eq!(world.cdr(call).disposition, Disposition::CallbackTaken);
    call
}

/// A callback's attempt in progress.
pub fn attempt(world: &World, origin: CallId) -> Option<CallId> {
    world.state(|state| match &state.callbacks.get(&origin)?.state {
        CallbackState::Dialling { call, .. } => Some(*call),
        _ => None,
    })
}

pub fn bob_works(world: &mut World) {
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    world.run();
}

#[test]
fn a_callback_is_dialled_in_its_turn_and_served_like_a_caller() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = taken(&mut world, "1005");
    assert_eq!(world.figure("support").callback_taken, 1);
    bob_works(&mut world);
    let call = attempt(&world, origin).expect("bob is available");
    assert_eq!((world.word(call), world.agent("bob")), ("dialling".into(), AgentState::Offered));
    let leg = world.leg_at(call, "sip:1005@desk");
    let shown = world.state(|state| {
        let row = &state.calls[&call];
        let role = &row.leg(leg).expect("the leg exists").role;
        state.presented_caller_id(row, role).number
    });
    assert_eq!(shown, "4008", "the customer sees the dialled number");
    world.answers(call, leg);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.row(call).legs[0].role, LegRole::Caller);
    world.agent_answers(call);
    assert_eq!(world.word(call), "bridged");
    world.advance(9_000);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms), (Disposition::Answered, 9_000));
    assert_eq!(cdr.callback, Some(origin));
    assert!(world.state(|state| state.callbacks.is_empty()));
    world.advance(3_600_000);
    assert_eq!(world.cdrs().len(), 2, "no further dialling");
}

#[test]
fn a_customer_called_back_has_tier_and_offer() {
    for first in [CallbackOrder::Customer, CallbackOrder::Agent] {
        let mut site = site_with(|rule| rule.first = first);
        site.standing.segments.push(SegmentSpec {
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
        press(&mut world, call);
        bob_works(&mut world);
        let attempt = world.state(|state| state.callbacks[&call].state.call());
        let call = world.row(attempt.expect("bob is available"));
        let known = (call.tier.as_deref(), call.summary.strategy.as_deref());
        assert_eq!(known, (Some("gold"), Some("all")), "{first:?}");
    }
}

#[test]
fn the_key_works_neither_too_early_nor_without_a_proved_number() {
    let mut world = world();
    let early = world.call("1005", "4008");
    world.advance(4_999);
    press(&mut world, early);
    assert_eq!(world.word(early), "queued");
    world.advance(1);
    press(&mut world, early);
    assert_eq!(world.word(early), "over");
    // The caller ID of an unauthenticated INVITE can be spoofed.
    let claimed = world.call("claims +861062345678", "4008");
    let outside = world.call("via-out", "4008");
    world.advance(10_000);
    press(&mut world, claimed);
    press(&mut world, outside);
    assert_eq!(world.word(claimed), "queued");
    assert_eq!(world.word(outside), "queued", "the call has no caller ID");
}

#[test]
fn earlier_callers_are_served_first_and_later_ones_after() {
    let mut world = world();
    for extension in ["1005", "1006", "1007"] {
        world.register(extension, "desk", 36_000);
    }
    let first = world.call("1005", "4008");
    world.advance(1_000);
    let origin = taken(&mut world, "1006");
    let last = world.call("1007", "4008");
    bob_works(&mut world);
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
    assert_eq!(attempt(&world, origin), None);
    world.agent_answers(first);
    world.leaves(first);
    world.advance(10_000);
    let call = attempt(&world, origin).expect("the callback precedes the last caller");
    assert_eq!(world.offered_to(last), None);
    let leg = world.leg_at(call, "sip:1006@desk");
    world.answers(call, leg);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    world.agent_answers(call);
    world.leaves(call);
    world.advance(10_000);
    assert_eq!(world.offered_to(last).as_deref(), Some("bob"));
}

#[test]
fn an_unreached_customer_is_tried_again_and_then_given_up() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    world.phones.insert("sip:1005@desk".into(), Phone::Refuses(486));
    let origin = taken(&mut world, "1005");
    bob_works(&mut world);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    let state = world.state(|state| state.callbacks[&origin].clone());
    assert_eq!(state.attempts, 1);
    assert!(matches!(state.state, CallbackState::Resting { .. }));
    world.phones.insert("sip:1005@desk".into(), Phone::Rings);
    world.advance(60_000);
    let call = attempt(&world, origin).expect("the second attempt");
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
fn node_death_while_dialling_costs_one_attempt() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = taken(&mut world, "1005");
    bob_works(&mut world);
    let call = attempt(&world, origin).expect("bob is available");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(attempt(&world, origin), None);
    assert_eq!(world.cdr(call).disposition, Disposition::NodeLost);
    let restored = Copy::restored(&world.copy.rows);
    assert_eq!(restored.state.read().check_invariants(), Vec::<String>::new());
    assert_eq!(*restored.state.read().callbacks, world.state(|state| state.callbacks.clone()));
    world.advance(60_000);
    let again = attempt(&world, origin).expect("a surviving node retries");
    assert_ne!(world.row(again).owner, owner);
}

#[test]
fn an_agent_who_signs_out_is_not_offered_the_dialled_customer() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = taken(&mut world, "1005");
    bob_works(&mut world);
    let call = attempt(&world, origin).expect("bob is available");
    world.act(Action::SignOut { agent: "bob".into() });
    let leg = world.leg_at(call, "sip:1005@desk");
    world.answers(call, leg);
    assert_eq!((world.word(call).as_str(), world.offered_to(call)), ("queued", None));
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

fn place(world: &World, call: CallId) -> Option<u64> {
    world.state(|state| state.queue_position(&state.calls[&call]))
}

#[test]
fn callers_are_told_a_place_behind_the_callbacks_before_them() {
    let mut world = world();
    world.register("1006", "desk", 36_000);
    let refuses = Phone::Refuses(486);
    world.phones.insert("sip:1006@desk".into(), refuses);
    let first = world.call("1005", "4008");
    world.advance(1_000);
    let origin = taken(&mut world, "1006");
    let last = world.call("1007", "4008");
    assert_eq!((place(&world, first), place(&world, last)), (Some(1), Some(3)));
    // A callback that awaits a retry does not count towards positions.
    world.leaves(first);
    bob_works(&mut world);
    assert_eq!(world.offered_to(last).as_deref(), Some("bob"));
    assert_eq!(place(&world, last), Some(1));
    world.act(Action::SignOut { agent: "bob".into() });
    let leg = world.leg_at(last, "sip:1002@bob");
    world.ends(last, leg, Cause::BUSY);
    world.advance(60_000);
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
    assert_eq!(place(&world, last), Some(2));
}

#[test]
fn a_place_among_thousands_of_callbacks_is_found_at_once() {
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
        taken_at: strowger_model::time::TimeMs(0),
        attempts: 0,
        passed_over: Vec::new(),
        state: CallbackState::Waiting,
        message: None,
        came_in: None,
        has_talked: false,
        data: Default::default(),
        from_outage: false,
        refunds: Default::default(),
    };
    let rows: BTreeMap<u64, CallbackRow> = (1..=10_000).map(|n| (n, row(n))).collect();
    let index = CallbackIndex::from_rows(rows.values());
    let queue = (tenant(), QueueName::from("support"));
    let begun = std::time::Instant::now();
    let line = index.waiting_line(&queue).expect("callbacks are waiting");
    let now = strowger_model::time::TimeMs(60_000);
    for later in 0..100_000 {
        let claim =
            PriorityFactors { order: 20_000 + later, entered_at: now, weight: 0, slope: 1, age_max_ms: 600_000 };
        assert_eq!(line.count_ahead(0, &claim, now), 10_000);
    }
    let each = begun.elapsed() / 100_000;
    assert!(each.as_micros() < 50, "{each:?} per lookup");
}

#[test]
fn callbacks_are_suspended_with_their_queue() {
    let mut world = world();
    let origin = taken(&mut world, "1005");
    let mut without = site();
    let spec = without.queues.get_mut(&QueueName::from("support"));
    spec.expect("the queue exists").treatment.callback = None;
    world.apply_site(without, 1);
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
    bob_works(&mut world);
    assert_eq!(world.agent("bob"), AgentState::Ready);
}

#[test]
fn a_customer_who_asks_twice_is_called_once() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    // Both calls are queued, and each requests a callback.
    let first = world.call("1005", "4008");
    let second = world.call("1005", "4008");
    world.advance(6_000);
    press(&mut world, first);
    press(&mut world, second);
    let stand = world.state(|state| state.callbacks.keys().copied().collect::<Vec<_>>());
    assert_eq!(stand, [first]);
}

#[test]
fn a_callback_without_a_prefix_finds_its_way_out_by_the_routes() {
    // The number as the carrier sends it, the route's prefix and strip count, and the number dialled.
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
            let origin = arrives_over_trunk(&mut world, from);
            world.advance(6_000);
            press(&mut world, origin);
            bob_works(&mut world);
            let call = world.state(|state| state.callbacks.get(&origin)?.state.call());
            let call = call.unwrap_or_else(|| panic!("{number} over {prefix}: no attempt"));
            if first == CallbackOrder::Agent {
                world.answers(call, world.leg_at(call, "sip:1002@bob"));
            }
            let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
            assert_eq!(leg.role, LegRole::Trunk("out".into(), dialled.to_owned()));
        }
    }
}

#[test]
fn a_customer_whom_we_had_called_is_called_back() {
    let mut site = site_with(|rule| rule.prefix = String::new());
    (site.routes[0].prefix, site.routes[0].strip) = ("0".to_owned(), 0);
    let mut world = World::with_site(site);
    let (origin, own, _) = crate::pbx::transfer::talk(&mut world, "1001", "0043199900");
    crate::pbx::transfer::refer(&mut world, origin, own, "4008");
    world.advance(6_000);
    let leg = world.row(origin).caller().expect("the customer waits").id;
    let key = DtmfDigit::parse('1').expect("a DTMF digit");
    world.observe(origin, vec![Observation::KeyPressed { leg, key }]);
    world.run();
    bob_works(&mut world);
    let call = attempt(&world, origin).expect("the customer is dialled");
    let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    let dialled = LegRole::Trunk("out".into(), "0043199900".to_owned());
    assert_eq!(leg.role, dialled);
    assert_eq!(world.row(call).calling_and_called(), ("1001", "0043199900"));
}

pub fn arrives_over_trunk(world: &mut World, from: Caller) -> CallId {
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
        known_as: Vec::new(),
        data: Default::default(),
        is_stranger: false,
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
fn an_external_customer_takes_one_channel_of_a_trunk() {
    let mut world = world();
    let from = Caller {
        number: "13800138000".to_string(),
        display: String::new(),
        extension: None,
        trunk: Some("out".into()),
        e164: "+8613800138000".parse().ok(),
        hidden: false,
    };
    let origin = arrives_over_trunk(&mut world, from);
    world.advance(6_000);
    press(&mut world, origin);
    let trunk = (tenant(), "out".into());
    let in_use = |world: &World| world.state(|state| state.channels_in_use(&trunk));
    assert_eq!(in_use(&world), 0);
    bob_works(&mut world);
    let call = attempt(&world, origin).expect("bob is available");
    let leg = world.leg_at(call, "sip:13800138000@127.0.0.80:5080");
    assert_eq!(in_use(&world), 1);
    world.answers(call, leg);
    world.agent_answers(call);
    assert_eq!((world.word(call).as_str(), in_use(&world)), ("bridged", 1));
    world.leaves(call);
    assert_eq!(in_use(&world), 0);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

fn withdrawn(world: &World) -> Vec<String> {
    let events = world.events().into_iter();
    let events = events.filter(|event| event.kind == "callback.withdrawn");
    events.map(|event| event.entity).collect()
}

#[test]
fn an_operator_can_cancel_a_callback_in_any_state() {
    // Waiting.
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = taken(&mut world, "1005");
    let withdraw = |callback| Action::Withdraw { callback };
    assert_eq!(world.act(withdraw(origin)), Reply::Done);
    let gone = world.act(withdraw(origin));
    assert!(matches!(refusal(&gone), Rejection::NotFound(_)), "{gone:?}");
    // Another tenant's callback.
    let origin = taken(&mut world, "1005");
    let foreign = world.propose(Command::Act { id: String::new(), tenant: "other".into(), action: withdraw(origin) });
    assert!(matches!(refusal(&foreign), Rejection::NotFound(_)));
    // Dialling: the phone stops ringing, the agent is free.
    bob_works(&mut world);
    let call = attempt(&world, origin).expect("bob is available");
    assert_eq!(world.act(withdraw(origin)), Reply::Done);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::NoAnswer);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    // Awaiting a retry.
    let refuses = Phone::Refuses(486);
    world.phones.insert("sip:1005@desk".into(), refuses);
    let call = world.call("1005", "4009");
    press(&mut world, call);
    world.sign_in("dan");
    world.register("1004", "dan", 36_000);
    world.run();
    assert_eq!(world.act(withdraw(call)), Reply::Done);
    world.advance(3_600_000);
    assert!(world.state(|state| state.callbacks.is_empty() && state.calls.is_empty()));
    assert_eq!(withdrawn(&world).len(), 3);
}

#[test]
fn an_answer_after_the_cancellation_leads_nowhere() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = taken(&mut world, "1005");
    bob_works(&mut world);
    let call = attempt(&world, origin).expect("bob is available");
    let leg = world.leg_at(call, "sip:1005@desk");
    // The cancellation and the answer may commit in either order.
    world.act(Action::Withdraw { callback: origin });
    world.answers(call, leg);
    assert_eq!(world.word(call), "over");
    assert_eq!(world.figure("support").answered, 0);

    let origin = taken(&mut world, "1005");
    let call = attempt(&world, origin).expect("bob is available");
    let leg = world.leg_at(call, "sip:1005@desk");
    world.answers(call, leg);
    let late = world.act(Action::Withdraw { callback: origin });
    assert!(matches!(refusal(&late), Rejection::NotFound(_)));
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn a_customer_who_calls_again_takes_the_callbacks_place() {
    let mut world = world();
    let origin = taken(&mut world, "1005");
    let between = world.call("1006", "4008");
    world.advance(30_000);
    // In another queue, this customer is a caller like any other.
    let sales = world.call("1005", "4009");
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
    world.leaves(sales);
    let again = world.call("1005", "4008");
    assert_eq!((place(&world, again), place(&world, between)), (Some(1), Some(2)));
    assert!(world.state(|state| state.callbacks.is_empty()));
    assert_eq!(withdrawn(&world), [origin.to_string()]);
    bob_works(&mut world);
    assert_eq!(world.offered_to(again).as_deref(), Some("bob"));
    world.agent_answers(again);
    world.leaves(again);
    world.advance(3_600_000);
    let figure = world.figure("support");
    assert_eq!((figure.answered, figure.callback_taken), (1, 1));
}

#[test]
fn a_customer_who_calls_while_being_dialled_is_served_once() {
    let mut world = world();
    world.register("1005", "desk", 36_000);
    let origin = taken(&mut world, "1005");
    bob_works(&mut world);
    let dialled = attempt(&world, origin).expect("bob is available");
    let again = world.call("1005", "4008");
    assert_eq!(world.word(dialled), "over");
    assert_eq!(world.cdr(dialled).disposition, Disposition::NoAnswer);
    assert_eq!(world.offered_to(again).as_deref(), Some("bob"));
    world.agent_answers(again);
    world.leaves(again);
    world.advance(3_600_000);
    assert_eq!(world.figure("support").answered, 1);
    assert!(world.state(|state| state.callbacks.is_empty()));
}

#[test]
fn nobody_takes_up_a_callback_by_claiming_a_number() {
    let mut world = world();
    let origin = taken(&mut world, "1005");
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
        known_as: Vec::new(),
        data: Default::default(),
        is_stranger: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    }));
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
}

#[test]
fn a_customer_sent_on_from_a_full_queue_keeps_the_callback() {
    let mut full = site_with(|_| {});
    let spec = full.queues.get_mut(&QueueName::from("support"));
    let treatment = &mut spec.expect("the queue exists").treatment;
    treatment.max_length = Some((1, Target::Queue(QueueName::from("sales"))));
    let mut world = World::with_site(full);
    let origin = taken(&mut world, "1005");
    world.call("1006", "4008");
    let again = world.call("1005", "4008");
    let queue = world.row(again).visit.map(|visit| visit.queue);
    assert_eq!(queue, Some(QueueName::from("sales")));
    assert!(world.state(|state| state.callbacks.contains_key(&origin)));
}

#[test]
fn a_customer_served_in_another_call_is_not_called_back() {
    let mut world = world();
    let first = world.call("1005", "4008");
    let second = world.call("1005", "4008");
    world.advance(6_000);
    press(&mut world, second);
    assert!(world.state(|state| state.callbacks.contains_key(&second)));
    bob_works(&mut world);
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
    world.agent_answers(first);
    assert_eq!(withdrawn(&world), [second.to_string()]);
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
            world.act(Action::Withdraw { callback });
        }
        replies[0] == Reply::Done
    };
    let numbers =
        ["+494023125100", "+493023125100", "+493023125100", "+493023125100", "+493023125101", "+493023125102"];
    assert_eq!(numbers.map(|number| is_admitted(&mut world, number)), [false, true, true, false, true, false]);
    world.advance(86_400_000);
    assert!(is_admitted(&mut world, "+493023125100"));
}
