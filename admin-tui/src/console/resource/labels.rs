//! Labels of operations and fields. Translations have the keys `api TITLE`, `field LABEL`, `state NAME` and
//! `value FIELD VALUE`.

use super::catalogue::Entry;
use super::schema::Property;
use crate::console::form;
use crate::console::i18n::Translations;

pub fn title<'a>(entry: &'a Entry, translations: &'a Translations) -> &'a str {
    translations.find(&format!("api {}", entry.title)).unwrap_or_else(|| translations.translate(&entry.title))
}

pub fn field(name: &str, translations: &Translations) -> String {
    translated(&english(name), translations)
}

/// Like [`field`], but distinguishes `why` from `reason` when a row has both.
pub fn field_in_row<'n>(
    name: &str,
    mut fields: impl Iterator<Item = &'n String>,
    translations: &Translations,
) -> String {
    let is_cause = name == "why" && fields.any(|field| field == "reason");
    field(if is_cause { "cause" } else { name }, translations)
}

pub fn input(input: &Property, translations: &Translations) -> String {
    let label = match input.name.as_str() {
        "on" => "Enabled".to_owned(),
        "at" if input.is_required => "Extension".to_owned(),
        "at_ms" => "Offset (ms)".to_owned(),
        name => {
            english(name.strip_suffix("_s").filter(|stem| ["delay", "ring", "timeout"].contains(stem)).unwrap_or(name))
        }
    };
    translated(&label, translations)
}

/// Translates a state. The `state NAME` key is tried first, because the translation of the bare word is often too
/// specific: that of "paused" refers to agents.
pub fn state(name: &str, translations: &Translations) -> String {
    let name = name.replace('_', " ");
    translations.find(&format!("state {name}")).unwrap_or_else(|| translations.translate(&name)).to_owned()
}

/// The translation of a field's enumerated value; any other text is unchanged.
pub fn value<'a>(field: &str, value: &'a str, translations: &'a Translations) -> &'a str {
    translations.find(&format!("value {field} {value}")).unwrap_or(value)
}

/// The label of a path's `{name}` or `{id}`, such as Campaign for `/v1/campaigns/{name}`.
pub fn path_subject(entry: &Entry, input: &Property, translations: &Translations) -> Option<String> {
    let (before, _) = entry.operation.path.split_once(&format!("/{{{}}}", input.name))?;
    let noun = before.rsplit('/').next()?.strip_suffix('s')?;
    super::rows::linked_kind(noun).map(|_| field(noun, translations)).filter(|_| entry.table.is_some())
}

fn translated(label: &str, translations: &Translations) -> String {
    translations.find(&format!("field {label}")).unwrap_or_else(|| translations.translate(label)).to_owned()
}

/// A field's English label, without the unit that its formatted value shows.
pub fn english(name: &str) -> String {
    let stem = ["_at", "_ms", "_permille"].into_iter().find_map(|unit| name.strip_suffix(unit));
    form::label(match name {
        "aht_ms" => "AHT",
        "anew" => "replace",
        "asa_ms" => "ASA",
        "at" | "from_at" | "left_at" => "time",
        "began_at" => "started",
        "by_s" | "for_s" | "ttl_s" => "duration",
        "do_not_disturb" => "DND",
        "held" => "legal_hold",
        "kind" => "type",
        "most" => "maximum",
        "next_at" => "next_attempt",
        "of" => "scope",
        "on" => "target",
        "q" => "search",
        "sure" => "force",
        "texts" | "what" => "description",
        "totp" => "TOTP",
        "why" => "reason",
        _ => stem.unwrap_or(name),
    })
}

pub fn is_time(name: &str) -> bool {
    name.ends_with("_at") || matches!(name, "at" | "start" | "end")
}
