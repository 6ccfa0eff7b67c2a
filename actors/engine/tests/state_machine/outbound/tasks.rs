//! Campaign tasks: an agent takes the next task, the customer is dialled once, and the call's outcome determines
//! whether the task is retried.
//!
//! Invariant: no customer is dialled outside calling hours, too often, twice concurrently, or after opting out.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use strowger_model::acd::agent::AgentState;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{
    Action, Command, CrmChange, NewOptOut, Rejection, Reply, SiteApply, TaskBatch, TaskChange, TaskReply,
};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, CampaignName, CaseId, HoursName, LegId, TaskId};
use strowger_model::number::E164;
use strowger_model::outbound::campaign::{ListScan, TaskCounts};
use strowger_model::outbound::task::{NewTask, Task, TaskState, keys, read_opt_out, read_task};
use strowger_model::pbx::business_hours::{HoursSpec, OpenTimes};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{CampaignSpec, ClientSpec, DiallingMode, RateSpec, Retry, Site};
use strowger_model::time::TimeMs;
use strowger_state::outbound::dialer::next_task_due;

use crate::crm::customers::{crm, profile, put};
use crate::harness::{START_MS, World, expect_rejection, site, tenant};
use crate::proptest_config::cases;
use crate::rows::Replica;

const LEE: &str = "+861062345678";
const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Calling hours that cover the first ten hours of each day, counted from `START_MS`.
pub fn office_hours() -> OpenTimes {
    let days = (0..60).map(|day| TimeMs(START_MS + day * DAY));
    OpenTimes {
        name: HoursName::from("office"),
        until: TimeMs(START_MS + 60 * DAY),
        open: days.map(|begin| (begin, begin.plus(10 * HOUR))).collect(),
    }
}

fn campaign() -> CampaignSpec {
    let retry = [("later", Retry::After(2 * DAY)), ("no interest", Retry::Never)];
    CampaignSpec {
        queue: Some("support".into()),
        hours: "office".into(),
        attempts: 2,
        pause_ms: HOUR,
        retry: retry.map(|(name, retry)| (name.to_owned(), retry)).into(),
        ..CampaignSpec::default()
    }
}

pub fn world_with(change: impl FnOnce(&mut Site, &mut CampaignSpec)) -> World {
    let (mut site, mut campaign) = (site(), campaign());
    site.hours.insert("office".into(), HoursSpec::default());
    let outcomes = ["order", "later", "no interest"];
    site.desktop.outcomes = outcomes.map(str::to_owned).to_vec();
    change(&mut site, &mut campaign);
    site.records.campaigns.insert("check".into(), campaign);
    let mut world = World::new();
    let reply = world.propose(Command::SiteApply(SiteApply {
        site: site.into(),
        text: String::new(),
        base: 1,
        secrets: Vec::new(),
        times: vec![office_hours()],
    }));
    assert_eq!(reply, Reply::Site { version: 2 });
    for (extension, agent) in [("1001", "amy"), ("1002", "bob")] {
        world.register(extension, "desk", 3_600);
        world.sign_in(agent);
    }
    world
}

fn world() -> World {
    world_with(|_, _| {})
}

pub fn change(world: &mut World, change: TaskChange) -> Reply {
    let reply = world.propose(Command::Crm { id: String::new(), tenant: tenant(), change: CrmChange::Task(change) });
    world.run();
    reply
}

pub fn new_task(number: &str) -> NewTask {
    NewTask {
        campaign: CampaignName::from("check"),
        customer: None,
        number: Some(number.parse().expect("a number")),
        due: None,
        case: None,
        agent: None,
        reason: "two years old".to_owned(),
        data: Default::default(),
    }
}

pub fn add(world: &mut World, number: &str) -> TaskId {
    add_task(world, new_task(number))
}

fn add_task(world: &mut World, request: NewTask) -> TaskId {
    match change(world, TaskChange::Add(request)) {
        Reply::Task(TaskReply::Created { task, .. }) => task,
        other => panic!("{other:?}"),
    }
}

/// The request that the dialer sends to assign the next task to an idle agent.
fn auto_dial_next(agent: &str) -> TaskChange {
    TaskChange::Next { agent: AgentId::from(agent), campaign: None, is_auto_dialled: true }
}

