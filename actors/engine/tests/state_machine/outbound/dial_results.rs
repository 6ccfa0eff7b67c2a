//! Dial results and their retry rules, the answering-machine outcome, alternate numbers and the weekly cap.

use strowger_model::breaker::dial::CarrierResponse;
use strowger_model::call::Cause;
use strowger_model::command::{
    Action, Command, CrmChange, LeadBatch, NewLead, NewOptOut, Observation, Reply, SiteApply, TaskChange, TaskReply,
};
use strowger_model::ids::{CallId, TaskId};
use strowger_model::limits::{DAY_MS, IDENTICAL_RESULTS, LEADS_PER_STEP};
use strowger_model::number::E164;
use strowger_model::outbound::compliance::read_compliance;
use strowger_model::outbound::dial_result::{DialResult, MACHINE_OUTCOME};
use strowger_model::outbound::task::{Attempt, NewTask, TaskState, read_opt_out};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{DiallingMode, Retry, Site};
use strowger_model::time::TimeMs;

use crate::crm::customers::{crm, profile, put};
use crate::crm::erasure;
use crate::harness::{World, ended, tenant};
use crate::outbound::tasks::{
    add, answer_agent_leg, change, check_counts, complete_call, customer_leg, new_task, office_hours, set_outcome,
    start_task, task, world_with,
};

const NUMBERS: [&str; 3] = ["+861062345670", "+861062345671", "+861062345672"];
const MINUTE: u64 = 60_000;

fn number(text: &str) -> E164 {
    text.parse().expect("a number")
}

fn add_lead(world: &mut World, campaign: &str, numbers: &[&str]) -> TaskId {
    let mut new = NewLead::from(new_task(numbers[0]));
    new.lead.alternates = numbers[1..].iter().copied().map(number).collect();
    match change(world, TaskChange::Import(LeadBatch::new(campaign.into(), "all", vec![new]))) {
        Reply::Task(TaskReply::Imported(imported)) => imported.task.expect("a lead"),
        other => panic!("{other:?}"),
    }
}

/// Starts the next campaign call and lets it ring at the callee.
fn ring_next_call(world: &mut World) -> CallId {
    let call = start_task(world, "amy");
    answer_agent_leg(world, call, "1001");
    let leg = customer_leg(world, call);
    world.observe(call, vec![Observation::Carrier { leg, response: CarrierResponse::Ringing }]);
    call
}

/// Fails the next campaign call with `cause`. Returns the number dialled.
fn fail_next_call(world: &mut World, cause: Cause) -> String {
    let call = ring_next_call(world);
    world.end_leg(call, customer_leg(world, call), cause);
    world.cdr(call).to
}

fn is_no_task_due(world: &mut World) -> bool {
    let next = TaskChange::Next { agent: "amy".into(), campaign: None, is_auto_dialled: false };
    matches!(change(world, next), Reply::Refused(_))
}

#[test]
fn each_result_has_its_retry_rule() {
    for (cause, result, minutes) in [
        (Cause::BUSY, DialResult::Busy, Some(15)),
        (Cause::NO_ANSWER, DialResult::NoAnswer, Some(60)),
        (Cause::from_status(603), DialResult::Rejected, None),
        (Cause::UNKNOWN_NUMBER, DialResult::InvalidNumber, None),
        (Cause::from_status(410), DialResult::InvalidNumber, None),
        (Cause { status: 503, q850: 1 }, DialResult::InvalidNumber, None),
        (Cause::NO_ROUTE, DialResult::Failed, Some(5)),
    ] {
        let mut world = world_with(|_, spec| {
            spec.has_default_delays = true;
            spec.redial = [(DialResult::Rejected, Retry::Done), (DialResult::Failed, Retry::After(5 * MINUTE))].into();
        });
        let id = add(&mut world, NUMBERS[0]);
        fail_next_call(&mut world, cause);
        let task = task(&world, id);
        let delay = task.state.is_open().then(|| (task.due.0 - world.now) / MINUTE);
        assert_eq!((task.dial_result(), delay), (Some(result), minutes), "{cause:?}");
        let legacy_attempt = Attempt { result: None, ..task.attempts[0].clone() };
        assert_eq!(legacy_attempt.resolve_result(&world.replica.rows), Some(result));
    }
}

