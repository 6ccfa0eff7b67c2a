//! Reorders received audio, and distinguishes packet loss from silence suppression.
//!
//! Unlike a jitter buffer, it never drops or inserts samples in a continuous stream, because the demodulator does not
//! need them at a steady rate.

/// Later packets to buffer before a missing one counts as lost.
const DEPTH: usize = 4;
/// A larger jump of the sequence number starts a new stream.
const JUMP_MAX: u16 = 100;
/// After this many samples without a packet, silence is generated. The T.30 timers advance only with received samples,
/// and would otherwise stop.
const SILENT_AFTER: usize = 6_000;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Chunk {
    Audio(Vec<i16>),
    Lost(usize),
}

#[derive(Default)]
pub(super) struct Reorder {
    /// The expected sequence number and timestamp.
    next: Option<(u16, u32)>,
    pending: Vec<(u16, u32, Vec<i16>)>,
    idle: usize,
}

impl Reorder {
    pub(super) fn push(&mut self, sequence: u16, timestamp: u32, samples: Vec<i16>) -> Vec<Chunk> {
        self.idle = 0;
        let (expected, _) = *self.next.get_or_insert((sequence, timestamp));
        let is_late = (1..=JUMP_MAX).contains(&expected.wrapping_sub(sequence));
        if !is_late && self.pending.iter().all(|(other, ..)| *other != sequence) {
            self.pending.push((sequence, timestamp, samples));
            self.pending.sort_by_key(|(sequence, ..)| sequence.wrapping_sub(expected));
        }
        self.release(DEPTH)
    }

    pub(super) fn tick(&mut self, samples: usize) -> Vec<Chunk> {
        self.idle += samples;
        if self.idle < SILENT_AFTER {
            return Vec::new();
        }
        let mut chunks = self.release(0);
        self.next = None;
        chunks.push(Chunk::Audio(vec![0; samples]));
        chunks
    }

    fn release(&mut self, depth: usize) -> Vec<Chunk> {
        let mut chunks = Vec::new();
        while let Some((expected, due)) = self.next
            && let Some((first, ..)) = self.pending.first()
            && (*first == expected || self.pending.len() > depth)
        {
            let (sequence, timestamp, samples) = self.pending.remove(0);
            // A timestamp gap with consecutive sequence numbers is silence suppression, not packet loss.
            match usize::try_from(timestamp.wrapping_sub(due)) {
                Ok(gap @ 1..=SILENT_AFTER) if sequence == expected => chunks.push(Chunk::Audio(vec![0; gap])),
                Ok(gap @ 1..=SILENT_AFTER) => chunks.push(Chunk::Lost(gap)),
                _ => {}
            }
            let length = u32::try_from(samples.len()).unwrap_or(0);
            self.next = Some((sequence.wrapping_add(1), timestamp.wrapping_add(length)));
            chunks.push(Chunk::Audio(samples));
        }
        chunks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunks(packets: &[(u16, u8)]) -> Vec<Chunk> {
        let mut reorder = Reorder::default();
        packets.iter().flat_map(|&(sequence, time)| reorder.push(sequence, time.into(), vec![time.into()])).collect()
    }

    #[test]
    fn packets_are_reordered_and_deduplicated() {
        let expected = [1, 2, 3].map(|sample| Chunk::Audio(vec![sample]));
        assert_eq!(chunks(&[(65_535, 1), (1, 3), (1, 3), (0, 2), (0, 2)]), expected);
    }

    #[test]
    fn gap_is_loss_only_if_sequence_numbers_are_missing() {
        assert_eq!(chunks(&[(1, 1), (2, 4)])[1], Chunk::Audio(vec![0, 0]));
        assert_eq!(chunks(&[(1, 1), (4, 4), (5, 5), (6, 6), (7, 7), (8, 8)])[1], Chunk::Lost(2));
    }
}
