//! Encodes and decodes RTP payloads for all codecs.
//!
//! Internal audio is 8 kHz. G.711 and G.722 use one byte per internal sample; G.722 is resampled to and from 16 kHz.
//! Opus encodes whole packets, so its encoder buffers samples until [`Encoder::finish`]. Callers therefore fill frames
//! the same way for every codec. G.729 is only relayed: it decodes as silence, and anything encodes as its silence.

use crate::g711::{self, Law};
use crate::g722;
use crate::half_band::{Downsampler, Upsampler};
use crate::limits;
use crate::opus;
use crate::types::Codec;

/// A 10 ms G.729 frame of silence.
const G729_SILENCE: [u8; 10] = [0x78, 0x52, 0x80, 0xa0, 0x00, 0xfa, 0xc2, 0x00, 0x07, 0xd6];
const G729_FRAME_SAMPLES: usize = 80;

#[derive(Debug)]
pub(crate) struct Encoder {
    codec: Codec,
    g722: g722::Encoder,
    upsampler: Upsampler,
    opus: Option<Box<opus::Encoder>>,
    /// Scratch buffer for transcoding.
    pcm: Vec<i16>,
}

impl Encoder {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            codec,
            g722: g722::Encoder::new(),
            upsampler: Upsampler::default(),
            opus: (codec == Codec::Opus).then(|| Box::new(opus::Encoder::new())),
            pcm: Vec::new(),
        }
    }

    pub(crate) fn codec(&self) -> Codec {
        self.codec
    }

    pub(crate) fn set_codec(&mut self, codec: Codec) {
        if self.codec != codec {
            *self = Self::new(codec);
        }
    }

    /// Encodes one sample. With Opus and G.729 the result is a placeholder until [`Encoder::finish`].
    pub(crate) fn encode(&mut self, sample: i16) -> u8 {
        match self.codec {
            Codec::Pcmu => g711::encode(Law::Mu, sample),
            Codec::Pcma => g711::encode(Law::A, sample),
            Codec::G722 => self.g722.encode(self.upsampler.upsample(sample)),
            Codec::Opus => {
                if let Some(opus) = &mut self.opus {
                    opus.push(sample);
                }
                0
            }
            Codec::G729 => 0,
        }
    }

    pub(crate) fn fill_silence(&mut self, frame: &mut [u8]) {
        frame.fill_with(|| self.encode(0));
    }

    /// Writes a packet of silence to `to`. Returns the number of bytes.
    pub(crate) fn encode_silence(&mut self, samples: usize, to: &mut [u8]) -> usize {
        let frame = to.get_mut(..samples).unwrap_or_default();
        self.fill_silence(frame);
        self.finish(frame)
    }

    /// Finalises a full frame in place and returns the payload length.
    pub(crate) fn finish(&mut self, frame: &mut [u8]) -> usize {
        match &mut self.opus {
            Some(opus) => opus.finish(frame),
            None if self.codec == Codec::G729 => {
                frame.iter_mut().zip(G729_SILENCE.iter().cycle()).for_each(|(byte, silence)| *byte = *silence);
                frame.len() / G729_FRAME_SAMPLES * G729_SILENCE.len()
            }
            None => frame.len(),
        }
    }

    /// Discards a frame that will not be sent.
    pub(crate) fn discard(&mut self) {
        if let Some(opus) = &mut self.opus {
            opus.clear();
        }
    }

    /// Copies or transcodes a payload into `to`, truncating it if needed, and returns the length. `decoder` holds the
    /// source stream's state for transcoding.
    pub(crate) fn relay(&mut self, codec: Codec, from: &[u8], to: &mut [u8], decoder: &mut Decoder) -> usize {
        if codec == self.codec {
            return copy_payload(from, to);
        }
        if let (Some(law), Some(_)) = (Law::from_codec(codec), Law::from_codec(self.codec)) {
            g711::transcode(law, from, to);
            return from.len().min(to.len());
        }
        let mut pcm = std::mem::take(&mut self.pcm);
        decoder.decode(codec, from, &mut pcm);
        let length = self.write(&pcm, to);
        self.pcm = pcm;
        length
    }

    /// Like [`Encoder::relay`] for a lost packet, recovered from the Opus FEC data in `next`.
    pub(crate) fn relay_fec(&mut self, next: &[u8], to: &mut [u8], decoder: &mut Decoder) -> usize {
        let mut pcm = std::mem::take(&mut self.pcm);
        decoder.decode_fec(next, &mut pcm);
        let length = self.write(&pcm, to);
        self.pcm = pcm;
        length
    }

    fn write(&mut self, pcm: &[i16], to: &mut [u8]) -> usize {
        let length = pcm.len().min(to.len());
        let frame = to.get_mut(..length).unwrap_or_default();
        for (byte, sample) in frame.iter_mut().zip(pcm) {
            *byte = self.encode(*sample);
        }
        self.finish(frame)
    }
}

