//! Typed identifiers, so that ids of different kinds cannot be mixed up.
//!
//! System-generated ids (calls, legs, recordings, nodes, audio files) print with a prefix, such as `call_` or `node_`.
//! Names from the site file, extensions and MAC addresses have none.
//!
//! `apply` mints the ids of calls, legs and records from (log index, n), so they are monotonic and unique for the
//! lifetime of the cluster. They print as fixed-width Crockford base 32, so lexical order is creation order.

mod name;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
pub use strowger_types::CONTACT_KIND;
use strowger_types::api_ids;

use self::name::Name;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not {expected}")]
pub struct ParseIdError {
    pub text: String,
    /// The expected kind of id, with an example.
    pub expected: &'static str,
}

/// Crockford base 32: no I, L, O, U.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
/// Digits needed for 64 bits.
const WIDTH: usize = 13;
/// The low bits of a minted id, which number the ids minted by one log entry. A node failure needs the most: one entry
/// writes a CDR for each of the node's calls.
const MINT_BITS: u32 = 16;

fn write_base32(value: u64, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    let mut text = [0; WIDTH];
    for (index, byte) in text.iter_mut().rev().enumerate() {
        let digit = (value >> (index * 5)) & 31;
        *byte = ALPHABET.get(usize::try_from(digit).unwrap_or(0)).copied().unwrap_or(b'0');
    }
    out.write_str(str::from_utf8(&text).map_err(|_| fmt::Error)?)
}

fn read_base32(text: &str) -> Option<u64> {
    if text.is_empty() || text.len() > 13 {
        return None;
    }
    text.bytes().try_fold(0u64, |value, byte| {
        let digit = ALPHABET.iter().position(|&known| known == byte.to_ascii_uppercase())?;
        value.checked_mul(32)?.checked_add(u64::try_from(digit).ok()?)
    })
}

/// The `n`th id minted by the log entry at `index`.
///
/// One entry mints at most 65,536 ids.
pub fn mint(index: u64, n: u16) -> u64 {
    (index << MINT_BITS) | u64::from(n)
}

macro_rules! minted_id {
    ($name:ident, $prefix:literal, $expected:literal, $doc:literal) => {
        #[doc = $doc]
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub u64);

        impl $name {
            /// The index of the log entry that minted it.
            pub fn index(self) -> u64 {
                self.0 >> MINT_BITS
            }

            /// Its position among the ids minted by that entry.
            pub fn n(self) -> u32 {
                u32::try_from(self.0 & ((1 << MINT_BITS) - 1)).unwrap_or(0)
            }

            /// The id with this log index and position.
            pub fn from_parts(index: u64, n: u32) -> Self {
                Self(mint(index, u16::try_from(n).unwrap_or(u16::MAX)))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str($prefix)?;
                write_base32(self.0, out)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, out)
            }
        }

        impl From<$name> for api_ids::$name {
            fn from(id: $name) -> Self {
                Self(id.to_string())
            }
        }

        impl FromStr for $name {
            type Err = ParseIdError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                text.strip_prefix($prefix)
                    .and_then(read_base32)
                    .map(Self)
                    .ok_or_else(|| ParseIdError { text: text.to_owned(), expected: $expected })
            }
        }
    };
}

minted_id!(CallId, "call_", "a call id such as call_0000000001A40", "A call, which consists of one or more legs.");
minted_id!(LegId, "leg_", "a leg id such as leg_0000000001A41", "A leg: one SIP dialog with a phone or trunk.");
minted_id!(CdrId, "cdr_", "a CDR id such as cdr_0000000001A42", "A call detail record.");
minted_id!(
    InteractionId,
    "int_",
    "an interaction id such as int_0000000001A43",
    "One contact with a customer over any channel, such as a call."
);
minted_id!(AttachmentId, "att_", "an attachment id such as att_0000000001A43", "An attachment of a message.");
minted_id!(TokenId, "tok_", "a token id such as tok_0000000001A44", "An API access token.");

