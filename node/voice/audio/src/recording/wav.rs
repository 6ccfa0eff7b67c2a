//! Exports a recording as 16-bit stereo WAV with a cue point at each gap. Voicemail is mono.
//!
//! Any byte range is generated on demand, so that players can seek immediately and a long recording is never held in
//! memory.

use std::convert::Infallible;

use axum::body::Bytes;
use strowger_media::{Clip, RecordingChunk};
use strowger_model::ids::RecordingId;
use tokio::sync::mpsc;

use super::assembly::{Gap, Layout, RATE};
use super::catalog::Catalog;
use crate::recording::chunk;

const HEADER_BYTES: u64 = 44;
/// Size of one stereo frame.
const FRAME_BYTES: u64 = 4;

pub type WavBodySender = mpsc::Sender<Result<Bytes, Infallible>>;

pub struct Wav {
    catalog: Catalog,
    id: RecordingId,
    pub layout: Layout,
}

fn le_u32(value: u64) -> [u8; 4] {
    u32::try_from(value).unwrap_or(u32::MAX).to_le_bytes()
}

fn riff_chunk(name: &[u8; 4], content: &[u8]) -> Vec<u8> {
    let mut chunk = name.to_vec();
    chunk.extend(le_u32(content.len() as u64));
    chunk.extend(content);
    // RIFF chunks are word-aligned.
    chunk.resize(chunk.len().next_multiple_of(2), 0);
    chunk
}

/// The header of a file with `samples` frames, followed by `trailer`.
fn header(samples: u64, trailer: &[u8]) -> Vec<u8> {
    let data_len = samples * FRAME_BYTES;
    let mut header = b"RIFF".to_vec();
    header.extend(le_u32(HEADER_BYTES - 8 + data_len + trailer.len() as u64));
    header.extend(b"WAVEfmt ");
    header.extend(le_u32(16));
    // PCM, two channels.
    header.extend([1, 0, 2, 0]);
    header.extend(le_u32(RATE));
    header.extend(le_u32(RATE * FRAME_BYTES));
    // Block align and bits per sample.
    header.extend([4, 0, 16, 0]);
    header.extend(b"data");
    header.extend(le_u32(data_len));
    header
}

/// The chunks after the audio: a labelled cue point for each gap.
fn trailer(gaps: &[Gap]) -> Vec<u8> {
    if gaps.is_empty() {
        return Vec::new();
    }
    let mut cues = le_u32(gaps.len() as u64).to_vec();
    let mut labels = b"adtl".to_vec();
    for (cue_id, gap) in (1..).zip(gaps) {
        let offset = le_u32(gap.offset);
        cues.extend([le_u32(cue_id), offset].concat());
        cues.extend(b"data");
        cues.extend([[0; 4], [0; 4], offset].concat());
        let mut label = le_u32(cue_id).to_vec();
        label.extend(gap.label().bytes().chain([0]));
        labels.extend(riff_chunk(b"labl", &label));
    }
    [riff_chunk(b"cue ", &cues), riff_chunk(b"LIST", &labels)].concat()
}

/// Decodes A-law to little-endian 16-bit PCM.
fn pcm(audio: &[u8]) -> Vec<u8> {
    let samples = audio.iter().map(|byte| RecordingChunk::decode_sample(*byte));
    samples.flat_map(i16::to_le_bytes).collect()
}

/// Streams one byte range of the file to the client.
struct RangeWriter {
    /// File offset of the next byte.
    offset: u64,
    from: u64,
    to: u64,
    sender: WavBodySender,
}

impl RangeWriter {
    /// Sends the part of `bytes` that is within the range. Returns false once the range is complete or the client has
    /// disconnected.
    async fn write(&mut self, mut bytes: Vec<u8>) -> bool {
        let end = self.offset + bytes.len() as u64;
        let relative = |offset: u64| usize::try_from(offset.saturating_sub(self.offset)).unwrap_or(0);
        bytes.truncate(relative(self.to));
        let in_range = bytes.split_off(relative(self.from).min(bytes.len()));
        self.offset = end;
        let is_connected = in_range.is_empty() || self.sender.send(Ok(in_range.into())).await.is_ok();
        is_connected && end < self.to
    }
}

