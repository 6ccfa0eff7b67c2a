//! Fault injection, driven by the seed.
//!
//! Every fault is temporary, and a majority of the nodes always recovers. Quorum may be lost briefly.

use crate::world::{Event, World};

/// The kind of fault to inject.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Injects a random fault and schedules the next.
    Any,
    /// Kills a node and schedules the next kill at the plan's fixed interval.
    Kill,
}

impl World {
    pub fn inject_fault(&mut self, fault: Fault) {
        if self.is_settling {
            return;
        }
        self.checks.faults += 1;
        match fault {
            Fault::Any => {
                let pause = self.rng.range(1, self.plan.fault_every_ms);
                self.schedule(pause, Event::Fault(Fault::Any));
                if self.apply_faults.has_victim() {
                    return;
                }
                self.inject_random_fault();
                let node = self.rng.range(1, self.plan.nodes);
                self.back_up_or_restore(node);
                self.crash_actor(node);
                self.disturb_clocks(node);
            }
            Fault::Kill => {
                let pause = self.plan.kill_every_ms.unwrap_or(u64::MAX);
                self.schedule(pause, Event::Fault(Fault::Kill));
                let node = self.rng.range(1, self.plan.nodes);
                let (is_power_loss, downtime_ms) = (self.rng.chance_per_mille(300), self.rng.log_uniform(500, 60_000));
                self.kill(node, is_power_loss, false);
                self.schedule(downtime_ms, Event::Start(node));
            }
        }
    }

    fn inject_random_fault(&mut self) {
        let node = self.rng.range(1, self.plan.nodes);
        if self.plan.zones && self.rng.chance_per_mille(300) {
            return self.lose_zone(node);
        }
        match self.rng.range(0, 99) {
            0..=29 => {
                let (is_power_loss, silent) = (self.rng.chance_per_mille(300), self.rng.chance_per_mille(200));
                let downtime_ms = self.rng.log_uniform(20, 20_000);
                self.kill(node, is_power_loss, silent);
                self.schedule(downtime_ms, Event::Start(node));
            }
            30..=34 => {
                // All nodes lose power.
                for node in 1..=self.plan.nodes {
                    self.kill(node, true, false);
                    let downtime_ms = self.rng.log_uniform(100, 5_000);
                    self.schedule(downtime_ms, Event::Start(node));
                }
            }
            35..=54 => {
                let ms = self.rng.log_uniform(200, 20_000);
                self.freeze(node, ms);
            }
            55..=69 => {
                // Partitions a node from all others, in one or both directions.
                let until = self.now() + self.rng.log_uniform(100, 15_000);
                let (outbound, inbound) = (self.rng.chance_per_mille(700), self.rng.chance_per_mille(700));
                self.add_trace(&format!("node {node} is partitioned, out {outbound}, in {inbound}"));
                for other in 1..=self.plan.nodes {
                    if outbound {
                        self.partitions.insert((node, other), until);
                    }
                    if inbound {
                        self.partitions.insert((other, node), until);
                    }
                }
            }
            70..=77 => {
                // A link between two nodes fails in one direction.
                let other = self.rng.range(1, self.plan.nodes);
                let until = self.now() + self.rng.log_uniform(100, 15_000);
                self.add_trace(&format!("the link from node {node} to node {other} is down"));
                self.partitions.insert((node, other), until);
            }
            78..=85 => {
                let until = self.now() + self.rng.log_uniform(500, 15_000);
                if let Some(victim) = self.nodes.get_mut(&node) {
                    victim.slow_until = until;
                }
                self.add_trace(&format!("the disk of node {node} is slow"));
            }
            86..=89 => {
                let offset = self.rng.range(0, 800);
                if let Some(victim) = self.nodes.get_mut(&node) {
                    victim.clock_offset_ms = i64::try_from(offset).unwrap_or(0) - 400;
                }
            }
            90..=93 => self.inject_firewall_reject(node),
            _ => {
                if self.raft.leader != Some(node) && self.is_electable(node) {
                    self.make_leader(node);
                }
            }
        }
    }

    /// Stops faults and new callers, and repairs everything.
    pub fn stop_faults(&mut self) {
        self.add_trace("faults stop");
        self.is_settling = true;
        self.partitions.clear();
        self.correct_clocks();
        for number in 1..=self.plan.nodes {
            self.thaw(number);
            if let Some(node) = self.nodes.get_mut(&number) {
                node.slow_until = 0;
                if let Some(process) = &mut node.process {
                    process.degradation = None;
                }
                node.clock_offset_ms = 0;
            }
            self.schedule(0, Event::Start(number));
        }
    }
}