minted_id!(
    RecordingId,
    "rec_",
    "a recording id such as rec_0000000001A45",
    "A call recording, voicemail or mailbox greeting."
);
minted_id!(ReviewId, "rev_", "a review id such as rev_0000000001A46", "A quality review.");
minted_id!(CaseId, "case_", "a case id such as case_0000000001A46", "A customer service case, such as a complaint.");

minted_id!(ListId, "list_", "a list id such as list_0000000001A46", "A lead list.");

minted_id!(TaskId, "task_", "a task id such as task_0000000001A46", "An entry of a campaign's call list.");

minted_id!(
    ImportRunId,
    "import_",
    "an import id such as import_0000000001A47",
    "One run of an import, which can be undone."
);

minted_id!(
    ErasureId,
    "erasure_",
    "an erasure id such as erasure_0000000001A46",
    "A request to erase a data subject's data."
);

/// A node, by the number in its certificate.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u64);

impl fmt::Display for NodeId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "node_{}", self.0)
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

impl From<NodeId> for api_ids::NodeId {
    fn from(id: NodeId) -> Self {
        Self(id.to_string())
    }
}

impl FromStr for NodeId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.strip_prefix("node_")
            .unwrap_or(text)
            .parse()
            .ok()
            .filter(|number| *number > 0)
            .map(Self)
            .ok_or_else(|| ParseIdError { text: text.to_owned(), expected: "a node such as node_2 or 2" })
    }
}

macro_rules! name {
    ($name:ident, $doc:literal) => {
        #[doc = $doc]
        #[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(Name);

        impl $name {
            pub fn as_str(&self) -> &str {
                self.0.as_str()
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(Name::new(text))
            }
        }

        impl From<String> for $name {
            fn from(text: String) -> Self {
                Self(Name::new(&text))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str(self.as_str())
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(self.as_str(), out)
            }
        }
    };
}

name!(TenantId, "A tenant.");
name!(AgentId, "An agent in the site configuration.");
name!(AccountId, "A channel account, such as `email:support`.");
name!(QueueName, "A queue in the site configuration.");
name!(Extension, "An extension number, as dialled.");
name!(TrunkName, "A trunk in the site configuration.");
name!(CustomerId, "A customer's external id, or one minted by `apply`.");

name!(KindName, "A custom object type, such as `purchase`.");
name!(RecordId, "A custom object's external id, or one minted by `apply`.");

/// Formats a generated id, such as `cust_0000000001A45`.
fn minted_name(prefix: &str, value: u64) -> String {
    struct Digits(u64);

    impl fmt::Display for Digits {
        fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
            write_base32(self.0, out)
        }
    }

    format!("{prefix}_{}", Digits(value))
}

impl CustomerId {
    /// An id for a customer without an external id.
    pub fn minted(value: u64) -> Self {
        Self::from(minted_name("cust", value))
    }
}

impl From<&CustomerId> for api_ids::CustomerId {
    fn from(id: &CustomerId) -> Self {
        id.as_str().into()
    }
}

impl RecordId {
    /// An id for a record without an external id, such as `purchase_0000000001A45`.
    pub fn minted(kind: &KindName, value: u64) -> Self {
        Self::from(minted_name(kind.as_str(), value))
    }
}

name!(SkillName, "A skill in the site configuration. Proficiency ranges from 1 to 10.");
name!(HoursName, "Opening hours in the site configuration.");
name!(TeamName, "A team of agents in the site configuration.");
name!(GroupName, "A ring group in the site configuration.");
name!(MenuName, "An IVR menu in the site configuration.");
name!(FlowName, "An IVR flow in the site configuration.");
name!(LookupName, "A data dip for IVR flows in the site configuration.");
name!(CrmSyncName, "A scheduled CRM sync in the site configuration.");
name!(ClientName, "An outsourcing client in the site configuration.");
name!(ReportName, "A scheduled report in the site configuration.");
name!(WebhookName, "A webhook in the site configuration.");
name!(CrmName, "An external CRM in the site configuration.");
name!(CampaignName, "An outbound campaign in the site configuration.");
name!(MailboxName, "A voicemail box, named after its extension or queue.");

