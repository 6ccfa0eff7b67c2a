//! RTP and RTCP, sent over loopback into a bridged or mixed call in the real engine.
//!
//! The first byte selects codecs and mode. Each packet follows as a control byte (bit 0: send to the RTCP port; the
//! rest: elapsed milliseconds), a length byte and its content.

use std::cell::RefCell;
use std::error::Error;
use std::net::{Ipv4Addr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_media::{Codec, EngineConfig, LegKey, LegMedia, SimulatedEngine};

const CODECS: [Codec; 4] = [Codec::Pcmu, Codec::Pcma, Codec::G722, Codec::Opus];

thread_local! {
    /// Reused, because starting an engine costs far more than an input.
    static ENGINE: RefCell<(SimulatedEngine, Instant)> = {
        let now = Instant::now();
        let config = EngineConfig { ports: 31_000..=31_999, latch_packets: 1, ..EngineConfig::default() };
        RefCell::new((SimulatedEngine::new(config, now).expect("a valid configuration"), now))
    };
}

pub fn stream(input: &[u8]) {
    ENGINE.with_borrow_mut(|(media, now)| call(media, now, input)).expect("the engine keeps working");
}

fn call(media: &mut SimulatedEngine, now: &mut Instant, input: &[u8]) -> Result<(), Box<dyn Error>> {
    let Some((&mode, mut rest)) = input.split_first() else {
        return Ok(());
    };
    let (host, a, b) = (Ipv4Addr::LOCALHOST, LegKey(1), LegKey(2));
    let phone = UdpSocket::bind((host, 0))?;
    let ports = media.engine.open(a, host.into())?;
    media.engine.open(b, host.into())?;
    for (leg, codec) in [(a, mode & 3), (b, mode >> 2 & 3)] {
        media.engine.configure(leg, LegMedia::new(phone.local_addr()?, CODECS[usize::from(codec)]))?;
    }
    match mode & 16 {
        0 => media.engine.bridge(a, b)?,
        _ => media.engine.mix(b, &[a])?,
    }
    media.run(*now);
    while let [control, length, tail @ ..] = rest {
        let (packet, next) = tail.split_at(tail.len().min(usize::from(*length)));
        phone.send_to(packet, (host, ports.rtp_port + u16::from(control & 1)))?;
        *now += Duration::from_millis(u64::from(control >> 1));
        media.run(*now);
        rest = next;
    }
    media.engine.close(a)?;
    media.engine.close(b)?;
    media.run(*now);
    Ok(())
}
