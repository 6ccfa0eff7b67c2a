//! Saved reports: runs their SQL for a viewer, and renders the result as a section with a chart.

use std::time::Instant;

use serde_json::Value;
use strowger_analytics::query::limits::SERIES_MAX;
use strowger_analytics::query::{Job, Viewer};
use strowger_api::QueryResult;
use strowger_formats::document::{Cell, Chart, Colour, Mark, Section, Series, Table};
use strowger_model::ivr::announcement::Language;
use strowger_model::site::{ReportChart, SavedReportSpec, Site};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::statistics::sql::QueryKind;

use crate::reporting::format::{NONE, translator};
use crate::reporting::limits;

const COLOURS: [Colour; SERIES_MAX] = [Colour::Blue, Colour::Orange, Colour::Green, Colour::Grey, Colour::Black];

/// A table below a chart is collapsed if it has more rows than this.
const EXPANDED_ROWS_MAX: usize = 25;

/// Maximum decimal places shown; further digits are usually floating-point noise.
const DECIMALS_MAX: usize = 6;

/// A saved report of the site.
#[derive(Clone, Copy)]
pub struct SavedReport<'s> {
    pub name: &'s str,
    pub spec: &'s SavedReportSpec,
}

/// Lists the saved reports. If `client` is set, other clients' reports are excluded.
pub fn list<'s>(site: &'s Site, client: Option<&str>) -> Vec<SavedReport<'s>> {
    let all = site.saved_reports.iter();
    all.filter(|(_, spec)| spec.client.as_ref().zip(client).is_none_or(|(owner, client)| owner.as_str() == client))
        .map(|(name, spec)| SavedReport { name: name.as_str(), spec })
        .collect()
}

/// Renders one section per report. A failed report shows its error.
pub async fn sections(
    context: &NodeContext,
    reports: Vec<SavedReport<'_>>,
    viewer: &Viewer,
    period: (TimeMs, TimeMs),
    language: Language,
) -> Vec<Section> {
    let (t, started) = (translator(language), Instant::now());
    let (mut sections, mut outage) = (Vec::new(), None::<String>);
    for report in reports {
        let result = if let Some(reason) = &outage {
            Err(reason.clone())
        } else if started.elapsed() > limits::SAVED_REPORTS_BUDGET {
            Err(t("the reports above exhausted the page's time limit", "前面的报表已用完本页的时限").to_owned())
        } else {
            let job = report.job(context, viewer.clone(), period);
            context.run_sql(job, QueryKind::Saved, false).await.map_err(|ApiError(error)| {
                let reason = format!("{} ({})", error.what, error.code);
                // An error that is not specific to this query would recur, so skip the remaining reports.
                if ![code::QUERY_INVALID, code::QUERY_LIMIT].contains(&&*error.code) {
                    outage = Some(reason.clone());
                }
                reason
            })
        };
        sections.push(match result {
            Ok(result) => report.section(&result, language, limits::SAVED_ROWS_SHOWN),
            Err(reason) => Section {
                title: report.title(language).to_owned(),
                note: format!("{}{reason}", t("This report failed: ", "报表生成失败：")),
                ..Section::default()
            },
        });
    }
    sections
}

