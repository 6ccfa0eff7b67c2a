//! Runs SIPp to simulate many callers, agents or registering phones.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::unistd::Pid;

use crate::binaries;
use crate::poll::poll_until;
use crate::process::has_exited;

/// How many characters of SIPp's error log are shown. The first errors are the most useful.
const ERROR_CHARS_MAX: usize = 2_000;

/// The settings of a SIPp run.
#[derive(Clone, Debug)]
pub struct Sipp {
    scenario: PathBuf,
    local: SocketAddr,
    remote: Option<SocketAddr>,
    number: String,
    calls: u32,
    rate: u32,
    max_concurrent: u32,
    rows: Vec<String>,
    keys: Vec<(String, String)>,
    tcp: bool,
    short_messages: bool,
    response_times: bool,
    pause: Duration,
    timeout: Duration,
}

/// A running SIPp; killed when dropped.
pub struct Running {
    child: Child,
    temp_dir: tempfile::TempDir,
    timeout: Duration,
}

/// A response time, measured between the scenario's `rtd` marks.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ResponseTime {
    /// When it ended, in ms since SIPp started.
    pub at_ms: f64,
    /// Its duration in ms.
    pub duration_ms: f64,
}

/// The counts of a finished SIPp.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Counts {
    /// SIPp's exit code; 0 if every call followed its scenario.
    pub code: i32,
    /// Calls started.
    pub created: u64,
    /// Calls that followed the scenario.
    pub successful: u64,
    /// Calls that did not.
    pub failed: u64,
    /// Messages retransmitted.
    pub retransmissions: u64,
    /// Response times in ms, if enabled with [`Sipp::response_times`].
    pub response_ms: Vec<f64>,
    /// SIPp's error log, for assertion messages.
    pub errors: String,
}

impl Sipp {
    /// A run of `tests/scenarios/NAME.xml` from `local`.
    pub fn new(name: &str, local: SocketAddr) -> Self {
        Self {
            scenario: binaries::fixture(&format!("scenarios/{name}.xml")),
            local,
            remote: None,
            number: "4008".to_owned(),
            calls: 1,
            rate: 10,
            max_concurrent: 1_000,
            rows: Vec::new(),
            keys: vec![("contact".to_owned(), local.to_string())],
            tcp: false,
            short_messages: false,
            response_times: false,
            pause: Duration::from_millis(300),
            timeout: Duration::from_secs(60),
        }
    }

    /// The destination, and the number to call.
    pub fn to(mut self, remote: SocketAddr, number: &str) -> Self {
        self.remote = Some(remote);
        self.number = number.to_owned();
        self
    }

    /// The number of calls, and the rate per second.
    pub fn calls(mut self, calls: u32, rate: u32) -> Self {
        (self.calls, self.rate) = (calls, rate);
        self
    }

    /// At most this many calls at a time.
    pub fn max_concurrent(mut self, max_concurrent: u32) -> Self {
        self.max_concurrent = max_concurrent;
        self
    }

    /// One row of fields (`a;b`) for each call, used in order.
    pub fn rows(mut self, rows: impl IntoIterator<Item = String>) -> Self {
        self.rows = rows.into_iter().collect();
        self
    }

    /// A value for `[name]` in the scenario. By default `contact` is SIPp's own address.
    pub fn key(mut self, name: &str, value: &str) -> Self {
        // Remove any earlier value, because SIPp uses the first one if a key is given twice.
        self.keys.retain(|(key, _)| key != name);
        self.keys.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Over TCP, one connection for all calls.
    pub fn tcp(mut self) -> Self {
        self.tcp = true;
        self
    }

    /// Logs one line for each message; [`Running::messages`] returns them.
    pub fn short_messages(mut self) -> Self {
        self.short_messages = true;
        self
    }

    /// Measures the part of each call that the scenario marks with `rtd`, for
    /// [`Counts::response_ms`].
    pub fn response_times(mut self) -> Self {
        self.response_times = true;
        self
    }

    /// How long a `<pause/>` of the scenario lasts; 300 ms by default.
    pub fn pause(mut self, pause: Duration) -> Self {
        self.pause = pause;
        self
    }

    /// The run fails if it takes longer.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Starts the run.
    pub fn start(&self) -> Running {
        let temp_dir = tempfile::tempdir().expect("temporary directory");
        let mut command = Command::new("sipp");
        command
            .current_dir(temp_dir.path())
            .arg("-sf")
            .arg(&self.scenario)
            .args(["-i", &self.local.ip().to_string(), "-p", &self.local.port().to_string()])
            .args(["-mi", &self.local.ip().to_string()])
            .args(["-m", &self.calls.to_string(), "-r", &self.rate.to_string()])
            .args(["-l", &self.max_concurrent.to_string(), "-s", &self.number])
            .args(["-t", if self.tcp { "t1" } else { "u1" }])
            // Like a real phone, keep the call up when the connection drops.
            .args(["-reconnect_close", "false"])
            .args(["-nostdin", "-trace_err", "-error_file", "errors", "-trace_stat"])
            .args(["-stf", "counts", "-fd", "1"])
            .args(["-d", &self.pause.as_millis().to_string()])
            .args(["-timeout", &format!("{}s", self.timeout.as_secs()), "-timeout_error"]);
        if self.short_messages {
            command.args(["-trace_shortmsg", "-shortmessage_file", "messages"]);
        }
        if self.response_times {
            command.args(["-trace_rtt", "-rtt_freq", "1"]);
        }
        for (name, value) in &self.keys {
            command.args(["-key", name, value]);
        }
        if !self.rows.is_empty() {
            let text = format!("SEQUENTIAL\n{}\n", self.rows.join("\n"));
            std::fs::write(temp_dir.path().join("rows"), text).expect("writable directory");
            command.args(["-inf", "rows"]);
        }
        if let Some(remote) = self.remote {
            command.arg(remote.to_string());
        }
        let child = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap_or_else(|error| panic!("sipp (Debian package sip-tester): {error}"));
        Running { child, temp_dir, timeout: self.timeout }
    }

    /// Starts the run and waits for it to finish.
    pub fn run(&self) -> Counts {
        self.start().wait()
    }
}

impl Running {
    /// False once SIPp has exited.
    pub fn is_running(&self) -> bool {
        let pid = i32::try_from(self.child.id()).expect("a pid fits");
        !has_exited(Pid::from_raw(pid))
    }

