//! Prompts for the fields of a new case in turn, after its subject. Enter skips a field, and Esc skips the rest.

use strowger_api::KindField;

use super::super::keys::AgentKeyAction;
use super::{App, Mode};

impl App {
    /// The field of the new case that is being filled in.
    pub fn case_field(&self) -> Option<&KindField> {
        let wanted = self.talk.case.as_ref()?.kind.as_ref()?;
        let mut kinds = self.desk.case_kinds.iter();
        let kind = kinds.find(|kind| kind.name == *wanted)?;
        kind.fields.get(self.talk.place)
    }

    /// Moves to the field at `index`. After the last field, returns to normal mode.
    pub(super) fn begin_case_field(&mut self, place: usize) {
        self.talk.place = place;
        let name = self.case_field().map(|field| field.name.clone());
        let Some(name) = name else {
            self.mode = Mode::Keys;
            return;
        };
        let case = self.talk.case.as_ref();
        let written = case.and_then(|case| case.fields.get(&name)?.clone());
        self.mode = match self.case_choices().is_empty() {
            true => Mode::Typing(AgentKeyAction::CaseField, written.unwrap_or_default()),
            false => Mode::Choice(AgentKeyAction::CaseField),
        };
    }

    /// The options for the current field, as label and stored value: the configured choices, or the customer's linked
    /// records.
    pub(super) fn case_choices(&self) -> Vec<(String, String)> {
        let Some(field) = self.case_field() else {
            return Vec::new();
        };
        if field.link.is_none() {
            let words = field.choices.iter();
            return words.map(|word| (word.clone(), word.clone())).collect();
        }
        let records = self.desk.card.iter().flat_map(|card| &card.records);
        let mut found: Vec<(String, String)> = Vec::new();
        for one in records.flat_map(|record| &record.fields) {
            let known = |id: &String| found.iter().any(|(_, other)| other == id);
            if let Some(id) = one.link.as_ref().filter(|id| !known(id)) {
                found.push((one.value.clone(), id.clone()));
            }
        }
        found
    }

    /// Sets the field and moves to the next one. Empty text omits it.
    pub(super) fn write_case_field(&mut self, text: String, now: i64) {
        if let Some(name) = self.case_field().map(|field| field.name.clone()) {
            self.talk.set_case_field(name, text, now);
        }
        self.begin_case_field(self.talk.place + 1);
    }
}
