//! Renders any API list as a table, and any JSON value as a page.

use serde_json::Value;

use super::{LINE_WIDTH, Line, ViewContext, cdrs, field, heading, plain, wrapped};
use crate::console::grid::{Cell, Column, Grid, Tone, left, priority_column, row, text_cell};
use crate::console::model::Model;
use crate::console::resource::{catalogue, labels, rows};
use crate::console::target::TargetKind;
use crate::{render, text};

/// Maximum lines of a page; a SQL result can have far more.
const LINES_MAX: usize = 5_000;
const NAME_WIDTH_MAX: usize = 30;

/// The columns of the index of all lists.
pub static INDEX: [Column; 2] = [priority_column("RESOURCE", 16), left("API PATH", 20)];

/// The open list, or else the index.
pub fn grid(ctx: &ViewContext<'_>) -> Grid {
    let open = ctx.model.resources.stack.last();
    let Some((listing, table)) = open.and_then(|listing| Some((listing, listing.entry.table.as_ref()?))) else {
        return index(ctx);
    };
    let rows = listing.rows().map(|(id, record)| {
        let cells = table.fields.iter().map(|name| column_cell(ctx, name, &record[name]));
        let has_alarm = listing.entry.alarm().is_some_and(|code| cdrs::alarm(ctx, code, id).is_some());
        let has_failed =
            matches!(record["state"].as_str(), Some("failed" | "unknown")) || record["restarts"].as_u64() > Some(0);
        row(TargetKind::Resource, id, cells.collect()).with_alias(Some(id)).urgent(has_alarm || has_failed)
    });
    let mut rows: Vec<_> = rows.collect();
    if !listing.is_paged() {
        rows.sort_by_key(|row| !row.is_urgent);
    }
    let mut grid = Grid::new(&table.columns, rows, ctx.translations);
    grid.headings = table
        .fields
        .iter()
        .map(|name| {
            labels::field_in_row(name, table.properties.iter().map(|property| &property.name), ctx.translations)
                .to_uppercase()
        })
        .collect();
    grid.truncated(listing.has_more())
}

fn index(ctx: &ViewContext<'_>) -> Grid {
    let mut lists: Vec<_> = catalogue::lists().filter(|list| ctx.model.permissions.allows(list.operation)).collect();
    lists.sort_by_key(|list| list.title.to_lowercase());
    let rows = lists.into_iter().map(|list| {
        let cells =
            vec![text_cell(labels::title(list, ctx.translations)), text_cell(list.operation.path).tone(Tone::Dim)];
        row(TargetKind::List, &list.title, cells)
    });
    Grid::new(&INDEX, rows.collect(), ctx.translations)
}

fn column_cell(ctx: &ViewContext<'_>, name: &str, value: &Value) -> Cell {
    let time = value.as_str().filter(|_| labels::is_time(name));
    match time.and_then(|time| time.parse::<jiff::Timestamp>().ok()) {
        Some(time) => text_cell(&time.to_zoned(ctx.model.zone()).strftime("%Y-%m-%d %H:%M").to_string())
            .with_sort_key(time.as_millisecond().unsigned_abs()),
        // Shift times are already in local time, so they need no conversion.
        None => time.map_or_else(|| value_cell(ctx, name, value), |time| text_cell(&time.replacen('T', " ", 1))),
    }
}

fn value_cell(ctx: &ViewContext<'_>, name: &str, value: &Value) -> Cell {
    let rendered = render::cell(name, value);
    match value {
        Value::String(time) if labels::is_time(name) => ctx.time_cell(time),
        Value::String(_) if matches!(name, "state" | "status") => {
            text_cell(&labels::state(&rendered, ctx.translations))
        }
        Value::String(_) => text_cell(labels::value(name, &rendered, ctx.translations)),
        Value::Bool(_) => text_cell(ctx.translate(&rendered)),
        Value::Number(number) => {
            // Order-preserving mapping from `f64` to `u64`.
            let bits = number.as_f64().unwrap_or_default().to_bits();
            text_cell(&rendered).with_sort_key(if bits >> 63 == 0 { bits | (1 << 63) } else { !bits })
        }
        _ if rendered == "-" => text_cell(&rendered).tone(Tone::Dim),
        _ => text_cell(&rendered),
    }
}

