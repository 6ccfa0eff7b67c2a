//! The call history page: lists the calls that make up a report statistic or match a search, with recording playback.
//!
//! It renders `GET /v1/cdrs/page`, so filters and scope match the API. The masking middleware only handles JSON
//! responses, so masking is applied here.

mod detail;

use std::collections::BTreeMap;

use axum::extract::{Path, Query};
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use jiff::tz::TimeZone;
use strowger_api::{Cdr, ops};
use strowger_background::reporting::format::{NONE, date_pattern, duration, translator, url};
use strowger_formats::document::{Cell, Document, Field, Form, Section, Table};
use strowger_model::ids::AgentId;
use strowger_model::ivr::announcement::Language;
use strowger_service::commit::internal_error;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::ScopedResource;
use strowger_service::security::permissions::Permissions;
use strowger_service::view;

use super::cdrs;
use crate::api::statistics::report_page::{language, navigation, respond};
use crate::limits;

type Parameters = BTreeMap<String, String>;

const PATH: &str = ops::call_history_page::OPERATION.path;
/// Parameters omitted from the subtitle.
const UNLISTED: [&str; 6] = ["call", "search", "from", "to", "language", "before"];

/// Labels of the API's dispositions, filters and statistics.
#[rustfmt::skip]
const LABELS: &[(&str, &str, &str)] = &[
    ("answered", "Answered", "接听"), ("abandoned", "Abandoned", "放弃"), ("busy", "Busy", "占线"),
    ("no_answer", "No answer", "无应答"), ("rejected", "Rejected", "拒绝"), ("failed", "Failed", "失败"),
    ("overflowed", "Overflowed", "溢出"), ("callback_taken", "Callback", "预约回呼"),
    ("node_lost", "Node failure", "节点故障"), ("self_service", "Self-service", "自助服务"),
    ("offered", "Offered", "呼入"), ("answered_late", "Answered late", "超时接听"), ("missed", "Missed", "未接"),
    ("transfers", "Transferred", "转接"), ("outbound", "Outbound", "外呼"), ("outcomes", "With an outcome", "有服务小结"),
    ("queue", "Queue", "技能组"), ("agent", "Agent", "坐席"), ("client", "Client", "委托方"), ("trunk", "Trunk", "中继"),
    ("outcome", "Outcome", "服务小结"), ("campaign", "Campaign", "外呼活动"), ("segment", "Segment", "客户细分"),
    ("product", "Product", "产品"), ("ivr", "IVR", "IVR"), ("target", "Missed target", "未达标"), ("canary", "Canary", "灰度发布"),
    ("ring", "Ringing", "振铃"), ("talk", "Talk", "通话"), ("hold", "Hold", "保持"), ("park", "Parked", "驻留"),
    ("consult", "Consult", "咨询"), ("conference", "Conference", "会议"), ("menu", "IVR", "IVR"),
];

fn label(key: &str, language: Language) -> &str {
    let entry = LABELS.iter().find(|(name, ..)| *name == key);
    entry.map_or(key, |(_, english, chinese)| translator(language)(english, chinese))
}

/// Shows calls in the browser, newest first, with a player for each recording.
pub async fn page(reader: Reader, uri: Uri, headers: HeaderMap) -> Result<Response, ApiError> {
    let Query(mut query): Query<Parameters> = parse(&uri)?;
    query.retain(|_, value| !value.is_empty());
    let language = language(&reader, query.get("language").map_or("", String::as_str), &headers)?;
    let t = translator(language);
    let zone = reader.zone();
    let filters = query.iter().filter(|(name, _)| !UNLISTED.contains(&name.as_str()));
    let filters = filters.map(|(name, value)| match name.as_str() {
        "counted" | "disposition" => label(value, language).to_owned(),
        _ => format!("{}: {value}", label(name, language)),
    });
    let mut document = Document {
        language: t("en", "zh-CN"),
        title: t("Call history", "通话记录").to_owned(),
        subtitle: filters.collect::<Vec<_>>().join(" · "),
        navigation: navigation(&reader, strowger_api::ops::call_history_page::OPERATION.path, language, |other| {
            link(&query, &[("language", other.as_str())])
        }),
        form: Some(form(&query, &zone, language)),
        ..Document::default()
    };
    let (calls, next) = match search(&reader, &query).await {
        Ok(found) => found,
        Err(error) => return respond(document, Some(error)).await,
    };
    let masked = serde_json::to_string(&calls).map(|json| reader.mask.redact_json(json));
    let calls: Vec<Cdr> =
        masked.and_then(|json| serde_json::from_str(&json)).map_err(|error| internal_error(&error))?;
    if let Some(call) = calls.first().filter(|_| query.contains_key("call")) {
        detail::fill(&mut document, &reader, call, language);
        return respond(document, None).await;
    }
    let more = if next.is_some() { "+" } else { "" };
    let title = format!("{} ({}{more})", t("Calls", "通话"), calls.len());
    let rows = calls.iter().map(|call| row(&reader, call, &zone, language));
    document.sections.push(Section {
        tables: vec![Table { text_columns: 8, ..Table::new(&title, &column_headers(language), rows) }],
        title,
        note: t(
            "Calls appear once they end. A call that was counted twice is listed once.",
            "通话结束后才会列出。被统计多次的通话只列出一次。",
        )
        .to_owned(),
        ..Section::default()
    });
    let older = next.map(|next| link(&query, &[("before", next.as_str())]));
    document.footer.extend(older.map(|href| Cell::link(t("Older calls", "更早的通话"), Some(href))));
    respond(document, None).await
}

