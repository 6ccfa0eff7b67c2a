//! The jitter buffer of a source: it puts the audio of each packet into the ring, at the place of
//! the time when that audio is due.
//!
//! The delay follows the slowest packets of the last seconds. To change it, packets are stretched
//! or compressed: by several samples where it is quiet, otherwise by one. The clock of the far end
//! is never measured. If it is slow or fast, its packets come later and later or earlier and
//! earlier, and the delay follows them.
//!
//! Behind each packet there is already the sound that a loss needs: the last period of the voice,
//! repeated and soon faded out. The next packet overwrites it. So a listener needs no state, and
//! always finds something to take. While nobody speaks at the far end, comfort noise follows.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use crate::coder::Decoder;
use crate::limits;
use crate::mix::limit_sample;
use crate::noise::{NoiseGenerator, NoiseParams};
use crate::ring::AudioRing;
use crate::rtp::Packet;
use crate::types::Codec;

// All lengths are samples, eight for each millisecond.

/// From the arrival of the slowest packets to the time when they are due: 30 ms.
const SPARE: i64 = 240;
/// If a packet is not due for longer than this (200 ms), the sender or the network has made a jump.
/// The listeners should receive the present, so the buffer starts anew.
const EARLY_MAX: i64 = 1_600;
/// A timestamp that is older than the newest by at most this much (0.5 s) belongs to a packet that
/// others have overtaken. An older one means that the sender started anew.
const OVERTAKEN_MAX: i64 = 4_000;
/// For so long (5 s) all packets must have come early before the delay shrinks.
const WINDOW: i64 = 40_000;
/// Largest sample of a quiet packet.
const QUIET: u16 = 400;
/// A quiet packet is stretched or compressed by at most one sixteenth.
const QUIET_SHARE: i64 = 16;
/// Sound that does not follow the sound before it fades in (4 ms).
const FADE_IN: i64 = 32;
/// Length of the sound behind the last packet (40 ms), and of its first part, which is not faded.
const TAIL: i64 = 320;
const TAIL_FULL: i64 = 80;
/// In a pause there is noise for so long ahead (100 ms): more follows every 50 ms.
const NOISE_AHEAD: i64 = 800;
/// Listeners may still take sound that is so old (200 ms): the recorder does.
const TAKEN_LATE: i64 = 1_600;
/// The period of a voice, or a multiple of it, from 67 to 200 Hz.
const PERIOD_MIN: usize = 40;
const PERIOD_MAX: usize = 120;
/// The last samples, which are compared with earlier ones to find the period.
const COMPARED: usize = 80;
/// Samples needed to find it.
const PAST: usize = PERIOD_MAX + COMPARED;

/// The jitter buffer of one leg.
pub(crate) struct JitterBuffer {
    ring: Arc<AudioRing>,
    stream: Option<Stream>,
    decoder: Decoder,
    /// The samples of the present packet. It has room for any packet from the beginning.
    sound: Vec<i16>,
    /// The noise of the present pause.
    noise: Option<NoiseGenerator>,
}

/// The packets of one sender since it began.
struct Stream {
    ssrc: u32,
    /// The timestamp that comes next, and its place in the ring.
    timestamp: u32,
    next: i64,
    /// The places of packets that were missing last.
    gap: Range<i64>,
    /// Samples by which the delay is still to grow or, if negative, to shrink.
    owed: i64,
    /// The shortest time between arrival and playing in this window, and the end of the window.
    least: i64,
    window_end: i64,
}

impl JitterBuffer {
    pub(crate) fn new(ring: Arc<AudioRing>) -> Self {
        Self {
            ring,
            stream: None,
            decoder: Decoder::new(Codec::Pcma),
            sound: Vec::with_capacity(limits::DATAGRAM_MAX),
            noise: None,
        }
    }

    /// True while some leg receives a mix with this source.
    pub(crate) fn is_used(&self) -> bool {
        Arc::strong_count(&self.ring) > 1
    }

