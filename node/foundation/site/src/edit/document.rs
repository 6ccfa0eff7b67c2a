//! Comment-preserving operations on a TOML document, with JSON as the value type.

use serde_json::Value as Json;
use strowger_platform::operator_error::OperatorError;
use toml_edit::{ArrayOfTables, DocumentMut, Item, RawString, Table, TableLike, Value};

use super::{Values, invalid};

pub(super) fn to_json(item: &Item) -> Json {
    let object = |table: &dyn TableLike| Json::Object(values(table).into_iter().collect());
    match item {
        Item::None => Json::Null,
        Item::Table(table) => object(table),
        Item::ArrayOfTables(tables) => tables.iter().map(|table| object(table)).collect(),
        Item::Value(Value::InlineTable(table)) => object(table),
        Item::Value(Value::Array(items)) => items.iter().map(|item| to_json(&Item::Value(item.clone()))).collect(),
        Item::Value(Value::String(text)) => text.value().as_str().into(),
        Item::Value(Value::Integer(number)) => (*number.value()).into(),
        Item::Value(Value::Float(number)) => (*number.value()).into(),
        Item::Value(Value::Boolean(flag)) => (*flag.value()).into(),
        Item::Value(Value::Datetime(date)) => date.value().to_string().into(),
    }
}

fn to_toml(value: &Json) -> Value {
    match value {
        Json::Null => "".into(),
        Json::Bool(flag) => (*flag).into(),
        Json::Number(number) => number.as_i64().map_or_else(|| number.as_f64().unwrap_or(f64::NAN).into(), Value::from),
        Json::String(text) => text.into(),
        Json::Array(items) => items.iter().map(to_toml).collect(),
        Json::Object(table) => table.iter().map(|(key, value)| (key.as_str(), to_toml(value))).collect(),
    }
}

pub(super) fn values(table: &dyn TableLike) -> Values {
    table.iter().map(|(key, item)| (key.to_owned(), to_json(item))).collect()
}

/// The tables of a section, as written.
pub(super) fn entries(document: &DocumentMut, section: &str) -> Vec<Values> {
    let tables = match document.get(section).map(to_json) {
        Some(Json::Array(tables)) => tables,
        other => other.into_iter().collect(),
    };
    tables.into_iter().filter_map(|table| serde_json::from_value(table).ok()).collect()
}

/// A `[[section]]`, which is created or converted from inline form if necessary.
pub(super) fn tables<'d>(document: &'d mut DocumentMut, section: &str) -> Result<&'d mut ArrayOfTables, OperatorError> {
    if !document.contains_array_of_tables(section) {
        let comments = comments_of(document, section);
        let inline = document.remove(section).unwrap_or_default();
        let mut tables = inline.into_array_of_tables().unwrap_or_default();
        if let Some(first) = tables.get_mut(0) {
            add_comments(first, &comments);
        }
        document.insert(section, Item::ArrayOfTables(tables));
    }
    document.get_mut(section).and_then(Item::as_array_of_tables_mut).ok_or_else(|| malformed(section))
}

/// A `[section]`, which is created or converted from inline form if necessary.
pub(super) fn singleton<'d>(document: &'d mut DocumentMut, section: &str) -> Option<&'d mut Table> {
    if !document.contains_table(section) {
        let comments = comments_of(document, section);
        let mut table = document.remove(section).unwrap_or_default().into_table().unwrap_or_default();
        add_comments(&mut table, &comments);
        document.insert(section, Item::Table(table));
    }
    document.get_mut(section)?.as_table_mut()
}

pub(super) fn malformed(section: &str) -> OperatorError {
    invalid(format!("section `{section}` cannot be edited by name"), "edit the site file and use `strowger site apply`")
}

/// Adds a table after the section's last one, and returns its index.
pub(super) fn append(document: &mut DocumentMut, section: &str, mut table: Table) -> Result<usize, OperatorError> {
    let tables = tables(document, section)?;
    if tables.is_empty() {
        table.set_position(Some(isize::MAX));
    }
    tables.push(table);
    Ok(tables.len() - 1)
}

