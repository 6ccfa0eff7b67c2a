//! `strowger customer visit`: records an on-site visit.

use strowger_api::{NewVisit, ops};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// An on-site visit.
#[derive(Debug, clap::Args)]
pub struct VisitArgs {
    /// Customer ID
    id: String,
    /// Start time, such as "2026-11-22 09:00"; defaults to now
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// Duration in minutes
    #[arg(long, value_name = "N")]
    minutes: Option<u32>,
    /// Whether the customer came to you (in, the default) or you went to the customer (out)
    #[arg(long, value_parser = ["in", "out"])]
    direction: Option<String>,
    /// Agent or technician who met the customer
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
    /// A configured outcome
    #[arg(long, value_name = "NAME")]
    outcome: Option<String>,
    /// Note
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// Your ID for the visit; repeating it replaces the visit
    #[arg(long, value_name = "ID")]
    reference: Option<String>,
}

/// Records the visit, and prints its contact.
pub fn run(session: &Session, args: VisitArgs) -> Result<Exit, Failure> {
    let visit = NewVisit {
        reference: args.reference,
        at: args.at,
        minutes: args.minutes,
        direction: args.direction,
        agent: args.agent,
        outcome: args.outcome,
        note: args.note,
    };
    let contact = session.client.send(ops::customer_visit(&args.id).json(), &visit)?;
    session.print_item(&shape::INTERACTION, &contact)
}
