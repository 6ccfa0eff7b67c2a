//! Agent help requests, which stay open until a supervisor responds, and supervisor messages to agent desktops.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::command::Rejection;
use strowger_model::desktop::session::{HelpRequest, SupervisorMessage};
use strowger_model::ids::{AgentId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_state::pbx::station::unknown_agent;

use crate::Engine;
use crate::desktop::outcomes::check_text;

impl Engine {
    /// Requests help from a supervisor. A repeated request replaces the text.
    pub(crate) fn request_help(&mut self, key: &TenantKey<AgentId>, text: String) -> Result<(), Rejection> {
        check_text("the sentence", &text, limits::AGENT_MESSAGE_BYTES)?;
        self.check_signed_in(key)?;
        let now = self.state.meta.now;
        let agent = self.state.agents.get_mut_untracked(key);
        let agent = agent.ok_or_else(|| unknown_agent(key))?;
        let is_busy = agent.activity != AgentActivity::Idle;
        let queue = agent.serving.clone().filter(|_| is_busy);
        let requested_at = agent.desktop.help.as_ref().map(|previous| previous.at);
        let fields = [("text", Value::from(text.as_str())), ("queue", queue.as_ref().map(ToString::to_string).into())];
        agent.desktop.help = Some(HelpRequest { at: requested_at.unwrap_or(now), text, queue });
        self.event("agent.help", &key.1, fields);
        Ok(())
    }

    pub(crate) fn clear_help_request(&mut self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        let agent = self.state.known_agent(key)?;
        if agent.desktop.help.is_none() {
            return Ok(());
        }
        if let Some(agent) = self.state.agents.get_mut_untracked(key) {
            agent.desktop.help = None;
        }
        self.event("agent.help_seen", &key.1, []);
        Ok(())
    }

    /// Sends an agent a message, which also clears their help request.
    pub(crate) fn send_agent_message(&mut self, key: &TenantKey<AgentId>, text: String) -> Result<(), Rejection> {
        check_text("the message", &text, limits::AGENT_MESSAGE_BYTES)?;
        if text.trim().is_empty() {
            return Err(Rejection::Conflict("the message is empty".to_owned()));
        }
        // Messages are cleared on sign-out, so a signed-out agent would never read it.
        self.check_signed_in(key)?;
        let now = self.state.meta.now;
        let from = self.state.batch.author.clone().unwrap_or_default();
        let fields = [("from", Value::from(from.as_str())), ("text", text.as_str().into())];
        let agent = self.state.agents.get_mut_untracked(key);
        let agent = agent.ok_or_else(|| unknown_agent(key))?;
        let messages = &mut agent.desktop.messages;
        if messages.len() >= limits::MESSAGES_PER_AGENT {
            messages.remove(0);
        }
        messages.push(SupervisorMessage { at: now, from, text });
        self.event("agent.message", &key.1, fields);
        self.clear_help_request(key)
    }
}
