//! Values derived from an `Idempotency-Key`. The token is an input, so keys are per principal, and a stored row reveals
//! neither the request nor the response.

use axum::http::request::Parts;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use strowger_model::limits::{BODY_BYTES, IDEMPOTENCY_PAYLOAD_BYTES};
use strowger_model::operations::idempotency::SealedPayload;
use strowger_platform::secrets::SealKey;

/// An idempotency key, bound to a token.
#[derive(Clone, Copy)]
pub struct RequestKey([u8; 32]);

impl RequestKey {
    pub fn new(token: &str, key: &str) -> Self {
        Self(blake3::derive_key("strowger idempotency key", format!("{token}\n{key}").as_bytes()))
    }

    pub(super) fn row_key(&self) -> [u8; 16] {
        self.digest("row", &[])
    }

    /// Whitespace and the order of JSON fields are ignored, except in a body too large to parse twice.
    pub(super) fn fingerprint(&self, head: &Parts, body: &[u8]) -> [u8; 16] {
        let small = Some(body).filter(|body| body.len() <= BODY_BYTES);
        let canonical = small.and_then(|body| serde_json::from_slice::<Value>(body).ok()).map(|mut json| {
            json.sort_all_objects();
            json.to_string().into_bytes()
        });
        let (path, query) = (head.uri.path(), head.uri.query().unwrap_or_default());
        self.digest(&format!("{} {path}?{query}", head.method), canonical.as_deref().unwrap_or(body))
    }

    pub(super) fn digest<const N: usize>(&self, label: &str, input: &[u8]) -> [u8; N] {
        let (mut hasher, mut digest) = (blake3::Hasher::new_keyed(&self.0), [0; N]);
        hasher.update(label.as_bytes()).update(b"\n").update(input);
        hasher.finalize_xof().fill(&mut digest);
        digest
    }

    /// `None` if the value is too large to store.
    pub(super) fn seal(&self, value: &impl Serialize, is_personal: bool) -> Option<SealedPayload> {
        let plain = serde_json::to_vec(value).ok()?;
        (plain.len() <= IDEMPOTENCY_PAYLOAD_BYTES)
            .then(|| SealedPayload { bytes: self.cipher().seal_secret(&[], &plain), is_personal })
    }

    pub(super) fn open<T: DeserializeOwned>(&self, sealed: Option<&SealedPayload>) -> Option<T> {
        serde_json::from_slice(&self.cipher().open_secret(&[], &sealed?.bytes)?).ok()
    }

    fn cipher(&self) -> SealKey {
        SealKey::from_bytes(self.digest("cipher", &[]))
    }
}
