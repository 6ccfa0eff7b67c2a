//! Site versions: validation with file and line, diffing, sealing of secrets, replication and activation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::Json;
use axum::extract::Query;
use base64::Engine as _;
use strowger_api as api;
use strowger_api::ops::{Rollback, SiteQuery};
use strowger_audio::speech::tts::static_prompts::SiteSynthesizer;
use strowger_model::acd::agent::AgentState;
use strowger_model::call::{CallRow, LegRole};
use strowger_model::command::{Command, Reply, SiteApply, SiteDelta};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{Extension, TenantId};
use strowger_model::keys::{account_secret, lookup_secret, secret_key, site_key, webhook_secret};
use strowger_model::ports::Table;
use strowger_model::security::access::Role;
use strowger_model::site::preview::SitePreview;
use strowger_model::site::row::SiteRow;
use strowger_model::site::{FlowStep, Site};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::runtime::at_low_priority;
use strowger_platform::secrets::{Credentials, generate_password};
use strowger_service::commit::{commit, unexpected_reply, wait_applied};
use strowger_service::crm::customers::read_blocking;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::{Bypass, Unscoped};
use strowger_service::security::principal::{Principal, set_audit_target};
use strowger_service::site::inactive_level_error;
use strowger_service::{NodeContext, site_preview, tenant};
use strowger_site as site;
use strowger_site::diff::{self, Difference, difference};
use strowger_site::script_versions::check_pinned_scripts;
use strowger_site::{ParsedSite, sources, warnings};
use strowger_supervisor::task;

use super::{edits, files, predecessors, secret_history};
use crate::api::cluster::host_checks::{UploadedSiteFile, check_service_addresses};
use crate::api::ivr::tts::site_synthesizer;
use crate::limits;

/// Prefix of the warning about messages in removed mailboxes.
pub(crate) const VOICEMAIL_WARNING: &str = "removed voicemail boxes contain";

pub async fn upload(
    Unscoped(context): Unscoped,
    Body(mut upload): Body<api::SiteUpload>,
) -> JsonResult<api::SiteChange> {
    let (dry_run, preview, file) = (upload.dry_run, upload.preview, upload.file.clone());
    await_version(&context, upload.base.unwrap_or(0)).await;
    let missing_secrets = files::fill_stored_secrets(&context, &mut upload);
    let (base, imported) = active_version(&context);
    check_base(upload.base, base)?;
    let synthesizer = site_synthesizer(&context);
    let parse_task =
        task::spawn_blocking(move || at_low_priority(move || parse_upload(&upload, &imported, &synthesizer)));
    let parsed = parse_task.await??;
    submit(&context, parsed, SiteSubmission { file, base, dry_run, preview, missing_secrets, is_edit: false }).await
}

/// Waits briefly for this node to apply a version that the client may have seen on another.
pub(crate) async fn await_version(context: &NodeContext, version: u64) {
    wait_applied(context, |state| state.sites.values().all(|row| row.version >= version)).await;
}

/// Rejects a stale base version early. The state machine repeats the check when it applies the change.
pub(crate) fn check_base(base: Option<u64>, active: u64) -> Result<(), OperatorError> {
    let Some(base) = base.filter(|base| *base != active) else {
        return Ok(());
    };
    let what = format!("the change is based on site version {base}, but version {active} is active");
    Err(OperatorError::new(code::REFUSED, what, "fetch the active configuration and repeat the change"))
}

pub(crate) struct SiteSubmission {
    pub(crate) file: String,
    pub(crate) base: u64,
    pub(crate) dry_run: bool,
    pub(crate) preview: bool,
    pub(crate) missing_secrets: files::MissingSecretFiles,
    /// True for an object edit, as opposed to a file upload. An edit's diff is short enough to be recorded in the audit
    /// log.
    pub(crate) is_edit: bool,
}

