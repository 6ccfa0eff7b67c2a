//! Configuration forms: their fields, keyboard input and the edit they produce. The cluster supplies the permitted
//! keys and their choices, and validates the result.

pub mod job;
pub mod layout;

use crossterm::event::KeyCode;
use strowger_api::{EditOp, SITE_SPOKEN, SiteEdit, SiteKeyInfo, SiteObject, SiteObjects};

use self::layout::{LOGIN, Layout, NAME, SCHEDULE};
use crate::cli::setting_text;

/// Above the length of any valid value, so that the cluster reports an oversized one.
const VALUE_CHARS_MAX: usize = 4_000;

/// The key that removes the object of a form.
pub const REMOVE: KeyCode = KeyCode::F(8);

/// An input field.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// The site file key, or one of the pseudo-keys in [`layout`].
    pub key: String,
    /// English label.
    pub label: &'static str,
    /// English hint.
    pub hint: &'static str,
    /// Default and choices.
    pub info: SiteKeyInfo,
    /// The current input.
    pub text: String,
    /// The cursor's byte offset; `None` while the whole value is selected, so that typing replaces it.
    pub cursor: Option<usize>,
    original: String,
}

/// An open form.
#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    /// The kind of object.
    pub layout: &'static Layout,
    /// The object as loaded; `None` for a new one.
    pub object: Option<SiteObject>,
    /// The version it was loaded from.
    pub version: u64,
    /// The fields.
    pub fields: Vec<Field>,
    /// Index of the focused field.
    pub focus: usize,
    /// Why the last save failed.
    pub error: Option<String>,
    /// True while a save is in progress.
    pub is_saving: bool,
}

impl Form {
    /// A form for `object`, or for a new one.
    pub fn new(layout: &'static Layout, loaded: &SiteObjects, object: Option<SiteObject>) -> Self {
        let mut fields = Vec::new();
        for &(key, label, hint) in layout.fields {
            let info = loaded.keys.iter().find(|info| info.name == key).cloned();
            let is_pseudo = [NAME, LOGIN].contains(&key) && object.is_none();
            let Some(info) = info.or(is_pseudo.then(SiteKeyInfo::default)) else {
                continue;
            };
            let value = object
                .as_ref()
                .and_then(|object| object.values.get(key))
                .cloned()
                .unwrap_or_default();
            let entries: Vec<(String, String)> = if key == "keys" {
                "1234567890*#"
                    .chars()
                    .map(|digit| {
                        (
                            format!("keys.{digit}"),
                            setting_text(&value[digit.to_string()]),
                        )
                    })
                    .collect()
            } else {
                vec![(key.to_owned(), setting_text(&value))]
            };
            for (key, original) in entries {
                let original = original.trim_start_matches(SITE_SPOKEN).trim().to_owned();
                let is_suggested = object.is_none()
                    && ([SCHEDULE, "extension", "queue", "queues", "otherwise"]
                        .contains(&key.as_str())
                        || layout.section == "campaign" && key == "hours");
                let text = info
                    .choices
                    .first()
                    .filter(|_| is_suggested)
                    .unwrap_or(&original)
                    .clone();
                fields.push(Field {
                    key,
                    label,
                    hint,
                    info: info.clone(),
                    text,
                    cursor: None,
                    original,
                });
            }
        }
        Self {
            layout,
            object,
            version: loaded.version,
            fields,
            focus: 0,
            error: None,
            is_saving: false,
        }
    }

    /// Loads a newer version of the object, and keeps the user's changes.
    pub fn rebase(&mut self, loaded: &SiteObjects) {
        let mut fresh = Self::new(self.layout, loaded, loaded.objects.first().cloned());
        for (new, old) in fresh.fields.iter_mut().zip(&self.fields) {
            // A field that both changed shows the other value, so that it is not overwritten unseen.
            if new.original == old.original {
                new.text.clone_from(&old.text);
            }
        }
        fresh.focus = self.focus;
        *self = fresh;
    }

