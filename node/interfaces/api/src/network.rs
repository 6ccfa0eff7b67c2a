//! The public certificate and TURN servers.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A TURN server in the shape of WebRTC's `RTCIceServer`.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct IceServer {
    /// `turn:` and `turns:` URIs.
    pub urls: Vec<String>,
    /// TURN username.
    pub username: String,
    /// TURN password.
    pub credential: String,
}

/// A certificate for the public DNS name, with its key.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CertificateUpload {
    /// PEM: the leaf certificate, then the intermediates.
    pub certificate: String,
    /// PEM: the unencrypted private key.
    pub key: String,
}

/// The installed certificate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct InstalledCertificate {
    /// DNS names that it covers.
    pub names: Vec<String>,
    /// The issuing CA.
    pub issuer: String,
    /// Serial number, in hexadecimal.
    pub serial: String,
    /// When it expires.
    pub expires_at: Timestamp,
}
