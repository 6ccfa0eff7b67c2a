//! Histogram of MOS scores.

use strowger_model::call::quality::QualityInterval;

/// Bucket upper bounds, in hundredths of a MOS point. The last bucket is unbounded.
pub const SCORE_BOUNDS: [u16; 5] = [260, 310, 360, 400, 430];

/// MOS distribution over five-second intervals, with totals of the underlying measurements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MosHistogram {
    /// Intervals per bucket.
    pub buckets: [u64; SCORE_BOUNDS.len() + 1],
    /// Sum of the scores, in hundredths.
    pub sum: u64,
    /// Expected packets.
    pub packets: u64,
    /// Lost packets.
    pub lost: u64,
    /// Sum of the jitter of all intervals.
    pub jitter_us: u64,
    /// Intervals with a known round-trip time.
    pub round_trips: u64,
    /// Sum of the round-trip times.
    pub round_trips_us: u64,
}

impl MosHistogram {
    pub fn add(&mut self, interval: &QualityInterval, score: u16) {
        let bucket = SCORE_BOUNDS.iter().position(|bound| score <= *bound);
        let bucket = bucket.unwrap_or(SCORE_BOUNDS.len());
        if let Some(bucket) = self.buckets.get_mut(bucket) {
            *bucket += 1;
        }
        self.sum += u64::from(score);
        self.packets += u64::from(interval.packets);
        self.lost += u64::from(interval.lost);
        self.jitter_us += u64::from(interval.jitter_us);
        if let Some(round_trip_us) = interval.round_trip_us {
            self.round_trips += 1;
            self.round_trips_us += u64::from(round_trip_us);
        }
    }
}
