//! Starts, identifies and stops the demo's node processes.
//!
//! A node is identified by its PID file, since the operator may have restarted it manually. PIDs are reused, so a PID
//! counts only if its process runs the daemon with that node file. Each node has its own process group, so Ctrl-C
//! reaches only the demo, which then stops the nodes gracefully.

use std::fs::{self, File};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use strowger_platform::fault::{OperatorError, code};

use super::folder::{DemoDir, api_address, cluster_address, write_atomic};
use crate::limits;

/// How often a terminating process is polled.
const LOOK: Duration = Duration::from_millis(50);
/// Maximum bytes of a node's output quoted in an error.
const LAST_WORDS_MAX: usize = 600;

/// Creates an empty file that only its owner and group can read.
fn private_file(path: &Path) -> std::io::Result<File> {
    let mut options = File::options();
    options.write(true).create(true).truncate(true).mode(0o640);
    options.open(path)
}

/// The processes that this demo started, by node number.
#[derive(Debug, Default)]
pub(super) struct Nodes {
    children: Vec<(u8, Child)>,
}

impl Nodes {
    /// Starts a node unless it is already running.
    ///
    /// # Errors
    /// `SW0107` if an address is in use, `SW0502` if the process cannot be spawned.
    pub(super) fn start(&mut self, folder: &DemoDir, number: u8) -> Result<(), OperatorError> {
        if running(folder, number).is_some() {
            return Ok(());
        }
        free_node(number)?;
        let failed = |error: std::io::Error| {
            let next = "fix the operating system error and retry";
            OperatorError::new(code::DEMO_NODE, error.to_string(), next).at(format!("node {number}"))
        };
        let words = private_file(&folder.start_log(number)).map_err(failed)?;
        let program = std::env::current_exe().map_err(failed)?;
        let child = Command::new(program)
            .arg("run")
            .arg("--config")
            .arg(folder.node_file(number))
            .stdin(Stdio::null())
            .stdout(words.try_clone().map_err(failed)?)
            .stderr(words)
            .process_group(0)
            .spawn()
            .map_err(failed)?;
        let pid = format!("{}\n", child.id());
        self.children.push((number, child));
        write_atomic(&folder.pid_file(number), pid.as_bytes(), 0o644)
    }

    /// Fails if a node that this demo started has exited, quoting its last output.
    ///
    /// # Errors
    /// `SW0502`.
    pub(super) fn check_alive(&mut self, folder: &DemoDir) -> Result<(), OperatorError> {
        for (number, child) in &mut self.children {
            if let Ok(Some(status)) = child.try_wait() {
                let words = last_words(&folder.start_log(*number));
                let what = format!("the node exited with {status}: {words}");
                let log = folder.node_dir(*number).join("log/strowgerd.log");
                let next = format!("see {}", log.display());
                let fault = OperatorError::new(code::DEMO_NODE, what, next);
                return Err(fault.at(format!("node {number}")));
            }
        }
        Ok(())
    }

    /// Returns the nodes that have exited since the last call.
    pub(super) fn take_exited(&mut self) -> Vec<u8> {
        let exited = self.children.extract_if(.., |(_, child)| !matches!(child.try_wait(), Ok(None)));
        exited.map(|(number, _)| number).collect()
    }

    /// Stops every node that has a PID file: SIGTERM first, then SIGKILL after a timeout.
    pub(super) async fn stop_all(&mut self, folder: &DemoDir) {
        let mut left = all_running(folder);
        signal(&left, Signal::SIGTERM);
        let deadline = Instant::now() + limits::DEMO_STOP_TIMEOUT;
        while !left.is_empty() {
            tokio::time::sleep(LOOK).await;
            // Reap exited children, which would otherwise remain as zombies.
            self.take_exited();
            left.retain(|(number, pid)| runs(folder, *number, *pid));
            if !left.is_empty() && Instant::now() > deadline {
                signal(&left, Signal::SIGKILL);
                break;
            }
        }
        for (_, child) in &mut self.children {
            // Kills any child that is no longer in a PID file. The others have already exited.
            let _ = child.kill();
            let _ = child.wait();
        }
        self.children.clear();
    }
}

