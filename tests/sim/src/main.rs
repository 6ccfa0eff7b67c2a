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
struct Wanted {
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

fn wanted() -> Result<Wanted, String> {
    let mut wanted = Wanted { seeds: 100, from: 1, ..Wanted::default() };
    let mut words = std::env::args().skip(1);
    while let Some(word) = words.next() {
        match word.as_str() {
            "--trace" => wanted.trace = true,
            "--first" => wanted.first = true,
            "--customers" => wanted.customers = true,
            "--channels" => wanted.channels = true,
            _ => {}
        }
        if matches!(word.as_str(), "--trace" | "--first" | "--customers" | "--channels") {
            continue;
        }
        let value = words.next().ok_or(format!("{word} requires a value"))?;
        let path = match word.as_str() {
            "--record" => Some(&mut wanted.record),
            "--compare" => Some(&mut wanted.compare),
            _ => None,
        };
        if let Some(path) = path {
            *path = Some(PathBuf::from(value));
            continue;
        }
        let number: u64 = value.parse().map_err(|_| format!("not a number: {value}"))?;
        match word.as_str() {
            "--seeds" => wanted.seeds = number,
            "--from" => wanted.from = number,
            "--seed" => wanted.seed = Some(number),
            "--hours" => wanted.hours = number,
            _ => return Err(format!("unknown option: {word}")),
        }
    }
    Ok(wanted)
}

fn plan(wanted: &Wanted, seed: u64) -> Plan {
    let plan = match wanted.hours {
        _ if wanted.customers => Plan::with_customers(seed),
        0 if wanted.channels => Plan::with_channels(seed),
        0 => Plan::short(seed),
        hours => Plan::long(seed, hours),
    };
    Plan { whole_trace: wanted.trace, ..plan }
}

fn describe(outcome: &Outcome) -> String {
    let longest: Vec<String> = outcome.longest.iter().map(|(property, ms)| format!("{property} {ms}")).collect();
    format!(
        "seed {}: {} s simulated, {} calls, {} connected, {} for campaigns, {} cases, {} events, {} \
         entries, {} faults, {} elections, {:?}, trace {}; longest, ms: {}",
        outcome.seed,
        outcome.lasted_ms / 1_000,
        outcome.calls,
        outcome.talks,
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

fn one(wanted: &Wanted, seed: u64) -> bool {
    let began = Instant::now();
    let outcome = run(plan(wanted, seed));
    if wanted.trace || outcome.broken.is_some() {
        print!("{}", outcome.trace);
    }
    println!("{} ({:.1} s)", describe(&outcome), began.elapsed().as_secs_f64());
    if let Some((property, why)) = &outcome.broken {
        println!("seed {seed} breaks {property}: {why}");
    }
    outcome.broken.is_none()
}

fn many(wanted: &Wanted) -> bool {
    let began = Instant::now();
    let (next, done) = (AtomicU64::new(wanted.from), AtomicU64::new(0));
    let end = wanted.from + wanted.seeds;
    let broken = Mutex::new(Vec::new());
    let longest = Mutex::new(std::collections::BTreeMap::new());
    let (calls, events) = (AtomicU64::new(0), AtomicU64::new(0));
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..processors {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= end {
                        return;
                    }
                    let outcome = run(plan(wanted, seed));
                    done.fetch_add(1, Ordering::Relaxed);
                    let admitted = u64::try_from(outcome.calls).unwrap_or(0);
                    calls.fetch_add(admitted, Ordering::Relaxed);
                    let read = u64::try_from(outcome.events).unwrap_or(0);
                    events.fetch_add(read, Ordering::Relaxed);
                    if let Ok(mut longest) = longest.lock() {
                        for (property, ms) in outcome.longest {
                            let most: &mut (u64, u64) = longest.entry(property).or_default();
                            *most = (*most).max((ms, seed));
                        }
                    }
                    if let (Some((property, why)), Ok(mut broken)) = (outcome.broken, broken.lock()) {
                        println!("seed {seed} breaks {property}: {why}");
                        broken.push((seed, property));
                        if wanted.first {
                            next.store(end, Ordering::Relaxed);
                        }
                    }
                }
            });
        }
    });
    let spent = began.elapsed().as_secs_f64();
    let done = done.load(Ordering::Relaxed);
    println!(
        "{done} seeds, {} calls, {} events in {spent:.1} s: {:.2} seeds/s",
        calls.load(Ordering::Relaxed),
        events.load(Ordering::Relaxed),
        f64::from(u32::try_from(done).unwrap_or(u32::MAX)) / spent
    );
    if let Ok(longest) = longest.lock() {
        for (property, (ms, seed)) in &*longest {
            println!("longest {property}: {ms} ms (seed {seed})");
        }
    }
    let broken = broken.into_inner().unwrap_or_default();
    let channels = if wanted.channels { " CHANNELS=1" } else { "" };
    for (seed, property) in &broken {
        println!("reproduce: make sim{channels} SEED={seed}   ({property})");
    }
    broken.is_empty()
}

