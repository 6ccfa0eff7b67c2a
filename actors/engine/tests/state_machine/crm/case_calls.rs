//! Callbacks scheduled on a case or at wrap-up. Each callback is a campaign task, and its result is recorded on the
//! case or call that scheduled it.

use strowger_model::command::{CrmChange, Reply, TaskChange, WrapUpSubmission};
use strowger_model::crm::case::{CaseChange, CaseEdit, CaseSpec, CaseState, NewCase};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::facts::{CustomerFacts, RequiredFacts};
use strowger_model::crm::formula::Formula;
use strowger_model::ids::{AgentId, CaseId, CustomerId};
use strowger_model::outbound::task::{NewTask, Task, TaskState, keys, tasks_by_index};
use strowger_model::time::TimeMs;

use crate::crm::cases::{case, case_for_lee, edit, open, set_state};
use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{START_MS, World, tenant};
use crate::outbound::tasks::{add, check_counts, complete_call, new_task, set_outcome, task, world_with};

const HOUR: u64 = 3_600_000;

/// Lee is a customer, and complaint callbacks use the `check` campaign.
fn world() -> World {
    let mut world = world_with(|site, _| {
        let spec = CaseSpec { campaign: Some("check".into()), ..CaseSpec::default() };
        site.records.cases.insert("complaint".into(), spec);
    });
    put(&mut world, profile("lee", &[LEE]));
    world
}

/// Opens a complaint as Amy, with a callback scheduled for `at`.
fn open_with_callback(world: &mut World, at: TimeMs) -> CaseId {
    let new = case_for_lee("complaint");
    let call_back = Some(at);
    open(world, NewCase { call_back, ..new })
}

/// The case's tasks, newest first.
fn tasks_of(world: &World, case: CaseId) -> Vec<Task> {
    let list = keys::by_case(&tenant(), case);
    tasks_by_index(&world.replica.rows, &tenant(), (&list, None), 9)
}

#[test]
fn case_callback_is_a_task_until_the_case_closes() {
    let mut world = world();
    let at = TimeMs(world.now + HOUR);
    let id = open_with_callback(&mut world, at);
    let first = tasks_of(&world, id);
    assert_eq!(first.len(), 1);
    let owner = AgentId::from("amy");
    assert_eq!((first[0].due, &first[0].agent), (at, &Some(owner)));

    let later = at.plus(HOUR);
    let change = CaseEdit { case: id, call_back: Some(later), ..CaseEdit::default() };
    edit(&mut world, change);
    let updated = tasks_of(&world, id);
    assert_eq!((updated.len(), updated[0].id, updated[0].due), (1, first[0].id, later));

    set_state(&mut world, id, CaseState::Closed);
    assert_eq!(tasks_of(&world, id)[0].state, TaskState::Done);
    assert_eq!(check_counts(&world).remaining(), 0);
}

#[test]
fn case_records_the_callback_and_its_follow_up() {
    let mut world = world();
    let at = TimeMs(world.now + HOUR);
    let id = open_with_callback(&mut world, at);
    world.advance(HOUR);
    world.register("1001", "desk", 3_600);
    let call = complete_call(&mut world);
    let updated = case(&world, id);
    assert_eq!((updated.calls.as_slice(), updated.content.call_back), (&[call][..], None));
    set_outcome(&mut world, call, "later");
    let next = tasks_of(&world, id)[0].due;
    assert!(next > TimeMs(world.now));
    assert_eq!(case(&world, id).content.call_back, Some(next));
    check_counts(&world);
}

#[test]
fn wrap_up_schedules_the_follow_up_call() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = complete_call(&mut world);
    let submission = |due: TimeMs| {
        let next = NewTask { due: Some(due), ..new_task(LEE) };
        CrmChange::SubmitWrapUp(Box::new(WrapUpSubmission {
            call,
            agent: Some(AgentId::from("amy")),
            outcome: Some("order".to_owned()),
            note: None,
            offer: None,
            case: None,
            next: Some(next),
            is_done: true,
        }))
    };
    let late = crm(&mut world, submission(TimeMs(START_MS)));
    assert!(matches!(late, Reply::Refused(_)), "{late:?}");
    assert_eq!(world.cdr(call).summary.outcome(), None, "nothing is written");
    let at = TimeMs(world.now + HOUR);
    assert_eq!(crm(&mut world, submission(at)), Reply::Done);
    assert_eq!(world.cdr(call).summary.outcome(), Some("order"));
    let rescheduled = task(&world, id);
    assert_eq!((rescheduled.state, rescheduled.due), (TaskState::Retry, at));
    assert_eq!(check_counts(&world).total(), 1, "the task is reused");
}

#[test]
fn callback_time_from_wrap_up_overrides_the_outcome_delay() {
    // Without an explicit callback time, the `later` outcome would reschedule the call for two days later. In the last
    // scenario, the agent also schedules a second call in addition to the case's callback.
    for (outcome, other) in [("order", None), ("later", None), ("later", Some(2 * HOUR))] {
        let mut world = world();
        let first = TimeMs(world.now + HOUR);
        let id = open_with_callback(&mut world, first);
        world.advance(HOUR);
        world.register("1001", "desk", 3_600);
        let call = complete_call(&mut world);
        let next = TimeMs(world.now + HOUR);
        let other = other.map(|after| TimeMs(world.now + after));
        let edit = CaseEdit { case: id, call_back: Some(next), ..CaseEdit::default() };
        let submission = WrapUpSubmission {
            call,
            agent: Some(AgentId::from("amy")),
            outcome: Some(outcome.to_owned()),
            note: None,
            offer: None,
            case: Some(CaseChange::Edit(edit)),
            next: other.map(|at| NewTask { due: Some(at), ..new_task(LEE) }),
            is_done: true,
        };
        let reply = crm(&mut world, CrmChange::SubmitWrapUp(Box::new(submission)));
        assert!(matches!(reply, Reply::Case { .. }), "{reply:?}");
        let tasks = tasks_of(&world, id);
        let open = tasks.iter().filter(|task| task.state.is_open());
        let due: Vec<TimeMs> = open.map(|task| task.due).collect();
        let expected: Vec<TimeMs> = std::iter::once(next).chain(other).collect();
        assert_eq!(due, expected, "{outcome}");
        assert_eq!(case(&world, id).content.call_back, Some(next), "{outcome}");
        check_counts(&world);
    }
}

#[test]
fn formulas_can_query_customer_tasks() {
    let mut world = world();
    let customer = Some(CustomerId::from("lee"));
    let new = NewTask { customer, number: None, ..new_task(LEE) };
    crm(&mut world, CrmChange::Task(TaskChange::Add(new)));
    let site = world.state(|state| state.site(&tenant()).cloned());
    let site = site.expect("an applied site");
    let clock = site.clock(TimeMs(world.now));
    for (text, expected) in [
        ("count(task, open and campaign == \"check\")", "1"),
        ("count(task, reached or calls > 0)", "0"),
        ("days_since(last_task)", "0"),
    ] {
        let formula = Formula::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert!(formula.check(&*site).is_empty(), "{text}");
        let rows = &world.replica.rows;
        let lee = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
        let required = RequiredFacts::for_formulas(&site, [&formula]);
        let facts = CustomerFacts::load(rows, &site, lee, &required);
        let value = formula.eval(&facts, &clock);
        assert_eq!(value.display(&clock), expected, "{text}");
    }
}
