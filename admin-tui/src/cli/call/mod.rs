//! `strowger call …`: live calls.

pub mod cdr;
pub mod ladder;
pub mod transfer;
pub mod why;

use clap::Subcommand;
use serde_json::Value;
use strowger_api::{Action, ops};

use self::ladder::LadderArgs;
use super::Session;
use super::listing::{self, CallListArgs};
use crate::cli::grammar::choices;
use crate::error::{Exit, Failure};
use crate::render::Output;

/// Call subcommands.
#[derive(Debug, Subcommand)]
pub enum CallVerb {
    /// List active calls
    List(CallListArgs),
    /// Show a call's SIP trace and events from all nodes
    Trace(LadderArgs),
    /// Originate a call (click-to-dial): ring the extension, then dial the number
    #[command(visible_alias = "originate")]
    Dial {
        /// Calling extension
        from: String,
        /// Destination, as dialled from the extension
        to: String,
        /// Request auto-answer on the extension's phones
        #[arg(long)]
        auto_answer: bool,
        /// Present this site number as the caller ID
        #[arg(long, value_name = "NUMBER")]
        caller_id: Option<String>,
        /// Call the external number first; FROM may then be the number of a queue or IVR
        #[arg(long)]
        customer_first: bool,
    },
    /// Send a queued, ringing, IVR or bot call to another destination
    Redirect {
        /// Call ID
        id: String,
        /// Extension, site number or queue:NAME
        to: String,
    },
    /// Send DTMF to the remote party
    Dtmf {
        /// Call ID
        id: String,
        /// 0-9, *, #, A-D, and w for a pause of 500 ms
        digits: String,
        /// Send to this leg instead
        #[arg(long, value_name = "ID")]
        leg: Option<String>,
        /// Handle the digits as if that party had pressed them, for an IVR or bot
        #[arg(long)]
        receive: bool,
    },
    /// Hang up a call
    Hangup {
        /// Call ID
        id: String,
    },
    /// Transfer a call: blind by default, attended with --consult
    Transfer {
        /// Call ID
        id: String,
        /// Extension, queue number, external number or parking slot
        to: String,
        /// Transferring extension; defaults to the called party
        #[arg(long, value_name = "EXTENSION")]
        by: Option<String>,
        /// Attended transfer: consult first, then hang up or run `call complete`
        #[arg(long)]
        consult: bool,
        /// Wait until the target answers or the transfer fails
        #[arg(long)]
        wait: bool,
    },
    /// Complete an attended transfer started with `call transfer --consult`
    Complete {
        /// Call ID
        id: String,
        /// If the target is still ringing, wait until it answers or the transfer fails
        #[arg(long)]
        wait: bool,
    },
    /// Cancel a consult and return to the held party
    Reconnect {
        /// Call ID
        id: String,
    },
    /// Start a conference: merge a consult (`call transfer --consult`) or add another party
    #[command(visible_alias = "conference")]
    Join {
        /// Call ID
        id: String,
        /// Number to dial and add to the conference
        to: Option<String>,
        /// Extension that adds the party; defaults to the called party
        #[arg(long, value_name = "EXTENSION", requires = "to")]
        by: Option<String>,
    },
    /// Silently monitor a call from your phone; repeat with another flag to switch mode
    Listen(MonitorArgs),
    /// Coach the agent (same as `call listen --whisper`)
    Whisper(MonitorTargetArgs),
    /// Barge in (same as `call listen --barge`)
    Barge(MonitorTargetArgs),
    /// Take over from the agent (same as `call listen --take-over`)
    TakeOver(MonitorTargetArgs),
    /// Start secure DTMF capture from the other party; `call reconnect` cancels it
    SecureDtmf {
        /// Call ID
        id: String,
        /// Capture name in the site configuration; optional if there is only one
        #[arg(value_name = "NAME")]
        secret: Option<String>,
    },
    /// Park a call; dial the parking slot to retrieve it
    Park {
        /// Call ID
        id: String,
        /// Parking slot; defaults to the first free one
        #[arg(long, value_name = "SLOT")]
        at: Option<String>,
        /// Extension that parks the call; defaults to the called party
        #[arg(long, value_name = "EXTENSION")]
        by: Option<String>,
    },
    /// Start recording a call
    Record {
        /// Call ID
        id: String,
    },
    /// Pause call recording
    PauseRecording {
        /// Call ID
        id: String,
    },
    /// Resume call recording
    ResumeRecording {
        /// Call ID
        id: String,
    },
    /// Offer a queued call to agents, without waiting for a routing application
    Distribute {
        /// Call ID
        id: String,
    },
    /// Boost a queued call's priority; the score is added to queue weight and wait time
    Prioritize {
        /// Call ID
        id: String,
        /// Score to add
        #[arg(allow_negative_numbers = true)]
        weight: i64,
    },
    /// Log the customer's response to the screen pop offer, during or after the call
    Offer {
        /// Call ID
        id: String,
        /// Customer's response
        #[arg(value_parser = choices(&["taken", "declined"]))]
        result: String,
    },
    /// Log a sales lead, during or after the call. An empty value clears a field
    Lead {
        /// Call ID
        id: String,
        /// Interest level, such as warm
        #[arg(long, value_name = "LEVEL", required_unless_present_any = ["product", "note", "next", "owner"])]
        interest: Option<String>,
        /// Product ID
        #[arg(long, value_name = "ID")]
        product: Option<String>,
        /// Note text
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        note: Option<String>,
        /// Follow-up date, or number of days from now
        #[arg(long, value_name = "DAY")]
        next: Option<String>,
        /// Follow-up agent; with --follow-up, defaults to the agent on the call
        #[arg(long, value_name = "AGENT")]
        owner: Option<String>,
    },
    /// Reserve a queued call for a preferred agent, up to the queue's time limit
    Prefer {
        /// Call ID
        id: String,
        /// Agent ID
        agent: String,
    },
}