#[test]
fn agent_first_call_records_no_answer_or_cancelled() {
    let mut world = world_with(|_, spec| spec.dialer.ring_ms = 15_000);
    let ids = NUMBERS.map(|number| add(&mut world, number));
    let call = ring_next_call(&mut world);
    world.advance(14_999);
    assert!(world.is_live(call));
    world.advance(1);
    let call = ring_next_call(&mut world);
    world.caller_hangs_up(call);
    ring_next_call(&mut world);
    change(
        &mut world,
        TaskChange::OptOut(vec![NewOptOut { number: number(NUMBERS[2]), reason: String::new(), call: None }]),
    );
    assert_eq!(
        ids.map(|id| task(&world, id).dial_result()),
        [DialResult::NoAnswer, DialResult::Cancelled, DialResult::Cancelled].map(Some)
    );
}

#[test]
fn timeout_on_an_unresponsive_trunk_consumes_no_attempt() {
    let mut world = world_with(|_, _| {});
    let id = add(&mut world, NUMBERS[0]);
    let call = start_task(&mut world, "amy");
    answer_agent_leg(&mut world, call, "1001");
    let leg = customer_leg(&world, call);
    world.now += 25_000;
    world.propose(Command::Tick);
    world.observe(call, vec![ended(leg, Cause::NO_RESPONSE)]);
    world.run();
    let task = task(&world, id);
    assert_eq!((task.state, task.tries), (TaskState::Due, 0));
}

#[test]
fn machine_outcome_and_its_reversal_adjust_the_counts() {
    let mut world = world_with(|_, spec| {
        spec.dialling_mode = DiallingMode::Predictive;
        spec.dialer.abandon_max_percent = 50;
    });
    let (id, key) = (add(&mut world, NUMBERS[0]), (tenant(), "check".into()));
    let call = complete_call(&mut world);
    assert_eq!(world.state(|state| state.overdial_budget(&key)), 0);
    for (outcome, live_answers, state) in
        [(MACHINE_OUTCOME, 0, TaskState::Retry), (MACHINE_OUTCOME, 0, TaskState::Retry), ("order", 1, TaskState::Done)]
    {
        set_outcome(&mut world, call, outcome);
        let day = read_compliance(&world.replica.rows, &key)[0];
        let period = world.state(|state| state.campaigns[&key].dialer.answered);
        assert_eq!([day.answered, 1 - day.machines, period, check_counts(&world).reached], [live_answers; 4]);
        assert_eq!(task(&world, id).state, state);
    }
    world.advance(MINUTE);
    assert_eq!(world.state(|state| state.overdial_budget(&key)), 1);
}

#[test]
fn machine_outcome_applies_only_to_campaign_calls() {
    let mut world = world_with(|site, _| site.desktop.outcomes.clear());
    let id = add(&mut world, NUMBERS[0]);
    let call = ring_next_call(&mut world);
    world.answer_leg(call, customer_leg(&world, call));
    set_outcome(&mut world, call, MACHINE_OUTCOME);
    world.caller_hangs_up(call);
    let task = task(&world, id);
    assert_eq!((task.dial_result(), task.is_reached, task.tries), (Some(DialResult::Machine), false, 1));
    let call = world.call("anonymous", "4008");
    let reply = world.act(Action::Outcome { call, agent: None, outcome: MACHINE_OUTCOME.to_owned(), note: None });
    assert!(matches!(reply, Reply::Refused(_)), "{reply:?}");
}

