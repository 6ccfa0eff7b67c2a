//! Call detail records, in either sort order and without a size limit.
//!
//! Records are stored in call end order. The list is streamed page by page as rows are read, so memory use is constant.
//! A client that searches for rare matches or reads very many records should paginate instead: each page returns
//! quickly, and the next may come from another node.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use jiff::tz::TimeZone;
use strowger_analytics::statistics::{StatsGrouping, period};
use strowger_api as api;
use strowger_api::ops::CdrQuery;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, Disposition};
use strowger_model::ids::{AgentId, CallId, CdrId, ClientName};
use strowger_model::site::Site;
use strowger_model::statistics::counted::DrillDownStat;
use strowger_model::statistics::statement::StatementFigure;
use strowger_model::time::TimeMs;
use strowger_platform::fault::code;
use strowger_service::call::cdr_search::facets::{self, Facets};
use strowger_service::call::cdr_search::{CdrSearchFilter, NumberFilter, Order};
use strowger_service::clients::billing::StatementCalls;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::principal::scope;
use strowger_supervisor::task;
use tokio::sync::mpsc;

use crate::limits;

/// A parsed CDR query.
struct CdrSelection {
    filter: CdrSearchFilter,
    order: Order,
    limit: usize,
    timezone: String,
}

pub async fn cdrs(reader: Reader, Query(asked): Query<CdrQuery>) -> Result<Response, ApiError> {
    let CdrSelection { filter, order, limit, .. } = wanted(&reader, &asked).await?;
    // Newest-first queries are interactive and get names; the others are exports.
    let with_names = asked.last.is_some();
    let (sender, receiver) = mpsc::channel(2);
    let producer = task::spawn_blocking(move || {
        let mut search = reader.search_cdrs(filter, order);
        let (mut left, mut text, mut first) = (limit, String::from("["), true);
        while left > 0 {
            let found = reader.next_cdrs(&mut search, left.min(limits::PAGE_MAX), with_names);
            left -= found.len();
            for record in found.iter().filter_map(|record| serde_json::to_string(&record).ok()) {
                if !std::mem::take(&mut first) {
                    text.push(',');
                }
                text.push_str(&record);
            }
            if search.next_cursor().is_none() {
                break;
            }
            let part = Bytes::from(std::mem::take(&mut text));
            let gone = sender.is_closed();
            if gone || (!part.is_empty() && sender.blocking_send(Ok(part)).is_err()) {
                return;
            }
        }
        text.push(']');
        let _ = sender.blocking_send(Ok(text.into()));
    });
    let kind = [(header::CONTENT_TYPE, "application/json")];
    Ok((kind, crate::api::availability::streamed(receiver, producer)).into_response())
}

