//! Cases: creation at wrap-up and by outcome, due-date events, and reassignment when an owner is removed.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Cause;
use strowger_model::command::{CrmChange, Rejection, Reply, WrapUpSubmission};
use strowger_model::crm::case::{
    Case, CaseChange, CaseEdit, CaseList, CaseOwner, CaseSearch, CaseSpec, CaseState, CaseStep, CaseStepTarget,
    NewCase, SlaDuration, find_cases, read_case,
};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::facts::{CustomerFacts, RequiredFacts};
use strowger_model::crm::formula::Formula;
use strowger_model::crm::{OfferResult, RecordContent, WrittenBy};
use strowger_model::ids::{AgentId, CallId, CaseId, CustomerId};
use strowger_model::limits::{CASE_BATCH, DAY_MS, NOTE_BYTES};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{OutcomeRule, SegmentSpec, Site};
use strowger_model::statistics::counters::Subject;
use strowger_model::time::TimeMs;

use crate::crm::customers::{LEE, crm, profile, put, rows_of};
use crate::harness::{World, agent_key, expect_rejection, queue_key, site, tenant};
use crate::rows::Replica;

const HOUR: u64 = 3_600_000;
/// A number that belongs to no customer.
const UNKNOWN_NUMBER: &str = "+8613800138000";

const CASE_TABLES: [Table; 4] = [Table::Case, Table::CaseIndex, Table::CaseSum, Table::History];

/// A site whose queues require an outcome; the `complaint` outcome opens a case.
pub fn site_with_outcomes() -> Site {
    let mut site = site();
    site.desktop.outcomes = ["order", "complaint"].map(str::to_owned).to_vec();
    let mapping = ("complaint".to_owned(), "complaint".into());
    site.desktop.cases = [mapping].into();
    for queue in site.queues.values_mut() {
        queue.outcome = OutcomeRule::Required;
    }
    site
}

/// Amy is signed in, and Lee is a customer.
pub fn world(site: Site) -> World {
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    put(&mut world, profile("lee", &[LEE]));
    world
}

/// Completes a one-minute call between Lee and Amy.
pub fn completed_call(world: &mut World) -> CallId {
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.advance(60_000);
    world.caller_hangs_up(call);
    call
}

pub fn case_for_lee(kind: &str) -> NewCase {
    NewCase { customer: Some(CustomerId::from("lee")), agent: Some(AgentId::from("amy")), ..NewCase::new(kind.into()) }
}

fn change(world: &mut World, change: CaseChange) -> Reply {
    crm(world, CrmChange::Case(Box::new(change)))
}

pub fn open(world: &mut World, new: NewCase) -> CaseId {
    match change(world, CaseChange::Open(new)) {
        Reply::Case { id, version: 1 } => id,
        other => panic!("no case was opened: {other:?}"),
    }
}

pub fn edit(world: &mut World, edit: CaseEdit) -> Reply {
    change(world, CaseChange::Edit(edit))
}

pub fn set_state(world: &mut World, case: CaseId, state: CaseState) -> Reply {
    let state = Some(state);
    let request = CaseEdit { case, state, ..CaseEdit::default() };
    edit(world, request)
}

pub fn case(world: &World, id: CaseId) -> Case {
    read_case(&world.replica.rows, &tenant(), id).expect("the case exists")
}

pub fn cases_in(world: &World, list: CaseList) -> Vec<Case> {
    let search = CaseSearch { lists: vec![list], limit: 1_000, scan_limit: 1_000, ..CaseSearch::default() };
    find_cases(&world.replica.rows, &tenant(), &search, |_| true).cases
}

/// The open and overdue counts for a case kind.
fn case_counts(world: &World, kind: &str) -> (u64, u64) {
    let key = (tenant(), kind.into());
    let sum = world.state(|state| state.case_summaries.get(&key).cloned());
    sum.map_or((0, 0), |sum| (sum.open, sum.overdue))
}

