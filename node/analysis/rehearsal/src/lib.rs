//! `strowgerd simulate`: simulates calls against a site in virtual time. `site apply --preview` does so with the
//! cluster's own history.
//!
//! The real state machine makes every routing decision. Callers, agents and carriers are modelled in `engine`. A result
//! depends only on the input files, the options and the seed.

mod agent_states;
mod calls;
mod engine;
mod estimate;
mod failure;
mod html;
mod input;
mod ivr;
mod limits;
mod options;
mod preview;
mod recorded_call;
mod recorded_stats;
mod report;
mod routes;
mod scenario;
mod shrinkage;
mod site;
mod text;
mod time;
mod traffic;
mod workload;

use std::io::{ErrorKind, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::runtime::Output;

use self::engine::{Engine, Run};
pub use self::options::RehearseOptions;
pub use self::preview::preview_site;
use self::report::Report;
use self::scenario::Rehearsal;

/// Runs the rehearsal, prints its summary and writes the HTML report.
pub fn run(options: &RehearseOptions) -> Result<(), OperatorError> {
    options.check_report_path()?;
    let mut rehearsal = Rehearsal::read(options)?;
    shrinkage::calibrate(&mut rehearsal)?;
    rehearsal.ensure_min_runs();
    let runs = simulate_all(&rehearsal)?;
    let report = Report::new(&rehearsal, &runs);
    let failed = |error: String| {
        OperatorError::new(
            code::REHEARSAL_REPORT,
            format!("cannot write the report: {error}"),
            "choose a writable file with --html",
        )
    };
    let summary = match options.output {
        Output::Table => text::summary(&report),
        Output::Json => serde_json::to_string_pretty(&report).map_err(|error| failed(error.to_string()))?,
    };
    if let Err(error) = writeln!(std::io::stdout(), "{summary}")
        && error.kind() != ErrorKind::BrokenPipe
    {
        return Err(failed(error.to_string()).at("standard output"));
    }
    let page = html::document(&report).html().map_err(failed)?;
    let file = options.html.display();
    std::fs::write(&options.html, page).map_err(|error| failed(error.to_string()).at(file.to_string()))?;
    eprintln!("report written to {file}");
    Ok(())
}

/// Simulates all runs. Results are ordered by scenario and run number, regardless of the thread count.
fn simulate_all(rehearsal: &Rehearsal<'_>) -> Result<Vec<Run>, OperatorError> {
    let jobs = rehearsal
        .scenarios
        .iter()
        .flat_map(|scenario| (0..rehearsal.runs).map(move |run| (scenario, run, OnceLock::new())));
    let (jobs, next) = (jobs.collect::<Vec<_>>(), AtomicUsize::new(0));
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads.min(limits::THREADS) {
            scope.spawn(|| {
                while let Some((scenario, run, result)) = jobs.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let callers =
                        rehearsal.traffic.draw(rehearsal.options.seed, *run, *run == 0 || rehearsal.has_shrinkage());
                    result.get_or_init(|| Engine::simulate(rehearsal, scenario, &callers, *run));
                }
            });
        }
    });
    jobs.into_iter().filter_map(|(_, _, result)| result.into_inner()).collect()
}
