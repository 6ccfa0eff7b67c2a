//! Per-queue login, logout, pause and penalty. Each is one command, so no offer is made on an intermediate state.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::membership::{MembershipChange, QueueLogin, QueueMembership};
use strowger_model::command::Rejection;
use strowger_model::ids::{AgentId, QueueName, TenantKey};
use strowger_model::limits;
use strowger_model::statistics::counters::{QueueTotals, Subject};
use strowger_state::pbx::station::unknown_agent;

use crate::Engine;

/// Logging in to a queue that the agent is not a member of starts a temporary assignment of this duration, which is
/// longer than any shift.
const TEMPORARY_ASSIGNMENT_MS: u64 = limits::DAY_MS;

impl Engine {
    pub(crate) fn change_membership(
        &mut self,
        key: &TenantKey<AgentId>,
        change: MembershipChange,
    ) -> Result<(), Rejection> {
        match change {
            MembershipChange::Join(queue, login) => self.log_in_to_queue(key, &queue, *login)?,
            MembershipChange::Leave(queue) => self.log_out_of_queue(key, &queue)?,
            MembershipChange::Pause(None, reason) => {
                self.pause(key, reason)?;
                self.clear_queue_pauses(key);
            }
            MembershipChange::Pause(Some(queue), reason) => {
                self.selected_queues(key, Some(&queue))?;
                let reason = self.pause_code(&key.0, reason)?;
                self.pause_in_queue(key, &queue, &reason);
                if self.all_queues_pause_reason(key).is_some() {
                    self.pause(key, reason)?;
                }
            }
            MembershipChange::Unpause(queue) => self.unpause_in_queues(key, queue.as_ref())?,
            MembershipChange::SetPauses(mut queues, reason) => {
                let joined = self.selected_queues(key, None)?;
                queues.retain(|queue| joined.contains(queue));
                for queue in queues {
                    let single = match reason.clone() {
                        Some(reason) => MembershipChange::Pause(Some(queue), reason),
                        None => MembershipChange::Unpause(Some(queue)),
                    };
                    self.change_membership(key, single)?;
                }
            }
            MembershipChange::Penalty(queue, penalty) => {
                for queue in self.selected_queues(key, queue.as_ref())? {
                    self.update_membership(key, &queue, |member| member.penalty = penalty);
                }
            }
        }
        if let Some(reason) = self.all_queues_pause_reason(key)
            && let Some(agent) = self.state.agents.get_mut(key)
        {
            agent.paused.get_or_insert(reason);
        }
        Ok(())
    }

    /// Resets the counters that AMI shows for a queue and its members. Statistics are unaffected.
    pub(crate) fn reset_queue_counters(&mut self, queue: &TenantKey<QueueName>) -> Result<(), Rejection> {
        let pool = self.pool_at(queue, 0);
        let pool = pool.ok_or_else(|| Rejection::NotFound(format!("queue {}", queue.1)))?;
        let agents: Vec<AgentId> = pool.members.union(&pool.unskilled).cloned().collect();
        for agent in agents {
            let key = (queue.0.clone(), agent);
            if self.state.agents.get(&key).is_some_and(|row| row.memberships.contains_key(&queue.1))
                && let Some(member) = self.state.agents.get_mut(&key).and_then(|row| row.memberships.get_mut(&queue.1))
            {
                member.calls = 0;
            }
        }
        let row = self.stats_row_mut(&(queue.0.clone(), Subject::Queue(queue.1.clone())));
        row.at_reset = Some(QueueTotals::between(&QueueTotals::default(), &row.counters));
        Ok(())
    }

