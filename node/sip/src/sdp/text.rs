//! Reads an SDP line by line, within limits.

use super::{Crypto, Direction, Fax, Media, Origin, Payload, Sdp, WebRtc};
use crate::limits;
use std::net::IpAddr;

/// The reason why an SDP cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("SDP line {line}: {reason}")]
pub struct SdpError {
    /// Line number, from 1.
    pub line: usize,
    /// The fault.
    pub reason: &'static str,
}

/// Session-level values that media sections inherit, and the section being read.
struct Reader<'t> {
    origin: Option<Origin>,
    address: Option<(Option<IpAddr>, bool)>,
    direction: Option<Direction>,
    ptime_ms: Option<u32>,
    web: WebRtc,
    sections: Vec<Section<'t>>,
}

struct Section<'t> {
    media: Media,
    own_address: Option<(Option<IpAddr>, bool)>,
    own_direction: Option<Direction>,
    maps: Vec<(u8, &'t str, u32)>,
    fmtps: Vec<(u8, &'t str)>,
}

/// Reads an SDP; unknown lines and attributes are ignored.
///
/// # Errors
/// [`SdpError`] with the line and the fault.
pub fn parse(text: &str) -> Result<Sdp, SdpError> {
    let mut reader = Reader {
        origin: None,
        address: None,
        direction: None,
        ptime_ms: None,
        web: WebRtc::default(),
        sections: Vec::new(),
    };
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
        if line.is_empty() {
            continue;
        }
        let (kind, value) = cut(line, b'=').ok_or(fault("not a type=value line"))?;
        if last == 1 && (kind, value.trim()) != ("v", "0") {
            return Err(fault("does not begin with v=0"));
        }
        reader.line(kind, value).map_err(fault)?;
    }
    reader
        .finish()
        .map_err(|reason| SdpError { line: last, reason })
}

/// The `o=` line of an SDP that we have written, without reading the rest.
pub(super) fn origin_of(text: &str) -> Option<Origin> {
    origin(lines(text).find_map(|line| line.strip_prefix("o="))?).ok()
}

/// The lines of a text, without their ends.
fn lines(mut rest: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let text = Some(rest).filter(|rest| !rest.is_empty())?;
        let (mut line, next) = cut(text, b'\n').unwrap_or((text, ""));
        rest = next;
        while let Some(shorter) = line.strip_suffix('\r') {
            line = shorter;
        }
        Some(line)
    })
}

/// The parts before and behind the first such ASCII character. In texts as short as these, that is several
/// times quicker than `split_once`.
fn cut(text: &str, separator: u8) -> Option<(&str, &str)> {
    let at = text.bytes().position(|byte| byte == separator)?;
    text.get(..at).zip(text.get(at + 1..))
}

/// The part before the first slash.
fn before_slash(text: &str) -> &str {
    cut(text, b'/').map_or(text, |(first, _)| first)
}

