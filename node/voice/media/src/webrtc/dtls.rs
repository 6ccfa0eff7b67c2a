//! The handshake that gives the keys of the sound (DTLS-SRTP, RFC 5764). The browser begins it, and each side
//! knows the certificate of the other from signalling (RFC 5763).

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use dimpl::{Config, Dtls, DtlsCertificate, Output, SrtpProfile};
use sha2::{Digest, Sha256};
use strowger_types::srtp::{MasterKey, SrtpKeys, Suite};

use crate::limits;

/// The first repetition of what was lost. Later ones take twice as long each.
const REPEAT_AFTER: Duration = Duration::from_millis(250);
/// How often something is repeated.
const REPETITIONS: usize = 5;
/// A handshake that takes longer has failed.
const HANDSHAKE_MAX: Duration = Duration::from_secs(15);
/// Datagrams of a browser that may wait until those before them have come.
const WAITING_MAX: usize = 30;
/// Room for the longest certificate that fits into these. The library panics at one that does not fit here.
const ROOM: usize = WAITING_MAX * limits::DATAGRAM_MAX;

/// The certificate of this process, and the settings of its handshakes.
struct Identity {
    certificate: DtlsCertificate,
    fingerprint: [u8; 32],
    config: Arc<Config>,
}

impl Identity {
    fn new() -> Option<Self> {
        let key = rcgen::KeyPair::generate().ok()?;
        let mut params = rcgen::CertificateParams::default();
        let name = &mut params.distinguished_name;
        name.push(rcgen::DnType::CommonName, "strowger");
        let certificate = params.self_signed(&key).ok()?.der().to_vec();
        let config = Config::builder()
            // The address of the browser was proved before.
            .use_server_cookie(false)
            .max_queue_rx(WAITING_MAX)
            .flight_start_rto(REPEAT_AFTER)
            .flight_retries(REPETITIONS)
            .handshake_timeout(HANDSHAKE_MAX)
            .build();
        Some(Self {
            fingerprint: hash(&certificate),
            certificate: DtlsCertificate { certificate, private_key: key.serialize_der() },
            config: Arc::new(config.ok()?),
        })
    }

    /// It is made when it is needed first.
    fn present() -> Option<&'static Self> {
        static PRESENT: OnceLock<Option<Identity>> = OnceLock::new();
        PRESENT.get_or_init(Self::new).as_ref()
    }
}

pub(super) fn hash(certificate: &[u8]) -> [u8; 32] {
    Sha256::digest(certificate).into()
}

/// SHA-256 of the certificate with which this process answers handshakes. Browsers want it in the SDP. It is
/// made for each start anew. `None` if the system gives no random numbers.
pub fn fingerprint() -> Option<[u8; 32]> {
    Identity::present().map(|identity| identity.fingerprint)
}

#[derive(Debug, thiserror::Error)]
pub(super) enum DtlsError {
    #[error("the certificate does not match the SDP fingerprint")]
    OtherCertificate,
    #[error("no usable SRTP keys were negotiated")]
    NoKeys,
    #[error(transparent)]
    Protocol(#[from] dimpl::Error),
}

/// A handshake with one browser. It stays after its end, because the last message may have been lost.
pub(super) struct Handshake {
    dtls: Dtls,
    /// SHA-256 of the certificate that the browser must have.
    expected: [u8; 32],
    is_proved: bool,
    /// When something is to be repeated.
    due: Option<Instant>,
}

impl Handshake {
    pub(super) fn new(expected: [u8; 32], now: Instant) -> Option<Self> {
        let identity = Identity::present()?;
        let config = Arc::clone(&identity.config);
        Some(Self {
            dtls: Dtls::new_12(config, identity.certificate.clone(), now),
            expected,
            is_proved: false,
            due: None,
        })
    }

    /// Takes a datagram of the browser. Returns the keys when both sides have them.
    pub(super) fn receive(
        &mut self,
        datagram: &[u8],
        now: Instant,
        send: &mut dyn FnMut(&[u8]),
    ) -> Result<Option<SrtpKeys>, DtlsError> {
        self.dtls.handle_timeout(now)?;
        self.dtls.handle_packet(datagram)?;
        self.go_on(send)
    }

    /// Repeats what is due.
    pub(super) fn tick(&mut self, now: Instant, send: &mut dyn FnMut(&[u8])) -> Result<(), DtlsError> {
        if self.due.is_some_and(|due| due <= now) {
            self.dtls.handle_timeout(now)?;
            self.go_on(send)?;
        }
        Ok(())
    }

    fn go_on(&mut self, send: &mut dyn FnMut(&[u8])) -> Result<Option<SrtpKeys>, DtlsError> {
        let mut room = [0; ROOM];
        let mut keys = None;
        loop {
            match self.dtls.poll_output(&mut room) {
                Output::Packet(datagram) => send(datagram),
                Output::PeerCert(certificate) => {
                    self.is_proved = hash(certificate) == self.expected;
                    if !self.is_proved {
                        return Err(DtlsError::OtherCertificate);
                    }
                }
                Output::KeyingMaterial(material, profile) => {
                    let made = derive_srtp_keys(profile, &material).filter(|_| self.is_proved);
                    keys = Some(made.ok_or(DtlsError::NoKeys)?);
                }
                Output::BufferTooSmall { .. } => return Err(DtlsError::NoKeys),
                Output::Timeout(due) => {
                    self.due = Some(due);
                    return Ok(keys);
                }
                // The end of a call is told by signalling, and nothing else is sent this way.
                _ => {}
            }
        }
    }
}

/// The keys that a handshake has given (RFC 5764 §4.2), as the side that was called in it has them.
pub(super) fn derive_srtp_keys(profile: SrtpProfile, material: &[u8]) -> Option<SrtpKeys> {
    let suite = match profile {
        SrtpProfile::AES128_CM_SHA1_80 => Suite::Counter80,
        SrtpProfile::AEAD_AES_128_GCM => Suite::Gcm128,
        SrtpProfile::AEAD_AES_256_GCM => Suite::Gcm256,
        _ => return None,
    };
    let salt_bytes = suite.key_bytes() - suite.cipher_bytes();
    let (their_key, rest) = material.split_at_checked(suite.cipher_bytes())?;
    let (own_key, rest) = rest.split_at_checked(suite.cipher_bytes())?;
    let (their_salt, rest) = rest.split_at_checked(salt_bytes)?;
    let (own_salt, _) = rest.split_at_checked(salt_bytes)?;
    Some(SrtpKeys {
        ours: MasterKey::new(suite, &[own_key, own_salt].concat())?,
        theirs: MasterKey::new(suite, &[their_key, their_salt].concat())?,
        mki: 0,
    })
}
