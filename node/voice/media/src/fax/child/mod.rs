//! The child process: runs one job under resource limits, and prints one JSON line with the result.

mod convert;
mod library;
mod page;
mod pdf;
mod preview;
mod reorder;
mod session;
mod spandsp;
mod tiff;
mod udptl;

use std::io::Write;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use self::library::Library;
use crate::fax::job::{FaxError, INPUT, JOB, Job, PDF, PNG, Report, TIFF};
use crate::fax::limits;

/// The entry point of `strowgerd fax-modem`.
pub fn run() {
    if let Err(error) = run_job() {
        print_result(&Err(error));
    }
}

fn run_job() -> Result<(), FaxError> {
    let parent = std::os::unix::process::parent_id();
    let is_orphan = || std::os::unix::process::parent_id() != parent;
    let job: Job = serde_json::from_slice(&std::fs::read(JOB)?).map_err(std::io::Error::from)?;
    restrict(&job)?;
    let library = Library::load()?;
    let result = match job {
        Job::Probe => convert::ghostscript(&["--version"]).map(|_| print_result(&Ok(Report::default()))),
        Job::Convert => {
            convert::convert_outbound(&library).map(|pages| print_result(&Ok(Report { pages, ..Report::default() })))
        }
        Job::Preview(page) => preview::render(&library, page).map(|()| print_result(&Ok(Report::default()))),
        Job::Send(settings) => session::run(&library, &settings, true, is_orphan),
        Job::Receive(settings) => session::run(&library, &settings, false, is_orphan),
    };
    if is_orphan() {
        // The daemon was killed, so nothing else will delete the document.
        for file in [JOB, INPUT, TIFF, PDF, PNG, convert::RENDERED] {
            let _ = std::fs::remove_file(file);
        }
        std::fs::remove_dir(std::env::current_dir()?)?;
    }
    result
}

fn restrict(job: &Job) -> std::io::Result<()> {
    let cpu_s = match job {
        Job::Probe | Job::Convert | Job::Preview(_) => limits::CONVERSION_CPU_S,
        Job::Send(_) | Job::Receive(_) => limits::MODEM_CPU_S,
    };
    for (resource, limit) in [
        (Resource::Cpu, cpu_s),
        (Resource::Data, limits::MEMORY_BYTES),
        (Resource::Fsize, limits::FILE_BYTES),
        (Resource::Core, 0),
    ] {
        // An unprivileged process cannot raise its hard limit.
        let limit = Some(getrlimit(resource).maximum.map_or(limit, |existing| existing.min(limit)));
        setrlimit(resource, Rlimit { current: limit, maximum: limit })?;
    }
    if matches!(job, Job::Convert | Job::Preview(_)) {
        // Rendering must not delay calls.
        rustix::process::nice(5)?;
    }
    Ok(())
}

fn print_result(result: &Result<Report, FaxError>) {
    // A write error means that the daemon has exited.
    let _ = writeln!(std::io::stdout(), "{}", serde_json::to_string(result).unwrap_or_default());
}
