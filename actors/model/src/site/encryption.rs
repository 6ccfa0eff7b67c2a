//! Signalling and media encryption for extensions and trunks.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::Site;
use crate::call::{Caller, Transport};
use crate::ids::Extension;

named_enum! {
    /// The signalling and media encryption policy of an extension or trunk.
    ///
    /// Encryption is off by default, as on most PBXs: a phone first needs the cluster's CA certificate, and a TLS phone
    /// must reconnect after a node failure, which a UDP phone does not notice.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename = "Secure")]
    pub enum EncryptionPolicy {
        /// Any signalling transport, with unencrypted media.
        #[default]
        Off = "off",
        /// Encrypts if the far end supports it.
        #[serde(rename = "Wanted")]
        Preferred = "wanted",
        /// Refuses unencrypted signalling and media.
        Required = "required",
    }
}

impl Site {
    /// The policy of the party's trunk, or else of its extension.
    pub fn encryption_for(&self, party: &Caller) -> EncryptionPolicy {
        let policy = match (&party.trunk, &party.extension) {
            (Some(trunk), _) => self.trunks.get(trunk).map(|spec| spec.secure),
            (None, Some(extension)) => self.extensions.get(extension).map(|spec| spec.secure),
            (None, None) => None,
        };
        policy.unwrap_or_default()
    }

    /// True if any extension or trunk enables encryption, or the site has WebRTC phones, which always encrypt.
    pub fn uses_encryption(&self) -> bool {
        let extensions = self.extensions.values().map(|spec| spec.secure);
        let mut policies = self.trunks.values().map(|spec| spec.secure).chain(extensions);
        !self.origins.is_empty() || policies.any(|policy| policy != EncryptionPolicy::Off)
    }

    pub fn allows_transport(&self, extension: &Extension, transport: Transport) -> bool {
        let spec = self.extensions.get(extension);
        transport.is_secure() || spec.is_none_or(|spec| spec.secure != EncryptionPolicy::Required)
    }
}
