//! `strowger training …`: training calls.

use clap::{Args, Subcommand};
use serde_json::Value;
use strowger_api::NewTrainingCall;

use super::Session;
use super::crm::customer::with_query;
use crate::error::{Exit, Failure};
use crate::render::{self, shape};

const CALLS: &str = "/v1/training/calls";

/// Verbs of training calls.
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
    /// Earliest start: today, yesterday, 2026-11-22, or 10m for ten minutes ago
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Latest start (exclusive)
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
}

impl AgentPeriod {
    pub(super) fn query(self) -> Vec<(&'static str, Option<String>)> {
        let time = |text: String| super::call::cdr::moment(&text, jiff::Timestamp::now());
        vec![
            ("agent", self.agent),
            ("from", self.from.map(time)),
            ("to", self.to.map(time)),
        ]
    }
}

/// Runs a verb of training calls.
pub fn run(session: &Session, verb: TrainingVerb) -> Result<Exit, Failure> {
    let (path, shape, filter) = match verb {
        TrainingVerb::Call { agent, scenario } => {
            let call = session
                .client
                .post(CALLS, &NewTrainingCall { agent, scenario })?;
            return session.one(&shape::TRAINING_STARTED, &call);
        }
        TrainingVerb::List(filter) => (CALLS, &shape::TRAINING_CALL, filter),
        TrainingVerb::Report(filter) => ("/v1/training/report", &shape::TRAINING_TOTALS, filter),
    };
    let mut rows: Vec<Value> = session.client.get(&with_query(path, &filter.query()))?;
    session.localise(shape, &mut rows);
    session.print(&render::list(session.output, shape, &rows))
}
