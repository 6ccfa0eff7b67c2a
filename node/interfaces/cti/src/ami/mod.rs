//! The Asterisk Manager Interface (AMI), as of Asterisk 22. Clients parse the `Message` text, so it matches Asterisk's
//! wherever Asterisk has an equivalent case.

mod call_actions;
mod call_events;
mod cause;
mod channel;
mod cli;
mod delivery;
mod dialplan;
mod events;
mod extensions;
pub mod filter;
mod login;
mod member_actions;
mod member_fallback;
mod members;
pub mod message;
mod originate;
mod queues;
mod response;
mod rtcp;
mod status;
mod system;

use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use tokio::time::{Instant, sleep_until};

pub(crate) use self::channel::CHANNEL_ID;
use self::delivery::Delivery;
pub(crate) use self::delivery::Rendered;
use self::filter::Filters;
use self::message::{Request, decode};
use self::originate::Originate;
use self::response::{Failure, Outcome, Response};
use crate::Cti;
use crate::connection::Connection;
use crate::session::Session;

const VERSION: &str = "11.0.0";
/// Maximum `ActionID` length, since the ID is repeated in every item of a list response.
const ACTION_ID_BYTES: usize = 256;

/// The action names and synopses that `ListCommands` returns.
const ACTIONS: &[(&str, &str)] = &[
    ("Agents", "List agent pool channels"),
    ("Atxfer", "Start an attended transfer"),
    ("BlindTransfer", "Transfer the other party"),
    ("CancelAtxfer", "Cancel an attended transfer"),
    ("Challenge", "Get an MD5 challenge"),
    ("Command", "Run a status command"),
    ("CoreSettings", "Show the versions"),
    ("CoreShowChannels", "List channels"),
    ("CoreStatus", "Show uptime and call counts"),
    ("Events", "Select event classes"),
    ("ExtensionState", "Show an extension's state"),
    ("ExtensionStateList", "List extension states"),
    ("Filter", "Add an event filter"),
    ("Getvar", "Read call data"),
    ("Hangup", "Hang up a channel"),
    ("ListCommands", "List actions"),
    ("Login", "Log in with a token"),
    ("Logoff", "End the session"),
    ("MixMonitorMute", "Pause or resume a recording"),
    ("Originate", "Click-to-dial"),
    ("PJSIPShowEndpoint", "Show an extension"),
    ("PJSIPShowEndpoints", "List extensions"),
    ("PJSIPShowRegistrationInboundContactStatuses", "List registrations"),
    ("Ping", "Keepalive"),
    ("PlayDTMF", "Send a DTMF digit"),
    ("QueueAdd", "Log an agent in to a queue"),
    ("QueuePause", "Pause or unpause a member"),
    ("QueuePenalty", "Set a member's penalty"),
    ("QueueRemove", "Log an agent out of a queue"),
    ("QueueReset", "Reset queue counters"),
    ("QueueStatus", "List queues, members and callers"),
    ("QueueSummary", "Summarise queues"),
    ("Redirect", "Transfer a channel"),
    ("Setvar", "Set call data"),
    ("Status", "Show channel status"),
    ("UserEvent", "Send an event to all clients"),
];

/// An authenticated AMI session.
struct Manager {
    cti: Arc<Cti>,
    session: Session,
    filters: Filters,
    delivery: Delivery,
    /// Pending Originates, bounded by the per-extension call limit.
    originates: Vec<Originate>,
}

pub(crate) async fn serve(cti: Arc<Cti>, mut connection: Connection) -> io::Result<()> {
    let result = run_session(cti, &mut connection).await;
    if let Err(error) = &result
        && error.kind() == io::ErrorKind::InvalidData
    {
        let mut response = Response::default();
        response.error(error);
        connection.write(response.text.as_bytes()).await?;
    }
    result
}

async fn run_session(cti: Arc<Cti>, connection: &mut Connection) -> io::Result<()> {
    connection.write(format!("Asterisk Call Manager/{VERSION}\r\n").as_bytes()).await?;
    let mut input = BytesMut::new();
    let Some(mut manager) = login::log_in(cti, connection, &mut input).await? else {
        return Ok(());
    };
    let (mut is_reading, mut logoff) = (true, None);
    // A synchronous Originate gets its response even if a Logoff or a half-close follows it.
    while is_reading || manager.originates.iter().any(|originate| !originate.is_async) {
        let deadline = manager.originates.iter().filter_map(|originate| originate.deadline).min();
        let output = tokio::select! {
            // Events first: a stream of requests must not make a client fall behind.
            biased;
            batch = manager.session.next() => {
                manager.send_events(batch?.as_ref(), connection).await?;
                continue;
            }
            () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                manager.expire_originates().await;
                continue;
            }
            request = next_request(connection, &mut input), if is_reading => {
                let Some(request) = request? else {
                    is_reading = false;
                    continue;
                };
                let mut response = Response::for_request(&request);
                if action(&request) == "logoff" {
                    (is_reading, logoff) = (false, Some(response));
                    continue;
                }
                if let Err(Failure(message)) = manager.execute(&request, &mut response).await {
                    response.error(message);
                }
                response.text
            }
        };
        connection.write(output.as_bytes()).await?;
    }
    match logoff {
        Some(response) => log_off(connection, response).await,
        None => Ok(()),
    }
}