fn event_count(world: &World, kind: &str) -> usize {
    let events = world.events();
    events.iter().filter(|event| event.kind == kind).count()
}

#[test]
fn wrap_up_submission_is_atomic() {
    let mut world = world(site_with_outcomes());
    let call = completed_call(&mut world);
    let snapshot = |world: &World| {
        let mut tables = CASE_TABLES.to_vec();
        tables.extend([Table::Cdr, Table::Interaction, Table::Agent]);
        rows_of(&world.replica.rows, &tables)
    };
    let submission = || WrapUpSubmission {
        call,
        agent: Some(AgentId::from("amy")),
        outcome: Some("complaint".to_owned()),
        note: Some("it leaks".to_owned()),
        offer: None,
        case: Some(CaseChange::Open(NewCase::new("complaint".into()))),
        next: None,
        is_done: true,
    };
    let before = snapshot(&world);
    let mut invalid_request = [submission(), submission(), submission(), submission(), submission(), submission()];
    invalid_request[0].outcome = Some("unheard".to_owned());
    invalid_request[1].note = Some("x".repeat(NOTE_BYTES + 1));
    invalid_request[2].case = Some(CaseChange::Open(NewCase::new("boat".into())));
    invalid_request[3].outcome = None;
    invalid_request[4].agent = Some(AgentId::from("bob"));
    // An offer result is invalid here, because no offer was made to the customer.
    invalid_request[5].offer = Some(OfferResult::Accepted);
    for invalid_request in invalid_request {
        let reply = crm(&mut world, CrmChange::SubmitWrapUp(Box::new(invalid_request.clone())));
        assert!(matches!(reply, Reply::Refused(_)), "{invalid_request:?}: {reply:?}");
        assert_eq!(snapshot(&world), before, "{invalid_request:?} was partly applied");
    }

    let index = world.index;
    let reply = crm(&mut world, CrmChange::SubmitWrapUp(Box::new(submission())));
    assert_eq!(world.index, index + 1, "a single log entry");
    let Reply::Case { id, .. } = reply else {
        panic!("no case was opened: {reply:?}");
    };
    let summary = world.cdr(call).summary;
    assert_eq!(summary.outcome(), Some("complaint"));
    assert_eq!(summary.joined_notes(), "it leaks");
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let case = case(&world, id);
    assert_eq!(case.content.customer, Some("lee".into()));
    assert_eq!(case.content.owner, Some(CaseOwner::Agent("amy".into())));
    assert_eq!(case.calls, [call]);
    // The agent has already opened a case, so the `complaint` outcome does not open another.
    assert_eq!(cases_in(&world, CaseList::All).len(), 1);
}

#[test]
fn cases_and_offer_results_resegment_immediately() {
    let mut site = site_with_outcomes();
    let has_open_case = Formula::parse("count(case, open) > 0").expect("a formula");
    site.segmentation.segments = vec![
        SegmentSpec { name: "waits".to_owned(), when: Some(has_open_case), ..SegmentSpec::default() },
        SegmentSpec { name: "all".to_owned(), offer: "Offer the warranty".to_owned(), ..SegmentSpec::default() },
    ];
    let mut world = world(site);
    let segments = |world: &World| -> Vec<String> {
        let lee = read_customer(&world.replica.rows, &tenant(), &"lee".into()).expect("the customer exists");
        lee.derived.segments.into_iter().collect()
    };
    assert_eq!(segments(&world), ["all"]);
    let call = completed_call(&mut world);
    let submission = WrapUpSubmission {
        call,
        agent: Some(AgentId::from("amy")),
        outcome: Some("complaint".to_owned()),
        note: None,
        offer: Some(OfferResult::Declined),
        case: None,
        next: None,
        is_done: true,
    };
    let reply = crm(&mut world, CrmChange::SubmitWrapUp(Box::new(submission)));
    assert_eq!(reply, Reply::Done);
    let offer = world.cdr(call).summary.answer.expect("the offer result is stored");
    assert_eq!(offer.result, OfferResult::Declined);
    assert_eq!(segments(&world), ["all", "waits"], "the outcome opens a case");
    let id = cases_in(&world, CaseList::All)[0].id;
    set_state(&mut world, id, CaseState::Closed);
    assert_eq!(segments(&world), ["all"]);
}

