//! The outbound HTTP client: no proxy, no redirects, and optional private CAs.

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

/// The words for an answer that came too late, or not at all.
pub const LATE: &str = "timed out";

/// A client that follows no redirects. Without `authorities`, hosts prove who they are by the certificates
/// that browsers take as well.
pub fn agent(authorities: &[CertificateDer<'_>]) -> ureq::Agent {
    let config = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .proxy(None)
        .max_redirects(0)
        .max_idle_connections(1)
        .user_agent(format!("Strowger/{}", crate::VERSION))
        .tls_config(tls(authorities))
        .build();
    config.new_agent()
}

/// Hosts prove who they are by a certificate of these authorities; if there are none, by one that
/// browsers take as well.
pub fn tls(authorities: &[CertificateDer<'_>]) -> TlsConfig {
    let tls = TlsConfig::builder();
    if authorities.is_empty() {
        return tls.build();
    }
    let authorities = authorities.iter();
    let authorities = authorities.map(|one| Certificate::from_der(one).to_owned());
    let authorities: Vec<Certificate<'static>> = authorities.collect();
    let roots = RootCerts::new_with_certs(&authorities);
    tls.root_certs(roots).build()
}

/// An error in words that name neither address nor key.
pub fn words(why: &ureq::Error) -> String {
    match why {
        ureq::Error::Timeout(_) => LATE.to_owned(),
        ureq::Error::HostNotFound => "cannot resolve the hostname".to_owned(),
        ureq::Error::BodyExceedsLimit(_) => "response too large".to_owned(),
        ureq::Error::BadUri(_) => "invalid URL".to_owned(),
        other => other.to_string(),
    }
}

/// The certificates in a PEM text.
///
/// # Errors
/// Why it cannot be read.
pub fn authorities(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates = CertificateDer::pem_slice_iter(pem.as_bytes());
    let certificates = certificates.collect::<Result<Vec<_>, _>>();
    certificates.map_err(|why| why.to_string())
}