    /// True if both write into the same ring.
    pub(crate) fn shares_ring_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.ring, &other.ring)
    }

    /// The next packet begins a new stream.
    pub(crate) fn restart(&mut self) {
        self.stream = None;
    }

    /// Takes the audio of a packet.
    pub(crate) fn receive(&mut self, codec: Codec, packet: &Packet<'_>, arrived: Instant) {
        self.decoder.decode(codec, packet.payload, &mut self.sound);
        self.place(packet, arrived);
    }

    /// Takes the audio of a lost packet, which the payload of this one repeats in Opus.
    pub(crate) fn receive_fec(&mut self, packet: &Packet<'_>, arrived: Instant) {
        self.decoder.decode_fec(packet.payload, &mut self.sound);
        self.place(packet, arrived);
    }

    /// Nobody speaks at the far end: makes the noise of this background for a moment ahead. It fades in
    /// behind the last packet, and the next one overwrites it.
    pub(crate) fn fill_comfort_noise(&mut self, background: NoiseParams, now: Instant) {
        let ring = &self.ring;
        let (now, end) = (ring.position_at(now), ring.end());
        let fade_from = if self.noise.is_some() {
            end
        } else {
            end - TAIL
        };
        let noise = self
            .noise
            .get_or_insert_with(|| NoiseGenerator::new(background));
        noise.set_params(background);
        let from = fade_from.max(now - TAKEN_LATE);
        let until = end.max(now + NOISE_AHEAD);
        ring.pad_to(from);
        let samples = (from..until).zip(noise).map(|(at, noise)| {
            if at >= end {
                return noise;
            }
            let before = i32::from(ring.sample(at));
            let gain = i32::try_from(at - fade_from).unwrap_or(0);
            limit_sample(before + i32::from(noise) * gain / TAIL as i32)
        });
        ring.write(from, samples);
        ring.set_end(until);
    }

    fn place(&mut self, packet: &Packet<'_>, arrived: Instant) {
        let sound = self.sound.as_slice();
        let length = i64::try_from(sound.len()).unwrap_or(0);
        if length == 0 {
            return;
        }
        let now = self.ring.position_at(arrived);
        let ssrc = self.stream.as_ref().map(|stream| stream.ssrc);
        if ssrc != Some(packet.ssrc) {
            self.stream = None;
        }
        let stream = self.stream.get_or_insert_with(|| Stream::new(packet, now));
        let ahead = i64::from(packet.timestamp.wrapping_sub(stream.timestamp) as i32);
        let mut at = stream.next + ahead;
        if (-OVERTAKEN_MAX..0).contains(&ahead) {
            // A packet that was overtaken fills the gap it left. A doubled one finds none.
            if stream.gap.start <= at && at + length <= stream.gap.end {
                self.ring.write(at, stretch(sound, sound.len()));
            }
            return;
        }
        // If only a part is late, the rest is still of use.
        if !(-length / 2..=EARLY_MAX).contains(&(at - now)) {
            *stream = Stream::new(packet, now);
            at = stream.next;
        }
        if at > stream.next {
            stream.gap = stream.next..at;
        }
        stream.judge(at - now, now);
        let share = length / QUIET_SHARE;
        let most = if is_quiet(sound) { share } else { share.min(1) };
        let length = length + stream.change(most);
        self.noise = None;
        stream.timestamp = packet.timestamp.wrapping_add(sound.len() as u32);
        stream.next = at + length;
        let wanted = usize::try_from(length).unwrap_or(0);
        write(&self.ring, at, stretch(sound, wanted));
        write_tail(&self.ring, at + length);
    }
}

impl Stream {
    fn new(packet: &Packet<'_>, now: i64) -> Self {
        Self {
            ssrc: packet.ssrc,
            timestamp: packet.timestamp,
            next: now + SPARE,
            gap: 0..0,
            owed: 0,
            least: i64::MAX,
            window_end: now + WINDOW,
        }
    }

    /// Decides how the delay is to change, now that a packet came so long before it is due.
    fn judge(&mut self, early: i64, now: i64) {
        self.least = self.least.min(early);
        if early < SPARE / 2 {
            self.owed = self.owed.max(SPARE - early);
        }
        if now >= self.window_end {
            if self.least > SPARE * 3 / 2 {
                self.owed = SPARE - self.least;
            }
            self.least = i64::MAX;
            self.window_end = now + WINDOW;
        }
    }

    /// Changes the delay by at most so many samples. Returns by how many.
    fn change(&mut self, most: i64) -> i64 {
        let change = self.owed.clamp(-most, most);
        self.owed -= change;
        // The packets that follow have so much more time.
        self.least = self.least.saturating_add(change);
        change
    }
}

/// Writes the sound of a packet. If it does not follow the sound before it, it fades in from what
/// is there.
fn write(ring: &AudioRing, at: i64, sound: impl Iterator<Item = i16>) {
    let follows = ring.end() == at + TAIL;
    let fade = if follows { 0 } else { FADE_IN };
    ring.pad_to(at + fade);
    let samples = (0..).zip(sound).map(|(n, sample)| {
        if n >= fade {
            return sample;
        }
        let before = i64::from(ring.sample(at + n));
        ((before * (fade - n) + i64::from(sample) * n) / fade) as i16
    });
    ring.write(at, samples);
}

