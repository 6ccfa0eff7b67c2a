//! The supervisors' board, and the callers who gave up and were not reached since. Both are made by
//! [`strowger_service::view::acd::board`]; names of customers come from their rows.

use std::sync::Arc;

use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::{Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::BoardQuery;
use strowger_core::acd::abandoned::UnreachedRow;
use strowger_core::ids::CallId;
use strowger_service::acd::board_cache::Asked;
use strowger_service::acd::planning::NextHour;
use strowger_service::commit::defect;
use strowger_service::crm::customer_names::{self, People, name_alarms};
use strowger_service::crm::customers::reading;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::view::acd::board::{self, Watching};
use strowger_service::{NodeContext, view};
use strowger_statistics::Of;
use strowger_statistics::channels::board_sources;

type Shared = State<Arc<NodeContext>>;

pub async fn show(
    State(context): Shared,
    Query(wanted): Query<BoardQuery>,
) -> Result<Response, Refused> {
    let bearer = Bearer::present()?;
    NextHour::refresh(&context);
    let asked = Asked::by(&bearer, wanted.queue.clone());
    let index = || context.state.read().meta.index;
    let making = make(&context, &bearer, wanted.queue.as_deref());
    let board = context.boards.answers.get(asked, index, making).await?;
    Ok(shared(board))
}

/// An answer in JSON that was made for several readers.
pub(crate) fn shared(json: Bytes) -> Response {
    let kind = [(header::CONTENT_TYPE, "application/json")];
    (kind, Body::from(json)).into_response()
}

/// The part that the boards of all who see the same have in common.
fn look(context: &NodeContext, scope: &AccessScope) -> api::Board {
    let (now, alarms) = (context.now(), context.alarms(scope));
    let sounds = context.gauges.sounds();
    let by = Watching {
        scope,
        recent: &context.recent,
        sounds: &sounds,
        now,
    };
    board::board(&context.state.read(), &by, alarms)
}

async fn channels(
    context: &NodeContext,
    scope: &AccessScope,
) -> Result<Vec<api::BoardChannel>, Refused> {
    let now = context.now();
    let sources = {
        let state = context.state.read();
        board_sources(&state, now, scope, |name| {
            scope.sees_figures(&state, Of::Channel, name)
        })
    };
    if sources.is_empty() {
        return Ok(Vec::new());
    }
    reading(context, move |rows| {
        sources
            .iter()
            .map(|source| source.read(rows, now))
            .collect()
    })
    .await
}

async fn make(
    context: &NodeContext,
    bearer: &Bearer,
    queue: Option<&str>,
) -> Result<Bytes, Refused> {
    let scope = &bearer.scope;
    let index = || context.state.read().meta.index;
    let looking = async {
        context
            .recent
            .load_missing(&context.state, &context.cluster, context.now())
            .await;
        let channels = channels(context, scope).await?;
        Ok::<_, Refused>(Arc::new(api::Board {
            channels,
            ..look(context, scope)
        }))
    };
    let looked = context.boards.looks.get(scope.clone(), index, looking);
    let mut board = (*looked.await?).clone();
    context
        .boards
        .next_hour
        .fill(&mut board.queues, context.now());
    {
        let by = Watching {
            scope,
            recent: &context.recent,
            sounds: &Default::default(),
            now: context.now(),
        };
        board::show_queue(&context.state.read(), &by, &mut board, queue);
    }
    let callers = board.callers.iter().map(|one| &one.customer);
    let stuck = board.stuck.iter().map(|one| &one.customer);
    let ids = callers.chain(stuck).flatten().cloned().collect();
    let people = People::read(context, ids).await?;
    for caller in &mut board.callers {
        let told = (caller.from.as_str(), caller.name.take());
        (caller.name, caller.tier) = people.named(caller.customer.as_ref(), told);
    }
    for call in &mut board.stuck {
        let told = (call.from.as_str(), call.name.take());
        (call.name, _) = people.named(call.customer.as_ref(), told);
    }
    name_alarms(context, &mut board.alarms).await?;
    let board = serde_json::to_vec(&board).map_err(|error| defect(&error))?;
    Ok(board.into())
}

pub async fn unreached(State(context): Shared) -> Result<Json<Vec<api::Unreached>>, Refused> {
    let scope = scope();
    let mut list = {
        let by = Watching {
            scope: &scope,
            recent: &context.recent,
            sounds: &Default::default(),
            now: context.now(),
        };
        board::unreached(&context.state.read(), &by)
    };
    let ids = list.iter().filter_map(|one| one.customer.clone());
    let people = People::read(&context, ids.collect()).await?;
    for row in &mut list {
        let told = (row.from.as_str(), row.name.take());
        (row.name, _) = people.named(row.customer.as_ref(), told);
    }
    Ok(Json(list))
}

/// Refuses to put a caller among the callbacks of a queue that the bearer does not see.
pub(crate) fn permit_callback(context: &NodeContext, action: &api::Action) -> Result<(), Refused> {
    let api::Action::CallbackTake { caller } = action else {
        return Ok(());
    };
    let state = context.state.read();
    let id = caller.parse().ok();
    let row = id.and_then(|id: CallId| state.unreached.get(&id));
    if row.is_none_or(|row| scope().sees_unreached(row)) {
        return Ok(());
    }
    // The answer is the same as for a caller who is not there.
    Err(Refused::not_found(UnreachedRow::missing(caller)))
}

type One<T> = Result<Json<T>, Refused>;

pub async fn overview(State(context): Shared) -> One<api::Overview> {
    let scope = scope();
    let (now, mut alarms) = (context.now(), context.alarms(&scope));
    customer_names::name_alarms(&context, &mut alarms).await?;
    let overview = view::acd::overview(&context.state.read(), now, alarms, &scope);
    Ok(Json(overview))
}
