//! Leg checkpoints: the state stored in a leg's row, so that another node can resume the leg.
//!
//! A caller's leg stores the INVITE without credentials, plus our answer if there is one. The next owner sends the
//! answer again; a caller that has already received it just repeats its ACK. Any other leg stores its dialog, as does a
//! caller's leg once its session has been renegotiated.
//!
//! The SDP may contain SRTP keys, and a browser's DTLS-SRTP keys are stored alongside. Such a checkpoint is encrypted
//! before it is proposed, so that no key appears in plaintext in the log, on disk or in a backup.

use std::fmt;

use serde::{Deserialize, Serialize};
use strowger_model::encoding;
use strowger_model::ids::LegId;
use strowger_model::srtp::{MasterKey, Rollover, SrtpKeys, Suite};
use strowger_platform::secrets::Vault;
use strowger_sip::dialog::Dialog;
use strowger_sip::endpoint::{Endpoint, IncomingInvite};
use strowger_sip::message::parse;
use strowger_sip::message::{HeaderName, Message, Request};
use strowger_sip::token::LegToken;
use strowger_sip::transport::Flow;

/// A longer INVITE is not stored: if the node dies before the call is answered, the call ends.
const INVITE_BYTES_MAX: usize = 4_096;

/// Prefixes of SDP lines that contain a secret: an SDES key (RFC 4568) or an ICE password (RFC 8839).
const SECRET_ATTRIBUTES: [&str; 2] = ["a=crypto:", "a=ice-pwd:"];

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename = "KeptInvite")]
pub struct StoredInvite {
    /// The message as received, without its authorization headers.
    #[serde(with = "strowger_model::encoding::bytes")]
    pub raw: Vec<u8>,
    pub flow: Flow,
    /// The epoch in our To tag.
    pub epoch: u32,
    /// Our SDP answer, once there is one.
    pub answer: Option<String>,
}

/// The part of a leg's row from which its next owner resumes it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Checkpoint {
    Invite(StoredInvite),
    Dialog(Box<Dialog>),
}

/// The RTP and SRTP state of a leg that its SDP lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SrtpCheckpoint {
    /// The SRTP rollover counters of the far end's streams, most recent last.
    pub rollovers: Vec<Rollover>,
    /// A browser's DTLS-SRTP keys.
    pub keys: Option<SrtpKeys>,
    /// Which quarter of the sequence number space our RTP stream is in ([`strowger_media::sequence`]).
    pub quadrant: u8,
}

/// The plaintext of an encrypted checkpoint, which adds keys and RTP state.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename = "WithKeys")]
pub struct KeyedCheckpoint {
    checkpoint: Checkpoint,
    /// The SRTP rollover counters of the far end's streams.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    rollovers: Vec<Rollover>,
    /// A browser's DTLS-SRTP keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    keys: Option<StoredKeys>,
    /// Which quarter of the sequence number space our RTP stream is in.
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    quadrant: u8,
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "KeptKeys")]
struct StoredKeys {
    suite: String,
    /// The master key and salt for the packets that we send.
    ours: Vec<u8>,
    /// The master key and salt for the packets that the far end sends.
    theirs: Vec<u8>,
}

impl fmt::Debug for StoredKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StoredKeys({}, …)", self.suite)
    }
}

impl StoredKeys {
    fn from_keys(keys: &SrtpKeys) -> Self {
        Self {
            suite: keys.ours.suite().as_str().to_owned(),
            ours: keys.ours.as_bytes().to_vec(),
            theirs: keys.theirs.as_bytes().to_vec(),
        }
    }

    /// `None` if this version does not support the crypto suite.
    fn to_keys(&self) -> Option<SrtpKeys> {
        let suite = Suite::from_name(&self.suite)?;
        Some(SrtpKeys {
            ours: MasterKey::new(suite, &self.ours)?,
            theirs: MasterKey::new(suite, &self.theirs)?,
            mki: 0,
        })
    }
}

