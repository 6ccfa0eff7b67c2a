//! Resetting an extension's SIP password. It creates no site version, so a rollback does not undo it.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::command::Command;
use strowger_model::ids::Extension;
use strowger_model::keys::{secret_key, versioned_secret};
use strowger_model::ports::Table;
use strowger_platform::operator_error::code;
use strowger_platform::secrets::generate_password;
use strowger_service::crm::customers::tenant_and_site;
use strowger_service::error::ApiError;
use strowger_service::idempotency;
use strowger_service::reader::Unscoped;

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
