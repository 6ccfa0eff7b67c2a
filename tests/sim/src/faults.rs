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
    pub fn fault(&mut self, fault: Fault) {
        if self.calm {
            return;
        }
        self.checks.faults += 1;
        match fault {
            Fault::Any => {
                let pause = self.chance.within(1, self.plan.fault_every_ms);
                self.after(pause, Event::Fault(Fault::Any));
                if self.apply_faults.has_victim() {
                    return;
                }
                self.go_wrong();
                let node = self.chance.within(1, self.plan.nodes);
                self.crash_actor(node);
                self.disturb_clocks(node);
            }
            Fault::Kill => {
                let pause = self.plan.kill_every_ms.unwrap_or(u64::MAX);
                self.after(pause, Event::Fault(Fault::Kill));
                let node = self.chance.within(1, self.plan.nodes);
                let (power, down) = (self.chance.once_in(300), self.chance.span(500, 60_000));
                self.kill(node, power, false);
                self.after(down, Event::Start(node));
            }
        }
    }

    fn go_wrong(&mut self) {
        let node = self.chance.within(1, self.plan.nodes);
        if self.plan.zones && self.chance.once_in(300) {
            return self.lose_zone(node);
        }
        match self.chance.within(0, 99) {
            0..=29 => {
                let (power, silent) = (self.chance.once_in(300), self.chance.once_in(200));
                let down = self.chance.span(20, 20_000);
                self.kill(node, power, silent);
                self.after(down, Event::Start(node));
            }
            30..=34 => {
                // All nodes lose power.
                for node in 1..=self.plan.nodes {
                    self.kill(node, true, false);
                    let down = self.chance.span(100, 5_000);
                    self.after(down, Event::Start(node));
                }
            }
            35..=54 => {
                let ms = self.chance.span(200, 20_000);
                self.freeze(node, ms);
            }
            55..=69 => {
                // Partitions a node from all others, in one or both directions.
                let until = self.now() + self.chance.span(100, 15_000);
                let (out, back) = (self.chance.once_in(700), self.chance.once_in(700));
                self.note(&format!("node {node} is partitioned, out {out}, in {back}"));
                for other in 1..=self.plan.nodes {
                    if out {
                        self.cuts.insert((node, other), until);
                    }
                    if back {
                        self.cuts.insert((other, node), until);
                    }
                }
            }
            70..=77 => {
                // A link between two nodes fails in one direction.
                let other = self.chance.within(1, self.plan.nodes);
                let until = self.now() + self.chance.span(100, 15_000);
                self.note(&format!("the link from node {node} to node {other} is down"));
                self.cuts.insert((node, other), until);
            }
            78..=85 => {
                let until = self.now() + self.chance.span(500, 15_000);
                if let Some(own) = self.nodes.get_mut(&node) {
                    own.slow_until = until;
                }
                self.note(&format!("the disk of node {node} is slow"));
            }
            86..=89 => {
                let offset = self.chance.within(0, 800);
                if let Some(own) = self.nodes.get_mut(&node) {
                    own.clock_offset_ms = i64::try_from(offset).unwrap_or(0) - 400;
                }
            }
            90..=93 => self.reject(node),
            _ => {
                if self.agreement.leader != Some(node) && self.is_electable(node) {
                    self.lead(node);
                }
            }
        }
    }

    /// Stops faults and new callers, and repairs everything.
    pub fn calm_down(&mut self) {
        self.note("calm");
        self.calm = true;
        self.cuts.clear();
        self.correct_clocks();
        for number in 1..=self.plan.nodes {
            self.thaw(number);
            if let Some(node) = self.nodes.get_mut(&number) {
                node.slow_until = 0;
                node.clock_offset_ms = 0;
            }
            self.after(0, Event::Start(number));
        }
    }
}
