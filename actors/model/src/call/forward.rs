//! How a call came to a party that the caller did not dial: an extension or its phone forwarded it
//! there, or somebody passed the caller on.

use serde::{Deserialize, Serialize};

use crate::ids::Extension;
use crate::pbx::forwarding::ForwardWhen;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Why")]
pub enum ForwardReason {
    /// A phone that rang named another number.
    #[default]
    Phone,
    /// The extension forwards such calls.
    Set(ForwardWhen),
    /// A party of the talk passed the caller on.
    Transfer,
    FollowMe,
}

impl ForwardReason {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Phone => "phone",
            Self::Set(when) => when.as_str(),
            Self::Transfer => "transfer",
            Self::FollowMe => "follow_me",
        }
    }
}

/// Why a party is rung that the caller did not dial, and which extension pays for that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Forwarded")]
pub struct ForwardInfo {
    /// The extension that sent the call there.
    pub by: Extension,
    /// The number to which it did.
    pub to: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub why: ForwardReason,
    /// Those who forwarded the call before, the first one first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub earlier: Vec<Forwarder>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forwarder {
    pub by: Extension,
    pub why: ForwardReason,
}

impl ForwardInfo {
    /// The call came to `by` as `via` says, or was meant for it, and goes on to `to`.
    pub fn new(by: &Extension, to: &str, why: ForwardReason, via: Option<&Self>) -> Self {
        Self { by: by.clone(), to: to.to_owned(), why, earlier: via.map(Self::forwarders).unwrap_or_default() }
    }

    /// All who forwarded the call, the first one first. Somebody who passed the caller on is none.
    pub fn forwarders(&self) -> Vec<Forwarder> {
        let last = Forwarder { by: self.by.clone(), why: self.why };
        let all = self.earlier.iter().cloned().chain([last]);
        all.filter(|one| one.why != ForwardReason::Transfer).collect()
    }
}

/// Where the phones of an extension send the call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Forward")]
pub struct ForwardTargets {
    pub by: Extension,
    pub to: Vec<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub why: ForwardReason,
    /// Those who forwarded the call to this extension, the first one first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub earlier: Vec<Forwarder>,
}

impl ForwardTargets {
    pub fn pop_next(&mut self) -> Option<ForwardInfo> {
        (!self.to.is_empty()).then(|| ForwardInfo {
            by: self.by.clone(),
            to: self.to.remove(0),
            why: self.why,
            earlier: self.earlier.clone(),
        })
    }
}
