//! Line-by-line SDP parser, with size limits.

use super::{CryptoAttribute, Direction, Media, Origin, Payload, Sdp, T38Params, WebRtcAttributes};
use crate::limits;
use crate::message::text::split_once;
use std::net::IpAddr;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("SDP line {line}: {reason}")]
pub struct SdpError {
    /// Line number, from 1.
    pub line: usize,
    pub reason: &'static str,
}

/// Session-level values that media sections inherit, and the section being read.
#[derive(Default)]
struct Reader<'t> {
    origin: Option<Origin>,
    address: Option<(Option<IpAddr>, bool)>,
    direction: Option<Direction>,
    ptime_ms: Option<u32>,
    webrtc: WebRtcAttributes,
    sections: Vec<Section<'t>>,
    /// The first reason for which a media section was rejected.
    first_error: Option<&'static str>,
}

struct Section<'t> {
    media: Media,
    address: Option<(Option<IpAddr>, bool)>,
    direction: Option<Direction>,
    maps: Vec<(u8, &'t str, u32)>,
    fmtps: Vec<(u8, &'t str)>,
}

/// Parses an SDP; unknown and malformed lines are ignored. A malformed media section counts as rejected, and is an
/// error only if no usable stream remains.
pub fn parse(text: &str) -> Result<Sdp, SdpError> {
    let mut reader = Reader::default();
    if text.len() > limits::SDP_BYTES_MAX {
        let reason = "too long";
        return Err(SdpError { line: 1, reason });
    }
    let mut line_number = 0;
    for (at, line) in lines(text).enumerate() {
        line_number = at + 1;
        let error = |reason| SdpError { line: line_number, reason };
        if line_number > limits::SDP_LINES_MAX {
            return Err(error("too many lines"));
        }
        if let Some((kind, value)) = split_once(line, b'=') {
            reader.parse_line(kind.trim_ascii_start(), value).map_err(error)?;
        }
    }
    reader.finish().map_err(|reason| SdpError { line: line_number, reason })
}

/// Parses only the `o=` line of an SDP that we generated.
pub(super) fn parse_origin(text: &str) -> Option<Origin> {
    parse_origin_line(lines(text).find_map(|line| line.strip_prefix("o="))?).ok()
}

/// Splits text into lines, without line endings.
fn lines(mut rest: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let text = Some(rest).filter(|rest| !rest.is_empty())?;
        let (mut line, next) = split_once(text, b'\n').unwrap_or((text, ""));
        rest = next;
        while let Some(shorter) = line.strip_suffix('\r') {
            line = shorter;
        }
        Some(line)
    })
}

fn before_slash(text: &str) -> &str {
    split_once(text, b'/').map_or(text, |(first, _)| first)
}

impl<'t> Reader<'t> {
    fn parse_line(&mut self, kind: &str, value: &'t str) -> Result<(), &'static str> {
        match kind {
            "o" => self.origin = parse_origin_line(value).ok(),
            "c" => {
                let address = parse_connection(value);
                match self.sections.last_mut() {
                    Some(section) => section.address = address.or(section.address),
                    None => self.address = address.or(self.address),
                }
            }
            "m" => {
                if self.sections.len() >= limits::SDP_MEDIA_MAX {
                    return Err("too many media sections");
                }
                self.sections.push(parse_section(value, &mut self.first_error));
            }
            "a" => self.parse_attribute(value),
            _ => {}
        }
        Ok(())
    }

    fn parse_attribute(&mut self, value: &'t str) {
        let (name, rest) = split_once(value, b':').unwrap_or((value, ""));
        let direction = Direction::parse(name.trim());
        let Some(section) = self.sections.last_mut() else {
            if direction.is_some() {
                self.direction = direction;
            } else if name == "ptime" {
                self.ptime_ms = rest.trim().parse().ok();
            } else {
                self.webrtc.parse_attribute(name, rest);
            }
            return;
        };
        if direction.is_some() {
            section.direction = direction;
            return;
        }
        match name {
            "ptime" => section.media.ptime_ms = rest.trim().parse().ok(),
            "rtpmap" => section.maps.extend(parse_rtpmap(rest)),
            "crypto" => section.media.crypto.extend(CryptoAttribute::parse(rest)),
            "fmtp" => {
                let (number, params) = split_once(rest.trim(), b' ').unwrap_or((rest.trim(), ""));
                section.fmtps.extend(number.parse().ok().map(|number| (number, params.trim())));
            }
            _ => {
                if let Some(fax) = &mut section.media.fax {
                    fax.parse_attribute(name.trim(), rest);
                }
                if let Some(webrtc) = &mut section.media.webrtc {
                    webrtc.parse_attribute(name.trim(), rest);
                }
            }
        }
    }

    fn finish(mut self) -> Result<Sdp, &'static str> {
        if self.origin.is_none() && self.sections.is_empty() {
            return Err("neither an o= nor an m= line");
        }
        let (address, direction, ptime_ms) = (self.address, self.direction, self.ptime_ms);
        let mut media = Vec::with_capacity(self.sections.len());
        for mut section in self.sections {
            if section.address.or(address).is_none() && section.media.port != 0 {
                self.first_error.get_or_insert("no c= line for a media section");
                section.media.port = 0;
            }
            media.push(section.finish(address, direction, ptime_ms));
        }
        for webrtc in media.iter_mut().filter_map(|media| media.webrtc.as_mut()) {
            webrtc.inherit(&self.webrtc);
        }
        let origin = self.origin.unwrap_or_else(|| Origin {
            user: "-".to_owned(),
            session: 0,
            version: 0,
            address: "0.0.0.0".to_owned(),
        });
        let sdp = Sdp { origin, media };
        match self.first_error {
            Some(error) if sdp.stream().is_none() => Err(error),
            _ => Ok(sdp),
        }
    }
}

