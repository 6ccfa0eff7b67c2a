//! Files referenced by a site. They can be downloaded again, and stored secrets substitute for secret files missing
//! from an upload, so a site can be reapplied even if its directory is lost.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use strowger_api as api;
use strowger_model::keys::{lookup_secret, secret_key};
use strowger_model::ports::Table;
use strowger_model::site::Site;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_site::stored_files::{SecretFile, SecretOwner, secret_files};

pub(crate) struct MissingSecretFiles {
    files: Vec<SecretFile>,
    /// The active site, whose secrets substitute for the missing files.
    active: Arc<Site>,
}

/// Substitutes the active site's secrets for files missing from the upload. Without a stored secret, the site parser
/// reports the file as missing.
pub(crate) fn fill_stored_secrets(context: &NodeContext, upload: &mut api::SiteUpload) -> MissingSecretFiles {
    let active = context.site().unwrap_or_default();
    let mut files = secret_files(&upload.text);
    files.retain(|file| !upload.attachments.contains_key(&file.path));
    let mut by_path: BTreeMap<&str, Option<String>> = BTreeMap::new();
    for file in &files {
        let stored = stored_secret(context, &active, &file.owner);
        let entry = by_path.entry(&file.path).or_insert_with(|| stored.clone());
        // One file cannot hold two different secrets.
        if *entry != stored {
            *entry = None;
        }
    }
    let base64 = base64::engine::general_purpose::STANDARD;
    for (path, secret) in by_path {
        let secret = secret.map(|secret| (path.to_owned(), base64.encode(secret)));
        upload.attachments.extend(secret);
    }
    MissingSecretFiles { files, active }
}

impl MissingSecretFiles {
    /// Rejects a site that would send a stored secret to a different destination.
    pub(crate) fn check(&self, new: &Site) -> Result<(), OperatorError> {
        let mut files = self.files.iter();
        let redirected = files.find(|file| !file.owner.has_same_destination(&self.active, new));
        let Some(file) = redirected else { return Ok(()) };
        let what = format!("file \"{}\" is missing", file.path);
        let next = "provide the file: the stored secret belongs to a different address or account";
        Err(OperatorError::new(code::SITE_ATTACHMENT, what, next))
    }
}

fn stored_secret(context: &NodeContext, site: &Site, owner: &SecretOwner) -> Option<String> {
    let (rows, vault, tenant) = (context.cluster.rows(), &context.vault, &site.tenant);
    match owner {
        SecretOwner::Trunk(name) => vault.account_password(&*rows, tenant, name),
        SecretOwner::Lookup(name) => {
            let host = site.host_of(name)?;
            let sealed = rows.get(Table::Secret, &secret_key(tenant, &lookup_secret(name)))?;
            vault.open_lookup(tenant, (name, &host), &sealed)
        }
        SecretOwner::Webhook(name) => {
            let url = site.webhooks.get(name)?.url.as_str();
            vault.webhook_secret(&*rows, tenant, (name, url))
        }
    }
}

/// Reads a file referenced by the site.
///
/// # Errors
/// Fails if the site has no such file, or no reachable node has it.
pub(crate) async fn read_bytes(context: &NodeContext, site: &Site, path: &str) -> Result<Vec<u8>, ApiError> {
    let id = site.files.get(path).copied();
    let id = id.ok_or_else(|| ApiError::not_found(format!("file \"{path}\" in the site configuration")))?;
    // Fetch it from another node if necessary.
    context.blobs.repair_one(&context.cluster, id).await;
    let bytes = context.blobs.store().get(id).await;
    let bytes = bytes.ok_or_else(|| {
        let what = format!("file \"{path}\" is not available on any reachable node");
        let next = "start the nodes that are down";
        ApiError::new(code::BLOB_MAJORITY, what, next)
    })?;
    Ok(bytes)
}
