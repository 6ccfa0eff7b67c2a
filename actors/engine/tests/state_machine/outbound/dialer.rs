//! The dialer: preview dialling, the abandon rate limit, abandoned calls, blending with inbound calls, and calling
//! hours in the callee's time zone.

use strowger_kit::dialer::Simulation;
use strowger_model::acd::agent::AgentState;
use strowger_model::amd::AmdResult;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Command, Observation, PacingPlan, Rejection, Reply, TaskChange, TaskReply};
use strowger_model::ids::{BlobId, CallId, CampaignName, TenantKey};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits::DAY_MS;
use strowger_model::outbound::compliance::{ComplianceRow, read_compliance};
use strowger_model::outbound::task::{TaskState, read_opt_out};
use strowger_model::pbx::business_hours::Span;
use strowger_model::site::DiallingMode;

use crate::harness::{START_MS, World, tenant};
use crate::outbound::tasks::{add, answer_agent_leg, change, customer_leg, start_task, task, world_with};

const LEE: &str = "+861062345678";
const MESSAGE: BlobId = BlobId([9; 32]);

fn key() -> TenantKey<CampaignName> {
    (tenant(), "check".into())
}

/// Proposes a pacing plan with one call for each `reserved` agent, plus `overdial` calls that have no agent reserved.
/// Returns the calls that it started.
fn run_pacing(world: &mut World, overdial: usize, reserved: &[&str]) -> Vec<CallId> {
    let after = world.state(|state| state.campaigns[&key()].dialer.last_call);
    let reserved = reserved.iter().map(|agent| (*agent).into()).collect();
    change(world, TaskChange::Pacing(PacingPlan { campaign: key().1, after, overdial, reserved }));
    world.state(|state| {
        let new = state.calls.values().filter(|call| call.task.is_some() && Some(call.id) > after);
        new.map(|call| call.id).collect()
    })
}

/// A predictive campaign with a 50 % abandon limit. Two calls have already been answered, which allows two overdial
/// calls (calls dialled without a reserved agent).
fn predictive_world() -> World {
    predictive_with_amd(false)
}

fn predictive_with_amd(amd: bool) -> World {
    let mut world = world_with(|site, spec| {
        site.desktop.outcomes.clear();
        (spec.dialling_mode, spec.wrap_ms, spec.pause_ms) = (DiallingMode::Predictive, 0, 60_000);
        spec.dialer.abandon_max_percent = 50;
        spec.content.amd = amd;
        spec.dialer.abandon_message = Some(MESSAGE);
    });
    for (agent, extension) in [("amy", "1001"), ("bob", "1002")] {
        add(&mut world, &format!("+86106234{extension}"));
        let call = run_pacing(&mut world, 0, &[agent])[0];
        answer_agent_leg(&mut world, call, extension);
        callee_answers(&mut world, call);
        world.advance(1_000);
        callee_hangs_up(&mut world, call);
    }
    world
}

fn callee_answers(world: &mut World, call: CallId) {
    world.answer_leg(call, customer_leg(world, call));
}

fn callee_hangs_up(world: &mut World, call: CallId) {
    world.end_leg(call, customer_leg(world, call), Cause::NORMAL);
}

fn press(world: &mut World, call: CallId, digit: char) {
    let (row, digit) = (world.row(call), DtmfDigit::parse(digit).expect("a digit"));
    assert!(world.state(|state| state.accepts_dtmf(&row, digit)));
    world.observe(call, vec![Observation::Dtmf { leg: row.legs[0].id, digit }]);
    world.run();
}

/// The callee answers and the wait for an agent times out, so the abandoned-call message starts playing.
fn abandon(world: &mut World, call: CallId) {
    callee_answers(world, call);
    world.now += 1_800;
    world.propose(Command::Tick);
    let row = world.row(call);
    assert_eq!(row.steady_audio(&row.legs[0]), Audio::MenuPrompt(MESSAGE, 0));
}

fn compliance_report(world: &World) -> ComplianceRow {
    read_compliance(&world.replica.rows, &key())[0]
}

#[test]
fn overdial_calls_belong_to_the_campaigns_queue() {
    let mut world = predictive_world();
    add(&mut world, LEE);
    let call = run_pacing(&mut world, 1, &[])[0];
    crate::recording::policy::answer_all(&mut world, call);
    callee_hangs_up(&mut world, call);
    let cdr = world.cdr(call);
    assert!(cdr.attribution().has_queue("support") && cdr.attribution().has_agent("amy"));
}

#[test]
fn amd_keeps_machines_from_agents_and_out_of_the_abandon_rate() {
    let mut world = predictive_with_amd(true);
    let machine = add(&mut world, LEE);
    add(&mut world, "+861062345679");
    let calls = run_pacing(&mut world, 2, &[]);
    for (call, result) in [(calls[0], AmdResult::Machine), (calls[1], AmdResult::Human)] {
        callee_answers(&mut world, call);
        world.advance(2_000);
        assert_eq!(world.row(call).legs.len(), 1, "no agent rings yet");
        crate::outbound::agentless::report_amd(&mut world, call, result);
    }
    answer_agent_leg(&mut world, calls[1], "1001");
    callee_hangs_up(&mut world, calls[1]);
    let counts = compliance_report(&world);
    assert_eq!((counts.answered, counts.machines, counts.abandoned), (3, 1, 0));
    assert_eq!(task(&world, machine).state, TaskState::Retry);
}

