//! Call detail records (CDRs), listed oldest or newest first, with no limit on the result size.
//!
//! Records are stored in the order in which calls ended. The list is streamed page by page as rows are read, so memory
//! use is constant. A client that searches for rare matches or reads very many records should paginate instead: each
//! page returns quickly, and the next may come from another node.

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
use strowger_model::statistics::counted_event::DrillDownStat;
use strowger_model::statistics::statement::StatementStat;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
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

pub async fn cdrs(reader: Reader, Query(query): Query<CdrQuery>) -> Result<Response, ApiError> {
    let CdrSelection { filter, order, limit, .. } = parse_selection(&reader, &query).await?;
    // Newest-first queries are interactive, so they include customer names. Oldest-first queries are exports and omit
    // them.
    let with_names = query.last.is_some();
    let (sender, receiver) = mpsc::channel(2);
    let producer = task::spawn_blocking(move || {
        let mut search = reader.search_cdrs(filter, order);
        let (mut remaining, mut buffer, mut is_first) = (limit, String::from("["), true);
        while remaining > 0 {
            let records = reader.next_cdrs(&mut search, remaining.min(limits::PAGE_MAX), with_names);
            remaining -= records.len();
            for record in records.iter().filter_map(|record| serde_json::to_string(&record).ok()) {
                if !std::mem::take(&mut is_first) {
                    buffer.push(',');
                }
                buffer.push_str(&record);
            }
            if search.next_cursor().is_none() {
                break;
            }
            let chunk = Bytes::from(std::mem::take(&mut buffer));
            let disconnected = sender.is_closed();
            if disconnected || (!chunk.is_empty() && sender.blocking_send(Ok(chunk)).is_err()) {
                return;
            }
        }
        buffer.push(']');
        let _ = sender.blocking_send(Ok(buffer.into()));
    });
    let content_type = [(header::CONTENT_TYPE, "application/json")];
    Ok((content_type, crate::api::readiness_gate::streamed(receiver, producer)).into_response())
}

