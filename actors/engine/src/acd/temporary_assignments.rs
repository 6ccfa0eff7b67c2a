//! Temporary assignments of agents to queues. An assigned agent is eligible whatever skills the queue requires.

use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, QueueName, TenantKey};
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    /// Starts or renews a temporary assignment, or ends it if `for_ms` is `None`.
    pub(crate) fn set_temporary_assignment(
        &mut self,
        key: &TenantKey<AgentId>,
        queue: QueueName,
        for_ms: Option<u64>,
    ) -> Reply {
        let result = match for_ms {
            Some(for_ms) => self.start_temporary_assignment(key, queue, for_ms),
            None => self
                .end_temporary_assignment(key, &queue)
                .ok_or_else(|| Rejection::NotFound(format!("loan of agent {} to queue {queue}", key.1))),
        };
        if let Err(rejection) = result {
            return Reply::Refused(rejection);
        }
        self.rebuild_dispatch();
        Reply::Done
    }

    /// Ends the temporary assignments that are due, or whose agent or queue was removed.
    pub(crate) fn expire_temporary_assignments(&mut self) {
        let mut expired = Vec::new();
        for (key, agent) in &self.state.agents {
            for (queue, until) in &agent.temporary_assignments {
                let site = self.site(&key.0);
                let exists =
                    site.is_some_and(|site| site.queues.contains_key(queue) && site.agents.contains_key(&key.1));
                if *until <= self.state.meta.now || !exists {
                    expired.push((key.clone(), queue.clone()));
                }
            }
        }
        for (key, queue) in &expired {
            self.end_temporary_assignment(key, queue);
        }
        if !expired.is_empty() {
            self.rebuild_dispatch();
        }
    }

    pub(crate) fn start_temporary_assignment(
        &mut self,
        key: &TenantKey<AgentId>,
        queue: QueueName,
        for_ms: u64,
    ) -> Result<(), Rejection> {
        let id = &key.1;
        let site = self.site(&key.0);
        let agent = site.and_then(|site| site.agents.get(id));
        let agent = agent.ok_or_else(|| Rejection::NotFound(format!("agent {id}")))?;
        let spec = site.and_then(|site| site.queues.get(&queue));
        let spec = spec.ok_or_else(|| Rejection::NotFound(format!("queue {queue}")))?;
        if agent.queues.contains(&queue) && spec.skills.matches(&agent.skills) {
            return Err(Rejection::Conflict(format!("agent {id} is already a permanent member of queue {queue}")));
        }
        let until = self.state.meta.now.plus(for_ms);
        let fields = [("queue", Value::from(queue.as_str())), ("until_at", until.rfc3339().into())];
        self.event("agent.lent", id, fields);
        if self.state.agents.get(key).is_some_and(|agent| agent.has_left(&queue)) {
            self.update_membership(key, &queue, |member| member.has_left = false);
        }
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.temporary_assignments.insert(queue, until);
        }
        self.state.set_deadline(until, Deadline::TemporaryAssignments);
        Ok(())
    }

    pub(crate) fn end_temporary_assignment(&mut self, key: &TenantKey<AgentId>, queue: &QueueName) -> Option<()> {
        self.state.agents.get_mut(key)?.temporary_assignments.remove(queue)?;
        let spec = self.agent_spec(key);
        if !spec.is_some_and(|spec| spec.queues.contains(queue)) {
            self.state.agents.get_mut(key)?.memberships.remove(queue);
        }
        self.event("agent.loan_ended", &key.1, [("queue", Value::from(queue.as_str()))]);
        Some(())
    }
}