/// Stops nodes left running by a previous demo in this directory.
pub(super) async fn stop_stale_nodes(folder: &DemoDir) {
    Nodes::default().stop_all(folder).await;
}

pub(super) fn none_running(folder: &DemoDir) -> bool {
    all_running(folder).is_empty()
}

/// Checks that the node and service addresses are not in use.
///
/// # Errors
/// `SW0107` naming the address.
pub(super) fn check_addresses_free(folder: &DemoDir, sip: &[SocketAddr]) -> Result<(), OperatorError> {
    folder.node_numbers().try_for_each(free_node)?;
    sip.iter().try_for_each(|address| {
        free_tcp(*address)?;
        free_udp(*address)
    })
}

fn free_node(number: u8) -> Result<(), OperatorError> {
    free_tcp(api_address(number))?;
    free_tcp(cluster_address(number))?;
    free_udp(cluster_address(number))
}

fn free_tcp(address: SocketAddr) -> Result<(), OperatorError> {
    TcpListener::bind(address).map(drop).map_err(|error| taken("TCP", address, &error))
}

fn free_udp(address: SocketAddr) -> Result<(), OperatorError> {
    UdpSocket::bind(address).map(drop).map_err(|error| taken("UDP", address, &error))
}

fn taken(protocol: &str, address: SocketAddr, error: &std::io::Error) -> OperatorError {
    let what = format!("cannot bind {protocol} {address} for the demo: {error}");
    let next = "stop the process using it, possibly another demo on this host";
    OperatorError::new(code::BIND, what, next)
}

fn all_running(folder: &DemoDir) -> Vec<(u8, Pid)> {
    // Include the nodes of a previous, larger demo.
    (1..=super::folder::NODES_MAX).filter_map(|number| Some((number, running(folder, number)?))).collect()
}

/// The PID in a node's PID file, if that node is running.
fn running(folder: &DemoDir, number: u8) -> Option<Pid> {
    let text = fs::read_to_string(folder.pid_file(number)).ok()?;
    let pid = Pid::from_raw(text.trim().parse().ok().filter(|pid: &i32| *pid > 1)?);
    runs(folder, number, pid).then_some(pid)
}

/// True if the process runs the daemon with this node's file.
fn runs(folder: &DemoDir, number: u8, pid: Pid) -> bool {
    let process = PathBuf::from(format!("/proc/{pid}"));
    let (Ok(line), Ok(place)) = (fs::read(process.join("cmdline")), fs::read_link(process.join("cwd"))) else {
        return false;
    };
    let wanted = folder.node_file(number);
    node_file_in(&line).is_some_and(|path| fs::canonicalize(place.join(path)).is_ok_and(|path| path == wanted))
}

/// Extracts the node file from a NUL-delimited `/proc` command line.
fn node_file_in(line: &[u8]) -> Option<&Path> {
    let mut words = line.split(|byte| *byte == 0);
    words.any(|word| word == b"run").then_some(())?;
    while let Some(word) = words.next() {
        if word == b"--config" {
            return words.next().map(path_of);
        }
        if let Some(path) = word.strip_prefix(b"--config=") {
            return Some(path_of(path));
        }
    }
    None
}

fn path_of(word: &[u8]) -> &Path {
    Path::new(std::ffi::OsStr::from_bytes(word))
}

fn signal(nodes: &[(u8, Pid)], signal: Signal) {
    for (_, pid) in nodes {
        // The process may have exited already.
        let _ = kill(*pid, signal);
    }
}

fn last_words(path: &Path) -> String {
    let text = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let text = text.trim();
    let cut = text.len().saturating_sub(LAST_WORDS_MAX);
    match &text[text.ceil_char_boundary(cut)..] {
        "" => "no output".to_owned(),
        words => words.replace('\n', " | "),
    }
}

