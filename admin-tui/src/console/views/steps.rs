//! Customer counts by sales funnel stage and by segment. In each row, COUNT and OTHERS add up to all customers.

use strowger_api::{CustomerSegment, CustomerValue, MissingCount, SalesFunnel};

use super::{Line, ViewContext, heading, plain, wrapped};
use crate::console::grid::{
    Cell, Column, Grid, Row, Tone, left, number_cell, optional_number_cell, optional_text_cell, percent_cell, right,
    row, text_cell as cell,
};
use crate::console::model::Model;
use crate::console::paths;
use crate::console::target::TargetKind;
use crate::console::words::english;
use crate::text;

pub static COLUMNS: [Column; 6] = [
    left("CUSTOMERS", 24),
    right("COUNT", 8),
    right("SHARE", 5),
    right("OTHERS", 8),
    right("ACCEPTED", 5),
    right("DECLINED", 8),
];

/// The funnel stages: id, title and customer count.
fn steps(steps: &SalesFunnel) -> [(&'static str, &'static str, u64); 5] {
    [
        ("all", english("all customers"), steps.customers),
        ("effective", english("1 key fields complete"), steps.effective),
        ("in_segments", english("2 in a segment"), steps.in_segments),
        ("valued", english("3 with customer value"), steps.valued),
        ("with_offer", english("4 with an offer"), steps.with_offer),
    ]
}

/// The funnel stages, followed by the segments.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let (counts, segments) = (&look.model.steps.steps, &look.model.steps.segments);
    let own = steps(counts).into_iter().map(|(id, title, count)| {
        let answers = (id == "with_offer").then_some((counts.taken, counts.declined));
        let cells = cells(look.translate(title), (count, counts.customers), answers);
        row(TargetKind::Step, id, cells)
    });
    let mut rows: Vec<Row> = own.collect();
    rows.extend(segments.segments.iter().map(|segment| {
        let answers = segment.offer.as_ref();
        let answers = answers.map(|_| (segment.taken, segment.declined));
        let count = (segment.customers, counts.customers);
        let cells = cells(title(segment), count, answers);
        row(TargetKind::Segment, &segment.name, cells).with_alias(Some(&segment.name))
    }));
    Grid::new(&COLUMNS, rows, look.words)
}

/// A row's cells: count, share, remainder and offer results.
fn cells(title: &str, (count, all): (u64, u64), answers: Option<(u64, u64)>) -> Vec<Cell> {
    let share = count.saturating_mul(1_000).checked_div(all);
    vec![
        cell(title),
        number_cell(count),
        percent_cell(share),
        number_cell(all.saturating_sub(count)),
        optional_number_cell(answers.map(|(taken, _)| taken)),
        optional_number_cell(answers.map(|(_, declined)| declined)),
    ]
}

fn title(segment: &CustomerSegment) -> &str {
    text::non_empty(&segment.title).unwrap_or(&segment.name)
}

/// A segment's display name.
pub fn name(model: &Model, name: &str) -> Option<String> {
    let mut segments = model.steps.segments.segments.iter();
    let segment = segments.find(|segment| segment.name == name)?;
    Some(title(segment).to_owned())
}

/// A stage's English title.
pub fn step_title(id: &str) -> Option<&'static str> {
    let all = steps(&SalesFunnel::default());
    let mut all = all.into_iter().filter(|(own, ..)| *own == id);
    all.next().map(|(_, title, _)| title)
}

/// A stage's counts, and what customers need to reach it.
pub fn step(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let (counts, segments) = (&look.model.steps.steps, &look.model.steps.segments);
    let mut all = steps(counts).into_iter().filter(|(own, ..)| *own == id);
    let Some((_, title, count)) = all.next() else {
        return Vec::new();
    };
    let mut lines = vec![heading(look.translate(title))];
    lines.extend(sum(look, count, counts.customers));
    match id {
        "effective" => {
            lines.push(heading(look.translate("Customers missing each field")));
            let missing = counts.missing.iter();
            lines.extend(missing.map(of_field));
            if !counts.unconfirmed.is_empty() {
                lines.push(heading(look.translate("Customers with unconfirmed fields")));
                lines.extend(counts.unconfirmed.iter().map(of_field));
            }
        }
        "in_segments" => {
            lines.push(heading(look.translate("Segments (may overlap)")));
            lines.extend(segments.segments.iter().map(|segment| {
                let line = counted(self::title(segment), segment.customers);
                line.of(TargetKind::Segment, &segment.name)
            }));
        }
        "valued" => {
            let values = segments.values.iter();
            lines.extend(values.flat_map(|value| self::value(look, value)));
        }
        "with_offer" => lines.extend(answers(look, counts.taken, counts.declined)),
        _ => lines.extend(sorting(look)),
    }
    lines
}

