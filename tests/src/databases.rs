//! Per-test PostgreSQL and MariaDB servers on loopback, in a temporary directory. They run as an unprivileged user,
//! since both refuse to run as root.
//!
//! `packaging/setup.sh databases` installs them.

use std::fs::{File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::binaries;
use crate::poll::{DEADLINE, eventually};
use crate::ports::free_port;

/// Debian's UID and GID for `nobody`.
const NOBODY: u32 = 65_534;
/// Not in an unprivileged user's `PATH` on Debian.
const MARIADB: &str = "/usr/sbin/mariadbd";
/// The log file shared by both servers.
const LOG: &str = "log";

/// Both servers, stopped on drop.
pub struct Databases {
    temp_dir: TempDir,
    /// PostgreSQL's binary directory.
    bin_dir: PathBuf,
    is_root: bool,
    postgres_port: u16,
    mariadb_port: u16,
    /// Each server, with the signal that stops it without waiting for clients.
    running: Vec<(Child, Signal)>,
}

/// Installs both if they are missing, and returns PostgreSQL's binary directory. Reports a skip and returns `None` if
/// they are unavailable.
pub fn install() -> Option<PathBuf> {
    let mut setup = Command::new(binaries::repository().join("packaging/setup.sh"));
    let installed = setup.arg("databases").stderr(Stdio::inherit()).output();
    let installed = installed.expect("setup.sh runs");
    if !installed.status.success() {
        crate::prerequisite::missing("PostgreSQL and MariaDB");
        return None;
    }
    let bin_dir = String::from_utf8_lossy(&installed.stdout);
    Some(PathBuf::from(bin_dir.trim()))
}

impl Databases {
    /// Initialises both databases with the binaries from [`install`]. MariaDB runs `init_sql`, one statement per line,
    /// on every start.
    pub fn new(bin_dir: PathBuf, init_sql: &str) -> Self {
        let databases = Self::postgres_only(bin_dir);
        std::fs::write(databases.path("start.sql"), init_sql).expect("writable directory");
        // Host names cannot be resolved inside the test's network namespace.
        databases.run(
            databases
                .command(Path::new("mariadb-install-db"))
                .args(["--no-defaults", "--force", "--skip-test-db"])
                .arg("--auth-root-authentication-method=normal")
                .arg(format!("--datadir={}", databases.path("mariadb").display())),
        );
        databases
    }

    /// Initialises only PostgreSQL.
    pub fn postgres_only(bin_dir: PathBuf) -> Self {
        let temp_dir = tempfile::tempdir().expect("temporary directory");
        let uid = temp_dir.path().metadata().expect("the directory exists").uid();
        if uid == 0 {
            let result = chown(temp_dir.path(), Some(NOBODY), Some(NOBODY));
            result.expect("chown succeeds as root");
        }
        let databases = Self {
            temp_dir,
            bin_dir,
            is_root: uid == 0,
            postgres_port: free_port(),
            mariadb_port: free_port(),
            running: Vec::new(),
        };
        let postgres = ["-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"];
        databases.run(
            databases
                .command(&databases.bin_dir.join("initdb"))
                .args(["-U", "keeper", "-D"])
                .arg(databases.path("postgres"))
                .args(postgres),
        );
        databases
    }

    /// A path in the servers' temporary directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.temp_dir.path().join(name)
    }

    /// PostgreSQL's port on 127.0.0.1. It uses `trust` authentication.
    pub fn postgres_port(&self) -> u16 {
        self.postgres_port
    }

    /// The port of MariaDB on 127.0.0.1.
    pub fn mariadb_port(&self) -> u16 {
        self.mariadb_port
    }

    /// A command that runs unprivileged in the temporary directory.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.temp_dir.path()).env("LC_ALL", "C");
        if self.is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }

    fn run(&self, command: &mut Command) {
        let (code, out, err) = binaries::run(command);
        assert_eq!(code, 0, "{command:?}: {out}{err}");
    }

    fn spawn(&mut self, mut command: Command, stop_signal: Signal) {
        let log = File::options().create(true).append(true).open(self.path(LOG));
        let log = log.expect("writable directory");
        let stderr = log.try_clone().expect("an open file");
        let child = command.stdin(Stdio::null()).stdout(log).stderr(stderr).spawn();
        let child = child.expect("installed by packaging/setup.sh");
        self.running.push((child, stop_signal));
    }

    /// Starts both, and waits until PostgreSQL accepts connections.
    pub fn start(&mut self) {
        let mut postgres = self.command(&self.bin_dir.join("postgres"));
        postgres
            .args(["-F", "-p", &self.postgres_port.to_string(), "-D"])
            .arg(self.path("postgres"))
            .args(["-c", "listen_addresses=127.0.0.1"])
            .args(["-c", "unix_socket_directories="]);
        self.spawn(postgres, Signal::SIGINT);
        let mut mariadb = self.command(Path::new(MARIADB));
        mariadb
            .args(["--no-defaults", "--skip-name-resolve"])
            .args(["--bind-address=127.0.0.1"])
            .arg(format!("--port={}", self.mariadb_port))
            .arg(format!("--datadir={}", self.path("mariadb").display()))
            .arg(format!("--socket={}", self.path("socket").display()))
            .arg(format!("--pid-file={}", self.path("pid").display()))
            .arg(format!("--init-file={}", self.path("start.sql").display()));
        if self.path("mariadb").exists() {
            self.spawn(mariadb, Signal::SIGTERM);
        }
        eventually(DEADLINE, "PostgreSQL accepts connections", || {
            let (code, ..) = binaries::run(&mut self.client("pg_isready"));
            (code == 0).then_some(())
        });
    }

    /// A PostgreSQL client command with the connection options set.
    fn client(&self, name: &str) -> Command {
        let mut command = self.command(&self.bin_dir.join(name));
        command.args(["-h", "127.0.0.1", "-U", "keeper", "-d", "postgres", "-p"]).arg(self.postgres_port.to_string());
        command
    }

    /// Runs a `psql` script.
    pub fn run_script(&self, script: &str) {
        let file = self.path("script.sql");
        std::fs::write(&file, script).expect("writable directory");
        let mut client = self.client("psql");
        self.run(client.args(["-X", "-q", "-v", "ON_ERROR_STOP=1", "-f"]).arg(file));
    }

    /// The rows of a PostgreSQL query, as `psql -At` prints them; `None` if it fails.
    pub fn query(&self, sql: &str) -> Option<String> {
        let (code, out, _) = binaries::run(self.client("psql").args(["-XAtqc", sql]));
        (code == 0).then(|| out.trim_end().to_owned())
    }

    /// Writes a private file into PostgreSQL's data directory.
    pub fn configure(&self, name: &str, content: &str) {
        let path = self.path("postgres").join(name);
        std::fs::write(&path, content).expect("writable directory");
        std::fs::set_permissions(&path, Permissions::from_mode(0o600)).expect("our own file");
        chown(&path, self.is_root.then_some(NOBODY), None).expect("our own file");
    }

    /// Stops both servers.
    pub fn stop(&mut self) {
        for (mut child, stop_signal) in self.running.drain(..) {
            let pid = i32::try_from(child.id()).expect("a process id");
            // It may have exited already.
            let _ = kill(Pid::from_raw(pid), stop_signal);
            let _ = child.wait();
        }
    }
}

impl Drop for Databases {
    fn drop(&mut self) {
        self.stop();
        if std::thread::panicking() {
            let log = std::fs::read_to_string(self.path(LOG));
            println!("database log:\n{}", log.unwrap_or_default());
        }
    }
}
