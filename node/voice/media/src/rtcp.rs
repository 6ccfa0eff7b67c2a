//! RTCP for one leg (RFC 3550 §6): sends a report every five seconds and parses the far end's.
//!
//! Only what statistics need is supported: sender and receiver reports, CNAME and BYE. Anything else in a compound
//! packet is skipped.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::reception_stats::ReceptionReport;

const SENDER_REPORT: u8 = 200;
const RECEIVER_REPORT: u8 = 201;
const SDES: u8 = 202;
const BYE: u8 = 203;
/// Seconds from 1900 to 1970.
const NTP_UNIX_OFFSET: u64 = 2_208_988_800;
/// A round trip longer than this (10 s, in units of 1/65536 s) means that the far end's clock is wrong.
const ROUND_TRIP_MAX: u32 = 10 << 16;

/// Derives NTP timestamps from the monotonic clock, so that they are unaffected by wall clock steps.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NtpClock {
    start: Instant,
    unix_time: Duration,
}

impl NtpClock {
    pub(crate) fn new() -> Self {
        let unix_time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self { start: Instant::now(), unix_time }
    }

    /// The NTP timestamp: seconds in the upper half, fraction in the lower half (RFC 5905 §6).
    fn at(&self, now: Instant) -> u64 {
        let time = self.unix_time + now.saturating_duration_since(self.start);
        let fraction = (u64::from(time.subsec_nanos()) << 32) / 1_000_000_000;
        (time.as_secs().wrapping_add(NTP_UNIX_OFFSET) << 32) | fraction
    }

    fn middle_32_bits(&self, now: Instant) -> u32 {
        ((self.at(now) >> 16) & 0xffff_ffff) as u32
    }
}

