//! Campaign tasks: agents take the next task, the customer is dialled once, and the outcome decides on a retry.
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
use crate::effort::cases;
use crate::harness::{BEGIN, World, refusal, site, tenant};
use crate::rows::Copy;

const LEE: &str = "+861062345678";
const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// The first ten hours of each day from `START_MS`.
pub fn office() -> OpenTimes {
    let days = (0..60).map(|day| TimeMs(BEGIN + day * DAY));
    OpenTimes {
        name: HoursName::from("office"),
        until: TimeMs(BEGIN + 60 * DAY),
        open: days.map(|begin| (begin, begin.plus(10 * HOUR))).collect(),
    }
}

fn campaign() -> CampaignSpec {
    let retry = [("later", Retry::Again(2 * DAY)), ("no interest", Retry::Never)];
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
    site.workplace.outcomes = outcomes.map(str::to_owned).to_vec();
    change(&mut site, &mut campaign);
    site.records.campaigns.insert("check".into(), campaign);
    let mut world = World::new();
    let reply = world.propose(Command::SiteApply(SiteApply {
        site: site.into(),
        text: String::new(),
        base: 1,
        secrets: Vec::new(),
        times: vec![office()],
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

pub fn wish(number: &str) -> NewTask {
    NewTask {
        campaign: CampaignName::from("check"),
        customer: None,
        number: Some(number.parse().expect("a number")),
        due: None,
        case: None,
        agent: None,
        why: "two years old".to_owned(),
        data: Default::default(),
    }
}

pub fn add(world: &mut World, number: &str) -> TaskId {
    made(world, wish(number))
}

fn made(world: &mut World, wish: NewTask) -> TaskId {
    match change(world, TaskChange::Add(wish)) {
        Reply::Task(TaskReply::Made { task, .. }) => task,
        other => panic!("{other:?}"),
    }
}

/// The change by which the dialer assigns a task to an idle agent.
fn given(agent: &str) -> TaskChange {
    TaskChange::Next { agent: AgentId::from(agent), campaign: None, is_paced: true }
}

fn next(world: &mut World, agent: &str) -> Reply {
    let next = TaskChange::Next { agent: AgentId::from(agent), campaign: None, is_paced: false };
    change(world, next)
}

pub fn begun(world: &mut World, agent: &str) -> CallId {
    match next(world, agent) {
        Reply::Task(TaskReply::Begun { call, .. }) => call,
        other => panic!("{agent}: {other:?}"),
    }
}

fn opt_out(world: &mut World, number: &str) {
    let wish = NewOptOut { number: number.parse().expect("a number"), why: String::new(), call: None };
    assert_eq!(change(world, TaskChange::OptOut(vec![wish])), Reply::Done);
}

pub fn task(world: &World, id: TaskId) -> Task {
    read_task(&world.copy.rows, &tenant(), id).expect("stored task")
}

fn word(world: &World, id: TaskId) -> &'static str {
    task(world, id).state.as_str()
}

/// Answers the agent's leg at `extension`.
pub fn picks_up(world: &mut World, call: CallId, extension: &str) {
    let leg = world.leg_at(call, &format!("sip:{extension}@desk"));
    world.answers(call, leg);
}

pub fn customer(world: &World, call: CallId) -> LegId {
    world.leg(call, |role| matches!(role, LegRole::Trunk(..))).id
}

/// Runs Amy's next task as an answered one-minute call.
pub fn talked(world: &mut World) -> CallId {
    let call = begun(world, "amy");
    picks_up(world, call, "1001");
    let leg = customer(world, call);
    world.answers(call, leg);
    world.advance(MINUTE);
    world.ends(call, leg, Cause::NORMAL);
    assert!(!world.is_live(call));
    call
}

pub fn choose(world: &mut World, call: CallId, outcome: &str) {
    let reply =
        world.act(Action::Outcome { call, agent: Some(AgentId::from("amy")), outcome: outcome.to_owned(), note: None });
    assert_eq!(reply, Reply::Done);
}

/// Recomputes the counts from the task rows, and asserts that the index matches those rows exactly.
fn counted(world: &World) -> TaskCounts {
    let rows = &world.copy.rows;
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
    assert_eq!(counts, counted(world));
    counts
}

#[test]
fn the_outcome_of_a_talk_decides_what_follows() {
    for (outcome, state, due) in [
        (None, "done", None),
        (Some("order"), "done", None),
        (Some("later"), "again", Some(2 * DAY)),
        (Some("no interest"), "never", None),
    ] {
        let mut world = world();
        let id = add(&mut world, LEE);
        let call = talked(&mut world);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        let ended = world.now;
        if let Some(outcome) = outcome {
            choose(&mut world, call, outcome);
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
        let refuses = read_opt_out(&world.copy.rows, &tenant(), number).is_some();
        assert_eq!(refuses, state == "never");
        assert_eq!(check_counts(&world).reached, 1);
        assert_eq!(world.cdr(call).agent, Some(AgentId::from("amy")));
    }
}

#[test]
fn a_customer_who_does_not_answer_is_called_so_often() {
    let mut world = world();
    let id = add(&mut world, LEE);
    for attempt in 1..=2 {
        let call = begun(&mut world, "amy");
        picks_up(&mut world, call, "1001");
        let leg = customer(&world, call);
        world.ends(call, leg, Cause::from_status(486));
        assert_eq!(task(&world, id).attempts.len(), attempt);
        let reply = next(&mut world, "amy");
        assert!(matches!(refusal(&reply), Rejection::NobodyDue(_)), "{reply:?}");
        world.register("1001", "desk", 3_600);
        world.advance(HOUR);
        world.register("1001", "desk", 3_600);
    }
    assert_eq!(word(&world, id), "done");
    assert_eq!(check_counts(&world).remaining(), 0);
}

#[test]
fn a_dead_node_neither_loses_a_task_nor_dials_twice() {
    // Before the agent answers, while the customer's phone rings, and while bridged.
    for moment in 0..3 {
        let mut world = world();
        let id = add(&mut world, LEE);
        let call = begun(&mut world, "amy");
        if moment > 0 {
            picks_up(&mut world, call, "1001");
        }
        if moment > 1 {
            let leg = customer(&world, call);
            world.answers(call, leg);
        }
        world.node_down(world.row(call).owner.0, 1);
        world.reconcile();
        match moment {
            0 => {
                assert_eq!(word(&world, id), "dialling");
                picks_up(&mut world, call, "1001");
                customer(&world, call);
            }
            1 => {
                assert!(!world.is_live(call));
                assert_eq!(world.cdr(call).disposition, Disposition::NodeLost);
                assert_eq!(word(&world, id), "again");
                let reply = next(&mut world, "amy");
                assert!(matches!(refusal(&reply), Rejection::NobodyDue(_)), "{reply:?}");
            }
            _ => {
                assert_eq!(world.word(call), "bridged");
                world.leaves(call);
                assert_eq!(word(&world, id), "done");
            }
        }
        check_counts(&world);
        let restored = Copy::restored(&world.copy.rows);
        assert_eq!(restored.state.read().campaigns.len(), 1);
    }
}

#[test]
fn an_agent_who_does_not_pick_up_costs_no_attempt() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = begun(&mut world, "amy");
    let own = world.leg_at(call, "sip:1001@desk");
    world.ends(call, own, Cause::from_status(486));
    let task = task(&world, id);
    assert_eq!((task.state, task.attempts.len(), task.tries), (TaskState::Due, 0, 0));
    begun(&mut world, "bob");
    check_counts(&world);
}

#[test]
fn nobody_is_dialled_after_an_opt_out() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = begun(&mut world, "amy");
    picks_up(&mut world, call, "1001");
    opt_out(&mut world, LEE);
    assert!(!world.is_live(call), "the customer's phone stops ringing");
    assert_eq!(word(&world, id), "never");
    let reply = change(&mut world, TaskChange::Add(wish(LEE)));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
    let number = LEE.parse().expect("a number");
    assert_eq!(change(&mut world, TaskChange::OptIn { number }), Reply::Done);
    add(&mut world, LEE);
    check_counts(&world);
}

#[test]
fn callers_who_wait_come_before_tasks() {
    let mut world = world();
    add(&mut world, LEE);
    talked(&mut world);
    add(&mut world, "+861062345679");
    // Bob has the first caller, and Amy is in wrap-up.
    let first = world.call("anonymous", "4008");
    world.agent_answers(first);
    world.call("anonymous", "4008");
    let reply = next(&mut world, "amy");
    assert_eq!(refusal(&reply), &Rejection::CallersWait(1));
}

#[test]
fn a_phone_takes_the_next_task_without_a_screen() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = world.call("1001", "*10");
    assert_eq!(word(&world, id), "dialling");
    let leg = customer(&world, call);
    world.answers(call, leg);
    world.leaves(call);
    assert_eq!(word(&world, id), "done");
    // No task is left, so the call ends after the result announcement.
    let call = world.call("1002", "*10");
    assert!(!world.is_live(call));
    check_counts(&world);
}

#[test]
fn a_promised_call_waits_for_its_agent_first() {
    let mut world = world();
    let promised = NewTask { agent: Some(AgentId::from("amy")), case: Some(CaseId(1)), ..wish(LEE) };
    change(&mut world, TaskChange::Add(promised));
    let reply = next(&mut world, "bob");
    assert!(matches!(refusal(&reply), Rejection::NobodyDue(_)));
    world.advance(HOUR);
    world.register("1002", "desk", 3_600);
    begun(&mut world, "bob");
}

#[test]
fn free_agents_get_the_calls_of_a_progressive_campaign() {
    let mut world = world_with(|_, campaign| campaign.pace = DiallingMode::Progressive);
    let id = add(&mut world, LEE);
    let free = |world: &World| {
        let agents = world.state(|state| state.agents.keys().cloned().collect::<Vec<_>>());
        let due = agents.iter().filter(|agent| {
            let campaigns = world.state(|state| state.dialable_campaigns(agent));
            next_task_due(&world.copy.rows, agent, &campaigns).is_some_and(|due| due <= TimeMs(world.now))
        });
        due.map(|(_, agent)| agent.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(free(&world), ["amy", "bob"]);
    let reply = change(&mut world, given("amy"));
    assert!(matches!(reply, Reply::Task(TaskReply::Begun { .. })));
    // A duplicate from a node that has not yet seen the first command.
    assert!(matches!(refusal(&change(&mut world, given("amy"))), Rejection::Conflict(_)));
    assert_eq!(word(&world, id), "dialling");
    assert_eq!(free(&world), Vec::<String>::new());
}

#[test]
fn an_agent_who_leaves_given_calls_alone_is_paused() {
    let mut world = world_with(|_, campaign| campaign.pace = DiallingMode::Progressive);
    add(&mut world, LEE);
    // Answering the third call resets the count of consecutive misses.
    for is_answered in [false, false, true, false, false, false] {
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let reply = change(&mut world, given("amy"));
        let Reply::Task(TaskReply::Begun { call, .. }) = reply else {
            panic!("{reply:?}");
        };
        if is_answered {
            picks_up(&mut world, call, "1001");
            world.leaves(call);
            add(&mut world, "+861062345679");
        } else {
            let own = world.leg_at(call, "sip:1001@desk");
            world.ends(call, own, Cause::from_status(486));
        }
    }
    assert_eq!(world.agent("amy"), AgentState::Paused);
}

#[test]
fn a_task_that_was_taken_off_the_list_stays_so() {
    let mut world = world();
    let id = add(&mut world, LEE);
    let call = talked(&mut world);
    let why = "a mistake".to_owned();
    assert_eq!(change(&mut world, TaskChange::Drop { task: id, why }), Reply::Done);
    choose(&mut world, call, "later");
    assert_eq!(word(&world, id), "done");
    check_counts(&world);
}

#[test]
fn each_case_has_a_call_of_its_own() {
    let mut world = world();
    let of_case = |case: u64, hours: u64| NewTask {
        case: Some(CaseId(case)),
        due: Some(TimeMs(BEGIN + hours * HOUR)),
        ..wish(LEE)
    };
    let plain = add(&mut world, LEE);
    assert_eq!(made(&mut world, of_case(1, 1)), plain);
    let second = made(&mut world, of_case(2, 2));
    assert_ne!(second, plain);
    // Reschedule the callback for the first case.
    assert_eq!(made(&mut world, of_case(1, 3)), plain);
    assert_eq!(task(&world, plain).due, TimeMs(BEGIN + 3 * HOUR));
    assert_eq!(add(&mut world, LEE), second, "the newest open task is reused");
    check_counts(&world);
}

#[test]
fn a_case_of_a_talk_gets_a_call_after_it() {
    let mut world = world();
    let id = add(&mut world, LEE);
    begun(&mut world, "amy");
    let promised = NewTask { case: Some(CaseId(1)), ..wish(LEE) };
    assert_ne!(made(&mut world, promised), id);
    // No other agent may dial the customer meanwhile.
    assert!(matches!(refusal(&next(&mut world, "bob")), Rejection::NobodyDue(_)));
}

#[test]
fn a_rule_puts_a_customer_on_the_list_once() {
    let mut world = world();
    let mut looked_at = 0;
    let mut listed = |world: &mut World| {
        looked_at += 1;
        let wish = NewTask { customer: Some("lee".into()), number: None, ..wish(LEE) };
        let round = ListScan { begun_at: TimeMs(BEGIN), looked_at, ..ListScan::default() };
        let batch = TaskBatch {
            campaign: CampaignName::from("check"),
            tasks: vec![wish],
            round: Some(round),
            skip_reached: false,
        };
        match change(world, TaskChange::List(batch)) {
            Reply::Task(TaskReply::Listed { made, known, refused, .. }) => (made, known, refused.len()),
            other => panic!("{other:?}"),
        }
    };
    put(&mut world, profile("lee", &[]));
    assert_eq!(listed(&mut world), (0, 0, 1), "there is no number");
    put(&mut world, profile("lee", &[LEE]));
    assert_eq!(listed(&mut world), (1, 0, 0));
    talked(&mut world);
    assert_eq!(listed(&mut world), (0, 1, 0));
    let key = (tenant(), CampaignName::from("check"));
    let round = world.state(|state| state.campaigns[&key].round.clone());
    assert_eq!(round.map(|round| round.made), Some(1));
    // Deleting the customer removes the tasks; only the counts remain.
    let delete = || CrmChange::Delete { customer: "lee".into() };
    while crm(&mut world, delete()) == Reply::More {}
    assert_eq!(counted(&world).total(), 0);
}

#[test]
fn a_limit_for_one_customer_holds_up_nobody_else() {
    // A spending limit applies, and there is no rate for Germany.
    let mut world = world_with(|site, _| {
        for phone in site.extensions.values_mut() {
            phone.limits.cost_per_day = Some(1_000_000);
        }
        let prefix = "+86".to_owned();
        site.tariff.rates = vec![RateSpec { prefix, per_minute: 1 }];
    });
    let dear = add(&mut world, "+4930123456");
    let cheap = add(&mut world, LEE);
    begun(&mut world, "amy");
    assert_eq!((word(&world, dear), word(&world, cheap)), ("due", "dialling"));
    check_counts(&world);
}

#[test]
fn a_client_at_its_limit_holds_up_no_other_campaign() {
    let mut world = world_with(|site, campaign| {
        let mut acme = ClientSpec::default();
        acme.limits.calls = Some(0);
        site.clients.insert("acme".into(), acme);
        let other = CampaignSpec { place: 1, ..campaign.clone() };
        site.records.campaigns.insert("other".into(), other);
        campaign.client = Some("acme".into());
    });
    add(&mut world, LEE);
    let reply = next(&mut world, "amy");
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    let other = NewTask { campaign: CampaignName::from("other"), ..wish("+861062345679") };
    let other = made(&mut world, other);
    begun(&mut world, "amy");
    assert_eq!(word(&world, other), "dialling");
}

#[test]
fn old_tasks_go_and_their_figures_stay() {
    let mut world = world();
    let old = add(&mut world, LEE);
    add(&mut world, "+861062345679");
    let why = String::new();
    change(&mut world, TaskChange::Drop { task: old, why });
    world.now += 179 * DAY;
    world.propose(Command::Tick);
    assert_eq!(counted(&world).total(), 2, "nothing is pruned early");
    world.now += 2 * DAY;
    world.propose(Command::Tick);
    assert_eq!(counted(&world).total(), 1);
    let key = (tenant(), CampaignName::from("check"));
    let counts = world.state(|state| state.campaigns[&key].counts);
    assert_eq!((counts.due, counts.done), (1, 1));
}

/// Phone numbers for the property test.
const NUMBERS: [&str; 4] = ["+861062345678", "+861062345679", "+861062345680", "+861062345681"];

/// Drives the property test and tracks the calls placed so far.
#[derive(Default)]
struct Seen {
    /// Campaign calls by customer leg.
    dialled: BTreeMap<LegId, CallId>,
    attempts: BTreeMap<TaskId, BTreeSet<CallId>>,
    incarnations: BTreeMap<u64, u64>,
}

impl Seen {
    /// Checks the invariants for legs dialled since the last check.
    fn look(&mut self, world: &World) {
        let calls = world.state(|state| state.calls.values().cloned().collect::<Vec<_>>());
        let mut ringing: BTreeSet<E164> = BTreeSet::new();
        for call in calls {
            let Some(task) = call.task.clone() else {
                continue;
            };
            let outside = call.legs.iter().filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
            for leg in outside {
                assert!(!leg.is_live() || ringing.insert(task.number), "{} is dialled twice", task.number);
                if self.dialled.insert(leg.id, call.id).is_some() {
                    continue;
                }
                let into_day = (leg.started_at.0 - BEGIN) % DAY;
                assert!(into_day < 10 * HOUR, "dialled outside calling hours");
                let refuses = read_opt_out(&world.copy.rows, &tenant(), task.number);
                let refuses = refuses.is_some_and(|row| row.at < leg.started_at);
                assert!(!refuses, "{} has opted out", task.number);
                let attempts = self.attempts.entry(task.id).or_default();
                attempts.insert(call.id);
                assert!(attempts.len() <= 2, "{} is called too often", task.id);
            }
        }
    }

    fn act(&mut self, world: &mut World, step: u8) {
        let (what, which) = (step / 8, usize::from(step % 8));
        let number = NUMBERS[which % NUMBERS.len()];
        let (agent, extension) = [("amy", "1001"), ("bob", "1002")][which % 2];
        let call = world.state(|state| {
            let mut own = state.calls.values().filter(|call| call.task.is_some());
            own.nth(which % 2).map(|call| call.id)
        });
        match (what, call) {
            (0..=3, _) => drop(change(world, TaskChange::Add(wish(number)))),
            (4..=11, _) => {
                world.register(extension, "desk", 3_600);
                next(world, agent);
            }
            (12..=17, Some(call)) => {
                // Answer the ringing leg: first the agent's, then the customer's.
                let row = world.row(call);
                let rings = row.legs.iter().find(|leg| leg.is_live() && leg.answered_at.is_none());
                if let Some(leg) = rings.map(|leg| leg.id) {
                    world.answers(call, leg);
                }
            }
            (18..=20, Some(call)) => {
                let row = world.row(call);
                if let Some(leg) = row.legs.iter().rev().find(|leg| leg.is_live()) {
                    let is_up = leg.answered_at.is_some();
                    let cause = if is_up { Cause::NORMAL } else { Cause::BUSY };
                    world.ends(call, leg.id, cause);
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
            (23, _) if which == 0 => opt_out(world, number),
            (24..=27, _) => world.advance(20 * MINUTE),
            (28..=29, _) => world.advance(3 * HOUR),
            _ => world.advance(10_000),
        }
        self.look(world);
    }
}

proptest! {
    #![proptest_config(cases(12))]

    #[test]
    fn customers_are_dialled_only_as_the_campaign_allows(steps in prop::collection::vec(any::<u8>(), 1..120)) {
        let mut world = world_with(|site, _| site.workplace.outcomes.clear());
        world.check_every = 16;
        let mut seen = Seen::default();
        for step in steps {
            seen.act(&mut world, step);
        }
        check_counts(&world);
    }
}
