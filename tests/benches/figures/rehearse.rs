//! The time and memory of `strowgerd rehearse`, and its agreement with Erlang A.

use std::fmt::Write as _;
use std::process::Stdio;
use std::time::{Instant, UNIX_EPOCH};

use serde_json::{Value, json};
use strowger_tests::bench::scale_factor;
use strowger_tests::cluster::Cluster;
use strowger_tests::rehearsal::{Rehearsal, estimate};

/// Calls per hour from 08:00: 8,600 in all.
const DAY: [u32; 8] = [800, 1_200, 1_300, 1_200, 1_000, 1_150, 1_100, 850];

const HOUR_MS: u64 = 3_600_000;
const IVR_AND_AGENTS: &str = "[[number]]\nnumber = '4000'\ntarget = 'menu:main'\n\
    [[menu]]\nname = 'main'\nplay = 'hello.wav'\nkeys = {1 = 'queue:main'}\nfallback = 'hang_up'\n\
    [[agent]]\nrange = 'b001-b200'\ncontact = 'sip:{id}@127.0.0.60'\nqueues = ['main']\nqualify_s = 0\n";

/// Erlang A for 50 agents, 48 erlangs, 60 s of talk time and 120 s of patience, computed with pyworkforce 0.5.4.
const ERLANG_A: [(&str, f64); 3] =
    [("wait_probability", 0.467_774), ("abandon_rate", 0.030_912), ("mean_wait_s", 3.709)];

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let scale = scale_factor();
    text.push_str(
        "## Rehearsal\n\n`strowgerd simulate` plays a forecast through one queue with 200 agents: 8,600 calls a day, 1,300 in \
         the busy hour, 510 s of mean talk time and 30 s of wrap-up. The time covers the whole command, with its default number of \
         runs, their confidence intervals and the HTML report.\n\n| Days | Calls | Seconds | Peak memory, MiB |\n|---|---|---|---|\n",
    );
    let [small, large] = [1, 10].map(|days| run(text, days, scale));
    let _ = writeln!(
        text,
        "\nTen times the calls take {:.1} times as long.\n\nErlang A is compared at 50 agents, 48 erlangs, 60 s of talk time \
         and 120 s of patience, over ten runs of four hours.\n\n| Metric | Erlang A | Rehearsal, 95 % interval |\n|---|---|---|",
        large / small
    );
    let runs = ((10.0 * scale) as u32).max(3);
    let files = Rehearsal::for_queue(50, 0, vec![2_880.0; ((4.0 * scale) as usize).max(2)]);
    let report = files.report(&format!("--talk 60s --patience 120s --runs {runs}"));
    let totals = &report["scenarios"][0]["totals"];
    for (name, expected) in ERLANG_A {
        let [value, margin] = estimate(&totals[name]);
        let _ = writeln!(text, "| `{name}` | {expected:.4} | {value:.4} ± {margin:.4} |");
    }
    preview(text, scale);
    text.push('\n');
}

/// Loads a week of calls into a node, and times the preview of a change.
fn preview(text: &mut String, scale: f64) {
    let cluster = Cluster::single_with("basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the fixture").replace("wrap_s = 2", "wrap_s = 30");
        std::fs::write(path, site + IVR_AND_AGENTS).expect("writable");
    });
    let start_ms = (UNIX_EPOCH.elapsed().expect("after 1970").as_secs() - 6 * 86_400 - 9 * 3_600) * 1_000;
    let hours =
        (0..7).flat_map(|day| (0..).zip(DAY).map(move |(hour, calls)| (start_ms + (24 * day + hour) * HOUR_MS, calls)));
    let mut number = 0;
    for (hour_ms, calls) in hours {
        let count = (f64::from(calls) * scale) as u64;
        let calls = (0..count).map(|n| {
            number += 1;
            let (at, agent) = (hour_ms + n * HOUR_MS / count, format!("b{:03}", number % 200 + 1));
            let ivr = json!({"script": {"Menu": "main"}, "party": "Caller", "from": at, "to": at, "keys": ["1"]});
            let details = json!({"answers": {}, "data": {}, "was_missed": false, "ivr": ivr});
            json!({
                "number": number, "from": format!("+4930{}", 5_000_000 + number), "to": "4000", "at": at, "wait_ms": 5_000, "agent": agent,
                "talk_ms": 210_000 + number * 7_919 % 600_000, "is_repeat": false, "transcript": [], "details": details,
            })
        });
        let day = json!({"queue": "main", "calls": Vec::from_iter(calls), "staffing": [], "is_last": false});
        let loaded = cluster.api(1).post("/v1/demo/history", &json!({"day": day, "audio": ""})).expect("a response");
        assert_eq!(loaded.status, 200, "{}", loaded.text);
    }
    let started = Instant::now();
    let (_, out, err) = cluster.command(&["site", "set", "queue.main.wrap_s=60", "--preview", "--output", "json"]);
    let seconds = started.elapsed().as_secs_f64();
    assert_eq!(serde_json::from_str::<Value>(&out).expect(&err)["preview"]["replayed"], number);
    let _ = writeln!(
        text,
        "\n`--preview` replays a week of such days, {number} calls through an IVR menu, in {seconds:.1} s."
    );
}

/// Returns the seconds taken.
fn run(text: &mut String, days: usize, scale: f64) -> f64 {
    let hours = [[0; 8], DAY, [0; 8]].concat().repeat(days).into_iter().map(|calls| f64::from(calls) * scale);
    let calls: f64 = hours.clone().sum();
    let files = Rehearsal::for_queue(200, 30, hours);
    let started = Instant::now();
    let peak_kib = crate::import::peak_kib(files.command("--talk 510s").stdout(Stdio::null()));
    let seconds = started.elapsed().as_secs_f64();
    let _ = writeln!(text, "| {days} | {calls:.0} | {seconds:.2} | {} |", peak_kib / 1_024);
    seconds
}
