//! `strowger clock …`: cluster time, and confirming the date after a jump.

use clap::Subcommand;
use serde_json::Value;
use strowger_api::{DateConfirmation, ops};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Verbs of the cluster clock.
#[derive(Debug, Subcommand)]
pub enum ClockVerb {
    /// Show cluster time, and the time by which data expires
    Show,
    /// Confirm today's date after a jump; data that has expired by that date is deleted
    Confirm {
        /// Today in the site's time zone, as YYYY-MM-DD. Take it from a calendar, not from a node
        date: String,
    },
}

/// Runs a verb of the cluster clock.
pub fn run(session: &Session, verb: ClockVerb) -> Result<Exit, Failure> {
    let clock: Value = match verb {
        ClockVerb::Show => session.client.call(ops::clock_show().json())?,
        ClockVerb::Confirm { date } => session
            .client
            .send(ops::clock_confirm().json(), &DateConfirmation { date })?,
    };
    session.one(&shape::CLOCK, &clock)
}
