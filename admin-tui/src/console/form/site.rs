//! Forms for site file sections, derived from the keys that the cluster lists, and the edits that they produce.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use strowger_api::{
    EditOp, SITE_SECRET_KEYS, SITE_TTS_PREFIX, SiteEdit, SiteEdits, SiteKeyInfo, SiteObject, SiteObjects, SiteSection,
};

use super::layout::{self, LOGIN, NAME, SCHEDULE};
use super::{Field, FieldKind, Form, Purpose, capitalised, label};
use crate::cli::{edit_request, setting_text};
use crate::console::i18n::{Translations, english};
use crate::error::Failure;

const SECRET_HINT: &str = english("Type or paste the secret. It is stored encrypted and never shown.");

/// Optional keys that are prefilled with their first choice in a new object.
const SUGGESTED: [(&str, &str); 7] = [
    ("agent", "extension"),
    ("agent", "queues"),
    ("campaign", "hours"),
    ("campaign", "queue"),
    ("holiday", SCHEDULE),
    ("menu", "otherwise"),
    ("route", "trunk"),
];

/// The configuration object behind a form.
#[derive(Clone, Debug, PartialEq)]
pub struct SiteForm {
    pub section: SiteSection,
    /// The object as loaded; `None` for a new one.
    pub object: Option<SiteObject>,
    /// The version it was loaded from.
    pub version: u64,
}

/// A default section description, for nodes of the previous release, which do not send one.
pub fn assumed_section(name: &str) -> SiteSection {
    SiteSection {
        name: name.to_owned(),
        singleton: false,
        can_add: true,
        can_remove: true,
        name_key: Some(SiteKeyInfo { required: true, ..SiteKeyInfo::default() }),
    }
}

/// The form for the first loaded object, or for a new one if there is none.
pub fn form(loaded: &SiteObjects, translations: &Translations) -> Form {
    let site =
        SiteForm { section: loaded.section.clone(), object: loaded.objects.first().cloned(), version: loaded.version };
    let section = loaded.section.name.as_str();
    let leading = layout::for_section(section).map_or(&[][..], |layout| layout.fields);
    let login = SiteKeyInfo::default();
    let mut keys: Vec<(&str, &SiteKeyInfo)> = loaded.keys.iter().map(|info| (info.name.as_str(), info)).collect();
    if site.object.is_none() {
        keys.extend(loaded.section.name_key.as_ref().map(|info| (NAME, info)));
        keys.extend((section == "agent").then_some((LOGIN, &login)));
    }
    keys.sort_by_key(|(key, info)| {
        let position = leading.iter().position(|field| field.0 == *key);
        (*key != NAME, position.unwrap_or(usize::MAX), !info.required, info.alternatives.is_empty())
    });
    let mut fields = Vec::new();
    for (key, info) in keys {
        let mut field = site.field(key, info, translations);
        if let Some(&(_, label, hint)) = leading.iter().find(|field| field.0 == key) {
            label.clone_into(&mut field.label);
            if !hint.is_empty() {
                field = field.hint(hint);
            }
        }
        if (section, key) == ("menu", "keys") {
            fields.extend("1234567890*#".chars().map(|digit| {
                let label = format!("{} {digit}", translations.translate(&field.label));
                Field::new(&format!("keys.{digit}"), &label, FieldKind::Text)
                    .choices(info.choices.clone())
                    .value(&site.stored(key)[digit.to_string()])
            }));
        } else {
            fields.push(field);
        }
    }
    let kind = layout::title(section, translations);
    let title = match &site.object {
        Some(object) => format!("{kind} {}", object.name).trim_end().to_owned(),
        None => translations.format("New: {kind}", &[("kind", &kind)]),
    };
    Form::new(title, fields, Purpose::Site(Box::new(site)))
}

/// Loads a newer version of a form's object, and keeps the user's changes.
pub fn rebase(stale: &mut Form, loaded: &SiteObjects, translations: &Translations) {
    let mut fresh = form(loaded, translations);
    for new in &mut fresh.fields {
        // If the field was also changed on the server, show the server's value, so that the user does not unknowingly
        // overwrite it.
        if let Some(old) = stale.fields.iter().find(|old| old.key == new.key && old.original == new.original) {
            new.text.clone_from(&old.text);
        }
    }
    fresh.focus = stale.focus.min(fresh.fields.len().saturating_sub(1));
    *stale = fresh;
}

/// True for a key whose value is not displayed.
pub fn is_secret(key: &str) -> bool {
    SITE_SECRET_KEYS.contains(&key) || key == "pin" || key.ends_with("_pin")
}

impl SiteForm {
    pub fn is_removable(&self) -> bool {
        self.object.is_some() && self.section.can_remove
    }

    pub fn name(&self, form: &Form) -> String {
        match (&self.object, form.value(SCHEDULE)) {
            (Some(object), _) => object.name.clone(),
            (None, "") => form.value(NAME).to_owned(),
            (None, hours) => format!("{hours}:{}", form.value(NAME)),
        }
    }

