//! Chaos tests: seeded faults of every class are injected while calls are active, callers queue, agents sign in and
//! out, and API clients read and write. No call may be lost, each call must leave exactly one CDR, and API responses
//! must be linearizable.
//!
//! Two out of three faults are link cuts, pauses or power losses. A node must not be declared down if the fault did not
//! affect it, or if it was paused or partitioned for no more than 200 ms.
//!
//! A fault affects only a minority of the nodes, except in the majority-loss class, and the next fault starts after the
//! cluster has recovered. The nodes run in network namespaces; without the privileges for that, each test reports that
//! it was skipped.

pub mod checks;
mod clients;
mod event_readers;
mod faults;
pub mod load;
mod node_down;
mod site_changes;
mod soak;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords};
use strowger_tests::netns_cluster::{NetnsCluster, service};
use strowger_tests::network::lock_full_load;
use strowger_tests::rng::SeededRng;

use self::checks::Checks;
use self::clients::Clients;
use self::event_readers::Readers;
use self::faults::{Expected, Fault, FaultClass};
use self::load::Load;
use self::node_down::NodeDownChecker;

/// The parameters of a run.
struct RunConfig {
    nodes: u8,
    faults: usize,
    /// Calls that stay connected throughout.
    calls: usize,
    /// Callers who call the queue in a loop.
    callers: usize,
}

/// Parses an environment variable.
fn env_var<T: std::str::FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok()?.trim().parse().ok()
}

fn site(nodes: u8) -> Site {
    let agents_device = load::agents_device();
    Site::new(FailoverMode::Reinvite, (1..=nodes).map(service))
        .device("3001-4999", load::callee_device())
        .number("5008", "main")
        .queue("main", 1, 0)
        .queue("desk", 1, 0)
        .agents("s001-s006", agents_device, "main", true)
        .agents("k001-k009", agents_device, "desk", true)
}

/// The results of a run.
#[derive(Default)]
struct RunStats {
    faults: BTreeMap<FaultClass, usize>,
    /// Audio gaps on the legs of connected calls, in ms, by fault class.
    gaps: BTreeMap<FaultClass, Vec<f64>>,
    catch_up_secs: Vec<f64>,
    /// See [`Expected::is_overlong`].
    overlong: usize,
}

impl RunStats {
    /// The number of link cuts, pauses and power losses.
    fn unannounced_fault_count(&self) -> usize {
        let faults = self.faults.iter();
        let faults = faults.filter(|(class, _)| class.is_unannounced());
        faults.map(|(_, count)| count).sum()
    }

    fn print(&self) {
        for (class, count) in &self.faults {
            let gaps = &self.gaps[class];
            println!(
                "  {:<18} {count:>4}   gaps p50 {:>6.0}  p90 {:>6.0}  p99 {:>6.0}  max {:>6.0} ms",
                class.name(),
                quantile(gaps, 0.5),
                quantile(gaps, 0.9),
                quantile(gaps, 0.99),
                quantile(gaps, 1.0)
            );
        }
        println!(
            "  {} link cuts, pauses and power losses; {} short ones exceeded 200 ms",
            self.unannounced_fault_count(),
            self.overlong
        );
        println!(
            "  catch-up time p50 {:.1}, max {:.1} s",
            quantile(&self.catch_up_secs, 0.5),
            quantile(&self.catch_up_secs, 1.0)
        );
    }
}

fn random_seed() -> u64 {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    now.as_secs() % 1_000_000
}

