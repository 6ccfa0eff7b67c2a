//! Secrets of earlier site versions. When a version replaces or drops a secret, it is archived under a versioned name
//! with the last version in which it was active. A rollback restores the secrets that were active then, so phones and
//! trunks authenticate as before.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::ids::{Extension, TenantId};
use strowger_model::keys::{
    EARLIER_SECRETS, account_secret, lookup_secret, parse_versioned_secret, secret_key, versioned_secret,
    webhook_secret,
};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_platform::secrets::Vault;
use strowger_service::NodeContext;
use strowger_site::kept::SecretOwner;
use strowger_site::range;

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
    let present = context.state.read().site(&new.tenant).cloned();
    let Some(present) = present else {
        return Vec::new();
    };
    let rows = context.cluster.rows();
    let kept = Kept { vault: &context.vault, rows: &*rows, tenant: &new.tenant };
    // A trunk password is bound to its account, so it is archived when the account changes.
    let moved = present.trunks.keys().filter(|trunk| {
        let account = SecretOwner::Trunk((*trunk).clone());
        !account.has_same_destination(&present, new)
    });
    let moved: BTreeSet<Extension> = moved.map(account_secret).collect();
    let changed = changes.iter().filter_map(|(name, sealed)| {
        let is_other = moved.contains(name) || !kept.is_present(name, name, sealed);
        is_other.then(|| kept.set_aside(name, version)).flatten()
    });
    let with_new: BTreeSet<&Extension> = changes.iter().map(|(name, _)| name).collect();
    let mut stay = names(new);
    stay.retain(|name| !moved.contains(name));
    let gone = names(&present).into_iter();
    let gone = gone.filter(|name| !stay.contains(name) && !with_new.contains(name));
    let gone = gone.filter_map(|name| kept.set_aside(&name, version));
    changed.chain(gone).collect()
}

/// The secrets to restore along with `earlier`, the site at `version`.
pub(crate) fn secrets_to_restore(context: &NodeContext, earlier: &Site, version: u64) -> RestoredSecrets {
    let rows = context.cluster.rows();
    let kept = Kept { vault: &context.vault, rows: &*rows, tenant: &earlier.tenant };
    let present = context.state.read().site(&earlier.tenant).cloned();
    let present = present.map(|site| names(&site)).unwrap_or_default();
    let (secrets, changed) = kept.of_version(names(earlier), version);
    let changed = changed.iter().filter(|name| present.contains(*name));
    let lines = describe(changed);
    RestoredSecrets { secrets, lines }
}

