//! The in-kernel RTP relay, which keeps forwarding briefly after the daemon dies.
//!
//! The nodes run in network namespaces. Without the privileges for that, each test reports that it was skipped.

use std::net::SocketAddr;

use strowger_tests::agent_calls::quantile;
use strowger_tests::apart::site::{Site, Takeover, passwords, secret};
use strowger_tests::apart::{Apart, moving, phones, service};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::talks::Talks;

const DEVICE_PORT: u16 = 6_060;
const CALLS: usize = 6;
/// Packets per second across all legs.
const SECOND: f64 = (2 * CALLS * 50) as f64;

fn start(takeover: Takeover, at: fn(u8) -> SocketAddr) -> Option<Apart> {
    let site = Site::new(takeover, (1..=3).map(at));
    let site = site.device("3001-3200", (phones(), DEVICE_PORT).into());
    Apart::start(site.text(), &passwords())
}

fn talk(server: SocketAddr) -> Talks {
    let caller = Phone::new(phones(), "1001", &secret("1001"), 440);
    let device = Phone::at((phones(), DEVICE_PORT).into(), "all", "", 620);
    Talks::begin(server, vec![caller], device, 3_001, CALLS)
}

fn packets_in_kernel(cluster: &Apart, node: u8) -> Option<f64> {
    let api = cluster.api(node);
    api.metric("strowger_rtp_in_kernel_total", &[])
}

/// Waits until one node's kernel has relayed a second's worth of packets. Returns that node.
fn relaying(cluster: &Apart) -> u8 {
    eventually(DEADLINE, "a kernel relays the calls", || {
        let relays = |node: &u8| packets_in_kernel(cluster, *node).is_some_and(|all| all > SECOND);
        cluster.running().find(relays)
    })
}

fn received(end: &Call) -> u64 {
    end.audio().counts().received
}

#[test]
fn sound_outlives_all_daemons_for_a_moment_only() {
    let Some(mut cluster) = start(Takeover::Reinvite, service) else {
        return;
    };
    let talks = talk(service(1));
    assert_eq!(relaying(&cluster), 1);
    for node in [3, 2, 1] {
        cluster.kill_process(node);
    }
    let before: Vec<u64> = talks.ends.iter().map(received).collect();
    eventually(DEADLINE, "audio stops on all phones", || {
        let mut last = talks.ends.iter().map(|end| end.audio().counts().last);
        let is_silent = last.all(|at| at.is_some_and(|at| at.elapsed().as_secs() >= 1));
        is_silent.then_some(())
    });
    let more = talks.ends.iter().zip(before);
    let more: Vec<u64> = more.map(|(end, before)| received(end) - before).collect();
    // The kernel sends at most 30 packets. A few more may have been queued at a busy phone.
    assert!(more.iter().all(|more| *more < 100), "{more:?}");
    assert!(more.iter().any(|more| *more >= 10), "{more:?}");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn next_owner_carries_on_behind_the_kernel_of_a_killed_one() {
    for takeover in [Takeover::Address, Takeover::Reinvite] {
        let at = match takeover {
            Takeover::Address => moving,
            Takeover::Reinvite => service,
        };
        let Some(mut cluster) = start(takeover, at) else {
            return;
        };
        let talks = talk(at(1));
        cluster.kill_process(relaying(&cluster));
        relaying(&cluster);
        for end in &talks.ends {
            // The new owner sends its own RTP stream.
            let is_new = |_: &_| end.audio().counts().source_changes > 0;
            assert!(end.wait(DEADLINE, is_new).is_some(), "{:?}", end.view());
        }
        let gaps = talks.gaps();
        println!("the longest audio gap was {:.0} ms", quantile(&gaps, 1.0));
        talks.end();
        assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    }
}

#[test]
fn node_file_keeps_the_sound_out_of_the_kernel() {
    let Some(mut cluster) = start(Takeover::Reinvite, service) else {
        return;
    };
    cluster.end(1);
    let file = cluster.file("n1/node.toml");
    let text = std::fs::read_to_string(&file).expect("readable node config");
    let text = text.replace("[listen]\n", "[listen]\nrtp_in_kernel = false\n");
    std::fs::write(file, text).expect("writable temp directory");
    cluster.run(1);
    cluster.wait_at_home();
    let talks = talk(service(1));
    for end in &talks.ends {
        assert!(end.wait(DEADLINE, |_| received(end) >= 50).is_some());
    }
    assert_eq!(packets_in_kernel(&cluster, 1), Some(0.0));
    talks.end();
}
