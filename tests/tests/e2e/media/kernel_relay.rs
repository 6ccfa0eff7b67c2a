//! The in-kernel RTP relay, which keeps forwarding briefly after the daemon dies.
//!
//! The nodes run in network namespaces. Without the privileges for that, each test reports that it was skipped.

use std::net::SocketAddr;

use strowger_tests::agent_calls::quantile;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, floating, phone_ip, service};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const DEVICE_PORT: u16 = 6_060;
const CALLS: usize = 6;
/// Packets per second across all legs.
const PACKETS_PER_SECOND: f64 = (2 * CALLS * 50) as f64;

fn start(mode: FailoverMode, address_of: fn(u8) -> SocketAddr) -> Option<NetnsCluster> {
    let site = Site::new(mode, (1..=3).map(address_of));
    let site = site.device("3001-3200", (phone_ip(), DEVICE_PORT).into());
    NetnsCluster::start(site.text(), &passwords())
}

fn establish_calls(server: SocketAddr) -> ConcurrentCalls {
    let caller = Phone::new(phone_ip(), "1001", &secret("1001"), 440);
    let device = Phone::at((phone_ip(), DEVICE_PORT).into(), "all", "", 620);
    ConcurrentCalls::establish(server, vec![caller], device, 3_001, CALLS)
}

fn packets_in_kernel(cluster: &NetnsCluster, node: u8) -> Option<f64> {
    let api = cluster.api(node);
    api.metric("strowger_rtp_in_kernel_total", &[])
}

/// Waits until one node's kernel has relayed a second's worth of packets. Returns that node.
fn wait_for_kernel_relay(cluster: &NetnsCluster) -> u8 {
    eventually(DEADLINE, "a kernel relays the calls", || {
        let relays = |node: &u8| packets_in_kernel(cluster, *node).is_some_and(|packets| packets > PACKETS_PER_SECOND);
        cluster.running().find(relays)
    })
}

fn received(leg: &Call) -> u64 {
    leg.audio().counts().received
}

#[test]
fn kernel_relay_outlives_the_daemons_only_briefly() {
    let Some(mut cluster) = start(FailoverMode::Reinvite, service) else {
        return;
    };
    let active_calls = establish_calls(service(1));
    assert_eq!(wait_for_kernel_relay(&cluster), 1);
    for node in [3, 2, 1] {
        cluster.kill_process(node);
    }
    let before: Vec<u64> = active_calls.legs.iter().map(received).collect();
    eventually(DEADLINE, "audio stops on all phones", || {
        let mut last = active_calls.legs.iter().map(|leg| leg.audio().counts().last);
        let is_silent = last.all(|at| at.is_some_and(|at| at.elapsed().as_secs() >= 1));
        is_silent.then_some(())
    });
    let extra = active_calls.legs.iter().zip(before);
    let extra: Vec<u64> = extra.map(|(leg, before)| received(leg) - before).collect();
    // The kernel sends at most 30 packets. A few more may have been queued at a busy phone.
    assert!(extra.iter().all(|extra| *extra < 100), "{extra:?}");
    assert!(extra.iter().any(|extra| *extra >= 10), "{extra:?}");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn new_owner_takes_over_from_dead_nodes_kernel_relay() {
    for mode in [FailoverMode::Address, FailoverMode::Reinvite] {
        let address_of = match mode {
            FailoverMode::Address => floating,
            FailoverMode::Reinvite => service,
        };
        let Some(mut cluster) = start(mode, address_of) else {
            return;
        };
        let active_calls = establish_calls(address_of(1));
        cluster.kill_process(wait_for_kernel_relay(&cluster));
        wait_for_kernel_relay(&cluster);
        for leg in &active_calls.legs {
            // The new owner sends its own RTP stream.
            let is_new = |_: &_| leg.audio().counts().source_changes > 0;
            assert!(leg.wait(DEADLINE, is_new).is_some(), "{:?}", leg.view());
        }
        let gaps = active_calls.gaps();
        println!("the longest audio gap was {:.0} ms", quantile(&gaps, 1.0));
        active_calls.hang_up_all();
        assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    }
}

#[test]
fn node_config_disables_kernel_relay() {
    let Some(mut cluster) = start(FailoverMode::Reinvite, service) else {
        return;
    };
    cluster.terminate(1);
    let file = cluster.file("n1/node.toml");
    let text = std::fs::read_to_string(&file).expect("readable node config");
    let text = text.replace("[listen]\n", "[listen]\nrtp_in_kernel = false\n");
    std::fs::write(file, text).expect("writable temp directory");
    cluster.run(1);
    cluster.wait_for_addresses();
    let active_calls = establish_calls(service(1));
    for leg in &active_calls.legs {
        assert!(leg.wait(DEADLINE, |_| received(leg) >= 50).is_some());
    }
    assert_eq!(packets_in_kernel(&cluster, 1), Some(0.0));
    active_calls.hang_up_all();
}
