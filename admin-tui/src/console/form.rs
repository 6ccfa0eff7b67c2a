//! The form widget, shared by site sections, API operations and imports. It checks types and required fields;
//! the cluster validates the rest.

mod field;
pub mod job;
pub mod layout;
pub mod site;
#[cfg(test)]
mod tests;

use crossterm::event::KeyCode;
use serde_json::{Map, Value};

pub use self::field::{Field, FieldKind};
use self::site::SiteForm;
use super::i18n::{Translations, english};
use crate::cli::embedded_import::ImportKind;
use crate::error::Failure;

/// The key that removes the object of a form.
pub const REMOVE: KeyCode = KeyCode::F(8);

const ACRONYMS: &str = "amd api ca cps crm dnc faq id imap ivr mac pin sl sms smtp sql t38 url";

#[derive(Clone, Debug, PartialEq)]
pub enum Purpose {
    /// Saves a configuration object.
    Site(Box<SiteForm>),
    /// Previews an import.
    Import(ImportKind),
    /// Runs a generic action or query.
    Operation(Box<super::resource::invocation::Invocation>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    /// The translated title.
    pub title: String,
    pub purpose: Purpose,
    pub fields: Vec<Field>,
    pub focus: usize,
    /// Why the last submission failed.
    pub error: Option<String>,
    /// True while a submission is in progress.
    pub is_saving: bool,
}

impl Form {
    /// A form with the focus on its first field.
    pub fn new(title: String, fields: Vec<Field>, purpose: Purpose) -> Self {
        Self { title, purpose, fields, focus: 0, error: None, is_saving: false }
    }

    /// The configuration object that it edits, if any.
    pub fn site(&self) -> Option<&SiteForm> {
        if let Purpose::Site(site) = &self.purpose { Some(site) } else { None }
    }

    /// The input of a field.
    pub fn value(&self, key: &str) -> &str {
        self.fields.iter().find(|field| field.key == key).map_or("", |field| field.text.trim())
    }

    /// The values of the non-empty fields.
    pub fn values(&self) -> Map<String, Value> {
        nested_values(self.fields.iter().filter(|field| !field.text.trim().is_empty()))
    }

    /// The values of the changed fields; a cleared one is `null`.
    pub fn changes(&self) -> Map<String, Value> {
        nested_values(self.fields.iter().filter(|field| field.is_changed()))
    }

    /// True if all fields are valid; otherwise the first invalid one gets the focus.
    pub fn validate(&mut self, translations: &Translations) -> bool {
        // Site values are TOML, which the cluster parses.
        let is_typed = self.site().is_none();
        let invalid = self.fields.iter().enumerate().find_map(|(index, field)| {
            if field.is_required && field.text.trim().is_empty() {
                return Some((index, english("this field is required")));
            }
            Some((index, field.parse().err().filter(|_| is_typed)?))
        });
        if let Some((index, reason)) = invalid {
            self.show_error(index, translations.translate(reason).to_owned());
        }
        invalid.is_none()
    }

    /// Shows a failed submission, and focuses the field that it names.
    pub fn fail(&mut self, failure: &Failure, translations: &Translations) {
        let problem = failure.problem();
        let prefix = self.site().map(|site| format!("{}.", site.section.name)).unwrap_or_default();
        let location = problem.location.as_deref().and_then(|location| location.strip_prefix(&prefix));
        let key = location.or_else(|| problem.what.split('`').nth(1));
        let index = self.fields.iter().position(|field| Some(field.key.as_str()) == key);
        let reason = failure.summary();
        self.show_error(index.unwrap_or(self.focus), translations.format("not saved: {why}", &[("why", &reason)]));
    }

    /// Shows an error at a field.
    pub fn show_error(&mut self, focus: usize, error: String) {
        self.fields.iter_mut().for_each(|field| field.cursor = None);
        (self.focus, self.error, self.is_saving) = (focus, Some(error), false);
    }

    /// Handles a navigation or editing key.
    pub fn handle_key(&mut self, code: KeyCode) {
        let count = self.fields.len();
        let Some(field) = self.fields.get_mut(self.focus).filter(|_| !self.is_saving) else {
            return;
        };
        self.error = None;
        self.focus = match code {
            KeyCode::Down | KeyCode::Tab => (self.focus + 1) % count,
            KeyCode::Up | KeyCode::BackTab => (self.focus + count - 1) % count,
            KeyCode::PageUp => 0,
            KeyCode::PageDown => count - 1,
            _ => return field.handle_key(code),
        };
        field.cursor = None;
    }
}

/// An English label for a key: `sl_s` becomes `SL (s)`.
pub fn label(key: &str) -> String {
    let parts = key.split(['_', '.']).enumerate().map(|(index, word)| match word {
        "s" | "ms" => format!("({word})"),
        "mb" => "(MB)".to_owned(),
        "urls" => "URLs".to_owned(),
        "ids" => "IDs".to_owned(),
        _ if ACRONYMS.split(' ').any(|acronym| acronym == word) => word.to_uppercase(),
        _ if index == 0 => capitalised(word),
        _ => word.to_owned(),
    });
    parts.collect::<Vec<_>>().join(" ")
}

fn capitalised(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().into_iter().flat_map(char::to_uppercase).chain(chars).collect()
}

fn nested_values<'f>(fields: impl Iterator<Item = &'f Field>) -> Map<String, Value> {
    let mut values = Map::new();
    for field in fields {
        insert_at_path(&mut values, &field.key, field.parse().unwrap_or_default());
    }
    values
}

fn insert_at_path(values: &mut Map<String, Value>, path: &str, value: Value) {
    let Some((key, rest)) = path.split_once('.') else {
        values.insert(path.to_owned(), value);
        return;
    };
    if let Value::Object(inner) = values.entry(key).or_insert_with(|| Map::new().into()) {
        insert_at_path(inner, rest, value);
    }
}
