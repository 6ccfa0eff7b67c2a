//! Lead and customer imports: a form, a dry run as the preview, and then the import with its progress.

use std::path::PathBuf;

use serde_json::Value;

use super::{BACK, CANCEL, PageKey, YES};
use crate::cli::embedded_import::{CancelFlag, ColumnPreview, FileDigest, ImportEvent, ImportKind, ImportRun};
use crate::cli::setting_text;
use crate::console::form::{Field, FieldKind, Form, Purpose};
use crate::console::grid::Tone;
use crate::console::i18n::{Translations, english};
use crate::text;

/// Maximum number of notes retained. A dry run produces one for every rejected row.
const NOTES_MAX: usize = 200;
const BAR_WIDTH: usize = 40;

/// The count fields in an importer's result, with their labels.
const COUNTS: [(&str, &str); 11] = [
    ("rows", english("Rows: {n}")),
    ("valid", english("Valid: {n}")),
    ("made", english("New leads: {n}")),
    ("created", english("New customers: {n}")),
    ("updated", english("Updated: {n}")),
    ("unchanged", english("Unchanged: {n}")),
    ("known", english("Duplicates: {n}")),
    ("reached", english("Already finished: {n}")),
    ("finished", english("Finished by status: {n}")),
    ("dnc", english("Do-not-call: {n}")),
    ("rejected", english("Rejected: {n}")),
];

/// The form of an import. Apart from `file` and `campaign`, its keys are the importer's flags.
pub fn form(kind: ImportKind, campaigns: Vec<String>, campaign: &str, translations: &Translations) -> Form {
    let text = |key: &str, label: &str| Field::new(key, label, FieldKind::Text);
    let one_of = |key: &str, label: &str, choices: &str| {
        text(key, label).choices(choices.split(' ').map(str::to_owned).collect())
    };
    let flag = |key: &str, label: &str| Field::new(key, label, FieldKind::Bool).default_text("false");
    let auto_detected = english("auto-detected");
    let mut fields = vec![
        text("file", english("File to import"))
            .required(true)
            .hint(english("Path of a CSV, Excel or vCard file on this computer.")),
    ];
    let title = match kind {
        ImportKind::Leads => {
            fields.extend([
                text("campaign", english("Campaign")).required(true).choices(campaigns).prefill(campaign),
                text("name", english("List name")).default_text(english("the file's name")),
                flag("paused", english("Start paused")),
                Field::new("priority", english("Priority"), FieldKind::Integer).default_text("0"),
                text("expires", english("List expiry")).hint(english("For example 2027-01-01.")),
                flag("recycle", english("Recycle finished leads")),
                Field::new("status", english("Status mapping"), FieldKind::List)
                    .hint(english("For example NI=finished, STOP=dnc, *=dial.")),
                one_of("doubtful", english("Rows without consent"), "dnc finished dial"),
            ]);
            english("Import leads")
        }
        ImportKind::Customers => {
            fields.push(flag("overwrite", english("Overwrite edited values")));
            english("Import customers")
        }
    };
    fields.extend([
        Field::new("map", english("Column mapping"), FieldKind::List)
            .default_text(auto_detected)
            .hint(english("For example Mobile=number. Notes=- ignores a column.")),
        text("sheet", english("Worksheet")).default_text(auto_detected),
        text("encoding", english("Text encoding")).default_text(auto_detected),
        one_of("date-order", english("Date order"), "dmy mdy ymd").default_text(auto_detected),
        one_of("decimal", english("Decimal mark"), "point comma").default_text(auto_detected),
    ]);
    Form::new(translations.translate(title).to_owned(), fields, Purpose::Import(kind))
}

/// The file path entered in the form. Quotes are stripped, because terminals add them when a file is dragged and
/// dropped.
pub fn path(form: &Form) -> PathBuf {
    let path = form.value("file").trim_matches(['\'', '"']);
    match path.strip_prefix("~/").zip(std::env::var_os("HOME")) {
        Some((rest, home)) => PathBuf::from(home).join(rest),
        None => path.into(),
    }
}

fn arguments(form: &Form, is_dry_run: bool) -> Vec<String> {
    let mut values = form.values();
    values.remove("file");
    values.insert("dry-run".to_owned(), is_dry_run.into());
    let campaign = values.remove("campaign");
    let mut arguments = Vec::new();
    for (flag, value) in &values {
        let option = |value: &Value| format!("--{flag}={}", setting_text(value));
        match value {
            Value::Bool(is_set) => arguments.extend(is_set.then(|| format!("--{flag}"))),
            Value::Array(items) => arguments.extend(items.iter().map(option)),
            value => arguments.push(option(value)),
        }
    }
    arguments.push("--".to_owned());
    arguments.extend(campaign.as_ref().map(setting_text));
    arguments.push(path(form).to_string_lossy().into_owned());
    arguments
}

/// One run of an importer.
#[derive(Clone, Debug, PartialEq)]
pub struct ImportPage {
    /// The form, to return to.
    pub form: Form,
    pub run: ImportRun,
    /// True for the preview.
    pub is_dry_run: bool,
    /// The outcome; `None` while running.
    pub outcome: Option<Result<(), String>>,
    columns: Vec<ColumnPreview>,
    rows: u64,
    /// Completed passes over the table.
    passes: u64,
    done: u64,
    notes: Vec<String>,
    omitted_notes: u64,
    result: Value,
}

