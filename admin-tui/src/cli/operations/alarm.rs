//! `strowger alarm …`: listing and acknowledging alarms.

use clap::Subcommand;

use crate::cli::Session;
use crate::cli::listing::{self, AnyList};
use crate::client::segment;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of alarms.
#[derive(Debug, Subcommand)]
pub enum AlarmVerb {
    /// List active alarms, most severe first
    List(AnyList),
    /// Acknowledge active alarms by code, until they clear, spread or change severity
    #[command(visible_alias = "ack")]
    Acknowledge {
        /// Alarm code, such as SW0681
        code: String,
    },
}

/// Runs a verb of alarms.
pub fn run(session: &Session, verb: &AlarmVerb) -> Result<Exit, Failure> {
    match verb {
        AlarmVerb::List(asked) => listing::any(session, ("/v1/alarms", &shape::ALARM), asked),
        AlarmVerb::Acknowledge { code } => {
            let path = format!("/v1/alarms/{}/acknowledge", segment(code));
            session.client.post(&path, &())?;
            session.print("done\n")
        }
    }
}
