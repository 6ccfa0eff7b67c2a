//! Callbacks scheduled on a case or at wrap-up. Each is a task, and its result is recorded where it was scheduled.

use strowger_model::command::{CrmChange, Reply, TaskChange, WrapUpSubmission};
use strowger_model::crm::case::{CaseChange, CaseEdit, CaseSpec, CaseState, NewCase};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::facts::{CustomerFacts, RequiredFacts};
use strowger_model::crm::formula::Formula;
use strowger_model::ids::{AgentId, CaseId, CustomerId};
use strowger_model::outbound::task::{NewTask, Task, TaskState, keys, tasks_by_index};
use strowger_model::time::TimeMs;

use crate::crm::cases::{case, edit, for_lee, open, turn};
use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{BEGIN, World, tenant};
use crate::outbound::tasks::{add, check_counts, choose, talked, task, wish, world_with};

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
fn promised(world: &mut World, at: TimeMs) -> CaseId {
    let new = for_lee("complaint");
    let call_back = Some(at);
    open(world, NewCase { call_back, ..new })
}

/// The case's tasks, newest first.
fn tasks_of(world: &World, case: CaseId) -> Vec<Task> {
    let list = keys::by_case(&tenant(), case);
    tasks_by_index(&world.copy.rows, &tenant(), (&list, None), 9)
}

#[test]
fn a_promised_call_is_a_task_until_the_case_is_closed() {
    let mut world = world();
    let at = TimeMs(world.now + HOUR);
    let id = promised(&mut world, at);
    let first = tasks_of(&world, id);
    assert_eq!(first.len(), 1);
    let owner = AgentId::from("amy");
    assert_eq!((first[0].due, &first[0].agent), (at, &Some(owner)));

    let later = at.plus(HOUR);
    let change = CaseEdit { case: id, call_back: Some(later), ..CaseEdit::default() };
    edit(&mut world, change);
    let now = tasks_of(&world, id);
    assert_eq!((now.len(), now[0].id, now[0].due), (1, first[0].id, later));

    turn(&mut world, id, CaseState::Closed);
    assert_eq!(tasks_of(&world, id)[0].state, TaskState::Done);
    assert_eq!(check_counts(&world).remaining(), 0);
}

#[test]
fn a_call_for_a_case_is_noted_there_with_the_next_one() {
    let mut world = world();
    let at = TimeMs(world.now + HOUR);
    let id = promised(&mut world, at);
    world.advance(HOUR);
    world.register("1001", "desk", 3_600);
    let call = talked(&mut world);
    let called = case(&world, id);
    assert_eq!((called.calls.as_slice(), called.content.call_back), (&[call][..], None));
    choose(&mut world, call, "later");
    let next = tasks_of(&world, id)[0].due;
    assert!(next > TimeMs(world.now));
    assert_eq!(case(&world, id).content.call_back, Some(next));
    check_counts(&world);
}

#[test]
fn the_next_call_is_written_with_the_end_of_the_talk() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = talked(&mut world);
    let end = |due: TimeMs| {
        let next = NewTask { due: Some(due), ..wish(LEE) };
        CrmChange::EndTalk(Box::new(WrapUpSubmission {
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
    let late = crm(&mut world, end(TimeMs(BEGIN)));
    assert!(matches!(late, Reply::Refused(_)), "{late:?}");
    assert_eq!(world.cdr(call).summary.outcome(), None, "nothing is written");
    let at = TimeMs(world.now + HOUR);
    assert_eq!(crm(&mut world, end(at)), Reply::Done);
    assert_eq!(world.cdr(call).summary.outcome(), Some("order"));
    let again = task(&world, id);
    assert_eq!((again.state, again.due), (TaskState::Again, at));
    assert_eq!(check_counts(&world).total(), 1, "the task is reused");
}

#[test]
fn time_promised_at_the_end_of_a_talk_counts() {
    // On its own, the `later` outcome would reschedule in two days. In the last case the agent also schedules a second
    // call besides the case's callback.
    for (outcome, other) in [("order", None), ("later", None), ("later", Some(2 * HOUR))] {
        let mut world = world();
        let first = TimeMs(world.now + HOUR);
        let id = promised(&mut world, first);
        world.advance(HOUR);
        world.register("1001", "desk", 3_600);
        let call = talked(&mut world);
        let next = TimeMs(world.now + HOUR);
        let other = other.map(|after| TimeMs(world.now + after));
        let edit = CaseEdit { case: id, call_back: Some(next), ..CaseEdit::default() };
        let end = WrapUpSubmission {
            call,
            agent: Some(AgentId::from("amy")),
            outcome: Some(outcome.to_owned()),
            note: None,
            offer: None,
            case: Some(CaseChange::Edit(edit)),
            next: other.map(|at| NewTask { due: Some(at), ..wish(LEE) }),
            is_done: true,
        };
        let reply = crm(&mut world, CrmChange::EndTalk(Box::new(end)));
        assert!(matches!(reply, Reply::Case { .. }), "{reply:?}");
        let tasks = tasks_of(&world, id);
        let open = tasks.iter().filter(|task| task.state.is_open());
        let due: Vec<TimeMs> = open.map(|task| task.due).collect();
        let wanted: Vec<TimeMs> = std::iter::once(next).chain(other).collect();
        assert_eq!(due, wanted, "{outcome}");
        assert_eq!(case(&world, id).content.call_back, Some(next), "{outcome}");
        check_counts(&world);
    }
}

#[test]
fn formulas_know_the_tasks_of_a_customer() {
    let mut world = world();
    let customer = Some(CustomerId::from("lee"));
    let new = NewTask { customer, number: None, ..wish(LEE) };
    crm(&mut world, CrmChange::Task(TaskChange::Add(new)));
    let site = world.state(|state| state.site(&tenant()).cloned());
    let site = site.expect("an applied site");
    let clock = site.clock(TimeMs(world.now));
    for (text, wanted) in [
        ("count(task, open and campaign == \"check\")", "1"),
        ("count(task, reached or calls > 0)", "0"),
        ("days_since(last_task)", "0"),
    ] {
        let formula = Formula::parse(text).unwrap_or_else(|fault| panic!("{text}: {fault}"));
        assert!(formula.check(&*site).is_empty(), "{text}");
        let rows = &world.copy.rows;
        let lee = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
        let needs = RequiredFacts::for_formulas(&site, [&formula]);
        let facts = CustomerFacts::load(rows, &site, lee, &needs);
        let value = formula.eval(&facts, &clock);
        assert_eq!(value.display(&clock), wanted, "{text}");
    }
}
