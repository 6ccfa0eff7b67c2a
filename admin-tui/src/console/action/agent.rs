//! Agent actions: state changes, sign-in, messages, and the agent's current call.

use strowger_api::Action;

use super::{Plan, UserAction, command_action, prompt_choice};
use crate::console::app::App;
use crate::console::i18n::english;
use crate::console::keys::Verb;
use crate::console::prompt::{InputPrompt, PromptChoice, PromptPurpose};
use crate::console::target::{Target, TargetKind};
use crate::console::views::target_name;

impl App {
    pub(super) fn plan_for_agent(&self, verb: Verb, target: &Target) -> Plan {
        let (agent, format) = (target.id.clone(), self.formatter("who", target));
        let current = self.model.agent(&agent);
        let reason = current.and_then(|agent| {
            let is_paused = agent.state == "paused";
            agent.next_pause.clone().or_else(|| agent.reason.clone().filter(|_| is_paused))
        });
        match verb {
            Verb::Pause => {
                let reasons = self.model.dashboard.pause_reasons.iter();
                let items: Vec<PromptChoice> = reasons.map(|reason| prompt_choice(reason, reason)).collect();
                if items.is_empty() {
                    return Plan::Confirm(self.pause(&agent, "supervisor"));
                }
                let text = format("Not ready reason for {who}");
                Plan::Prompt(InputPrompt::choice(text, PromptPurpose::Pause(agent), items))
            }
            Verb::Ready => {
                let undo = reason.map(|reason| Action::AgentPause { agent: agent.clone(), reason });
                let description = format("set {who} to Ready");
                Plan::Run(command_action(description, Action::AgentReady { agent }, undo))
            }
            Verb::SignIn => {
                let description = format("sign {who} in");
                let undo = Action::AgentSignOut { agent: agent.clone() };
                let action = Action::AgentSignIn { agent, extension: None };
                Plan::Run(command_action(description, action, Some(undo)))
            }
            Verb::SignOut => {
                let description = format("sign {who} out");
                let undo = Action::AgentSignIn {
                    agent: agent.clone(),
                    extension: current.and_then(|agent| agent.extension.clone()),
                };
                Plan::Confirm(command_action(description, Action::AgentSignOut { agent }, Some(undo)))
            }
            Verb::Message => {
                let text = format("message to {who}");
                let purpose = PromptPurpose::Message(agent);
                Plan::Prompt(InputPrompt::free_text(text, purpose))
            }
            Verb::AcknowledgeHelp => {
                let description = format("acknowledge help request from {who}");
                Plan::Run(command_action(description, Action::HelpAcknowledge { agent }, None))
            }
            _ => {
                let flagged = self.model.dashboard.notices.iter().find(|dashboard_agent| dashboard_agent.id == agent);
                let call = current.and_then(|agent| agent.call.clone());
                match call.or_else(|| flagged.and_then(|agent| agent.call.clone())) {
                    Some(call) => self.plan_for_call(verb, &Target::new(TargetKind::Call, &call)),
                    None => Plan::Refuse(format("{who} is not on a call")),
                }
            }
        }
    }

    pub(super) fn pause(&self, agent: &str, reason: &str) -> UserAction {
        let translations = self.translations();
        let target = Target::new(TargetKind::Agent, agent);
        let name = target_name(&self.model, &target);
        let current = self.model.agent(agent);
        let is_busy = current.is_some_and(|agent| matches!(&*agent.state, "offered" | "talking" | "held" | "wrap_up"));
        let text = if is_busy {
            english("set {who} to Not ready after the call ({reason})")
        } else {
            english("set {who} to Not ready ({reason})")
        };
        let description = translations.format(text, &[("who", name.as_str()), ("reason", reason)]);
        let (agent, reason) = (agent.to_owned(), reason.to_owned());
        let undo = Action::AgentReady { agent: agent.clone() };
        command_action(description, Action::AgentPause { agent, reason }, Some(undo))
    }
}
