//! `strowger restore …`: outbound work that is held after `strowgerd restore`.

use crate::cli::Session;
use crate::client::segment;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};

const PATH: &str = "/v1/restore-holds";

/// Verbs of the hold.
#[derive(Debug, clap::Subcommand)]
pub enum RestoreVerb {
    /// List the campaigns, accounts, callbacks and notifications that are held
    #[command(alias = "list")]
    Status,
    /// Resume held work, including its backlog
    Resume {
        /// An item from `restore status`, or `all`
        item: String,
    },
    /// Cancel the held callbacks, or treat the held notifications as sent
    Discard {
        /// The backlog to drop
        #[arg(value_parser = ["callbacks", "notifications"])]
        item: String,
    },
}

/// Runs a verb of the hold.
pub fn run(session: &Session, verb: RestoreVerb) -> Result<Exit, Failure> {
    let (item, action, done) = match verb {
        RestoreVerb::Status => return session.list(PATH, &shape::RESTORE_HOLD),
        RestoreVerb::Resume { item } => (item, "resume", "resumed"),
        RestoreVerb::Discard { item } => (item, "discard", "discarded"),
    };
    let response = session
        .client
        .post(&format!("{PATH}/{}/{action}", segment(&item)), &())?;
    let items = response.as_array().map(Vec::as_slice).unwrap_or_default();
    let names: Vec<String> = items
        .iter()
        .map(|item| render::cell("", &item["id"]))
        .collect();
    session.print(&match session.output {
        Output::Table if names.is_empty() => "nothing is held\n".to_owned(),
        Output::Table => format!("{done} {}\n", names.join(", ")),
        Output::Json | Output::Csv => render::list(session.output, &shape::RESTORE_HOLD, items),
    })
}
