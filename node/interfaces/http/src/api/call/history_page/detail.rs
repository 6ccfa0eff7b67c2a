//! The call detail page: summary, timeline, notes and legs.

use strowger_api::{Cdr, Timestamp};
use strowger_background::reporting::format::{NONE, translator};
use strowger_formats::document::{Cell, Document, Section, Table};
use strowger_model::ivr::announcement::Language;
use strowger_service::reader::Reader;

use super::{column_headers, format_local, label, row};

/// Fills the document with the details of one call, which is already masked.
pub(super) fn fill(document: &mut Document, reader: &Reader, call: &Cdr, language: Language) {
    let (t, zone) = (translator(language), reader.zone());
    let time = |at: Option<&Timestamp>| {
        Cell::new(at.map_or_else(|| NONE.to_owned(), |at| format_local(at, &zone, "%H:%M:%S")))
    };
    let text = |text: Option<&String>| Cell::new(text.map_or(NONE, String::as_str));
    let timeline = call.segments.iter().map(|segment| {
        vec![
            time(Some(&segment.from)),
            time(segment.to.as_ref()),
            Cell::new(label(&segment.kind, language)),
            Cell::new(&segment.party),
            text(segment.with.as_ref()),
            Cell::new(segment.input.join(" ")),
        ]
    });
    let legs = call.legs.iter().map(|leg| {
        vec![
            time(Some(&leg.started_at)),
            time(leg.answered_at.as_ref()),
            time(leg.ended_at.as_ref()),
            Cell::new(&leg.party),
            text(leg.codec.as_ref()),
        ]
    });
    let (start, end, party) = (t("Started", "开始时间"), t("Ended", "结束时间"), t("Party", "通话方"));
    let timeline_headers = [start, end, t("Stage", "阶段"), party, t("With", "对方"), "DTMF"];
    let leg_headers = [start, t("Answered", "接听"), end, party, t("Codec", "编解码")];
    let tables = [
        Table::new(t("Summary", "概要"), &column_headers(language), [row(reader, call, &zone, language)]),
        Table::new(t("Timeline", "时间线"), &timeline_headers, timeline),
        notes_table(call, language),
        Table::new(t("Legs", "呼叫分支"), &leg_headers, legs),
    ];
    document
        .sections
        .extend(tables.into_iter().filter_map(|table| Section::from_table(Table { text_columns: 8, ..table }, "")));
    document.title = t("Call detail", "通话详情").to_owned();
    (document.subtitle, document.form) = (call.call.to_string(), None);
    document.footer.extend(review_link(reader, call, language));
}

fn notes_table(call: &Cdr, language: Language) -> Table {
    let t = translator(language);
    let notes = [
        (t("Note", "备注"), &call.summary.note),
        (t("Script", "话术"), &call.summary.script),
        (t("Trunk", "中继"), &call.trunk),
    ];
    let values = call.call_data.iter().chain(&call.survey).map(|(name, value)| (name.as_str(), value));
    let values = notes
        .into_iter()
        .filter_map(|(name, value)| Some((name, value.as_ref()?)))
        .chain(values)
        .map(|(name, value)| vec![Cell::new(name), Cell::new(value)]);
    Table::new(t("Notes and data", "备注和数据"), &[t("Field", "字段"), t("Value", "值")], values)
}

fn review_link(reader: &Reader, call: &Cdr, language: Language) -> Option<Cell> {
    let has_scorecard = !reader.site().ok()?.quality.scorecards.is_empty();
    let title = translator(language)("Review this call", "质检此通话");
    (reader.is_reviewer() && call.agent.is_some() && has_scorecard)
        .then(|| Cell::link(title, Some(format!("/review?add={}", call.call))))
}
