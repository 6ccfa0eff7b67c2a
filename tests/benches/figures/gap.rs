//! How long talking phones hear nothing when the node between them dies or falls silent,
//! measured from a capture at the phones.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use serde_json::Value;
use strowger_tests::agent_calls::quantile;
use strowger_tests::apart::site::{Site, Takeover, passwords, secret};
use strowger_tests::apart::{Apart, moving, phones, phones_at, service};
use strowger_tests::audio_gap::RtpCapture;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::node_number;
use strowger_tests::phone::Phone;
use strowger_tests::poll::eventually;
use strowger_tests::rtp::Light;
use strowger_tests::talks::Talks;
use strowger_tests::usage;

/// Calls between phones of our own, two ends each.
const CALLS: usize = 200;
/// Pairs of baresip. They show that calls of real phones last, and send no sound here.
const PAIRS: u8 = 5;
/// The port of the device that is called.
const DEVICE_PORT: u16 = 6_060;
const SOON: Duration = Duration::from_secs(30);
/// How long the audio is watched before the node dies, and after.
const BEFORE: Duration = Duration::from_secs(1);
const AFTER: Duration = Duration::from_secs(6);

/// The rounds of each mode.
const ROUNDS: [(&str, Victim, Fault); 5] = [
    ("follower killed", Victim::Follower, Fault::Killed),
    ("leader killed", Victim::Leader, Fault::Killed),
    ("follower without power", Victim::Follower, Fault::NoPower),
    ("leader without power", Victim::Leader, Fault::NoPower),
    ("leader's process stopped", Victim::Leader, Fault::Stopped),
];

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Address,
    Reinvite,
}

/// The way in which a node ends.
#[derive(Clone, Copy)]
enum Fault {
    Killed,
    NoPower,
    Stopped,
}

/// The node to which it happens.
#[derive(Clone, Copy)]
enum Victim {
    Follower,
    Leader,
}

/// The rounds that are to be measured, if not all: `ROUNDS="address follower killed,reinvite power"`. A
/// round is measured once for each entry whose words are all in its name.
pub fn rounds() -> Option<String> {
    std::env::var("ROUNDS").ok()
}

/// The number of calls. With chosen rounds, `TALKS` may name fewer.
fn calls() -> usize {
    let asked = rounds().and_then(|_| std::env::var("TALKS").ok());
    asked.map_or(CALLS, |text| {
        CALLS.min(text.parse().expect("TALKS is a number"))
    })
}

/// How often a round is to be measured.
fn times(mode: Mode, what: &str) -> usize {
    let name = format!("{} {what}", name_of(mode));
    let fits = |entry: &&str| entry.split_whitespace().all(|word| name.contains(word));
    rounds().map_or(1, |rounds| rounds.split(',').filter(fits).count())
}

/// Measures and writes the tables.
pub fn measure(text: &mut String) {
    let _ = write!(
        text,
        "## Audio gap at failover\n\nThree nodes and the phones run in four bridged network namespaces. The failing \
         node carries {} calls with audio, plus {PAIRS} baresip calls without. The phones' RTP thread has raised \
         priority, since real phones have their own CPUs. The gap of a stream is its longest interval between two RTP \
         packets, captured at the phones from {} s before the fault to {} s after it. A lossless stream shows 20 ms. \
         The eBPF relay keeps forwarding briefly after the process has gone.\n\n\
         | Failover mode | Fault | CPU % before | Streams | Gap p50, ms | p90 | p99 | Max | Detected | \
         Declared down | Applied | Bridged | Half restored |\n|{}\n",
        calls(),
        BEFORE.as_secs(),
        AFTER.as_secs(),
        "---|".repeat(13),
    );
    for mode in [Mode::Address, Mode::Reinvite] {
        let chosen = ROUNDS.into_iter();
        let chosen = chosen.flat_map(|one| std::iter::repeat_n(one, times(mode, one.0)));
        let mut chosen = chosen.peekable();
        if chosen.peek().is_none() {
            continue;
        }
        let Some(mut cluster) = Apart::start(site(mode).text(), &passwords()) else {
            text.push_str("| – | not measured: no network namespaces here |\n");
            return;
        };
        for (what, victim, fault) in chosen {
            round(text, &mut cluster, mode, what, victim, fault);
        }
    }
    text.push_str(
        "\nThe last five columns are milliseconds after the fault: a survivor detects the exit; the leader proposes \
         `NodeDown`; the first new owner applies it; all calls are bridged and their re-INVITEs sent; half of the \
         streams are flowing again.\n\n",
    );
}

