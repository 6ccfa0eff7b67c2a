//! The part of a description that only browsers have (JSEP, RFC 8829): credentials for the checks of the
//! way (ICE, RFC 8839), the certificate of the handshake (RFC 8122, RFC 8842), and everything on one port
//! (RFC 5761, RFC 9143).
//!
//! The browser always checks the way and begins the handshake. Where its sound comes from is learnt then,
//! so the addresses in its description mean nothing here.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::crypto::SelectedMedia;
use super::{LocalMedia, Media, OfferRejection, Sdp};

/// The protocol of browsers in an `m=` line (RFC 8829 §5.1.2).
const PROTOCOL: &str = "UDP/TLS/RTP/SAVPF";
/// Letters of a name and of a password in checks, at least and at most (RFC 8839 §5.4).
const NAME: RangeInclusive<usize> = 4..=256;
const PASSWORD: RangeInclusive<usize> = 22..=256;
/// Longest name of a section.
const MID_MAX: usize = 32;
/// The name of our section if the browser has not given it one.
const MID: &str = "0";
/// The priority of our only candidate: a host's own address (RFC 8445 §5.1.2.1).
const PRIORITY: u32 = 2_130_706_431;

named_enum! {
    /// Which side begins the handshake (RFC 4145 §4).
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum DtlsSetup {
        /// The one that writes this.
        Active = "active",
        /// The other one.
        Passive = "passive",
        /// Either, as the other one chooses.
        #[default]
        ActPass = "actpass",
    }
}

/// One side of a session with a browser.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebRtcAttributes {
    /// Its name in checks (`ice-ufrag`).
    pub name: String,
    /// Its password in checks (`ice-pwd`).
    pub password: String,
    /// SHA-256 of its certificate.
    pub fingerprint: Option<[u8; 32]>,
    /// Whether it begins the handshake.
    pub setup: DtlsSetup,
    /// The name of the section (`mid`).
    pub mid: Option<String>,
    /// Reports come at the port of the sound.
    pub rtcp_mux: bool,
}

/// Both sides of a session with a browser.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NegotiatedWebRtc {
    pub ours: WebRtcAttributes,
    pub theirs: WebRtcAttributes,
}

impl NegotiatedWebRtc {
    /// True if the way and the keys stay as they are.
    #[must_use]
    pub fn has_same_transport(&self, other: &Self) -> bool {
        self.ours.has_same_ice_credentials(&other.ours)
            && self.theirs.has_same_ice_credentials(&other.theirs)
            && self.theirs.fingerprint == other.theirs.fingerprint
    }
}

impl WebRtcAttributes {
    /// Our side, with a name and password for checks that nobody can guess.
    #[must_use]
    pub fn new(name: String, password: String, fingerprint: [u8; 32]) -> Self {
        Self { name, password, fingerprint: Some(fingerprint), setup: DtlsSetup::ActPass, mid: None, rtcp_mux: true }
    }

    /// True if checks go on with the same credentials. Others mean that the browser seeks another way (RFC 8839
    /// §4.4.1.1.1).
    #[must_use]
    pub fn has_same_ice_credentials(&self, other: &Self) -> bool {
        (&self.name, &self.password) == (&other.name, &other.password)
    }

    /// The section's part for a protocol; `None` unless browsers use it.
    pub(super) fn from_protocol(protocol: &str) -> Option<Self> {
        (protocol == PROTOCOL).then(Self::default)
    }

    /// Takes in an attribute. Others are dropped.
    pub(super) fn parse_attribute(&mut self, name: &str, value: &str) {
        let value = value.trim();
        match name {
            "ice-ufrag" => value.clone_into(&mut self.name),
            "ice-pwd" => value.clone_into(&mut self.password),
            // There may be several, each with another hash.
            "fingerprint" => self.fingerprint = self.fingerprint.or_else(|| sha256(value)),
            "setup" => {
                self.setup = DtlsSetup::from_name(value).unwrap_or_default();
            }
            "mid" => self.mid = Some(value.to_owned()),
            "rtcp-mux" => self.rtcp_mux = true,
            _ => {}
        }
    }

    /// Takes over what the whole description says and this section does not (RFC 8839 §5.4, RFC 8122 §5).
    pub(super) fn inherit(&mut self, common: &Self) {
        if self.name.is_empty() {
            self.name.clone_from(&common.name);
        }
        if self.password.is_empty() {
            self.password.clone_from(&common.password);
        }
        self.fingerprint = self.fingerprint.or(common.fingerprint);
        if self.setup == DtlsSetup::default() {
            self.setup = common.setup;
        }
    }