#[test]
fn retries_rotate_valid_numbers_and_opt_out_covers_all() {
    let mut world = world_with(|_, spec| (spec.attempts, spec.calls_per_customer, spec.pause_ms) = (9, 9, MINUTE));
    add_lead(&mut world, "check", &NUMBERS);
    assert!(fail_next_call(&mut world, Cause::UNKNOWN_NUMBER).ends_with('0'));
    for digit in ['1', '2', '1'] {
        assert!(fail_next_call(&mut world, Cause::BUSY).ends_with(digit));
        assert!(is_no_task_due(&mut world));
        world.advance(MINUTE);
    }
    let call = complete_call(&mut world);
    set_outcome(&mut world, call, "no interest");
    for text in NUMBERS {
        assert!(read_opt_out(&world.replica.rows, &tenant(), number(text)).is_some(), "{text}");
    }
}

#[test]
fn alternate_number_has_its_own_calling_hours() {
    let mut world = world_with(|site, spec| {
        site.hours.insert("closed".into(), Default::default());
        spec.abroad.insert(NUMBERS[1].to_owned(), "closed".into());
    });
    let id = add_lead(&mut world, "check", &NUMBERS[..2]);
    fail_next_call(&mut world, Cause::UNKNOWN_NUMBER);
    assert!(is_no_task_due(&mut world));
    assert_eq!(task(&world, id).state, TaskState::Retry);
}

#[test]
fn trunk_outage_with_404s_marks_no_number_invalid() {
    let mut world = world_with(|_, _| {});
    let mut ids = Vec::new();
    for n in 0..IDENTICAL_RESULTS / 2 {
        let [first, second] = [1, 2].map(|phone| format!("+86106234{phone}{n:03}"));
        ids.push(add_lead(&mut world, "check", &[&first, &second]));
        fail_next_call(&mut world, Cause::UNKNOWN_NUMBER);
        fail_next_call(&mut world, Cause::UNKNOWN_NUMBER);
    }
    for id in ids {
        let task = task(&world, id);
        let results: Vec<_> = task.attempts.iter().filter_map(Attempt::dial_result).collect();
        assert_eq!((task.state, task.tries, results), (TaskState::Retry, 0, vec![DialResult::Failed; 2]));
    }
    check_counts(&world);
}

#[test]
fn weekly_cap_outlives_tasks_and_spans_campaigns_and_numbers() {
    let mut world = world_with(|site, spec| {
        (spec.pause_ms, spec.calls_per_customer) = (MINUTE, 9);
        site.records.attempts_per_week = Some(2);
        site.records.campaigns.insert("other".into(), spec.clone());
    });
    put(&mut world, profile("lee", &[NUMBERS[2]]));
    change(&mut world, TaskChange::Add(NewTask { customer: Some("lee".into()), ..new_task(NUMBERS[2]) }));
    // The agent declines, so this call does not count as an attempt.
    let call = start_task(&mut world, "amy");
    world.end_leg(call, world.leg_at(call, "sip:1001@desk"), Cause::BUSY);
    let cap_resets_at = world.now + 7 * DAY_MS;
    fail_next_call(&mut world, Cause::BUSY);
    while crm(&mut world, CrmChange::Delete { customer: "lee".into() }) == Reply::More {}
    world.advance(MINUTE);
    let id = add_lead(&mut world, "other", &NUMBERS);
    fail_next_call(&mut world, Cause::BUSY);
    world.advance(MINUTE);
    assert!(is_no_task_due(&mut world));
    assert_eq!(task(&world, id).due.0, cap_resets_at);
    world.now = cap_resets_at;
    world.propose(Command::Tick);
    world.register("1001", "desk", 3_600);
    assert!(fail_next_call(&mut world, Cause::BUSY).ends_with('1'));
}

#[test]
fn erasure_removes_only_the_subject_from_the_attempt_log() {
    let mut world = world_with(|_, _| {});
    for number in NUMBERS {
        add(&mut world, number);
        fail_next_call(&mut world, Cause::BUSY);
    }
    let id = erasure::erasure_id(erasure::request_erasure(&mut world, None, Some(NUMBERS[0])));
    erasure::finish_erasure(&mut world, id);
    assert_eq!(world.replica.rows.scan(Table::AttemptLog, &[], None, 9).len(), 2);
}

