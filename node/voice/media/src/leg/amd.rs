//! Feeds a leg's audio to answering-machine detection.

use std::time::{Duration, Instant};

use super::Leg;
use crate::amd::{AmdDetector, AmdPhase, AmdResult, FRAME_SAMPLES};
use crate::codec::Decoder;
use crate::event::Event;
use crate::types::Codec;
use crate::worker::LegEventSink;

/// A gap between packets that is longer than this counts as silence, because many carriers send nothing during a pause.
const JITTER_MAX: Duration = Duration::from_millis(120);
const SAMPLE: Duration = Duration::from_micros(125);

pub(super) struct AmdSession {
    detector: AmdDetector,
    decoder: Decoder,
    samples: Vec<i16>,
    /// The time up to which audio was analysed.
    position: Instant,
}

impl AmdSession {
    fn analyse(&mut self) -> Option<AmdResult> {
        self.position += SAMPLE * u32::try_from(self.samples.len()).unwrap_or(0);
        self.detector.feed(&self.samples)
    }

    fn pad_to(&mut self, until: Instant) -> Option<AmdResult> {
        self.samples.clear();
        self.samples.resize(FRAME_SAMPLES, 0);
        while self.position < until {
            if let Some(result) = self.analyse() {
                return Some(result);
            }
        }
        None
    }
}

impl Leg {
    pub(crate) fn start_amd(&mut self, phase: AmdPhase, now: Instant) {
        self.amd = Some(Box::new(AmdSession {
            detector: AmdDetector::new(phase),
            decoder: Decoder::new(Codec::Pcmu),
            samples: Vec::new(),
            position: now,
        }));
    }

    /// Analyses a packet or, without one, the elapsed time as silence.
    pub(super) fn run_amd(&mut self, audio: Option<(Codec, &[u8])>, now: Instant, sink: &mut LegEventSink) {
        let Some(amd) = &mut self.amd else {
            return;
        };
        let result = match audio {
            Some((codec, payload)) => {
                amd.decoder.decode(codec, payload, &mut amd.samples);
                let result = amd.analyse();
                amd.position = now;
                result
            }
            None if amd.position + JITTER_MAX < now => amd.pad_to(now),
            None => None,
        };
        if let Some(result) = result {
            self.amd = None;
            sink.emit(Event::Amd { leg: self.key, result });
        }
    }
}
