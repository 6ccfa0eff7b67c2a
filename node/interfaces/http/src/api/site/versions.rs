//! Site versions: validation with file and line, diffing, sealing of secrets, replication and activation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::Json;
use axum::extract::Query;
use base64::Engine as _;
use strowger_api as api;
use strowger_api::ops::{Rollback, SiteQuery};
use strowger_audio::speech::tts::of_site::SiteSynthesizer;
use strowger_model::acd::agent::AgentState;
use strowger_model::call::CallRow;
use strowger_model::command::{Command, Reply, SiteApply, SiteDelta};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{Extension, TenantId};
use strowger_model::keys::{account_secret, lookup_secret, secret_key, site_key, webhook_secret};
use strowger_model::ports::Table;
use strowger_model::security::access::Role;
use strowger_model::site::row::SiteRow;
use strowger_model::site::{FlowStep, Site};
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::runtime::at_low_priority;
use strowger_platform::secrets::{Credentials, generate_password};
use strowger_service::commit::{commit, unexpected_reply, wait_applied};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::named::JsonResult;
use strowger_service::reader::{Bypass, Unscoped};
use strowger_service::security::principal::{Principal, set_audit_target};
use strowger_service::site::inactive_level;
use strowger_service::{NodeContext, tenant};
use strowger_site as site;
use strowger_site::diff::{self, Difference, difference};
use strowger_site::script_versions::check_pinned_scripts;
use strowger_site::{ParsedSite, sources, warnings};
use strowger_supervisor::task;

use super::{edits, files, secret_history};
use crate::api::cluster::host_checks::{UploadedSiteFile, check_service_addresses};
use crate::api::ivr::tts::site_voice;
use crate::limits;

/// Prefix of the warning about messages in removed mailboxes.
pub(crate) const VOICEMAIL_WARNING: &str = "removed voicemail boxes contain";

pub async fn upload(
    Unscoped(context): Unscoped,
    Body(mut upload): Body<api::SiteUpload>,
) -> JsonResult<api::SiteChange> {
    let (dry_run, file) = (upload.dry_run, upload.file.clone());
    await_version(&context, upload.base.unwrap_or(0)).await;
    let lacking = files::fill_stored_secrets(&context, &mut upload);
    let (base, imported) = active_version(&context);
    check_base(upload.base, base)?;
    let voice = site_voice(&context);
    let reading = task::spawn_blocking(move || at_low_priority(move || read(&upload, &imported, &voice)));
    let read = reading.await??;
    submit(&context, read, SiteSubmission { file, base, dry_run, lacking, is_edit: false }).await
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
    pub(crate) lacking: files::MissingSecretFiles,
    /// An edit's diff is short enough for the audit log.
    pub(crate) is_edit: bool,
}

/// Compares a validated site with the active one and, unless this is a dry run, commits it.
pub(crate) async fn submit(
    context: &Arc<NodeContext>,
    mut read: ParsedSite,
    submission: SiteSubmission,
) -> JsonResult<api::SiteChange> {
    let SiteSubmission { file, base, dry_run, lacking, is_edit } = submission;
    require_single_tenant(context, &read.site.tenant)?;
    // Level 2 keys are checked by value, in `activate`.
    let active = context.state.read().meta.feature_level.max(2);
    if let Some(key) = read.newest_key.as_ref().filter(|key| key.level > active) {
        let fault = inactive_level(&format!("`{}`", key.name), key.level);
        return Err(ApiError(fault.at(key.place.clone())));
    }
    if active < 3 {
        clear_level_3_defaults(&mut read.site);
    }
    keep_realm(context, &mut read.site);
    lacking.check(&read.site)?;
    let before = context.site().unwrap_or_default();
    check_pinned_scripts(&before, &read.site).map_err(ApiError)?;
    let named = UploadedSiteFile { file: &file, text: &read.text };
    check_service_addresses(context, &read.site, Some(named)).await?;
    let mut plan = plan(context, &read.site, base);
    plan.warnings.extend_from_slice(&read.ineffective);
    plan.name_phones(context, &read.site);
    plan.warn_of_voicemail(context, &read.site);
    plan.warnings.extend(super::handovers::check(context, &read.site, base, None).await?);
    let fresh =
        if !is_edit && is_previous(context, &read, base) { Vec::new() } else { fresh_passwords(context, &mut read) };
    let (secrets, mut generated) = seal_secrets(context, &read);
    generated.extend(fresh);
    plan.name_passwords(context, &read, &secrets);
    if dry_run || (secrets.is_empty() && is_in_force(context, &read)) {
        return Ok(Json(plan.change(plan.base, true, Vec::new())));
    }
    if is_edit {
        set_audit_target(&format!("version {}: {}", base + 1, plan.difference.lines.join("; ")));
    }
    for bytes in read.blobs.values() {
        let put = context.blobs.store().put(bytes).await;
        put.map_err(|error| OperatorError::new(code::DATA_FOLDER, error.to_string(), "free disk space"))?;
    }
    apply(context, plan, read.site, read.text, secrets, generated).await
}