#[test]
fn dnc_outcome_needs_no_retry_rule() {
    for (outcome, is_listed) in [
        ("do not call", true),
        ("Don't call again", true),
        ("later/D.N.C.", true),
        ("OPT_OUT/angry", true),
        ("do not call before 5", false),
        ("not on the DNC list", false),
        ("email opt-out", false),
        ("blacklist", false),
    ] {
        let mut world = world_with(|site, spec| {
            site.desktop.outcomes.push(outcome.to_owned());
            spec.retry.insert("blacklist".to_owned(), Retry::Done);
        });
        let id = add(&mut world, NUMBERS[0]);
        let call = complete_call(&mut world);
        set_outcome(&mut world, call, outcome);
        let entry = read_opt_out(&world.replica.rows, &tenant(), number(NUMBERS[0]));
        assert_eq!([entry.is_some(), task(&world, id).state == TaskState::DoNotCall], [is_listed; 2], "{outcome}");
    }
}

#[test]
fn agent_first_call_presents_the_queue_number_as_caller_id() {
    for (caller_id, expected) in [(None, "4008"), (Some("4009"), "4009")] {
        let mut world = world_with(|site, spec| {
            site.numbers.retain(|number, _| number == "4008");
            spec.caller_id = caller_id.map(str::to_owned);
        });
        add(&mut world, NUMBERS[0]);
        let call = ring_next_call(&mut world);
        let row = world.row(call);
        let role = &row.leg(customer_leg(&world, call)).expect("ringing").role;
        assert_eq!(world.state(|state| state.presented_caller_id(&row, role).number), expected);
    }
}

#[test]
fn campaign_does_not_present_another_clients_number() {
    for (owned, expected) in [("+4930100", "4008"), ("+4930999", "+4930100")] {
        let mut world = world_with(|site, _| {
            site.numbers.retain(|number, _| number == "4008");
            site.clients.entry("zeta".into()).or_default().numbers.insert(owned.to_owned());
            for trunk in site.trunks.values_mut() {
                trunk.caller_id = strowger_model::site::CallerId::Fixed("+4930100".to_owned());
            }
        });
        add(&mut world, NUMBERS[0]);
        let call = ring_next_call(&mut world);
        let row = world.row(call);
        let role = &row.leg(customer_leg(&world, call)).expect("ringing").role;
        assert_eq!(world.state(|state| state.presented_caller_id(&row, role).number), expected);
    }
}

#[test]
fn raising_a_cap_releases_only_the_leads_that_it_delayed() {
    // Each case sets one cap: the tenant's weekly cap, the campaign's weekly cap or the daily cap.
    for caps in [(Some(1), None, 9), (None, Some(1), 9), (None, None, 1)] {
        let mut world = world_with(|site, spec| {
            (site.records.attempts_per_week, spec.attempts_per_week, spec.calls_per_customer) = caps;
            spec.pause_ms = MINUTE;
        });
        add_lead(&mut world, "check", &NUMBERS[..1]);
        fail_next_call(&mut world, Cause::BUSY);
        // These leads fill the first batch of the scan, so that it takes more than one step.
        for n in 0..LEADS_PER_STEP {
            let scheduled = NewTask { due: Some(TimeMs(world.now + DAY_MS)), ..new_task(&format!("+86106235{n:04}")) };
            change(&mut world, TaskChange::Add(scheduled));
        }
        world.advance(MINUTE);
        assert!(is_no_task_due(&mut world));
        let mut site = world.state(|state| Site::clone(state.site(&tenant()).expect("applied")));
        site.records.attempts_per_week = None;
        for spec in site.records.campaigns.values_mut() {
            (spec.attempts_per_week, spec.calls_per_customer) = (Some(2), 9);
        }
        world.propose(Command::SiteApply(SiteApply {
            site: site.into(),
            text: String::new(),
            base: 2,
            secrets: Vec::new(),
            times: vec![office_hours()],
        }));
        world.advance(1_000);
        assert!(fail_next_call(&mut world, Cause::BUSY).ends_with("5670"));
        assert!(is_no_task_due(&mut world));
    }
}
