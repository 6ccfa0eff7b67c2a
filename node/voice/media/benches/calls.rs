//! CPU cost and audio gaps per call type: relayed, recorded, transcoded, three-way conference and IVR.
//!
//! The cases are interleaved over several rounds, so that drift in machine speed affects all of them. If Debian's
//! `rtpengine` is installed, it relays the same calls in the same rounds. The IVR case runs 200 concurrent callers, or
//! `STROWGER_BENCH_CALLS`. The others are capped at 100 concurrent calls to stay within the default open file limit.
//! Without `--bench`, as under `cargo test`, there is one short round.
//!
//! `WORK=costs` or `WORK=admission` runs one of the two parts, and `SCALE` sets their duration.

mod admission;
mod load;
mod rtpengine;

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use load::{GAP, Line, Missed, Phones, processor_time, setting};
use rtpengine::Rtpengine;
use strowger_kit::sound::coder::Coder;
use strowger_kit::sound::voice::{self, PACKET, RATE, Says};
use strowger_media::{
    Clip, Codec, Engine, EngineConfig, Event, EventReceiver, LegKey, LegMedia, MediaError, MediaWorkload, PlayToken,
    Recorder, RecordingKey, Repeat,
};
use strowger_tests::bench::{self, median};

const SERVICE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 77, 2));
/// Length of each phone's speech loop, in packets.
const PACKETS: u64 = 500;
/// Maximum concurrent calls, except for IVR.
const TALKS_MAX: u64 = 100;
/// Interval between transcoded call arrivals; a multiple of the packet time.
const ARRIVAL_INTERVAL: Duration = Duration::from_millis(60);
/// Every IVR caller sends at least one DTMF digit in this period.
const KEYS_PRESSED: Duration = Duration::from_secs(4);

/// A phone's encoded speech packets, by codec.
type Sounds = HashMap<Codec, Arc<[Vec<u8>]>>;

/// A call type to benchmark.
struct Case {
    name: &'static str,
    codecs: &'static [Codec],
    connect: fn(&Engine, &Recorder, &[LegKey]) -> Result<(), MediaError>,
}

impl Case {
    /// True for an IVR caller, who receives prompts and sends DTMF.
    fn is_menu(&self) -> bool {
        self.codecs.len() == 1
    }

    fn work(&self) -> MediaWorkload {
        if self.codecs.iter().all(|codec| codec.is_relay_compatible(self.codecs[0])) {
            MediaWorkload::Relay
        } else {
            MediaWorkload::Transcoding
        }
    }

    /// The number of concurrent calls, given the requested number.
    fn at_once(&self, calls: u64) -> u64 {
        if self.is_menu() { calls } else { calls.min(TALKS_MAX) }
    }
}

/// The first case is the baseline.
static CASES: [Case; 8] = [
    Case { name: "relayed, G.711", codecs: &[Codec::Pcmu, Codec::Pcmu], connect: bridge },
    Case { name: "relayed, G.722", codecs: &[Codec::G722, Codec::G722], connect: bridge },
    Case { name: "relayed, Opus", codecs: &[Codec::Opus, Codec::Opus], connect: bridge },
    Case { name: "relayed and recorded, G.711", codecs: &[Codec::Pcmu, Codec::Pcmu], connect: record },
    Case { name: "three-way conference, G.711", codecs: &[Codec::Pcmu, Codec::Pcmu, Codec::Pcmu], connect: mix },
    Case { name: "transcoded, G.722 to G.711", codecs: &[Codec::G722, Codec::Pcmu], connect: bridge },
    Case { name: "transcoded, Opus to G.711", codecs: &[Codec::Opus, Codec::Pcmu], connect: bridge },
    Case { name: "IVR menu, G.711", codecs: &[Codec::Pcmu], connect: |engine, _, legs| play_menu(engine, legs[0]) },
];

fn bridge(engine: &Engine, _: &Recorder, legs: &[LegKey]) -> Result<(), MediaError> {
    engine.bridge(legs[0], legs[1])
}

fn record(engine: &Engine, recorder: &Recorder, legs: &[LegKey]) -> Result<(), MediaError> {
    engine.bridge(legs[0], legs[1])?;
    let key = RecordingKey(legs[0].0);
    recorder.record(key, 0, [&legs[..1], &legs[1..]])
}

fn mix(engine: &Engine, _: &Recorder, legs: &[LegKey]) -> Result<(), MediaError> {
    legs.iter().try_for_each(|leg| engine.mix(*leg, legs))
}

