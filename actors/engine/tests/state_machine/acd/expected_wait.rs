//! Accuracy of the estimated wait time, compared with actual waits in simulated days.

use strowger_model::site::Strategy;

use crate::machine::simulated_day::{Line, Rehearsal, Spread, Told};

/// Shorter waits are excluded: an error of a few seconds is large relative to them, but no caller would notice it.
const WAITED_MIN_MS: u64 = 15_000;

/// A simulated day's parameters.
struct Day {
    name: &'static str,
    agents: usize,
    /// Offered load, as a percentage of all agents' capacity.
    load: f64,
    talk: Spread,
    patience: Option<Spread>,
    /// Queues that share all the agents.
    queues: usize,
}

const RING_MS: f64 = 4_000.0;
const WRAP_S: u64 = 20;

fn mean(spread: Spread) -> f64 {
    match spread {
        Spread::Constant(mean) | Spread::Exponential(mean) | Spread::Lognormal(mean, _) => mean,
    }
}

fn days() -> Vec<Day> {
    let minutes = |n: f64| n * 60_000.0;
    let exponential = Spread::Exponential(minutes(3.0));
    let lognormal = Spread::Lognormal(minutes(3.0), 0.8);
    let even = Spread::Lognormal(minutes(3.0), 0.4);
    let tired = Some(Spread::Exponential(minutes(8.0)));
    let day = |name, agents, load, talk, patience, queues| Day { name, agents, load, talk, patience, queues };
    vec![
        day("5 agents, lognormal", 5, 88.0, lognormal, None, 1),
        day("5 agents, exponential", 5, 88.0, exponential, None, 1),
        day("10 agents, lognormal", 10, 88.0, lognormal, None, 1),
        day("10 agents, exponential", 10, 88.0, exponential, None, 1),
        day("30 agents, lognormal", 30, 88.0, lognormal, None, 1),
        day("30 agents, low variance", 30, 88.0, even, None, 1),
        day("10 agents, abandonment", 10, 130.0, lognormal, tired, 1),
        day("30 agents, abandonment", 30, 130.0, exponential, tired, 1),
        day("10 agents, two queues", 10, 88.0, lognormal, None, 2),
        day("20 agents, three queues, abandonment", 20, 130.0, lognormal, tired, 3),
    ]
}

/// Simulates a day until `callers` have arrived. Returns those who got an estimate and were served.
fn play(seed: u64, day: &Day, callers: usize) -> Vec<Told> {
    let cycle = mean(day.talk) + RING_MS + WRAP_S as f64 * 1_000.0;
    let pause = cycle / day.agents as f64 * 100.0 / day.load * day.queues as f64;
    let line = Line {
        strategy: Strategy::LongestIdle,
        arrivals: Spread::Exponential(pause),
        talk: day.talk,
        wrap_s: WRAP_S,
        patience: day.patience,
    };
    let lines = vec![line; day.queues];
    let served: Vec<usize> = (0..day.queues).collect();
    let staff = vec![served.as_slice(); day.agents];
    let ring = Spread::Lognormal(RING_MS, 0.5);
    let mut centre = Rehearsal::new(seed, &lines, &staff, ring);
    while centre.calls.len() < callers {
        // Callers arrive in waves: a busy half hour, then a quiet one.
        let rush = (centre.world.now / 1_800_000).is_multiple_of(2);
        let pause = if rush { pause * 0.8 } else { pause * 1.3 };
        for queue in 0..day.queues {
            centre.set_arrivals(queue, Spread::Exponential(pause));
        }
        centre.step();
    }
    let told = centre.calls.into_values();
    told.filter(|one| one.expected_ms.is_some() && one.waited_ms >= Some(WAITED_MIN_MS)).collect()
}

/// The median error of the estimate, relative to the actual wait.
fn median_error(told: &[Told]) -> f64 {
    let mut errors: Vec<f64> = told
        .iter()
        .map(|one| {
            let (expected, waited) = (one.expected_ms.unwrap_or(0), one.waited_ms.unwrap_or(1));
            expected.abs_diff(waited) as f64 / waited as f64
        })
        .collect();
    errors.sort_by(f64::total_cmp);
    errors.get(errors.len() / 2).copied().unwrap_or(f64::NAN)
}

/// The median wait in seconds.
fn middle_wait_s(told: &[Told]) -> f64 {
    let mut waits: Vec<u64> = told.iter().filter_map(|one| one.waited_ms).collect();
    waits.sort_unstable();
    waits.get(waits.len() / 2).map_or(f64::NAN, |ms| *ms as f64 / 1_000.0)
}

/// The sum of the estimates divided by the sum of the actual waits.
fn bias(told: &[Told]) -> f64 {
    let sum = |of: fn(&Told) -> Option<u64>| -> f64 { told.iter().filter_map(of).map(|ms| ms as f64).sum() };
    sum(|one| one.expected_ms) / sum(|one| one.waited_ms)
}

/// Simulates all days. The median error may be at most `day_error_max` per day, and 25% overall.
fn rehearse(seed: u64, callers: usize, each_max: f64) {
    println!("seed {seed}: median of |estimated - actual| / actual, for callers who waited 15 s or more");
    let mut all = Vec::new();
    for day in days() {
        let told = play(seed, &day, callers);
        let near: Vec<Told> = told.iter().filter(|one| one.place <= 3).cloned().collect();
        let far: Vec<Told> = told.iter().filter(|one| one.place > 3).cloned().collect();
        println!(
            "  {:<40} {:>4.0} % of {:>4} callers, median wait {:>5.0} s (positions 1 to 3 {:>3.0} % of {}, beyond {:>3.0} %), estimated/actual {:.2}",
            day.name,
            median_error(&told) * 100.0,
            told.len(),
            middle_wait_s(&told),
            median_error(&near) * 100.0,
            near.len(),
            median_error(&far) * 100.0,
            bias(&told),
        );
        let error = median_error(&told);
        assert!(error <= each_max, "seed {seed}, {}: {error:.3}", day.name);
        all.extend(told);
    }
    let error = median_error(&all);
    println!("  all: {:.1} % of {} callers, estimated/actual {:.2}", error * 100.0, all.len(), bias(&all));
    assert!(all.len() > callers, "too few callers waited");
    assert!(error <= 0.25, "seed {seed}: the median error is {:.1} %", error * 100.0);
}

#[test]
fn waits_are_estimated_within_a_quarter() {
    // A few hundred callers per day give a noisy median, hence the wider bound.
    rehearse(1, 300, 0.4);
}

#[test]
#[ignore = "make test-long PART=core"]
fn waits_of_long_days_are_estimated_within_a_quarter() {
    for seed in 2..6 {
        rehearse(seed, 4_000, 0.25);
    }
}
