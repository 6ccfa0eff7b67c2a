//! SIP over WebSocket (RFC 7118): one SIP message per WebSocket message, so no framing is needed.
//!
//! Browsers send an Origin header, and origins that are not allowed are refused. Non-browser clients send none, and
//! authenticate like any phone.
#![allow(clippy::result_large_err, reason = "the WebSocket crate requires the full HTTP response as the error")]

use super::tcp::{admit_message, remove_connection, run, send};
use super::{Flow, Transport, TransportHandler};
use crate::limits;
use crate::stats::DropReason;
use bytes::Bytes;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use std::sync::Arc;
use std::time::Instant;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::http::{HeaderValue, StatusCode};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message, Utf8Bytes};
use tokio_tungstenite::{WebSocketStream, accept_hdr_async_with_config};

/// The SIP subprotocol (RFC 7118 §4.1).
const SUBPROTOCOL: &str = "sip";
const PROTOCOL_HEADER: &str = "Sec-WebSocket-Protocol";
/// Read buffer size per connection.
const READ_BYTES: usize = 8_192;

pub(super) async fn serve_websocket<S>(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    flow: Flow,
    stream: S,
    queue: mpsc::Receiver<Bytes>,
) where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let max_size = Some(limits::MESSAGE_BYTES_MAX);
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(0)
        .max_write_buffer_size(4 * limits::MESSAGE_BYTES_MAX)
        .max_message_size(max_size)
        .max_frame_size(max_size);
    let origin_policy = Arc::clone(&handler);
    let on_upgrade = move |request: &Request, response: Response| admit(&*origin_policy, request, response);
    let handshake = accept_hdr_async_with_config(stream, on_upgrade, Some(config));
    let Ok(Ok(socket)) = timeout(limits::HANDSHAKE_TIME_MAX, handshake).await else {
        transport.stats.count_dropped(DropReason::HandshakeFailed);
        return remove_connection(&transport, &flow);
    };
    let (writer, reader) = socket.split();
    let reading = read(&transport, &handler, flow, reader);
    run(&transport, &flow, reading, write(writer, queue)).await;
}

/// Accepts an upgrade that offers the SIP subprotocol and comes from an allowed origin.
fn admit(handler: &dyn TransportHandler, request: &Request, mut response: Response) -> Result<Response, ErrorResponse> {
    let headers = request.headers();
    let offered = headers.get_all(PROTOCOL_HEADER).into_iter();
    let offered = offered.filter_map(|value| value.to_str().ok());
    let mut offered = offered.flat_map(|value| value.split(','));
    if !offered.any(|protocol| protocol.trim().eq_ignore_ascii_case(SUBPROTOCOL)) {
        let reason = "only the sip subprotocol is supported";
        return Err(refusal(StatusCode::BAD_REQUEST, reason));
    }
    let origin = headers.get("Origin").map(|value| value.to_str());
    let is_admitted = match origin {
        None => true,
        Some(Ok(origin)) => handler.allows_origin(origin),
        Some(Err(_)) => false,
    };
    if !is_admitted {
        let reason = "origin not allowed; see `origins` in the site file";
        return Err(refusal(StatusCode::FORBIDDEN, reason));
    }
    let chosen = HeaderValue::from_static(SUBPROTOCOL);
    response.headers_mut().insert(PROTOCOL_HEADER, chosen);
    Ok(response)
}

fn refusal(status: StatusCode, reason: &str) -> ErrorResponse {
    let mut response = ErrorResponse::new(Some(format!("{reason}\n")));
    *response.status_mut() = status;
    response
}

async fn write<S>(mut writer: SplitSink<WebSocketStream<S>, Message>, mut queue: mpsc::Receiver<Bytes>)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    loop {
        let message = match timeout(limits::BROWSER_PING, queue.recv()).await {
            Ok(Some(bytes)) => message(bytes),
            Ok(None) => break,
            Err(_) => Message::Ping(Bytes::new()),
        };
        if writer.send(message).await.is_err() {
            return;
        }
    }
    // An error just means that the browser is gone.
    let _ = writer.close().await;
}

/// Uses a text frame where possible: some browser clients accept nothing else.
fn message(bytes: Bytes) -> Message {
    match Utf8Bytes::try_from(bytes.clone()) {
        Ok(text) => Message::Text(text),
        Err(_) => Message::Binary(bytes),
    }
}

/// Reads until the browser closes.
async fn read<S>(
    transport: &Arc<Transport>,
    handler: &Arc<dyn TransportHandler>,
    flow: Flow,
    mut reader: SplitStream<WebSocketStream<S>>,
) where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut read_timeout = limits::FRAME_TIME_MAX;
    loop {
        let message = match timeout(read_timeout, reader.next()).await {
            Ok(Some(Ok(message))) => message,
            // The browser disconnected without a close handshake.
            Ok(Some(Err(Error::Protocol(ProtocolError::ResetWithoutClosingHandshake)))) => return,
            Ok(Some(Err(Error::Capacity(_) | Error::Protocol(_) | Error::Utf8(_)))) => {
                return transport.stats.count_dropped(DropReason::BadFrame);
            }
            Ok(Some(Err(_)) | None) | Err(_) => return,
        };
        let bytes: &[u8] = match &message {
            Message::Text(text) => text.as_bytes(),
            Message::Binary(bytes) => bytes,
            // Pings are answered by the crate.
            Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => continue,
            Message::Close(_) => return,
        };
        read_timeout = limits::CONNECTION_IDLE_MAX;
        if bytes.iter().all(u8::is_ascii_whitespace) {
            // Web pages cannot send WebSocket pings, so some use the CRLF keepalive (RFC 5626 §3.5.1). A fenced
            // endpoint does not answer, so that the softphone fails over.
            if bytes == b"\r\n\r\n" && !transport.is_fenced() {
                send(transport, handler, &flow, &Bytes::from_static(b"\r\n"));
            }
            continue;
        }
        admit_message(transport, handler, flow, (bytes, Instant::now()));
        tokio::task::yield_now().await;
    }
}