fn run(config: &RunConfig, seed: u64) {
    let _guard = lock_full_load();
    println!("seed {seed}: {} faults against {} nodes", config.faults, config.nodes);
    let site = site(config.nodes);
    let Some(mut cluster) = NetnsCluster::start_with_nodes(config.nodes, site.text(), &passwords()) else {
        return;
    };
    let started = Instant::now();
    let mut rng = SeededRng::new(seed);
    let mut fault_rng = rng.split();
    let clients = Clients::start(&cluster, &mut rng);
    let servers: Vec<_> = (1..=config.nodes).map(service).collect();
    let mut load = Load::start(&servers, config.calls, config.callers, &mut rng);
    let readers = Readers::start(&cluster, &mut rng);
    let mut checks = Checks::default();
    let mut stats = RunStats::default();
    checks.after_fault(&cluster, &mut load, &clients, "before the first fault");
    let mut node_downs = NodeDownChecker::default();
    let initial_failures = node_downs.check(&cluster, &Expected::default());
    checks.failures.extend(initial_failures);
    for number in 1..=config.faults {
        let fault = Fault::generate(number, config.nodes, &mut fault_rng);
        let label = format!("seed {seed}, fault {number}: {fault}");
        load.begin_fault();
        let fault_started = Instant::now();
        let expected = fault.execute(&mut cluster, &mut load);
        cluster.wait_caught_up();
        let catch_up_time = fault_started.elapsed();
        checks.after_fault(&cluster, &mut load, &clients, &label);
        let gaps = load.gaps();
        for failure in node_downs.check(&cluster, &expected) {
            println!("  FAILED {label}: {failure}");
            checks.failures.push(format!("{label}: {failure}"));
        }
        stats.overlong += usize::from(expected.is_overlong);
        println!(
            "{number:>4} {fault}: caught up after {:.1} s, audio gap p50 {:.0}, max {:.0} ms",
            catch_up_time.as_secs_f64(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 1.0)
        );
        *stats.faults.entry(fault.class()).or_default() += 1;
        stats.gaps.entry(fault.class()).or_default().extend(gaps);
        stats.catch_up_secs.push(catch_up_time.as_secs_f64());
    }
    let totals = load.finish(&cluster);
    let final_failures = node_downs.check(&cluster, &Expected::default());
    checks.failures.extend(final_failures);
    let history = clients.finish();
    let reader_summary = readers.finish(&cluster);
    checks.failures.extend(reader_summary.failures.iter().cloned());
    checks.check_final(&cluster, &totals);
    println!("seed {seed}: {} faults in {:.0} s", config.faults, started.elapsed().as_secs_f64());
    stats.print();
    println!("  {totals}");
    println!("  {history}");
    println!("  {reader_summary}");
    println!(
        "  calls lost {}, CDRs lost {}, duplicated {}, false node-downs {} (of {})",
        checks.lost_calls, checks.lost_cdrs, checks.duplicate_cdrs, node_downs.false_positives, node_downs.declared
    );
    for line in &checks.failures {
        println!("  FAILED {line}");
    }
    assert!(checks.failures.is_empty(), "{} checks failed; replay with SEED={seed}", checks.failures.len());
    assert!(2 * stats.unannounced_fault_count() > config.faults);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// The seed of the short run. It yields a mix of brief faults: a kill, a majority loss, a power loss, a frozen host, a
/// short pause and a partition.
const SHORT_SEED: u64 = 98_758;

/// A short run, quick enough to check every code change.
#[test]
#[ignore = "make test-long PART=failover"]
fn short_chaos_run_loses_nothing() {
    let config = RunConfig { nodes: 3, faults: 6, calls: 10, callers: 3 };
    run(&config, env_var("SEED").unwrap_or(SHORT_SEED));
}

#[test]
#[ignore = "make chaos"]
fn three_node_chaos_run_loses_nothing() {
    let config = RunConfig {
        nodes: 3,
        faults: env_var("FAULTS").unwrap_or(200),
        calls: env_var("STROWGER_CALLS").unwrap_or(100),
        callers: 10,
    };
    run(&config, env_var("SEED").unwrap_or_else(random_seed));
}

#[test]
#[ignore = "make chaos"]
fn five_node_chaos_run_loses_nothing() {
    let config = RunConfig {
        nodes: 5,
        faults: env_var::<usize>("FAULTS").map_or(50, |faults| faults.div_ceil(4)),
        calls: env_var("STROWGER_CALLS").unwrap_or(100),
        callers: 10,
    };
    run(&config, env_var("SEED").unwrap_or_else(random_seed));
}

/// How long to wait for a condition; generous enough for a loaded machine.
const TIMEOUT: Duration = Duration::from_secs(30);
