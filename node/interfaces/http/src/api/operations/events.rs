//! The WebSocket (RFC 6455) event stream, resumable from a cursor.
//!
//! Nothing is buffered per subscriber: events are read from the stored rows as the subscriber consumes them. A slow
//! subscriber is closed with code 1008. If the cursor's event is no longer retained, the subscriber gets a `resync`
//! error and code 4000. If the cursor is ahead of this node's applied index, or the node loses quorum, it is closed with
//! code 1013: nothing is lost, and it can resume on another node.
//! When the token is revoked or expires, the stream closes with code 4001.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::Query;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade};
use axum::response::Response;
use futures_util::SinkExt;
use strowger_api as api;
use strowger_api::ops::EventQuery;
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::operations::event::{EventRow, event_key};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::Role;
use strowger_platform::masking::Mask;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::call::cdr_search;
use strowger_service::conversation::presence_monitor::{STREAM_TTL, report_inbox};
use strowger_service::error::ApiError;
use strowger_service::reader::Bypass;
use strowger_service::security::access_scope::{AccessScope, EventScopeFilter, event_id};
use strowger_service::security::principal::Principal;
use strowger_service::{NodeContext, view};
use tokio::time::{Instant, timeout};

use crate::limits;

/// Close code: resync, since the events after the cursor are no longer retained.
const CLOSE_RESYNC: u16 = 4000;
/// Close code: slow consumer (RFC 6455 §7.4.1, policy violation).
const CLOSE_SLOW: u16 = 1008;
/// Close code: this node is shutting down.
const CLOSE_GOING_AWAY: u16 = 1001;
/// Close code: try another node (RFC 6455 §7.4.2, registered as "try again later").
const CLOSE_BEHIND: u16 = 1013;
/// Close code: internal error.
const CLOSE_ERROR: u16 = 1011;
/// Close code: the token has expired or was revoked.
const CLOSE_REVOKED: u16 = 4001;
/// How long to wait for this node to reach a cursor from a more up-to-date node, before sending the subscriber
/// elsewhere.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// Events emitted for every queued call. A coalescing stream sends one of each type per batch.
const COALESCED_EVENTS: [&str; 7] =
    ["agent.state", "call.arrived", "call.queued", "call.offered", "call.ringing", "call.answered", "call.bridged"];
/// A coalescing stream reads this often under sustained load.
const COALESCE_INTERVAL: Duration = Duration::from_millis(100);
/// The burst allowance: an idle stream saves up reads for this long, so that the events of an isolated call are not
/// delayed.
const COALESCE_BURST: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    Now,
    Oldest,
    After(u64, u32),
}

fn parse_start(from: Option<&str>) -> Option<Start> {
    match from {
        None | Some("" | "now") => Some(Start::Now),
        Some("0") => Some(Start::Oldest),
        Some(cursor) => {
            let (index, n) = cursor.split_once('.')?;
            Some(Start::After(index.parse().ok()?, n.parse().ok()?))
        }
    }
}

pub async fn connect(
    Bypass(context): Bypass,
    Query(query): Query<EventQuery>,
    upgrade: WebSocketUpgrade,
) -> Result<Response, ApiError> {
    let principal = Principal::current()?;
    let text = query.from.as_deref();
    let start = parse_start(text).ok_or_else(|| {
        let what = format!("invalid cursor \"{}\"", text.unwrap_or(""));
        ApiError::bad_request(what, "use from=now, from=0 or an event's cursor")
    })?;
    let slot = SubscriberSlot::acquire(&context, &principal).ok_or_else(|| {
        let what = "too many event stream connections";
        ApiError::new(code::BUSY, what, "close unused connections, or try another node")
    })?;
    let coalesces = query.coalesce == Some(true);
    let upgrade = upgrade
        // Browsers offer this subprotocol alongside the token, and abort unless it is accepted.
        .protocols(["strowger"])
        // Keep the read buffer small, since every poll of the socket zeroes it.
        .read_buffer_size(256)
        .max_message_size(4_096)
        .max_write_buffer_size(256 << 10);
    Ok(upgrade.on_upgrade(move |socket| async move {
        serve(&slot.context, socket, start, principal, coalesces).await;
    }))
}

