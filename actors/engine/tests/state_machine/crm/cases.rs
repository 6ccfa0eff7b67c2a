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
use strowger_model::limits::{CASES_AT_ONCE, DAY_MS, NOTE_BYTES};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{OutcomeRule, SegmentSpec, Site};
use strowger_model::statistics::tally::Subject;
use strowger_model::time::TimeMs;

use crate::crm::customers::{LEE, crm, profile, put, rows_of};
use crate::harness::{World, agent_key, queue_key, refusal, site, tenant};
use crate::rows::Copy;

const HOUR: u64 = 3_600_000;
/// A number that belongs to no customer.
const UNKNOWN: &str = "+8613800138000";

const CASES: [Table; 4] = [Table::Case, Table::CaseIndex, Table::CaseSum, Table::History];

/// A site whose queues require an outcome; the `complaint` outcome opens a case.
pub fn house() -> Site {
    let mut site = site();
    site.workplace.outcomes = ["order", "complaint"].map(str::to_owned).to_vec();
    let opens = ("complaint".to_owned(), "complaint".into());
    site.workplace.cases = [opens].into();
    for queue in site.queues.values_mut() {
        queue.outcome = OutcomeRule::Forced;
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
pub fn talked(world: &mut World) -> CallId {
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.advance(60_000);
    world.leaves(call);
    call
}

pub fn for_lee(kind: &str) -> NewCase {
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

pub fn turn(world: &mut World, case: CaseId, state: CaseState) -> Reply {
    let state = Some(state);
    let wish = CaseEdit { case, state, ..CaseEdit::default() };
    edit(world, wish)
}

pub fn case(world: &World, id: CaseId) -> Case {
    read_case(&world.copy.rows, &tenant(), id).expect("the case exists")
}

pub fn cases_in(world: &World, list: CaseList) -> Vec<Case> {
    let search = CaseSearch { lists: vec![list], most: 1_000, look_at: 1_000, ..CaseSearch::default() };
    find_cases(&world.copy.rows, &tenant(), &search, |_| true).cases
}

/// The open and overdue counts for a case kind.
fn sum(world: &World, kind: &str) -> (u64, u64) {
    let key = (tenant(), kind.into());
    let sum = world.state(|state| state.case_sums.get(&key).cloned());
    sum.map_or((0, 0), |sum| (sum.open, sum.overdue))
}

fn told(world: &World, kind: &str) -> usize {
    let events = world.events();
    events.iter().filter(|event| event.kind == kind).count()
}

#[test]
fn end_of_a_talk_is_written_whole_or_not_at_all() {
    let mut world = world(house());
    let call = talked(&mut world);
    let written = |world: &World| {
        let mut tables = CASES.to_vec();
        tables.extend([Table::Cdr, Table::Interaction, Table::Agent]);
        rows_of(&world.copy.rows, &tables)
    };
    let end = || WrapUpSubmission {
        call,
        agent: Some(AgentId::from("amy")),
        outcome: Some("complaint".to_owned()),
        note: Some("it leaks".to_owned()),
        offer: None,
        case: Some(CaseChange::Open(NewCase::new("complaint".into()))),
        next: None,
        is_done: true,
    };
    let before = written(&world);
    let mut wrong = [end(), end(), end(), end(), end(), end()];
    wrong[0].outcome = Some("unheard".to_owned());
    wrong[1].note = Some("x".repeat(NOTE_BYTES + 1));
    wrong[2].case = Some(CaseChange::Open(NewCase::new("boat".into())));
    wrong[3].outcome = None;
    wrong[4].agent = Some(AgentId::from("bob"));
    // Nothing was offered.
    wrong[5].offer = Some(OfferResult::Taken);
    for wrong in wrong {
        let reply = crm(&mut world, CrmChange::EndTalk(Box::new(wrong.clone())));
        assert!(matches!(reply, Reply::Refused(_)), "{wrong:?}: {reply:?}");
        assert_eq!(written(&world), before, "{wrong:?} was partly applied");
    }

    let index = world.index;
    let reply = crm(&mut world, CrmChange::EndTalk(Box::new(end())));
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
    // The outcome opens no second case besides the agent's.
    assert_eq!(cases_in(&world, CaseList::All).len(), 1);
}

#[test]
fn cases_and_answers_sort_the_customer_at_once() {
    let mut site = house();
    let waits = Formula::parse("count(case, open) > 0").expect("a formula");
    site.standing.segments = vec![
        SegmentSpec { name: "waits".to_owned(), when: Some(waits), ..SegmentSpec::default() },
        SegmentSpec { name: "all".to_owned(), offer: "Offer the warranty".to_owned(), ..SegmentSpec::default() },
    ];
    let mut world = world(site);
    let segments = |world: &World| -> Vec<String> {
        let lee = read_customer(&world.copy.rows, &tenant(), &"lee".into()).expect("the customer exists");
        lee.standing.segments.into_iter().collect()
    };
    assert_eq!(segments(&world), ["all"]);
    let call = talked(&mut world);
    let end = WrapUpSubmission {
        call,
        agent: Some(AgentId::from("amy")),
        outcome: Some("complaint".to_owned()),
        note: None,
        offer: Some(OfferResult::Declined),
        case: None,
        next: None,
        is_done: true,
    };
    let reply = crm(&mut world, CrmChange::EndTalk(Box::new(end)));
    assert_eq!(reply, Reply::Done);
    let answer = world.cdr(call).summary.answer.expect("the offer result is stored");
    assert_eq!(answer.result, OfferResult::Declined);
    assert_eq!(segments(&world), ["all", "waits"], "the outcome opens a case");
    let id = cases_in(&world, CaseList::All)[0].id;
    turn(&mut world, id, CaseState::Closed);
    assert_eq!(segments(&world), ["all"]);
}

#[test]
fn outcome_dialled_at_a_phone_opens_one_case() {
    let mut world = world(house());
    // The customer's client has since been removed from the site.
    let mut lee = profile("lee", &[LEE]);
    lee.client = Some("gone".into());
    put(&mut world, lee);
    let call = talked(&mut world);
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
    assert_eq!(told(&world, "case.opened"), 1);
}

#[test]
fn outcome_adds_the_call_to_a_case_that_is_open() {
    for number in [LEE, UNKNOWN] {
        let mut world = world(house());
        let complains = |world: &mut World| {
            let call = world.call(number, "4008");
            world.agent_answers(call);
            world.advance(60_000);
            world.leaves(call);
            let end = WrapUpSubmission {
                call,
                agent: Some(AgentId::from("amy")),
                outcome: Some("complaint".to_owned()),
                note: None,
                offer: None,
                case: None,
                next: None,
                is_done: true,
            };
            assert_eq!(crm(world, CrmChange::EndTalk(Box::new(end))), Reply::Done);
            call
        };
        let complaints = |world: &World| cases_in(world, CaseList::Kind("complaint".into()));
        let repair = open(&mut world, for_lee("repair"));
        let calls = [complains(&mut world), complains(&mut world)];
        let found = complaints(&world);
        assert_eq!(found.len(), 1, "{number}: {found:?}");
        assert_eq!(found[0].calls, calls);
        assert!(case(&world, repair).calls.is_empty(), "another kind");
        turn(&mut world, found[0].id, CaseState::Closed);
        complains(&mut world);
        assert_eq!(told(&world, "case.opened"), 3, "the first one is closed");
    }
}

#[test]
fn case_of_a_call_that_is_over_knows_the_number() {
    let mut world = world(house());
    let call = Some(talked(&mut world));
    let new = NewCase::new("repair".into());
    let id = open(&mut world, NewCase { call, ..new });
    let content = case(&world, id).content;
    assert_eq!(content.number, LEE.parse().ok());
    assert_eq!(content.owner, Some(CaseOwner::Queue("support".into())));
}

#[test]
fn record_comes_with_contact_figures_and_forced_outcome() {
    for caller_leaves in [true, false] {
        let mut world = world(house());
        let call = world.call(LEE, "4008");
        world.agent_answers(call);
        world.advance(60_000);
        if caller_leaves {
            world.leaves(call);
        } else {
            let leg = world.far_leg(call);
            world.ends(call, leg, Cause::NORMAL);
        }
        let figure = world.figure("support");
        // The CDR and its side effects must be in one log entry, since the node could crash right after it.
        let mut copy = Copy::new();
        let mut entries = world.log.iter();
        let recorded = entries.any(|(meta, batch)| {
            copy.apply(*meta, batch);
            !rows_of(&copy.rows, &[Table::Cdr]).is_empty()
        });
        assert!(recorded, "the call wrote a CDR");
        assert_eq!(rows_of(&copy.rows, &[Table::Interaction]).len(), 1);
        let state = copy.state.read();
        let last = state.agents[&agent_key("amy")].workplace.last.clone();
        let last = last.expect("Amy's last call");
        assert!(last.call == call && last.awaits_outcome, "{last:?}");
        let key = (tenant(), Subject::Queue(queue_key("support").1));
        assert_eq!(state.figures[&key].tally, figure);
    }
}

#[test]
fn dates_are_told_once_and_after_a_takeover() {
    let mut world = world(site());
    let id = open(&mut world, for_lee("complaint"));
    assert_eq!(sum(&world, "complaint"), (1, 0));
    let due = case(&world, id).content.due.expect("a due date");
    assert_eq!(due, TimeMs(world.now + 2 * DAY_MS));
    world.advance(2 * DAY_MS - 4 * HOUR - 1);
    assert_eq!(told(&world, "case.reminder"), 0);
    world.advance(1);
    assert_eq!(told(&world, "case.reminder"), 1);
    // Simulate a leader failover.
    world.copy = Copy::restored(&world.copy.rows);
    world.advance(4 * HOUR - 1);
    assert_eq!(sum(&world, "complaint"), (1, 0));
    world.advance(1);
    assert_eq!(told(&world, "case.overdue"), 1);
    assert_eq!(sum(&world, "complaint"), (1, 1));
    let late = case(&world, id);
    assert!(late.is_overdue() && late.next_date().is_none());
    assert_eq!(late.first_date(), Some(due.before(4 * HOUR)));
    world.advance(HOUR);
    assert_eq!(told(&world, "case.overdue"), 1, "emitted only once");

    turn(&mut world, id, CaseState::Closed);
    assert_eq!(sum(&world, "complaint"), (0, 0));
    let again = turn(&mut world, id, CaseState::Open);
    assert_eq!(again, Reply::Case { id, version: 3 });
    let reopened = case(&world, id);
    assert_eq!((reopened.reopened, reopened.closed_at), (1, None));
    assert_eq!(reopened.content.due, Some(TimeMs(world.now + 2 * DAY_MS)));
    assert_eq!(sum(&world, "complaint"), (1, 0), "reopening sets a new due date");
}

#[test]
fn many_dates_at_once_are_told_in_portions() {
    let mut world = world(site());
    let many = CASES_AT_ONCE + 3;
    let due = Some(TimeMs(world.now + HOUR));
    for _ in 0..many {
        let new = for_lee("appointment");
        open(&mut world, NewCase { due, ..new });
    }
    world.advance(HOUR);
    assert_eq!(told(&world, "case.overdue"), many);
    let many = u64::try_from(many).expect("fits in u64");
    assert_eq!(sum(&world, "appointment"), (many, many));
}

#[test]
fn cases_of_an_owner_who_leaves_go_to_somebody_else() {
    let mut site = site();
    let spec = CaseSpec { owner: Some(CaseOwner::Queue("support".into())), ..CaseSpec::default() };
    site.records.cases.insert("recall".into(), spec);
    let mut world = world(site.clone());
    let amys = Some(CaseOwner::Agent("amy".into()));
    let many = CASES_AT_ONCE + 3;
    for _ in 0..many {
        let owner = amys.clone();
        let new = for_lee("recall");
        open(&mut world, NewCase { owner, ..new });
    }
    let closed = cases_in(&world, CaseList::Owner(amys.clone()))[0].id;
    turn(&mut world, closed, CaseState::Closed);
    site.agents.remove(&AgentId::from("amy"));
    assert_eq!(world.apply_site(site, 1), Reply::Site { version: 2 });
    world.advance(1);
    let left = cases_in(&world, CaseList::Owner(amys));
    let left: Vec<CaseId> = left.iter().map(|case| case.id).collect();
    assert_eq!(left, [closed], "closed cases are not reassigned");
    let queue = CaseOwner::Queue("support".into());
    let given = cases_in(&world, CaseList::Owner(Some(queue.clone())));
    assert_eq!(given.len(), many - 1);
    assert_eq!(told(&world, "case.assigned"), many - 1);
    turn(&mut world, closed, CaseState::Open);
    let owner = case(&world, closed).content.owner;
    assert_eq!(owner, Some(queue), "reopening reassigns the case");
}

#[test]
fn edits_of_a_case_are_checked_and_kept_apart() {
    let mut site = site();
    let steps = ["Check", "Answer"].map(|title| CaseStep { title: title.to_owned(), due: Some(SlaDuration::hours(3)) });
    let spec = CaseSpec { steps: steps.into(), ..CaseSpec::default() };
    site.records.cases.insert("recall".into(), spec);
    let mut world = world(site);
    let id = open(&mut world, for_lee("recall"));
    let wish = || CaseEdit { case: id, ..CaseEdit::default() };
    let step = Some(CaseStepTarget::Next);
    let stepped = edit(&mut world, CaseEdit { step, ..wish() });
    assert_eq!(stepped, Reply::Case { id, version: 2 });
    let note = "asked the workshop".to_owned();
    let noted = edit(&mut world, CaseEdit { note, ..wish() });
    assert_eq!(noted, Reply::Case { id, version: 2 });
    let written = case(&world, id);
    assert_eq!(written.content.step, "Answer");
    assert_eq!(written.step_due, Some(TimeMs(world.now + 3 * HOUR)));
    assert_eq!(written.notes.len(), 1);
    let mut wrong = [wish(), wish(), wish(), wish()];
    wrong[0].step = Some(CaseStepTarget::Next);
    wrong[1].due = Some(TimeMs(world.now));
    wrong[2].owner = Some(CaseOwner::Agent("zoe".into()));
    wrong[3].expected = Some(1);
    for wrong in wrong {
        let reply = edit(&mut world, wrong.clone());
        assert!(matches!(reply, Reply::Refused(_)), "{wrong:?}: {reply:?}");
    }
    let closed = CaseEdit {
        state: Some(CaseState::Closed),
        // Clears the callback.
        call_back: Some(TimeMs(0)),
        ..wish()
    };
    assert_eq!(edit(&mut world, closed), Reply::Case { id, version: 3 });
    let due = Some(TimeMs(world.now + HOUR));
    let late = edit(&mut world, CaseEdit { due, ..wish() });
    assert!(matches!(refusal(&late), Rejection::Conflict(_)), "{late:?}");
    world.advance(4 * HOUR);
    turn(&mut world, id, CaseState::Open);
    let again = case(&world, id).step_due;
    assert_eq!(again, Some(TimeMs(world.now + 3 * HOUR)), "reopening resets the step deadline");
}

#[test]
fn lists_have_the_earliest_date_first_and_go_on() {
    let mut world = world(site());
    let mut at = |hours: u64| {
        let due = Some(TimeMs(world.now + hours * HOUR));
        let new = for_lee("appointment");
        open(&mut world, NewCase { due, ..new })
    };
    let [late, early, over, other] = [at(9), at(3), at(1), at(5)];
    world.advance(10);
    turn(&mut world, over, CaseState::Closed);
    let lists = [CaseList::Customer("lee".into()), CaseList::Owner(Some(CaseOwner::Agent("amy".into())))];
    let mut search = CaseSearch { lists: lists.into(), most: 3, look_at: 100, ..CaseSearch::default() };
    let mut seen: Vec<CaseId> = Vec::new();
    loop {
        let found = find_cases(&world.copy.rows, &tenant(), &search, |_| true);
        seen.extend(found.cases.iter().map(|case| case.id));
        search.after = found.next;
        if search.after.is_none() {
            break;
        }
    }
    assert_eq!(seen, [early, other, late, over]);
    search.is_over = Some(true);
    let closed = find_cases(&world.copy.rows, &tenant(), &search, |_| true);
    assert_eq!(closed.cases.len(), 1);
    (search.is_over, search.look_at) = (None, 1);
    let first = find_cases(&world.copy.rows, &tenant(), &search, |_| false);
    assert!(first.cases.is_empty() && first.next.is_some(), "{first:?}");
}

#[test]
fn customer_who_becomes_known_gets_the_case_of_the_call() {
    let mut world = world(house());
    let call = world.call("+8613800138000", "4008");
    world.agent_answers(call);
    let new = NewCase { call: Some(call), ..NewCase::new("repair".into()) };
    let id = open(&mut world, new);
    assert_eq!(case(&world, id).content.customer, None);
    let customer = Some(CustomerId::from("lee"));
    crm(&mut world, CrmChange::Attach { call, customer });
    assert_eq!(case(&world, id).content.customer, Some("lee".into()));
}

/// An unknown caller complains, then calls again. Returns the case and the new call.
fn unknown_calls_again(world: &mut World) -> (CaseId, CallId) {
    let call = world.call(UNKNOWN, "4008");
    let new = NewCase { call: Some(call), ..NewCase::new("complaint".into()) };
    let id = open(world, new);
    assert_eq!(case(world, id).content.number, UNKNOWN.parse().ok());
    world.leaves(call);
    let list = CaseList::Number(UNKNOWN.parse().expect("a number"));
    assert_eq!(cases_in(world, list)[0].id, id);
    (id, world.call(UNKNOWN, "4008"))
}

#[test]
fn unknown_caller_gets_a_card_with_the_earlier_complaint() {
    let mut world = world(house());
    let (id, call) = unknown_calls_again(&mut world);
    let meet = CrmChange::Meet { call, profile: profile("", &[UNKNOWN]) };
    let Reply::Customer { id: made, .. } = crm(&mut world, meet.clone()) else {
        panic!("no customer was created");
    };
    assert_eq!(world.row(call).customer.as_ref(), Some(&made));
    assert_eq!(case(&world, id).content.customer.as_ref(), Some(&made));
    let list = CaseList::Number(UNKNOWN.parse().expect("a number"));
    assert!(cases_in(&world, list).is_empty(), "the case moved to the customer");
    let again = crm(&mut world, meet.clone());
    assert!(matches!(refusal(&again), Rejection::Conflict(_)), "{again:?}");
    world.leaves(call);
    let late = crm(&mut world, meet);
    assert!(matches!(refusal(&late), Rejection::NotFound(_)), "{late:?}");
}

#[test]
fn customer_on_the_list_since_the_complaint_gets_it_with_a_call() {
    let mut world = world(house());
    let (id, _) = unknown_calls_again(&mut world);
    put(&mut world, profile("wang", &[UNKNOWN]));
    assert_eq!(case(&world, id).content.customer, None);
    world.call(UNKNOWN, "4008");
    assert_eq!(case(&world, id).content.customer, Some("wang".into()));
}

#[test]
fn complaint_from_a_claimed_number_is_not_the_customers() {
    let mut world = world(house());
    let call = world.call(&format!("claims {UNKNOWN}"), "4008");
    let new = NewCase { call: Some(call), ..NewCase::new("complaint".into()) };
    let id = open(&mut world, new);
    put(&mut world, profile("wang", &[UNKNOWN]));
    world.call(UNKNOWN, "4008");
    assert_eq!(case(&world, id).content.customer, None);
}

#[test]
fn customer_with_an_open_case_is_served_before_others() {
    let mut site = site();
    let spec = CaseSpec { priority: 40, ..CaseSpec::default() };
    site.records.cases.insert("complaint".into(), spec);
    let mut world = world(site);
    let priority = |world: &mut World| {
        let call = world.call(LEE, "4009");
        let priority = world.row(call).priority;
        world.leaves(call);
        priority
    };
    assert_eq!(priority(&mut world), 0);
    let id = open(&mut world, for_lee("complaint"));
    assert_eq!(priority(&mut world), 40);
    turn(&mut world, id, CaseState::Closed);
    assert_eq!(priority(&mut world), 0);
}

#[test]
fn cases_go_with_their_customer() {
    let mut world = world(site());
    for _ in 0..30 {
        let id = open(&mut world, for_lee("enquiry"));
        turn(&mut world, id, CaseState::Waiting);
    }
    let delete = || CrmChange::Delete { customer: "lee".into() };
    let mut portions = 0;
    while crm(&mut world, delete()) == Reply::More {
        portions += 1;
    }
    assert!(portions > 1, "deletion is batched");
    let left = rows_of(&world.copy.rows, &CASES);
    assert!(left.is_empty(), "{left:?}");
}

#[test]
fn formulas_know_the_cases_of_a_customer() {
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
    let over = open(&mut world, for_lee("enquiry"));
    turn(&mut world, over, CaseState::Closed);
    world.advance(10);
    let fields = [("product".to_owned(), "WM-7".to_owned())].into();
    let new = for_lee("complaint");
    open(&mut world, NewCase { fields, ..new });
    let clock = site.clock(TimeMs(world.now));
    for (text, wanted) in [
        ("count(case)", "2"),
        ("count(case, kind == \"complaint\" and open)", "1"),
        ("count(case, state == \"closed\")", "1"),
        ("last(case.product.model)", "\"Washer 7\""),
        ("last(case.owner)", "\"agent:amy\""),
        ("days_since(last_case)", "0"),
        ("count(case, due < today)", "0"),
    ] {
        let formula = Formula::parse(text).unwrap_or_else(|fault| panic!("{text}: {fault}"));
        assert!(formula.check(&site).is_empty(), "{text}");
        let rows = &world.copy.rows;
        let customer = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
        let needs = RequiredFacts::for_formulas(&site, [&formula]);
        let facts = CustomerFacts::load(rows, &site, customer, &needs);
        let value = formula.eval(&facts, &clock);
        assert_eq!(value.display(&clock), wanted, "{text}");
    }
    let index = world.copy.rows.scan(Table::CaseIndex, &[], None, 1_000);
    assert!(index.iter().all(|(_, value)| value.is_empty()));
}

#[test]
fn cases_are_not_overdue_after_a_wrong_date_is_corrected() {
    let mut world = world(site());
    open(&mut world, for_lee("complaint"));
    crate::cluster::clock::boot_a_year_ahead(&mut world);
    open(&mut world, for_lee("complaint"));
    crate::cluster::clock::step_back_a_year(&mut world);
    world.advance(HOUR);
    assert_eq!(sum(&world, "complaint"), (2, 0));
    world.advance(2 * DAY_MS);
    assert_eq!(sum(&world, "complaint"), (2, 2));
}