/// Compares a validated site with the active one and, unless this is a dry run, commits it.
pub(crate) async fn submit(
    context: &Arc<NodeContext>,
    mut parsed: ParsedSite,
    submission: SiteSubmission,
) -> JsonResult<api::SiteChange> {
    let SiteSubmission { file, base, dry_run, preview, missing_secrets, is_edit } = submission;
    require_single_tenant(context, &parsed.site.tenant)?;
    // Keys of feature level 2 are not checked here: `activate` checks their values instead.
    let active_level = context.state.read().meta.feature_level.max(2);
    if let Some(key) = parsed.newest_key.as_ref().filter(|key| key.level > active_level) {
        let error = inactive_level_error(&format!("`{}`", key.name), key.level);
        return Err(ApiError(error.at(key.location.clone())));
    }
    if active_level < 3 {
        clear_level_3_defaults(&mut parsed.site);
    }
    inherit_realm(context, &mut parsed.site);
    missing_secrets.check(&parsed.site)?;
    let before = context.site().unwrap_or_default();
    check_pinned_scripts(&before, &parsed.site).map_err(ApiError)?;
    let source = UploadedSiteFile { file: &file, text: &parsed.text };
    check_service_addresses(context, &parsed.site, Some(source)).await?;
    let withheld = predecessors::withhold(context, &mut parsed, base, true);
    let replay = match preview {
        true => Some(context.preview_site(base, &parsed.site).await?),
        false => context.site_previews.seen(base, &parsed.site),
    };
    let mut plan = plan(context, &parsed.site, base);
    if let Some(replay) = replay.clone().filter(|_| preview) {
        let scope = Principal::current()?.scope;
        plan.preview_view = Some(read_blocking(context, move |rows| site_preview::view(rows, &scope, &replay)).await?);
    }
    plan.preview = replay.filter(|_| context.has_level(4));
    plan.warnings.extend(withheld.warnings);
    plan.warnings.extend_from_slice(&parsed.ineffective);
    plan.add_phone_changes(context, &parsed.site);
    plan.add_voicemail_warning(context, &parsed.site);
    plan.warnings.extend(super::ownership_changes::check(context, &parsed.site, base, None).await?);
    let fresh = if !is_edit && matches_previous_version(context, &parsed, base) {
        Vec::new()
    } else {
        fresh_passwords(context, &mut parsed)
    };
    let (secrets, mut generated) = seal_secrets(context, &parsed);
    generated.extend(fresh.into_iter().chain(withheld.passwords));
    plan.add_password_changes(context, &parsed, &secrets);
    if dry_run || (secrets.is_empty() && is_active(context, &parsed)) {
        return Ok(Json(plan.change(plan.base, true, Vec::new())));
    }
    if is_edit {
        set_audit_target(&format!("version {}: {}", base + 1, plan.difference.lines.join("; ")));
    }
    for bytes in parsed.blobs.values() {
        let stored = context.blobs.store().put(bytes).await;
        stored.map_err(|error| OperatorError::new(code::DATA_DIR, error.to_string(), "free disk space"))?;
    }
    apply(context, plan, parsed.site, parsed.text, secrets, generated).await
}

/// Clears the level 3 defaults that the parser fills in for absent keys, so that they do not make the site require
/// feature level 3.
fn clear_level_3_defaults(site: &mut Site) {
    for campaign in site.records.campaigns.values_mut() {
        campaign.has_default_delays = false;
    }
    for step in site.flows.values_mut().flat_map(|flow| &mut flow.steps) {
        if let FlowStep::Collect(collect) = step {
            collect.accept.clear();
        }
    }
}

/// True if the site file is that of the version before `base`, as when it is applied again after a rollback.
fn matches_previous_version(context: &NodeContext, parsed: &ParsedSite, base: u64) -> bool {
    let key = site_key(&parsed.site.tenant, base.saturating_sub(1));
    let row = context.cluster.rows().get(Table::Site, &key);
    row.and_then(|value| decode_row::<SiteRow>(&value)).is_some_and(|row| row.text == parsed.text)
}

/// Generates passwords for added extensions. Otherwise a password left behind by a rollback would be silently reused.
fn fresh_passwords(context: &NodeContext, parsed: &mut ParsedSite) -> Vec<api::GeneratedSecret> {
    let Some(active) = context.state.read().site(&parsed.site.tenant).cloned() else {
        return Vec::new();
    };
    let mut secrets = Vec::new();
    for extension in parsed.generated.iter().filter(|extension| !active.extensions.contains_key(*extension)) {
        let password = generate_password();
        parsed.passwords.insert(extension.clone(), password.clone());
        secrets.push(api::GeneratedSecret { extension: extension.to_string(), password });
    }
    parsed.generated.retain(|extension| active.extensions.contains_key(extension));
    secrets
}

