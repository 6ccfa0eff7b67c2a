//! The digest realm: what phones are asked for their password with.
//!
//! Of a password only a hash is kept that includes the realm (HA1, RFC 7616 §3.4.2). Phones answer whatever
//! realm a challenge names. So the realm stays when somebody corrects the domain, and so do the passwords.

use super::Site;

impl Site {
    /// The realm of all challenges for phones: the first domain of the exchange.
    pub fn realm(&self) -> &str {
        self.first_domain.as_deref().unwrap_or(&self.domain)
    }

    /// Keeps the realm of the site in force, `before`, so that the passwords made for it hold.
    pub fn inherit_realm(&mut self, before: &Self) {
        let realm = before.realm();
        self.first_domain = (realm != self.domain).then(|| realm.to_owned());
    }
}
