//! A visitor's WebSocket. Nothing is buffered per socket: messages are read from the stored rows after the visitor's
//! cursor.

use axum::body::Bytes;
use axum::extract::ws::{Message, WebSocket};
use serde::de::DeserializeOwned;
use strowger_model::conversation::WakeTopic;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::admission::Client;
use super::presence::Reporter;
use super::protocol::{Action, Frame, Hello, Hint, Request};
use super::visitor::Visitor;
use crate::limits;

enum Disconnect {
    Closed,
    Refused(ApiError),
}

impl From<ApiError> for Disconnect {
    fn from(error: ApiError) -> Self {
        Self::Refused(error)
    }
}

pub(super) async fn serve(mut socket: WebSocket, client: Client, nodes: Vec<String>) {
    let context = client.context.clone();
    let session = async { context.while_available(run(&mut socket, client, nodes)).await? };
    if let Some(Err(Disconnect::Refused(error))) = context.stop.run_until_cancelled(session).await {
        let _ = send(&mut socket, &error_frame(None, &error, true)).await;
    }
    let _ = timeout(limits::EVENT_WRITE_TIMEOUT, socket.send(Message::Close(None))).await;
}

async fn run(socket: &mut WebSocket, client: Client, nodes: Vec<String>) -> Result<(), Disconnect> {
    let hello: Hello =
        timeout(limits::FIRST_REQUEST_TIMEOUT, receive_hello(socket)).await.map_err(|_| Disconnect::Closed)??;
    client.count_request()?;
    let (context, chat) = (client.context.clone(), client.spec()?.chat);
    let image_max = if client.images_per_chat()? > 0 { limits::CHAT_IMAGE_BYTES } else { 0 };
    let visitor = Visitor::new(client, &hello.visitor, &hello.after)?;
    let (callback, text_max) = (!chat.callback_numbers.is_empty(), limits::CHAT_TEXT_CHARS);
    send(socket, &Frame::Welcome { title: chat.title, greeting: chat.greeting, callback, text_max, image_max, nodes })
        .await?;
    event_loop(socket, &context, visitor, &hello).await
}

async fn event_loop(
    socket: &mut WebSocket,
    context: &NodeContext,
    mut visitor: Visitor,
    hello: &Hello,
) -> Result<(), Disconnect> {
    let mut reporter = Reporter::new(context, hello.page.as_deref());
    let (mut last_received, mut heartbeat) = (Instant::now(), Instant::now() + limits::CHAT_HEARTBEAT);
    let mut bucket_empty_at = Instant::now();
    loop {
        // On a partitioned node the visitor would miss replies, so disconnect.
        context.require_quorum().await?;
        let mut subscription = context.conversations.subscribe(WakeTopic::Conversation(visitor.conversation()));
        let (frames, has_more) = visitor.updates().await?;
        for frame in &frames {
            send(socket, frame).await?;
        }
        if has_more {
            continue;
        }
        reporter.heartbeat(visitor.open_chat());
        // Hints and control frames are handled in this inner loop, since they do not require a new status frame.
        loop {
            let frame = tokio::select! {
                () = subscription.changed() => break,
                () = sleep_until(heartbeat) => {
                    heartbeat = Instant::now() + limits::CHAT_HEARTBEAT;
                    if hello.ping {
                        ping(socket, last_received).await?;
                    }
                    break;
                }
                frame = receive(socket) => frame?,
            };
            if let Some(frame) = frame {
                let Ok(hint) = parse::<Hint>(&frame) else {
                    respond(socket, &visitor, parse(&frame)?).await?;
                    reporter.report(Hint::Typing { typing: false });
                    last_received = Instant::now();
                    break;
                };
                reporter.report(hint);
            }
            last_received = Instant::now();
            // A leaky bucket bounds the cost of a flood, without delaying the message that follows a hint.
            bucket_empty_at = bucket_empty_at.max(last_received) + limits::CHAT_REFUSAL_DELAY;
            if bucket_empty_at > last_received + limits::CHAT_HEARTBEAT {
                sleep(limits::CHAT_REFUSAL_DELAY).await;
            }
        }
    }
}

async fn ping(socket: &mut WebSocket, last_received: Instant) -> Result<(), Disconnect> {
    if last_received.elapsed() > limits::PONG_TIMEOUT {
        return Err(Disconnect::Closed);
    }
    write(socket, Message::Ping(Bytes::new())).await
}

async fn respond(socket: &mut WebSocket, visitor: &Visitor, Request { id, action }: Request) -> Result<(), Disconnect> {
    // Rate-limited callback requests are not retried: a callback that is accepted hours later would surprise the
    // visitor.
    let may_retry = !matches!(action, Action::Callback { .. });
    let Err(error) = visitor.handle(&id, action).await else {
        return send(socket, &Frame::Ack { id }).await;
    };
    send(socket, &error_frame(Some(id), &error, may_retry)).await?;
    sleep(limits::CHAT_REFUSAL_DELAY).await;
    Ok(())
}

fn error_frame(id: Option<String>, error: &ApiError, may_retry: bool) -> Frame {
    let retry = match &*error.0.code {
        code::CHAT_RATE_LIMIT => may_retry,
        code::NO_QUORUM | code::OUTCOME_UNKNOWN | code::BUSY | code::UNAVAILABLE => true,
        _ => false,
    };
    Frame::Error { id, retry, error: error.0.to_body().error }
}

async fn receive_hello(socket: &mut WebSocket) -> Result<Hello, Disconnect> {
    loop {
        match receive(socket).await? {
            Some(frame) => return parse(&frame),
            None => sleep(limits::CHAT_REFUSAL_DELAY).await,
        }
    }
}

/// The next frame's data; `None` for a ping or pong. Cancel-safe.
async fn receive(socket: &mut WebSocket) -> Result<Option<Bytes>, Disconnect> {
    match socket.recv().await.ok_or(Disconnect::Closed)?.map_err(invalid_frame)? {
        Message::Close(_) => Err(Disconnect::Closed),
        Message::Ping(_) | Message::Pong(_) => Ok(None),
        frame => Ok(Some(frame.into_data())),
    }
}

fn parse<T: DeserializeOwned>(frame: &[u8]) -> Result<T, Disconnect> {
    serde_json::from_slice(frame).map_err(invalid_frame)
}

fn invalid_frame(reason: impl std::fmt::Display) -> Disconnect {
    let next = format!("send JSON frames of at most {} bytes", limits::CHAT_FRAME_BYTES);
    Disconnect::Refused(ApiError::bad_request(format!("invalid chat frame: {reason}"), &next))
}

async fn send(socket: &mut WebSocket, frame: &Frame) -> Result<(), Disconnect> {
    let text = serde_json::to_string(frame).map_err(|_| Disconnect::Closed)?;
    write(socket, Message::text(text)).await
}

async fn write(socket: &mut WebSocket, message: Message) -> Result<(), Disconnect> {
    let sent = timeout(limits::EVENT_WRITE_TIMEOUT, socket.send(message)).await;
    sent.ok().and_then(Result::ok).ok_or(Disconnect::Closed)
}
