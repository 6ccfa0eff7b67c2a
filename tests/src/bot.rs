//! A Twilio Media Streams server that a test drives message by message.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response};
use tokio_tungstenite::tungstenite::http::HeaderMap;
use tokio_tungstenite::tungstenite::{Message, WebSocket, accept_hdr};

use crate::poll::{DEADLINE, eventually};
use crate::{g711, tone};

/// Accepts the next TCP connection from a node.
pub fn incoming(listener: &TcpListener) -> TcpStream {
    listener.set_nonblocking(true).expect("a socket");
    let (stream, _) = eventually(DEADLINE, "a node connects", || listener.accept().ok());
    stream.set_read_timeout(Some(DEADLINE)).expect("a socket");
    stream.set_nodelay(true).expect("a socket");
    stream
}

/// The µ-law audio in the body of a `media` message.
pub fn payload(media: &Value) -> Vec<u8> {
    STANDARD.decode(media["payload"].as_str().expect("a payload")).expect("base64")
}

/// One media stream.
pub struct Bot<S = TcpStream> {
    /// The connection.
    pub socket: WebSocket<S>,
    /// The headers of the handshake.
    pub headers: HeaderMap,
    /// The body of `start`.
    pub start: Value,
    sequence: u64,
}

impl<S: Read + Write> Bot<S> {
    /// Accepts the handshake, and reads up to `start`.
    #[allow(clippy::result_large_err, reason = "the library defines the callback")]
    pub fn accept(stream: S) -> Self {
        let mut headers = HeaderMap::new();
        let accepted = accept_hdr(stream, |request: &Request, response: Response| {
            headers = request.headers().clone();
            Ok(response)
        });
        let socket = accepted.map_err(|reason| reason.to_string()).expect("a handshake");
        let mut bot = Self { socket, headers, start: Value::Null, sequence: 0 };
        assert_eq!(bot.receive(), Some(json!({"event": "connected", "protocol": "Call", "version": "1.0.0"})));
        bot.start = bot.read_until("start");
        bot
    }

    /// The next message; `None` once the connection is closed.
    pub fn receive(&mut self) -> Option<Value> {
        loop {
            if let Message::Text(text) = self.socket.read().ok()? {
                let message: Value = serde_json::from_str(&text).expect("JSON");
                assert_eq!(message["sequenceNumber"].as_str().unwrap_or("0"), self.sequence.to_string());
                self.sequence += 1;
                return Some(message);
            }
        }
    }

    /// The body of the next `event`. Only `media` may precede it.
    pub fn read_until(&mut self, event: &str) -> Value {
        let started = Instant::now();
        loop {
            let mut message = self.receive().expect(event);
            if message["event"] == event {
                return message[event].take();
            }
            assert!(message["event"] == "media" && started.elapsed() < DEADLINE, "no {event}: {message}");
        }
    }

    /// Reads until 400 ms of a track contain the tone, or pure silence for `None`.
    pub fn wait_for_tone(&mut self, track: &str, hz: Option<u32>) {
        eventually(DEADLINE, &format!("{hz:?} Hz on {track}"), || {
            let frames = std::iter::repeat_with(|| self.read_until("media")).filter(|media| media["track"] == track);
            let samples: Vec<i16> = frames.take(20).flat_map(|media| payload(&media)).map(g711::decode).collect();
            let is_silent = samples.iter().all(|sample| *sample == 0);
            hz.map_or(is_silent, |hz| tone::framewise_energy_ratio(&samples, tone::RATE, hz) > 0.7).then_some(())
        });
    }

    /// Sends an event with its body.
    pub fn send(&mut self, event: &str, body: Value) {
        let message = json!({"event": event, "streamSid": self.start["streamSid"], event: body});
        self.socket.send(Message::text(message.to_string())).expect("the stream is open");
    }

    /// Sends µ-law audio.
    pub fn play(&mut self, audio: &[u8]) {
        self.send("media", json!({"payload": STANDARD.encode(audio)}));
    }

    /// Sends a tone in one message.
    pub fn play_tone(&mut self, hz: u32, seconds: u64) {
        self.play(&(0..seconds * 8_000).map(|n| g711::encode(tone::sample(hz, n))).collect::<Vec<_>>());
    }
}
