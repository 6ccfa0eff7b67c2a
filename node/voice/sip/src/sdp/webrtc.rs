//! WebRTC-specific SDP (JSEP, RFC 8829): ICE credentials (RFC 8839), the DTLS fingerprint (RFC 8122, RFC 8842),
//! rtcp-mux and BUNDLE (RFC 5761, RFC 9143).
//!
//! The browser always runs the connectivity checks and initiates the DTLS handshake. Its media address is learnt from
//! those, so the addresses in its SDP are ignored.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::crypto::SelectedMedia;
use super::{LocalMedia, Media, OfferRejection, Sdp};

/// The WebRTC `m=` line protocol (RFC 8829 §5.1.2).
const PROTOCOL: &str = "UDP/TLS/RTP/SAVPF";
/// Valid lengths of `ice-ufrag` and `ice-pwd` (RFC 8839 §5.4).
const UFRAG_LEN: RangeInclusive<usize> = 4..=256;
const PASSWORD_LEN: RangeInclusive<usize> = 22..=256;
/// Maximum length of a `mid`.
const MID_MAX: usize = 32;
/// Our `mid` if the browser has not assigned one.
const DEFAULT_MID: &str = "0";
/// Priority of our only candidate, a host candidate (RFC 8445 §5.1.2.1).
const PRIORITY: u32 = 2_130_706_431;

named_enum! {
    /// Which side initiates the DTLS handshake (RFC 4145 §4).
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum DtlsSetup {
        /// The SDP's author initiates.
        Active = "active",
        /// The peer initiates.
        Passive = "passive",
        /// The peer chooses.
        #[default]
        ActPass = "actpass",
    }
}

/// One side's WebRTC transport attributes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebRtcAttributes {
    /// `ice-ufrag`.
    #[serde(rename = "name")]
    pub ufrag: String,
    /// `ice-pwd`.
    pub password: String,
    /// SHA-256 fingerprint of the DTLS certificate.
    pub fingerprint: Option<[u8; 32]>,
    pub setup: DtlsSetup,
    /// The media section's identifier.
    pub mid: Option<String>,
    /// RTCP is multiplexed on the RTP port.
    pub rtcp_mux: bool,
}

/// Both sides of a WebRTC session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NegotiatedWebRtc {
    pub local: WebRtcAttributes,
    pub remote: WebRtcAttributes,
}

impl NegotiatedWebRtc {
    /// Whether the ICE credentials and the remote fingerprint are unchanged.
    #[must_use]
    pub fn has_same_transport(&self, other: &Self) -> bool {
        self.local.has_same_ice_credentials(&other.local)
            && self.remote.has_same_ice_credentials(&other.remote)
            && self.remote.fingerprint == other.remote.fingerprint
    }
}

impl WebRtcAttributes {
    /// Our side. The ICE credentials must be unguessable.
    #[must_use]
    pub fn new(ufrag: String, password: String, fingerprint: [u8; 32]) -> Self {
        Self { ufrag, password, fingerprint: Some(fingerprint), setup: DtlsSetup::ActPass, mid: None, rtcp_mux: true }
    }

    /// Whether the ICE credentials are the same; a change signals an ICE restart (RFC 8839 §4.4.1.1.1).
    #[must_use]
    pub fn has_same_ice_credentials(&self, other: &Self) -> bool {
        (&self.ufrag, &self.password) == (&other.ufrag, &other.password)
    }

    /// Empty attributes if the `m=` protocol is WebRTC's, otherwise `None`.
    pub(super) fn from_protocol(protocol: &str) -> Option<Self> {
        (protocol == PROTOCOL).then(Self::default)
    }

    /// Parses an attribute, ignoring unknown ones.
    pub(super) fn parse_attribute(&mut self, name: &str, value: &str) {
        let value = value.trim();
        match name {
            "ice-ufrag" => value.clone_into(&mut self.ufrag),
            "ice-pwd" => value.clone_into(&mut self.password),
            // There may be several, one per hash function.
            "fingerprint" => self.fingerprint = self.fingerprint.or_else(|| parse_fingerprint(value)),
            "setup" => {
                self.setup = DtlsSetup::from_name(value).unwrap_or_default();
            }
            "mid" => self.mid = Some(value.to_owned()),
            "rtcp-mux" => self.rtcp_mux = true,
            _ => {}
        }
    }

    /// Inherits session-level attributes that this section lacks (RFC 8839 §5.4, RFC 8122 §5).
    pub(super) fn inherit(&mut self, session_level: &Self) {
        if self.ufrag.is_empty() {
            self.ufrag.clone_from(&session_level.ufrag);
        }
        if self.password.is_empty() {
            self.password.clone_from(&session_level.password);
        }
        self.fingerprint = self.fingerprint.or(session_level.fingerprint);
        if self.setup == DtlsSetup::default() {
            self.setup = session_level.setup;
        }
    }

