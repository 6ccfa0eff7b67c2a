//! Serialised events, shared by the sessions of an audience.

use super::filter::{Class, Filters};
use super::message::Message;
use super::{call_events, extensions, queues};
use crate::view::Update;

#[derive(Default)]
pub(crate) struct Events {
    text: String,
    starts: Vec<(Class, usize)>,
}

impl Events {
    pub(super) fn from_update(update: &Update) -> &Self {
        update.ami.get_or_init(|| Self::serialise(update))
    }

    fn serialise(update: &Update) -> Self {
        let mut events = Self::default();
        // A member is added or unpaused before being called.
        for change in &update.agents {
            queues::membership_events(change, &mut events);
        }
        call_events::translate(update, &mut events);
        for (number, presence) in &update.extensions {
            extensions::put_status(
                &mut events.add(Class::Call, "ExtensionStatus"),
                number.as_str(),
                None,
                Some(*presence),
            );
        }
        for change in &update.agents {
            queues::status_events(change, &mut events);
        }
        events
    }

    pub(super) fn add(&mut self, class: Class, name: &str) -> Message<'_> {
        self.starts.push((class, self.text.len()));
        let mut message = Message::new(&mut self.text, "Event", name);
        message.put("Privilege", class.privilege());
        message
    }

    pub(super) fn bytes(&self) -> usize {
        self.text.len()
    }

    /// Appends those that pass the filters.
    pub(super) fn select(&self, filters: &Filters, output: &mut String) {
        if filters.passes_all() {
            return output.push_str(&self.text);
        }
        let ends = self
            .starts
            .iter()
            .skip(1)
            .map(|(_, start)| *start)
            .chain([self.text.len()]);
        for (&(class, start), end) in self.starts.iter().zip(ends) {
            let event = &self.text[start..end];
            if filters.passes(class, event) {
                output.push_str(event);
            }
        }
    }
}
