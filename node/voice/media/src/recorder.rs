//! Two-channel call recording.
//!
//! A dedicated thread reads the legs' tracks (`track`) ten times a second, so workers never do or wait for this work.
//! It emits chunks of 1.4 seconds: a node crash loses less than two seconds, including the wait for late packets and
//! the failover. Recorded legs stay on the relay path, and unrecorded legs have no track.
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
use crate::mix::limit_sample;
use crate::track::TrackReader;
use crate::types::LegKey;

/// Samples per channel in one read, and their duration.
const FRAME: usize = 800;
const FRAME_TIME: Duration = Duration::from_millis(100);
/// A full chunk: fourteen frames of two channels.
pub const PASSAGE_BYTES: usize = 2 * 14 * FRAME;
/// Audio is read with this delay, to allow for late packets.
const SETTLED: Duration = Duration::from_millis(200);
/// A frame that is read this late, without a stalled source, shows that the process was suspended.
const SUSPENDED: Duration = Duration::from_millis(600);
/// A frame that is read any later may have been overwritten in its tracks.
const BACKLOG_MAX: Duration = Duration::from_millis(1_800);
/// While a source stalls, a chunk of this age is saved incomplete, which bounds the loss at failover.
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
    pub sound: Vec<u8>,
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
    orders: Sender<(Order, Instant)>,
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

    pub fn recv_timeout(&self, wait: Duration) -> Option<RecordingChunk> {
        self.queue.recv_timeout(wait).ok()
    }
}

/// The tracks of both channels.
type Sources = [Vec<TrackReader>; 2];

enum Order {
    /// Start a recording at this sample offset, or replace its sources.
    Record(RecordingKey, u64, Sources),
    Overlay(RecordingKey, Arc<Clip>),
    Stop(RecordingKey),
}

impl Recorder {
    pub fn start(engine: &Engine) -> io::Result<(Self, ChunkReceiver)> {
        let (recorder, passages, mut takes) = Self::assemble(engine, Instant::now());
        let run = move || strowger_supervisor::run_blocking("media-recorder", || takes.run());
        Builder::new().name("media-recorder".into()).spawn(run)?;
        Ok((recorder, passages))
    }

    /// Builds a recorder and its worker without starting the thread.
    pub(crate) fn assemble(engine: &Engine, start: Instant) -> (Self, ChunkReceiver, RecorderWorker) {
        let (orders, inbox) = bounded(limits::COMMAND_QUEUE);
        let (passages, queue) = bounded(limits::PASSAGES_WAITING);
        let dropped = Arc::new(AtomicU64::new(0));
        let takes = RecorderWorker {
            orders: inbox,
            outlet: Outlet { passages, dropped: Arc::clone(&dropped) },
            running: HashMap::new(),
            next: start,
        };
        let recorder = Self { engine: engine.clone(), orders, tracks: Arc::default(), dropped };
        (recorder, ChunkReceiver { queue }, takes)
    }

    /// Records the inbound audio of these legs, one list per channel. A running recording switches to these legs; a new
    /// one starts at sample offset `at`.
    ///
    /// Legs that are not open are skipped, so call it again once they are.
    pub fn record(&self, key: RecordingKey, at: u64, channels: [&[LegKey]; 2]) -> Result<(), MediaError> {
        let mut recordings = self.tracks.lock();
        let tracks = recordings.entry(key).or_default();
        let before = std::mem::take(tracks);
        let mut sources = Sources::default();
        for (legs, channel) in channels.into_iter().zip(&mut sources) {
            for leg in legs.iter().collect::<BTreeSet<_>>() {
                // A leg that stays in the recording keeps its track, with the audio not read yet. Any other gets a new
                // one, which excludes masked audio.
                let known = before.get(leg).or(tracks.get(leg)).cloned();
                if let Some(track) = self.engine.attach_track(*leg, known)? {
                    channel.push(track.clone());
                    tracks.insert(*leg, track);
                }
            }
        }
        self.send(Order::Record(key, at, sources))
    }

    /// Commands are timestamped, so they take effect as of now however late the thread runs.
    fn send(&self, order: Order) -> Result<(), MediaError> {
        self.orders.send((order, Instant::now())).map_err(|_| MediaError::Stopped)
    }

    /// Records a clip on the first channel from now on, in place of that channel's legs.
    pub fn overlay(&self, key: RecordingKey, clip: Arc<Clip>) {
        // Without the thread, nothing is being recorded.
        let _ = self.send(Order::Overlay(key, clip));
    }

    /// Stops a recording, if it is running, and emits its last chunk immediately.
    pub fn stop(&self, key: RecordingKey) {
        self.tracks.lock().remove(&key);
        // Without the thread, nothing is being recorded.
        let _ = self.send(Order::Stop(key));
    }

