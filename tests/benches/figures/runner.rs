//! Runs each benchmark section in its own process and stores its result. Publishes the results once every section has
//! been stored.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use strowger_tests::bench::conditions::{Build, IDLE_PERCENT, wait_until_idle};
use strowger_tests::bench::documents::{GENERATED, publish};
use strowger_tests::bench::store::{RESULTS, Section, Store};
use strowger_tests::bench::{baseline, recorded};
use strowger_tests::binaries::repository;

use crate::{SECTIONS, SectionSpec};

/// The sections that compare with the baseline build.
const WITH_BASELINE: [&str; 5] = ["compare", "idle", "import", "leads", "reads"];
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// A section times out after three times its expected duration plus this margin, which allows for downloads and
/// compilation.
const TIMEOUT_MARGIN_MINUTES: u64 = 20;

/// Measures the sections in `only`, or all missing ones if it is empty. Explicitly selected sections run even if the
/// results cannot be published.
pub fn run(only: &[&str]) -> Result<(), String> {
    let names: Vec<&str> = SECTIONS.iter().map(|spec| spec.0).collect();
    let (build, is_full) = (Build::inspect(repository()), only.is_empty());
    if !build.blockers.is_empty() {
        let message = format!("this run cannot be published:\n- {}", build.blockers.join("\n- "));
        if is_full {
            return Err(format!("{message}\nUse ONLY=NAME to measure anyway."));
        }
        eprintln!("bench: {message}");
    }
    let store = Store::new(&repository().join(RESULTS), &build);
    let selected = if is_full { store.missing(&names) } else { only.to_vec() };
    if is_full && let Some(name) = selected.iter().find(|name| lacks_baseline(name)) {
        return Err(format!("{name} needs a baseline: set FROM=COMMIT"));
    }
    let specs = selected.into_iter().map(find).collect::<Result<Vec<_>, _>>()?;
    let minutes: u64 = specs.iter().map(|spec| spec.1).sum();
    eprintln!("bench: {}, {} of {} sections, about {minutes} min", build.key, specs.len(), names.len());
    let mut failures = Vec::new();
    for spec in specs {
        let (name, started) = (spec.0, Instant::now());
        let outcome = match attempt(spec, &build, is_full) {
            Ok(_) if !build.blockers.is_empty() => Ok("not stored".to_owned()),
            Ok(_) if lacks_baseline(name) => Ok("not stored: it needs a baseline".to_owned()),
            Ok(section) => match store.insert(section, &Build::inspect(repository())) {
                Ok(()) => Ok("stored".to_owned()),
                Err(reason) if is_full => Err(reason),
                Err(reason) => Ok(format!("not stored: {reason}")),
            },
            Err(reason) => Err(reason),
        };
        let (Ok(status) | Err(status)) = &outcome;
        eprintln!("bench: {name}, after {} s: {status}", started.elapsed().as_secs());
        failures.extend(outcome.err().map(|reason| format!("\n- {name}: {reason}")));
    }
    if !failures.is_empty() {
        return Err(format!(
            "nothing was published; `make bench` resumes with the missing sections{}",
            failures.concat()
        ));
    }
    if build.blockers.is_empty() {
        if let Some(sections) = store.complete(&names) {
            publish(repository(), &build, &sections)?;
            eprintln!("bench: wrote {} from the stored sections", GENERATED.join(", "));
        } else {
            eprintln!("bench: still to measure: {}", store.missing(&names).join(" "));
        }
    }
    Ok(())
}

fn lacks_baseline(name: &str) -> bool {
    WITH_BASELINE.contains(&name) && baseline().is_none()
}

fn find(name: &str) -> Result<SectionSpec, String> {
    SECTIONS.iter().copied().find(|spec| spec.0 == name).ok_or_else(|| {
        let names: Vec<&str> = SECTIONS.iter().map(|spec| spec.0).collect();
        format!("unknown section {name}: choose from {}", names.join(" "))
    })
}

fn attempt(spec: SectionSpec, build: &Build, needs_idle: bool) -> Result<Section, String> {
    if !build.blockers.is_empty() {
        return spawn(spec);
    }
    eprintln!("bench: {}: waiting for an idle machine", spec.0);
    let background_percent = wait_until_idle(IDLE_TIMEOUT);
    if needs_idle && background_percent > IDLE_PERCENT {
        return Err(format!(
            "skipped, because other work takes {background_percent:.0} % of a core (limit {IDLE_PERCENT} %)"
        ));
    }
    Ok(Section { background_percent, ..spawn(spec)? })
}

/// Runs a section in its own process, so that its threads, memory and CPU affinity cannot affect the next one.
fn spawn((name, minutes, _): SectionSpec) -> Result<Section, String> {
    eprintln!("bench: {name}: measuring, about {minutes} min");
    let directory = tempfile::tempdir().expect("a temporary directory");
    let [result, skipped] = ["result", "skipped"].map(|file| directory.path().join(file));
    fs::write(&skipped, "").expect("a temporary directory");
    let timeout = 3 * minutes + TIMEOUT_MARGIN_MINUTES;
    let status = Command::new("setpriv")
        .args(["--pdeathsig=TERM", "timeout", "--foreground", &format!("{timeout}m")])
        .arg(std::env::current_exe().expect("the executable's path"))
        .args(["--section", name])
        .arg(&result)
        .env("STROWGER_SKIPPED", &skipped)
        .status()
        .map_err(|error| format!("cannot start setpriv: {error}"))?;
    let mut section = Section::read(&result).ok_or_else(|| match status.code() {
        Some(124) => format!("timed out after {timeout} min"),
        _ => format!("failed ({status})"),
    })?;
    let skipped = fs::read_to_string(skipped).expect("a temporary directory");
    eprint!("{skipped}");
    section.results.blockers.extend(skipped.lines().map(str::to_owned));
    Ok(section)
}

/// The entry point of the child process. Prints the section's text even if the benchmark panics, and writes it to
/// `result` only on success.
pub fn measure(name: &str, result: &Path) -> Result<(), String> {
    let (_, _, measure) = find(name)?;
    let mut text = String::new();
    // Runs on a separate thread, because a benchmark moves its thread into another network namespace.
    let outcome = std::thread::scope(|scope| scope.spawn(|| measure(&mut text)).join());
    print!("{text}");
    outcome.map_err(|_| format!("{name} panicked"))?;
    Section { name: name.to_owned(), text, results: recorded(), ..Section::default() }.write(result);
    Ok(())
}