/// Inherits the active site's realm, so that existing passwords stay valid if the domain changes.
fn inherit_realm(context: &NodeContext, new: &mut Site) {
    let state = context.state.read();
    if let Some(row) = state.sites.get(&new.tenant) {
        new.inherit_realm(&row.site);
    }
}

fn is_active(context: &NodeContext, parsed: &ParsedSite) -> bool {
    let row = active_row(context, &parsed.site);
    row.is_some_and(|row| row.text == parsed.text && *row.site == parsed.site)
}

/// The version that `new` would replace. Compare sites outside the state lock, since holding it blocks `apply` and thus
/// every call.
fn active_row(context: &NodeContext, new: &Site) -> Option<Arc<SiteRow>> {
    context.state.read().sites.get(&new.tenant).cloned()
}

/// The active version and the extensions imported into it. A change is computed from both, so it is rejected if another
/// version is active by the time it commits.
pub(crate) fn active_version(context: &NodeContext) -> (u64, site::import::ImportedExtensions) {
    let row = context.state.read().first_site().cloned();
    row.map_or_else(Default::default, |row| (row.version, site::import::imported_extensions(&row.site, &row.text)))
}

fn parse_upload(
    upload: &api::SiteUpload,
    imported: &site::import::ImportedExtensions,
    synthesizer: &SiteSynthesizer,
) -> Result<ParsedSite, OperatorError> {
    let attachments = attachments(upload)?;
    let parsed = site::read_with_tts(&upload.file, &upload.text, &attachments, imported, synthesizer);
    let parsed = parsed.map_err(|errors| *errors.first)?;
    synthesizer.incomplete_error().map_or(Ok(parsed), Err)
}

/// Decodes the files uploaded with a site, keyed by their path in it.
pub(crate) fn attachments(upload: &api::SiteUpload) -> Result<BTreeMap<String, Vec<u8>>, OperatorError> {
    if upload.attachments.len() > limits::SITE_ATTACHMENTS_MAX {
        let next = format!("use at most {}", limits::SITE_ATTACHMENTS_MAX);
        return Err(OperatorError::new(code::SITE_ATTACHMENT, "too many files", next));
    }
    let base64 = base64::engine::general_purpose::STANDARD;
    let mut attachments = BTreeMap::new();
    for (path, text) in &upload.attachments {
        let bytes = base64.decode(text).map_err(|error| {
            let what = format!("\"{path}\" is not valid base64: {error}");
            OperatorError::new(code::BAD_REQUEST, what, "encode it with the standard alphabet")
        })?;
        attachments.insert(path.clone(), bytes);
    }
    Ok(attachments)
}

/// Rejects a second tenant, since commands do not carry one yet.
pub(crate) fn require_single_tenant(context: &NodeContext, requested: &TenantId) -> Result<(), ApiError> {
    match tenant(&context.state.read()) {
        Some(current) if current != *requested => {
            let what = format!("this cluster serves tenant {current}, not {requested}");
            Err(ApiError::new(code::REFUSED, what, "use the current tenant name"))
        }
        _ => Ok(()),
    }
}

/// A warning if the site sends e-mail but this node has no mail server configured.
pub(crate) fn mail_server_warning(context: &NodeContext, site: &Site) -> Option<String> {
    let lacks_smtp = context.without_mail.load(Ordering::Relaxed);
    lacks_smtp.then(|| warnings::missing_smtp_warning(site)).flatten()
}

/// The consequences of applying a site now.
pub(crate) struct SitePlan {
    base: u64,
    /// The version being restored, for a rollback.
    rollback: Option<u64>,
    difference: Difference,
    calls: u64,
    agents: u64,
    warnings: Vec<String>,
    /// Is stored with the version.
    preview: Option<Arc<SitePreview>>,
    preview_view: Option<api::SitePreview>,
}