impl Wav {
    /// Finds a recording. `None` if no reachable node has any of its audio.
    pub async fn find(catalog: Catalog, id: RecordingId) -> std::io::Result<Option<Self>> {
        let layout = catalog.open(id).await?;
        Ok((!layout.chunks.is_empty()).then_some(Self { catalog, id, layout }))
    }

    pub fn file_size(&self) -> u64 {
        HEADER_BYTES + self.layout.samples * FRAME_BYTES + trailer(&self.layout.gaps).len() as u64
    }

    /// The whole file in mono, for short recordings of a single speaker.
    pub async fn mono(self) -> Vec<u8> {
        let all = 0..self.layout.samples;
        let audio = self.layout.mono_audio(&self.catalog, self.id, &all).await;
        Clip::from_pcm(audio).to_wav()
    }

    /// Streams this byte range of the file, subject to the client's backpressure.
    pub async fn send(self, (from, to): (u64, u64), sender: WavBodySender) {
        let trailer = trailer(&self.layout.gaps);
        let mut writer = RangeWriter { offset: 0, from, to, sender };
        if !writer.write(header(self.layout.samples, &trailer)).await {
            return;
        }
        // Seek to the first sample in the range.
        let first = from.saturating_sub(HEADER_BYTES) / FRAME_BYTES;
        let mut next = first.min(self.layout.samples);
        writer.offset = HEADER_BYTES + next * FRAME_BYTES;
        for chunk in &self.layout.chunks {
            if chunk.offset + chunk.samples <= next {
                continue;
            }
            let silence_len = usize::try_from(chunk.offset.saturating_sub(next) * 2).unwrap_or(0);
            if !writer.write(pcm(&vec![chunk::SILENCE; silence_len])).await {
                return;
            }
            let skipped = usize::try_from(next.saturating_sub(chunk.offset) * 2).unwrap_or(0);
            let audio = self.layout.audio(chunk, &self.catalog, self.id).await.unwrap_or_else(|| chunk.silence());
            if !writer.write(pcm(audio.get(skipped..).unwrap_or_default())).await {
                return;
            }
            next = chunk.offset + chunk.samples;
        }
        writer.write(trailer).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::assembly::GapReason;

    #[tokio::test]
    async fn range_writer_sends_only_the_requested_bytes() {
        for (from, to, expected) in [
            (0, 10, vec![0, 1, 2, 3, 4, 5, 6, 7, 8, 9]),
            (0, 4, vec![0, 1, 2, 3]),
            (3, 7, vec![3, 4, 5, 6]),
            (9, 10, vec![9]),
        ] {
            let (sender, mut receiver) = mpsc::channel(9);
            let mut writer = RangeWriter { offset: 0, from, to, sender };
            for piece in [vec![0, 1, 2, 3], vec![], vec![4, 5, 6], vec![7, 8, 9]] {
                if !writer.write(piece).await {
                    break;
                }
            }
            drop(writer);
            let mut received = Vec::new();
            while let Some(Ok(bytes)) = receiver.recv().await {
                received.extend(bytes);
            }
            assert_eq!(received, expected, "{from} to {to}");
        }
    }

    #[test]
    fn riff_chunk_sizes_are_correct() {
        let gap = Gap { offset: 800, samples: 20_000, reason: GapReason::Failover };
        let trailer = trailer(&[gap, gap]);
        let header = header(8_000, &trailer);
        assert_eq!(header.len() as u64, HEADER_BYTES);
        let file_size = HEADER_BYTES + 8_000 * FRAME_BYTES + trailer.len() as u64;
        assert_eq!(header[4..8], le_u32(file_size - 8));
        let cue_len = 4 + 2 * 24;
        assert_eq!((&trailer[..4], &trailer[4..8]), (&b"cue "[..], &le_u32(cue_len)[..]));
        let list = &trailer[8 + cue_len as usize..];
        assert_eq!((&list[..4], list.len() % 2), (&b"LIST"[..], 0));
        assert_eq!(list[4..8], le_u32(list.len() as u64 - 8));
    }
}
