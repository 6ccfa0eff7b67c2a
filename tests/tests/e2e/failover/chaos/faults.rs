//! Node and network fault injection.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::apart::{Apart, service};
use strowger_tests::cluster::node_number;
use strowger_tests::dice::Dice;
use strowger_tests::poll::eventually;

use super::PATIENCE;
use super::load::Load;

/// A pause or partition up to this long must not get a node declared down.
const MOMENT: Duration = Duration::from_millis(200);
/// A host that is powered off for this long must be declared down.
const NOTICED: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    Kill,
    Restart,
    Vanished,
    Silence,
    ShortPause,
    Split,
    CutLink,
    ShortCut,
    OneWay,
    Flapping,
    Resets,
    Drain,
    Membership,
    MajorityLost,
    Reject,
}

impl Class {
    /// Link cuts, pauses and power losses, of which peers get no notification. A class listed twice is drawn twice as
    /// often.
    const UNANNOUNCED: [Self; 10] = [
        Self::Vanished,
        Self::Vanished,
        Self::Silence,
        Self::ShortPause,
        Self::ShortPause,
        Self::Split,
        Self::CutLink,
        Self::ShortCut,
        Self::OneWay,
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
            Self::Vanished => "power loss",
            Self::Silence => "frozen host",
            Self::ShortPause => "short pause",
            Self::ShortCut => "short partition",
            Self::Split => "split",
            Self::CutLink => "link down",
            Self::OneWay => "one-way partition",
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
    class: Class,
    /// The affected nodes: a minority, except for `MajorityLost`.
    nodes: Vec<u8>,
    lasts: Duration,
    /// The peer node, for faults between two nodes.
    other: u8,
}

/// The node-down declarations that a fault allows and requires, by node ID.
#[derive(Default)]
pub struct Expected {
    pub may_die: BTreeSet<u64>,
    pub must_die: BTreeSet<u64>,
    /// A short pause or partition exceeded [`TOLERATED_OUTAGE`] because the test machine was loaded.
    pub is_overlong: bool,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<String> = self.nodes.iter().map(u8::to_string).collect();
        let (name, nodes) = (self.class.name(), nodes.join(" and "));
        let ms = self.lasts.as_millis();
        match self.class {
            Class::OneWay => write!(f, "{name}, {nodes} to {}, {ms} ms", self.other),
            _ => write!(f, "{name}, node {nodes}, {ms} ms"),
        }
    }
}

impl Fault {
    /// Generates fault `number`, counted from 1. Two of three are unannounced.
    pub fn draw(number: usize, nodes: u8, dice: &mut Dice) -> Self {
        let class = if number.is_multiple_of(3) { *dice.pick(&Class::OTHERS) } else { *dice.pick(&Class::UNANNOUNCED) };
        let minority = u64::from((nodes - 1) / 2);
        let count = match class {
            Class::MajorityLost => minority + 1,
            Class::OneWay | Class::ShortCut | Class::Membership | Class::Drain => 1,
            _ => dice.between(1, minority),
        };
        let mut left: Vec<u8> = (1..=nodes).collect();
        let mut draw = || {
            let one = *dice.pick(&left);
            left.retain(|other| *other != one);
            one
        };
        let nodes: Vec<u8> = (0..count).map(|_| draw()).collect();
        let other = draw();
        let ms = match class {
            Class::Silence => dice.between(200, 6_000),
            // The rest of `TOLERATED_OUTAGE` is margin for waking up and for the commands that restore the link.
            Class::ShortPause => dice.between(120, 195),
            Class::ShortCut => dice.between(120, 180),
            Class::Kill | Class::Vanished | Class::Membership => dice.between(200, 4_000),
            Class::MajorityLost => dice.between(1_000, 4_000),
            _ => dice.between(300, 5_000),
        };
        Self { class, nodes, lasts: Duration::from_millis(ms), other }
    }

    pub fn class(&self) -> Class {
        self.class
    }

