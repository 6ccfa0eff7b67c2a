//! Parses and validates the company's certificate for the public DNS name.

use std::ops::Range;
use std::sync::Arc;

use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{PrivateKeyDer, ServerName};
use strowger_api::{CertificateUpload, InstalledCertificate};
use strowger_model::time::TimeMs;
use x509_parser::prelude::{ASN1Time, FromDer, GeneralName, X509Certificate};

use crate::http_client::parse_ca_certificates;

/// A certificate chain with its matching key.
pub struct PublicCertificate {
    /// For TLS handshakes.
    pub key: Arc<CertifiedKey>,
    /// The validity period of the leaf.
    pub validity: Range<TimeMs>,
    /// The certificate details shown to operators.
    pub summary: InstalledCertificate,
}

impl PublicCertificate {
    /// Parses the PEM certificate chain and private key.
    ///
    /// # Errors
    /// If either is unusable. The message says which, and never quotes the key.
    pub fn parse(upload: &CertificateUpload) -> Result<Self, String> {
        let chain = parse_ca_certificates(&upload.certificate).unwrap_or_default();
        let der = chain.first().ok_or("no PEM certificate found")?.clone();
        let (_, leaf) = X509Certificate::from_der(&der).map_err(|reason| format!("invalid certificate: {reason}"))?;
        let key =
            PrivateKeyDer::from_pem_slice(upload.key.as_bytes()).map_err(|_| "no unencrypted PEM private key found")?;
        let key =
            CertifiedKey::from_der(chain, key, &strowger_types::tls_provider!()).map_err(|reason| match reason {
                rustls::Error::InconsistentKeys(_) => "the key does not match the first certificate".to_owned(),
                other => other.to_string(),
            })?;
        let time = |at: ASN1Time| TimeMs(u64::try_from(at.timestamp()).unwrap_or(0).saturating_mul(1_000));
        let validity = time(leaf.validity().not_before)..time(leaf.validity().not_after);
        let extension = leaf.subject_alternative_name().ok().flatten();
        let names = extension.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
            GeneralName::DNSName(name) => Some((*name).to_owned()),
            _ => None,
        });
        let summary = InstalledCertificate {
            names: names.collect(),
            issuer: leaf.issuer().to_string(),
            serial: leaf.serial.to_str_radix(16),
            expires_at: validity.end.into(),
        };
        Ok(Self { key: Arc::new(key), validity, summary })
    }

    /// True if it is issued for `name`, directly or by wildcard.
    pub fn covers(&self, name: &str) -> bool {
        let leaf = self.key.cert.first().and_then(|leaf| ParsedCertificate::try_from(leaf).ok());
        leaf.zip(ServerName::try_from(name).ok())
            .is_some_and(|(leaf, name)| rustls::client::verify_server_name(&leaf, &name).is_ok())
    }

    /// Why a browser would reject it for `name` at the time `now`, apart from its issuer.
    pub fn rejection_reason(&self, name: &str, now: TimeMs) -> Option<String> {
        // A CA's clock may be slightly ahead.
        const SKEW_MS: u64 = 300_000;
        if !self.covers(name) {
            Some(format!("the certificate does not cover {name}; its DNS names are {:?}", self.summary.names))
        } else if now >= self.validity.end {
            Some(format!("the certificate for {name} expired {}", self.validity.end))
        } else if now.plus(SKEW_MS) < self.validity.start {
            Some(format!("the certificate for {name} is not valid before {}", self.validity.start))
        } else {
            None
        }
    }
}
