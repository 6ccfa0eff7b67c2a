//! Custom SQL functions. The internal ones are not registered while a statement is validated, so only the views can
//! call them, not user SQL.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::{Connection, Result};
use serde_json::Value;
use strowger_platform::masking::{HIDDEN, Mask};

use super::{Masking, NameRanges};

/// A Unicode noncharacter that separates a masked value from its tag. The tag is a hash of the original value under a
/// per-query key, so that joins and grouping still distinguish masked values.
const TAG: char = '\u{fdd0}';
const TAG_DIGITS: usize = 16;

pub(super) fn flags() -> FunctionFlags {
    FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC
}

/// Adds `local_time()`. Like SQLite's date functions, it returns NULL for an invalid time.
pub(super) fn add_public(db: &Connection, timezone: &str) -> Result<()> {
    let zone = TimeZone::get(timezone).unwrap_or(TimeZone::UTC);
    add_text_function(db, "local_time", move |text| {
        let utc = || Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
        let instant = text.parse().ok().or_else(utc)?;
        Some(zone.to_datetime(instant).strftime("%Y-%m-%d %H:%M:%S").to_string())
    })
}

pub(super) fn add_internal(db: &Connection, sets: Vec<NameRanges>, masking: &Masking) -> Result<()> {
    let sets = Arc::new(sets);
    for (name, needs_all) in [("_any", false), ("_all", true)] {
        let sets = Arc::clone(&sets);
        db.create_scalar_function(name, -1, flags(), move |context| {
            Ok(is_in_scope(context, &sets, needs_all) == Some(true))
        })?;
    }
    let key = RandomState::new();
    for (name, json_name, redacts_all) in [("_mask", "_mask_json", false), ("_hide", "_hide_json", true)] {
        let masker = Masker { masking: masking.clone(), redacts_all };
        let (json_masker, key) = (masker.clone(), key.clone());
        add_text_function(db, name, move |text| {
            let masked = masker.text(text);
            Some(if masked == text { masked } else { format!("{masked}{TAG}{:0TAG_DIGITS$x}", key.hash_one(text)) })
        })?;
        add_text_function(db, json_name, move |text| {
            let mut value = serde_json::from_str(text).ok()?;
            json_masker.json(&mut value);
            Some(value.to_string())
        })?;
    }
    Ok(())
}

/// A result's text without the tags of masked values.
pub(super) fn strip_tags(text: &str) -> String {
    let mut parts = text.split(TAG);
    let mut stripped = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let digits = part.bytes().take(TAG_DIGITS).take_while(u8::is_ascii_hexdigit).count();
        stripped.push_str(&part[digits..]);
    }
    stripped
}

fn add_text_function(
    db: &Connection,
    name: &str,
    function: impl Fn(&str) -> Option<String> + Send + 'static,
) -> Result<()> {
    db.create_scalar_function(name, 1, flags(), move |context| Ok(context.get_raw(0).as_str().ok().and_then(&function)))
}

/// Implements `_any` and `_all`. The SQL arguments are an index into `sets`, comma-separated names, an id or time, and
/// optionally the inclusive end of a time span.
fn is_in_scope(context: &Context<'_>, sets: &[NameRanges], needs_all: bool) -> Option<bool> {
    let number = |index| u64::try_from(context.get_raw(index).as_i64().ok()?).ok();
    let set = sets.get(usize::try_from(number(0)?).ok()?)?;
    let (first, last) = (number(2)?, number(context.len() - 1)?);
    let mut names = context.get_raw(1).as_str().unwrap_or_default().split_terminator(',');
    let is_covered = |name: &str| set.covers(name, first, last);
    Some(if needs_all { names.all(is_covered) } else { names.any(is_covered) })
}

#[derive(Clone)]
struct Masker {
    masking: Masking,
    redacts_all: bool,
}

impl Masker {
    fn text(&self, text: &str) -> String {
        if self.redacts_all && !text.is_empty() {
            return HIDDEN.to_owned();
        }
        if self.masking.own_numbers.contains(text) {
            return text.to_owned();
        }
        let without_numbers = Mask::new(self.masking.numbers, None).redact_text(text);
        let mask_local_part = |word: &str| match word.rsplit_once('@') {
            Some((_, domain)) => format!("{HIDDEN}@{domain}"),
            None => word.to_owned(),
        };
        without_numbers.split_inclusive(' ').map(mask_local_part).collect()
    }

    fn json(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.json(item)),
            Value::Object(fields) => fields.values_mut().for_each(|item| self.json(item)),
            Value::Number(_) | Value::Bool(_) if self.redacts_all => *value = HIDDEN.into(),
            Value::Number(_) | Value::Bool(_) | Value::Null => {}
        }
    }
}
