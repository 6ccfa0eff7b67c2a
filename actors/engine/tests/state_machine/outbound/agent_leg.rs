//! The agent leg of a campaign call, which rings first: auto-answer and unanswered calls.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Cause;
use strowger_model::command::{Action, AuthoredCommand, Command, CrmChange, Reply, TaskChange, TaskReply};
use strowger_model::ids::{AgentId, CallId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::{Author, Role, TokenSpec};
use strowger_model::site::DiallingMode;

use crate::crm::customers::{LEE, profile, put};
use crate::harness::{World, tenant};
use crate::outbound::tasks::{add, complete_call, customer_leg, start_task, world_with};

/// The command that assigns amy the next task.
fn next_task_command(is_auto_dialled: bool) -> Command {
    Command::Crm {
        id: String::new(),
        tenant: tenant(),
        change: CrmChange::Task(TaskChange::Next { agent: AgentId::from("amy"), campaign: None, is_auto_dialled }),
    }
}

fn call_of(reply: &Reply) -> CallId {
    match reply {
        Reply::Task(TaskReply::Started { call, .. }) => *call,
        other => panic!("no call: {other:?}"),
    }
}

#[test]
fn preview_without_confirmation_only_suppresses_auto_answer() {
    let agent = AgentId::from("amy");
    let mut world = world_with(|site, _| {
        site.agents.get_mut(&agent).expect("amy").auto_answer = true;
    });
    add(&mut world, LEE);
    let reply = world.propose(Command::Crm {
        id: String::new(),
        tenant: tenant(),
        change: CrmChange::Task(TaskChange::Preview { agent, campaign: None, confirm: false }),
    });
    let call = world.row(call_of(&reply));
    assert!(call.is_originating() && !call.requests_auto_answer() && !call.is_preview());
}

#[test]
fn auto_answer_applies_only_to_the_agents_own_request() {
    for (role, auto_answers) in [(Role::Agent, true), (Role::Supervisor, false)] {
        let mut world = world_with(|_, _| {});
        add(&mut world, LEE);
        let spec = TokenSpec {
            tenant: tenant(),
            name: String::new(),
            role,
            agent: (role == Role::Agent).then(|| AgentId::from("amy")),
            queues: [].into(),
            hash: [7; 32],
            client: None,
            teams: [].into(),
            is_client_admin: false,
            extension: None,
        };
        let created = world.propose(Command::TokenCreate { spec, ttl_ms: None, options: Default::default() });
        let Reply::Token { token, .. } = created else {
            panic!("no token: {created:?}");
        };
        let reply = world.propose(Command::Authored(AuthoredCommand {
            author: Author::Token(token),
            operation: "task next".to_owned(),
            target: String::new(),
            command: Box::new(next_task_command(false)),
            reason: None,
            idempotency: None,
        }));
        let call = world.row(call_of(&reply));
        assert_eq!(call.requests_auto_answer(), auto_answers, "{role:?}");
    }
}

#[test]
fn campaign_call_can_be_answered_by_command() {
    let mut world = world_with(|_, _| {});
    add(&mut world, LEE);
    let call = start_task(&mut world, "amy");
    let ringing = world.leg_at(call, "sip:1001@desk");
    let answer = Action::Answer { call, agent: Some(AgentId::from("amy")) };
    assert_eq!(world.act(answer), Reply::Done);
    world.run();
    let replacement = world.leg_at(call, "sip:1001@desk");
    assert_ne!(replacement, ringing);
    world.answer_leg(call, replacement);
    // Panics unless the customer has been dialled.
    customer_leg(&world, call);
}

#[test]
fn no_interaction_is_recorded_if_the_customer_was_never_dialled() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    add(&mut world, LEE);
    let interactions = |world: &World| {
        let rows = &world.replica.rows;
        rows.scan(Table::Interaction, &[], None, usize::MAX).len()
    };
    let call = start_task(&mut world, "amy");
    let agent_leg = world.leg_at(call, "sip:1001@desk");
    world.end_leg(call, agent_leg, Cause::from_status(486));
    assert!(world.cdr(call).customer.is_some());
    assert_eq!(interactions(&world), 0);
    complete_call(&mut world);
    assert_eq!(interactions(&world), 1);
}

#[test]
fn agent_who_rejects_auto_dialled_calls_is_paused() {
    let mut world = world_with(|_, campaign| campaign.dialling_mode = DiallingMode::Progressive);
    add(&mut world, LEE);
    for _ in 0..3 {
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let reply = world.propose(next_task_command(true));
        world.run();
        let leave = Action::Leave { call: call_of(&reply), agent: AgentId::from("amy") };
        assert_eq!(world.act(leave), Reply::Done);
        world.run();
    }
    assert_eq!(world.agent("amy"), AgentState::Paused);
}
