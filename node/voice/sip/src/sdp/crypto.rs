//! SRTP key exchange in SDP (SDES, RFC 4568).
//!
//! An `a=crypto` line carries the key for the packets that its author sends. Phones that require encryption offer
//! `RTP/SAVP`. Those for which it is optional add such lines to `RTP/AVP` (RFC 8643), or offer one section per profile.
//! All three are supported.
//!
//! Our key for a suite is fixed for the lifetime of the leg. It is read back from our last SDP, so any node that takes
//! over the leg has it.

use std::fmt;

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use strowger_types::srtp::{KEY_BYTES_MAX, MasterKey, SrtpKeys, Suite};

use super::{LocalMedia, Media, NegotiateError, NegotiatedWebRtc, OfferRejection, Sdp};

/// Some phones leave out the padding.
static BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The suites we offer, in order of preference. Every SRTP phone supports the last. More lines would make the initial
/// INVITE fragment over UDP.
const OFFERED: [Suite; 3] = [Suite::Gcm256, Suite::Gcm128, Suite::Counter80];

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
        let mut words = value.split_ascii_whitespace();
        let tag = words.next()?.parse().ok()?;
        let suite = Suite::from_name(words.next()?)?;
        let (method, key) = words.next()?.split_once(':')?;
        // The window size hint is only advisory (RFC 4568 §6.3.6).
        let fits = words.all(|term| term.starts_with("WSH="));
        if !fits || !method.eq_ignore_ascii_case("inline") || key.contains(';') {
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
    pub fn draw() -> Self {
        let draw = |suite: Suite| {
            let bytes: [u8; KEY_BYTES_MAX] = rand::random();
            MasterKey::new(suite, bytes.get(..suite.key_bytes())?)
        };
        Self(Suite::ALL.into_iter().filter_map(draw).collect())
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum SrtpPolicy {
    #[default]
    Off,
    /// Use SRTP if the peer supports it.
    Wanted(LocalSrtpKeys),
    Required(LocalSrtpKeys),
}

impl SrtpPolicy {
    #[must_use]
    pub fn is_required(&self) -> bool {
        matches!(self, Self::Required(_))
    }

    /// Makes optional SRTP mandatory, to prevent a downgrade to cleartext.
    pub fn require(&mut self) {
        if let Self::Wanted(keys) = self {
            *self = Self::Required(std::mem::take(keys));
        }
    }

    fn keys(&self) -> Option<&LocalSrtpKeys> {
        match self {
            Self::Off => None,
            Self::Wanted(keys) | Self::Required(keys) => Some(keys),
        }
    }
}

/// The offered section to answer, and its encryption.
pub(super) struct SelectedMedia<'a> {
    pub(super) section: &'a Media,
    /// Our `a=crypto` line for the answer, and both sides' keys.
    pub(super) srtp: Option<(CryptoAttribute, SrtpKeys)>,
    /// ICE and DTLS parameters, if the peer is a browser.
    pub(super) web: Option<NegotiatedWebRtc>,
}

/// Checks whether an offer is acceptable under this SRTP policy.
pub fn check_srtp_policy(offer: &str, protection: &SrtpPolicy) -> Result<(), NegotiateError> {
    let offer = super::parse(offer)?;
    // WebRTC audio is always encrypted.
    let is_browser = offer.audio().is_some_and(|audio| audio.web.is_some());
    if !is_browser {
        choose(&offer, protection, None)?;
    }
    Ok(())
}

/// Selects an offer's audio section and its best crypto line, preferring the suite currently in use.
fn choose<'a>(
    offer: &'a Sdp,
    protection: &SrtpPolicy,
    in_force: Option<Suite>,
) -> Result<(&'a Media, Option<&'a CryptoAttribute>), OfferRejection> {
    let sound = || {
        let sections = offer.media.iter();
        sections.filter(|media| media.is_audio() && media.port != 0 && media.web.is_none())
    };
    if sound().next().is_none() {
        return Err(OfferRejection::NoAudio);
    }
    let plain = || sound().find(|media| !media.is_secured());
    if *protection == SrtpPolicy::Off {
        return plain().map(|media| (media, None)).ok_or(OfferRejection::Encrypted);
    }
    for suite in in_force.into_iter().chain(Suite::ALL) {
        let with_it = |media: &'a Media| {
            let line = media.crypto.iter().find(|line| line.key.suite() == suite)?;
            Some((media, Some(line)))
        };
        if let Some(found) = sound().find_map(with_it) {
            return Ok(found);
        }
    }
    match plain() {
        _ if protection.is_required() => Err(OfferRejection::InTheClear),
        Some(media) => Ok((media, None)),
        None => Err(OfferRejection::NoCommonSuite),
    }
}

