//! Tolerated header and SDP quirks do not change a message's meaning.

use strowger_sip::message::{Message, parse};
use strowger_sip::sdp;

const HEADERS: &str = "Via: SIP/2.0/UDP 192.0.2.9;branch=z9hG4bKx\r\nFrom: <sip:1001@a.example>;tag=f\r\n\
    To: <sip:1002@a.example>\r\nCall-ID: c\r\nCSeq: 1 INVITE\r\nContact: <sip:1001@192.0.2.9>\r\nSubject: x\r\n\r\n";
const SDP: &str = "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN IP4 192.0.2.9\r\nt=0 0\r\n\
    m=audio 4000 RTP/AVP 8 101\r\na=rtpmap:101 telephone-event/8000\r\na=ptime:20\r\n";

#[test]
fn odd_headers_are_tolerated_in_requests_and_responses() {
    let extra = [
        "Date: Fri, 01 Apr 2022 16:30:13 CDT",
        "Expires: Thu, 01 Dec 1994 16:00:00 GMT",
        "Expires: 60\r\nExpires: 120",
        "Max-Forwards: 999\r\nMax-Forwards:",
        "Content-Type: application/sdp\r\nc: application/sdp",
        "Content-Encoding: utf-8\r\nContent-Disposition: render",
        "Call-ID: c",
        "no colon\r\nX Vendor: 1\r\n: empty",
        "Route:\r\nRecord-Route: <sip:192.0.2.8;lr;>,",
        "Via: SIP/2.0/UDP ;received=",
    ];
    let changed = [
        ("From: ", "From: Müller, 张伟 (Sales) "),
        ("From: ", "From: \"Jo \"JJ\" <Doe>\" "),
        ("From: ", "From: \"Truncated na "),
        ("Contact: ", "Contact: Doe, Jo@home "),
        ("192.0.2.9>", "192.0.2.9;;x=a b; >;expires=never;+sip.instance=<urn:x>"),
        ("<sip:1002@a.example>", "< sip:@a.example >;"),
        ("tag=f", "tag=f;;epid="),
        ("z9hG4bKx", "z9hG4bKx;rport=;"),
        ("a.example SIP", "a.example;user=phone; SIP"),
        ("Call-ID: c", "Call-ID: c;1,2"),
        ("INVITE sip", "\r\nINVITE sip"),
        ("\r\n", "\n"),
    ];
    for (old, new) in extra.map(|line| ("Subject: x", line)).into_iter().chain(changed) {
        for start in ["INVITE sip:1002@a.example SIP/2.0", "SIP/2.0 200 OK"] {
            let text = format!("{start}\r\n{HEADERS}").replace(old, new) + SDP;
            let message = parse(text.as_bytes()).expect(&text);
            let headers = message.headers();
            assert_eq!(headers.from().unwrap().uri.to_string(), "sip:1001@a.example", "{text}");
            assert_eq!(headers.from_tag(), Some("f"), "{text}");
            assert_eq!(headers.via().unwrap().branch(), Some("z9hG4bKx"), "{text}");
            assert_eq!(headers.contact_uri().expect(&text).to_string(), "sip:1001@192.0.2.9");
            let body = match &message {
                Message::Request(request) => request.sdp(),
                Message::Response(response) => response.sdp(),
            };
            assert_eq!(body.as_deref(), Some(SDP), "{text}");
        }
    }
}

#[test]
fn odd_sdp_lines_leave_the_audio_stream_intact() {
    let expected = sdp::parse(SDP).unwrap();
    for (old, new) in [
        ("m=audio", "m=audio 0 RTP/AVP\r\nm=audio"),
        ("m=audio", "m=video x\r\nm=\r\nm=audio"),
        ("m=audio", "m=application 9 UDP/DTLS/SCTP data\r\na=fmtp:data x\r\nm=audio"),
        ("m=audio 4000 RTP/AVP", "m=AUDIO  4000 rtp/avp"),
        ("v=0\r\n", "\u{feff}v=0\r\n \r\njunk\r\nxx=1\r\n"),
        ("o=- 1 1", "o=My Phone 1 1"),
        ("o=- 1 1 IN IP4 192.0.2.9\r\n", ""),
        ("c=IN IP4", "c=in ipv4"),
        ("101 telephone-event/8000", "101\ttelephone-event"),
        ("a=ptime", "a=rtpmap:8\r\na=rtpmap:300 x/y\r\na=fmtp:\r\nc=\r\n a=ptime"),
        ("20\r\n", "20\r\n\0"),
    ] {
        let parsed = sdp::parse(&SDP.replace(old, new)).expect(new);
        assert_eq!(parsed.audio(), expected.audio(), "{new}");
        assert!(parsed.media.iter().all(|media| !media.formats.is_empty()), "{new}");
    }
}