    /// True if a browser can have written it, and we can work with it.
    fn is_whole(&self) -> bool {
        let fits = |text: &str, length: &RangeInclusive<usize>| {
            let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'+' || byte == b'/';
            length.contains(&text.len()) && text.bytes().all(is_letter)
        };
        let is_token = |mid: &String| {
            let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
            (1..=MID_MAX).contains(&mid.len()) && mid.bytes().all(is_letter)
        };
        fits(&self.name, &NAME)
            && fits(&self.password, &PASSWORD)
            && self.mid.as_ref().is_none_or(is_token)
            && self.fingerprint.is_some()
            && self.rtcp_mux
            // We never begin the handshake.
            && self.setup != DtlsSetup::Passive
    }

    /// The lines before all sections.
    pub(super) fn write_session_attributes(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mid = self.mid.as_deref().unwrap_or(MID);
        write!(f, "a=group:BUNDLE {mid}\r\na=ice-lite\r\n")
    }

    /// The lines of the section. Its address and port are the only place where we take sound.
    pub(super) fn write_media_attributes(&self, media: &Media, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, password, .. } = self;
        let mid = self.mid.as_deref().unwrap_or(MID);
        write!(f, "a=mid:{mid}\r\na=rtcp-mux\r\n")?;
        write!(f, "a=ice-ufrag:{name}\r\na=ice-pwd:{password}\r\n")?;
        if let Some(fingerprint) = &self.fingerprint {
            let pairs = fingerprint.map(|byte| format!("{byte:02X}"));
            write!(f, "a=fingerprint:sha-256 {}\r\n", pairs.join(":"))?;
        }
        write!(f, "a=setup:{}\r\n", self.setup.as_str())?;
        if let Some(ip) = media.address {
            let port = media.port;
            write!(f, "a=candidate:1 1 UDP {PRIORITY} {ip} {port} typ host\r\n")?;
            f.write_str("a=end-of-candidates\r\n")?;
        }
        Ok(())
    }
}

/// The hash of a certificate, if it is SHA-256: `sha-256 12:AB:…`.
fn sha256(value: &str) -> Option<[u8; 32]> {
    let (hash, digits) = value.split_once(' ')?;
    let mut bytes = [0; 32];
    let mut pairs = digits.trim().split(':');
    for byte in &mut bytes {
        let pair = pairs.next().filter(|pair| pair.len() == 2)?;
        *byte = u8::from_str_radix(pair, 16).ok()?;
    }
    (hash.eq_ignore_ascii_case("sha-256") && pairs.next().is_none()).then_some(bytes)
}

/// The browser's side of an offer or answer; `None` if it is of another phone.
#[must_use]
pub fn parse_webrtc(sdp: &str) -> Option<WebRtcAttributes> {
    super::parse(sdp).ok()?.audio()?.web.clone()
}

/// Both sides of a session with a browser, `None` for another phone. Each side must be one: sound is never
/// sealed by one side only.
pub(super) fn negotiate_webrtc(local: &LocalMedia, theirs: &Media) -> Result<Option<NegotiatedWebRtc>, OfferRejection> {
    match (&local.web, &theirs.web) {
        (None, None) => Ok(None),
        (Some(ours), Some(theirs)) if theirs.is_whole() => {
            Ok(Some(NegotiatedWebRtc { ours: ours.clone(), theirs: theirs.clone() }))
        }
        (Some(_), Some(_)) => Err(OfferRejection::NotWhole),
        (Some(_), None) | (None, Some(_)) => Err(OfferRejection::NoAudio),
    }
}

/// The section of a browser's offer that is answered.
pub(super) fn select_webrtc_media<'a>(offer: &'a Sdp, local: &LocalMedia) -> Result<SelectedMedia<'a>, OfferRejection> {
    let section = offer.audio().ok_or(OfferRejection::NoAudio)?;
    Ok(SelectedMedia { section, srtp: None, web: negotiate_webrtc(local, section)? })
}

/// Makes a section of ours one for a browser, if the far end is one. In an answer to `theirs` the browser
/// begins the handshake, and our section has the name of its own.
pub(super) fn with_webrtc(local: &LocalMedia, plain: Media, theirs: Option<&Media>) -> Media {
    let Some(ours) = &local.web else {
        return plain;
    };
    let their_mid = theirs.and_then(|theirs| theirs.web.as_ref()?.mid.clone());
    let web = WebRtcAttributes {
        setup: match theirs {
            Some(_) => DtlsSetup::Passive,
            None => DtlsSetup::ActPass,
        },
        mid: their_mid.or_else(|| ours.mid.clone()),
        ..ours.clone()
    };
    Media { protocol: PROTOCOL.to_owned(), web: Some(web), ..plain }
}
