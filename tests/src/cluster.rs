//! A demo cluster of one or three real processes, started and stopped by a test.
//!
//! The demo's addresses are fixed (127.0.0.1 to .6), so each cluster has its own [`Network`]. Phones and clients must
//! be started after it, from the same thread.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

use crate::api::Api;
use crate::network::Network;
use crate::poll::{DEADLINE, eventually};
use crate::process::{Process, run_to_completion, wait_for_exit};
use crate::resource_usage;
use crate::tone;
use crate::{binaries, daemon};

/// The tone of the greeting in the test sites.
pub const GREETING_HZ: u32 = 350;
/// The tone of the music on hold in the test sites.
pub const MUSIC_HZ: u32 = 480;

/// A running demo cluster.
pub struct Cluster {
    temp_dir: TempDir,
    demo: Process,
    restarted: BTreeMap<u64, Process>,
    ready: Ready,
    token: String,
    _network: Network,
}

/// The daemon's parsed ready line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ready {
    /// Number of nodes.
    pub nodes: u64,
    /// The demo directory.
    pub dir: PathBuf,
    /// One URL for each node, in order.
    pub api: Vec<String>,
    /// The service addresses.
    pub sip: Vec<SocketAddr>,
}

/// Parses `ready nodes=3 dir=DIR api=URL,… sip=ADDR:PORT,…`; `None` for other lines.
pub fn parse_ready(line: &str) -> Option<Ready> {
    let rest = line.trim_end().strip_prefix("ready ")?;
    // The path may contain spaces, so split at ` api=`.
    let (head, tail) = rest.split_once(" api=")?;
    let (nodes, dir) = head.strip_prefix("nodes=")?.split_once(" dir=")?;
    let (api, sip) = tail.split_once(" sip=")?;
    Some(Ready {
        nodes: nodes.parse().ok()?,
        dir: PathBuf::from(dir),
        api: api.split(',').map(str::to_owned).collect(),
        sip: sip.split(',').map(str::parse).collect::<Result<_, _>>().ok()?,
    })
}

impl Cluster {
    /// Starts three nodes with a site file from `tests/sites/`.
    pub fn start(site: &str) -> Self {
        Self::start_with(site, |_| {})
    }

    /// As [`Self::start`]; `prepare` may add files to the site directory.
    pub fn start_with(site: &str, prepare: impl FnOnce(&Path)) -> Self {
        Self::sized_with(3, site, prepare)
    }

    /// As [`Self::start_with`]; `prepare` returns environment variables for the nodes.
    pub fn start_with_env(site: &str, prepare: impl FnOnce(&Path) -> Vec<(String, String)>) -> Self {
        Self::start_with_binaries(&binaries::dir(), site, prepare)
    }

    /// As [`Self::start_with_env`], with the daemon from `bin_dir`. CLI commands and restarted nodes still use the
    /// binaries under test.
    pub fn start_with_binaries(
        bin_dir: &Path,
        site: &str,
        prepare: impl FnOnce(&Path) -> Vec<(String, String)>,
    ) -> Self {
        Self::with_nodes(3, bin_dir, site, prepare)
    }

    /// As [`Cluster::start`] with one node, for tests that do not need replication.
    pub fn single(site: &str) -> Self {
        Self::single_with(site, |_| {})
    }

    /// As [`Cluster::start_with`] with one node.
    pub fn single_with(site: &str, prepare: impl FnOnce(&Path)) -> Self {
        Self::sized_with(1, site, prepare)
    }

    /// As [`Cluster::start_with`] with this many nodes.
    pub fn sized_with(nodes: u8, site: &str, prepare: impl FnOnce(&Path)) -> Self {
        Self::sized_with_env(nodes, site, |dir| {
            prepare(dir);
            Vec::new()
        })
    }

