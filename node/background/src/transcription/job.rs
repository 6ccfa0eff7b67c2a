//! Transcribes one recording. The audio is read twice, first to locate the utterances and then to send each one, so
//! that only one utterance is in memory at a time.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use strowger_audio::recording::assembly::{Layout, RATE};
use strowger_audio::recording::catalog::Catalog;
use strowger_media::{Clip, RecordingChunk};
use strowger_model::ids::RecordingId;
use strowger_model::limits::TRANSCRIPT_BYTES;
use strowger_model::recording::RecordingRow;
use strowger_model::site::Site;
use strowger_model::transcript::card::mask_card_data;
use strowger_model::transcript::phrase_match::matching_rules;
use strowger_model::transcript::{Speaker, TranscriptChange, Utterance};
use strowger_service::NodeContext;

use crate::jobs::{Attempt, Failure};
use crate::transcription::endpoint::{Endpoint, without_annotations};
use crate::transcription::limits;
use crate::transcription::vad::{self, FRAME};

/// Frames read at a time while measuring audio levels: 30 seconds.
const FRAMES_PER_READ: usize = 1_500;

/// Transcribes the utterances that are not in `transcribed` yet, and returns the result to commit.
pub async fn transcribe(
    context: &NodeContext,
    site: Arc<Site>,
    endpoint: &Endpoint,
    recording: &RecordingRow,
    transcribed: &mut Vec<Utterance>,
    attempt: &Attempt,
) -> Result<TranscriptChange, Failure> {
    let (catalog, id) = (context.recordings(), recording.id);
    let layout =
        catalog.open(id).await.map_err(|error| Failure::temporary(format!("cannot read the archive: {error}")))?;
    let available: u64 = layout.chunks.iter().map(|chunk| chunk.samples).sum();
    if available < recording.samples.max(1) {
        let is_lost = recording.key.is_empty() || context.state.read().has_lost_audio(recording);
        return match is_lost || Layout::is_missing_everywhere(&context.cluster, id).await {
            true if recording.samples > 0 => Err(Failure::permanent("the recording's audio is lost")),
            true => Ok(TranscriptChange::Failed("the recording has no audio".to_owned())),
            false => Err(audio_unavailable_error()),
        };
    }
    let audio = Audio { catalog, id, layout };
    let ms = |frame: usize| (frame * FRAME) as u64 * 1_000 / RATE;
    for (index, (channel, frames)) in audio.utterances().await?.into_iter().enumerate() {
        let (speaker, start_ms, end_ms) = (Speaker::ALL[channel], ms(frames.start), ms(frames.end));
        if transcribed.get(index).is_some_and(|utterance| {
            (utterance.speaker, utterance.start_ms, utterance.end_ms) == (speaker, start_ms, end_ms)
        }) {
            continue;
        }
        transcribed.truncate(index);
        let (pcm, endpoint) = (std::mem::take(&mut audio.read(frames).await?[channel]), endpoint.clone());
        let text = blocking(move || endpoint.transcribe(&Clip::from_pcm(pcm).to_wav())).await??;
        if !text.is_empty() {
            attempt.progress();
        }
        transcribed.push(Utterance { speaker, start_ms, end_ms, text });
        if transcribed.iter().map(|utterance| utterance.text.len()).sum::<usize>() > TRANSCRIPT_BYTES {
            return Err(Failure::permanent(format!("the transcript exceeds {} KiB", TRANSCRIPT_BYTES >> 10)));
        }
    }
    reject_empty(transcribed)?;
    let mut utterances = transcribed.clone();
    utterances.retain_mut(|utterance| {
        utterance.text = without_annotations(&utterance.text);
        !utterance.text.is_empty()
    });
    let (digits_min, queues) = (endpoint.spec.mask_digits as usize, recording.queues.clone());
    blocking(move || {
        mask_card_data(&mut utterances, digits_min);
        let keywords = matching_rules(&site, &queues, &utterances);
        TranscriptChange::Done { utterances, keywords }
    })
    .await
}

/// Fails if detected speech produced no text at all, since a broken engine may answer every request with an empty
/// string.
fn reject_empty(transcribed: &mut Vec<Utterance>) -> Result<(), Failure> {
    let speech_ms: u64 = transcribed.iter().map(|utterance| utterance.end_ms - utterance.start_ms).sum();
    if speech_ms < limits::SPEECH_MIN_MS || transcribed.iter().any(|utterance| !utterance.text.is_empty()) {
        return Ok(());
    }
    transcribed.clear();
    let speech = Duration::from_millis(speech_ms);
    let reason = format!("the engine returned no text for {} s of audio", speech.as_secs());
    // Every retry is billed, so long recordings wait longer.
    Err(Failure::unclassified(reason).with_retry_after(speech.min(limits::REQUEST_TIMEOUT)))
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Failure> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Failure::unclassified(error.to_string()))
}

fn audio_unavailable_error() -> Failure {
    Failure::temporary("part of the audio is not on any reachable node")
}

struct Audio {
    catalog: Catalog,
    id: RecordingId,
    layout: Layout,
}

impl Audio {
    /// The channel and frames of each utterance, in order of their start.
    async fn utterances(&self) -> Result<Vec<(usize, Range<usize>)>, Failure> {
        let (frames, mut levels) = (offset(self.layout.samples) / FRAME, [Vec::new(), Vec::new()]);
        for first in (0..frames).step_by(FRAMES_PER_READ) {
            let channels = self.read(first..frames.min(first + FRAMES_PER_READ)).await?;
            for (levels, pcm) in levels.iter_mut().zip(channels) {
                levels.extend(pcm.chunks(FRAME).map(mean_amplitude));
            }
        }
        let mut all = Vec::new();
        for (channel, levels) in levels.iter().enumerate() {
            all.extend(vad::utterances(levels).into_iter().map(|frames| (channel, frames)));
        }
        all.sort_by_key(|(_, frames)| frames.start);
        Ok(all)
    }

    /// Reads a range of frames from both channels. Fails once the recording is deleted, so no further audio leaves the
    /// cluster.
    async fn read(&self, frames: Range<usize>) -> Result<[Vec<i16>; 2], Failure> {
        let range = frames.start * FRAME..frames.end * FRAME;
        let mut channels = [vec![0; range.len()], vec![0; range.len()]];
        for chunk in &self.layout.chunks {
            let first = offset(chunk.offset);
            if first >= range.end || first + offset(chunk.samples) <= range.start {
                continue;
            }
            let interleaved =
                self.layout.audio(chunk, &self.catalog, self.id).await.ok_or_else(audio_unavailable_error)?;
            for (index, byte) in interleaved.into_iter().enumerate() {
                let at = first + index / 2;
                if range.contains(&at) {
                    channels[index % 2][at - range.start] = RecordingChunk::decode_sample(byte);
                }
            }
            tokio::task::yield_now().await;
        }
        Ok(channels)
    }
}

fn mean_amplitude(frame: &[i16]) -> u32 {
    let sum: u32 = frame.iter().map(|sample| u32::from(sample.unsigned_abs())).sum();
    sum / u32::try_from(FRAME).unwrap_or(1)
}

fn offset(samples: u64) -> usize {
    usize::try_from(samples).unwrap_or(usize::MAX)
}
