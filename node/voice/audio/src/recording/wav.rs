//! Exports a recording as 16-bit stereo WAV with a cue point at each gap. Voicemail is mono.
//!
//! Any byte range is generated on demand, so that players can seek immediately and a long recording is never held in
//! memory.

use std::convert::Infallible;

use axum::body::Bytes;
use strowger_media::{Clip, RecordingChunk};
use strowger_model::ids::RecordingId;
use tokio::sync::mpsc;

use super::catalog::Catalog;
use super::layout::{Gap, Layout, RATE};
use crate::recording::chunk;

const HEAD: u64 = 44;
/// Size of one stereo frame.
const FRAME: u64 = 4;

pub type WavBodySender = mpsc::Sender<Result<Bytes, Infallible>>;

pub struct Wav {
    catalog: Catalog,
    id: RecordingId,
    pub layout: Layout,
}

fn number(value: u64) -> [u8; 4] {
    u32::try_from(value).unwrap_or(u32::MAX).to_le_bytes()
}

fn chunk(name: &[u8; 4], content: &[u8]) -> Vec<u8> {
    let mut chunk = name.to_vec();
    chunk.extend(number(content.len() as u64));
    chunk.extend(content);
    // RIFF chunks are word-aligned.
    chunk.resize(chunk.len().next_multiple_of(2), 0);
    chunk
}

/// The header of a file with `samples` frames, followed by `trailer`.
fn head(samples: u64, tail: &[u8]) -> Vec<u8> {
    let sound = samples * FRAME;
    let mut head = b"RIFF".to_vec();
    head.extend(number(HEAD - 8 + sound + tail.len() as u64));
    head.extend(b"WAVEfmt ");
    head.extend(number(16));
    // PCM, two channels.
    head.extend([1, 0, 2, 0]);
    head.extend(number(RATE));
    head.extend(number(RATE * FRAME));
    // Block align and bits per sample.
    head.extend([4, 0, 16, 0]);
    head.extend(b"data");
    head.extend(number(sound));
    head
}

/// The chunks after the audio: a labelled cue point for each gap.
fn tail(gaps: &[Gap]) -> Vec<u8> {
    if gaps.is_empty() {
        return Vec::new();
    }
    let mut marks = number(gaps.len() as u64).to_vec();
    let mut labels = b"adtl".to_vec();
    for (name, gap) in (1..).zip(gaps) {
        let place = number(gap.begins);
        marks.extend([number(name), place].concat());
        marks.extend(b"data");
        marks.extend([[0; 4], [0; 4], place].concat());
        let mut label = number(name).to_vec();
        label.extend(gap.label().bytes().chain([0]));
        labels.extend(chunk(b"labl", &label));
    }
    [chunk(b"cue ", &marks), chunk(b"LIST", &labels)].concat()
}

/// Decodes A-law to little-endian 16-bit PCM.
fn pcm(sound: &[u8]) -> Vec<u8> {
    let samples = sound.iter().map(|byte| RecordingChunk::decode_sample(*byte));
    samples.flat_map(i16::to_le_bytes).collect()
}

/// Streams one byte range of the file to the client.
struct Cut {
    /// File offset of the next byte.
    at: u64,
    from: u64,
    to: u64,
    reader: WavBodySender,
}

impl Cut {
    /// Sends the part of `bytes` that is within the range. Returns false once the range is complete or the client has
    /// disconnected.
    async fn give(&mut self, mut bytes: Vec<u8>) -> bool {
        let end = self.at + bytes.len() as u64;
        let within = |place: u64| usize::try_from(place.saturating_sub(self.at)).unwrap_or(0);
        bytes.truncate(within(self.to));
        let wanted = bytes.split_off(within(self.from).min(bytes.len()));
        self.at = end;
        let is_read = wanted.is_empty() || self.reader.send(Ok(wanted.into())).await.is_ok();
        is_read && end < self.to
    }
}

impl Wav {
    /// Finds a recording. `None` if no reachable node has any of its audio.
    pub async fn find(catalog: Catalog, id: RecordingId) -> std::io::Result<Option<Self>> {
        let layout = catalog.open(id).await?;
        Ok((!layout.parts.is_empty()).then_some(Self { catalog, id, layout }))
    }

    pub fn file_size(&self) -> u64 {
        HEAD + self.layout.samples * FRAME + tail(&self.layout.gaps).len() as u64
    }

    /// The whole file in mono, for short recordings of a single speaker.
    pub async fn mono(self) -> Vec<u8> {
        let all = 0..self.layout.samples;
        let sound = self.layout.mono_audio(&self.catalog, self.id, &all).await;
        Clip::from_pcm(sound).to_wav()
    }

    /// Streams this byte range of the file, subject to the client's backpressure.
    pub async fn send(self, (from, to): (u64, u64), reader: WavBodySender) {
        let end = tail(&self.layout.gaps);
        let mut cut = Cut { at: 0, from, to, reader };
        if !cut.give(head(self.layout.samples, &end)).await {
            return;
        }
        // Seek to the first sample in the range.
        let first = from.saturating_sub(HEAD) / FRAME;
        let mut next = first.min(self.layout.samples);
        cut.at = HEAD + next * FRAME;
        for part in &self.layout.parts {
            if part.begins + part.samples <= next {
                continue;
            }
            let before = usize::try_from(part.begins.saturating_sub(next) * 2).unwrap_or(0);
            if !cut.give(pcm(&vec![chunk::SILENCE; before])).await {
                return;
            }
            let skipped = usize::try_from(next.saturating_sub(part.begins) * 2).unwrap_or(0);
            let sound = self.layout.audio(part, &self.catalog, self.id).await.unwrap_or_else(|| part.silence());
            if !cut.give(pcm(sound.get(skipped..).unwrap_or_default())).await {
                return;
            }
            next = part.begins + part.samples;
        }
        cut.give(end).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::layout::GapReason;

    #[tokio::test]
    async fn a_stretch_has_its_bytes_and_no_others() {
        for (from, to, wanted) in [
            (0, 10, vec![0, 1, 2, 3, 4, 5, 6, 7, 8, 9]),
            (0, 4, vec![0, 1, 2, 3]),
            (3, 7, vec![3, 4, 5, 6]),
            (9, 10, vec![9]),
        ] {
            let (reader, mut read) = mpsc::channel(9);
            let mut cut = Cut { at: 0, from, to, reader };
            for piece in [vec![0, 1, 2, 3], vec![], vec![4, 5, 6], vec![7, 8, 9]] {
                if !cut.give(piece).await {
                    break;
                }
            }
            drop(cut);
            let mut found = Vec::new();
            while let Some(Ok(bytes)) = read.recv().await {
                found.extend(bytes);
            }
            assert_eq!(found, wanted, "{from} to {to}");
        }
    }

    #[test]
    fn lengths_in_the_file_are_right() {
        let gap = Gap { begins: 800, samples: 20_000, why: GapReason::Takeover };
        let tail = tail(&[gap, gap]);
        let head = head(8_000, &tail);
        assert_eq!(head.len() as u64, HEAD);
        let all = HEAD + 8_000 * FRAME + tail.len() as u64;
        assert_eq!(head[4..8], number(all - 8));
        let marks = 4 + 2 * 24;
        assert_eq!((&tail[..4], &tail[4..8]), (&b"cue "[..], &number(marks)[..]));
        let list = &tail[8 + marks as usize..];
        assert_eq!((&list[..4], list.len() % 2), (&b"LIST"[..], 0));
        assert_eq!(list[4..8], number(list.len() as u64 - 8));
    }
}