pub async fn page(reader: Reader, Query(asked): Query<CdrQuery>) -> Result<Json<api::CdrPage>, ApiError> {
    let wanted = wanted(&reader, &asked).await?;
    let limit = wanted.limit.clamp(1, limits::PAGE_MAX);
    let page = reader.blocking(move |reader| {
        let mut search = reader.search_cdrs(wanted.filter, wanted.order);
        api::CdrPage {
            records: reader.next_cdrs(&mut search, limit, asked.last.is_some()),
            next: search.next_cursor().map(|key| hex::encode(key.to_be_bytes())),
            timezone: wanted.timezone,
        }
    });
    page.await.map(Json)
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Cdr>, ApiError> {
    let call = id.parse::<CallId>().ok();
    let by_key = || reader.row_by_key(&id.parse::<CdrId>().ok()?.0.to_be_bytes());
    let row = call.map_or_else(by_key, |call| reader.row::<CdrRow>(call));
    let row = row.ok_or_else(|| missing(&reader, &id, call))?;
    Ok(Json(reader.cdr(&row, true)))
}

fn missing(reader: &Reader, id: &str, call: Option<CallId>) -> ApiError {
    let is_live = call.is_some_and(|call| reader.get::<CallRow>(&call).is_some());
    let (what, next) = if is_live {
        (format!("{id} has no CDR yet: the call is in progress"), "use `strowger call show` for a live call")
    } else {
        (format!("no such CDR {id}"), "use an id from the CALL column of `strowger cdr list`")
    };
    ApiError::new(code::NOT_FOUND, what, next)
}

/// The billing statement's calls that the query selects, if it refers to a statement.
async fn excerpt(reader: &Reader, asked: &CdrQuery) -> Result<Option<Arc<StatementCalls>>, ApiError> {
    let figure = asked.statement.as_deref().map(|name| {
        StatementFigure::from_name(name).ok_or_else(|| {
            let what = format!("unknown statement item \"{name}\"");
            ApiError::invalid_choice(what, &StatementFigure::ALL.map(StatementFigure::as_str))
        })
    });
    let figure = figure.transpose()?;
    let (text, client) = match (&asked.month, &asked.client) {
        (Some(month), Some(client)) => (month, ClientName::from(client.as_str())),
        (None, _) if figure.is_none() => return Ok(None),
        _ => {
            let what = "listing a statement's calls requires a month and a client";
            return Err(ApiError::bad_request(what, "specify month and client"));
        }
    };
    let month = reader.billing_month(&client, text)?;
    Ok(Some(Arc::new(reader.statement_calls(month, figure).await?)))
}

async fn wanted(reader: &Reader, asked: &CdrQuery) -> Result<CdrSelection, ApiError> {
    let statement = excerpt(reader, asked).await?;
    let customer = reader.named_customer(asked.customer.as_deref()).await?;
    let (zone, site) = (reader.zone(), reader.site().ok());
    let team = reader.resolve_filter(StatsGrouping::Team, asked.team.as_deref())?;
    let team = team.map(|team| members(site.as_deref(), &team));
    let number = asked.number.as_deref();
    let mask = reader.mask.clone();
    let counted = asked.counted.as_deref().map(|name| {
        DrillDownStat::from_name(name).ok_or_else(|| {
            let what = format!("cannot list calls for statistic \"{name}\"");
            ApiError::invalid_choice(what, &DrillDownStat::ALL.map(DrillDownStat::as_str))
        })
    });
    let mut filter = CdrSearchFilter {
        scope: reader.scope.clone(),
        from: parse_time(asked.from.as_deref(), &zone)?,
        to: parse_time(asked.to.as_deref(), &zone)?,
        number: number.map(|number| NumberFilter::new(site, number).with_mask(mask)),
        queue: reader.resolve_filter(StatsGrouping::Queue, asked.queue.as_deref())?,
        agent: reader.resolve_filter(StatsGrouping::Agent, asked.agent.as_deref())?,
        team,
        customer,
        disposition: asked.disposition.as_deref().map(parse_disposition).transpose()?,
        gave_up: asked.gave_up.unwrap_or(false),
        trunk: asked.trunk.clone(),
        client: reader.resolve_filter(StatsGrouping::Client, asked.client.as_deref())?,
        counted: counted.transpose()?,
        outcome: asked.outcome.clone(),
        statement,
        facets: None,
        misses: None,
    };
    add_facets(reader, asked, &mut filter)?;
    let filter =
        crate::api::targets::narrow_filter(reader, filter, asked.target.as_deref(), asked.canary.as_deref()).await?;
    let order = match asked.last {
        None => Order::OldestFirst(parse_page_cursor(asked.after.as_deref())?),
        Some(_) => {
            let end = reader.next_id();
            let before = parse_page_cursor(asked.before.as_deref())?.unwrap_or(u64::MAX);
            Order::NewestFirst(before.min(end))
        }
    };
    Ok(CdrSelection {
        filter,
        order,
        limit: asked.last.or(asked.limit).unwrap_or(limits::PAGE_DEFAULT),
        timezone: zone.iana_name().unwrap_or("UTC").to_owned(),
    })
}

fn parse_disposition(name: &str) -> Result<Disposition, ApiError> {
    Disposition::from_name(name).ok_or_else(|| {
        let all = Disposition::ALL.map(Disposition::as_str).join(", ");
        let next = format!("use one of {all}; filter by `outcome` for an agent's disposition code");
        ApiError::bad_request(format!("unknown disposition \"{name:.40}\""), &next)
    })
}

/// Adds the free-text search and the drill-down filters of reports.
fn add_facets(reader: &Reader, asked: &CdrQuery, filter: &mut CdrSearchFilter) -> Result<(), ApiError> {
    let zone = reader.zone();
    if asked.segment.is_some() && !reader.sees_names() {
        return Err(reader.forbid("has no access to customers and cannot filter by segment"));
    }
    let mut words = Vec::new();
    for word in asked.search.iter().flat_map(|text| text.split_whitespace()) {
        // Part of a phone number, such as 4711-12, can look like a future month.
        let period = period::parse(word, reader.now(), &zone);
        match period.filter(|(from, _)| *from <= reader.now()) {
            Some((from, to)) => {
                filter.from = filter.from.max(Some(from));
                filter.to = Some(filter.to.map_or(to, |own| own.min(to)));
            }
            None => words.push(word),
        }
    }
    if words.len() > limits::SEARCH_WORDS_MAX {
        let next = format!("use at most {}", limits::SEARCH_WORDS_MAX);
        return Err(ApiError::bad_request("too many search words", &next));
    }
    filter.facets = reader.site().ok().map(|site| Facets {
        terms: facets::terms(&words, &site, &reader.mask),
        site,
        sees_names: reader.sees_names(),
        campaign: asked.campaign.clone(),
        ivr: asked.ivr.clone(),
        segment: asked.segment.clone(),
        product: asked.product.clone(),
    });
    Ok(())
}

/// The agents of a team. Empty for a scoped principal.
fn members(site: Option<&Site>, team: &str) -> BTreeSet<AgentId> {
    let agents = site.into_iter().flat_map(|site| &site.agents);
    let own = agents.filter(|(_, spec)| {
        let is_own = spec.team.as_ref().is_some_and(|own| own.as_str() == team);
        is_own && scope().is_unrestricted()
    });
    own.map(|(agent, _)| agent.clone()).collect()
}

pub(crate) fn parse_time(text: Option<&str>, zone: &TimeZone) -> Result<Option<TimeMs>, ApiError> {
    let read = |text: &str| {
        let now = strowger_platform::clock::wall();
        strowger_analytics::statistics::parse_relative_time(text, now, zone).ok_or_else(|| {
            let next = "use a time such as today, yesterday, 2026-11-22, 2026-11-22 09:00 or 2026-11-22T09:00:00Z";
            ApiError::bad_request(format!("invalid time \"{text}\""), next)
        })
    };
    text.map(read).transpose()
}

/// The period of a query's `from` and exclusive `to`, which are unbounded by default.
pub(crate) fn parse_range(
    from: Option<&str>,
    to: Option<&str>,
    zone: &TimeZone,
) -> Result<std::ops::Range<TimeMs>, ApiError> {
    Ok(parse_time(from, zone)?.unwrap_or_default()..parse_time(to, zone)?.unwrap_or(TimeMs(u64::MAX)))
}

pub(crate) fn parse_period(reader: &Reader, text: &str) -> Result<(TimeMs, TimeMs), ApiError> {
    period::parse(text, reader.now(), &reader.zone())
        .ok_or_else(|| ApiError::bad_request(format!("invalid period \"{text}\""), &format!("use {}", period::FORMS)))
}

pub(crate) fn parse_page_cursor(text: Option<&str>) -> Result<Option<u64>, ApiError> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    let key = hex::decode(text).ok().and_then(|key| key.try_into().ok());
    let key = key
        .map(u64::from_be_bytes)
        .ok_or_else(|| ApiError::bad_request(format!("invalid cursor \"{text}\""), "use a CDR's cursor"));
    key.map(Some)
}
