//! Machines with mistakes in their setup: small disks that fill up, daemons without the rights
//! they need, and the supervisor that restarts them.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;

use super::{Apart, at};
use crate::process::{Process, use_production_leases};
use crate::programs;

/// A small disk, unmounted at the end.
#[derive(Debug)]
pub struct Disk(PathBuf);

impl Disk {
    /// Mounts a disk of this size at a new folder. `None`, with a message, if nothing can be
    /// mounted.
    pub fn mount(folder: &Path, megabytes: u32) -> Option<Self> {
        std::fs::create_dir_all(folder).expect("a temporary folder is writable");
        let mut mount = Command::new("mount");
        let size = format!("size={megabytes}m");
        mount.args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(folder);
        if mount.status().is_ok_and(|status| status.success()) {
            return Some(Self(folder.to_owned()));
        }
        crate::prerequisite::missing("root, to mount a tmpfs");
        None
    }

    /// Fills the disk completely, as a careless copy does. Repeated, since the store sometimes
    /// frees room.
    pub fn fill(&self) {
        let mut options = File::options();
        let file = options.create(true).append(true).open(self.0.join("ballast"));
        let mut file = file.expect("there is room for a name");
        let filled = std::io::copy(&mut std::io::repeat(0), &mut file);
        assert!(filled.is_err(), "the disk has an end");
    }

    /// Fills the disk except for this many megabytes.
    pub fn fill_but(&self, megabytes: u64) {
        let room = nix::sys::statvfs::statvfs(&self.0).expect("mounted");
        let free = room.blocks_available() * room.fragment_size();
        let ballast = free.saturating_sub(megabytes << 20);
        let zeros = std::io::Read::take(std::io::repeat(0), ballast);
        let mut file = File::create(self.0.join("ballast")).expect("there is room for a name");
        std::io::copy(&mut { zeros }, &mut file).expect("there is room for that");
    }

    /// Frees the room again.
    pub fn clear(&self) {
        std::fs::remove_file(self.0.join("ballast")).expect("it was filled");
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Lazily, since a daemon that survives a failed test may still use it.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

impl Apart {
    /// Moves the data of a node that has ended to another folder, as if to another disk.
    pub fn move_data(&self, number: u8, folder: &Path) {
        let data = self.node_folder(number).join("data");
        let mut copy = Command::new("cp");
        copy.arg("-a").arg(&data).arg(folder);
        assert!(copy.status().is_ok_and(|status| status.success()), "copied");
        std::fs::remove_dir_all(&data).expect("a node that has ended holds nothing open");
        std::os::unix::fs::symlink(folder, &data).expect("a temporary folder is writable");
    }

    /// Starts a node whose daemon may not change its machine's network, like one that runs as a
    /// service's user. It need not become ready.
    pub fn run_unprivileged(&mut self, number: u8) {
        let run = self.daemon_command(number, &["run"]);
        let mut words = run.get_args();
        let namespace: Vec<_> = words.by_ref().take(3).collect();
        let mut command = Command::new("ip");
        command.args(namespace);
        command.args(["setpriv", "--bounding-set=-net_admin,-net_raw"]);
        command.args(words);
        self.nodes[at(number)] = Some(Process::spawn(&command));
    }

    /// The exit code of a node that ends by itself within this time.
    pub fn exit_code(&mut self, number: u8, within: Duration) -> Option<i32> {
        let child = self.nodes[at(number)].as_mut().expect("the node runs");
        let status = child.wait(within)?;
        self.nodes[at(number)] = None;
        status.code()
    }

    /// Starts a node as a supervisor does: without waiting until it is ready.
    pub fn start_again(&mut self, number: u8) {
        // Whichever thread restarts a node, it must have the timing of its peers.
        use_production_leases();
        self.nodes[at(number)] = Some(Process::spawn(&self.daemon_command(number, &["run"])));
    }

    /// Sends SIGHUP, as a service manager does so that the log is opened again.
    pub fn hang_up(&self, number: u8) {
        self.signal(number, Signal::SIGHUP);
    }

    /// The log file of a node.
    pub fn log_file(&self, number: u8) -> PathBuf {
        self.node_folder(number).join("log/strowgerd.log")
    }

    /// Runs the operators' program on a node's machine, without any flags or settings.
    pub fn command_there(&self, number: u8, arguments: &[&str]) -> (i32, String, String) {
        let program = programs::path_in(&self.programs[at(number)], "strowger");
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &self.namespace(number)])
            .arg(program)
            .args(arguments)
            .env_remove("STROWGER_API")
            .env_remove("STROWGER_TOKEN_FILE")
            .env_remove("STROWGER_CA_FILE")
            .env("XDG_CONFIG_HOME", self.file("nobody"));
        programs::run(&mut command)
    }
}
