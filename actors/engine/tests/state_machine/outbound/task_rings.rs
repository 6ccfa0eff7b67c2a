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
use crate::outbound::tasks::{add, begun, customer, talked, world_with};

/// The command that assigns amy the next task.
fn next(is_paced: bool) -> Command {
    Command::Crm {
        id: String::new(),
        tenant: tenant(),
        change: CrmChange::Task(TaskChange::Next { agent: AgentId::from("amy"), campaign: None, is_paced }),
    }
}

fn call_of(reply: &Reply) -> CallId {
    match reply {
        Reply::Task(TaskReply::Begun { call, .. }) => *call,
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
fn only_the_agent_who_asks_need_not_pick_up() {
    for (role, answers) in [(Role::Agent, true), (Role::Supervisor, false)] {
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
        let made = world.propose(Command::TokenCreate { spec, lasts_ms: None, options: Default::default() });
        let Reply::Token { token, .. } = made else {
            panic!("no token: {made:?}");
        };
        let reply = world.propose(Command::Given(AuthoredCommand {
            author: Author::Token(token),
            what: "task next".to_owned(),
            on: String::new(),
            command: Box::new(next(false)),
            reason: None,
            idempotency: None,
        }));
        let call = world.row(call_of(&reply));
        assert_eq!(call.requests_auto_answer(), answers, "{role:?}");
    }
}

#[test]
fn phone_that_rings_for_a_campaign_answers_by_command() {
    let mut world = world_with(|_, _| {});
    add(&mut world, LEE);
    let call = begun(&mut world, "amy");
    let rings = world.leg_at(call, "sip:1001@desk");
    let answer = Action::Answer { call, agent: Some(AgentId::from("amy")) };
    assert_eq!(world.act(answer), Reply::Done);
    world.run();
    let anew = world.leg_at(call, "sip:1001@desk");
    assert_ne!(anew, rings);
    world.answers(call, anew);
    // Panics unless the customer has been dialled.
    customer(&world, call);
}

#[test]
fn customer_whose_phone_never_rang_has_had_no_contact() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    add(&mut world, LEE);
    let contacts = |world: &World| {
        let rows = &world.copy.rows;
        rows.scan(Table::Interaction, &[], None, usize::MAX).len()
    };
    let call = begun(&mut world, "amy");
    let own = world.leg_at(call, "sip:1001@desk");
    world.ends(call, own, Cause::from_status(486));
    assert!(world.cdr(call).customer.is_some());
    assert_eq!(contacts(&world), 0);
    talked(&mut world);
    assert_eq!(contacts(&world), 1);
}

#[test]
fn agent_who_hangs_up_given_calls_is_paused() {
    let mut world = world_with(|_, campaign| campaign.pace = DiallingMode::Progressive);
    add(&mut world, LEE);
    for _ in 0..3 {
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let reply = world.propose(next(true));
        world.run();
        let leave = Action::Leave { call: call_of(&reply), agent: AgentId::from("amy") };
        assert_eq!(world.act(leave), Reply::Done);
        world.run();
    }
    assert_eq!(world.agent("amy"), AgentState::Paused);
}
