//! Media quality: packet loss, jitter, round-trip time and mean opinion score (MOS).
//!
//! The MOS is estimated with the E-model (ITU-T G.107). G.711 reaches 4.4. Below 3.6 many users are dissatisfied, and
//! below 3.1 nearly all (ITU-T G.109). Two impairments are subtracted from the best R-factor, 93.2:
//!
//! - delay, by the approximation of Cole and Rosenbluth, "Voice over IP performance monitoring" (2001);
//! - packet loss, by the factors of ITU-T G.113 Appendix I for G.711 with packet loss concealment (ITU-T G.711 Appendix
//!   I), which phones implement.
//!
//! Scores are integer hundredths and R-factors integer thousandths, so results are identical on every host.

use serde::{Deserialize, Serialize};

/// The R-factor without delay or loss, in thousandths.
const R_FACTOR_MAX: i64 = 93_200;
const MOS_MIN: u16 = 100;
/// The packetization delay.
const PACKET_US: i64 = 20_000;
/// Beyond this one-way delay, the impairment grows much faster.
const DELAY_KNEE_US: i64 = 177_300;

/// The measurements of one direction over a few seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QualityInterval {
    /// Packets expected.
    pub packets: u32,
    /// Packets lost.
    pub lost: u32,
    /// Jitter (RFC 3550 §6.4.1) in microseconds.
    pub jitter_us: u32,
    /// The round-trip time; `None` if not measured.
    pub round_trip_us: Option<u32>,
}

impl QualityInterval {
    /// Its mean opinion score in hundredths, from 100 to 440.
    pub fn mos(&self) -> u16 {
        let (packets, lost) = (i64::from(self.packets), i64::from(self.lost));
        // The jitter buffer adds about twice the jitter.
        let one_way_us = i64::from(self.round_trip_us.unwrap_or(0)) / 2;
        let delay_us = one_way_us + PACKET_US + 2 * i64::from(self.jitter_us);
        let excess_us = (delay_us - DELAY_KNEE_US).max(0);
        let delay_impairment = (24 * delay_us + 110 * excess_us) / 1_000;
        // 95 × loss / (loss + 25.1), with the loss in per cent.
        let loss_impairment = 95_000 * 1_000 * lost / (1_000 * lost + 251 * packets).max(1);
        let rating = (R_FACTOR_MAX - delay_impairment - loss_impairment).clamp(0, 100_000);
        let curve = 7 * rating * (rating - 60_000) * (100_000 - rating) / 1_000_000_000_000;
        let thousandths = 1_000 + 35 * rating / 1_000 + curve;
        let score = u16::try_from((thousandths + 5) / 10).unwrap_or(MOS_MIN);
        score.max(MOS_MIN)
    }
}

/// A metric over a whole call: the mean, and the worst interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spread")]
pub struct MeanAndWorst(pub u16, pub u16);

/// The quality of one direction of a leg; all 0 if not measured.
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
    /// The stream that we receive.
    #[serde(rename = "from", default, skip_serializing_if = "crate::encoding::is_default")]
    pub received: StreamQuality,
    /// The stream that we send, according to the far end's RTCP reports.
    #[serde(rename = "to", default, skip_serializing_if = "crate::encoding::is_default")]
    pub sent: StreamQuality,
    /// The round-trip time; 0 without RTCP reports.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub round_trip_ms: MeanAndWorst,
    /// The time without RTP from the far end while another party was connected to it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub silent_ms: u64,
    /// No RTP ever arrived, although another party was connected to it.
    #[serde(rename = "no_sound", default, skip_serializing_if = "crate::encoding::is_default")]
    pub no_audio: bool,
}

/// A leg's current quality, as the call's owner reports it to other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveQuality {
    #[serde(rename = "so_far")]
    pub cumulative: LegQuality,
    /// The MOS of the worse direction over the last few seconds; 0 if unknown.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub mos: u16,
    /// No RTP is arriving, although another party is connected to the leg.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_silent: bool,
    /// The far end reports that it receives no RTP.
    #[serde(rename = "hears_nothing", default, skip_serializing_if = "crate::encoding::is_default")]
    pub receives_nothing: bool,
    /// The latest RTCP reception report sent to the far end.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rtcp_sent: Option<RtcpReport>,
    /// The latest RTCP reception report received from the far end.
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

