//! Encodes leg identity in our tags, Call-IDs and branches.
//!
//! A [`LegToken`] identifies a leg cluster-wide. The encoded forms carry it in the clear with a truncated keyed MAC, so
//! any node can route any in-dialog request or response without a lookup, and outsiders cannot forge one. The MAC also
//! covers the token's kind (tag, Call-ID or branch). It authenticates routing, not users.

use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use std::fmt::Write;
use subtle::ConstantTimeEq;

/// The magic cookie of RFC 3261 §8.1.1.7.
pub const BRANCH_COOKIE: &str = "z9hG4bK";
const MAC_BYTES: usize = 6;

/// Identifies a SIP leg by the log index and sequence number of its creation, and the epoch of its current owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LegToken {
    /// Log index at which the leg was created.
    pub index: u64,
    /// Sequence within that index.
    pub n: u32,
    /// Epoch of the owner.
    pub epoch: u32,
}

/// Encodes and verifies tokens with the cluster key.
#[derive(Clone)]
pub struct TokenKey {
    mac: Hmac<Sha256>,
}

impl std::fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TokenKey(..)")
    }
}

impl TokenKey {
    #[must_use]
    pub fn new(key: &[u8; 32]) -> Self {
        Self { mac: Hmac::new_from_slice(key).expect("HMAC takes a key of any length") }
    }

    /// The local tag of a leg.
    #[must_use]
    pub fn tag(&self, token: LegToken) -> String {
        self.sign("t", token, None)
    }

    /// The Call-ID of an outbound leg.
    #[must_use]
    pub fn call_id(&self, token: LegToken) -> String {
        self.sign("c", token, None)
    }

    /// A branch for one request of a leg; `unique` distinguishes the requests of a leg.
    #[must_use]
    pub fn branch(&self, token: LegToken, unique: u64) -> String {
        self.sign(BRANCH_COOKIE, token, Some(unique))
    }

    /// A branch derived from `parts`, identical on every node, so that a far end treats another node's request as a
    /// retransmission.
    #[must_use]
    pub fn deterministic_branch(&self, token: LegToken, parts: &[&str]) -> String {
        let hash = <Sha256 as sha2::Digest>::digest(parts.join("\n").as_bytes());
        let unique = hash.iter().take(8);
        let unique = unique.fold(0, |acc: u64, byte| (acc << 8) | u64::from(*byte));
        self.branch(token, unique)
    }

    /// Our tag for a subscription dialog, derived from `parts` so that a retransmitted SUBSCRIBE gets the same tag from
    /// any node.
    #[must_use]
    pub fn subscription_tag(&self, parts: &[&str]) -> String {
        // Newline is a safe separator: the parser unfolds lines.
        format!("s{}", hex::encode(self.mac(&parts.join("\n"))))
    }

    #[must_use]
    pub fn from_tag(&self, tag: &str) -> Option<LegToken> {
        self.verify("t", tag, false)
    }

    #[must_use]
    pub fn from_call_id(&self, call_id: &str) -> Option<LegToken> {
        self.verify("c", call_id, false)
    }

    #[must_use]
    pub fn from_branch(&self, branch: &str) -> Option<LegToken> {
        self.verify(BRANCH_COOKIE, branch, true)
    }

    fn sign(&self, prefix: &str, token: LegToken, unique: Option<u64>) -> String {
        let LegToken { index, n, epoch } = token;
        let mut text = String::with_capacity(64);
        text.push_str(prefix);
        // Writing to a String cannot fail.
        let _ = write!(text, "{index:x}-{n:x}-{epoch:x}");
        if let Some(unique) = unique {
            let _ = write!(text, "-{unique:x}");
        }
        let mac = self.mac(&text);
        text.push('-');
        text.push_str(&hex::encode(mac));
        text
    }

    fn verify(&self, prefix: &str, text: &str, has_unique_part: bool) -> Option<LegToken> {
        let (signed, mac) = text.rsplit_once('-')?;
        let mut parts = signed.strip_prefix(prefix)?.split('-');
        let token = LegToken {
            index: u64::from_str_radix(parts.next()?, 16).ok()?,
            n: u32::from_str_radix(parts.next()?, 16).ok()?,
            epoch: u32::from_str_radix(parts.next()?, 16).ok()?,
        };
        if has_unique_part {
            parts.next()?;
        }
        if parts.next().is_some() {
            return None;
        }
        let mut received = [0_u8; MAC_BYTES];
        hex::decode_to_slice(mac, &mut received).ok()?;
        bool::from(received.ct_eq(&self.mac(signed))).then_some(token)
    }

    fn mac(&self, text: &str) -> [u8; MAC_BYTES] {
        let mut mac = self.mac.clone();
        mac.update(text.as_bytes());
        let full = mac.finalize().into_bytes();
        let mut out = [0_u8; MAC_BYTES];
        for (to, from) in out.iter_mut().zip(full) {
            *to = from;
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: LegToken = LegToken { index: 0x1a2b_3c4d_5e6f, n: 7, epoch: 3 };

    #[test]
    fn tokens_round_trip_and_kinds_are_not_interchangeable() {
        let key = TokenKey::new(&[7; 32]);
        let (tag, call_id, branch) = (key.tag(TOKEN), key.call_id(TOKEN), key.branch(TOKEN, 9));
        assert_eq!(key.from_tag(&tag), Some(TOKEN));
        assert_eq!(key.from_call_id(&call_id), Some(TOKEN));
        assert_eq!(key.from_branch(&branch), Some(TOKEN));
        assert_eq!(key.from_call_id(&tag.replacen('t', "c", 1)), None);
        assert_eq!(key.from_tag(&call_id), None);
    }

    #[test]
    fn deterministic_branch_is_equal_across_nodes() {
        let key = TokenKey::new(&[7; 32]);
        let branch = key.deterministic_branch(TOKEN, &["BYE", "one"]);
        assert_eq!(key.from_branch(&branch), Some(TOKEN));
        assert_eq!(TokenKey::new(&[7; 32]).deterministic_branch(TOKEN, &["BYE", "one"]), branch);
        assert_ne!(key.deterministic_branch(TOKEN, &["BYE", "two"]), branch);
    }

    #[test]
    fn rejects_wrong_key_and_tampered_token() {
        let (key, other_key) = (TokenKey::new(&[7; 32]), TokenKey::new(&[8; 32]));
        let tag = key.tag(TOKEN);
        assert_eq!(other_key.from_tag(&tag), None);
        assert_eq!(key.from_tag(&tag.replacen("-7-", "-8-", 1)), None);
        for text in ["", "t", "t--", "t1-2-3-", "t1-2-3-zzzzzzzzzzzz", "1-2-3-4", "té-1"] {
            assert_eq!(key.from_tag(text), None, "{text}");
        }
    }
}
