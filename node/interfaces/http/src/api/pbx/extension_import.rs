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

/// Follow Me commands in flight, so that they share log entries.
const COMMITS_IN_FLIGHT: usize = 64;

pub async fn import(
    Unscoped(context): Unscoped,
    Query(wish): Query<ExtensionImportQuery>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Result<Json<api::ExtensionsImported>, ApiError> {
    let body = body.map_err(|error| ApiError::bad_request(error.body_text(), "import fewer extensions per request"))?;
    let wanted = wanted(&headers, wish, &body)?;
    let row = context.site_row()?;
    let (site, text) = (Arc::clone(&row.site), row.text.clone());
    let (dry_run, list_rejected) = (wanted.dry_run, wanted.list_rejected);
    let reading = task::spawn_blocking(move || {
        let sheet = Sheet { file: &wanted.file, bytes: wanted.text.as_bytes(), lines: &wanted.lines };
        merged(&site, &text, sheet, wanted.replace)
    });
    let mut result = api::ExtensionsImported { version: row.version, dry_run, ..Default::default() };
    let mut made = match reading.await? {
        Ok(made) => made,
        Err(invalid) if list_rejected && !invalid.rows.is_empty() => {
            (result.dry_run, result.rejected) = (true, invalid.rows);
            return Ok(Json(result));
        }
        Err(invalid) => return Err(ApiError(*invalid.fault)),
    };
    if !context.has_level(3) {
        made.restrict_to_level_2();
    }
    made.follow_me.retain(|extension, change| {
        let key = (row.site.tenant.clone(), extension.clone());
        let stored = context.state.read().forwarding.get(&key).map(|row| row.follow_me.clone()).unwrap_or_default();
        stored.with_change(change.clone()) != Ok(stored)
    });
    made.changed.extend(made.follow_me.keys().cloned());
    let rows = made.passwords.len() + made.passwordless.len();
    let read = ParsedSite {
        site: made.site,
        text: row.text.clone(),
        passwords: made.passwords,
        generated: made.passwordless,
        ..ParsedSite::default()
    };
    let (secrets, generated) = seal_secrets(&context, &read);
    made.changed.extend(secrets.iter().map(|one| one.0.clone()));
    let updated = made.changed.difference(&made.added).count();
    let count = |length: usize| u64::try_from(length).unwrap_or(u64::MAX);
    (result.added, result.removed) = (count(made.added.len()), count(made.removed.len()));
    (result.updated, result.disabled) = (count(updated), count(made.disabled));
    result.unchanged = count(rows.saturating_sub(made.added.len() + updated));
    result.warnings = made.warnings;
    result.warnings.extend(mail_server_warning(&context, &read.site));
    if !dry_run && (!secrets.is_empty() || read.site != *row.site) {
        let plan = plan(&context, &read.site, row.version);
        (result.version, result.generated) = (row.version + 1, generated.clone());
        idempotency::prepare_response(&result);
        let Json(change) = activate(&context, plan, read.site, read.text, secrets, generated).await?;
        result.version = change.version;
    }
    if !dry_run {
        result.warnings.extend(commit_follow_me(&context, made.follow_me).await);
    }
    Ok(Json(result))
}

/// A failure is a warning, because the site is active and its generated passwords are returned only once.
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
        if let Err(ApiError(fault)) = outcome {
            return Some(format!(
                "the Follow Me import stopped at extension {extension}: {}; import the file again",
                fault.what
            ));
        }
    }
    None
}

/// Parses the import from a CSV or JSON body.
fn wanted(headers: &HeaderMap, wish: ExtensionImportQuery, body: &[u8]) -> Result<api::ExtensionImport, ApiError> {
    match as_csv(headers, body)? {
        Some(text) => Ok(api::ExtensionImport {
            file: wish.file.unwrap_or_else(|| "extensions.csv".to_owned()),
            text: text.to_owned(),
            replace: wish.replace,
            dry_run: wish.dry_run,
            ..Default::default()
        }),
        None => from_json(body),
    }
}

/// The body as CSV text; `None` if it is JSON.
pub(crate) fn as_csv<'b>(headers: &HeaderMap, body: &'b [u8]) -> Result<Option<&'b str>, ApiError> {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    if kind.eq_ignore_ascii_case("text/csv") {
        let text = std::str::from_utf8(body).map_err(|error| ApiError::bad_request(error.to_string(), "send UTF-8"))?;
        return Ok(Some(text));
    }
    if !kind.eq_ignore_ascii_case("application/json") {
        let next = "send it with Content-Type: application/json or text/csv";
        return Err(ApiError::bad_request("unsupported content type", next));
    }
    Ok(None)
}

pub(crate) fn from_json<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(body).map_err(|error| ApiError::bad_request(error.to_string(), "see /v1/openapi.json"))
}