#[test]
fn outcome_by_feature_code_opens_one_case() {
    let mut world = world(site_with_outcomes());
    // The customer's client has since been removed from the site.
    let mut lee = profile("lee", &[LEE]);
    lee.client = Some("gone".into());
    put(&mut world, lee);
    let call = completed_call(&mut world);
    for _ in 0..2 {
        world.call("1001", "*162");
    }
    let cases = cases_in(&world, CaseList::Customer("lee".into()));
    assert_eq!(cases.len(), 1, "{cases:?}");
    assert_eq!(cases[0].content.kind.as_str(), "complaint");
    assert_eq!(cases[0].content.number, LEE.parse().ok());
    assert_eq!(cases[0].content.client, Some("gone".into()));
    assert_eq!(cases[0].queue, Some(queue_key("support").1));
    assert_eq!(cases[0].written_by, WrittenBy::Token("amy".to_owned()));
    assert_eq!(world.cdr(call).summary.outcome(), Some("complaint"));
    assert_eq!(event_count(&world, "case.opened"), 1);
}

#[test]
fn outcome_attaches_the_call_to_an_open_case() {
    for number in [LEE, UNKNOWN_NUMBER] {
        let mut world = world(site_with_outcomes());
        let complain = |world: &mut World| {
            let call = world.call(number, "4008");
            world.agent_answers(call);
            world.advance(60_000);
            world.caller_hangs_up(call);
            let submission = WrapUpSubmission {
                call,
                agent: Some(AgentId::from("amy")),
                outcome: Some("complaint".to_owned()),
                note: None,
                offer: None,
                case: None,
                next: None,
                is_done: true,
            };
            assert_eq!(crm(world, CrmChange::SubmitWrapUp(Box::new(submission))), Reply::Done);
            call
        };
        let complaints = |world: &World| cases_in(world, CaseList::Kind("complaint".into()));
        let repair = open(&mut world, case_for_lee("repair"));
        let calls = [complain(&mut world), complain(&mut world)];
        let found = complaints(&world);
        assert_eq!(found.len(), 1, "{number}: {found:?}");
        assert_eq!(found[0].calls, calls);
        assert!(case(&world, repair).calls.is_empty(), "another kind");
        set_state(&mut world, found[0].id, CaseState::Closed);
        complain(&mut world);
        assert_eq!(event_count(&world, "case.opened"), 3, "the first one is closed");
    }
}

#[test]
fn case_for_an_ended_call_gets_its_number() {
    let mut world = world(site_with_outcomes());
    let call = Some(completed_call(&mut world));
    let new = NewCase::new("repair".into());
    let id = open(&mut world, NewCase { call, ..new });
    let content = case(&world, id).content;
    assert_eq!(content.number, LEE.parse().ok());
    assert_eq!(content.owner, Some(CaseOwner::Queue("support".into())));
}

#[test]
fn cdr_interaction_stats_and_wrap_up_commit_atomically() {
    for caller_hangs_up in [true, false] {
        let mut world = world(site_with_outcomes());
        let call = world.call(LEE, "4008");
        world.agent_answers(call);
        world.advance(60_000);
        if caller_hangs_up {
            world.caller_hangs_up(call);
        } else {
            let leg = world.far_leg(call);
            world.end_leg(call, leg, Cause::NORMAL);
        }
        let stats = world.queue_stats("support");
        // The CDR and its side effects must be in one log entry, since the node could crash right after it.
        let mut replica = Replica::new();
        let mut entries = world.log.iter();
        let recorded = entries.any(|(meta, batch)| {
            replica.apply(*meta, batch);
            !rows_of(&replica.rows, &[Table::Cdr]).is_empty()
        });
        assert!(recorded, "the call wrote a CDR");
        assert_eq!(rows_of(&replica.rows, &[Table::Interaction]).len(), 1);
        let state = replica.state.read();
        let last = state.agents[&agent_key("amy")].desktop.last.clone();
        let last = last.expect("Amy's last call");
        assert!(last.call == call && last.awaits_outcome, "{last:?}");
        let key = (tenant(), Subject::Queue(queue_key("support").1));
        assert_eq!(state.stats[&key].counters, stats);
    }
}

