//! Rotates the key and certificate with which a node authenticates to its peers.
//!
//! Keys exist only in memory, and sign handshakes for at most an hour. Established connections keep
//! their session keys, so rotation interrupts neither Raft nor calls.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::PrivatePkcs8KeyDer;

use crate::identity::{ENDLESS, Identity, SanFormat};

const KEY_LIFETIME: Duration = Duration::from_secs(3_600);

type Failed = Box<dyn std::error::Error + Send + Sync>;

/// Issues a new certificate at the first handshake after the key's lifetime.
#[derive(Debug)]
pub struct RotatingCertificate {
    identity: Identity,
    current: Mutex<(SystemTime, Arc<CertifiedKey>)>,
}

impl RotatingCertificate {
    /// Issues the first certificate.
    pub fn new(identity: &Identity) -> Result<Arc<Self>, Failed> {
        Ok(Arc::new(Self {
            identity: identity.clone(),
            current: Mutex::new((SystemTime::now(), issue(identity)?)),
        }))
    }

    fn key(&self) -> Arc<CertifiedKey> {
        let mut current = self.current.lock();
        if current.0.elapsed().unwrap_or(KEY_LIFETIME) >= KEY_LIFETIME {
            match issue(&self.identity) {
                Ok(key) => {
                    *current = (SystemTime::now(), key);
                    tracing::info!("rotated the node certificate");
                }
                Err(error) => tracing::warn!(%error, "cannot rotate the node certificate"),
            }
        }
        Arc::clone(&current.1)
    }
}

fn issue(identity: &Identity) -> Result<Arc<CertifiedKey>, Failed> {
    let (certificate, key) = identity.issue_server_certificate(&[], SanFormat::Usual, &ENDLESS)?;
    // A joining node compares the CA certificate with the hash in its token.
    let chain = vec![certificate.into(), identity.authority.clone().into()];
    let provider = rustls::crypto::ring::default_provider();
    Ok(Arc::new(CertifiedKey::from_der(
        chain,
        PrivatePkcs8KeyDer::from(key).into(),
        &provider,
    )?))
}

impl ResolvesServerCert for RotatingCertificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.key())
    }
}

impl ResolvesClientCert for RotatingCertificate {
    fn resolve(
        &self,
        _issuers: &[&[u8]],
        _schemes: &[SignatureScheme],
    ) -> Option<Arc<CertifiedKey>> {
        Some(self.key())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
