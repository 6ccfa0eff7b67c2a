//! The predictive pacing model, which decides how many more calls to dial now.
//!
//! Each busy agent and each ringing call has an estimated probability of occupying an agent at a given future time. A
//! new call is abandoned if all agents are occupied when it is answered. Calls are added while that risk stays below a
//! threshold. The threshold rises with the unused abandon budget, and this feedback makes manual tuning unnecessary.
//!
//! The model is advisory and uses floating point. `apply` never calls it, and enforces the abandon limit independently.

use serde::{Deserialize, Serialize};

/// The histograms of ring times cover a minute.
const BUCKETS: usize = 20;
const BUCKET_MS: u64 = 3_000;
/// The histograms are halved at this many calls, so that they follow a changing answer rate.
const SAMPLES: u32 = 600;
/// The number of calls over which the talk time is averaged.
const TALK_TIME_WINDOW: u64 = 50;
/// Each time the unused abandon budget grows by this many calls, the risk threshold rises by an amount equal to the
/// abandon limit.
const BUDGET_STEP: f64 = 25.0;
/// The highest threshold, as a multiple of the limit, so that saved budget is not spent in one burst.
const THRESHOLD_MAX: f64 = 4.0;
/// Ringing calls per agent. Bounds the dial rate on a list with no answers.
const CALLS_PER_AGENT: usize = 5;

/// Statistics of a campaign's recent calls. Integers only, since `apply` maintains them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallProfile {
    /// Calls answered by a person, by ring time.
    answered: [u32; BUCKETS],
    /// All other calls, by ring time.
    unanswered: [u32; BUCKETS],
    /// The moving average of the talk time; 0 before the first conversation.
    talk_ms: u64,
}

impl CallProfile {
    pub fn add_ring(&mut self, ring_ms: u64, is_answered: bool) {
        let bucket = usize::try_from(ring_ms / BUCKET_MS).unwrap_or(BUCKETS);
        let histogram = if is_answered { &mut self.answered } else { &mut self.unanswered };
        if let Some(count) = histogram.get_mut(bucket.min(BUCKETS - 1)) {
            *count += 1;
        }
        if self.answered.iter().chain(&self.unanswered).sum::<u32>() >= SAMPLES {
            for count in self.answered.iter_mut().chain(&mut self.unanswered) {
                *count /= 2;
            }
        }
    }

    /// The fraction of calls that a person answers, in permille and at least 1. Without calls, all are assumed to.
    pub fn answer_permille(&self) -> u32 {
        let answered: u32 = self.answered.iter().sum();
        let all = answered + self.unanswered.iter().sum::<u32>();
        // Never 0: shared pacing uses this as the cost of an overdial call.
        (1_000 * answered).checked_div(all).unwrap_or(1_000).max(1)
    }

    pub fn add_talk_time(&mut self, talk_ms: u64) {
        let mean = if self.talk_ms == 0 { talk_ms } else { self.talk_ms };
        self.talk_ms = (mean * (TALK_TIME_WINDOW - 1) + talk_ms) / TALK_TIME_WINDOW;
    }
}

/// A [`CallProfile`] with cumulative histograms.
struct Model {
    answered: [u32; BUCKETS],
    unanswered: [u32; BUCKETS],
    talk_ms: u64,
}

impl Model {
    fn new(profile: &CallProfile) -> Self {
        let cumulate = |mut histogram: [u32; BUCKETS]| {
            let mut sum = 0;
            for count in histogram.iter_mut().rev() {
                sum += *count;
                *count = sum;
            }
            histogram
        };
        Self {
            answered: cumulate(profile.answered),
            unanswered: cumulate(profile.unanswered),
            talk_ms: profile.talk_ms,
        }
    }

    /// The probability that `load` occupies an agent in `ahead` ms.
    fn busy_probability(&self, load: PacingLoad, ahead: u64) -> f64 {
        match load {
            PacingLoad::WrapUp { left_ms } => f64::from(u8::from(left_ms > ahead)),
            PacingLoad::Talking { wrap_ms } if self.talk_ms == 0 || ahead <= wrap_ms => 1.0,
            PacingLoad::Talking { wrap_ms } => to_f64(self.talk_ms) / to_f64(self.talk_ms + ahead - wrap_ms),
            PacingLoad::Ringing { age_ms } => {
                let answers = longer_than(&self.answered, age_ms);
                // Conditional on the call's age: only calls that rang at least this long are comparable.
                let all = answers + longer_than(&self.unanswered, age_ms);
                (answers - longer_than(&self.answered, age_ms + ahead)) / all.max(1.0)
            }
        }
    }
}

