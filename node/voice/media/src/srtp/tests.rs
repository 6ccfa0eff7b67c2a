//! SRTP between a sender and a receiver.

use super::*;
use strowger_types::srtp::Suite;

fn key(suite: Suite, byte: u8) -> MasterKey {
    MasterKey::new(suite, &vec![byte; suite.key_bytes()]).expect("valid key length")
}

/// An RTP packet with a 20-byte payload.
fn packet(ssrc: u32, sequence: u16) -> Vec<u8> {
    let mut bytes = vec![0x80, 8];
    bytes.extend(sequence.to_be_bytes());
    bytes.extend([0, 0, 0, 9]);
    bytes.extend(ssrc.to_be_bytes());
    bytes.extend([0x55; 20]);
    bytes
}

/// The encrypted packet.
fn protect(outbound: &mut SrtpSender, ssrc: u32, sequence: u16) -> Option<Vec<u8>> {
    let mut bytes = packet(ssrc, sequence);
    let length = bytes.len();
    bytes.resize(length + 40, 0);
    let length = outbound.protect_rtp(&mut bytes, length)?;
    bytes.truncate(length);
    Some(bytes)
}

fn unprotect(inbound: &mut SrtpReceiver, bytes: &[u8]) -> Result<Vec<u8>, UnprotectError> {
    let mut bytes = bytes.to_vec();
    let length = inbound.unprotect_rtp(&mut bytes)?;
    bytes.truncate(length);
    Ok(bytes)
}

/// Test vectors from libsrtp's test suite.
#[test]
fn libsrtp_vectors_match() {
    let rtp = "800f1234decafbadcafebabeabababababababababababababababab";
    let rtcp = "81c8000bcafebabeabababababababababababababababab";
    let bytes = |hex: &str| -> Vec<u8> {
        let pairs = (0..hex.len() / 2).map(|n| &hex[2 * n..2 * n + 2]);
        let pairs = pairs.map(|pair| u8::from_str_radix(pair, 16).expect("hexadecimal"));
        pairs.collect()
    };
    for (suite, master, srtp, srtcp) in [
        (
            Suite::AesCm80,
            "e1f97a0d3e018be0d64fa32c06de41390ec675ad498afeebb6960b3aabe6",
            "800f1234decafbadcafebabe4e55dc4ce79978d88ca4d215949d2402b78d6acc99ea179b8dbb",
            "81c8000bcafebabe7128035be487b9bdbef89041f977a5a880000001993e08cd54d6c1230798",
        ),
        (
            Suite::AesCm32,
            "e1f97a0d3e018be0d64fa32c06de41390ec675ad498afeebb6960b3aabe6",
            "800f1234decafbadcafebabe4e55dc4ce79978d88ca4d215949d2402b78d6acc",
            "81c8000bcafebabe7128035be487b9bdbef89041f977a5a880000001993e08cd54d6c1230798",
        ),
        (
            Suite::Gcm128,
            "000102030405060708090a0b0c0d0e0fa0a1a2a3a4a5a6a7a8a9aaab",
            "800f1234decafbadcafebabec5002ede04cfdd2eb91159e0880aa06ed2976826f796b201df3131a1\
             27e8a392",
            "81c8000bcafebabec98b8b5df0392a55852b6c21ac8e7025c52c6fbea2b3b446ea31123ba88ce61e\
             80000001",
        ),
    ] {
        let master = MasterKey::new(suite, &bytes(master)).expect("valid key length");
        let (mut outbound, mut inbound) = (SrtpSender::new(&master), SrtpReceiver::new(&master, 0));
        let mut packet = bytes(rtp);
        let length = packet.len();
        packet.resize(length + 16, 0);
        let written = outbound.protect_rtp(&mut packet, length).expect("fits");
        assert_eq!(packet[..written], bytes(srtp), "{suite:?}");
        let read = unprotect(&mut inbound, &bytes(srtp));
        assert_eq!(read, Ok(bytes(rtp)), "{suite:?}");
        let mut packet = bytes(srtcp);
        let read = inbound.unprotect_rtcp(&mut packet).expect("authenticates");
        assert_eq!(packet[..read], bytes(rtcp), "{suite:?}");
    }
}

#[test]
fn each_suite_protects_rtp_and_rtcp() {
    for suite in Suite::ALL {
        let mut outbound = SrtpSender::new(&key(suite, 1));
        let mut inbound = SrtpReceiver::new(&key(suite, 1), 0);
        let wire = protect(&mut outbound, 5, 10).expect("new");
        assert!(!wire.windows(4).any(|part| part == [0x55; 4]), "{suite:?}");
        assert_eq!(unprotect(&mut inbound, &wire), Ok(packet(5, 10)));
        for count in 0..3_u8 {
            let report = [0x81, 201, 0, 2, 0, 0, 0, 5, count, 7, 7, 7];
            let mut bytes = [0; 60];
            bytes[..12].copy_from_slice(&report);
            let length = outbound.protect_rtcp(&mut bytes, 12).expect("fits");
            let mut replay = bytes;
            assert_eq!(inbound.unprotect_rtcp(&mut bytes[..length]), Ok(12));
            assert_eq!(bytes[..12], report);
            let repeated = inbound.unprotect_rtcp(&mut replay[..length]);
            assert_eq!(repeated, Err(UnprotectError::Replayed));
        }
        let mut small = packet(5, 11);
        let length = small.len();
        assert_eq!(outbound.protect_rtp(&mut small, length), None, "no room for a tag");
    }
}

