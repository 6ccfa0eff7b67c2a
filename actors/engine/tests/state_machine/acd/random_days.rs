//! ACD property tests that simulate days of traffic on randomly generated sites (strategies, skill rules, relaxation
//! steps, weights, sticky agents). The state after a log entry is checked against a reference model that does not use
//! the state machine's agent pool indexes.
//!
//! A failing day is shrunk and printed with its seed. Set `STROWGER_SEED` to reproduce a run, and
//! `STROWGER_ASSIGNMENTS` to make it longer.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
use strowger_model::acd::skill::SkillRule;
use strowger_model::call::{Cause, ObservedLegState};
use strowger_model::command::Action;
use strowger_model::ids::{AgentId, CallId, QueueName, SkillName, TeamName};
use strowger_model::site::{NumberSpec, QueueSpec, RelaxStep, Site, Strategy as SiteStrategy, Target};

use crate::harness::{World, agent_spec, site};
use crate::proptest_config::cases;
use crate::rows::Replica;

const QUEUES: [&str; 4] = ["q0", "q1", "q2", "q3"];
const AGENTS: [&str; 8] = ["a0", "a1", "a2", "a3", "a4", "a5", "a6", "a7"];
const SKILLS: [&str; 3] = ["lang", "tv", "radio"];
const RULES: [&str; 6] = ["", "", "lang", "lang>=2 & tv", "tv | radio>=2", "radio"];

/// Generated queue parameters. `strategy`, `rule` and `step` index into fixed choices.
#[derive(Clone, Debug)]
struct QueueParams {
    strategy: u8,
    rule: u8,
    step: u8,
    weight: i64,
    slope: u32,
    age_max_s: u64,
    sticky_s: u64,
    missed_max: u32,
}

/// Generated agent parameters.
#[derive(Clone, Debug)]
struct AgentParams {
    /// Bitmask of the queues served.
    queues: u8,
    levels: [u8; 3],
    team: bool,
    wrap_s: Option<u64>,
}

#[derive(Clone, Debug)]
struct Plan {
    queues: Vec<QueueParams>,
    agents: Vec<AgentParams>,
}

#[derive(Clone, Debug)]
enum Step {
    Call {
        queue: u8,
    },
    /// An offered call is answered.
    Answer {
        call: u8,
    },
    /// An offer is declined, or its phone fails.
    Decline {
        call: u8,
        fails: bool,
    },
    /// The caller hangs up.
    HangUp {
        call: u8,
    },
    Agent {
        agent: u8,
        action: u8,
    },
    Prioritize {
        call: u8,
        weight: i64,
    },
    Prefer {
        call: u8,
        agent: u8,
    },
    Advance {
        ms: u64,
    },
    /// Reapplies the site with the strategies rotated.
    ApplySite {
        rotation: u8,
    },
}

fn plan() -> impl Strategy<Value = Plan> {
    let queue = (
        0..7u8,
        0..6u8,
        0..8u8,
        prop_oneof![3 => Just(0i64), 1 => 1..200i64],
        prop_oneof![Just(1u32), 0..5u32],
        prop_oneof![Just(600u64), 0..60u64],
        prop_oneof![Just(0u64), Just(20u64)],
        prop_oneof![Just(0u32), Just(2u32)],
    );
    let queue = queue.prop_map(|(strategy, rule, step, weight, slope, age_max_s, sticky_s, missed_max)| QueueParams {
        strategy,
        rule,
        step,
        weight,
        slope,
        age_max_s,
        sticky_s,
        missed_max,
    });
    let agent =
        (1..16u8, [0..4u8, 0..4u8, 0..4u8], any::<bool>(), prop_oneof![Just(None), Just(Some(0)), Just(Some(5u64))]);
    let agent = agent.prop_map(|(queues, levels, team, wrap_s)| AgentParams { queues, levels, team, wrap_s });
    let queues = prop::collection::vec(queue, QUEUES.len());
    let agents = prop::collection::vec(agent, AGENTS.len());
    (queues, agents).prop_map(|(queues, agents)| Plan { queues, agents })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (0..4u8).prop_map(|queue| Step::Call { queue }),
        10 => any::<u8>().prop_map(|call| Step::Answer { call }),
        2 => (any::<u8>(), any::<bool>()).prop_map(|(call, fails)| Step::Decline { call, fails }),
        10 => any::<u8>().prop_map(|call| Step::HangUp { call }),
        4 => (0..8u8, 0..7u8).prop_map(|(agent, action)| Step::Agent { agent, action }),
        1 => (any::<u8>(), -50..500i64).prop_map(|(call, weight)| Step::Prioritize { call, weight }),
        2 => (any::<u8>(), 0..8u8).prop_map(|(call, agent)| Step::Prefer { call, agent }),
        8 => (0..9_000u64).prop_map(|ms| Step::Advance { ms }),
        1 => (10_000..60_000u64).prop_map(|ms| Step::Advance { ms }),
        1 => (0..7u8).prop_map(|rotation| Step::ApplySite { rotation }),
    ]
}

