//! The one-time join token, as text that an operator copies.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use strowger_port::NodeNumber;

use super::ClusterId;
use crate::error::JoinError;

const PREFIX: &str = "swj1.";

/// A single-use token for joining a cluster. Prints as `swj1.…`, with short field names because operators copy it by
/// hand.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Token")]
pub struct JoinToken {
    #[serde(rename = "c")]
    pub cluster: ClusterId,
    /// Hash of the CA certificate, which a host must present to be trusted as the cluster.
    #[serde(rename = "a")]
    pub(crate) authority_hash: [u8; 32],
    /// Members to contact, with their numbers.
    #[serde(rename = "m")]
    pub members: Vec<(NodeNumber, String)>,
    /// The secret that authorises the join.
    #[serde(rename = "s")]
    pub(crate) secret: [u8; 32],
    /// Time of expiry, ms since 1970 UTC.
    #[serde(rename = "e")]
    pub expires_ms: u64,
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "JoinToken {{ cluster: {}, expires_ms: {} }}", self.cluster, self.expires_ms)
    }
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = crate::store::encode(self);
        let mut payload = blake3::hash(&bytes).as_bytes()[..4].to_vec();
        payload.extend(bytes);
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(payload))
    }
}

impl FromStr for JoinToken {
    type Err = JoinError;

    fn from_str(text: &str) -> Result<Self, JoinError> {
        let malformed = |reason: &str| JoinError::Malformed(reason.to_owned());
        let text = text.trim();
        let body = text.strip_prefix(PREFIX).ok_or_else(|| malformed("expected the prefix swj1."))?;
        let payload = URL_SAFE_NO_PAD.decode(body).map_err(|_| malformed("invalid base64"))?;
        let (checksum, bytes) = payload.split_first_chunk::<4>().ok_or_else(|| malformed("too short"))?;
        if blake3::hash(bytes).as_bytes()[..4] != *checksum {
            return Err(malformed("checksum mismatch; copy the entire token"));
        }
        strowger_port::encoding::decode(bytes).map_err(|error| malformed(&error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_round_trips_and_detects_typos() {
        let token = JoinToken {
            cluster: ClusterId([1; 16]),
            authority_hash: [2; 32],
            members: vec![(1, "127.0.0.1:7000".into())],
            secret: [3; 32],
            expires_ms: 4,
        };
        let text = token.to_string();
        assert_eq!(format!(" {text}\n").parse::<JoinToken>().expect("parse"), token);
        for bad in ["", "swj1.", "swj1.!!", &text[..text.len() - 2], &text.replacen('A', "B", 1)] {
            assert!(matches!(bad.parse::<JoinToken>(), Err(JoinError::Malformed(_))), "{bad}");
        }
    }
}
