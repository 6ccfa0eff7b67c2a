//! Renders a data export as one self-contained HTML page.
//!
//! Each item is a collapsible line, whose labels are derived from the API field names.

use std::io::{self, BufWriter, Write};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Map, Value};

use crate::channels::email::html;

/// Candidate fields for an item's summary line, in order.
const SUMMARY_FIELDS: [&str; 18] = [
    "at",
    "started_at",
    "left_at",
    "opened_at",
    "made_at",
    "since",
    "from_at",
    "kind",
    "subject",
    "campaign",
    "name",
    "channel",
    "from",
    "to",
    "disposition",
    "what",
    "file",
    "id",
];
const MAX_SUMMARY_FIELDS: usize = 4;

const STYLE: &str = "body{font:16px/1.5 sans-serif;max-width:60em;margin:2em auto;padding:0 1em}\
                     table{border-collapse:collapse}th,td{text-align:left;vertical-align:top;\
                     padding:.15em 1em .15em 0}th{font-weight:normal;color:#555}\
                     summary{cursor:pointer}details table{margin:.3em 0 1em 1.5em}";

pub(super) struct Page<'a, W: Write> {
    out: BufWriter<W>,
    zone: &'a TimeZone,
}

impl<'a, W: Write> Page<'a, W> {
    /// Writes the page header. Times are shown in `zone`.
    pub(super) fn begin(out: W, zone: &'a TimeZone, created_at: &str) -> io::Result<Self> {
        let mut out = BufWriter::new(out);
        let title = "Your personal data";
        write!(
            out,
            "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>{title}</title>\
             <style>{STYLE}</style><h1>{title}</h1>"
        )?;
        let mut page = Self { out, zone };
        page.out.write_all(b"<p>As of ")?;
        page.write_text(created_at)?;
        page.out.write_all(b". data.json contains the same data.</p>")?;
        Ok(page)
    }

    pub(super) fn begin_section(&mut self, title: &str, description: &str) -> io::Result<()> {
        write!(self.out, "<h2>{title}</h2><p>{description}</p>")
    }

    pub(super) fn add_item(&mut self, item: &Value) -> io::Result<()> {
        let summary = SUMMARY_FIELDS.iter().filter_map(|name| item.get(name)?.as_str());
        let summary: Vec<&str> = summary.filter(|text| !text.is_empty()).take(MAX_SUMMARY_FIELDS).collect();
        self.out.write_all(b"<details><summary>")?;
        for (index, text) in summary.iter().enumerate() {
            if index > 0 {
                self.out.write_all(" · ".as_bytes())?;
            }
            self.write_text(text)?;
        }
        self.out.write_all(b"</summary>")?;
        self.write_value(item)?;
        self.out.write_all(b"</details>")
    }

    /// Writes the placeholder for an empty section.
    pub(super) fn write_empty(&mut self) -> io::Result<()> {
        self.out.write_all(b"<p>Nothing.</p>")
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.out.flush()
    }

    fn write_value(&mut self, value: &Value) -> io::Result<()> {
        match value {
            Value::Null => Ok(()),
            Value::Bool(true) => self.out.write_all(b"yes"),
            Value::Bool(false) => self.out.write_all(b"no"),
            Value::Number(number) => write!(self.out, "{number}"),
            Value::String(text) => self.write_text(text),
            Value::Array(items) => items.iter().try_for_each(|value| {
                self.out.write_all(b"<div>")?;
                self.write_value(value)?;
                self.out.write_all(b"</div>")
            }),
            Value::Object(fields) => self.write_fields(fields),
        }
    }

    fn write_fields(&mut self, fields: &Map<String, Value>) -> io::Result<()> {
        self.out.write_all(b"<table>")?;
        for (name, value) in fields.iter().filter(|(_, value)| !is_empty(value)) {
            let seconds = name.strip_suffix("_ms").zip(value.as_u64());
            let name = seconds.map_or(name.as_str(), |(name, _)| name);
            self.out.write_all(b"<tr><th>")?;
            self.write_text(&name.replace('_', " "))?;
            self.out.write_all(b"</th><td>")?;
            match seconds {
                Some((_, ms)) => write!(self.out, "{} s", ms.div_ceil(1_000))?,
                None => self.write_value(value)?,
            }
            self.out.write_all(b"</td></tr>")?;
        }
        self.out.write_all(b"</table>")
    }

    /// Writes a timestamp in local time, or else escaped text, since caller and agent input is untrusted.
    fn write_text(&mut self, text: &str) -> io::Result<()> {
        let timestamp = text.ends_with('Z').then(|| text.parse::<Timestamp>().ok());
        if let Some(timestamp) = timestamp.flatten() {
            let local = timestamp.to_zoned_datetime(self.zone.clone());
            return write!(self.out, "{}", local.strftime("%Y-%m-%d %H:%M:%S"));
        }
        self.out.write_all(html::escape(text).as_bytes())
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn items_are_formatted_and_escaped() {
        let zone = TimeZone::get("Europe/Berlin").expect("valid time zone");
        let mut text = Vec::new();
        let mut page = Page::begin(&mut text, &zone, "2026-07-01T10:00:00.000Z").expect("in-memory write");
        let call = json!({
            "started_at": "2026-07-01T08:00:00.000Z",
            "from": "+8613912345678",
            "wait_ms": 12_000,
            "agent": null,
            "note": "<script>alert(1)</script>",
            "segments": [{ "queue": "support" }],
        });
        page.add_item(&call).expect("in-memory write");
        page.finish().expect("in-memory write");
        let text = String::from_utf8(text).expect("UTF-8");
        for expected in [
            "As of 2026-07-01 12:00:00",
            "<summary>2026-07-01 10:00:00 · +8613912345678</summary>",
            "<th>wait</th><td>12 s</td>",
            "&lt;script&gt;",
            "<th>queue</th><td>support</td>",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
        assert!(!text.contains("<script>") && !text.contains("agent"));
    }
}
