//! Renders a statement as an Excel worksheet. Values are numeric cells, so that formulas can use them.

use std::path::Path;

use jiff::tz::TimeZone;
use rust_xlsxwriter::{Format, Workbook, Worksheet, XlsxError};
use strowger_api::{Statement, StatementCharge, StatementMetric};
use strowger_model::ivr::announcement::Language;

use super::labels::label;
use super::page::SECTIONS;
use super::view::format_time;

/// Excel's paper size code for A4.
const A4: u8 = 9;

/// A worksheet with a row cursor and cell formats.
struct SheetWriter<'s> {
    sheet: &'s mut Worksheet,
    row: u32,
    language: Language,
    bold: Format,
    percent: Format,
    time: Format,
    money: Format,
}

pub(super) fn write(statement: &Statement, language: Language, zone: &TimeZone, path: &Path) -> Result<(), XlsxError> {
    let mut book = Workbook::new();
    fill(book.add_worksheet(), statement, language, zone)?;
    book.save(path)
}

fn fill(sheet: &mut Worksheet, statement: &Statement, language: Language, zone: &TimeZone) -> Result<(), XlsxError> {
    sheet.set_name(&statement.month)?;
    for (column, width) in [(0, 36.0), (1, 14.0), (2, 14.0), (3, 16.0)] {
        sheet.set_column_width(column, width)?;
    }
    sheet.set_paper_size(A4);
    sheet.set_print_fit_to_pages(1, 0);
    let format = |pattern: &str| Format::new().set_num_format(pattern);
    let mut writer = SheetWriter {
        sheet,
        row: 0,
        language,
        bold: Format::new().set_bold(),
        percent: format("0.0%"),
        time: format("[h]:mm:ss"),
        money: format("#,##0.00####"),
    };
    writer.header(statement, zone)?;
    for section in SECTIONS {
        let stats = statement.metrics.iter().chain(&statement.outcomes);
        writer.metrics(section, stats.filter(|line| line.section == section))?;
    }
    let total = (&statement.total, &statement.total_per_contact);
    writer.charges(("prices", &statement.currency), &statement.prices, total)?;
    let cost = (&statement.cost, &statement.cost_per_contact);
    writer.charges(("costs", &statement.currency), &statement.costs, cost)?;
    for line in std::iter::once(&statement.rounding).chain(&statement.footer) {
        writer.text(0, line)?;
        writer.row += 1;
    }
    Ok(())
}

/// Converts an API value to an Excel number, saturating at `u32::MAX`.
fn number(value: u64) -> f64 {
    f64::from(u32::try_from(value).unwrap_or(u32::MAX))
}

impl SheetWriter<'_> {
    fn text(&mut self, column: u16, text: &str) -> Result<(), XlsxError> {
        self.sheet.write_string(self.row, column, text)?;
        Ok(())
    }

    fn title(&mut self, column: u16, text: &str) -> Result<(), XlsxError> {
        let sheet = &mut self.sheet;
        sheet.write_string_with_format(self.row, column, text, &self.bold)?;
        Ok(())
    }

    fn money(&mut self, column: u16, amount: &str) -> Result<(), XlsxError> {
        let amount: f64 = amount.parse().unwrap_or_default();
        let sheet = &mut self.sheet;
        sheet.write_number_with_format(self.row, column, amount, &self.money)?;
        Ok(())
    }

    fn header(&mut self, statement: &Statement, zone: &TimeZone) -> Result<(), XlsxError> {
        let text = |name| label(name, self.language);
        let (heading, so_far) = (text("heading"), text("so_far"));
        let (generated, deleted) = (text("made"), text("deleted"));
        self.title(0, &statement.title)?;
        self.row += 1;
        let month = match statement.is_complete {
            true => format!("{heading} {}", statement.month),
            false => format!("{heading} {} ({so_far})", statement.month),
        };
        self.text(0, &month)?;
        self.row += 1;
        if !statement.generated_at.is_empty() {
            self.text(0, &format!("{generated} {}", format_time(&statement.generated_at, zone)))?;
            self.row += 1;
        }
        let number = vec![statement.number.clone()];
        for (name, lines) in [("number", &number), ("issuer", &statement.issuer), ("address", &statement.address)] {
            self.title(0, &label(name, self.language))?;
            for line in lines {
                self.text(1, line)?;
                self.row += 1;
            }
        }
        if statement.deleted_to_at.is_some() {
            self.title(0, &deleted)?;
            self.row += 1;
        }
        self.row += 1;
        Ok(())
    }

    fn metrics<'f>(
        &mut self,
        section: &str,
        lines: impl Iterator<Item = &'f StatementMetric>,
    ) -> Result<(), XlsxError> {
        let mut lines = lines.peekable();
        if lines.peek().is_none() {
            return Ok(());
        }
        self.title(0, &label(section, self.language))?;
        self.title(1, &label("value", self.language))?;
        self.title(2, &label("counted", self.language))?;
        self.row += 1;
        for line in lines {
            self.text(0, &line.title)?;
            let (value, format) = match (line.value, line.unit.as_str()) {
                (None, _) => (None, None),
                (Some(permille), "permille") => (Some(number(permille) / 1_000.0), Some(&self.percent)),
                // Excel counts time in days.
                (Some(ms), "ms") => (Some(number(ms / 1_000) / 86_400.0), Some(&self.time)),
                (Some(count), _) => (Some(number(count)), None),
            };
            match (value, format) {
                (None, _) => {}
                (Some(value), None) => {
                    self.sheet.write_number(self.row, 1, value)?;
                }
                (Some(value), Some(format)) => {
                    let sheet = &mut self.sheet;
                    sheet.write_number_with_format(self.row, 1, value, format)?;
                }
            }
            self.text(2, &line.description)?;
            self.row += 1;
        }
        self.row += 1;
        Ok(())
    }

    fn charges(
        &mut self,
        (title, currency): (&str, &str),
        lines: &[StatementCharge],
        (total, per_contact): (&Option<String>, &Option<String>),
    ) -> Result<(), XlsxError> {
        if lines.is_empty() {
            return Ok(());
        }
        let heading = format!("{} {currency}", label(title, self.language));
        self.title(0, heading.trim_end())?;
        for (column, name) in [(1, "units"), (2, "price"), (3, "sum")] {
            self.title(column, &label(name, self.language))?;
        }
        self.row += 1;
        for line in lines {
            self.text(0, &line.title)?;
            let hours = line.hours.as_ref().and_then(|hours| hours.parse::<f64>().ok());
            self.sheet.write_number(self.row, 1, hours.unwrap_or(number(line.units)))?;
            self.money(2, &line.price)?;
            self.money(3, &line.sum)?;
            self.row += 1;
        }
        for (name, amount) in [("total", total), ("per_contact", per_contact)] {
            if let Some(amount) = amount {
                self.title(0, &label(name, self.language))?;
                self.money(3, amount)?;
                self.row += 1;
            }
        }
        self.row += 1;
        Ok(())
    }
}
