//! Fuzzes the CSTA parsers: frames must round-trip byte for byte, and no text may inject an XML element.

#[path = "../../../node/interfaces/cti/src/csta/frame.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod frame;
#[path = "../../../node/interfaces/cti/src/csta/xml.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod xml;

use std::hint::black_box;

use bytes::BytesMut;

use self::xml::Element;

pub fn frames(input: &[u8]) {
    let (mut buffer, mut written) = (BytesMut::new(), Vec::new());
    for chunk in input.chunks(7) {
        buffer.extend_from_slice(chunk);
        while let Ok(Some((invoke, body))) = frame::decode(&mut buffer) {
            frame::encode(&mut written, invoke, &body).expect("a decoded frame encodes");
        }
    }
    written.extend_from_slice(&buffer);
    assert_eq!(written, input);
}

pub fn document(input: &[u8]) {
    if let Ok(request) = Element::parse(input) {
        black_box(request.value("callingDevice"));
    }
    let text = String::from_utf8_lossy(input);
    let written = Element::leaf("value", &text).with(Element::comment(&text)).document();
    let parsed = Element::parse(written.as_bytes()).expect("well-formed");
    assert!(parsed.children.is_empty(), "{written:?}");
    assert_eq!(parsed.text.chars().count(), text.chars().count());
    assert!(parsed.text.chars().zip(text.chars()).all(|(read, original)| read == original || read == '\u{fffd}'));
}
