//! Encodes and decodes RTP payloads for all codecs.
//!
//! Internal audio is 8 kHz. G.711 and G.722 use one byte per internal sample; G.722 is resampled to and from 16 kHz.
//! Opus encodes whole packets, so its encoder buffers samples until [`Encoder::finish`]. Callers therefore fill frames
//! the same way for every codec.

use crate::g711::{self, Law};
use crate::g722;
use crate::half_band::{Downsampler, Upsampler};
use crate::limits;
use crate::opus;
use crate::types::Codec;

#[derive(Debug)]
pub(crate) struct Encoder {
    codec: Codec,
    wide: g722::Encoder,
    doubler: Upsampler,
    opus: Option<Box<opus::Encoder>>,
    /// Scratch buffer for transcoding.
    sound: Vec<i16>,
}

impl Encoder {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            codec,
            wide: g722::Encoder::new(),
            doubler: Upsampler::default(),
            opus: (codec == Codec::Opus).then(|| Box::new(opus::Encoder::new())),
            sound: Vec::new(),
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

    /// Encodes one sample. With Opus the result is a placeholder until [`Encoder::finish`].
    pub(crate) fn encode(&mut self, sample: i16) -> u8 {
        match self.codec {
            Codec::Pcmu => g711::encode(Law::Mu, sample),
            Codec::Pcma => g711::encode(Law::A, sample),
            Codec::G722 => self.wide.encode(self.doubler.upsample(sample)),
            Codec::Opus => {
                if let Some(opus) = &mut self.opus {
                    opus.push(sample);
                }
                0
            }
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
        let mut sound = std::mem::take(&mut self.sound);
        decoder.decode(codec, from, &mut sound);
        let length = self.write(&sound, to);
        self.sound = sound;
        length
    }

    /// Like [`Encoder::relay`] for a lost packet, recovered from the Opus FEC data in `next`.
    pub(crate) fn relay_fec(&mut self, next: &[u8], to: &mut [u8], decoder: &mut Decoder) -> usize {
        let mut sound = std::mem::take(&mut self.sound);
        decoder.decode_fec(next, &mut sound);
        let length = self.write(&sound, to);
        self.sound = sound;
        length
    }

    fn write(&mut self, sound: &[i16], to: &mut [u8]) -> usize {
        let length = sound.len().min(to.len());
        let frame = to.get_mut(..length).unwrap_or_default();
        for (byte, sample) in frame.iter_mut().zip(sound) {
            *byte = self.encode(*sample);
        }
        self.finish(frame)
    }
}

#[derive(Debug)]
pub(crate) struct Decoder {
    codec: Codec,
    wide: g722::Decoder,
    halver: Downsampler,
    opus: Option<Box<opus::Decoder>>,
}

impl Decoder {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            codec,
            wide: g722::Decoder::new(),
            halver: Downsampler::default(),
            opus: (codec == Codec::Opus).then(|| Box::new(opus::Decoder::new())),
        }
    }

    /// Decodes a payload, resetting the decoder if the codec has changed.
    pub(crate) fn decode(&mut self, codec: Codec, payload: &[u8], sound: &mut Vec<i16>) {
        self.change_to(codec);
        sound.clear();
        // Allocates only for the first packet.
        sound.reserve(limits::DATAGRAM_MAX);
        match codec {
            Codec::Pcmu => sound.extend(payload.iter().map(|byte| g711::decode(Law::Mu, *byte))),
            Codec::Pcma => sound.extend(payload.iter().map(|byte| g711::decode(Law::A, *byte))),
            Codec::G722 => {
                let pairs = payload.iter().map(|byte| self.wide.decode(*byte));
                sound.extend(pairs.map(|pair| self.halver.downsample(pair)));
            }
            Codec::Opus => {
                if let Some(opus) = &mut self.opus {
                    opus.decode_packet(payload, sound);
                }
            }
        }
    }

    /// A cheaper [`Decoder::decode`] for tone detection, which tolerates aliasing near 4 kHz.
    pub(crate) fn decode_tones(&mut self, codec: Codec, payload: &[u8], sound: &mut Vec<i16>) {
        if codec != Codec::G722 {
            return self.decode(codec, payload, sound);
        }
        self.change_to(codec);
        sound.clear();
        sound.extend(payload.iter().map(|byte| self.wide.decode_lower(*byte)));
    }

    /// Recovers a lost packet from the Opus FEC data in the next one.
    pub(crate) fn decode_fec(&mut self, next: &[u8], sound: &mut Vec<i16>) {
        self.change_to(Codec::Opus);
        sound.clear();
        if let Some(opus) = &mut self.opus {
            opus.decode_fec(next, sound);
        }
    }

    /// Conceals a lost Opus packet of this length.
    pub(crate) fn conceal(&mut self, samples: usize, sound: &mut Vec<i16>) {
        sound.clear();
        sound.resize(samples, 0);
        if let Some(opus) = &mut self.opus {
            opus.conceal(sound);
        }
    }

    /// A decoder in the same state; `None` for Opus, whose state is opaque.
    pub(crate) fn try_clone(&self) -> Option<Self> {
        self.opus.is_none().then(|| Self {
            codec: self.codec,
            wide: self.wide.clone(),
            halver: self.halver.clone(),
            opus: None,
        })
    }

    fn change_to(&mut self, codec: Codec) {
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
    fn amplitude(sound: &[i16], hz: f64) -> f64 {
        let (mut re, mut im) = (0.0, 0.0);
        for (n, sample) in sound.iter().enumerate() {
            let phase = TAU * hz * n as f64 / 8_000.0;
            re += f64::from(*sample) * phase.cos();
            im += f64::from(*sample) * phase.sin();
        }
        2.0 * f64::hypot(re, im) / sound.len() as f64
    }

    #[test]
    fn tones_keep_level_and_frequency_on_the_way_through_g722() {
        for hz in [200.0, 1_000.0, 3_000.0] {
            let sample = |n: i32| (TAU * hz * f64::from(n) / 8_000.0).sin() * 10_000.0;
            let sent: Vec<i16> = (0..4_800).map(|n| sample(n) as i16).collect();
            let (mut narrow, mut wide) = (Encoder::new(Codec::Pcma), Encoder::new(Codec::G722));
            let (mut there, mut back) = (Decoder::new(Codec::Pcmu), Decoder::new(Codec::Pcmu));
            let mut heard = Vec::new();
            for frame in sent.chunks_exact(160) {
                let bytes: Vec<u8> = frame.iter().map(|one| narrow.encode(*one)).collect();
                let (mut between, mut last) = ([0; 160], [0; 160]);
                wide.relay(Codec::Pcma, &bytes, &mut between, &mut there);
                narrow.relay(Codec::G722, &between, &mut last, &mut back);
                heard.extend(last.map(|byte| g711::decode(Law::A, byte)));
            }
            let heard = &heard[800..];
            let level = amplitude(heard, hz);
            assert!((9_700.0..10_300.0).contains(&level), "{hz} Hz has amplitude {level}");
            let power: f64 = heard.iter().map(|one| f64::from(*one).powi(2)).sum();
            let share = level * level / 2.0 * heard.len() as f64 / power;
            assert!(share > 0.995, "{hz} Hz is {share} of the received power");
        }
    }

    #[test]
    fn sound_in_the_codec_of_the_leg_is_not_touched() {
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