/// These values are defaults for absent keys, so they must not make a site require level 3.
fn clear_level_3_defaults(site: &mut Site) {
    for campaign in site.records.campaigns.values_mut() {
        campaign.has_default_delays = false;
    }
    for step in site.flows.values_mut().flat_map(|flow| &mut flow.steps) {
        if let FlowStep::Ask(ask) = step {
            ask.accept.clear();
        }
    }
}

/// True if the site file is that of the version before `base`, as when it is applied again after a rollback.
fn is_previous(context: &NodeContext, read: &ParsedSite, base: u64) -> bool {
    let key = site_key(&read.site.tenant, base.saturating_sub(1));
    let row = context.cluster.rows().get(Table::Site, &key);
    row.and_then(|value| decode_row::<SiteRow>(&value)).is_some_and(|row| row.text == read.text)
}

/// Generates passwords for added extensions. Otherwise a password left behind by a rollback would be silently reused.
fn fresh_passwords(context: &NodeContext, read: &mut ParsedSite) -> Vec<api::GeneratedSecret> {
    let Some(active) = context.state.read().site(&read.site.tenant).cloned() else {
        return Vec::new();
    };
    let mut secrets = Vec::new();
    for extension in read.generated.iter().filter(|one| !active.extensions.contains_key(*one)) {
        let password = generate_password();
        read.passwords.insert(extension.clone(), password.clone());
        secrets.push(api::GeneratedSecret { extension: extension.to_string(), password });
    }
    read.generated.retain(|one| active.extensions.contains_key(one));
    secrets
}

/// Inherits the active site's realm, so that existing passwords stay valid if the domain changes.
fn keep_realm(context: &NodeContext, new: &mut Site) {
    let state = context.state.read();
    if let Some(row) = state.sites.get(&new.tenant) {
        new.inherit_realm(&row.site);
    }
}

fn is_in_force(context: &NodeContext, read: &ParsedSite) -> bool {
    let row = active_row(context, &read.site);
    row.is_some_and(|row| row.text == read.text && *row.site == read.site)
}

/// The version that `new` would replace. Compare sites outside the state lock, since holding it blocks `apply` and thus
/// every call.
fn active_row(context: &NodeContext, new: &Site) -> Option<Arc<SiteRow>> {
    context.state.read().sites.get(&new.tenant).cloned()
}

/// The active version and the extensions imported into it. A change is computed from both, so it is rejected if the
/// version has changed by commit time.
pub(crate) fn active_version(context: &NodeContext) -> (u64, site::import::ImportedExtensions) {
    let row = context.state.read().first_site().cloned();
    row.map_or_else(Default::default, |row| (row.version, site::import::imported_extensions(&row.site, &row.text)))
}

