//! Every audio path through the engine, and its quality limits.

use std::sync::Arc;

use strowger_media::{Codec, LegKey};

use super::hall::{End, Hall};
use super::measure::{Ear, SpeechHeard, ToneHeard};
use strowger_kit::sound::voice::announcements;

/// The just-noticeable difference in loudness is about 1 dB.
const LEVEL_DB: f64 = 1.0;
/// The just-noticeable difference in pitch is 2 to 3 Hz.
const OFF_HZ: f64 = 1.0;
/// The mixer tracks a phone's clock by stretching packets by one sample. For a few seconds every few minutes, a 1,000
/// Hz tone is then off by 6 Hz, a tenth of a semitone.
const OFF_HZ_MOST: f64 = 8.0;
/// A quarter of a packet, the shortest measurable gap. The test network is lossless, so a single missing packet is a
/// failure.
const GAP_MS: f64 = 5.0;
/// Relayed audio is not buffered. Opus adds 7 ms, and G.722 about 3 ms.
const RELAYED_MS: f64 = 20.0;
/// A mouth-to-ear delay of up to 150 ms is acceptable (ITU-T G.114). The mixer may use half, leaving the rest to the
/// phones and the network.
const MIXED_MS: f64 = 75.0;
/// Far below the noise that G.711 adds to a voice, which is at −38 dB.
const TRACE_DB: f64 = -60.0;
/// The fraction of seconds in which speech may fail to match. While the mixer tracks clock drift, no single delay fits
/// the whole window.
const UNCLEAR: f64 = 0.05;

/// Some phones' clocks are fast by this much, and others slow.
const FAST: i64 = 50;

/// An audio path from a phone to a sink.
struct Way {
    name: &'static str,
    from: LegKey,
    to: End,
    wanted: Wanted,
}

enum Wanted {
    /// The audio, with at most this delay in milliseconds.
    Sound(f64),
    Nothing,
}

/// Sets up every path. The clocks at the two ends of a path differ by 100 ppm.
fn connect(hall: &mut Hall) -> Vec<Way> {
    let mut ways = Vec::new();
    let mut add = |name, from, to, wanted| {
        ways.push(Way { name, from, to, wanted });
    };
    let (g711, g722, opus) = (Codec::Pcma, Codec::G722, Codec::Opus);
    for (there, back, codecs) in [
        ("G.711, relayed", "G.711, reverse direction", [g711, g711]),
        ("G.711 to G.722", "G.722 to G.711", [g711, g722]),
        ("G.711 to Opus", "Opus to G.711", [g711, opus]),
        ("G.722 to Opus", "Opus to G.722", [g722, opus]),
    ] {
        let one = hall.join(codecs[0], FAST, 1_000);
        let other = hall.join(codecs[1], -FAST, 600);
        hall.engine().bridge(one, other).expect("bridges");
        add(there, one, End::Phone(other), Wanted::Sound(RELAYED_MS));
        add(back, other, End::Phone(one), Wanted::Sound(RELAYED_MS));
        if codecs == [g711, g711] {
            hall.record([one, other]);
            for (name, from, channel) in [("recording, channel 1", one, 0), ("recording, channel 2", other, 1)] {
                add(name, from, End::Channel(channel), Wanted::Sound(MIXED_MS));
            }
        }
    }

    let first = hall.join(Codec::Pcma, FAST, 1_000);
    let second = hall.join(Codec::Pcmu, -FAST, 600);
    let third = hall.join(Codec::G722, -FAST, 1_400);
    let caller = hall.join(Codec::Pcma, -FAST, 1_400);
    let agent = hall.join(Codec::Pcmu, FAST, 1_000);
    let supervisor = hall.join(Codec::Pcma, -FAST, 600);
    for (leg, sources) in [
        (first, vec![second, third]),
        (second, vec![first, third]),
        (third, vec![first, second]),
        (caller, vec![agent]),
        (agent, vec![caller, supervisor]),
        (supervisor, vec![caller, agent]),
    ] {
        hall.engine().mix(leg, &sources).expect("mixes");
    }
    for (name, from, to) in [
        ("conference, G.711", first, second),
        ("conference, to G.722", first, third),
        ("agent to caller", agent, caller),
        ("whisper to agent", supervisor, agent),
    ] {
        add(name, from, End::Phone(to), Wanted::Sound(MIXED_MS));
    }
    let caller = End::Phone(caller);
    add("whisper to caller", supervisor, caller, Wanted::Nothing);
    ways
}

/// Runs every path for `seconds`, with tones or with speech.
fn hear(seconds: u64, speech: Option<Arc<[i16]>>) -> (Vec<Way>, Vec<Ear>) {
    let mut hall = Hall::new(speech);
    let ways = connect(&mut hall);
    for way in &ways {
        hall.listen(way.from, way.to);
    }
    (ways, hall.run(seconds))
}

/// Prints the measurements, and fails if any exceeds its limit.
fn judge(seconds: u64) {
    let ((ways, tones), (_, speech)) = std::thread::scope(|scope| {
        let speech = scope.spawn(|| hear(seconds, Some(announcements())));
        let tones = hear(seconds, None);
        (tones, speech.join().expect("speech thread"))
    });
    println!(
        "{seconds} s of a tone and of speech; the clocks of two phones differ by {} ppm\n\n| path | \
         level dB | offset Hz, median / max | longest gap ms | delay ms, median / max \
         |\n|---|---|---|---|---|",
        2 * FAST
    );
    let mut faults = Vec::new();
    for (way, ears) in ways.iter().zip(tones.into_iter().zip(speech)) {
        let (Ear::Tone(tone), Ear::Speech(speech)) = ears else {
            panic!("tones come first, and speech second");
        };
        let limits = match way.wanted {
            Wanted::Sound(late_ms) => compare(way.name, &tone.heard(), &speech.heard(), late_ms),
            Wanted::Nothing => {
                let trace_db = tone.heard().trace_db;
                println!("| {} | {trace_db:.0} | – | – | – |", way.name);
                vec![Limit("leakage, dB", trace_db, TRACE_DB)]
            }
        };
        for Limit(what, found, most) in limits {
            let fits = found <= most;
            if !fits {
                faults.push(format!("{}: {what}: {found:.2}, not {most}", way.name));
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

/// A metric's name, measured value and maximum.
struct Limit(&'static str, f64, f64);

/// Prints a path's table row and returns its limits.
fn compare(name: &str, tone: &ToneHeard, speech: &SpeechHeard, late_ms: f64) -> Vec<Limit> {
    println!(
        "| {name} | {:+.2} | {:.2} / {:.2} | {:.0} | {:.1} / {:.1} |",
        tone.level_db, tone.off_hz, tone.off_hz_most, tone.gap_ms, speech.delay_ms, speech.delay_ms_most,
    );
    vec![
        Limit("level, dB", tone.level_db.abs(), LEVEL_DB),
        Limit("frequency, Hz", tone.off_hz, OFF_HZ),
        Limit("frequency in a second, Hz", tone.off_hz_most, OFF_HZ_MOST),
        Limit("gap, ms", tone.gap_ms, GAP_MS),
        Limit("delay, ms", speech.delay_ms_most, late_ms),
        Limit("unmatched speech", speech.unclear, UNCLEAR),
    ]
}

#[test]
fn sound_arrives_whole_and_in_time_and_only_where_it_should() {
    judge(4);
}

#[test]
#[ignore = "make test-long PART=crates"]
fn ten_minutes_of_sound_have_no_gap() {
    judge(600);
}
