//! Two-channel call recording.
//!
//! A dedicated thread reads the legs' tracks (`track`) ten times a second, so recording never delays the media workers.
//! It emits chunks of 1.4 seconds, so a node crash loses less than two seconds of audio, including the wait for late
//! packets and the failover. Recorded legs are still relayed as usual, and only they have a track.
//!
//! Samples are A-law, so every chunk is playable on its own. G.711 is recorded in full; G.722 and Opus lose the audio
//! above 4 kHz. DTMF is not recorded, because the tracks omit it.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::Builder;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, TrySendError, bounded};
use parking_lot::Mutex;

use crate::clip::Clip;
use crate::engine::Engine;
use crate::error::MediaError;
use crate::g711::{self, Law};
use crate::limits;
use crate::mix::soft_clip;
use crate::track::TrackReader;
use crate::types::LegKey;

/// Samples per channel in one read, and their duration.
const FRAME: usize = 800;
const FRAME_TIME: Duration = Duration::from_millis(100);
/// A full chunk: fourteen frames of two channels.
pub const CHUNK_BYTES: usize = 2 * 14 * FRAME;
/// Audio is read with this delay, to allow for late packets.
const READ_DELAY: Duration = Duration::from_millis(200);
/// A frame that is read this late, without a stalled source, shows that the process was suspended.
const SUSPEND_THRESHOLD: Duration = Duration::from_millis(600);
/// Maximum read delay. An older frame may already have been overwritten in the tracks' ring buffers.
const BACKLOG_MAX: Duration = Duration::from_millis(1_800);
/// While a source is stalled, a partial chunk is emitted once it reaches this age. This limits the audio lost at
/// failover.
const UNSAVED_MAX: Duration = Duration::from_millis(1_700);

/// Identifies a recording; chosen by its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct RecordingKey(pub u128);

/// Up to 1.4 seconds of a recording.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordingChunk {
    pub key: RecordingKey,
    /// Offset in the recording, in samples, including gaps.
    pub at: u64,
    /// Interleaved two-channel A-law.
    pub audio: Vec<u8>,
}

impl RecordingChunk {
    pub fn decode_sample(byte: u8) -> i16 {
        g711::decode(Law::A, byte)
    }
}

/// A shared handle to the recorder, which stops when the last clone is dropped.
#[derive(Clone)]
pub struct Recorder {
    engine: Engine,
    commands: Sender<(RecorderCommand, Instant)>,
    /// The current tracks of each recording.
    tracks: Arc<Mutex<HashMap<RecordingKey, HashMap<LegKey, TrackReader>>>>,
    dropped: Arc<AtomicU64>,
}

/// The receiving end of all recordings. Blocking; give it a thread of its own.
#[derive(Debug)]
pub struct ChunkReceiver {
    queue: Receiver<RecordingChunk>,
}

impl ChunkReceiver {
    /// Blocks for the next chunk. `None` once the recorder has stopped and the queue is drained.
    pub fn recv(&self) -> Option<RecordingChunk> {
        self.queue.recv().ok()
    }

    pub fn recv_timeout(&self, timeout: Duration) -> Option<RecordingChunk> {
        self.queue.recv_timeout(timeout).ok()
    }
}

/// The tracks of both channels.
type Sources = [Vec<TrackReader>; 2];

enum RecorderCommand {
    /// Start a recording at this sample offset, or replace its sources.
    Record(RecordingKey, u64, Sources),
    Overlay(RecordingKey, Arc<Clip>),
    Stop(RecordingKey),
}

impl Recorder {
    pub fn start(engine: &Engine) -> io::Result<(Self, ChunkReceiver)> {
        let (recorder, chunks, mut worker) = Self::assemble(engine, Instant::now());
        let run = move || strowger_supervisor::run_blocking("media-recorder", || worker.run());
        Builder::new().name("media-recorder".into()).spawn(run)?;
        Ok((recorder, chunks))
    }

    /// Builds a recorder and its worker without starting the thread.
    pub(crate) fn assemble(engine: &Engine, start: Instant) -> (Self, ChunkReceiver, RecorderWorker) {
        let (commands, inbox) = bounded(limits::COMMAND_QUEUE);
        let (chunks, queue) = bounded(limits::RECORDING_QUEUE);
        let dropped = Arc::new(AtomicU64::new(0));
        let worker = RecorderWorker {
            commands: inbox,
            sink: ChunkSink { chunks, dropped: Arc::clone(&dropped) },
            running: HashMap::new(),
            next_read: start,
        };
        let recorder = Self { engine: engine.clone(), commands, tracks: Arc::default(), dropped };
        (recorder, ChunkReceiver { queue }, worker)
    }

