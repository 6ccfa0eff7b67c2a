//! A form's input field: editing, and conversion between text and JSON.

use crossterm::event::KeyCode;
use serde_json::Value;

use crate::console::i18n::english;

/// Maximum input length. It exceeds that of any valid value, so that an oversized value is rejected by the cluster
/// rather than truncated here.
const VALUE_CHARS_MAX: usize = 65_536;

/// How a field's text is converted to JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FieldKind {
    #[default]
    Text,
    /// A string that is drawn masked.
    Secret,
    Integer,
    Number,
    Bool,
    /// Comma-separated strings, or a JSON array.
    List,
    /// Comma-separated `key=value` pairs, or a JSON object.
    Map,
    Json,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Field {
    /// The field's key; `a.b` addresses a nested value.
    pub key: String,
    /// The label, translated when drawn.
    pub label: String,
    /// The hint, translated when drawn.
    pub hint: String,
    pub kind: FieldKind,
    /// Valid or suggested values.
    pub choices: Vec<String>,
    /// The default, shown as a placeholder while the field is empty.
    pub default_text: String,
    pub is_required: bool,
    /// The current input.
    pub text: String,
    /// The cursor's byte offset; `None` while the whole value is selected, so that typing replaces it.
    pub cursor: Option<usize>,
    pub(super) original: String,
}

impl Field {
    /// An empty, optional field.
    pub fn new(key: &str, label: &str, kind: FieldKind) -> Self {
        let flags = ["true", "false"].into_iter().filter(|_| kind == FieldKind::Bool);
        Self {
            key: key.to_owned(),
            label: label.to_owned(),
            kind,
            choices: flags.map(str::to_owned).collect(),
            ..Self::default()
        }
    }

    pub fn hint(mut self, hint: &str) -> Self {
        hint.clone_into(&mut self.hint);
        self
    }

    /// Sets the choices, unless there are none.
    pub fn choices(mut self, choices: Vec<String>) -> Self {
        if !choices.is_empty() {
            self.choices = choices;
        }
        self
    }

    /// Sets the placeholder.
    pub fn default_text(mut self, text: &str) -> Self {
        text.clone_into(&mut self.default_text);
        self
    }

    pub fn required(mut self, is_required: bool) -> Self {
        self.is_required = is_required;
        self
    }

    /// Sets the stored value. It is shown as JSON if the comma-separated notation would not parse back to the same
    /// value.
    pub fn value(mut self, value: &Value) -> Self {
        self.text = match value {
            Value::String(text) => text.clone(),
            other => crate::cli::setting_text(other),
        };
        let is_structured = matches!(self.kind, FieldKind::List | FieldKind::Map | FieldKind::Json);
        if is_structured && !self.text.is_empty() && self.parse().as_ref() != Ok(value) {
            self.text = value.to_string();
        }
        self.original = self.text.trim().to_owned();
        self
    }

    /// Prefills the input. Unlike a stored value, the text counts as a change.
    pub fn prefill(mut self, text: &str) -> Self {
        text.clone_into(&mut self.text);
        self
    }

    /// True if the input differs from the stored value.
    pub fn is_changed(&self) -> bool {
        self.text.trim() != self.original
    }

    /// The typed value, `null` if empty, or an English error.
    pub(super) fn parse(&self) -> Result<Value, &'static str> {
        let text = self.text.trim();
        let items = text.split([',', '，']).map(str::trim).filter(|item| !item.is_empty());
        let json = || serde_json::from_str::<Value>(text).map_err(|_| english("enter valid JSON"));
        match self.kind {
            _ if text.is_empty() => Ok(Value::Null),
            FieldKind::Text => Ok(text.into()),
            FieldKind::Secret => Ok(self.text.as_str().into()),
            FieldKind::Integer => text.parse::<i64>().map(Value::from).map_err(|_| english("enter an integer")),
            FieldKind::Number => json().ok().filter(Value::is_number).ok_or(english("enter a number")),
            FieldKind::Bool => text.parse::<bool>().map(Value::from).map_err(|_| english("enter true or false")),
            FieldKind::List if !text.starts_with('[') => Ok(items.collect()),
            FieldKind::Map if !text.starts_with('{') => items
                .map(|item| item.split_once('=').map(|(key, value)| (key.trim(), value.trim())))
                .collect::<Option<Value>>()
                .ok_or(english("enter key=value pairs, separated by commas")),
            FieldKind::List | FieldKind::Map | FieldKind::Json => json(),
        }
    }

    pub(super) fn handle_key(&mut self, code: KeyCode) {
        let is_list = self.kind == FieldKind::List;
        match (code, self.cursor) {
            (KeyCode::Left | KeyCode::Right, _) if !self.choices.is_empty() => {
                return self.cycle(code == KeyCode::Right, is_list);
            }
            // A comma extends a list.
            (KeyCode::Char(',' | '，'), _) if self.kind != FieldKind::Secret => {}
            // A stored secret is not loaded, so it can only be replaced.
            (KeyCode::Left | KeyCode::Right | KeyCode::Home | KeyCode::End, None) if self.kind == FieldKind::Secret => {
                return;
            }
            (KeyCode::Char(_) | KeyCode::Backspace | KeyCode::Delete, None) => self.text.clear(),
            (KeyCode::Left | KeyCode::Right | KeyCode::Home | KeyCode::End, _) | (_, Some(_)) => {}
            (_, None) => return,
        }
        let at = self.cursor.unwrap_or(self.text.len());
        let before = at - self.text[..at].chars().next_back().map_or(0, char::len_utf8);
        let after = at + self.text[at..].chars().next().map_or(0, char::len_utf8);
        self.cursor = Some(match code {
            KeyCode::Char(c) if self.text.chars().count() < VALUE_CHARS_MAX => {
                let c = if c.is_control() { ' ' } else { c };
                self.text.insert(at, c);
                at + c.len_utf8()
            }
            KeyCode::Backspace => {
                self.text.replace_range(before..at, "");
                before
            }
            KeyCode::Delete => {
                self.text.replace_range(at..after, "");
                at
            }
            KeyCode::Left => before,
            KeyCode::Right => after,
            KeyCode::Home => 0,
            KeyCode::End => self.text.len(),
            _ => at,
        });
    }

    /// Replaces the value, or the last item of a list, with the next choice.
    fn cycle(&mut self, is_forward: bool, is_list: bool) {
        let mut items: Vec<&str> = self.text.split([',', '，']).map(str::trim).collect();
        let current = items.pop().unwrap_or_default();
        items.retain(|_| is_list);
        let mut choices: Vec<&str> =
            self.choices.iter().map(String::as_str).filter(|choice| !items.contains(choice)).collect();
        if !is_forward {
            choices.reverse();
        }
        let next = choices.iter().skip_while(|choice| **choice != current).nth(1);
        items.extend(next.or(choices.first()).copied());
        self.text = items.join(", ");
        self.cursor = None;
    }
}
