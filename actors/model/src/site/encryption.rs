//! Whether the signalling and the sound of an extension or a trunk are encrypted.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::Site;
use crate::call::{Caller, Transport};
use crate::ids::Extension;

named_enum! {
    /// How much encryption an extension or a trunk uses, for signalling and for sound.
    ///
    /// Calls are in the clear unless the site says otherwise, as in most exchanges: a phone first needs
    /// the certificate of the exchange's own authority, and one that has a connection open must
    /// open another when a node dies, while a phone that sends datagrams notices nothing.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename = "Secure")]
    pub enum EncryptionPolicy {
        /// Signalling as the far end likes, and sound in the clear.
        #[default]
        Off = "off",
        /// With far ends that can do it.
        Wanted = "wanted",
        /// Nothing goes on in the clear.
        Required = "required",
    }
}

impl Site {
    /// The encryption that the site wants for this party: that of the trunk over which it talks, or that of
    /// its extension.
    pub fn encryption_for(&self, party: &Caller) -> EncryptionPolicy {
        let said = match (&party.trunk, &party.extension) {
            (Some(trunk), _) => self.trunks.get(trunk).map(|spec| spec.secure),
            (None, Some(extension)) => self.extensions.get(extension).map(|spec| spec.secure),
            (None, None) => None,
        };
        said.unwrap_or_default()
    }

    /// True if the site wants encryption for any extension or trunk, or has phones in browsers, which always
    /// encrypt.
    pub fn uses_encryption(&self) -> bool {
        let extensions = self.extensions.values().map(|spec| spec.secure);
        let mut all = self.trunks.values().map(|spec| spec.secure).chain(extensions);
        !self.origins.is_empty() || all.any(|secure| secure != EncryptionPolicy::Off)
    }

    pub fn allows_transport(&self, extension: &Extension, transport: Transport) -> bool {
        let spec = self.extensions.get(extension);
        transport.is_secure() || spec.is_none_or(|spec| spec.secure != EncryptionPolicy::Required)
    }
}
