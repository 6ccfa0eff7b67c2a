//! Determines which configuration objects belong to a supervisor's queues. Ownership is evaluated before the change, so
//! a change cannot authorise itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use strowger_model::ids::{AgentId, Extension, QueueName};
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::site::{IvrTarget, Script, Site, Target};
use strowger_platform::operator_error::OperatorError;

use super::{Editor, Snapshot, TARGET_KEYS, snapshot};
use crate::describe;
use crate::edit::{Draft, Values, string, strings};

/// Extensions of up to this many digits are too short to shadow an external number.
const SHORT_NUMBER_DIGITS: usize = 4;

pub(super) struct Scope<'e> {
    pub(super) editor: &'e Editor,
    pub(super) site: Arc<Site>,
    pub(super) objects: Snapshot,
    /// The agents of each extension.
    agents_by_extension: BTreeMap<String, Vec<AgentId>>,
    /// The destinations that calls are routed to.
    routed: BTreeSet<String>,
    /// Set when checking a rollback, which may return an agent to their former extension.
    pub(super) is_rollback: bool,
}

impl<'e> Scope<'e> {
    pub(super) fn new(editor: &'e Editor, draft: &Draft) -> Result<Self, OperatorError> {
        let site = Arc::clone(&draft.site);
        let mut agents_by_extension: BTreeMap<String, Vec<AgentId>> = BTreeMap::new();
        for (id, agent) in &site.agents {
            if let Some(extension) = &agent.extension {
                agents_by_extension.entry(extension.to_string()).or_default().push(id.clone());
            }
        }
        let mut routed = describe::reachable_targets(&site);
        let members = site.ring_groups.values().flat_map(|group| &group.members);
        routed.extend(members.map(|member| format!("extension:{member}")));
        Ok(Self { editor, objects: snapshot(draft)?, site, agents_by_extension, routed, is_rollback: false })
    }

    pub(super) fn exists(&self, section: &str, name: &str) -> bool {
        self.objects.get(section).is_some_and(|objects| objects.contains_key(name))
    }

    /// True for owned objects, and for shared or unassigned agents, whose membership may be changed.
    pub(super) fn is_visible(&self, section: &str, name: &str) -> bool {
        let agent = self.site.agents.get(&AgentId::from(name));
        let agent = agent.filter(|_| section == "agent" && self.editor.client.is_none());
        self.owns(section, name)
            || agent.is_some_and(|agent| {
                agent.queues.is_empty() || agent.queues.iter().any(|queue| self.owns("queue", queue.as_str()))
            })
    }

    /// True for an agent who has no queue but has a login or voicemail, which a supervisor would gain access to by
    /// adding the agent to a queue. Rollbacks are exempt, since they only restore an earlier membership.
    pub(super) fn is_protected(&self, name: &str) -> bool {
        let id = AgentId::from(name);
        !self.is_rollback
            && self.site.agents.get(&id).is_some_and(|agent| {
                let has_mailbox = agent.extension.as_ref().is_some_and(|extension| {
                    self.exists("mailbox", extension.as_str()) || self.editor.with_voicemail.contains(extension)
                });
                agent.queues.is_empty() && (has_mailbox || self.editor.logins.contains(&id))
            })
    }

    /// True if the object serves only queues in scope.
    pub(super) fn owns(&self, section: &str, name: &str) -> bool {
        let site = &self.site;
        if section == "number" && site.local_emergency.contains(name) {
            return self.editor.is_admin;
        }
        let Some(queues) = &self.editor.queues else {
            return true;
        };
        let covers = |served: &BTreeSet<QueueName>| !served.is_empty() && served.is_subset(queues);
        match section {
            "queue" => queues.contains(&QueueName::from(name)),
            "agent" => site.agents.get(&AgentId::from(name)).is_some_and(|agent| covers(&agent.queues)),
            "extension" => self
                .agents_by_extension
                .get(name)
                .is_some_and(|agents| agents.iter().all(|id| self.owns("agent", id.as_str()))),
            "campaign" => {
                self.objects.get(section).and_then(|all| all.get(name)).is_some_and(|values| self.owns_campaign(values))
            }
            "mailbox" => self.owns("queue", name) || self.owns("extension", name),
            "number" => site.numbers.get(name).is_some_and(|number| covers(&self.reachable_queues(&number.target))),
            "menu" => covers(&self.reachable_queues(&Target::Script(Script::Menu(name.into())))),
            "flow" => covers(&self.reachable_queues(&Target::Script(Script::Flow(name.into())))),
            "hours" | "holiday" => self.owns_hours(name.split(':').next().unwrap_or_default()),
            _ => false,
        }
    }

    pub(super) fn can_create(&self, section: &str, name: &str, values: &Values, after: &Snapshot) -> bool {
        match section {
            "number" => false,
            "extension" if !self.is_conflict_free_number(name) => false,
            // Extensions and queues share the mailbox namespace.
            "extension" if self.exists("queue", name) => false,
            "queue" if self.exists("extension", name) => false,
            _ if self.editor.queues.is_none() => true,
            "extension" => {
                let mut agents = after.get("agent").into_iter().flat_map(BTreeMap::values);
                agents.any(|agent| string(agent, "extension") == Some(name))
            }
            "agent" => !strings(values.get("queues")).is_empty(),
            "menu" => {
                let targets = TARGET_KEYS.iter().flat_map(|key| strings(values.get(*key)));
                targets
                    .filter_map(|target| target.split_once(':'))
                    .any(|(kind, _)| matches!(kind, "queue" | "menu" | "flow"))
            }
            "hours" => true,
            "holiday" | "mailbox" => self.owns(section, name),
            _ => false,
        }
    }

