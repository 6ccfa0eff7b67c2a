//! Extension imports: validates the rows with line numbers, seals the passwords and activates the site.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::body::Bytes;
use axum::extract::Query;
use axum::extract::rejection::BytesRejection;
use axum::http::{HeaderMap, header};
use futures_util::{StreamExt, stream};
use serde::de::DeserializeOwned;
use strowger_api as api;
use strowger_api::ops::ExtensionImportQuery;
use strowger_model::command::{Action, Command};
use strowger_model::ids::Extension;
use strowger_model::pbx::follow_me::FollowMeChange;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::idempotency;
use strowger_service::reader::Unscoped;
use strowger_site::ParsedSite;
use strowger_site::import::import as merged;
use strowger_site::sheet::Sheet;
use strowger_supervisor::task;

use crate::api::site::versions::{activate, mail_server_warning, plan, seal_secrets};

/// Maximum Follow Me commands in flight. They are sent concurrently so that they can share log entries.
const COMMITS_IN_FLIGHT: usize = 64;

pub async fn import(
    Unscoped(context): Unscoped,
    Query(request): Query<ExtensionImportQuery>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Result<Json<api::ExtensionsImported>, ApiError> {
    let body = body.map_err(|error| ApiError::bad_request(error.body_text(), "import fewer extensions per request"))?;
    let import = parse_import(&headers, request, &body)?;
    let row = context.site_row()?;
    let (site, text) = (Arc::clone(&row.site), row.text.clone());
    let (dry_run, list_rejected) = (import.dry_run, import.list_rejected);
    let parse_task = task::spawn_blocking(move || {
        let sheet = Sheet { file: &import.file, bytes: import.text.as_bytes(), lines: &import.lines };
        merged(&site, &text, sheet, import.replace)
    });
    let mut result = api::ExtensionsImported { version: row.version, dry_run, ..Default::default() };
    let mut merged_site = match parse_task.await? {
        Ok(merged_site) => merged_site,
        Err(invalid) if list_rejected && !invalid.rows.is_empty() => {
            (result.dry_run, result.rejected) = (true, invalid.rows);
            return Ok(Json(result));
        }
        Err(invalid) => return Err(ApiError(*invalid.error)),
    };
    if !context.has_level(3) {
        merged_site.restrict_to_level_2();
    }
    merged_site.follow_me.retain(|extension, change| {
        let key = (row.site.tenant.clone(), extension.clone());
        let stored = context.state.read().forwarding.get(&key).map(|row| row.follow_me.clone()).unwrap_or_default();
        stored.with_change(change.clone()) != Ok(stored)
    });
    merged_site.changed.extend(merged_site.follow_me.keys().cloned());
    let rows = merged_site.passwords.len() + merged_site.passwordless.len();
    let mut parsed = ParsedSite {
        site: merged_site.site,
        text: row.text.clone(),
        passwords: merged_site.passwords,
        generated: merged_site.passwordless,
        ..ParsedSite::default()
    };
    let withheld = crate::api::site::predecessors::withhold(&context, &mut parsed, row.version, false);
    let (secrets, mut generated) = seal_secrets(&context, &parsed);
    generated.extend(withheld.passwords);
    merged_site.changed.extend(secrets.iter().map(|secret| secret.0.clone()));
    let updated = merged_site.changed.difference(&merged_site.added).count();
    let count = |length: usize| u64::try_from(length).unwrap_or(u64::MAX);
    (result.added, result.removed) = (count(merged_site.added.len()), count(merged_site.removed.len()));
    (result.updated, result.disabled) = (count(updated), count(merged_site.disabled));
    result.unchanged = count(rows.saturating_sub(merged_site.added.len() + updated));
    result.warnings = [merged_site.warnings, withheld.warnings].concat();
    result.warnings.extend(mail_server_warning(&context, &parsed.site));
    if !dry_run && (!secrets.is_empty() || parsed.site != *row.site) {
        let plan = plan(&context, &parsed.site, row.version);
        (result.version, result.generated) = (row.version + 1, generated.clone());
        idempotency::prepare_response(&result);
        let Json(change) = activate(&context, plan, parsed.site, parsed.text, secrets, generated).await?;
        result.version = change.version;
    }
    if !dry_run {
        result.warnings.extend(commit_follow_me(&context, merged_site.follow_me).await);
    }
    Ok(Json(result))
}

/// Commits the Follow Me changes. A failure is returned as a warning, not an error: the site is already active, and its
/// generated passwords are returned only once.
async fn commit_follow_me(context: &NodeContext, changes: BTreeMap<Extension, FollowMeChange>) -> Option<String> {
    let mut commits = stream::iter(changes)
        .map(|(extension, change)| async move {
            let command = Command::Act {
                id: String::new(),
                tenant: context.tenant(),
                action: Action::FollowMe { extension: extension.clone(), change },
            };
            (extension, context.commit(&command).await)
        })
        .buffered(COMMITS_IN_FLIGHT);
    while let Some((extension, outcome)) = commits.next().await {
        if let Err(ApiError(error)) = outcome {
            return Some(format!(
                "the Follow Me import stopped at extension {extension}: {}; import the file again",
                error.what
            ));
        }
    }
    None
}

/// Parses the import from a CSV or JSON body.
fn parse_import(
    headers: &HeaderMap,
    request: ExtensionImportQuery,
    body: &[u8],
) -> Result<api::ExtensionImport, ApiError> {
    match as_csv(headers, body)? {
        Some(text) => Ok(api::ExtensionImport {
            file: request.file.unwrap_or_else(|| "extensions.csv".to_owned()),
            text: text.to_owned(),
            replace: request.replace,
            dry_run: request.dry_run,
            ..Default::default()
        }),
        None => from_json(body),
    }
}

/// The body as CSV text; `None` if it is JSON.
pub(crate) fn as_csv<'b>(headers: &HeaderMap, body: &'b [u8]) -> Result<Option<&'b str>, ApiError> {
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let content_type = content_type.split(';').next().unwrap_or_default().trim();
    if content_type.eq_ignore_ascii_case("text/csv") {
        let text = std::str::from_utf8(body).map_err(|error| ApiError::bad_request(error.to_string(), "send UTF-8"))?;
        return Ok(Some(text));
    }
    if !content_type.eq_ignore_ascii_case("application/json") {
        let next = "send it with Content-Type: application/json or text/csv";
        return Err(ApiError::bad_request("unsupported content type", next));
    }
    Ok(None)
}

pub(crate) fn from_json<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(body).map_err(|error| ApiError::bad_request(error.to_string(), "see /v1/openapi.json"))
}