#[test]
fn due_date_events_fire_once_across_failover() {
    let mut world = world(site());
    let id = open(&mut world, case_for_lee("complaint"));
    assert_eq!(case_counts(&world, "complaint"), (1, 0));
    let due = case(&world, id).content.due.expect("a due date");
    assert_eq!(due, TimeMs(world.now + 2 * DAY_MS));
    world.advance(2 * DAY_MS - 4 * HOUR - 1);
    assert_eq!(event_count(&world, "case.reminder"), 0);
    world.advance(1);
    assert_eq!(event_count(&world, "case.reminder"), 1);
    // Simulate a leader failover.
    world.replica = Replica::restored(&world.replica.rows);
    world.advance(4 * HOUR - 1);
    assert_eq!(case_counts(&world, "complaint"), (1, 0));
    world.advance(1);
    assert_eq!(event_count(&world, "case.overdue"), 1);
    assert_eq!(case_counts(&world, "complaint"), (1, 1));
    let overdue = case(&world, id);
    assert!(overdue.is_overdue() && overdue.next_date().is_none());
    assert_eq!(overdue.first_date(), Some(due.before(4 * HOUR)));
    world.advance(HOUR);
    assert_eq!(event_count(&world, "case.overdue"), 1, "emitted only once");

    set_state(&mut world, id, CaseState::Closed);
    assert_eq!(case_counts(&world, "complaint"), (0, 0));
    let reply = set_state(&mut world, id, CaseState::Open);
    assert_eq!(reply, Reply::Case { id, version: 3 });
    let reopened = case(&world, id);
    assert_eq!((reopened.reopened, reopened.closed_at), (1, None));
    assert_eq!(reopened.content.due, Some(TimeMs(world.now + 2 * DAY_MS)));
    assert_eq!(case_counts(&world, "complaint"), (1, 0), "reopening sets a new due date");
}

#[test]
fn overdue_events_are_emitted_in_batches() {
    let mut world = world(site());
    let count = CASE_BATCH + 3;
    let due = Some(TimeMs(world.now + HOUR));
    for _ in 0..count {
        let new = case_for_lee("appointment");
        open(&mut world, NewCase { due, ..new });
    }
    world.advance(HOUR);
    assert_eq!(event_count(&world, "case.overdue"), count);
    let count = u64::try_from(count).expect("fits in u64");
    assert_eq!(case_counts(&world, "appointment"), (count, count));
}

#[test]
fn cases_of_a_removed_owner_are_reassigned() {
    let mut site = site();
    let spec = CaseSpec { owner: Some(CaseOwner::Queue("support".into())), ..CaseSpec::default() };
    site.records.cases.insert("recall".into(), spec);
    let mut world = world(site.clone());
    let amy = Some(CaseOwner::Agent("amy".into()));
    let count = CASE_BATCH + 3;
    for _ in 0..count {
        let owner = amy.clone();
        let new = case_for_lee("recall");
        open(&mut world, NewCase { owner, ..new });
    }
    let closed = cases_in(&world, CaseList::Owner(amy.clone()))[0].id;
    set_state(&mut world, closed, CaseState::Closed);
    site.agents.remove(&AgentId::from("amy"));
    assert_eq!(world.apply_site(site, 1), Reply::Site { version: 2 });
    world.advance(1);
    let remaining = cases_in(&world, CaseList::Owner(amy));
    let remaining: Vec<CaseId> = remaining.iter().map(|case| case.id).collect();
    assert_eq!(remaining, [closed], "closed cases are not reassigned");
    let queue = CaseOwner::Queue("support".into());
    let reassigned = cases_in(&world, CaseList::Owner(Some(queue.clone())));
    assert_eq!(reassigned.len(), count - 1);
    assert_eq!(event_count(&world, "case.assigned"), count - 1);
    set_state(&mut world, closed, CaseState::Open);
    let owner = case(&world, closed).content.owner;
    assert_eq!(owner, Some(queue), "reopening reassigns the case");
}

