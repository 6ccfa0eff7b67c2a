//! Fallback for queue member actions while the cluster is still at feature level 2. That level has no per-queue member
//! state, so pausing or signing out affects all of an agent's queues.

use strowger_api::{Action, NewTemporaryAssignment};
use strowger_model::ids::QueueName;
use strowger_service::crm::customers::tenant_and_site;

use super::Manager;
use super::response::Outcome;
use crate::view::Agent;

/// Duration of the temporary queue assignment that QueueAdd creates, chosen to outlast any shift.
const TEMPORARY_ASSIGNMENT_S: u64 = 24 * 3_600;

impl Manager {
    pub(super) async fn change_member_at_level_2(&self, current: &Agent, action: Action) -> Outcome {
        let command = match action {
            Action::QueueJoin { agent, queue, paused, reason, .. } => {
                if !current.queues.contains(&QueueName::from(queue.as_str())) {
                    self.session
                        .start_temporary_assignment(NewTemporaryAssignment {
                            queue,
                            agent: agent.clone(),
                            for_s: TEMPORARY_ASSIGNMENT_S,
                        })
                        .await?;
                }
                if !current.signed_in {
                    self.session.command(Action::AgentSignIn { agent: agent.clone(), extension: None }).await?;
                }
                if !paused {
                    return Ok(());
                }
                Action::AgentPause { agent, reason: reason.unwrap_or_default() }
            }
            Action::QueueLeave { agent, queue } => {
                let (_, site) = tenant_and_site(&self.cti.context)?;
                let name = QueueName::from(queue.as_str());
                if !site.agents.get(&current.id).is_some_and(|spec| spec.queues.contains(&name)) {
                    return Ok(self.session.end_temporary_assignment(queue, agent).await?);
                }
                Action::AgentSignOut { agent }
            }
            Action::QueuePause { agent, paused: true, reason, .. } => {
                Action::AgentPause { agent, reason: reason.unwrap_or_default() }
            }
            Action::QueuePause { agent, .. } => Action::AgentReady { agent },
            other => other,
        };
        self.session.command(command).await?;
        Ok(())
    }
}
