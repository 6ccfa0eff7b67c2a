//! A single host with a non-loopback address, set up manually as an operator would: a network namespace with one
//! interface, the binaries and a node file.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use nix::unistd::Pid;
use tempfile::TempDir;

use crate::binaries::{self, ip};
use crate::process::Process;

/// The host's address.
pub const HOST_ADDRESS: &str = "192.0.2.1";

/// The host's namespace and daemon, removed on drop.
pub struct StandaloneHost {
    temp_dir: TempDir,
    name: String,
    daemon: Option<Process>,
}

impl StandaloneHost {
    /// Creates the host and its node file. Reports a skip and returns `None` if namespaces cannot be created.
    pub fn create() -> Option<Self> {
        static SERIAL: AtomicU32 = AtomicU32::new(0);
        let serial = SERIAL.fetch_add(1, Ordering::Relaxed);
        let name = format!("strowger-apart-{}-lone{serial}", std::process::id());
        let create_namespace = || {
            ip(&format!("netns add {name}"))?;
            ip(&format!("-n {name} link set lo up"))?;
            ip(&format!("-n {name} link add lan type veth peer name switch"))?;
            ip(&format!("-n {name} link set switch up"))?;
            ip(&format!("-n {name} address add {HOST_ADDRESS}/24 dev lan"))?;
            ip(&format!("-n {name} link set lan up"))
        };
        if let Err(reason) = create_namespace() {
            crate::prerequisite::missing(format!("root, for network namespaces ({reason})"));
            return None;
        }
        let temp_dir = tempfile::tempdir().expect("temporary directory");
        let host = Self { temp_dir, name, daemon: None };
        let text = format!("[node]\nid = 1\n[listen]\naddress = \"{HOST_ADDRESS}\"\n[log]\nfile = \"log\"\n");
        std::fs::write(host.path("node.toml"), text).expect("writable directory");
        Some(host)
    }

    /// A path next to the node file.
    pub fn path(&self, name: &str) -> String {
        let path = self.temp_dir.path().join(name);
        path.to_str().expect("plain ASCII").to_owned()
    }

    /// Runs a binary on the host with no client configuration. Returns the exit code, stdout and stderr.
    pub fn run(&self, program: &str, arguments: &[&str]) -> (i32, String, String) {
        binaries::run(&mut self.command(&binaries::path(program), arguments))
    }

    /// Starts the daemon, which is killed when the host is dropped.
    pub fn start(&mut self) {
        self.start_with(&[]);
    }

    /// As [`Self::start`], with these environment variables. Returns the PID.
    pub fn start_with(&mut self, environment: &[(String, String)]) -> Pid {
        let file = self.path("node.toml");
        let program = binaries::path("strowgerd");
        let mut command = self.command(&program, &["run", "--config", &file]);
        command.envs(environment.iter().cloned());
        self.daemon.insert(Process::spawn(&command)).pid()
    }

    /// Runs `ip` in the host's namespace.
    pub fn ip(&self, args: &str) {
        ip(&format!("-n {} {args}", self.name)).expect("the namespace exists");
    }

    /// A command on the host, with no client configuration.
    pub fn command(&self, program: &Path, arguments: &[&str]) -> Command {
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &self.name])
            .arg(program)
            .args(arguments)
            .env("XDG_CONFIG_HOME", self.path("nobody"));
        for setting in ["STROWGER_API", "STROWGER_TOKEN_FILE", "STROWGER_CA_FILE"] {
            command.env_remove(setting);
        }
        command
    }
}

impl Drop for StandaloneHost {
    fn drop(&mut self) {
        self.daemon = None;
        let _ = ip(&format!("netns delete {}", self.name));
    }
}
