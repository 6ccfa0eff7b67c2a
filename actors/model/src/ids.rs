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
use strowger_types::wire;

use self::name::Name;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not {wanted}")]
pub struct ParseIdError {
    pub text: String,
    /// The expected kind of id, with an example.
    pub wanted: &'static str,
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
    for (place, byte) in text.iter_mut().rev().enumerate() {
        let digit = (value >> (place * 5)) & 31;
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
    ($name:ident, $prefix:literal, $wanted:literal, $doc:literal) => {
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

        impl From<$name> for wire::$name {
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
                    .ok_or_else(|| ParseIdError { text: text.to_owned(), wanted: $wanted })
            }
        }
    };
}

minted_id!(CallId, "call_", "a call id such as call_0000000001A40", "A call: legs that belong together.");
minted_id!(LegId, "leg_", "a leg id such as leg_0000000001A41", "One SIP dialog of ours with one phone or trunk.");
minted_id!(CdrId, "cdr_", "a CDR id such as cdr_0000000001A42", "A call detail record.");
minted_id!(
    InteractionId,
    "int_",
    "an interaction id such as int_0000000001A43",
    "One contact with a customer over any channel, such as a call."
);
minted_id!(AttachmentId, "att_", "an attachment id such as att_0000000001A43", "An attachment of a message.");
minted_id!(TokenId, "tok_", "a token id such as tok_0000000001A44", "An access token of the HTTP interface.");

minted_id!(
    RecordingId,
    "rec_",
    "a recording id such as rec_0000000001A45",
    "The recording of a call, or a message or greeting in a mailbox."
);
minted_id!(ReviewId, "rev_", "a review id such as rev_0000000001A46", "A quality review.");
minted_id!(
    CaseId,
    "case_",
    "a case id such as case_0000000001A46",
    "A case: something that a customer waits for, such as the answer to a complaint."
);

minted_id!(ListId, "list_", "a list id such as list_0000000001A46", "A lead list.");

minted_id!(TaskId, "task_", "a task id such as task_0000000001A46", "A call that agents have to make for a campaign.");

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
    "The wish that everything about a person goes."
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

impl From<NodeId> for wire::NodeId {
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
            .ok_or_else(|| ParseIdError { text: text.to_owned(), wanted: "a node such as node_2 or 2" })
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

name!(TenantId, "A company with an exchange, by the name in its site file.");
name!(AgentId, "An agent, by the id in the site file.");
name!(AccountId, "A channel account, such as `email:support`.");
name!(QueueName, "A queue, by the name in the site file.");
name!(Extension, "The number of an internal line, as dialled.");
name!(TrunkName, "A trunk, by the name in the site file.");
name!(CustomerId, "A customer, by the id in the company's own system, or else by one that `apply` mints.");

name!(KindName, "A kind of record, by the name in the site file, such as `purchase`.");
name!(RecordId, "A record of a kind, by the id in the company's own system, or else by one that `apply` mints.");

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

impl From<&CustomerId> for wire::CustomerId {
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

name!(SkillName, "A skill, by the name in the site file. Agents have it at a level from 1 to 10.");
name!(HoursName, "Opening hours, by the name in the site file.");
name!(TeamName, "A team of agents, by the name in the site file.");
name!(GroupName, "A ring group, by the name in the site file.");
name!(MenuName, "A menu, by the name in the site file.");
name!(FlowName, "A flow of steps, by the name in the site file.");
name!(LookUpName, "A place where flows look something up, by the name in the site file.");
name!(CopyName, "A table of customers that the exchange copies by itself, by the name in the site file.");
name!(ClientName, "A company for which calls are answered, by the name in the site file.");
name!(ReportName, "A report that the exchange writes by itself, by the name in the site file.");
name!(WebhookName, "An address to which events are sent, by the name in the site file.");
name!(CrmName, "A company's own system that keeps customers, by the name in the site file.");
name!(CampaignName, "A list of calls that agents make, by the name in the site file.");
name!(MailboxName, "A mailbox, by the extension or the queue that has it.");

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
        let wanted = "a blob id: blob_ and 64 hexadecimal digits";
        let refused = || ParseIdError { text: text.to_owned(), wanted };
        let digits = text.strip_prefix("blob_").filter(|digits| digits.len() == 64);
        let digits = digits.filter(|digits| digits.is_ascii()).ok_or_else(refused)?;
        let mut bytes = [0u8; 32];
        for (place, byte) in bytes.iter_mut().enumerate() {
            let pair = digits.get(place * 2..place * 2 + 2).ok_or_else(refused)?;
            *byte = u8::from_str_radix(pair, 16).map_err(|_| refused())?;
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
        let refused = || ParseIdError { text: text.to_owned(), wanted: "a MAC address such as 00:15:65:12:34:56" };
        let mut digits = text.chars().filter(|one| !matches!(one, ':' | '-' | '.'));
        let mut digit = || digits.next()?.to_digit(16);
        let mut bytes = [0u8; 6];
        for byte in &mut bytes {
            let pair = digit().zip(digit()).ok_or_else(refused)?;
            *byte = u8::try_from(pair.0 << 4 | pair.1).map_err(|_| refused())?;
        }
        let is_one_device = bytes[0] & 1 == 0 && bytes != [0; 6];
        (digits.next().is_none() && is_one_device).then_some(Self(bytes)).ok_or_else(refused)
    }
}

pub type TenantKey<K> = (TenantId, K);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_print_and_parse_back_in_age_order() {
        let older = CallId::from_parts(41, 3);
        let newer = CallId::from_parts(42, 0);
        assert!(older.to_string() < newer.to_string());
        assert_eq!(older.to_string().parse(), Ok(older));
        assert_eq!((older.index(), older.n()), (41, 3));
        assert!("leg_0000000001A40".parse::<CallId>().is_err());
        assert!("call_".parse::<CallId>().is_err());
    }

    #[test]
    fn a_node_is_named_with_or_without_prefix() {
        assert_eq!("2".parse(), Ok(NodeId(2)));
        assert_eq!("node_2".parse(), Ok(NodeId(2)));
        assert!("node_0".parse::<NodeId>().is_err());
    }

    #[test]
    fn a_blob_id_survives_text() {
        let id = BlobId([0xA7; 32]);
        assert_eq!(id.to_string().parse(), Ok(id));
        assert!("blob_ÿÿ".parse::<BlobId>().is_err());
    }

    #[test]
    fn a_mac_is_read_as_labels_show_it() {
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
