//! Transferring, parking and closing conversations, and resolving problem messages.

use serde_json::json;
use strowger_api::{ConversationCommand, ops};

use super::{Plan, UserAction, WriteRequest, prompt_choice};
use crate::console::app::App;
use crate::console::i18n::english;
use crate::console::keys::Verb;
use crate::console::prompt::{InputPrompt, PromptPurpose};
use crate::console::target::{Target, TargetKind};
use crate::console::views::target_name;

fn conversation_action(description: &str, id: &str, command: &ConversationCommand) -> UserAction {
    let request = WriteRequest::send(ops::interaction_command(id), json!(command));
    UserAction::new(description, request, None)
}

impl App {
    pub(super) fn plan_for_conversation(&self, verb: Verb, target: &Target) -> Plan {
        let format = self.formatter("who", target);
        let (id, seq) = target.id.split_once('.').unwrap_or((&target.id, ""));
        let (text, command) = match (verb, seq.parse::<u32>()) {
            (Verb::Retry, Ok(seq)) => {
                (english("retry the message ({who})"), ConversationCommand::Retry { seq, to: None, replaces: None })
            }
            (Verb::Dismiss, Ok(seq)) => (english("dismiss the problem ({who})"), ConversationCommand::Dismiss { seq }),
            (Verb::Dismiss, _) => (english("close the conversation with {who} as spam"), ConversationCommand::Spam),
            (Verb::Park, _) => (english("mark the conversation with {who} as pending"), ConversationCommand::Pending),
            (Verb::Resume, _) => (english("resume the conversation with {who}"), ConversationCommand::Resume),
            (Verb::Resolve, _) => {
                (english("close the conversation with {who}"), ConversationCommand::Close { outcome: None, note: None })
            }
            (Verb::Transfer, _) => {
                let is_chat = self
                    .model
                    .conversations
                    .iter()
                    .any(|conversation| conversation.id == id && conversation.channel == "chat");
                let mut items =
                    self.agent_choices(|agent| !is_chat || agent.state != "signed_out", |agent| agent.id.clone());
                for agent in &mut items {
                    agent.value.insert_str(0, "agent:");
                }
                let kind = self.translations().translate("queue");
                items.extend(
                    self.model.dashboard.queues.iter().map(|queue| {
                        prompt_choice(&format!("queue:{}", queue.name), &format!("{kind} {}", queue.name))
                    }),
                );
                let text = format("transfer {who} to which agent or queue?");
                return Plan::Prompt(InputPrompt::choice(
                    text,
                    PromptPurpose::TransferConversation(id.to_owned()),
                    items,
                ));
            }
            _ => return self.refuse_unavailable(),
        };
        Plan::Confirm(conversation_action(&format(text), id, &command))
    }

    pub(super) fn transfer_conversation(&self, id: &str, destination: &str) -> Plan {
        let name = target_name(&self.model, &Target::new(TargetKind::Conversation, id));
        let (kind, to) = destination.split_once(':').unwrap_or_default();
        let [queue, agent] = ["queue", "agent"].map(|prefix| (kind == prefix).then(|| to.to_owned()));
        let description = self.translations().format("transfer {call} to {to}", &[("call", name.as_str()), ("to", to)]);
        Plan::Run(conversation_action(&description, id, &ConversationCommand::Transfer { queue, agent }))
    }
}
