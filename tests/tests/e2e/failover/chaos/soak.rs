//! The soak test: recorded queue calls, voicemail, fax, the text channels, a campaign and continuous backup, with a
//! node killed every minute. No contact may be lost or duplicated, the backup must restore them all, and the one node
//! that is never killed (the survivor) must not leak resources.

mod backup;
mod campaign;
mod fax;
mod leak_checks;
mod recordings;
mod stored_data;
mod text_channels;
mod workload;

use std::time::{Duration, Instant};

use strowger_tests::netns_cluster::site::passwords;
use strowger_tests::netns_cluster::{NetnsCluster, service};
use strowger_tests::rng::SeededRng;

use self::backup::Backup;
use self::leak_checks::Usage;
use self::stored_data::Stored;
use self::workload::{Audit, Traffic};
use super::checks::Checks;
use super::clients::Clients;
use super::load::Load;
use super::{env_var, random_seed, site};
use crate::backup::continuous::assert_success;
use crate::conversation::sms::install;

/// The node that is never killed.
const SURVIVOR: u8 = 3;
const MINUTE: Duration = Duration::from_secs(60);
const DOWNTIME_MS_MAX: u64 = 10_000;
/// The shortest run in which resource growth fails the test. The first quarter of a run is warm-up, and in shorter runs
/// the caches are still filling after it.
const GROWTH_CHECK_MINUTES: usize = 30;

#[test]
#[ignore = "make test-long PART=soak"]
fn soak_with_node_kills_loses_and_leaks_nothing() {
    let seed = env_var("SEED").unwrap_or_else(random_seed);
    let minutes: usize = env_var("MINUTES").unwrap_or(60);
    assert!(minutes > 0, "MINUTES must be at least 1");
    println!("seed {seed}: {minutes} minutes, each with a node kill");
    let Some((mut soak, mut traffic)) = Soak::start(seed) else {
        return;
    };
    let (warm_up, checks_growth) = (minutes.div_ceil(4), minutes >= GROWTH_CHECK_MINUTES);
    soak.run(&mut traffic, warm_up);
    let baseline = Usage::idle(&soak.cluster, checks_growth);
    let samples = soak.run(&mut traffic, minutes - warm_up);
    let mut leaks = Usage::idle(&soak.cluster, checks_growth).leaks_since(&baseline);
    leaks.extend(leak_checks::detect_heap_leak(&samples));
    if checks_growth {
        soak.checks.failures.extend(leaks);
    } else {
        println!("growth is ignored below MINUTES={GROWTH_CHECK_MINUTES}: {leaks:?}");
    }
    soak.finish(traffic, seed);
}

struct Soak {
    cluster: NetnsCluster,
    load: Load,
    clients: Clients,
    backup: Backup,
    checks: Checks,
    fault_rng: SeededRng,
    kills: Vec<Instant>,
}

impl Soak {
    fn start(seed: u64) -> Option<(Self, Traffic)> {
        // Downloads need the host's network, and starting the cluster moves the test into another namespace.
        let [_, smpp] = ["imap", "smpp"].map(install);
        let base = site(3)
            .text()
            .replace("[tenant]", "[tenant]\ncountry = '49'")
            .replace("name = \"main\"", "name = \"main\"\nrecord = 'always'");
        let mut cluster = NetnsCluster::start(&base, &passwords())?;
        let backup = Backup::enable(&mut cluster);
        let mut workloads = text_channels::workloads(&cluster, &smpp);
        workloads.push(Box::new(recordings::Voicemail::default()));
        workloads.push(Box::new(fax::Fax::new(&cluster)));
        workloads.push(Box::new(campaign::Campaign::new()));
        let sections: String = workloads.iter().map(|workload| workload.site_sections()).collect();
        let file = cluster.file("site.toml");
        std::fs::write(&file, base + &sections).expect("writable");
        assert_success(cluster.command(&["site", "apply", &file.to_string_lossy()]));
        cluster.wait_caught_up();
        text_channels::await_connectors(&cluster);

        let mut rng = SeededRng::new(seed);
        let calls = env_var("STROWGER_CALLS").unwrap_or(40);
        let traffic = Traffic::new(&cluster, workloads);
        let soak = Self {
            fault_rng: rng.split(),
            clients: Clients::start(&cluster, &mut rng),
            load: Load::start(&[1, 2, 3].map(service), calls, 6, &mut rng),
            cluster,
            backup,
            checks: Checks::default(),
            kills: Vec::new(),
        };
        Some((soak, traffic))
    }

    /// Runs all workloads for `minutes`, then waits for them to finish. Returns the survivor's heap size for each
    /// minute.
    fn run(&mut self, traffic: &mut Traffic, minutes: usize) -> Vec<f64> {
        self.load.resume();
        let samples = traffic.run_during(|| (0..minutes).map(|_| self.run_minute()).collect());
        self.load.pause(&self.cluster);
        samples
    }

    fn run_minute(&mut self) -> f64 {
        let end = Instant::now() + MINUTE;
        self.load.run_for(MINUTE / 10);
        let node = *self.fault_rng.pick(&[1, 2]);
        self.load.begin_fault();
        self.kills.push(self.cluster.kill_process(node));
        self.load.run_for(Duration::from_millis(self.fault_rng.between(200, DOWNTIME_MS_MAX)));
        self.cluster.run(node);
        self.cluster.wait_caught_up();

        let label = format!("minute {}, node {node} killed", self.kills.len());
        let extra_checks = || {
            let mut failures = self.clients.check_round(&self.cluster);
            failures.extend(backup::missed_rpo(&self.cluster));
            failures
        };
        self.checks.check_all(&self.cluster, &mut self.load, extra_checks, &label);
        self.load.top_up_calls();
        let usage = Usage::median_until(&self.cluster, end);
        println!("{label}: {usage}");
        usage.heap_mib
    }

    /// Compares the cluster's stored data with what the mock phones and providers recorded, and with the restored
    /// backup.
    fn finish(mut self, traffic: Traffic, seed: u64) {
        let totals = self.load.finish(&self.cluster);
        println!("  {totals}\n  {}", self.clients.finish());
        self.checks.check_final(&self.cluster, &totals);
        let stored = Stored::read(&self.cluster.api(SURVIVOR));
        let mut audit = Audit { kills: self.kills, failures: self.checks.failures };
        recordings::verify_queue_calls(&totals.served, &stored, &mut audit);
        traffic.verify(&stored, &mut audit);
        audit.failures.extend(self.cluster.panics().iter().map(ToString::to_string));
        self.backup.verify(&mut self.cluster, &stored, &mut audit);
        assert!(audit.failures.is_empty(), "SEED={seed}\n{}", audit.failures.join("\n"));
    }
}
