//! Agent actions: state changes, sign-in, messages, and the agent's current call.

use strowger_api::Action;

use super::{Plan, UserAction, deed, item};
use crate::console::app::App;
use crate::console::ask::{InputPrompt, PromptChoice, PromptPurpose};
use crate::console::keys::Verb;
use crate::console::target::{Target, TargetKind};
use crate::console::views::target_name;
use crate::console::words::english;

impl App {
    pub(super) fn plan_for_agent(&self, verb: Verb, target: &Target) -> Plan {
        let (agent, with) = (target.id.clone(), self.formatter("who", target));
        let known = self.model.agent(&agent);
        let reason = known.and_then(|one| {
            let is_paused = one.state == "paused";
            one.next_pause.clone().or_else(|| one.reason.clone().filter(|_| is_paused))
        });
        match verb {
            Verb::Pause => {
                let reasons = self.model.board.pause_reasons.iter();
                let items: Vec<PromptChoice> = reasons.map(|reason| item(reason, reason)).collect();
                if items.is_empty() {
                    return Plan::Sure(self.pause(&agent, "supervisor"));
                }
                let text = with("Not ready reason for {who}");
                Plan::Ask(InputPrompt::choice(text, PromptPurpose::Pause(agent), items))
            }
            Verb::Ready => {
                let back = reason.map(|reason| Action::AgentPause { agent: agent.clone(), reason });
                let what = with("set {who} to Ready");
                Plan::Now(deed(what, Action::AgentReady { agent }, back))
            }
            Verb::SignIn => {
                let what = with("sign {who} in");
                let back = Action::AgentSignOut { agent: agent.clone() };
                let action = Action::AgentSignIn { agent, extension: None };
                Plan::Now(deed(what, action, Some(back)))
            }
            Verb::SignOut => {
                let what = with("sign {who} out");
                let back = Action::AgentSignIn {
                    agent: agent.clone(),
                    extension: known.and_then(|one| one.extension.clone()),
                };
                Plan::Sure(deed(what, Action::AgentSignOut { agent }, Some(back)))
            }
            Verb::Message => {
                let text = with("message to {who}");
                let then = PromptPurpose::Message(agent);
                Plan::Ask(InputPrompt::free_text(text, then))
            }
            Verb::HelpSeen => {
                let what = with("acknowledge help request from {who}");
                Plan::Now(deed(what, Action::HelpSeen { agent }, None))
            }
            _ => {
                let noticed = self.model.board.notices.iter().find(|one| one.id == agent);
                let call = known.and_then(|one| one.call.clone());
                match call.or_else(|| noticed.and_then(|one| one.call.clone())) {
                    Some(call) => self.plan_for_call(verb, &Target::new(TargetKind::Call, &call)),
                    None => Plan::No(with("{who} is not on a call")),
                }
            }
        }
    }

    pub(super) fn pause(&self, agent: &str, reason: &str) -> UserAction {
        let words = self.translations();
        let target = Target::new(TargetKind::Agent, agent);
        let who = target_name(&self.model, &target);
        let known = self.model.agent(agent);
        let is_busy = known.is_some_and(|one| matches!(&*one.state, "offered" | "talking" | "held" | "wrap_up"));
        let text = if is_busy {
            english("set {who} to Not ready after the call ({reason})")
        } else {
            english("set {who} to Not ready ({reason})")
        };
        let what = words.format(text, &[("who", who.as_str()), ("reason", reason)]);
        let (agent, reason) = (agent.to_owned(), reason.to_owned());
        let back = Action::AgentReady { agent: agent.clone() };
        deed(what, Action::AgentPause { agent, reason }, Some(back))
    }
}