fn request_next_task(world: &mut World, agent: &str) -> Reply {
    let next = TaskChange::Next { agent: AgentId::from(agent), campaign: None, is_auto_dialled: false };
    change(world, next)
}

pub fn start_task(world: &mut World, agent: &str) -> CallId {
    match request_next_task(world, agent) {
        Reply::Task(TaskReply::Started { call, .. }) => call,
        other => panic!("{agent}: {other:?}"),
    }
}

fn opt_out(world: &mut World, number: &str) {
    let request = NewOptOut { number: number.parse().expect("a number"), reason: String::new(), call: None };
    assert_eq!(change(world, TaskChange::OptOut(vec![request])), Reply::Done);
}

pub fn task(world: &World, id: TaskId) -> Task {
    read_task(&world.replica.rows, &tenant(), id).expect("stored task")
}

fn task_state(world: &World, id: TaskId) -> &'static str {
    task(world, id).state.as_str()
}

/// Answers the agent's leg at `extension`.
pub fn answer_agent_leg(world: &mut World, call: CallId, extension: &str) {
    let leg = world.leg_at(call, &format!("sip:{extension}@desk"));
    world.answer_leg(call, leg);
}

pub fn customer_leg(world: &World, call: CallId) -> LegId {
    world.leg(call, |role| matches!(role, LegRole::Trunk(..))).id
}

/// Runs Amy's next task as an answered one-minute call.
pub fn complete_call(world: &mut World) -> CallId {
    let call = start_task(world, "amy");
    answer_agent_leg(world, call, "1001");
    let leg = customer_leg(world, call);
    world.answer_leg(call, leg);
    world.advance(MINUTE);
    world.end_leg(call, leg, Cause::NORMAL);
    assert!(!world.is_live(call));
    call
}

pub fn set_outcome(world: &mut World, call: CallId, outcome: &str) {
    let reply =
        world.act(Action::Outcome { call, agent: Some(AgentId::from("amy")), outcome: outcome.to_owned(), note: None });
    assert_eq!(reply, Reply::Done);
}

/// Recomputes the counts from the task rows, and asserts that the index matches those rows exactly.
fn recount(world: &World) -> TaskCounts {
    let rows = &world.replica.rows;
    let tasks = rows.scan(Table::Task, &keys::tasks(&tenant()), None, usize::MAX);
    let tasks = tasks.iter().map(|(_, row)| decode_row::<Task>(row).expect("a task"));
    let tasks: Vec<Task> = tasks.collect();
    let mut counts = TaskCounts::default();
    let mut index = BTreeSet::new();
    for task in &tasks {
        counts.add(task);
        index.extend(keys::index_rows(task));
    }
    let found = rows.scan(Table::TaskIndex, &[], None, usize::MAX);
    let found: BTreeSet<Vec<u8>> = found.into_iter().map(|(key, _)| key).collect();
    assert_eq!(found, index, "index rows of tasks");
    counts
}

pub fn check_counts(world: &World) -> TaskCounts {
    let key = (tenant(), CampaignName::from("check"));
    let row = world.state(|state| state.campaigns.get(&key).cloned());
    let counts = row.map(|row| row.counts).unwrap_or_default();
    assert_eq!(counts, recount(world));
    counts
}

#[test]
fn outcome_determines_the_next_task_state() {
    for (outcome, state, due) in [
        (None, "done", None),
        (Some("order"), "done", None),
        (Some("later"), "again", Some(2 * DAY)),
        (Some("no interest"), "never", None),
    ] {
        let mut world = world();
        let id = add(&mut world, LEE);
        let call = complete_call(&mut world);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        let ended = world.now;
        if let Some(outcome) = outcome {
            set_outcome(&mut world, call, outcome);
        }
        let task = task(&world, id);
        assert_eq!(task.state.as_str(), state, "{outcome:?}");
        if let Some(due) = due {
            assert_eq!(task.due, TimeMs(ended + due));
        }
        let attempt = task.attempts.first().expect("one attempt");
        assert_eq!((attempt.call, attempt.agent.as_str()), (call, "amy"));
        assert_eq!(attempt.disposition, Some(Disposition::Answered));
        assert_eq!(attempt.outcome.as_deref(), outcome);
        let number = LEE.parse().expect("a number");
        let is_opted_out = read_opt_out(&world.replica.rows, &tenant(), number).is_some();
        assert_eq!(is_opted_out, state == "never");
        assert_eq!(check_counts(&world).reached, 1);
        assert_eq!(world.cdr(call).agent, Some(AgentId::from("amy")));
    }
}

