//! Fuzzes the Media Streams protocol: a bot's marks must be echoed unchanged, and the variables that it sets must be
//! text of bounded length.

#[path = "../../../node/voice/telephony/src/streams/protocol.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod protocol;

use self::protocol::{Request, TEXT_BYTES, Writer, parse, variable};

pub fn message(input: &[u8]) {
    let mut writer = Writer::new(0, String::new(), String::new());
    let Ok(request) = parse(input) else { return };
    let echo = match &request {
        Request::Media(audio) => writer.media("inbound", 0, audio),
        Request::Mark(name) => writer.mark(name),
        Request::Data(data) => {
            for text in data.values().cloned().filter_map(variable) {
                assert!(text.len() <= TEXT_BYTES && !text.contains(char::is_control), "{text:?}");
            }
            return;
        }
        Request::Clear | Request::Handover(_) | Request::Unsupported => return,
    };
    assert_eq!(parse(echo.as_bytes()), Ok(request));
}