#[derive(Debug)]
pub(crate) struct Decoder {
    codec: Codec,
    g722: g722::Decoder,
    downsampler: Downsampler,
    opus: Option<Box<opus::Decoder>>,
}

impl Decoder {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            codec,
            g722: g722::Decoder::new(),
            downsampler: Downsampler::default(),
            opus: (codec == Codec::Opus).then(|| Box::new(opus::Decoder::new())),
        }
    }

    /// Decodes a payload, resetting the decoder if the codec has changed.
    pub(crate) fn decode(&mut self, codec: Codec, payload: &[u8], pcm: &mut Vec<i16>) {
        self.set_codec(codec);
        pcm.clear();
        // Allocates only for the first packet.
        pcm.reserve(limits::DATAGRAM_MAX);
        match codec {
            Codec::Pcmu => pcm.extend(payload.iter().map(|byte| g711::decode(Law::Mu, *byte))),
            Codec::Pcma => pcm.extend(payload.iter().map(|byte| g711::decode(Law::A, *byte))),
            Codec::G722 => {
                let pairs = payload.iter().map(|byte| self.g722.decode(*byte));
                pcm.extend(pairs.map(|pair| self.downsampler.downsample(pair)));
            }
            Codec::Opus => {
                if let Some(opus) = &mut self.opus {
                    opus.decode_packet(payload, pcm);
                }
            }
            Codec::G729 => pcm.resize(sample_count(codec, payload).min(limits::DATAGRAM_MAX), 0),
        }
    }

    /// A cheaper [`Decoder::decode`] for tone detection, which tolerates aliasing near 4 kHz.
    pub(crate) fn decode_tones(&mut self, codec: Codec, payload: &[u8], pcm: &mut Vec<i16>) {
        if codec != Codec::G722 {
            return self.decode(codec, payload, pcm);
        }
        self.set_codec(codec);
        pcm.clear();
        pcm.extend(payload.iter().map(|byte| self.g722.decode_lower(*byte)));
    }

    /// Recovers a lost packet from the Opus FEC data in the next one.
    pub(crate) fn decode_fec(&mut self, next: &[u8], pcm: &mut Vec<i16>) {
        self.set_codec(Codec::Opus);
        pcm.clear();
        if let Some(opus) = &mut self.opus {
            opus.decode_fec(next, pcm);
        }
    }

    /// Conceals a lost Opus packet of this length.
    pub(crate) fn conceal(&mut self, samples: usize, pcm: &mut Vec<i16>) {
        pcm.clear();
        pcm.resize(samples, 0);
        if let Some(opus) = &mut self.opus {
            opus.conceal(pcm);
        }
    }

    /// A decoder in the same state; `None` for Opus, whose state is opaque.
    pub(crate) fn try_clone(&self) -> Option<Self> {
        self.opus.is_none().then(|| Self {
            codec: self.codec,
            g722: self.g722.clone(),
            downsampler: self.downsampler.clone(),
            opus: None,
        })
    }

    fn set_codec(&mut self, codec: Codec) {
        if self.codec != codec {
            *self = Self::new(codec);
        }
    }
}

