//! # AMI actions and events
//!
//! Strowger's [Asterisk Manager Interface](../../integration/ami.md) follows Asterisk 22. Clients parse the `Message`
//! text, so it matches Asterisk's wherever Asterisk has an equivalent case.
//!
//! ## Connections
//!
//! A node listens on its service addresses and its own address, and reports the calls of the whole cluster. The secret
//! is an access token. An MD5 login needs a token created with `--ami`, and its name or id as the user name. A
//! plain-text login works with any token and user name.
//!
//! Roles and scopes, the phones that a token may ring, number masking, rate limits, client quotas and the audit log
//! apply as in the REST API. For a reader, call data is hidden, and by default so are all but the last four digits of
//! external numbers. An application for one client, team or agent takes a token with that scope. A call that enters the
//! scope appears as a new call, and one that leaves it appears to end. Revoking a token closes its connections at once.
//!
//! When a service address moves, its connections break: reconnect, log in and list the calls. They keep their ids, and
//! their events continue. Events are not replayed, so drop the calls that are no longer listed. If you need every
//! event, use the [event stream](../../integration/screen-pop.md). A machine that loses power cannot close its
//! connections, so send keepalives. Without quorum, logins and commands fail, and the connection is closed after five
//! seconds.
//!
//! | Per node | Limit | Beyond it |
//! |---|---|---|
//! | sessions | 256, and 128 per token | the login fails |
//! | connections before login | 256, and 128 per IP address | closed |
//! | time to log in | 30 s | closed |
//! | failed logins from an IP address | 10 per token id, then one every 2 minutes; 100 in all, then one every 3 s | the login fails |
//! | slow reader | one write blocked for 10 s, or 512 batches behind | closed; other clients are unaffected |
//!
//! The connection limits shrink with an open-file limit below 26,000. Banned addresses cannot connect.
//!
//! Events are sent in batches, delayed by up to 6 ms per session on the node and at most 100 ms. See the [CPU
//! cost](../benchmarks.md).
//!
//! ## Actions
//!
//! A request is UTF-8, of at most 16 KiB, with an `ActionID` of at most 256 bytes. Requests may be pipelined. `Channel`
//! takes a name or a `Uniqueid`. Any other action than these gets `Response: Error`.
//!
//! | Action | Notes |
//! |---|---|
//! | Challenge, Login, Logoff, Ping, ListCommands | a session gets SuccessfulAuth only for its own login |
//! | CoreSettings, CoreStatus | version 22.0.0; the node's uptime, with times in UTC. Processed calls are all-time queue calls |
//! | Command | `core show version`, `core show uptime [seconds]`, `core show calls`, `core show channels` (also `count` and `concise`), `queue show [NAME]` |
//! | Events | selects [event classes](#events) |
//! | Filter | up to 32 regular expressions, without backreferences or `MatchCriteria`; `!` excludes |
//! | UserEvent | about 4 KB at most, between unscoped tokens on all nodes. Values are masked like call data. The REST command is `user_event` |
//! | Originate, Redirect, PlayDTMF | see [Originate](#originate), [Redirect](#redirect) and [PlayDTMF](#playdtmf) |
//! | MixMonitorMute | pauses or resumes the recording in both directions, whatever the `Direction`; sends no event |
//! | MixMonitor, StopMixMonitor | start or pause the call's recording, if its policy allows. `File`, `Options` and `Command` have no effect: see `MIXMONITOR_FILENAME` |
//! | Park, ParkedCalls | the channel's peer, which must be an extension, parks it, in `ParkingSpace` if given. There is one lot, `default`, with the site's timeout |
//! | ConfbridgeList | `Conference` is a room's number; a moderator is `Admin` and `MarkedUser` |
//! | MailboxCount | the context is ignored, and no message is urgent |
//! | Hangup | one channel; `Cause` has no effect |
//! | BlindTransfer, Atxfer, CancelAtxfer | on the transferor's channel; its hangup completes an Atxfer. `Exten` is dialled as from its extension, whatever the `Context`. An Atxfer to a queue, IVR, mailbox, room or parking slot completes at once, as a blind transfer |
//! | Status, CoreShowChannels | Status takes `Channel`, `Variables` and `AllVariables` |
//! | Getvar, Setvar | [see below](#variables) |
//! | ExtensionState, ExtensionStateList, DeviceStateList, PJSIPShowEndpoints | extensions only; DND shows as `Busy` |
//! | PJSIPShowEndpoint | state, channels and contacts, without `pjsip.conf` options or AuthDetail |
//! | PJSIPShowRegistrationInboundContactStatuses | contacts need an unscoped token. `UserAgent` has up to 128 characters, and is `unknown` until the phone sends one. `RoundtripUsec` is `N/A`, and the qualify settings are 0 |
//! | QueueStatus, QueueSummary, QueueAdd, QueueRemove, QueuePause, QueuePenalty, QueueReset | see [queue members](#queue-members) |
//! | Agents | an empty list: agents are queue members, not an agent pool |
//!
//! Call control follows the rules of the [REST operations](../api/call.md). `Context` and `Priority` have no effect.
//!
//! ### Originate
//!
//! | `Channel` | Call |
//! |---|---|
//! | `PJSIP/1001`, `SIP/1001`, `Local/1001@any` | click-to-dial |
//! | `Local/030123456@any`, `PJSIP/030123456@trunk`, `SIP/trunk/030123456` | customer-first, to an internal `Exten`. The outbound routes choose the trunk |
//!
//! `Channel` rings for `Timeout`: 30 s by default, at most 60 s. Instead of `Exten`, `Application` may be `Dial` with
//! one destination, `Queue` with a queue that has a number, or [ChanSpy](#chanspy). The options of `Dial` and `Queue`
//! are ignored.
//!
//! A hint that cannot be used is dropped, and the call is placed:
//!
//! | Hint | Effect |
//! |---|---|
//! | `CallerID`, `CALLERID(num)`, `CALLERID(all)` | the caller ID on the trunk, if it is a number of the site that the token may present |
//! | `PJSIP_HEADER()` or `SIPADDHEADER` that asks for auto-answer or intercom | auto-answer, if the token may request it. Other headers are not sent |
//! | `Account`, `CHANNEL(accountcode)` | `AccountCode`, stored as the call data `CDR(accountcode)` |
//! | `ChannelId` | the first channel's `Uniqueid`. That of a live channel is an error |
//! | other variables | call data, up to 4,000 bytes, except reserved names and functions other than `CDR()` |
//! | `OtherChannelId`, `Codecs`, `EarlyMedia`, `PreDialGoSub` | none |
//!
//! Only the requesting session gets the OriginateResponse. A token scoped to queues or a client may not see the call,
//! and then gets no other events. A call that cannot start gets an error response, also with `Async`. Unlike in
//! Asterisk, a synchronous Originate delays no later action except Logoff.
//!
//! ### ChanSpy
//!
//! An Originate to `ChanSpy` rings its `Channel` to monitor the channel or extension in `Data`; `ExtenSpy` does the
//! same. The option `w` or `W` whispers to that channel alone, which must not be a customer's. `B` barges in, and
//! others are ignored, as is `Timeout`. Repeat the action to change the mode. Monitoring needs a connected call, and
//! ends with it.
//!
//! ### Redirect
//!
//! On any channel of a queued, ringing, IVR or bot call, Redirect sends the caller to `Exten`. In a two-party call, the
//! channel is blind-transferred by its peer, which must be an extension. `ExtraChannel` is not supported.
//!
//! ### PlayDTMF
//!
//! PlayDTMF sends one `Digit` to an answered `Channel`, for a `Duration` of 100 to 2,000 ms. `Receive` needs an
//! unscoped token.
//!
//! ### Variables
//!
//! Variables are call data, shared by all channels of a call. VarSet reports them on its first channel, including those
//! from the IVR. There are no global variables. `CDR(name)` is stored under that name; other functions cannot be set.
//!
//! | Read-only | Value |
//! |---|---|
//! | `MIXMONITOR_FILENAME` | the recording's id, for `GET /v1/recordings/{id}/audio`; also sent as VarSet and as Newexten `MixMonitor` |
//! | `STROWGER_CALL` | the call's id in the REST API, as for `GET /v1/cdrs/{id}`; also sent as VarSet |
//! | `CHANNEL`, `UNIQUEID`, `CHANNEL(linkedid)`, `CALLERID(num)`, `CALLERID(name)`, `CONNECTEDLINE(num)`, `CONNECTEDLINE(name)`, `FROM_DID`, `EXTEN`, `CONTEXT`, `BRIDGEPEER`, `DIALSTATUS`, `CDR(duration)`, `CDR(billsec)` | as in Asterisk and FreePBX |
//!
//! ### Queue members
//!
//! QueueAdd, QueueRemove, QueuePause, QueuePenalty and QueueReset are the [commands](../api/commands.md) `queue_join`,
//! `queue_leave`, `queue_pause`, `queue_penalty` and `queue_reset`, which describe their effects. If the site lists
//! reason codes, QueuePause's `Reason` must be one.
//!
//! `Interface` names an agent by extension (`PJSIP/1001`, `SIP/1001`, `Local/1001@any/n`) or id (`Agent/ann`); if it
//! names none, QueueAdd tries `StateInterface`. Lists and events repeat QueueAdd's `Interface`, `StateInterface` and
//! `MemberName`, of up to 128 characters each. The call always rings the agent's extension, and `queue_log` keeps the
//! configured names.
//!
//! | Header | Value |
//! |---|---|
//! | `Completed`, `Abandoned`, `Holdtime`, `TalkTime`, `ServicelevelPerf` | totals and means since the last QueueReset, or else of all time. A call counts from its answer |
//! | `CallsTaken` | in this queue, since the login or reset. A call counts from its answer; Asterisk counts it at its end |
//! | `LastCall`, `LoginTime`, `InCall` | the agent's, in any queue |
//! | `Wrapuptime` | the agent's configured wrap-up time, or 0; QueueAdd cannot set it |
//! | `Membership`, `Ringinuse` | always `dynamic` and 0 |
//!
//! ## Events
//!
//! Events and list items have the headers of Asterisk 22, except as [listed below](#differences-from-asterisk).
//!
//! | Class | Events |
//! |---|---|
//! | `system` | FullyBooted |
//! | `security` | SuccessfulAuth |
//! | `call` | Newchannel, Newstate, NewCallerid, NewConnectedLine, NewAccountCode, DialBegin, DialState, DialEnd, BridgeCreate, BridgeEnter, BridgeLeave, BridgeDestroy, Hold, Unhold, BlindTransfer, AttendedTransfer, HangupRequest, SoftHangupRequest, Hangup, OriginateResponse, ExtensionStatus, DeviceStateChange, ParkedCall, UnParkedCall, ParkedCallTimeOut, ParkedCallGiveUp |
//! | `dtmf` | DTMFBegin and DTMFEnd, together once the digit has ended. Only for tokens without a scope or masking, and never for secure capture, PINs or feature codes |
//! | `agent` | QueueCallerJoin, QueueCallerLeave, QueueCallerAbandon, AgentCalled, AgentRingNoAnswer, AgentConnect, AgentComplete, QueueMemberAdded, QueueMemberRemoved, QueueMemberPause, QueueMemberPenalty, QueueMemberStatus |
//! | `dialplan` | Newexten for `Dial`, `Queue` and `MixMonitor`; VarSet for [variables](#variables), `DIALSTATUS`, `ANSWEREDTIME`, `DIALEDTIME` and `ABANDONED` |
//! | `user` | UserEvent |
//! | `reporting` | [RTCPSent, RTCPReceived](#rtcp) |
//!
//! A call's first DialBegin or Hangup follows its Newchannel by 20 ms, so that connectors can register the call
//! asynchronously. A session gets this gap for up to 10 calls per second. With more than four sessions, a node divides
//! 40 gaps per second among them, at least one each.
//!
//! asterisk-java needs 50 ms to register a channel. As with Asterisk, its synchronous originate throws
//! `NoSuchChannelException` if the answer is reported sooner, although the call connects. Event batching widens that
//! window by 6 ms per session on the node, up to 100 ms.
//!
//! ### Channels
//!
//! Each leg is a channel named after its extension or trunk, such as `PJSIP/1001-004d0002`.
//!
//! | Header | Value |
//! |---|---|
//! | `Uniqueid` | the same on all nodes; an Originate's `ChannelId` on the first channel it rings |
//! | `Linkedid` | the `Uniqueid` of the call's first channel |
//! | `ConnectedLineNum` | the other party, also while it rings; unknown while several parties ring |
//! | `AccountCode` | an Originate's `Account`, or else the call's client |
//! | `Context` | `from-internal` for extensions and agents, `from-trunk` for everyone else |
//!
//! ### FreePBX contexts
//!
//! On a connection whose user name ends in `+freepbx`, the `Context` of DialBegin, DialState and DialEnd is
//! `macro-dial-one` if the dialled party is an extension or agent, and `macro-dialout-trunk` if it is a number on a
//! trunk. For the first party of an Originate, the dialled channel also stands in for FreePBX's calling Local channel.
//!
//! ### Hangup causes
//!
//! `Cause` follows Asterisk, so it can differ from the CDR's `q850`, which follows RFC 3398. `TechCause` is the SIP
//! status of a failed INVITE.
//!
//! | The call ends by | `Cause` |
//! |---|---|
//! | a hangup after the answer | 16 |
//! | the caller's CANCEL | 127 |
//! | an abandon in a queue | 0 |
//! | a refusal with 404, 480, 486, 503 or 603 | 1, 19, 17, 34 or 21, on both channels |
//! | an answer on another phone | 26 |
//! | a timeout, limit or rule of Strowger | as in the CDR |
//!
//! ### RTCP
//!
//! Every node reports each channel's call quality about every five seconds. RTCPSent describes the audio that arrives
//! from the party. RTCPReceived describes our audio, from the party's second RTCP report on.
//!
//! | Header | Value |
//! |---|---|
//! | `ReportCount` | 1 |
//! | `Report0FractionLost` | loss since the previous event, in 256ths |
//! | `Report0CumulativeLost` | packets lost in total; in RTCPSent, since the last failover |
//! | `Report0IAJitter` | jitter in RTP timestamp units |
//! | `RTT` | RTCPReceived only: round-trip time in seconds, or 0 if unknown |
//!
//! ## Differences from Asterisk
//!
//! `make test-long PART=interop` runs the same calls on Asterisk 22 and Strowger, also through panoramisk 1.4 and
//! asterisk-manager 0.2.0. It compares event order, hangup causes and complete header sets, and fails on any missing or
//! extra header or event that is not named here. It skips the periodic RTCP events.
//!
//! ### Behaviour
//!
//! - After a blind transfer, the transferor's Hangup may come only once the target has answered, since an unanswered
//!   call returns.
//! - Redirect of a connected call also causes a BlindTransfer event.
//! - A dialled channel is `Ringing` as soon as it is called, without waiting for a 180. DialState reports only
//!   `RINGING`.
//! - Its Newchannel already has the caller ID and connected line, and it keeps its `Exten` after the answer.
//! - `DialStatus` classifies refusals where Asterisk has `NOANSWER`: 603 and an agent's 486 are `BUSY`, any 5xx is
//!   `CONGESTION`, and other failures but 480 are `CHANUNAVAIL`. `DIALSTATUS` is the same.
//! - A phone whose caller cancels has `TechCause` 487, not 500.
//! - There are no Local channels, so a refused Originate has one Hangup. During an Atxfer, the transferor stays in the
//!   first bridge, holding.
//! - An Originate's `CallerID` is not its connected line. If it rings several phones, its VarSet events wait for the
//!   answer.
//! - The channels of a customer-first call have the customer's number as their `Exten`.
//! - `ANSWEREDTIME` counts from the dialled party's answer, also after an IVR, transfer or Originate.
//! - `CDR(accountcode)` is also reported by VarSet, and in Status a dialled channel has the call's `DNID`.
//! - A supervisor who listens or whispers has no channel.
//! - `Language` is always `en`, `Priority` 1 and `IsExternal` `Yes`. In Status, `Callgroup`, `Pickupgroup` and
//!   `TimeToHangup` are 0.
//!
//! ### Headers
//!
//! | Event | Difference |
//! |---|---|
//! | BridgeEnter | no `SwapUniqueid`: the transferor leaves before the target enters |
//! | ConfbridgeList | no `Talking` |
//! | DialEnd | no `Forward` |
//! | UnParkedCall, ParkedCallTimeOut | no `Parker` or `Retriever` channel |
//! | QueueMember | adds `Ringinuse` |
//! | RTCPSent, RTCPReceived | only the channel and [these headers](#rtcp): no addresses, SSRCs, sequence numbers, timestamps, sender counts, `PT` or `MES` |
//!
//! ### Events that are not sent
//!
//! Only the [listed events](#events) are sent. On ordinary calls, Asterisk adds PeerStatus, ContactStatus, ChallengeSent,
//! MusicOnHoldStart, MusicOnHoldStop, MixMonitorStart, MixMonitorStop and TestEvent, and in a conference
//! ConfbridgeStart, ConfbridgeJoin, ConfbridgeLeave and ConfbridgeEnd. It also reports every dialplan step and internal
//! variable, such as `BRIDGEPEER` and `QUEUEWAIT`.

