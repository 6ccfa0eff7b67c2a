//! Audio quality of live calls, as reported by the nodes that carry them, and of CDRs.

use std::collections::HashMap;

use strowger_api as api;
use strowger_dialplan::party::party;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::quality::{LegQuality, LiveQuality, MeanAndWorst, StreamQuality};
use strowger_model::call::{CallRow, LegRow};
use strowger_model::ids::LegId;

pub fn live_quality(row: &CallRow, measured: &HashMap<LegId, LiveQuality>) -> api::CallAudioQuality {
    let caller = row.from.number.as_str();
    let live = row.legs.iter().filter(|leg| leg.is_live());
    let measured: Vec<(&LegRow, &LiveQuality)> = live.filter_map(|leg| Some((leg, measured.get(&leg.id)?))).collect();
    let parties_where = |predicate: fn(&LiveQuality) -> bool| {
        let matching = measured.iter().filter(|(_, quality)| predicate(quality));
        matching.map(|(leg, _)| party(caller, &leg.role)).collect()
    };
    let scores = measured.iter().map(|(_, quality)| quality.mos);
    let quality = measured.iter();
    api::CallAudioQuality {
        mos: lowest(scores),
        no_audio_from: parties_where(|quality| quality.is_silent),
        no_audio_to: parties_where(|quality| quality.receives_nothing),
        quality: quality.flat_map(|(leg, quality)| direction_rows(caller, leg, &quality.cumulative)).collect(),
    }
}

pub fn cdr_quality(row: &CdrRow) -> api::CallAudioQuality {
    let measured = row.legs.iter();
    let measured: Vec<(&LegRow, LegQuality)> = measured.filter_map(|leg| Some((leg, leg.quality?))).collect();
    let parties_where = |predicate: fn(&LegQuality) -> bool| {
        let matching = measured.iter().filter(|(_, quality)| predicate(quality));
        matching.map(|(leg, _)| party(&row.from, &leg.role)).collect()
    };
    let scores = measured.iter().flat_map(|(_, quality)| [quality.received.mos.0, quality.sent.mos.0]);
    let quality = measured.iter();
    api::CallAudioQuality {
        mos: lowest(scores),
        no_audio_from: parties_where(|quality| quality.no_audio),
        no_audio_to: parties_where(|quality| quality.sent.loss.0 >= 1_000),
        quality: quality.flat_map(|(leg, quality)| direction_rows(&row.from, leg, quality)).collect(),
    }
}

fn lowest(scores: impl Iterator<Item = u16>) -> Option<f64> {
    scores.filter(|score| *score > 0).min().and_then(mos)
}

/// Converts a score in hundredths to a MOS; 0 means unmeasured.
fn mos(score: u16) -> Option<f64> {
    (score > 0).then(|| f64::from(score) / 100.0)
}

/// One row per direction that has measurements.
fn direction_rows(caller: &str, leg: &LegRow, quality: &LegQuality) -> Vec<api::Quality> {
    let silent_ms = Some(quality.silent_ms).filter(|ms| *ms > 0);
    let directions = [("from", quality.received, silent_ms), ("to", quality.sent, None)];
    let measured = directions.into_iter().filter(|(_, stream, silent_ms)| stream.is_known() || silent_ms.is_some());
    measured
        .map(|(direction, stream, silent_ms)| api::Quality {
            leg: leg.id.into(),
            direction: direction.to_owned(),
            party: party(caller, &leg.role),
            silent_ms,
            ..stream_stats(stream, quality.round_trip_ms)
        })
        .collect()
}

fn stream_stats(stream: StreamQuality, round_trip_ms: MeanAndWorst) -> api::Quality {
    let is_known = stream.is_known();
    let measured = |value: u16| is_known.then(|| u64::from(value));
    let rtt = |value: u16| measured(value).filter(|_| round_trip_ms != MeanAndWorst::default());
    api::Quality {
        mos: mos(stream.mos.0),
        mos_worst: mos(stream.mos.1),
        loss_permille: measured(stream.loss.0),
        loss_worst_permille: measured(stream.loss.1),
        jitter_ms: measured(stream.jitter_ms.0),
        jitter_worst_ms: measured(stream.jitter_ms.1),
        round_trip_ms: rtt(round_trip_ms.0),
        round_trip_worst_ms: rtt(round_trip_ms.1),
        ..api::Quality::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unmeasured_values_are_omitted() {
        assert_eq!(lowest([0, 0].into_iter()), None);
        assert_eq!(lowest([440, 0, 321].into_iter()), Some(3.21));
        let unmeasured = stream_stats(StreamQuality::default(), MeanAndWorst(3, 4));
        assert_eq!(unmeasured, api::Quality::default());
        let stream =
            StreamQuality { mos: MeanAndWorst(439, 300), loss: MeanAndWorst(1, 120), jitter_ms: MeanAndWorst(0, 9) };
        let stats = stream_stats(stream, MeanAndWorst::default());
        assert_eq!((stats.mos, stats.mos_worst), (Some(4.39), Some(3.0)));
        assert_eq!((stats.jitter_ms, stats.round_trip_ms), (Some(0), None));
    }
}