pub(crate) fn plan(context: &NodeContext, new: &Site, base: u64) -> SitePlan {
    let unreachable = context.facade.unreachable_trunks(new);
    let row = active_row(context, new);
    let difference = difference(row.as_ref().map(|row| &*row.site), new);
    let mut warnings = warnings::warnings(new);
    let state = context.state.read();
    let is_affected = |call: &&CallRow| {
        let queue = call.queue_entry.as_ref().is_some_and(|entry| difference.queues.contains(&entry.queue));
        let agent = call.agent.as_ref().is_some_and(|agent| difference.agents.contains(agent));
        let caller = call.from.extension.as_ref().is_some_and(|extension| difference.extensions.contains(extension))
            || call.from.trunk.as_ref().is_some_and(|trunk| difference.trunks.contains(trunk));
        let callee = call.legs.iter().filter(|leg| leg.is_live()).any(|leg| match &leg.role {
            LegRole::Extension(extension) => difference.extensions.contains(extension),
            LegRole::Trunk(trunk, _) => difference.trunks.contains(trunk),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => false,
        });
        queue || agent || caller || callee || call.room().is_some_and(|room| difference.rooms.contains(room))
    };
    let tenant_calls = state.calls.values().filter(|call| call.tenant == new.tenant);
    let calls = tenant_calls.filter(is_affected).count();
    let agents = state
        .agents
        .values()
        .filter(|agent| agent.tenant == new.tenant && difference.agents.contains(&agent.id))
        .filter(|agent| state.agent_state(agent) != AgentState::SignedOut)
        .count();
    warnings.extend(sources::warnings(&state, new));
    warnings.extend(strowger_site::zones::warnings(&state, new));
    drop(state);
    warnings.extend(mail_server_warning(context, new));
    warnings.extend(unreachable.into_values());
    SitePlan {
        base,
        rollback: None,
        calls: u64::try_from(calls).unwrap_or(u64::MAX),
        agents: u64::try_from(agents).unwrap_or(u64::MAX),
        difference,
        warnings,
        preview: None,
        preview_view: None,
    }
}

impl SitePlan {
    /// Adds diff lines for phones that lose extensions under the new site. On a rollback, phones keep their extensions.
    fn add_phone_changes(&mut self, context: &NodeContext, new: &Site) {
        let state = context.state.read();
        let phones = state.phones.values().map(|row| &row.spec);
        self.difference.lines.extend(diff::phone_changes(phones, new));
    }

    fn add_voicemail_warning(&mut self, context: &NodeContext, new: &Site) {
        let state = context.state.read();
        let count = state.orphaned_voicemails(new).filter(|row| row.is_message()).count();
        let consequence = if state.has_level(2) {
            "they are retained for `voicemail_retention_days`, and `strowger site rollback` restores them"
        } else {
            "they are deleted, because not all nodes are upgraded"
        };
        if count > 0 {
            self.warnings.push(format!("{VOICEMAIL_WARNING} {count} message(s): {consequence}"));
        }
    }

    /// Adds diff lines for trunks and extensions whose password changes.
    fn add_password_changes(&mut self, context: &NodeContext, new: &ParsedSite, secrets: &[SealedSecret]) {
        let changed: BTreeSet<&Extension> = secrets.iter().map(|(name, _)| name).collect();
        if let Some(row) = active_row(context, &new.site) {
            let lines = diff::password_changes(&row.site, new, |name| changed.contains(name));
            self.difference.lines.extend(lines);
        }
    }

    fn change(&self, version: u64, dry_run: bool, generated: Vec<api::GeneratedSecret>) -> api::SiteChange {
        api::SiteChange {
            version,
            dry_run,
            diff: self.difference.lines.clone(),
            calls_affected: self.calls,
            agents_affected: self.agents,
            generated,
            warnings: self.warnings.clone(),
            preview: self.preview_view.clone(),
        }
    }
}

/// A secret's storage name and sealed value.
pub(crate) type SealedSecret = (Extension, Vec<u8>);

pub(crate) type SealedSecrets = (Vec<SealedSecret>, Vec<api::GeneratedSecret>);