#[test]
fn case_edits_are_validated_and_versioned() {
    let mut site = site();
    let steps = ["Check", "Answer"].map(|title| CaseStep { title: title.to_owned(), due: Some(SlaDuration::hours(3)) });
    let spec = CaseSpec { steps: steps.into(), ..CaseSpec::default() };
    site.records.cases.insert("recall".into(), spec);
    let mut world = world(site);
    let id = open(&mut world, case_for_lee("recall"));
    let request = || CaseEdit { case: id, ..CaseEdit::default() };
    let step = Some(CaseStepTarget::Next);
    let step_reply = edit(&mut world, CaseEdit { step, ..request() });
    assert_eq!(step_reply, Reply::Case { id, version: 2 });
    let note = "asked the workshop".to_owned();
    let note_reply = edit(&mut world, CaseEdit { note, ..request() });
    assert_eq!(note_reply, Reply::Case { id, version: 2 });
    let stored = case(&world, id);
    assert_eq!(stored.content.step, "Answer");
    assert_eq!(stored.step_due, Some(TimeMs(world.now + 3 * HOUR)));
    assert_eq!(stored.notes.len(), 1);
    let mut invalid_edit = [request(), request(), request(), request()];
    invalid_edit[0].step = Some(CaseStepTarget::Next);
    invalid_edit[1].due = Some(TimeMs(world.now));
    invalid_edit[2].owner = Some(CaseOwner::Agent("zoe".into()));
    invalid_edit[3].expected = Some(1);
    for invalid_edit in invalid_edit {
        let reply = edit(&mut world, invalid_edit.clone());
        assert!(matches!(reply, Reply::Refused(_)), "{invalid_edit:?}: {reply:?}");
    }
    let close = CaseEdit {
        state: Some(CaseState::Closed),
        // Clears the callback.
        call_back: Some(TimeMs(0)),
        ..request()
    };
    assert_eq!(edit(&mut world, close), Reply::Case { id, version: 3 });
    let due = Some(TimeMs(world.now + HOUR));
    let late = edit(&mut world, CaseEdit { due, ..request() });
    assert!(matches!(expect_rejection(&late), Rejection::Conflict(_)), "{late:?}");
    world.advance(4 * HOUR);
    set_state(&mut world, id, CaseState::Open);
    let step_due = case(&world, id).step_due;
    assert_eq!(step_due, Some(TimeMs(world.now + 3 * HOUR)), "reopening resets the step deadline");
}

