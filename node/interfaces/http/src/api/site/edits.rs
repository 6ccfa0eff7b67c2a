//! Configuration objects: read and edited one at a time, and committed like an uploaded site file.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::EditOp;
use strowger_api::ops::EditOptions;
use strowger_model::security::access::Role;
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::runtime::at_low_priority;
use strowger_service::NodeContext;
use strowger_service::error::{ApiError, Body};
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Bypass;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::Principal;
use strowger_site::edit::policy::Editor;
use strowger_site::edit::{Draft, Values};
use strowger_site::warnings::warnings;
use strowger_supervisor::task;
use tokio::sync::Mutex;

use super::files;
use super::versions::{self, SiteSubmission};
use crate::api::ivr::tts::site_synthesizer;
use crate::limits;

const FILE: &str = "site.toml";

/// Serialises edits on this node: each holds the site's files in memory, and only one edit per base version can
/// succeed.
static EDIT_LOCK: Mutex<()> = Mutex::const_new(());

pub async fn list_sections(Bypass(context): Bypass) -> JsonResult<Vec<api::SiteSection>> {
    Ok(Json(editor(&context)?.sections()))
}

pub async fn list_objects(Bypass(context): Bypass, Path(section): Path<String>) -> JsonResult<api::SiteObjects> {
    list(&context, section, None).await
}

pub async fn show_object(
    Bypass(context): Bypass,
    Path((section, name)): Path<(String, String)>,
) -> JsonResult<api::SiteObjects> {
    list(&context, section, Some(name)).await
}

pub async fn create_object(
    context: Bypass,
    Path(section): Path<String>,
    Query(options): Query<EditOptions>,
    Body(object): Body<api::SiteObject>,
) -> JsonResult<api::SiteChange> {
    edit_site(context, edit_request(options, EditOp::Create, (section, object.name), object.values)).await
}

pub async fn update_object(
    context: Bypass,
    Path((section, name)): Path<(String, String)>,
    Query(options): Query<EditOptions>,
    Body(values): Body<Values>,
) -> JsonResult<api::SiteChange> {
    edit_site(context, edit_request(options, EditOp::Update, (section, name), values)).await
}

pub async fn delete_object(
    context: Bypass,
    Path((section, name)): Path<(String, String)>,
    Query(options): Query<EditOptions>,
) -> JsonResult<api::SiteChange> {
    edit_site(context, edit_request(options, EditOp::Delete, (section, name), Values::new())).await
}

fn edit_request(
    query: EditOptions,
    op: EditOp,
    (section, name): (String, String),
    values: Values,
) -> Body<api::SiteEdits> {
    Body(api::SiteEdits {
        edits: vec![api::SiteEdit { op, section, name, values }],
        base: query.base,
        dry_run: query.dry_run.unwrap_or(false),
        ..api::SiteEdits::default()
    })
}

pub async fn edit_site(
    Bypass(context): Bypass,
    Body(mut request): Body<api::SiteEdits>,
) -> JsonResult<api::SiteChange> {
    let (count, bytes) = (limits::SITE_EDITS_MAX, limits::SITE_EDITS_BYTES_MAX);
    let size = serde_json::to_vec(&request.edits).map_or(0, |json| json.len());
    if !(1..=count).contains(&request.edits.len()) || size > bytes {
        let what = format!("the request has {} edit(s) in {size} bytes", request.edits.len());
        return Err(ApiError::bad_request(what, &format!("send 1 to {count} edits in at most {bytes} bytes")));
    }
    request.edits = strowger_site::edit::stored_edits(&request.edits)?;
    context.require_quorum().await?;
    let _guard = EDIT_LOCK.lock().await;
    versions::await_version(&context, request.base.unwrap_or(0)).await;
    let mut attempts = 1;
    loop {
        let row = context.site_row()?;
        versions::check_base(request.base, row.version)?;
        match try_edit(&context, &row, &request).await {
            // If another node's change won the race, retry against its version.
            Err(error) if error.0.code == code::REFUSED && attempts < limits::SITE_EDIT_ATTEMPTS => {
                versions::await_version(&context, row.version + 1).await;
                if context.site_row()?.version == row.version {
                    return Err(error);
                }
                attempts += 1;
            }
            result => return result,
        }
    }
}

