//! Outgoing sequence numbers across failovers and changes of SSRC.

use std::collections::BTreeSet;
use std::time::Duration;

use strowger_media::{Codec, Event, LegMedia, Suite, sequence};

use crate::rig::{LISTENER, Rig, TALKER};

#[test]
fn sequence_numbers_never_go_back() {
    let (mut quadrant, mut packets) = (0, Vec::new());
    for epoch in 0..7 {
        let mut rig = Rig::new([Codec::Pcma; 2]);
        let engine = rig.media.engine.clone();
        let phone = rig.sockets[1].local_addr().expect("bound");
        engine.close(LISTENER).expect("open");
        let ports = engine.open(LISTENER, phone.ip()).expect("opens");
        rig.sockets[1].connect((phone.ip(), ports.rtp_port)).expect("connects");
        // A new key and a new clock rate each start a stream.
        for (codec, key, until) in [
            (Codec::Pcma, None, 100),
            (Codec::Opus, None, 200),
            (Codec::Pcma, Some(1), 300),
            (Codec::Pcma, Some(9), 3_000),
        ] {
            let media = LegMedia {
                sequence_start: (epoch > 0).then(|| sequence::after_failover(quadrant)),
                ..LegMedia::new(phone, codec)
            };
            let keys = key.map(|seed| crate::srtp::keys(Suite::AesCm80, seed));
            engine.configure_with_srtp(LISTENER, media, keys).expect("open");
            engine.echo(LISTENER).expect("open");
            rig.run(&[], until);
        }
        while let Ok(Some(event)) = rig.media.events.recv_timeout(Duration::ZERO) {
            match event {
                Event::Stats { leg: TALKER, stats } => assert_eq!(stats.last_sequence, None),
                Event::Stats { stats, .. } => {
                    quadrant = sequence::quadrant(stats.last_sequence.expect("sent"));
                }
                _ => {}
            }
        }
        packets.extend(rig.received[1].drain(..).map(|(_, packet)| packet));
    }
    let sources: BTreeSet<_> = packets.iter().map(|packet| &packet[8..12]).collect();
    assert_eq!(sources.len(), 7 * 4);
    for pair in packets.windows(2) {
        let [last, next] = [0, 1].map(|n| u16::from_be_bytes([pair[n][2], pair[n][3]]));
        assert!((1..0x8000).contains(&next.wrapping_sub(last)), "{last} to {next}");
    }
}