impl SavedReport<'_> {
    pub fn title(&self, language: Language) -> &str {
        match localised(&self.spec.title, &self.spec.title_zh, language) {
            "" => self.name,
            title => title,
        }
    }

    /// Builds the SQL job for a viewer.
    pub fn job(&self, context: &NodeContext, mut viewer: Viewer, period: (TimeMs, TimeMs)) -> Job {
        if let Some(client) = &self.spec.client {
            let state = context.state.read();
            viewer.filters.extend(AccessScope::for_client(&state, client).row_filter(&state));
        }
        Job { viewer, ..context.sql_job(&self.spec.sql, period) }
    }

    pub(crate) fn section(&self, result: &QueryResult, language: Language, rows_max: usize) -> Section {
        let (t, title, count) = (translator(language), self.title(language), result.rows.len());
        let mut notes = vec![localised(&self.spec.description, &self.spec.description_zh, language).to_owned()];
        notes.extend(result.warnings.iter().map(|warning| format!("{}{warning}.", t("Warning: ", "注意："))));
        let chart = self.chart(result, title);
        if count == 0 {
            notes.insert(0, t("No data.", "无数据。").to_owned());
        } else if count > rows_max {
            notes.push(format!(
                "{}{rows_max} / {count} (strowger report run {})",
                t("Rows shown: ", "已显示行数："),
                self.name
            ));
        } else if count > limits::SAVED_ROWS_SHOWN && chart.is_some() {
            notes.push(format!("{}{} / {count}", t("Rows charted: ", "图表行数："), limits::SAVED_ROWS_SHOWN));
        }
        let headings: Vec<String> = result.columns.iter().map(|name| heading(name)).collect();
        let heading_refs: Vec<&str> = headings.iter().map(String::as_str).collect();
        let rows = cells(result, rows_max).into_iter().map(|row| row.into_iter().map(Cell::new).collect());
        let table = Table {
            text_columns: numeric_columns(result).next().unwrap_or(heading_refs.len()),
            is_collapsed: chart.is_some() && count > EXPANDED_ROWS_MAX,
            ..Table::new(title, &heading_refs, rows)
        };
        Section {
            title: title.to_owned(),
            charts: Vec::from_iter(chart),
            tables: vec![table],
            note: notes.join(" "),
            ..Section::default()
        }
    }

    fn chart(&self, result: &QueryResult, title: &str) -> Option<Chart> {
        let mark = match self.spec.chart {
            ReportChart::Table => return None,
            ReportChart::Bar => Mark::GroupedBar,
            ReportChart::Stacked => Mark::Bar,
            ReportChart::Line => Mark::Line,
        };
        let position = |name: &String| result.columns.iter().position(|column| column == name);
        let columns: Vec<usize> = match self.spec.series.as_slice() {
            [] => numeric_columns(result).collect(),
            names => names.iter().filter_map(position).collect(),
        };
        let rows = || result.rows.iter().take(limits::SAVED_ROWS_SHOWN);
        let labels: Vec<String> = rows().filter_map(|row| row.first()).map(text).collect();
        let series = columns.iter().zip(COLOURS).map(|(&column, colour)| {
            Series::new(&heading(&result.columns[column]), mark, colour, rows().map(|row| row.get(column)?.as_f64()))
        });
        let chart = Chart::new(title, &labels, series.collect()).without_caption();
        let chart = if mark == Mark::Line { chart } else { chart.categorical() };
        (!labels.is_empty() && !columns.is_empty()).then_some(chart)
    }
}

/// Turns `average_wait_s` into `Average wait (s)`. A name that is not in snake case is unchanged.
fn heading(column: &str) -> String {
    if !column.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '_')) {
        return column.to_owned();
    }
    let words = column.split('_').enumerate().map(|(index, word)| match word {
        "percent" if index > 0 => "%".to_owned(),
        "s" | "ms" if index > 0 => format!("({word})"),
        "aht" | "asa" | "csat" | "fcr" | "id" | "nps" => word.to_ascii_uppercase(),
        _ => word.to_owned(),
    });
    let mut heading = words.collect::<Vec<_>>().join(" ");
    if let Some(first) = heading.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    heading
}

/// The first rows as text. Fractions are padded to their column's precision, so that decimal points line up.
fn cells(result: &QueryResult, rows_max: usize) -> Vec<Vec<String>> {
    let rows = || result.rows.iter().take(rows_max);
    let mut precisions = vec![0_usize; result.columns.len()];
    for row in rows() {
        for (precision, value) in precisions.iter_mut().zip(row) {
            let digits = value.as_f64().and_then(|number| Some(number.to_string().split_once('.')?.1.len()));
            *precision = digits.unwrap_or(0).min(DECIMALS_MAX).max(*precision);
        }
    }
    let cell = |value: &Value, precision: usize| match value.as_f64() {
        Some(number) if value.is_f64() => format!("{number:.precision$}"),
        _ => text(value),
    };
    rows().map(|row| row.iter().zip(&precisions).map(|(value, precision)| cell(value, *precision)).collect()).collect()
}

/// The numeric columns, excluding the first, which holds the labels.
fn numeric_columns(result: &QueryResult) -> impl Iterator<Item = usize> {
    (1..result.columns.len())
        .filter(|column| result.rows.iter().any(|row| row.get(*column).is_some_and(Value::is_number)))
}

fn localised<'t>(default: &'t str, chinese: &'t str, language: Language) -> &'t str {
    if language == Language::Zh && !chinese.is_empty() { chinese } else { default }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => NONE.to_owned(),
        Value::String(text) => text.clone(),
        number => number.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_has_readable_headings_and_aligned_decimals() {
        let names = ["average_wait_s", "fcr_percent", "sum(wait_s)"];
        assert_eq!(names.map(heading), ["Average wait (s)", "FCR %", "sum(wait_s)"]);
        let result = QueryResult {
            columns: names.map(str::to_owned).to_vec(),
            rows: serde_json::from_str(r#"[[105.8, 20.0, "x"], [19.45, 3.0, 7]]"#).expect("JSON"),
            complete: true,
            warnings: Vec::new(),
        };
        assert_eq!(cells(&result, 9), [["105.80", "20", "x"], ["19.45", "3", "7"]]);
    }
}
