//! `strowger actor …`: where calls, agents, queues and trunks run.

use clap::Subcommand;
use strowger_api::ops;

use crate::cli::Session;
use crate::error::{Exit, Failure};

/// Subcommands for actors.
#[derive(Debug, Subcommand)]
pub enum ActorVerb {
    /// Crash an actor to test its restart and alarm
    Crash {
        /// Actor type
        #[arg(value_parser = ["call", "agent", "queue", "trunk", "connector"])]
        kind: String,
        /// Actor ID, as shown by `actor list`
        id: String,
    },
}

pub fn run(session: &Session, verb: ActorVerb) -> Result<Exit, Failure> {
    let ActorVerb::Crash { kind, id } = verb;
    let response = session.client.call(ops::actor_crash(&kind, &id))?;
    let node = response["node"].as_str().unwrap_or_default();
    session.print(&format!("crashed the {kind} actor on {node}\n"))
}
