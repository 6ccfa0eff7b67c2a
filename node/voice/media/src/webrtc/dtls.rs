//! The DTLS-SRTP key exchange (RFC 5764). The browser is the client, and each side knows the other's certificate
//! fingerprint from signalling (RFC 5763).

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use dimpl::{Config, Dtls, DtlsCertificate, Output, SrtpProfile};
use sha2::{Digest, Sha256};
use strowger_types::srtp::{MasterKey, SrtpKeys, Suite};

use crate::limits;

/// The initial retransmission timeout, which doubles on each retry.
const INITIAL_RTO: Duration = Duration::from_millis(250);
const RETRANSMISSIONS_MAX: usize = 5;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);
/// Out-of-order datagrams to buffer.
const RX_QUEUE_MAX: usize = 30;
/// Sized for the longest certificate that the receive queue can hold, because the DTLS library panics if a certificate
/// exceeds this buffer.
const OUTPUT_BUFFER_BYTES: usize = RX_QUEUE_MAX * limits::DATAGRAM_MAX;

/// This process's certificate and DTLS configuration.
struct Identity {
    certificate: DtlsCertificate,
    fingerprint: [u8; 32],
    config: Arc<Config>,
}

impl Identity {
    fn new() -> Option<Self> {
        // Every WebRTC endpoint must support P-256 (RFC 8827 §6.5).
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).ok()?;
        let mut params = rcgen::CertificateParams::default();
        let name = &mut params.distinguished_name;
        name.push(rcgen::DnType::CommonName, "strowger");
        let certificate = params.self_signed(&key).ok()?.der().to_vec();
        let config = Config::builder()
            // ICE has already verified the browser's address.
            .use_server_cookie(false)
            .max_queue_rx(RX_QUEUE_MAX)
            .flight_start_rto(INITIAL_RTO)
            .flight_retries(RETRANSMISSIONS_MAX)
            .handshake_timeout(HANDSHAKE_TIMEOUT)
            .build();
        Some(Self {
            fingerprint: hash(&certificate),
            certificate: DtlsCertificate { certificate, private_key: key.serialize_der() },
            config: Arc::new(config.ok()?),
        })
    }

    /// The process-wide identity, generated on first use.
    fn get() -> Option<&'static Self> {
        static IDENTITY: OnceLock<Option<Identity>> = OnceLock::new();
        IDENTITY.get_or_init(Self::new).as_ref()
    }
}

pub(super) fn hash(certificate: &[u8]) -> [u8; 32] {
    Sha256::digest(certificate).into()
}

/// The SHA-256 fingerprint of this process's certificate, for the SDP. The certificate is regenerated on every start.
/// `None` if the system RNG fails.
pub fn fingerprint() -> Option<[u8; 32]> {
    Identity::get().map(|identity| identity.fingerprint)
}

#[derive(Debug, thiserror::Error)]
pub(super) enum DtlsError {
    #[error("the certificate does not match the SDP fingerprint")]
    FingerprintMismatch,
    #[error("no usable SRTP keys were negotiated")]
    NoKeys,
    #[error(transparent)]
    Protocol(#[from] dimpl::Error),
}

/// A handshake with one browser. It is kept after completion, in case our last flight was lost.
pub(super) struct Handshake {
    dtls: Dtls,
    /// The expected SHA-256 fingerprint of the browser's certificate.
    expected: [u8; 32],
    is_verified: bool,
    /// The next retransmission deadline.
    due: Option<Instant>,
}

impl Handshake {
    pub(super) fn new(expected: [u8; 32], now: Instant) -> Option<Self> {
        let identity = Identity::get()?;
        let config = Arc::clone(&identity.config);
        Some(Self {
            dtls: Dtls::new_12(config, identity.certificate.clone(), now),
            expected,
            is_verified: false,
            due: None,
        })
    }

    /// Processes a datagram. Returns the keys once the handshake completes.
    pub(super) fn receive(
        &mut self,
        datagram: &[u8],
        now: Instant,
        send: &mut dyn FnMut(&[u8]),
    ) -> Result<Option<SrtpKeys>, DtlsError> {
        self.dtls.handle_timeout(now)?;
        self.dtls.handle_packet(datagram)?;
        self.drain_output(send)
    }

    /// Retransmits if the timer has expired.
    pub(super) fn tick(&mut self, now: Instant, send: &mut dyn FnMut(&[u8])) -> Result<(), DtlsError> {
        if self.due.is_some_and(|due| due <= now) {
            self.dtls.handle_timeout(now)?;
            self.drain_output(send)?;
        }
        Ok(())
    }

    fn drain_output(&mut self, send: &mut dyn FnMut(&[u8])) -> Result<Option<SrtpKeys>, DtlsError> {
        let mut buffer = [0; OUTPUT_BUFFER_BYTES];
        let mut keys = None;
        loop {
            match self.dtls.poll_output(&mut buffer) {
                Output::Packet(datagram) => send(datagram),
                Output::PeerCert(certificate) => {
                    self.is_verified = hash(certificate) == self.expected;
                    if !self.is_verified {
                        return Err(DtlsError::FingerprintMismatch);
                    }
                }
                Output::KeyingMaterial(material, profile) => {
                    // The certificate is self-signed, so only the SDP fingerprint authenticates the browser. Keys
                    // without that check must not be used.
                    let derived = derive_srtp_keys(profile, &material).filter(|_| self.is_verified);
                    keys = Some(derived.ok_or(DtlsError::NoKeys)?);
                }
                Output::BufferTooSmall { .. } => return Err(DtlsError::NoKeys),
                Output::Timeout(due) => {
                    self.due = Some(due);
                    return Ok(keys);
                }
                // Signalling ends the call, and no application data is expected.
                _ => {}
            }
        }
    }
}

/// Splits the exported keying material (RFC 5764 §4.2), from the DTLS server's side.
pub(super) fn derive_srtp_keys(profile: SrtpProfile, material: &[u8]) -> Option<SrtpKeys> {
    let suite = match profile {
        SrtpProfile::AES128_CM_SHA1_80 => Suite::AesCm80,
        SrtpProfile::AEAD_AES_128_GCM => Suite::Gcm128,
        SrtpProfile::AEAD_AES_256_GCM => Suite::Gcm256,
        _ => return None,
    };
    let salt_bytes = suite.key_bytes() - suite.cipher_key_bytes();
    let (client_key, rest) = material.split_at_checked(suite.cipher_key_bytes())?;
    let (server_key, rest) = rest.split_at_checked(suite.cipher_key_bytes())?;
    let (client_salt, rest) = rest.split_at_checked(salt_bytes)?;
    let (server_salt, _) = rest.split_at_checked(salt_bytes)?;
    Some(SrtpKeys {
        ours: MasterKey::new(suite, &[server_key, server_salt].concat())?,
        theirs: MasterKey::new(suite, &[client_key, client_salt].concat())?,
        mki: 0,
    })
}
