//! Runs a query in a child process: SQLite's heap limit is process-wide, and a function call cannot be interrupted.
//!
//! The child reads a [`Job`] from stdin and writes the result to stdout, both as JSON.

use std::io::{self, BufWriter, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rusqlite::Connection;
use rustix::process::{Resource, Rlimit, getrlimit, setpriority_process, setrlimit};

use super::{Job, QueryError, Rows, execute, limits};

/// How often the parent checks for a timeout or cancellation.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

static IS_ENABLED: AtomicBool = AtomicBool::new(false);

/// Runs queries in child processes from now on. Call it only in a binary that has the `sql-query` subcommand; others,
/// such as tests, run queries on the calling thread.
pub fn enable() {
    IS_ENABLED.store(true, Ordering::Relaxed);
}

/// Runs a job. Blocks.
pub fn run(job: &Job, is_cancelled: &dyn Fn() -> bool) -> Result<Rows, QueryError> {
    if IS_ENABLED.load(Ordering::Relaxed) {
        // The running binary, even if an upgrade has replaced its file.
        run_in(Path::new("/proc/self/exe"), job, is_cancelled)
    } else {
        execute(job)
    }
}

/// Runs a job in a child process of the `strowgerd` at `program`. The child has exited on return.
pub fn run_in(program: &Path, job: &Job, is_cancelled: &dyn Fn() -> bool) -> Result<Rows, QueryError> {
    let failed = |error: io::Error| QueryError::Unavailable(format!("query process: {error}"));
    let (mut child, mut socket) = spawn(program).map_err(failed)?;
    let output = round_trip(&mut socket, job, is_cancelled);
    // It may have exited already.
    let _ = child.kill();
    let status = child.wait().map_err(failed)?;
    let output = output.map_err(failed)?.ok_or(QueryError::Timeout(job.timeout.as_secs()))?;
    serde_json::from_slice(&output)
        .unwrap_or_else(|_| Err(QueryError::Unavailable(format!("its process ended with {status}"))))
}

fn spawn(program: &Path) -> io::Result<(Child, UnixStream)> {
    let (parent_end, child_end) = UnixStream::pair()?;
    // The child must not inherit the daemon's network capabilities.
    let _ = rustix::thread::clear_ambient_capability_set();
    let child = Command::new(program)
        .arg0("strowgerd")
        .arg("sql-query")
        .env_clear()
        .envs(std::env::var_os("LD_LIBRARY_PATH").map(|path| ("LD_LIBRARY_PATH", path)))
        .stdin(OwnedFd::from(child_end.try_clone()?))
        .stdout(OwnedFd::from(child_end))
        .stderr(Stdio::null())
        .spawn()?;
    Ok((child, parent_end))
}

/// The child's output; `None` after a timeout or cancellation.
fn round_trip(socket: &mut UnixStream, job: &Job, is_cancelled: &dyn Fn() -> bool) -> io::Result<Option<Vec<u8>>> {
    let deadline = Instant::now() + job.timeout;
    socket.set_write_timeout(Some(job.timeout.max(POLL_INTERVAL)))?;
    socket.set_read_timeout(Some(POLL_INTERVAL))?;
    socket.write_all(&serde_json::to_vec(job)?)?;
    socket.shutdown(Shutdown::Write)?;
    let mut output = Vec::new();
    while Instant::now() < deadline && !is_cancelled() {
        match socket.read_to_end(&mut output) {
            Ok(_) => return Ok(Some(output)),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// The entry point of `strowgerd sql-query`.
pub fn serve() {
    let job = read_job().map_err(|error| QueryError::Unavailable(error.to_string()));
    let result = job.and_then(|job| execute(&job));
    // A write error means that the daemon is gone, so the result is not needed.
    let _ = serde_json::to_writer(BufWriter::new(io::stdout().lock()), &result);
    let _ = io::stdout().flush();
}

/// Reads the job, and applies its limits to this process.
fn read_job() -> io::Result<Job> {
    let job: Job = serde_json::from_reader(io::stdin().lock())?;
    for (resource, limit) in [
        // Ends the process if the daemon has died.
        (Resource::Cpu, job.timeout.as_secs() + 2),
        (Resource::Data, limits::PROCESS_BYTES),
        (Resource::Core, 0),
    ] {
        let limit = Some(getrlimit(resource).maximum.map_or(limit, |hard| hard.min(limit)));
        setrlimit(resource, Rlimit { current: limit, maximum: limit })?;
    }
    // Validation is short and a site change waits for it, so only real queries run at a lower priority.
    if job.path.is_some() {
        // It fails if the priority is lower already.
        let _ = setpriority_process(None, limits::NICE);
    }
    // The OOM killer should spare the daemon. A container may forbid this.
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
    let pragma = format!("PRAGMA hard_heap_limit = {}", limits::MEMORY_MB << 20);
    Connection::open_in_memory().and_then(|db| db.query_row(&pragma, [], |_| Ok(()))).map_err(io::Error::other)?;
    Ok(job)
}
