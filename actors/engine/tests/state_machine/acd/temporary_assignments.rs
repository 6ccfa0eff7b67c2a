//! Temporary assignment of agents to queues: call dispatch, expiry, and deletion of the assigned queue.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::skill::SkillRule;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::QueueName;

use crate::harness::{World, agent_key, expect_rejection, site, tenant};

fn assign_temporarily(world: &mut World, queue: &str, for_ms: Option<u64>) -> Reply {
    let reply = world.propose(Command::AgentTemporaryAssignment {
        tenant: tenant(),
        agent: "dan".into(),
        queue: queue.into(),
        for_ms,
    });
    world.run();
    reply
}

fn temporary_assignments(world: &World) -> usize {
    world.state(|state| state.agents[&agent_key("dan")].temporary_assignments.len())
}

#[test]
fn temporary_assignment_waives_skills_until_it_expires() {
    let mut world = World::with_agents(&["dan"]);
    let mut skilled = site();
    let support = skilled.queues.get_mut(&QueueName::from("support")).expect("a queue");
    support.skills = SkillRule::parse("french").expect("a rule");
    world.apply_site(skilled, 1);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call), None);
    assert_eq!(assign_temporarily(&mut world, "support", Some(10_000)), Reply::Done);
    assert_eq!(world.offered_to(call).as_deref(), Some("dan"));
    world.agent_answers(call);
    assign_temporarily(&mut world, "support", Some(20_000));
    world.advance(15_000);
    assert_eq!(temporary_assignments(&world), 1, "renewed");
    world.advance(5_000);
    assert_eq!((temporary_assignments(&world), world.agent("dan")), (0, AgentState::Talking));
    world.caller_hangs_up(call);
    world.advance(10_000);
    let next = world.call("anonymous", "4008");
    assert_eq!((world.offered_to(next), world.agent("dan")), (None, AgentState::Ready));
}

#[test]
fn temporary_assignment_requires_an_existing_non_member_queue() {
    let mut world = World::with_agents(&["dan"]);
    assert!(matches!(expect_rejection(&assign_temporarily(&mut world, "sales", Some(1))), Rejection::Conflict(_)));
    assert!(matches!(expect_rejection(&assign_temporarily(&mut world, "extra", Some(1))), Rejection::NotFound(_)));
    let mut larger = site();
    larger.queues.insert("extra".into(), Default::default());
    world.apply_site(larger, 1);
    assert_eq!(assign_temporarily(&mut world, "extra", Some(60_000)), Reply::Done);
    world.apply_site(site(), 2);
    assert_eq!(temporary_assignments(&world), 0);
}