    /// As [`Cluster::start_with_env`] with this many nodes.
    pub fn sized_with_env(nodes: u8, site: &str, prepare: impl FnOnce(&Path) -> Vec<(String, String)>) -> Self {
        Self::with_nodes(nodes, &binaries::dir(), site, prepare)
    }

    pub fn with_nodes(
        nodes: u8,
        bin_dir: &Path,
        site: &str,
        prepare: impl FnOnce(&Path) -> Vec<(String, String)>,
    ) -> Self {
        let mut daemon = Command::new(binaries::path_in(bin_dir, "strowgerd"));
        let network = Network::isolated();
        let dir = tempfile::tempdir().expect("temporary directory");
        let site_dir = dir.path().join("site");
        copy_dir(&binaries::fixture("sites"), &site_dir);
        tone::write_wav(&site_dir.join("hello.wav"), GREETING_HZ, 1);
        tone::write_wav(&site_dir.join("hold.wav"), MUSIC_HZ, 3);
        daemon.envs(prepare(&site_dir));
        let site = site_dir.join(site);
        Self::launch_without_traffic(
            network,
            dir,
            &[format!("--nodes={nodes}").as_ref(), "--site".as_ref(), site.as_os_str()],
            daemon,
        )
    }

    /// The stock demo, with its sample site and customers but no simulated phones.
    pub fn sample() -> Self {
        let network = Network::isolated();
        let dir = tempfile::tempdir().expect("temporary directory");
        Self::launch_without_traffic(network, dir, &[], binaries::strowgerd())
    }

    /// As [`Self::sample`], with synthetic history and its incidents. `prepare` returns environment variables for the
    /// nodes.
    pub fn sample_with_history(nodes: u8, prepare: impl FnOnce() -> Vec<(String, String)>) -> Self {
        let (network, mut daemon) = (Network::isolated(), binaries::strowgerd());
        let dir = tempfile::tempdir().expect("temporary directory");
        daemon.envs(prepare());
        let nodes = format!("--nodes={nodes}");
        Self::launch_without_traffic(network, dir, &[&nodes, "--history", "--incidents"].map(OsStr::new), daemon)
    }

    /// The stock demo with its history and simulated traffic.
    pub fn sample_with_traffic(flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("temporary directory");
        let flags: Vec<&OsStr> = flags.iter().map(OsStr::new).collect();
        Self::launch(Network::isolated(), dir, &flags, binaries::strowgerd())
    }

    /// Sends a request to the demo's control socket.
    pub fn control(&self, request: &str) -> Value {
        let mut socket =
            std::os::unix::net::UnixStream::connect(self.dir().join("demo.sock")).expect("the demo listens");
        std::io::Write::write_all(&mut socket, format!("{request}\n").as_bytes()).expect("written");
        serde_json::from_reader(socket).expect("JSON")
    }

    fn launch_without_traffic(network: Network, dir: TempDir, flags: &[&OsStr], daemon: Command) -> Self {
        let mut flags = flags.to_vec();
        flags.push(OsStr::new("--no-traffic"));
        Self::launch(network, dir, &flags, daemon)
    }

    fn launch(network: Network, temp_dir: TempDir, flags: &[&OsStr], mut daemon: Command) -> Self {
        let dir = temp_dir.path().join("demo");
        let demo = Process::spawn(daemon.args(["demo", "--headless", "--dir"]).arg(&dir).args(flags));
        // Loading the history takes three debug nodes a minute of CPU time, which they share with other tests.
        let timeout = if flags.contains(&OsStr::new("--history")) { 4 * DEADLINE } else { DEADLINE };
        let ready = demo.wait_for_line_within(timeout, "the demo is ready", parse_ready);
        let token =
            std::fs::read_to_string(dir.join("admin.token")).expect("the demo writes admin.token before it is ready");
        Self { temp_dir, demo, restarted: BTreeMap::new(), ready, token: token.trim().to_owned(), _network: network }
    }

    /// The demo directory.
    pub fn dir(&self) -> PathBuf {
        self.temp_dir.path().join("demo")
    }

