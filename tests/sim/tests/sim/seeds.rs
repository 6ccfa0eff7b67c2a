//! Seeds that must run without violating a property, and a determinism check.
//!
//! `make sim SEED=n` reruns a failed seed and prints its trace.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use strowger_model::ports::FEATURE_LEVEL;
use strowger_sim::{Outcome, Plan, run};

/// A run short enough for a debug build: less than a minute of faults.
fn brief(seed: u64) -> Plan {
    Plan { busy_ms: 40_000, ..Plan::voice(seed) }
}

/// A brief run with conversations, predictive pacing and erasures, which starts at this feature level.
fn with_channels(seed: u64, first_level: u32) -> Plan {
    Plan { busy_ms: 50_000, fault_every_ms: 15_000, nodes: 3, first_level, ..Plan::with_channels(seed) }
}

/// Runs seeds on all cores. Returns the results in no particular order.
fn run_all(seeds: std::ops::Range<u64>, plan: fn(u64) -> Plan) -> Vec<Outcome> {
    let next = AtomicU64::new(seeds.start);
    let outcomes = Mutex::new(Vec::new());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    let outcome = run(plan(seed));
                    outcomes.lock().expect("no run panics").push(outcome);
                }
            });
        }
    });
    outcomes.into_inner().expect("no run panics")
}

