//! Temporary assignments: dispatch, expiry and removal of the queue.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::skill::SkillRule;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::QueueName;

use crate::harness::{World, agent_key, refusal, site, tenant};

fn lend(world: &mut World, queue: &str, for_ms: Option<u64>) -> Reply {
    let reply =
        world.propose(Command::AgentLoan { tenant: tenant(), agent: "dan".into(), queue: queue.into(), for_ms });
    world.run();
    reply
}

fn loans(world: &World) -> usize {
    world.state(|state| state.agents[&agent_key("dan")].loans.len())
}

#[test]
fn a_lent_agent_serves_without_the_skill_until_the_loan_expires() {
    let mut world = World::at_work(&["dan"]);
    let mut skilled = site();
    let support = skilled.queues.get_mut(&QueueName::from("support")).expect("a queue");
    support.skills = SkillRule::parse("french").expect("a rule");
    world.apply_site(skilled, 1);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call), None);
    assert_eq!(lend(&mut world, "support", Some(10_000)), Reply::Done);
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
    world.agent_answers(call);
    lend(&mut world, "support", Some(20_000));
    world.advance(15_000);
    assert_eq!(loans(&world), 1, "renewed");
    world.advance(5_000);
    assert_eq!((loans(&world), world.agent("dan")), (0, AgentState::Talking));
    world.leaves(call);
    world.advance(10_000);
    let next = world.call("anonymous", "4008");
    assert_eq!((world.offered_to(next), world.agent("dan")), (None, AgentState::Ready));
}

#[test]
fn a_loan_needs_another_existing_queue() {
    let mut world = World::at_work(&["dan"]);
    assert!(matches!(refusal(&lend(&mut world, "sales", Some(1))), Rejection::Conflict(_)));
    assert!(matches!(refusal(&lend(&mut world, "extra", Some(1))), Rejection::NotFound(_)));
    let mut larger = site();
    larger.queues.insert("extra".into(), Default::default());
    world.apply_site(larger, 1);
    assert_eq!(lend(&mut world, "extra", Some(60_000)), Reply::Done);
    world.apply_site(site(), 2);
    assert_eq!(loans(&world), 0);
}
