//! A contact centre in steady state, compared with Asterisk: queued, recorded SRTP calls to agents with desktops.
//!
//! `AGENTS` sets the size, and `SCALE` shortens the calls.

pub mod desktop;
mod site;

use std::fmt::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread::sleep;
use std::time::{Duration, Instant};

use strowger_tests::bench::{BenchMetric, Load, chart, numeric_setting, ratio, record, withhold};
use strowger_tests::deb_package::DebPackage;

use self::site::Centre;
use crate::compare::server::Usage;
use crate::workload::{check_target, scaled_seconds};

const AGENTS: u32 = 200;
const TALK_S: u32 = 180;
/// Delay between a hangup and the replacement call. Covers the wrap-up time.
const PAUSE: Duration = Duration::from_secs(5);
/// Step size, in agents, for scaling the comparison down.
const STEP: usize = 10;
/// How long the load is sampled at each agent count while searching for Asterisk's limit.
const PROBE: Duration = Duration::from_secs(4);
/// A server counts as overloaded if it relays or records less than this percentage of the audio.
const AUDIO_PERCENT_MIN: f64 = 99.0;

struct Run {
    agents: u32,
    /// Mean concurrent calls.
    calls: f64,
    /// Resource usage per call-second.
    usage: Usage,
    relayed_percent: f64,
    recorded_percent: f64,
    requests_per_second: f64,
}

impl Run {
    fn dropped_audio(&self) -> bool {
        self.relayed_percent.min(self.recorded_percent) < AUDIO_PERCENT_MIN
    }

    fn load(&self) -> Load {
        Load::Fixed { busy: self.usage.busy, dropped: self.dropped_audio() }
    }

    fn row(&self, server: &str) -> String {
        format!(
            "| {server} | {} | {:.3} | {:.0} | {:.0} | {:.0} | {:.1} | {:.1} |\n",
            self.agents,
            self.usage.cpu_ms / 10.0,
            self.usage.busy * 100.0,
            self.usage.memory_mib,
            self.requests_per_second,
            self.relayed_percent,
            self.recorded_percent
        )
    }
}

const COLUMNS: &str = "| Server | Agents | % of a core per call | Machine busy, % | Memory (PSS), MiB | HTTP requests/s | \
    Audio relayed, % | Recorded, % |\n|---|---|---|---|---|---|---|---|";

/// Measures Strowger alone, for the capacity table.
pub fn measure_full_size(text: &mut String) {
    let _ = writeln!(
        text,
        "## Contact centre at full size\n\nThe [contact centre](#contact-centre) with more agents than Asterisk carries on \
         this machine.\n\n{COLUMNS}"
    );
    let full = measure_strowger(text, numeric_setting("AGENTS", AGENTS));
    record(BenchMetric::CentreCalls, full.calls);
    record(BenchMetric::CentreCpuPercent, full.usage.cpu_ms / 10.0);
    record(BenchMetric::CentreMemoryMib, full.usage.memory_mib);
}

/// Measures both servers at a size that Asterisk carries.
pub fn compare(text: &mut String) {
    let package = DebPackage::new("asterisk");
    let _ = writeln!(
        text,
        "## Contact centre\n\nOn a voice-only site, known customers call a queue over a trunk, and talk for {} s. Calls are evenly staggered, \
         and each agent gets the next one {} s after a hangup. One such cycle warms up, and the next is measured. Both \
         legs use G.711 with SDES-SRTP, signalled over UDP. Strowger records in stereo, encrypted and replicated. Each of \
         its agents has a client that makes the desktop's requests over plain HTTP: the event stream, the desk and \
         directory polls, the customer's timeline, a note and an outcome. Asterisk has no desktops, and uses `Queue()` \
         and `MixMonitor()` with a mono WAV file. The size starts at three quarters of the calls that Asterisk sustains for a few \
         seconds, and falls in steps of {STEP} agents until Asterisk is not saturated, and relays and records \
         {AUDIO_PERCENT_MIN} % of the audio.\n\n{COLUMNS}",
        scaled_seconds(TALK_S).as_secs(),
        PAUSE.as_secs()
    );
    let Some(peer) = package.and_then(|package| measure_asterisk(&package, numeric_setting("AGENTS", AGENTS))) else {
        return withhold("no comparison with an unsaturated Asterisk");
    };
    let ours = measure_strowger(text, peer.agents);
    let memory = ratio(ours.usage.memory_mib, peer.usage.memory_mib, peer.load());
    let ratio = ratio(ours.usage.cpu_ms, peer.usage.cpu_ms, peer.load());
    record(BenchMetric::CentreComparedCalls, ours.calls);
    record(BenchMetric::CentreCpuRatio, ratio);
    chart("recorded SRTP contact centre: CPU", "Asterisk", ratio);
    chart("recorded SRTP contact centre: memory", "Asterisk", memory);
    check_target("contact centre CPU, ratio to Asterisk", ratio, 0.25);
    let _ = writeln!(
        text,
        "{}\nWith {} agents, Strowger uses {ratio:.2} of Asterisk's CPU.\n",
        peer.row("Asterisk"),
        peer.agents
    );
}

