//! In-dialog INFO requests: DTMF digits, and other content that is relayed between bridged legs.

use strowger_media::Digit;
use strowger_model::ids::LegId;
use strowger_model::ivr::speech::DtmfDigit;
use tracing::debug;

use crate::Shared;
use crate::legs::dtmf::{self, DtmfPress};

/// The content type of the DTMF that we send.
pub const KEY_TYPE: &str = "application/dtmf-relay";
/// The duration of a digit whose INFO specifies none.
const PRESS_MS: u32 = 160;

/// Handles an INFO. A DTMF digit goes to the call actor and, unless it is part of a feature code, on to the bridged leg
/// in that leg's DTMF mode. Any other content is relayed unchanged.
pub fn on_info(shared: &Shared, leg: LegId, content_type: &str, body: bytes::Bytes) {
    let key = key_of_info(content_type, &body);
    if let Some(digit) = key.and_then(|key| Digit::from_char(key.as_char())) {
        let ms = field(&body, "duration").and_then(|ms| ms.parse().ok());
        let ms = ms.unwrap_or(PRESS_MS);
        return dtmf::on_info_dtmf(shared, leg, DtmfPress { digit, ms });
    }
    for other in peers(shared, leg) {
        if let Some(sip) = shared.legs.sip_leg(other)
            && let Err(why) = sip.send_info(content_type, body.clone())
        {
            debug!(%leg, %why, "cannot send INFO");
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
    let (_, value) = lines.find(|(own, _)| own.trim().eq_ignore_ascii_case(name))?;
    Some(value.trim())
}

/// Parses the digit in an INFO, in either form that phones use: `Signal=5` in application/dtmf-relay, or the bare digit
/// in application/dtmf.
fn key_of_info(content_type: &str, body: &[u8]) -> Option<DtmfDigit> {
    let kind = content_type.split(';').next()?.trim();
    let key = if kind.eq_ignore_ascii_case(KEY_TYPE) {
        field(body, "signal")?
    } else if kind.eq_ignore_ascii_case("application/dtmf") {
        std::str::from_utf8(body).ok()?.trim()
    } else {
        return None;
    };
    // Some phones send the event codes 10 to 15 for *, # and A to D.
    if let Ok(event) = key.parse() {
        return DtmfDigit::parse(Digit::from_event(event)?.as_char());
    }
    let mut chars = key.chars();
    let first = chars.next()?;
    DtmfDigit::parse(first).filter(|_| chars.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_from_both_kinds_of_info() {
        let key = |kind: &str, body: &str| key_of_info(kind, body.as_bytes()).map(DtmfDigit::as_char);
        let relay = "application/dtmf-relay";
        assert_eq!(key(relay, "Signal=5\r\nDuration=160\r\n"), Some('5'));
        assert_eq!(key(relay, "Duration=160\r\nSignal= * \r\n"), Some('*'));
        assert_eq!(key(relay, "signal=11"), Some('#'));
        assert_eq!(key("Application/DTMF; charset=utf-8", "7\r\n"), Some('7'));
        assert_eq!(key(relay, "Signal: 12"), Some('A'));
        for (kind, body) in
            [(relay, ""), (relay, "Signal=55"), (relay, "Signal="), ("application/dtmf", "x"), ("text/plain", "5")]
        {
            assert_eq!(key(kind, body), None, "{kind} {body}");
        }
    }

    #[test]
    fn written_keys_are_read_again() {
        let digit = Digit::from_char('#').expect("valid digit");
        let body = dtmf_body(DtmfPress { digit, ms: 90 });
        assert_eq!(body, "Signal=#\r\nDuration=90\r\n");
        let key = key_of_info(KEY_TYPE, body.as_bytes());
        assert_eq!(key.map(DtmfDigit::as_char), Some('#'));
        assert_eq!(field(body.as_bytes(), "duration"), Some("90"));
    }
}