/// The duration of a payload in samples; 0 for invalid Opus.
pub(crate) fn sample_count(codec: Codec, payload: &[u8]) -> usize {
    match codec {
        Codec::Pcmu | Codec::Pcma | Codec::G722 => payload.len(),
        Codec::Opus => opus::sample_count(payload),
        // The last frame may be a two-byte comfort noise frame (RFC 3551 §4.5.6).
        Codec::G729 => payload.len().div_ceil(G729_SILENCE.len()) * G729_FRAME_SAMPLES,
    }
}

pub(crate) fn copy_payload(from: &[u8], to: &mut [u8]) -> usize {
    let length = from.len().min(to.len());
    if let (Some(to), Some(from)) = (to.get_mut(..length), from.get(..length)) {
        to.copy_from_slice(from);
    }
    length
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::f64::consts::TAU;

    /// The amplitude of one frequency component.
    fn amplitude(pcm: &[i16], hz: f64) -> f64 {
        let (mut re, mut im) = (0.0, 0.0);
        for (n, sample) in pcm.iter().enumerate() {
            let phase = TAU * hz * n as f64 / 8_000.0;
            re += f64::from(*sample) * phase.cos();
            im += f64::from(*sample) * phase.sin();
        }
        2.0 * f64::hypot(re, im) / pcm.len() as f64
    }

    #[test]
    fn g722_round_trip_preserves_level_and_frequency() {
        for hz in [200.0, 1_000.0, 3_000.0] {
            let sample = |n: i32| (TAU * hz * f64::from(n) / 8_000.0).sin() * 10_000.0;
            let sent: Vec<i16> = (0..4_800).map(|n| sample(n) as i16).collect();
            let (mut pcma_encoder, mut g722_encoder) = (Encoder::new(Codec::Pcma), Encoder::new(Codec::G722));
            let (mut pcma_decoder, mut g722_decoder) = (Decoder::new(Codec::Pcmu), Decoder::new(Codec::Pcmu));
            let mut received = Vec::new();
            for frame in sent.as_chunks::<160>().0 {
                let bytes: Vec<u8> = frame.iter().map(|value| pcma_encoder.encode(*value)).collect();
                let (mut g722_frame, mut pcma_frame) = ([0; 160], [0; 160]);
                g722_encoder.relay(Codec::Pcma, &bytes, &mut g722_frame, &mut pcma_decoder);
                pcma_encoder.relay(Codec::G722, &g722_frame, &mut pcma_frame, &mut g722_decoder);
                received.extend(pcma_frame.map(|byte| g711::decode(Law::A, byte)));
            }
            let received = &received[800..];
            let level = amplitude(received, hz);
            assert!((9_700.0..10_300.0).contains(&level), "{hz} Hz has amplitude {level}");
            let power: f64 = received.iter().map(|value| f64::from(*value).powi(2)).sum();
            let power_ratio = level * level / 2.0 * received.len() as f64 / power;
            assert!(power_ratio > 0.995, "{hz} Hz is {power_ratio} of the received power");
        }
    }

    #[test]
    fn same_codec_payload_is_copied_unchanged() {
        let bytes: Vec<u8> = (0..=255).collect();
        for codec in Codec::ALL {
            let (mut encoder, mut decoder) = (Encoder::new(codec), Decoder::new(codec));
            let mut copied = [0; 256];
            encoder.relay(codec, &bytes, &mut copied, &mut decoder);
            assert_eq!(copied[..], bytes);
            let mut short = [0; 3];
            encoder.relay(codec, &bytes, &mut short, &mut decoder);
            assert_eq!(short, [0, 1, 2]);
        }
    }
}