#[test]
fn unanswered_task_stops_at_the_attempt_limit() {
    let mut world = world();
    let id = add(&mut world, LEE);
    for attempt in 1..=2 {
        let call = start_task(&mut world, "amy");
        answer_agent_leg(&mut world, call, "1001");
        let leg = customer_leg(&world, call);
        world.end_leg(call, leg, Cause::from_status(486));
        assert_eq!(task(&world, id).attempts.len(), attempt);
        let reply = request_next_task(&mut world, "amy");
        assert!(matches!(expect_rejection(&reply), Rejection::NoTaskDue(_)), "{reply:?}");
        world.register("1001", "desk", 3_600);
        world.advance(HOUR);
        world.register("1001", "desk", 3_600);
    }
    assert_eq!(task_state(&world, id), "done");
    assert_eq!(check_counts(&world).remaining(), 0);
}

#[test]
fn failover_neither_loses_a_task_nor_dials_twice() {
    // The node fails before the agent answers, while the customer's phone rings, or while the call is bridged.
    for phase in 0..3 {
        let mut world = world();
        let id = add(&mut world, LEE);
        let call = start_task(&mut world, "amy");
        if phase > 0 {
            answer_agent_leg(&mut world, call, "1001");
        }
        if phase > 1 {
            let leg = customer_leg(&world, call);
            world.answer_leg(call, leg);
        }
        world.node_down(world.row(call).owner.0, 1);
        world.reconcile();
        match phase {
            0 => {
                assert_eq!(task_state(&world, id), "dialling");
                answer_agent_leg(&mut world, call, "1001");
                customer_leg(&world, call);
            }
            1 => {
                assert!(!world.is_live(call));
                assert_eq!(world.cdr(call).disposition, Disposition::NodeLost);
                assert_eq!(task_state(&world, id), "again");
                let reply = request_next_task(&mut world, "amy");
                assert!(matches!(expect_rejection(&reply), Rejection::NoTaskDue(_)), "{reply:?}");
            }
            _ => {
                assert_eq!(world.call_state(call), "bridged");
                world.caller_hangs_up(call);
                assert_eq!(task_state(&world, id), "done");
            }
        }
        check_counts(&world);
        let restored = Replica::restored(&world.replica.rows);
        assert_eq!(restored.state.read().campaigns.len(), 1);
    }
}

#[test]
fn agent_rejection_does_not_count_as_an_attempt() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = start_task(&mut world, "amy");
    let agent_leg = world.leg_at(call, "sip:1001@desk");
    world.end_leg(call, agent_leg, Cause::from_status(486));
    let task = task(&world, id);
    assert_eq!((task.state, task.attempts.len(), task.tries), (TaskState::Due, 0, 0));
    start_task(&mut world, "bob");
    check_counts(&world);
}

#[test]
fn opt_out_stops_dialling() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = start_task(&mut world, "amy");
    answer_agent_leg(&mut world, call, "1001");
    opt_out(&mut world, LEE);
    assert!(!world.is_live(call), "the customer's phone stops ringing");
    assert_eq!(task_state(&world, id), "never");
    let reply = change(&mut world, TaskChange::Add(new_task(LEE)));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    let number = LEE.parse().expect("a number");
    assert_eq!(change(&mut world, TaskChange::OptIn { number }), Reply::Done);
    add(&mut world, LEE);
    check_counts(&world);
}

#[test]
fn waiting_callers_take_priority_over_tasks() {
    let mut world = world();
    add(&mut world, LEE);
    complete_call(&mut world);
    add(&mut world, "+861062345679");
    // Bob has the first caller, and Amy is in wrap-up.
    let first = world.call("anonymous", "4008");
    world.agent_answers(first);
    world.call("anonymous", "4008");
    let reply = request_next_task(&mut world, "amy");
    assert_eq!(expect_rejection(&reply), &Rejection::CallersWaiting(1));
}

