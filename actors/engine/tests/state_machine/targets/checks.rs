//! Daily checks of KPI targets, and IVR canaries: splitting traffic between the baseline and candidate flows, and
//! rolling the candidate back.

use strowger_model::command::{Command, Observation, Rejection, Reply};
use strowger_model::ids::CallId;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::site::{FlowSpec, FlowStep, IvrTarget, Script, Site, Target, find_routing_loop};
use strowger_model::statistics::counters::{Formula, StatsEvent};
use strowger_model::targets::canary::{CanaryRow, CanarySpec};
use strowger_model::targets::metric::{Measurement, Metric, Sample};
use strowger_model::targets::{Goal, TargetChange, TargetCheck, TargetSpec};
use strowger_model::time::TimeMs;

use crate::acd::survey::question;
use crate::harness::{World, site};

fn flow(name: &str) -> Script {
    Script::Flow(name.into())
}

fn go(name: &str) -> FlowStep {
    FlowStep::Go(IvrTarget::To(Target::Script(flow(name))))
}

fn goal() -> Goal {
    Goal { metric: Metric::Abandonment, permille: 400, min_sample: 3, ..Goal::default() }
}

/// A site whose canary tests the flow `new` against the baseline flow `old`. 4008 routes to `old` directly, and 4077
/// reaches it through the flow `front`. `new` continues into `old`.
fn canary_site(percent: u64, is_sticky: bool) -> Site {
    let mut site = site();
    let queue = FlowStep::Go(IvrTarget::To(Target::Queue("support".into())));
    for (name, next) in [("old", queue), ("new", go("old")), ("front", go("old"))] {
        site.flows.insert(name.into(), FlowSpec::new(vec![question(name), next]));
    }
    for (number, name) in [("4008", "old"), ("4077", "front")] {
        let mut spec = site.numbers["4008"].clone();
        spec.target = Target::Script(flow(name));
        site.numbers.insert(number.into(), spec);
    }
    site.targets.insert("abandons".into(), TargetSpec { goal: goal(), ..TargetSpec::default() });
    let targets = ["abandons".to_owned()].into();
    site.canaries.insert(
        "trial".into(),
        CanarySpec { baseline: flow("old"), candidate: flow("new"), percent, is_sticky, targets },
    );
    site
}

fn canary(world: &World) -> CanaryRow {
    world.state(|state| state.canaries.values().next().cloned()).expect("a canary")
}

fn script(world: &World, call: CallId) -> Script {
    world.row(call).ivr().expect("in the IVR").run.script.clone()
}

fn press(world: &mut World, call: CallId) {
    let prompt = world.row(call).ivr().expect("in the IVR").run.prompt;
    let (leg, answer) = (world.caller_leg(call), IvrInput::Digits("1".into()));
    world.observe(call, vec![Observation::MenuAnswered { leg, prompt, answer }]);
    world.run();
}

/// Runs an IVR call until the caller hangs up. Returns whether it was routed to the candidate flow.
fn run_call(world: &mut World, from: &str, gives_input: bool) -> bool {
    let call = world.call(from, "4008");
    let is_candidate = script(world, call) == flow("new");
    if gives_input {
        press(world, call);
    }
    world.caller_hangs_up(call);
    is_candidate
}

fn change(world: &mut World, name: &str, change: TargetChange) -> Reply {
    world.propose(Command::Target(site().tenant, name.into(), Box::new(change)))
}

fn apply(world: &mut World, site: Site) {
    let base = world.state(|state| state.sites[&site.tenant].version);
    assert_eq!(world.apply_site(site, base), Reply::Site { version: base + 1 });
}

#[test]
fn split_is_exact_and_the_baseline_triggers_no_rollback() {
    let mut world = World::with_site(canary_site(30, false));
    let candidate_calls: Vec<u32> = (0..20).filter(|_| run_call(&mut world, "+4930555", true)).collect();
    assert_eq!(candidate_calls, [0, 4, 7, 10, 14, 17]);
    let row = canary(&world);
    assert_eq!(row.candidate.sample("abandons"), Sample { misses: 0, size: 6 });
    assert_eq!(row.baseline.sample("abandons"), Sample { misses: 14, size: 14 });
    assert_eq!(row.rollback, None);
}

#[test]
fn sticky_canary_pins_a_caller_to_one_version() {
    let mut world = World::with_site(canary_site(50, true));
    for from in ["1001", "1002", "1003"] {
        let versions = [(); 3].map(|()| run_call(&mut world, from, true));
        assert_eq!(versions, [versions[0]; 3], "{from}");
    }
}