fn read(
    upload: &api::SiteUpload,
    imported: &site::import::ImportedExtensions,
    voice: &SiteSynthesizer,
) -> Result<ParsedSite, OperatorError> {
    let attachments = attachments(upload)?;
    let read = site::read_with_tts(&upload.file, &upload.text, &attachments, imported, voice);
    let read = read.map_err(|mistakes| *mistakes.first)?;
    voice.incomplete_error().map_or(Ok(read), Err)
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
pub(crate) fn require_single_tenant(context: &NodeContext, wanted: &TenantId) -> Result<(), ApiError> {
    match tenant(&context.state.read()) {
        Some(known) if known != *wanted => {
            let what = format!("this cluster serves tenant {known}, not {wanted}");
            Err(ApiError::new(code::REFUSED, what, "use the current tenant name"))
        }
        _ => Ok(()),
    }
}

/// A warning if the site sends e-mail but this node has no mail server configured.
pub(crate) fn mail_server_warning(context: &NodeContext, site: &Site) -> Option<String> {
    let is_mute = context.without_mail.load(Ordering::Relaxed);
    is_mute.then(|| warnings::missing_smtp_warning(site)).flatten()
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
}

pub(crate) fn plan(context: &NodeContext, new: &Site, base: u64) -> SitePlan {
    let unreachable = context.gauges.unreachable_trunks(new);
    let row = active_row(context, new);
    let difference = difference(row.as_ref().map(|row| &*row.site), new);
    let mut warnings = warnings::warnings(new);
    let state = context.state.read();
    let touched = |call: &&CallRow| {
        let queue = call.visit.as_ref().is_some_and(|v| difference.queues.contains(&v.queue));
        let agent = call.agent.as_ref().is_some_and(|agent| difference.agents.contains(agent));
        let caller = call.from.extension.as_ref();
        queue || agent || caller.is_some_and(|one| difference.extensions.contains(one))
    };
    let of_tenant = state.calls.values().filter(|call| call.tenant == new.tenant);
    let calls = of_tenant.filter(touched).count();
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
    }
}

impl SitePlan {
    /// Adds diff lines for phones that lose extensions under the new site. On a rollback, phones keep their extensions.
    fn name_phones(&mut self, context: &NodeContext, new: &Site) {
        let state = context.state.read();
        let phones = state.phones.values().map(|row| &row.spec);
        self.difference.lines.extend(diff::phone_changes(phones, new));
    }

    fn warn_of_voicemail(&mut self, context: &NodeContext, new: &Site) {
        let state = context.state.read();
        let count = state.orphaned_voicemails(new).filter(|row| row.is_message()).count();
        let fate = if state.has_level(2) {
            "they are retained for `mailbox_days`, and `strowger site rollback` restores them"
        } else {
            "they are deleted, because not all nodes are upgraded"
        };
        if count > 0 {
            self.warnings.push(format!("{VOICEMAIL_WARNING} {count} message(s): {fate}"));
        }
    }

    /// Adds diff lines for trunks and extensions whose password changes.
    fn name_passwords(&mut self, context: &NodeContext, new: &ParsedSite, secrets: &[SealedSecret]) {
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
        }
    }
}

/// A secret's storage name and sealed value.
pub(crate) type SealedSecret = (Extension, Vec<u8>);

pub(crate) type SealedSecrets = (Vec<SealedSecret>, Vec<api::GeneratedSecret>);

