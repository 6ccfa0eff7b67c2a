//! How sound arrives: loss, jitter and round trip, and the score that people would give it.
//!
//! The score is the mean opinion score (MOS) that the E-model estimates (ITU-T G.107). G.711 reaches
//! 4.4. Below 3.6 many people are dissatisfied, below 3.1 nearly all (ITU-T G.109). The model takes
//! from the best rating, 93.2,
//!
//! - for delay, by the approximation of Cole and Rosenbluth, "Voice over IP performance monitoring"
//!   (2001);
//! - for lost packets, by the factors that ITU-T G.113 Appendix I gives for G.711 with the concealment
//!   of ITU-T G.711 Appendix I, which phones have.
//!
//! Scores are whole hundredths, and ratings whole thousandths: every machine gets the same.

use serde::{Deserialize, Serialize};

/// The rating of a connection without delay and loss, in thousandths.
const RATING_BEST: i64 = 93_200;
const SCORE_WORST: u16 = 100;
/// The length of a packet: the listener is at least that much later.
const PACKET_US: i64 = 20_000;
/// Delay beyond this disturbs a conversation much more.
const DELAY_EASY_US: i64 = 177_300;

/// Some seconds of sound in one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QualityInterval {
    /// Packets that should have arrived.
    pub packets: u32,
    /// Those of them that did not.
    pub lost: u32,
    /// Jitter (RFC 3550 §6.4.1) in microseconds.
    pub jitter_us: u32,
    /// Time to the far end and back in microseconds; `None` if nobody has measured it.
    pub round_trip_us: Option<u32>,
}

impl QualityInterval {
    /// Its mean opinion score in hundredths, from 100 to 440.
    pub fn mos(&self) -> u16 {
        let (packets, lost) = (i64::from(self.packets), i64::from(self.lost));
        // The buffer that evens out the jitter is about twice as long as that.
        let one_way_us = i64::from(self.round_trip_us.unwrap_or(0)) / 2;
        let delay_us = one_way_us + PACKET_US + 2 * i64::from(self.jitter_us);
        let late_us = (delay_us - DELAY_EASY_US).max(0);
        let by_delay = (24 * delay_us + 110 * late_us) / 1_000;
        // 95 × loss / (loss + 25.1), with the loss in per cent.
        let by_loss = 95_000 * 1_000 * lost / (1_000 * lost + 251 * packets).max(1);
        let rating = (RATING_BEST - by_delay - by_loss).clamp(0, 100_000);
        let curve = 7 * rating * (rating - 60_000) * (100_000 - rating) / 1_000_000_000_000;
        let thousandths = 1_000 + 35 * rating / 1_000 + curve;
        let score = u16::try_from((thousandths + 5) / 10).unwrap_or(SCORE_WORST);
        score.max(SCORE_WORST)
    }
}

/// A figure over a whole call: the average, and the worst of its stretches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spread")]
pub struct MeanAndWorst(pub u16, pub u16);

/// The sound of a leg in one direction. All is 0 if nothing was measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamQuality {
    /// Mean opinion score, in hundredths.
    pub mos: MeanAndWorst,
    /// Lost packets, in thousandths.
    pub loss: MeanAndWorst,
    pub jitter_ms: MeanAndWorst,
}

impl StreamQuality {
    pub fn is_known(&self) -> bool {
        self.mos != MeanAndWorst::default()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegQuality {
    /// Sound from the far end, as it arrives here.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub from: StreamQuality,
    /// Our sound, as the far end reports that it arrives there (RTCP).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub to: StreamQuality,
    /// Time to the far end and back, ms; 0 if it reports nothing.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub round_trip_ms: MeanAndWorst,
    /// How long nothing came from the far end though another party was to hear it, ms.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub silent_ms: u64,
    /// Nothing has ever come from it, though another party was to hear it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub no_sound: bool,
}

/// The sound of a leg now, as the owner of its call tells it to the other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveQuality {
    pub so_far: LegQuality,
    /// Score of the last seconds, of the worse direction; 0 if not known.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub mos: u16,
    /// Nothing comes from the far end, though another party is to hear it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_silent: bool,
    /// The far end reports that nothing arrives there.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hears_nothing: bool,
    /// Our latest report on the far end's audio.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rtcp_sent: Option<RtcpReport>,
    /// The far end's latest report on ours.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rtcp_received: Option<RtcpReport>,
}

/// Reception statistics of one direction (RFC 3550).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RtcpReport {
    /// Distinguishes consecutive reports with equal values.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub serial: u8,
    /// Loss since the previous report, in 256ths.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fraction_lost: u8,
    /// Cumulative packets lost.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lost: u32,
    /// Interarrival jitter.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub jitter_us: u32,
    /// Round-trip time; 0 if unknown.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rtt_us: u32,
}