fn play_menu(engine: &Engine, leg: LegKey) -> Result<(), MediaError> {
    static MENU: LazyLock<Arc<Clip>> = LazyLock::new(|| Arc::new(Clip::from_pcm(voice::announcements().to_vec())));
    engine.play(leg, Arc::clone(&MENU), Repeat::Loop, PlayToken(1))
}

/// Restarts the menu on each DTMF digit. The thread returns the number of digits.
fn answer_keys(engine: &Engine, events: EventReceiver) -> JoinHandle<u64> {
    let engine = engine.clone();
    std::thread::spawn(move || {
        let mut keys = 0;
        while let Some(event) = events.recv() {
            if let Event::Digit { leg, .. } = event {
                keys += 1;
                // The caller may have hung up.
                let _ = play_menu(&engine, leg);
            }
        }
        keys
    })
}

/// A call type's results across all rounds.
#[derive(Default)]
struct Costs {
    /// Percent of a core per call, for each round.
    percent: Vec<f64>,
    /// The highest number of calls that admission control refused in a round.
    refused: u64,
    lost: u64,
    gaps: u64,
    longest: Duration,
}

impl Costs {
    fn add(&mut self, percent: f64, missed: &Missed) {
        self.percent.push(percent);
        self.lost += missed.packets;
        self.gaps += missed.gaps;
        self.longest = self.longest.max(missed.longest);
    }
}

fn main() {
    let is_full = std::env::args().any(|argument| argument == "--bench");
    let (rounds, ms, calls) = if is_full { (5, 4_000, 200) } else { (1, 200, 2) };
    let (work, scale) = (bench::setting("WORK"), bench::size("SCALE", 1.0));
    let work = work.as_deref();
    assert!(matches!(work, None | Some("costs" | "admission")), "unknown WORK: choose costs or admission");
    let sounds = sounds();
    if work != Some("admission") {
        let time = Duration::from_millis(ms).mul_f64(scale);
        compare_costs(&sounds, rounds, time, setting("STROWGER_BENCH_CALLS", calls));
    }
    if is_full && work != Some("costs") {
        admission::measure(&sounds, scale);
    }
}

fn compare_costs(sounds: &Sounds, rounds: u32, time: Duration, calls: u64) {
    let other = rtpengine::version();
    let count = CASES.len() + usize::from(other.is_some());
    let mut costs: Vec<Costs> = (0..count).map(|_| Costs::default()).collect();
    for round in 0..rounds {
        let mut order: Vec<usize> = (0..count).collect();
        if round % 2 == 1 {
            order.reverse();
        }
        for place in order {
            let ((percent, missed), refused) = match CASES.get(place) {
                Some(case) => ours(case, sounds, case.at_once(calls), time),
                None => (theirs(sounds, calls.min(TALKS_MAX), time), 0),
            };
            costs[place].refused = costs[place].refused.max(refused);
            costs[place].add(percent, &missed);
        }
    }
    print(&costs, other, calls, rounds);
}

/// Prints the table. `rtpengine_version` is set if rtpengine was measured too.
fn print(costs: &[Costs], other: Option<String>, calls: u64, rounds: u32) {
    let gap = GAP.as_millis();
    println!(
        "CPU time of the media threads in user space, including system calls, with every party speaking in 20 ms \
         packets. A gap is more than {gap} ms between two received packets; the phones share the machine and cause \
         some of them. CPU is the median of {rounds} rounds, while losses and gaps are totals. Calls pass admission \
         control, which refuses them before the one media thread saturates. \
         Recordings are not written to disk. IVR callers send a DTMF digit \
         every two seconds, which restarts the prompt.\n"
    );
    println!(
        "| Call | Offered | Refused | % of a core per call | Relative to relay | Packets lost | Gaps | Longest gap, ms |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    let other = other.map(|version| {
        let name = format!("relayed by rtpengine {version} in user space, G.711");
        (name, calls.min(TALKS_MAX))
    });
    let names = CASES.iter();
    let names = names.map(|case| (case.name.to_owned(), case.at_once(calls)));
    for ((name, at_once), cost) in names.chain(other).zip(costs) {
        let percent = median(&cost.percent);
        let ratio = percent / median(&costs[0].percent);
        let refused = cost.refused;
        let (lost, gaps, longest) = (cost.lost, cost.gaps, cost.longest.as_millis());
        println!("| {name} | {at_once} | {refused} | {percent:.3} | {ratio:.2} | {lost} | {gaps} | {longest} |");
    }
}