/// Selects the section and crypto line for our answer, and our key for that suite.
pub(super) fn select_for_answer<'a>(offer: &'a Sdp, local: &LocalMedia) -> Result<SelectedMedia<'a>, OfferRejection> {
    let last = last_lines(local);
    // Several lines mean that our last SDP was an offer, which does not show the suite that the peer chose.
    let in_force = match last.as_slice() {
        [only] => Some(only.key.suite()),
        _ => None,
    };
    let (section, line) = choose(offer, &local.protection, in_force)?;
    let Some(line) = line else {
        let (srtp, web) = (None, None);
        return Ok(SelectedMedia { section, srtp, web });
    };
    let suite = line.key.suite();
    let drawn = local.protection.keys().into_iter().flat_map(|keys| &keys.0);
    // Prefer the key in our last SDP: a new owner generates different keys, and ours must not change mid-call.
    let mut own = last.iter().map(|line| &line.key).chain(drawn);
    let own = own.find(|key| key.suite() == suite);
    let ours = *own.ok_or(OfferRejection::NoCommonSuite)?;
    let answer = CryptoAttribute { tag: line.tag, key: ours, mki: 0 };
    let keys = SrtpKeys { ours, theirs: line.key, mki: line.mki };
    Ok(SelectedMedia { section, srtp: Some((answer, keys)), web: None })
}

/// The keys negotiated by an answer to our offer; `None` for unencrypted audio.
pub(super) fn keys_from_answer(theirs: &Media, local: &LocalMedia) -> Result<Option<SrtpKeys>, OfferRejection> {
    let ours = last_lines(local);
    let agreed = |has_tag: bool| {
        ours.iter().find_map(|own| {
            let fits =
                |line: &&CryptoAttribute| line.key.suite() == own.key.suite() && (line.tag == own.tag || !has_tag);
            let line = theirs.crypto.iter().find(fits)?;
            Some(SrtpKeys { ours: own.key, theirs: line.key, mki: line.mki })
        })
    };
    // Some phones renumber the tags.
    match agreed(true).or_else(|| agreed(false)) {
        Some(keys) => Ok(Some(keys)),
        None if local.protection.is_required() => Err(OfferRejection::InTheClear),
        None if theirs.is_secured() => Err(OfferRejection::NoCommonSuite),
        None => Ok(None),
    }
}

/// Adds our keys to an offer's section. A session negotiated without SRTP stays unencrypted, unless SRTP is required.
pub(super) fn with_offer_keys(mut ours: Media, local: &LocalMedia) -> Media {
    let Some(keys) = local.protection.keys() else {
        return ours;
    };
    let is_required = local.protection.is_required();
    match super::negotiate::last_audio(local) {
        Some(last) if !last.crypto.is_empty() => {
            (ours.protocol, ours.crypto) = (last.protocol, last.crypto);
        }
        Some(_) if !is_required => {}
        Some(_) | None => {
            let of = |suite: &Suite| keys.0.iter().find(|key| key.suite() == *suite);
            let lines = (1..).zip(OFFERED.iter().filter_map(of));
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
fn last_lines(local: &LocalMedia) -> Vec<CryptoAttribute> {
    if local.protection == SrtpPolicy::Off {
        return Vec::new();
    }
    let last = super::negotiate::last_audio(local);
    last.map_or_else(Vec::new, |last| last.crypto)
}

#[cfg(test)]
mod tests;
