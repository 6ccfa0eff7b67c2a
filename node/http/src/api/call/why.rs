//! The story of a call in one sentence: its end, and why it came to that.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::call::cdr::CdrRow;
use strowger_core::crm::rules::customers::read_customer;
use strowger_core::ids::{AgentId, CallId, CustomerId, TenantId};
use strowger_core::ports::{RowsRead, Table};
use strowger_core::state::decode_row;
use strowger_service::call::cdr_search;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::view::acd::{agent_name, calls_outside};
use strowger_service::view::call::summary::Names;
use strowger_service::view::desktop::party;
use strowger_service::{NodeContext, view};

use crate::limits;

/// Somebody outside as people say it: the customer's name, or the number.
fn person(
    rows: &dyn RowsRead,
    tenant: &TenantId,
    customer: Option<&CustomerId>,
    number: &str,
) -> String {
    let customer = customer.and_then(|id| read_customer(rows, tenant, id));
    let name = customer.map(|customer| customer.profile.name);
    let name = name.filter(|name| !name.is_empty());
    let number = Some(number).filter(|number| !number.is_empty());
    name.unwrap_or_else(|| number.unwrap_or("An anonymous caller").to_owned())
}

pub async fn sentence(
    State(context): State<Arc<NodeContext>>,
    Path(id): Path<String>,
) -> Result<Json<api::Sentence>, Refused> {
    if id.starts_with("int_") {
        return crate::api::conversation::sentence(&context, &id)
            .await
            .map(Json);
    }
    let missing = || Refused::not_found(format!("call {id}"));
    let call: CallId = id.parse().map_err(|_| missing())?;
    let (now, scope) = (context.now(), scope());
    let sees_names = Bearer::present()?.sees_names();
    let rows = context.cluster.rows();
    let record = rows.get(Table::CdrByCall, &call.0.to_be_bytes());
    let record = record.and_then(|key| decode_row::<CdrRow>(&rows.get(Table::Cdr, &key)?));
    let state = context.state.read();
    // The site gives names to extensions, and agents have them there.
    let agent = |agent: &AgentId| {
        let mut sites = state.sites.values().map(|row| &row.site);
        let name = sites.find_map(|site| agent_name(site, agent));
        name.unwrap_or_else(|| agent.to_string())
    };
    // The customer of a call to the outside is the one who was called.
    let names = |tenant: &TenantId,
                 customer: Option<&CustomerId>,
                 (from, to): (&str, Option<&str>)| Names {
        caller: match to {
            Some(_) => state
                .site(tenant)
                .map_or_else(|| from.to_owned(), |site| party(site, from)),
            None => person(&*rows, tenant, customer.filter(|_| sees_names), from),
        },
        called: to.map(|to| person(&*rows, tenant, customer.filter(|_| sees_names), to)),
        agent: &agent,
    };
    let words = if let Some(row) = record.filter(|row| scope.sees_record(row)) {
        let to = Some(row.outside()).filter(|to| !to.is_empty() && row.calls_outside());
        names(&row.tenant, row.customer.as_ref(), (&row.from, to)).of_record(&row)
    } else {
        let live = state.calls.get(&call);
        let live = live.filter(|_| scope.sees(&state, Thing::Call(&id)));
        let row = live.ok_or_else(missing)?;
        let to = Some(row.to.as_str()).filter(|to| !to.is_empty() && calls_outside(row));
        let ends = (row.from.number.as_str(), to);
        names(&row.tenant, row.customer.as_ref(), ends).of_live(row, now)
    };
    Ok(Json(api::Sentence { sentence: words }))
}

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

pub async fn why(State(context): Shared, Path(id): Path<String>) -> One<Vec<api::Explanation>> {
    if id.starts_with("int_") {
        return crate::api::conversation::why(&context, &id).await.map(Json);
    }
    let missing = || Refused::not_found(format!("call {id}"));
    let call: CallId = id.parse().map_err(|_| missing())?;
    // A copy, since the call may end while the store is read.
    let row = context.state.read().calls.get(&call).cloned();
    let live = row.is_some();
    let rows = context.cluster.rows();
    let reading = tokio::task::spawn_blocking(move || {
        let prefix = call.0.to_be_bytes();
        let page = rows.scan(Table::Explanation, &prefix, None, limits::PAGE_MAX);
        let found: Vec<api::Explanation> = page
            .iter()
            .filter_map(|(_, value)| Some(view::acd::explanation(&decode_row(value)?)))
            .collect();
        let record = cdr_search::of_call(&*rows, call);
        let known = live || !found.is_empty() || record.is_some();
        known.then_some((found, record))
    });
    let (mut found, record) = reading.await.unwrap_or_default().ok_or_else(missing)?;
    let (scope, state) = (scope(), context.state.read());
    if let Some((_, row)) = &record {
        view::call::summary::note_misses(&mut found, &row.counted, &row.legs);
    } else if let Some(row) = &row {
        view::call::summary::note_misses(&mut found, &row.counted, &row.legs);
    }
    found.retain(|one| scope.had_queue(&one.queue.as_str().into(), call.0));
    if scope.is_clients() {
        let is_own = match &record {
            Some((_, row)) => scope.sees_record(row),
            None => live && scope.sees(&state, Thing::Call(&id)),
        };
        if !is_own {
            return Err(missing());
        }
        // Agents may have been busy with callers of others.
        let is_seen = |agent: &String| scope.sees(&state, Thing::Agent(agent));
        for one in &mut found {
            one.candidates.retain(|one| is_seen(&one.agent));
            one.excluded.retain(|one| is_seen(&one.agent));
        }
    }
    Ok(Json(found))
}
