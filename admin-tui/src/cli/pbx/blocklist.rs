//! `strowger blocklist …`: inbound callers that are rejected.

use clap::Subcommand;
use strowger_api::{NewBlock, ops};

use crate::cli::Session;
use crate::cli::listing::{self, GenericListArgs};
use crate::error::{Exit, Failure};
use crate::render::{self, shape};

/// Verbs of the blocklist.
#[derive(Debug, Subcommand)]
pub enum BlocklistVerb {
    /// List blocked callers and how often they called
    List(GenericListArgs),
    /// Block callers; emergency callbacks are never blocked
    Add {
        /// Number, prefix such as '+49900*', or anonymous
        #[arg(required = true, value_name = "CALLER")]
        callers: Vec<String>,
        /// Reason shown in the list
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Unblock a caller
    Remove {
        /// Number, prefix or anonymous
        caller: String,
    },
}

/// Runs a verb of the blocklist.
pub fn run(session: &Session, verb: BlocklistVerb) -> Result<Exit, Failure> {
    match verb {
        BlocklistVerb::List(asked) => listing::list_generic(
            session,
            (ops::blocklist_list(), &shape::BLOCKED_CALLER),
            &asked,
        ),
        BlocklistVerb::Add { callers, reason } => {
            let added = session
                .client
                .send(ops::blocklist_add().json(), &NewBlock { callers, reason })?;
            let mut entries = added.as_array().cloned().unwrap_or_default();
            session.localise(&shape::BLOCKED_CALLER, &mut entries);
            session.print(&render::list(
                session.output,
                &shape::BLOCKED_CALLER,
                &entries,
            ))
        }
        BlocklistVerb::Remove { caller } => {
            session.client.call(ops::blocklist_remove(&caller))?;
            session.print("done\n")
        }
    }
}
