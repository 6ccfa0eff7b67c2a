//! `strowger training …`: training calls.

use clap::{Args, Subcommand};
use strowger_api::{NewTrainingCall, ops};

use super::Session;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Training call subcommands.
#[derive(Debug, Subcommand)]
pub enum TrainingVerb {
    /// Ring a trainee with a scripted caller
    Call {
        /// Agent ID, name or prefix
        agent: String,
        /// Training scenario from the site file
        scenario: String,
    },
    /// List training calls with their reviews and scores (default: the last 30 days)
    List(AgentPeriod),
    /// Show training time and mean score by agent (default: the last 30 days)
    Report(AgentPeriod),
}

/// Filters by agent and start time.
#[derive(Debug, Args)]
pub struct AgentPeriod {
    /// Filter by agent ID, name or prefix
    #[arg(long, value_name = "AGENT")]
    agent: Option<String>,
    #[command(flatten)]
    range: super::listing::TimeRange,
}

impl AgentPeriod {
    pub(super) fn query(self) -> Vec<(&'static str, Option<String>)> {
        [("agent", self.agent)].into_iter().chain(self.range.query()).collect()
    }
}

pub fn run(session: &Session, verb: TrainingVerb) -> Result<Exit, Failure> {
    let (request, shape, filter) = match verb {
        TrainingVerb::Call { agent, scenario } => {
            let call = session.client.send(ops::training_call(), &NewTrainingCall { agent, scenario })?;
            return session.print_item(&shape::TRAINING_STARTED, &call);
        }
        TrainingVerb::List(filter) => (ops::training_list().json_items(), &shape::TRAINING_CALL, filter),
        TrainingVerb::Report(filter) => (ops::training_report().json_items(), &shape::TRAINING_TOTALS, filter),
    };
    session.list(request.params(&filter.query()), shape)
}
