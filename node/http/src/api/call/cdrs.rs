//! Call detail records, in either direction and in any number.
//!
//! Records are stored in the order in which calls ended. The list is written page by page while the
//! rows are read, so a long one takes no more memory. A client that searches for something rare, or
//! reads very many records, asks for pages instead: each is answered soon, and the next one may
//! come from another node.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::CdrQuery;
use strowger_core::call::cdr::CdrRow;
use strowger_core::ids::{AgentId, CallId, CdrId, ClientName};
use strowger_core::ports::Table;
use strowger_core::site::Site;
use strowger_core::state::decode_row;
use strowger_core::statistics::counted::Countable;
use strowger_core::statistics::statement::StatementFigure;
use strowger_core::time::TimeMs;
use strowger_platform::fault::{Fault, code};
use strowger_service::call::cdr_search::facets::{self, Facets};
use strowger_service::call::cdr_search::{Filter, Number, Order, Search};
use strowger_service::clients::billing::{Excerpt, Month};
use strowger_service::commit::defect;
use strowger_service::crm::customer_names::Namer;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::{AccessScope, Thing};
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::{NodeContext, filters, view};
use strowger_statistics::Of;
use tokio::sync::mpsc;

use crate::api::statistics::statements::no_month;
use crate::limits;

type Shared = State<Arc<NodeContext>>;

/// A search that has not begun yet.
struct Wanted {
    filter: Filter,
    order: Order,
    limit: usize,
    /// Time zone of the tenant.
    timezone: String,
}

