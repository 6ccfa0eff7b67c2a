//! `strowger clock …`: cluster time, and confirming the date after a jump.

use clap::Subcommand;
use strowger_api::{DateConfirmation, ops};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Cluster clock subcommands.
#[derive(Debug, Subcommand)]
pub enum ClockVerb {
    /// Confirm today's date after a jump; data that has expired by that date is deleted
    Confirm {
        /// Today in the site's time zone, as YYYY-MM-DD. Take it from a calendar, not from a node
        date: String,
    },
}

pub fn run(session: &Session, verb: ClockVerb) -> Result<Exit, Failure> {
    let ClockVerb::Confirm { date } = verb;
    let clock = session.client.send(ops::clock_confirm().json(), &DateConfirmation { date })?;
    session.print_item(&shape::CLOCK, &clock)
}