    /// Records the inbound audio of these legs, one list per channel. A running recording switches to these legs; a new
    /// one starts at sample offset `at`.
    ///
    /// Legs that are not open are skipped, so call it again once they are.
    pub fn record(&self, key: RecordingKey, at: u64, channels: [&[LegKey]; 2]) -> Result<(), MediaError> {
        let mut recordings = self.tracks.lock();
        let tracks = recordings.entry(key).or_default();
        let previous = std::mem::take(tracks);
        let mut sources = Sources::default();
        for (legs, channel) in channels.into_iter().zip(&mut sources) {
            for leg in legs.iter().collect::<BTreeSet<_>>() {
                // A leg that stays in the recording keeps its track, with the audio not read yet. Any other gets a new
                // one, which excludes masked audio.
                let existing = previous.get(leg).or(tracks.get(leg)).cloned();
                if let Some(track) = self.engine.attach_track(*leg, existing)? {
                    channel.push(track.clone());
                    tracks.insert(*leg, track);
                }
            }
        }
        self.send(RecorderCommand::Record(key, at, sources))
    }

    /// Sends a command with the current time, so that it takes effect as of that time even if the thread runs late.
    fn send(&self, command: RecorderCommand) -> Result<(), MediaError> {
        self.commands.send((command, Instant::now())).map_err(|_| MediaError::Stopped)
    }

    /// Records a clip on the first channel from now on, in place of that channel's legs.
    pub fn overlay(&self, key: RecordingKey, clip: Arc<Clip>) {
        // Sending fails only if the thread has exited, and then nothing is being recorded.
        let _ = self.send(RecorderCommand::Overlay(key, clip));
    }

    /// Stops a recording, if it is running, and emits its last chunk immediately.
    pub fn stop(&self, key: RecordingKey) {
        self.tracks.lock().remove(&key);
        // Sending fails only if the thread has exited, and then nothing is being recorded.
        let _ = self.send(RecorderCommand::Stop(key));
    }