    /// The directory of the site file and the files it references.
    pub fn site_dir(&self) -> PathBuf {
        self.temp_dir.path().join("site")
    }

    /// The parsed ready line.
    pub fn ready(&self) -> &Ready {
        &self.ready
    }

    /// The administrator's token.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// The service addresses.
    pub fn sip(&self) -> &[SocketAddr] {
        &self.ready.sip
    }

    /// A service address by zero-based index.
    pub fn service(&self, index: usize) -> SocketAddr {
        self.ready.sip[index]
    }

    /// An API client for node `number`, counted from 1.
    pub fn api(&self, number: u64) -> Api {
        let index = usize::try_from(number).expect("small") - 1;
        Api::new(&self.ready.api[index], &self.token)
    }

    /// API clients for all nodes, running or not.
    pub fn apis(&self) -> Vec<Api> {
        self.ready.api.iter().map(|base| Api::new(base, &self.token)).collect()
    }

    /// An API client for any live node.
    pub fn any_api(&self) -> Api {
        eventually(DEADLINE, "a node is live", || {
            self.apis().into_iter().find(|api| api.get("/health/live").is_ok_and(|response| response.status == 200))
        })
    }

    /// The password that the demo generated for an extension.
    pub fn password(&self, extension: &str) -> String {
        let path = self.dir().join("phones.csv");
        let mut reader = csv::Reader::from_path(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        reader
            .records()
            .flatten()
            .find(|row| row.get(0) == Some(extension))
            .and_then(|row| row.get(1).map(str::to_owned))
            .unwrap_or_else(|| panic!("phones.csv has no extension {extension}"))
    }

    /// Runs a CLI command against the cluster. Returns the exit code, stdout and stderr.
    pub fn command(&self, arguments: &[&str]) -> (i32, String, String) {
        binaries::run(self.client().args(arguments))
    }

    /// A CLI command with this cluster's API URLs and admin token.
    pub fn client(&self) -> Command {
        let mut command = binaries::strowger();
        command
            .env("STROWGER_API", self.ready.api.join(","))
            .env("STROWGER_TOKEN_FILE", self.dir().join("admin.token"));
        command
    }

    /// As [`Self::client`], with a new token created with these `strowger token create` options.
    pub fn client_as(&self, name: &str, options: &[&str]) -> Command {
        let (code, token, error) = self.command(&[&["token", "create", "--name", name], options].concat());
        assert_eq!(code, 0, "{error}");
        let file = self.dir().join(format!("{name}.token"));
        std::fs::write(&file, token).expect("writable directory");
        let mut command = self.client();
        command.env("STROWGER_TOKEN_FILE", file);
        command
    }

    /// The JSON array printed by a list command.
    pub fn command_list(&self, arguments: &[&str]) -> Vec<Value> {
        let (code, out, err) = binaries::run(self.client().args(["--output", "json"]).args(arguments));
        assert_eq!(code, 0, "strowger {}: {err}", arguments.join(" "));
        match serde_json::from_str(&out) {
            Ok(Value::Array(rows)) => rows,
            other => panic!("strowger {} printed no array: {other:?}", arguments.join(" ")),
        }
    }

    /// The PID of node `number`.
    pub fn pid(&self, number: u64) -> Pid {
        let path = self.dir().join(format!("n{number}/pid"));
        let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        Pid::from_raw(text.trim().parse().expect("a pid file holds a number"))
    }

    /// Total CPU time of all nodes, in ms, at the kernel's 10 ms resolution.
    pub fn cpu_ms(&self) -> f64 {
        let node_cpu_ms = |number: u64| resource_usage::cpu_ms(self.pid(number));
        (1..=self.ready.nodes).map(node_cpu_ms).sum()
    }

    /// Kills node `number` with SIGKILL and removes the kernel relay, so that any later audio comes from the call's new
    /// owner. Returns the time of the signal.
    pub fn kill(&mut self, number: u64) -> Instant {
        let killed_at = self.kill_process(number);
        binaries::remove_kernel_relay("lo", None);
        killed_at
    }

    /// Kills node `number` with SIGKILL, and returns the time of the signal. The kernel keeps relaying its calls
    /// briefly.
    pub fn kill_process(&mut self, number: u64) -> Instant {
        kill(self.pid(number), Signal::SIGKILL).expect("the node is running");
        let killed_at = Instant::now();
        self.restarted.remove(&number);
        killed_at
    }

    /// Sends a signal to node `number`.
    pub fn signal(&self, number: u64, signal: Signal) {
        kill(self.pid(number), signal).expect("the node is running");
    }

    /// Restarts a dead node that is expected to exit. Returns the exit code (124 on timeout), stdout and stderr.
    pub fn run_until_exit(&self, number: u64, environment: &[(&str, &str)]) -> (i32, String, String) {
        wait_for_exit(self.pid(number));
        run_to_completion(daemon::command("run", &self.node_file(number)).envs(environment.iter().copied()))
    }

    /// The path of a node file.
    pub fn node_file(&self, number: u64) -> PathBuf {
        self.dir().join(format!("n{number}/node.toml"))
    }

    /// Stops node `number` with SIGTERM and waits for it to exit.
    pub fn terminate(&mut self, number: u64) {
        let pid = self.pid(number);
        kill(pid, Signal::SIGTERM).expect("the node is running");
        wait_for_exit(pid);
        self.restarted.remove(&number);
    }

    /// Restarts a dead node and waits until it is ready.
    pub fn restart(&mut self, number: u64) {
        self.restart_with(number, &[]);
    }

    /// Restarts a dead node without waiting for readiness, which needs a quorum.
    pub fn restart_without_waiting(&mut self, number: u64) {
        self.respawn(number, &[]);
    }

    /// As [`Self::restart`], with these environment variables.
    pub fn restart_with(&mut self, number: u64, environment: &[(&str, &str)]) {
        self.respawn(number, environment);
        self.restarted[&number].wait_ready(number);
    }

    /// Restarts all nodes, which must be dead. All are spawned before any is awaited, since readiness needs a quorum.
    pub fn restart_all_with(&mut self, environment: &[(&str, &str)]) {
        self.restart_each_with(|_| environment);
    }

    /// As [`Self::restart_all_with`], with a per-node environment.
    pub fn restart_each_with<'e>(&mut self, environment: impl Fn(u64) -> &'e [(&'e str, &'e str)]) {
        for number in 1..=self.ready.nodes {
            self.respawn(number, environment(number));
        }
        for (number, node) in &self.restarted {
            node.wait_ready(*number);
        }
    }

