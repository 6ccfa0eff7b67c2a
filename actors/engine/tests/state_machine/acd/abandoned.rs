//! Abandoned callers: one row per caller, until the caller has been reached.

use strowger_model::call::LegRole;
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, ClientName, QueueName};
use strowger_model::limits;
use strowger_model::site::ClientSpec;
use strowger_state::acd::queue_order::LiveWaitReason;

use crate::harness::{World, refusal};
use crate::rows::Copy;
use crate::site::{queue_key, site};

const CUSTOMER: &str = "+861062345678";

/// Calls, waits ten seconds and abandons.
fn gives_up(world: &mut World, from: &str, to: &str) -> CallId {
    let call = world.call(from, to);
    world.advance(10_000);
    world.leaves(call);
    call
}

/// Each abandoned caller's number, abandon count and total wait.
fn listed(world: &World) -> Vec<(String, u32, u64)> {
    world.state(|state| {
        let rows = state.unreached.values();
        rows.map(|row| (row.from.number.clone(), row.times, row.waited_ms)).collect()
    })
}

#[test]
fn customer_who_gives_up_twice_has_one_row_until_somebody_talks() {
    let mut world = World::new();
    gives_up(&mut world, CUSTOMER, "4008");
    gives_up(&mut world, "1005", "4008");
    let last = gives_up(&mut world, CUSTOMER, "4008");
    let latest = world.state(|state| Vec::from_iter(state.unreached.values().map(|row| row.last_call)));
    assert_eq!(latest, [Some(last), None]);
    let both = [(CUSTOMER.to_string(), 2, 20_000), ("1005".to_string(), 1, 10_000)];
    assert_eq!(listed(&world), both);
    world.copy = Copy::restored(&world.copy.rows);
    assert_eq!(listed(&world), both, "also after a restart");

    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let again = world.call("1005", "4008");
    world.agent_answers(again);
    world.advance(5_000);
    world.leaves(again);
    assert_eq!(listed(&world), both[..1], "bob has reached 1005");
}

#[test]
fn talk_for_one_client_company_reaches_nobody_for_another() {
    let mut site = site();
    for (name, queue) in [("acme", "support"), ("zeta", "sales")] {
        let spec = ClientSpec { queues: [QueueName::from(queue)].into(), ..ClientSpec::default() };
        site.clients.insert(ClientName::from(name), spec);
    }
    let mut world = World::with_site(site);
    gives_up(&mut world, "1005", "4008");
    gives_up(&mut world, "1005", "4009");
    let once = ("1005".to_string(), 1, 10_000);
    assert_eq!(listed(&world), [once.clone(), once.clone()]);

    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let again = world.call("1005", "4008");
    world.agent_answers(again);
    world.advance(5_000);
    world.leaves(again);
    assert_eq!(listed(&world), [once], "zeta's row remains");
}

#[test]
fn call_to_the_customer_counts_only_when_it_is_answered() {
    for is_answered in [false, true] {
        let mut world = World::new();
        gives_up(&mut world, CUSTOMER, "4008");
        // The route strips the leading 0.
        let call = world.call("1005", "001062345678");
        let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
        if is_answered {
            world.answers(call, leg.id);
            world.advance(5_000);
        }
        world.leaves(call);
        assert_eq!(listed(&world).is_empty(), is_answered);
    }
}

#[test]
fn caller_who_gave_up_is_put_among_the_callbacks_once() {
    let mut site = site();
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    sales.expect("the queue exists").treatment.callback = None;
    let mut world = World::with_site(site);
    let caller = gives_up(&mut world, CUSTOMER, "4008");
    let wish = Action::CallBack { caller };
    assert_eq!(world.act(wish.clone()), Reply::Done);
    let queue = world.state(|state| state.callbacks[&caller].queue.clone());
    assert_eq!(queue, QueueName::from("support"));
    assert!(matches!(refusal(&world.act(wish)), Rejection::Conflict(_)));
    assert_eq!(listed(&world).len(), 1, "the caller has not been reached yet");

    let elsewhere = gives_up(&mut world, "1006", "4009");
    let wish = Action::CallBack { caller: elsewhere };
    let refused = world.act(wish);
    assert!(refusal(&refused).to_string().contains("no callbacks"), "{refused:?}");
}

#[test]
fn claimed_number_changes_nothing_about_its_owner() {
    let mut world = World::new();
    let owner = gives_up(&mut world, CUSTOMER, "4008");
    let claims = format!("claims {CUSTOMER}");
    gives_up(&mut world, &claims, "4008");
    let own = [(CUSTOMER.to_string(), 1, 10_000)];
    assert_eq!(listed(&world), own);
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let talk = world.call(&claims, "4008");
    world.agent_answers(talk);
    world.advance(5_000);
    world.leaves(talk);
    assert_eq!(listed(&world), own, "the owner was not reached");
    let wish = Action::CallBack { caller: owner };
    assert_eq!(world.act(wish), Reply::Done);
}

#[test]
fn callers_who_gave_up_long_ago_are_forgotten() {
    let mut world = World::new();
    gives_up(&mut world, "1005", "4008");
    gives_up(&mut world, "claims +4930123456", "4008");
    assert_eq!(listed(&world).len(), 2);
    world.now += limits::UNREACHED_KEPT_MS;
    world.advance(2 * limits::EVENTS_PRUNE_EVERY_MS);
    assert!(listed(&world).is_empty());
}

#[test]
fn supervisors_are_told_why_each_caller_waits() {
    let mut world = World::new();
    let first = world.call("1005", "4008");
    let second = world.call("1006", "4008");
    let told = |world: &World, call: CallId| {
        world.state(|state| {
            let delay = state.live_wait_reason(&state.calls[&call]);
            delay.as_ref().map(LiveWaitReason::as_str)
        })
    };
    assert_eq!(told(&world, first), Some("nobody_at_work"));
    world.act(Action::Prioritize { call: second, weight: 1_000 });
    let order = world.state(|state| {
        let next = state.callers_in_order(&queue_key("support")).into_iter();
        next.map(|call| call.id).collect::<Vec<_>>()
    });
    assert_eq!(order, [second, first]);
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    world.run();
    let delays = [second, first].map(|call| told(&world, call));
    assert_eq!(delays, [Some("rings"), Some("nobody_free")]);
}