    /// Whether the attributes are complete, valid and supported.
    fn is_usable(&self) -> bool {
        let is_ice_string = |text: &str, length: &RangeInclusive<usize>| {
            let is_valid_char = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'+' || byte == b'/';
            length.contains(&text.len()) && text.bytes().all(is_valid_char)
        };
        let is_token = |mid: &String| {
            let is_valid_char = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
            (1..=MID_MAX).contains(&mid.len()) && mid.bytes().all(is_valid_char)
        };
        is_ice_string(&self.ufrag, &UFRAG_LEN)
            && is_ice_string(&self.password, &PASSWORD_LEN)
            && self.mid.as_ref().is_none_or(is_token)
            && self.fingerprint.is_some()
            && self.rtcp_mux
            // We are always the DTLS server.
            && self.setup != DtlsSetup::Passive
    }

    /// Writes the session-level attributes.
    pub(super) fn write_session_attributes(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mid = self.mid.as_deref().unwrap_or(DEFAULT_MID);
        write!(f, "a=group:BUNDLE {mid}\r\na=ice-lite\r\n")
    }

    /// Writes the media-level attributes. The section's address and port are our only candidate.
    pub(super) fn write_media_attributes(&self, media: &Media, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { ufrag, password, .. } = self;
        let mid = self.mid.as_deref().unwrap_or(DEFAULT_MID);
        write!(f, "a=mid:{mid}\r\na=rtcp-mux\r\n")?;
        write!(f, "a=ice-ufrag:{ufrag}\r\na=ice-pwd:{password}\r\n")?;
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

/// Parses a SHA-256 fingerprint: `sha-256 12:AB:…`.
fn parse_fingerprint(value: &str) -> Option<[u8; 32]> {
    let (hash, digits) = value.split_once(' ')?;
    let mut bytes = [0; 32];
    let mut pairs = digits.trim().split(':');
    for byte in &mut bytes {
        let pair = pairs.next().filter(|pair| pair.len() == 2)?;
        *byte = u8::from_str_radix(pair, 16).ok()?;
    }
    (hash.eq_ignore_ascii_case("sha-256") && pairs.next().is_none()).then_some(bytes)
}

/// The WebRTC attributes of an offer or answer; `None` for a plain SIP phone.
#[must_use]
pub fn parse_webrtc(sdp: &str) -> Option<WebRtcAttributes> {
    super::parse(sdp).ok()?.audio()?.webrtc.clone()
}

/// Negotiates the WebRTC transport; `None` for a plain SIP phone. Both sides must use WebRTC or neither, so that audio
/// is never encrypted on one side only.
pub(super) fn negotiate_webrtc(local: &LocalMedia, theirs: &Media) -> Result<Option<NegotiatedWebRtc>, OfferRejection> {
    match (&local.webrtc, &theirs.webrtc) {
        (None, None) => Ok(None),
        (Some(ours), Some(theirs)) if theirs.is_usable() => {
            Ok(Some(NegotiatedWebRtc { local: ours.clone(), remote: theirs.clone() }))
        }
        (Some(_), Some(_)) => Err(OfferRejection::IncompleteWebRtc),
        (Some(_), None) | (None, Some(_)) => Err(OfferRejection::NoAudio),
    }
}

/// Selects the section of a WebRTC offer to answer.
pub(super) fn select_webrtc_media<'a>(offer: &'a Sdp, local: &LocalMedia) -> Result<SelectedMedia<'a>, OfferRejection> {
    let section = offer.audio().ok_or(OfferRejection::NoAudio)?;
    Ok(SelectedMedia { section, srtp: None, webrtc: negotiate_webrtc(local, section)? })
}

/// Adds WebRTC attributes to our section if the far end is a browser. When answering `theirs`, we take the passive DTLS
/// role and echo its `mid`.
pub(super) fn with_webrtc(local: &LocalMedia, plain: Media, theirs: Option<&Media>) -> Media {
    let Some(ours) = &local.webrtc else {
        return plain;
    };
    let their_mid = theirs.and_then(|theirs| theirs.webrtc.as_ref()?.mid.clone());
    let webrtc = WebRtcAttributes {
        setup: match theirs {
            Some(_) => DtlsSetup::Passive,
            None => DtlsSetup::ActPass,
        },
        mid: their_mid.or_else(|| ours.mid.clone()),
        ..ours.clone()
    };
    Media { protocol: PROTOCOL.to_owned(), webrtc: Some(webrtc), ..plain }
}
