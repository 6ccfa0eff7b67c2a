//! `strowger-sim`: runs seeds and reports those that violate a property.
//!
//! `strowger-sim --seeds 1000 [--from 1]` runs many seeds on all cores. `--seed N` runs one and prints its trace on a
//! violation, or always with `--trace`. `--hours H` selects the long run, and `--customers` a one-hour run that
//! includes campaign calls. `--channels` adds conversations, predictive pacing and erasures to every seed. `--first`
//! stops at the first failing seed.
//!
//! `--record DIR --seeds N` records the state machine's decisions for its golden log and for each seed's log;
//! `--compare DIR` checks the current build against that recording.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use strowger_sim::{Outcome, Plan, decisions, run};

/// Command-line options.
#[derive(Clone, Default)]
struct Options {
    seeds: u64,
    from: u64,
    seed: Option<u64>,
    hours: u64,
    customers: bool,
    channels: bool,
    trace: bool,
    first: bool,
    record: Option<PathBuf>,
    compare: Option<PathBuf>,
}

fn parse_options() -> Result<Options, String> {
    let mut options = Options { seeds: 100, from: 1, ..Options::default() };
    let mut args = std::env::args().skip(1);
    while let Some(arg) = args.next() {
        match arg.as_str() {
            "--trace" => options.trace = true,
            "--first" => options.first = true,
            "--customers" => options.customers = true,
            "--channels" => options.channels = true,
            _ => {}
        }
        if matches!(arg.as_str(), "--trace" | "--first" | "--customers" | "--channels") {
            continue;
        }
        let value = args.next().ok_or(format!("{arg} requires a value"))?;
        let path = match arg.as_str() {
            "--record" => Some(&mut options.record),
            "--compare" => Some(&mut options.compare),
            _ => None,
        };
        if let Some(path) = path {
            *path = Some(PathBuf::from(value));
            continue;
        }
        let number: u64 = value.parse().map_err(|_| format!("not a number: {value}"))?;
        match arg.as_str() {
            "--seeds" => options.seeds = number,
            "--from" => options.from = number,
            "--seed" => options.seed = Some(number),
            "--hours" => options.hours = number,
            _ => return Err(format!("unknown option: {arg}")),
        }
    }
    Ok(options)
}

fn plan(options: &Options, seed: u64) -> Plan {
    let plan = match options.hours {
        _ if options.customers => Plan::with_customers(seed),
        0 if options.channels => Plan::with_channels(seed),
        0 => Plan::short(seed),
        hours => Plan::long(seed, hours),
    };
    Plan { full_trace: options.trace, ..plan }
}

fn describe(outcome: &Outcome) -> String {
    let longest: Vec<String> = outcome.longest.iter().map(|(property, ms)| format!("{property} {ms}")).collect();
    format!(
        "seed {}: {} s simulated, {} calls, {} connected, {} for campaigns, {} cases, {} events, {} \
         entries, {} faults, {} elections, {:?}, trace {}; longest, ms: {}",
        outcome.seed,
        outcome.duration_ms / 1_000,
        outcome.calls,
        outcome.connected_calls,
        outcome.campaign_calls,
        outcome.cases,
        outcome.events,
        outcome.entries,
        outcome.faults,
        outcome.elections,
        outcome.counts,
        outcome.hash.get(..16).unwrap_or_default(),
        longest.join(", ")
    )
}

fn run_one(options: &Options, seed: u64) -> bool {
    let started = Instant::now();
    let outcome = run(plan(options, seed));
    if options.trace || outcome.violation.is_some() {
        print!("{}", outcome.trace);
    }
    println!("{} ({:.1} s)", describe(&outcome), started.elapsed().as_secs_f64());
    if let Some((property, reason)) = &outcome.violation {
        println!("seed {seed} breaks {property}: {reason}");
    }
    outcome.violation.is_none()
}

