//! The cluster CA and its rotation.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{NodeId, Timestamp};

/// The trusted CAs, as the responding node has stored them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CaStatus {
    /// `stable`, or during a rotation `staged` or `activated`.
    pub stage: String,
    /// The active CA comes first.
    pub certificates: Vec<CaCertificate>,
    /// All members. A step needs each of them to be `current`.
    pub nodes: Vec<CaNode>,
    /// What to do next; `null` outside a rotation.
    pub next: Option<String>,
}

/// The certificate of a cluster CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CaCertificate {
    /// `active` signs; `next` and `previous` are only trusted.
    pub role: String,
    /// SHA-256 fingerprint.
    pub fingerprint: String,
    /// `null` if it never expires.
    pub expires_at: Option<Timestamp>,
    /// The certificate in PEM format.
    pub pem: String,
}

/// A node in a CA rotation or certificate renewal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CaNode {
    /// Node id.
    pub node: NodeId,
    /// `current` or `behind` in a rotation, `renewed` after a renewal, or `unreachable`.
    pub state: String,
}

/// The CA certificates that a client should trust.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CaBundle {
    /// The content of `ca.pem`: the active CA and, during a rotation, the other one.
    pub pem: String,
}

/// Parameters of a new CA.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CaRotation {
    /// Lifetime, from 1 to 10950 days. Defaults to 3650.
    pub days: Option<u32>,
    /// Ignores nodes that have joined but never started. They may have to join again.
    pub force: bool,
}

/// Options of a step of a CA rotation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CaStepOptions {
    /// Ignores nodes that have joined but never started. They may have to join again.
    pub force: bool,
}