    /// Injects the fault and recovers from it, while the load keeps running.
    pub fn befall(&self, cluster: &mut Apart, load: &mut Load) -> Expected {
        let mut touched: BTreeSet<u64> = self.nodes.iter().map(|node| cluster.id(*node)).collect();
        let mut expected = Expected::default();
        let began = Instant::now();
        self.happen(cluster, load);
        match self.class {
            Class::ShortPause | Class::ShortCut if began.elapsed() > MOMENT => {
                expected.is_overlong = true;
            }
            Class::ShortPause | Class::ShortCut | Class::Resets | Class::Drain => touched.clear(),
            Class::OneWay => touched.extend([cluster.id(self.other)]),
            Class::Vanished if self.lasts >= NOTICED => expected.must_die.clone_from(&touched),
            Class::Kill
            | Class::Restart
            | Class::Vanished
            | Class::Silence
            | Class::Split
            | Class::CutLink
            | Class::Flapping
            | Class::Reject
            | Class::Membership
            | Class::MajorityLost => {}
        }
        expected.may_die = touched;
        expected
    }

    fn happen(&self, cluster: &mut Apart, load: &mut Load) {
        let nodes = self.nodes.as_slice();
        match self.class {
            Class::Kill | Class::MajorityLost => {
                for node in nodes {
                    cluster.kill_process(*node);
                }
                load.goes_on(self.lasts);
                cluster.run_all(nodes);
            }
            Class::Restart => {
                nodes.iter().for_each(|node| cluster.end(*node));
                load.goes_on(self.lasts);
                cluster.run_all(nodes);
            }
            Class::Vanished => {
                for node in nodes {
                    cluster.pull_plug(*node);
                }
                load.goes_on(self.lasts);
                nodes.iter().for_each(|node| cluster.plug_in(*node));
            }
            Class::Silence | Class::ShortPause => {
                nodes.iter().for_each(|node| cluster.freeze(*node));
                load.goes_on(self.lasts);
                nodes.iter().for_each(|node| cluster.thaw(*node));
            }
            Class::Split | Class::ShortCut => {
                let began = Instant::now();
                self.split(cluster, true);
                load.goes_on(self.lasts.saturating_sub(began.elapsed()));
                self.split(cluster, false);
            }
            Class::CutLink => {
                nodes.iter().for_each(|node| cluster.cut(*node));
                load.goes_on(self.lasts);
                nodes.iter().for_each(|node| cluster.mend(*node));
            }
            Class::OneWay => {
                cluster.lose(nodes[0], service(self.other).ip());
                load.goes_on(self.lasts);
                cluster.carry(nodes[0], service(self.other).ip());
            }
            Class::Flapping => {
                let turn = Duration::from_millis(250);
                for _ in 0..self.lasts.as_millis() / (2 * turn.as_millis()) + 1 {
                    self.split(cluster, true);
                    load.goes_on(turn);
                    self.split(cluster, false);
                    load.goes_on(turn);
                }
            }
            Class::Resets => {
                for _ in 0..5 {
                    for node in nodes {
                        cluster.reset_connections(*node);
                    }
                    load.goes_on(self.lasts / 10);
                }
            }
            Class::Reject => {
                nodes.iter().for_each(|node| cluster.reject(*node));
                load.goes_on(self.lasts);
                nodes.iter().for_each(|node| cluster.accept(*node));
            }
            Class::Drain => drain(cluster, nodes[0], load),
            Class::Membership => {
                cluster.kill_process(nodes[0]);
                load.goes_on(self.lasts);
                cluster.replace(nodes[0]);
            }
        }
    }

    /// Partitions the affected nodes from all others, or heals the partition.
    fn split(&self, cluster: &Apart, apart: bool) {
        let others = cluster.numbers().filter(|number| !self.nodes.contains(number));
        for other in others {
            for node in &self.nodes {
                match apart {
                    true => cluster.separate(*node, other),
                    false => cluster.join(*node, other),
                }
            }
        }
    }
}

fn drain(cluster: &Apart, node: u8, load: &mut Load) {
    let name = cluster.id(node).to_string();
    let command = |words: &[&str]| {
        eventually(PATIENCE, "the drain or undrain command is accepted", || {
            let (code, _, err) = cluster.command(&[&["node"], words].concat());
            // Calls in setup or teardown at this moment are waited for below.
            (code == 0 || err.contains("SW0913")).then_some(())
        });
    };
    command(&["drain", &name, "--within-s", "0"]);
    eventually(PATIENCE, "connected calls have moved off the drained node", || {
        load.goes_on(Duration::from_millis(200));
        let calls = cluster.any_api().list("/v1/calls")?;
        let stays = |call: &Value| {
            // Queue callers redial constantly, so ignore them.
            node_number(&call["node"]) == Some(cluster.id(node)) && call["to"] != "5008"
        };
        (!calls.iter().any(stays)).then_some(())
    });
    command(&["undrain", &name]);
}