/// Writes this process's PID to the PID file next to a node file, if one exists, so that the demo finds a manually
/// restarted node. The daemon calls this after locking its data directory.
pub fn update_pid_file(node_file: &Path) {
    let pid_file = node_file.with_file_name("pid");
    if pid_file.is_file() {
        let pid = format!("{}\n", std::process::id());
        if let Err(fault) = write_atomic(&pid_file, pid.as_bytes(), 0o644) {
            tracing::warn!(%fault, "cannot update the PID file");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_line_names_its_node_file() {
        let table: [(&[u8], Option<&str>); 5] = [
            (b"/x/strowgerd\0run\0--config\0/d/n1/node.toml\0", Some("/d/n1/node.toml")),
            (b"strowgerd\0run\0--config=n1/node.toml\0", Some("n1/node.toml")),
            (b"strowgerd\0run\0--config\0", Some("")),
            (b"less\0--config\0/d/n1/node.toml\0", None),
            (b"", None),
        ];
        for (line, path) in table {
            assert_eq!(node_file_in(line), path.map(Path::new));
        }
    }

    #[test]
    fn a_number_used_again_by_another_program_is_not_a_node() {
        let dir = tempfile::tempdir().expect("temp dir");
        let folder = DemoDir::open(dir.path(), 1, false).expect("demo directory");
        folder.write_node_file(1).expect("written");
        // This test process is running, but is not a node.
        write_atomic(&folder.pid_file(1), std::process::id().to_string().as_bytes(), 0o644).expect("written");
        assert!(none_running(&folder));
        for nonsense in ["", "0", "-1", "1", "x"] {
            write_atomic(&folder.pid_file(1), nonsense.as_bytes(), 0o644).expect("written");
            assert!(none_running(&folder), "{nonsense:?}");
        }
    }

    /// A process that looks like a node: a shell whose command line names the file.
    fn pretender(folder: &DemoDir, script: &str) -> Child {
        let child = Command::new("sh")
            .args(["-c", script, "run", "--config"])
            .arg(folder.node_file(1))
            .stdin(Stdio::piped())
            .spawn()
            .expect("a shell");
        // A new process briefly has an empty command line in `/proc`.
        let line = format!("/proc/{}/cmdline", child.id());
        while fs::read(&line).expect("the process is running").is_empty() {
            std::thread::yield_now();
        }
        let pid = child.id().to_string();
        write_atomic(&folder.pid_file(1), pid.as_bytes(), 0o644).expect("written");
        child
    }

    #[tokio::test]
    async fn node_in_pid_file_is_ended_even_if_restarted_by_hand() {
        let dir = tempfile::tempdir().expect("temp dir");
        let folder = DemoDir::open(dir.path(), 1, false).expect("demo directory");
        folder.write_node_file(1).expect("written");
        let mut child = pretender(&folder, "read forever");
        // Keep stdin open, or the shell would exit on EOF.
        let _input = child.stdin.take();
        assert!(!none_running(&folder));
        let waiting = std::thread::spawn(move || child.wait().expect("a child"));
        stop_stale_nodes(&folder).await;
        assert!(none_running(&folder));
        use std::os::unix::process::ExitStatusExt;
        let status = waiting.join().expect("joined");
        assert_eq!(status.signal(), Some(Signal::SIGTERM as i32));
    }

    #[test]
    fn a_taken_address_is_named() {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("bind");
        let address = socket.local_addr().expect("bound");
        let fault = free_udp(address).expect_err("address in use");
        assert_eq!(fault.code, code::BIND);
        assert!(fault.to_string().contains(&address.to_string()), "{fault}");
    }

    #[test]
    fn a_pid_file_is_renewed_only_where_there_is_one() {
        let dir = tempfile::tempdir().expect("temp dir");
        let node_file = dir.path().join("node.toml");
        update_pid_file(&node_file);
        assert!(!dir.path().join("pid").exists());
        fs::write(dir.path().join("pid"), "1").expect("write");
        update_pid_file(&node_file);
        let text = fs::read_to_string(dir.path().join("pid")).expect("read");
        assert_eq!(text.trim(), std::process::id().to_string());
    }
}