    /// Chunks dropped so far because the queue was full.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

/// The non-blocking output queue for chunks.
struct Outlet {
    passages: Sender<RecordingChunk>,
    dropped: Arc<AtomicU64>,
}

impl Outlet {
    fn give(&self, passage: RecordingChunk) {
        if let Err(TrySendError::Full(_)) = self.passages.try_send(passage) {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// The recorder thread's state.
pub(crate) struct RecorderWorker {
    orders: Receiver<(Order, Instant)>,
    outlet: Outlet,
    running: HashMap<RecordingKey, Take>,
    /// The time of the next read.
    next: Instant,
}

impl RecorderWorker {
    fn run(&mut self) {
        loop {
            let order = if self.running.is_empty() {
                let order = self.orders.recv();
                order.map_err(|_| RecvTimeoutError::Disconnected)
            } else {
                self.orders.recv_deadline(self.next)
            };
            let now = Instant::now();
            match order {
                Ok((order, issued)) => self.obey(order, issued, now),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    let takes = self.running.values_mut();
                    takes.for_each(|take| take.end(now, now, &self.outlet));
                    return;
                }
            }
            self.catch_up(now);
        }
    }

    /// Pending commands run first, so that no frame after a pause or stop is read.
    fn catch_up(&mut self, now: Instant) {
        for _ in 0..self.orders.len() {
            if let Ok((order, issued)) = self.orders.try_recv() {
                self.obey(order, issued, now);
            }
        }
        self.read(now);
    }

    /// Runs one non-blocking round at a virtual time.
    pub(crate) fn step_at(&mut self, now: Instant) {
        while let Ok((order, _)) = self.orders.try_recv() {
            self.obey(order, now, now);
        }
        self.read(now);
    }

    fn obey(&mut self, order: Order, issued: Instant, now: Instant) {
        match order {
            Order::Record(key, at, sources) => match self.running.get_mut(&key) {
                Some(take) => {
                    // Read the old sources up to the switch first, or the audio within `READ_DELAY` would be lost.
                    take.read(now, Some(issued), &self.outlet);
                    take.sources = sources;
                }
                None => {
                    let take = Take::new(key, at, sources, issued);
                    self.running.insert(key, take);
                }
            },
            Order::Overlay(key, clip) => {
                if let Some(take) = self.running.get_mut(&key) {
                    take.overlay = Some((clip, 0));
                }
            }
            Order::Stop(key) => {
                if let Some(mut take) = self.running.remove(&key) {
                    take.end(issued, now, &self.outlet);
                }
            }
        }
    }

    fn read(&mut self, now: Instant) {
        if now >= self.next {
            self.next = now + FRAME_TIME;
            let takes = self.running.values_mut();
            takes.for_each(|take| take.read(now, None, &self.outlet));
        }
    }
}

struct Take {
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
    sound: Vec<u8>,
}

impl Take {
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
            sound: Vec::new(),
        }
    }

    /// Reads the frames older than [`READ_DELAY`], or else those up to `cutoff`. With a cutoff it does not wait for
    /// stalled sources, so nothing spoken after a pause begins is recorded.
    fn read(&mut self, now: Instant, cutoff: Option<Instant>, outlet: &Outlet) {
        // Time spent waiting for a stalled source must not count as a suspension.
        let waited = limits::RECORDING_STALL_MAX * u32::from(std::mem::take(&mut self.is_waiting));
        let was_suspended = now >= self.due + SUSPENDED + waited;
        while cutoff.map_or(self.due + SETTLED <= now, |cutoff| self.due <= cutoff) {
            let mut tracks = self.sources.iter().flatten();
            if cutoff.is_none() && tracks.clone().any(|track| track.is_stalled(self.due, now)) {
                self.is_waiting = true;
                let frames = u32::try_from(self.sound.len() / (2 * FRAME)).unwrap_or(0);
                if now + FRAME_TIME * (frames + 1) >= self.due + UNSAVED_MAX {
                    self.give(outlet);
                }
                return;
            }
            // If only this thread was starved, the tracks still have the audio. Otherwise record a gap rather than
            // silence.
            let is_lost =
                now > self.due + BACKLOG_MAX || (was_suspended && !tracks.any(|track| track.reaches(self.due)));
            if is_lost {
                self.skip_frame(outlet);
                continue;
            }
            (self.is_new, self.is_in_gap) = (false, false);
            let [first, second] = self.sources.each_ref();
            let (mut first, second) = (frame(first, self.due), frame(second, self.due));
            if let Some((clip, next)) = &mut self.overlay {
                for (byte, sample) in first.iter_mut().zip(clip.pcm().iter().skip(*next)) {
                    *byte = g711::encode(Law::A, *sample);
                }
                *next += FRAME;
            }
            let pairs: [[u8; 2]; FRAME] = std::array::from_fn(|n| [first[n], second[n]]);
            self.sound.reserve_exact(PASSAGE_BYTES.saturating_sub(self.sound.len()));
            self.sound.extend_from_slice(pairs.as_flattened());
            self.due += FRAME_TIME;
            if self.sound.len() >= PASSAGE_BYTES {
                self.give(outlet);
            }
        }
    }

    /// A gap is only visible between two chunks, so a recording starts and ends with a frame, silent if necessary.
    fn skip_frame(&mut self, outlet: &Outlet) {
        if std::mem::take(&mut self.is_new) {
            self.push_silence();
        } else {
            self.give(outlet);
            self.at += FRAME as u64;
            self.is_in_gap = true;
        }
        self.due += FRAME_TIME;
    }

