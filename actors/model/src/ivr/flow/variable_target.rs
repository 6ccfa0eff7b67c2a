//! Resolves flow targets that contain variables, such as `extension:{n}`. The values come from callers, carriers and
//! lookups, so the result is restricted to the kind of target that the site names, and to the call's client.

use super::lookup::{expand_bounded, placeholders};
use super::{IvrAction, ScriptRun, Trigger};
use crate::call::{Cause, Disposition};
use crate::ids::{MailboxName, QueueName};
use crate::ivr::announcement::{Announcement, CallFailure};
use crate::site::{CollectSpec, DigitRule, FlowStep, IvrTarget, MailboxOwner, Script, Site, Target, VariableTarget};

impl ScriptRun {
    /// Returns the resulting action, or `None` if the caller stays in the IVR.
    pub(super) fn go_to_variable_target(&mut self, site: &Site, step: &VariableTarget) -> Option<IvrAction> {
        if let Some(target) = self.resolve_target(site, step).or_else(|| step.otherwise.clone()) {
            return self.jump(&target, Trigger::Automatic);
        }
        self.notice = Some(if step.candidates.is_empty() {
            Announcement::InvalidExtension
        } else {
            Announcement::TargetFailed(CallFailure::Other)
        });
        self.failure = Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        let Some((index, collect)) = self.collect_step_for(site, step) else {
            return Some(IvrAction::HangUp);
        };
        self.invalid_targets += 1;
        if self.invalid_targets >= collect.tries {
            return self.jump(&collect.otherwise, Trigger::Automatic);
        }
        self.enter_step(index);
        None
    }

    fn resolve_target(&self, site: &Site, step: &VariableTarget) -> Option<IvrTarget> {
        let client = self.client.as_ref();
        // A call without a client takes the client of its first queue.
        let may_enter =
            |queue: &QueueName| client.zip(site.client_of_queue(queue)).is_none_or(|(current, other)| current == other);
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
            _ => step.candidates.iter().find(|target| target.to_string() == text).cloned(),
        }
    }

    /// The flow's last input step that sets one of the target's variables, with its index.
    fn collect_step_for<'s>(&self, site: &'s Site, target: &VariableTarget) -> Option<(usize, &'s CollectSpec)> {
        let is_used = |name: &str| placeholders(&target.template).any(|used| used == Some(name));
        self.flow_steps(site).iter().enumerate().rev().find_map(|(index, step)| {
            let FlowStep::Collect(collect) = step else {
                return None;
            };
            matches!(&collect.digits, DigitRule::Any { into, .. } if is_used(into)).then_some((index, collect))
        })
    }
}
