//! Prompts for the fields of a new case in turn, after its subject. Enter skips a field, and Esc skips the rest.

use strowger_api::KindField;

use super::super::keys::AgentKeyAction;
use super::{App, Mode};

impl App {
    /// The field of the new case that is being filled in.
    pub fn case_field(&self) -> Option<&KindField> {
        let kind_name = self.editor.case.as_ref()?.kind.as_ref()?;
        let mut kinds = self.desk.case_kinds.iter();
        let kind = kinds.find(|kind| kind.name == *kind_name)?;
        kind.fields.get(self.editor.field_index)
    }

    /// Moves to the field at `index`. After the last field, returns to normal mode.
    pub(super) fn begin_case_field(&mut self, index: usize) {
        self.editor.field_index = index;
        let name = self.case_field().map(|field| field.name.clone());
        let Some(name) = name else {
            self.mode = Mode::Normal;
            return;
        };
        let case = self.editor.case.as_ref();
        let value = case.and_then(|case| case.fields.get(&name)?.clone());
        self.mode = match self.case_choices().is_empty() {
            true => Mode::Typing(AgentKeyAction::CaseField, value.unwrap_or_default()),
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
            let options = field.choices.iter();
            return options.map(|option| (option.clone(), option.clone())).collect();
        }
        let records = self.desk.screen_pop.iter().flat_map(|screen_pop| &screen_pop.records);
        let mut choices: Vec<(String, String)> = Vec::new();
        for field in records.flat_map(|record| &record.fields) {
            let is_listed = |id: &String| choices.iter().any(|(_, other)| other == id);
            if let Some(id) = field.link.as_ref().filter(|id| !is_listed(id)) {
                choices.push((field.value.clone(), id.clone()));
            }
        }
        choices
    }

    /// Sets the field and moves to the next one. Empty text omits it.
    pub(super) fn write_case_field(&mut self, text: String, now: i64) {
        if let Some(name) = self.case_field().map(|field| field.name.clone()) {
            self.editor.set_case_field(name, text, now);
        }
        self.begin_case_field(self.editor.field_index + 1);
    }
}
