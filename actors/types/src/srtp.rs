//! SRTP (RFC 3711) types shared by signalling, the media engine and rows: crypto suites, keys and rollover counters.
//! Encryption itself is in the media engine.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::named_enum;

/// The length of the longest master key, including its salt.
pub const KEY_BYTES_MAX: usize = 44;

/// An SRTP crypto suite (RFC 4568 §6.2, RFC 7714 §14.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Suite {
    /// AES-GCM with a 256-bit key.
    Gcm256,
    /// AES-GCM with a 128-bit key.
    Gcm128,
    /// AES counter mode with an 80-bit authentication tag. Every SRTP phone supports it.
    AesCm80,
    /// AES counter mode with a 32-bit authentication tag.
    AesCm32,
}

impl Suite {
    /// All suites, in order of preference.
    pub const ALL: [Self; 4] = [Self::Gcm256, Self::Gcm128, Self::AesCm80, Self::AesCm32];

    /// The SDP name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Gcm256 => "AEAD_AES_256_GCM",
            Self::Gcm128 => "AEAD_AES_128_GCM",
            Self::AesCm80 => "AES_CM_128_HMAC_SHA1_80",
            Self::AesCm32 => "AES_CM_128_HMAC_SHA1_32",
        }
    }

    /// Parses an SDP name, ignoring case.
    pub fn from_name(name: &str) -> Option<Self> {
        let has_name = |suite: &Self| name.eq_ignore_ascii_case(suite.as_str());
        Self::ALL.into_iter().find(has_name)
    }

    /// The master key length, excluding the salt.
    pub const fn cipher_key_bytes(self) -> usize {
        match self {
            Self::Gcm256 => 32,
            Self::Gcm128 | Self::AesCm80 | Self::AesCm32 => 16,
        }
    }

    /// The master key length, including the salt.
    pub const fn key_bytes(self) -> usize {
        match self {
            Self::Gcm256 | Self::Gcm128 => self.cipher_key_bytes() + 12,
            Self::AesCm80 | Self::AesCm32 => self.cipher_key_bytes() + 14,
        }
    }
}

/// The master key and salt of one direction. `Debug` prints only the suite.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct MasterKey {
    suite: Suite,
    /// Zero-padded beyond the suite's key length.
    bytes: [u8; KEY_BYTES_MAX],
}

impl MasterKey {
    /// Takes the key followed by the salt. `None` if the length does not match the suite.
    pub fn new(suite: Suite, bytes: &[u8]) -> Option<Self> {
        if bytes.len() != suite.key_bytes() {
            return None;
        }
        let mut padded = [0; KEY_BYTES_MAX];
        padded.get_mut(..bytes.len())?.copy_from_slice(bytes);
        Some(Self { suite, bytes: padded })
    }

    pub const fn suite(&self) -> Suite {
        self.suite
    }

    /// The key followed by the salt, as in SDP.
    pub fn as_bytes(&self) -> &[u8] {
        self.bytes.split_at(self.suite.key_bytes()).0
    }

    /// The key without the salt: 16 or 32 bytes.
    pub fn key(&self) -> &[u8] {
        self.as_bytes().split_at(self.suite.cipher_key_bytes()).0
    }

    /// The salt: 12 or 14 bytes.
    pub fn salt(&self) -> &[u8] {
        self.as_bytes().split_at(self.suite.cipher_key_bytes()).1
    }
}

impl fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MasterKey({}, …)", self.suite.as_str())
    }
}

/// The keys of both directions of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SrtpKeys {
    /// For the packets that we send.
    pub ours: MasterKey,
    /// For the packets that the far end sends.
    pub theirs: MasterKey,
    /// The length of the MKI in the far end's packets (RFC 3711 §3.1); usually 0.
    pub mki: u8,
}

/// A stream's rollover counter (ROC, RFC 3711 §3.3.1). The sequence number wraps about every 22 minutes. Packets do not
/// carry the ROC, but cannot be decrypted without it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollover {
    pub ssrc: u32,
    pub count: u32,
}

named_enum! {
    /// The media security of a leg, as shown in CDRs and the UI.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum MediaKind {
        /// Open to eavesdropping: unencrypted for all or part of the call, or keyed over cleartext signalling.
        #[default]
        Rtp = "rtp",
        /// Encrypted throughout, with keys exchanged securely.
        Srtp = "srtp",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn master_key_checks_length_and_redacts_debug_output() {
        for (suite, key, salt) in
            [(Suite::Gcm256, 32, 12), (Suite::Gcm128, 16, 12), (Suite::AesCm80, 16, 14), (Suite::AesCm32, 16, 14)]
        {
            let bytes: Vec<u8> = (1..).take(key + salt).collect();
            let master = MasterKey::new(suite, &bytes).expect("valid key length");
            assert_eq!(master.as_bytes(), bytes);
            assert_eq!((master.key().len(), master.salt().len()), (key, salt));
            assert_eq!(master.salt().last(), bytes.last());
            assert!(MasterKey::new(suite, &bytes[1..]).is_none());
            let name = suite.as_str().to_lowercase();
            assert_eq!(Suite::from_name(&name), Some(suite));
            assert!(!format!("{master:?}").contains("1, 2"));
        }
    }
}
