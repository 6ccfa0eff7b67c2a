//! Fuzzes the SIP and SDP parsers. Anything that we serialise in response to an input must parse again.

use std::hint::black_box;

use strowger_sip::message::{Message, NameAddr, Replaces, Via, parse, parse_length, split_list};
use strowger_sip::sdp::{self, Codec, Direction, LocalMedia, LocalSrtpKeys, SrtpPolicy, T38Params, WebRtcAttributes};

pub fn message(input: &[u8]) {
    let _ = parse_length(input);
    let Ok(message) = parse(input) else { return };
    let headers = message.headers();
    black_box((
        headers.cseq(),
        headers.expires(),
        headers.session_expires(),
        headers.q850(),
        headers.retry_after(),
        headers.from_tag(),
    ));
    for value in headers.iter().flat_map(|(_, value)| split_list(value)) {
        black_box((Via::parse(value), Replaces::parse(value)));
        if let Some(address) = NameAddr::parse(value) {
            black_box((address.uri.user_text(), address.uri.socket_address(), address.tag()));
            let written = address.to_string();
            assert!(!written.contains(['\r', '\n']), "header injection: {written:?}");
            assert!(NameAddr::parse(&written).is_some(), "{value:?} became {written:?}");
        }
    }
    black_box(match &message {
        Message::Request(request) => request.sdp(),
        Message::Response(response) => response.sdp(),
    });
    let written = message.to_bytes();
    assert!(parse(&written).is_ok(), "{written:?}");
}

pub fn negotiation(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let plain = LocalMedia {
        ip: [192, 0, 2, 1].into(),
        port: 20_000,
        codecs: vec![Codec::Opus, Codec::G722, Codec::Pcma, Codec::Pcmu],
        telephone_events: true,
        direction: Direction::SendRecv,
        session: 1,
        previous: None,
        fax: None,
        srtp_policy: SrtpPolicy::Off,
        webrtc: None,
    };
    let browser = WebRtcAttributes::new("name".to_owned(), "p".repeat(22), [1; 32]);
    for mut local in [
        LocalMedia { srtp_policy: SrtpPolicy::Optional(LocalSrtpKeys::generate()), ..plain.clone() },
        LocalMedia { fax: Some(T38Params::default()), ..plain.clone() },
        LocalMedia { webrtc: Some(browser), ..plain.clone() },
        plain,
    ] {
        if let Ok(answered) = sdp::answer(&text, &local) {
            assert!(sdp::parse(&answered.sdp).is_ok(), "{:?}", answered.sdp);
            local.previous = Some(answered.sdp);
        }
        let offer = sdp::offer(&local);
        assert!(sdp::parse(&offer).is_ok(), "{offer:?}");
        local.previous = Some(offer);
        let _ = sdp::accept_answer(&text, &local);
    }
}
