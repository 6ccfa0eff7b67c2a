//! A node started from its node file, without the demo.

use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use nix::unistd::Pid;

use crate::api::Api;
use crate::binaries;
use crate::process::{Process, run_to_completion};

/// A running node, killed when dropped.
pub struct Daemon {
    process: Process,
    number: u64,
    file: PathBuf,
}

/// Creates `dir` and writes the node file for node `number` at 127.0.0.`number`. Its data and log go in the same
/// directory.
pub fn node_file(dir: &Path, number: u64) -> PathBuf {
    std::fs::create_dir_all(dir.join("log")).expect("writable directory");
    let file = dir.join("node.toml");
    let text = format!(
        "[node]\nid = {number}\ndata = \"data\"\n[listen]\naddress = \"127.0.0.{number}\"\n\
         [limits]\ntrusted_sources = [\"127.0.0.0/8\"]\n\
         [log]\nfile = \"log/strowgerd.log\"\nlevel = \"info\"\n"
    );
    std::fs::write(&file, text).expect("writable directory");
    file
}

/// Runs a `strowgerd` subcommand with a node file. Returns the exit code, stdout and stderr.
pub fn run_subcommand(subcommand: &str, file: &Path, args: &[&str]) -> (i32, String, String) {
    run_to_completion(command(subcommand, file).args(args))
}

/// A `strowgerd` subcommand with a node file.
pub fn command(subcommand: &str, file: &Path) -> Command {
    let mut command = binaries::strowgerd();
    command.arg(subcommand).arg("--config").arg(file);
    command
}

impl Daemon {
    /// Starts the node configured in `file` and waits until it is ready.
    pub fn run(file: &Path, number: u64) -> Self {
        Self::run_with(file, number, &[])
    }

    /// As [`Self::run`], with these environment variables.
    pub fn run_with(file: &Path, number: u64, environment: &[(&str, &str)]) -> Self {
        let mut command = binaries::strowgerd();
        command.envs(environment.iter().copied());
        Self::run_with_command(command, file, number)
    }

    /// As [`Self::run`], with a given `strowgerd` command.
    pub fn run_with_command(mut command: Command, file: &Path, number: u64) -> Self {
        let process = Process::spawn(command.arg("run").arg("--config").arg(file));
        process.wait_ready(number);
        Self { process, number, file: file.to_owned() }
    }

    /// An API client for the node.
    pub fn api(&self) -> Api {
        let token = self.file.with_file_name("data").join("admin.token");
        let token = std::fs::read_to_string(token).expect("a node has a token");
        Api::new(&format!("http://127.0.0.{}:8080", self.number), token.trim())
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    /// Its process id.
    pub fn pid(&self) -> Pid {
        self.process.pid()
    }

    /// A memory field of `/proc/PID/status`, such as `VmRSS`, in KiB.
    pub fn memory_kib(&self, name: &str) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid())).ok()?;
        let mut lines = status.lines();
        let rest = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        rest.split_whitespace().next()?.parse().ok()
    }

    /// Stops it with SIGTERM, and returns the exit code.
    pub fn terminate(mut self) -> Option<i32> {
        self.process.terminate()
    }
}
