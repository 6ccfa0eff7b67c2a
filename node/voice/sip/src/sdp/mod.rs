//! Session descriptions (SDP, RFC 8866): parses and serialises the subset needed for voice and fax.
//!
//! The parser drops everything it does not interpret, and all outgoing SDP is generated from typed values. For
//! offer/answer see [`answer`].

mod crypto;
mod fax;
mod negotiate;
mod text;
mod webrtc;

pub use crypto::{CryptoAttribute, LocalSrtpKeys, SrtpPolicy, check_srtp_policy};
pub use fax::{ErrorCorrection, RateManagement, T38Params};
pub use negotiate::{
    LocalMedia, NegotiateError, NegotiatedMedia, OfferRejection, accept_answer, answer, codec_of, is_telephone_event,
    offer, rollback_sdp,
};
pub use strowger_types::codec::Codec;
pub use text::{SdpError, parse};
pub use webrtc::{DtlsSetup, NegotiatedWebRtc, WebRtcAttributes, parse_webrtc};

use std::fmt;
use std::net::IpAddr;

use strowger_types::named_enum;

named_enum! {
    /// Media direction, from the perspective of the SDP's author (RFC 8866 §6.7).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
    pub enum Direction {
        SendRecv = "sendrecv",
        SendOnly = "sendonly",
        RecvOnly = "recvonly",
        Inactive = "inactive",
    }
}

impl Direction {
    /// Parses a direction attribute, case-insensitively.
    fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|direction| direction.as_str().eq_ignore_ascii_case(name))
    }

    #[must_use]
    pub fn sends(self) -> bool {
        matches!(self, Self::SendRecv | Self::SendOnly)
    }

    #[must_use]
    pub fn receives(self) -> bool {
        matches!(self, Self::SendRecv | Self::RecvOnly)
    }

    #[must_use]
    pub fn from_flags(sends: bool, receives: bool) -> Self {
        match (sends, receives) {
            (true, true) => Self::SendRecv,
            (true, false) => Self::SendOnly,
            (false, true) => Self::RecvOnly,
            (false, false) => Self::Inactive,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Payload {
    pub number: u8,
    /// Encoding name, from `rtpmap` or the static assignment of RFC 3551.
    pub name: String,
    pub rate: u32,
    /// `fmtp` parameters.
    pub fmtp: Option<String>,
}

/// One `m=` section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Media {
    /// `audio`, `video` …
    pub kind: String,
    /// 0 rejects or removes the stream.
    pub port: u16,
    /// Transport: `RTP/AVP`, `RTP/SAVP` for SRTP, or a WebRTC profile.
    pub protocol: String,
    /// Formats as written.
    pub formats: Vec<String>,
    /// The formats that are RTP payload types with a known encoding.
    pub payloads: Vec<Payload>,
    /// Media-level or session-level connection address; `None` for a host name.
    pub address: Option<IpAddr>,
    /// Direction; `c=0.0.0.0` already counts as hold.
    pub direction: Direction,
    pub ptime_ms: Option<u32>,
    /// T.38 parameters, for a T.38 over UDPTL section.
    pub fax: Option<T38Params>,
    /// SDES keys with supported crypto suites.
    pub crypto: Vec<CryptoAttribute>,
    /// ICE and DTLS attributes, for a WebRTC section.
    pub webrtc: Option<WebRtcAttributes>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    pub user: String,
    pub session: u64,
    /// Incremented on every change.
    pub version: u64,
    pub address: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sdp {
    pub origin: Origin,
    /// `m=` sections in order.
    pub media: Vec<Media>,
}

impl Sdp {
    /// The first audio section that is not rejected.
    #[must_use]
    pub fn audio(&self) -> Option<&Media> {
        self.media.iter().find(|media| media.is_active_audio())
    }

    /// The first fax section that is not rejected. `None` if there is also audio, which takes precedence.
    #[must_use]
    pub fn fax(&self) -> Option<&Media> {
        let is_fax = |media: &&Media| media.fax.is_some() && media.port != 0;
        let fax = self.media.iter().find(is_fax);
        fax.filter(|_| self.audio().is_none())
    }

    /// The active section: audio, or else fax.
    #[must_use]
    pub fn stream(&self) -> Option<&Media> {
        self.audio().or_else(|| self.fax())
    }
}

impl Media {
    fn is_active_audio(&self) -> bool {
        self.is_audio() && self.port != 0
    }

    /// True for audio over RTP.
    #[must_use]
    pub fn is_audio(&self) -> bool {
        let is_rtp =
            matches!(self.protocol.as_str(), "RTP/AVP" | "RTP/AVPF") || self.is_savp() || self.webrtc.is_some();
        self.kind == "audio" && is_rtp
    }

    /// Whether the profile mandates SRTP with SDES keys. `RTP/AVP` may carry optional keys too, and WebRTC negotiates
    /// keys differently.
    #[must_use]
    pub fn is_savp(&self) -> bool {
        matches!(self.protocol.as_str(), "RTP/SAVP" | "RTP/SAVPF")
    }
}

impl fmt::Display for Sdp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Origin { user, session, version, address } = &self.origin;
        let family = |address: &str| if address.contains(':') { "IP6" } else { "IP4" };
        write!(f, "v=0\r\no={user} {session} {version} IN {} {address}\r\n", family(address))?;
        // Also write the media address at session level, for phones that read only that.
        let session_address = self.stream().and_then(|stream| stream.address);
        let session_address = session_address.map_or_else(|| address.clone(), |ip| ip.to_string());
        write!(f, "s=-\r\nc=IN {} {session_address}\r\nt=0 0\r\n", family(&session_address))?;
        if let Some(webrtc) = self.audio().and_then(|audio| audio.webrtc.as_ref()) {
            webrtc.write_session_attributes(f)?;
        }
        for media in &self.media {
            write!(f, "m={} {} {}", media.kind, media.port, media.protocol)?;
            for format in &media.formats {
                write!(f, " {format}")?;
            }
            f.write_str("\r\n")?;
            if media.port == 0 {
                continue;
            }
            if let Some(ip) = media.address
                && ip.to_string() != session_address
            {
                let ip = ip.to_string();
                write!(f, "c=IN {} {ip}\r\n", family(&ip))?;
            }
            if let Some(fax) = &media.fax {
                write!(f, "{fax}")?;
                continue;
            }
            for payload in &media.payloads {
                let Payload { number, name, rate, fmtp } = payload;
                // Opus always declares two channels, whatever is sent (RFC 7587 §7).
                let channels = if name == "opus" { "/2" } else { "" };
                write!(f, "a=rtpmap:{number} {name}/{rate}{channels}\r\n")?;
                if let Some(fmtp) = fmtp {
                    write!(f, "a=fmtp:{number} {fmtp}\r\n")?;
                }
            }
            for crypto in &media.crypto {
                write!(f, "{crypto}")?;
            }
            if let Some(ptime) = media.ptime_ms {
                write!(f, "a=ptime:{ptime}\r\n")?;
            }
            write!(f, "a={}\r\n", media.direction.as_str())?;
            if let Some(webrtc) = &media.webrtc {
                webrtc.write_media_attributes(media, f)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod webrtc_tests;
