//! Checks every audio path through the engine against quality limits.

use std::sync::Arc;

use strowger_media::{Codec, LegKey};

use super::measure::{Meter, SpeechReport, ToneReport};
use super::testbed::{Sink, Testbed};
use strowger_kit::audio::source::announcements;

/// Maximum level error. The just-noticeable difference in loudness is about 1 dB.
const LEVEL_DB: f64 = 1.0;
/// Maximum median frequency error. The just-noticeable difference in pitch is 2 to 3 Hz.
const OFFSET_HZ: f64 = 1.0;
/// Maximum frequency error in any one second. The mixer tracks a phone's clock by stretching packets by one sample. For
/// a few seconds every few minutes, a 1,000 Hz tone is then off by 6 Hz, a tenth of a semitone.
const OFFSET_HZ_MAX: f64 = 8.0;
/// Maximum gap: a quarter of a packet, the shortest that can be measured. The test network is lossless, so a single
/// missing packet is a failure.
const GAP_MS: f64 = 5.0;
/// Maximum delay of relayed audio, which is not buffered. Opus adds 7 ms, and G.722 about 3 ms.
const RELAYED_MS: f64 = 20.0;
/// Maximum delay of mixed audio. A mouth-to-ear delay of up to 150 ms is acceptable (ITU-T G.114). The mixer may use
/// half, leaving the rest to the phones and the network.
const MIXED_MS: f64 = 75.0;
/// Maximum crosstalk. It is far below G.711's quantisation noise, which is at −38 dB.
const LEAKAGE_DB: f64 = -60.0;
/// The fraction of seconds in which speech may fail to match. While the mixer tracks clock drift, no single delay fits
/// the whole window.
const UNMATCHED_MAX: f64 = 0.05;

/// Some phones' clocks are fast by this much, and others slow.
const DRIFT_PPM: i64 = 50;

/// An audio path from a phone to a sink.
struct AudioPath {
    name: &'static str,
    from: LegKey,
    to: Sink,
    expected: Expected,
}

enum Expected {
    /// The audio, with at most this delay in milliseconds.
    Audio(f64),
    Nothing,
}

/// Sets up every path. The clocks at the two ends of a path differ by 100 ppm.
fn connect(testbed: &mut Testbed) -> Vec<AudioPath> {
    let mut paths = Vec::new();
    let mut add = |name, from, to, expected| {
        paths.push(AudioPath { name, from, to, expected });
    };
    let (g711, g722, opus) = (Codec::Pcma, Codec::G722, Codec::Opus);
    for (forward, reverse, codecs) in [
        ("G.711, relayed", "G.711, reverse direction", [g711, g711]),
        ("G.711 to G.722", "G.722 to G.711", [g711, g722]),
        ("G.711 to Opus", "Opus to G.711", [g711, opus]),
        ("G.722 to Opus", "Opus to G.722", [g722, opus]),
    ] {
        let leg = testbed.join(codecs[0], DRIFT_PPM, 1_000);
        let other = testbed.join(codecs[1], -DRIFT_PPM, 600);
        testbed.engine().bridge(leg, other).expect("bridges");
        add(forward, leg, Sink::Phone(other), Expected::Audio(RELAYED_MS));
        add(reverse, other, Sink::Phone(leg), Expected::Audio(RELAYED_MS));
        if codecs == [g711, g711] {
            testbed.record([leg, other]);
            for (name, from, channel) in [("recording, channel 1", leg, 0), ("recording, channel 2", other, 1)] {
                add(name, from, Sink::Channel(channel), Expected::Audio(MIXED_MS));
            }
        }
    }

    let first = testbed.join(Codec::Pcma, DRIFT_PPM, 1_000);
    let second = testbed.join(Codec::Pcmu, -DRIFT_PPM, 600);
    let third = testbed.join(Codec::G722, -DRIFT_PPM, 1_400);
    let caller = testbed.join(Codec::Pcma, -DRIFT_PPM, 1_400);
    let agent = testbed.join(Codec::Pcmu, DRIFT_PPM, 1_000);
    let supervisor = testbed.join(Codec::Pcma, -DRIFT_PPM, 600);
    for (leg, sources) in [
        (first, vec![second, third]),
        (second, vec![first, third]),
        (third, vec![first, second]),
        (caller, vec![agent]),
        (agent, vec![caller, supervisor]),
        (supervisor, vec![caller, agent]),
    ] {
        testbed.engine().mix(leg, &sources).expect("mixes");
    }
    for (name, from, to) in [
        ("conference, G.711", first, second),
        ("conference, to G.722", first, third),
        ("agent to caller", agent, caller),
        ("whisper to agent", supervisor, agent),
    ] {
        add(name, from, Sink::Phone(to), Expected::Audio(MIXED_MS));
    }
    let caller = Sink::Phone(caller);
    add("whisper to caller", supervisor, caller, Expected::Nothing);
    paths
}

