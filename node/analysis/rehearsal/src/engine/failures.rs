//! Injects node and trunk failures. The real state machine performs the failover; detection is instantaneous.

use std::net::IpAddr;

use strowger_model::call::CallRow;
use strowger_model::command::Command;
use strowger_model::ids::{CallId, NodeId, TrunkName};
use strowger_model::ports::FEATURE_LEVEL;
use strowger_state::State;

use super::{Engine, Outcome, totals};
use crate::failure::Component;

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
        if let Component::Node(number) = *component {
            let node = NodeId(number.into());
            let owned: Vec<CallId> = self.state.calls_of(node).map(|row| row.id).collect();
            self.apply(Command::NodeDown { node, incarnation: self.incarnation(number) });
            self.run.failed_over += owned.iter().filter(|id| self.state.calls.contains_key(*id)).count() as u64;
            let legs = self.state.orphaned_legs.keys().copied().collect();
            self.apply(Command::Released { legs });
        }
    }

    pub(super) fn recover(&mut self, component: &'r Component) {
        if let Some(index) = self.down.iter().position(|down| *down == component) {
            self.down.remove(index);
        }
        if let Component::Node(node) = *component
            && !self.down.contains(&component)
        {
            self.start_node(node);
        }
    }

    pub(super) fn has_quorum(&self) -> bool {
        let nodes = self.rehearsal.options.nodes;
        let up = (1..=nodes).filter(|node| self.down.iter().all(|down| **down != Component::Node(*node)));
        2 * up.count() > usize::from(nodes)
    }

    fn incarnation(&self, node: u8) -> u64 {
        self.state.nodes.get(&NodeId(node.into())).map_or(0, |row| row.incarnation)
    }
}