#[test]
fn case_lists_are_paginated_by_due_date() {
    let mut world = world(site());
    let mut open_due_in = |hours: u64| {
        let due = Some(TimeMs(world.now + hours * HOUR));
        let new = case_for_lee("appointment");
        open(&mut world, NewCase { due, ..new })
    };
    let [late, early, finished, other] = [open_due_in(9), open_due_in(3), open_due_in(1), open_due_in(5)];
    world.advance(10);
    set_state(&mut world, finished, CaseState::Closed);
    let lists = [CaseList::Customer("lee".into()), CaseList::Owner(Some(CaseOwner::Agent("amy".into())))];
    let mut search = CaseSearch { lists: lists.into(), limit: 3, scan_limit: 100, ..CaseSearch::default() };
    let mut seen: Vec<CaseId> = Vec::new();
    loop {
        let found = find_cases(&world.replica.rows, &tenant(), &search, |_| true);
        seen.extend(found.cases.iter().map(|case| case.id));
        search.after = found.next;
        if search.after.is_none() {
            break;
        }
    }
    assert_eq!(seen, [early, other, late, finished]);
    search.is_closed = Some(true);
    let closed = find_cases(&world.replica.rows, &tenant(), &search, |_| true);
    assert_eq!(closed.cases.len(), 1);
    (search.is_closed, search.scan_limit) = (None, 1);
    let first = find_cases(&world.replica.rows, &tenant(), &search, |_| false);
    assert!(first.cases.is_empty() && first.next.is_some(), "{first:?}");
}

#[test]
fn attaching_a_customer_links_the_calls_case() {
    let mut world = world(site_with_outcomes());
    let call = world.call("+8613800138000", "4008");
    world.agent_answers(call);
    let new = NewCase { call: Some(call), ..NewCase::new("repair".into()) };
    let id = open(&mut world, new);
    assert_eq!(case(&world, id).content.customer, None);
    let customer = Some(CustomerId::from("lee"));
    crm(&mut world, CrmChange::Attach { call, customer });
    assert_eq!(case(&world, id).content.customer, Some("lee".into()));
}

/// Opens a complaint for an unknown caller, who then calls again. Returns the case and the second call.
fn unknown_repeat_caller(world: &mut World) -> (CaseId, CallId) {
    let call = world.call(UNKNOWN_NUMBER, "4008");
    let new = NewCase { call: Some(call), ..NewCase::new("complaint".into()) };
    let id = open(world, new);
    assert_eq!(case(world, id).content.number, UNKNOWN_NUMBER.parse().ok());
    world.caller_hangs_up(call);
    let list = CaseList::Number(UNKNOWN_NUMBER.parse().expect("a number"));
    assert_eq!(cases_in(world, list)[0].id, id);
    (id, world.call(UNKNOWN_NUMBER, "4008"))
}

#[test]
fn customer_created_in_a_call_gets_earlier_cases() {
    let mut world = world(site_with_outcomes());
    let (id, call) = unknown_repeat_caller(&mut world);
    let create = CrmChange::CreateForCall { call, profile: profile("", &[UNKNOWN_NUMBER]) };
    let Reply::Customer { id: customer, .. } = crm(&mut world, create.clone()) else {
        panic!("no customer was created");
    };
    assert_eq!(world.row(call).customer.as_ref(), Some(&customer));
    assert_eq!(case(&world, id).content.customer.as_ref(), Some(&customer));
    let list = CaseList::Number(UNKNOWN_NUMBER.parse().expect("a number"));
    assert!(cases_in(&world, list).is_empty(), "the case moved to the customer");
    let duplicate = crm(&mut world, create.clone());
    assert!(matches!(expect_rejection(&duplicate), Rejection::Conflict(_)), "{duplicate:?}");
    world.caller_hangs_up(call);
    let late = crm(&mut world, create);
    assert!(matches!(expect_rejection(&late), Rejection::NotFound(_)), "{late:?}");
}

#[test]
fn customer_added_later_gets_the_case_on_next_call() {
    let mut world = world(site_with_outcomes());
    let (id, _) = unknown_repeat_caller(&mut world);
    put(&mut world, profile("wang", &[UNKNOWN_NUMBER]));
    assert_eq!(case(&world, id).content.customer, None);
    world.call(UNKNOWN_NUMBER, "4008");
    assert_eq!(case(&world, id).content.customer, Some("wang".into()));
}

#[test]
fn case_from_an_unverified_number_is_not_linked() {
    let mut world = world(site_with_outcomes());
    let call = world.call(&format!("claims {UNKNOWN_NUMBER}"), "4008");
    let new = NewCase { call: Some(call), ..NewCase::new("complaint".into()) };
    let id = open(&mut world, new);
    put(&mut world, profile("wang", &[UNKNOWN_NUMBER]));
    world.call(UNKNOWN_NUMBER, "4008");
    assert_eq!(case(&world, id).content.customer, None);
}

