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

use crate::identity::{Ca, Identity, NO_EXPIRY, SanFormat, fingerprint};

const KEY_LIFETIME: Duration = Duration::from_secs(3_600);

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Issues a new certificate at the first handshake after the key's lifetime.
#[derive(Debug)]
pub struct RotatingCertificate {
    identity: Identity,
    /// Position of the issuer among the trusted CAs.
    issuer: usize,
    current: Mutex<(SystemTime, Arc<CertifiedKey>)>,
}

impl RotatingCertificate {
    /// Issues the first certificate from the active CA.
    pub fn new(identity: &Identity) -> Result<Arc<Self>, BoxError> {
        Self::with_issuer(identity, 0)
    }

    fn with_issuer(identity: &Identity, issuer: usize) -> Result<Arc<Self>, BoxError> {
        Ok(Arc::new(Self {
            identity: identity.clone(),
            issuer,
            current: Mutex::new((SystemTime::now(), issue(identity, issuer)?)),
        }))
    }

    fn key(&self) -> Arc<CertifiedKey> {
        let mut current = self.current.lock();
        // If the clock has gone back, the key's age is unknown, so it counts as expired.
        if current.0.elapsed().unwrap_or(KEY_LIFETIME) >= KEY_LIFETIME {
            match issue(&self.identity, self.issuer) {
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

fn issue(identity: &Identity, issuer: usize) -> Result<Arc<CertifiedKey>, BoxError> {
    let cas = identity.cas();
    let ca: &Ca = cas.trusted().nth(issuer).unwrap_or(&cas.active);
    let (certificate, key) = identity.issue(ca, &[], SanFormat::Standard, &NO_EXPIRY)?;
    // A joining node compares the CA certificate with the hash in its token.
    let chain = vec![certificate.into(), ca.certificate.clone().into()];
    let provider = strowger_types::tls_provider!();
    Ok(Arc::new(CertifiedKey::from_der(chain, PrivatePkcs8KeyDer::from(key).into(), &provider)?))
}

/// One server certificate per trusted CA, paired with that CA's hash. The active CA comes first.
#[derive(Debug)]
pub struct ServerCertificates(Vec<([u8; 32], Arc<RotatingCertificate>)>);

impl ServerCertificates {
    /// Issues the first certificates.
    pub fn new(identity: &Identity) -> Result<Arc<Self>, BoxError> {
        let mut all = Vec::new();
        for (issuer, ca) in identity.cas().trusted().enumerate() {
            all.push((fingerprint(&ca.certificate), RotatingCertificate::with_issuer(identity, issuer)?));
        }
        Ok(Arc::new(Self(all)))
    }
}

impl ResolvesServerCert for ServerCertificates {
    /// Selects the certificate. A joining node sends the CA hash from its join token as an ALPN protocol name, because
    /// that CA may not be the active one.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let offered: Vec<&[u8]> = hello.alpn().into_iter().flatten().collect();
        let pinned = self.0.iter().find(|(hash, _)| offered.contains(&hash.as_slice()));
        pinned.or(self.0.first()).map(|(_, certificate)| certificate.key())
    }
}

impl ResolvesClientCert for RotatingCertificate {
    fn resolve(&self, _issuers: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.key())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