async fn try_edit(context: &Arc<NodeContext>, row: &SiteRow, request: &api::SiteEdits) -> JsonResult<api::SiteChange> {
    let editor = editor(context)?;
    let is_client = editor.client.is_some();
    let mut draft = open_draft(context, &row.site, &row.text).await?;
    for path in row.site.files.keys() {
        let bytes = files::read_bytes(context, &row.site, path).await?;
        draft.files.insert(path.clone(), bytes);
    }
    let mut upload = api::SiteUpload {
        file: FILE.to_owned(),
        text: String::new(),
        attachments: request.attachments.clone(),
        dry_run: request.dry_run,
        base: None,
        preview: request.preview,
    };
    let mut edits = request.edits.clone();
    editor.confine_uploads(&mut edits, &mut upload.attachments);
    let (mut draft, mut upload) = blocking(context, move || {
        editor.edit(&mut draft, &edits, &versions::attachments(&upload)?)?;
        // Drop all other uploads, which could pose as secret files.
        upload.attachments.retain(|path, _| draft.replaced.contains(path));
        upload.text = draft.text();
        Ok((draft, upload))
    })
    .await?;
    let missing_secrets = files::fill_stored_secrets(context, &mut upload);
    let synthesizer = site_synthesizer(context);
    let parsed = blocking(context, move || {
        draft.files.extend(versions::attachments(&upload)?);
        let parsed = strowger_site::read_with_tts(FILE, &upload.text, &draft.files, &draft.imported, &synthesizer);
        let parsed = parsed.map_err(|errors| relocate_error(*errors.first, &upload.text, is_client))?;
        synthesizer.incomplete_error().map_or(Ok(parsed), Err)
    })
    .await?;
    // If another change has been committed meanwhile, fail now rather than append a command to the log that will be
    // rejected.
    versions::check_base(Some(row.version), context.site_row()?.version)?;
    let skill_gaps = missing_skill_warnings(&row.site, &parsed.site);
    let submission = SiteSubmission {
        file: FILE.to_owned(),
        base: row.version,
        dry_run: request.dry_run,
        preview: request.preview,
        missing_secrets,
        is_edit: true,
    };
    let Json(mut change) = versions::submit(context, parsed, submission).await?;
    let existing = warnings(&row.site);
    change.warnings.retain(|warning| !existing.contains(warning));
    let campaigns = request.edits.iter().filter(|edit| edit.section == "campaign");
    let prefixes: Vec<String> = campaigns.map(|edit| format!("campaign {} ", edit.name)).collect();
    let campaign_warnings: Vec<String> =
        change.warnings.extract_if(.., |warning| prefixes.iter().any(|prefix| warning.starts_with(prefix))).collect();
    let Json(mut change) = redact(change, &row.site)?;
    change.warnings.extend(campaign_warnings);
    change.warnings.extend(skill_gaps);
    Ok(Json(change))
}

/// Warnings about new queue members who will not be offered its calls.
fn missing_skill_warnings(old: &Site, new: &Site) -> Vec<String> {
    let mut warnings = Vec::new();
    for (id, agent) in &new.agents {
        for name in &agent.queues {
            if old.agents.get(id).is_none_or(|old| !old.queues.contains(name))
                && let Some(queue) = new.queues.get(name).filter(|queue| !queue.skills.matches(&agent.skills))
            {
                warnings.push(format!("agent {id} lacks the skills that queue {name} requires: {}", queue.skills));
            }
        }
    }
    warnings
}

/// Replaces the line number in the generated text, which the author never saw, with the section and key at that line.
fn relocate_error(mut error: OperatorError, text: &str, is_client: bool) -> OperatorError {
    let line = error
        .location
        .take()
        .and_then(|location| location.strip_prefix(FILE)?.split(':').nth(1)?.parse::<usize>().ok());
    let lines: Vec<&str> = text.lines().take(line.unwrap_or(0)).map(str::trim).collect();
    let section = lines.iter().rev().find_map(|line| line.strip_prefix('[')?.trim_start_matches('[').split(']').next());
    let key = lines.last().and_then(|line| line.split_once('=')).map(|(key, _)| key.trim_matches(['{', ' ']));
    error.location = section.map(|section| key.map_or_else(|| section.to_owned(), |key| format!("{section}.{key}")));
    // Suggestions could name another client's objects.
    if error.code == code::SITE_REFERENCE && (is_client || !error.next.starts_with("did you mean")) {
        error.next = "create it first or, to remove it, first remove the references to it".to_owned();
    }
    error
}