impl ImportPage {
    /// Prepares a run: the real import if the file has been `previewed`, otherwise a dry run.
    pub fn new(kind: ImportKind, form: Form, previewed: Option<FileDigest>) -> Self {
        let is_dry_run = previewed.is_none();
        Self {
            run: ImportRun {
                kind,
                arguments: arguments(&form, is_dry_run),
                cancel: CancelFlag::default(),
                digest: previewed.unwrap_or_default(),
            },
            form,
            is_dry_run,
            outcome: None,
            columns: Vec::new(),
            rows: 0,
            passes: 0,
            done: 0,
            notes: Vec::new(),
            omitted_notes: 0,
            result: Value::Null,
        }
    }

    /// Records the importer's output.
    pub fn record(&mut self, event: ImportEvent) {
        match event {
            ImportEvent::Pass(columns, rows) => {
                self.passes = if columns == self.columns { self.passes + 1 } else { 0 };
                (self.columns, self.rows, self.done) = (columns, rows, 0);
            }
            ImportEvent::Rows(done) => self.done = done,
            ImportEvent::Note(note) => {
                // The first notes describe the file and the last ones summarise, so drop from the middle.
                if self.notes.len() == NOTES_MAX {
                    self.notes.remove(NOTES_MAX / 2);
                    self.omitted_notes += 1;
                }
                self.notes.push(note);
            }
            ImportEvent::Result(mut result) => {
                if let Some(fields) = result.as_object_mut()
                    && let Some(Value::Array(rejects)) = fields.remove("rejects")
                {
                    fields.entry("rejected").or_insert(rejects.len().into());
                }
                self.result = result;
            }
        }
    }

    /// True if rows may have been stored.
    pub fn has_sent_rows(&self) -> bool {
        !self.is_dry_run && !self.columns.is_empty()
    }

    /// True once the preview is complete.
    pub fn is_confirmable(&self) -> bool {
        self.is_dry_run && self.outcome == Some(Ok(()))
    }

    pub fn title(&self) -> String {
        let path = path(&self.form);
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        match self.form.value("campaign") {
            "" => format!("{}: {file}", self.form.title),
            campaign => format!("{}: {file} → {campaign}", self.form.title),
        }
    }

    /// Status, counts, column mapping and notes.
    pub fn lines(&self, translations: &Translations, width: usize) -> Vec<(String, Tone)> {
        let (status, tone) = match (&self.outcome, self.is_dry_run) {
            (None, _) if self.run.cancel.is_set() => (english("Stopping…"), Tone::Warn),
            (None, true) => (english("Validating…"), Tone::Warn),
            (None, false) => (english("Importing…"), Tone::Warn),
            (Some(Ok(())), true) if self.run.kind == ImportKind::Leads => {
                (english("Preview: duplicates and finished leads count as valid. Press y to import."), Tone::Warn)
            }
            (Some(Ok(())), true) => (english("Preview: nothing is stored yet. Press y to import."), Tone::Warn),
            (Some(Ok(())), false) => (english("Import complete."), Tone::Good),
            (Some(Err(_)), _) => {
                (english("Import incomplete. Rows already sent are kept; importing again adds the rest."), Tone::Bad)
            }
        };
        let detail = match &self.outcome {
            None => self.progress_bar(),
            Some(Err(reason)) => reason.clone(),
            Some(Ok(())) => {
                let counts = COUNTS.iter().filter_map(|(key, text)| {
                    let count = self.result[*key].as_u64().filter(|count| *count > 0 || *key == "rejected")?;
                    Some(translations.format(text, &[("n", count)]))
                });
                counts.collect::<Vec<_>>().join(" · ")
            }
        };
        let mut lines = vec![
            (translations.translate(status).to_owned(), tone),
            (detail, Tone::Plain),
            (String::new(), Tone::Plain),
        ];
        if self.is_dry_run {
            let row = |cells: [&str; 3]| text::fit_row(cells, [20, 16, width.saturating_sub(38)]);
            let headings = [english("FILE COLUMN"), english("READ AS"), english("FIRST ROWS")];
            lines.push((row(headings.map(|heading| translations.translate(heading))), Tone::Dim));
            for column in &self.columns {
                let field = column.field.as_deref().unwrap_or(translations.translate("(unmapped)"));
                lines.push((row([&column.heading, field, &column.sample.join(" | ")]), Tone::Plain));
            }
            lines.push((String::new(), Tone::Plain));
        }
        for (index, note) in self.notes.iter().enumerate() {
            if index == NOTES_MAX / 2 && self.omitted_notes > 0 {
                lines.push((format!("… +{}", self.omitted_notes), Tone::Dim));
            }
            // Skip notes about column mappings, which the preview table already shows.
            let is_mapping = note.trim().split_once(" -> ").is_some_and(|(heading, field)| {
                self.columns.iter().any(|column| column.heading == heading && column.field.as_deref() == Some(field))
            });
            if !is_mapping {
                lines.push((note.clone(), Tone::Plain));
            }
        }
        lines
    }

    fn progress_bar(&self) -> String {
        // A lead import makes two passes over the file; the first stores the do-not-call entries.
        let passes = if self.run.kind == ImportKind::Leads { 2 } else { 1 };
        let done = ((self.passes * self.rows + self.done) / passes).min(self.rows);
        let percent = usize::try_from(done * 100 / self.rows.max(1)).unwrap_or(100);
        let filled = percent * BAR_WIDTH / 100;
        format!("{}{} {percent}%", "█".repeat(filled), "░".repeat(BAR_WIDTH - filled))
    }

    pub(super) fn keys(&self) -> Vec<PageKey> {
        match self.outcome {
            None => vec![CANCEL],
            Some(_) if self.is_confirmable() => {
                vec![(YES, english("import")), BACK]
            }
            Some(_) => vec![BACK],
        }
    }
}
