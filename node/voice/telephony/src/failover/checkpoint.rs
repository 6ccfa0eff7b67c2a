//! The state of a leg that is stored in its row, so that another node can resume it.
//!
//! For a caller's leg this is the INVITE without credentials, plus our answer if there is one. The next owner sends the
//! answer again; a caller that has already received it just acknowledges it again. For any other leg, and for a
//! caller's leg after its session has changed, it is the dialog.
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
const INVITE_MAX: usize = 4_096;

/// Prefixes of SDP lines that contain a secret: an SDES key (RFC 4568) or an ICE password (RFC 8839).
const SECRETS: [&str; 2] = ["a=crypto:", "a=ice-pwd:"];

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
    /// The quadrant of our RTP sequence numbers ([`strowger_media::sequence`]).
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
    keys: Option<KeptKeys>,
    /// The quadrant of our RTP sequence numbers.
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    quadrant: u8,
}

#[derive(Serialize, Deserialize)]
struct KeptKeys {
    suite: String,
    /// The master key and salt for the packets that we send.
    ours: Vec<u8>,
    /// The master key and salt for the packets that the far end sends.
    theirs: Vec<u8>,
}

impl fmt::Debug for KeptKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StoredKeys({}, …)", self.suite)
    }
}

impl KeptKeys {
    fn of(keys: &SrtpKeys) -> Self {
        Self {
            suite: keys.ours.suite().as_str().to_owned(),
            ours: keys.ours.as_bytes().to_vec(),
            theirs: keys.theirs.as_bytes().to_vec(),
        }
    }