/// Writes behind the last packet the sound that is taken if no other comes.
fn write_tail(ring: &AudioRing, end: i64) {
    let mut past = [0; PAST];
    for (back, sample) in (1..).zip(past.iter_mut().rev()) {
        *sample = ring.sample(end - back);
    }
    let last = &past[PAST - period_of(&past)..];
    let tail = (0..TAIL).zip(last.iter().cycle()).map(|(n, sample)| {
        let full = TAIL - TAIL_FULL;
        let gain = (TAIL - n).min(full);
        (i64::from(*sample) * gain / full) as i16
    });
    ring.write(end, tail);
    ring.set_end(end + TAIL);
}

/// The distance at which the last samples are most like earlier ones.
fn period_of(past: &[i16; PAST]) -> usize {
    let last = &past[PAST - COMPARED..];
    let difference = |period: &usize| -> u32 {
        let earlier = &past[PAST - COMPARED - *period..];
        let pairs = last.iter().zip(earlier);
        pairs.map(|(a, b)| u32::from(a.abs_diff(*b))).sum()
    };
    let periods = PERIOD_MIN..=PERIOD_MAX;
    periods.min_by_key(difference).unwrap_or(PERIOD_MIN)
}

/// The sound of a packet in so many samples, a few more or less than it has.
fn stretch(sound: &[i16], wanted: usize) -> impl Iterator<Item = i16> {
    // Places within the packet have sixteen bits behind the point.
    let step = (sound.len() << 16) / wanted.max(1);
    let sample = move |at: usize| {
        let sample = sound.get(at).or(sound.last());
        sample.map_or(0, |sample| i32::from(*sample))
    };
    (0..wanted).map(move |n| {
        let at = n * step;
        let (before, after) = (sample(at >> 16), sample((at >> 16) + 1));
        let part = i32::from((at >> 8) as u8);
        // Between two samples, so the cast cannot cut.
        (before + (((after - before) * part) >> 8)) as i16
    })
}

