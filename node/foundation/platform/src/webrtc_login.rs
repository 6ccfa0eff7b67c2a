//! SIP credentials for an agent's WebRTC softphone.
//!
//! They are not stored. The user name encodes the access token's id and an expiry time, and every node derives the
//! password from that name with a cluster key. So they work on all nodes immediately, and end with the access token. An
//! open softphone renews them before they expire.

use std::fmt;

use strowger_model::ids::{Extension, TokenId};
use strowger_model::security::access::TokenRow;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::alarms::wall;
use crate::secrets::Vault;

const PREFIX: &str = "page-";

/// The softphone renews its login halfway through this lifetime.
pub const LIFETIME_MS: u64 = 600_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SoftphoneLogin {
    token: TokenId,
    expires_at: TimeMs,
}

impl fmt::Display for SoftphoneLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}-{}", self.token, self.expires_at.0)
    }
}

impl SoftphoneLogin {
    /// Creates a login for the holder of an access token, valid from `now`.
    pub fn new(token: TokenId, now: TimeMs) -> Self {
        let expires_at = now.plus(LIFETIME_MS);
        Self { token, expires_at }
    }

    pub fn parse(name: &str) -> Option<Self> {
        let (token, expires_at) = name.strip_prefix(PREFIX)?.rsplit_once('-')?;
        let login = Self { token: token.parse().ok()?, expires_at: TimeMs(expires_at.parse().ok()?) };
        (login.to_string() == name).then_some(login)
    }

    pub fn token(&self) -> TokenId {
        self.token
    }

    pub fn expires_at(&self) -> TimeMs {
        self.expires_at
    }

    pub fn password(&self, vault: &Vault) -> String {
        vault.derive_name(&format!("password of {self}"))
    }

    /// The extension that the softphone may register as: that of the token's agent or user. `None` once the login or
    /// token has expired, or if there is no extension that accepts registrations.
    pub fn extension(&self, state: &State, site: &Site) -> Option<Extension> {
        let row = state.tokens.get(&self.token)?;
        self.extension_at(row, site, state.meta.now.max(wall()))
    }

    fn extension_at(&self, token: &TokenRow, site: &Site, now: TimeMs) -> Option<Extension> {
        if !token.is_valid(now) || now >= self.expires_at || token.spec.tenant != site.tenant {
            return None;
        }
        let extension = token.spec.softphone_extension(site)?;
        let spec = site.extensions.get(extension)?;
        spec.contact.is_none().then(|| extension.clone())
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::security::access::{Role, TokenSpec};
    use strowger_model::site::{AgentSpec, ExtensionSpec};

    use super::*;

    #[test]
    fn only_canonical_login_names_parse() {
        let login = SoftphoneLogin::new(TokenId(77), TimeMs(1_000));
        let name = login.to_string();
        assert_eq!(SoftphoneLogin::parse(&name), Some(login));
        let zero_padded = name.replace("601000", "0601000");
        for other in ["1001", "page-", "page-x-1", "phone-001565abcdef", &zero_padded] {
            assert_eq!(SoftphoneLogin::parse(other), None, "{other}");
        }
    }

    #[test]
    fn password_is_derived_from_cluster_key_and_login() {
        let vault = |seed: u8| Vault::new(move |context| blake3::derive_key(context, &[seed; 32]));
        let [login, later] = [1, 2].map(|now| SoftphoneLogin::new(TokenId(77), TimeMs(now)));
        assert_eq!(login.password(&vault(1)), login.password(&vault(1)));
        assert_ne!(login.password(&vault(1)), login.password(&vault(2)));
        assert_ne!(login.password(&vault(1)), later.password(&vault(1)));
    }

    #[test]
    fn login_maps_to_agent_extension_until_expiry() {
        let spec = TokenSpec {
            tenant: "t".into(),
            name: String::new(),
            role: Role::Agent,
            agent: Some("a1".into()),
            queues: Default::default(),
            hash: [0; 32],
            client: None,
            teams: [].into(),
            is_client_admin: false,
            extension: None,
        };
        let mut site = Site { tenant: "t".into(), ..Site::default() };
        let agent = AgentSpec { extension: Some("1001".into()), ..AgentSpec::default() };
        site.agents.insert("a1".into(), agent);
        site.extensions.insert("1001".into(), ExtensionSpec::default());
        let token = |expires_at: u64| TokenRow {
            is_session: false,
            ami: false,
            auto_answer: false,
            id: TokenId(77),
            spec: spec.clone(),
            created_at: TimeMs(0),
            created_by: String::new(),
            ends_at: Some(TimeMs(expires_at)),
        };
        let login = SoftphoneLogin::new(TokenId(77), TimeMs(1_000));
        let extension_at = |site: &Site, expires_at, now| login.extension_at(&token(expires_at), site, TimeMs(now));
        assert_eq!(extension_at(&site, 500_000, 2_000), Some("1001".into()));
        assert_eq!(extension_at(&site, 500_000, 500_000), None, "the token has expired");
        assert_eq!(extension_at(&site, 900_000, 601_000), None, "the login has expired");
        let fixed = ExtensionSpec { contact: Some("sip:1001@192.0.2.9".to_owned()), ..ExtensionSpec::default() };
        site.extensions.insert("1001".into(), fixed);
        assert_eq!(extension_at(&site, 500_000, 2_000), None, "an extension with a static contact does not register");
    }
}
