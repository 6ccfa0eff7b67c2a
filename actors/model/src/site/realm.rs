//! The digest authentication realm for phones.
//!
//! Passwords are stored only as a hash that includes the realm (HA1, RFC 7616 §3.4.2), and phones accept whatever realm
//! a challenge names. The realm is therefore kept when the domain changes, so that stored passwords stay valid.

use super::Site;

impl Site {
    /// The realm of all challenges to phones: the site's original domain.
    pub fn realm(&self) -> &str {
        self.first_domain.as_deref().unwrap_or(&self.domain)
    }

    /// Carries over the realm of the previous site, so that stored password hashes stay valid.
    pub fn inherit_realm(&mut self, previous: &Self) {
        let realm = previous.realm();
        self.first_domain = (realm != self.domain).then(|| realm.to_owned());
    }
}
