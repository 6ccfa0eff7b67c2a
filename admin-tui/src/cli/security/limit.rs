//! `strowger limit …` and `strowger ban …`: limits of calls outside, and sources that are held back.

use clap::Subcommand;
use strowger_api::{NewBan, ops};

use crate::cli::Session;
use crate::cli::listing::{self, GenericListArgs};
use crate::error::{Exit, Failure};
use crate::render::shape;
use crate::text;

/// Verbs of limits.
#[derive(Debug, Subcommand)]
pub enum LimitVerb {
    /// List configured and active limits with current usage
    List(GenericListArgs),
    /// Show the limits of an extension, client or trunk, and the calls they rejected or ended
    Show {
        /// Extension, client:NAME or trunk:NAME
        name: String,
    },
}

/// Verbs of sources that are held back.
#[derive(Debug, Subcommand)]
pub enum BanVerb {
    /// List bans with their reason and expiry
    List(GenericListArgs),
    /// Temporarily ban an IP address or network; phones already registered from it are exempt
    Add {
        /// IP address or network, such as 198.51.100.0/24
        source: String,
        /// Duration, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = text::duration_s, default_value = "1d")]
        for_s: u64,
        /// Reason shown in the ban list
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Lift a ban; further abuse triggers a new one
    #[command(name = "remove", alias = "lift")]
    Lift {
        /// IP address or network, as shown by `ban list`
        source: String,
    },
}

/// Runs a verb of limits.
pub fn run(session: &Session, verb: LimitVerb) -> Result<Exit, Failure> {
    match verb {
        LimitVerb::List(asked) => {
            listing::list_generic(session, (ops::limit_list(), &shape::LIMIT), &asked)
        }
        LimitVerb::Show { name } => {
            let mut report = session.client.call(ops::limit_show(&name).json())?;
            // Only its parts have times.
            let parts = &shape::LIMITED_CALL;
            session.localise(parts, std::slice::from_mut(&mut report));
            session.one(&shape::LIMIT_REPORT, &report)
        }
    }
}

/// Runs a verb of sources that are held back.
pub fn ban(session: &Session, verb: BanVerb) -> Result<Exit, Failure> {
    match verb {
        BanVerb::List(asked) => {
            listing::list_generic(session, (ops::ban_list(), &shape::BAN), &asked)
        }
        BanVerb::Add {
            source,
            for_s,
            reason,
        } => {
            let wish = NewBan {
                source,
                for_s: Some(for_s),
                reason,
            };
            match session.client.send(ops::ban_add(), &wish)?.phones {
                0 => session.print("done\n"),
                phones => session.print(&format!(
                    "done; phones already registered from this source are exempt: {phones}\n"
                )),
            }
        }
        BanVerb::Lift { source } => {
            let client = &session.client;
            client.call(ops::ban_lift(&source))?;
            session.print("done\n")
        }
    }
}
