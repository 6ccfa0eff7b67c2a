//! SRTP key exchange in SDP (SDES, RFC 4568).
//!
//! An `a=crypto` line carries the key for the packets that its author sends. Phones that require encryption offer
//! `RTP/SAVP`. Phones with optional encryption either add `a=crypto` lines to `RTP/AVP` (RFC 8643), or offer one
//! section per profile. All three forms are supported.
//!
//! Our key for a suite is fixed for the lifetime of the leg. It is read back from our last SDP, so any node that takes
//! over the leg has it.

use std::fmt;

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use strowger_types::srtp::{KEY_BYTES_MAX, MasterKey, SrtpKeys, Suite};

use super::{LocalMedia, Media, NegotiateError, NegotiatedWebRtc, OfferRejection, Sdp};

/// Base64 with optional padding, which some phones omit.
static BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The suites we offer, in order of preference. Every SRTP phone supports the last. More lines would make the initial
/// INVITE fragment over UDP.
const OFFERED_SUITES: [Suite; 3] = [Suite::Gcm256, Suite::Gcm128, Suite::AesCm80];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CryptoAttribute {
    /// An answer echoes the tag of the line it accepts.
    pub tag: u32,
    /// The key for the packets that the SDP's author sends.
    pub key: MasterKey,
    /// MKI length in bytes.
    pub mki: u8,
}

impl CryptoAttribute {
    /// Parses the attribute value. `None` if unsupported: an unknown suite, multiple keys, or session parameters.
    pub(super) fn parse(value: &str) -> Option<Self> {
        let mut tokens = value.split_ascii_whitespace();
        let tag = tokens.next()?.parse().ok()?;
        let suite = Suite::from_name(tokens.next()?)?;
        let (method, key) = tokens.next()?.split_once(':')?;
        // The window size hint is only advisory (RFC 4568 §6.3.6).
        let is_supported = tokens.all(|param| param.starts_with("WSH="));
        if !is_supported || !method.eq_ignore_ascii_case("inline") || key.contains(';') {
            return None;
        }
        // The key is followed by its lifetime and the MKI value and length.
        let mut parts = key.split('|');
        let bytes = BASE64.decode(parts.next()?).ok()?;
        let mki = match parts.find_map(|part| part.split_once(':')) {
            Some((_, length)) => length.parse().ok()?,
            None => 0,
        };
        let key = MasterKey::new(suite, &bytes)?;
        Some(Self { tag, key, mki })
    }
}

impl fmt::Display for CryptoAttribute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suite = self.key.suite().as_str();
        let key = BASE64.encode(self.key.as_bytes());
        write!(f, "a=crypto:{} {suite} inline:{key}\r\n", self.tag)
    }
}

/// Our keys for a leg, one per crypto suite.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LocalSrtpKeys(Vec<MasterKey>);

impl LocalSrtpKeys {
    #[must_use]
    pub fn generate() -> Self {
        let generate = |suite: Suite| {
            let bytes: [u8; KEY_BYTES_MAX] = rand::random();
            MasterKey::new(suite, bytes.get(..suite.key_bytes())?)
        };
        Self(Suite::ALL.into_iter().filter_map(generate).collect())
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum SrtpPolicy {
    #[default]
    Off,
    /// Use SRTP if the peer supports it.
    Optional(LocalSrtpKeys),
    Required(LocalSrtpKeys),
}

impl SrtpPolicy {
    #[must_use]
    pub fn is_required(&self) -> bool {
        matches!(self, Self::Required(_))
    }

    /// Makes optional SRTP mandatory, to prevent a downgrade to cleartext.
    pub fn require(&mut self) {
        if let Self::Optional(keys) = self {
            *self = Self::Required(std::mem::take(keys));
        }
    }

    fn keys(&self) -> Option<&LocalSrtpKeys> {
        match self {
            Self::Off => None,
            Self::Optional(keys) | Self::Required(keys) => Some(keys),
        }
    }
}

/// The offered section to answer, and its encryption.
pub(super) struct SelectedMedia<'a> {
    pub(super) section: &'a Media,
    /// Our `a=crypto` line for the answer, and both sides' keys.
    pub(super) srtp: Option<(CryptoAttribute, SrtpKeys)>,
    /// ICE and DTLS parameters, if the peer is a browser.
    pub(super) webrtc: Option<NegotiatedWebRtc>,
}

/// Checks whether an offer is acceptable under this SRTP policy.
pub fn check_srtp_policy(offer: &str, srtp_policy: &SrtpPolicy) -> Result<(), NegotiateError> {
    let offer = super::parse(offer)?;
    // WebRTC audio is always encrypted.
    let is_browser = offer.audio().is_some_and(|audio| audio.webrtc.is_some());
    if !is_browser {
        select_crypto(&offer, srtp_policy, None)?;
    }
    Ok(())
}

/// Selects an offer's audio section and its best crypto line, preferring the suite currently in use.
fn select_crypto<'a>(
    offer: &'a Sdp,
    srtp_policy: &SrtpPolicy,
    current_suite: Option<Suite>,
) -> Result<(&'a Media, Option<&'a CryptoAttribute>), OfferRejection> {
    let audio_sections = || {
        let sections = offer.media.iter();
        sections.filter(|media| media.is_audio() && media.port != 0 && media.webrtc.is_none())
    };
    if audio_sections().next().is_none() {
        return Err(OfferRejection::NoAudio);
    }
    let plain = || audio_sections().find(|media| !media.is_savp());
    if *srtp_policy == SrtpPolicy::Off {
        return plain().map(|media| (media, None)).ok_or(OfferRejection::SrtpDisabled);
    }
    for suite in current_suite.into_iter().chain(Suite::ALL) {
        let with_suite = |media: &'a Media| {
            let line = media.crypto.iter().find(|line| line.key.suite() == suite)?;
            Some((media, Some(line)))
        };
        if let Some(found) = audio_sections().find_map(with_suite) {
            return Ok(found);
        }
    }
    match plain() {
        _ if srtp_policy.is_required() => Err(OfferRejection::SrtpRequired),
        Some(media) => Ok((media, None)),
        None => Err(OfferRejection::NoCommonSuite),
    }
}