/// The call to monitor, and the supervisor's extension.
#[derive(Debug, clap::Args)]
pub struct MonitorTargetArgs {
    /// Call ID
    pub id: String,
    /// Your extension, which will ring
    #[arg(long, value_name = "EXTENSION")]
    pub at: String,
}

/// The call to monitor, and the monitoring mode.
#[derive(Debug, clap::Args)]
pub struct MonitorArgs {
    #[command(flatten)]
    pub to: MonitorTargetArgs,
    /// Whisper: only the agent hears you
    #[arg(long, group = "how")]
    pub whisper: bool,
    /// Barge: all parties hear you
    #[arg(long, group = "how")]
    pub join: bool,
    /// Take over the call and disconnect the agent
    #[arg(long, group = "how")]
    pub take_over: bool,
}

pub fn run(session: &Session, verb: CallVerb) -> Result<Exit, Failure> {
    match verb {
        CallVerb::List(args) => listing::calls(session, &args),
        CallVerb::Trace(args) => ladder::run(session, &args),
        CallVerb::Dial { from, to, auto_answer, caller_id, customer_first } => {
            if customer_first || caller_id.is_some() {
                session.client.require_level_3("--caller-id and --customer-first")?;
            }
            let outcome = session.send(Action::CallDial {
                extension: from,
                to,
                auto_answer,
                data: Default::default(),
                caller_id,
                customer_first,
                timeout_ms: None,
            })?;
            if let Some(warning) = outcome["warning"].as_str() {
                eprintln!("warning: {}", crate::text::sanitise(warning));
            }
            match outcome.get("call").and_then(Value::as_str) {
                Some(call) if session.output == Output::Table => session.print(&format!("{call}\n")),
                _ => session.print_outcome(&outcome),
            }
        }
        CallVerb::Redirect { id, to } => session.run_action(Action::CallRedirect { call: id, to }),
        CallVerb::Dtmf { id, digits, leg, receive } => {
            session.run_action(Action::CallDtmf { call: id, digits, leg, duration_ms: None, receive })
        }
        CallVerb::Hangup { id } => session.run_action(Action::CallHangup { call: id }),
        CallVerb::Transfer { id, to, by, consult, wait } => {
            transfer::run(session, Action::CallTransfer { call: id, to, by, consult }, wait)
        }
        CallVerb::Complete { id, wait } => transfer::run(session, Action::CallComplete { call: id }, wait),
        CallVerb::Reconnect { id } => session.run_action(Action::CallReconnect { call: id }),
        CallVerb::SecureDtmf { id, secret } => session.run_action(Action::CallSecureDtmf { call: id, secret }),
        CallVerb::Join { id, to, by } => session.run_action(Action::CallJoin { call: id, to, by }),
        CallVerb::Listen(args) => {
            let mode = monitor_mode(&args);
            monitor(session, args.to, mode)
        }
        CallVerb::Whisper(to) => monitor(session, to, Some("whisper")),
        CallVerb::Barge(to) => monitor(session, to, Some("join")),
        CallVerb::TakeOver(to) => monitor(session, to, Some("take_over")),
        CallVerb::Park { id, at, by } => park(session, id, at, by),
        CallVerb::Record { id } | CallVerb::ResumeRecording { id } => {
            session.run_action(Action::CallRecord { call: id, on: true })
        }
        CallVerb::PauseRecording { id } => session.run_action(Action::CallRecord { call: id, on: false }),
        CallVerb::Prioritize { id, weight } => session.run_action(Action::CallPrioritize { call: id, weight }),
        CallVerb::Offer { id, result } => session.run_action(Action::Offer { call: id, result }),
        CallVerb::Lead { id, interest, product, note, next, owner } => {
            session.run_action(Action::Lead { call: id, interest, product, note, next, owner })
        }
        CallVerb::Distribute { id } => {
            session.run_action(Action::CallDistribute { call: id, scores: Default::default() })
        }
        CallVerb::Prefer { id, agent } => session.run_action(Action::CallPrefer { call: id, agent }),
    }
}

/// The monitoring mode; `None` for silent monitoring.
fn monitor_mode(args: &MonitorArgs) -> Option<&'static str> {
    match (args.whisper, args.join, args.take_over) {
        (true, _, _) => Some("whisper"),
        (_, true, _) => Some("join"),
        (_, _, true) => Some("take_over"),
        (false, false, false) => None,
    }
}

fn monitor(session: &Session, to: MonitorTargetArgs, mode: Option<&str>) -> Result<Exit, Failure> {
    session.run_action(Action::CallMonitor { call: to.id, at: to.at, mode: mode.map(str::to_owned), whisper_to: None })
}

/// Parks a call and prints the slot, since the PBX may have chosen it.
fn park(session: &Session, call: String, slot: Option<String>, by: Option<String>) -> Result<Exit, Failure> {
    let request = ops::call_show(&call);
    let outcome = session.send(Action::CallPark { call, slot, by })?;
    if session.output != Output::Table {
        return session.print_outcome(&outcome);
    }
    // The party may have hung up meanwhile.
    let parked = session.client.call(request).ok();
    match parked.as_ref().and_then(|call| call.parked_at.as_deref()) {
        Some(parked_at) => session.print(&format!("parked at {}\n", crate::text::sanitise(parked_at))),
        None => session.print_outcome(&outcome),
    }
}