pub async fn cdrs(
    State(context): Shared,
    Query(asked): Query<CdrQuery>,
) -> Result<Response, Refused> {
    let Wanted {
        filter,
        order,
        limit,
        ..
    } = wanted(&context, &asked).await?;
    // People read the newest ones; the others are exports.
    let namer = Namer::present(&context)?.where_read(asked.last.is_some());
    let scope = scope();
    let rows = context.cluster.rows();
    let (sender, receiver) = mpsc::channel(2);
    let producer = tokio::task::spawn_blocking(move || {
        let mut search = Search::begin(filter, order, &*rows);
        let (mut left, mut text, mut first) = (limit, String::from("["), true);
        while left > 0 {
            let found = search.portion(&*rows, left.min(limits::PAGE_MAX));
            left -= found.len();
            let records = found.iter().map(|(key, row)| shown(&scope, key, row));
            let records = records.map(|record| namer.named(&*rows, record));
            for record in records.filter_map(|record| serde_json::to_string(&record).ok()) {
                if !std::mem::take(&mut first) {
                    text.push(',');
                }
                text.push_str(&record);
            }
            if search.next().is_none() {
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

fn shown(scope: &AccessScope, key: &[u8], row: &CdrRow) -> api::Cdr {
    scope
        .withheld_in_record(row)
        .redact(view::call::cdr(key, row))
}

pub async fn page(
    State(context): Shared,
    Query(asked): Query<CdrQuery>,
) -> Result<Json<api::CdrPage>, Refused> {
    let wanted = wanted(&context, &asked).await?;
    let rows = context.cluster.rows();
    let namer = Namer::present(&context)?.where_read(asked.last.is_some());
    let scope = scope();
    let reading = tokio::task::spawn_blocking(move || {
        let mut search = Search::begin(wanted.filter, wanted.order, &*rows);
        let found = search.portion(&*rows, wanted.limit.clamp(1, limits::PAGE_MAX));
        let records = found.iter().map(|(key, row)| shown(&scope, key, row));
        let records = records.map(|record| namer.named(&*rows, record));
        api::CdrPage {
            records: records.collect(),
            next: search.next().map(|key| hex::encode(key.to_be_bytes())),
            timezone: wanted.timezone,
        }
    });
    let page = reading.await.map_err(|error| defect(&error))?;
    Ok(Json(page))
}

pub async fn show(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Cdr>, Refused> {
    let (rows, scope, namer) = (context.cluster.rows(), scope(), Namer::present(&context)?);
    let (call, record) = (id.parse::<CallId>().ok(), id.parse::<CdrId>().ok());
    let reading = tokio::task::spawn_blocking(move || {
        let key = match call {
            Some(call) => rows.get(Table::CdrByCall, &call.0.to_be_bytes())?,
            None => record?.0.to_be_bytes().to_vec(),
        };
        let row: CdrRow = decode_row(&rows.get(Table::Cdr, &key)?)?;
        let is_seen = scope.sees_record(&row);
        is_seen.then(|| namer.named(&*rows, shown(&scope, &key, &row)))
    });
    let found = reading.await.map_err(|error| defect(&error))?;
    found.map(Json).ok_or_else(|| missing(&context, &id, call))
}

/// The refusal for a record that is not there, or that the bearer does not see.
fn missing(context: &NodeContext, id: &str, call: Option<CallId>) -> Refused {
    let state = context.state.read();
    let is_live = call.is_some_and(|call| state.calls.contains_key(&call));
    let (what, next) = if is_live && scope().sees(&state, Thing::Call(id)) {
        (
            format!("{id} has no CDR yet: the call is in progress"),
            "use `strowger call show` for a live call",
        )
    } else {
        (
            format!("no such CDR {id}"),
            "use an id from the CALL column of `strowger cdr list`",
        )
    };
    Refused(Fault::new(code::NOT_FOUND, what, next))
}

/// The calls of a statement that a request means, if it means one.
async fn excerpt(context: &NodeContext, asked: &CdrQuery) -> Result<Option<Arc<Excerpt>>, Refused> {
    let figure = asked.statement.as_deref().map(|name| {
        StatementFigure::named(name).ok_or_else(|| {
            let all = StatementFigure::ALL.map(StatementFigure::as_str).join(", ");
            let what = format!("unknown statement item \"{name}\"");
            Refused::bad_request(what, &format!("use one of {all}"))
        })
    });
    let figure = figure.transpose()?;
    let (text, client) = match (&asked.month, &asked.client) {
        (Some(month), Some(client)) => (month, ClientName::from(client.as_str())),
        (None, _) if figure.is_none() => return Ok(None),
        _ => {
            let what = "listing a statement's calls requires a month and a client";
            return Err(Refused::bad_request(what, "specify month and client"));
        }
    };
    let now = context.now();
    let month = Month::named(&context.state.read(), &client, text, now);
    let (month, rows) = (month.ok_or_else(|| no_month(text))?, context.cluster.rows());
    let reading = tokio::task::spawn_blocking(move || Excerpt::read(&*rows, &month, figure));
    let excerpt = reading.await.map_err(|error| defect(&error))?;
    Ok(Some(Arc::new(excerpt)))
}

async fn wanted(context: &NodeContext, asked: &CdrQuery) -> Result<Wanted, Refused> {
    let statement = excerpt(context, asked).await?;
    let customer = filters::customer(context, asked.customer.as_deref()).await?;
    let (zone, site) = (zone(context), site(context));
    let team = context.named(Of::Team, asked.team.as_deref())?;
    let team = team.map(|team| members(site.as_deref(), &team));
    let number = asked.number.as_deref();
    let mask = Bearer::present()?.mask;
    let counted = asked.counted.as_deref().map(|name| {
        Countable::named(name).ok_or_else(|| {
            let all = Countable::ALL.map(Countable::as_str).join(", ");
            let what = format!("cannot list calls for statistic \"{name}\"");
            Refused::bad_request(what, &format!("use one of {all}"))
        })
    });
    let mut filter = Filter {
        scope: scope(),
        from: moment(asked.from.as_deref(), &zone)?,
        to: moment(asked.to.as_deref(), &zone)?,
        number: number.map(|number| Number::new(site, number).seen_through(mask)),
        queue: context.named(Of::Queue, asked.queue.as_deref())?,
        agent: context.named(Of::Agent, asked.agent.as_deref())?,
        team,
        customer,
        gave_up: asked.gave_up.unwrap_or(false),
        trunk: asked.trunk.clone(),
        client: context.named(Of::Client, asked.client.as_deref())?,
        counted: counted.transpose()?,
        outcome: asked.outcome.clone(),
        statement,
        facets: None,
        misses: None,
    };
    add_facets(context, asked, &mut filter)?;
    let filter = crate::api::targets::narrow(
        context,
        filter,
        asked.target.as_deref(),
        asked.canary.as_deref(),
    )
    .await?;
    let order = match asked.last {
        None => Order::OldestFirst(cursor(asked.after.as_deref())?),
        Some(_) => {
            let end = strowger_core::ids::mint(context.cluster.figures().applied + 1, 0);
            let before = cursor(asked.before.as_deref())?.unwrap_or(u64::MAX);
            Order::NewestFirst(before.min(end))
        }
    };
    Ok(Wanted {
        filter,
        order,
        limit: asked.last.or(asked.limit).unwrap_or(limits::PAGE_DEFAULT),
        timezone: zone.iana_name().unwrap_or("UTC").to_owned(),
    })
}

/// The current site.
pub(crate) fn site(context: &NodeContext) -> Option<Arc<Site>> {
    let state = context.state.read();
    state.site(&strowger_service::tenant(&state)?).cloned()
}

/// The tenant's time zone.
pub(crate) fn zone(context: &NodeContext) -> TimeZone {
    let state = context.state.read();
    let tenant = strowger_service::tenant(&state);
    tenant.map_or(TimeZone::UTC, |tenant| {
        strowger_statistics::zone_of(&state, &tenant)
    })
}

/// Adds the free-text search and the drill-down filters of reports.
fn add_facets(context: &NodeContext, asked: &CdrQuery, filter: &mut Filter) -> Result<(), Refused> {
    let (bearer, zone) = (Bearer::present()?, zone(context));
    if asked.segment.is_some() && !bearer.sees_names() {
        return Err(context.forbid(
            &bearer,
            "has no access to customers and cannot filter by segment",
        ));
    }
    let mut words = Vec::new();
    for word in asked.search.iter().flat_map(|text| text.split_whitespace()) {
        // Part of a phone number, such as 4711-12, can look like a future month.
        let period = strowger_statistics::period::parse(word, context.now(), &zone);
        match period.filter(|(from, _)| *from <= context.now()) {
            Some((from, to)) => {
                filter.from = filter.from.max(Some(from));
                filter.to = Some(filter.to.map_or(to, |own| own.min(to)));
            }
            None => words.push(word),
        }
    }
    if words.len() > limits::SEARCH_WORDS_MAX {
        let next = format!("use at most {}", limits::SEARCH_WORDS_MAX);
        return Err(Refused::bad_request("too many search words", &next));
    }
    filter.facets = site(context).map(|site| Facets {
        terms: facets::terms(&words, &site, &bearer.mask),
        site,
        sees_names: bearer.sees_names(),
        campaign: asked.campaign.clone(),
        ivr: asked.ivr.clone(),
        segment: asked.segment.clone(),
        product: asked.product.clone(),
    });
    Ok(())
}

/// The agents of a team. Somebody who does not see all figures finds nobody there.
fn members(site: Option<&Site>, team: &str) -> BTreeSet<AgentId> {
    let agents = site.into_iter().flat_map(|site| &site.agents);
    let own = agents.filter(|(_, spec)| {
        let is_own = spec.team.as_ref().is_some_and(|own| own.as_str() == team);
        is_own && scope().is_everything()
    });
    own.map(|(agent, _)| agent.clone()).collect()
}

/// The time that a text means, if there is one.
pub(crate) fn moment(text: Option<&str>, zone: &TimeZone) -> Result<Option<TimeMs>, Refused> {
    let read = |text: &str| {
        let now = strowger_platform::clock::wall();
        strowger_statistics::relative_moment(text, now, zone).ok_or_else(|| {
            let next = "use a time such as today, yesterday, 2026-11-22, 2026-11-22 09:00 or 2026-11-22T09:00:00Z";
            Refused::bad_request(format!("invalid time \"{text}\""), next)
        })
    };
    text.map(read).transpose()
}

/// The position that a cursor stands for.
pub(crate) fn cursor(text: Option<&str>) -> Result<Option<u64>, Refused> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    let key = hex::decode(text).ok().and_then(|key| key.try_into().ok());
    let key = key.map(u64::from_be_bytes).ok_or_else(|| {
        Refused::bad_request(format!("invalid cursor \"{text}\""), "use a CDR's cursor")
    });
    key.map(Some)
}
