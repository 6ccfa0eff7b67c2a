//! Node and network fault injection.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::node_number;
use strowger_tests::netns_cluster::{NetnsCluster, service};
use strowger_tests::poll::eventually;
use strowger_tests::rng::SeededRng;

use super::TIMEOUT;
use super::load::Load;

/// A pause or partition up to this long must not get a node declared down.
const TOLERATED_OUTAGE: Duration = Duration::from_millis(200);
/// A host that is powered off for this long must be declared down.
const DETECTION_DEADLINE: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultClass {
    Kill,
    Restart,
    PowerLoss,
    Freeze,
    ShortPause,
    Partition,
    LinkDown,
    ShortPartition,
    OneWayPartition,
    Flapping,
    Resets,
    Drain,
    Membership,
    MajorityLost,
    Reject,
}

impl FaultClass {
    /// Faults that give the other nodes no notification: link cuts, pauses and power losses. A class listed twice is
    /// drawn twice as often.
    const UNANNOUNCED: [Self; 10] = [
        Self::PowerLoss,
        Self::PowerLoss,
        Self::Freeze,
        Self::ShortPause,
        Self::ShortPause,
        Self::Partition,
        Self::LinkDown,
        Self::ShortPartition,
        Self::OneWayPartition,
        Self::Flapping,
    ];
    const OTHERS: [Self; 7] =
        [Self::Reject, Self::Kill, Self::Restart, Self::Resets, Self::Drain, Self::Membership, Self::MajorityLost];

    pub fn is_unannounced(self) -> bool {
        Self::UNANNOUNCED.contains(&self)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill -9",
            Self::Restart => "restart",
            Self::PowerLoss => "power loss",
            Self::Freeze => "frozen host",
            Self::ShortPause => "short pause",
            Self::ShortPartition => "short partition",
            Self::Partition => "split",
            Self::LinkDown => "link down",
            Self::OneWayPartition => "one-way partition",
            Self::Flapping => "flapping link",
            Self::Resets => "injected resets",
            Self::Drain => "drain",
            Self::Reject => "firewall REJECT",
            Self::Membership => "node replaced",
            Self::MajorityLost => "majority lost",
        }
    }
}

/// A fault. It is generated up front, so it does not depend on the cluster's behaviour.
pub struct Fault {
    class: FaultClass,
    /// The affected nodes: a minority, except for `MajorityLost`.
    nodes: Vec<u8>,
    duration: Duration,
    /// The peer node, for faults between two nodes.
    peer: u8,
}

/// The node-down declarations that a fault allows and requires, by node ID.
#[derive(Default)]
pub struct Expected {
    pub may_be_down: BTreeSet<u64>,
    pub must_be_down: BTreeSet<u64>,
    /// A short pause or partition exceeded [`TOLERATED_OUTAGE`] because the test machine was loaded.
    pub is_overlong: bool,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<String> = self.nodes.iter().map(u8::to_string).collect();
        let (name, nodes) = (self.class.name(), nodes.join(" and "));
        let ms = self.duration.as_millis();
        match self.class {
            FaultClass::OneWayPartition => write!(f, "{name}, {nodes} to {}, {ms} ms", self.peer),
            _ => write!(f, "{name}, node {nodes}, {ms} ms"),
        }
    }
}

impl Fault {
    /// Generates fault `number`, counted from 1. Two out of three are drawn from the unannounced classes.
    pub fn generate(number: usize, nodes: u8, rng: &mut SeededRng) -> Self {
        let class =
            if number.is_multiple_of(3) { *rng.pick(&FaultClass::OTHERS) } else { *rng.pick(&FaultClass::UNANNOUNCED) };
        let minority = u64::from((nodes - 1) / 2);
        let count = match class {
            FaultClass::MajorityLost => minority + 1,
            FaultClass::OneWayPartition | FaultClass::ShortPartition | FaultClass::Membership | FaultClass::Drain => 1,
            _ => rng.between(1, minority),
        };
        let mut remaining: Vec<u8> = (1..=nodes).collect();
        let mut draw = || {
            let node = *rng.pick(&remaining);
            remaining.retain(|other| *other != node);
            node
        };
        let nodes: Vec<u8> = (0..count).map(|_| draw()).collect();
        let peer = draw();
        let ms = match class {
            FaultClass::Freeze => rng.between(200, 6_000),
            // Stay below `TOLERATED_OUTAGE`, leaving a margin for the test to wake up and run the commands that restore
            // the link.
            FaultClass::ShortPause => rng.between(120, 195),
            FaultClass::ShortPartition => rng.between(120, 180),
            FaultClass::Kill | FaultClass::PowerLoss | FaultClass::Membership => rng.between(200, 4_000),
            FaultClass::MajorityLost => rng.between(1_000, 4_000),
            _ => rng.between(300, 5_000),
        };
        Self { class, nodes, duration: Duration::from_millis(ms), peer }
    }

    pub fn class(&self) -> FaultClass {
        self.class
    }

