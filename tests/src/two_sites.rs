//! Failover tests across two sites (the north and south buildings) and a witness, on routed subnets with BGP and a
//! separate carrier network.
//!
//! `tests/machines/two-sites.sh` builds the network. In every scenario, the north site's calls fail over to the south
//! and then fail back.

pub mod isolation;
mod traffic;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::time::{Duration, SystemTime};

use crate::agent_calls::quantile;
use crate::api::Api;
use crate::audio_gap::RtpCapture;
use crate::cluster::node_number;
use crate::netns_cluster::site::passwords;
use crate::netns_cluster::{NetnsCluster, in_namespace, isolate_thread};
use crate::poll::{DEADLINE, eventually};
use crate::{binaries, browser, prerequisite};
use traffic::Traffic;

const NORTH: u8 = 1;
const SOUTH: u8 = 2;
const WITNESS: u8 = 3;
/// How long audio is captured before an event, and after the routes have converged.
const MARGIN: Duration = Duration::from_secs(2);
/// RTP and SRTP from the nodes, without RTCP, STUN and DTLS (RFC 7983, RFC 5761).
const RTP_FILTER: &str = "udp src portrange 20000-29999 and not src net 10.0.0.0/8 \
    and udp[8] & 0xc0 = 0x80 and (udp[9] < 192 or udp[9] > 223)";

/// What happens to the north building.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It loses power while its node is the leader.
    LeaderPowerCut,
    /// It loses power while the south is the leader.
    FollowerPowerCut,
    /// The link between it and the south, which is the leader, is cut. Both still reach the witness and the routers.
    LinkCut,
    /// Its daemon is killed, while its BGP daemon (BIRD) keeps announcing routes.
    DaemonCrash,
    /// Its daemon is suspended with SIGSTOP, while BIRD keeps announcing routes.
    DaemonHang,
    /// Its BIRD is killed, while its daemon stays in the cluster.
    BirdCrash,
}

/// The longest packet interval of each RTP stream, in ms.
#[derive(Debug, Default)]
pub struct Gaps {
    /// Streams from the addresses that moved.
    pub moved: Vec<f64>,
    /// Streams from the other building's addresses.
    pub other: Vec<f64>,
}

impl Gaps {
    /// Markdown cells: count, p50 and p99 of the moved streams, then count and maximum of the others.
    pub fn cells(&self) -> String {
        let Self { moved, other } = self;
        format!(
            "{} | {:.0} | {:.0} | {} | {:.0}",
            moved.len(),
            quantile(moved, 0.5),
            quantile(moved, 0.99),
            other.len(),
            quantile(other, 1.0)
        )
    }
}

/// Runs a scenario with this many outbound calls in addition to the inbound ones, and asserts that all survive. Returns
/// the gaps of the failover and the failback, or `None` if a prerequisite is missing.
pub fn run(fault: Fault, outbound_calls: usize) -> Option<[Gaps; 2]> {
    browser::install()?;
    let chromium = binaries::fixture("machines/niced-chromium.sh");
    let mut sites = TwoSites::start()?;
    sites.elect(if fault == Fault::LeaderPowerCut { NORTH } else { SOUTH });
    let mut traffic = Traffic::start(&sites, &chromium, outbound_calls);
    let moves = sites.cluster.log_count("service address acquired");
    let unaffected = sites.calls_of(SOUTH);

    let failover = sites.measure(SOUTH, |sites| sites.inject(fault));
    eprintln!("{fault:?}, failover: {}", failover.cells());
    traffic.assert_intact(&sites);
    traffic.call_idle_phone(&sites);

    let failback = sites.measure(NORTH, |sites| sites.repair(fault));
    eprintln!("{fault:?}, failback: {}", failback.cells());
    traffic.assert_intact(&sites);
    for gaps in [&failover, &failback] {
        assert_eq!(gaps.moved.len() + gaps.other.len(), traffic.streams(), "every stream is captured");
    }
    assert_eq!(sites.calls_of(SOUTH), unaffected, "the south's calls never move");
    traffic.finish(&sites);
    assert_eq!(
        sites.cluster.log_count("service address acquired"),
        moves + 4,
        "the north's two addresses leave and return once"
    );
    assert!(sites.cluster.panics().is_empty());
    Some([failover, failback])
}

/// A building's service address for phones.
fn office_address(building: u8) -> SocketAddr {
    ([198, 51, 100, building], 5060).into()
}

/// A building's service address for the carrier.
fn carrier_address(building: u8) -> SocketAddr {
    ([203, 0, 113, building], 5060).into()
}

fn node_address(number: u8) -> IpAddr {
    [10, 75, number, 1].into()
}

struct TwoSites {
    cluster: NetnsCluster,
}

impl TwoSites {
    fn start() -> Option<Self> {
        let setup = binaries::repository().join("packaging/setup.sh");
        let (code, _, error) = binaries::run(Command::new(setup).arg("sites"));
        if code != 0 {
            prerequisite::missing(format!("BIRD, wirefilter and dumpcap ({error})"));
            return None;
        }
        if let Err(reason) = isolate_thread() {
            prerequisite::missing(format!("root, for network namespaces ({reason})"));
            return None;
        }
        let mut sites = Self { cluster: NetnsCluster::new(&binaries::dir(), WITNESS, node_address) };
        sites.run_script(&["up", &std::process::id().to_string()]);
        for (number, zone) in [(NORTH, "north"), (SOUTH, "south")] {
            let keys = format!(
                "zone = \"{zone}\"\n\
                 bgp_peers = [\"198.51.100.0/24=10.75.{number}.254\", \"203.0.113.0/24=10.76.{number}.254\"]\n"
            );
            sites.cluster.write_node_file(number, &keys);
        }
        sites.cluster.write_node_file(WITNESS, "zone = \"offsite\"\nwitness = true\n");
        let site = std::fs::read_to_string(binaries::fixture("machines/two-sites.toml"));
        sites.cluster.bootstrap(&site.expect("a fixture"), &passwords());
        Some(sites)
    }