/// An event subscriber slot, released on drop.
struct SubscriberSlot {
    context: Arc<NodeContext>,
    name: String,
}

impl SubscriberSlot {
    fn acquire(context: &Arc<NodeContext>, principal: &Principal) -> Option<Self> {
        let mut subscribers = context.event_subscribers.0.lock();
        let total: usize = subscribers.values().sum();
        // A client's tokens share one quota, because its administrator can create more.
        let name = principal.scope.client().map_or_else(|| principal.name.clone(), |client| format!("\0{client}"));
        let count = subscribers.get(&name).copied().unwrap_or(0);
        let (quota, reserved) = match principal.role {
            Role::Admin => (limits::EVENT_SUBSCRIBERS_MAX, 0),
            // A single token must not lock the others out.
            Role::Supervisor | Role::Agent | Role::Reader | Role::User | Role::Auditor => {
                (limits::EVENT_SUBSCRIBERS_PER_TOKEN, limits::EVENT_SUBSCRIBERS_RESERVED)
            }
        };
        if total + reserved >= limits::EVENT_SUBSCRIBERS_MAX || count >= quota {
            return None;
        }
        subscribers.insert(name.clone(), count + 1);
        Some(Self { context: Arc::clone(context), name })
    }
}

impl Drop for SubscriberSlot {
    fn drop(&mut self) {
        let mut subscribers = self.context.event_subscribers.0.lock();
        if let Some(count) = subscribers.get_mut(&self.name) {
            *count -= 1;
        }
        subscribers.retain(|_, count| *count > 0);
    }
}

enum StreamEnd {
    Disconnected,
    /// Closed by us with this code.
    Close(u16, &'static str),
    /// The cursor is too old.
    Resync,
}

async fn serve(context: &NodeContext, mut socket: WebSocket, start: Start, principal: Principal, coalesces: bool) {
    let streaming = context.while_available(stream(context, &mut socket, start, principal, coalesces));
    let end = tokio::select! {
        end = streaming => end,
        () = context.until_stale() => Ok(StreamEnd::Close(CLOSE_BEHIND, "no quorum, try another node")),
    };
    let end = match end {
        Ok(end) => end,
        Err(error) if error.0.code == code::UNAVAILABLE => {
            StreamEnd::Close(CLOSE_BEHIND, "node is unavailable, try another node")
        }
        Err(ApiError(error)) => {
            if let Ok(text) = serde_json::to_string(&error.to_body()) {
                let _ = send(&mut socket, Message::text(text)).await;
            }
            StreamEnd::Close(CLOSE_ERROR, "cannot read an event")
        }
    };
    let (code, reason) = match end {
        StreamEnd::Disconnected => return,
        StreamEnd::Close(code, reason) => (code, reason),
        StreamEnd::Resync => {
            let what = "events after this cursor are no longer retained";
            let next = "reload the current state and resume with from=now";
            let body = OperatorError::new(code::RESYNC, what, next).to_body();
            if let Ok(text) = serde_json::to_string(&body) {
                let _ = send(&mut socket, Message::text(text)).await;
            }
            (CLOSE_RESYNC, "resync")
        }
    };
    let frame = CloseFrame { code, reason: reason.into() };
    let _ = send(&mut socket, Message::Close(Some(frame))).await;
}

async fn send(socket: &mut WebSocket, message: Message) -> Result<(), StreamEnd> {
    write(socket.send(message)).await
}

async fn write(operation: impl Future<Output = Result<(), axum::Error>>) -> Result<(), StreamEnd> {
    match timeout(limits::EVENT_WRITE_TIMEOUT, operation).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) => Err(StreamEnd::Disconnected),
        Err(_) => Err(StreamEnd::Close(CLOSE_SLOW, "slow consumer")),
    }
}

