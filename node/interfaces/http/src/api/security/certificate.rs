//! The certificate of the public DNS name, stored as a replicated secret so that every node serves it.

use std::sync::Arc;

use axum::Json;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_model::command::Command;
use strowger_model::ids::Extension;
use strowger_platform::operator_error::code;
use strowger_platform::public_certificate::PublicCertificate;
use strowger_service::commit::{internal_error, wait_stored};
use strowger_service::error::ApiError;
use strowger_service::idempotency;
use strowger_service::reader::Unscoped;
use strowger_service::{NodeContext, tenant};

const SECRET_NAME: &str = "public certificate";

pub async fn show(Unscoped(context): Unscoped) -> Result<Json<api::InstalledCertificate>, ApiError> {
    Ok(Json(installed(&context).ok_or_else(not_installed)?.summary))
}

pub async fn install(
    Unscoped(context): Unscoped,
    Json(upload): Json<api::CertificateUpload>,
) -> Result<Json<api::InstalledCertificate>, ApiError> {
    let Some(web) = crate::api::web::configured(&context) else {
        let next = "set `name` under [web] in the site file first";
        return Err(ApiError::new(code::REFUSED, "the site has no public DNS name", next));
    };
    let invalid = |what: String| {
        ApiError::bad_request(what, "provide a current certificate chain for the [web] name, and its key")
    };
    let certificate = PublicCertificate::parse(&upload).map_err(invalid)?;
    if let Some(what) = certificate.rejection_reason(&web.name, context.now()) {
        return Err(invalid(what));
    }
    let plaintext = serde_json::to_vec(&upload).map_err(|error| ApiError(internal_error(&error)))?;
    store(&context, Some(plaintext)).await?;
    Ok(Json(certificate.summary))
}

pub async fn remove(Unscoped(context): Unscoped) -> Result<Json<Value>, ApiError> {
    installed(&context).ok_or_else(not_installed)?;
    idempotency::prepare_response(&json!({ "removed": true }));
    store(&context, None).await?;
    Ok(Json(json!({ "removed": true })))
}

/// The installed certificate, as stored on this node.
pub(crate) fn installed(context: &NodeContext) -> Option<PublicCertificate> {
    let tenant = tenant(&context.state.read())?;
    let plaintext = context.vault.named_secret(&*context.cluster.rows(), &tenant, &Extension::from(SECRET_NAME))?;
    PublicCertificate::parse(&serde_json::from_slice(&plaintext).ok()?).ok()
}

fn not_installed() -> ApiError {
    let next = "install one with `strowger certificate install`";
    ApiError::new(code::NOT_FOUND, "no certificate is installed", next)
}

async fn store(context: &NodeContext, plaintext: Option<Vec<u8>>) -> Result<(), ApiError> {
    let tenant = tenant(&context.state.read()).ok_or_else(not_installed)?;
    let (name, vault) = (Extension::from(SECRET_NAME), Arc::clone(&context.vault));
    let command = Command::SecretSet {
        tenant: tenant.clone(),
        name: name.clone(),
        sealed: plaintext.as_ref().map(|plaintext| vault.seal_named(&tenant, &name, plaintext)),
    };
    context.commit(&command).await?;
    wait_stored(context, move |rows| (vault.named_secret(rows, &tenant, &name) == plaintext).then_some(())).await?;
    Ok(())
}
