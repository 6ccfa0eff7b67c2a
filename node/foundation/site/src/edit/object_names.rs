//! Object names: which objects a table defines, and how one is split out of a range or date list.

use std::collections::BTreeSet;

use jiff::civil::Date;
use serde_json::Value;
use strowger_dialplan::numbering;
use strowger_model::ids::{ClientName, QueueName};
use strowger_model::site::Site;
use strowger_platform::operator_error::OperatorError;
use toml_edit::{ArrayOfTables, Table};

use super::schema::Section;
use super::{Values, document, invalid, string, strings};
use crate::range;

/// Checks the form of a requested name, and strips the punctuation from a phone number.
pub(super) fn normalise(section: &Section, name: &str) -> Result<String, OperatorError> {
    let kind = section.name;
    if !section.is_list && !name.is_empty() {
        return Err(invalid(format!("[{kind}] takes no name"), &format!("use {kind}.KEY")));
    }
    if section.is_list && name.is_empty() && !section.allows_unnamed() {
        return Err(invalid(format!("the {kind} name is missing"), &format!("use {kind}.NAME.KEY")));
    }
    if kind == "holiday" && !name.contains(':') {
        return Err(invalid(format!("invalid holiday {name:?}"), "use HOURS:DATE, such as office:2027-01-01"));
    }
    Ok(canonical(section, name))
}

fn canonical(section: &Section, name: &str) -> String {
    let digits = numbering::strip_separators(name).filter(|digits| section.name == "number" && !digits.is_empty());
    digits.unwrap_or_else(|| name.to_owned())
}

/// The names of the objects that a table defines, excluding the rows of an extension table.
pub(super) fn names(section: &Section, values: &Values) -> Vec<String> {
    if !section.is_list {
        return vec![String::new()];
    }
    if section.name == "holiday" {
        let hours = string(values, "hours").unwrap_or_default();
        let dates = strings(values.get("date").or(values.get("file")));
        return dates.iter().map(|date| format!("{hours}:{date}")).collect();
    }
    if matches!(section.name, "outcome" | "contact")
        && let Some((client, name)) = string(values, "client").zip(string(values, "name"))
    {
        return vec![format!("{client}:{name}")];
    }
    match section.identity_keys().iter().find_map(|key| Some((*key, string(values, key)?))) {
        None | Some(("file", _)) => Vec::new(),
        Some(("range" | "extension", text)) => range::expand(text).unwrap_or_default(),
        Some((_, name)) => vec![canonical(section, name)],
    }
}

/// Names each table of a section in which names are optional. A table keeps its own name if that is unique, and is
/// otherwise named `#POSITION`.
pub(super) fn unique_names(section: &Section, entries: &[Values]) -> Vec<String> {
    let mut taken = BTreeSet::from([String::new()]);
    let unique = entries.iter().enumerate().map(|(index, values)| {
        let name = names(section, values).pop().filter(|name| taken.insert(name.clone()));
        name.unwrap_or_else(|| format!("#{}", index + 1))
    });
    unique.collect()
}

/// Sets the keys that identify a new table, based on the object's `name`.
pub(super) fn assign(section: &Section, table: &mut Table, name: &str, site: &Site) {
    let mut set = |key: &str, text: &str| document::set(table, key, &text.into());
    match (section.name, name.split_once(':')) {
        ("holiday", Some((hours, date))) => {
            set("hours", hours);
            set("date", date);
        }
        ("outcome" | "contact", Some((client, name))) if site.clients.contains_key(&ClientName::from(client)) => {
            set("name", name);
            set("client", client);
        }
        ("route", _) if name.chars().all(|digit| digit.is_ascii_digit() || digit == '+') => set("prefix", name),
        ("mailbox", _) if site.queues.contains_key(&QueueName::from(name)) => set("queue", name),
        ("faq", _) if name.is_empty() => {}
        _ => {
            if let Some(key) = section.identity_keys().first() {
                set(key, name);
            }
        }
    }
}

/// Splits table `index`, which defines all of `names`, so that `names[member]` gets its own table, and returns that
/// table's index. The order of the objects is preserved, because the `linear` ring strategy depends on it.
pub(super) fn split(
    section: &Section,
    tables: &mut ArrayOfTables,
    index: usize,
    names: &[String],
    member: usize,
) -> usize {
    let original = tables.remove(index);
    let copy = document::clone_bare(&original);
    let parts = [&names[..member], &names[member..=member], &names[member + 1..]];
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    let member_index = index + usize::from(member > 0);
    for ((part, mut table), at) in parts.zip([original, copy.clone(), copy]).zip(index..) {
        let range = Value::from(range::collapse(part.iter().map(String::as_str)).concat());
        match (section.name, section.identity_keys()) {
            ("holiday", _) => {
                let dates = part.iter().filter_map(|name| Some(name.split_once(':')?.1));
                document::set(&mut table, "date", &dates.collect());
            }
            ("mailbox", _) => document::set(&mut table, "extension", &range),
            (_, [key, "range"]) if at == member_index => rename(&mut table, "range", key, &range),
            _ => document::set(&mut table, "range", &range),
        }
        tables.insert(at, table);
    }
    member_index
}

/// If the holiday `name` lies within a date range of this table, lists that day separately.
pub(super) fn split_dates(table: &mut Table, name: &str) -> Option<()> {
    let values = document::values(table);
    let day: Date = name.strip_prefix(string(&values, "hours")?)?.strip_prefix(':')?.parse().ok()?;
    let mut dates: Vec<String> = strings(values.get("date")).into_iter().map(str::to_owned).collect();
    let (index, first, last) = dates.iter().enumerate().find_map(|(index, range)| {
        let (first, last) = range.split_once("..")?;
        let (first, last): (Date, Date) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
        (first..=last).contains(&day).then_some((index, first, last))
    })?;
    let parts = [(first, day.yesterday().ok()?), (day, day), (day.tomorrow().ok()?, last)];
    let parts = parts.into_iter().filter(|(from, to)| from <= to);
    dates.splice(
        index..=index,
        parts.map(|(from, to)| if from == to { from.to_string() } else { format!("{from}..{to}") }),
    );
    document::set(table, "date", &dates.into());
    Some(())
}

/// Replaces the key that names a table, and puts the new one first.
fn rename(table: &mut Table, old: &str, new: &str, name: &Value) {
    document::set(table, old, &Value::Null);
    document::set(table, new, name);
    table.sort_values_by(|a, _, b, _| (a.get() != new).cmp(&(b.get() != new)));
}