impl Section<'_> {
    fn finish(
        self,
        address: Option<(Option<IpAddr>, bool)>,
        direction: Option<Direction>,
        ptime_ms: Option<u32>,
    ) -> Media {
        let mut media = self.media;
        let address = self.address.or(address);
        let (ip, hold) = address.unwrap_or((None, false));
        media.address = ip;
        media.direction = self.direction.or(direction).unwrap_or(Direction::SendRecv);
        // Browsers use an all-zero address as a placeholder for ICE, not to signal hold.
        if hold && media.webrtc.is_none() {
            // RFC 2543-style hold: the sender has no address to receive on.
            media.direction = Direction::from_flags(media.direction.sends(), false);
        }
        media.ptime_ms = media.ptime_ms.or(ptime_ms);
        if media.protocol.starts_with("RTP/") || media.webrtc.is_some() {
            let numbers =
                media.formats.iter().filter_map(|format| format.parse::<u8>().ok()).filter(|number| *number < 128);
            media.payloads = numbers.filter_map(|number| payload(number, &self.maps, &self.fmtps)).collect();
        }
        media
    }
}

fn payload(number: u8, maps: &[(u8, &str, u32)], fmtps: &[(u8, &str)]) -> Option<Payload> {
    let mapped = maps.iter().find(|(n, _, _)| *n == number);
    let (name, rate) = match (mapped, number) {
        (Some((_, name, rate)), _) => (*name, *rate),
        (None, 0) => ("PCMU", 8_000),
        (None, 8) => ("PCMA", 8_000),
        (None, 9) => ("G722", 8_000),
        (None, 18) => ("G729", 8_000),
        (None, _) => return None,
    };
    let fmtp = fmtps.iter().find(|(n, _)| *n == number).map(|(_, params)| (*params).to_owned());
    Some(Payload { number, name: name.to_owned(), rate, fmtp })
}

fn parse_origin_line(value: &str) -> Result<Origin, &'static str> {
    let mut tokens = value.split_ascii_whitespace();
    let mut next = || tokens.next().ok_or("malformed o= line");
    let user = next()?.to_owned();
    let (session, version) = (next()?, next()?);
    let (network, _family, address) = (next()?, next()?, next()?);
    if network != "IN" {
        return Err("network type is not IN");
    }
    // Some phones send session IDs and versions that overflow 64 bits. Defaulting to 0 is safe, because only our own
    // values need to be stable or increasing.
    Ok(Origin {
        user,
        session: session.parse().unwrap_or(0),
        version: version.parse().unwrap_or(0),
        address: address.to_owned(),
    })
}

/// The address, and whether it means hold.
fn parse_connection(value: &str) -> Option<(Option<IpAddr>, bool)> {
    let mut tokens = value.split_ascii_whitespace();
    let literal = |token: &str| before_slash(token).trim_matches(['[', ']']).parse::<IpAddr>().ok();
    let ip = tokens.clone().rev().find_map(literal);
    if ip.is_none() {
        // A host name.
        tokens.nth(2)?;
    }
    let hold = ip.is_some_and(|ip| ip.is_unspecified());
    Some((ip, hold))
}

fn parse_section<'t>(value: &'t str, error: &mut Option<&'static str>) -> Section<'t> {
    let mut tokens = value.split_ascii_whitespace();
    let kind = tokens.next().unwrap_or("application").to_ascii_lowercase();
    let mut port = tokens.next().and_then(|port| before_slash(port).parse::<u16>().ok());
    let protocol = tokens.next().unwrap_or("RTP/AVP");
    let mut profiles = ["RTP/AVP", "RTP/AVPF", "RTP/SAVP", "RTP/SAVPF"].into_iter();
    let protocol = profiles.find(|known| protocol.eq_ignore_ascii_case(known)).unwrap_or(protocol);
    let mut formats: Vec<String> = tokens.map(str::to_owned).collect();
    if formats.is_empty() {
        // Our answer echoes the section, and must be well formed (RFC 3264 §6).
        formats.push("0".to_owned());
        port = port.filter(|port| *port == 0);
    }
    if port.is_none() {
        error.get_or_insert("m= line without a valid port and format");
    }
    let has_t38 = formats.iter().any(|format| format.eq_ignore_ascii_case("t38"));
    let is_fax = kind == "image" && protocol.eq_ignore_ascii_case("udptl") && has_t38;
    Section {
        media: Media {
            kind,
            port: port.unwrap_or(0),
            protocol: protocol.to_owned(),
            formats,
            payloads: Vec::new(),
            address: None,
            direction: Direction::SendRecv,
            ptime_ms: None,
            fax: is_fax.then(T38Params::default),
            crypto: Vec::new(),
            webrtc: WebRtcAttributes::from_protocol(protocol),
        },
        address: None,
        direction: None,
        maps: Vec::new(),
        fmtps: Vec::new(),
    }
}

fn parse_rtpmap(value: &str) -> Option<(u8, &str, u32)> {
    let (number, encoding) = value.trim().split_once([' ', '\t'])?;
    let (name, rest) = split_once(encoding, b'/').unwrap_or((encoding, "8000"));
    let name = Some(name.trim()).filter(|name| !name.is_empty())?;
    Some((number.parse().ok()?, name, before_slash(rest).trim().parse().ok()?))
}