    fn log_in_to_queue(
        &mut self,
        key: &TenantKey<AgentId>,
        queue: &QueueName,
        login: QueueLogin,
    ) -> Result<(), Rejection> {
        let agent = self.state.known_agent(key)?;
        let spec = self.agent_spec(key);
        let (is_signed_in, needs_assignment) = (agent.signed_in, !agent.queues(spec).any(|served| served == queue));
        if needs_assignment && (!login.may_assign || self.queue_spec(&(key.0.clone(), queue.clone())).is_none()) {
            return Err(Rejection::NotFound(format!("queue {queue}")));
        }
        if self.queues_joined_by(key).contains(queue) {
            return Err(Rejection::Conflict(format!("agent {} is already logged in to queue {queue}", key.1)));
        }
        let paused = login.paused.map(|reason| self.pause_code(&key.0, reason)).transpose()?;
        // An unpaused login ends Not ready only if that state came from being paused in every queue. An agent on a
        // break stays Not ready.
        let becomes_ready = paused.is_none() && self.all_queues_pause_reason(key).is_some();
        if !is_signed_in {
            self.sign_in(key, None)?;
            // Signing in joins all of the agent's queues, but this login is for one only.
            for other in self.queues_joined_by(key).iter().filter(|other| *other != queue) {
                self.update_membership(key, other, |member| member.has_left = true);
            }
        }
        if needs_assignment {
            self.start_temporary_assignment(key, queue.clone(), TEMPORARY_ASSIGNMENT_MS)?;
            self.rebuild_dispatch();
        }
        let joined = QueueMembership {
            paused_at: paused.is_some().then_some(self.state.meta.now),
            paused,
            penalty: login.penalty,
            labels: login.labels,
            ..QueueMembership::default()
        };
        self.update_membership(key, queue, |member| *member = joined);
        if becomes_ready {
            self.clear_global_pause(key)?;
        }
        Ok(())
    }

    fn log_out_of_queue(&mut self, key: &TenantKey<AgentId>, queue: &QueueName) -> Result<(), Rejection> {
        self.selected_queues(key, Some(queue))?;
        self.update_membership(key, queue, |member| {
            *member = QueueMembership { has_left: true, ..QueueMembership::default() };
        });
        if self.end_temporary_assignment(key, queue).is_some() {
            self.rebuild_dispatch();
        }
        if self.queues_joined_by(key).is_empty() {
            self.sign_out(key)?;
        }
        Ok(())
    }

    fn pause_in_queue(&mut self, key: &TenantKey<AgentId>, queue: &QueueName, reason: &str) {
        let now = self.state.meta.now;
        self.update_membership(key, queue, |member| {
            (member.paused, member.paused_at) = (Some(reason.to_owned()), Some(now));
        });
    }

    /// Unpauses an agent in one queue or in all. An agent who was Not ready stays paused in the queues that are not
    /// selected.
    fn unpause_in_queues(&mut self, key: &TenantKey<AgentId>, only: Option<&QueueName>) -> Result<(), Rejection> {
        let selected = self.selected_queues(key, only)?;
        let not_ready = self.state.agents.get(key).and_then(|agent| agent.paused.clone());
        for queue in self.queues_joined_by(key) {
            let is_paused = self.state.agents.get(key).is_some_and(|agent| agent.queue_pause(&queue).is_some());
            match (selected.contains(&queue), is_paused, &not_ready) {
                (true, true, _) => self.update_membership(key, &queue, |member| member.paused = None),
                (false, false, Some(reason)) => self.pause_in_queue(key, &queue, reason),
                _ => {}
            }
        }
        self.clear_global_pause(key)
    }

    /// Clears the agent's global pause. Unlike `set_ready`, it does not cut wrap-up short. Per-queue pauses are kept.
    fn clear_global_pause(&mut self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        let agent = self.state.agents.get_mut(key).ok_or_else(|| unknown_agent(key))?;
        agent.paused = None;
        if agent.activity == AgentActivity::Idle {
            self.set_ready(key)?;
        }
        Ok(())
    }

    /// One of the pause reasons, if the agent is paused individually in every joined queue.
    fn all_queues_pause_reason(&self, key: &TenantKey<AgentId>) -> Option<String> {
        let agent = self.state.agents.get(key)?;
        let mut reason = None;
        for queue in self.queues_joined_by(key) {
            reason = Some(agent.queue_pause(&queue)?);
        }
        reason.cloned()
    }

    fn selected_queues(&self, key: &TenantKey<AgentId>, only: Option<&QueueName>) -> Result<Vec<QueueName>, Rejection> {
        self.check_signed_in(key)?;
        let joined = self.queues_joined_by(key);
        match only {
            None => Ok(joined),
            Some(queue) if joined.contains(queue) => Ok(vec![queue.clone()]),
            Some(queue) => Err(Rejection::Conflict(format!("agent {} is not logged in to queue {queue}", key.1))),
        }
    }

    fn queues_joined_by(&self, key: &TenantKey<AgentId>) -> Vec<QueueName> {
        let spec = self.agent_spec(key);
        let agent = self.state.agents.get(key).filter(|agent| agent.signed_in);
        agent.into_iter().flat_map(|agent| agent.joined_queues(spec)).cloned().collect()
    }
}
