//! Parses routing targets, such as `queue:main`.

use strowger_model::ids::{Extension, FlowName, MailboxName, MenuName, QueueName};
use strowger_model::site::{Script, Target};
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Located;

use super::read::{SiteReader, check_reference};

impl SiteReader<'_> {
    pub(super) fn target(&self, text: &Located<String>) -> Result<Target, OperatorError> {
        match text.value.split_once(':') {
            Some(("queue", name)) => Ok(Target::Queue(self.queue_named(name, &text.location)?)),
            _ => self.non_queue_target(text, "a valid target"),
        }
    }

    /// Parses a queue exit target. The queue that it names may be defined later in the file.
    pub(super) fn exit_target(&mut self, text: &Located<String>) -> Result<Target, OperatorError> {
        let Some(("queue", name)) = text.value.split_once(':') else {
            return self.non_queue_target(text, "a valid destination");
        };
        self.exit_queues.push(text.with_value(name.to_owned()));
        Ok(Target::Queue(QueueName::from(name)))
    }

    fn non_queue_target(&self, text: &Located<String>, expected: &str) -> Result<Target, OperatorError> {
        let location = &text.location;
        match text.value.split_once(':') {
            Some(("extension", name)) => self.extension_named(name, location).map(Target::Extension),
            Some(("ring_group", name)) => self.group_named(name, location).map(Target::Group),
            Some(("menu", name)) => self.script_named(Script::Menu(MenuName::from(name)), location),
            Some(("flow", name)) => self.script_named(Script::Flow(FlowName::from(name)), location),
            Some(("fax", name)) => self.script_named(Script::Fax(name.to_owned()), location),
            Some(("mailbox", name)) => self.script_named(Script::Mailbox(MailboxName::from(name)), location),
            _ => self.external_target(text, expected),
        }
    }

    /// The hint for an invalid target, suggesting objects with this name first.
    pub(super) fn target_hint(&self, name: &str) -> String {
        let name = name.trim();
        let site = &self.parsed.site;
        let is_extension = site.extensions.contains_key(&Extension::from(name));
        let is_queue = site.queues.contains_key(&QueueName::from(name));
        let is_group = self.groups.iter().any(|group| group.value == name);
        let matches = [("extension", is_extension), ("queue", is_queue), ("ring_group", is_group)];
        let matches = matches.into_iter().filter(|(_, exists)| *exists);
        let matches = matches.map(|(kind, _)| format!("{kind}:{name}"));
        let scripts = self.scripts.iter().map(|declared| declared.value.clone());
        let scripts = scripts.map(|script| Target::Script(script).to_string());
        let scripts =
            scripts.filter(|target| target.split_once(':').is_some_and(|(_, script_name)| script_name == name));
        let matches: Vec<String> = matches.chain(scripts).collect();
        let syntax = "queue:NAME, extension:NUMBER, ring_group:NAME, menu:NAME, flow:NAME, mailbox:NAME, fax:NAME or \
                   outside:NUMBER";
        match matches.as_slice() {
            [] => format!("use {syntax}"),
            matches => format!("use {}; a target can be {syntax}", matches.join(" or ")),
        }
    }

    /// Resolves a menu, flow, mailbox or fax line, even if its section has not been read yet.
    fn script_named(&self, script: Script, location: &str) -> Result<Target, OperatorError> {
        let known = self.scripts.iter().map(|declared| &declared.value);
        match &script {
            Script::Menu(name) => {
                let known = known.filter_map(|script| match script {
                    Script::Menu(name) => Some(name.as_str()),
                    Script::Flow(_) | Script::Mailbox(_) | Script::Fax(_) => None,
                });
                check_reference("menu", name.as_str(), location, known)?;
            }
            Script::Flow(name) => {
                let known = known.filter_map(|script| match script {
                    Script::Flow(name) => Some(name.as_str()),
                    Script::Menu(_) | Script::Mailbox(_) | Script::Fax(_) => None,
                });
                check_reference("flow", name.as_str(), location, known)?;
            }
            Script::Fax(name) => {
                check_reference("fax line", name, location, self.faxes.iter().map(|declared| declared.value.as_str()))?;
            }
            Script::Mailbox(name) => {
                let known = self.mailboxes.iter().map(String::as_str);
                check_reference("mailbox", name.as_str(), location, known)?;
            }
        }
        Ok(Target::Script(script))
    }

    /// Resolves a flow, even if its section has not been read yet.
    pub(super) fn flow_named(&self, text: &Located<String>) -> Result<FlowName, OperatorError> {
        let name = FlowName::from(text.value.as_str());
        self.script_named(Script::Flow(name.clone()), &text.location)?;
        Ok(name)
    }

    pub(super) fn queue_named(&self, name: &str, location: &str) -> Result<QueueName, OperatorError> {
        let known = self.parsed.site.queues.keys().map(QueueName::as_str);
        check_reference("queue", name, location, known)?;
        Ok(QueueName::from(name))
    }

    pub(super) fn extension_named(&self, name: &str, location: &str) -> Result<Extension, OperatorError> {
        let extension = Extension::from(name);
        if self.parsed.site.extensions.contains_key(&extension) {
            return Ok(extension);
        }
        let known = self.parsed.site.extensions.keys().map(Extension::as_str);
        check_reference("extension", name, location, known).map(|()| extension)
    }
}
