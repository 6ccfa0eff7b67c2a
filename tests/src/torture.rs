//! Unusual and malformed SIP messages. They cover the syntax features that RFC 4475 and RFC 5118 discuss.
//!
//! Each case changes one aspect of an ordinary message, so a failure names its cause.

use Outcome::{Accepted, Malformed, Status, Stray};

/// What an endpoint without dialogs or transactions does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Passes it to the application.
    Accepted,
    /// Responds with this status without involving the application.
    Status(u16),
    /// Drops a valid response that matches no transaction.
    Stray,
    /// Drops it as unparsable.
    Malformed,
}

/// One datagram.
pub struct Case {
    /// The syntax feature under test.
    pub name: &'static str,
    /// The expected outcome.
    pub outcome: Outcome,
    /// The message.
    pub bytes: Vec<u8>,
}

impl Case {
    /// Whether the parser accepts it.
    pub fn is_parsable(&self) -> bool {
        !matches!(self.outcome, Malformed | Status(400 | 505))
    }
}

/// All cases. Each has a unique Call-ID and branch, unless those fields are what it tests.
pub fn cases() -> Vec<Case> {
    let drafts = [valid(), invalid(), unsupported(), ipv6()].concat();
    let finish =
        |(number, (name, outcome, draft)): (usize, Row)| Case { name, outcome, bytes: draft.into_bytes(number) };
    drafts.into_iter().enumerate().map(finish).collect()
}

/// The bytes of the case called `name`.
pub fn message(name: &str) -> Vec<u8> {
    let case = cases().into_iter().find(|case| case.name == name);
    case.unwrap_or_else(|| panic!("no case {name:?}")).bytes
}

