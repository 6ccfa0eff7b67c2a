//! Audio quality of live calls, as reported by the nodes that carry them, and of CDRs.

use std::collections::HashMap;

use strowger_api as api;
use strowger_dialplan::party::party;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::quality::{LegQuality, LiveQuality, MeanAndWorst, StreamQuality};
use strowger_model::call::{CallRow, LegRow};
use strowger_model::ids::LegId;

pub fn live_quality(row: &CallRow, known: &HashMap<LegId, LiveQuality>) -> api::CallAudioQuality {
    let caller = row.from.number.as_str();
    let live = row.legs.iter().filter(|leg| leg.is_live());
    let known: Vec<(&LegRow, &LiveQuality)> = live.filter_map(|leg| Some((leg, known.get(&leg.id)?))).collect();
    let those = |is: fn(&LiveQuality) -> bool| {
        let those = known.iter().filter(|(_, one)| is(one));
        those.map(|(leg, _)| party(caller, &leg.role)).collect()
    };
    let scores = known.iter().map(|(_, one)| one.mos);
    let quality = known.iter();
    api::CallAudioQuality {
        mos: lowest(scores),
        no_sound_from: those(|one| one.is_silent),
        no_sound_to: those(|one| one.hears_nothing),
        quality: quality.flat_map(|(leg, one)| lines(caller, leg, &one.so_far)).collect(),
    }
}

pub fn cdr_quality(row: &CdrRow) -> api::CallAudioQuality {
    let known = row.legs.iter();
    let known: Vec<(&LegRow, LegQuality)> = known.filter_map(|leg| Some((leg, leg.quality?))).collect();
    let those = |is: fn(&LegQuality) -> bool| {
        let those = known.iter().filter(|(_, one)| is(one));
        those.map(|(leg, _)| party(&row.from, &leg.role)).collect()
    };
    let scores = known.iter().flat_map(|(_, one)| [one.from.mos.0, one.to.mos.0]);
    let quality = known.iter();
    api::CallAudioQuality {
        mos: lowest(scores),
        no_sound_from: those(|one| one.no_sound),
        no_sound_to: those(|one| one.to.loss.0 >= 1_000),
        quality: quality.flat_map(|(leg, one)| lines(&row.from, leg, one)).collect(),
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
fn lines(caller: &str, leg: &LegRow, quality: &LegQuality) -> Vec<api::Quality> {
    let silent_ms = Some(quality.silent_ms).filter(|ms| *ms > 0);
    let ways = [("from", quality.from, silent_ms), ("to", quality.to, None)];
    let known = ways.into_iter().filter(|(_, stream, silent_ms)| stream.is_known() || silent_ms.is_some());
    known
        .map(|(way, stream, silent_ms)| api::Quality {
            leg: leg.id.into(),
            way: way.to_owned(),
            party: party(caller, &leg.role),
            silent_ms,
            ..figures(stream, quality.round_trip_ms)
        })
        .collect()
}

fn figures(stream: StreamQuality, round_trip_ms: MeanAndWorst) -> api::Quality {
    let is_known = stream.is_known();
    let figure = |value: u16| is_known.then(|| u64::from(value));
    let trip = |value: u16| figure(value).filter(|_| round_trip_ms != MeanAndWorst::default());
    api::Quality {
        mos: mos(stream.mos.0),
        mos_worst: mos(stream.mos.1),
        loss_permille: figure(stream.loss.0),
        loss_worst_permille: figure(stream.loss.1),
        jitter_ms: figure(stream.jitter_ms.0),
        jitter_worst_ms: figure(stream.jitter_ms.1),
        round_trip_ms: trip(round_trip_ms.0),
        round_trip_worst_ms: trip(round_trip_ms.1),
        ..api::Quality::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_measured_is_shown() {
        assert_eq!(lowest([0, 0].into_iter()), None);
        assert_eq!(lowest([440, 0, 321].into_iter()), Some(3.21));
        let none = figures(StreamQuality::default(), MeanAndWorst(3, 4));
        assert_eq!(none, api::Quality::default());
        let some =
            StreamQuality { mos: MeanAndWorst(439, 300), loss: MeanAndWorst(1, 120), jitter_ms: MeanAndWorst(0, 9) };
        let shown = figures(some, MeanAndWorst::default());
        assert_eq!((shown.mos, shown.mos_worst), (Some(4.39), Some(3.0)));
        assert_eq!((shown.jitter_ms, shown.round_trip_ms), (Some(0), None));
    }
}
