//! Self-contained HTML documents with KPIs, tables and SVG charts.
//!
//! A document has no scripts and needs no other file, so it can be served, e-mailed or printed. All text is escaped.
//! This crate is independent of call handling, so offline commands can use it too.

mod chart;

use minijinja::Environment;
use minijinja::value::{Serde, Value};
use serde::Serialize;

pub use self::chart::{Chart, Colour, Mark, Series};

/// The media type of a rendered document.
pub const MEDIA_TYPE: &str = "text/html; charset=utf-8";

/// The Content Security Policy to serve a document with.
pub const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; media-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// A document with more sections gets a table of contents.
const CONTENTS_MIN: usize = 4;

#[derive(Clone, Debug, Default, Serialize)]
pub struct Document {
    /// BCP 47 language tag.
    pub language: &'static str,
    /// The main heading.
    pub title: String,
    pub subtitle: String,
    /// Links to other pages, and last the one to the other language.
    pub navigation: Vec<Cell>,
    /// Filters, if the page is served.
    pub form: Option<Form>,
    /// Shown prominently before the content.
    pub warnings: Vec<String>,
    pub sections: Vec<Section>,
    /// Text or links after the content.
    pub footer: Vec<Cell>,
}

impl Document {
    pub fn html(&self) -> Result<String, String> {
        // The `.html` name turns on escaping.
        let (name, source) = ("document.html", include_str!("document.html"));
        let mut environment = Environment::new();
        environment.add_global("theme", include_str!("../../../../web/theme.css"));
        environment.add_global("contents_min", CONTENTS_MIN);
        let rendered = environment.render_named_str(name, source, Value::from(Serde(self)));
        rendered.map_err(|error| error.to_string())
    }
}

/// A titled part of a page. Its contents appear in the order of these fields.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Section {
    pub title: String,
    /// KPI tiles.
    pub tiles: Vec<Tile>,
    pub charts: Vec<Chart>,
    /// Tables; those without rows are omitted.
    pub tables: Vec<Table>,
    /// Small print, such as the method.
    pub note: String,
}

impl Section {
    /// A section that consists of one table; `None` if that has no rows.
    pub fn from_table(table: Table, note: &str) -> Option<Self> {
        (!table.rows.is_empty()).then(|| Self {
            title: table.title.clone(),
            tables: vec![table],
            note: note.to_owned(),
            ..Self::default()
        })
    }
}

/// A KPI tile.
#[derive(Clone, Debug, Serialize)]
pub struct Tile {
    pub label: String,
    pub value: Cell,
    /// Context, such as the goal.
    pub detail: String,
}

/// A table. The first cell of each row is the row's header.
#[derive(Clone, Debug, Serialize)]
pub struct Table {
    /// Its accessible name, also displayed if it differs from the section's title.
    pub title: String,
    #[serde(rename = "heads")]
    pub headers: Vec<String>,
    /// How many leading columns are left-aligned; the others hold numbers.
    pub text_columns: usize,
    pub rows: Vec<Vec<Cell>>,
    /// Collapsed until the reader expands it.
    pub is_collapsed: bool,
}

impl Table {
    /// A table with one text column.
    pub fn new(title: &str, headers: &[&str], rows: impl IntoIterator<Item = Vec<Cell>>) -> Self {
        Self {
            title: title.to_owned(),
            headers: headers.iter().map(|header| (*header).to_owned()).collect(),
            text_columns: 1,
            rows: rows.into_iter().collect(),
            is_collapsed: false,
        }
    }
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Cell {
    /// The text, or the accessible name of an audio player.
    pub text: String,
    /// Link target. Never take it from user input: its scheme is not checked.
    pub href: Option<String>,
    /// In a table, the source of an audio player that replaces the text.
    pub audio: Option<String>,
    /// Marks a missed goal, by colour and symbol.
    pub is_below_goal: bool,
    /// In the navigation, marks the link to this page.
    pub is_current: bool,
}

impl Cell {
    pub fn new(text: impl ToString) -> Self {
        Self::link(text, None)
    }

    /// A link, or plain text without a target.
    pub fn link(text: impl ToString, href: Option<String>) -> Self {
        Self { text: text.to_string(), href, ..Self::default() }
    }
}

/// A form that reloads the page with a new query.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Form {
    /// Links to common selections.
    pub presets: Vec<Cell>,
    pub fields: Vec<Field>,
    /// The button's label.
    pub submit: &'static str,
}

#[derive(Clone, Debug, Serialize)]
pub struct Field {
    /// An HTML input type, or `select`.
    pub kind: &'static str,
    /// The query parameter.
    pub name: String,
    pub label: &'static str,
    pub value: String,
    /// The values and labels of a `select`.
    pub options: Vec<(String, String)>,
}

impl Field {
    pub fn new(kind: &'static str, name: &str, label: &'static str, value: &str) -> Self {
        Self { kind, name: name.to_owned(), label, value: value.to_owned(), options: Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_never_becomes_markup() {
        let text = "\"><b>王";
        let row = vec![Cell::link(text, Some(text.to_owned()))];
        let mut section = Section::from_table(Table::new(text, &[text], [row]), text).expect("rows");
        let series = Series::new(text, Mark::Bar, Colour::Blue, [Some(1.0)]);
        section.charts = vec![Chart::new(text, &[text.to_owned()], vec![series])];
        let document = Document { title: text.to_owned(), sections: vec![section], ..Document::default() };
        let html = document.html().expect("rendered");
        assert!(!html.contains("<b>"), "{html}");
        assert!(html.contains("<svg") && html.contains("&lt;b&gt;王"), "{html}");
    }
}
