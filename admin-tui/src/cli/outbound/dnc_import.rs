//! `strowger dnc import`: stores every phone number in a file, or exits non-zero.
//!
//! All sheets and columns are searched. A row with an ambiguous number is rejected, but its other numbers are stored.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use strowger_api::ops::Request;
use strowger_api::{CustomerReject, ImportCheck, OptOutRequest};
use strowger_formats::table::{Field, Locale, Row, Schema, Table, cell, crm, fold};

use crate::cli::Session;
use crate::cli::reject_file::Rejects;
use crate::cli::table_import::{self, NotationArgs, TableArgs};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{Output, shape};

/// Heading substrings of columns with long numbers that are not phone numbers.
const NOT_PHONES: [&str; 14] = [
    "account", "customer", "kunde", "konto", "order", "invoice", "ticket", "iban", "zip", "post", "date", "datum",
    "time", "编号",
];

/// Heading substrings that override `NOT_PHONES`.
const PHONE_HINTS: [&str; 8] = ["phone", "tel", "mobil", "cell", "fax", "contact", "daytime", "ruf"];

/// Imports the file through `request`, with `reason` on every entry.
pub fn run(
    session: &Session,
    args: &TableArgs,
    request: &Request<Value, OptOutRequest>,
    reason: Option<&str>,
) -> Result<Exit, Failure> {
    let options = args.options(session, &NotationArgs::default())?;
    let number = Field { synonyms: vec!["fax".to_owned()], ..crm::phone_field() };
    let schema = Schema::new([number].into_iter().chain(crm::prefix_fields()));
    let tables = Table::open_all(&args.source()?, &schema, &options).map_err(|error| args.failure(error))?;
    let (mut stored, mut rows, mut rejected) = (0, 0, 0);
    for (sheet, mut table) in (1..).zip(tables) {
        infer_number_columns(&mut table);
        table_import::report(&table);
        let mut rejects = Rejects::numbered(args, &table, sheet);
        for title in
            table.titles.iter().chain(&table.header).filter(|row| row.non_empty_cells().any(cell::contains_phone))
        {
            rejects.add(title, "this title or header row may contain a phone number");
        }
        args.for_each_batch(&table, |batch| {
            let (mut found, mut failed) = (Vec::new(), Vec::new());
            for row in batch {
                let (numbers, problem) = extract_numbers(&table, row, &options.locale);
                found.extend(numbers.into_iter().map(|number| (row.line, number)));
                failed.extend(problem.map(|reason| CustomerReject { line: row.line, reason }));
            }
            for chunk in found.chunks(limits::IMPORT_ROWS) {
                stored += store(session, chunk, request, reason, args.dry_run, &mut failed)?;
            }
            rejects.add_listed(batch, &failed);
            Ok(())
        })?;
        (rows, rejected) = (rows + table.row_count, rejected + rejects.count());
        rejects.finish()?;
    }
    let dry_run = if args.dry_run { "dry run, nothing changed: " } else { "" };
    eprintln!("{rows} rows, {rejected} rejected");
    match session.output {
        Output::Table => session.print(&format!("{dry_run}{stored} numbers\n")),
        Output::Json | Output::Csv => session.print_item(
            &shape::DNC_IMPORTED,
            &json!({"numbers": stored, "rows": rows, "rejected": rejected, "dry_run": args.dry_run}),
        ),
    }?;
    Ok(Exit::refused_if(rejected > 0))
}

/// Validates `(line, number)` pairs, stores the valid numbers and returns their count.
fn store(
    session: &Session,
    found: &[(u64, String)],
    request: &Request<Value, OptOutRequest>,
    reason: Option<&str>,
    is_dry_run: bool,
    failed: &mut Vec<CustomerReject>,
) -> Result<usize, Failure> {
    let numbers = found.iter().map(|(_, number)| number.clone()).collect();
    let invalid = table_import::validate_rows(session, &ImportCheck { numbers, ..ImportCheck::default() })?;
    let mut invalid: BTreeMap<u64, String> = invalid.into_iter().map(|reject| (reject.line, reject.reason)).collect();
    let mut numbers = Vec::new();
    for (index, (line, number)) in (0..).zip(found) {
        if let Some(reason) = invalid.remove(&index) {
            failed.push(CustomerReject { line: *line, reason });
        } else {
            numbers.push(number.clone());
        }
    }
    let count = numbers.len();
    if !is_dry_run && count > 0 {
        table_import::send(session, request, &OptOutRequest { numbers, reason: reason.map(str::to_owned) })?;
    }
    Ok(count)
}

