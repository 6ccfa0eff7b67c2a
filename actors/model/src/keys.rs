//! The storage keys of sites and secrets, and the building blocks of all other keys.

use crate::ids::{Extension, LookupName, Mac, TenantId, TrunkName, WebhookName};
use crate::time::TimeMs;

/// Key of a tenant's secret for an extension, in `Table::Secret`.
pub fn secret_key(tenant: &TenantId, extension: &Extension) -> Vec<u8> {
    tenant_key(tenant, extension.as_str())
}

/// The secret name for a trunk account's password, stored alongside extension secrets. It contains a space, so it
/// cannot collide with an extension.
pub fn account_secret(trunk: &TrunkName) -> Extension {
    Extension::from(format!("trunk {trunk}"))
}

/// Prefix of all [`versioned_secret`] names.
pub const VERSIONED_SECRET_PREFIX: &str = "earlier ";

/// The name for a secret that was valid up to this site version and then replaced or removed. It is retained for a
/// rollback to that version.
pub fn versioned_secret(name: &Extension, version: u64) -> Extension {
    Extension::from(format!("{}{version:020}", versioned_secret_prefix(name)))
}

/// Common prefix of all versions of one secret.
pub fn versioned_secret_prefix(name: &Extension) -> Extension {
    Extension::from(format!("{VERSIONED_SECRET_PREFIX}{name}\n"))
}

/// The inverse of [`versioned_secret`]; `None` for any other name.
pub fn parse_versioned_secret(name: &str) -> Option<(Extension, u64)> {
    let (name, version) = name.strip_prefix(VERSIONED_SECRET_PREFIX)?.rsplit_once('\n')?;
    Some((Extension::from(name), version.parse().ok()?))
}

/// The secret name for a provisioned phone's password.
pub fn phone_secret(phone: Mac) -> Extension {
    Extension::from(format!("phone {phone}"))
}

/// The secret name for a lookup endpoint's credential.
pub fn lookup_secret(lookup: &LookupName) -> Extension {
    Extension::from(format!("look-up {lookup}"))
}

/// The secret name for a webhook's signing key.
pub fn webhook_secret(webhook: &WebhookName) -> Extension {
    Extension::from(format!("webhook {webhook}"))
}

/// The secret name for the hashes of an extension's passwords that were reset before its latest reset.
pub fn reset_passwords_secret(extension: &Extension) -> Extension {
    Extension::from(format!("resets of {extension}"))
}

/// The secret name for the key that derives erasure tombstones.
pub fn tombstone_secret() -> Extension {
    Extension::from("marks of erased people")
}

pub fn tenant_key(tenant: &TenantId, name: &str) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[0], name.as_bytes()].concat()
}

/// Key of a tenant's site version, in `Table::Site`.
pub fn site_key(tenant: &TenantId, version: u64) -> Vec<u8> {
    append(tenant_key(tenant, ""), version.to_be_bytes())
}

/// Terminates each part with a zero, so that no name is a prefix of another.
pub(crate) fn terminated(parts: &[&str]) -> Vec<u8> {
    let mut key = Vec::with_capacity(parts.iter().map(|part| part.len() + 1).sum());
    for part in parts {
        key.extend_from_slice(part.as_bytes());
        key.push(0);
    }
    key
}

pub(crate) fn append(mut key: Vec<u8>, bytes: impl AsRef<[u8]>) -> Vec<u8> {
    key.extend_from_slice(bytes.as_ref());
    key
}

/// A key in a table that holds several kinds of row, one per tag.
pub(crate) fn tagged_key(tenant: &TenantId, tag: u8, name: &str) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[0, tag], name.as_bytes()].concat()
}

/// Like [`tagged_key`], with a terminated name: the prefix of that name's index entries.
pub(crate) fn index_prefix(tenant: &TenantId, tag: u8, name: &str) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[0, tag], name.as_bytes(), &[0]].concat()
}

pub(crate) fn trailing_u64(key: &[u8]) -> Option<u64> {
    key.last_chunk().copied().map(u64::from_be_bytes)
}

/// The time that precedes the id at the end of an index key.
pub fn time_of(key: &[u8]) -> Option<TimeMs> {
    trailing_u64(key.split_last_chunk::<8>()?.0).map(TimeMs)
}

/// The first eight bytes of the BLAKE3 hash, big-endian.
pub(crate) fn hash_u64(bytes: &[u8]) -> u64 {
    let hash = blake3::hash(bytes);
    u64::from_be_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}
