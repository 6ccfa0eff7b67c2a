//! How many stretches of sound had which score.

use strowger_model::call::quality::QualityInterval;

/// The upper bounds of the classes in which scores are counted, in hundredths; the last class has none.
pub const SCORE_BOUNDS: [u16; 5] = [260, 310, 360, 400, 430];

/// How many stretches of five seconds had which score, and the figures behind the scores, all added up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MosHistogram {
    /// One for each class.
    pub classes: [u64; SCORE_BOUNDS.len() + 1],
    /// The scores, in hundredths.
    pub sum: u64,
    /// Packets that should have arrived.
    pub packets: u64,
    /// Those of them that did not.
    pub lost: u64,
    /// The jitter of each stretch, in microseconds.
    pub jitter_us: u64,
    /// Stretches of which the time to the far end and back is known.
    pub round_trips: u64,
    /// These times, in microseconds.
    pub round_trips_us: u64,
}

impl MosHistogram {
    pub fn add(&mut self, stretch: &QualityInterval, score: u16) {
        let class = SCORE_BOUNDS.iter().position(|bound| score <= *bound);
        let class = class.unwrap_or(SCORE_BOUNDS.len());
        if let Some(class) = self.classes.get_mut(class) {
            *class += 1;
        }
        self.sum += u64::from(score);
        self.packets += u64::from(stretch.packets);
        self.lost += u64::from(stretch.lost);
        self.jitter_us += u64::from(stretch.jitter_us);
        if let Some(round_trip_us) = stretch.round_trip_us {
            self.round_trips += 1;
            self.round_trips_us += u64::from(round_trip_us);
        }
    }
}