fn is_non_phone_heading(heading: &str) -> bool {
    let heading = fold(heading);
    let has_any = |words: &[&str]| words.iter().any(|word| heading.contains(word));
    (heading.ends_with("id") && heading != "callerid") || (has_any(&NOT_PHONES) && !has_any(&PHONE_HINTS))
}

/// Whether the text has formatting that only phone numbers have.
fn is_formatted(text: &str) -> bool {
    cell::is_phone(text) && (text.starts_with(['+', '0', '(']) || text.contains([' ', '-']))
}

/// Infers the fields of unrecognised columns from the first rows.
fn infer_number_columns(table: &mut Table) {
    let sample: Vec<Row> = table.rows().map_while(Result::ok).take(limits::IMPORT_ROWS).collect();
    let mostly = |index: usize, predicate: &dyn Fn(&str) -> bool| {
        let cells = sample.iter().filter_map(|row| row.cells.get(index)).filter(|text| !cell::is_placeholder(text));
        let matching = cells.clone().filter(|text| predicate(text)).count();
        matching > 0 && 2 * matching >= cells.count()
    };
    let is_digits_of_length = |length| move |text: &str| text.len() == length && cell::count_digits(text) == length;
    let is_unknown = !table.has("number");
    // The US National Do Not Call Registry writes `202,5550101`.
    if is_unknown
        && mostly(0, &is_digits_of_length(3))
        && mostly(1, &is_digits_of_length(7))
        && !table.columns[0].is_mapped
    {
        table.columns[0].field = Some("area_code".to_owned());
    }
    let accepts_bare = is_unknown && !(0..table.columns.len()).any(|index| mostly(index, &is_formatted));
    let is_single_column = table.columns.len() == 1;
    for (index, column) in table.columns.iter_mut().enumerate() {
        let is_unassigned = column.field.is_none() && !column.is_mapped && !is_non_phone_heading(&column.heading);
        if is_unassigned
            && (is_single_column || mostly(index, &is_formatted) || (accepts_bare && mostly(index, &cell::is_phone)))
        {
            column.field = Some("number".to_owned());
        }
    }
}

/// Extracts a row's numbers, along with any reason to reject the row.
fn extract_numbers(table: &Table, row: &Row, locale: &Locale) -> (Vec<String>, Option<String>) {
    let (country, area) = (table.value(row, "country_code"), table.value(row, "area_code"));
    // Other row errors are ignored, because every cell is searched and so they cannot hide a number.
    let is_too_wide = row.cells.len() > table.columns.len();
    let (mut numbers, mut problem) = (Vec::new(), row.error.clone().filter(|_| is_too_wide));
    for (column, text) in table.columns.iter().zip(&row.cells) {
        let is_exempt = column.is_mapped || (is_non_phone_heading(&column.heading) && !is_formatted(text));
        // If the row has too many cells, they may be misaligned with the columns, so the number column is not trusted.
        if column.field.as_deref() == Some("number") && !is_too_wide {
            numbers.extend(
                cell::split_phones(text).iter().map(|number| crm::with_prefixes(number, country, area, locale)),
            );
        } else if !is_exempt && cell::contains_phone(text) {
            problem.get_or_insert_with(|| {
                let heading = &column.heading;
                format!("column \"{heading}\" may contain a phone number: use --map \"{heading}=number\" or --map \"{heading}=-\"")
            });
        }
    }
    if numbers.is_empty() {
        problem.get_or_insert_with(|| {
            "no phone number in this row; choose its column with --map COLUMN=number".to_owned()
        });
    }
    (numbers, problem)
}
