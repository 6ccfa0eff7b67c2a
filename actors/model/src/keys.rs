//! The storage keys of sites and secrets.

use crate::ids::{Extension, LookUpName, Mac, TenantId, TrunkName, WebhookName};

/// Key of a tenant's secret for an extension, in `Table::Secret`.
pub fn secret_key(tenant: &TenantId, extension: &Extension) -> Vec<u8> {
    tenant_key(tenant, extension.as_str())
}

/// The name under which the password of a trunk's account is kept among the secrets of extensions.
/// It has a blank, which no extension can have.
pub fn account_secret(trunk: &TrunkName) -> Extension {
    Extension::from(format!("trunk {trunk}"))
}

/// The beginning of the names that [`versioned_secret`] makes.
pub const EARLIER_SECRETS: &str = "earlier ";

/// The same for a secret of this name that was in force up to this version of the site, and was then replaced or
/// dropped. It waits there for a return to that version.
pub fn versioned_secret(name: &Extension, version: u64) -> Extension {
    Extension::from(format!("{}{version:020}", versioned_secret_prefix(name)))
}

/// The beginning of all these names for secrets of one name.
pub fn versioned_secret_prefix(name: &Extension) -> Extension {
    Extension::from(format!("{EARLIER_SECRETS}{name}\n"))
}

/// The name and version from which [`versioned_secret`] has made this name; `None` for another one.
pub fn parse_versioned_secret(name: &str) -> Option<(Extension, u64)> {
    let (name, version) = name.strip_prefix(EARLIER_SECRETS)?.rsplit_once('\n')?;
    Some((Extension::from(name), version.parse().ok()?))
}

/// The same for the password of a phone that gets its settings from the exchange.
pub fn phone_secret(phone: Mac) -> Extension {
    Extension::from(format!("phone {phone}"))
}

/// The same for the secret of a place where flows look something up.
pub fn lookup_secret(look_up: &LookUpName) -> Extension {
    Extension::from(format!("look-up {look_up}"))
}

/// The same for the secret with which events for a webhook are signed.
pub fn webhook_secret(webhook: &WebhookName) -> Extension {
    Extension::from(format!("webhook {webhook}"))
}

/// The same for the key with which marks of erased people are made.
pub fn tombstone_secret() -> Extension {
    Extension::from("marks of erased people")
}

pub fn tenant_key(tenant: &TenantId, name: &str) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[0], name.as_bytes()].concat()
}

/// Key of a tenant's site version, in `Table::Site`.
pub fn site_key(tenant: &TenantId, version: u64) -> Vec<u8> {
    let mut key = tenant_key(tenant, "");
    key.extend_from_slice(&version.to_be_bytes());
    key
}