/// Aggregates the intervals of one direction.
#[derive(Clone, Copy, Debug, Default)]
pub struct QualityAccumulator {
    packets: u64,
    lost: u64,
    loss_worst: u16,
    /// 5 minus each MOS, so that the highest value is the worst.
    mos_deficit: Mean,
    jitter_us: Mean,
    round_trip_us: Mean,
}

/// Tracks the mean and the maximum, which is the worst value.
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

    /// Converts from microseconds to milliseconds.
    fn in_ms(&self) -> MeanAndWorst {
        let ms = |us: u64| saturate_u16(us.saturating_add(500) / 1_000);
        MeanAndWorst(ms(self.average()), ms(self.worst))
    }
}

fn saturate_u16(value: u64) -> u16 {
    u16::try_from(value).unwrap_or(u16::MAX)
}

fn permille(part: u64, total: u64) -> u16 {
    saturate_u16((part.saturating_mul(1_000) + total / 2) / total.max(1))
}

/// The top of the MOS scale, in hundredths.
const MOS_MAX: u16 = 500;

impl QualityAccumulator {
    pub fn add(&mut self, interval: &QualityInterval) {
        let (packets, lost) = (u64::from(interval.packets), u64::from(interval.lost));
        self.packets += packets;
        self.lost += lost;
        self.loss_worst = self.loss_worst.max(permille(lost, packets));
        self.mos_deficit.add(MOS_MAX.saturating_sub(interval.mos()));
        self.jitter_us.add(interval.jitter_us);
        if let Some(round_trip_us) = interval.round_trip_us {
            self.round_trip_us.add(round_trip_us);
        }
    }

    pub fn quality(&self) -> StreamQuality {
        if self.mos_deficit.count == 0 {
            return StreamQuality::default();
        }
        let score = |deficit: u64| MOS_MAX.saturating_sub(saturate_u16(deficit));
        StreamQuality {
            mos: MeanAndWorst(score(self.mos_deficit.average()), score(self.mos_deficit.worst)),
            loss: MeanAndWorst(permille(self.lost, self.packets), self.loss_worst),
            jitter_ms: self.jitter_us.in_ms(),
        }
    }

    pub fn round_trip_ms(&self) -> MeanAndWorst {
        self.round_trip_us.in_ms()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interval(packets: u32, lost: u32) -> QualityInterval {
        QualityInterval { packets, lost, ..QualityInterval::default() }
    }

    #[test]
    fn scores_follow_the_e_model() {
        for (packets, lost, expected) in [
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
            assert_eq!(interval(packets, lost).mos(), expected, "{lost}/{packets}");
        }
        for (jitter_us, round_trip_us, expected) in
            [(5_000, Some(40_000), 438), (60_000, None, 433), (0, Some(600_000), 359)]
        {
            let delayed = QualityInterval { jitter_us, round_trip_us, ..interval(250, 0) };
            assert_eq!(delayed.mos(), expected, "{delayed:?}");
        }
    }

    #[test]
    fn accumulator_reports_mean_and_worst() {
        let mut accumulator = QualityAccumulator::default();
        assert!(!accumulator.quality().is_known());
        for (lost, jitter_us, round_trip_us) in [(0, 1_000, None), (10, 9_000, Some(30_000)), (2, 2_000, Some(50_000))]
        {
            accumulator.add(&QualityInterval { jitter_us, round_trip_us, ..interval(100, lost) });
        }
        let quality = accumulator.quality();
        assert_eq!(quality.loss, MeanAndWorst(40, 100));
        assert_eq!(quality.jitter_ms, MeanAndWorst(4, 9));
        assert_eq!(accumulator.round_trip_ms(), MeanAndWorst(40, 50));
        let MeanAndWorst(average, worst) = quality.mos;
        assert!(worst < 340 && (395..=405).contains(&average), "{quality:?}");
    }
}