    fn respawn(&mut self, number: u64, environment: &[(&str, &str)]) {
        wait_for_exit(self.pid(number));
        let node = Process::spawn(daemon::command("run", &self.node_file(number)).envs(environment.iter().copied()));
        self.restarted.insert(number, node);
    }

    /// The leader, according to the running nodes.
    pub fn leader(&self) -> u64 {
        eventually(DEADLINE, "there is a leader", || {
            self.apis().iter().find_map(|api| {
                api.list("/v1/nodes")?
                    .iter()
                    .find(|node| node["role"] == "leader" && node["state"] == "up")
                    .and_then(|node| node_number(&node["id"]))
            })
        })
    }

    /// The node that holds a service address.
    pub fn holder(&self, address: SocketAddr) -> u64 {
        let expected = address.ip().to_string();
        eventually(DEADLINE, "the address has a holder", || {
            self.any_api().list("/v1/nodes")?.iter().find_map(|node| {
                let held = node["service_addresses"].as_array()?;
                let holds =
                    held.iter().any(|held| held.as_str().or(held["address"].as_str()) == Some(expected.as_str()));
                (holds && node["state"] == "up").then(|| node_number(&node["id"]))?
            })
        })
    }

    /// A node's log events, one JSON object per line.
    pub fn log(&self, number: u64) -> Vec<Value> {
        let path = self.dir().join(format!("n{number}/log/strowgerd.log"));
        let text = std::fs::read_to_string(path).unwrap_or_default();
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// The `panic` log events of all nodes.
    pub fn panics(&self) -> Vec<Value> {
        (1..=self.ready.nodes)
            .flat_map(|number| self.log(number))
            .filter(|event| event.to_string().contains("\"panic\""))
            .collect()
    }

    /// Stops the cluster as an operator would. Returns the demo's exit code.
    pub fn stop(&mut self) -> Option<i32> {
        let code = self.demo.terminate();
        for mut node in std::mem::take(&mut self.restarted).into_values() {
            node.terminate();
        }
        code
    }

    /// Whether `pid` is a node of this cluster. The PID in a pid file may have been reused.
    fn owns(&self, pid: Pid) -> bool {
        let cmdline = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&cmdline).contains(&*self.dir().to_string_lossy())
    }