/// Statistics from the far end's RTCP reports.
#[derive(Debug, Default)]
pub(crate) struct RemoteReports {
    /// LSR of the far end's latest sender report, and its arrival time.
    last_sender_report: Option<(u32, Instant)>,
    pub(crate) round_trip_us: Option<u32>,
    /// Report blocks received about our stream.
    pub(crate) reports: u32,
    pub(crate) highest: u32,
    pub(crate) lost: u32,
    /// In units of the RTP timestamp.
    pub(crate) jitter: u32,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct SenderInfo {
    pub(crate) timestamp: u32,
    pub(crate) packets: u64,
    pub(crate) bytes: u64,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct OutgoingReport {
    /// Sender info, if we sent anything since the last report.
    pub(crate) sent: Option<SenderInfo>,
    pub(crate) received: Option<ReceptionReport>,
    /// Appends a BYE when the leg closes.
    pub(crate) bye: bool,
}

impl RemoteReports {
    /// Parses a compound packet; `false` if it is malformed. Parts before the error still apply.
    pub(crate) fn read(&mut self, bytes: &[u8], local_ssrc: u32, clock: &NtpClock, now: Instant) -> bool {
        let mut rest = bytes;
        while !rest.is_empty() {
            let Some((&[flags, kind, high, low], after)) = rest.split_first_chunk::<4>() else {
                return false;
            };
            let length = usize::from(u16::from_be_bytes([high, low])) * 4;
            let (Some(body), true) = (after.get(..length), flags >> 6 == 2) else {
                return false;
            };
            let is_valid = match kind {
                SENDER_REPORT => self.read_sender_report(body, flags & 0x1f, local_ssrc, clock, now),
                RECEIVER_REPORT => body
                    .get(4..)
                    .is_some_and(|blocks| self.read_report_blocks(blocks, flags & 0x1f, local_ssrc, clock, now)),
                _ => true,
            };
            if !is_valid {
                return false;
            }
            rest = after.get(length..).unwrap_or_default();
        }
        !bytes.is_empty()
    }

    fn read_sender_report(&mut self, body: &[u8], count: u8, local_ssrc: u32, clock: &NtpClock, now: Instant) -> bool {
        let (Some(seconds), Some(fraction)) = (word(body, 1), word(body, 2)) else {
            return false;
        };
        let Some(blocks) = body.get(24..) else {
            return false;
        };
        self.last_sender_report = Some(((seconds << 16) | (fraction >> 16), now));
        self.read_report_blocks(blocks, count, local_ssrc, clock, now)
    }

    fn read_report_blocks(&mut self, bytes: &[u8], count: u8, local_ssrc: u32, clock: &NtpClock, now: Instant) -> bool {
        let count = usize::from(count);
        if bytes.len() < count * 24 {
            return false;
        }
        for block in bytes.as_chunks::<24>().0.iter().take(count) {
            let fields = [0, 1, 2, 3, 4, 5].map(|n| word(block, n).unwrap_or_default());
            let [ssrc, lost, highest, jitter, lsr, dlsr] = fields;
            if ssrc != local_ssrc {
                continue;
            }
            self.reports = self.reports.saturating_add(1);
            self.highest = highest;
            // Twenty-four bits, signed. A negative loss (duplicates) counts as none.
            let lost = lost & 0x00ff_ffff;
            self.lost = if lost & 0x80_0000 != 0 { 0 } else { lost };
            self.jitter = jitter;
            let round_trip = clock.middle_32_bits(now).wrapping_sub(lsr).wrapping_sub(dlsr);
            // LSR is zero until the far end has received a sender report (RFC 3550 §6.4.1).
            if lsr != 0 && round_trip <= ROUND_TRIP_MAX {
                let micros = (u64::from(round_trip) * 1_000_000) >> 16;
                self.round_trip_us = u32::try_from(micros).ok();
            }
        }
        true
    }

    /// Writes our report: a sender report if we sent anything, otherwise a receiver report; a
    /// CNAME; a BYE when the leg ends. Returns the length, or `None` when the buffer is too
    /// small.
    pub(crate) fn write(
        &self,
        buffer: &mut [u8],
        local_ssrc: u32,
        parts: OutgoingReport,
        clock: &NtpClock,
        now: Instant,
    ) -> Option<usize> {
        let OutgoingReport { sent, received, bye } = parts;
        let mut words = Vec::with_capacity(24);
        let blocks = u32::from(received.is_some());
        match sent {
            Some(sent) => {
                words.push(header(blocks, SENDER_REPORT, 6 + 6 * blocks));
                words.push(local_ssrc);
                let ntp = clock.at(now);
                words.extend([(ntp >> 32) as u32, (ntp & 0xffff_ffff) as u32, sent.timestamp]);
                // Both counters are 32 bits on the wire and wrap around.
                words.extend([sent.packets as u32, sent.bytes as u32]);
            }
            None => words.extend([header(blocks, RECEIVER_REPORT, 1 + 6 * blocks), local_ssrc]),
        }
        if let Some(received) = received {
            let lost = (received.lost as u32) & 0x00ff_ffff;
            let (lsr, dlsr) = self.last_sender_report.map_or((0, 0), |(middle, at)| {
                let since = now.saturating_duration_since(at).as_micros();
                (middle, u32::try_from((since << 16) / 1_000_000).unwrap_or(u32::MAX))
            });
            words.extend([received.ssrc, (u32::from(received.fraction_lost) << 24) | lost]);
            words.extend([received.highest, received.jitter, lsr, dlsr]);
        }
        // One chunk: SSRC, CNAME (1) of eight characters, end; 4 + 2 + 8 + 2 bytes.
        words.extend([header(1, SDES, 4), local_ssrc]);
        let mut name = [0u8; 12];
        name[0] = 1;
        name[1] = 8;
        for (slot, shift) in name[2..10].iter_mut().zip((0..8).rev()) {
            let nibble = (local_ssrc >> (shift * 4)) & 0xf;
            *slot = b"0123456789abcdef"[nibble as usize];
        }
        words.extend((0..3).filter_map(|n| word(&name, n)));
        if bye {
            words.extend([header(1, BYE, 1), local_ssrc]);
        }
        let length = words.len() * 4;
        let out = buffer.get_mut(..length)?;
        for (slot, value) in out.as_chunks_mut::<4>().0.iter_mut().zip(words) {
            *slot = value.to_be_bytes();
        }
        Some(length)
    }
}

/// The first word of an RTCP packet: version 2, count, type, and the length in words, not counting this word.
fn header(count: u32, kind: u8, length: u32) -> u32 {
    (2 << 30) | (count << 24) | (u32::from(kind) << 16) | length
}

fn word(bytes: &[u8], n: usize) -> Option<u32> {
    bytes.get(n * 4..)?.first_chunk::<4>().map(|word_bytes| u32::from_be_bytes(*word_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const RECEIVED: ReceptionReport =
        ReceptionReport { ssrc: 22, fraction_lost: 64, lost: 5, highest: 70_000, jitter: 16 };

    #[test]
    fn reports_convey_loss_jitter_and_round_trip() {
        let clock = NtpClock::new();
        let start = Instant::now();
        let (mut a, mut b) = (RemoteReports::default(), RemoteReports::default());
        let mut buffer = [0; 256];
        let sent = Some(SenderInfo { timestamp: 1, packets: 2, bytes: 3 });
        let first = OutgoingReport { sent, ..OutgoingReport::default() };
        let length = a.write(&mut buffer, 22, first, &clock, start).expect("fits");
        let arrived = start + Duration::from_millis(30);
        assert!(b.read(&buffer[..length], 11, &clock, arrived));
        let answered = arrived + Duration::from_millis(500);
        let answer = OutgoingReport { sent: None, received: Some(RECEIVED), bye: true };
        let length = b.write(&mut buffer, 11, answer, &clock, answered).expect("fits");
        assert!(a.read(&buffer[..length], 22, &clock, answered + Duration::from_millis(20)));
        assert_eq!((a.lost, a.jitter), (5, 16));
        assert_eq!((a.reports, a.highest), (1, 70_000));
        let round_trip = a.round_trip_us.expect("known");
        assert!((49_900..=50_100).contains(&round_trip), "{round_trip}");
    }

    #[test]
    fn inconsistent_lengths_are_rejected() {
        let clock = NtpClock::new();
        let now = Instant::now();
        let mut reports = RemoteReports::default();
        let mut buffer = [0; 256];
        let received = OutgoingReport { received: Some(RECEIVED), ..OutgoingReport::default() };
        let length = reports.write(&mut buffer, 1, received, &clock, now);
        let length = length.expect("fits");
        assert!(reports.read(&buffer[..length], 1, &clock, now));
        assert!(!reports.read(&buffer[..length - 1], 1, &clock, now));
        assert!(!reports.read(&[], 1, &clock, now));
        assert!(!reports.read(&[0x82, 201, 0, 7], 1, &clock, now));
        buffer[0] = 0x82;
        assert!(!reports.read(&buffer[..length], 1, &clock, now), "two blocks do not fit");
        assert!(reports.write(&mut [0; 20], 1, OutgoingReport::default(), &clock, now).is_none());
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(
            bytes in proptest::collection::vec(any::<u8>(), 0..120),
        ) {
            let clock = NtpClock::new();
            RemoteReports::default().read(&bytes, 1, &clock, Instant::now());
        }
    }
}