    /// `None` if this version does not support the crypto suite.
    fn keys(&self) -> Option<SrtpKeys> {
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
        let raw = without_proof(invite.request().clone());
        (raw.len() <= INVITE_MAX).then(|| Self { raw, flow: invite.flow(), epoch, answer: None })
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
fn without_proof(mut request: Request) -> Vec<u8> {
    for proof in [HeaderName::Authorization, HeaderName::ProxyAuthorization] {
        request.headers.remove(&proof);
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
        let whole: KeyedCheckpoint = encoding::decode(&plain).ok()?;
        let encryption = SrtpCheckpoint {
            rollovers: whole.rollovers,
            keys: whole.keys.and_then(|kept| kept.keys()),
            quadrant: whole.quadrant,
        };
        Some((whole.checkpoint, encryption))
    }

    /// Encodes the checkpoint for its row. It is encrypted if it has keys or a quadrant, which the positional format
    /// lacks.
    pub fn encode(self, encryption: SrtpCheckpoint, vault: &Vault) -> Vec<u8> {
        if encryption.keys.is_none() && encryption.quadrant == 0 && !self.has_secrets() {
            return encoding::encode_positional(&self);
        }
        let whole = KeyedCheckpoint {
            checkpoint: self,
            rollovers: encryption.rollovers,
            keys: encryption.keys.as_ref().map(KeptKeys::of),
            quadrant: encryption.quadrant,
        };
        vault.seal_checkpoint(&encoding::encode(&whole))
    }

    fn has_secrets(&self) -> bool {
        let has = |text: &[u8]| {
            let is_there = |line: &&str| {
                let mut parts = text.windows(line.len());
                parts.any(|part| part == line.as_bytes())
            };
            SECRETS.iter().any(is_there)
        };
        let says = |sdp: &Option<String>| sdp.as_ref().is_some_and(|sdp| has(sdp.as_bytes()));
        match self {
            Self::Invite(kept) => has(&kept.raw) || says(&kept.answer),
            Self::Dialog(dialog) => says(&dialog.local_sdp) || says(&dialog.remote_sdp),
        }
    }

    pub fn flow(&self) -> Flow {
        match self {
            Self::Invite(kept) => kept.flow,
            Self::Dialog(dialog) => dialog.flow,
        }
    }

    pub fn local_sdp(&self) -> Option<&str> {
        match self {
            Self::Invite(kept) => kept.answer.as_deref(),
            Self::Dialog(dialog) => dialog.local_sdp.as_deref(),
        }
    }

    /// The dialog, for a node that only has to end it. `None` for an unanswered caller.
    pub fn into_dialog(self, endpoint: &Endpoint, leg: LegId) -> Option<Dialog> {
        match self {
            Self::Dialog(dialog) => Some(*dialog),
            Self::Invite(kept) => {
                kept.answer.as_ref()?;
                endpoint.dialog_from_invite(&kept.raw, kept.flow, kept.token(leg))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proof_of_a_password_is_not_stored() {
        let head = "INVITE sip:1002@demo.invalid SIP/2.0\r\n\
                    Via: SIP/2.0/UDP 192.0.2.9;branch=z9hG4bKx\r\n\
                    From: <sip:1001@demo.invalid>;tag=a\r\nTo: <sip:1002@demo.invalid>\r\n\
                    Call-ID: x\r\nCSeq: 2 INVITE\r\nMax-Forwards: 70\r\n";
        let read = |text: String| match parse(text.as_bytes()) {
            Ok(Message::Request(request)) => request,
            _ => panic!("not a request: {text}"),
        };
        let proof = "Authorization: Digest username=\"1001\", response=\"5ca1ab1e\"\r\n";
        let proved = read(format!("{head}{proof}Proxy-{proof}\r\n"));
        let open = read(format!("{head}\r\n"));
        assert_eq!(without_proof(proved), without_proof(open));
    }

    #[test]
    fn keys_for_sound_are_stored_only_sealed() {
        let vault = |seed: u8| Vault::new(move |context| blake3::derive_key(context, &[seed; 32]));
        let address = |text: &str| text.parse().expect("an address");
        let kept = |raw: &str, answer: Option<&str>| {
            let flow = Flow::udp(address("192.0.2.10:5060"), address("192.0.2.20:5060"));
            Checkpoint::Invite(StoredInvite { raw: raw.into(), flow, epoch: 1, answer: answer.map(str::to_owned) })
        };
        let counts = SrtpCheckpoint { rollovers: vec![Rollover { ssrc: 7, count: 2 }], ..SrtpCheckpoint::default() };
        let long_call = SrtpCheckpoint { quadrant: 3, ..SrtpCheckpoint::default() };
        let key = |byte: u8| MasterKey::new(Suite::Gcm128, &[byte; 28]).expect("valid key length");
        let keys = SrtpKeys { ours: key(b'o'), theirs: key(b't'), mki: 0 };
        let agreed = SrtpCheckpoint { keys: Some(keys), ..counts.clone() };
        let (own, other) = (vault(1), vault(2));
        let line = "a=crypto:1 AEAD_AES_128_GCM inline:geheim\r\n";
        let password = "a=ice-pwd:geheim\r\n";
        for (checkpoint, encryption, is_secret) in [
            (kept("v=0\r\n", None), &counts, false),
            (kept("v=0\r\n", None), &agreed, true),
            (kept("v=0\r\n", None), &long_call, true),
            (kept(line, None), &counts, true),
            (kept("v=0\r\n", Some(line)), &counts, true),
            (kept(password, None), &agreed, true),
        ] {
            let bytes = checkpoint.encode(encryption.clone(), &own);
            let shown = String::from_utf8_lossy(&bytes);
            for secret in ["geheim", "oooo", "tttt"] {
                assert!(!shown.contains(secret), "{shown}");
            }
            assert_eq!(Checkpoint::decode(&bytes, &other).is_none(), is_secret);
            let (again, known) = Checkpoint::decode_with_srtp(&bytes, &own).expect("decodable checkpoint");
            assert_eq!(again.flow().remote, address("192.0.2.20:5060"));
            let wanted = is_secret.then(|| encryption.clone());
            assert_eq!(known, wanted.unwrap_or_default());
        }
    }
}