impl<'t> Reader<'t> {
    fn line(&mut self, kind: &str, value: &'t str) -> Result<(), &'static str> {
        match kind {
            "o" => self.origin = Some(origin(value)?),
            "c" => {
                let address = Some(connection(value)?);
                match self.sections.last_mut() {
                    Some(section) => section.own_address = address,
                    None => self.address = address,
                }
            }
            "m" => {
                if self.sections.len() >= limits::SDP_MEDIA_MAX {
                    return Err("too many media sections");
                }
                self.sections.push(section(value)?);
            }
            "a" => self.attribute(value)?,
            _ if kind.len() != 1 => return Err("not a type=value line"),
            _ => {}
        }
        Ok(())
    }

    fn attribute(&mut self, value: &'t str) -> Result<(), &'static str> {
        let (name, rest) = cut(value, b':').unwrap_or((value, ""));
        let direction = Direction::from_name(name.trim());
        let Some(section) = self.sections.last_mut() else {
            if direction.is_some() {
                self.direction = direction;
            } else if name == "ptime" {
                self.ptime_ms = rest.trim().parse().ok();
            } else {
                self.web.read(name, rest);
            }
            return Ok(());
        };
        if direction.is_some() {
            section.own_direction = direction;
            return Ok(());
        }
        match name {
            "ptime" => section.media.ptime_ms = rest.trim().parse().ok(),
            "rtpmap" => section.maps.push(rtpmap(rest)?),
            "crypto" => section.media.crypto.extend(Crypto::read(rest)),
            "fmtp" => {
                let (number, params) = cut(rest.trim(), b' ').unwrap_or((rest.trim(), ""));
                let number = number.parse().map_err(|_| "malformed fmtp")?;
                section.fmtps.push((number, params.trim()));
            }
            _ => {
                if let Some(fax) = &mut section.media.fax {
                    fax.read(name.trim(), rest);
                }
                if let Some(web) = &mut section.media.web {
                    web.read(name.trim(), rest);
                }
            }
        }
        Ok(())
    }

    fn finish(self) -> Result<Sdp, &'static str> {
        let origin = self.origin.ok_or("no o= line")?;
        let (address, direction, ptime_ms) = (self.address, self.direction, self.ptime_ms);
        let mut media = self
            .sections
            .into_iter()
            .map(|section| section.finish(address, direction, ptime_ms))
            .collect::<Result<Vec<Media>, _>>()?;
        for web in media.iter_mut().filter_map(|media| media.web.as_mut()) {
            web.inherit(&self.web);
        }
        Ok(Sdp { origin, media })
    }
}

impl Section<'_> {
    fn finish(
        self,
        address: Option<(Option<IpAddr>, bool)>,
        direction: Option<Direction>,
        ptime_ms: Option<u32>,
    ) -> Result<Media, &'static str> {
        let mut media = self.media;
        let address = self.own_address.or(address);
        if address.is_none() && media.port != 0 {
            return Err("no c= line for a media section");
        }
        let (ip, hold) = address.unwrap_or((None, false));
        media.address = ip;
        media.direction = self
            .own_direction
            .or(direction)
            .unwrap_or(Direction::SendRecv);
        if hold && media.web.is_none() {
            // This is the hold of RFC 2543: the writer has no address to receive at.
            media.direction = Direction::of(media.direction.sends(), false);
        }
        media.ptime_ms = media.ptime_ms.or(ptime_ms);
        if media.protocol.starts_with("RTP/") || media.web.is_some() {
            let numbers = media
                .formats
                .iter()
                .filter_map(|format| format.parse().ok());
            media.payloads = numbers
                .filter_map(|number| payload(number, &self.maps, &self.fmtps))
                .collect();
        }
        Ok(media)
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
    let fmtp = fmtps
        .iter()
        .find(|(n, _)| *n == number)
        .map(|(_, params)| (*params).to_owned());
    Some(Payload {
        number,
        name: name.to_owned(),
        rate,
        fmtp,
    })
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
    // Some phones write numbers beyond 64 bits here. Only our own numbers must be equal or grow.
    Ok(Origin {
        user,
        session: session.parse().unwrap_or(0),
        version: version.parse().unwrap_or(0),
        address: address.to_owned(),
    })
}

/// The address, and whether it means hold.
fn connection(value: &str) -> Result<(Option<IpAddr>, bool), &'static str> {
    let mut words = value.split_ascii_whitespace();
    let (Some("IN"), Some("IP4" | "IP6"), Some(address)) =
        (words.next(), words.next(), words.next())
    else {
        return Err("malformed c= line");
    };
    let ip: Option<IpAddr> = before_slash(address).parse().ok();
    let hold = ip.is_some_and(|ip| ip.is_unspecified());
    Ok((ip, hold))
}

fn section(value: &str) -> Result<Section<'_>, &'static str> {
    let mut words = value.split_ascii_whitespace();
    let (Some(kind), Some(port), Some(protocol)) = (words.next(), words.next(), words.next())
    else {
        return Err("malformed m= line");
    };
    let port = before_slash(port).parse();
    let port = port.map_err(|_| "malformed port in m= line")?;
    let formats: Vec<String> = words.map(str::to_owned).collect();
    if formats.is_empty() {
        return Err("m= line without a format");
    }
    let has_t38 = formats
        .iter()
        .any(|format| format.eq_ignore_ascii_case("t38"));
    let is_fax = kind == "image" && protocol.eq_ignore_ascii_case("udptl") && has_t38;
    Ok(Section {
        media: Media {
            kind: kind.to_owned(),
            port,
            protocol: protocol.to_owned(),
            formats,
            payloads: Vec::new(),
            address: None,
            direction: Direction::SendRecv,
            ptime_ms: None,
            fax: is_fax.then(Fax::default),
            crypto: Vec::new(),
            web: WebRtc::of_protocol(protocol),
        },
        own_address: None,
        own_direction: None,
        maps: Vec::new(),
        fmtps: Vec::new(),
    })
}

fn rtpmap(value: &str) -> Result<(u8, &str, u32), &'static str> {
    let (number, encoding) = cut(value.trim(), b' ').ok_or("malformed rtpmap")?;
    let (name, rest) = cut(encoding.trim(), b'/').ok_or("malformed rtpmap")?;
    match (number.parse(), before_slash(rest).trim().parse()) {
        (Ok(number), Ok(rate)) if !name.is_empty() => Ok((number, name, rate)),
        _ => Err("malformed rtpmap"),
    }
}
