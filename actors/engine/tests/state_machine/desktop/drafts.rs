//! Wrap-up drafts, which survive the agent's browser and always become a case, and calls placed for a case.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{Cause, LegRole};
use strowger_model::command::{Command, CrmChange, Reply, WrapUpSubmission};
use strowger_model::crm::WrittenBy;
use strowger_model::crm::case::{Case, CaseChange, CaseEdit, CaseList, NewCase};
use strowger_model::desktop::session::WrapUpDraft;
use strowger_model::ids::{AgentId, CallId};
use strowger_model::time::TimeMs;

use crate::crm::cases::{self, case, cases_in, for_lee, open};
use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{World, agent_key, ended, refusal};
use crate::outbound::tasks::world_with;
use crate::rows::Copy;

const MINUTE: u64 = 60_000;

fn complaint(subject: &str) -> Option<CaseChange> {
    Some(CaseChange::Open(NewCase { subject: subject.to_owned(), ..NewCase::new("complaint".into()) }))
}

/// Autosaves Amy's wrap-up draft.
fn keeps(world: &mut World, call: CallId, case: Option<CaseChange>) {
    let next = None;
    let draft = Box::new(WrapUpDraft { call, case, next });
    let change = CrmChange::Draft(AgentId::from("amy"), draft);
    assert_eq!(crm(world, change), Reply::Done);
}

fn types(world: &mut World, call: CallId, subject: &str) {
    keeps(world, call, complaint(subject));
}

fn only(world: &World) -> Case {
    let mut found = cases_in(world, CaseList::All);
    assert_eq!(found.len(), 1, "{found:?}");
    found.remove(0)
}

#[test]
fn draft_becomes_a_case_when_the_agent_leaves_the_talk() {
    let mut world = cases::world(cases::house());
    let call = cases::talked(&mut world);
    types(&mut world, call, "It");
    types(&mut world, call, "It leaks");
    assert!(cases_in(&world, CaseList::All).is_empty(), "Amy is still typing");
    // Her browser closes, and the leader fails over.
    world.copy = Copy::restored(&world.copy.rows);
    world.advance(20 * MINUTE);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let found = only(&world);
    assert_eq!(found.content.subject, "It leaks");
    assert_eq!(found.content.customer, Some("lee".into()));
    assert_eq!(found.calls, [call]);
    assert_eq!(found.written_by, WrittenBy::Token("amy".to_owned()));
    // A late autosave updates the same case.
    types(&mut world, call, "It leaks since May");
    assert_eq!(only(&world).content.subject, "It leaks since May");
}

#[test]
fn note_that_is_typed_on_stays_one_note() {
    let mut world = cases::world(cases::house());
    let id = open(&mut world, for_lee("complaint"));
    let call = cases::talked(&mut world);
    let note = |text: &str| Some(CaseChange::Edit(CaseEdit { case: id, note: text.to_owned(), ..CaseEdit::default() }));
    keeps(&mut world, call, note("The cust"));
    world.advance(20 * MINUTE);
    assert_eq!(case(&world, id).notes.len(), 1, "Amy's wrap-up has ended");
    for _ in 0..2 {
        keeps(&mut world, call, note("The customer waits"));
    }
    let notes = case(&world, id).notes;
    let texts: Vec<&str> = notes.iter().map(|note| note.text.as_str()).collect();
    assert_eq!(texts, ["The customer waits"]);
}

#[test]
fn promise_whose_time_is_over_by_then_is_told_at_once() {
    let mut world = cases::world(cases::house());
    let call = cases::talked(&mut world);
    let new = NewCase { call_back: Some(TimeMs(world.now + MINUTE)), ..NewCase::new("complaint".into()) };
    keeps(&mut world, call, Some(CaseChange::Open(new)));
    world.advance(20 * MINUTE);
    let events = world.events();
    let told = events.iter().filter(|event| event.kind == "case.call_back");
    assert_eq!(told.count(), 1);
}

#[test]
fn draft_is_written_if_the_call_is_lost() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    let id = open(&mut world, for_lee("repair"));
    let begun = crm(&mut world, CrmChange::CallFor(AgentId::from("amy"), id));
    let Reply::Call { call, .. } = begun else {
        panic!("no call was placed: {begun:?}");
    };
    world.run();
    let phone = world.leg_at(call, "sip:1001@desk");
    world.answers(call, phone);
    let customer = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    world.answers(call, customer.id);
    types(&mut world, call, "It leaks");
    // The customer hangs up, and the owner sends no further reports.
    world.observe(call, vec![ended(customer.id, Cause::NORMAL)]);
    assert_eq!(cases_in(&world, CaseList::All).len(), 1);
    world.now += 10 * MINUTE;
    world.propose(Command::Tick);
    assert!(!world.is_live(call));
    assert_eq!(cases_in(&world, CaseList::All).len(), 2);
}

#[test]
fn end_of_a_talk_takes_the_place_of_its_draft() {
    let mut world = cases::world(cases::house());
    let call = cases::talked(&mut world);
    types(&mut world, call, "It le");
    // The desktop resubmits when it gets no response.
    for _ in 0..2 {
        let end = WrapUpSubmission {
            call,
            agent: Some(AgentId::from("amy")),
            outcome: Some("complaint".to_owned()),
            note: None,
            offer: None,
            case: complaint("It leaks"),
            next: None,
            is_done: true,
        };
        let reply = crm(&mut world, CrmChange::EndTalk(Box::new(end)));
        assert!(matches!(reply, Reply::Case { version: 1, .. }), "{reply:?}");
    }
    assert_eq!(only(&world).content.subject, "It leaks");
    let draft = world.state(|state| state.agents[&agent_key("amy")].workplace.draft.clone());
    assert_eq!(draft, None);
}

#[test]
fn call_for_a_case_keeps_the_promise_to_call() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    let call_back = Some(TimeMs(world.now + 60 * MINUTE));
    let new = for_lee("complaint");
    let id = open(&mut world, NewCase { call_back, ..new });
    let calls = |agent: &str| CrmChange::CallFor(AgentId::from(agent), id);
    let stranger = crm(&mut world, calls("nobody"));
    refusal(&stranger);
    let Reply::Call { call, .. } = crm(&mut world, calls("amy")) else {
        panic!("no call was placed");
    };
    let again = crm(&mut world, calls("amy"));
    refusal(&again);
    world.run();
    assert_eq!(world.row(call).customer, Some("lee".into()));
    assert_eq!(case(&world, id).calls, [call]);
    let phone = world.leg_at(call, "sip:1001@desk");
    world.answers(call, phone);
    let customer = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    assert!(case(&world, id).content.call_back.is_some(), "not answered yet");
    world.answers(call, customer.id);
    world.advance(MINUTE);
    world.ends(call, customer.id, Cause::NORMAL);
    assert_eq!(case(&world, id).content.call_back, None);
}