/// A key field with its customer count.
fn of_field(one: &MissingCount) -> Line {
    let title = text::non_empty(&one.title).unwrap_or(&one.name);
    counted(title, one.customers)
}

/// The count comes first because the title may be long.
fn counted(title: &str, customers: u64) -> Line {
    let count = text::fit_right(&customers.to_string(), 10);
    plain(&format!("{count}  {title}"))
}

/// The count, the remainder and the total.
fn sum(look: &ViewContext<'_>, count: u64, all: u64) -> [Line; 3] {
    [
        look.field("customers", number_cell(count)),
        look.field("others", number_cell(all.saturating_sub(count))),
        look.field("total", number_cell(all)),
    ]
}

fn answers(look: &ViewContext<'_>, taken: u64, declined: u64) -> [Line; 2] {
    [look.field("offer accepted", number_cell(taken)), look.field("offer declined", number_cell(declined))]
}

fn value(look: &ViewContext<'_>, value: &CustomerValue) -> Vec<Line> {
    let mut lines = vec![heading(text::non_empty(&value.title).unwrap_or(&value.name))];
    lines.extend(wrapped(&value.formula));
    if !value.example.is_empty() {
        let values = [("example", value.example.as_str())];
        lines.extend(wrapped(&look.format("e.g. {example}", &values)));
    }
    lines
}

fn sorting(look: &ViewContext<'_>) -> Option<Line> {
    let segments = &look.model.steps.segments;
    let sorting = segments.sorting.as_ref()?;
    let values = [("n", sorting.looked), ("all", segments.customers)];
    let told = match &sorting.ended_at {
        Some(at) => look.model.local_time(at),
        None => look.format("{n} of {all} so far", &values),
    };
    let tone = Tone::Warn.when(sorting.ended_at.is_none());
    Some(look.field("segmented", cell(&told).tone(tone)))
}

/// A segment with its rule, its offer and some of its customers.
pub fn segment(look: &ViewContext<'_>, name: &str) -> Vec<Line> {
    let known = &look.model.steps.segments;
    let Some(segment) = known.segments.iter().find(|one| one.name == name) else {
        return Vec::new();
    };
    let mut lines = vec![heading(title(segment))];
    lines.extend(sum(look, segment.customers, look.model.steps.steps.customers));
    lines.push(look.field("tier", optional_text_cell(segment.tier.as_deref())));
    if let (Some(percent), Some(by)) = (segment.top_percent, &segment.by) {
        let percent = percent.to_string();
        let values = [("n", percent.as_str()), ("value", by.as_str())];
        let told = look.format("top {n}% by {value}", &values);
        lines.push(look.field("limited to", cell(&told)));
    }
    if let Some(rule) = &segment.when {
        lines.push(heading(look.translate("Membership rule")));
        lines.extend(wrapped(rule));
    }
    if let Some(offer) = &segment.offer {
        lines.push(heading(look.translate("Offer")));
        lines.extend(wrapped(offer));
        lines.extend(answers(look, segment.taken, segment.declined));
    }
    lines.push(heading(look.translate("Sample customers")));
    let members = look.model.members.for_path(&paths::members(name));
    lines.extend(members.into_iter().flatten().map(|customer| {
        let who = text::fit(&text::sanitise(&customer.name), 24);
        let number = customer.numbers.first().map_or("-", String::as_str);
        plain(&format!("{who} {number}")).of(TargetKind::Customer, &customer.id)
    }));
    lines
}
