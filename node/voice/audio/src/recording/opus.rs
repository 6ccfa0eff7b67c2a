//! Exports a recording as Ogg Opus: two channels as in the WAV file, with a chapter marker for each gap.
//!
//! The file is encoded as it is streamed. An hour takes about 20 MB, a fifth of the WAV file.

use std::io;

use axum::body::Bytes;
use strowger_media::{OpusWriter, RecordingChunk};
use strowger_model::ids::RecordingId;
use strowger_supervisor::task;
use tokio::sync::mpsc;

use super::assembly::{Gap, Layout, LayoutChunk, RATE};
use super::catalog::Catalog;

/// The sink for the response body. An error aborts the response, so that a truncated file is not mistaken for a
/// complete one.
pub type OpusBodySender = mpsc::Sender<io::Result<Bytes>>;

/// Formats the gaps as Vorbis comments, which players show as chapters.
fn chapters(gaps: &[Gap]) -> Vec<String> {
    let chapter = |(number, gap): (usize, &Gap)| {
        let ms = gap.offset * 1_000 / RATE;
        let (hours, minutes, seconds) = (ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60);
        let timestamp = format!("{hours:02}:{minutes:02}:{seconds:02}.{:03}", ms % 1_000);
        [format!("CHAPTER{number:03}={timestamp}"), format!("CHAPTER{number:03}NAME={}", gap.label())]
    };
    (1..).zip(gaps).flat_map(chapter).collect()
}

/// Streams the file, subject to the client's backpressure.
pub async fn send(catalog: Catalog, id: RecordingId, layout: Layout, sender: OpusBodySender) {
    if let Err(error) = encode(&catalog, id, &layout, rand::random(), &sender, |chunk| Ok(chunk.silence())).await {
        tracing::error!(%id, %error, "cannot encode recording");
        // The client may have disconnected too.
        let _ = sender.send(Err(error)).await;
    }
}

/// The whole file, for the archive. The same Ogg `serial` gives the same bytes.
///
/// # Errors
/// Some audio cannot be read. Unlike playback, this never substitutes silence.
pub async fn encode_file(catalog: &Catalog, id: RecordingId, layout: &Layout, serial: u32) -> io::Result<Vec<u8>> {
    // Capacity for every chunk, so that the encoder never blocks.
    let (sender, mut chunks) = mpsc::channel(layout.chunks.len() + 1);
    let unreadable =
        |_: &LayoutChunk| Err(io::Error::new(io::ErrorKind::InvalidData, "some of its audio is unreadable"));
    encode(catalog, id, layout, serial, &sender, unreadable).await?;
    let mut file = Vec::new();
    while let Ok(chunk) = chunks.try_recv() {
        file.extend_from_slice(&chunk?);
    }
    Ok(file)
}

async fn encode(
    catalog: &Catalog,
    id: RecordingId,
    layout: &Layout,
    serial: u32,
    sender: &OpusBodySender,
    unreadable: fn(&LayoutChunk) -> io::Result<Vec<u8>>,
) -> io::Result<()> {
    let mut encoder = OpusWriter::with_comments(&chapters(&layout.gaps), serial)?;
    // Offset of the next sample to encode.
    let mut next = 0;
    for chunk in &layout.chunks {
        let silence_len = usize::try_from(chunk.offset.saturating_sub(next) * 2).unwrap_or(0);
        next = chunk.offset + chunk.samples;
        let audio = layout.audio(chunk, catalog, id).await.map_or_else(|| unreadable(chunk), Ok)?;
        let mut samples = vec![0; silence_len];
        samples.extend(audio.iter().map(|byte| RecordingChunk::decode_sample(*byte)));
        // Encoding takes milliseconds, too long for an async worker thread.
        let encoding = task::spawn_blocking(move || {
            let bytes = encoder.write(&samples);
            (encoder, bytes)
        });
        let (writer, bytes) = encoding.await.map_err(io::Error::other)?;
        encoder = writer;
        if sender.send(Ok(bytes?.into())).await.is_err() {
            return Ok(());
        }
    }
    let end = encoder.finish()?;
    // A send error only means that the client has disconnected.
    let _ = sender.send(Ok(end.into())).await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::assembly::GapReason;

    #[test]
    fn gaps_are_chapters() {
        let gap = Gap { offset: 3_725 * RATE + 4, samples: 2 * RATE, reason: GapReason::Pause };
        let expected = ["CHAPTER001=01:02:05.000", "CHAPTER001NAME=2 s are missing: pause"];
        assert_eq!(chapters(&[gap]), expected);
    }
}