    fn print_recent_warnings(&self) {
        for number in 1..=self.ready.nodes {
            let events = self.log(number);
            let warnings: Vec<&Value> = events
                .iter()
                .filter(|event| matches!(event["level"].as_str(), Some("ERROR" | "WARN")))
                // Skip openraft's many messages about unreachable peers.
                .filter(|event| !event["target"].as_str().is_some_and(|t| t.starts_with("openraft")))
                .collect();
            for event in warnings.iter().rev().take(20).rev() {
                eprintln!("node {number}: {event}");
            }
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_recent_warnings();
        }
        // A graceful stop would take seconds.
        self.restarted.clear();
        let pid_file = |number| std::fs::read_to_string(self.dir().join(format!("n{number}/pid"))).ok();
        let pids = (1..=self.ready.nodes).filter_map(|number| pid_file(number)?.trim().parse().ok());
        let running: Vec<Pid> = pids.map(Pid::from_raw).filter(|pid| self.owns(*pid)).collect();
        for pid in &running {
            let _ = kill(*pid, Signal::SIGKILL);
        }
        self.demo.terminate();
        running.into_iter().for_each(wait_for_exit);
        if std::thread::panicking() && std::env::var_os("STROWGER_KEEP").is_some() {
            self.temp_dir.disable_cleanup(true);
            eprintln!("kept: {}", self.temp_dir.path().display());
        }
    }
}

/// The number in a node's id (`1`, `"1"` or `"node_1"`).
pub fn node_number(id: &Value) -> Option<u64> {
    id.as_u64().or_else(|| id.as_str()?.rsplit('_').next()?.parse().ok())
}

fn copy_dir(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("writable directory");
    for entry in std::fs::read_dir(from).expect("the fixture directory exists").flatten() {
        std::fs::copy(entry.path(), to.join(entry.file_name())).expect("copyable fixture");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_line_is_parsed() {
        let ready = parse_ready(
            "ready nodes=3 dir=/a b/demo api=http://127.0.0.1:8080,http://127.0.0.2:8080 \
             sip=127.0.0.1:5060,127.0.0.2:5060\n",
        )
        .expect("well formed");
        assert_eq!(ready.nodes, 3);
        assert_eq!(ready.dir, Path::new("/a b/demo"));
        assert_eq!(ready.api.len(), 2);
        assert_eq!(ready.sip[1], "127.0.0.2:5060".parse().expect("an address"));
        assert_eq!(parse_ready("ready node=1 dir=x"), None);
        assert_eq!(parse_ready("starting"), None);
    }

    #[test]
    fn node_number_accepts_all_id_formats() {
        assert_eq!(node_number(&serde_json::json!(2)), Some(2));
        assert_eq!(node_number(&serde_json::json!("node_3")), Some(3));
        assert_eq!(node_number(&serde_json::json!(null)), None);
    }
}