#[test]
fn rollback_needs_minimum_sample_and_holds_until_restarted() {
    let mut world = World::with_site(canary_site(100, false));
    let early = world.call("+4930556", "4077");
    for _ in 0..3 {
        assert!(run_call(&mut world, "+4930555", false));
        apply(&mut world, canary_site(100, false));
    }
    let reason = canary(&world).rollback.expect("rolled back").reason;
    assert_eq!(reason, "target abandons breached: abandonment 100% over 3 calls, goal at most 40%");
    press(&mut world, early);
    assert_eq!(script(&world, early), flow("old"));
    apply(&mut world, site());
    apply(&mut world, canary_site(99, false));
    assert!(!run_call(&mut world, "+4930555", false));
    change(&mut world, "trial", TargetChange::Restart);
    assert!(run_call(&mut world, "+4930555", false));
    assert_eq!(canary(&world).candidate.sample("abandons"), Sample { misses: 1, size: 1 });
}

#[test]
fn rollback_check_counts_calls_still_in_progress() {
    let mut world = World::with_site(canary_site(100, false));
    let calls: Vec<CallId> = (0..10).map(|n| world.call(&format!("+493055{n}"), "4008")).collect();
    for (ended, call) in (1..=5).zip(calls) {
        world.caller_hangs_up(call);
        assert_eq!(canary(&world).rollback.is_some(), ended == 5, "{ended} of 10");
    }
}

#[test]
fn nested_flow_is_split_and_an_edit_resets_its_sample() {
    let mut world = World::with_site(canary_site(100, false));
    let calls = ["+4930555", "+4930556"].map(|from| world.call(from, "4077"));
    assert_eq!(canary(&world).candidate.calls, 0);
    for call in calls {
        press(&mut world, call);
        assert_eq!(script(&world, call), flow("new"));
    }
    world.caller_hangs_up(calls[0]);
    assert_eq!(canary(&world).candidate.sample("abandons"), Sample { misses: 1, size: 1 });
    let mut edited = canary_site(100, false);
    edited.flows.insert("new".into(), FlowSpec::new(vec![go("old")]));
    apply(&mut world, edited);
    world.caller_hangs_up(calls[1]);
    assert_eq!(canary(&world).candidate.sample("abandons"), Sample::default());
}

#[test]
fn loop_through_the_candidate_is_detected() {
    let mut site = canary_site(10, false);
    for (name, next, loops) in [("front", "old", false), ("new", "old", false), ("new", "front", true)] {
        site.flows.insert(name.into(), FlowSpec::new(vec![go(next)]));
        assert_eq!(find_routing_loop(&site).is_some(), loops, "{name} to {next}");
    }
}

#[test]
fn daily_check_counts_once_and_too_small_a_sample_keeps_the_breach() {
    let mut world = World::with_site(canary_site(0, false));
    let check = |day: u64, permille, sample| TargetCheck {
        day: day.to_string(),
        from: TimeMs(day),
        to: TimeMs(day + 1),
        measured: Measurement { permille: Some(permille), sample },
    };
    for (day, permille, sample, is_breached) in
        [(1, 900, 2, false), (2, 401, 3, true), (2, 401, 3, true), (3, 0, 2, true), (4, 400, 3, false)]
    {
        change(&mut world, "abandons", TargetChange::Checked(goal(), check(day, permille, sample)));
        assert_eq!(
            world.state(|state| state.targets.values().any(|row| row.breached_at.is_some())),
            is_breached,
            "day {day}"
        );
    }
    let kinds = world.events().into_iter().map(|event| event.kind);
    let kinds: Vec<_> = kinds.filter(|kind| kind.starts_with("target.")).collect();
    assert_eq!(kinds, ["target.breached", "target.recovered"]);
    assert_eq!(change(&mut world, "abandons", TargetChange::BreachMailed), Reply::Done);
    assert!(world.state(|state| state.targets.values().all(|row| !row.is_mail_due)));
    let outdated = TargetChange::Checked(Goal::default(), check(5, 900, 50));
    assert_eq!(change(&mut world, "abandons", outdated), Reply::Refused(Rejection::Stale));
}

#[test]
fn service_level_misses_follow_the_formula() {
    for (event, misses) in [
        (StatsEvent::Answered { wait_ms: 1, in_target: true }, [0, 0, 0, 0]),
        (StatsEvent::Answered { wait_ms: 1, in_target: false }, [1, 1, 1, 1]),
        (StatsEvent::Abandoned { in_target: true, short: true }, [0, 0, 0, 1]),
        (StatsEvent::Abandoned { in_target: false, short: false }, [0, 1, 1, 1]),
        (StatsEvent::Overflowed, [0, 0, 1, 1]),
    ] {
        assert_eq!(
            Formula::ALL.map(|formula| Metric::ServiceLevel.sample_of_event(event, formula).misses),
            misses,
            "{event:?}"
        );
    }
}

#[test]
fn manual_rollback_stops_the_candidate() {
    let mut world = World::with_site(canary_site(100, false));
    assert_eq!(change(&mut world, "trial", TargetChange::RollbackMailed), Reply::Refused(Rejection::Stale));
    change(&mut world, "trial", TargetChange::RollBack);
    assert!(!run_call(&mut world, "+4930555", true));
    assert_eq!(change(&mut world, "trial", TargetChange::RollbackMailed), Reply::Done);
}