    /// Injects the fault and recovers from it, while the load keeps running.
    pub fn execute(&self, cluster: &mut NetnsCluster, load: &mut Load) -> Expected {
        let mut affected: BTreeSet<u64> = self.nodes.iter().map(|node| cluster.id(*node)).collect();
        let mut expected = Expected::default();
        let started = Instant::now();
        self.apply(cluster, load);
        match self.class {
            FaultClass::ShortPause | FaultClass::ShortPartition if started.elapsed() > TOLERATED_OUTAGE => {
                expected.is_overlong = true;
            }
            FaultClass::ShortPause | FaultClass::ShortPartition | FaultClass::Resets | FaultClass::Drain => {
                affected.clear()
            }
            FaultClass::OneWayPartition => affected.extend([cluster.id(self.peer)]),
            FaultClass::PowerLoss if self.duration >= DETECTION_DEADLINE => expected.must_be_down.clone_from(&affected),
            FaultClass::Kill
            | FaultClass::Restart
            | FaultClass::PowerLoss
            | FaultClass::Freeze
            | FaultClass::Partition
            | FaultClass::LinkDown
            | FaultClass::Flapping
            | FaultClass::Reject
            | FaultClass::Membership
            | FaultClass::MajorityLost => {}
        }
        expected.may_be_down = affected;
        expected
    }

    fn apply(&self, cluster: &mut NetnsCluster, load: &mut Load) {
        let nodes = self.nodes.as_slice();
        match self.class {
            FaultClass::Kill | FaultClass::MajorityLost => {
                for node in nodes {
                    cluster.kill_process(*node);
                }
                load.run_for(self.duration);
                cluster.run_all(nodes);
            }
            FaultClass::Restart => {
                nodes.iter().for_each(|node| cluster.terminate(*node));
                load.run_for(self.duration);
                cluster.run_all(nodes);
            }
            FaultClass::PowerLoss => {
                for node in nodes {
                    cluster.power_off(*node);
                }
                load.run_for(self.duration);
                nodes.iter().for_each(|node| cluster.power_on(*node));
            }
            FaultClass::Freeze | FaultClass::ShortPause => {
                nodes.iter().for_each(|node| cluster.freeze(*node));
                load.run_for(self.duration);
                nodes.iter().for_each(|node| cluster.thaw(*node));
            }
            FaultClass::Partition | FaultClass::ShortPartition => {
                let started = Instant::now();
                self.set_partitioned(cluster, true);
                load.run_for(self.duration.saturating_sub(started.elapsed()));
                self.set_partitioned(cluster, false);
            }
            FaultClass::LinkDown => {
                nodes.iter().for_each(|node| cluster.link_down(*node));
                load.run_for(self.duration);
                nodes.iter().for_each(|node| cluster.link_up(*node));
            }
            FaultClass::OneWayPartition => {
                cluster.blackhole(nodes[0], service(self.peer).ip());
                load.run_for(self.duration);
                cluster.remove_blackhole(nodes[0], service(self.peer).ip());
            }
            FaultClass::Flapping => {
                let interval = Duration::from_millis(250);
                for _ in 0..self.duration.as_millis() / (2 * interval.as_millis()) + 1 {
                    self.set_partitioned(cluster, true);
                    load.run_for(interval);
                    self.set_partitioned(cluster, false);
                    load.run_for(interval);
                }
            }
            FaultClass::Resets => {
                for _ in 0..5 {
                    for node in nodes {
                        cluster.reset_connections(*node);
                    }
                    load.run_for(self.duration / 10);
                }
            }
            FaultClass::Reject => {
                nodes.iter().for_each(|node| cluster.block_cluster_port(*node));
                load.run_for(self.duration);
                nodes.iter().for_each(|node| cluster.unblock_cluster_port(*node));
            }
            FaultClass::Drain => drain(cluster, nodes[0], load),
            FaultClass::Membership => {
                cluster.kill_process(nodes[0]);
                load.run_for(self.duration);
                cluster.replace(nodes[0]);
            }
        }
    }

    /// Partitions the affected nodes from all others, or heals the partition.
    fn set_partitioned(&self, cluster: &NetnsCluster, partitioned: bool) {
        let others = cluster.numbers().filter(|number| !self.nodes.contains(number));
        for other in others {
            for node in &self.nodes {
                match partitioned {
                    true => cluster.partition(*node, other),
                    false => cluster.heal(*node, other),
                }
            }
        }
    }
}

fn drain(cluster: &NetnsCluster, node: u8, load: &mut Load) {
    let name = cluster.id(node).to_string();
    let command = |args: &[&str]| {
        eventually(TIMEOUT, "the drain or undrain command is accepted", || {
            let (code, _, err) = cluster.command(&[&["node"], args].concat());
            // Calls that are being set up or torn down may remain on the node; the loop below waits for them.
            (code == 0 || err.contains("SW0913")).then_some(())
        });
    };
    command(&["drain", &name, "--within-s", "0"]);
    eventually(TIMEOUT, "connected calls have moved off the drained node", || {
        load.run_for(Duration::from_millis(200));
        let calls = cluster.any_api().list("/v1/calls")?;
        let is_on_drained_node = |call: &Value| {
            // Queue callers redial constantly, so ignore them.
            node_number(&call["node"]) == Some(cluster.id(node)) && call["to"] != "5008"
        };
        (!calls.iter().any(is_on_drained_node)).then_some(())
    });
    command(&["undrain", &name]);
}