fn name_of(mode: Mode) -> &'static str {
    match mode {
        Mode::Address => "address",
        Mode::Reinvite => "reinvite",
    }
}

fn site(mode: Mode) -> Site {
    let (takeover, at): (_, fn(u8) -> SocketAddr) = match mode {
        Mode::Address => (Takeover::Address, moving),
        Mode::Reinvite => (Takeover::Reinvite, service),
    };
    Site::new(takeover, (1..=3).map(at)).device("3001-3200", (phones(), DEVICE_PORT).into())
}

fn round(
    text: &mut String,
    cluster: &mut Apart,
    mode: Mode,
    what: &str,
    victim: Victim,
    fault: Fault,
) {
    let leader = cluster.leader();
    let victim = match victim {
        Victim::Leader => leader,
        Victim::Follower => leader % 3 + 1,
    };
    let server = match mode {
        Mode::Reinvite => service(victim),
        Mode::Address => (1..=3)
            .map(moving)
            .find(|at| holder(cluster, &at.ip().to_string()) == Some(victim))
            .expect("each node holds an address"),
    };
    let records = cluster.any_api().cdrs().map_or(0, |rows| rows.len());
    let callers = ["1001", "1002", "1003"];
    let light = Light::start();
    let callers = callers.map(|user| Phone::new(phones(), user, &secret(user), 440));
    let callers = callers.map(|phone| phone.served_by(&light));
    let device = Phone::at((phones(), DEVICE_PORT).into(), "all", "", 620).served_by(&light);
    let talks = Talks::begin(server, callers.into(), device, 3_001, calls());
    let mut pairs: Vec<(Baresip, Baresip)> = Vec::new();
    for pair in 0..PAIRS {
        pairs.push(talk(cluster, server, pair));
    }
    // Only the phones' network, and only packets of the size of audio.
    let capture = RtpCapture::start("bridge", "udp and dst net 127.73.0.96/27 and len = 214");
    let busy = busy_during(BEFORE);
    let killed = match fault {
        Fault::Killed => cluster.kill_process(victim),
        Fault::NoPower => cluster.pull_plug(victim),
        Fault::Stopped => {
            cluster.freeze(victim);
            Instant::now()
        }
    };
    let wall = SystemTime::now() - killed.elapsed();
    std::thread::sleep(AFTER.saturating_sub(killed.elapsed()));
    let wall = wall.duration_since(SystemTime::UNIX_EPOCH);
    let wall = wall.expect("after 1970").as_secs_f64();
    let streams = capture.finish(wall);
    let moments = moments(cluster, victim, wall).join(" | ");
    assert!(streams.len() >= 2 * calls(), "{} streams", streams.len());
    for (one, other) in &mut pairs {
        one.hang_up();
        assert!(
            other.wait_for("CALL_CLOSED", SOON),
            "the other baresip is told"
        );
    }
    talks.gaps();
    talks.end();
    match fault {
        Fault::Killed => cluster.run(victim),
        Fault::NoPower => cluster.plug_in(victim),
        Fault::Stopped => cluster.thaw(victim),
    }
    cluster.wait_at_home();
    let made = calls() + usize::from(PAIRS);
    let rows = eventually(SOON, "each call has its record", || {
        let rows = cluster.any_api().cdrs();
        rows.filter(|rows| rows.len() >= records + made)
    });
    assert_eq!(rows.len(), records + made, "one record for each call");
    assert!(rows.iter().all(|row| row["disposition"] == "answered"));

    let pauses: Vec<f64> = streams.values().map(|stream| stream.pause_ms).collect();
    let back: Vec<f64> = streams.values().map(|stream| stream.back_ms).collect();
    let _ = writeln!(
        text,
        "| {} | {what} | {busy:.0} | {} | {:.0} | {:.0} | {:.0} | {:.0} | {moments} | {:.0} |",
        name_of(mode),
        pauses.len(),
        quantile(&pauses, 0.5),
        quantile(&pauses, 0.9),
        quantile(&pauses, 0.99),
        quantile(&pauses, 1.0),
        quantile(&back, 0.5),
    );
}