#[test]
fn feature_code_dials_the_next_task() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = world.call("1001", "*10");
    assert_eq!(task_state(&world, id), "dialling");
    let leg = customer_leg(&world, call);
    world.answer_leg(call, leg);
    world.caller_hangs_up(call);
    assert_eq!(task_state(&world, id), "done");
    // No task is left, so the call ends after the result announcement.
    let call = world.call("1002", "*10");
    assert!(!world.is_live(call));
    check_counts(&world);
}

#[test]
fn personal_callback_is_initially_reserved_for_its_agent() {
    let mut world = world();
    let callback = NewTask { agent: Some(AgentId::from("amy")), case: Some(CaseId(1)), ..new_task(LEE) };
    change(&mut world, TaskChange::Add(callback));
    let reply = request_next_task(&mut world, "bob");
    assert!(matches!(expect_rejection(&reply), Rejection::NoTaskDue(_)));
    world.advance(HOUR);
    world.register("1002", "desk", 3_600);
    start_task(&mut world, "bob");
}

#[test]
fn progressive_campaign_assigns_tasks_to_idle_agents() {
    let mut world = world_with(|_, campaign| campaign.dialling_mode = DiallingMode::Progressive);
    let id = add(&mut world, LEE);
    let eligible_agents = |world: &World| {
        let agents = world.state(|state| state.agents.keys().cloned().collect::<Vec<_>>());
        let due = agents.iter().filter(|agent| {
            let campaigns = world.state(|state| state.dialable_campaigns(agent));
            next_task_due(&world.replica.rows, agent, &campaigns).is_some_and(|due| due <= TimeMs(world.now))
        });
        due.map(|(_, agent)| agent.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(eligible_agents(&world), ["amy", "bob"]);
    let reply = change(&mut world, auto_dial_next("amy"));
    assert!(matches!(reply, Reply::Task(TaskReply::Started { .. })));
    // A duplicate from a node that has not yet seen the first command.
    assert!(matches!(expect_rejection(&change(&mut world, auto_dial_next("amy"))), Rejection::Conflict(_)));
    assert_eq!(task_state(&world, id), "dialling");
    assert_eq!(eligible_agents(&world), Vec::<String>::new());
}

#[test]
fn agent_is_paused_after_consecutive_missed_dialler_calls() {
    let mut world = world_with(|_, campaign| campaign.dialling_mode = DiallingMode::Progressive);
    add(&mut world, LEE);
    // Answering the third call resets the count of consecutive misses.
    for is_answered in [false, false, true, false, false, false] {
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let reply = change(&mut world, auto_dial_next("amy"));
        let Reply::Task(TaskReply::Started { call, .. }) = reply else {
            panic!("{reply:?}");
        };
        if is_answered {
            answer_agent_leg(&mut world, call, "1001");
            world.caller_hangs_up(call);
            add(&mut world, "+861062345679");
        } else {
            let agent_leg = world.leg_at(call, "sip:1001@desk");
            world.end_leg(call, agent_leg, Cause::from_status(486));
        }
    }
    assert_eq!(world.agent("amy"), AgentState::Paused);
}

#[test]
fn late_outcome_does_not_reopen_a_dropped_task() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = complete_call(&mut world);
    let reason = "a mistake".to_owned();
    assert_eq!(change(&mut world, TaskChange::Drop { task: id, reason }), Reply::Done);
    set_outcome(&mut world, call, "later");
    assert_eq!(task_state(&world, id), "done");
    check_counts(&world);
}

#[test]
fn each_case_gets_its_own_task() {
    let mut world = world();
    let case_task = |case: u64, hours: u64| NewTask {
        case: Some(CaseId(case)),
        due: Some(TimeMs(START_MS + hours * HOUR)),
        ..new_task(LEE)
    };
    let plain = add(&mut world, LEE);
    assert_eq!(add_task(&mut world, case_task(1, 1)), plain);
    let second = add_task(&mut world, case_task(2, 2));
    assert_ne!(second, plain);
    // Reschedule the callback for the first case.
    assert_eq!(add_task(&mut world, case_task(1, 3)), plain);
    assert_eq!(task(&world, plain).due, TimeMs(START_MS + 3 * HOUR));
    assert_eq!(add(&mut world, LEE), second, "the newest open task is reused");
    check_counts(&world);
}

#[test]
fn callback_added_during_a_call_gets_a_new_task() {
    let mut world = world();
    let id = add(&mut world, LEE);
    start_task(&mut world, "amy");
    let callback = NewTask { case: Some(CaseId(1)), ..new_task(LEE) };
    assert_ne!(add_task(&mut world, callback), id);
    // No other agent may dial the customer meanwhile.
    assert!(matches!(expect_rejection(&request_next_task(&mut world, "bob")), Rejection::NoTaskDue(_)));
}

#[test]
fn list_rule_adds_a_customer_only_once() {
    let mut world = world();
    let mut scanned = 0;
    let mut run_scan = |world: &mut World| {
        scanned += 1;
        let request = NewTask { customer: Some("lee".into()), number: None, ..new_task(LEE) };
        let scan = ListScan { started_at: TimeMs(START_MS), scanned, ..ListScan::default() };
        let batch = TaskBatch {
            campaign: CampaignName::from("check"),
            tasks: vec![request],
            scan: Some(scan),
            skip_reached: false,
        };
        match change(world, TaskChange::List(batch)) {
            Reply::Task(TaskReply::Listed { created, known, refused, .. }) => (created, known, refused.len()),
            other => panic!("{other:?}"),
        }
    };
    put(&mut world, profile("lee", &[]));
    assert_eq!(run_scan(&mut world), (0, 0, 1), "there is no number");
    put(&mut world, profile("lee", &[LEE]));
    assert_eq!(run_scan(&mut world), (1, 0, 0));
    complete_call(&mut world);
    assert_eq!(run_scan(&mut world), (0, 1, 0));
    let key = (tenant(), CampaignName::from("check"));
    let scan = world.state(|state| state.campaigns[&key].scan.clone());
    assert_eq!(scan.map(|scan| scan.created), Some(1));
    // Deleting the customer removes the tasks; only the counts remain.
    let delete = || CrmChange::Delete { customer: "lee".into() };
    while crm(&mut world, delete()) == Reply::More {}
    assert_eq!(recount(&world).total(), 0);
}

#[test]
fn spend_limit_on_one_number_does_not_block_others() {
    // A spending limit applies, and there is no rate for Germany.
    let mut world = world_with(|site, _| {
        for phone in site.extensions.values_mut() {
            phone.limits.cost_per_day = Some(1_000_000);
        }
        let prefix = "+86".to_owned();
        site.tariff.rates = vec![RateSpec { prefix, per_minute: 1 }];
    });
    let unrated = add(&mut world, "+4930123456");
    let rated = add(&mut world, LEE);
    start_task(&mut world, "amy");
    assert_eq!((task_state(&world, unrated), task_state(&world, rated)), ("due", "dialling"));
    check_counts(&world);
}

#[test]
fn client_at_its_limit_does_not_block_other_campaigns() {
    let mut world = world_with(|site, campaign| {
        let mut acme = ClientSpec::default();
        acme.limits.calls = Some(0);
        site.clients.insert("acme".into(), acme);
        let other = CampaignSpec { position: 1, ..campaign.clone() };
        site.records.campaigns.insert("other".into(), other);
        campaign.client = Some("acme".into());
    });
    add(&mut world, LEE);
    let reply = request_next_task(&mut world, "amy");
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    let other = NewTask { campaign: CampaignName::from("other"), ..new_task("+861062345679") };
    let other = add_task(&mut world, other);
    start_task(&mut world, "amy");
    assert_eq!(task_state(&world, other), "dialling");
}

#[test]
fn old_tasks_are_pruned_but_counts_remain() {
    let mut world = world();
    let old = add(&mut world, LEE);
    add(&mut world, "+861062345679");
    let reason = String::new();
    change(&mut world, TaskChange::Drop { task: old, reason });
    world.now += 179 * DAY;
    world.propose(Command::Tick);
    assert_eq!(recount(&world).total(), 2, "nothing is pruned early");
    world.now += 2 * DAY;
    world.propose(Command::Tick);
    assert_eq!(recount(&world).total(), 1);
    let key = (tenant(), CampaignName::from("check"));
    let counts = world.state(|state| state.campaigns[&key].counts);
    assert_eq!((counts.due, counts.done), (1, 1));
}

/// Phone numbers for the property test.
const NUMBERS: [&str; 4] = ["+861062345678", "+861062345679", "+861062345680", "+861062345681"];

/// Drives the property test and tracks the calls placed so far.
#[derive(Default)]
struct DialChecker {
    /// Campaign calls by customer leg.
    dialled: BTreeMap<LegId, CallId>,
    attempts: BTreeMap<TaskId, BTreeSet<CallId>>,
    incarnations: BTreeMap<u64, u64>,
}

impl DialChecker {
    /// Checks the invariants for legs dialled since the last check.
    fn check(&mut self, world: &World) {
        let calls = world.state(|state| state.calls.values().cloned().collect::<Vec<_>>());
        let mut ringing: BTreeSet<E164> = BTreeSet::new();
        for call in calls {
            let Some(task) = call.task.clone() else {
                continue;
            };
            let trunk_legs = call.legs.iter().filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
            for leg in trunk_legs {
                assert!(!leg.is_live() || ringing.insert(task.number), "{} is dialled twice", task.number);
                if self.dialled.insert(leg.id, call.id).is_some() {
                    continue;
                }
                let time_of_day = (leg.started_at.0 - START_MS) % DAY;
                assert!(time_of_day < 10 * HOUR, "dialled outside calling hours");
                let opted_out = read_opt_out(&world.replica.rows, &tenant(), task.number);
                let opted_out = opted_out.is_some_and(|row| row.at < leg.started_at);
                assert!(!opted_out, "{} has opted out", task.number);
                let attempts = self.attempts.entry(task.id).or_default();
                attempts.insert(call.id);
                assert!(attempts.len() <= 2, "{} is called too often", task.id);
            }
        }
    }

    fn act(&mut self, world: &mut World, step: u8) {
        let (action, index) = (step / 8, usize::from(step % 8));
        let number = NUMBERS[index % NUMBERS.len()];
        let (agent, extension) = [("amy", "1001"), ("bob", "1002")][index % 2];
        let call = world.state(|state| {
            let mut campaign_calls = state.calls.values().filter(|call| call.task.is_some());
            campaign_calls.nth(index % 2).map(|call| call.id)
        });
        match (action, call) {
            (0..=3, _) => drop(change(world, TaskChange::Add(new_task(number)))),
            (4..=11, _) => {
                world.register(extension, "desk", 3_600);
                request_next_task(world, agent);
            }
            (12..=17, Some(call)) => {
                // Answer the ringing leg: first the agent's, then the customer's.
                let row = world.row(call);
                let ringing = row.legs.iter().find(|leg| leg.is_live() && leg.answered_at.is_none());
                if let Some(leg) = ringing.map(|leg| leg.id) {
                    world.answer_leg(call, leg);
                }
            }
            (18..=20, Some(call)) => {
                let row = world.row(call);
                if let Some(leg) = row.legs.iter().rev().find(|leg| leg.is_live()) {
                    let is_up = leg.answered_at.is_some();
                    let cause = if is_up { Cause::NORMAL } else { Cause::BUSY };
                    world.end_leg(call, leg.id, cause);
                }
            }
            (21..=22, Some(call)) => {
                let node = world.row(call).owner.0;
                let incarnation = self.incarnations.entry(node).or_insert(1);
                world.node_down(node, *incarnation);
                world.reconcile();
                *incarnation += 1;
                world.node_up(node, *incarnation);
            }
            (23, _) if index == 0 => opt_out(world, number),
            (24..=27, _) => world.advance(20 * MINUTE),
            (28..=29, _) => world.advance(3 * HOUR),
            _ => world.advance(10_000),
        }
        self.check(world);
    }
}

proptest! {
    #![proptest_config(cases(12))]

    #[test]
    fn customers_are_dialled_only_as_the_campaign_allows(steps in prop::collection::vec(any::<u8>(), 1..120)) {
        let mut world = world_with(|site, _| site.desktop.outcomes.clear());
        world.check_every = 16;
        let mut checker = DialChecker::default();
        for step in steps {
            checker.act(&mut world, step);
        }
        check_counts(&world);
    }
}
