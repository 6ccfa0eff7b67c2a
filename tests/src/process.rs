//! Starts and supervises the daemons and helper programs that tests run in the background, each as a [`Process`].

use std::cell::Cell;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::binaries;
use crate::poll::{DEADLINE, eventually, poll_until};

thread_local! {
    static HAS_PRODUCTION_LEASES: Cell<bool> = const { Cell::new(false) };
}

/// Makes nodes that this thread starts from now on use production lease timeouts. Call it at the start of any test of
/// failure detection. By default, debug builds use longer leases, so that a CPU-starved node does not lose its calls.
pub fn use_production_leases() {
    HAS_PRODUCTION_LEASES.set(true);
}

/// A running program. It is killed when dropped, and terminated if the test process dies.
pub struct Process {
    child: Child,
    /// Its stdout and stderr.
    lines: Mutex<Receiver<String>>,
}

impl Process {
    /// Starts `command` with its arguments and environment.
    pub fn spawn(command: &Command) -> Self {
        let mut wrapped = wrap(&["setpriv", "--pdeathsig", "TERM"], command);
        if !HAS_PRODUCTION_LEASES.get() {
            wrapped.env("STROWGER_STRETCH_LEASES", "1");
        }
        wrapped.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = wrapped.spawn().expect("setpriv is installed");
        let (sender, lines) = channel();
        forward(child.stdout.take().expect("piped above"), sender.clone());
        forward(child.stderr.take().expect("piped above"), sender);
        Self { child, lines: Mutex::new(lines) }
    }

    /// Reads its output until `parse` accepts a line.
    ///
    /// # Panics
    /// If it exits first, or at the [`DEADLINE`].
    pub fn wait_for_line<T>(&self, what: &str, parse: impl Fn(&str) -> Option<T>) -> T {
        self.wait_for_line_within(DEADLINE, what, parse)
    }

    /// As [`Self::wait_for_line`], with another timeout.
    pub fn wait_for_line_within<T>(&self, timeout: Duration, what: &str, parse: impl Fn(&str) -> Option<T>) -> T {
        let lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        let (deadline, mut output) = (Instant::now() + timeout, Vec::new());
        while let Ok(line) = lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            if let Some(found) = parse(&line) {
                return found;
            }
            output.push(line);
        }
        // The SIGKILL that follows on drop would leave a demo's nodes running.
        let _ = kill(self.pid(), Signal::SIGTERM);
        poll_until(DEADLINE, || has_exited(self.pid()).then_some(()));
        panic!("{what}: the program printed only {output:#?}")
    }

    /// Waits for the ready line of `strowgerd run`.
    pub fn wait_ready(&self, node: u64) {
        let ready = format!("ready node={node} ");
        self.wait_for_line(&ready, |line| line.starts_with(&ready).then_some(()));
    }

    /// Its process ID. `setpriv` and `ip netns exec` exec the program, so this is the PID of the program itself.
    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) {
        kill(self.pid(), signal).expect("the process exists");
    }

    /// Its exit status, if it exits within this time.
    pub fn wait(&mut self, timeout: Duration) -> Option<ExitStatus> {
        poll_until(timeout, || self.child.try_wait().expect("our own child"))
    }

    /// Stops it with SIGTERM, and returns its exit code.
    pub fn terminate(&mut self) -> Option<i32> {
        if self.wait(Duration::ZERO).is_none() {
            self.signal(Signal::SIGTERM);
        }
        self.wait(DEADLINE).expect("SIGTERM stops the program").code()
    }

    /// Kills it with SIGKILL, and returns the time of the signal.
    pub fn kill(&mut self) -> Instant {
        self.child.kill().expect("our own child");
        let killed = Instant::now();
        self.child.wait().expect("our own child");
        killed
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn forward(output: impl Read + Send + 'static, lines: Sender<String>) {
    std::thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            // Keep draining the pipe even after the receiver is dropped.
            let _ = lines.send(line);
        }
    });
}

/// Runs a program that is expected to exit. Returns its exit code (124 on timeout), stdout and stderr.
pub fn run_to_completion(command: &Command) -> (i32, String, String) {
    let seconds = (2 * DEADLINE).as_secs().to_string();
    binaries::run(&mut wrap(&["timeout", "--kill-after=5", &seconds], command))
}

/// `command`, with its environment, as the arguments of `wrapper`.
pub(crate) fn wrap(wrapper: &[&str], command: &Command) -> Command {
    let mut wrapped = Command::new(wrapper[0]);
    wrapped.args(&wrapper[1..]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => wrapped.env(name, value),
            None => wrapped.env_remove(name),
        };
    }
    wrapped
}

/// Waits until [`has_exited`] is true for the process.
pub(crate) fn wait_for_exit(pid: Pid) {
    eventually(DEADLINE, "the process is gone", || has_exited(pid).then_some(()));
}

/// True once a process has released all its resources: it has been reaped, or is a zombie whose last thread has exited.
pub fn has_exited(pid: Pid) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).map_or(0, Iterator::count);
    stat.is_empty() || (stat.contains(") Z ") && threads <= 1)
}
