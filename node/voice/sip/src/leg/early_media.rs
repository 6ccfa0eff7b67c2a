//! Authorisation of early media in IMS networks: the P-Early-Media header (RFC 5009).

use super::LegEvent;
use super::machine::{LegMachine, Phase};
use crate::message::{HeaderName, Headers, Request, Response};

const NAME: &str = "P-Early-Media";

/// The header with which an INVITE announces support.
#[must_use]
pub fn early_media_supported() -> (HeaderName, String) {
    (HeaderName::from_text(NAME), "supported".to_owned())
}

/// Asks the caller's network to let the early media of a provisional response through.
pub(super) fn authorise(invite: &Request, response: &mut Response) {
    if values(&invite.headers).next().is_some() {
        response.headers.push(HeaderName::from_text(NAME), "sendrecv");
    }
}

fn values(headers: &Headers) -> impl Iterator<Item = String> {
    let matching = headers.iter().filter(|(name, _)| name.as_str().eq_ignore_ascii_case(NAME));
    matching.flat_map(|(_, value)| value.split(',')).map(|value| value.trim().to_ascii_lowercase())
}

impl LegMachine {
    /// Reports the P-Early-Media authorisation in an early-dialog message. The first direction applies to the audio
    /// stream.
    pub(super) fn report_early_media(&mut self, headers: &Headers) {
        if self.phase != Phase::Outgoing {
            return;
        }
        let authorised = values(headers).find_map(|value| match value.as_str() {
            "sendrecv" | "sendonly" => Some(true),
            "recvonly" | "inactive" => Some(false),
            _ => None,
        });
        if let Some(authorised) = authorised {
            self.emit(LegEvent::EarlyMedia { authorised });
        }
    }
}
