//! The HTML report, as a page with filters and as a file.

use std::net::IpAddr;

use axum::extract::Query;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use strowger_analytics::statistics::{StatsGrouping, StatsInterval, format_time, period};
use strowger_api::ops::{self, ReportQuery};
use strowger_background::reporting::format::{translator, url};
use strowger_background::reporting::overview::{self, Request};
use strowger_background::reporting::statements::site_language;
use strowger_formats::document::{Cell, Document, Field, Form};
use strowger_model::ivr::announcement::Language;
use strowger_model::security::access::Role;
use strowger_model::time::TimeMs;
use strowger_service::commit::internal_error;
use strowger_service::error::ApiError;
use strowger_service::reader::{Bypass, Reader};
use strowger_supervisor::task;

use super::saved_reports;
use super::statements::can_view_costs;
use crate::api::call::cdrs;

const PATH: &str = ops::report_page::OPERATION.path;

fn selected_period(query: &ReportQuery) -> String {
    let last = non_empty(&query.last).unwrap_or("today");
    match (non_empty(&query.period), non_empty(&query.first)) {
        (Some(period), _) => period.to_owned(),
        (None, Some(first)) => format!("{first}..{last}"),
        (None, None) => last.to_owned(),
    }
}

fn report_link(query: &ReportQuery, path: &str, period: &str, by: &str, language: Language) -> String {
    let (queue, client) = (query.queue.as_str(), query.client.as_str());
    url(path, [("period", period), ("by", by), ("queue", queue), ("client", client), ("language", language.as_str())])
}

