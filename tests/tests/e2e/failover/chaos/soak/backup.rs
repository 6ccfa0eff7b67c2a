//! Continuous backup throughout the run, and a restore after the loss of all nodes.

use std::collections::BTreeSet;
use std::fs;
use std::time::Instant;

use serde_json::Value;
use strowger_tests::daemon::{Daemon, run_subcommand};
use strowger_tests::netns_cluster::NetnsCluster;
use strowger_tests::network::Network;
use strowger_tests::poll::{DEADLINE, eventually};

use super::SURVIVOR;
use super::stored_data::Stored;
use super::workload::Audit;
use crate::backup::continuous::{Offsite, assert_success, wait_archived};
use crate::backup::snapshot::path_str;

/// The documented recovery point objective.
const RPO_MS: u64 = 60_000;

pub struct Backup(Offsite);

impl Backup {
    /// Enables `[backup]` on every node with a rolling restart, and saves the backup key.
    pub fn enable(cluster: &mut NetnsCluster) -> Self {
        let offsite = Offsite::new();
        let [archive, first, key] = ["archive", "first", "key"].map(|name| offsite.path(name));
        for node in cluster.numbers() {
            let file = cluster.file(&format!("n{node}/node.toml"));
            let settings = fs::read_to_string(&file).expect("the node file");
            fs::write(&file, format!("{settings}[backup]\ndirectory = '{}'\n", path_str(&archive))).expect("writable");
            cluster.terminate(node);
            cluster.run(node);
            cluster.wait_caught_up();
        }
        let (file, flags) = (cluster.file("n1/node.toml"), ["--to", path_str(&first), "--key-to", path_str(&key)]);
        assert_success(cluster.on_machine(1, || run_subcommand("backup", &file, &flags)));
        Self(offsite)
    }

    /// Kills all nodes, restores a node from the backup, and checks that it has the same rows and files.
    pub fn verify(&self, cluster: &mut NetnsCluster, stored: &Stored, audit: &mut Audit) {
        wait_archived(&cluster.api(SURVIVOR));
        for node in cluster.numbers() {
            cluster.kill(node);
        }
        // The restored node claims the old service addresses.
        let (_network, start) = (Network::isolated(), Instant::now());
        assert_success(self.0.restore("restored", &[]));
        println!("  restored in {:.1?}", start.elapsed());
        let node = Daemon::run(&self.0.path("restored/node.toml"), 1);
        for (kind, rows) in &Stored::read(&node.api()).0 {
            let [before, after] =
                [&stored.0[kind], rows].map(|rows| rows.iter().map(Value::to_string).collect::<BTreeSet<_>>());
            println!("  {} of {} {kind} restored unchanged", before.intersection(&after).count(), before.len());
            audit.check(before == after, || {
                let [old, new] =
                    [&before - &after, &after - &before].map(|mut rows| rows.pop_first().unwrap_or_default());
                format!("the restored {kind} differ, for example:\n- {old}\n+ {new}")
            });
        }
    }
}

pub fn missed_rpo(cluster: &NetnsCluster) -> Option<String> {
    let lag_ms = eventually(2 * DEADLINE, "the backup's lag", || {
        cluster.api(SURVIVOR).get("/v1/cluster").ok()?.json["continuous_backup"]["lag_ms"].as_u64()
    });
    (lag_ms > RPO_MS).then(|| format!("the backup lags by {lag_ms} ms"))
}