/// Something that occupies an agent of the pool, or may soon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacingLoad {
    WrapUp {
        left_ms: u64,
    },
    Talking {
        wrap_ms: u64,
    },
    /// An overdial call.
    Ringing {
        age_ms: u64,
    },
}

/// The forecast number of occupied agents at one of the times at which a new call might be answered.
struct Forecast {
    /// The fraction of answers that come at this moment.
    weight: f64,
    mean: f64,
    variance: f64,
    /// The probability that a call dialled now is answered before this moment.
    earlier: f64,
}

impl Forecast {
    fn add(&mut self, probability: f64) {
        self.mean += probability;
        self.variance += probability * (1.0 - probability);
    }

    /// The probability that all agents are occupied, by the logistic approximation of the normal distribution.
    fn risk(&self, agents: f64) -> f64 {
        // The 0.5 is the continuity correction. The floor avoids a division by zero when every load is certain.
        let z = (agents - 0.5 - self.mean) / self.variance.sqrt().max(0.01);
        self.weight / (1.0 + (1.702 * z).exp())
    }
}

/// How many calls to add for a pool of `agents`. `budget` is the number of overdial calls that the limit admits.
pub fn calls_to_add(
    profile: &CallProfile,
    (agents, loads): (usize, &[PacingLoad]),
    (limit_percent, budget): (u32, u64),
) -> usize {
    let model = Model::new(profile);
    let answers = longer_than(&model.answered, 0);
    let buckets = (0u64..).zip(profile.answered).filter(|(_, count)| *count > 0);
    let forecasts = buckets.map(|(bucket, count)| {
        let ahead = bucket * BUCKET_MS + BUCKET_MS / 2;
        let mut forecast = Forecast {
            weight: f64::from(count) / answers,
            mean: 0.0,
            variance: 0.0,
            earlier: model.busy_probability(PacingLoad::Ringing { age_ms: 0 }, ahead),
        };
        for load in loads {
            forecast.add(model.busy_probability(*load, ahead));
        }
        forecast
    });
    let mut forecasts: Vec<Forecast> = forecasts.collect();
    // Without a recorded answer the risk cannot be estimated, so dialling stays progressive.
    if forecasts.is_empty() {
        return 0;
    }
    let factor = (to_f64(budget) / BUDGET_STEP).min(THRESHOLD_MAX);
    let threshold = (f64::from(limit_percent) / 100.0 * factor).min(0.5);
    let ringing = loads.iter().filter(|load| matches!(load, PacingLoad::Ringing { .. }));
    let max = (agents * CALLS_PER_AGENT).saturating_sub(ringing.count());
    let max = max.min(usize::try_from(budget).unwrap_or(usize::MAX));
    for added in 0..max {
        if forecasts.iter().map(|forecast| forecast.risk(to_f64(agents))).sum::<f64>() > threshold {
            return added;
        }
        // The added call competes for an agent with the next one, if it is answered first.
        for forecast in &mut forecasts {
            forecast.add(forecast.earlier);
        }
    }
    max
}

/// The calls of a cumulative histogram that rang longer than `ms`.
fn longer_than(histogram: &[u32; BUCKETS], ms: u64) -> f64 {
    let bucket = usize::try_from(ms / BUCKET_MS).unwrap_or(BUCKETS);
    let at = |bucket: usize| f64::from(histogram.get(bucket).copied().unwrap_or(0));
    // Interpolated, so that the estimate does not jump at bucket boundaries.
    at(bucket) - (at(bucket) - at(bucket + 1)) * to_f64(ms % BUCKET_MS) / to_f64(BUCKET_MS)
}

fn to_f64(number: impl TryInto<u32>) -> f64 {
    f64::from(number.try_into().unwrap_or(u32::MAX))
}