fn non_empty(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

pub async fn download_report(
    reader: Reader,
    Query(selection): Query<ReportQuery>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let language = language(&reader, &selection.language, &headers)?;
    let origin = reader.site().ok().and_then(|site| Some(site.web.as_ref()?.origin())).or_else(|| origin_of(&headers));
    let document = build(&reader, &selection, language, origin).await?;
    let attachment = [(header::CONTENT_DISPOSITION, "attachment; filename=\"report.html\"")];
    Ok((attachment, respond(document, None).await?).into_response())
}

/// Shows a period's report in the browser.
pub async fn page(
    reader: Reader,
    Query(selection): Query<ReportQuery>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let language = language(&reader, &selection.language, &headers)?;
    let t = translator(language);
    let (mut document, error) = match build(&reader, &selection, language, Some(String::new())).await {
        Ok(document) => (document, None),
        Err(error) => {
            let title = t("Report", "报表").to_owned();
            (Document { title, language: t("en", "zh-CN"), ..Document::default() }, Some(error))
        }
    };
    document.navigation = navigation(&reader, PATH, language, |other| {
        report_link(&selection, PATH, &selected_period(&selection), &selection.by, other)
    });
    document.form = Some(form(&reader, &selection, language));
    respond(document, error).await
}

async fn build(
    reader: &Reader,
    selection: &ReportQuery,
    language: Language,
    origin: Option<String>,
) -> Result<Document, ApiError> {
    let period = parse_period(reader, &selected_period(selection))?;
    let by = match selection.by.as_str() {
        "" => None,
        "quarter" => Some(StatsInterval::QuarterHour),
        "hour" => Some(StatsInterval::Hour),
        "day" => Some(StatsInterval::Day),
        other => {
            let what = format!("invalid interval \"{other}\"");
            return Err(ApiError::bad_request(what, "use quarter, hour or day"));
        }
    };
    let request = Request {
        period,
        by,
        queue: resolve(reader, StatsGrouping::Queue, &selection.queue)?,
        client: resolve(reader, StatsGrouping::Client, &selection.client)?,
        scope: reader.scope.clone(),
        include_costs: can_view_costs(),
        include_segments: reader.can_view_names(),
        language,
        origin,
    };
    let next = "choose a shorter period, a longer interval or one queue";
    let mut document = overview::build(&Bypass::from_reader(reader), request.clone())
        .await
        .map_err(|what| ApiError::bad_request(what, next))?;
    document.sections.extend(saved_reports::sections(reader, &request).await?);
    Ok(document)
}

/// A period in the tenant's time zone; today if `text` is empty.
pub(super) fn parse_period(reader: &Reader, text: &str) -> Result<(TimeMs, TimeMs), ApiError> {
    cdrs::parse_period(reader, non_empty(text).unwrap_or("today"))
}

/// Resolves `text` to a visible queue or client.
pub(super) fn resolve(reader: &Reader, grouping: StatsGrouping, text: &str) -> Result<Option<String>, ApiError> {
    let known = reader.subjects(grouping);
    match reader.resolve_filter(grouping, non_empty(text))? {
        Some(name) if !known.contains(&name) => {
            Err(ApiError::unknown_name(grouping.as_str(), &name, known.iter().map(String::as_str)))
        }
        name => Ok(name),
    }
}

fn form(reader: &Reader, selection: &ReportQuery, language: Language) -> Form {
    let (t, zone, period) = (translator(language), reader.zone(), selected_period(selection));
    let presets = [
        ("today", t("Today", "今天")),
        ("yesterday", t("Yesterday", "昨天")),
        ("this-week", t("This week", "本周")),
        ("last-week", t("Last week", "上周")),
        ("this-month", t("This month", "本月")),
        ("last-month", t("Last month", "上月")),
    ];
    let mut presets = presets
        .map(|(period, label)| Cell::link(label, Some(report_link(selection, PATH, period, "", language))))
        .to_vec();
    let download = report_link(selection, ops::report_html::OPERATION.path, &period, &selection.by, language);
    presets.push(Cell::link(t("Download this report", "下载本报表"), Some(download)));
    let day = |at: TimeMs| format_time(at, &zone, "%Y-%m-%d");
    let (first, last) = match period::parse(&period, reader.now(), &zone) {
        Some((from, to)) => (day(from), day(to.before(1))),
        None => (selection.first.clone(), selection.last.clone()),
    };
    let intervals = [
        ("", t("Automatic", "自动")),
        ("quarter", t("15 minutes", "15 分钟")),
        ("hour", t("Hour", "小时")),
        ("day", t("Day", "天")),
    ];
    let mut fields = vec![
        Field::new("hidden", "language", "", language.as_str()),
        Field::new("date", "first", t("First day", "开始日期"), &first),
        Field::new("date", "last", t("Last day", "结束日期"), &last),
        Field {
            options: intervals.map(|(value, label)| (value.to_owned(), label.to_owned())).into(),
            ..Field::new("select", "by", t("Interval", "时段"), &selection.by)
        },
    ];
    for (grouping, label, value) in [
        (StatsGrouping::Queue, t("Queue", "技能组"), &selection.queue),
        (StatsGrouping::Client, t("Client", "委托方"), &selection.client),
    ] {
        let mut options = vec![(String::new(), t("All", "全部").to_owned())];
        options.extend(reader.subjects(grouping).into_iter().map(|name| (name.clone(), name)));
        if options.len() > 1 {
            fields.push(Field { options, ..Field::new("select", grouping.as_str(), label, value) });
        }
    }
    Form { presets, fields, submit: t("Show", "查询") }
}

/// The requested language, else the browser's, else that of the site's country.
pub(crate) fn language(reader: &Reader, requested: &str, headers: &HeaderMap) -> Result<Language, ApiError> {
    if requested.is_empty() {
        let accepted = headers.get(header::ACCEPT_LANGUAGE);
        let preferred = accepted.and_then(|value| Language::parse(value.to_str().ok()?.get(..2)?));
        return Ok(preferred.unwrap_or_else(|| site_language(&Bypass::from_reader(reader).state.read())));
    }
    Language::parse(requested)
        .ok_or_else(|| ApiError::bad_request(format!("unsupported language \"{requested}\""), "use en or zh"))
}

/// The links of `navigation.js` for the roles that see reports. `translated` gives this page's URL in another language.
pub(crate) fn navigation(
    reader: &Reader,
    current: &str,
    language: Language,
    translated: impl Fn(Language) -> String,
) -> Vec<Cell> {
    let t = translator(language);
    let page = |text, path| Cell {
        is_current: path == current,
        ..Cell::link(text, Some(url(path, [("language", language.as_str())])))
    };
    let other = if language == Language::En { Language::Zh } else { Language::En };
    let mut links = vec![
        page(t("Report", "报表"), PATH),
        page(t("Call history", "通话记录"), ops::call_history_page::OPERATION.path),
    ];
    links.extend((reader.role != Role::Reader).then(|| Cell::link(t("Reviews", "质检"), Some("/review".to_owned()))));
    links.extend([
        Cell::link(t("Wallboard", "监控大屏"), Some("/wall".to_owned())),
        Cell::link(t("Account", "账户"), Some("/account".to_owned())),
        Cell::link(t("中文", "English"), Some(translated(other))),
    ]);
    links
}

/// Renders a page. An error is shown on the page and sets the status, so that the user can correct the form.
pub(crate) async fn respond(mut document: Document, error: Option<ApiError>) -> Result<Response, ApiError> {
    document.warnings.extend(error.iter().map(|ApiError(error)| format!("{}; {}", error.what, error.next)));
    let status = error.map(|error| error.into_response().status()).unwrap_or_default();
    let html = task::spawn_blocking(move || document.html()).await?;
    let html = html.map_err(|error| internal_error(&error))?;
    let headers = [
        (header::CONTENT_TYPE, strowger_formats::document::MEDIA_TYPE),
        (header::CONTENT_SECURITY_POLICY, strowger_formats::document::POLICY),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Ok((status, headers, html).into_response())
}

/// The origin at which the client reached this node. Only loopback is served without TLS.
fn origin_of(headers: &HeaderMap) -> Option<String> {
    let authority: Authority = headers.get(header::HOST)?.to_str().ok()?.parse().ok()?;
    let host = authority.host().trim_matches(['[', ']']);
    let is_loopback = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    Some(format!("{}://{authority}", if is_loopback { "http" } else { "https" }))
}