async fn stream(
    context: &NodeContext,
    socket: &mut WebSocket,
    start: Start,
    principal: Principal,
    coalesces: bool,
) -> StreamEnd {
    let redacts_customers = principal.redacts_customers();
    let (author, mut mask) = (principal.author, principal.mask);
    let mut filter = EventScopeFilter::new(principal.scope, principal.name, redacts_customers);
    filter.exclude_previous_owners(&context.state.read(), author);
    let mut applied = context.cluster.applied();
    let mut after = match start_key(context, start).await {
        Ok(after) => after,
        Err(end) => return end,
    };
    report_connected(context, filter.scope()).await;
    let mut last_pong: Option<Instant> = None;
    let mut ping = tokio::time::interval_at(Instant::now() + limits::EVENT_PING, limits::EVENT_PING);
    let mut next_read_at = Instant::now();
    loop {
        if coalesces {
            next_read_at = next_read_at.max(Instant::now()) + COALESCE_INTERVAL;
            tokio::time::sleep(next_read_at.duration_since(Instant::now() + COALESCE_BURST)).await;
        }
        // Mark before reading, so that entries applied in between are not missed.
        applied.mark_unchanged();
        let validity = loop {
            if let Some(principal) = context.principal_for(author) {
                filter.set_scope(principal.scope);
                mask = principal.mask;
            }
            let Some(validity) = context.remaining_validity(author) else {
                return StreamEnd::Close(CLOSE_REVOKED, "token expired or revoked");
            };
            match send_batch(context, socket, &mut after, (&mut filter, &mask), coalesces).await {
                Ok(true) => {}
                Ok(false) => break validity,
                Err(end) => return end,
            }
        };
        tokio::select! {
            changed = applied.changed() => if changed.is_err() {
                return StreamEnd::Close(CLOSE_GOING_AWAY, "node shutting down");
            },
            () = context.stop.cancelled() => return StreamEnd::Close(CLOSE_GOING_AWAY, "node shutting down"),
            () = tokio::time::sleep(validity) => {}
            _ = ping.tick() => {
                // A sleeping laptop leaves its connection open, so presence requires a recent pong. Clients that have
                // never answered a ping are exempt.
                if last_pong.is_none_or(|at| at.elapsed() < limits::PONG_TIMEOUT) {
                    report_connected(context, filter.scope()).await;
                }
                if let Err(end) = send(socket, Message::Ping(Vec::new().into())).await {
                    return end;
                }
            }
            message = socket.recv() => match message {
                Some(Ok(Message::Close(_)) | Err(_)) | None => return StreamEnd::Disconnected,
                Some(Ok(Message::Pong(_))) => last_pong = Some(Instant::now()),
                Some(Ok(_)) => {}
            },
        }
    }
}

/// A stream with an agent token counts as that agent's open desktop and inbox.
async fn report_connected(context: &NodeContext, scope: &AccessScope) {
    context.report_desktop_open(scope);
    if let AccessScope::Agent(agent, _) = scope {
        report_inbox(context, agent, STREAM_TTL).await;
    }
}

/// Resolves the start position to the key after which to read.
async fn start_key(context: &NodeContext, start: Start) -> Result<Vec<u8>, StreamEnd> {
    match start {
        Start::Now => Ok(event_key(context.state.read().meta.index, u32::MAX).to_vec()),
        Start::Oldest => Ok(Vec::new()),
        Start::After(index, n) => {
            let reached = timeout(CATCH_UP_TIMEOUT, context.cluster.wait_applied(index)).await;
            if reached != Ok(true) {
                return Err(match is_beyond_log(context, index).await {
                    true => StreamEnd::Resync,
                    false => StreamEnd::Close(CLOSE_BEHIND, "node is lagging, try another node"),
                });
            }
            let key = event_key(index, n).to_vec();
            match context.cluster.rows().get(Table::Event, &key) {
                Some(_) => Ok(key),
                None => Err(StreamEnd::Resync),
            }
        }
    }
}

