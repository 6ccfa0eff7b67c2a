//! Signature verification shared by our custom rustls certificate verifiers.

/// Implements the handshake signature methods of `ServerCertVerifier` or `ClientCertVerifier` with the ring provider.
/// The calling crate depends on `rustls`.
#[macro_export]
macro_rules! tls_signature_checks {
    () => {
        $crate::tls_signature_checks!(verify_tls12_signature);
        $crate::tls_signature_checks!(verify_tls13_signature);

        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            let provider = rustls::crypto::ring::default_provider();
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
            let provider = rustls::crypto::ring::default_provider();
            let algorithms = provider.signature_verification_algorithms;
            rustls::crypto::$verify(message, certificate, signed, &algorithms)
        }
    };
}
