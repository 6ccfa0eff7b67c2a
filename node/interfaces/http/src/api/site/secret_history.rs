//! Secrets of earlier site versions. When a version replaces or drops a secret, it is archived under a versioned name
//! with the last version in which it was active. A rollback restores the secrets that were active then, so phones and
//! trunks authenticate as before.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::ids::{Extension, TenantId};
use strowger_model::keys::{
    VERSIONED_SECRET_PREFIX, account_secret, lookup_secret, parse_versioned_secret, secret_key, versioned_secret,
    versioned_secret_prefix, webhook_secret,
};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_platform::secrets::{Credentials, Vault};
use strowger_service::NodeContext;
use strowger_site::range;
use strowger_site::stored_files::SecretOwner;

use super::versions::SealedSecret;

pub(crate) struct RestoredSecrets {
    /// The secrets of trunks, lookups and webhooks, and of extensions whose password has changed since.
    pub(crate) secrets: Vec<SealedSecret>,
    /// Lines for the diff.
    pub(crate) lines: Vec<String>,
}

/// The secrets to archive when `new` replaces the active site, whose version is `version`. `changes` are the secrets
/// submitted with `new`.
pub(crate) fn secrets_to_archive(
    context: &NodeContext,
    new: &Site,
    changes: &[SealedSecret],
    version: u64,
) -> Vec<SealedSecret> {
    let active = context.state.read().site(&new.tenant).cloned();
    let Some(active) = active else {
        return Vec::new();
    };
    let rows = context.cluster.rows();
    let store = SecretStore { vault: &context.vault, rows: &*rows, tenant: &new.tenant };
    // A trunk password is bound to its account, so it is archived when the account changes.
    let moved = active.trunks.keys().filter(|trunk| {
        let account = SecretOwner::Trunk((*trunk).clone());
        !account.has_same_destination(&active, new)
    });
    let moved: BTreeSet<Extension> = moved.map(account_secret).collect();
    let changed = changes.iter().filter_map(|(name, sealed)| {
        let is_changed = moved.contains(name) || !store.matches_active(name, name, sealed);
        is_changed.then(|| store.archive(name, version)).flatten()
    });
    let replaced: BTreeSet<&Extension> = changes.iter().map(|(name, _)| name).collect();
    let mut retained = secret_names(new);
    retained.retain(|name| !moved.contains(name));
    let dropped = secret_names(&active).into_iter();
    let dropped = dropped.filter(|name| !retained.contains(name) && !replaced.contains(name));
    let dropped = dropped.filter_map(|name| store.archive(&name, version));
    changed.chain(dropped).collect()
}

/// The secrets to restore along with `earlier`, the site at `version`.
pub(crate) fn secrets_to_restore(context: &NodeContext, earlier: &Site, version: u64) -> RestoredSecrets {
    let rows = context.cluster.rows();
    let store = SecretStore { vault: &context.vault, rows: &*rows, tenant: &earlier.tenant };
    let active = context.state.read().site(&earlier.tenant).cloned();
    let active = active.map(|site| secret_names(&site)).unwrap_or_default();
    let (secrets, changed) = store.at_version(secret_names(earlier), version);
    let changed = changed.iter().filter(|name| active.contains(*name));
    let lines = describe(changed);
    RestoredSecrets { secrets, lines }
}

/// The SIP credentials that an extension had in a site version.
pub(super) fn credentials_at(
    context: &NodeContext,
    tenant: &TenantId,
    extension: &Extension,
    version: u64,
) -> Option<Credentials> {
    let rows = context.cluster.rows();
    let store = SecretStore { vault: &context.vault, rows: &*rows, tenant };
    let prefix = secret_key(tenant, &versioned_secret_prefix(extension));
    let before = secret_key(tenant, &versioned_secret(extension, version.saturating_sub(1)));
    let sealed = match rows.scan(Table::Secret, &prefix, Some(&before), 1).pop() {
        Some((key, sealed)) => {
            let archived = Extension::from(std::str::from_utf8(&key).ok()?.split_once('\0')?.1);
            context.vault.rename(tenant, (&archived, extension), &sealed)?
        }
        None => store.active(extension)?,
    };
    context.vault.open_credentials(tenant, extension, &sealed)
}

