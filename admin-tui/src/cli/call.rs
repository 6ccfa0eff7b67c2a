//! `strowger call …`: live calls.

use clap::Subcommand;
use serde_json::Value;
use strowger_api::Action;

use super::Session;
use super::ladder::{self, LadderArgs};
use super::listing::{self, CallList};
use super::passing;
use crate::client::segment;
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};

/// Verbs of calls.
#[derive(Debug, Subcommand)]
pub enum CallVerb {
    /// List all, or some
    List(CallList),
    /// Show one with its legs
    Show {
        /// The call
        id: String,
    },
    /// Show all that was said and decided in a call: SIP messages of all nodes, and events
    Ladder(LadderArgs),
    /// Begin a call: the phones of the extension ring, then the number is called
    Dial {
        /// The extension that is to call
        from: String,
        /// The number, as the extension would dial it
        to: String,
        /// Ask the phones of the extension to answer by themselves
        #[arg(long)]
        auto_answer: bool,
    },
    /// End a call
    Hangup {
        /// The call
        id: String,
    },
    /// Pass on a party of a talk, as a phone's transfer button does
    Transfer {
        /// The call
        id: String,
        /// An extension, a queue's number, a number outside or a parking place
        to: String,
        /// The extension that passes the other party on and leaves, unless it is the called one
        #[arg(long, value_name = "EXTENSION")]
        by: Option<String>,
        /// Let that extension ask there first; hanging up, or `call complete`, then passes the party on
        #[arg(long)]
        consult: bool,
        /// Wait until somebody has answered there, or the transfer has failed
        #[arg(long)]
        wait: bool,
    },
    /// Pass on a party after `call transfer --consult`
    Complete {
        /// The call
        id: String,
        /// If it still rings there, wait until somebody has answered or the transfer has failed
        #[arg(long)]
        wait: bool,
    },
    /// Go back to the party on hold after `call transfer --consult`
    Reconnect {
        /// The call
        id: String,
    },
    /// Let more than two talk: the party asked after `call transfer --consult`, or another one
    Join {
        /// The call
        id: String,
        /// The number of somebody who is called now and joins the talk
        to: Option<String>,
        /// The extension that calls there, unless it is the called one
        #[arg(long, value_name = "EXTENSION", requires = "to")]
        by: Option<String>,
    },
    /// Listen to a talk at your own phone; again with another flag to change how
    Listen(ListenArgs),
    /// The same as `call listen --whisper`
    Whisper(ListenAt),
    /// The same as `call listen --join`
    Barge(ListenAt),
    /// The same as `call listen --take-over`
    TakeOver(ListenAt),
    /// Ask the other party of a talk for secret digits, which nobody hears; `call reconnect` takes that back
    Secret {
        /// The call
        id: String,
        /// Which ones, as the site names them, unless there is only one kind
        secret: Option<String>,
    },
    /// Park a party of a talk until somebody dials the place
    Park {
        /// The call
        id: String,
        /// The parking place, unless the first free one will do
        #[arg(long, value_name = "PLACE")]
        at: Option<String>,
        /// The extension that parks the other party and leaves, unless it is the called one
        #[arg(long, value_name = "EXTENSION")]
        by: Option<String>,
    },
    /// Record a talk from now on
    Record {
        /// The call
        id: String,
    },
    /// Pause the recording of a call
    Pause {
        /// The call
        id: String,
    },
    /// Resume the recording of a call
    Resume {
        /// The call
        id: String,
    },
    /// Give a waiting caller an extra score, added to queue weight and waiting time
    Prioritize {
        /// The call
        id: String,
        /// The score
        #[arg(allow_negative_numbers = true)]
        weight: i64,
    },
    /// Note how the customer has answered the offer on the card, during the talk or afterwards
    Offer {
        /// The call
        id: String,
        /// The answer
        #[arg(value_parser = ["taken", "declined"])]
        result: String,
    },
    /// Write down what the customer of a call may buy, during the talk or afterwards. An empty value takes one away
    Lead {
        /// The call
        id: String,
        /// How serious it is, such as warm
        #[arg(long, value_name = "WORD", required_unless_present_any = ["product", "note", "next", "owner"])]
        interest: Option<String>,
        /// The product, by its id
        #[arg(long, value_name = "ID")]
        product: Option<String>,
        /// A note
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        note: Option<String>,
        /// The day on which somebody is to go on with it, or in how many days
        #[arg(long, value_name = "DAY")]
        next: Option<String>,
        /// The agent who is to do so; with a day the one who has the talk, unless given
        #[arg(long, value_name = "AGENT")]
        owner: Option<String>,
    },
    /// Reserve a waiting caller for one agent, for as long as the queue allows
    Prefer {
        /// The call
        id: String,
        /// The agent
        agent: String,
    },
}

