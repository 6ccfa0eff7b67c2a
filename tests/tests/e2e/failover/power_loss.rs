//! A host loses power without notifying its peers, which fail its calls over immediately. A host that only pauses keeps
//! its calls.
//!
//! The nodes run in network namespaces. Without the privileges for that, each test reports that it was skipped.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::apart::site::{Site, Takeover, passwords, secret};
use strowger_tests::apart::{Apart, phones, service};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::talks::Talks;

const DEVICE_PORT: u16 = 6_060;
/// A pause of this length must not get a node declared down.
const PAUSE: Duration = Duration::from_millis(200);

fn start() -> Option<Apart> {
    let site = Site::new(Takeover::Reinvite, (1..=3).map(service));
    let site = site.device("3001-3200", (phones(), DEVICE_PORT).into());
    Apart::start(site.text(), &passwords())
}

fn talk(servers: &[SocketAddr], calls: usize) -> Talks {
    let callers = ["1001", "1002", "1003"];
    let callers = callers.map(|user| Phone::new(phones(), user, &secret(user), 440));
    let device = Phone::at((phones(), DEVICE_PORT).into(), "all", "", 620);
    Talks::begin_over(servers, callers.into(), device, 3_001, calls)
}

/// The sum of a field over all failover log events.
fn taken_over(cluster: &Apart, figure: &str) -> u64 {
    let events = cluster.numbers().flat_map(|number| cluster.log(number));
    let events = events.filter(|event| event["fields"]["message"] == "calls failed over to this node");
    let figures = events.filter_map(|event| event["fields"][figure].as_u64());
    figures.sum()
}

#[test]
fn calls_of_a_machine_without_power_go_on_at_once() {
    const CALLS: usize = 12;
    let Some(mut cluster) = start() else { return };
    for (round, who) in [(1, "a follower"), (2, "the leader")] {
        let leader = cluster.leader();
        let victim = if round == 1 { leader % 3 + 1 } else { leader };
        let talks = talk(&[service(victim)], CALLS);
        let reports = cluster.said("a majority of voters report missed heartbeats from a node");
        cluster.pull_plug(victim);
        for end in &talks.ends {
            let is_heard_elsewhere = |_: &_| {
                let mut machines = end.audio().counts().by_machine.into_keys();
                machines.any(|machine| machine != service(victim).ip())
            };
            end.wait(DEADLINE, is_heard_elsewhere).unwrap_or_else(|| panic!("no audio from another node: {:?}", end.view()));
        }
        let gaps = talks.gaps();
        println!(
            "{who} lost power: audio gap on {} legs p50 {:.0}, p99 {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.99)
        );
        assert!(
            cluster.said("a majority of voters report missed heartbeats from a node") > reports,
            "the failure was detected before the leader's lease expired"
        );
        talks.end();
        let all = u64::try_from(round * CALLS).expect("fits in u64");
        let ahead = taken_over(&cluster, "talks");
        assert_eq!(ahead, all, "audio resumed before the call actors started");
        cluster.plug_in(victim);
        cluster.wait_at_home();
        let records = eventually(DEADLINE, "each call has a CDR", || {
            let rows = cluster.any_api().cdrs();
            rows.filter(|rows| rows.len() >= round * CALLS)
        });
        assert_eq!(records.len(), round * CALLS);
        assert!(records.iter().all(|row| row["disposition"] == "answered"));
    }
    let foreseen = taken_over(&cluster, "foreseen");
    assert!(foreseen > 0, "ports were pre-warmed before the node was declared down");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn node_behind_a_rejecting_firewall_rejoins_without_flapping() {
    let Some(cluster) = start() else { return };
    for offset in [1, 0] {
        let victim = (cluster.leader() + offset - 1) % 3 + 1;
        let talks = talk(&[service(victim)], 3);
        let (down, up) = ("declaring a node down", "this node is up");
        let before = [down, up].map(|message| cluster.said(message));
        cluster.reject(victim);
        eventually(DEADLINE, "the node rejoins behind the firewall", || (cluster.said(up) > before[1]).then_some(()));
        cluster.wait_at_home();
        cluster.accept(victim);
        talks.end();
        drop(talks);
        talk(&[service(victim)], 3).end();
        // A new leader may declare the node down a second time.
        assert!((1..=2).contains(&(cluster.said(down) - before[0])));
    }
}

#[test]
#[ignore = "make test-long PART=failover"]
fn node_that_foresees_a_death_in_vain_leaves_the_calls_alone() {
    let Some(cluster) = start() else { return };
    let owner = cluster.leader();
    let talks = talk(&[service(owner)], 12);
    // An isolated node suspects that all its peers have failed.
    let alone = owner % 3 + 1;
    cluster.isolate(alone);
    eventually(DEADLINE, "the node pre-warms ports for its share of the calls", || {
        let said = cluster.said("RTP ports pre-warmed for the calls of a suspected failed node");
        (said > 0).then_some(())
    });
    eventually(DEADLINE, "the node releases the ports", || {
        let ports = cluster.api(alone).metric("strowger_rtp_ports_in_use", &[]);
        ports.filter(|ports| *ports == 0.0)
    });
    cluster.rejoin(alone);
    cluster.wait_at_home();
    for end in &talks.ends {
        let machines: Vec<_> = end.audio().counts().by_machine.into_keys().collect();
        assert_eq!(machines, [service(owner).ip()]);
    }
    assert_eq!(taken_over(&cluster, "calls"), 0);
    talks.gaps();
    talks.end();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=size; MINUTES sets the duration"]
fn busy_machines_that_pause_are_not_declared_dead() {
    let minutes = std::env::var("MINUTES").ok();
    let minutes: u64 = minutes.map_or(10, |minutes| minutes.parse().expect("a number"));
    let Some(cluster) = start() else { return };
    let talks = talk(&[1, 2, 3].map(service), 200);
    let (down, leader) = (cluster.said("declaring a node down"), cluster.leader());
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
    let deaths = cluster.said("declaring a node down") - down;
    println!("{pauses} pauses under 200 calls, with all CPUs busy: {deaths} false node-downs");
    assert_eq!(deaths, 0);
    assert_eq!(cluster.leader(), leader, "no election took place");
    talks.gaps();
    talks.end();
}
