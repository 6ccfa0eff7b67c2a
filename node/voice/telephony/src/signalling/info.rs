//! In-dialog INFO requests: DTMF digits, and other content that is relayed between bridged legs.

use strowger_media::Digit;
use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::DtmfDigit;
use tracing::debug;

use crate::Shared;
use crate::legs::dtmf::{self, DtmfPress};

/// The content type of the DTMF that we send.
pub const DTMF_CONTENT_TYPE: &str = "application/dtmf-relay";
/// The duration of a digit whose INFO specifies none.
const DEFAULT_DURATION_MS: u32 = 160;

/// Handles an INFO. A DTMF digit goes to the call actor and, unless it is part of a feature code, on to the bridged leg
/// in that leg's DTMF mode. Any other content is relayed unchanged.
pub fn on_info(shared: &Shared, leg: LegId, content_type: &str, body: bytes::Bytes) {
    let parsed = parse_digit(content_type, &body);
    if let Some(digit) = parsed.and_then(|parsed| Digit::from_char(parsed.as_char())) {
        let ms = field(&body, "duration").and_then(|ms| ms.parse().ok());
        let ms = ms.unwrap_or(DEFAULT_DURATION_MS);
        return dtmf::on_info_dtmf(shared, leg, DtmfPress { digit, ms });
    }
    for other in peers(shared, leg) {
        if let Some(sip) = shared.legs.sip_leg(other)
            && let Err(reason) = sip.send_info(content_type, body.clone())
        {
            debug!(%leg, %reason, "cannot send INFO");
        }
    }
}

/// The legs that a leg is bridged to.
pub fn peers(shared: &Shared, leg: LegId) -> Vec<LegId> {
    let peers = shared.with_call(leg, |_, call| {
        // DTMF is not relayed in a conference.
        if call.room().is_some() {
            return None;
        }
        // Include the consulted party of an attended transfer.
        let peers = call.peers(leg).chain(call.consult_peer(leg));
        Some(peers.map(|peer| peer.id).collect())
    });
    peers.unwrap_or_default()
}

pub fn dtmf_body(press: DtmfPress) -> String {
    format!("Signal={}\r\nDuration={}\r\n", press.digit, press.ms)
}

/// A field of an application/dtmf-relay body.
fn field<'b>(body: &'b [u8], name: &str) -> Option<&'b str> {
    let text = std::str::from_utf8(body).ok()?;
    let mut lines = text.lines().filter_map(|line| line.split_once(['=', ':']));
    let (_, value) = lines.find(|(key, _)| key.trim().eq_ignore_ascii_case(name))?;
    Some(value.trim())
}

/// Parses the digit in an INFO, in either form that phones use: `Signal=5` in application/dtmf-relay, or the bare digit
/// in application/dtmf.
fn parse_digit(content_type: &str, body: &[u8]) -> Option<DtmfDigit> {
    let kind = content_type.split(';').next()?.trim();
    let signal = if kind.eq_ignore_ascii_case(DTMF_CONTENT_TYPE) {
        field(body, "signal")?
    } else if kind.eq_ignore_ascii_case("application/dtmf") {
        std::str::from_utf8(body).ok()?.trim()
    } else {
        return None;
    };
    // Some phones send the event codes 10 to 15 for *, # and A to D.
    if let Ok(event) = signal.parse() {
        return DtmfDigit::parse(Digit::from_event(event)?.as_char());
    }
    let mut chars = signal.chars();
    let first = chars.next()?;
    DtmfDigit::parse(first).filter(|_| chars.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_parsed_from_both_content_types() {
        let digit = |kind: &str, body: &str| parse_digit(kind, body.as_bytes()).map(DtmfDigit::as_char);
        let relay = "application/dtmf-relay";
        assert_eq!(digit(relay, "Signal=5\r\nDuration=160\r\n"), Some('5'));
        assert_eq!(digit(relay, "Duration=160\r\nSignal= * \r\n"), Some('*'));
        assert_eq!(digit(relay, "signal=11"), Some('#'));
        assert_eq!(digit("Application/DTMF; charset=utf-8", "7\r\n"), Some('7'));
        assert_eq!(digit(relay, "Signal: 12"), Some('A'));
        for (kind, body) in
            [(relay, ""), (relay, "Signal=55"), (relay, "Signal="), ("application/dtmf", "x"), ("text/plain", "5")]
        {
            assert_eq!(digit(kind, body), None, "{kind} {body}");
        }
    }

    #[test]
    fn dtmf_body_round_trips() {
        let digit = Digit::from_char('#').expect("valid digit");
        let body = dtmf_body(DtmfPress { digit, ms: 90 });
        assert_eq!(body, "Signal=#\r\nDuration=90\r\n");
        let parsed = parse_digit(DTMF_CONTENT_TYPE, body.as_bytes());
        assert_eq!(parsed.map(DtmfDigit::as_char), Some('#'));
        assert_eq!(field(body.as_bytes(), "duration"), Some("90"));
    }
}
