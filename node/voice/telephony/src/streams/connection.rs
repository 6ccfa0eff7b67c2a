//! A Media Streams WebSocket connection, from the `connected` message to `stop`, with write and ping timeouts.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use strowger_model::ivr::flow::bot::BotFailure;
use strowger_supervisor::task;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{Error, Message};

use super::dial::{Socket, dial};
use super::protocol::Writer;
use super::{Stream, with_server_text};
use crate::limits;

/// The kind of failure, and the reason for the alarm.
pub(super) type Failure = (BotFailure, String);

pub(super) struct Connection {
    socket: Socket,
    writer: Writer,
    timeout: Duration,
    received_at: Instant,
    /// When the outstanding ping was sent.
    pinged_at: Option<Instant>,
}

impl Connection {
    pub(super) async fn open(stream: &Stream, tracks: &[&str]) -> Result<Self, Failure> {
        let socket =
            dial(stream).await.map_err(|reason| (BotFailure::Unreachable, format!("cannot connect: {reason}")))?;
        let mut connection = Self {
            socket,
            writer: Writer::new(rand::random(), stream.tenant.to_string(), stream.call.to_string()),
            timeout: Duration::from_millis(stream.spec.timeout_ms),
            received_at: Instant::now(),
            pinged_at: None,
        };
        connection.write(Message::text(Writer::CONNECTED)).await?;
        connection.send(|writer| writer.start(tracks, &stream.parameters)).await?;
        Ok(connection)
    }

    pub(super) async fn send(&mut self, message: impl FnOnce(&mut Writer) -> String) -> Result<(), Failure> {
        let text = message(&mut self.writer);
        self.write(Message::text(text)).await
    }

    /// Sends a message, and fails only on timeout. A broken connection is reported by `receive` instead, once the
    /// server's last messages have been read.
    async fn write(&mut self, message: Message) -> Result<(), Failure> {
        let written = timeout(self.timeout * limits::STREAM_STALL_FACTOR, self.socket.send(message)).await;
        written.map(drop).map_err(|_| (BotFailure::Timeout, "write timed out (`timeout_s`)".to_owned()))
    }

    /// The next message; `None` after a normal close. Cancel-safe.
    pub(super) async fn receive(&mut self) -> Result<Option<Bytes>, Failure> {
        loop {
            let message = self.socket.next().await.unwrap_or(Err(Error::ConnectionClosed));
            (self.received_at, self.pinged_at) = (Instant::now(), None);
            return match message {
                Ok(Message::Ping(_) | Message::Pong(_)) => continue,
                Ok(Message::Close(Some(frame))) if frame.code != CloseCode::Normal => Err((
                    BotFailure::Disconnected,
                    with_server_text(format!("closed with code {}", frame.code), frame.reason.as_str()),
                )),
                Ok(Message::Close(_)) => Ok(None),
                Ok(message) => Ok(Some(message.into_data())),
                Err(Error::Capacity(reason)) => Err((BotFailure::InvalidMessage, reason.to_string())),
                Err(reason) => Err((BotFailure::Disconnected, format!("connection lost: {reason}"))),
            };
        }
    }

    /// Pings a quiet server. The ping queues behind our audio, so it also detects a slow reader.
    pub(super) async fn keep_alive(&mut self) -> Result<(), Failure> {
        match self.pinged_at {
            Some(at) if at.elapsed() >= self.timeout * limits::STREAM_STALL_FACTOR => {
                Err((BotFailure::Timeout, "ping timed out (`timeout_s`)".to_owned()))
            }
            None if self.received_at.elapsed() >= limits::STREAM_PING_INTERVAL => {
                self.pinged_at = Some(Instant::now());
                self.write(Message::Ping(Bytes::new())).await
            }
            _ => Ok(()),
        }
    }

    /// Closes the connection in the background. If we will reconnect, no `stop` message is sent, so that the server
    /// keeps its context.
    pub(super) fn close(mut self, reconnects: bool, failure: Option<Failure>) {
        let code = match &failure {
            _ if reconnects => CloseCode::Restart,
            Some(_) => CloseCode::Policy,
            None => CloseCode::Normal,
        };
        task::spawn(timeout(self.timeout, async move {
            if let Some((_, reason)) = failure {
                let _ = self.send(|writer| writer.error(&reason)).await;
            }
            if !reconnects {
                let _ = self.send(Writer::stop).await;
            }
            let _ = self.write(Message::Close(Some(CloseFrame { code, reason: "".into() }))).await;
            // Unread input would turn the close into a TCP reset.
            while let Some(Ok(_)) = self.socket.next().await {}
        }));
    }
}