/// The content address of a blob: BLAKE3 of its bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BlobId(pub [u8; 32]);

impl fmt::Display for BlobId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("blob_")?;
        self.0.iter().try_for_each(|byte| write!(out, "{byte:02x}"))
    }
}

impl fmt::Debug for BlobId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

impl FromStr for BlobId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "a blob id: blob_ and 64 hexadecimal digits";
        let invalid = || ParseIdError { text: text.to_owned(), expected };
        let digits = text.strip_prefix("blob_").filter(|digits| digits.len() == 64);
        let digits = digits.filter(|digits| digits.is_ascii()).ok_or_else(invalid)?;
        let mut bytes = [0u8; 32];
        for (index, byte) in bytes.iter_mut().enumerate() {
            let pair = digits.get(index * 2..index * 2 + 2).ok_or_else(invalid)?;
            *byte = u8::from_str_radix(pair, 16).map_err(|_| invalid())?;
        }
        Ok(Self(bytes))
    }
}

/// The cache key of synthesised speech: BLAKE3 of the TTS command, the voice and the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SpeechId(pub [u8; 32]);

/// A phone's MAC address. It prints as twelve lower-case hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Mac(pub [u8; 6]);

impl fmt::Display for Mac {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(out, "{byte:02x}"))
    }
}

impl fmt::Debug for Mac {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

impl FromStr for Mac {
    type Err = ParseIdError;

    /// Accepts `:`, `-` and `.` as separators, as on phones' labels and web pages. Rejects multicast, broadcast and
    /// all-zero addresses.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let invalid = || ParseIdError { text: text.to_owned(), expected: "a MAC address such as 00:15:65:12:34:56" };
        let mut digits = text.chars().filter(|c| !matches!(c, ':' | '-' | '.'));
        let mut digit = || digits.next()?.to_digit(16);
        let mut bytes = [0u8; 6];
        for byte in &mut bytes {
            let pair = digit().zip(digit()).ok_or_else(invalid)?;
            *byte = u8::try_from(pair.0 << 4 | pair.1).map_err(|_| invalid())?;
        }
        let is_unicast = bytes[0] & 1 == 0 && bytes != [0; 6];
        (digits.next().is_none() && is_unicast).then_some(Self(bytes)).ok_or_else(invalid)
    }
}

pub type TenantKey<K> = (TenantId, K);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_round_trip_and_sort_by_age() {
        let older = CallId::from_parts(41, 3);
        let newer = CallId::from_parts(42, 0);
        assert!(older.to_string() < newer.to_string());
        assert_eq!(older.to_string().parse(), Ok(older));
        assert_eq!((older.index(), older.n()), (41, 3));
        assert!("leg_0000000001A40".parse::<CallId>().is_err());
        assert!("call_".parse::<CallId>().is_err());
    }

    #[test]
    fn node_id_parses_with_or_without_prefix() {
        assert_eq!("2".parse(), Ok(NodeId(2)));
        assert_eq!("node_2".parse(), Ok(NodeId(2)));
        assert!("node_0".parse::<NodeId>().is_err());
    }

    #[test]
    fn blob_id_round_trips() {
        let id = BlobId([0xA7; 32]);
        assert_eq!(id.to_string().parse(), Ok(id));
        assert!("blob_ÿÿ".parse::<BlobId>().is_err());
    }

    #[test]
    fn mac_parses_common_notations() {
        let mac = Mac([0x00, 0x15, 0x65, 0xab, 0xcd, 0xef]);
        for text in ["001565abcdef", "001565ABCDEF", "00:15:65:ab:cd:ef", "00-15-65-AB-CD-EF", "0015.65ab.cdef"] {
            assert_eq!(text.parse(), Ok(mac), "{text}");
        }
        assert_eq!(mac.to_string(), "001565abcdef");
        for text in [
            "",
            "001565abcde",
            "001565abcdeff",
            "001565abcdeg",
            "00 15 65 ab cd ef",
            "000000000000",
            "ffffffffffff",
            "01005e000001",
        ] {
            assert!(text.parse::<Mac>().is_err(), "{text}");
        }
    }
}