/// Reads the next request; `None` at the end of the stream. Cancel-safe.
async fn next_request(connection: &mut Connection, input: &mut BytesMut) -> io::Result<Option<Request>> {
    loop {
        let request = decode(input)?;
        if request.is_some() || connection.read(input).await? == 0 {
            return Ok(request);
        }
    }
}

fn action(request: &Request) -> String {
    request.get("Action").unwrap_or_default().to_ascii_lowercase()
}

async fn log_off(connection: &mut Connection, mut response: Response) -> io::Result<()> {
    response.begin("Response", "Goodbye").put("Message", "Thanks for all the fish.");
    connection.write(response.text.as_bytes()).await
}

impl Manager {
    async fn execute(&mut self, request: &Request, response: &mut Response) -> Outcome {
        if request.get("ActionID").is_some_and(|id| id.len() > ACTION_ID_BYTES) {
            return Err(Failure(format!("ActionID exceeds {ACTION_ID_BYTES} bytes")));
        }
        match action(request).as_str() {
            "originate" => self.originate(request, response).await,
            "hangup" => self.hang_up(request, response).await,
            "mixmonitormute" => self.mute_recording(request, response).await,
            "playdtmf" => self.play_dtmf(request, response).await,
            "redirect" => self.redirect(request, response).await,
            "blindtransfer" => self.transfer(request, false).await.and_then(|()| response.done("Transfer succeeded")),
            "atxfer" => self.transfer(request, true).await.and_then(|()| response.done("Atxfer successfully queued")),
            "cancelatxfer" => self.cancel_transfer(request, response).await,
            "status" => self.status(request, response),
            "coreshowchannels" => self.show_channels(response),
            "getvar" => self.get_variable(request, response),
            "setvar" => self.set_variable(request, response).await,
            "extensionstate" => self.extension_state(request, response),
            "extensionstatelist" => self.extension_states(response),
            "pjsipshowendpoints" => self.endpoints(response),
            "pjsipshowendpoint" => self.endpoint(request, response),
            "pjsipshowregistrationinboundcontactstatuses" => self.contact_statuses(response),
            "queueadd" => self.queue_add(request, response).await,
            "queueremove" => self.queue_remove(request, response).await,
            "queuepause" => self.queue_pause(request, response).await,
            "queuepenalty" => self.queue_penalty(request, response).await,
            "queuereset" => self.queue_reset(request, response).await,
            // The list is always empty: our agents are queue members, and never wait on an open channel as in
            // Asterisk's agent pool.
            "agents" => {
                response.start_list("Agents will follow");
                response.end_list("AgentsComplete")
            }
            "userevent" => self.user_event(request, response).await,
            "queuestatus" => self.queue_status(request, response),
            "queuesummary" => self.queue_summary(request, response),
            _ => self.session_action(request, response),
        }
    }

    fn session_action(&mut self, request: &Request, response: &mut Response) -> Outcome {
        match action(request).as_str() {
            "filter" => self.add_filter(request, response),
            "events" => {
                let is_on = self.filters.set_mask(request.get("EventMask").ok_or("Invalid event mask")?);
                response.success().put("Events", if is_on { "On" } else { "Off" });
                Ok(())
            }
            "ping" => {
                let now = self.cti.context.now().0;
                response
                    .success()
                    .put("Ping", "Pong")
                    .put("Timestamp", format!("{}.{:03}000", now / 1_000, now % 1_000));
                Ok(())
            }
            "coresettings" => self.core_settings(response),
            "corestatus" => self.core_status(response),
            "command" => self.cli_command(request, response),
            "listcommands" => {
                let mut message = response.success();
                for (name, synopsis) in ACTIONS {
                    message.put(name, synopsis);
                }
                Ok(())
            }
            "challenge" => Err("Already authenticated".into()),
            "login" => response.done("Already authenticated"),
            _ => {
                let name = request.get("Action").ok_or("Missing action in request")?;
                Err(Failure(format!(
                    "Invalid/unknown command: {name}. Use Action: ListCommands to show available commands."
                )))
            }
        }
    }

    fn add_filter(&mut self, request: &Request, response: &mut Response) -> Outcome {
        if !request.get("Operation").is_some_and(|operation| operation.eq_ignore_ascii_case("add")) {
            return Err("Unknown operation".into());
        }
        reject_unsupported(request, &["MatchCriteria"])?;
        self.filters.add(request.get("Filter").ok_or("Filter not specified")?).map_err(Failure)?;
        response.done("Success")
    }
}

/// Rejects headers that would change the meaning of an action.
fn reject_unsupported(request: &Request, headers: &[&'static str]) -> Outcome {
    let found = headers.iter().copied().find(|&name| request.get(name).is_some());
    found.map_or(Ok(()), |name| Err(Failure(format!("{name} is not supported"))))
}
