//! The form widget, shared by site sections, API operations and imports. It checks types and required fields;
//! the cluster validates the rest. Lists and maps are edited by row, so that one change cannot replace the others.

mod field;
pub mod job;
pub mod layout;
pub mod site;
#[cfg(test)]
mod tests;
mod value;

use crossterm::event::KeyCode;
use serde_json::{Map, Value};

pub use self::field::{Field, FieldKind, Part};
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

/// What a form asks before it loses data or reroutes callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Close it, and lose the input?
    Discard,
    /// Submit it, and remove the cleared values?
    Remove,
    /// Submit it, with the effect in [`Form::preview`]?
    Effect,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    /// The translated title.
    pub title: String,
    pub purpose: Purpose,
    /// The rows. Those of one list or map are adjacent, and share its key.
    pub fields: Vec<Field>,
    pub focus: usize,
    /// Why the last submission failed.
    pub error: Option<String>,
    /// True while a submission is in progress.
    pub is_saving: bool,
    pub question: Option<Question>,
    /// The predicted effect of saving it, while the user is asked and once they have agreed.
    pub preview: Option<strowger_api::SitePreview>,
    /// The rows' texts when the form opened.
    initial: Vec<String>,
}

impl Form {
    /// A form with the focus on its first field.
    pub fn new(title: String, fields: Vec<Field>, purpose: Purpose) -> Self {
        let fields = fields.into_iter().flat_map(Field::into_rows).collect();
        let mut form = Self {
            title,
            purpose,
            fields,
            focus: 0,
            error: None,
            is_saving: false,
            question: None,
            preview: None,
            initial: Vec::new(),
        };
        (0..form.fields.len()).rev().for_each(|index| form.commit_addition(index));
        form.initial = form.fields.iter().map(|field| field.text.clone()).collect();
        form
    }

    /// True if closing the form would lose input.
    pub fn has_input(&self) -> bool {
        !self.fields.iter().map(|field| &field.text).eq(&self.initial)
    }

    /// False for a query, whose input is not worth a confirmation.
    pub fn is_mutating(&self) -> bool {
        !matches!(&self.purpose, Purpose::Operation(invocation) if !invocation.entry.is_mutating())
    }

    /// The names of the stored values that submitting would remove.
    pub fn removals(&self, translations: &Translations) -> Vec<String> {
        let names = self.fields.iter().filter(|field| field.is_removed()).map(|field| {
            let label = translations.translate(&field.label);
            match &field.part {
                Part::Entry(name) => format!("{name} ({label})"),
                Part::Item => format!("{} ({label})", field.original),
                Part::Whole | Part::Add => label.to_owned(),
            }
        });
        names.collect()
    }

    /// The rows of each field.
    fn groups(&self) -> impl Iterator<Item = &[Field]> {
        self.fields.chunk_by(|field, next| field.key == next.key)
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
        nested_values(self.groups().filter(|rows| !rows.iter().all(Field::is_blank)))
    }

    /// The values of the changed fields; a cleared one is `null`.
    pub fn changes(&self) -> Map<String, Value> {
        nested_values(self.groups().filter(|rows| rows.iter().any(Field::is_changed)))
    }

