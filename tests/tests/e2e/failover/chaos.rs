//! Chaos tests: seeded faults of every class, under active calls, queued callers, agents signing in and out, and API
//! clients that read and write. No call is lost, each leaves exactly one CDR, and API responses are linearizable.
//!
//! Two of three faults are link cuts, pauses and power losses. A node must not be declared down if the fault did not
//! affect it, or paused or partitioned it for 200 ms at most.
//!
//! At most a minority of the nodes is affected at once (majority loss is a separate class), and the next fault starts
//! after the cluster has recovered. The nodes run in network namespaces; without the privileges for that, each test
//! reports that it was skipped.

pub mod checks;
mod clients;
mod deaths;
mod faults;
pub mod load;
mod readers;
mod site_changes;
mod soak;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::apart::site::{Site, Takeover, passwords};
use strowger_tests::apart::{Apart, service};
use strowger_tests::dice::Dice;
use strowger_tests::network::turn_at_full_load;

use self::checks::Checks;
use self::clients::Clients;
use self::deaths::Deaths;
use self::faults::{Class, Expected, Fault};
use self::load::Load;
use self::readers::Readers;

/// The parameters of a run.
struct Extent {
    nodes: u8,
    faults: usize,
    /// Calls that stay connected throughout.
    calls: usize,
    /// Callers who call the queue in a loop.
    callers: usize,
}

/// Parses an environment variable.
fn asked<T: std::str::FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok()?.trim().parse().ok()
}

fn site(nodes: u8) -> Site {
    let desk = load::agents_device();
    Site::new(Takeover::Reinvite, (1..=nodes).map(service))
        .device("3001-4999", load::talk_device())
        .number("5008", "main")
        .queue("main", 1, 0)
        .queue("desk", 1, 0)
        .agents("s001-s006", desk, "main", true)
        .agents("k001-k009", desk, "desk", true)
}

/// The results of a run.
#[derive(Default)]
struct Tally {
    faults: BTreeMap<Class, usize>,
    /// Audio gaps on the legs of connected calls, in ms, by fault class.
    gaps: BTreeMap<Class, Vec<f64>>,
    caught_up: Vec<f64>,
    /// See [`Expected::is_overlong`].
    overlong: usize,
}

impl Tally {
    /// The number of link cuts, pauses and power losses.
    fn unannounced(&self) -> usize {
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
            self.unannounced(),
            self.overlong
        );
        println!(
            "  catch-up time p50 {:.1}, max {:.1} s",
            quantile(&self.caught_up, 0.5),
            quantile(&self.caught_up, 1.0)
        );
    }
}

fn any_seed() -> u64 {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    now.as_secs() % 1_000_000
}

fn run(extent: &Extent, seed: u64) {
    let _turn = turn_at_full_load();
    println!("seed {seed}: {} faults against {} nodes", extent.faults, extent.nodes);
    let site = site(extent.nodes);
    let Some(mut cluster) = Apart::start_many(extent.nodes, site.text(), &passwords()) else {
        return;
    };
    let began = Instant::now();
    let mut dice = Dice::new(seed);
    let mut plan = dice.split();
    let clients = Clients::start(&cluster, &mut dice);
    let servers: Vec<_> = (1..=extent.nodes).map(service).collect();
    let mut load = Load::start(&servers, extent.calls, extent.callers, &mut dice);
    let readers = Readers::start(&cluster, &mut dice);
    let mut checks = Checks::default();
    let mut tally = Tally::default();
    checks.after_fault(&cluster, &mut load, &clients, "before the first fault");
    let mut deaths = Deaths::default();
    let at_first = deaths.judge(&cluster, &Expected::default());
    checks.wrong.extend(at_first);
    for number in 1..=extent.faults {
        let fault = Fault::draw(number, extent.nodes, &mut plan);
        let what = format!("seed {seed}, fault {number}: {fault}");
        load.begin_fault();
        let at = Instant::now();
        let expected = fault.befall(&mut cluster, &mut load);
        cluster.wait_caught_up();
        let caught_up = at.elapsed();
        checks.after_fault(&cluster, &mut load, &clients, &what);
        let gaps = load.gaps();
        for found in deaths.judge(&cluster, &expected) {
            println!("  FAILED {what}: {found}");
            checks.wrong.push(format!("{what}: {found}"));
        }
        tally.overlong += usize::from(expected.is_overlong);
        println!(
            "{number:>4} {fault}: caught up after {:.1} s, audio gap p50 {:.0}, max {:.0} ms",
            caught_up.as_secs_f64(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 1.0)
        );
        *tally.faults.entry(fault.class()).or_default() += 1;
        tally.gaps.entry(fault.class()).or_default().extend(gaps);
        tally.caught_up.push(caught_up.as_secs_f64());
    }
    let sums = load.finish(&cluster);
    let at_last = deaths.judge(&cluster, &Expected::default());
    checks.wrong.extend(at_last);
    let history = clients.finish();
    let read = readers.finish(&cluster);
    checks.wrong.extend(read.wrong.iter().cloned());
    checks.at_the_end(&cluster, &sums);
    println!("seed {seed}: {} faults in {:.0} s", extent.faults, began.elapsed().as_secs_f64());
    tally.print();
    println!("  {sums}");
    println!("  {history}");
    println!("  {read}");
    println!(
        "  calls lost {}, CDRs lost {}, duplicated {}, false node-downs {} (of {})",
        checks.lost_calls, checks.records_lost, checks.records_doubled, deaths.false_deaths, deaths.declared
    );
    for line in &checks.wrong {
        println!("  FAILED {line}");
    }
    assert!(checks.wrong.is_empty(), "{} checks failed; replay with SEED={seed}", checks.wrong.len());
    assert!(2 * tally.unannounced() > extent.faults);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// The seed of the short run. It yields a mix of brief faults: a kill, a majority loss, a power loss, a frozen host, a
/// short pause and a partition.
const SHORT_SEED: u64 = 98_758;

/// The short run, for checking every change.
#[test]
#[ignore = "make test-long PART=failover"]
fn a_few_faults_lose_nothing() {
    let extent = Extent { nodes: 3, faults: 6, calls: 10, callers: 3 };
    run(&extent, asked("SEED").unwrap_or(SHORT_SEED));
}

#[test]
#[ignore = "make chaos"]
fn three_nodes_under_many_faults_lose_nothing() {
    let extent = Extent {
        nodes: 3,
        faults: asked("FAULTS").unwrap_or(200),
        calls: asked("STROWGER_CALLS").unwrap_or(100),
        callers: 10,
    };
    run(&extent, asked("SEED").unwrap_or_else(any_seed));
}

#[test]
#[ignore = "make chaos"]
fn five_nodes_under_many_faults_lose_nothing() {
    let extent = Extent {
        nodes: 5,
        faults: asked::<usize>("FAULTS").map_or(50, |faults| faults.div_ceil(4)),
        calls: asked("STROWGER_CALLS").unwrap_or(100),
        callers: 10,
    };
    run(&extent, asked("SEED").unwrap_or_else(any_seed));
}

/// How long to wait for a condition; generous enough for a loaded machine.
const PATIENCE: Duration = Duration::from_secs(30);