fn run_many(options: &Options) -> bool {
    let started = Instant::now();
    let (next, done) = (AtomicU64::new(options.from), AtomicU64::new(0));
    let end = options.from + options.seeds;
    let failures = Mutex::new(Vec::new());
    let longest = Mutex::new(std::collections::BTreeMap::new());
    let (calls, events) = (AtomicU64::new(0), AtomicU64::new(0));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= end {
                        return;
                    }
                    let outcome = run(plan(options, seed));
                    done.fetch_add(1, Ordering::Relaxed);
                    let admitted = u64::try_from(outcome.calls).unwrap_or(0);
                    calls.fetch_add(admitted, Ordering::Relaxed);
                    let event_count = u64::try_from(outcome.events).unwrap_or(0);
                    events.fetch_add(event_count, Ordering::Relaxed);
                    if let Ok(mut longest) = longest.lock() {
                        for (property, ms) in outcome.longest {
                            let max: &mut (u64, u64) = longest.entry(property).or_default();
                            *max = (*max).max((ms, seed));
                        }
                    }
                    if let (Some((property, reason)), Ok(mut failures)) = (outcome.violation, failures.lock()) {
                        println!("seed {seed} breaks {property}: {reason}");
                        failures.push((seed, property));
                        if options.first {
                            next.store(end, Ordering::Relaxed);
                        }
                    }
                }
            });
        }
    });
    let seconds = started.elapsed().as_secs_f64();
    let done = done.load(Ordering::Relaxed);
    println!(
        "{done} seeds, {} calls, {} events in {seconds:.1} s: {:.2} seeds/s",
        calls.load(Ordering::Relaxed),
        events.load(Ordering::Relaxed),
        f64::from(u32::try_from(done).unwrap_or(u32::MAX)) / seconds
    );
    if let Ok(longest) = longest.lock() {
        for (property, (ms, seed)) in &*longest {
            println!("longest {property}: {ms} ms (seed {seed})");
        }
    }
    let failures = failures.into_inner().unwrap_or_default();
    let channels = if options.channels { " CHANNELS=1" } else { "" };
    for (seed, property) in &failures {
        println!("reproduce: make sim{channels} SEED={seed}   ({property})");
    }
    failures.is_empty()
}

/// Runs `work` on each item, using all cores.
fn for_each_parallel<T: Sync>(items: &[T], work: impl Fn(&T) + Sync) {
    let next = AtomicU64::new(0);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    let Some(item) = usize::try_from(index).ok().and_then(|index| items.get(index)) else {
                        return;
                    };
                    work(item);
                }
            });
        }
    });
}

/// Records the decisions for the golden log and for each seed's log in `dir`.
fn record(options: &Options, dir: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(dir)?;
    let golden = decisions::record(&decisions::golden_log());
    std::fs::write(dir.join("golden.jsonl"), golden)?;
    let seeds: Vec<u64> = (options.from..options.from + options.seeds).collect();
    let failed = Mutex::new(None);
    for_each_parallel(&seeds, |seed| {
        let plan = Plan { full_log: true, ..plan(options, *seed) };
        let record = decisions::record(&run(plan).log);
        let written = std::fs::write(dir.join(format!("seed-{seed}.jsonl")), record);
        if let (Err(error), Ok(mut failed)) = (written, failed.lock()) {
            *failed = Some(error);
        }
    });
    let failed = failed.into_inner().unwrap_or_default();
    println!("{} seeds recorded in {}", seeds.len(), dir.display());
    failed.map_or(Ok(()), Err)
}

/// Checks the current state machine against the recordings in `dir`. Returns true if all match.
fn compare(dir: &Path) -> std::io::Result<bool> {
    let files = std::fs::read_dir(dir)?.map(|file| file.map(|file| file.path()));
    let mut files = files.collect::<std::io::Result<Vec<_>>>()?;
    files.sort();
    let mismatches = Mutex::new(Vec::new());
    for_each_parallel(&files, |file| {
        let compared = std::fs::read_to_string(file)
            .map_err(|error| error.to_string())
            .and_then(|record| decisions::compare(&record));
        if let (Err(reason), Ok(mut mismatches)) = (compared, mismatches.lock()) {
            mismatches.push((file.clone(), reason));
        }
    });
    let mut mismatches = mismatches.into_inner().unwrap_or_default();
    mismatches.sort();
    if let Some((file, reason)) = mismatches.first() {
        println!("{}:\n{reason}", file.display());
    }
    println!("{} logs compared, {} differ", files.len(), mismatches.len());
    Ok(mismatches.is_empty())
}

fn main() -> ExitCode {
    let options = match parse_options() {
        Ok(options) => options,
        Err(reason) => {
            eprintln!("strowger-sim: {reason}");
            return ExitCode::from(2);
        }
    };
    let compared = match (&options.record, &options.compare) {
        (Some(dir), _) => Some(record(&options, dir).map(|()| true)),
        (None, Some(dir)) => Some(compare(dir)),
        (None, None) => None,
    };
    if let Some(compared) = compared {
        return match compared {
            Ok(true) => ExitCode::SUCCESS,
            Ok(false) => ExitCode::FAILURE,
            Err(error) => {
                eprintln!("strowger-sim: {error}");
                ExitCode::from(2)
            }
        };
    }
    let passed = match options.seed {
        Some(seed) => run_one(&options, seed),
        None if options.hours > 0 || options.customers => run_one(&options, options.from),
        None => run_many(&options),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
