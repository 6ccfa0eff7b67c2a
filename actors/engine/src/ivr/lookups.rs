//! Secrets for the hosts where the exchange looks something up, or copies it.

use strowger_model::keys::lookup_secret;
use strowger_model::site::Site;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    /// Forgets the secrets for hosts that leave with a change of the site.
    pub(crate) fn reconcile_lookup_secrets(&mut self, before: Option<&Site>, site: &Site, leaving: RemovalMode) {
        let before = before.map(Site::hosts_with_secret).unwrap_or_default();
        let hosts = site.hosts_with_secret();
        for (name, old) in &before {
            let new = hosts.get(name);
            let is_void = match leaving {
                RemovalMode::Forgotten => new.is_none(),
                // The secret in force must not go to another host. That of a version that returns comes with the
                // command.
                RemovalMode::Kept => new.is_some_and(|new| new != old),
            };
            if is_void {
                let secret = (site.tenant.clone(), lookup_secret(name));
                self.state.batch.secrets.push((secret, None));
            }
        }
    }
}