/// Encodes the speech loop with every codec.
fn sounds() -> Sounds {
    let speech = Says::Speech(voice::announcements());
    let packets = |codec| -> Arc<[Vec<u8>]> {
        let (mut coder, rate) = (Coder::new(codec), Coder::rate(codec));
        let length = PACKET * rate / RATE;
        let places = 0..PACKETS * length;
        let sound: Vec<i16> = places.map(|at| speech.sample(at, rate)).collect();
        let frames = sound.chunks(length as usize);
        frames.map(|frame| coder.encode(frame)).collect()
    };
    let codecs = Codec::ALL.into_iter();
    codecs.map(|codec| (codec, packets(codec))).collect()
}

/// Measures our engine: percent of a core per call, packet loss, and refused calls.
fn ours(case: &Case, sounds: &Sounds, calls: u64, time: Duration) -> ((f64, Missed), u64) {
    let (engine, events) = Engine::start(EngineConfig::default()).expect("engine starts");
    let keys = answer_keys(&engine, events);
    let (recorder, passages) = Recorder::start(&engine).expect("recorder starts");
    let taker = std::thread::spawn(move || while passages.recv().is_some() {});
    let mut phones = Phones::new();
    let mut lines: Vec<Line> = Vec::new();
    let mut refused = 0;
    for _ in 0..calls {
        if case.work() == MediaWorkload::Transcoding {
            // These calls arrive over time, so that the load of the earlier ones is measured.
            phones.talk(&lines, ARRIVAL_INTERVAL);
        }
        if !engine.admit(case.work()) {
            refused += 1;
            continue;
        }
        let legs = open_legs(&engine, &phones, case.codecs, sounds, &mut lines);
        (case.connect)(&engine, &recorder, &legs).expect("legs are connected");
    }
    let used = || processor_time("self", "media-");
    let found = measure(phones, &lines, calls - refused, time, used);
    drop(recorder);
    engine.stop();
    taker.join().expect("recording thread finishes");
    let keys = keys.join().expect("event thread finishes");
    let are_pressed = case.is_menu() && time >= KEYS_PRESSED;
    assert!(!are_pressed || keys >= calls, "{keys} digits from {calls} callers");
    (found, refused)
}

/// Opens one leg per codec, and adds its phone to `lines`. A lone leg is an IVR caller, who sends DTMF.
fn open_legs(
    engine: &Engine,
    phones: &Phones,
    codecs: &[Codec],
    sounds: &Sounds,
    lines: &mut Vec<Line>,
) -> Vec<LegKey> {
    let open = |codec: &Codec| {
        let leg = LegKey(lines.len() as u128);
        let opened = engine.open(leg, SERVICE).expect("leg opens");
        let media = LegMedia::new(phones.address(), *codec);
        engine.configure(leg, media).expect("leg is configured");
        lines.push(Line {
            to: SocketAddr::new(SERVICE, opened.rtp_port),
            codec: *codec,
            sound: Arc::clone(&sounds[codec]),
            first_key: (codecs.len() == 1).then_some(lines.len()),
        });
        leg
    };
    codecs.iter().map(open).collect()
}

/// Measures rtpengine: percent of a core per relayed call, and packet loss.
fn theirs(sounds: &Sounds, calls: u64, time: Duration) -> (f64, Missed) {
    let mut engine = Rtpengine::start();
    let phones = Phones::new();
    let line = |to| Line { to, codec: Codec::Pcmu, sound: Arc::clone(&sounds[&Codec::Pcmu]), first_key: None };
    let ports = (0..calls).flat_map(|call| engine.call(call, phones.address()));
    let lines: Vec<Line> = ports.map(line).collect();
    measure(phones, &lines, calls, time, || engine.used())
}

/// Sends audio from all phones and measures CPU use after a warm-up.
fn measure(
    mut phones: Phones,
    lines: &[Line],
    calls: u64,
    time: Duration,
    used: impl Fn() -> Duration,
) -> (f64, Missed) {
    phones.talk(lines, Duration::from_millis(200));
    let (before, start) = (used(), Instant::now());
    phones.talk(lines, time);
    let took = start.elapsed().as_secs_f64();
    let percent = (used() - before).as_secs_f64() / took / calls as f64 * 100.0;
    (percent, phones.hang_up())
}
