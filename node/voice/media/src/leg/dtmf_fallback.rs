//! Detects in-band DTMF from a far end that negotiated telephone-event or uses SIP INFO, because carriers may pass
//! tones through without converting them.
//!
//! Detection runs only while the leg is neither bridged nor mixed, as in IVR and PIN entry. During a conversation tones
//! are treated as audio, so there is no talk-off and the kernel relay remains usable.

use std::time::{Duration, Instant};

use super::Leg;
use super::digits::InbandDtmf;
use crate::dtmf::ReceivedDigit;
use crate::event::Event;
use crate::g711::Law;
use crate::inband_dtmf::InbandDtmfDetector;
use crate::rtp::Packet;
use crate::types::{Codec, Digit, LegKey};
use crate::worker::LegEventSink;

/// A tone this close to a telephone event of the same digit is a remnant or echo of that digit, and is ignored. The
/// signalling layer removes duplicates that are further apart, or where the tone comes first.
const RESIDUE: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct DtmfFallback {
    pub(super) detector: Option<Box<InbandDtmfDetector>>,
    /// The latest telephone-event packet.
    pub(super) last_event: Option<(Digit, Instant)>,
}

impl Leg {
    pub(super) fn detect_fallback_dtmf(
        &mut self,
        codec: Codec,
        packet: &Packet<'_>,
        now: Instant,
        sink: &mut LegEventSink,
    ) -> InbandDtmf {
        let last_event = self.fallback.last_event;
        let is_ivr = self.peer.is_none() && self.mix.is_none() && self.modem.is_none();
        // Decoding G.722 or Opus is not worth its CPU time once telephone events are known to work.
        let is_costly = last_event.is_some() && Law::from_codec(codec).is_none();
        if !is_ivr || is_costly || self.is_webrtc() {
            self.fallback.detector = None;
            return InbandDtmf::Absent;
        }
        let detector = self.fallback.detector.get_or_insert_with(|| Box::new(InbandDtmfDetector::new()));
        detector.feed(codec, packet, now, |press| report_inband_digit(self.key, press, last_event, now, sink));
        // Muting unconfirmed candidates would leave gaps in voicemail.
        match detector.active_digit() {
            Some(_) => InbandDtmf::Held,
            None => InbandDtmf::Absent,
        }
    }

    /// Reports a digit after the audio has stopped.
    pub(super) fn expire_fallback_dtmf(&mut self, now: Instant, sink: &mut LegEventSink) {
        if let Some(press) = self.fallback.detector.as_mut().and_then(|detector| detector.expire(now)) {
            report_inband_digit(self.key, press, self.fallback.last_event, now, sink);
        }
    }
}

fn report_inband_digit(
    leg: LegKey,
    (digit, duration_ms): ReceivedDigit,
    last_event: Option<(Digit, Instant)>,
    now: Instant,
    sink: &mut LegEventSink,
) {
    let span = Duration::from_millis(duration_ms.into()) + RESIDUE;
    if !last_event.is_some_and(|(event, at)| event == digit && now <= at + span) {
        sink.emit(Event::InbandDigit { leg, digit, duration_ms });
    }
}
