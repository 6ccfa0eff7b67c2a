//! Serialised AMI events, shared by all sessions with the same role and scope.

use strowger_model::ids::CallId;

use super::channel::Channel;
use super::dialplan::Dialplan;
use super::filter::{Class, Filters};
use super::message::Message;
use super::{call_events, dtmf, extensions, features, members, rtcp};
use crate::view::Update;

#[derive(Default)]
pub(crate) struct Events {
    text: String,
    /// Each entry with its byte offset in `text`.
    entries: Vec<(Entry, usize)>,
    pub(super) dialplan: Dialplan,
    /// Calls started since the last setup gap.
    new_calls: Vec<CallId>,
    /// The current update's Originate results that are not yet positioned in the stream.
    results: Vec<(usize, CallId)>,
}

#[derive(Clone, Copy)]
pub(super) enum Entry {
    Event(Class),
    /// Insertion point for a [`crate::limits::SETUP_GAP`].
    SetupGap,
    /// Insertion point for a call's Originate results, with the index of their update.
    Originated(usize, CallId),
}

impl Events {
    pub(super) fn from_updates(updates: &[Update], dialplan: Dialplan) -> Self {
        let mut events = Self { dialplan, ..Self::default() };
        for (index, update) in updates.iter().enumerate() {
            events.results = update.originated.iter().map(|call| (index, call.id)).collect();
            events = Self::serialise(update, events);
            for call in &update.originated {
                events.place_originate_result(call.id);
            }
        }
        events
    }

    fn serialise(update: &Update, mut events: Self) -> Self {
        // A member is added or unpaused before being called.
        for change in &update.agents {
            members::membership_events(change, &mut events);
        }
        call_events::translate(update, &mut events);
        features::parking_events(update, &mut events);
        dtmf::translate(update, &mut events);
        rtcp::translate(update, &mut events);
        for (number, presence) in &update.extensions {
            extensions::put_device_state(&mut events.add(Class::Call, "DeviceStateChange"), number, *presence);
            extensions::put_status(
                &mut events.add(Class::Call, "ExtensionStatus"),
                number.as_str(),
                None,
                Some(*presence),
            );
        }
        for change in &update.agents {
            members::status_events(change, &mut events);
        }
        for headers in &update.user_events {
            let mut event = events.add(Class::User, "UserEvent");
            for (name, value) in headers {
                event.put(name, value);
            }
        }
        events
    }

    pub(super) fn add(&mut self, class: Class, name: &str) -> Message<'_> {
        self.mark(Entry::Event(class));
        let mut message = Message::new(&mut self.text, "Event", name);
        message.put("Privilege", class.privilege());
        message
    }

    /// Begins an event with the headers of `channel`.
    pub(super) fn add_for(&mut self, class: Class, name: &str, channel: Channel<'_>) -> Message<'_> {
        let mut message = self.add(class, name);
        message.channel("", channel);
        message
    }

    /// Marks where the call's Originate result goes in the event stream. It must follow the channel's Newstate or
    /// Hangup, because clients infer the outcome from the channel's state.
    pub(super) fn place_originate_result(&mut self, call: CallId) {
        if let Some(position) = self.results.iter().position(|(_, id)| *id == call) {
            let (index, _) = self.results.swap_remove(position);
            self.mark(Entry::Originated(index, call));
        }
    }

    pub(super) fn begin_call(&mut self, call: CallId) {
        self.new_calls.push(call);
    }

    /// If the call has just started, inserts a [`crate::limits::SETUP_GAP`] delay between its first Newchannel and the
    /// events that follow.
    pub(super) fn end_setup(&mut self, call: CallId) {
        if self.new_calls.contains(&call) {
            self.new_calls.clear();
            self.mark(Entry::SetupGap);
        }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn entries(&self) -> &[(Entry, usize)] {
        &self.entries
    }

    /// Appends the events that pass the filters to `output`.
    pub(super) fn select(&self, filters: &Filters, output: &mut String) {
        output.push_str(&self.filtered(filters).text);
    }

    pub(super) fn filtered(&self, filters: &Filters) -> Self {
        let mut selected = Self::default();
        let ends = self.entries.iter().skip(1).map(|(_, start)| *start).chain([self.text.len()]);
        for (&(entry, start), end) in self.entries.iter().zip(ends) {
            let text = &self.text[start..end];
            if !matches!(entry, Entry::Event(class) if !filters.passes(class, text)) {
                selected.mark(entry);
                selected.text.push_str(text);
            }
        }
        selected
    }

    fn mark(&mut self, entry: Entry) {
        self.entries.push((entry, self.text.len()));
    }
}