impl StoredInvite {
    /// `None` if the INVITE is too large to store.
    pub fn from_invite(invite: &IncomingInvite, epoch: u32) -> Option<Self> {
        let raw = strip_credentials(invite.request().clone());
        (raw.len() <= INVITE_BYTES_MAX).then(|| Self { raw, flow: invite.flow(), epoch, answer: None })
    }

    /// The INVITE's Max-Forwards (RFC 7332 §4), if present.
    pub fn max_forwards(&self) -> Option<u32> {
        match parse(&self.raw).ok()? {
            Message::Request(request) => request.headers.max_forwards(),
            Message::Response(_) => None,
        }
    }

    pub fn token(&self, leg: LegId) -> LegToken {
        LegToken { index: leg.index(), n: leg.n(), epoch: self.epoch }
    }
}

/// Serialises a request without its credentials. They are never needed again, and every node would write them several
/// times.
fn strip_credentials(mut request: Request) -> Vec<u8> {
    for header in [HeaderName::Authorization, HeaderName::ProxyAuthorization] {
        request.headers.remove(&header);
    }
    request.to_bytes().to_vec()
}

impl Checkpoint {
    /// Decodes a row's checkpoint; `None` if it is unreadable.
    pub fn decode(bytes: &[u8], vault: &Vault) -> Option<Self> {
        let (checkpoint, _) = Self::decode_with_srtp(bytes, vault)?;
        Some(checkpoint)
    }

    pub fn decode_with_srtp(bytes: &[u8], vault: &Vault) -> Option<(Self, SrtpCheckpoint)> {
        let Some(plain) = vault.open_checkpoint(bytes) else {
            return Some((encoding::decode(bytes).ok()?, SrtpCheckpoint::default()));
        };
        let keyed: KeyedCheckpoint = encoding::decode(&plain).ok()?;
        let srtp = SrtpCheckpoint {
            rollovers: keyed.rollovers,
            keys: keyed.keys.and_then(|stored| stored.to_keys()),
            quadrant: keyed.quadrant,
        };
        Some((keyed.checkpoint, srtp))
    }

    /// Encodes the checkpoint for its row. The encrypted format is used if there are secrets to protect, and also for a
    /// non-zero quadrant, because the plain positional format has no field for it.
    pub fn encode(self, srtp: SrtpCheckpoint, vault: &Vault) -> Vec<u8> {
        if srtp.keys.is_none() && srtp.quadrant == 0 && !self.has_secrets() {
            return encoding::encode_positional(&self);
        }
        let keyed = KeyedCheckpoint {
            checkpoint: self,
            rollovers: srtp.rollovers,
            keys: srtp.keys.as_ref().map(StoredKeys::from_keys),
            quadrant: srtp.quadrant,
        };
        vault.seal_checkpoint(&encoding::encode(&keyed))
    }

    fn has_secrets(&self) -> bool {
        let has_secret = |text: &[u8]| {
            let is_present = |attribute: &&str| {
                let mut parts = text.windows(attribute.len());
                parts.any(|part| part == attribute.as_bytes())
            };
            SECRET_ATTRIBUTES.iter().any(is_present)
        };
        let sdp_has_secret = |sdp: &Option<String>| sdp.as_ref().is_some_and(|sdp| has_secret(sdp.as_bytes()));
        match self {
            Self::Invite(stored) => has_secret(&stored.raw) || sdp_has_secret(&stored.answer),
            Self::Dialog(dialog) => sdp_has_secret(&dialog.local_sdp) || sdp_has_secret(&dialog.remote_sdp),
        }
    }

    pub fn flow(&self) -> Flow {
        match self {
            Self::Invite(stored) => stored.flow,
            Self::Dialog(dialog) => dialog.flow,
        }
    }

    pub fn local_sdp(&self) -> Option<&str> {
        match self {
            Self::Invite(stored) => stored.answer.as_deref(),
            Self::Dialog(dialog) => dialog.local_sdp.as_deref(),
        }
    }