/// Two baresip phones that talk through `server`.
fn talk(cluster: &Apart, server: std::net::SocketAddr, pair: u8) -> (Baresip, Baresip) {
    let users = [0, 1].map(|end| (1_011 + 2 * u32::from(pair) + end).to_string());
    let account = |end: u8| Account {
        address: phones_at(1 + 2 * pair + end),
        port: 0,
        server: Some(server),
        user: &users[usize::from(end)],
        password: "",
        transport: "udp",
        tone_hz: 440,
        answers: end == 1,
    };
    let secrets = users.clone().map(|user| secret(&user));
    let mut ends = [0_u8, 1].map(|end| {
        let password = secrets[usize::from(end)].as_str();
        let phone = Baresip::start(&Account {
            password,
            ..account(end)
        });
        eventually(SOON, "baresip is registered", || {
            let rows = cluster.any_api().list("/v1/registrations")?;
            let user = users[usize::from(end)].as_str();
            rows.iter()
                .any(|row| row["extension"] == user)
                .then_some(())
        });
        phone
    });
    ends[0].dial(&format!("sip:{}@{}", users[1], server.ip()));
    for end in &mut ends {
        assert!(
            end.wait_for("CALL_ESTABLISHED", SOON),
            "two baresip phones talk"
        );
    }
    let [one, other] = ends;
    (one, other)
}

fn holder(cluster: &Apart, address: &str) -> Option<u8> {
    let nodes = cluster.any_api().list("/v1/nodes")?;
    let holds = nodes.iter().find(|node| {
        let held = node["service_addresses"].as_array();
        held.is_some_and(|held| held.iter().any(|at| at == address))
    });
    u8::try_from(node_number(&holds?["id"])?).ok()
}

/// Waits, and returns how much of the time of all processors was used meanwhile, in percent.
fn busy_during(time: Duration) -> f64 {
    let (began, before) = (Instant::now(), usage::machine_cpu_ms());
    std::thread::sleep(time);
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let all_ms = began.elapsed().as_secs_f64() * 1_000.0 * processors as f64;
    100.0 * (usage::machine_cpu_ms() - before) / all_ms
}

/// When the other nodes noticed the death, proposed it, applied it, and had connected the talks, in ms
/// after `killed`, from their logs; a dash if the logs do not say.
fn moments(cluster: &Apart, victim: u8, killed: f64) -> [String; 4] {
    let others = cluster.numbers().filter(|number| *number != victim);
    let events: Vec<Value> = others.flat_map(|number| cluster.log(number)).collect();
    // Each with the time at which it was logged, and at which its work began.
    let said = |message: &'static str| {
        let said = events.iter();
        let said = said.filter(move |event| event["fields"]["message"] == message);
        said.filter_map(|event| {
            let at = (after_1970(&event["timestamp"])? - killed) * 1_000.0;
            let took = event["fields"]["took_ms"].as_f64().unwrap_or(0.0);
            (at > -5.0).then_some((at, at - took))
        })
    };
    let first = |message| said(message).map(|(_, began)| began).reduce(f64::min);
    let last = |message| said(message).map(|(at, _)| at).reduce(f64::max);
    let moments = [
        first("peer crash confirmed"),
        first("declaring a node down"),
        first("calls failed over to this node"),
        last("calls failed over to this node"),
    ];
    moments.map(|ms| ms.map_or("–".to_owned(), |ms| format!("{ms:.0}")))
}

/// Seconds since 1970 of an RFC 3339 time.
fn after_1970(text: &Value) -> Option<f64> {
    let (code, out, _) = strowger_tests::programs::run(
        Command::new("date")
            .args(["-u", "+%s.%N", "-d"])
            .arg(text.as_str()?),
    );
    (code == 0).then(|| out.trim().parse().ok())?
}
