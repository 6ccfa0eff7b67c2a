//! One visitor's WebSocket. Nothing is buffered for it: messages are read from the rows after its cursor.

use axum::extract::ws::{Message, WebSocket};
use serde::de::DeserializeOwned;
use strowger_core::conversation::WakeTopic;
use strowger_platform::fault::code;
use strowger_service::error::ApiError;
use tokio::time::{sleep, timeout};

use super::admission::Client;
use super::protocol::{Action, Frame, Hello, Request};
use super::visitor::Visitor;
use crate::limits;

/// Why a session ends.
enum End {
    Closed,
    Refused(ApiError),
}

impl From<ApiError> for End {
    fn from(refused: ApiError) -> Self {
        Self::Refused(refused)
    }
}

pub(super) async fn serve(mut socket: WebSocket, client: Client, nodes: Vec<String>) {
    let context = client.context.clone();
    let session = async {
        context
            .while_available(run(&mut socket, client, nodes))
            .await?
    };
    if let Some(Err(End::Refused(refused))) = context.stop.run_until_cancelled(session).await {
        let _ = send(&mut socket, &error(None, &refused, true)).await;
    }
    let _ = timeout(
        limits::EVENT_WRITE_TIMEOUT,
        socket.send(Message::Close(None)),
    )
    .await;
}

async fn run(socket: &mut WebSocket, client: Client, nodes: Vec<String>) -> Result<(), End> {
    let hello: Hello = timeout(limits::FIRST_REQUEST_TIMEOUT, receive(socket))
        .await
        .map_err(|_| End::Closed)??;
    client.count_request()?;
    let (context, chat) = (client.context.clone(), client.spec()?.chat);
    let mut visitor = Visitor::new(client, &hello.visitor, &hello.after)?;
    let (callback, text_max) = (!chat.callback_numbers.is_empty(), limits::CHAT_TEXT_CHARS);
    send(
        socket,
        &Frame::Welcome {
            title: chat.title,
            greeting: chat.greeting,
            callback,
            text_max,
            nodes,
        },
    )
    .await?;
    loop {
        // An isolated node would keep the visitor from the replies.
        context.require_quorum().await?;
        let mut subscription = context
            .conversations
            .subscribe(WakeTopic::Conversation(visitor.conversation()));
        let (frames, has_more) = visitor.updates().await?;
        for frame in &frames {
            send(socket, frame).await?;
        }
        if has_more {
            continue;
        }
        tokio::select! {
            _ = subscription.changed() => {}
            () = sleep(limits::CHAT_HEARTBEAT) => {}
            request = receive(socket) => respond(socket, &visitor, request?).await?,
        }
    }
}

async fn respond(
    socket: &mut WebSocket,
    visitor: &Visitor,
    Request { id, action }: Request,
) -> Result<(), End> {
    // A callback that is granted hours later would surprise the visitor.
    let may_retry = !matches!(action, Action::Callback { .. });
    let Err(refused) = visitor.handle(&id, action).await else {
        return send(socket, &Frame::Ack { id }).await;
    };
    send(socket, &error(Some(id), &refused, may_retry)).await?;
    sleep(limits::CHAT_REFUSAL_DELAY).await;
    Ok(())
}

fn error(id: Option<String>, refused: &ApiError, may_retry: bool) -> Frame {
    let retry = match &*refused.0.code {
        code::CHAT_RATE_LIMIT => may_retry,
        code::NO_QUORUM | code::OUTCOME_UNKNOWN | code::BUSY | code::UNAVAILABLE => true,
        _ => false,
    };
    Frame::Error {
        id,
        retry,
        error: refused.0.to_body().error,
    }
}

/// Cancel-safe.
async fn receive<T: DeserializeOwned>(socket: &mut WebSocket) -> Result<T, End> {
    let invalid = |why: &dyn std::fmt::Display| {
        let next = format!(
            "send JSON frames of at most {} bytes",
            limits::CHAT_FRAME_BYTES
        );
        End::Refused(ApiError::bad_request(
            format!("invalid chat frame: {why}"),
            &next,
        ))
    };
    loop {
        match socket
            .recv()
            .await
            .ok_or(End::Closed)?
            .map_err(|why| invalid(&why))?
        {
            Message::Close(_) => return Err(End::Closed),
            Message::Ping(_) | Message::Pong(_) => sleep(limits::CHAT_REFUSAL_DELAY).await,
            frame => {
                return serde_json::from_slice(&frame.into_data()).map_err(|why| invalid(&why));
            }
        }
    }
}

async fn send(socket: &mut WebSocket, frame: &Frame) -> Result<(), End> {
    let text = serde_json::to_string(frame).map_err(|_| End::Closed)?;
    let sent = timeout(
        limits::EVENT_WRITE_TIMEOUT,
        socket.send(Message::text(text)),
    )
    .await;
    sent.ok().and_then(Result::ok).ok_or(End::Closed)
}
