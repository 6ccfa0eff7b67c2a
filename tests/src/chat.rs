//! A web chat visitor that speaks the documented WebSocket protocol.

use std::net::TcpStream;
use std::time::Instant;

use crate::poll::DEADLINE;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Message, WebSocket, client};

/// A visitor to the site's only web chat. It does not deduplicate messages, so tests can detect any that the server
/// sends twice.
pub struct Visitor {
    secret: String,
    socket: Option<WebSocket<TcpStream>>,
    /// Every message frame so far.
    pub messages: Vec<Value>,
    /// The last status frame.
    pub status: Value,
}

impl Visitor {
    /// Visitor `number`, connected to the node at `base`.
    pub fn new(base: &str, number: usize) -> Self {
        let mut visitor = Self::disconnected(number);
        visitor.connect(base).expect("the chat admits the visitor");
        visitor
    }

    /// Visitor `number`, before [`Visitor::connect`].
    pub fn disconnected(number: usize) -> Self {
        Self { secret: format!("{number:032}"), socket: None, messages: Vec::new(), status: Value::Null }
    }

    /// Reconnects, and reads the missed messages. `None` if that fails.
    pub fn connect(&mut self, base: &str) -> Option<()> {
        self.socket = None;
        let address = base.strip_prefix("http://")?;
        let stream = TcpStream::connect(address).ok()?;
        stream.set_read_timeout(Some(DEADLINE)).and(stream.set_nodelay(true)).ok()?;
        let config = WebSocketConfig::default().read_buffer_size(4_096);
        self.socket =
            Some(client::client_with_config(format!("ws://{address}/chat/socket"), stream, Some(config)).ok()?.0);
        let after = self.messages.last().map_or(json!(""), |last| last["cursor"].clone());
        self.write(&json!({"type": "hello", "visitor": self.secret, "after": after}))?;
        self.read_until(|frame| frame["type"] == "status").map(drop)
    }

    /// Sends a frame without waiting. `None` if the connection is lost.
    pub fn write(&mut self, frame: &Value) -> Option<()> {
        self.socket.as_mut()?.send(Message::text(frame.to_string())).ok()
    }

    /// Sends a request, and returns `ack` or the error code once the following status has arrived.
    pub fn request(&mut self, frame: &Value) -> Option<String> {
        self.write(frame)?;
        let response = self.read_until(|frame| frame["type"] == "ack" || frame["type"] == "error")?;
        self.read_until(|frame| frame["type"] == "status");
        Some(response["error"]["code"].as_str().unwrap_or("ack").to_owned())
    }

    /// Sends a message, whose text is also its request id.
    pub fn send_message(&mut self, text: &str) {
        assert_eq!(self.request(&json!({"type": "message", "id": text, "text": text})).as_deref(), Some("ack"));
    }

    /// Reads up to a matching frame. `None` on a timeout or a lost connection.
    pub fn read_until(&mut self, matches: impl Fn(&Value) -> bool) -> Option<Value> {
        let started = Instant::now();
        while started.elapsed() < DEADLINE {
            let frame: Value = serde_json::from_slice(&self.socket.as_mut()?.read().ok()?.into_data()).ok()?;
            if frame["type"] == "message" {
                self.messages.push(frame.clone());
            } else if frame["type"] == "status" {
                self.status = frame.clone();
            }
            if matches(&frame) {
                return Some(frame);
            }
        }
        None
    }

    /// The texts received from `visitor` or `agent`.
    pub fn texts(&self, from: &str) -> Vec<String> {
        let matching = self.messages.iter().filter(|message| message["from"] == from);
        matching.filter_map(|message| message["text"].as_str().map(str::to_owned)).collect()
    }

    /// The REST path of its latest conversation.
    pub fn path(&self) -> String {
        let cursor = self.messages.last().and_then(|last| last["cursor"].as_str()?.split_once('.'));
        format!("/v1/interactions/{}", cursor.expect("a message was received").0)
    }
}
