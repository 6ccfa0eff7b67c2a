//! Keys for encrypted sound (SRTP) in session descriptions (SDES, RFC 4568).
//!
//! A line `a=crypto` has the key of the packets that its writer sends. Phones that insist on encryption
//! offer `RTP/SAVP`. Those for which it is optional write such lines beside `RTP/AVP` (RFC 8643), or offer
//! both transports, one section each. All of these are understood.
//!
//! Our key for a way of encryption stays as long as the leg: our last description has it. So whichever node
//! goes on with the leg finds it there.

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

/// The ways of encryption that we offer, the best first. A phone without the last one has none. More lines
/// would make the first message over UDP longer than networks carry in one piece.
const OFFERED: [Suite; 3] = [Suite::Gcm256, Suite::Gcm128, Suite::Counter80];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CryptoAttribute {
    /// Its number. An answer repeats that of the line it takes.
    pub tag: u32,
    /// The key of the writer's packets.
    pub key: MasterKey,
    /// Bytes in each of these packets that name the key.
    pub mki: u8,
}

impl CryptoAttribute {
    /// Reads the value of a line. `None` for one that we cannot use: another way of encryption, several
    /// keys, or terms beyond them.
    pub(super) fn parse(value: &str) -> Option<Self> {
        let mut words = value.split_ascii_whitespace();
        let tag = words.next()?.parse().ok()?;
        let suite = Suite::from_name(words.next()?)?;
        let (method, key) = words.next()?.split_once(':')?;
        // The size of a window is advice for the receiver (RFC 4568 §6.3.6).
        let fits = words.all(|term| term.starts_with("WSH="));
        if !fits || !method.eq_ignore_ascii_case("inline") || key.contains(';') {
            return None;
        }
        // Behind the key stand how many packets it is good for, and value and length of its name.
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

/// Our keys for a leg, one for each way of encryption.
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
    /// Encrypted, if the peer can do that.
    Wanted(LocalSrtpKeys),
    Required(LocalSrtpKeys),
}

impl SrtpPolicy {
    #[must_use]
    pub fn is_required(&self) -> bool {
        matches!(self, Self::Required(_))
    }

    /// From now on, sound that is encrypted may not go in the clear any more.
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

/// The section of an offer that is answered, and how its sound is encrypted.
pub(super) struct SelectedMedia<'a> {
    pub(super) section: &'a Media,
    /// Our line for the answer, and the keys of both sides.
    pub(super) srtp: Option<(CryptoAttribute, SrtpKeys)>,
    /// The way and the keys, if the peer is a browser.
    pub(super) web: Option<NegotiatedWebRtc>,
}

/// Checks whether we could answer an offer under these terms.
pub fn check_srtp_policy(offer: &str, protection: &SrtpPolicy) -> Result<(), NegotiateError> {
    let offer = super::parse(offer)?;
    // The sound of a browser is always encrypted.
    let is_browser = offer.audio().is_some_and(|audio| audio.web.is_some());
    if !is_browser {
        choose(&offer, protection, None)?;
    }
    Ok(())
}

/// Chooses the section of an offer that has the sound, and the best of its lines: that in force, if the
/// offer still has it.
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

/// The same for our answer, with our own key.
pub(super) fn select_for_answer<'a>(offer: &'a Sdp, local: &LocalMedia) -> Result<SelectedMedia<'a>, OfferRejection> {
    let last = last_lines(local);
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
    let mut own = last.iter().map(|line| &line.key).chain(drawn);
    let own = own.find(|key| key.suite() == suite);
    let ours = *own.ok_or(OfferRejection::NoCommonSuite)?;
    let answer = CryptoAttribute { tag: line.tag, key: ours, mki: 0 };
    let keys = SrtpKeys { ours, theirs: line.key, mki: line.mki };
    Ok(SelectedMedia { section, srtp: Some((answer, keys)), web: None })
}

/// The keys on which an answer to our offer has agreed; `None` = sound in the clear.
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
    // Some phones number their lines anew.
    match agreed(true).or_else(|| agreed(false)) {
        Some(keys) => Ok(Some(keys)),
        None if local.protection.is_required() => Err(OfferRejection::InTheClear),
        None if theirs.is_secured() => Err(OfferRejection::NoCommonSuite),
        None => Ok(None),
    }
}

/// Adds our keys to the section of an offer. A session that was agreed without any goes on so, unless that
/// is not allowed.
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

/// The lines in our last description.
fn last_lines(local: &LocalMedia) -> Vec<CryptoAttribute> {
    if local.protection == SrtpPolicy::Off {
        return Vec::new();
    }
    let last = super::negotiate::last_audio(local);
    last.map_or_else(Vec::new, |last| last.crypto)
}

#[cfg(test)]
mod tests;
