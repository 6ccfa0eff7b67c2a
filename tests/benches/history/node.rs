//! A daemon on a disposable copy of a synthetic store.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::daemon::{Daemon, node_file};
use strowger_tests::network::Network;
use strowger_tests::single_node::timed;
use strowger_tests::{binaries, resource_usage};
use tempfile::TempDir;

use crate::calls;
use crate::store::backfilled;

/// Timeout for a backfill or a request.
pub const TIMEOUT: Duration = Duration::from_secs(2 * 3_600);
const FEED_THREAD: &str = "reporting-feed";
/// The wait after the last call, so that the reporting feed can finish processing it.
const FEED_TAIL: Duration = Duration::from_secs(5);

pub struct Node {
    pub api: Api,
    daemon: Daemon,
    home: PathBuf,
    _copy: Option<TempDir>,
    _network: Network,
}

/// Resource usage of live calls.
pub struct Usage {
    /// CPU per call, ms.
    pub cpu_ms: f64,
    /// The feed thread's share of `cpu_ms`.
    pub feed_ms: f64,
    pub resident_mb: f64,
}

impl Node {
    /// Runs the `strowgerd` in the directory `binaries` on a copy of the store.
    pub fn start(binaries: &Path, store: &Path) -> Self {
        let copy = tempfile::tempdir_in(store.parent().expect("the cache")).expect("writable");
        copy_store(store, &copy.path().join("data"));
        Self::run(binaries, copy.path().to_owned(), Some(copy))
    }

    /// Runs this build on a copy of the result of [`Self::backfill`].
    pub fn start_backfilled(store: &Path) -> Self {
        let node = Self::start(&binaries::dir(), store);
        node.wait_backfilled();
        node
    }

    /// Returns a cached copy of `store` that includes this build's reporting database. The daemon runs on the copy
    /// once, and rebuilds the database if it needs to.
    pub fn backfill(store: &Path) -> PathBuf {
        let home = backfilled(store);
        if !home.exists() {
            let copy = tempfile::tempdir_in(store.parent().expect("the cache")).expect("writable");
            copy_store(store, &copy.path().join("data"));
            fs::rename(copy.path(), &home).expect("writable");
        }
        let (node, started) = (Self::run(&binaries::dir(), home, None), Instant::now());
        node.wait_backfilled();
        let data = node.data();
        let (sizes, _) = timed(Command::new("du").args(["-smc", "store", "reporting"]).current_dir(&data));
        let peak_mib = node.daemon.memory_kib("VmHWM").expect("the daemon is running") / 1_024;
        eprintln!("backfilled in {:.0?}, peak memory {peak_mib} MiB; on disk, MiB:\n{sizes}", started.elapsed());
        node.daemon.terminate();
        data
    }

    fn run(binaries: &Path, home: PathBuf, _copy: Option<TempDir>) -> Self {
        let _network = Network::isolated();
        let command = Command::new(binaries::path_in(binaries, "strowgerd"));
        let daemon = Daemon::run_with_command(command, &node_file(&home, 1), 1);
        let token = fs::read_to_string(home.join("data/admin.token")).expect("a token");
        let api = Api::with_timeout(daemon.api().base(), token.trim(), TIMEOUT);
        Self { api, daemon, home, _copy, _network }
    }

    pub fn data(&self) -> PathBuf {
        self.home.join("data")
    }

    pub fn get(&self, path: &str) -> Value {
        let response = self.api.get(path).expect("a response");
        assert_eq!(response.status, 200, "{path}: {}", response.text);
        response.json
    }

    fn wait_backfilled(&self) {
        let started = Instant::now();
        loop {
            let status = self.get("/v1/reporting");
            if status[0]["state"] == "current" {
                break;
            }
            assert!(status[0]["state"] != "failed" && started.elapsed() < TIMEOUT, "{status}");
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    /// Adds sections to the site.
    pub fn configure(&self, sections: &str) {
        let site = fs::read_to_string(binaries::fixture("sites").join(crate::SITE)).expect("the fixture");
        let file = self.home.join("site.toml");
        fs::write(&file, site + sections).expect("writable");
        let mut command = binaries::strowger();
        command.env("STROWGER_API", self.api.base()).env("STROWGER_TOKEN_FILE", self.data().join("admin.token"));
        timed(command.args(["site", "apply"]).arg(file));
    }

    pub fn measure_usage(&self) -> Usage {
        let (pid, count) = (self.daemon.pid(), calls::count());
        let after_calls = |count: u32| {
            calls::place_calls(count);
            std::thread::sleep(FEED_TAIL);
            (resource_usage::cpu_ms(pid), self.feed_cpu_ms())
        };
        let (before, after) = (after_calls(count.div_ceil(4)), after_calls(count));
        let feed = after.1.iter().map(|(thread, ms)| ms - before.1.get(thread).unwrap_or(&0.0));
        let [cpu_ms, feed_ms] = [after.0 - before.0, feed.sum()].map(|ms: f64| ms / f64::from(count));
        Usage { cpu_ms, feed_ms, resident_mb: resource_usage::resident_kib(pid) * 1_024.0 / 1e6 }
    }

    /// The CPU time of each feed thread. Threads are tracked individually, because an idle one may exit, and its CPU
    /// time from the backfill would then drop out of a sum.
    fn feed_cpu_ms(&self) -> BTreeMap<String, f64> {
        let pid = self.daemon.pid();
        let threads = fs::read_dir(format!("/proc/{pid}/task")).expect("the daemon is running").flatten();
        threads
            .filter(|thread| {
                fs::read_to_string(thread.path().join("comm")).is_ok_and(|name| name.trim() == FEED_THREAD)
            })
            .map(|thread| format!("{pid}/task/{}", thread.file_name().display()))
            .map(|thread| (thread.clone(), resource_usage::cpu_ms(thread)))
            .collect()
    }
}

/// Copies a store's directory. SST files are immutable, so they are hard-linked instead.
fn copy_store(from: &Path, to: &Path) {
    fs::create_dir(to).expect("writable");
    for entry in fs::read_dir(from).expect("a store").flatten() {
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy_store(&from, &to);
        } else if from.extension().is_some_and(|extension| extension == "sst") {
            fs::hard_link(from, to).expect("one file system");
        } else if from.is_file() {
            fs::copy(from, &to).expect("writable");
            // Sync now, because writeback during a measurement would delay the Raft log's writes.
            fs::File::open(to).and_then(|file| file.sync_all()).expect("disk space");
        }
    }
}