impl RtcpReport {
    /// The report that follows `previous`.
    pub fn after(previous: Option<Self>, interval: &QualityInterval, lost: u32) -> Self {
        let fraction = u64::from(interval.lost) * 256 / u64::from(interval.packets.max(1));
        Self {
            serial: previous.map_or(0, |previous| previous.serial.wrapping_add(1)),
            fraction_lost: u8::try_from(fraction).unwrap_or(u8::MAX),
            lost,
            jitter_us: interval.jitter_us,
            rtt_us: interval.round_trip_us.unwrap_or(0),
        }
    }
}

/// Adds up the stretches of one direction.
#[derive(Clone, Copy, Debug, Default)]
pub struct QualityAccumulator {
    packets: u64,
    lost: u64,
    loss_worst: u16,
    /// The difference of each score to 5, so that the highest value is the worst.
    lack: Mean,
    jitter_us: Mean,
    round_trip_us: Mean,
}

/// Adds up values of which the highest is the worst.
#[derive(Clone, Copy, Debug, Default)]
struct Mean {
    count: u64,
    sum: u64,
    worst: u64,
}

impl Mean {
    fn add(&mut self, value: impl Into<u64>) {
        let value = value.into();
        self.count += 1;
        self.sum = self.sum.saturating_add(value);
        self.worst = self.worst.max(value);
    }

    fn average(&self) -> u64 {
        (self.sum + self.count / 2) / self.count.max(1)
    }

    /// Microseconds as milliseconds.
    fn spread_ms(&self) -> MeanAndWorst {
        let ms = |us: u64| narrow(us.saturating_add(500) / 1_000);
        MeanAndWorst(ms(self.average()), ms(self.worst))
    }
}

fn narrow(value: u64) -> u16 {
    u16::try_from(value).unwrap_or(u16::MAX)
}

fn permille(part: u64, whole: u64) -> u16 {
    narrow((part.saturating_mul(1_000) + whole / 2) / whole.max(1))
}

/// The highest score that anything can have, in hundredths.
const SCORE_MAX: u16 = 500;

impl QualityAccumulator {
    pub fn add(&mut self, stretch: &QualityInterval) {
        let (packets, lost) = (u64::from(stretch.packets), u64::from(stretch.lost));
        self.packets += packets;
        self.lost += lost;
        self.loss_worst = self.loss_worst.max(permille(lost, packets));
        self.lack.add(SCORE_MAX.saturating_sub(stretch.mos()));
        self.jitter_us.add(stretch.jitter_us);
        if let Some(round_trip_us) = stretch.round_trip_us {
            self.round_trip_us.add(round_trip_us);
        }
    }

    pub fn quality(&self) -> StreamQuality {
        if self.lack.count == 0 {
            return StreamQuality::default();
        }
        let score = |lack: u64| SCORE_MAX.saturating_sub(narrow(lack));
        StreamQuality {
            mos: MeanAndWorst(score(self.lack.average()), score(self.lack.worst)),
            loss: MeanAndWorst(permille(self.lost, self.packets), self.loss_worst),
            jitter_ms: self.jitter_us.spread_ms(),
        }
    }

    pub fn round_trip_ms(&self) -> MeanAndWorst {
        self.round_trip_us.spread_ms()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stretch(packets: u32, lost: u32) -> QualityInterval {
        QualityInterval { packets, lost, ..QualityInterval::default() }
    }

    #[test]
    fn scores_follow_the_e_model() {
        for (packets, lost, wanted) in [
            (250, 0, 440),
            (1_000, 1, 439),
            (100, 1, 432),
            (100, 2, 422),
            (100, 5, 390),
            (100, 10, 339),
            (100, 20, 261),
            (100, 100, 117),
            (0, 0, 440),
            (u32::MAX, u32::MAX, 117),
        ] {
            assert_eq!(stretch(packets, lost).mos(), wanted, "{lost}/{packets}");
        }
        for (jitter_us, round_trip_us, wanted) in
            [(5_000, Some(40_000), 438), (60_000, None, 433), (0, Some(600_000), 359)]
        {
            let late = QualityInterval { jitter_us, round_trip_us, ..stretch(250, 0) };
            assert_eq!(late.mos(), wanted, "{late:?}");
        }
    }

    #[test]
    fn a_call_is_summed_up_by_average_and_worst() {
        let mut all = QualityAccumulator::default();
        assert!(!all.quality().is_known());
        for (lost, jitter_us, round_trip_us) in [(0, 1_000, None), (10, 9_000, Some(30_000)), (2, 2_000, Some(50_000))]
        {
            all.add(&QualityInterval { jitter_us, round_trip_us, ..stretch(100, lost) });
        }
        let quality = all.quality();
        assert_eq!(quality.loss, MeanAndWorst(40, 100));
        assert_eq!(quality.jitter_ms, MeanAndWorst(4, 9));
        assert_eq!(all.round_trip_ms(), MeanAndWorst(40, 50));
        let MeanAndWorst(average, worst) = quality.mos;
        assert!(worst < 340 && (395..=405).contains(&average), "{quality:?}");
    }
}