    /// The dialog, for a node that only has to end it. `None` for an unanswered caller.
    pub fn into_dialog(self, endpoint: &Endpoint, leg: LegId) -> Option<Dialog> {
        match self {
            Self::Dialog(dialog) => Some(*dialog),
            Self::Invite(stored) => {
                stored.answer.as_ref()?;
                endpoint.dialog_from_invite(&stored.raw, stored.flow, stored.token(leg))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_not_stored() {
        let head = "INVITE sip:1002@demo.invalid SIP/2.0\r\n\
                    Via: SIP/2.0/UDP 192.0.2.9;branch=z9hG4bKx\r\n\
                    From: <sip:1001@demo.invalid>;tag=a\r\nTo: <sip:1002@demo.invalid>\r\n\
                    Call-ID: x\r\nCSeq: 2 INVITE\r\nMax-Forwards: 70\r\n";
        let parse_request = |text: String| match parse(text.as_bytes()) {
            Ok(Message::Request(request)) => request,
            _ => panic!("not a request: {text}"),
        };
        let auth = "Authorization: Digest username=\"1001\", response=\"5ca1ab1e\"\r\n";
        let authenticated = parse_request(format!("{head}{auth}Proxy-{auth}\r\n"));
        let anonymous = parse_request(format!("{head}\r\n"));
        assert_eq!(strip_credentials(authenticated), strip_credentials(anonymous));
    }

    #[test]
    fn srtp_keys_are_only_stored_encrypted() {
        let vault = |seed: u8| Vault::new(move |context| blake3::derive_key(context, &[seed; 32]));
        let address = |text: &str| text.parse().expect("an address");
        let invite = |raw: &str, answer: Option<&str>| {
            let flow = Flow::udp(address("192.0.2.10:5060"), address("192.0.2.20:5060"));
            Checkpoint::Invite(StoredInvite { raw: raw.into(), flow, epoch: 1, answer: answer.map(str::to_owned) })
        };
        let with_rollovers =
            SrtpCheckpoint { rollovers: vec![Rollover { ssrc: 7, count: 2 }], ..SrtpCheckpoint::default() };
        let long_call = SrtpCheckpoint { quadrant: 3, ..SrtpCheckpoint::default() };
        let key = |byte: u8| MasterKey::new(Suite::Gcm128, &[byte; 28]).expect("valid key length");
        let keys = SrtpKeys { ours: key(b'o'), theirs: key(b't'), mki: 0 };
        let with_keys = SrtpCheckpoint { keys: Some(keys), ..with_rollovers.clone() };
        let (own_vault, other_vault) = (vault(1), vault(2));
        let line = "a=crypto:1 AEAD_AES_128_GCM inline:geheim\r\n";
        let password = "a=ice-pwd:geheim\r\n";
        for (checkpoint, srtp, is_secret) in [
            (invite("v=0\r\n", None), &with_rollovers, false),
            (invite("v=0\r\n", None), &with_keys, true),
            (invite("v=0\r\n", None), &long_call, true),
            (invite(line, None), &with_rollovers, true),
            (invite("v=0\r\n", Some(line)), &with_rollovers, true),
            (invite(password, None), &with_keys, true),
        ] {
            let bytes = checkpoint.encode(srtp.clone(), &own_vault);
            let text = String::from_utf8_lossy(&bytes);
            for secret in ["geheim", "oooo", "tttt"] {
                assert!(!text.contains(secret), "{text}");
            }
            assert_eq!(Checkpoint::decode(&bytes, &other_vault).is_none(), is_secret);
            let (decoded, decoded_srtp) =
                Checkpoint::decode_with_srtp(&bytes, &own_vault).expect("decodable checkpoint");
            assert_eq!(decoded.flow().remote, address("192.0.2.20:5060"));
            let expected = is_secret.then(|| srtp.clone());
            assert_eq!(decoded_srtp, expected.unwrap_or_default());
        }
    }
}