/// Seals new and changed secrets, including those of trunk accounts and lookups, and generates missing extension
/// passwords.
pub(crate) fn seal_secrets(context: &NodeContext, read: &ParsedSite) -> SealedSecrets {
    let rows = context.cluster.rows();
    let (tenant, realm) = (&read.site.tenant, read.site.realm());
    let known = |extension: &Extension| context.vault.credentials(&*rows, tenant, extension);
    let mut secrets = Vec::new();
    for (extension, word) in &read.passwords {
        if known(extension).as_deref() != Some(&Credentials::from_password(extension.as_str(), realm, word)) {
            let sealed = context.vault.seal_credentials(tenant, extension, realm, word);
            secrets.push((extension.clone(), sealed));
        }
    }
    for (trunk, word) in &read.accounts {
        if context.vault.account_password(&*rows, tenant, trunk).as_ref() != Some(word) {
            let sealed = context.vault.seal_account(tenant, trunk, word);
            secrets.push((account_secret(trunk), sealed));
        }
    }
    for (look_up, word) in &read.look_ups {
        let Some(host) = read.site.host_of(look_up) else {
            continue;
        };
        let (name, place) = (lookup_secret(look_up), (look_up, &host));
        let kept = rows.get(Table::Secret, &secret_key(tenant, &name));
        let kept = kept.and_then(|kept| context.vault.open_lookup(tenant, place, &kept));
        if kept.as_ref() != Some(word) {
            let sealed = context.vault.seal_lookup(tenant, place, word);
            secrets.push((name, sealed));
        }
    }
    for (webhook, word) in &read.webhooks {
        let Some(spec) = read.site.webhooks.get(webhook) else {
            continue;
        };
        let place = (webhook, spec.url.as_str());
        if context.vault.webhook_secret(&*rows, tenant, place).as_ref() != Some(word) {
            let sealed = context.vault.seal_webhook(tenant, place, word);
            secrets.push((webhook_secret(webhook), sealed));
        }
    }
    let lacking = read.generated.iter().filter(|one| known(one).is_none_or(|credentials| credentials.realm != realm));
    let mut generated = Vec::new();
    for extension in lacking {
        let word = generate_password();
        secrets.push((extension.clone(), context.vault.seal_credentials(tenant, extension, realm, &word)));
        let extension = extension.to_string();
        generated.push(api::GeneratedSecret { extension, password: word });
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

/// Like [`apply`], for requests with a different response type.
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
        return Err(ApiError(inactive_level(key, 2)));
    }
    let command = match plan.rollback {
        Some(version) if has_level_2 => Command::SiteRollback { site, version },
        Some(_) => Command::SiteReturned(site),
        None => match active_row(context, &site.site) {
            Some(base) if base.version == site.base && context.has_level(3) => {
                Command::SiteDelta(Box::new(SiteDelta::new(&base, site)))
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

pub async fn current(Unscoped(context): Unscoped, Query(part): Query<SiteQuery>) -> JsonResult<api::SiteVersion> {
    let row = context.site_row()?;
    let mut shown = version(&row, row.version, part.file.is_none());
    let bearer = Principal::current()?;
    if bearer.role == Role::Auditor {
        if part.file.is_some() {
            return Err(context.forbid(&bearer, "may not read the site's files, which can hold PINs"));
        }
        shown.text = site::edit::redact::redact_site_text(&row.text);
        shown.files.clear();
    }
    if let Some(path) = part.file {
        let bytes = files::read_bytes(&context, &row.site, &path).await?;
        shown.content = Some(base64::engine::general_purpose::STANDARD.encode(bytes));
    }
    Ok(Json(shown))
}

pub(super) fn version(row: &SiteRow, current: u64, with_text: bool) -> api::SiteVersion {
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
    }
}

pub async fn rollback(Bypass(context): Bypass, Body(wish): Body<Rollback>) -> JsonResult<api::SiteChange> {
    await_version(&context, wish.base.unwrap_or(0)).await;
    let active = context.site_row()?;
    let (tenant, base) = (active.site.tenant.clone(), active.version);
    check_base(wish.base, base)?;
    let imported = site::import::imported_extensions(&active.site, &active.text);
    let version = wish.version.unwrap_or(base.saturating_sub(1));
    let row = context.cluster.rows().get(Table::Site, &site_key(&tenant, version));
    let row = row.and_then(|value| decode_row::<SiteRow>(&value));
    let row = row.ok_or_else(|| ApiError::not_found(format!("site version {version}")))?;
    let mut site = Site::clone(&row.site);
    site::import::carry_over(&mut site, &imported)?;
    keep_realm(&context, &mut site);
    let returning = secret_history::secrets_to_restore(&context, &site, version);
    edits::permit_rollback(&context, &active, (&site, &row.text), !returning.lines.is_empty()).await?;
    check_service_addresses(&context, &site, None).await?;
    let phones = site.extensions.iter();
    let phones = phones.filter(|(_, spec)| spec.contact.is_none());
    let mut lacking: BTreeSet<Extension> = phones.map(|(one, _)| one.clone()).collect();
    for (extension, _) in &returning.secrets {
        lacking.remove(extension);
    }
    let read = ParsedSite { generated: lacking, text: row.text, site, ..ParsedSite::default() };
    let mut plan = plan(&context, &read.site, base);
    plan.rollback = Some(version);
    if context.has_level(3) {
        plan.warn_of_voicemail(&context, &read.site);
    }
    plan.warnings.extend(super::handovers::check(&context, &read.site, base, Some(version)).await?);
    plan.difference.lines.extend(returning.lines);
    let (mut secrets, generated) = seal_secrets(&context, &read);
    secrets.extend(returning.secrets);
    let Json(change) = apply(&context, plan, read.site, read.text, secrets, generated).await?;
    edits::redact(change, &active.site)
}