/// Panics with the seeds that violated a property, if any.
fn assert_no_violations(outcomes: &[Outcome]) {
    let violations: Vec<String> = outcomes
        .iter()
        .filter_map(|outcome| {
            let (property, reason) = outcome.violation.as_ref()?;
            let seed = outcome.seed;
            Some(format!("make sim SEED={seed} breaks {property}: {reason}"))
        })
        .collect();
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

#[test]
fn same_seed_produces_identical_trace() {
    let plan = Plan { busy_ms: 20_000, fault_every_ms: 5_000, full_trace: true, ..with_channels(1, FEATURE_LEVEL - 1) };
    let (first, second) = (run(plan.clone()), run(plan));
    let mut lines = first.trace.lines().zip(second.trace.lines());
    assert_eq!(lines.find(|(line, other)| line != other), None);
    assert_eq!(first.trace.len(), second.trace.len());
    assert_eq!(first.hash, second.hash);
    assert!(first.connected_calls > 0 && first.counts.contains_key("upgrades"));
    assert_no_violations(&[first]);
}

#[test]
fn addresses_fail_back_after_zone_loss() {
    let outcomes = run_all(1..3, |seed| Plan {
        zones: true,
        nodes: 5,
        call_every_ms: 4_000,
        fault_every_ms: 8_000,
        first_level: FEATURE_LEVEL,
        ..brief(seed)
    });
    assert_no_violations(&outcomes);
    for activity in ["zone losses", "failbacks"] {
        assert!(outcomes.iter().any(|outcome| outcome.counts.contains_key(activity)), "no {activity}");
    }
}

#[test]
fn random_faults_violate_no_property() {
    let mut outcomes = run_all(1..13, |seed| match seed {
        7 => with_channels(seed, 1),
        8 => with_channels(seed, FEATURE_LEVEL),
        _ => brief(seed),
    });
    assert_no_violations(&outcomes);
    let mut spare_seeds = 13..21;
    for activity in [
        "messages handled",
        "clock steps",
        "restores",
        "leadership transfers",
        "redeliveries",
        "chat replies",
        "outbox deliveries",
        "messages failed",
        "leads dialled",
        "calls to listed leads",
        "sales leads",
        "imports undone",
        "pacing rounds",
        "overdial calls",
        "erasures verified",
        "upgrades",
    ] {
        // Any change to the simulator reshuffles the runs, so a rare activity may need further seeds.
        while !outcomes.iter().any(|outcome| outcome.counts.get(activity) > Some(&0)) {
            let seed = spare_seeds.next().unwrap_or_else(|| panic!("no {activity}"));
            outcomes.push(run(with_channels(seed, FEATURE_LEVEL)));
            assert_no_violations(&outcomes);
        }
    }
    let traces: BTreeSet<&String> = outcomes.iter().map(|outcome| &outcome.hash).collect();
    assert_eq!(traces.len(), outcomes.len(), "each seed produces a different trace");
    // Check that the runs exercised enough.
    let sum = |field: fn(&Outcome) -> u64| outcomes.iter().map(field).sum::<u64>();
    assert!(sum(|outcome| outcome.connected_calls) > 20, "calls are connected");
    assert!(sum(|outcome| outcome.faults) > 20, "faults are injected");
    assert!(sum(|outcome| outcome.elections) > 12, "leaders change");
    assert!(sum(|outcome| outcome.campaign_calls) > 0, "one of these seeds has customers, and agents call them");
}

#[test]
fn apply_panics_and_read_errors_lose_no_data() {
    let outcomes = run_all(1..5, |seed| Plan {
        apply_faults: true,
        busy_ms: 90_000,
        call_every_ms: 2_000,
        fault_every_ms: 60_000,
        first_level: FEATURE_LEVEL,
        ..brief(seed)
    });
    assert_no_violations(&outcomes);
    for fault in ["command panics", "deadline panics", "single-node panics fenced", "read errors"] {
        assert!(outcomes.iter().any(|outcome| outcome.counts.contains_key(fault)), "no {fault}");
    }
}

#[test]
fn error_responses_are_eventually_acked() {
    // Packet loss is the only fault.
    let outcome = run(Plan {
        busy_ms: 30_000,
        call_every_ms: 300,
        kill_every_ms: Some(u64::from(u32::MAX) * 1_000),
        loss_per_mille: 150,
        first_level: FEATURE_LEVEL,
        agents: 10,
        full_trace: true,
        ..brief(1)
    });
    assert_no_violations(std::slice::from_ref(&outcome));
    let lines = |text: &str| {
        let lines = outcome.trace.lines();
        lines.filter(|line| line.contains(text)).count()
    };
    assert!(lines("sends Final(") > 0, "an error response was lost");
    assert_eq!(lines("times out on Final("), 0, "no phone times out waiting for an ACK");
}

#[test]
#[ignore = "make test-long PART=sim"]
fn thousand_seeds_violate_no_property() {
    let started = std::time::Instant::now();
    let outcomes = run_all(1..1_001, Plan::short);
    let seconds = started.elapsed().as_secs_f64();
    let calls: usize = outcomes.iter().map(|outcome| outcome.calls).sum();
    println!("1000 seeds, {calls} calls: {seconds:.0} s");
    assert_no_violations(&outcomes);
}

/// Inbound and campaign calls with a node kill every minute: one hour per seed, until the total reaches
/// `STROWGER_CALLS`.
#[test]
#[ignore = "make test-long PART=sim"]
fn customer_data_stays_consistent_over_100k_calls() {
    let expected = std::env::var("STROWGER_CALLS").ok();
    let expected: usize = expected.map_or(100_000, |calls| calls.parse().expect("a number of calls"));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let batch_size = u64::try_from(cores).expect("the core count fits in u64");
    let started = std::time::Instant::now();
    println!("seed | calls | connected | campaign calls | cases | opt-outs | kills");
    let (mut next, mut total_calls) = (1, 0);
    while total_calls < expected {
        for outcome in run_all(next..next + batch_size, Plan::with_customers) {
            let seed = outcome.seed;
            println!(
                "{seed} | {} | {} | {} | {} | {} | {}",
                outcome.calls,
                outcome.connected_calls,
                outcome.campaign_calls,
                outcome.cases,
                outcome.opt_outs,
                outcome.faults
            );
            if let Some((property, reason)) = &outcome.violation {
                panic!("make sim CUSTOMERS=1 SEED={seed} breaks {property}: {reason}");
            }
            assert!(outcome.faults >= 58, "a kill every minute");
            let (called, cases) = (outcome.campaign_calls, outcome.cases);
            assert!(called > 100 && cases > 100, "agents call and open cases");
            assert!(outcome.opt_outs > 0, "some customers opt out");
            total_calls += outcome.calls;
        }
        next += batch_size;
    }
    let seconds = started.elapsed().as_secs_f64();
    println!("{total_calls} calls in {seconds:.0} s");
}

#[test]
#[ignore = "make test-long PART=sim"]
fn day_long_soak_with_node_kills_leaks_nothing() {
    let started = std::time::Instant::now();
    let outcome = run(Plan::long(1, 24));
    println!(
        "{} h simulated in {:.0} s: {} calls, {} connected, {} kills; longest, ms: {:?}",
        outcome.duration_ms / 3_600_000,
        started.elapsed().as_secs_f64(),
        outcome.calls,
        outcome.connected_calls,
        outcome.faults,
        outcome.longest
    );
    assert!(outcome.faults >= 287, "a kill every five minutes");
    assert_no_violations(&[outcome]);
}

#[test]
fn originated_calls_keep_ringing_across_failovers() {
    let outcomes = run_all(1..5, |seed| Plan {
        originates: true,
        nodes: 3,
        kill_every_ms: (seed < 3).then_some(8_000),
        fault_every_ms: 8_000,
        first_level: FEATURE_LEVEL,
        customers: 0,
        call_every_ms: 12_000,
        ..brief(seed)
    });
    assert_no_violations(&outcomes);
    assert!(outcomes.iter().any(|outcome| outcome.counts.contains_key("continued INVITEs")));
}

#[test]
fn callers_survive_lost_dialogs() {
    let outcomes = run_all(1..3, |seed| Plan {
        loses_dialogs: true,
        nodes: 3,
        kill_every_ms: Some(12_000),
        first_level: FEATURE_LEVEL,
        agents: 10,
        call_every_ms: 1_500,
        ..brief(seed)
    });
    assert_no_violations(&outcomes);
    for activity in ["recovered legs", "rescued callers"] {
        assert!(outcomes.iter().any(|outcome| outcome.counts.contains_key(activity)), "no {activity}");
    }
}