fn column_headers(language: Language) -> [&'static str; 11] {
    let t = translator(language);
    [
        t("Started", "开始时间"),
        t("From", "主叫"),
        t("To", "被叫"),
        t("Customer", "客户"),
        t("Queue", "技能组"),
        t("Agent", "坐席"),
        t("Result", "结果"),
        t("Outcome", "服务小结"),
        t("Wait", "等待"),
        t("Talk", "通话"),
        t("Recording", "录音"),
    ]
}

fn parse<T: serde::de::DeserializeOwned>(uri: &Uri) -> Result<Query<T>, ApiError> {
    Query::try_from_uri(uri).map_err(|error| ApiError::bad_request(error.body_text(), "correct the filter"))
}

/// This page's URL with some parameters replaced.
fn link(query: &Parameters, changes: &[(&str, &str)]) -> String {
    let all = query.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let kept = all.filter(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
    url(PATH, kept.chain(changes.iter().copied()))
}

/// Returns a page of calls and the cursor for older calls.
async fn search(reader: &Reader, query: &Parameters) -> Result<(Vec<Cdr>, Option<String>), ApiError> {
    if let Some(id) = query.get("call") {
        return Ok((vec![cdrs::show(reader.clone(), Path(id.clone())).await?.0], None));
    }
    let (mut calls, mut next) = (Vec::new(), query.get("before").cloned());
    for _ in 0..limits::HISTORY_SCANS_MAX {
        let last = (limits::PAGE_DEFAULT - calls.len()).to_string();
        let uri = link(query, &[("last", last.as_str()), ("before", next.as_deref().unwrap_or_default())]);
        let uri = uri.parse::<Uri>().map_err(|error| ApiError::bad_request(error.to_string(), "shorten the filter"))?;
        let page = cdrs::page(reader.clone(), parse(&uri)?).await?.0;
        calls.extend(page.records);
        next = page.next;
        if next.is_none() || calls.len() >= limits::PAGE_DEFAULT {
            break;
        }
    }
    Ok((calls, next))
}

fn format_local(time: &str, zone: &TimeZone, format: &str) -> String {
    let at = cdrs::parse_time(Some(time), zone).ok().flatten();
    at.map(|at| strowger_analytics::statistics::format_time(at, zone, format)).unwrap_or_default()
}

fn form(query: &Parameters, zone: &TimeZone, language: Language) -> Form {
    let t = translator(language);
    let value = |name: &str| query.get(name).map_or("", String::as_str);
    let time = |name: &str, label| {
        Field::new("datetime-local", name, label, &format_local(value(name), zone, "%Y-%m-%dT%H:%M"))
    };
    let search = t("Number, customer, agent, queue or outcome", "号码、客户、坐席、技能组或服务小结");
    let mut fields = vec![
        Field::new("search", "search", search, value("search")),
        time("from", t("From", "开始时间")),
        time("to", t("Before", "结束时间")),
        Field::new("hidden", "language", "", language.as_str()),
    ];
    let filters = query.iter().filter(|(name, _)| !UNLISTED.contains(&name.as_str()));
    fields.extend(filters.map(|(name, value)| Field::new("hidden", name, "", value)));
    Form { presets: Vec::new(), fields, submit: t("Search", "查询") }
}

fn row(reader: &Reader, call: &Cdr, zone: &TimeZone, language: Language) -> Vec<Cell> {
    let text = |text: Option<&str>| Cell::new(text.unwrap_or(NONE));
    let is_playable = !call.recordings.is_empty()
        && ops::recording_export::OPERATION.permits(reader.role, &reader.scope)
        && reader.find_recording(&call.call).is_ok();
    let started = format_local(&call.started_at, zone, &format!("{} %H:%M", date_pattern(language)));
    let player = Cell {
        audio: Some(ops::recording_export(&call.call).to_string()),
        ..Cell::new(format!("{started} {}", call.from))
    };
    // A transferred call lists everyone who handled it.
    let answer_events = || call.counted.iter().filter(|event| event.metrics.iter().any(|name| name == "answered"));
    let queues = answer_events().filter_map(|event| event.queue.clone()).chain(call.queue.clone());
    let agents = answer_events().filter_map(|event| event.agent.clone()).chain(call.agent.clone());
    let detail = url(PATH, [("call", call.call.as_str()), ("language", language.as_str())]);
    vec![
        Cell::link(started, Some(detail)),
        Cell::new(&call.from),
        Cell::new(&call.to),
        text(call.name.as_deref()),
        sequence_cell(queues),
        sequence_cell(agents.map(|id| agent_name(reader, id))),
        Cell::new(label(&call.disposition, language)),
        text(call.summary.outcome.as_deref()),
        duration(call.wait_ms),
        duration(call.talk_ms),
        if is_playable { player } else { text(None) },
    ]
}

fn sequence_cell(names: impl Iterator<Item = String>) -> Cell {
    let mut names: Vec<String> = names.collect();
    names.dedup();
    if names.is_empty() { Cell::new(NONE) } else { Cell::new(names.join(" → ")) }
}

/// The agent's name if the agent is in the principal's scope, otherwise the id.
fn agent_name(reader: &Reader, id: String) -> String {
    let site = reader.site().ok().filter(|_| reader.can_view(ScopedResource::Agent(&id)));
    site.and_then(|site| view::acd::agent_name(&site, &AgentId::from(id.as_str()))).unwrap_or(id)
}
