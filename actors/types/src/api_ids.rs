//! Ids and timestamps in API responses.
//!
//! Each is a JSON string wrapped in a newtype, so that the compiler catches one kind of id being used as another. The
//! string is stored unparsed, so a client can forward a value from a newer node unchanged. Requests use plain strings
//! instead: the server accepts several formats, and quotes a malformed value in its error message.

use std::fmt;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

macro_rules! wire_strings {
    ($($(#[$doc:meta])+ $name:ident,)+) => {
        $(
            $(#[$doc])+
            #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
            #[serde(transparent)]
            pub struct $name(pub String);

            impl $name {
                pub fn as_str(&self) -> &str {
                    &self.0
                }
            }

            impl Deref for $name {
                type Target = str;

                fn deref(&self) -> &str {
                    &self.0
                }
            }

            impl fmt::Display for $name {
                fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                    self.0.fmt(out)
                }
            }

            impl From<&str> for $name {
                fn from(text: &str) -> Self {
                    Self(text.to_owned())
                }
            }

            impl From<$name> for String {
                fn from(value: $name) -> Self {
                    value.0
                }
            }

            wire_strings!(@compare $name: str, &str, String);
        )+
    };
    (@compare $name:ident: $($text:ty),+) => {$(
        impl PartialEq<$text> for $name {
            fn eq(&self, text: &$text) -> bool {
                self.0 == *text
            }
        }
    )+};
}

wire_strings! {
    /// RFC 3339 in UTC with a fixed number of decimals, so text order is time order.
    Timestamp,
    /// `att_…`.
    AttachmentId,
    /// `call_…`.
    CallId,
    /// `case_…`.
    CaseId,
    /// `cdr_…`.
    CdrId,
    /// An external id, or a generated `cust_…`.
    CustomerId,
    /// `erasure_…`.
    ErasureId,
    /// `import_…`.
    ImportRunId,
    /// `int_…`, which also identifies a conversation.
    InteractionId,
    /// `leg_…`.
    LegId,
    /// `list_…`.
    ListId,
    /// `node_1`.
    NodeId,
    /// `rec_…`.
    RecordingId,
    /// `rev_…`.
    ReviewId,
    /// `task_…`.
    TaskId,
    /// `tok_…`.
    TokenId,
}
