//! A rolling upgrade: nodes start at an older feature level, and restart one by one at the current one.
//!
//! An old node runs the current code, but announces its older level.

use strowger_model::command::Command;
use strowger_model::command::codec::{decode_command, encode_command};
use strowger_model::ports::FEATURE_LEVEL;
use strowger_state::State;

use crate::world::{Event, World};

impl World {
    /// Schedules a node's upgrade. All nodes are upgraded within the first half of the fault phase.
    pub fn schedule_upgrade(&mut self, number: u64) {
        if self.nodes.get(&number).is_some_and(|node| node.level < FEATURE_LEVEL) {
            let slot = self.plan.busy_ms / 2 / self.plan.nodes;
            let pause = self.rng.range(slot / 2, slot);
            self.schedule(pause, Event::Upgrade(number));
        }
    }

    /// Restarts a node at the current level, whatever other faults are active.
    pub fn upgrade(&mut self, number: u64) {
        self.add_trace(&format!("node {number} is upgraded"));
        self.kill(number, false, false);
        if let Some(node) = self.nodes.get_mut(&number) {
            node.level = FEATURE_LEVEL;
        }
        let downtime_ms = self.rng.log_uniform(100, 2_000);
        self.schedule(downtime_ms, Event::Start(number));
        self.schedule_upgrade(number + 1);
    }

    /// Rewrites an old node's `NodeUp` to announce its older feature level. The cluster jobs would otherwise announce
    /// the level of the current build.
    pub fn announce_own_level(&self, number: u64, encoded: Vec<u8>) -> Vec<u8> {
        if let Some(node) = self.nodes.get(&number).filter(|node| node.level < FEATURE_LEVEL)
            && let Some(mut command) = decode_command(&encoded)
            && let Command::NodeUp { level, .. } = &mut command
        {
            *level = node.level;
            return encode_command(&command);
        }
        encoded
    }

    /// Checks that the active feature level never exceeds the level that any node supports, whether or not it is
    /// running.
    pub fn check_level(&mut self, state: &State) {
        let active = state.meta.feature_level;
        if let Some((number, _)) = self.nodes.iter().find(|(_, node)| node.level < active) {
            let reason = format!("level {active} is active before node {number} is upgraded");
            self.record_violation("level", reason);
        }
    }

    /// Checks that the current feature level is active at the end of a run.
    pub fn check_upgraded(&mut self, state: &State) {
        if !state.has_level(FEATURE_LEVEL) {
            let reason = format!("the cluster stays at level {}", state.meta.feature_level);
            self.record_violation("level", reason);
        } else if self.plan.first_level < FEATURE_LEVEL {
            self.count("upgrades");
        }
    }
}