/// Diff lines for the secrets that two versions both have, with different values.
pub(super) fn changed_between(context: &NodeContext, old: &SiteRow, new: &SiteRow) -> Vec<String> {
    let rows = context.cluster.rows();
    let store = SecretStore { vault: &context.vault, rows: &*rows, tenant: &new.site.tenant };
    let [before, after] = [old, new].map(|row| store.archived_since(row.version));
    let mut changed = &secret_names(&old.site) & &secret_names(&new.site);
    changed.retain(|name| match (before.get(name), after.get(name)) {
        (None, None) => false,
        (Some((archived, sealed)), None) | (None, Some((archived, sealed))) => {
            !store.matches_active(name, archived, sealed)
        }
        (Some(first), Some(second)) => {
            first != second
                && !store.vault.has_same_plaintext(
                    store.tenant,
                    (&first.0, first.1.as_slice()),
                    (&second.0, second.1.as_slice()),
                )
        }
    });
    describe(changed.iter())
}

fn describe<'n>(changed: impl Iterator<Item = &'n Extension>) -> Vec<String> {
    // Only extensions' secret names contain no spaces.
    let (others, extensions): (Vec<&Extension>, Vec<&Extension>) =
        changed.partition(|name| name.as_str().contains(' '));
    let others = others.into_iter();
    let mut lines: Vec<String> = others.map(|name| format!("~ password of {name} changed")).collect();
    let extensions = range::collapse(extensions.into_iter().map(Extension::as_str)).join(", ");
    if !extensions.is_empty() {
        lines.push(format!("~ passwords of extensions {extensions} changed"));
    }
    lines
}

/// The storage names of a site's secrets.
fn secret_names(site: &Site) -> BTreeSet<Extension> {
    let hosts = site.hosts_with_secret();
    let extensions = site.extensions.keys().cloned();
    let trunks = site.trunks.keys().map(account_secret);
    let webhooks = site.webhooks.keys().map(webhook_secret);
    let all = extensions.chain(trunks).chain(webhooks);
    all.chain(hosts.keys().map(lookup_secret)).collect()
}

/// A tenant's stored secrets.
struct SecretStore<'a> {
    vault: &'a Vault,
    rows: &'a dyn RowsRead,
    tenant: &'a TenantId,
}

