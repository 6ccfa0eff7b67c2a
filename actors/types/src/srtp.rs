//! Encrypted sound (SRTP, RFC 3711) as signalling, media engine and rows speak of it: ways of
//! encryption, keys, and how far a stream has counted. The media engine encrypts.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::named_enum;

/// Bytes of the longest master key with its salt.
pub const KEY_BYTES_MAX: usize = 44;

/// A way to encrypt and authenticate packets (RFC 4568 §6.2, RFC 7714 §14.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Suite {
    /// AES-GCM with keys of 256 bits.
    Gcm256,
    /// AES-GCM with keys of 128 bits.
    Gcm128,
    /// AES in counter mode, and tags of 80 bits. Every phone with SRTP has it.
    Counter80,
    /// The same with tags of 32 bits.
    Counter32,
}

impl Suite {
    /// All, the best first.
    pub const ALL: [Self; 4] = [Self::Gcm256, Self::Gcm128, Self::Counter80, Self::Counter32];

    /// The name in a session description.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Gcm256 => "AEAD_AES_256_GCM",
            Self::Gcm128 => "AEAD_AES_128_GCM",
            Self::Counter80 => "AES_CM_128_HMAC_SHA1_80",
            Self::Counter32 => "AES_CM_128_HMAC_SHA1_32",
        }
    }

    /// The suite with this name, in letters of either case.
    pub fn from_name(name: &str) -> Option<Self> {
        let is_it = |suite: &Self| name.eq_ignore_ascii_case(suite.as_str());
        Self::ALL.into_iter().find(is_it)
    }

    /// Bytes of its master key, without the salt.
    pub const fn cipher_bytes(self) -> usize {
        match self {
            Self::Gcm256 => 32,
            Self::Gcm128 | Self::Counter80 | Self::Counter32 => 16,
        }
    }

    /// Bytes of its master key with the salt.
    pub const fn key_bytes(self) -> usize {
        match self {
            Self::Gcm256 | Self::Gcm128 => self.cipher_bytes() + 12,
            Self::Counter80 | Self::Counter32 => self.cipher_bytes() + 14,
        }
    }
}

/// The master key and salt for the packets that one side sends, with their suite. Its text shows only the
/// suite.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct MasterKey {
    suite: Suite,
    /// As many as the suite has; the others are 0.
    bytes: [u8; KEY_BYTES_MAX],
}

impl MasterKey {
    /// A key of these bytes, the salt last. `None` if the suite has keys of another length.
    pub fn new(suite: Suite, bytes: &[u8]) -> Option<Self> {
        if bytes.len() != suite.key_bytes() {
            return None;
        }
        let mut own = [0; KEY_BYTES_MAX];
        own.get_mut(..bytes.len())?.copy_from_slice(bytes);
        Some(Self { suite, bytes: own })
    }

    pub const fn suite(&self) -> Suite {
        self.suite
    }

    /// The key with the salt behind it, as a session description has it.
    pub fn as_bytes(&self) -> &[u8] {
        self.bytes.split_at(self.suite.key_bytes()).0
    }

    /// The key without the salt: 16 or 32 bytes.
    pub fn key(&self) -> &[u8] {
        self.as_bytes().split_at(self.suite.cipher_bytes()).0
    }

    /// The salt: 12 or 14 bytes.
    pub fn salt(&self) -> &[u8] {
        self.as_bytes().split_at(self.suite.cipher_bytes()).1
    }
}

impl fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MasterKey({}, …)", self.suite.as_str())
    }
}

/// The keys of a session in which both sides encrypt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SrtpKeys {
    /// For the packets that we send.
    pub ours: MasterKey,
    /// For the packets that the far end sends.
    pub theirs: MasterKey,
    /// Bytes in each of the far end's packets that name its key (RFC 3711 §3.1); mostly none.
    pub mki: u8,
}

/// How often the sequence numbers of a stream have begun anew (ROC, RFC 3711 §3.3.1): once in 22 minutes of
/// sound. No packet says it, and none can be read without it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollover {
    pub ssrc: u32,
    pub count: u32,
}

named_enum! {
    /// How the sound of a leg travels, as records and screens say it.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum MediaKind {
        /// Somebody on the way can hear it: it is not encrypted, was not for a part of the talk, or its keys came
        /// in messages that anybody can read.
        #[default]
        Rtp = "rtp",
        /// Nobody on the way can hear it.
        Srtp = "srtp",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_the_length_of_its_suite_and_hides_itself() {
        for (suite, key, salt) in
            [(Suite::Gcm256, 32, 12), (Suite::Gcm128, 16, 12), (Suite::Counter80, 16, 14), (Suite::Counter32, 16, 14)]
        {
            let bytes: Vec<u8> = (1..).take(key + salt).collect();
            let master = MasterKey::new(suite, &bytes).expect("its length");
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
