//! Abandoned call tracking: each caller who abandons has one row, which is kept until they have been reached.

use strowger_model::call::LegRole;
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, ClientName, QueueName};
use strowger_model::limits;
use strowger_model::site::ClientSpec;
use strowger_state::acd::queue_order::LiveWaitReason;

use crate::harness::{World, expect_rejection};
use crate::rows::Replica;
use crate::site::{queue_key, site};

const CUSTOMER: &str = "+861062345678";

/// Calls, waits ten seconds and abandons.
fn abandon(world: &mut World, from: &str, to: &str) -> CallId {
    let call = world.call(from, to);
    world.advance(10_000);
    world.caller_hangs_up(call);
    call
}

/// Each abandoned caller's number, abandon count and total wait.
fn abandoned_rows(world: &World) -> Vec<(String, u32, u64)> {
    world.state(|state| {
        let rows = state.abandoned_callers.values();
        rows.map(|row| (row.from.number.clone(), row.times, row.waited_ms)).collect()
    })
}

#[test]
fn repeat_abandons_share_one_row_until_reached() {
    let mut world = World::new();
    abandon(&mut world, CUSTOMER, "4008");
    abandon(&mut world, "1005", "4008");
    let last = abandon(&mut world, CUSTOMER, "4008");
    let latest = world.state(|state| Vec::from_iter(state.abandoned_callers.values().map(|row| row.last_call)));
    assert_eq!(latest, [Some(last), None]);
    let both = [(CUSTOMER.to_string(), 2, 20_000), ("1005".to_string(), 1, 10_000)];
    assert_eq!(abandoned_rows(&world), both);
    world.replica = Replica::restored(&world.replica.rows);
    assert_eq!(abandoned_rows(&world), both, "also after a restart");

    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let repeat_call = world.call("1005", "4008");
    world.agent_answers(repeat_call);
    world.advance(5_000);
    world.caller_hangs_up(repeat_call);
    assert_eq!(abandoned_rows(&world), both[..1], "bob has reached 1005");
}

#[test]
fn answered_call_clears_only_its_own_clients_row() {
    let mut site = site();
    for (name, queue) in [("acme", "support"), ("zeta", "sales")] {
        let spec = ClientSpec { queues: [QueueName::from(queue)].into(), ..ClientSpec::default() };
        site.clients.insert(ClientName::from(name), spec);
    }
    let mut world = World::with_site(site);
    abandon(&mut world, "1005", "4008");
    abandon(&mut world, "1005", "4009");
    let once = ("1005".to_string(), 1, 10_000);
    assert_eq!(abandoned_rows(&world), [once.clone(), once.clone()]);

    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let repeat_call = world.call("1005", "4008");
    world.agent_answers(repeat_call);
    world.advance(5_000);
    world.caller_hangs_up(repeat_call);
    assert_eq!(abandoned_rows(&world), [once], "zeta's row remains");
}

#[test]
fn outbound_call_clears_the_row_only_if_answered() {
    for is_answered in [false, true] {
        let mut world = World::new();
        abandon(&mut world, CUSTOMER, "4008");
        // The route strips the leading 0.
        let call = world.call("1005", "001062345678");
        let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
        if is_answered {
            world.answer_leg(call, leg.id);
            world.advance(5_000);
        }
        world.caller_hangs_up(call);
        assert_eq!(abandoned_rows(&world).is_empty(), is_answered);
    }
}

#[test]
fn abandoned_caller_gets_at_most_one_callback() {
    let mut site = site();
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    sales.expect("the queue exists").treatment.callback = None;
    let mut world = World::with_site(site);
    let caller = abandon(&mut world, CUSTOMER, "4008");
    let request = Action::CallBack { caller };
    assert_eq!(world.act(request.clone()), Reply::Done);
    let queue = world.state(|state| state.callbacks[&caller].queue.clone());
    assert_eq!(queue, QueueName::from("support"));
    assert!(matches!(expect_rejection(&world.act(request)), Rejection::Conflict(_)));
    assert_eq!(abandoned_rows(&world).len(), 1, "the caller has not been reached yet");

    let sales_caller = abandon(&mut world, "1006", "4009");
    let request = Action::CallBack { caller: sales_caller };
    let refused = world.act(request);
    assert!(expect_rejection(&refused).to_string().contains("no callbacks"), "{refused:?}");
}

#[test]
fn spoofed_caller_id_does_not_affect_the_real_callers_row() {
    let mut world = World::new();
    let owner = abandon(&mut world, CUSTOMER, "4008");
    let unverified = format!("claims {CUSTOMER}");
    abandon(&mut world, &unverified, "4008");
    let expected = [(CUSTOMER.to_string(), 1, 10_000)];
    assert_eq!(abandoned_rows(&world), expected);
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let call = world.call(&unverified, "4008");
    world.agent_answers(call);
    world.advance(5_000);
    world.caller_hangs_up(call);
    assert_eq!(abandoned_rows(&world), expected, "the owner was not reached");
    let request = Action::CallBack { caller: owner };
    assert_eq!(world.act(request), Reply::Done);
}

#[test]
fn abandoned_callers_expire_after_retention() {
    let mut world = World::new();
    abandon(&mut world, "1005", "4008");
    abandon(&mut world, "claims +4930123456", "4008");
    assert_eq!(abandoned_rows(&world).len(), 2);
    world.now += limits::ABANDONED_RETENTION_MS;
    world.advance(2 * limits::EVENTS_PRUNE_INTERVAL_MS);
    assert!(abandoned_rows(&world).is_empty());
}

#[test]
fn waiting_callers_have_a_live_wait_reason() {
    let mut world = World::new();
    let first = world.call("1005", "4008");
    let second = world.call("1006", "4008");
    let wait_reason = |world: &World, call: CallId| {
        world.state(|state| {
            let reason = state.live_wait_reason(&state.calls[&call]);
            reason.as_ref().map(LiveWaitReason::as_str)
        })
    };
    assert_eq!(wait_reason(&world, first), Some("nobody_at_work"));
    world.act(Action::Prioritize { call: second, weight: 1_000 });
    let order = world.state(|state| {
        let next = state.callers_in_order(&queue_key("support")).into_iter();
        next.map(|call| call.id).collect::<Vec<_>>()
    });
    assert_eq!(order, [second, first]);
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    world.run();
    let reasons = [second, first].map(|call| wait_reason(&world, call));
    assert_eq!(reasons, [Some("rings"), Some("nobody_free")]);
}