/// A row's display name: its ID, preceded by its name or first column. `None` if that field is already part of the ID,
/// or is empty or a time.
pub fn name(model: &Model, id: &str) -> Option<String> {
    let listing = model.resources.stack.last()?;
    let (record, first) = (listing.row(id)?, listing.entry.table.as_ref()?.fields.first()?);
    let field = if record["name"].is_string() { "name" } else { first.as_str() };
    let name = record[field].as_str().filter(|name| !name.is_empty() && !labels::is_time(field))?;
    (!listing.entry.key().iter().any(|key| key == field))
        .then(|| format!("{} {id}", text::fit(name, NAME_WIDTH_MAX).trim_end()))
}

/// All fields of a row, its columns first.
pub fn detail(ctx: &ViewContext<'_>, id: &str) -> Option<Vec<Line>> {
    let listing = ctx.model.resources.stack.last()?;
    let (record, table) = (listing.row(id)?, listing.entry.table.as_ref()?);
    let mut lines = vec![heading(id)];
    lines.extend(listing.entry.alarm().into_iter().flat_map(|code| cdrs::alarm_lines(ctx, code, id)));
    let noun = listing.entry.operation.name.strip_suffix(" list");
    if let Some(kind) = noun.and_then(rows::linked_kind) {
        lines.push(plain(ctx.translate("open details page")).with_target(kind, id));
    }
    let declared = table.properties.iter().map(|property| &property.name);
    let order: Vec<&String> = table.fields.iter().chain(declared).collect();
    describe(ctx, record, &order, &mut lines);
    Some(lines)
}

/// The inspected response or row.
pub fn document(ctx: &ViewContext<'_>) -> Vec<Line> {
    let mut lines = Vec::new();
    describe(ctx, &ctx.model.resources.document, &[], &mut lines);
    if lines.len() >= LINES_MAX {
        lines.push(plain(ctx.translate("truncated: use the CLI for the full result")));
    } else if lines.is_empty() {
        lines.push(plain(ctx.translate("none")));
    }
    lines
}

fn is_nested(value: &Value) -> bool {
    match value {
        Value::Object(fields) => !fields.is_empty(),
        Value::Array(items) => items.iter().any(|item| item.is_object() || item.is_array()),
        _ => false,
    }
}

fn describe(ctx: &ViewContext<'_>, value: &Value, order: &[&String], lines: &mut Vec<Line>) {
    match value {
        _ if lines.len() >= LINES_MAX => {}
        Value::Object(fields) => {
            let names = fields.keys().collect::<Vec<_>>();
            let mut fields: Vec<_> = fields.iter().filter(|(name, _)| *name != "cursor").collect();
            fields.sort_by_key(|(name, value)| {
                (is_nested(value), order.iter().position(|ordered_name| ordered_name == name).unwrap_or(usize::MAX))
            });
            for (name, value) in fields {
                if is_nested(value) {
                    lines.push(heading(&labels::field(name, ctx.translations)));
                    describe(ctx, value, &[], lines);
                } else {
                    let label = labels::field_in_row(name, names.iter().copied(), ctx.translations);
                    lines.extend(field_lines(ctx, name, &label, value));
                }
            }
        }
        Value::Array(items) if is_nested(value) => {
            for (index, item) in items.iter().enumerate() {
                if index > 0 && item.is_object() && lines.len() < LINES_MAX {
                    lines.push(plain(""));
                }
                describe(ctx, item, &[], lines);
            }
        }
        Value::Array(items) => {
            let cells: Vec<String> = items.iter().map(|item| render::cell("", item)).collect();
            lines.extend(wrapped(&cells.join(" │ ")));
        }
        other => lines.extend(wrapped(&render::cell("", other))),
    }
}

fn field_lines(ctx: &ViewContext<'_>, name: &str, label: &str, value: &Value) -> Vec<Line> {
    let (label, cell) = (text_cell(label).text, value_cell(ctx, name, value));
    if let Some((kind, id)) = rows::linked_kind(name).zip(value.as_str()) {
        return vec![field(&label, cell).with_target(kind, id)];
    }
    if text::width(&cell.text) <= LINE_WIDTH {
        return vec![field(&label, cell)];
    }
    let paragraphs = value.as_str().unwrap_or(&cell.text).lines();
    let parts = paragraphs.flat_map(|line| text::wrap(&text::sanitise(line), LINE_WIDTH));
    parts.enumerate().map(|(index, part)| field(if index == 0 { &label } else { "" }, text_cell(&part))).collect()
}