/// Diff lines for the secrets that two versions both have, with different values.
pub(super) fn changed_between(context: &NodeContext, old: &SiteRow, new: &SiteRow) -> Vec<String> {
    let rows = context.cluster.rows();
    let kept = Kept { vault: &context.vault, rows: &*rows, tenant: &new.site.tenant };
    let [before, after] = [old, new].map(|row| kept.aside_since(row.version));
    let mut changed = &names(&old.site) & &names(&new.site);
    changed.retain(|name| match (before.get(name), after.get(name)) {
        (None, None) => false,
        (Some((aside, sealed)), None) | (None, Some((aside, sealed))) => !kept.is_present(name, aside, sealed),
        (Some(one), Some(other)) => {
            one != other && !kept.vault.is_same(kept.tenant, (&one.0, one.1.as_slice()), (&other.0, other.1.as_slice()))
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
fn names(site: &Site) -> BTreeSet<Extension> {
    let hosts = site.hosts_with_secret();
    let extensions = site.extensions.keys().cloned();
    let trunks = site.trunks.keys().map(account_secret);
    let webhooks = site.webhooks.keys().map(webhook_secret);
    let all = extensions.chain(trunks).chain(webhooks);
    all.chain(hosts.keys().map(lookup_secret)).collect()
}

/// A tenant's stored secrets.
struct Kept<'a> {
    vault: &'a Vault,
    rows: &'a dyn RowsRead,
    tenant: &'a TenantId,
}

impl Kept<'_> {
    fn present(&self, name: &Extension) -> Option<Vec<u8>> {
        self.rows.get(Table::Secret, &secret_key(self.tenant, name))
    }

    /// True if the active secret `name` has the same value as `sealed`, which is sealed under the name `other`.
    fn is_present(&self, name: &Extension, other: &Extension, sealed: &[u8]) -> bool {
        let present = self.present(name);
        let same = |present: &Vec<u8>| {
            let present = (name, present.as_slice());
            self.vault.is_same(self.tenant, present, (other, sealed))
        };
        present.as_ref().is_some_and(same)
    }

    /// The active secret, resealed under its archive name for `version`.
    fn set_aside(&self, name: &Extension, version: u64) -> Option<SealedSecret> {
        let sealed = self.present(name)?;
        let aside = versioned_secret(name, version);
        let sealed = self.vault.rename(self.tenant, (name, &aside), &sealed)?;
        Some((aside, sealed))
    }

    /// The secrets among `names` that were active at `version`, and the names of those that have changed since.
    /// Unchanged extension secrets are omitted.
    fn of_version(&self, names: BTreeSet<Extension>, version: u64) -> (Vec<SealedSecret>, Vec<Extension>) {
        let aside = self.aside_since(version);
        let (mut secrets, mut changed) = (Vec::new(), Vec::new());
        for name in names {
            let earlier = aside.get(&name);
            let earlier = earlier.filter(|(aside, sealed)| !self.is_present(&name, aside, sealed));
            if let Some((aside, sealed)) = earlier {
                let sealed = self.vault.rename(self.tenant, (aside, &name), sealed);
                secrets.extend(sealed.map(|sealed| (name.clone(), sealed)));
                changed.push(name);
            } else if name.as_str().contains(' ') && aside.contains_key(&name) {
                // The account or host changed but the secret did not, so resubmit it or it would be dropped. If nothing
                // was archived, the active secret is retained, unless it belongs to another account or host.
                secrets.extend(self.present(&name).map(|sealed| (name, sealed)));
            }
        }
        (secrets, changed)
    }

    /// The secrets that were active at `version` and have since been archived, by name, each with its archive name.
    fn aside_since(&self, version: u64) -> BTreeMap<Extension, SealedSecret> {
        let prefix = secret_key(self.tenant, &Extension::from(EARLIER_SECRETS));
        let mut found = BTreeMap::new();
        for (key, sealed) in scan_all(self.rows, Table::Secret, prefix, None) {
            let key = std::str::from_utf8(&key).ok();
            let aside = key.and_then(|key| Some(key.split_once('\0')?.1));
            let of = aside.and_then(|aside| Some((aside, parse_versioned_secret(aside)?)));
            // Keys sort by version, so the first one at or after `version` was active at that version.
            if let Some((aside, (name, last))) = of
                && last >= version
            {
                let secret = (Extension::from(aside), sealed);
                found.entry(name).or_insert(secret);
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::ports::Row;

    use super::*;
    use strowger_platform::secrets::Credentials;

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
    fn each_version_has_the_passwords_it_had() {
        let vault = Vault::new(|context| blake3::derive_key(context, &[7; 32]));
        let (tenant, extension) = (TenantId::from("t"), Extension::from("1020"));
        let mut rows = Rows::default();
        // The passwords of versions 1 to 4. The extension does not exist in the third.
        let versions = [Some("a"), Some("b"), None, Some("c")];
        for (version, password) in (0..).zip(versions) {
            let kept = Kept { vault: &vault, rows: &rows, tenant: &tenant };
            let aside = kept.set_aside(&extension, version);
            let key = secret_key(&tenant, &extension);
            rows.0.remove(&key);
            let sealed = password.map(|word| vault.seal_credentials(&tenant, &extension, "t.example", word));
            rows.0.extend(sealed.map(|sealed| (key, sealed)));
            let aside = aside.map(|(name, sealed)| (secret_key(&tenant, &name), sealed));
            rows.0.extend(aside);
        }
        let kept = Kept { vault: &vault, rows: &rows, tenant: &tenant };
        for (version, password) in [(1, Some("a")), (2, Some("b")), (4, None)] {
            let all = BTreeSet::from([extension.clone()]);
            let (secrets, changed) = kept.of_version(all, version);
            let opened = secrets.first().map(|(name, sealed)| {
                let opened = vault.open_credentials(&tenant, name, sealed);
                opened.expect("sealed under its own name")
            });
            let wanted = password.map(|word| Credentials::from_password("1020", "t.example", word));
            assert!(opened == wanted, "version {version}");
            assert_eq!(changed.len(), secrets.len());
        }
    }
}