impl SecretStore<'_> {
    fn active(&self, name: &Extension) -> Option<Vec<u8>> {
        self.rows.get(Table::Secret, &secret_key(self.tenant, name))
    }

    /// True if the active secret `name` has the same value as `sealed`, which is sealed under the name `other`.
    fn matches_active(&self, name: &Extension, other: &Extension, sealed: &[u8]) -> bool {
        let active = self.active(name);
        let same = |active: &Vec<u8>| {
            let active = (name, active.as_slice());
            self.vault.has_same_plaintext(self.tenant, active, (other, sealed))
        };
        active.as_ref().is_some_and(same)
    }

    /// The active secret, resealed under its archive name for `version`.
    fn archive(&self, name: &Extension, version: u64) -> Option<SealedSecret> {
        let sealed = self.active(name)?;
        let archived = versioned_secret(name, version);
        let sealed = self.vault.rename(self.tenant, (name, &archived), &sealed)?;
        Some((archived, sealed))
    }

    /// The secrets among `names` that were active at `version`, and the names of those that have changed since.
    /// Unchanged extension secrets are omitted.
    fn at_version(&self, names: BTreeSet<Extension>, version: u64) -> (Vec<SealedSecret>, Vec<Extension>) {
        let archived = self.archived_since(version);
        let (mut secrets, mut changed) = (Vec::new(), Vec::new());
        for name in names {
            let earlier = archived.get(&name);
            let earlier = earlier.filter(|(archived, sealed)| !self.matches_active(&name, archived, sealed));
            if let Some((archived, sealed)) = earlier {
                let sealed = self.vault.rename(self.tenant, (archived, &name), sealed);
                secrets.extend(sealed.map(|sealed| (name.clone(), sealed)));
                changed.push(name);
            } else if name.as_str().contains(' ') && archived.contains_key(&name) {
                // The account or host changed but the secret did not, so resubmit it or it would be dropped. If nothing
                // was archived, the active secret is retained, unless it belongs to another account or host.
                secrets.extend(self.active(&name).map(|sealed| (name, sealed)));
            }
        }
        (secrets, changed)
    }

    /// The secrets that were active at `version` and have since been archived, by name, each with its archive name.
    fn archived_since(&self, version: u64) -> BTreeMap<Extension, SealedSecret> {
        let prefix = secret_key(self.tenant, &Extension::from(VERSIONED_SECRET_PREFIX));
        let mut secrets = BTreeMap::new();
        for (key, sealed) in scan_all(self.rows, Table::Secret, prefix, None) {
            let key = std::str::from_utf8(&key).ok();
            let archived = key.and_then(|key| Some(key.split_once('\0')?.1));
            let parsed = archived.and_then(|archived| Some((archived, parse_versioned_secret(archived)?)));
            // Keys sort by version, so the first one at or after `version` was active at that version.
            if let Some((archived, (name, last))) = parsed
                && last >= version
            {
                let secret = (Extension::from(archived), sealed);
                secrets.entry(name).or_insert(secret);
            }
        }
        secrets
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::ports::Row;

    use super::*;

    #[derive(Default)]
    struct Rows(BTreeMap<Vec<u8>, Vec<u8>>);

    impl RowsRead for Rows {
        fn get(&self, _: Table, key: &[u8]) -> Option<Vec<u8>> {
            self.0.get(key).cloned()
        }

        fn scan(&self, _: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let all = self.0.iter().filter(|(key, _)| key.starts_with(prefix));
            let rest = all.filter(|(key, _)| after.is_none_or(|after| key.as_slice() > after));
            let rows = rest.take(limit);
            rows.map(|(key, value)| (key.clone(), value.clone())).collect()
        }
    }

    #[test]
    fn each_version_restores_its_own_passwords() {
        let vault = Vault::new(|context| blake3::derive_key(context, &[7; 32]));
        let (tenant, extension) = (TenantId::from("t"), Extension::from("1020"));
        let mut rows = Rows::default();
        // The passwords of versions 1 to 4. The extension does not exist in the third.
        let versions = [Some("a"), Some("b"), None, Some("c")];
        for (version, password) in (0..).zip(versions) {
            let store = SecretStore { vault: &vault, rows: &rows, tenant: &tenant };
            let archived = store.archive(&extension, version);
            let key = secret_key(&tenant, &extension);
            rows.0.remove(&key);
            let sealed = password.map(|plain| vault.seal_credentials(&tenant, &extension, "t.example", plain));
            rows.0.extend(sealed.map(|sealed| (key, sealed)));
            let archived = archived.map(|(name, sealed)| (secret_key(&tenant, &name), sealed));
            rows.0.extend(archived);
        }
        let store = SecretStore { vault: &vault, rows: &rows, tenant: &tenant };
        for (version, password) in [(1, Some("a")), (2, Some("b")), (4, None)] {
            let all = BTreeSet::from([extension.clone()]);
            let (secrets, changed) = store.at_version(all, version);
            let opened = secrets.first().map(|(name, sealed)| {
                let opened = vault.open_credentials(&tenant, name, sealed);
                opened.expect("sealed under its own name")
            });
            let expected = password.map(|plain| Credentials::from_password("1020", "t.example", plain));
            assert!(opened == expected, "version {version}");
            assert_eq!(changed.len(), secrets.len());
        }
    }
}