#[test]
fn open_case_raises_the_callers_priority() {
    let mut site = site();
    let spec = CaseSpec { priority: 40, ..CaseSpec::default() };
    site.records.cases.insert("complaint".into(), spec);
    let mut world = world(site);
    let priority = |world: &mut World| {
        let call = world.call(LEE, "4009");
        let priority = world.row(call).priority;
        world.caller_hangs_up(call);
        priority
    };
    assert_eq!(priority(&mut world), 0);
    let id = open(&mut world, case_for_lee("complaint"));
    assert_eq!(priority(&mut world), 40);
    set_state(&mut world, id, CaseState::Closed);
    assert_eq!(priority(&mut world), 0);
}

#[test]
fn deleting_a_customer_deletes_their_cases() {
    let mut world = world(site());
    for _ in 0..30 {
        let id = open(&mut world, case_for_lee("enquiry"));
        set_state(&mut world, id, CaseState::Waiting);
    }
    let delete = || CrmChange::Delete { customer: "lee".into() };
    let mut batches = 0;
    while crm(&mut world, delete()) == Reply::More {
        batches += 1;
    }
    assert!(batches > 1, "deletion is batched");
    let remaining = rows_of(&world.replica.rows, &CASE_TABLES);
    assert!(remaining.is_empty(), "{remaining:?}");
}

#[test]
fn formulas_can_query_customer_cases() {
    let site = site();
    let mut world = world(site.clone());
    let product = RecordContent {
        kind: "product".into(),
        id: "WM-7".into(),
        customer: None,
        client: None,
        fields: [("model".to_owned(), "Washer 7".to_owned())].into(),
    };
    let expected = None;
    let content = product;
    crm(&mut world, CrmChange::PutRecord { content, expected });
    let closed = open(&mut world, case_for_lee("enquiry"));
    set_state(&mut world, closed, CaseState::Closed);
    world.advance(10);
    let fields = [("product".to_owned(), "WM-7".to_owned())].into();
    let new = case_for_lee("complaint");
    open(&mut world, NewCase { fields, ..new });
    let clock = site.clock(TimeMs(world.now));
    for (text, expected) in [
        ("count(case)", "2"),
        ("count(case, kind == \"complaint\" and open)", "1"),
        ("count(case, state == \"closed\")", "1"),
        ("last(case.product.model)", "\"Washer 7\""),
        ("last(case.owner)", "\"agent:amy\""),
        ("days_since(last_case)", "0"),
        ("count(case, due < today)", "0"),
    ] {
        let formula = Formula::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert!(formula.check(&site).is_empty(), "{text}");
        let rows = &world.replica.rows;
        let customer = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
        let required = RequiredFacts::for_formulas(&site, [&formula]);
        let facts = CustomerFacts::load(rows, &site, customer, &required);
        let value = formula.eval(&facts, &clock);
        assert_eq!(value.display(&clock), expected, "{text}");
    }
    let index = world.replica.rows.scan(Table::CaseIndex, &[], None, 1_000);
    assert!(index.iter().all(|(_, value)| value.is_empty()));
}

#[test]
fn corrected_clock_jump_leaves_no_case_overdue() {
    let mut world = world(site());
    open(&mut world, case_for_lee("complaint"));
    crate::cluster::clock::boot_a_year_ahead(&mut world);
    open(&mut world, case_for_lee("complaint"));
    crate::cluster::clock::step_back_a_year(&mut world);
    world.advance(HOUR);
    assert_eq!(case_counts(&world, "complaint"), (2, 0));
    world.advance(2 * DAY_MS);
    assert_eq!(case_counts(&world, "complaint"), (2, 2));
}
