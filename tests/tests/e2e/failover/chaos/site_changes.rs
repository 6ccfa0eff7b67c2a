//! Repeated site config changes and occasional rollbacks, under connected calls, queued callers and busy agents. No
//! call is dropped, and no queue counter is reset.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::netns_cluster::site::{Site, passwords};
use strowger_tests::netns_cluster::{NetnsCluster, service};
use strowger_tests::network::lock_full_load;
use strowger_tests::poll::poll_until;
use strowger_tests::rng::SeededRng;

use super::checks::Checks;
use super::load::Load;
use super::{TIMEOUT, env_var, random_seed, site};

const CHANGES_PER_ROUND: usize = 25;
/// The percentage of changes that are rollbacks.
const ROLLBACK_PERCENT: u64 = 10;
/// How many versions a rollback may go back; versions this recent are still stored.
const MAX_ROLLBACK_DEPTH: u64 = 20;

/// The site config with random additions and changes. Each `number` gives a different config.
fn random_site(number: usize, rng: &mut SeededRng) -> Site {
    let [ring, wrap, wait] = [(5, 15), (0, 2), (0, 60)].map(|(low, high)| rng.between(low, high));
    let mut config = site(3).text().to_owned();
    // The queue that carries the load.
    let main = config.find("name = \"main\"").expect("the queue");
    let (before, main_queue) = config.split_at(main);
    let main_queue = main_queue.replacen("ring_s = 10", &format!("ring_s = {ring}"), 1).replacen(
        "wrap_s = 1",
        &format!("wrap_s = {wrap}"),
        1,
    );
    config = format!("{before}{main_queue}");
    let mut config = Site::from_text(config).append(&format!(
        "[[queue]]\nname = \"numbered-{number}\"\nstrategy = \"ring-all\"\nring_s = {ring}\n\
         music = \"hold.wav\"\n"
    ));
    if rng.between(0, 1) == 1 {
        config = config.number("5009", &format!("numbered-{number}")).agents(
            "x001-x003",
            super::load::agents_device(),
            "desk",
            false,
        );
    }
    if rng.between(0, 1) == 1 {
        let close = 10 + wait / 10;
        config = config
            .append(&format!("[[hours]]\nname = \"office\"\ntimezone = \"Europe/Oslo\"\nmon = \"08:00-{close}:00\"\n"));
    }
    config
}

struct ChangeStats {
    versions: usize,
    /// The latency of each change.
    latencies_ms: Vec<f64>,
}

fn version(cluster: &NetnsCluster) -> Option<u64> {
    cluster.any_api().get("/v1/site").ok()?.json["version"].as_u64()
}

/// Applies one round of changes.
fn apply_changes(cluster: &NetnsCluster, file: &Path, rng: &mut SeededRng, stats: &mut ChangeStats) {
    for _ in 0..CHANGES_PER_ROUND {
        let new_site = random_site(stats.versions, rng);
        std::fs::write(file, new_site.text()).expect("writable temp directory");
        let before = version(cluster).expect("the site version");
        let rollback_to = before.saturating_sub(rng.between(2, MAX_ROLLBACK_DEPTH)).max(2);
        let rollback_to =
            (rng.between(1, 100) <= ROLLBACK_PERCENT && rollback_to < before).then(|| rollback_to.to_string());
        let file = file.to_str().expect("plain ASCII");
        let started = Instant::now();
        let (code, _, err) = match &rollback_to {
            Some(version) => cluster.command(&["site", "rollback", version]),
            None => cluster.command(&["site", "apply", file]),
        };
        stats.latencies_ms.push(started.elapsed().as_secs_f64() * 1_000.0);
        assert_eq!(code, 0, "change {}: {err}", stats.versions);
        let after = version(cluster).expect("the site version");
        assert_eq!(after, before + 1, "each change creates a version");
        stats.versions += 1;
    }
}

fn run(changes: usize, calls: usize, seed: u64) {
    let _guard = lock_full_load();
    println!("seed {seed}: {changes} site changes");
    let Some(cluster) = NetnsCluster::start(site(3).text(), &passwords()) else {
        return;
    };
    let mut rng = SeededRng::new(seed);
    let servers: Vec<_> = (1..=3).map(service).collect();
    let mut load = Load::start(&servers, calls, 6, &mut rng);
    let mut checks = Checks::default();
    checks.check_all(&cluster, &mut load, Vec::new, "before the first change");
    let file = cluster.file("changed.toml");
    let mut stats = ChangeStats { versions: 0, latencies_ms: Vec::new() };
    let mut gaps = Vec::new();
    while stats.versions < changes {
        load.begin_fault();
        std::thread::scope(|scope| {
            let round = scope.spawn(|| apply_changes(&cluster, &file, &mut rng, &mut stats));
            while !round.is_finished() {
                load.run_for(Duration::from_millis(200));
            }
            round.join().expect("every change is accepted");
        });
        gaps.extend(load.gaps());
        let label = format!("seed {seed}, {} changes", stats.versions);
        checks.check_all(&cluster, &mut load, Vec::new, &label);
    }
    let totals = load.finish(&cluster);
    checks.check_final(&cluster, &totals);
    check_offered_count(&cluster, &mut checks);
    println!(
        "{} changes, p50 {:.0} ms, p99 {:.0} ms; audio gap p99 {:.0}, max {:.0} ms\n  {totals}\n  calls lost {}, CDRs lost {}, duplicated {}",
        stats.versions,
        super::quantile(&stats.latencies_ms, 0.5),
        super::quantile(&stats.latencies_ms, 0.99),
        super::quantile(&gaps, 0.99),
        super::quantile(&gaps, 1.0),
        checks.lost_calls,
        checks.lost_cdrs,
        checks.duplicate_cdrs
    );
    assert!(checks.failures.is_empty(), "SEED={seed}: {:#?}", checks.failures);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// The queue's `offered` counter must match the CDRs, that is, count every caller since the first site version.
fn check_offered_count(cluster: &NetnsCluster, checks: &mut Checks) {
    let api = cluster.any_api();
    let mut counts = (0, 0);
    let counts_match = || {
        let stats = api.list("/v1/figures")?;
        let is_main = |row: &&Value| row["name"] == "main" && row["queue"].is_string();
        let offered = stats.iter().find(is_main)?["offered"].as_u64()?;
        let rows = api.cdrs()?;
        let callers = rows.iter().filter(|row| row["to"] == "5008").count();
        counts = (offered, callers);
        (offered == callers as u64).then_some(())
    };
    if poll_until(TIMEOUT, counts_match).is_none() {
        let (offered, callers) = counts;
        let failure = format!("{offered} callers were offered, but {callers} have CDRs");
        checks.failures.push(failure);
    }
}

/// A short run, quick enough to check every code change.
#[test]
#[ignore = "make test-long PART=failover"]
fn site_changes_disrupt_no_call() {
    run(CHANGES_PER_ROUND, 10, env_var("SEED").unwrap_or(1));
}

#[test]
#[ignore = "make chaos"]
fn thousand_site_changes_disrupt_no_call() {
    let calls = env_var("STROWGER_CALLS").unwrap_or(100);
    run(1_000, calls, env_var("SEED").unwrap_or_else(random_seed));
}