    /// The counts up to about a second ago.
    pub fn counts(&self) -> Counts {
        read_counts(&self.temp_dir.path().join("counts")).unwrap_or_default()
    }

    /// The response times so far, in order, if enabled with [`Sipp::response_times`].
    pub fn responses(&self) -> Vec<ResponseTime> {
        read_responses(self.temp_dir.path())
    }

    /// The messages so far, one on each line, with fields separated by tabs: date, time, seconds,
    /// `S` or `R`, Call-ID, CSeq, first line.
    pub fn messages(&self) -> String {
        let bytes = std::fs::read(self.temp_dir.path().join("messages"));
        String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
    }

    /// The calls that SIPp aborted on an unexpected message, each with that message. SIPp does not notify the peer.
    pub fn aborted_calls(&self) -> Vec<String> {
        let bytes = std::fs::read(self.temp_dir.path().join("errors"));
        let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
        let parts = text.split("Aborting call on unexpected message").skip(1);
        let first = |part: &str| part.lines().next().unwrap_or_default().to_owned();
        parts.map(first).collect()
    }

    /// Waits for SIPp to exit.
    pub fn wait(mut self) -> Counts {
        // SIPp enforces its own timeout; the margin covers a hung SIPp.
        let timeout = self.timeout + Duration::from_secs(10);
        let status = poll_until(timeout, || self.child.try_wait().ok().flatten());
        let errors = std::fs::read_to_string(self.temp_dir.path().join("errors"));
        Counts {
            code: status.and_then(|status| status.code()).unwrap_or(-1),
            errors: errors.unwrap_or_default().chars().take(ERROR_CHARS_MAX).collect(),
            response_ms: self.responses().iter().map(|response| response.duration_ms).collect(),
            ..self.counts()
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.child.try_wait().ok().flatten().is_none() {
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

/// Reads SIPp's response time file, whose name contains its PID.
fn read_responses(dir: &Path) -> Vec<ResponseTime> {
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let files = files.filter(|file| file.file_name().to_string_lossy().ends_with("_rtt.csv"));
    let texts = files.filter_map(|file| std::fs::read_to_string(file.path()).ok());
    let response = |line: &str| {
        let mut cells = line.split(';').map(|cell| cell.trim().parse().ok());
        Some(ResponseTime { at_ms: cells.next()??, duration_ms: cells.next()?? })
    };
    let responses = |text: String| text.lines().filter_map(response).collect::<Vec<_>>();
    texts.flat_map(responses).collect()
}

/// The cumulative columns of the last line of a statistics file.
fn read_counts(path: &Path) -> Option<Counts> {
    let mut reader = csv::ReaderBuilder::new().delimiter(b';').flexible(true).from_path(path).ok()?;
    let names = reader.headers().ok()?.clone();
    let last = reader.records().map_while(Result::ok).last()?;
    let column = |name: &str| -> u64 {
        names
            .iter()
            .position(|header| header == name)
            .and_then(|index| last.get(index)?.trim().parse().ok())
            .unwrap_or_default()
    };
    Some(Counts {
        created: column("TotalCallCreated"),
        successful: column("SuccessfulCall(C)"),
        failed: column("FailedCall(C)"),
        retransmissions: column("Retransmissions(C)"),
        ..Counts::default()
    })
}

/// The SIPp scenario keyword that answers a digest challenge. The password is always passed in hex, because SIPp
/// hex-decodes any that starts with `0x`, as one in 1,024 generated passwords does.
pub fn authentication(user: &str, password: &str) -> String {
    format!("[authentication username={user} password=0x{}]", hex::encode(password))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn call_and_answer_scenarios_interoperate() {
        let server: SocketAddr = "127.0.0.60:6070".parse().expect("an address");
        let answering = Sipp::new("answer", server).calls(20, 10).start();
        let callers = Sipp::new("call", "127.0.0.60:6071".parse().expect("an address"))
            .to(server, "4008")
            .rows((1..=20).map(|n| format!("c{n:04};0")))
            .calls(20, 40)
            .run();
        assert_eq!((callers.code, callers.successful, callers.failed), (0, 20, 0), "{callers:?}");
        let answered = answering.wait();
        assert_eq!((answered.code, answered.successful), (0, 20), "{answered:?}");
    }

    #[test]
    fn unanswered_calls_count_as_failures() {
        let unused_port = "127.0.0.60:6079".parse().expect("an address");
        let counts = Sipp::new("call", "127.0.0.60:6072".parse().expect("an address"))
            .to(unused_port, "4008")
            .rows(["c0001;0".to_owned()])
            .timeout(Duration::from_secs(3))
            .run();
        assert_ne!(counts.code, 0);
        assert_eq!(counts.successful, 0);
    }
}
