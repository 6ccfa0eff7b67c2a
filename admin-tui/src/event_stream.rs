//! One node's event stream over a WebSocket.
//!
//! It connects only to the given node. After a disconnect, the caller chooses the next one.

use futures_util::StreamExt;
use serde_json::Value;
use strowger_api::{ErrorBody, Event, ops};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::header::{AUTHORIZATION, HeaderValue};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error as WsError, Message};

use crate::endpoint::{Access, Endpoint};
use crate::error::{Exit, Failure};
use crate::limits;

/// A plain or encrypted connection.
trait Connection: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Connection for T {}

pub struct EventStream {
    socket: WebSocketStream<Box<dyn Connection>>,
    url: String,
    /// When the last message or ping was received.
    last_received_at: Instant,
}

#[derive(Debug)]
pub enum StreamItem {
    /// An event, with its original JSON.
    Event(Box<Event>, Value),
    /// The node closed the stream or failed.
    Ended(String),
    /// The node refuses to resume from this cursor.
    Refused(Failure),
}

impl EventStream {
    /// Connects and subscribes to events after `from`, a cursor or `now`.
    pub async fn open(access: &Access, endpoint: &Endpoint, from: &str) -> Result<Self, Failure> {
        let path = ops::events().param("from", from).to_string();
        Self::open_path(access, endpoint, &path).await
    }

    /// Like [`Self::open`], with a complete request target.
    pub async fn open_path(access: &Access, endpoint: &Endpoint, path: &str) -> Result<Self, Failure> {
        let url = endpoint.to_string();
        let opened = tokio::time::timeout(limits::CONSOLE_TIMEOUT, connect(access, endpoint, path));
        match opened.await {
            Ok(Ok(socket)) => Ok(Self { socket, url, last_received_at: Instant::now() }),
            Ok(Err(failure)) => Err(failure),
            Err(_) => Err(Failure::NoNode { tried: format!("{url} timed out waiting for a response") }),
        }
    }

    /// Waits for the next message. Cancel safe.
    pub async fn next(&mut self) -> StreamItem {
        loop {
            let deadline = self.last_received_at + limits::STREAM_IDLE_TIMEOUT;
            let Ok(message) = tokio::time::timeout_at(deadline, self.socket.next()).await else {
                return StreamItem::Ended("the node stopped responding".to_owned());
            };
            self.last_received_at = Instant::now();
            match message {
                Some(Ok(Message::Text(text))) => return parse_item(&self.url, text.as_str()),
                Some(Ok(Message::Close(frame))) => {
                    let reason = frame.map(|frame| frame.reason.to_string()).unwrap_or_default();
                    return StreamItem::Ended(format!("stream closed {reason}"));
                }
                // The library answers pings. No other messages are expected.
                Some(Ok(_)) => {}
                Some(Err(error)) => return StreamItem::Ended(error.to_string()),
                None => return StreamItem::Ended("stream closed".to_owned()),
            }
        }
    }
}

fn parse_item(url: &str, text: &str) -> StreamItem {
    let invalid = |why: String| StreamItem::Refused(Failure::InvalidResponse { url: url.to_owned(), why });
    let value: Value = match serde_json::from_str(text) {
        Ok(value) => value,
        Err(error) => return invalid(error.to_string()),
    };
    if value.get("cursor").is_none()
        && let Ok(body) = serde_json::from_value::<ErrorBody>(value.clone())
    {
        return StreamItem::Refused(Failure::Api { exit: Exit::Refused, status: None, problem: body.error });
    }
    match serde_json::from_value::<Event>(value.clone()) {
        Ok(event) => StreamItem::Event(Box::new(event), value),
        Err(error) => invalid(error.to_string()),
    }
}

async fn connect(
    access: &Access,
    endpoint: &Endpoint,
    path: &str,
) -> Result<WebSocketStream<Box<dyn Connection>>, Failure> {
    let unreachable = |reason: String| Failure::NoNode { tried: format!("{endpoint} {reason}") };
    let connection = dial(access, endpoint).await.map_err(unreachable)?;
    let mut request = endpoint.ws_url(path).into_client_request().map_err(|error| unreachable(error.to_string()))?;
    if let Some(token) = &access.token
        && let Ok(mut value) = HeaderValue::from_str(&token.header())
    {
        value.set_sensitive(true);
        request.headers_mut().insert(AUTHORIZATION, value);
    }
    let config = WebSocketConfig::default()
        .max_message_size(Some(limits::EVENT_BYTES_MAX))
        .max_frame_size(Some(limits::EVENT_BYTES_MAX));
    match tokio_tungstenite::client_async_with_config(request, connection, Some(config)).await {
        Ok((socket, _)) => Ok(socket),
        Err(WsError::Http(response)) => {
            let text = response.body().as_deref().unwrap_or_default();
            let text = String::from_utf8_lossy(text);
            Err(crate::client::failure_from_response(endpoint, response.status().as_u16(), &text))
        }
        Err(error) => Err(unreachable(error.to_string())),
    }
}

async fn dial(access: &Access, endpoint: &Endpoint) -> Result<Box<dyn Connection>, String> {
    let connecting = TcpStream::connect((endpoint.host.as_str(), endpoint.port));
    let tcp = tokio::time::timeout(limits::CONNECT_TIMEOUT, connecting)
        .await
        .map_err(|_| "timed out connecting".to_owned())?
        .map_err(|error| error.to_string())?;
    tcp.set_nodelay(true).map_err(|error| error.to_string())?;
    if !endpoint.tls {
        return Ok(Box::new(tcp));
    }
    let config = access.tls().map_err(|failure| failure.to_string())?;
    let name = rustls_pki_types::ServerName::try_from(endpoint.host.clone()).map_err(|error| error.to_string())?;
    let tls = tokio_rustls::TlsConnector::from(config).connect(name, tcp).await.map_err(|error| error.to_string())?;
    Ok(Box::new(tls))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_parse_into_events_or_errors() {
        let event = r#"{"cursor":"7.0","at":"2026-11-22T01:00:00.000Z","type":"call.arrived",
            "entity":"call_1","queue":"main"}"#;
        match parse_item("http://x", event) {
            StreamItem::Event(event, value) => {
                assert_eq!(event.kind, "call.arrived");
                assert_eq!(value["queue"], "main");
            }
            other => panic!("not an event: {other:?}"),
        }
        let resync = r#"{"error":{"code":"SW0123","what":"cursor too old","where":null,
            "next":"start from now"}}"#;
        match parse_item("http://x", resync) {
            StreamItem::Refused(failure) => assert_eq!(failure.problem().code, "SW0123"),
            other => panic!("not a refusal: {other:?}"),
        }
        assert!(matches!(parse_item("http://x", "{}"), StreamItem::Refused(Failure::InvalidResponse { .. })));
    }
}
