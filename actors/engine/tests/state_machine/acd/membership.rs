//! Per-queue login, pause and penalty.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::membership::MembershipChange::{Join, Leave, Pause, Penalty, SetPauses, Unpause};
use strowger_model::acd::membership::{MembershipChange, QueueLogin};
use strowger_model::command::{Action, Reply};
use strowger_model::ids::{AgentId, QueueName};
use strowger_model::site::{RelaxStep, Site, Strategy};

use crate::harness::{World, agent_key, expect_rejection, site, tenant};

/// Amy and Bob serve both queues, and Dan only sales.
fn setup(agents: &[&str], edit: impl FnOnce(&mut Site)) -> World {
    let (mut world, mut site) = (World::with_agents(agents), site());
    for id in ["amy", "bob"] {
        site.agents.get_mut(&AgentId::from(id)).expect("an agent").queues = [support(), sales()].into();
    }
    edit(&mut site);
    world.apply_site(site, 1);
    world
}

fn support() -> QueueName {
    "support".into()
}

fn sales() -> QueueName {
    "sales".into()
}

fn change_membership(world: &mut World, agent: &str, change: MembershipChange) {
    assert_eq!(world.act(Action::Membership(agent.into(), change)), Reply::Done);
    world.run();
}

/// The number of ready agents in the support and sales queues, in that order.
fn ready_counts(world: &World) -> [usize; 2] {
    world.state(|state| [support(), sales()].map(|queue| state.free_agents(&(tenant(), queue))))
}

#[test]
fn member_added_as_paused_gets_no_offers() {
    let mut world = setup(&[], |_| {});
    let call = world.call("anonymous", "4008");
    let login = QueueLogin { paused: Some("lunch".into()), ..QueueLogin::default() };
    change_membership(&mut world, "amy", Join(support(), login.into()));
    assert_eq!(world.agent("amy"), AgentState::Paused);
    change_membership(&mut world, "amy", Join(sales(), Box::default()));
    assert_eq!((world.queue_stats("support").offers, ready_counts(&world)), (0, [0, 1]));
    change_membership(&mut world, "amy", Unpause(Some(support())));
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn changes_affect_only_the_named_queue() {
    use AgentState::{Paused, Ready, SignedOut};
    let mut world = setup(&[], |_| {});
    for (step, expected) in [
        (Join(sales(), Box::default()), ([0, 1], Ready)),
        (Join(support(), Box::default()), ([1, 1], Ready)),
        (Pause(Some(sales()), String::new()), ([1, 0], Ready)),
        (Pause(Some(support()), String::new()), ([0, 0], Paused)),
        (SetPauses(vec![sales()], None), ([0, 1], Ready)),
        (SetPauses(vec![sales(), support()], Some(String::new())), ([0, 0], Paused)),
        (Unpause(None), ([1, 1], Ready)),
        (Pause(None, String::new()), ([0, 0], Paused)),
        (Unpause(Some(sales())), ([0, 1], Ready)),
        (Leave(sales()), ([0, 0], Paused)),
        (Leave(support()), ([0, 0], SignedOut)),
    ] {
        change_membership(&mut world, "amy", step.clone());
        assert_eq!((ready_counts(&world), world.agent("amy")), expected, "{step:?}");
    }
    world.sign_in("amy");
    assert_eq!(ready_counts(&world), [1, 1]);
}

#[test]
fn ready_clears_queue_pauses_only_if_fully_paused() {
    let mut world = setup(&["amy"], |_| {});
    for (queue, expected) in [(sales(), [1, 0]), (support(), [1, 1])] {
        change_membership(&mut world, "amy", Pause(Some(queue), String::new()));
        world.act(Action::Ready { agent: "amy".into() });
        assert_eq!(ready_counts(&world), expected);
    }
}

#[test]
fn joining_another_queue_requires_a_temporary_assignment() {
    let mut world = setup(&[], |_| {});
    expect_rejection(&world.act(Action::Membership("dan".into(), Join(support(), Box::default()))));
    assert_eq!(world.agent("dan"), AgentState::SignedOut);
    let login = QueueLogin { may_assign: true, ..QueueLogin::default() };
    change_membership(&mut world, "dan", Join(support(), login.into()));
    assert_eq!(ready_counts(&world), [1, 0]);
    change_membership(&mut world, "dan", Leave(support()));
    world.sign_in("dan");
    assert_eq!(ready_counts(&world), [0, 1]);
}

#[test]
fn lowest_penalty_rings_first() {
    for strategy in [Strategy::LongestIdle, Strategy::RingAll, Strategy::Random, Strategy::Linear] {
        let mut world = setup(&["amy", "bob"], |site| {
            site.queues.get_mut(&support()).expect("a queue").strategy = strategy;
        });
        change_membership(&mut world, "amy", Penalty(Some(support()), u32::MAX));
        for expected in ["bob", "amy"] {
            let call = world.call("anonymous", "4008");
            assert_eq!(world.offered_to_all(call), [expected], "{strategy:?}");
        }
    }
}

#[test]
fn leaving_a_queue_stops_overflow_through_it() {
    let mut world = setup(&["dan"], |site| {
        site.queues.insert("extra".into(), Default::default());
        site.agents.get_mut(&AgentId::from("dan")).expect("an agent").queues.insert("extra".into());
        site.queues.get_mut(&support()).expect("a queue").relax =
            vec![RelaxStep { after_ms: 1_000, skills: None, queues: [sales()].into(), teams: [].into() }];
    });
    change_membership(&mut world, "dan", Leave(sales()));
    let call = world.call("anonymous", "4008");
    world.advance(2_000);
    assert_eq!(world.offered_to(call), None);
    change_membership(&mut world, "dan", Join(sales(), Box::default()));
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
}

#[test]
fn queue_reset_clears_member_counts_but_keeps_stats() {
    let mut world = setup(&["amy"], |_| {});
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    for (queue, expected) in [(sales(), 1), (support(), 0)] {
        assert_eq!(world.act(Action::ResetQueue(queue)), Reply::Done);
        let calls = world.state(|state| state.agents[&agent_key("amy")].memberships[&support()].calls);
        assert_eq!((calls, world.queue_stats("support").answered), (expected, 1));
    }
}