/// Hides details about the rest of the site from a supervisor.
pub(crate) fn redact(mut change: api::SiteChange, before: &Site) -> JsonResult<api::SiteChange> {
    let principal = Principal::current()?;
    if principal.role != Role::Admin {
        change.generated.retain(|secret| !before.extensions.contains_key(&secret.extension.as_str().into()));
        change.warnings.retain(|warning| {
            warning.starts_with(versions::VOICEMAIL_WARNING)
                || warning.starts_with(super::ownership_changes::VOICEMAIL_WARNING)
                || warning.starts_with(super::predecessors::WARNING)
        });
    }
    Ok(Json(change))
}

/// Permits a supervisor's rollback only if it is equivalent to an edit that they may make.
pub(crate) async fn permit_rollback(
    context: &NodeContext,
    active: &SiteRow,
    (site, text): (&Site, &str),
    changes_passwords: bool,
) -> Result<(), ApiError> {
    let editor = editor(context)?;
    if editor.is_admin {
        return Ok(());
    }
    if changes_passwords {
        return Err(context.forbid(&Principal::current()?, "may not roll back passwords"));
    }
    let active = open_draft(context, &active.site, &active.text).await?;
    let earlier = open_draft(context, &Arc::new(site.clone()), text).await?;
    blocking(context, move || editor.check_rollback(&active, earlier)).await
}

async fn list(context: &NodeContext, section: String, name: Option<String>) -> JsonResult<api::SiteObjects> {
    let (row, editor) = (context.site_row()?, editor(context)?);
    let draft = open_draft(context, &row.site, &row.text).await?;
    blocking(context, move || editor.list(&draft, row.version, &section, name.as_deref())).await.map(Json)
}

/// Loads a site version as an editable draft, including its extension table files.
pub(super) async fn open_draft(context: &NodeContext, site: &Arc<Site>, text: &str) -> Result<Draft, ApiError> {
    let (shared, text) = (Arc::clone(site), text.to_owned());
    let mut draft = blocking(context, move || Draft::new(shared, &text)).await?;
    for path in draft.table_paths() {
        let bytes = files::read_bytes(context, site, &path).await?;
        draft.files.insert(path, bytes);
    }
    Ok(draft)
}

pub(super) fn editor(context: &NodeContext) -> Result<Editor, ApiError> {
    let principal = Principal::current()?;
    let is_client_admin = principal.scope.is_client_admin();
    let (queues, client) = match principal.scope {
        AccessScope::Everything => (None, None),
        AccessScope::Queues(queues, _) => (Some(queues), None),
        AccessScope::Client(client_scope) => (Some(client_scope.queues), Some(client_scope.name)),
        AccessScope::Agent(..) | AccessScope::Extension(_) => {
            return Err(context.forbid(&principal, "may not change the configuration"));
        }
    };
    Ok(Editor {
        is_admin: principal.role == Role::Admin,
        queues,
        client,
        is_client_admin,
        ..Editor::from_state(&context.state.read())
    })
}

/// Runs CPU-bound work on a blocking thread at low priority. A permission error is reported as a denial for the current
/// token.
pub(super) async fn blocking<T: Send + 'static>(
    context: &NodeContext,
    work: impl FnOnce() -> Result<T, OperatorError> + Send + 'static,
) -> Result<T, ApiError> {
    match task::spawn_blocking(move || at_low_priority(work)).await? {
        Err(error) if error.code == code::FORBIDDEN => {
            let mut denial = context.forbid(&Principal::current()?, &error.what);
            denial.0.next = "ask an administrator; see docs/start/configuration.md".to_owned();
            Err(denial)
        }
        result => Ok(result?),
    }
}
