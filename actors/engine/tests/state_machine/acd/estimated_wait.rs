//! Accuracy of the estimated wait time, compared with actual waits in simulated days.

use strowger_model::site::Strategy;

use crate::machine::simulated_day::{Distribution, Rehearsal, SimulatedCall, SimulatedQueue};

/// Shorter waits are excluded: an error of a few seconds is large relative to them, but no caller would notice it.
const WAITED_MIN_MS: u64 = 15_000;

/// A simulated day's parameters.
struct Day {
    name: &'static str,
    agents: usize,
    /// Offered load, as a percentage of all agents' capacity.
    load: f64,
    talk_time: Distribution,
    patience: Option<Distribution>,
    /// Queues that share all the agents.
    queues: usize,
}

const RING_MS: f64 = 4_000.0;
const WRAP_S: u64 = 20;

fn mean(distribution: Distribution) -> f64 {
    match distribution {
        Distribution::Constant(mean) | Distribution::Exponential(mean) | Distribution::Lognormal(mean, _) => mean,
    }
}

fn days() -> Vec<Day> {
    let minutes = |n: f64| n * 60_000.0;
    let exponential = Distribution::Exponential(minutes(3.0));
    let lognormal = Distribution::Lognormal(minutes(3.0), 0.8);
    let low_variance = Distribution::Lognormal(minutes(3.0), 0.4);
    let impatient = Some(Distribution::Exponential(minutes(8.0)));
    let day = |name, agents, load, talk_time, patience, queues| Day { name, agents, load, talk_time, patience, queues };
    vec![
        day("5 agents, lognormal", 5, 88.0, lognormal, None, 1),
        day("5 agents, exponential", 5, 88.0, exponential, None, 1),
        day("10 agents, lognormal", 10, 88.0, lognormal, None, 1),
        day("10 agents, exponential", 10, 88.0, exponential, None, 1),
        day("30 agents, lognormal", 30, 88.0, lognormal, None, 1),
        day("30 agents, low variance", 30, 88.0, low_variance, None, 1),
        day("10 agents, abandonment", 10, 130.0, lognormal, impatient, 1),
        day("30 agents, abandonment", 30, 130.0, exponential, impatient, 1),
        day("10 agents, two queues", 10, 88.0, lognormal, None, 2),
        day("20 agents, three queues, abandonment", 20, 130.0, lognormal, impatient, 3),
    ]
}

/// Simulates a day until `callers` have arrived. Returns those who got an estimate and were served.
fn simulate(seed: u64, day: &Day, callers: usize) -> Vec<SimulatedCall> {
    let cycle = mean(day.talk_time) + RING_MS + WRAP_S as f64 * 1_000.0;
    let interarrival_ms = cycle / day.agents as f64 * 100.0 / day.load * day.queues as f64;
    let queue_spec = SimulatedQueue {
        strategy: Strategy::LongestIdle,
        arrivals: Distribution::Exponential(interarrival_ms),
        talk_time: day.talk_time,
        wrap_s: WRAP_S,
        patience: day.patience,
    };
    let queue_specs = vec![queue_spec; day.queues];
    let queues: Vec<usize> = (0..day.queues).collect();
    let staff = vec![queues.as_slice(); day.agents];
    let ring = Distribution::Lognormal(RING_MS, 0.5);
    let mut rehearsal = Rehearsal::new(seed, &queue_specs, &staff, ring);
    while rehearsal.calls.len() < callers {
        // Callers arrive in waves: a busy half hour, then a quiet one.
        let is_peak = (rehearsal.world.now / 1_800_000).is_multiple_of(2);
        let interarrival_ms = if is_peak { interarrival_ms * 0.8 } else { interarrival_ms * 1.3 };
        for queue in 0..day.queues {
            rehearsal.set_arrivals(queue, Distribution::Exponential(interarrival_ms));
        }
        rehearsal.step();
    }
    let records = rehearsal.calls.into_values();
    records.filter(|record| record.expected_ms.is_some() && record.waited_ms >= Some(WAITED_MIN_MS)).collect()
}

/// The median error of the estimate, relative to the actual wait.
fn median_error(records: &[SimulatedCall]) -> f64 {
    let mut errors: Vec<f64> = records
        .iter()
        .map(|record| {
            let (expected, waited) = (record.expected_ms.unwrap_or(0), record.waited_ms.unwrap_or(1));
            expected.abs_diff(waited) as f64 / waited as f64
        })
        .collect();
    errors.sort_by(f64::total_cmp);
    errors.get(errors.len() / 2).copied().unwrap_or(f64::NAN)
}

/// The median wait in seconds.
fn median_wait_s(records: &[SimulatedCall]) -> f64 {
    let mut waits: Vec<u64> = records.iter().filter_map(|record| record.waited_ms).collect();
    waits.sort_unstable();
    waits.get(waits.len() / 2).map_or(f64::NAN, |ms| *ms as f64 / 1_000.0)
}

/// The sum of the estimates divided by the sum of the actual waits.
fn bias(records: &[SimulatedCall]) -> f64 {
    let sum = |field: fn(&SimulatedCall) -> Option<u64>| -> f64 {
        records.iter().filter_map(field).map(|ms| ms as f64).sum()
    };
    sum(|record| record.expected_ms) / sum(|record| record.waited_ms)
}

/// Simulates all days. The median error may be at most `day_error_max` per day, and 25% overall.
fn check_estimate_accuracy(seed: u64, callers: usize, day_error_max: f64) {
    println!("seed {seed}: median of |estimated - actual| / actual, for callers who waited 15 s or more");
    let mut all = Vec::new();
    for day in days() {
        let records = simulate(seed, &day, callers);
        let front: Vec<SimulatedCall> = records.iter().filter(|record| record.position <= 3).cloned().collect();
        let back: Vec<SimulatedCall> = records.iter().filter(|record| record.position > 3).cloned().collect();
        println!(
            "  {:<40} {:>4.0} % of {:>4} callers, median wait {:>5.0} s (positions 1 to 3 {:>3.0} % of {}, beyond {:>3.0} %), estimated/actual {:.2}",
            day.name,
            median_error(&records) * 100.0,
            records.len(),
            median_wait_s(&records),
            median_error(&front) * 100.0,
            front.len(),
            median_error(&back) * 100.0,
            bias(&records),
        );
        let error = median_error(&records);
        assert!(error <= day_error_max, "seed {seed}, {}: {error:.3}", day.name);
        all.extend(records);
    }
    let error = median_error(&all);
    println!("  all: {:.1} % of {} callers, estimated/actual {:.2}", error * 100.0, all.len(), bias(&all));
    assert!(all.len() > callers, "too few callers waited");
    assert!(error <= 0.25, "seed {seed}: the median error is {:.1} %", error * 100.0);
}

#[test]
fn wait_estimate_error_is_within_25_percent() {
    // A few hundred callers per day give a noisy median, hence the wider bound.
    check_estimate_accuracy(1, 300, 0.4);
}

#[test]
#[ignore = "make test-long PART=core"]
fn wait_estimate_error_is_within_25_percent_in_long_runs() {
    for seed in 2..6 {
        check_estimate_accuracy(seed, 4_000, 0.25);
    }
}
