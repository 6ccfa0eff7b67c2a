//! Runs each benchmark section in its own process, and publishes its result.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use strowger_tests::bench::conditions::{Build, IDLE_PERCENT, wait_until_idle};
use strowger_tests::bench::documents::{HEADLINE_SECTIONS, publish, published};
use strowger_tests::bench::recorded;
use strowger_tests::bench::section::Section;
use strowger_tests::binaries::repository;

use crate::{SECTIONS, SectionSpec};

const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// A section times out after three times its expected duration plus this margin, which allows for downloads and
/// compilation.
const TIMEOUT_MARGIN_MINUTES: u64 = 20;

/// Measures the sections in `only`, even if their results cannot be published. Without any, it measures the headline
/// sections that the page lacks for this build.
pub fn run(only: &[&str]) -> Result<(), String> {
    let (build, is_headline) = (Build::inspect(repository()), only.is_empty());
    if !build.blockers.is_empty() {
        let message = format!("this run cannot be published:\n- {}", build.blockers.join("\n- "));
        if is_headline {
            return Err(format!("{message}\nUse ONLY=NAME to measure anyway."));
        }
        eprintln!("bench: {message}");
    }
    let mut sections = published(repository())?;
    let is_missing = |name: &&str| !sections.iter().any(|section| section.name == *name && section.is_from(&build));
    let selected = if is_headline { HEADLINE_SECTIONS.into_iter().filter(is_missing).collect() } else { only.to_vec() };
    let specs = selected.into_iter().map(find).collect::<Result<Vec<_>, _>>()?;
    let minutes: u64 = specs.iter().map(|spec| spec.1).sum();
    eprintln!("bench: {}: {} sections to measure, about {minutes} min", build.description, specs.len());
    let mut failures = Vec::new();
    for spec in specs {
        let (name, started) = (spec.0, Instant::now());
        let outcome = attempt(spec, &build, is_headline).and_then(|(section, background_percent)| {
            match section.attributed(&build, &Build::inspect(repository()), background_percent) {
                Ok(section) => {
                    sections.retain(|old| old.name != name && find(&old.name).is_ok());
                    sections.push(section);
                    sections.sort_by_key(|section| SECTIONS.iter().position(|spec| spec.0 == section.name));
                    publish(repository(), &sections).map(|()| "published".to_owned())
                }
                Err(reason) if is_headline => Err(reason),
                Err(reason) => Ok(format!("not published: {reason}")),
            }
        });
        let (Ok(status) | Err(status)) = &outcome;
        eprintln!("bench: {name}, after {} s: {status}", started.elapsed().as_secs());
        failures.extend(outcome.err().map(|reason| format!("\n- {name}: {reason}")));
    }
    if failures.is_empty() { Ok(()) } else { Err(format!("these sections failed:{}", failures.concat())) }
}

fn find(name: &str) -> Result<SectionSpec, String> {
    SECTIONS.iter().copied().find(|spec| spec.0 == name).ok_or_else(|| {
        let names: Vec<&str> = SECTIONS.iter().map(|spec| spec.0).collect();
        format!("unknown section {name}: choose from {}", names.join(" "))
    })
}

/// Returns the result, and the machine's load before it started, in percent of one core.
fn attempt(spec: SectionSpec, build: &Build, needs_idle: bool) -> Result<(Section, f64), String> {
    if !build.blockers.is_empty() {
        return Ok((spawn(spec)?, 0.0));
    }
    eprintln!("bench: {}: waiting for an idle machine", spec.0);
    let background_percent = wait_until_idle(IDLE_TIMEOUT);
    if needs_idle && background_percent > IDLE_PERCENT {
        return Err(format!(
            "skipped, because other work takes {background_percent:.0} % of a core (limit {IDLE_PERCENT} %)"
        ));
    }
    Ok((spawn(spec)?, background_percent))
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
    let section = fs::read_to_string(result).ok().and_then(|text| Section::parse(&text));
    let mut section = section.filter(|_| status.success()).ok_or_else(|| match status.code() {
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
    let section = Section { name: name.to_owned(), text, results: recorded(), ..Section::default() };
    fs::write(result, section.to_string()).map_err(|error| error.to_string())
}
