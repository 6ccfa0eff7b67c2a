//! Resetting an extension's SIP password. It creates no site version, so a rollback does not undo it.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_core::ids::Extension;
use strowger_core::ports::Table;
use strowger_core::state::command::Command;
use strowger_core::state::engine::store::{earlier_secret, secret_key};
use strowger_platform::fault::{Fault, code};
use strowger_platform::secrets::password;
use strowger_service::crm::customers::desk;
use strowger_service::error::Refused;
use strowger_service::reader::Unscoped;

pub async fn reset(
    Unscoped(context): Unscoped,
    Path(number): Path<String>,
) -> Result<Json<api::GeneratedSecret>, Refused> {
    let ((tenant, site), extension) = (desk(&context)?, Extension::from(number.as_str()));
    let spec = site
        .extensions
        .get(&extension)
        .ok_or_else(|| Refused::not_found(format!("extension {number:.80}")))?;
    if spec.contact.is_some() {
        let what = format!("extension {number} is a static device, which has no SIP password");
        return Err(Fault::new(
            code::REFUSED,
            what,
            "remove its `contact` to let it register",
        )
        .into());
    }
    context.require_level(3, "resetting a SIP password")?;
    let (vault, password) = (&context.vault, password());
    let current = context
        .cluster
        .rows()
        .get(Table::Secret, &secret_key(&tenant, &extension));
    let command = Command::SipPasswordReset {
        sealed: vault.seal(&tenant, &extension, site.realm(), &password),
        former: current.and_then(|sealed| {
            vault.rename(
                &tenant,
                (&extension, &earlier_secret(&extension, 0)),
                &sealed,
            )
        }),
        tenant,
        extension,
    };
    context.commit(&command).await?;
    Ok(Json(api::GeneratedSecret {
        extension: number,
        password,
    }))
}