/// Runs every path for `seconds`, with tones or with speech.
fn run_paths(seconds: u64, speech: Option<Arc<[i16]>>) -> (Vec<AudioPath>, Vec<Meter>) {
    let mut testbed = Testbed::new(speech);
    let paths = connect(&mut testbed);
    for path in &paths {
        testbed.measure(path.from, path.to);
    }
    (paths, testbed.run(seconds))
}

/// Prints the measurements, and fails if any exceeds its limit.
fn check_quality(seconds: u64) {
    let ((paths, tones), (_, speech)) = std::thread::scope(|scope| {
        let speech = scope.spawn(|| run_paths(seconds, Some(announcements())));
        let tones = run_paths(seconds, None);
        (tones, speech.join().expect("speech thread"))
    });
    println!(
        "{seconds} s of a tone and of speech; the clocks of two phones differ by {} ppm\n\n| path | \
         level dB | offset Hz, median / max | longest gap ms | delay ms, median / max \
         |\n|---|---|---|---|---|",
        2 * DRIFT_PPM
    );
    let mut failures = Vec::new();
    for (path, meters) in paths.iter().zip(tones.into_iter().zip(speech)) {
        let (Meter::Tone(tone), Meter::Speech(speech)) = meters else {
            panic!("tones come first, and speech second");
        };
        let limits = match path.expected {
            Expected::Audio(delay_ms_max) => compare(path.name, &tone.report(), &speech.report(), delay_ms_max),
            Expected::Nothing => {
                let leakage_db = tone.report().leakage_db;
                println!("| {} | {leakage_db:.0} | – | – | – |", path.name);
                vec![Limit("leakage, dB", leakage_db, LEAKAGE_DB)]
            }
        };
        for Limit(name, value, max) in limits {
            let fits = value <= max;
            if !fits {
                failures.push(format!("{}: {name}: {value:.2}, not {max}", path.name));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

/// A metric's name, measured value and maximum.
struct Limit(&'static str, f64, f64);

/// Prints a path's table row and returns its limits.
fn compare(name: &str, tone: &ToneReport, speech: &SpeechReport, delay_ms_max: f64) -> Vec<Limit> {
    println!(
        "| {name} | {:+.2} | {:.2} / {:.2} | {:.0} | {:.1} / {:.1} |",
        tone.level_db, tone.offset_hz, tone.offset_hz_max, tone.gap_ms, speech.delay_ms, speech.delay_ms_max,
    );
    vec![
        Limit("level, dB", tone.level_db.abs(), LEVEL_DB),
        Limit("frequency, Hz", tone.offset_hz, OFFSET_HZ),
        Limit("frequency in a second, Hz", tone.offset_hz_max, OFFSET_HZ_MAX),
        Limit("gap, ms", tone.gap_ms, GAP_MS),
        Limit("delay, ms", speech.delay_ms_max, delay_ms_max),
        Limit("unmatched speech", speech.unmatched, UNMATCHED_MAX),
    ]
}

#[test]
fn every_audio_path_meets_its_quality_limits() {
    check_quality(4);
}

#[test]
#[ignore = "make test-long PART=crates"]
fn ten_minutes_of_audio_have_no_gap() {
    check_quality(600);
}