    /// The input of a field.
    pub fn value(&self, key: &str) -> &str {
        self.fields
            .iter()
            .find(|field| field.key == key)
            .map_or("", |field| field.text.trim())
    }

    /// The object's name.
    pub fn name(&self) -> String {
        match (&self.object, self.value(SCHEDULE)) {
            (Some(object), _) => object.name.clone(),
            (None, "") => self.value(NAME).to_owned(),
            (None, hours) => format!("{hours}:{}", self.value(NAME)),
        }
    }

    /// The edit for the changed fields.
    pub fn edit(&self) -> SiteEdit {
        let changed = self.fields.iter().filter(|field| {
            field.is_changed() && ![NAME, LOGIN, SCHEDULE].contains(&field.key.as_str())
        });
        SiteEdit {
            op: if self.object.is_some() {
                EditOp::Update
            } else {
                EditOp::Create
            },
            section: self.layout.section.to_owned(),
            name: self.name(),
            values: changed
                .map(|field| (field.key.clone(), field.text.as_str().into()))
                .collect(),
        }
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
            _ => return field.key(code),
        };
        field.cursor = None;
    }
}

impl Field {
    /// True if the input differs from the loaded value.
    pub fn is_changed(&self) -> bool {
        self.text.trim() != self.original
    }

    fn key(&mut self, code: KeyCode) {
        let is_list = self.key == "queues";
        match (code, self.cursor) {
            (KeyCode::Left | KeyCode::Right, _) if !self.info.choices.is_empty() => {
                return self.cycle(code == KeyCode::Right, is_list);
            }
            // A comma extends a list.
            (KeyCode::Char(',' | '，'), _) => {}
            (KeyCode::Char(_) | KeyCode::Backspace | KeyCode::Delete, None) => self.text.clear(),
            _ => {}
        }
        let at = self.cursor.unwrap_or(self.text.len());
        let before = at
            - self.text[..at]
                .chars()
                .next_back()
                .map_or(0, char::len_utf8);
        let after = at + self.text[at..].chars().next().map_or(0, char::len_utf8);
        self.cursor = Some(match code {
            KeyCode::Char(letter) if self.text.chars().count() < VALUE_CHARS_MAX => {
                let letter = if letter.is_control() { ' ' } else { letter };
                self.text.insert(at, letter);
                at + letter.len_utf8()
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
        let mut choices: Vec<&str> = self
            .info
            .choices
            .iter()
            .map(String::as_str)
            .filter(|choice| !items.contains(choice))
            .collect();
        if !is_forward {
            choices.reverse();
        }
        let next = choices
            .iter()
            .skip_while(|choice| **choice != current)
            .nth(1);
        items.extend(next.or(choices.first()).copied());
        self.text = items.join(", ");
        self.cursor = None;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn agent(version: u64, name: &str) -> SiteObjects {
        let key =
            |name: &str, choices: &[&str]| json!({ "name": name, "kind": "", "choices": choices });
        let loaded = json!({ "version": version, "keys": [key("name", &[]), key("queues", &["main", "销售"])],
            "objects": [{ "name": "a1", "values": { "name": name, "queues": ["main"] } }] });
        serde_json::from_value(loaded).expect("objects")
    }

    #[test]
    fn only_own_changes_are_sent_after_a_conflict() {
        let loaded = agent(1, "Amy");
        let mut form = Form::new(&layout::ALL[0], &loaded, loaded.objects.first().cloned());
        for code in [
            KeyCode::Char('伟'),
            KeyCode::Left,
            KeyCode::Char('王'),
            KeyCode::Tab,
            KeyCode::Char(','),
            KeyCode::Right,
        ] {
            form.handle_key(code);
        }
        assert_eq!(
            json!(form.edit().values),
            json!({ "name": "王伟", "queues": "main, 销售" })
        );
        form.rebase(&agent(2, "Bob"));
        assert_eq!((form.version, form.value("name")), (2, "Bob"));
        assert_eq!(json!(form.edit().values), json!({ "queues": "main, 销售" }));
    }
}
