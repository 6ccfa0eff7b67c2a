//! Measures packet loss at the maximum number of transcoded Opus calls that admission control accepts.

use std::time::{Duration, Instant};

use strowger_media::{Codec, Engine, EngineConfig, MediaWorkload};

use crate::load::{Phones, cpu_time};
use crate::{ARRIVAL_INTERVAL, Payloads, open_legs};

/// How long to stay at the limit, counted from the first refusal.
const HOLD: Duration = Duration::from_secs(60);
/// Caps the number of calls offered, because a media thread that gets less than a full core may never reach the
/// admission limit.
const CALLS_MAX: usize = 1_000;

/// Measures and prints the table.
pub fn measure(payloads: &Payloads, scale: f64) {
    let hold = HOLD.mul_f64(scale);
    let (engine, events) = Engine::start(EngineConfig::default()).expect("engine starts");
    let drain = std::thread::spawn(move || while events.recv().is_some() {});
    let (mut phones, mut lines, mut legs) = (Phones::new(), Vec::new(), Vec::new());
    let mut offer_call = || {
        let is_admitted = engine.admit(MediaWorkload::Transcoding);
        if is_admitted {
            let call = open_legs(&engine, &phones, &[Codec::Opus, Codec::Pcmu], payloads, &mut lines);
            engine.bridge(call[0], call[1]).expect("legs are bridged");
            legs.extend(call);
        }
        phones.send_for(&lines, ARRIVAL_INTERVAL);
        is_admitted
    };
    assert!((0..CALLS_MAX).any(|_| !offer_call()), "admission control refused no call");
    let (before, started) = (cpu_time("self", "media-"), Instant::now());
    while started.elapsed() < hold {
        offer_call();
    }
    let percent = 100.0 * (cpu_time("self", "media-") - before).div_duration_f64(started.elapsed());
    let loss = phones.hang_up();
    // Loss concealment replaces packets that the engine dropped, so the phones' count alone would hide them.
    let accepted = legs.iter().map(|leg| engine.stats(*leg).expect("leg is open").packets_received);
    let dropped = loss.sent.saturating_sub(accepted.sum());
    engine.stop();
    drain.join().expect("event thread finishes");
    let lost = dropped.max(loss.lost);
    let verdict = if lost == 0 { "met" } else { "MISSED" };
    eprintln!("target {verdict}: packets lost at the admission limit: {lost}, limit 0");
    println!(
        "\nAt the admission limit, an Opus to G.711 call is offered every {} ms until {} s after the first refusal, and \
         none ends.\n\n\
         | Calls admitted | Media thread CPU, % | Packets sent | Dropped on input | Missing at the phones | Gaps | \
         Longest gap, ms |\n|---|---|---|---|---|---|---|\n| {} | {percent:.0} | {} | {dropped} | {} | {} | {} |",
        ARRIVAL_INTERVAL.as_millis(),
        hold.as_secs(),
        legs.len() / 2,
        loss.sent,
        loss.lost,
        loss.gaps,
        loss.max_interval.as_millis()
    );
}