/// Runs `work` on each item, using all cores.
fn on_all_processors<T: Sync>(all: &[T], work: impl Fn(&T) + Sync) {
    let next = AtomicU64::new(0);
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..processors {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let Some(one) = usize::try_from(at).ok().and_then(|at| all.get(at)) else {
                        return;
                    };
                    work(one);
                }
            });
        }
    });
}

/// Records the decisions for the golden log and for each seed's log in `dir`.
fn record(wanted: &Wanted, folder: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(folder)?;
    let golden = decisions::record(&decisions::golden_log());
    std::fs::write(folder.join("golden.jsonl"), golden)?;
    let seeds: Vec<u64> = (wanted.from..wanted.from + wanted.seeds).collect();
    let failed = Mutex::new(None);
    on_all_processors(&seeds, |seed| {
        let plan = Plan { whole_log: true, ..plan(wanted, *seed) };
        let record = decisions::record(&run(plan).log);
        let written = std::fs::write(folder.join(format!("seed-{seed}.jsonl")), record);
        if let (Err(error), Ok(mut failed)) = (written, failed.lock()) {
            *failed = Some(error);
        }
    });
    let failed = failed.into_inner().unwrap_or_default();
    println!("{} seeds recorded in {}", seeds.len(), folder.display());
    failed.map_or(Ok(()), Err)
}

/// Checks the current state machine against the recordings in `dir`. Returns true if all match.
fn compare(folder: &Path) -> std::io::Result<bool> {
    let files = std::fs::read_dir(folder)?.map(|file| file.map(|file| file.path()));
    let mut files = files.collect::<std::io::Result<Vec<_>>>()?;
    files.sort();
    let differ = Mutex::new(Vec::new());
    on_all_processors(&files, |file| {
        let compared = std::fs::read_to_string(file)
            .map_err(|error| error.to_string())
            .and_then(|record| decisions::compare(&record));
        if let (Err(why), Ok(mut differ)) = (compared, differ.lock()) {
            differ.push((file.clone(), why));
        }
    });
    let mut differ = differ.into_inner().unwrap_or_default();
    differ.sort();
    if let Some((file, why)) = differ.first() {
        println!("{}:\n{why}", file.display());
    }
    println!("{} logs compared, {} differ", files.len(), differ.len());
    Ok(differ.is_empty())
}

fn main() -> ExitCode {
    let wanted = match wanted() {
        Ok(wanted) => wanted,
        Err(why) => {
            eprintln!("strowger-sim: {why}");
            return ExitCode::from(2);
        }
    };
    let compared = match (&wanted.record, &wanted.compare) {
        (Some(folder), _) => Some(record(&wanted, folder).map(|()| true)),
        (None, Some(folder)) => Some(compare(folder)),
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
    let fine = match wanted.seed {
        Some(seed) => one(&wanted, seed),
        None if wanted.hours > 0 || wanted.customers => one(&wanted, wanted.from),
        None => many(&wanted),
    };
    if fine { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
