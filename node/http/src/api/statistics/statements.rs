//! The monthly statements of client companies, made by [`strowger_reporting::statements`].

use axum::extract::{Path, Query};
use axum::response::Response;
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::{StatementFileQuery, StatementQuery};
use strowger_core::ids::ClientName;
use strowger_core::ivr::speech::Language;
use strowger_core::security::access::Role;
use strowger_platform::masking::Impersonal;
use strowger_reporting::reports;
use strowger_reporting::statements::{self, Form, Made};
use strowger_service::NodeContext;
use strowger_service::error::Refused;
use strowger_service::reader::{Bypass, Reader};
use strowger_service::security::principal::Bearer;

fn statement_language(query: &StatementQuery, usual: Language) -> Result<Language, Refused> {
    let Some(word) = &query.language else {
        return Ok(usual);
    };
    Language::parse(word).ok_or_else(|| {
        let what = format!("unsupported statement language \"{word}\"");
        Refused::bad_request(what, "use en or zh")
    })
}

/// True for those who lead the whole house. Others are not to know what its agents earn: client companies, and
/// readers such as a wallboard that everybody passes.
pub(crate) fn sees_costs() -> bool {
    Bearer::present().is_ok_and(|bearer| {
        bearer.scope.is_everything() && matches!(bearer.role, Role::Admin | Role::Supervisor)
    })
}

/// The statement that a request means. A client company that the bearer does not see is not there.
async fn made(reader: &Reader, client: &str, month: &str) -> Result<Made, Refused> {
    let site = reader.site().unwrap_or_default();
    let is_visible =
        |name: &&ClientName| reader.scope.is_everything() || reader.scope.client() == Some(name);
    let visible: Vec<_> = site
        .clients
        .keys()
        .filter(is_visible)
        .map(ClientName::as_str)
        .collect();
    if !visible.contains(&client) {
        return Err(Refused::unknown("client", client, visible.into_iter()));
    }
    let month = reader.month(&client.into(), month)?;
    let made = statements::make(&Bypass::of(reader), month).await;
    made.map_err(|error| strowger_service::commit::defect(&error).into())
}

pub async fn show(
    reader: Reader,
    Path((client, month)): Path<(String, String)>,
    Query(said): Query<StatementQuery>,
) -> Result<(Extension<Impersonal>, Json<api::Statement>), Refused> {
    let audience = statements::Reader {
        language: statement_language(&said, Language::En)?,
        sees_costs: sees_costs(),
    };
    let made = made(&reader, &client, &month).await?;
    Ok((Extension(Impersonal), Json(made.shown(audience))))
}

pub async fn file(
    reader: Reader,
    Path((client, month)): Path<(String, String)>,
    Query(said): Query<StatementQuery>,
    Query(file): Query<StatementFileQuery>,
) -> Result<Response, Refused> {
    let usual = statements::language_of(&Bypass::of(&reader).state.read());
    let audience = statements::Reader {
        language: statement_language(&said, usual)?,
        sees_costs: file.costs.unwrap_or(false) && sees_costs(),
    };
    let word = file.format.as_deref().unwrap_or(Form::Page.as_str());
    let mut forms = Form::ALL.into_iter();
    let form = forms.find(|form| form.as_str() == word).ok_or_else(|| {
        let what = format!("invalid statement format \"{word}\"");
        Refused::bad_request(what, "use html or xlsx")
    })?;
    let made = made(&reader, &client, &month).await?;
    let write = move |_: &NodeContext, path: &std::path::Path| made.write(form, audience, path);
    let written = reports::written(Bypass::of(&reader), write).await;
    super::reports::sent(written, form.kind()).await
}
