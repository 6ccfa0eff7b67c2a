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
    web: WebRtcAttributes,
    sections: Vec<Section<'t>>,
    /// The first reason for which a media section was rejected.
    fault: Option<&'static str>,
}

struct Section<'t> {
    media: Media,
    own_address: Option<(Option<IpAddr>, bool)>,
    own_direction: Option<Direction>,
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
    let mut last = 0;
    for (at, line) in lines(text).enumerate() {
        last = at + 1;
        let fault = |reason| SdpError { line: last, reason };
        if last > limits::SDP_LINES_MAX {
            return Err(fault("too many lines"));
        }
        if let Some((kind, value)) = split_once(line, b'=') {
            reader.line(kind.trim_ascii_start(), value).map_err(fault)?;
        }
    }
    reader.finish().map_err(|reason| SdpError { line: last, reason })
}

/// Parses only the `o=` line of an SDP that we generated.
pub(super) fn parse_origin(text: &str) -> Option<Origin> {
    origin(lines(text).find_map(|line| line.strip_prefix("o="))?).ok()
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
    fn line(&mut self, kind: &str, value: &'t str) -> Result<(), &'static str> {
        match kind {
            "o" => self.origin = origin(value).ok(),
            "c" => {
                let address = connection(value);
                match self.sections.last_mut() {
                    Some(section) => section.own_address = address.or(section.own_address),
                    None => self.address = address.or(self.address),
                }
            }
            "m" => {
                if self.sections.len() >= limits::SDP_MEDIA_MAX {
                    return Err("too many media sections");
                }
                self.sections.push(section(value, &mut self.fault));
            }
            "a" => self.attribute(value),
            _ => {}
        }
        Ok(())
    }

    fn attribute(&mut self, value: &'t str) {
        let (name, rest) = split_once(value, b':').unwrap_or((value, ""));
        let direction = Direction::parse(name.trim());
        let Some(section) = self.sections.last_mut() else {
            if direction.is_some() {
                self.direction = direction;
            } else if name == "ptime" {
                self.ptime_ms = rest.trim().parse().ok();
            } else {
                self.web.parse_attribute(name, rest);
            }
            return;
        };
        if direction.is_some() {
            section.own_direction = direction;
            return;
        }
        match name {
            "ptime" => section.media.ptime_ms = rest.trim().parse().ok(),
            "rtpmap" => section.maps.extend(rtpmap(rest)),
            "crypto" => section.media.crypto.extend(CryptoAttribute::parse(rest)),
            "fmtp" => {
                let (number, params) = split_once(rest.trim(), b' ').unwrap_or((rest.trim(), ""));
                section.fmtps.extend(number.parse().ok().map(|number| (number, params.trim())));
            }
            _ => {
                if let Some(fax) = &mut section.media.fax {
                    fax.parse_attribute(name.trim(), rest);
                }
                if let Some(web) = &mut section.media.web {
                    web.parse_attribute(name.trim(), rest);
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
            if section.own_address.or(address).is_none() && section.media.port != 0 {
                self.fault.get_or_insert("no c= line for a media section");
                section.media.port = 0;
            }
            media.push(section.finish(address, direction, ptime_ms));
        }
        for web in media.iter_mut().filter_map(|media| media.web.as_mut()) {
            web.inherit(&self.web);
        }
        let origin = self.origin.unwrap_or_else(|| Origin {
            user: "-".to_owned(),
            session: 0,
            version: 0,
            address: "0.0.0.0".to_owned(),
        });
        let sdp = Sdp { origin, media };
        match self.fault {
            Some(fault) if sdp.stream().is_none() => Err(fault),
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
        let address = self.own_address.or(address);
        let (ip, hold) = address.unwrap_or((None, false));
        media.address = ip;
        media.direction = self.own_direction.or(direction).unwrap_or(Direction::SendRecv);
        // Browsers use an all-zero address as a placeholder for ICE, not to signal hold.
        if hold && media.web.is_none() {
            // RFC 2543-style hold: the sender has no address to receive on.
            media.direction = Direction::from_flags(media.direction.sends(), false);
        }
        media.ptime_ms = media.ptime_ms.or(ptime_ms);
        if media.protocol.starts_with("RTP/") || media.web.is_some() {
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

fn origin(value: &str) -> Result<Origin, &'static str> {
    let mut words = value.split_ascii_whitespace();
    let mut next = || words.next().ok_or("malformed o= line");
    let user = next()?.to_owned();
    let (session, version) = (next()?, next()?);
    let (network, _family, address) = (next()?, next()?, next()?);
    if network != "IN" {
        return Err("network type is not IN");
    }
    // Some phones send values that overflow 64 bits. Only our own need to be stable or increasing.
    Ok(Origin {
        user,
        session: session.parse().unwrap_or(0),
        version: version.parse().unwrap_or(0),
        address: address.to_owned(),
    })
}

/// The address, and whether it means hold.
fn connection(value: &str) -> Option<(Option<IpAddr>, bool)> {
    let mut words = value.split_ascii_whitespace();
    let literal = |word: &str| before_slash(word).trim_matches(['[', ']']).parse::<IpAddr>().ok();
    let ip = words.clone().rev().find_map(literal);
    if ip.is_none() {
        // A host name.
        words.nth(2)?;
    }
    let hold = ip.is_some_and(|ip| ip.is_unspecified());
    Some((ip, hold))
}

fn section<'t>(value: &'t str, fault: &mut Option<&'static str>) -> Section<'t> {
    let mut words = value.split_ascii_whitespace();
    let kind = words.next().unwrap_or("application").to_ascii_lowercase();
    let mut port = words.next().and_then(|port| before_slash(port).parse::<u16>().ok());
    let protocol = words.next().unwrap_or("RTP/AVP");
    let mut profiles = ["RTP/AVP", "RTP/AVPF", "RTP/SAVP", "RTP/SAVPF"].into_iter();
    let protocol = profiles.find(|known| protocol.eq_ignore_ascii_case(known)).unwrap_or(protocol);
    let mut formats: Vec<String> = words.map(str::to_owned).collect();
    if formats.is_empty() {
        // Our answer echoes the section, and must be well formed (RFC 3264 §6).
        formats.push("0".to_owned());
        port = port.filter(|port| *port == 0);
    }
    if port.is_none() {
        fault.get_or_insert("m= line without a valid port and format");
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
            web: WebRtcAttributes::from_protocol(protocol),
        },
        own_address: None,
        own_direction: None,
        maps: Vec::new(),
        fmtps: Vec::new(),
    }
}

fn rtpmap(value: &str) -> Option<(u8, &str, u32)> {
    let (number, encoding) = value.trim().split_once([' ', '\t'])?;
    let (name, rest) = split_once(encoding, b'/').unwrap_or((encoding, "8000"));
    let name = Some(name.trim()).filter(|name| !name.is_empty())?;
    Some((number.parse().ok()?, name, before_slash(rest).trim().parse().ok()?))
}
