//! Gray failures: the real outlier detector judges each node's disk, and a degraded or draining node gives up
//! leadership and its addresses.

use std::time::Duration;

use strowger_lease::Vitals;
use strowger_model::cluster::host::HostReport;
use strowger_model::command::Command;
use strowger_model::ids::NodeId;

use crate::node::{NodeHandle, Process};
use crate::world::World;

const REPORT_INTERVAL: Duration = Duration::from_millis(500);

impl World {
    /// Samples every running node, and transfers leadership away from an unfit one.
    pub fn judge_nodes(&mut self) {
        if self.is_settling {
            return;
        }
        let (now, boot_time) = (self.now(), self.boot_time());
        for number in 1..=self.plan.nodes {
            let vitals = |node: &u64| Vitals {
                sync_ms: if self.nodes[node].slow_until > now { 475 } else { 2 },
                ..Vitals::default()
            };
            let peers: Vec<Vitals> =
                self.connected_to(number).iter().filter(|peer| **peer != number).map(vitals).collect();
            let own = vitals(&number);
            if let Some(process) =
                self.nodes.get_mut(&number).filter(|node| !node.frozen).and_then(|node| node.process.as_mut())
            {
                process.degradation = process.detector.observe(own, &peers, boot_time);
            }
        }
        let is_fit = |number: &u64| {
            self.nodes[number].process.as_ref().is_some_and(|process| {
                process.degradation.is_none()
                    && process.state.read().nodes.get(&NodeId(*number)).is_some_and(|row| !row.draining)
            })
        };
        let Some(leader) = self.raft.leader.filter(|leader| self.is_caught_up_leader(*leader) && !is_fit(leader))
        else {
            return;
        };
        // A transfer waits until its target has the whole log.
        let is_current = |node: &u64| self.raft.members[node].synced == self.raft.last() && self.is_electable(*node);
        if let Some(successor) = self.connected_to(leader).into_iter().filter(is_fit).find(is_current) {
            self.count("leadership transfers");
            self.make_leader(successor);
        }
    }
}

/// Commits this node's verdict on itself, as its host report does.
pub async fn report(handle: NodeHandle) {
    let changed = |process: &mut Process| {
        let (state, is_degraded) =
            (process.state.read(), process.degradation.is_some_and(|verdict| verdict.affects_calls));
        let row = state.nodes.get(&NodeId(handle.node)).filter(|row| row.up && state.has_level(4))?;
        let host = HostReport { is_degraded, ..row.host.clone() };
        (host != row.host)
            .then_some((is_degraded, Command::HostStatus { node: row.id, incarnation: process.incarnation, host }))
    };
    loop {
        tokio::time::sleep(REPORT_INTERVAL).await;
        if let Some((is_degraded, command)) = handle.with(changed).flatten()
            && handle.propose(&command).await.is_some()
            && is_degraded
        {
            handle.sim.world().count("degraded nodes");
        }
    }
}
