//! Resolves targets with variables, such as `extension:{n}`. Callers, carriers and lookups set these, so the result
//! is confined to the kind of target that the site names, and to the call's client.

use super::lookup::{expand_bounded, placeholders};
use super::{By, IvrAction, ScriptRun};
use crate::call::{Cause, Disposition};
use crate::ids::{MailboxName, QueueName};
use crate::ivr::speech::{Announcement, CallFailure};
use crate::site::{CollectSpec, DigitRule, FlowStep, IvrTarget, MailboxOwner, Script, Site, Target, VariableTarget};

impl ScriptRun {
    /// Returns the resulting action, or `None` if the caller stays in the IVR.
    pub(super) fn go_to_variable_target(&mut self, site: &Site, step: &VariableTarget) -> Option<IvrAction> {
        if let Some(way) = self.resolve_target(site, step).or_else(|| step.otherwise.clone()) {
            return self.leaves(&way, By::Rule);
        }
        self.notice = Some(if step.candidates.is_empty() {
            Announcement::InvalidExtension
        } else {
            Announcement::TargetFailed(CallFailure::Other)
        });
        self.failure = Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        let Some((index, ask)) = self.question_for(site, step) else {
            return Some(IvrAction::Ends);
        };
        self.invalid_targets += 1;
        if self.invalid_targets >= ask.tries {
            return self.leaves(&ask.otherwise, By::Rule);
        }
        self.begins_at(index);
        None
    }

    fn resolve_target(&self, site: &Site, step: &VariableTarget) -> Option<IvrTarget> {
        let client = self.client.as_ref();
        // A call without a client takes the client of its first queue.
        let may_enter =
            |queue: &QueueName| client.zip(site.client_of_queue(queue)).is_none_or(|(own, other)| own == other);
        let text = expand_bounded(&step.template, &self.values)?;
        match text.split_once(':')? {
            ("extension", number) => Some(IvrTarget::To(Target::Extension(site.dialable_extension(number, client)?))),
            ("mailbox", name) => {
                let name = MailboxName::from(name);
                let is_allowed = match &site.mailboxes.all.get(&name)?.owner {
                    MailboxOwner::Extension(owner) => site.dialable_extension(owner.as_str(), client).is_some(),
                    MailboxOwner::Queue(queue) => may_enter(queue),
                };
                is_allowed.then_some(IvrTarget::To(Target::Script(Script::Mailbox(name))))
            }
            ("queue", name) if !may_enter(&QueueName::from(name)) => None,
            _ => step.candidates.iter().find(|way| way.to_string() == text).cloned(),
        }
    }

    /// The flow's last input step that sets one of the target's variables, with its index.
    fn question_for<'s>(&self, site: &'s Site, target: &VariableTarget) -> Option<(usize, &'s CollectSpec)> {
        let is_used = |name: &str| placeholders(&target.template).any(|used| used == Some(name));
        self.flow_steps(site).iter().enumerate().rev().find_map(|(index, step)| {
            let FlowStep::Ask(ask) = step else {
                return None;
            };
            matches!(&ask.digits, DigitRule::Any { into, .. } if is_used(into)).then_some((index, ask))
        })
    }
}
