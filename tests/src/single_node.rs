//! A single-node cluster bootstrapped with operator commands, for tests that need large data sets and no phones.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::binaries;
use crate::daemon::{Daemon, node_file};

/// The node and its temporary directory.
pub struct SingleNode {
    // Declared first, so that it is dropped before its directory.
    daemon: Option<Daemon>,
    file: PathBuf,
    temp_dir: TempDir,
}

impl SingleNode {
    /// Initialises the cluster and starts its node. `tenant` is appended to the site's `[tenant]` table.
    pub fn bootstrap(tenant: &str) -> Self {
        let temp_dir = tempfile::tempdir().expect("temporary directory");
        let file = node_file(&temp_dir.path().join("n1"), 1);
        timed(&mut strowgerd(&["init", "--name", "large"], &file));
        let node = Self { daemon: Some(Daemon::run(&file, 1)), file, temp_dir };
        let site = node.dir().join("site.toml");
        let text = format!(
            "[cluster]\nservice_addresses = [\"127.0.0.1\"]\n\n\
             [tenant]\nname = \"large\"\ndomain = \"large.invalid\"\n{tenant}"
        );
        std::fs::write(&site, text).expect("written");
        timed(node.client(&["site", "apply"]).arg(&site));
        node
    }

    /// A directory for the test's files, removed with the node.
    pub fn dir(&self) -> &Path {
        self.temp_dir.path()
    }

    /// The directory of its node file, data and log.
    pub fn node_dir(&self) -> &Path {
        self.file.parent().expect("the node file has a parent directory")
    }

    /// The running node.
    pub fn daemon(&self) -> &Daemon {
        self.daemon.as_ref().expect("the node is running")
    }

    /// A CLI command for this node.
    pub fn client(&self, args: &[&str]) -> Command {
        let mut command = binaries::strowger();
        command
            .env("STROWGER_API", "http://127.0.0.1:8080")
            .env("STROWGER_TOKEN_FILE", self.node_dir().join("data/admin.token"))
            .args(args);
        command
    }

    /// A `strowgerd` command with this node's file.
    pub fn strowgerd(&self, args: &[&str]) -> Command {
        strowgerd(args, &self.file)
    }

    /// The size of its data on disk, MiB.
    pub fn disk_mib(&self) -> Option<u64> {
        let mut command = Command::new("du");
        let (_, out, _) = binaries::run(command.arg("-sm").arg(self.node_dir().join("data")));
        out.split_whitespace().next()?.parse().ok()
    }

    /// Stops the node, and returns its exit code.
    pub fn terminate(&mut self) -> Option<i32> {
        self.daemon.take()?.terminate()
    }
}

/// A `strowgerd` command with this node file.
pub fn strowgerd(args: &[&str], file: &Path) -> Command {
    let mut command = binaries::strowgerd();
    command.args(args).arg("--config").arg(file);
    command
}

/// Runs a command without a timeout and asserts success. Returns its output and duration.
pub fn timed(command: &mut Command) -> (String, Duration) {
    let started = Instant::now();
    let (code, out, err) = binaries::run(command);
    assert_eq!(code, 0, "{command:?}: {out}{err}");
    (out.trim().to_owned(), started.elapsed())
}