/// Selects the section and crypto line for our answer, and our key for that suite.
pub(super) fn select_for_answer<'a>(offer: &'a Sdp, local: &LocalMedia) -> Result<SelectedMedia<'a>, OfferRejection> {
    let last = previous_crypto(local);
    // Several lines mean that our last SDP was an offer, which does not show the suite that the peer chose.
    let current_suite = match last.as_slice() {
        [only] => Some(only.key.suite()),
        _ => None,
    };
    let (section, line) = select_crypto(offer, &local.srtp_policy, current_suite)?;
    let Some(line) = line else {
        let (srtp, webrtc) = (None, None);
        return Ok(SelectedMedia { section, srtp, webrtc });
    };
    let suite = line.key.suite();
    let generated = local.srtp_policy.keys().into_iter().flat_map(|keys| &keys.0);
    // Prefer the key in our last SDP: a new owner generates different keys, and ours must not change mid-call.
    let mut candidates = last.iter().map(|line| &line.key).chain(generated);
    let local_key = candidates.find(|key| key.suite() == suite);
    let ours = *local_key.ok_or(OfferRejection::NoCommonSuite)?;
    let answer = CryptoAttribute { tag: line.tag, key: ours, mki: 0 };
    let keys = SrtpKeys { ours, theirs: line.key, mki: line.mki };
    Ok(SelectedMedia { section, srtp: Some((answer, keys)), webrtc: None })
}

/// The keys negotiated by an answer to our offer; `None` for unencrypted audio.
pub(super) fn keys_from_answer(theirs: &Media, local: &LocalMedia) -> Result<Option<SrtpKeys>, OfferRejection> {
    let ours = previous_crypto(local);
    let find_keys = |match_tag: bool| {
        ours.iter().find_map(|offered| {
            let is_match = |line: &&CryptoAttribute| {
                line.key.suite() == offered.key.suite() && (line.tag == offered.tag || !match_tag)
            };
            let line = theirs.crypto.iter().find(is_match)?;
            Some(SrtpKeys { ours: offered.key, theirs: line.key, mki: line.mki })
        })
    };
    // Some phones renumber the tags.
    match find_keys(true).or_else(|| find_keys(false)) {
        Some(keys) => Ok(Some(keys)),
        None if local.srtp_policy.is_required() => Err(OfferRejection::SrtpRequired),
        None if theirs.is_savp() => Err(OfferRejection::NoCommonSuite),
        None => Ok(None),
    }
}

/// Adds our keys to an offer's section. A session negotiated without SRTP stays unencrypted, unless SRTP is required.
pub(super) fn with_offer_keys(mut ours: Media, local: &LocalMedia) -> Media {
    let Some(keys) = local.srtp_policy.keys() else {
        return ours;
    };
    let is_required = local.srtp_policy.is_required();
    match super::negotiate::last_audio(local) {
        Some(last) if !last.crypto.is_empty() => {
            (ours.protocol, ours.crypto) = (last.protocol, last.crypto);
        }
        Some(_) if !is_required => {}
        Some(_) | None => {
            let key_for = |suite: &Suite| keys.0.iter().find(|key| key.suite() == *suite);
            let lines = (1..).zip(OFFERED_SUITES.iter().filter_map(key_for));
            let lines = lines.map(|(tag, key)| CryptoAttribute { tag, key: *key, mki: 0 });
            ours.crypto = lines.collect();
            if is_required {
                ours.protocol = "RTP/SAVP".to_owned();
            }
        }
    }
    ours
}

/// The crypto attributes of our last SDP.
fn previous_crypto(local: &LocalMedia) -> Vec<CryptoAttribute> {
    if local.srtp_policy == SrtpPolicy::Off {
        return Vec::new();
    }
    let last = super::negotiate::last_audio(local);
    last.map_or_else(Vec::new, |last| last.crypto)
}

#[cfg(test)]
mod tests;
