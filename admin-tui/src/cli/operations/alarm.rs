//! `strowger alarm …`: listing and acknowledging alarms.

use clap::Subcommand;
use strowger_api::ops;

use crate::cli::Session;
use crate::cli::listing::{self, GenericListArgs};
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of alarms.
#[derive(Debug, Subcommand)]
pub enum AlarmVerb {
    /// List active alarms, most severe first
    List(GenericListArgs),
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
        AlarmVerb::List(asked) => {
            listing::list_generic(session, (ops::alarm_list(), &shape::ALARM), asked)
        }
        AlarmVerb::Acknowledge { code } => {
            session.client.call(ops::alarm_acknowledge(code))?;
            session.print("done\n")
        }
    }
}
