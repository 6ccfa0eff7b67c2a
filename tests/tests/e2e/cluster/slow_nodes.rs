//! Gray failures: a node with a slow disk gives up leadership and its addresses, and uniform slowness moves nothing.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::use_production_leases;
use tempfile::TempDir;

use super::disks::{build_shim, wait_for_alarm};

const CARRIER: &str = "[[trunk]]\nname = 'carrier'\ndestinations = ['sip:127.0.0.86']\nsources = ['127.0.0.86/32']\n\
    auth = 'ip'\nchannels = 100\nqualify_s = 0\n";

/// Makes the syncs of chosen nodes take 1.2 s.
pub(super) struct SlowDisks {
    dir: TempDir,
    library: String,
    files: Vec<String>,
}

impl SlowDisks {
    pub(super) fn new() -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let library = build_shim(dir.path())?.display().to_string();
        let files = (1..=3).map(|node| dir.path().join(node.to_string()).display().to_string()).collect();
        Some(Self { dir, library, files })
    }

    pub(super) fn environment(&self, node: u64) -> [(&str, &str); 2] {
        [("LD_PRELOAD", &self.library), ("STROWGER_FAULT", &self.files[usize::try_from(node).expect("small") - 1])]
    }

    pub(super) fn set(&self, node: u64, is_slow: bool) {
        let file: PathBuf = self.dir.path().join(node.to_string());
        std::fs::write(file, if is_slow { "slow" } else { "" }).expect("writable");
    }
}

fn start(disks: &SlowDisks) -> Cluster {
    use_production_leases();
    let mut cluster = Cluster::start_with("basic.toml", |dir| {
        let site = std::fs::read_to_string(dir.join("basic.toml")).expect("the fixture");
        std::fs::write(dir.join("basic.toml"), site + CARRIER).expect("writable");
    });
    for node in 1..=3 {
        cluster.terminate(node);
        cluster.restart_with(node, &disks.environment(node));
    }
    eventually(DEADLINE, "every node holds an address", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        nodes.iter().all(|node| node["service_addresses"][0].is_string()).then_some(())
    });
    cluster
}

#[test]
#[ignore = "make test-long PART=failover"]
fn no_call_is_rejected_three_seconds_after_one_disk_slows_down() {
    let Some(disks) = SlowDisks::new() else { return };
    for on_leader in [true, false] {
        let cluster = start(&disks);
        let node = if on_leader { cluster.leader() } else { cluster.leader() % 3 + 1 };
        let caller = Phone::new([127, 0, 0, 86].into(), "5550001", "", 440);
        disks.set(node, true);
        let (slowed, mut calls) = (Instant::now(), Vec::new());
        for service in cluster.sip().iter().cycle().take(48) {
            calls.push((slowed.elapsed(), caller.call(*service, "4008")));
            std::thread::sleep(Duration::from_millis(200));
        }
        let failed = calls.iter().filter(|(_, call)| !call.answered(DEADLINE));
        let failed: Vec<_> = failed.map(|(at, call)| (*at, call.view().status)).collect();
        println!("on_leader={on_leader}: rejected {failed:?}");
        assert!(failed.iter().all(|(at, _)| *at < Duration::from_secs(3)), "{failed:?}");
        assert_ne!(cluster.leader(), node);
        assert!(cluster.sip().iter().all(|service| cluster.holder(*service) != node));
        let alarm = wait_for_alarm(&cluster, node % 3 + 1, "SW0409");
        let what = alarm["what"].as_str().expect("a text");
        assert!(what.contains("slow disk") && alarm.to_string().contains(&format!("node_{node}")), "{alarm}");
        assert_ne!(cluster.command(&["doctor"]).0, 0);
        let (code, _, err) = cluster.command(&["cluster", "drill"]);
        assert!(code == 1 && err.contains("SW0914"), "{err}");
        disks.set(node, false);
    }
}

#[test]
#[ignore = "make test-long PART=failover"]
fn uniformly_slow_disks_move_nothing() {
    let Some(disks) = SlowDisks::new() else { return };
    let cluster = start(&disks);
    let placement =
        || cluster.sip().iter().map(|service| cluster.holder(*service)).chain([cluster.leader()]).collect::<Vec<_>>();
    let before = placement();
    (1..=3).for_each(|node| disks.set(node, true));
    std::thread::sleep(Duration::from_secs(10));
    (1..=3).for_each(|node| disks.set(node, false));
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(placement(), before);
    assert!(cluster.command_list(&["alarm", "list"]).iter().all(|alarm| alarm["code"] != "SW0409"));
}
