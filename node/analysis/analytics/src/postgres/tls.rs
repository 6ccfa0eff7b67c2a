//! Verifies PostgreSQL's certificate as libpq does for each `sslmode`.

use std::sync::Arc;

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, RootCertStore};
use strowger_platform::config::reporting::{PostgresConfig, SslMode};
use strowger_platform::http_client::{root_store, tls_config};

pub(super) fn client_config(settings: &PostgresConfig) -> Result<ClientConfig, String> {
    // As in libpq, a CA file makes even the weaker modes verify the chain.
    let verifies_chain =
        matches!(settings.ssl_mode, SslMode::VerifyCa | SslMode::VerifyFull) || !settings.authorities.is_empty();
    let verifier = Verifier {
        roots: verifies_chain.then(|| root_store(&settings.authorities)),
        pinned: settings.authorities.clone(),
        verifies_name: settings.ssl_mode == SslMode::VerifyFull,
    };
    let mut config = tls_config(&settings.authorities)?;
    config.dangerous().set_certificate_verifier(Arc::new(verifier));
    Ok(config)
}

#[derive(Debug)]
struct Verifier {
    /// `None` accepts any certificate.
    roots: Option<RootCertStore>,
    pinned: Vec<CertificateDer<'static>>,
    verifies_name: bool,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        // The recipe in PostgreSQL's manual makes a self-signed CA certificate without a subjectAltName, which WebPKI
        // refuses. A copy of it in `ca_file` identifies the server better than any name.
        let is_pinned = self.pinned.iter().any(|pinned| **pinned == **end_entity);
        if let Some(roots) = self.roots.as_ref().filter(|_| !is_pinned) {
            let certificate = ParsedCertificate::try_from(end_entity)?;
            let algorithms = strowger_types::tls_provider!().signature_verification_algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&certificate, roots, intermediates, now, algorithms).map_err(
                |reason| {
                    let next = "put the server's certificate or its CA in `ca_file`";
                    rustls::Error::General(format!("cannot verify the server's certificate ({reason}); {next}"))
                },
            )?;
            if self.verifies_name {
                verify_server_name(&certificate, server_name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    strowger_types::tls_signature_checks!();
}
