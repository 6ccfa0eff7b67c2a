//! When a host loses power, its peers get no notification, but must still take over its calls immediately. A host that
//! only pauses keeps its calls.
//!
//! The nodes run in network namespaces. Without the privileges for that, each test reports that it was skipped.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, phone_ip, service};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

const DEVICE_PORT: u16 = 6_060;
/// A pause of this length must not get a node declared down.
const PAUSE: Duration = Duration::from_millis(200);

fn start() -> Option<NetnsCluster> {
    let site = Site::new(FailoverMode::Reinvite, (1..=3).map(service));
    let site = site.device("3001-3200", (phone_ip(), DEVICE_PORT).into());
    NetnsCluster::start(site.text(), &passwords())
}

fn establish_calls(servers: &[SocketAddr], calls: usize) -> ConcurrentCalls {
    let callers = ["1001", "1002", "1003"];
    let callers = callers.map(|user| Phone::new(phone_ip(), user, &secret(user), 440));
    let device = Phone::at((phone_ip(), DEVICE_PORT).into(), "all", "", 620);
    ConcurrentCalls::establish_across(servers, callers.into(), device, 3_001, calls)
}

/// The sum of a field over all failover log events.
fn failover_total(cluster: &NetnsCluster, field: &str) -> u64 {
    let events = cluster.numbers().flat_map(|number| cluster.log(number));
    let events = events.filter(|event| event["fields"]["message"] == "calls failed over to this node");
    let values = events.filter_map(|event| event["fields"][field].as_u64());
    values.sum()
}

#[test]
fn calls_fail_over_immediately_on_power_loss() {
    const CALLS: usize = 12;
    let Some(mut cluster) = start() else { return };
    for (round, role) in [(1, "a follower"), (2, "the leader")] {
        let leader = cluster.leader();
        let victim = if round == 1 { leader % 3 + 1 } else { leader };
        let calls = establish_calls(&[service(victim)], CALLS);
        let reports = cluster.log_count("a majority of voters report missed heartbeats from a node");
        cluster.power_off(victim);
        for leg in &calls.legs {
            let has_new_source = |_: &_| {
                let mut sources = leg.audio().counts().by_source_ip.into_keys();
                sources.any(|source| source != service(victim).ip())
            };
            leg.wait(DEADLINE, has_new_source)
                .unwrap_or_else(|| panic!("no audio from another node: {:?}", leg.view()));
        }
        let gaps = calls.gaps();
        println!(
            "{role} lost power: audio gap on {} legs p50 {:.0}, p99 {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.99)
        );
        assert!(
            cluster.log_count("a majority of voters report missed heartbeats from a node") > reports,
            "the failure was detected before the leader's lease expired"
        );
        calls.hang_up_all();
        let expected = u64::try_from(round * CALLS).expect("fits in u64");
        let fast_resumed = failover_total(&cluster, "bridged");
        assert_eq!(fast_resumed, expected, "audio resumed before the call actors started");
        cluster.power_on(victim);
        cluster.wait_for_addresses();
        let cdrs = eventually(DEADLINE, "each call has a CDR", || {
            let rows = cluster.any_api().cdrs();
            rows.filter(|rows| rows.len() >= round * CALLS)
        });
        assert_eq!(cdrs.len(), round * CALLS);
        assert!(cdrs.iter().all(|row| row["disposition"] == "answered"));
    }
    let prewarmed = failover_total(&cluster, "prewarmed");
    assert!(prewarmed > 0, "calls resumed on ports that were pre-warmed before the node was declared down");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn node_behind_a_rejecting_firewall_rejoins_without_flapping() {
    let Some(cluster) = start() else { return };
    for offset in [1, 0] {
        let victim = (cluster.leader() + offset - 1) % 3 + 1;
        let calls = establish_calls(&[service(victim)], 3);
        let (down, up) = ("declaring a node down", "this node is up");
        let before = [down, up].map(|message| cluster.log_count(message));
        cluster.block_cluster_port(victim);
        eventually(DEADLINE, "the node rejoins behind the firewall", || {
            (cluster.log_count(up) > before[1]).then_some(())
        });
        cluster.wait_for_addresses();
        cluster.unblock_cluster_port(victim);
        calls.hang_up_all();
        drop(calls);
        establish_calls(&[service(victim)], 3).hang_up_all();
        // A new leader may declare the node down a second time.
        assert!((1..=2).contains(&(cluster.log_count(down) - before[0])));
    }
}

#[test]
#[ignore = "make test-long PART=failover"]
fn false_suspicion_prewarms_ports_but_moves_no_call() {
    let Some(cluster) = start() else { return };
    let owner = cluster.leader();
    let calls = establish_calls(&[service(owner)], 12);
    // An isolated node suspects that all its peers have failed.
    let isolated = owner % 3 + 1;
    cluster.isolate(isolated);
    eventually(DEADLINE, "the node pre-warms ports for its share of the calls", || {
        let count = cluster.log_count("RTP ports pre-warmed for the calls of a suspected failed node");
        (count > 0).then_some(())
    });
    eventually(DEADLINE, "the node releases the ports", || {
        let ports = cluster.api(isolated).metric("strowger_rtp_ports_in_use", &[]);
        ports.filter(|ports| *ports == 0.0)
    });
    cluster.rejoin(isolated);
    cluster.wait_for_addresses();
    for leg in &calls.legs {
        let sources: Vec<_> = leg.audio().counts().by_source_ip.into_keys().collect();
        assert_eq!(sources, [service(owner).ip()]);
    }
    assert_eq!(failover_total(&cluster, "calls"), 0);
    calls.gaps();
    calls.hang_up_all();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=size; MINUTES sets the duration"]
fn short_pauses_under_cpu_load_cause_no_failover() {
    let minutes = std::env::var("MINUTES").ok();
    let minutes: u64 = minutes.map_or(10, |minutes| minutes.parse().expect("a number"));
    let Some(cluster) = start() else { return };
    let calls = establish_calls(&[1, 2, 3].map(service), 200);
    let (down, leader) = (cluster.log_count("declaring a node down"), cluster.leader());
    let until = Instant::now() + Duration::from_secs(60 * minutes);
    let mut pauses = 0;
    std::thread::scope(|scope| {
        for _ in 0..2 * std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while Instant::now() < until {
                    std::hint::spin_loop();
                }
            });
        }
        for node in (1..=3).cycle().take_while(|_| Instant::now() < until) {
            cluster.freeze(node);
            std::thread::sleep(PAUSE);
            cluster.thaw(node);
            pauses += 1;
            std::thread::sleep(Duration::from_secs(1));
        }
    });
    let node_downs = cluster.log_count("declaring a node down") - down;
    println!("{pauses} pauses under 200 calls, with all CPUs busy: {node_downs} false node-downs");
    assert_eq!(node_downs, 0);
    assert_eq!(cluster.leader(), leader, "no election took place");
    calls.gaps();
    calls.hang_up_all();
}
