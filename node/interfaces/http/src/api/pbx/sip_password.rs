//! Resetting an extension's SIP password. It creates no site version, so a rollback does not undo it.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::command::Command;
use strowger_model::ids::{Extension, TenantId};
use strowger_model::keys::{reset_passwords_secret, secret_key, versioned_secret};
use strowger_model::ports::Table;
use strowger_platform::operator_error::code;
use strowger_platform::secrets::{Credentials, generate_password};
use strowger_service::NodeContext;
use strowger_service::crm::customers::tenant_and_site;
use strowger_service::error::ApiError;
use strowger_service::idempotency;
use strowger_service::reader::Unscoped;
use strowger_site::ParsedSite;

/// Bounds the secret that remembers reset passwords.
const RESETS_KEPT: usize = 32;

pub async fn reset(
    Unscoped(context): Unscoped,
    Path(number): Path<String>,
) -> Result<Json<api::GeneratedSecret>, ApiError> {
    let ((tenant, site), extension) = (tenant_and_site(&context)?, Extension::from(number.as_str()));
    let spec = site.extensions.get(&extension).ok_or_else(|| ApiError::not_found(format!("extension {number:.80}")))?;
    if spec.contact.is_some() {
        let what = format!("extension {number} is a static device, which has no SIP password");
        return Err(ApiError::new(code::REFUSED, what, "remove its `contact` to let it register"));
    }
    context.require_level(3, "resetting a SIP password")?;
    let (vault, password) = (&context.vault, idempotency::pinned("password", generate_password()));
    let current = context.cluster.rows().get(Table::Secret, &secret_key(&tenant, &extension));
    // The command replaces the record of the previous reset.
    let mut revoked = revoked_hashes(&context, &tenant, &extension);
    if !revoked.is_empty() {
        // The oldest is the one that a file most likely still lists.
        revoked.drain(1..revoked.len().saturating_sub(RESETS_KEPT).max(1));
        let name = reset_passwords_secret(&extension);
        let sealed = Some(vault.seal_named(&tenant, &name, revoked.join(" ").as_bytes()));
        context.commit(&Command::SecretSet { tenant: tenant.clone(), name, sealed }).await?;
    }
    let command = Command::SipPasswordReset {
        sealed: vault.seal_credentials(&tenant, &extension, site.realm(), &password),
        former: current
            .and_then(|sealed| vault.rename(&tenant, (&extension, &versioned_secret(&extension, 0)), &sealed)),
        tenant,
        extension,
    };
    context.commit(&command).await?;
    Ok(Json(api::GeneratedSecret { extension: number, password }))
}

/// An HA1 of each password that a reset has replaced, oldest first.
fn revoked_hashes(context: &NodeContext, tenant: &TenantId, extension: &Extension) -> Vec<String> {
    let (vault, rows) = (&context.vault, context.cluster.rows());
    let Some(latest) = vault.credentials(&*rows, tenant, &versioned_secret(extension, 0)) else {
        return Vec::new();
    };
    let earlier = vault.named_secret(&*rows, tenant, &reset_passwords_secret(extension)).unwrap_or_default();
    let earlier = String::from_utf8_lossy(&earlier);
    earlier.split_whitespace().map(str::to_owned).chain(latest.ha1.values().next().cloned()).collect()
}

/// Drops the passwords in a site's files that have been reset since, usually because they leaked. Returns warnings.
pub(crate) fn drop_revoked(context: &NodeContext, parsed: &mut ParsedSite) -> Vec<String> {
    let (site, mut warnings) = (&parsed.site, Vec::new());
    parsed.passwords.retain(|extension, password| {
        let is_revoked = revoked_hashes(context, &site.tenant, extension).iter().any(|hash| {
            Credentials::from_password(extension.as_str(), site.realm(), password).ha1.values().any(|own| own == hash)
        });
        warnings.extend(is_revoked.then(|| {
            format!("the listed SIP password of extension {extension} was reset, and is ignored: clear or replace it")
        }));
        !is_revoked
    });
    warnings
}