    /// Chunks dropped so far because the queue was full.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

/// The non-blocking output queue for chunks.
struct ChunkSink {
    chunks: Sender<RecordingChunk>,
    dropped: Arc<AtomicU64>,
}

impl ChunkSink {
    fn send(&self, chunk: RecordingChunk) {
        if let Err(TrySendError::Full(_)) = self.chunks.try_send(chunk) {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// The recorder thread's state.
pub(crate) struct RecorderWorker {
    commands: Receiver<(RecorderCommand, Instant)>,
    sink: ChunkSink,
    running: HashMap<RecordingKey, ActiveRecording>,
    /// The time of the next read.
    next_read: Instant,
}

impl RecorderWorker {
    fn run(&mut self) {
        loop {
            let command = if self.running.is_empty() {
                let command = self.commands.recv();
                command.map_err(|_| RecvTimeoutError::Disconnected)
            } else {
                self.commands.recv_deadline(self.next_read)
            };
            let now = Instant::now();
            match command {
                Ok((command, issued)) => self.execute(command, issued, now),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    let recordings = self.running.values_mut();
                    recordings.for_each(|recording| recording.end(now, now, &self.sink));
                    return;
                }
            }
            self.catch_up(now);
        }
    }

    /// Runs pending commands and then reads the due frames. In this order, no audio from after a pause or stop is
    /// recorded.
    fn catch_up(&mut self, now: Instant) {
        for _ in 0..self.commands.len() {
            if let Ok((command, issued)) = self.commands.try_recv() {
                self.execute(command, issued, now);
            }
        }
        self.read(now);
    }

    /// Runs one non-blocking round at a virtual time.
    pub(crate) fn step_at(&mut self, now: Instant) {
        while let Ok((command, _)) = self.commands.try_recv() {
            self.execute(command, now, now);
        }
        self.read(now);
    }

    fn execute(&mut self, command: RecorderCommand, issued: Instant, now: Instant) {
        match command {
            RecorderCommand::Record(key, at, sources) => match self.running.get_mut(&key) {
                Some(recording) => {
                    // Read the old sources up to the switch first, or the audio within `READ_DELAY` would be lost.
                    recording.read(now, Some(issued), &self.sink);
                    recording.sources = sources;
                }
                None => {
                    let recording = ActiveRecording::new(key, at, sources, issued);
                    self.running.insert(key, recording);
                }
            },
            RecorderCommand::Overlay(key, clip) => {
                if let Some(recording) = self.running.get_mut(&key) {
                    recording.overlay = Some((clip, 0));
                }
            }
            RecorderCommand::Stop(key) => {
                if let Some(mut recording) = self.running.remove(&key) {
                    recording.end(issued, now, &self.sink);
                }
            }
        }
    }

    fn read(&mut self, now: Instant) {
        if now >= self.next_read {
            self.next_read = now + FRAME_TIME;
            let recordings = self.running.values_mut();
            recordings.for_each(|recording| recording.read(now, None, &self.sink));
        }
    }
}

struct ActiveRecording {
    key: RecordingKey,
    sources: Sources,
    /// A clip for the first channel, and the position in it.
    overlay: Option<(Arc<Clip>, usize)>,
    /// When the next frame ends.
    due: Instant,
    /// The next frame is waiting for a stalled source.
    is_waiting: bool,
    /// No frame has been read yet.
    is_new: bool,
    /// The latest frame was skipped.
    is_in_gap: bool,
    /// Sample offset of `audio` in the recording.
    at: u64,
    /// The chunk being built.
    audio: Vec<u8>,
}

impl ActiveRecording {
    fn new(key: RecordingKey, at: u64, sources: Sources, now: Instant) -> Self {
        Self {
            key,
            sources,
            overlay: None,
            due: now + FRAME_TIME,
            is_waiting: false,
            is_new: true,
            is_in_gap: false,
            at,
            audio: Vec::new(),
        }
    }

    /// Reads the frames up to `cutoff` or, without one, those older than [`READ_DELAY`]. With a cutoff it does not wait
    /// for stalled sources, so that nothing spoken after the recording was paused is captured.
    fn read(&mut self, now: Instant, cutoff: Option<Instant>, sink: &ChunkSink) {
        // Time spent waiting for a stalled source must not count as a suspension.
        let waited = limits::RECORDING_STALL_MAX * u32::from(std::mem::take(&mut self.is_waiting));
        let was_suspended = now >= self.due + SUSPEND_THRESHOLD + waited;
        while cutoff.map_or(self.due + READ_DELAY <= now, |cutoff| self.due <= cutoff) {
            let mut tracks = self.sources.iter().flatten();
            if cutoff.is_none() && tracks.clone().any(|track| track.is_stalled(self.due, now)) {
                self.is_waiting = true;
                let frames = u32::try_from(self.audio.len() / (2 * FRAME)).unwrap_or(0);
                if now + FRAME_TIME * (frames + 1) >= self.due + UNSAVED_MAX {
                    self.flush(sink);
                }
                return;
            }
            // If only this thread was starved, the tracks still have the audio. Otherwise record a gap rather than
            // silence.
            let is_lost =
                now > self.due + BACKLOG_MAX || (was_suspended && !tracks.any(|track| track.reaches(self.due)));
            if is_lost {
                self.skip_frame(sink);
                continue;
            }
            (self.is_new, self.is_in_gap) = (false, false);
            let [first, second] = self.sources.each_ref();
            let (mut first, second) = (mix_frame(first, self.due), mix_frame(second, self.due));
            if let Some((clip, next)) = &mut self.overlay {
                for (byte, sample) in first.iter_mut().zip(clip.pcm().iter().skip(*next)) {
                    *byte = g711::encode(Law::A, *sample);
                }
                *next += FRAME;
            }
            let pairs: [[u8; 2]; FRAME] = std::array::from_fn(|n| [first[n], second[n]]);
            self.audio.reserve_exact(CHUNK_BYTES.saturating_sub(self.audio.len()));
            self.audio.extend_from_slice(pairs.as_flattened());
            self.due += FRAME_TIME;
            if self.audio.len() >= CHUNK_BYTES {
                self.flush(sink);
            }
        }
    }

    /// Skips a frame whose audio is lost. A gap can only be represented between two chunks, so the first and last
    /// frames of a recording are written as silence instead.
    fn skip_frame(&mut self, sink: &ChunkSink) {
        if std::mem::take(&mut self.is_new) {
            self.push_silence();
        } else {
            self.flush(sink);
            self.at += FRAME as u64;
            self.is_in_gap = true;
        }
        self.due += FRAME_TIME;
    }

    fn push_silence(&mut self) {
        self.audio.extend([g711::encode(Law::A, 0); 2 * FRAME]);
    }

    /// Reads the frames up to `cutoff`, and emits the last chunk.
    fn end(&mut self, cutoff: Instant, now: Instant, sink: &ChunkSink) {
        self.read(now, Some(cutoff), sink);
        if std::mem::take(&mut self.is_in_gap) {
            self.at -= FRAME as u64;
            self.push_silence();
        }
        self.flush(sink);
    }

    fn flush(&mut self, sink: &ChunkSink) {
        if self.audio.is_empty() {
            return;
        }
        let audio = std::mem::take(&mut self.audio);
        let samples = u64::try_from(audio.len() / 2).unwrap_or(0);
        sink.send(RecordingChunk { key: self.key, at: self.at, audio });
        self.at += samples;
    }
}

/// Mixes these sources for the frame that ends at `end`.
fn mix_frame(sources: &[TrackReader], end: Instant) -> [u8; FRAME] {
    let mut sums = [0; FRAME];
    for source in sources {
        source.add_to(&mut sums, end);
    }
    sums.map(|sum| g711::encode(Law::A, soft_clip(sum)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A source with 900 ms of a constant value from `start`.
    fn source(start: Instant, value: i16) -> TrackReader {
        let track = TrackReader::new(start);
        let ring = &track.ring;
        ring.write(0, std::iter::repeat_n(value, 7_200));
        ring.set_end(7_200);
        track
    }

    fn chunk_sink() -> (ChunkSink, Receiver<RecordingChunk>) {
        let (chunks, receiver) = bounded(16);
        let dropped = Arc::default();
        (ChunkSink { chunks, dropped }, receiver)
    }

    #[test]
    fn each_channel_mixes_its_sources() {
        let start = Instant::now();
        let after = |ms| start + Duration::from_millis(ms);
        let sources = [vec![source(start, 1_000)], vec![source(start, 300), source(start, -50)]];
        let (sink, receiver) = chunk_sink();
        let mut recording = ActiveRecording::new(RecordingKey(7), 160, sources, start);
        for ms in (0..=500).step_by(100) {
            recording.read(after(ms), None, &sink);
        }
        assert!(receiver.is_empty(), "the chunk is not full yet");
        recording.end(after(500), after(500), &sink);
        let chunk = receiver.try_recv().expect("final chunk");
        assert_eq!((chunk.key, chunk.at), (RecordingKey(7), 160));
        let encoded = |value| g711::encode(Law::A, value);
        let pair = [encoded(1_000), encoded(250)];
        assert_eq!(chunk.audio, pair.repeat(4_000));
    }

    /// The chunks of an 800 ms recording whose thread runs only at these times.
    fn chunks_when_run_at(times_ms: &[u64]) -> Vec<(u64, Vec<u8>)> {
        let (start, key) = (Instant::now(), RecordingKey(1));
        let after = |ms| start + Duration::from_millis(ms);
        let ((sink, receiver), (sender, commands)) = (chunk_sink(), bounded(2));
        let mut worker = RecorderWorker { commands, sink, running: HashMap::new(), next_read: start };
        let sources = [(); 2].map(|()| vec![source(start, 1_000)]);
        assert!(sender.send((RecorderCommand::Record(key, 0, sources), start)).is_ok());
        for &ms in times_ms {
            if ms >= 800 {
                assert!(sender.send((RecorderCommand::Stop(key), after(800))).is_ok());
            }
            worker.catch_up(after(ms));
        }
        receiver.try_iter().map(|chunk| (chunk.at, chunk.audio)).collect()
    }

    fn frames(count: usize, value: i16) -> Vec<u8> {
        vec![g711::encode(Law::A, value); count * 2 * FRAME]
    }

    #[test]
    fn starved_thread_records_exactly_from_start_to_stop() {
        for times in [&[600, 800][..], &[0, 750, 800], &[0, 300, 1_500], &[1_900]] {
            assert_eq!(chunks_when_run_at(times), [(0, frames(8, 1_000))], "{times:?}");
        }
    }

    #[test]
    fn audio_lost_at_the_start_or_end_leaves_a_gap() {
        assert_eq!(chunks_when_run_at(&[2_400]), [(0, frames(1, 0)), (4_000, frames(3, 1_000))]);
        assert_eq!(chunks_when_run_at(&[400, 9_000]), [(0, frames(2, 1_000)), (5_600, frames(1, 0))]);
    }

    #[test]
    fn process_stall_leaves_a_gap_without_stale_audio() {
        let start = Instant::now();
        let after = |ms| start + Duration::from_millis(ms);
        let (sink, receiver) = chunk_sink();
        let sources = [vec![source(start, 1_000)], Vec::new()];
        let mut recording = ActiveRecording::new(RecordingKey(1), 0, sources, start);
        recording.read(after(300), None, &sink);
        recording.read(after(60_000), None, &sink);
        recording.end(after(60_100), after(60_100), &sink);
        let before = receiver.try_recv().expect("chunk before the stall");
        assert_eq!((before.at, before.audio.len()), (0, 2 * FRAME));
        let resumed = receiver.try_recv().expect("chunk after the stall");
        assert!(resumed.at >= 59 * 8_000, "{}", resumed.at);
        assert!(resumed.at % FRAME as u64 == 0 && receiver.is_empty());
    }
}