    fn script(&self) -> Command {
        let mut command = Command::new(binaries::fixture("machines/two-sites.sh"));
        command.arg(self.cluster.name()).arg(self.cluster.file(""));
        command
    }

    fn run_script(&self, arguments: &[&str]) {
        let (code, _, error) = binaries::run(self.script().args(arguments));
        assert_eq!(code, 0, "two-sites.sh {arguments:?}: {error}");
    }

    fn api(&self) -> Api {
        self.cluster.api(SOUTH)
    }

    /// The ID and ownership epoch of each call that a building carries.
    fn calls_of(&self, building: u8) -> BTreeSet<String> {
        let calls = eventually(DEADLINE, "the call list", || self.api().list("/v1/calls"));
        let owned = calls.iter().filter(|call| node_number(&call["node"]) == Some(building.into()));
        owned.map(|call| format!("{} {}", call["id"], call["epoch"])).collect()
    }

    /// Runs `action` in the namespace of one of the script's hosts.
    fn on<T: Send>(&self, host: &str, action: impl FnOnce() -> T + Send) -> T {
        in_namespace(&format!("{}-{host}", self.cluster.name()), action)
    }

    /// Restarts leaders until this building is elected, and waits until every address is in its preferred zone.
    fn elect(&mut self, building: u8) {
        eventually(2 * DEADLINE, "the building is the leader", || {
            let nodes = self.api().list("/v1/nodes")?;
            let is_voter = |role: &str| ["leader", "voter"].contains(&role);
            nodes
                .iter()
                .all(|node| node["state"] == "up" && node["role"].as_str().is_some_and(is_voter))
                .then_some(())?;
            let leader = self.cluster.leader();
            if leader != building && leader != WITNESS {
                self.cluster.terminate(leader);
                self.cluster.run(leader);
            }
            (leader == building).then_some(())
        });
        self.await_routes(NORTH);
    }

    /// Waits until both routers route the north site's service addresses to `holder`, and the south site's to the
    /// south.
    fn await_routes(&self, holder: u8) {
        for (building, holder) in [(NORTH, holder), (SOUTH, SOUTH)] {
            for (router, address) in [("router", office_address(building)), ("carrier", carrier_address(building))] {
                self.run_script(&["await-route", router, &address.ip().to_string(), &holder.to_string()]);
            }
        }
    }

    fn inject(&mut self, fault: Fault) {
        let is_leader = self.cluster.leader() == NORTH;
        assert_eq!(is_leader, fault == Fault::LeaderPowerCut, "the leader is unchanged");
        let north = NORTH.to_string();
        match fault {
            Fault::LinkCut => self.run_script(&["link", "down"]),
            Fault::DaemonCrash => {
                self.cluster.kill_process(NORTH);
            }
            Fault::DaemonHang => self.run_script(&["signal", &north, "strowgerd", "STOP"]),
            Fault::BirdCrash => self.run_script(&["signal", &north, "bird", "KILL"]),
            Fault::LeaderPowerCut | Fault::FollowerPowerCut => {
                self.run_script(&["power-off", &north]);
                self.cluster.kill_process(NORTH);
            }
        }
    }

    fn repair(&mut self, fault: Fault) {
        let north = NORTH.to_string();
        match fault {
            Fault::LinkCut => self.run_script(&["link", "up"]),
            Fault::DaemonCrash => self.cluster.run(NORTH),
            Fault::DaemonHang => self.run_script(&["signal", &north, "strowgerd", "CONT"]),
            Fault::BirdCrash => self.run_script(&["run-bird", &north]),
            Fault::LeaderPowerCut | Fault::FollowerPowerCut => {
                self.run_script(&["power-on", &north]);
                self.cluster.run(NORTH);
            }
        }
    }

    /// Captures the audio at the phones and the carrier while `event` moves the north's addresses to `holder`.
    fn measure(&mut self, holder: u8, event: impl FnOnce(&mut Self)) -> Gaps {
        let capture = || RtpCapture::start("uplink", RTP_FILTER);
        let captures = [capture(), self.on("sbc", capture)];
        std::thread::sleep(MARGIN);
        let started = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970");
        event(self);
        self.await_routes(holder);
        std::thread::sleep(MARGIN);
        let north = [office_address(NORTH).ip(), carrier_address(NORTH).ip()];
        let mut gaps = Gaps::default();
        for capture in captures {
            for stream in capture.finish(started.as_secs_f64()).into_values() {
                let list = if north.contains(&stream.source) { &mut gaps.moved } else { &mut gaps.other };
                list.push(stream.gap_ms);
            }
        }
        gaps
    }
}

impl Drop for TwoSites {
    fn drop(&mut self) {
        let _ = self.script().arg("down").status();
    }
}
