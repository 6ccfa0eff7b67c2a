//! The monthly statements of client companies, made by [`strowger_reporting::statements`].

use std::sync::Arc;

use axum::extract::{Path, Query, State};
use axum::response::Response;
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::{StatementFileQuery, StatementQuery};
use strowger_core::ids::ClientName;
use strowger_core::ivr::speech::Language;
use strowger_core::security::access::Role;
use strowger_platform::masking::Impersonal;
use strowger_reporting::reports;
use strowger_reporting::statements::{self, Form, Made, Reader};
use strowger_service::NodeContext;
use strowger_service::clients::billing::Month;
use strowger_service::error::Refused;
use strowger_service::security::principal::{Bearer, scope};
use strowger_statistics::Of;

type Shared = State<Arc<NodeContext>>;

fn statement_language(query: &StatementQuery, usual: Language) -> Result<Language, Refused> {
    let Some(word) = &query.language else {
        return Ok(usual);
    };
    Language::parse(word).ok_or_else(|| {
        let what = format!("unsupported statement language \"{word}\"");
        Refused::bad_request(what, "use en or zh")
    })
}

/// The refusal of a text that names no month.
pub(crate) fn no_month(text: &str) -> Refused {
    let next = "use a month such as 2026-11, or now";
    Refused::bad_request(format!("invalid month \"{text}\""), next)
}

/// True for those who lead the whole house. Others are not to know what its agents earn: client companies, and
/// readers such as a wallboard that everybody passes.
pub(crate) fn sees_costs() -> bool {
    Bearer::present().is_ok_and(|bearer| {
        bearer.scope.is_everything() && matches!(bearer.role, Role::Admin | Role::Supervisor)
    })
}

/// The statement that a request means. A client company that the bearer does not see is not there.
async fn made(context: &Arc<NodeContext>, client: &str, month: &str) -> Result<Made, Refused> {
    let (now, scope) = (context.now(), scope());
    let found = {
        let state = context.state.read();
        let sites = state.sites.values();
        let names = sites.flat_map(|row| row.site.clients.keys().map(ClientName::as_str));
        let seen = names.filter(|name| scope.sees_figures(&state, Of::Client, name));
        let seen: Vec<&str> = seen.collect();
        if !seen.contains(&client) {
            return Err(Refused::unknown("client", client, seen.into_iter()));
        }
        Month::named(&state, &ClientName::from(client), month, now)
    };
    let made = statements::make(context, found.ok_or_else(|| no_month(month))?).await;
    made.map_err(|error| strowger_service::commit::defect(&error).into())
}

pub async fn show(
    State(context): Shared,
    Path((client, month)): Path<(String, String)>,
    Query(said): Query<StatementQuery>,
) -> Result<(Extension<Impersonal>, Json<api::Statement>), Refused> {
    let reader = Reader {
        language: statement_language(&said, Language::En)?,
        sees_costs: sees_costs(),
    };
    let made = made(&context, &client, &month).await?;
    Ok((Extension(Impersonal), Json(made.shown(reader))))
}

pub async fn file(
    State(context): Shared,
    Path((client, month)): Path<(String, String)>,
    Query(said): Query<StatementQuery>,
    Query(file): Query<StatementFileQuery>,
) -> Result<Response, Refused> {
    let usual = statements::language_of(&context.state.read());
    let reader = Reader {
        language: statement_language(&said, usual)?,
        sees_costs: file.costs.unwrap_or(false) && sees_costs(),
    };
    let word = file.format.as_deref().unwrap_or(Form::Page.as_str());
    let mut forms = Form::ALL.into_iter();
    let form = forms.find(|form| form.as_str() == word).ok_or_else(|| {
        let what = format!("invalid statement format \"{word}\"");
        Refused::bad_request(what, "use html or xlsx")
    })?;
    let made = made(&context, &client, &month).await?;
    let write = move |_: &NodeContext, path: &std::path::Path| made.write(form, reader, path);
    let written = reports::written(Arc::clone(&context), write).await;
    super::reports::sent(written, form.kind()).await
}