#[test]
fn pacing_plan_is_capped_by_the_overdial_budget() {
    let mut world = predictive_world();
    for n in 0..5 {
        add(&mut world, &format!("+86106234000{n}"));
    }
    let calls = run_pacing(&mut world, 5, &[]);
    assert_eq!((calls.len(), run_pacing(&mut world, 5, &[]).len()), (2, 0));
    world.end_leg(calls[0], customer_leg(&world, calls[0]), Cause::BUSY);
    assert_eq!(run_pacing(&mut world, 5, &[]).len(), 1);
    let stale = PacingPlan { campaign: key().1, after: Some(calls[1]), overdial: 0, reserved: vec!["amy".into()] };
    assert_eq!(change(&mut world, TaskChange::Pacing(stale)), Reply::Refused(Rejection::Stale));
}

#[test]
fn overdial_budget_drops_to_zero_before_the_period_ends() {
    let mut world = predictive_world();
    let end = (START_MS / DAY_MS + 30) * DAY_MS;
    for (now, budget) in [(end - 121_000, 2), (end - 100_000, 0), (end + 1, 0)] {
        world.now = now;
        world.in_bulk(|world| drop(world.propose(Command::Tick)));
        assert_eq!(world.state(|state| state.overdial_budget(&key())), budget);
    }
}

#[test]
fn overdial_call_goes_to_the_next_agent_after_a_rejection() {
    let mut world = predictive_world();
    let id = add(&mut world, LEE);
    let call = run_pacing(&mut world, 1, &[])[0];
    assert_eq!(world.agent("amy"), AgentState::Ready);
    callee_answers(&mut world, call);
    world.end_leg(call, world.leg_at(call, "sip:1001@desk"), Cause::BUSY);
    answer_agent_leg(&mut world, call, "1002");
    world.advance(5_000);
    callee_hangs_up(&mut world, call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.agent, cdr.talk_ms), (Disposition::Answered, Some("bob".into()), 5_000));
    let done = task(&world, id);
    assert_eq!((done.state, done.attempts[0].agent.as_str()), (TaskState::Done, "bob"));
    assert_eq!((compliance_report(&world).answered, compliance_report(&world).abandoned), (3, 0));
}

#[test]
fn abandoned_callee_is_redialled_with_a_reserved_agent() {
    let mut world = predictive_world();
    add(&mut world, LEE);
    let call = run_pacing(&mut world, 1, &[])[0];
    abandon(&mut world, call);
    callee_hangs_up(&mut world, call);
    let day = compliance_report(&world);
    assert_eq!((day.answered, day.abandoned), (3, 1));
    assert_eq!(world.cdr(call).agent, None);
    world.advance(60_000);
    let redial = run_pacing(&mut world, 1, &[])[0];
    assert!(world.row(redial).is_originating());
}

#[test]
fn abandon_message_is_timed_from_its_first_audio() {
    for (case, delay_ms, waited_ms, messages) in [
        ("on time", 100, Some(1_900), 1),
        ("late audio", 300, Some(0), 0),
        ("late commit of the answer", 100, Some(2_400), 0),
        ("never played", 0, None, 0),
    ] {
        let mut world = predictive_world();
        add(&mut world, LEE);
        let call = run_pacing(&mut world, 1, &[])[0];
        abandon(&mut world, call);
        world.now += delay_ms;
        let leg = customer_leg(&world, call);
        let observation = waited_ms
            .map_or(Observation::Confirmed { leg }, |waited_ms| Observation::AbandonMessageStarted { leg, waited_ms });
        world.observe(call, vec![observation]);
        callee_hangs_up(&mut world, call);
        let day = compliance_report(&world);
        assert_eq!((day.abandoned, day.messages), (1, messages), "{case}");
    }
}

#[test]
fn abandoned_callee_can_opt_out() {
    let mut world = predictive_world();
    let id = add(&mut world, LEE);
    let call = run_pacing(&mut world, 1, &[])[0];
    abandon(&mut world, call);
    press(&mut world, call, '9');
    world.advance(60_000);
    let entry = read_opt_out(&world.replica.rows, &tenant(), LEE.parse().expect("a number"));
    assert_eq!(entry.and_then(|entry| entry.call), Some(call));
    assert_eq!(task(&world, id).state, TaskState::DoNotCall);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
}

#[test]
fn node_failure_abandons_a_ringing_call_and_connects_an_answered_one() {
    for is_answered in [false, true] {
        let mut world = predictive_world();
        let id = add(&mut world, LEE);
        let call = run_pacing(&mut world, 1, &[])[0];
        if is_answered {
            callee_answers(&mut world, call);
        }
        world.node_down(world.row(call).owner.0, 1);
        world.run();
        if is_answered {
            world.agent_answers(call);
            callee_hangs_up(&mut world, call);
        }
        let (day, lost) = (compliance_report(&world), u64::from(!is_answered));
        assert_eq!((day.answered, day.abandoned, day.interrupted), (3, lost, lost));
        assert_eq!(task(&world, id).attempts.len(), 1);
        assert_eq!(run_pacing(&mut world, 1, &[]), []);
    }
}