/// Seals new and changed secrets, including those of trunk accounts and lookups, and generates missing extension
/// passwords.
pub(crate) fn seal_secrets(context: &NodeContext, parsed: &ParsedSite) -> SealedSecrets {
    let rows = context.cluster.rows();
    let (tenant, realm) = (&parsed.site.tenant, parsed.site.realm());
    let stored_credentials = |extension: &Extension| context.vault.credentials(&*rows, tenant, extension);
    let mut secrets = Vec::new();
    for (extension, password) in &parsed.passwords {
        if stored_credentials(extension).as_deref()
            != Some(&Credentials::from_password(extension.as_str(), realm, password))
        {
            let sealed = context.vault.seal_credentials(tenant, extension, realm, password);
            secrets.push((extension.clone(), sealed));
        }
    }
    for (trunk, password) in &parsed.accounts {
        if context.vault.account_password(&*rows, tenant, trunk).as_ref() != Some(password) {
            let sealed = context.vault.seal_account(tenant, trunk, password);
            secrets.push((account_secret(trunk), sealed));
        }
    }
    for (lookup, password) in &parsed.lookups {
        let Some(host) = parsed.site.host_of(lookup) else {
            continue;
        };
        let (name, binding) = (lookup_secret(lookup), (lookup, &host));
        let stored = rows.get(Table::Secret, &secret_key(tenant, &name));
        let stored = stored.and_then(|stored| context.vault.open_lookup(tenant, binding, &stored));
        if stored.as_ref() != Some(password) {
            let sealed = context.vault.seal_lookup(tenant, binding, password);
            secrets.push((name, sealed));
        }
    }
    for (webhook, password) in &parsed.webhooks {
        let Some(spec) = parsed.site.webhooks.get(webhook) else {
            continue;
        };
        let binding = (webhook, spec.url.as_str());
        if context.vault.webhook_secret(&*rows, tenant, binding).as_ref() != Some(password) {
            let sealed = context.vault.seal_webhook(tenant, binding, password);
            secrets.push((webhook_secret(webhook), sealed));
        }
    }
    let missing = parsed
        .generated
        .iter()
        .filter(|extension| stored_credentials(extension).is_none_or(|credentials| credentials.realm != realm));
    let mut generated = Vec::new();
    for extension in missing {
        let password = generate_password();
        secrets.push((extension.clone(), context.vault.seal_credentials(tenant, extension, realm, &password)));
        let extension = extension.to_string();
        generated.push(api::GeneratedSecret { extension, password });
    }
    (secrets, generated)
}

pub(crate) async fn apply(
    context: &NodeContext,
    plan: SitePlan,
    site: Site,
    text: String,
    secrets: Vec<SealedSecret>,
    generated: Vec<api::GeneratedSecret>,
) -> JsonResult<api::SiteChange> {
    let expected = plan.change(plan.base + 1, false, generated.clone());
    idempotency::prepare_response(&edits::redact(expected, &context.site().unwrap_or_default())?.0);
    activate(context, plan, site, text, secrets, generated).await
}

/// Commits a site as [`apply`] does, but does not prepare the idempotent response. For requests with a different
/// response type.
pub(crate) async fn activate(
    context: &NodeContext,
    plan: SitePlan,
    site: Site,
    text: String,
    mut secrets: Vec<SealedSecret>,
    generated: Vec<api::GeneratedSecret>,
) -> JsonResult<api::SiteChange> {
    let replaced = secret_history::secrets_to_archive(context, &site, &secrets, plan.base);
    secrets.extend(replaced);
    let blobs: BTreeSet<_> = site.blobs.keys().copied().collect();
    if !context.blobs.replicate(&context.cluster, &blobs).await {
        let what = "cannot replicate the site's audio files to a quorum of nodes";
        return Err(ApiError::new(code::BLOB_MAJORITY, what, "start the nodes that are down"));
    }
    let site = SiteApply {
        times: strowger_dialplan::business_hours::open_times(&site, context.now()),
        site: Arc::new(site),
        text,
        base: plan.base,
        secrets,
    };
    let has_level_2 = context.has_level(2);
    if let Some(key) = site.site.level_2_key().filter(|_| !has_level_2) {
        return Err(ApiError(inactive_level_error(key, 2)));
    }
    let command = match plan.rollback {
        Some(version) if has_level_2 => Command::SiteRollback { site, version },
        Some(_) => Command::SiteRevert(site),
        None => match active_row(context, &site.site) {
            Some(base) if base.version == site.base && context.has_level(3) => {
                let mut delta = SiteDelta::new(&base, site);
                delta.preview.clone_from(&plan.preview);
                Command::SiteDelta(Box::new(delta))
            }
            _ => Command::SiteApply(site),
        },
    };
    match commit(context, &command, limits::SITE_COMMIT_DEADLINE).await? {
        Reply::Site { version } => {
            await_version(context, version).await;
            Ok(Json(plan.change(version, false, generated)))
        }
        other => Err(unexpected_reply(&other)),
    }
}

