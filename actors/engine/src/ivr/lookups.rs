//! Secrets for lookup and CRM sync hosts.

use strowger_model::keys::lookup_secret;
use strowger_model::site::Site;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    /// Deletes the host secrets that a site change invalidates.
    pub(crate) fn reconcile_lookup_secrets(&mut self, before: Option<&Site>, site: &Site, removal: RemovalMode) {
        let before = before.map(Site::hosts_with_secret).unwrap_or_default();
        let hosts = site.hosts_with_secret();
        for (name, old) in &before {
            let new = hosts.get(name);
            let is_obsolete = match removal {
                RemovalMode::Purge => new.is_none(),
                // Delete the secret if the host has changed, so that it is not sent to a different host. A restored
                // site version supplies its own secret in the command.
                RemovalMode::Retain => new.is_some_and(|new| new != old),
            };
            if is_obsolete {
                let secret = (site.tenant.clone(), lookup_secret(name));
                self.state.batch.secrets.push((secret, None));
            }
        }
    }
}
