//! Reader options for input tables, and the formatting of their errors and warnings.

use std::path::Path;

use strowger_formats::table::cell::excerpt;
use strowger_formats::table::date::DateOrder;
use strowger_formats::table::{Error, Locale, Options, Table};
use strowger_model::site::Site;
use strowger_platform::operator_error::{OperatorError, code};

use crate::{RehearseOptions, limits};

/// The reader options that apply to every table.
pub fn table_options(options: &RehearseOptions, site: &Site) -> Options {
    Options {
        locale: Locale { country: site.numbering.country.clone(), timezone: site.timezone.clone() },
        encoding: options.encoding.clone(),
        date_order: options.date_order.as_deref().map(|order| match order {
            "dmy" => DateOrder::DayFirst,
            "mdy" => DateOrder::MonthFirst,
            _ => DateOrder::YearFirst,
        }),
        decimal_mark: options.decimal.as_deref().map(|mark| if mark == "comma" { ',' } else { '.' }),
        ..Options::default()
    }
}

pub fn input_error(file: &Path, error: Error) -> OperatorError {
    let location = error.location(file.display());
    OperatorError::new(code::REHEARSAL_INPUT, error.what, error.next).at(location)
}

/// Notes on assumptions and ignored columns in a shift plan or agent state table.
pub fn table_notes(table: &Table) -> Vec<String> {
    let (mut notes, ignored) = (table.notes.clone(), table.ignored());
    if !ignored.is_empty() {
        notes.push(format!("ignored columns: {}", list(ignored)));
    }
    notes
}

/// Lists the first few names, and counts the rest.
pub fn list<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    let mut names = names.into_iter();
    let listed: Vec<String> = names.by_ref().take(limits::NAMES_LISTED).map(excerpt).collect();
    match names.count() {
        _ if listed.is_empty() => "none".to_owned(),
        0 => listed.join(", "),
        more => format!("{} and {more} more", listed.join(", ")),
    }
}