pub async fn page(reader: Reader, Query(query): Query<CdrQuery>) -> Result<Json<api::CdrPage>, ApiError> {
    let selection = parse_selection(&reader, &query).await?;
    let limit = selection.limit.clamp(1, limits::PAGE_MAX);
    let page = reader.blocking(move |reader| {
        let mut search = reader.search_cdrs(selection.filter, selection.order);
        api::CdrPage {
            records: reader.next_cdrs(&mut search, limit, query.last.is_some()),
            next: search.next_cursor().map(|key| hex::encode(key.to_be_bytes())),
            timezone: selection.timezone,
        }
    });
    page.await.map(Json)
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Cdr>, ApiError> {
    let call = id.parse::<CallId>().ok();
    let by_key = || reader.row_by_key(&id.parse::<CdrId>().ok()?.0.to_be_bytes());
    let row = call.map_or_else(by_key, |call| reader.row::<CdrRow>(call));
    let row = row.ok_or_else(|| not_found(&reader, &id, call))?;
    Ok(Json(reader.cdr(&row, true)))
}

fn not_found(reader: &Reader, id: &str, call: Option<CallId>) -> ApiError {
    let is_live = call.is_some_and(|call| reader.get::<CallRow>(&call).is_some());
    let (what, next) = if is_live {
        (format!("{id} has no CDR yet: the call is in progress"), "use `strowger call show` for a live call")
    } else {
        (format!("no such CDR {id}"), "use an id from the CALL column of `strowger cdr list`")
    };
    ApiError::new(code::NOT_FOUND, what, next)
}

/// If the query refers to a billing statement, returns the calls of that statement that it selects.
async fn statement_filter(reader: &Reader, query: &CdrQuery) -> Result<Option<Arc<StatementCalls>>, ApiError> {
    let stat = query.statement.as_deref().map(|name| {
        StatementStat::from_name(name).ok_or_else(|| {
            let what = format!("unknown statement item \"{name}\"");
            ApiError::invalid_choice(what, &StatementStat::ALL.map(StatementStat::as_str))
        })
    });
    let stat = stat.transpose()?;
    let (month, client) = match (&query.month, &query.client) {
        (Some(month), Some(client)) => (month, ClientName::from(client.as_str())),
        (None, _) if stat.is_none() => return Ok(None),
        _ => {
            let what = "listing a statement's calls requires a month and a client";
            return Err(ApiError::bad_request(what, "specify month and client"));
        }
    };
    let month = reader.billing_month(&client, month)?;
    Ok(Some(Arc::new(reader.statement_calls(month, stat).await?)))
}

async fn parse_selection(reader: &Reader, query: &CdrQuery) -> Result<CdrSelection, ApiError> {
    let statement = statement_filter(reader, query).await?;
    let customer = reader.resolve_customer_filter(query.customer.as_deref()).await?;
    let (zone, site) = (reader.zone(), reader.site().ok());
    let team = reader.resolve_filter(StatsGrouping::Team, query.team.as_deref())?;
    let team = team.map(|team| team_members(site.as_deref(), &team));
    let number = strowger_service::crm::customers::identifier_filter("number", query.number.clone())?;
    let number = number.as_deref();
    let mask = reader.mask.clone();
    let counted = query.counted.as_deref().map(|name| {
        DrillDownStat::from_name(name).ok_or_else(|| {
            let what = format!("cannot list calls for statistic \"{name}\"");
            ApiError::invalid_choice(what, &DrillDownStat::ALL.map(DrillDownStat::as_str))
        })
    });
    let mut filter = CdrSearchFilter {
        scope: reader.scope.clone(),
        from: parse_time(query.from.as_deref(), &zone)?,
        to: parse_time(query.to.as_deref(), &zone)?,
        number: number.map(|number| NumberFilter::new(site, number).with_mask(mask)),
        queue: reader.resolve_filter(StatsGrouping::Queue, query.queue.as_deref())?,
        agent: reader.resolve_filter(StatsGrouping::Agent, query.agent.as_deref())?,
        team,
        customer,
        disposition: query.disposition.as_deref().map(parse_disposition).transpose()?,
        abandoned: query.abandoned.unwrap_or(false),
        trunk: query.trunk.clone(),
        client: reader.resolve_filter(StatsGrouping::Client, query.client.as_deref())?,
        counted: counted.transpose()?,
        outcome: query.outcome.clone(),
        statement,
        facets: None,
        misses: None,
    };
    add_facets(reader, query, &mut filter)?;
    let filter =
        crate::api::targets::narrow_filter(reader, filter, query.target.as_deref(), query.canary.as_deref()).await?;
    let order = match query.last {
        None => Order::OldestFirst(parse_page_cursor(query.after.as_deref())?),
        Some(_) => {
            let end = reader.next_id();
            let before = parse_page_cursor(query.before.as_deref())?.unwrap_or(u64::MAX);
            Order::NewestFirst(before.min(end))
        }
    };
    Ok(CdrSelection {
        filter,
        order,
        limit: query.last.or(query.limit).unwrap_or(limits::PAGE_DEFAULT),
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
fn add_facets(reader: &Reader, query: &CdrQuery, filter: &mut CdrSearchFilter) -> Result<(), ApiError> {
    let zone = reader.zone();
    if query.segment.is_some() && !reader.can_view_names() {
        return Err(reader.forbid("has no access to customers and cannot filter by segment"));
    }
    let mut words = Vec::new();
    for word in query.search.iter().flat_map(|text| text.split_whitespace()) {
        // Part of a phone number, such as 4711-12, can look like a future month.
        let period = period::parse(word, reader.now(), &zone);
        match period.filter(|(from, _)| *from <= reader.now()) {
            Some((from, to)) => {
                filter.from = filter.from.max(Some(from));
                filter.to = Some(filter.to.map_or(to, |current| current.min(to)));
            }
            None => words.push(word),
        }
    }
    if words.len() > limits::SEARCH_WORDS_MAX {
        let next = format!("use at most {}", limits::SEARCH_WORDS_MAX);
        return Err(ApiError::bad_request("too many search terms", &next));
    }
    filter.facets = reader.site().ok().map(|site| Facets {
        terms: facets::terms(&words, &site, &reader.mask),
        site,
        can_view_names: reader.can_view_names(),
        campaign: query.campaign.clone(),
        ivr: query.ivr.clone(),
        segment: query.segment.clone(),
        product: query.product.clone(),
    });
    Ok(())
}

/// The agents of a team. Empty for a scoped principal.
fn team_members(site: Option<&Site>, team: &str) -> BTreeSet<AgentId> {
    let agents = site.into_iter().flat_map(|site| &site.agents);
    let members = agents.filter(|(_, spec)| {
        let is_member = spec.team.as_ref().is_some_and(|name| name.as_str() == team);
        is_member && scope().is_unrestricted()
    });
    members.map(|(agent, _)| agent.clone()).collect()
}

pub(crate) fn parse_time(text: Option<&str>, zone: &TimeZone) -> Result<Option<TimeMs>, ApiError> {
    let parse = |text: &str| {
        let now = strowger_platform::clock::wall();
        strowger_analytics::statistics::parse_relative_time(text, now, zone).ok_or_else(|| {
            let next = "use a time such as today, yesterday, 2026-11-22, 2026-11-22 09:00 or 2026-11-22T09:00:00Z";
            ApiError::bad_request(format!("invalid time \"{text}\""), next)
        })
    };
    text.map(parse).transpose()
}

/// Parses `from` (inclusive) and `to` (exclusive) into a time range. An omitted bound is unlimited.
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