/// True if `index` is beyond the end of the cluster's log. This is checked by committing a new entry and seeing whether
/// it gets a lower index.
async fn is_beyond_log(context: &NodeContext, index: u64) -> bool {
    let command = encode_command(&Command::Tick);
    let (_, committed) = context.cluster.propose_indexed(command, CATCH_UP_TIMEOUT).await;
    committed != 0 && committed < index
}

fn is_visible(
    context: &NodeContext,
    rows: &dyn RowsRead,
    filter: &mut EventScopeFilter,
    key: &[u8],
    event: &EventRow,
) -> bool {
    let call = filter.call_needing_cdr(event);
    match call.and_then(|call| cdr_search::find_by_call(rows, call)) {
        Some((_, record)) => filter.can_view_with_cdr(&record, event),
        None => filter.can_view(&context.state.read(), event_id(key), event),
    }
}

/// Redacts the withheld numbers of the event's call.
fn redact(context: &NodeContext, rows: &dyn RowsRead, scope: &AccessScope, event: api::Event) -> api::Event {
    let call_field = || event.fields.get("call")?.as_str()?.parse().ok();
    match event.entity.parse().ok().or_else(call_field) {
        Some(call) => scope.withheld_in(&context.state, rows, call).redact(event),
        None => event,
    }
}

/// Sends the next batch of events. Returns true if there may be more.
async fn send_batch(
    context: &NodeContext,
    socket: &mut WebSocket,
    after: &mut Vec<u8>,
    (filter, mask): (&mut EventScopeFilter, &Mask),
    coalesces: bool,
) -> Result<bool, StreamEnd> {
    let rows = context.cluster.rows();
    let applied = *context.cluster.applied().borrow();
    let page = context.event_tail.read(&*rows, applied, after);
    let mut needs_flush = false;
    let mut sent: Vec<&str> = Vec::new();
    for (key, event) in page.after(after) {
        let event = event
            .as_ref()
            .filter(|row| filter.is_unrestricted() || is_visible(context, &*rows, filter, key, row))
            .filter(|row| !(coalesces && is_repeat(&mut sent, &row.kind)))
            .cloned()
            .map(|row| match filter.scope().login_client() {
                Some(_) => filter.without_foreign_author(&context.state.read(), row),
                None => row,
            })
            .and_then(|row| view::operations::event(key, filter.redact(row)))
            .map(|event| redact(context, &*rows, filter.scope(), event));
        after.clone_from(key);
        let text = event.and_then(|event| serde_json::to_string(&event).ok());
        if let Some(text) = text {
            write(socket.feed(Message::text(mask.redact_json(text)))).await?;
            needs_flush = true;
        }
    }
    if needs_flush {
        write(socket.flush()).await?;
    }
    Ok(page.is_full())
}

/// True for a routine event whose type was already sent; otherwise records the type.
fn is_repeat(sent: &mut Vec<&'static str>, kind: &str) -> bool {
    let routine = COALESCED_EVENTS.into_iter().find(|routine| *routine == kind);
    let is_repeat = routine.is_some_and(|routine| sent.contains(&routine));
    sent.extend(routine.filter(|_| !is_repeat));
    is_repeat
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_per_call_events_are_coalesced() {
        let mut sent = Vec::new();
        let kinds = ["agent.state", "call.ended", "call.queued", "agent.state", "call.ended"];
        assert_eq!(kinds.map(|kind| is_repeat(&mut sent, kind)), [false, false, false, true, false]);
    }

    #[test]
    fn cursors_are_parsed_or_rejected() {
        let table = [
            (None, Some(Start::Now)),
            (Some("now"), Some(Start::Now)),
            (Some("0"), Some(Start::Oldest)),
            (Some("42.7"), Some(Start::After(42, 7))),
            (Some("42"), None),
            (Some("x.1"), None),
            (Some("-1.1"), None),
        ];
        for (text, expected) in table {
            assert_eq!(parse_start(text), expected, "{text:?}");
        }
    }
}
