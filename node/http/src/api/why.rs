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
use strowger_service::NodeContext;
use strowger_service::access_scope::Thing;
use strowger_service::error::Refused;
use strowger_service::principal::{Bearer, scope};
use strowger_service::view::call_summary::Names;
use strowger_service::view::desktop::party;
use strowger_service::view::{agent_name, calls_outside};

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

/// Returns a one-sentence summary of a call or conversation.
#[utoipa::path(get, path = "/v1/calls/{id}/sentence", params(("id" = String, Path)),
    responses((status = 200, body = api::Sentence), (status = 404, body = api::ErrorBody)))]
pub async fn sentence(
    State(context): State<Arc<NodeContext>>,
    Path(id): Path<String>,
) -> Result<Json<api::Sentence>, Refused> {
    if id.starts_with("int_") {
        return super::conversations::sentence(&context, &id)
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