    /// True if all fields are valid; otherwise the first invalid one gets the focus.
    pub fn validate(&mut self, translations: &Translations) -> bool {
        self.commit_addition(self.focus);
        let is_blank = |key: &str| self.fields.iter().filter(|field| field.key == key).all(Field::is_blank);
        let invalid = self.fields.iter().enumerate().find_map(|(index, field)| {
            if field.is_required && is_blank(&field.key) {
                return Some((index, english("this field is required")));
            }
            Some((index, field.parse().err()?))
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

    /// Handles a navigation or editing key. Arrows move by row, and Tab by field.
    pub fn handle_key(&mut self, code: KeyCode) {
        let others = self.rows_of(self.focus).filter(|index| *index != self.focus);
        let taken: Vec<String> = others.map(|index| self.fields[index].text.clone()).collect();
        let Some(field) = self.fields.get_mut(self.focus).filter(|_| !self.is_saving) else {
            return;
        };
        self.error = None;
        let ends_item = matches!(code, KeyCode::Char(',' | '，'))
            && field.kind == FieldKind::List
            && field.cursor.is_none_or(|at| at == field.text.len())
            && !field.text.contains([',', '"']);
        let is_move = matches!(
            code,
            KeyCode::Down | KeyCode::Tab | KeyCode::Up | KeyCode::BackTab | KeyCode::PageUp | KeyCode::PageDown
        );
        if !is_move && !ends_item {
            return field.handle_key(code, &taken);
        }
        field.cursor = None;
        self.commit_addition(self.focus);
        let (count, rows) = (self.fields.len(), self.rows_of(self.focus));
        self.focus = match code {
            KeyCode::Down => (self.focus + 1) % count,
            KeyCode::Up => (self.focus + count - 1) % count,
            KeyCode::Tab => rows.end % count,
            KeyCode::BackTab => self.rows_of((rows.start + count - 1) % count).start,
            KeyCode::PageUp => 0,
            KeyCode::PageDown => count - 1,
            _ => rows.end - 1,
        };
    }

    /// Moves the focus to a row.
    pub fn select(&mut self, index: usize) {
        let (count, end) = (self.fields.len(), self.rows_of(self.focus).end);
        self.commit_addition(self.focus);
        self.fields.iter_mut().for_each(|field| field.cursor = None);
        // The new rows push the later fields down.
        self.focus = index + if index >= end { self.fields.len() - count } else { 0 };
    }

    /// The rows of the field that a row belongs to.
    fn rows_of(&self, index: usize) -> std::ops::Range<usize> {
        let is_sibling = |field: &&Field| self.fields.get(index).is_some_and(|row| row.key == field.key);
        let (before, after) = self.fields.split_at(index.min(self.fields.len()));
        index - before.iter().rev().take_while(is_sibling).count()..index + after.iter().take_while(is_sibling).count()
    }

    /// Turns the input of an "add" row into a list item or map entries. An entry that exists is overwritten.
    fn commit_addition(&mut self, index: usize) {
        let Some(input) = self.fields.get(index).filter(|field| field.part == Part::Add && !field.is_blank()).cloned()
        else {
            return;
        };
        if input.kind.is_list() {
            return self
                .fields
                .splice(index..=index, [input.row(Part::Item).prefill(&input.text), input.row(Part::Add)])
                .for_each(drop);
        }
        for (name, text) in value::pairs(&input.text).unwrap_or_default() {
            let (part, rows) = (Part::Entry(name.to_owned()), self.rows_of(index));
            match self.fields[rows.clone()].iter_mut().find(|field| field.part == part) {
                Some(entry) => text.clone_into(&mut entry.text),
                None => self.fields.insert(rows.end, input.row(part).prefill(text)),
            }
            self.fields[index] = input.row(Part::Add);
        }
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

pub fn capitalised(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().into_iter().flat_map(char::to_uppercase).chain(chars).collect()
}

fn nested_values<'f>(fields: impl Iterator<Item = &'f [Field]>) -> Map<String, Value> {
    let mut values = Map::new();
    for rows in fields {
        insert_at_path(&mut values, &rows[0].key, combined_value(rows));
    }
    values
}

/// The value of a field, from its rows; `null` if they are all empty.
fn combined_value(rows: &[Field]) -> Value {
    let mut combined = Value::Null;
    for row in rows.iter().filter(|row| !row.is_blank()) {
        let value = row.parse().unwrap_or_default();
        match (&row.part, &mut combined) {
            (Part::Entry(name), _) => combined[name] = value,
            (Part::Item, Value::Array(items)) => items.push(value),
            (Part::Item, _) => combined = vec![value].into(),
            (Part::Whole, _) => combined = value,
            (Part::Add, _) => {}
        }
    }
    combined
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