/// Removes a table. The comments above it stay, since they may introduce a whole group.
pub(super) fn remove(document: &mut DocumentMut, section: &str, index: usize) -> Result<(), OperatorError> {
    let removed = tables(document, section)?.remove(index);
    let comments = raw(removed.decor().prefix());
    if !comments.contains('#') {
        return Ok(());
    }
    let all = document.iter_mut().flat_map(|(_, item)| match item {
        Item::Table(table) => vec![table],
        Item::ArrayOfTables(tables) => tables.iter_mut().collect(),
        Item::None | Item::Value(_) => Vec::new(),
    });
    let next = all.filter(|table| table.position() > removed.position()).min_by_key(|table| table.position());
    if let Some(next) = next {
        let prefix = format!("{comments}{}", raw(next.decor().prefix()));
        next.decor_mut().set_prefix(prefix);
    } else {
        let trailing = format!("{comments}{}", raw(Some(document.trailing())));
        document.set_trailing(trailing);
    }
    Ok(())
}

/// A table with the same keys in the same order, without comments or a position.
pub(super) fn clone_bare(table: &Table) -> Table {
    table.iter().map(|(key, item)| (key, to_toml(&to_json(item)))).collect()
}

/// Sets a key, or removes it for `null`. The comments of a removed key move above the table.
pub(super) fn set(table: &mut Table, key: &str, value: &Json) {
    if value.is_null() {
        let comments = comments_of(table, key);
        add_comments(table, &comments);
    }
    update(table, key, value);
}

fn update(table: &mut dyn TableLike, key: &str, value: &Json) {
    if value.is_null() {
        table.remove(key);
        return;
    }
    let Some(item) = table.get_mut(key) else {
        table.insert(key, Item::Value(to_toml(value)));
        return;
    };
    if to_json(item) == *value {
        return;
    }
    if let (Some(old), Json::Object(new)) = (item.as_table_like_mut(), value) {
        for key in values(old).keys().chain(new.keys()) {
            update(old, key, new.get(key).unwrap_or(&Json::Null));
        }
        if let Some(inline) = item.as_inline_table_mut().filter(|inline| !inline.to_string().contains('\n')) {
            inline.fmt();
        }
        return;
    }
    let mut new = to_toml(value);
    if let Some(old) = item.as_value() {
        *new.decor_mut() = old.decor().clone();
    }
    if let (Some(old), Some(new)) = (item.as_array(), new.as_array_mut()) {
        preserve_layout(old, new);
    }
    *item = Item::Value(new);
}

/// Copies the line breaks and comments of a multi-line array to its replacement, matching items by position.
fn preserve_layout(old: &toml_edit::Array, new: &mut toml_edit::Array) {
    if !old.to_string().contains('\n') {
        return;
    }
    let mut trailing = String::new();
    for (index, item) in old.iter().enumerate() {
        if let Some(successor) = new.get_mut(index) {
            *successor.decor_mut() = item.decor().clone();
        } else {
            let decor = [raw(item.decor().prefix()), raw(item.decor().suffix())];
            trailing.extend(decor.into_iter().filter(|text| text.contains('#')));
        }
    }
    trailing.push_str(raw(Some(old.trailing())));
    match new.get_mut(old.len()) {
        Some(added) => added.decor_mut().set_prefix(format!("{trailing}  ")),
        None => new.set_trailing(trailing),
    }
    new.set_trailing_comma(old.trailing_comma());
}

/// The comment lines above and beside a key, and between the items of its array.
fn comments_of(table: &Table, key: &str) -> String {
    let mut decor = vec![table.key(key).and_then(|key| key.leaf_decor().prefix())];
    if let Some(value) = table.get(key).and_then(Item::as_value) {
        if let Some(items) = value.as_array() {
            decor.extend(items.iter().flat_map(|item| [item.decor().prefix(), item.decor().suffix()]));
            decor.push(Some(items.trailing()));
        }
        decor.push(value.decor().suffix());
    }
    let lines = decor.into_iter().flat_map(|text| raw(text).lines()).map(str::trim);
    lines.filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect()
}

fn add_comments(table: &mut Table, comments: &str) {
    if !comments.is_empty() {
        let prefix = format!("{}{comments}", raw(table.decor().prefix()));
        table.decor_mut().set_prefix(prefix);
    }
}

fn raw(text: Option<&RawString>) -> &str {
    text.and_then(RawString::as_str).unwrap_or_default()
}
