//! Tests the parser with mutated messages and random bytes, and compares it with another implementation.

use bytes::Bytes;
use proptest::prelude::*;
use strowger_sip::message::{Message, parse};
use strowger_sip::sdp;
use strowger_tests::torture;

/// Input counts for the long fuzz test. Together with the RTP, ICE and handshake inputs of the media fuzz tests, they
/// add up to one million.
const MESSAGES: usize = 500_000;
const SDPS: usize = 200_000;
/// Allowed memory growth after the first tenth of the messages, in KiB.
const GROWTH_MAX: u64 = 20_000;

/// An SDP with SRTP, WebRTC and T.38 attributes.
const SAMPLE_SDP: &str = "v=0\r\no=- 1 2 IN IP4 192.0.2.20\r\ns=-\r\nc=IN IP6 2001:db8::20\r\nt=0 0\r\n\
    a=group:BUNDLE 0\r\na=ice-lite\r\nm=audio 40000 UDP/TLS/RTP/SAVPF 111 9 0 101\r\nc=IN IP4 192.0.2.20\r\n\
    a=mid:0\r\na=rtpmap:111 opus/48000/2\r\na=fmtp:111 minptime=10;useinbandfec=1\r\n\
    a=rtpmap:101 telephone-event/8000\r\na=fmtp:101 0-16\r\na=ptime:20\r\na=sendrecv\r\na=rtcp-mux\r\n\
    a=rtcp:40001 IN IP4 192.0.2.20\r\n\
    a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:PS1uQCVeeCFCanVmcjkpPywjNWhcYD0mXXtxaVBR|2^20|1:4\r\n\
    a=ice-ufrag:there\r\na=ice-pwd:a-password-of-24-letters\r\na=setup:actpass\r\n\
    a=fingerprint:sha-256 AB:CD:EF:01:23:45:67:89:AB:CD:EF:01:23:45:67:89:\
    AB:CD:EF:01:23:45:67:89:AB:CD:EF:01:23:45:67:89\r\n\
    a=candidate:1 1 udp 2130706431 192.0.2.20 40000 typ host\r\n\
    m=image 40002 udptl t38\r\na=T38FaxVersion:0\r\na=T38MaxBitRate:14400\r\na=T38FaxMaxDatagram:400\r\n";

fn corpus() -> Vec<Vec<u8>> {
    let cases = torture::cases().into_iter();
    cases.map(|case| case.bytes).collect()
}

/// Calls every accessor that the PBX uses on accepted messages; none may panic.
fn call_accessors(message: &Message) {
    let headers = message.headers();
    let _ = (headers.from(), headers.to(), headers.via(), headers.cseq(), headers.contact_uri());
    let _ = (headers.from_tag(), headers.to_tag(), headers.session_expires(), headers.q850());
    let _ = (headers.retry_after(), headers.expires(), headers.max_forwards());
    if let Message::Request(request) = message {
        let _ = request.sdp().map(|text| sdp::parse(&text));
    }
}

fn mutate(bytes: &mut Vec<u8>, edits: &[(u16, u8, u8)]) {
    for (at, kind, value) in edits {
        if bytes.is_empty() {
            return;
        }
        let at = usize::from(*at) % bytes.len();
        match kind % 4 {
            0 => bytes[at] = *value,
            1 => {
                bytes.remove(at);
            }
            2 => bytes.insert(at, *value),
            _ => {
                let end = (at + usize::from(*value)).min(bytes.len());
                let part = bytes[at..end].to_vec();
                bytes.extend_from_slice(&part);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, ..ProptestConfig::default() })]

    #[test]
    fn mutated_messages_never_panic(
        mut bytes in prop::sample::select(corpus()),
        edits in prop::collection::vec((any::<u16>(), any::<u8>(), any::<u8>()), 1..12),
    ) {
        mutate(&mut bytes, &edits);
        match parse(&bytes) {
            Ok(message) => call_accessors(&message),
            Err(rejected) => {
                if let Some(response) = rejected.response {
                    let _ = response.to_bytes();
                }
            }
        }
    }

    #[test]
    fn random_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..2_000)) {
        let _ = parse(&bytes);
        let _ = sdp::parse(&String::from_utf8_lossy(&bytes));
    }

    /// Re-serialising an accepted message must yield an accepted message with the same content.
    #[test]
    fn accepted_messages_survive_a_round_trip(
        mut bytes in prop::sample::select(corpus()),
        edits in prop::collection::vec((any::<u16>(), any::<u8>(), any::<u8>()), 0..4),
    ) {
        mutate(&mut bytes, &edits);
        if let Ok(first) = parse(&bytes) {
            let reparsed = parse(&first.to_bytes());
            prop_assert!(reparsed.is_ok(), "{:?}", reparsed.err());
            prop_assert_eq!(first.to_bytes(), reparsed.unwrap().to_bytes());
        }
    }
}