pub async fn current(Unscoped(context): Unscoped, Query(query): Query<SiteQuery>) -> JsonResult<api::SiteVersion> {
    let row = context.site_row()?;
    let mut site_version = version_view(&row, row.version, query.file.is_none());
    let principal = Principal::current()?;
    if principal.role == Role::Auditor {
        if query.file.is_some() {
            return Err(context.forbid(&principal, "may not read the site's files, which can hold PINs"));
        }
        site_version.text = site::edit::redact::redact_site_text(&row.text);
        site_version.files.clear();
    }
    if let Some(path) = query.file {
        let bytes = files::read_bytes(&context, &row.site, &path).await?;
        site_version.content = Some(base64::engine::general_purpose::STANDARD.encode(bytes));
    }
    Ok(Json(site_version))
}

pub(super) fn version_view(row: &SiteRow, current: u64, with_text: bool) -> api::SiteVersion {
    api::SiteVersion {
        version: row.version,
        applied_at: row.applied_at.into(),
        hash: blake3::hash(row.text.as_bytes()).to_hex().to_string(),
        text: with_text.then(|| row.text.clone()),
        files: match with_text {
            true => row.site.files.keys().cloned().collect(),
            false => Vec::new(),
        },
        content: None,
        current: row.version == current,
        author: None,
        operation: None,
        diff: None,
        preview: None,
    }
}

pub async fn rollback(Bypass(context): Bypass, Body(request): Body<Rollback>) -> JsonResult<api::SiteChange> {
    await_version(&context, request.base.unwrap_or(0)).await;
    let active = context.site_row()?;
    let (tenant, base) = (active.site.tenant.clone(), active.version);
    check_base(request.base, base)?;
    let imported = site::import::imported_extensions(&active.site, &active.text);
    let version = request.version.unwrap_or(base.saturating_sub(1));
    let row = context.cluster.rows().get(Table::Site, &site_key(&tenant, version));
    let row = row.and_then(|value| decode_row::<SiteRow>(&value));
    let row = row.ok_or_else(|| ApiError::not_found(format!("site version {version}")))?;
    let mut site = Site::clone(&row.site);
    site::import::carry_over(&mut site, &imported)?;
    inherit_realm(&context, &mut site);
    let restored = secret_history::secrets_to_restore(&context, &site, version);
    edits::permit_rollback(&context, &active, (&site, &row.text), !restored.lines.is_empty()).await?;
    check_service_addresses(&context, &site, None).await?;
    let phones = site.extensions.iter();
    let phones = phones.filter(|(_, spec)| spec.contact.is_none());
    let mut missing: BTreeSet<Extension> = phones.map(|(extension, _)| extension.clone()).collect();
    for (extension, _) in &restored.secrets {
        missing.remove(extension);
    }
    let parsed = ParsedSite { generated: missing, text: row.text, site, ..ParsedSite::default() };
    let mut plan = plan(&context, &parsed.site, base);
    plan.rollback = Some(version);
    if context.has_level(3) {
        plan.add_voicemail_warning(&context, &parsed.site);
    }
    plan.warnings.extend(super::ownership_changes::check(&context, &parsed.site, base, Some(version)).await?);
    plan.difference.lines.extend(restored.lines);
    let (mut secrets, generated) = seal_secrets(&context, &parsed);
    secrets.extend(restored.secrets);
    let Json(change) = apply(&context, plan, parsed.site, parsed.text, secrets, generated).await?;
    edits::redact(change, &active.site)
}