fn rule(index: u8) -> SkillRule {
    SkillRule::parse(RULES[usize::from(index) % RULES.len()]).expect("a rule")
}

/// The relaxation steps for a generated `kind` in `0..8`. Kinds 4 to 7 have no steps.
fn relax(kind: u8) -> Vec<RelaxStep> {
    let step = |after_ms, skills: Option<u8>, queue: Option<&str>, team: bool| RelaxStep {
        after_ms,
        skills: skills.map(rule),
        queues: queue.into_iter().map(QueueName::from).collect(),
        teams: team.then(|| TeamName::from("night")).into_iter().collect(),
    };
    match kind {
        0 => vec![step(10_000, Some(0), None, false)],
        1 => vec![step(5_000, None, Some("q0"), false), step(20_000, Some(0), None, true)],
        2 => vec![step(8_000, Some(2), Some("q1"), false)],
        3 => vec![step(1_000, None, None, true)],
        _ => Vec::new(),
    }
}

/// Builds the plan's site, with the strategies rotated by `rotation`.
fn build_site(plan: &Plan, rotation: u8) -> Site {
    let mut site = site();
    site.queues.clear();
    for (name, queue) in QUEUES.iter().zip(&plan.queues) {
        let index = usize::from(queue.strategy + rotation) % SiteStrategy::ALL.len();
        let spec = QueueSpec {
            weight: queue.weight,
            slope: queue.slope,
            age_max_ms: queue.age_max_s * 1_000,
            skills: rule(queue.rule),
            relax: relax(queue.step),
            sticky_ms: queue.sticky_s * 1_000,
            ..QueueSpec::basic(SiteStrategy::ALL[index], 15_000, 3_000, queue.missed_max)
        };
        site.queues.insert(QueueName::from(*name), spec);
        let number = NumberSpec {
            target: Target::Queue(QueueName::from(*name)),
            public: true,
            greeting: None,
            hours: None,
            record: None,
            alerting: Default::default(),
        };
        site.numbers.insert(format!("40{}", &name[1..]), number);
    }
    site.numbers.retain(|_, spec| match &spec.target {
        Target::Queue(queue) => site.queues.contains_key(queue),
        Target::Extension(_) | Target::External(_) | Target::Group(_) | Target::Script(_) => true,
    });
    site.agents.clear();
    for ((index, name), agent) in (0u32..).zip(AGENTS).zip(&plan.agents) {
        let served = QUEUES.iter().enumerate();
        let served = served.filter(|(n, _)| agent.queues >> n & 1 == 1);
        let queues: Vec<&str> = served.map(|(_, name)| *name).collect();
        let mut spec = agent_spec(None, &queues, true);
        spec.contact = Some(format!("sip:{name}@127.0.0.91"));
        // The position order differs from the name order, so the test detects code that breaks ties by name.
        spec.position = (index * 5) % 8;
        spec.wrap_ms = agent.wrap_s.map(|s| s * 1_000);
        spec.team = agent.team.then(|| TeamName::from("night"));
        let levels = SKILLS.iter().zip(agent.levels).filter(|(_, level)| *level > 0);
        spec.skills = levels.map(|(skill, level)| (SkillName::from(*skill), level)).collect();
        site.agents.insert(AgentId::from(name), spec);
    }
    site
}

fn pick_call(world: &World, n: u8, predicate: impl Fn(&strowger_model::call::CallRow) -> bool) -> Option<CallId> {
    world.state(|state| {
        let candidates: Vec<CallId> = state.calls.values().filter(|call| predicate(call)).map(|call| call.id).collect();
        candidates.get(usize::from(n) % candidates.len().max(1)).copied()
    })
}

fn is_offered(call: &strowger_model::call::CallRow) -> bool {
    call.queue_entry.as_ref().is_some_and(|queue_entry| !queue_entry.offers.is_empty())
}

/// Picks a ringing agent leg of an offered call.
fn pick_ringing_leg(world: &World, n: u8) -> Option<(CallId, strowger_model::ids::LegId)> {
    let call = pick_call(world, n, is_offered)?;
    let row = world.row(call);
    let mut legs = row.legs.iter().skip(1);
    let leg = legs.find(|leg| {
        leg.observed == ObservedLegState::Fresh && row.queue_entry.as_ref().is_some_and(|queue_entry| {
        matches!(&leg.role, strowger_model::call::LegRole::Agent(agent) if queue_entry.offer_to(agent).is_some())
    })
    })?;
    Some((call, leg.id))
}