    /// Builds the edit request for the changed fields, attaching any local files that they reference. A secret typed
    /// into the form is also sent as a file.
    pub fn request(&self, form: &Form) -> Result<SiteEdits, Failure> {
        let (secrets, plain): (Vec<&Field>, Vec<&Field>) = form
            .fields
            .iter()
            .filter(|field| field.is_changed() && ![NAME, LOGIN, SCHEDULE].contains(&field.key.as_str()))
            .partition(|field| SITE_SECRET_KEYS.contains(&field.key.as_str()) && !field.text.trim().is_empty());
        let mut request = edit_request(vec![SiteEdit {
            op: if self.object.is_some() { EditOp::Update } else { EditOp::Create },
            section: self.section.name.clone(),
            name: self.name(form),
            values: plain.iter().map(|field| (field.key.clone(), field.text.as_str().into())).collect(),
        }])?;
        for edit in &mut request.edits {
            for field in &secrets {
                // Use a file name unique to this object and key, because other objects may share the previous file.
                let owner = blake3::hash(format!("{} {}", edit.name, field.key).as_bytes()).to_hex();
                let path = format!("{}-{:.12}.secret", edit.section, owner.as_str());
                request.attachments.insert(path.clone(), STANDARD.encode(&field.text));
                edit.values.insert(field.key.clone(), path.into());
            }
        }
        Ok(request)
    }

    fn stored(&self, key: &str) -> &Value {
        self.object.as_ref().and_then(|object| object.values.get(key)).unwrap_or(&Value::Null)
    }

    fn field(&self, key: &str, info: &SiteKeyInfo, translations: &Translations) -> Field {
        let (section, name) = (self.section.name.as_str(), info.name.as_str());
        let is_secret_file = SITE_SECRET_KEYS.contains(&key);
        let english = label(if is_secret_file { name.trim_end_matches("_file") } else { name });
        let translated =
            translations.find(&format!("key.{section}.{name}")).or_else(|| translations.find(&format!("key.{name}")));
        let mut text = input_text(self.stored(key));
        if info.kind == "audio" {
            text = text.trim_start_matches(SITE_TTS_PREFIX).trim().to_owned();
        }
        let mut field = Field::new(key, translated.unwrap_or(&english), FieldKind::Text)
            .hint(&if is_secret_file { SECRET_HINT.to_owned() } else { hint(info, translations) })
            .choices(info.choices.clone())
            .default_text(info.default.as_deref().unwrap_or_default())
            .required(info.required)
            .value(&text.into());
        if is_secret(key) {
            field.kind = FieldKind::Secret;
        } else if info.kind == "list of strings" {
            field.kind = FieldKind::List;
        }
        let is_suggested = self.object.is_none() && (info.required || SUGGESTED.contains(&(section, key)));
        match info.choices.first().filter(|_| is_suggested) {
            Some(first) => field.prefill(first),
            None => field,
        }
    }
}

/// Builds a field's hint: the key's description without Markdown, followed by an example in the form's input syntax.
fn hint(info: &SiteKeyInfo, translations: &Translations) -> String {
    if info.description.is_empty() {
        return String::new();
    }
    let mut text = capitalised(&info.description).replace('`', "");
    while let Some((before, link)) = text.split_once("](")
        && let Some((before, title)) = before.rsplit_once('[')
        && let Some((_, after)) = link.split_once(')')
    {
        text = format!("{before}{title}{after}");
    }
    if !info.choices.is_empty() {
        return format!("{text}.");
    }
    let example = toml::from_str::<Value>(&format!("value = {}", info.example));
    let example = example.map_or_else(|_| info.example.clone(), |table| input_text(&table["value"]));
    format!("{text}. {}", translations.format("Example: {value}", &[("value", &example)]))
}

/// Formats a value for editing: in the plain, comma-separated notation, or as TOML if the cluster would parse that
/// notation as a different value.
pub(super) fn input_text(value: &Value) -> String {
    let is_plain = |text: &str| {
        !text.is_empty() && text.trim() == text && !text.starts_with(['"', '\'']) && crate::text::sanitise(text) == text
    };
    let is_item =
        |text: &str| is_plain(text) && !text.starts_with(['[', '{']) && !text.contains([',', '，', '、', '"']);
    let is_short = match value {
        Value::String(text) => is_plain(text),
        Value::Array(items) => !items.is_empty() && items.iter().all(|item| item.as_str().is_some_and(is_item)),
        Value::Object(table) => table.iter().all(|(key, item)| {
            let is_text = item.as_str().is_some_and(|text| is_item(text) && text.parse::<i64>().is_err());
            is_item(key) && !key.contains('=') && (is_text || item.is_i64())
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) => true,
    };
    if is_short { setting_text(value) } else { inline_toml(value) }
}

fn inline_toml(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(inline_toml).collect::<Vec<_>>().join(", ")),
        Value::Object(table) => {
            let entries = table.iter().map(|(key, item)| {
                let is_bare = key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
                let key = if is_bare { key.clone() } else { inline_toml(&key.as_str().into()) };
                format!("{key} = {}", inline_toml(item))
            });
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
        scalar => crate::text::sanitise_json(&scalar.to_string()),
    }
}