/// The talk that a supervisor wants to hear, and the phone for it.
#[derive(Debug, clap::Args)]
pub struct ListenAt {
    /// The call
    pub id: String,
    /// The extension of your phone, which rings
    #[arg(long, value_name = "EXTENSION")]
    pub at: String,
}

/// How to take part in it.
#[derive(Debug, clap::Args)]
pub struct ListenArgs {
    /// The talk and the phone.
    #[command(flatten)]
    pub to: ListenAt,
    /// Be heard by the agent alone
    #[arg(long, group = "how")]
    pub whisper: bool,
    /// Be heard by everybody
    #[arg(long, group = "how")]
    pub join: bool,
    /// Talk in the place of the agent, whose phone is let go
    #[arg(long, group = "how")]
    pub take_over: bool,
}

/// Runs a verb of calls.
pub fn run(session: &Session, verb: CallVerb) -> Result<Exit, Failure> {
    match verb {
        CallVerb::List(asked) => listing::calls(session, &asked),
        CallVerb::Show { id } => session.show("/v1/calls", &id, &shape::CALL),
        CallVerb::Ladder(asked) => ladder::run(session, &asked),
        CallVerb::Dial {
            from,
            to,
            auto_answer,
        } => {
            let outcome = session.send(Action::CallDial {
                extension: from,
                to,
                auto_answer,
            })?;
            match outcome.get("call").and_then(Value::as_str) {
                Some(call) if session.output == Output::Table => {
                    session.print(&format!("{call}\n"))
                }
                _ => session.outcome(&outcome),
            }
        }
        CallVerb::Hangup { id } => session.act(Action::CallHangup { call: id }),
        CallVerb::Transfer {
            id,
            to,
            by,
            consult,
            wait,
        } => passing::run(
            session,
            Action::CallTransfer {
                call: id,
                to,
                by,
                consult,
            },
            wait,
        ),
        CallVerb::Complete { id, wait } => {
            passing::run(session, Action::CallComplete { call: id }, wait)
        }
        CallVerb::Reconnect { id } => session.act(Action::CallReconnect { call: id }),
        CallVerb::Secret { id, secret } => session.act(Action::CallSecret { call: id, secret }),
        CallVerb::Join { id, to, by } => session.act(Action::CallJoin { call: id, to, by }),
        CallVerb::Listen(args) => {
            let mode = mode(&args);
            listen(session, args.to, mode)
        }
        CallVerb::Whisper(to) => listen(session, to, Some("whisper")),
        CallVerb::Barge(to) => listen(session, to, Some("join")),
        CallVerb::TakeOver(to) => listen(session, to, Some("take_over")),
        CallVerb::Park { id, at, by } => park(session, id, at, by),
        CallVerb::Record { id } | CallVerb::Resume { id } => {
            session.act(Action::CallRecord { call: id, on: true })
        }
        CallVerb::Pause { id } => session.act(Action::CallRecord {
            call: id,
            on: false,
        }),
        CallVerb::Prioritize { id, weight } => {
            session.act(Action::CallPrioritize { call: id, weight })
        }
        CallVerb::Offer { id, result } => session.act(Action::Offer { call: id, result }),
        CallVerb::Lead {
            id,
            interest,
            product,
            note,
            next,
            owner,
        } => session.act(Action::Lead {
            call: id,
            interest,
            product,
            note,
            next,
            owner,
        }),
        CallVerb::Prefer { id, agent } => session.act(Action::CallPrefer { call: id, agent }),
    }
}

/// How a supervisor wants to take part in a talk; `None` for listening alone.
fn mode(args: &ListenArgs) -> Option<&'static str> {
    match (args.whisper, args.join, args.take_over) {
        (true, _, _) => Some("whisper"),
        (_, true, _) => Some("join"),
        (_, _, true) => Some("take_over"),
        (false, false, false) => None,
    }
}

fn listen(session: &Session, to: ListenAt, mode: Option<&str>) -> Result<Exit, Failure> {
    session.act(Action::CallListen {
        call: to.id,
        at: to.at,
        mode: mode.map(str::to_owned),
    })
}

/// Parks a party and says where, because the exchange may have chosen the place.
fn park(
    session: &Session,
    call: String,
    place: Option<String>,
    by: Option<String>,
) -> Result<Exit, Failure> {
    let path = format!("/v1/calls/{}", segment(&call));
    let outcome = session.send(Action::CallPark { call, place, by })?;
    if session.output != Output::Table {
        return session.outcome(&outcome);
    }
    // The party may have hung up meanwhile.
    let parked = session.client.get::<Value>(&path).unwrap_or_default();
    match parked["parked_at"].as_str() {
        Some(place) => session.print(&format!("parked at {}\n", crate::text::clean(place))),
        None => session.outcome(&outcome),
    }
}