fn apply_step(world: &mut World, plan: &Plan, step: &Step) {
    match *step {
        Step::Call { queue } => {
            world.invite_at(1, "anonymous", &format!("40{queue}"));
        }
        Step::Answer { call } => {
            if let Some((call, leg)) = pick_ringing_leg(world, call) {
                world.answer_leg(call, leg);
            }
        }
        Step::Decline { call, fails } => {
            if let Some((call, leg)) = pick_ringing_leg(world, call) {
                let status = if fails { 503 } else { 486 };
                world.end_leg(call, leg, Cause::from_status(status));
            }
        }
        Step::HangUp { call } => {
            if let Some(call) = pick_call(world, call, |call| call.ending.is_none()) {
                world.caller_hangs_up(call);
            }
        }
        Step::Agent { agent, action } => {
            let agent = AgentId::from(AGENTS[usize::from(agent)]);
            world.act(match action {
                0 => Action::SignOut { agent },
                1 => Action::Pause { agent, reason: "coffee".into() },
                2 => Action::ExtendWrapUp { agent, by_ms: 10_000 },
                3 => Action::Ready { agent },
                6 => Action::StartWrapUp { agent },
                _ => Action::SignIn { agent, extension: None },
            });
        }
        Step::Prioritize { call, weight } => {
            if let Some(call) = pick_call(world, call, |call| call.is_waiting()) {
                world.act(Action::Prioritize { call, weight });
            }
        }
        Step::Prefer { call, agent } => {
            let agent = AgentId::from(AGENTS[usize::from(agent)]);
            if let Some(call) = pick_call(world, call, |call| call.is_waiting() && !is_offered(call)) {
                world.act(Action::Prefer { call, agent });
            }
        }
        Step::Advance { ms } => world.advance(ms),
        Step::ApplySite { rotation } => {
            let base = world.state(|state| state.sites[&crate::harness::tenant()].version);
            world.apply_site(build_site(plan, rotation), base);
        }
    }
    world.run();
}

/// Simulates a day and returns the resulting world.
fn simulate_day(plan: &Plan, steps: &[Step], check_every: u64) -> World {
    let mut world = World::with_site(build_site(plan, 0));
    world.check_every = check_every;
    for step in steps {
        apply_step(&mut world, plan, step);
    }
    world
}

proptest! {
    #![proptest_config(cases(12))]

    #[test]
    fn dispatch_matches_the_reference_model(
        plan in plan(),
        steps in prop::collection::vec(step(), 1..250),
    ) {
        simulate_day(&plan, &steps, 1);
    }

    #[test]
    fn restart_restores_every_pool(
        plan in plan(),
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let mut world = World::with_site(build_site(&plan, 0));
        for step in &steps {
            apply_step(&mut world, &plan, step);
            let restarted = Replica::restored(&world.replica.rows);
            prop_assert_eq!(restarted.dump(), world.replica.dump());
        }
    }
}

fn env_or(name: &str, default: u64) -> u64 {
    let value = std::env::var(name).ok().and_then(|text| text.parse().ok());
    value.unwrap_or(default)
}

/// Simulates days on `threads` threads until `target` assignments have been checked against the reference model. The
/// threads use consecutive seeds.
fn simulate_days(target: usize, seed: u64, check_every: u64, threads: usize) {
    let started = Instant::now();
    let counts = Counts::default();
    std::thread::scope(|scope| {
        for thread_seed in (seed..).take(threads) {
            let counts = &counts;
            scope.spawn(move || run_worker(thread_seed, target, check_every, counts));
        }
    });
    println!(
        "seeds from {seed}: {} assignments in {} days and {} entries, 0 mismatches, {:.0} s on {threads} \
         threads",
        counts.assigned.load(Ordering::Relaxed),
        counts.days.load(Ordering::Relaxed),
        counts.entries.load(Ordering::Relaxed),
        started.elapsed().as_secs_f64(),
    );
}

/// Running totals across threads.
#[derive(Default)]
struct Counts {
    assigned: AtomicUsize,
    entries: AtomicUsize,
    days: AtomicUsize,
}

/// Simulates days from one seed until the shared assignment count reaches `target`.
fn run_worker(seed: u64, target: usize, check_every: u64, counts: &Counts) {
    let mut bytes = [0u8; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &bytes);
    let config =
        ProptestConfig { failure_persistence: None, cases: 1, max_shrink_iters: 300, ..ProptestConfig::default() };
    let mut runner = TestRunner::new_with_rng(config, rng);
    let days = (plan(), prop::collection::vec(step(), 400));
    let mut completed = 0;
    while counts.assigned.load(Ordering::Relaxed) < target {
        let tree = days.new_tree(&mut runner).expect("a generated day");
        let result = runner.run_one(tree, |(plan, steps)| {
            let world = simulate_day(&plan, &steps, check_every);
            counts.assigned.fetch_add(world.assigned, Ordering::Relaxed);
            counts.entries.fetch_add(world.log.len(), Ordering::Relaxed);
            Ok(())
        });
        if let Err(failure) = result {
            panic!("STROWGER_SEED={seed} STROWGER_ASSIGNMENTS={target}: day {completed}: {failure}");
        }
        counts.days.fetch_add(1, Ordering::Relaxed);
        completed += 1;
    }
}

#[test]
fn thousand_assignments_match_the_reference_model() {
    simulate_days(1_000, env_or("STROWGER_SEED", 1), 16, 1);
}

#[test]
#[ignore = "make test-long PART=core"]
fn million_assignments_match_the_reference_model() {
    let target = env_or("STROWGER_ASSIGNMENTS", 1_000_000);
    let target = usize::try_from(target).expect("fits in usize");
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    simulate_days(target, env_or("STROWGER_SEED", 2), 256, threads);
}