#[test]
fn replayed_tampered_and_foreign_packets_are_rejected() {
    for suite in Suite::ALL {
        let mut outbound = SrtpSender::new(&key(suite, 1));
        let mut inbound = SrtpReceiver::new(&key(suite, 1), 0);
        let first = protect(&mut outbound, 5, 10).expect("new");
        let second = protect(&mut outbound, 5, 11).expect("new");
        assert!(unprotect(&mut inbound, &second).is_ok());
        assert!(unprotect(&mut inbound, &first).is_ok(), "reordered packet");
        let replay = unprotect(&mut inbound, &first);
        assert_eq!(replay, Err(UnprotectError::Replayed));
        let third = protect(&mut outbound, 5, 12).expect("new");
        for offset in [1, 3, 12, third.len() - 1] {
            let mut changed = third.clone();
            changed[offset] ^= 1;
            assert!(unprotect(&mut inbound, &changed).is_err(), "byte {offset}");
        }
        let mut other = SrtpSender::new(&key(suite, 2));
        let foreign = protect(&mut other, 5, 12).expect("new");
        for bytes in [&foreign, &packet(5, 12), &third[..11].to_vec(), &Vec::new()] {
            assert_eq!(unprotect(&mut inbound, bytes), Err(UnprotectError::Forged));
        }
        assert!(unprotect(&mut inbound, &third).is_ok(), "rejected packets leave the state unchanged");
    }
}

#[test]
fn index_is_never_reused_with_a_key() {
    let mut outbound = SrtpSender::new(&key(Suite::AesCm80, 1));
    let mut can_send = |ssrc, sequence| protect(&mut outbound, ssrc, sequence).is_some();
    assert!(can_send(1, 100) && can_send(1, 102) && can_send(1, 101));
    // A packet that was recovered by FEC arrives late after all.
    assert!(!can_send(1, 101) && !can_send(1, 102));
    assert!(can_send(2, 101), "another stream");
    assert!(!can_send(1, 103), "an earlier SSRC is never reused");
    assert!(can_send(2, 102));
}

#[test]
fn another_node_resumes_an_inbound_stream() {
    let master = key(Suite::Gcm128, 1);
    // After an hour of audio, the sequence number has wrapped three times.
    let mut outbound = SrtpSender::new(&master);
    let mut window = ReplayWindow::default();
    window.mark_seen((3 << 16) | 65_000);
    outbound.stream = Some((5, window));
    let wire = protect(&mut outbound, 5, 65_001).expect("new");
    let actual = Rollover { ssrc: 5, count: 3 };
    for (restored, should_decrypt) in [
        (vec![actual], true),
        // The counter advanced just before the node crashed.
        (vec![Rollover { count: 2, ..actual }], true),
        (vec![Rollover { count: 1, ..actual }], false),
        (vec![Rollover { ssrc: 6, ..actual }], false),
        (Vec::new(), false),
    ] {
        let mut inbound = SrtpReceiver::new(&master, 0);
        inbound.restore_rollovers(restored.clone());
        let decrypts = unprotect(&mut inbound, &wire).is_ok();
        assert_eq!(decrypts, should_decrypt, "{restored:?}");
        if decrypts {
            assert_eq!(inbound.rollovers(), [actual]);
            let is_new = restored != [actual];
            assert_eq!(inbound.take_new_rollover(), is_new.then_some(actual));
        }
    }
}

#[test]
fn stream_resumes_after_a_long_gap() {
    let master = key(Suite::AesCm80, 1);
    for lost in [10_000, 40_000, 70_000, 90_000_u64] {
        let mut outbound = SrtpSender::new(&master);
        let mut inbound = SrtpReceiver::new(&master, 0);
        let first = protect(&mut outbound, 5, 1_000).expect("new");
        assert!(unprotect(&mut inbound, &first).is_ok());
        let mut window = ReplayWindow::default();
        window.mark_seen(1_000 + lost);
        outbound.stream = Some((5, window));
        let sequence = (1_001 + lost) as u16;
        let next = protect(&mut outbound, 5, sequence).expect("new");
        assert!(unprotect(&mut inbound, &next).is_ok(), "{lost}");
        let replay = unprotect(&mut inbound, &next);
        assert_eq!(replay, Err(UnprotectError::Replayed), "{lost}");
    }
}

#[test]
fn rekeying_one_direction_keeps_the_other() {
    let [a, b, c] = [1, 2, 3].map(|byte| key(Suite::AesCm80, byte));
    let keys = |ours, theirs| SrtpKeys { ours, theirs, mki: 0 };
    let mut first = SrtpSession::new(keys(a, b));
    assert!(protect(&mut first.outbound, 5, 10).is_some());
    let mut second = SrtpSession::new(keys(a, c));
    assert!(second.continue_from(first), "the outbound stream continues");
    assert!(protect(&mut second.outbound, 5, 10).is_none());
    let mut third = SrtpSession::new(keys(b, c));
    assert!(!third.continue_from(second));
}

#[test]
fn mki_is_skipped() {
    let master = key(Suite::AesCm80, 1);
    let wire = protect(&mut SrtpSender::new(&master), 5, 10).expect("new");
    let (packet_part, tag) = wire.split_at(wire.len() - 10);
    let with_mki = [packet_part, &[0, 0, 0, 1], tag].concat();
    let mut inbound = SrtpReceiver::new(&master, 4);
    assert_eq!(unprotect(&mut inbound, &with_mki), Ok(packet(5, 10)));
    let master = key(Suite::Gcm256, 1);
    let wire = protect(&mut SrtpSender::new(&master), 5, 10).expect("new");
    let with_mki = [&wire[..], &[1]].concat();
    let mut inbound = SrtpReceiver::new(&master, 1);
    assert_eq!(unprotect(&mut inbound, &with_mki), Ok(packet(5, 10)));
}
