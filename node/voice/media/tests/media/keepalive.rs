//! Tests RTP keepalives to far ends that wait for our first packet before sending.

use strowger_media::{AllowedHosts, Codec, LegMedia, Suite};

use crate::impaired::rtp;
use crate::rig::{LISTENER, Rig, TALKER};

fn received_counts(rig: &Rig) -> [usize; 2] {
    rig.received.each_ref().map(Vec::len)
}

fn media(rig: &Rig, party: usize) -> LegMedia {
    LegMedia::new(rig.sockets[party].local_addr().expect("bound"), Codec::Pcma)
}

#[test]
fn keepalives_go_to_both_parties_until_one_sends() {
    let mut rig = Rig::new([Codec::Pcma; 2]);
    rig.media.engine.bridge(TALKER, LISTENER).expect("bridges");
    rig.run(&[], 1_000);
    assert_eq!(received_counts(&rig), [10, 10]);
    assert!(rig.received.iter().flatten().all(|(_, packet)| packet[12..] == [0xd5; 160]));
    // Speech begins within the second burst.
    rig.run(&[], 1_650);
    let before = received_counts(&rig);
    assert!((11..20).contains(&before[0]), "{before:?}");
    let speech: Vec<_> = (0..150).map(|n| (1_651 + n * 20, rtp(8, n, n * 160, &[7; 160]))).collect();
    rig.run(&speech, 4_650);
    assert_eq!(received_counts(&rig), [before[0], before[1] + 150]);
}

#[test]
fn keepalives_wait_for_unhold_and_ack() {
    let mut rig = Rig::new([Codec::Pcma; 2]);
    let engine = rig.media.engine.clone();
    engine.bridge(TALKER, LISTENER).expect("bridges");
    engine.configure(TALKER, LegMedia { send: false, ..media(&rig, 0) }).expect("open");
    engine.configure(LISTENER, LegMedia { allowed_hosts: AllowedHosts::Unconfirmed, ..media(&rig, 1) }).expect("open");
    rig.run(&[(0, rtp(8, 0, 0, &[7; 160]))], 1_000);
    assert_eq!(received_counts(&rig), [0, 0]);
    engine.configure(TALKER, media(&rig, 0)).expect("open");
    engine.configure(LISTENER, media(&rig, 1)).expect("open");
    rig.run(&[], 2_000);
    assert_eq!(received_counts(&rig), [10, 10]);
}

#[test]
fn failed_over_leg_gets_srtp_keepalives_but_unanswered_leg_does_not() {
    let mut rig = Rig::new([Codec::Pcma; 2]);
    let resumed = LegMedia { is_resumed: true, ..media(&rig, 0) };
    let keys = crate::srtp::keys(Suite::ALL[0], 1);
    rig.media.engine.configure_with_srtp(TALKER, resumed, Some(keys)).expect("open");
    rig.run(&[], 1_000);
    assert_eq!(received_counts(&rig), [10, 0]);
    let is_protected = |packet: &[u8]| packet.len() > 172 && packet[12..172] != [0xd5; 160];
    assert!(rig.received[0].iter().all(|(_, packet)| is_protected(packet)));
}
