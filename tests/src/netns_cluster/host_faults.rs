//! Misconfigured hosts: small disks that fill up, daemons with missing capabilities, and supervisor restarts.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;

use super::{NetnsCluster, index_of};
use crate::binaries;
use crate::process::{Process, use_production_leases};

/// A small tmpfs, unmounted on drop.
#[derive(Debug)]
pub struct Disk(PathBuf);

impl Disk {
    /// Creates `dir` and mounts a tmpfs of this size on it. Reports a skip and returns `None` if mounting fails.
    pub fn mount(dir: &Path, megabytes: u32) -> Option<Self> {
        std::fs::create_dir_all(dir).expect("writable directory");
        let mut mount = Command::new("mount");
        let size = format!("size={megabytes}m");
        mount.args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(dir);
        if mount.status().is_ok_and(|status| status.success()) {
            return Some(Self(dir.to_owned()));
        }
        crate::prerequisite::missing("root, to mount a tmpfs");
        None
    }

    /// Fills the disk completely. Call it repeatedly, since the store sometimes frees space.
    pub fn fill(&self) {
        let filled = std::io::copy(&mut std::io::repeat(0), &mut self.ballast());
        assert!(filled.is_err(), "the disk fills up");
    }

    /// Fills the disk until this many megabytes are left.
    pub fn fill_leaving(&self, megabytes: u64) {
        let stats = nix::sys::statvfs::statvfs(&self.0).expect("mounted");
        let free = stats.blocks_available() * stats.fragment_size();
        let ballast = free.saturating_sub(megabytes << 20);
        let mut zeros = std::io::Read::take(std::io::repeat(0), ballast);
        std::io::copy(&mut zeros, &mut self.ballast()).expect("enough free space");
    }

    fn ballast(&self) -> File {
        File::options().create(true).append(true).open(self.0.join("ballast")).expect("the ballast file opens")
    }

    /// Frees the space again.
    pub fn clear(&self) {
        std::fs::remove_file(self.0.join("ballast")).expect("the ballast file exists");
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Unmount lazily, since a daemon that outlives a failed test may still use it.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

impl NetnsCluster {
    /// Moves a stopped node's data to `dir`, leaving a symlink.
    pub fn move_data(&self, number: u8, dir: &Path) {
        let data = self.node_dir(number).join("data");
        let mut copy = Command::new("cp");
        copy.arg("-a").arg(&data).arg(dir);
        assert!(copy.status().is_ok_and(|status| status.success()), "cp failed");
        std::fs::remove_dir_all(&data).expect("removable data directory");
        std::os::unix::fs::symlink(dir, &data).expect("writable directory");
    }

    /// Starts a node without `CAP_NET_ADMIN` and `CAP_NET_RAW`, as under a plain service account. Does not wait for
    /// readiness.
    pub fn run_unprivileged(&mut self, number: u8) {
        let run = self.daemon_command(number, &["run"]);
        let mut args = run.get_args();
        let namespace: Vec<_> = args.by_ref().take(3).collect();
        let mut command = Command::new("ip");
        command.args(namespace);
        command.args(["setpriv", "--bounding-set=-net_admin,-net_raw"]);
        command.args(args);
        self.nodes[index_of(number)] = Some(Process::spawn(&command));
    }

    /// A node's exit code, if it exits within `timeout`.
    pub fn exit_code(&mut self, number: u8, timeout: Duration) -> Option<i32> {
        let child = self.nodes[index_of(number)].as_mut().expect("the node is running");
        let status = child.wait(timeout)?;
        self.nodes[index_of(number)] = None;
        status.code()
    }

    /// Starts a node without waiting for readiness, as a supervisor does.
    pub fn spawn(&mut self, number: u8) {
        // The lease setting is per thread, and a restarted node must use the same timing as its peers.
        use_production_leases();
        self.nodes[index_of(number)] = Some(Process::spawn(&self.daemon_command(number, &["run"])));
    }

    /// Sends SIGHUP, which makes the node reopen its log.
    pub fn sighup(&self, number: u8) {
        self.signal(number, Signal::SIGHUP);
    }

    /// The log file of a node.
    pub fn log_file(&self, number: u8) -> PathBuf {
        self.node_dir(number).join("log/strowgerd.log")
    }

    /// Runs the CLI on a node's machine, with no connection flags or configuration.
    pub fn local_command(&self, number: u8, arguments: &[&str]) -> (i32, String, String) {
        let program = binaries::path_in(&self.bin_dirs[index_of(number)], "strowger");
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &self.namespace(number)])
            .arg(program)
            .args(arguments)
            .env_remove("STROWGER_API")
            .env_remove("STROWGER_TOKEN_FILE")
            .env_remove("STROWGER_CA_FILE")
            .env("XDG_CONFIG_HOME", self.file("nobody"));
        binaries::run(&mut command)
    }
}
