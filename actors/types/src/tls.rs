//! The crypto provider of rustls, and the signature verification of our custom certificate verifiers. The calling
//! crate depends on `rustls`.

/// The provider for every TLS connection.
///
/// rustls deprecates ring, which lacks post-quantum key exchange. Its replacement, AWS-LC, would add a large C library
/// to every build.
#[macro_export]
macro_rules! tls_provider {
    () => {{
        #[expect(deprecated)]
        let provider = rustls::crypto::ring::default_provider();
        provider
    }};
}

/// Implements the handshake signature methods of `ServerCertVerifier` or `ClientCertVerifier`.
#[macro_export]
macro_rules! tls_signature_checks {
    () => {
        $crate::tls_signature_checks!(verify_tls12_signature);
        $crate::tls_signature_checks!(verify_tls13_signature);

        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            let provider = $crate::tls_provider!();
            provider.signature_verification_algorithms.supported_schemes()
        }
    };
    ($verify:ident) => {
        fn $verify(
            &self,
            message: &[u8],
            certificate: &rustls::pki_types::CertificateDer<'_>,
            signed: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            let provider = $crate::tls_provider!();
            let algorithms = provider.signature_verification_algorithms;
            rustls::crypto::$verify(message, certificate, signed, &algorithms)
        }
    };
}