    pub(super) fn can_delete(&self, section: &str, name: &str) -> bool {
        match section {
            "number" => false,
            "queue" => self.editor.queues.is_none(),
            _ => self.owns(section, name),
        }
    }

    /// Whether a key may refer to `value`. An object that does not exist yet is checked when it is created.
    pub(super) fn can_refer(&self, key: &str, value: &str) -> bool {
        let is_usable = |section: &str, name: &str| self.owns(section, name) || !self.exists(section, name);
        match key {
            "queues" => self.owns("queue", value),
            "script" if self.editor.client.is_some() => self.site.can_use_script(self.editor.client.as_ref(), value),
            "hours" | "callback_hours" => is_usable("hours", value),
            "extension" if self.editor.is_admin => true,
            "extension" if self.agents_by_extension.contains_key(value) => self.owns("extension", value),
            "extension" if self.is_rollback => !self.editor.with_private_voicemail.contains(&value.into()),
            "extension" => !self.exists("extension", value) || self.is_unused_extension(value),
            _ if TARGET_KEYS.contains(&key) => match value.split_once(':') {
                _ if self.editor.is_admin => true,
                Some(("outside", _)) => false,
                Some(("extension", name)) if self.editor.forwarded_externally.contains(&name.into()) => false,
                // In a number's target, `{id}` could expand to the name of an existing menu.
                Some(("menu", name)) if !name.contains('{') => is_usable("menu", name),
                Some((section, name)) => self.owns(section, name),
                None => true,
            },
            _ => true,
        }
    }

    /// Why a reference to an extension in scope was refused, as a suffix of the error.
    pub(super) fn rejection_reason(&self, key: &str, value: &str) -> &'static str {
        match value.strip_prefix("extension:") {
            Some(name) if self.owns("extension", name) => ": it forwards to an external number",
            None if key == "extension" && self.owns("extension", value) => {
                ": it has a name, caller ID, phone, route or voicemail, so it may belong to another user"
            }
            _ => "",
        }
    }

    /// True for an extension that shows no sign of use. Assigning a used one would expose its calls and voicemail.
    pub(super) fn is_unused_extension(&self, name: &str) -> bool {
        let extension = Extension::from(name);
        let spec = self.site.extensions.get(&extension);
        spec.is_some_and(|spec| {
            spec.name.is_none()
                && spec.contact.is_none()
                && spec.caller_id.is_none()
                && (self.editor.queues.is_none() || spec.client == self.editor.client)
        }) && !self.agents_by_extension.contains_key(name)
            && !self.editor.registered.contains(&extension)
            && !self.editor.with_voicemail.contains(&extension)
            && !self.exists("mailbox", name)
            && !self.routed.contains(&format!("extension:{name}"))
    }

    /// True if a new extension would not intercept calls to a DID, feature code, emergency or external number.
    pub(super) fn is_conflict_free_number(&self, name: &str) -> bool {
        let site = &self.site;
        name.bytes().all(|byte| byte.is_ascii_digit())
            && (name.len() <= SHORT_NUMBER_DIGITS
                || site.extensions.keys().any(|other| other.as_str().len() == name.len()))
            && !site.numbers.contains_key(name)
            && !site.is_parking(name)
            && site.room_at(name).is_none()
            && emergency_service(site, name).is_none()
    }

    /// The queues that a destination leads to through IVR menus and flows.
    fn reachable_queues(&self, start: &Target) -> BTreeSet<QueueName> {
        let (mut queues, mut visited) = (BTreeSet::new(), BTreeSet::new());
        let mut pending = vec![start];
        while let Some(target) = pending.pop() {
            if let Target::Queue(queue) = target {
                queues.insert(queue.clone());
            } else if let Target::Script(script) = target
                && visited.insert(script.to_string())
            {
                pending.extend(self.site.targets_from(script).into_iter().filter_map(|ivr_target| match ivr_target {
                    IvrTarget::To(target) => Some(target),
                    IvrTarget::Repeat | IvrTarget::Back | IvrTarget::HangUp => None,
                }));
            }
        }
        queues
    }

    /// True if everything that uses the schedule is in scope. An unused schedule is in scope unless the token is scoped
    /// to a client.
    fn owns_hours(&self, hours: &str) -> bool {
        let mut is_used = false;
        for (section, objects) in &self.objects {
            for (name, values) in objects {
                if !values.iter().any(|(key, value)| uses_hours(key, value, hours)) {
                    continue;
                }
                is_used = true;
                let is_owned = match section.as_str() {
                    "number" | "queue" => self.owns(section, name),
                    "campaign" => string(values, "queue").is_some_and(|queue| self.owns("queue", queue)),
                    "flow" => string(values, "name").is_some_and(|flow| self.owns("flow", flow)),
                    _ => false,
                };
                if !is_owned {
                    return false;
                }
            }
        }
        is_used || self.editor.client.is_none()
    }
}

fn uses_hours(key: &str, value: &Value, hours: &str) -> bool {
    match value {
        Value::Object(_) if key == "abroad" => strings(Some(value)).contains(&hours),
        Value::Array(items) => items.iter().any(|item| uses_hours(key, item, hours)),
        Value::Object(table) => table.iter().any(|(key, value)| uses_hours(key, value, hours)),
        _ => key.contains("hours") && value.as_str() == Some(hours),
    }
}