fn is_quiet(sound: &[i16]) -> bool {
    sound.iter().all(|sample| sample.unsigned_abs() <= QUIET)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::g711::{self, Law};
    use std::f64::consts::TAU;
    use std::time::Duration;

    /// Microseconds from one packet of 20 ms to the next.
    const FRAME: u64 = 20_000;

    /// A source sends a tone of 400 Hz in `count` packets of `ms` milliseconds. Packet n arrives
    /// after `arrives(n)` microseconds, or never. Returns the sound that a listener receives, and
    /// for each packet how many samples before its time it came.
    fn listen(count: u64, ms: u64, arrives: impl Fn(u64) -> Option<u64>) -> (Vec<i16>, Vec<i64>) {
        let start = Instant::now();
        let ring = Arc::new(AudioRing::new(start));
        let mut buffer = JitterBuffer::new(Arc::clone(&ring));
        // The tone has 20 samples in a period, so all packets are alike.
        let sample = |n: u64| (n as f64 / 20.0 * TAU).sin() * 8_000.0;
        let payload: Vec<u8> = (0..ms * 8)
            .map(|n| g711::encode(Law::A, sample(n) as i16))
            .collect();
        let mut arrivals: Vec<(u64, u64)> =
            (0..count).filter_map(|n| Some((arrives(n)?, n))).collect();
        arrivals.sort_unstable();
        let mut arrivals = arrivals.into_iter().peekable();
        let (mut sound, mut early) = (Vec::new(), Vec::new());
        for frame in 1..=count * ms / 20 {
            while let Some((at, n)) = arrivals.next_if(|(at, _)| *at <= frame * FRAME) {
                let packet = Packet {
                    marker: false,
                    payload_type: 8,
                    sequence: n as u16,
                    timestamp: (n * ms * 8) as u32,
                    ssrc: 1,
                    payload: &payload,
                };
                let arrived = start + Duration::from_micros(at);
                buffer.receive(Codec::Pcma, &packet, arrived);
                let end = buffer.stream.as_ref().map_or(0, |stream| stream.next);
                let length = i64::try_from(payload.len()).expect("short");
                early.push(end - length - ring.position_at(arrived));
            }
            let mut sums = [0; 160];
            ring.add_to(&mut sums, start + Duration::from_micros(frame * FRAME));
            sound.extend(sums.map(|sum| sum as i16));
        }
        (sound, early)
    }

    /// The largest step from one sample to the next.
    fn steepest(sound: &[i16]) -> u16 {
        let steps = sound.windows(2).map(|pair| pair[0].abs_diff(pair[1]));
        steps.max().expect("some sound")
    }

    /// The places where two sounds differ.
    fn differences(a: &[i16], b: &[i16]) -> Vec<usize> {
        let pairs = a.iter().zip(b).enumerate();
        let different = pairs.filter(|(_, (a, b))| a != b);
        different.map(|(place, _)| place).collect()
    }

    #[test]
    fn lost_packet_is_heard_for_less_than_a_frame() {
        let (whole, _) = listen(20, 20, |n| Some(n * FRAME));
        let (lossy, _) = listen(20, 20, |n| (n != 10).then_some(n * FRAME));
        let places = differences(&whole, &lossy);
        let (first, last) = (places[0], places[places.len() - 1]);
        assert!(last - first < 160, "from {first} to {last}");
        // Nor does it click: no step is larger than those of the tone.
        let (tone, most) = (steepest(&whole), steepest(&lossy));
        assert!(most <= tone + tone / 10, "a step of {most}, not {tone}");
    }

    #[test]
    fn overtaken_packet_is_still_heard() {
        let (whole, _) = listen(20, 20, |n| Some(n * FRAME));
        let (sound, _) = listen(20, 20, |n| match n {
            10 => Some(11 * FRAME + 1_000),
            _ => Some(n * FRAME),
        });
        let places = differences(&whole, &sound);
        // The packet that came first faded in from the sound that covers a loss.
        assert!(places.len() <= 32, "{places:?}");
    }

    #[test]
    fn delay_grows_with_late_packets_and_shrinks_again() {
        // The network holds the packets of 100 ms back, and then delivers them at once.
        let (_, early) = listen(1_500, 20, |n| match n {
            50..55 => Some(55 * FRAME),
            _ => Some(n * FRAME),
        });
        assert!(early.iter().all(|early| *early > 0), "packets are late");
        let (before, after) = (early[49], early[100]);
        assert_eq!((before, after), (SPARE, SPARE + 800));
        let last = early[early.len() - 1];
        assert!(last <= SPARE * 3 / 2, "{last} samples of delay are left");
    }

    #[test]
    fn a_pause_sounds_like_its_background_from_end_to_end() {
        let start = Instant::now();
        let ring = Arc::new(AudioRing::new(start));
        let mut buffer = JitterBuffer::new(Arc::clone(&ring));
        // A soft tone, and a background of −45 dBov, which is about as loud.
        let sample = |n: u64| ((n as f64 / 20.0 * TAU).sin() * 300.0) as i16;
        let payload: Vec<u8> = (0..160).map(|n| g711::encode(Law::A, sample(n))).collect();
        for frame in 0..200 {
            let now = start + Duration::from_micros(frame * FRAME);
            if (20..150).contains(&frame) {
                // More noise is made every 40 ms.
                if frame % 2 == 0 {
                    buffer.fill_comfort_noise(NoiseParams::parse(&[45]), now);
                }
            } else {
                let packet = Packet {
                    marker: false,
                    payload_type: 8,
                    sequence: frame as u16,
                    timestamp: (frame * 160) as u32,
                    ssrc: 1,
                    payload: &payload,
                };
                buffer.receive(Codec::Pcma, &packet, now);
            }
            let mut sums = [0; 160];
            ring.add_to(&mut sums, now);
            let peak = sums.iter().map(|sum| sum.unsigned_abs()).max();
            let fits = (150..650).contains(&peak.expect("samples"));
            assert!(fits || frame < 4, "{peak:?} in frame {frame}");
        }
    }

    #[test]
    fn clocks_may_differ_for_any_time() {
        // Three minutes with a clock that is 200 millionths fast, and with one that is as slow.
        for packet in [3 * FRAME - 12, 3 * FRAME + 12] {
            let (sound, early) = listen(3_000, 60, |n| Some(n * packet));
            let within = |early: &i64| (100..=400).contains(early);
            assert!(early.iter().all(within), "the delay drifts with the clock");
            let sound = &sound[1_600..sound.len() - 1_600];
            for frame in sound.chunks(160) {
                let peak = frame.iter().max().expect("samples");
                assert!(*peak > 7_000, "a gap");
            }
            let most = steepest(sound);
            assert!(most < 3_000, "a step of {most}: samples were cut out");
        }
    }
}