fn measure_strowger(text: &mut String, agents: u32) -> Run {
    let run = run(Centre::strowger(agents), agents);
    if run.dropped_audio() {
        withhold(format!("Strowger dropped audio with {agents} agents, which understates its CPU"));
    }
    eprint!("{}", run.row("Strowger"));
    text.push_str(&run.row("Strowger"));
    run
}

/// Returns the run with the most agents, up to `agents`, that does not overload Asterisk.
fn measure_asterisk(package: &DebPackage, agents: u32) -> Option<Run> {
    // Asterisk does not hold its short-term limit for minutes, and each failed run takes two cycles.
    let limit = probe_limit(Centre::asterisk(package, agents), agents) * 3 / 4;
    let sizes = (1..=limit).rev().step_by(STEP);
    sizes
        .filter_map(|agents| {
            let centre = Centre::asterisk(package, agents);
            // Near its limit, Asterisk can stop answering minutes into a run. The test phones then panic, so catch that
            // and try fewer agents.
            catch_unwind(AssertUnwindSafe(|| run(centre, agents))).ok()
        })
        .inspect(|run| eprint!("{}", run.row("Asterisk")))
        .find(|run| !run.load().is_overloaded())
}

/// Adds calls in steps until two successive samples show the machine saturated, and returns the last call count that it
/// sustained.
fn probe_limit(mut centre: Centre, agents: u32) -> u32 {
    for sustained in (0..agents).step_by(STEP) {
        for call in (sustained..agents).take(STEP) {
            centre.dial(call);
        }
        let is_saturated = |_| {
            let before = centre.server.reading();
            sleep(PROBE);
            let busy = centre.server.reading().since(&before, 1.0).busy;
            Load::Fixed { busy, dropped: false }.is_overloaded()
        };
        if (0..2).all(is_saturated) {
            return sustained;
        }
    }
    agents
}

fn run(mut centre: Centre, agents: u32) -> Run {
    let talk_time = scaled_seconds(TALK_S);
    let cycle = talk_time + PAUSE;
    let started = Instant::now();
    let arrival = |call: u32| started + cycle * call / agents;
    let (mut dialled, mut ended) = (0, 0);
    let mut run_until = |centre: &mut Centre, until: Instant| loop {
        let (dial, hangup) = (arrival(dialled), arrival(ended) + talk_time);
        let next = dial.min(hangup).min(until);
        sleep(next - Instant::now());
        if next == until {
            break;
        } else if next == dial {
            centre.dial(dialled);
            dialled += 1;
        } else {
            centre.phones.hang_up_oldest();
            ended += 1;
        }
    };
    run_until(&mut centre, started + cycle);
    let before = centre.server.start_measurement("contact centre");
    centre.phones.take_stats();
    let (requests, window) = (centre.requests(), Instant::now());
    run_until(&mut centre, window + cycle);
    let (rtp_stats, seconds) = (centre.phones.take_stats(), window.elapsed().as_secs_f64());
    let calls = f64::from(agents) * talk_time.div_duration_f64(cycle);
    Run {
        agents,
        calls,
        usage: centre.server.reading().since(&before, calls * seconds),
        // A call has 100 packets per second.
        relayed_percent: rtp_stats.packets as f64 / (calls * seconds),
        requests_per_second: (centre.requests() - requests) as f64 / seconds,
        recorded_percent: 100.0 * centre.finish(ended).div_duration_f64(talk_time * ended),
    }
}