    fn push_silence(&mut self) {
        self.sound.extend([g711::encode(Law::A, 0); 2 * FRAME]);
    }

    /// Reads the frames up to `cutoff`, and emits the last chunk.
    fn end(&mut self, cutoff: Instant, now: Instant, outlet: &Outlet) {
        self.read(now, Some(cutoff), outlet);
        if std::mem::take(&mut self.is_in_gap) {
            self.at -= FRAME as u64;
            self.push_silence();
        }
        self.give(outlet);
    }

    fn give(&mut self, outlet: &Outlet) {
        if self.sound.is_empty() {
            return;
        }
        let sound = std::mem::take(&mut self.sound);
        let samples = u64::try_from(sound.len() / 2).unwrap_or(0);
        outlet.give(RecordingChunk { key: self.key, at: self.at, sound });
        self.at += samples;
    }
}

/// Mixes these sources for the frame that ends at `end`.
fn frame(sources: &[TrackReader], end: Instant) -> [u8; FRAME] {
    let mut sums = [0; FRAME];
    for source in sources {
        source.add_to(&mut sums, end);
    }
    sums.map(|sum| g711::encode(Law::A, limit_sample(sum)))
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

    fn outlet() -> (Outlet, Receiver<RecordingChunk>) {
        let (passages, taken) = bounded(16);
        let dropped = Arc::default();
        (Outlet { passages, dropped }, taken)
    }

    #[test]
    fn each_channel_has_the_sum_of_its_sources() {
        let start = Instant::now();
        let after = |ms| start + Duration::from_millis(ms);
        let sources = [vec![source(start, 1_000)], vec![source(start, 300), source(start, -50)]];
        let (outlet, taken) = outlet();
        let mut take = Take::new(RecordingKey(7), 160, sources, start);
        for ms in (0..=500).step_by(100) {
            take.read(after(ms), None, &outlet);
        }
        assert!(taken.is_empty(), "the chunk is not full yet");
        take.end(after(500), after(500), &outlet);
        let passage = taken.try_recv().expect("final chunk");
        assert_eq!((passage.key, passage.at), (RecordingKey(7), 160));
        let encoded = |value| g711::encode(Law::A, value);
        let pair = [encoded(1_000), encoded(250)];
        assert_eq!(passage.sound, pair.repeat(4_000));
    }

    /// The chunks of an 800 ms recording whose thread runs only at these times.
    fn scheduled_at(times_ms: &[u64]) -> Vec<(u64, Vec<u8>)> {
        let (start, key) = (Instant::now(), RecordingKey(1));
        let after = |ms| start + Duration::from_millis(ms);
        let ((outlet, taken), (sender, orders)) = (outlet(), bounded(2));
        let mut worker = RecorderWorker { orders, outlet, running: HashMap::new(), next: start };
        let sources = [(); 2].map(|()| vec![source(start, 1_000)]);
        assert!(sender.send((Order::Record(key, 0, sources), start)).is_ok());
        for &ms in times_ms {
            if ms >= 800 {
                assert!(sender.send((Order::Stop(key), after(800))).is_ok());
            }
            worker.catch_up(after(ms));
        }
        taken.try_iter().map(|chunk| (chunk.at, chunk.sound)).collect()
    }

    fn frames(count: usize, value: i16) -> Vec<u8> {
        vec![g711::encode(Law::A, value); count * 2 * FRAME]
    }

    #[test]
    fn a_starved_thread_records_exactly_from_start_to_stop() {
        for times in [&[600, 800][..], &[0, 750, 800], &[0, 300, 1_500], &[1_900]] {
            assert_eq!(scheduled_at(times), [(0, frames(8, 1_000))], "{times:?}");
        }
    }

    #[test]
    fn audio_lost_at_the_start_or_end_leaves_a_gap() {
        assert_eq!(scheduled_at(&[2_400]), [(0, frames(1, 0)), (4_000, frames(3, 1_000))]);
        assert_eq!(scheduled_at(&[400, 9_000]), [(0, frames(2, 1_000)), (5_600, frames(1, 0))]);
    }

    #[test]
    fn a_standstill_leaves_a_gap_and_no_old_sound() {
        let start = Instant::now();
        let after = |ms| start + Duration::from_millis(ms);
        let (outlet, taken) = outlet();
        let sources = [vec![source(start, 1_000)], Vec::new()];
        let mut take = Take::new(RecordingKey(1), 0, sources, start);
        take.read(after(300), None, &outlet);
        take.read(after(60_000), None, &outlet);
        take.end(after(60_100), after(60_100), &outlet);
        let before = taken.try_recv().expect("chunk before the stall");
        assert_eq!((before.at, before.sound.len()), (0, 2 * FRAME));
        let behind = taken.try_recv().expect("chunk after the stall");
        assert!(behind.at >= 59 * 8_000, "{}", behind.at);
        assert!(behind.at % FRAME as u64 == 0 && taken.is_empty());
    }
}
