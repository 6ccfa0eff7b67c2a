//! Per-queue login, pause and penalty.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::membership::MembershipChange::{Join, Leave, Pause, Penalty, SetPauses, Unpause};
use strowger_model::acd::membership::{MembershipChange, QueueLogin};
use strowger_model::command::{Action, Reply};
use strowger_model::ids::{AgentId, QueueName};
use strowger_model::site::{RelaxStep, Site, Strategy};

use crate::harness::{World, agent_key, refusal, site, tenant};

/// Amy and Bob serve both queues, and Dan only sales.
fn start(agents: &[&str], edit: impl FnOnce(&mut Site)) -> World {
    let (mut world, mut site) = (World::at_work(agents), site());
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

fn change(world: &mut World, agent: &str, change: MembershipChange) {
    assert_eq!(world.act(Action::Membership(agent.into(), change)), Reply::Done);
    world.run();
}

/// The ready agents of support and sales.
fn ready(world: &World) -> [usize; 2] {
    world.state(|state| [support(), sales()].map(|queue| state.free_agents(&(tenant(), queue))))
}

#[test]
fn a_member_added_paused_is_not_rung() {
    let mut world = start(&[], |_| {});
    let call = world.call("anonymous", "4008");
    let login = QueueLogin { paused: Some("lunch".into()), ..QueueLogin::default() };
    change(&mut world, "amy", Join(support(), login.into()));
    assert_eq!(world.agent("amy"), AgentState::Paused);
    change(&mut world, "amy", Join(sales(), Box::default()));
    assert_eq!((world.figure("support").offers, ready(&world)), (0, [0, 1]));
    change(&mut world, "amy", Unpause(Some(support())));
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn changes_affect_only_the_named_queue() {
    use AgentState::{Paused, Ready, SignedOut};
    let mut world = start(&[], |_| {});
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
        change(&mut world, "amy", step.clone());
        assert_eq!((ready(&world), world.agent("amy")), expected, "{step:?}");
    }
    world.sign_in("amy");
    assert_eq!(ready(&world), [1, 1]);
}

#[test]
fn ready_ends_the_pauses_of_a_not_ready_agent() {
    let mut world = start(&["amy"], |_| {});
    for (queue, expected) in [(sales(), [1, 0]), (support(), [1, 1])] {
        change(&mut world, "amy", Pause(Some(queue), String::new()));
        world.act(Action::Ready { agent: "amy".into() });
        assert_eq!(ready(&world), expected);
    }
}

#[test]
fn joining_another_queue_is_a_loan() {
    let mut world = start(&[], |_| {});
    refusal(&world.act(Action::Membership("dan".into(), Join(support(), Box::default()))));
    assert_eq!(world.agent("dan"), AgentState::SignedOut);
    let login = QueueLogin { may_lend: true, ..QueueLogin::default() };
    change(&mut world, "dan", Join(support(), login.into()));
    assert_eq!(ready(&world), [1, 0]);
    change(&mut world, "dan", Leave(support()));
    world.sign_in("dan");
    assert_eq!(ready(&world), [0, 1]);
}

#[test]
fn the_lowest_penalty_rings_first() {
    for strategy in [Strategy::LongestIdle, Strategy::RingAll, Strategy::Random, Strategy::Linear] {
        let mut world = start(&["amy", "bob"], |site| {
            site.queues.get_mut(&support()).expect("a queue").strategy = strategy;
        });
        change(&mut world, "amy", Penalty(Some(support()), u32::MAX));
        for expected in ["bob", "amy"] {
            let call = world.call("anonymous", "4008");
            assert_eq!(world.offered_to_all(call), [expected], "{strategy:?}");
        }
    }
}

#[test]
fn leaving_a_queue_stops_overflow_through_it() {
    let mut world = start(&["dan"], |site| {
        site.queues.insert("extra".into(), Default::default());
        site.agents.get_mut(&AgentId::from("dan")).expect("an agent").queues.insert("extra".into());
        site.queues.get_mut(&support()).expect("a queue").relax =
            vec![RelaxStep { after_ms: 1_000, skills: None, queues: [sales()].into(), teams: [].into() }];
    });
    change(&mut world, "dan", Leave(sales()));
    let call = world.call("anonymous", "4008");
    world.advance(2_000);
    assert_eq!(world.offered_to(call), None);
    change(&mut world, "dan", Join(sales(), Box::default()));
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
}

#[test]
fn a_reset_keeps_statistics() {
    let mut world = start(&["amy"], |_| {});
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    for (queue, expected) in [(sales(), 1), (support(), 0)] {
        assert_eq!(world.act(Action::ResetQueue(queue)), Reply::Done);
        let calls = world.state(|state| state.agents[&agent_key("amy")].memberships[&support()].calls);
        assert_eq!((calls, world.figure("support").answered), (expected, 1));
    }
}
