//! Wrap-up drafts, and calls placed for a case. A draft is stored in the cluster, so it becomes a case even if the
//! agent's browser closes.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::{Cause, LegRole};
use strowger_model::command::{Command, CrmChange, Reply, WrapUpSubmission};
use strowger_model::crm::WrittenBy;
use strowger_model::crm::case::{Case, CaseChange, CaseEdit, CaseList, NewCase};
use strowger_model::desktop::session::WrapUpDraft;
use strowger_model::ids::{AgentId, CallId};
use strowger_model::time::TimeMs;

use crate::crm::cases::{self, case, case_for_lee, cases_in, open};
use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{World, agent_key, ended, expect_rejection};
use crate::outbound::tasks::world_with;
use crate::rows::Replica;

const MINUTE: u64 = 60_000;

fn complaint(subject: &str) -> Option<CaseChange> {
    Some(CaseChange::Open(NewCase { subject: subject.to_owned(), ..NewCase::new("complaint".into()) }))
}

/// Autosaves Amy's wrap-up draft.
fn save_draft(world: &mut World, call: CallId, case: Option<CaseChange>) {
    let next = None;
    let draft = Box::new(WrapUpDraft { call, case, next });
    let change = CrmChange::Draft(AgentId::from("amy"), draft);
    assert_eq!(crm(world, change), Reply::Done);
}

fn draft_complaint(world: &mut World, call: CallId, subject: &str) {
    save_draft(world, call, complaint(subject));
}

fn only_case(world: &World) -> Case {
    let mut found = cases_in(world, CaseList::All);
    assert_eq!(found.len(), 1, "{found:?}");
    found.remove(0)
}

#[test]
fn draft_becomes_a_case_when_wrap_up_ends() {
    let mut world = cases::world(cases::site_with_outcomes());
    let call = cases::completed_call(&mut world);
    draft_complaint(&mut world, call, "It");
    draft_complaint(&mut world, call, "It leaks");
    assert!(cases_in(&world, CaseList::All).is_empty(), "Amy is still typing");
    // Her browser closes, and the leader fails over.
    world.replica = Replica::restored(&world.replica.rows);
    world.advance(20 * MINUTE);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let found = only_case(&world);
    assert_eq!(found.content.subject, "It leaks");
    assert_eq!(found.content.customer, Some("lee".into()));
    assert_eq!(found.calls, [call]);
    assert_eq!(found.written_by, WrittenBy::Token("amy".to_owned()));
    // A late autosave updates the same case.
    draft_complaint(&mut world, call, "It leaks since May");
    assert_eq!(only_case(&world).content.subject, "It leaks since May");
}

#[test]
fn late_autosaves_update_a_single_note() {
    let mut world = cases::world(cases::site_with_outcomes());
    let id = open(&mut world, case_for_lee("complaint"));
    let call = cases::completed_call(&mut world);
    let note = |text: &str| Some(CaseChange::Edit(CaseEdit { case: id, note: text.to_owned(), ..CaseEdit::default() }));
    save_draft(&mut world, call, note("The cust"));
    world.advance(20 * MINUTE);
    assert_eq!(case(&world, id).notes.len(), 1, "Amy's wrap-up has ended");
    for _ in 0..2 {
        save_draft(&mut world, call, note("The customer waits"));
    }
    let notes = case(&world, id).notes;
    let texts: Vec<&str> = notes.iter().map(|note| note.text.as_str()).collect();
    assert_eq!(texts, ["The customer waits"]);
}

#[test]
fn overdue_callback_in_a_draft_fires_immediately() {
    let mut world = cases::world(cases::site_with_outcomes());
    let call = cases::completed_call(&mut world);
    let new = NewCase { call_back: Some(TimeMs(world.now + MINUTE)), ..NewCase::new("complaint".into()) };
    save_draft(&mut world, call, Some(CaseChange::Open(new)));
    world.advance(20 * MINUTE);
    let events = world.events();
    let callbacks = events.iter().filter(|event| event.kind == "case.call_back");
    assert_eq!(callbacks.count(), 1);
}

#[test]
fn draft_is_saved_if_the_call_is_lost() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    let id = open(&mut world, case_for_lee("repair"));
    let started = crm(&mut world, CrmChange::CallForCase(AgentId::from("amy"), id));
    let Reply::Call { call, .. } = started else {
        panic!("no call was placed: {started:?}");
    };
    world.run();
    let phone = world.leg_at(call, "sip:1001@desk");
    world.answer_leg(call, phone);
    let customer = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    world.answer_leg(call, customer.id);
    draft_complaint(&mut world, call, "It leaks");
    // The customer hangs up, and the node that owns the call sends no further reports.
    world.observe(call, vec![ended(customer.id, Cause::NORMAL)]);
    assert_eq!(cases_in(&world, CaseList::All).len(), 1);
    world.now += 10 * MINUTE;
    world.propose(Command::Tick);
    assert!(!world.is_live(call));
    assert_eq!(cases_in(&world, CaseList::All).len(), 2);
}

#[test]
fn wrap_up_submission_replaces_the_draft() {
    let mut world = cases::world(cases::site_with_outcomes());
    let call = cases::completed_call(&mut world);
    draft_complaint(&mut world, call, "It le");
    // The desktop resubmits when it gets no response.
    for _ in 0..2 {
        let submission = WrapUpSubmission {
            call,
            agent: Some(AgentId::from("amy")),
            outcome: Some("complaint".to_owned()),
            note: None,
            offer: None,
            case: complaint("It leaks"),
            next: None,
            is_done: true,
        };
        let reply = crm(&mut world, CrmChange::SubmitWrapUp(Box::new(submission)));
        assert!(matches!(reply, Reply::Case { version: 1, .. }), "{reply:?}");
    }
    assert_eq!(only_case(&world).content.subject, "It leaks");
    let draft = world.state(|state| state.agents[&agent_key("amy")].desktop.draft.clone());
    assert_eq!(draft, None);
}

#[test]
fn answered_call_for_a_case_clears_its_callback() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    let call_back = Some(TimeMs(world.now + 60 * MINUTE));
    let new = case_for_lee("complaint");
    let id = open(&mut world, NewCase { call_back, ..new });
    let call_as = |agent: &str| CrmChange::CallForCase(AgentId::from(agent), id);
    let unknown_agent = crm(&mut world, call_as("nobody"));
    expect_rejection(&unknown_agent);
    let Reply::Call { call, .. } = crm(&mut world, call_as("amy")) else {
        panic!("no call was placed");
    };
    let duplicate = crm(&mut world, call_as("amy"));
    expect_rejection(&duplicate);
    world.run();
    assert_eq!(world.row(call).customer, Some("lee".into()));
    assert_eq!(case(&world, id).calls, [call]);
    let phone = world.leg_at(call, "sip:1001@desk");
    world.answer_leg(call, phone);
    let customer = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    assert!(case(&world, id).content.call_back.is_some(), "not answered yet");
    world.answer_leg(call, customer.id);
    world.advance(MINUTE);
    world.end_leg(call, customer.id, Cause::NORMAL);
    assert_eq!(case(&world, id).content.call_back, None);
}
