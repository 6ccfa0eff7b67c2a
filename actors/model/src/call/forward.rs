//! How a call reached a party that was not dialled: by forwarding or by transfer.

use serde::{Deserialize, Serialize};

use crate::ids::Extension;
use crate::pbx::forwarding::ForwardWhen;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Why")]
pub enum ForwardReason {
    /// A ringing phone redirected the call.
    #[default]
    Phone,
    /// The extension's forwarding setting applied.
    #[serde(rename = "Set")]
    Setting(ForwardWhen),
    /// A party transferred the caller.
    Transfer,
    FollowMe,
}

impl ForwardReason {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Phone => "phone",
            Self::Setting(when) => when.as_str(),
            Self::Transfer => "transfer",
            Self::FollowMe => "follow_me",
        }
    }
}

/// Why a party that was not dialled is called, and which extension is charged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Forwarded")]
pub struct ForwardInfo {
    /// The forwarding extension.
    pub by: Extension,
    /// The forwarding target.
    pub to: String,
    #[serde(rename = "why", default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: ForwardReason,
    /// Previous forwarders, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub earlier: Vec<Forwarder>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forwarder {
    pub by: Extension,
    #[serde(rename = "why")]
    pub reason: ForwardReason,
}

impl ForwardInfo {
    /// A forward from `by` to `to`. `via` is the forward that led to `by`, if any.
    pub fn new(by: &Extension, to: &str, reason: ForwardReason, via: Option<&Self>) -> Self {
        Self { by: by.clone(), to: to.to_owned(), reason, earlier: via.map(Self::forwarders).unwrap_or_default() }
    }

    /// All forwarders, oldest first, excluding transferors.
    pub fn forwarders(&self) -> Vec<Forwarder> {
        let last = Forwarder { by: self.by.clone(), reason: self.reason };
        let all = self.earlier.iter().cloned().chain([last]);
        all.filter(|forwarder| forwarder.reason != ForwardReason::Transfer).collect()
    }
}

/// The targets to which an extension's phones forward the call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Forward")]
pub struct ForwardTargets {
    pub by: Extension,
    pub to: Vec<String>,
    #[serde(rename = "why", default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: ForwardReason,
    /// Forwarders before this extension, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub earlier: Vec<Forwarder>,
}

impl ForwardTargets {
    pub fn pop_next(&mut self) -> Option<ForwardInfo> {
        (!self.to.is_empty()).then(|| ForwardInfo {
            by: self.by.clone(),
            to: self.to.remove(0),
            reason: self.reason,
            earlier: self.earlier.clone(),
        })
    }
}