type Row = (&'static str, Outcome, Draft);

#[rustfmt::skip]
fn valid() -> Vec<Row> {
    let long = "x7".repeat(60);
    let hops = (1..35).fold(invite(), |draft, hop| {
        let name = ["Via", "v", "VIA ", "V  ", "vIa"][hop % 5];
        draft.with(&format!("{name}: SIP/2.0/TCP hop{hop}.pbx.test"))
    });
    let multipart = [
        b"--cut\r\nContent-Type: text/plain\r\n\r\nback at two\r\n".as_slice(),
        b"--cut\r\nContent-Type: application/octet-stream\r\n\r\n\0\xff\r\n\r\n\x80\n\r\n--cut--\r\n",
    ];
    vec![
        ("folding, case and whitespace", Status(481), invite()
            .set("To", "tO\t:\r\n  sip:desk@pbx.test ;  tag\r\n = folded-tag")
            .set("From", "FROM  : \"back\\\\slash \\\"quote\"   <sip:ana@pbx.test>\r\n ; tag = a")
            .set("Max-Forwards", "mAX-fORWARDS: 00042")
            .set("CSeq", "cSeQ:  007\r\n\tINVITE")
            .set("Via", "via : SIP / 2.0\r\n / UDP\r\n  198.51.100.7 ; branch = no-cookie")
            .set("Contact", "m:\"\\\"\" <sip:ana@198.51.100.7> ; flag ; key =\r\n value ; q = 0.5")
            .with("v: SIP/2.0/TCP a.pbx.test ;\r\n branch=z9hG4bKa ,\r\n SIP / 2.0 / UDP 10.0.0.2;branch=\r\n z9hG4bKb")
            .with("Route:\r\n <sip:edge.pbx.test;lr;flag;key=value>")
            .with("Subject :")
            .with("X-Folded: one\r\n two")
            .with("X-Separators: ,;,,;;")),
        ("unknown Request-URI parameter", Accepted, invite().uri("sip:desk@pbx.test;flag")),
        ("every token character in the method", Status(405), request("~Do_it-9.!%*+`'")),
        ("every character of user and password", Status(200), options()
            .uri("sip:d-_.!~*'()&=+$,;?/:p-_.!~*'()&=+$,@pbx.test")
            .set("To", "To: <sip:d-_.!~*'()&=+$,;?/@pbx.test>")),
        ("every character of tokens and words", Status(200), options()
            .set("Via", "Via: SIP/2.0/UDP 198.51.100.7;branch=z9hG4bK~'`+_*%!.-")
            .set("From", "From: a-. b!% c*_+`'~ <sip:ana@pbx.test>;p-.!%*_+`'~=\"größe\";tag=-.!%*_+`'~")
            .set("Call-ID", "Call-ID: (){}[]<>:?/\\\"@-.!%*_+`'~")
            .with("X-.!%*_+`'~:\u{feff}客服")),
        ("quoted control characters", Status(200), options().set("To", "To: \"\\\0\\\x07\\\x7f\" <sip:desk@pbx.test>")),
        ("escapes in URIs", Accepted, invite()
            .uri("sip:sip%3Adesk%40other.test@pbx.test")
            .set("To", "To: sip:%64es%6B@pbx.test")
            .set("From", "From: <sip:front%20desk@pbx.test>;tag=a")
            .set("Contact", "Contact: <sip:%61na@198.51.100.7;%6Fb;k%65y=%25%36%31>")),
        ("escaped NUL in URIs", Accepted, register()
            .set("To", "To: sip:a%00b@pbx.test")
            .set("Contact", "Contact: <sip:%00@198.51.100.7>")
            .with("Contact: <sip:%00%00@198.51.100.7>")),
        ("percent signs that are no escapes", Status(405), request("%4FPTIONS")
            .set("To", "To: \"100%Q%41\" <sip:desk@pbx.test>")
            .with("%54o: <sip:other@pbx.test>")),
        ("no space after the display name", Status(200), options().set("From", "From: Ana<sip:ana@pbx.test>;tag=a")),
        ("compact header names", Accepted, invite()
            .set("To", "t: <sip:desk@pbx.test>")
            .set("From", "F: <sip:ana@pbx.test>;tag=a")
            .set("Call-ID", "I: compact")
            .set("Contact", "M: <sip:ana@198.51.100.7>")
            .set("Content-Type", "C: application/sdp")
            .set("Content-Length", "L:{length}")),
        ("long values and many hops", Accepted, hops
            .set("To", &format!("To: \"{long}\"<sip:desk@pbx.test:5999;p{long}={long}>"))
            .set("From", &format!("From: sip:{long}@pbx.test;tag={long};p{long}={long}"))
            .set("Call-ID", &format!("Call-ID: {long}"))
            .with(&format!("X-{long}: {long}"))),
        ("two requests in a datagram", Accepted, register()
            .set("Content-Length", "Content-Length: 0")
            .body(invite().into_bytes(0))),
        ("semicolon in the user", Status(200), options().uri("sip:desk;floor=2%40north@pbx.test")),
        ("folded list", Status(200), options().with("Accept: text/plain, image/png,\r\n   application/sdp")),
        ("unknown transports", Status(200), options()
            .with("Via: SIP/2.0/SCTP a.pbx.test;branch=z9hG4bKa")
            .with("Via: SIP/2.0/PIGEON b.pbx.test;branch=z9hG4bKb")
            .with("Via: SIP/2.0/TLS c.pbx.test;branch=z9hG4bKc")),
        ("binary multipart body", Status(405), request("MESSAGE")
            .with("Content-Type: multipart/mixed;boundary=cut")
            .body(multipart.concat())),
        ("UTF-8 reason phrase", Stray, response("200 = 好的 * très bien")),
        ("empty reason phrase", Stray, response("180 ")),
        ("broadcast address in Via", Stray, response("200 OK").with("Via: SIP/2.0/UDP 255.255.255.255;branch=z9hG4bKa")),
        ("branch of only the magic cookie", Status(200), options().set("Via", "Via: SIP/2.0/UDP 198.51.100.7;branch=z9hG4bK")),
        ("Max-Forwards of zero", Status(200), options().set("Max-Forwards", "Max-Forwards: 0")),
        ("Contact header parameter", Accepted, register().set("Contact", "Contact: sip:+4930123@gw.pbx.test;flag")),
        ("Contact URI parameter", Accepted, register().set("Contact", "Contact: <sip:+4930123@gw.pbx.test;flag>")),
        ("Contact URI header", Accepted, register().set("Contact", "Contact: <sip:ana@pbx.test?Subject=%3Chi%3E>")),
        ("RFC 2543 request", Accepted, invite()
            .set("Via", "Via: SIP/2.0/UDP gw.pbx.test")
            .set("From", "From: <sip:+4930123@gw.pbx.test;user=phone>")
            .with("Record-Route: <sip:desk@pbx.test;maddr=edge.pbx.test>")
            .without("Max-Forwards").without("Contact").without("Content-Length")),
    ]
}

#[rustfmt::skip]
fn invalid() -> Vec<Row> {
    let refused = [
        ("empty Via elements", invite().set("Via", "Via: SIP/2.0/UDP 198.51.100.7;;,,;")),
        ("body shorter than Content-Length", invite().set("Content-Length", "Content-Length: 4000")),
        ("negative Content-Length", invite().set("Content-Length", "Content-Length: -12")),
        ("conflicting Content-Length", options().with("Content-Length: 2").body("four")),
        ("CSeq overflow", register().set("CSeq", "CSeq: 99999999999999999999 REGISTER")),
        ("unterminated quote", invite().set("To", "To: \"Front desk <sip:desk@pbx.test>")),
        ("Request-URI in brackets", invite().uri("<sip:desk@pbx.test>")),
        ("space in the Request-URI", invite().uri("sip:desk@pbx.test; transport=udp")),
        ("double spaces in the request line", invite().uri(" sip:desk@pbx.test ")),
        ("space after the request line", options().start("OPTIONS sip:desk@pbx.test SIP/2.0 ")),
        ("header in the Request-URI", invite().uri("sip:desk@pbx.test?Subject=hi")),
        ("URI header without brackets", register().set("Contact", "Contact: sip:ana@pbx.test?Subject=hi")),
        ("spaces inside brackets", options().set("To", "To: \"Desk\" < sip:desk@pbx.test >")),
        ("unquoted comma in the display name", options().set("From", "From: Ruiz, Ana <sip:ana@pbx.test>;tag=a")),
        ("CSeq of another method", options().set("CSeq", "CSeq: 7 BYE")),
        ("CSeq of another method than an unknown one", request("WAVE").set("CSeq", "CSeq: 7 INVITE")),
        ("no To", invite().without("To")),
        ("no From", invite().without("From")),
        ("no Call-ID", invite().without("Call-ID")),
        ("two To", invite().with("To: <sip:other@pbx.test>")),
        ("two From", invite().with("From: <sip:other@pbx.test>;tag=b")),
        ("two Call-ID", invite().with("Call-ID: other")),
        ("two CSeq", invite().with("CSeq: 8 INVITE")),
    ];
    let others = [
        ("unknown SIP version", Status(505), options().start("OPTIONS sip:desk@pbx.test SIP/3.1")),
        ("status code overflow", Malformed, response("4294967496 OK")),
        ("CSeq overflow in a response", Malformed, response("503 Later").set("CSeq", "CSeq: 99999999999999999999 INVITE")),
        // These messages are invalid but unambiguous, so they are tolerated.
        ("Date in another time zone", Accepted, invite().with("Date: Tue, 03 Mar 2026 09:30:00 CET")),
        ("empty Contact parameters", Accepted, invite().set("Contact", "Contact: <sip:ana@198.51.100.7>;;;")),
        ("two Max-Forwards", Accepted, invite().with("Max-Forwards: 9")),
        ("overflow in optional headers", Accepted, register()
            .set("Max-Forwards", "Max-Forwards: 999")
            .set("Contact", "Contact: <sip:ana@198.51.100.7>;expires=99999999999999")
            .with(&format!("Expires: {}", "9".repeat(80)))),
        ("overflow in optional response headers", Stray, response("503 Later")
            .with("Retry-After: 99999999999999999999999")
            .with("Warning: 39999 pbx.test \"later\"")),
    ];
    refused.map(|(name, draft)| (name, Status(400), draft)).into_iter().chain(others).collect()
}

#[rustfmt::skip]
fn unsupported() -> Vec<Row> {
    vec![
        ("opaque URI scheme", Status(416), options().uri("ticket:4711")),
        ("hierarchical URI scheme", Status(416), options().uri("iris.xpc://198.51.100.9:713")),
        ("other schemes in addresses", Accepted, register()
            .set("To", "To: ticket:4711")
            .set("From", "From: <https://pbx.test/ana>;tag=a")
            .set("Contact", "Contact: <room:north_2>")),
        ("unknown extensions", Status(420), options().with("Require: telepathy, smell").with("Proxy-Require: levitation")),
        ("unknown body type", Status(415), invite().set("Content-Type", "Content-Type: application/x-offer").body("g711")),
        ("SDP not acceptable", Status(406), invite().with("Accept: image/png")),
        ("unknown authentication scheme", Accepted, register().with("Authorization: Handshake grip=firm")),
    ]
}

#[rustfmt::skip]
fn ipv6() -> Vec<Row> {
    let via = |rest: &str| format!("Via: SIP/2.0/UDP [2001:db8:a::7]{rest};branch=z9hG4bK{{number}}");
    let bye = || request("BYE").set("To", "To: <sip:desk@pbx.test>;tag=unknown");
    vec![
        ("IPv6 addresses", Accepted, register()
            .uri("sip:[2001:db8:a::1]")
            .set("Via", &via(""))
            .set("Contact", "Contact: <sip:ana@[2001:db8:a::7]>")),
        ("IPv6 without brackets", Status(400), register().uri("sip:2001:db8:a::1")),
        ("port inside the brackets", Accepted, register().uri("sip:[2001:db8:a::1:5080]")),
        ("port after the brackets", Accepted, register().uri("sip:[2001:db8:a::1]:5080")),
        ("received with brackets", Status(481), bye().set("Via", &via(";received=[2001:db8:a::8]"))),
        ("received without brackets", Status(200), options().set("Via", &via(";received=2001:db8:a::8"))),
        ("both families in Via", Status(481), bye()
            .set("Via", &via(":5082"))
            .with("Via: SIP/2.0/UDP 198.51.100.8;branch=z9hG4bKa")
            .with("Via: SIP/2.0/TCP [2001:db8:a::9];branch=z9hG4bKb;received=198.51.100.9")),
        ("IPv6 in SDP", Accepted, invite().body(offer("IP6 2001:db8:a::7", ""))),
        ("both families in SDP", Accepted, invite()
            .body(offer("IP4 198.51.100.7", "m=video 41002 RTP/AVP 34\r\nc=IN IP6 2001:db8:a::7\r\n"))),
        ("IPv4-mapped addresses", Accepted, invite()
            .set("Via", "Via: SIP/2.0/UDP [::ffff:198.51.100.7]:5082;branch=z9hG4bKmapped")
            .set("Contact", "Contact: <sip:ana@[::ffff:198.51.100.7]>")
            .body(offer("IP6 ::ffff:198.51.100.7", ""))),
        ("embedded IPv4", Status(200), options().uri("sip:desk@[2001:db8:a::198.51.100.1]")),
        // RFC 3261's grammar allows this by mistake.
        ("embedded IPv4 after three colons", Status(200), options()
            .uri("sip:desk@[2001:db8:a:::198.51.100.1]")
            .set("To", "To: sip:desk@[2001:db8:a:::198.51.100.1]")),
    ]
}

/// A message whose lines may hold the placeholders `{number}` and `{length}`.
#[derive(Clone)]
struct Draft {
    lines: Vec<String>,
    body: Vec<u8>,
}

fn request(method: &str) -> Draft {
    let lines = [
        &format!("{method} sip:desk@pbx.test SIP/2.0"),
        "Via: SIP/2.0/UDP 198.51.100.7;branch=z9hG4bK{number}",
        "Max-Forwards: 70",
        "From: <sip:ana@pbx.test>;tag=a",
        "To: <sip:desk@pbx.test>",
        "Call-ID: case-{number}",
        &format!("CSeq: 7 {method}"),
        "Contact: <sip:ana@198.51.100.7>",
        "Content-Length: {length}",
    ];
    Draft { lines: lines.map(str::to_owned).into(), body: Vec::new() }
}

fn options() -> Draft {
    request("OPTIONS")
}

fn register() -> Draft {
    request("REGISTER").uri("sip:pbx.test")
}

fn invite() -> Draft {
    let sdp = offer("IP4 198.51.100.7", "");
    request("INVITE").with("Content-Type: application/sdp").body(sdp)
}

fn response(status: &str) -> Draft {
    request("INVITE")
        .start(&format!("SIP/2.0 {status}"))
        .set("To", "To: <sip:desk@pbx.test>;tag=b")
        .without("Max-Forwards")
}

fn offer(address: &str, more_streams: &str) -> String {
    format!(
        "v=0\r\no=ana 1 1 IN {address}\r\ns=-\r\nt=0 0\r\nm=audio 41000 RTP/AVP 8\r\nc=IN {address}\r\n{more_streams}"
    )
}

impl Draft {
    fn start(mut self, line: &str) -> Self {
        self.lines[0] = line.to_owned();
        self
    }

    fn uri(self, uri: &str) -> Self {
        let (method, _) = self.lines[0].split_once(' ').expect("a request line");
        let line = format!("{method} {uri} SIP/2.0");
        self.start(&line)
    }

    fn position(&self, header: &str) -> usize {
        let prefix = format!("{header}:");
        let found = self.lines.iter().position(|line| line.starts_with(&prefix));
        found.unwrap_or_else(|| panic!("no {header} header"))
    }

    fn set(mut self, header: &str, line: &str) -> Self {
        let at = self.position(header);
        self.lines[at] = line.to_owned();
        self
    }

    fn without(mut self, header: &str) -> Self {
        self.lines.remove(self.position(header));
        self
    }

    fn with(mut self, line: &str) -> Self {
        self.lines.push(line.to_owned());
        self
    }

    fn body(mut self, body: impl Into<Vec<u8>>) -> Self {
        self.body = body.into();
        self
    }

    fn into_bytes(self, number: usize) -> Vec<u8> {
        let head = (self.lines.join("\r\n") + "\r\n\r\n")
            .replace("{number}", &number.to_string())
            .replace("{length}", &self.body.len().to_string());
        [head.into_bytes(), self.body].concat()
    }
}
