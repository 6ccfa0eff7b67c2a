//! Media worker CPU time per relayed or mixed packet, over real sockets.
//!
//! Two-leg calls run through one worker at 50 packets per second each way. Only the worker thread is measured,
//! including system calls; the phones run on other threads. Tunable with `STROWGER_BENCH_CALLS` (200) and
//! `STROWGER_BENCH_SECONDS` (10). Without `--bench`, as under `cargo test`, it only does a short smoke run.

#[allow(dead_code, reason = "only the other benchmark reports gaps")]
mod load;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use load::{PhoneStream, Phones, cpu_time, setting};
use strowger_media::{Codec, Engine, EngineConfig, LegKey, LegMedia, MediaError};

/// Connects the two legs of a call.
type Connect = fn(&Engine, LegKey, LegKey) -> Result<(), MediaError>;

const SERVICE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 77, 2));

fn main() {
    let full = std::env::args().any(|argument| argument == "--bench");
    let calls = setting("STROWGER_BENCH_CALLS", if full { 200 } else { 2 });
    let seconds = setting("STROWGER_BENCH_SECONDS", if full { 10 } else { 1 });
    println!("| case | calls | packets | lost | worker µs per packet | % of a core per call |");
    println!("|---|---|---|---|---|---|");
    let ms = Duration::from_millis(1);
    let cases: [(&str, Codec, Duration, Connect); 5] = [
        ("relay", Codec::Pcmu, ms, Engine::bridge),
        ("relay, each packet at once", Codec::Pcmu, Duration::ZERO, Engine::bridge),
        ("transcode", Codec::Pcma, ms, Engine::bridge),
        ("transcode G.722", Codec::G722, ms, Engine::bridge),
        ("mix", Codec::Pcmu, ms, mix),
    ];
    for (name, other_codec, batch_interval, connect) in cases {
        let duration = Duration::from_secs(seconds);
        measure(name, other_codec, batch_interval, connect, calls, duration);
    }
}

/// Connects the legs through jitter buffers and the mixer.
fn mix(engine: &Engine, a: LegKey, b: LegKey) -> Result<(), MediaError> {
    engine.mix(a, &[b])?;
    engine.mix(b, &[a])
}

fn measure(name: &str, other_codec: Codec, batch_interval: Duration, connect: Connect, calls: u64, duration: Duration) {
    let config = EngineConfig { batch_interval, ..EngineConfig::default() };
    let (engine, _events) = Engine::start(config).expect("starts");
    let mut phones = Phones::new();
    let payloads: Arc<[Vec<u8>]> = Arc::from([vec![0x55; 160]]);
    let mut lines = Vec::new();
    for call in 0..calls {
        let legs = [(LegKey(u128::from(call) * 2), Codec::Pcmu), (LegKey(u128::from(call) * 2 + 1), other_codec)];
        for (leg, codec) in legs {
            let opened = engine.open(leg, SERVICE).expect("opens");
            engine.configure(leg, LegMedia::new(phones.address(), codec)).expect("configures");
            lines.push(PhoneStream {
                to: SocketAddr::new(SERVICE, opened.rtp_port),
                codec,
                payloads: Arc::clone(&payloads),
                first_dtmf: None,
            });
        }
        connect(&engine, legs[0].0, legs[1].0).expect("connects");
    }
    phones.send_for(&lines, Duration::from_millis(200));
    let before = (engine.totals().packets_sent, worker_time());
    let start = Instant::now();
    phones.send_for(&lines, duration);
    let (packets, cpu) = (engine.totals().packets_sent - before.0, worker_time() - before.1);
    let core_percent = cpu.as_secs_f64() / start.elapsed().as_secs_f64() / calls as f64 * 100.0;
    let micros_per_packet = cpu.as_secs_f64() * 1e6 / packets as f64;
    let lost = phones.hang_up().lost;
    println!("| {name} | {calls} | {packets} | {lost} | {micros_per_packet:.2} | {core_percent:.4} |");
    engine.stop();
}

fn worker_time() -> Duration {
    cpu_time("self", "media-")
}
