//! Injects failures. The real state machine performs the failover; only their detection is modelled.

use std::net::IpAddr;

use strowger_model::call::CallRow;
use strowger_model::cluster::host::HostReport;
use strowger_model::command::Command;
use strowger_model::ids::{CallId, NodeId, TrunkName};
use strowger_model::ports::FEATURE_LEVEL;
use strowger_state::State;

use super::{Engine, Event, Outcome, totals};
use crate::failure::Component;

/// The longest detection times and the shortest hold-down of a real cluster.
const PARTITION_DETECTION_MS: u64 = 1_250;
const SLOW_DISK_DETECTION_MS: u64 = 3_000;
const HOLD_DOWN_MS: u64 = 30_000;

impl<'r> Engine<'r> {
    pub(super) fn start_node(&mut self, node: u8) {
        self.apply(Command::NodeUp {
            node: NodeId(node.into()),
            incarnation: self.incarnation(node) + 1,
            address: IpAddr::from([127, 0, 2, node]),
            version: String::new(),
            level: FEATURE_LEVEL,
            witness: false,
        });
    }

    pub(super) fn is_reachable(&self, trunk: &TrunkName) -> bool {
        self.has_quorum() && !self.down.iter().any(|down| matches!(down, Component::Trunk(name) if name == trunk))
    }

    pub(super) fn fail(&mut self, component: &'r Component) {
        self.down.push(component);
        let is_dropped = |row: &&CallRow| {
            let mut trunks = row.legs.iter().filter(|leg| leg.is_live()).filter_map(|leg| State::trunk_of(row, leg));
            trunks.any(|(_, trunk)| !self.is_reachable(&trunk))
        };
        let dropped: Vec<CallId> = self.state.calls.values().filter(is_dropped).map(|row| row.id).collect();
        for id in dropped {
            if self.live.get_mut(&id).is_some_and(|call| !std::mem::replace(&mut call.is_counted, true)) {
                self.run.count(Outcome::Dropped);
                self.run.lost[totals::interval_index(&self.rehearsal.intervals, self.now)] += 1;
            }
            self.hang_up(id);
        }
        match *component {
            Component::Node(node) => self.declare_down(node),
            Component::Partition(_) => self.events.add(self.now + PARTITION_DETECTION_MS, Event::Detect(component)),
            Component::SlowDisk(_) => self.events.add(self.now + SLOW_DISK_DETECTION_MS, Event::Detect(component)),
            Component::Trunk(_) => {}
        }
    }

    pub(super) fn detect(&mut self, component: &'r Component) {
        let is_failed = self.down.contains(&component);
        match *component {
            Component::Partition(node) if is_failed => self.declare_down(node),
            Component::SlowDisk(number) => {
                let (node, host) =
                    (NodeId(number.into()), HostReport { is_degraded: is_failed, ..HostReport::default() });
                self.run.failed_over += if is_failed { self.state.calls_of(node).count() as u64 } else { 0 };
                self.apply(Command::HostStatus { node, incarnation: self.incarnation(number), host });
            }
            Component::Partition(_) | Component::Node(_) | Component::Trunk(_) => {}
        }
    }

    fn declare_down(&mut self, number: u8) {
        let node = NodeId(number.into());
        let owned: Vec<CallId> = self.state.calls_of(node).map(|row| row.id).collect();
        self.apply(Command::NodeDown { node, incarnation: self.incarnation(number) });
        self.run.failed_over += owned.iter().filter(|id| self.state.calls.contains_key(*id)).count() as u64;
        let legs = self.state.orphaned_legs.keys().copied().collect();
        self.apply(Command::Released { legs });
    }

    pub(super) fn recover(&mut self, component: &'r Component) {
        if let Some(index) = self.down.iter().position(|down| *down == component) {
            self.down.remove(index);
        }
        match *component {
            Component::Node(number) | Component::Partition(number) => {
                let node = NodeId(number.into());
                if !self.is_isolated(node) && self.state.nodes.get(&node).is_none_or(|row| !row.up) {
                    self.start_node(number);
                }
            }
            Component::SlowDisk(_) => self.events.add(self.now + HOLD_DOWN_MS, Event::Detect(component)),
            Component::Trunk(_) => {}
        }
    }

    /// True if the node is dead or cut off, whether or not the others have noticed.
    pub(super) fn is_isolated(&self, node: NodeId) -> bool {
        self.down.iter().any(|down| matches!(down, Component::Node(number) | Component::Partition(number) if u64::from(*number) == node.0))
    }

    pub(super) fn has_quorum(&self) -> bool {
        let nodes = self.rehearsal.options.nodes;
        let up = (1..=nodes).filter(|node| !self.is_isolated(NodeId((*node).into())));
        2 * up.count() > usize::from(nodes)
    }

    fn incarnation(&self, node: u8) -> u64 {
        self.state.nodes.get(&NodeId(node.into())).map_or(0, |row| row.incarnation)
    }
}