mod call_actions;
mod call_events;
mod cause;
mod channel;
mod cli;
mod delivery;
mod dialplan;
mod dtmf;
mod events;
mod extensions;
mod features;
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
    ("ConfbridgeList", "List the parties in a conference room"),
    ("CoreSettings", "Show the versions"),
    ("CoreShowChannels", "List channels"),
    ("CoreStatus", "Show uptime and call counts"),
    ("DeviceStateList", "List device states"),
    ("Events", "Select event classes"),
    ("ExtensionState", "Show an extension's state"),
    ("ExtensionStateList", "List extension states"),
    ("Filter", "Add an event filter"),
    ("Getvar", "Read call data"),
    ("Hangup", "Hang up a channel"),
    ("ListCommands", "List actions"),
    ("Login", "Log in with a token"),
    ("Logoff", "End the session"),
    ("MailboxCount", "Count voicemail messages"),
    ("MixMonitor", "Record a call"),
    ("MixMonitorMute", "Pause or resume a recording"),
    ("Originate", "Click-to-dial"),
    ("PJSIPShowEndpoint", "Show an extension"),
    ("PJSIPShowEndpoints", "List extensions"),
    ("PJSIPShowRegistrationInboundContactStatuses", "List registrations"),
    ("Park", "Park a channel"),
    ("ParkedCalls", "List parked calls"),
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
    ("StopMixMonitor", "Pause a recording"),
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
            "mixmonitor" => self.record(request, true, response).await,
            "stopmixmonitor" => self.record(request, false, response).await,
            "park" => self.park(request, response).await,
            "parkedcalls" => self.parked_calls(response),
            "confbridgelist" => self.conference_parties(request, response),
            "mailboxcount" => self.mailbox_count(request, response),
            "devicestatelist" => self.device_states(response),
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