#[test]
fn abandon_limit_holds_under_injected_faults() {
    for (seed, is_greedy) in [(1, false), (2, true)] {
        let mut simulation = Simulation::new(8, 20, seed);
        simulation.run_with_faults(32, is_greedy);
        assert!(simulation.calls().1 > 0, "no call was abandoned");
        assert!(simulation.peak_percent() <= 20.0, "{}", simulation.peak_percent());
    }
}

#[test]
fn preview_waits_until_the_agent_dials_or_skips() {
    let mut world = world_with(|_, spec| spec.dialer.preview_ms = Some(120_000));
    let ids = [LEE, "+861062345679"].map(|number| add(&mut world, number));
    let skipped = start_task(&mut world, "amy");
    answer_agent_leg(&mut world, skipped, "1001");
    world.advance(119_000);
    assert_eq!(world.row(skipped).legs.len(), 1);
    world.advance(1_000);
    let first = task(&world, ids[0]);
    assert_eq!((first.attempts.len(), first.note.as_str()), (0, "skipped in preview"));
    assert_eq!(world.agent("amy"), AgentState::Ready);

    let call = world.call("1001", "*10");
    assert_eq!(world.row(call).legs.len(), 1);
    press(&mut world, call, '1');
    callee_answers(&mut world, call);
    callee_hangs_up(&mut world, call);
    assert!(task(&world, ids[1]).is_reached);
}

#[test]
fn dropping_the_task_or_pausing_the_campaign_ends_a_preview() {
    for is_paused in [false, true] {
        let mut world = world_with(|_, spec| spec.dialer.preview_ms = Some(120_000));
        let id = add(&mut world, LEE);
        let call = start_task(&mut world, "amy");
        answer_agent_leg(&mut world, call, "1001");
        let cancel = match is_paused {
            true => TaskChange::Pause { campaign: key().1, on: true },
            false => TaskChange::Drop { task: id, reason: String::new() },
        };
        change(&mut world, cancel);
        world.advance(1_000);
        let task = task(&world, id);
        assert_eq!((task.attempts.len(), task.state.is_open()), (0, is_paused));
        assert_eq!(world.agent("amy"), AgentState::Ready);
    }
}

#[test]
fn requested_preview_survives_failover_and_dials_on_command() {
    let mut world = world_with(|_, _| {});
    add(&mut world, LEE);
    let reply = change(&mut world, TaskChange::Preview { confirm: true, agent: "amy".into(), campaign: None });
    let Reply::Task(TaskReply::Started { call, .. }) = reply else {
        panic!("{reply:?}");
    };
    answer_agent_leg(&mut world, call, "1001");
    world.node_down(world.row(call).owner.0, 1);
    for (agent, legs) in [("bob", 1), ("amy", 2)] {
        world.act(Action::Answer { call, agent: Some(agent.into()) });
        assert_eq!(world.row(call).legs.len(), legs, "{agent}");
    }
}

#[test]
fn blending_has_hysteresis() {
    let mut world = world_with(|_, spec| {
        spec.dialling_mode = DiallingMode::Progressive;
        spec.dialer.blend_below_percent = Some(80);
    });
    for (sl_permille, dials) in [
        (Some(800), true),
        (Some(799), false),
        (Some(899), false),
        (Some(900), true),
        (Some(850), true),
        (Some(0), false),
        (None, true),
    ] {
        change(&mut world, TaskChange::Blend { campaign: key().1, sl_permille });
        let campaigns = world.state(|state| state.dialable_campaigns(&(tenant(), "amy".into())));
        assert_eq!(!campaigns.is_empty(), dials, "{sl_permille:?}");
    }
}

#[test]
fn calling_hours_follow_the_callees_time_zone() {
    // It is 14:13 UTC in September: 10:13 in New York, and 07:13 in Los Angeles.
    let mut world = world_with(|site, spec| {
        spec.dialer.local_hours = true;
        let hours = site.hours.get_mut(&spec.hours).expect("the hours");
        hours.week.fill(vec![Span { from: 9 * 60, to: 18 * 60 }]);
        let zones = [("EST5EDT,M3.2.0,M11.1.0", "1 1212"), ("PST8PDT,M3.2.0,M11.1.0", "1 1415")];
        site.records.callee_zones.0 = zones.map(|(rule, prefixes)| (rule.to_owned(), prefixes.to_owned())).into();
    });
    let [west, unknown, east] = ["+14155550100", "+18005550100", "+12125550100"].map(|number| add(&mut world, number));
    let call = start_task(&mut world, "amy");
    assert_eq!(task(&world, east).call(), Some(call));
    for id in [west, unknown] {
        assert_eq!(task(&world, id).due.0, START_MS / DAY_MS * DAY_MS + 16 * 3_600_000);
    }
}