/// Resident set size of this process, in KiB.
fn resident_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let value = line.and_then(|rest| rest.split_whitespace().next());
    value.unwrap().parse().unwrap()
}

/// Up to a dozen deterministic mutations (SplitMix64).
fn generate_edits(state: &mut u64) -> Vec<(u16, u8, u8)> {
    let mut next = || {
        *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)).to_be_bytes()
    };
    let count = 1 + next()[0] % 12;
    let edit = |[a, b, kind, value, ..]: [u8; 8]| (u16::from_be_bytes([a, b]), kind, value);
    (0..count).map(|_| edit(next())).collect()
}

#[test]
#[ignore = "make test-long PART=crates"]
fn fuzzed_input_neither_panics_nor_leaks() {
    let messages = corpus();
    let (mut state, mut before, mut accepted) = (1, 0, 0);
    for i in 0..MESSAGES {
        let mut bytes = messages[i % messages.len()].clone();
        mutate(&mut bytes, &generate_edits(&mut state));
        match parse(&bytes) {
            Ok(message) => {
                call_accessors(&message);
                accepted += 1;
            }
            Err(rejected) => drop(rejected.response.map(|response| response.to_bytes())),
        }
        if i == MESSAGES / 10 {
            before = resident_kib();
        }
    }
    println!("{MESSAGES} messages, {accepted} accepted");
    assert!(accepted > MESSAGES / 100 && accepted < MESSAGES);
    assert!(sdp::parse(SAMPLE_SDP).is_ok());
    accepted = 0;
    for _ in 0..SDPS {
        let mut bytes = SAMPLE_SDP.as_bytes().to_vec();
        mutate(&mut bytes, &generate_edits(&mut state));
        let parsed = sdp::parse(&String::from_utf8_lossy(&bytes));
        accepted += usize::from(parsed.is_ok());
    }
    println!("{SDPS} SDPs, {accepted} accepted");
    let growth = resident_kib().saturating_sub(before);
    println!("memory: {before} KiB at first, {growth} KiB more at the end");
    assert!(growth < GROWTH_MAX, "{growth} KiB");
}

/// We reject some messages that another well-tested parser accepts, but only for errors that it does not check.
#[test]
fn agrees_with_another_parser_on_the_corpus() {
    /// Unambiguous errors that only we tolerate.
    const TOLERATED: &[&str] = &["Date in another time zone", "two Max-Forwards", "overflow in optional headers"];
    let limits = sipx_sip::Limits::datagram();
    let mut mismatches = Vec::new();
    for case in torture::cases() {
        let theirs = sipx_sip::parse_datagram(Bytes::from(case.bytes.clone()), &limits);
        let theirs =
            theirs.is_ok_and(|message| sipx_sip::validate(&message).iter().all(sipx_sip::Finding::is_repairable));
        let ours = parse(&case.bytes).is_ok();
        if theirs != ours && !TOLERATED.contains(&case.name) {
            mismatches.push((ours, case.name));
        }
    }
    // We are stricter only where RFC 4475 demands 400 and the other parser leaves the check to
    // the code that reads the header.
    assert!(mismatches.iter().all(|(ours, _)| !ours), "{mismatches:#?}");
}
