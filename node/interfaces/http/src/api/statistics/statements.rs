//! The monthly statements of client companies, made by [`strowger_background::reporting::statements`].

use axum::extract::{Path, Query};
use axum::response::Response;
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::{StatementFileQuery, StatementQuery};
use strowger_background::reporting::reports;
use strowger_background::reporting::statements::{self, GeneratedStatement, StatementFileFormat};
use strowger_model::ids::ClientName;
use strowger_model::ivr::speech::Language;
use strowger_model::security::access::Role;
use strowger_platform::masking::MaskExempt;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::reader::{Bypass, Reader};
use strowger_service::security::principal::Principal;

fn statement_language(query: &StatementQuery, usual: Language) -> Result<Language, ApiError> {
    let Some(word) = &query.language else {
        return Ok(usual);
    };
    Language::parse(word).ok_or_else(|| {
        let what = format!("unsupported statement language \"{word}\"");
        ApiError::bad_request(what, "use en or zh")
    })
}

/// True for those who lead the whole house. Others are not to know what its agents earn: client companies, and
/// readers such as a wallboard that everybody passes.
pub(crate) fn sees_costs() -> bool {
    Principal::current().is_ok_and(|bearer| {
        bearer.scope.is_unrestricted() && matches!(bearer.role, Role::Admin | Role::Supervisor | Role::Auditor)
    })
}

/// The statement that a request means. A client company that the bearer does not see is not there.
async fn made(reader: &Reader, client: &str, month: &str) -> Result<GeneratedStatement, ApiError> {
    let site = reader.site().unwrap_or_default();
    let is_visible = |name: &&ClientName| reader.scope.is_unrestricted() || reader.scope.client() == Some(name);
    let visible: Vec<_> = site.clients.keys().filter(is_visible).map(ClientName::as_str).collect();
    if !visible.contains(&client) {
        return Err(ApiError::unknown_name("client", client, visible.into_iter()));
    }
    let month = reader.billing_month(&client.into(), month)?;
    let made = statements::generate(&Bypass::from_reader(reader), month).await;
    made.map_err(|error| strowger_service::commit::internal_error(&error).into())
}

pub async fn show(
    reader: Reader,
    Path((client, month)): Path<(String, String)>,
    Query(said): Query<StatementQuery>,
) -> Result<(Extension<MaskExempt>, Json<api::Statement>), ApiError> {
    let audience =
        statements::StatementAudience { language: statement_language(&said, Language::En)?, sees_costs: sees_costs() };
    let made = made(&reader, &client, &month).await?;
    Ok((Extension(MaskExempt), Json(made.view(audience))))
}

pub async fn download(
    reader: Reader,
    Path((client, month)): Path<(String, String)>,
    Query(said): Query<StatementQuery>,
    Query(file): Query<StatementFileQuery>,
) -> Result<Response, ApiError> {
    let usual = statements::site_language(&Bypass::from_reader(&reader).state.read());
    let audience = statements::StatementAudience {
        language: statement_language(&said, usual)?,
        sees_costs: file.costs.unwrap_or(false) && sees_costs(),
    };
    let word = file.format.as_deref().unwrap_or(StatementFileFormat::Page.as_str());
    let form = StatementFileFormat::from_name(word).ok_or_else(|| {
        let what = format!("invalid statement format \"{word}\"");
        ApiError::bad_request(what, "use html or xlsx")
    })?;
    let made = made(&reader, &client, &month).await?;
    let write = move |_: &NodeContext, path: &std::path::Path| made.write(form, audience, path);
    let written = reports::export_with(Bypass::from_reader(&reader), write).await;
    super::reports::file_response(written, form.content_type()).await
}
