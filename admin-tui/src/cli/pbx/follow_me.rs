//! `strowger extension follow-me`.

use strowger_api::{Action, ops};

use super::extension::OnOff;
use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};

/// The Follow Me settings to change.
#[derive(Debug, clap::Args)]
pub struct FollowMeArgs {
    /// Extension number
    name: String,
    /// Turn Follow Me on or off, keeping its numbers
    state: Option<OnOff>,
    /// External number or extension to ring; repeatable. Replaces the list and turns Follow Me on; "" clears it
    #[arg(long, value_name = "NUMBER")]
    to: Option<Vec<String>>,
    /// Seconds before the Follow Me numbers start ringing (default 0)
    #[arg(long, value_name = "S")]
    delay_s: Option<u64>,
    /// Ring timeout of the Follow Me numbers in seconds (default 25)
    #[arg(long, value_name = "S")]
    ring_s: Option<u64>,
    /// Whether external numbers must press 1 to accept (default on)
    #[arg(long)]
    confirm: Option<OnOff>,
}

/// Changes the settings, or shows them if none is given.
pub fn run(session: &Session, args: FollowMeArgs) -> Result<Exit, Failure> {
    if args.to.is_none() && args.state.or(args.confirm).is_none() && args.delay_s.or(args.ring_s).is_none() {
        let extension = session.client.call(ops::extension_show(&args.name).json())?;
        return match &extension["follow_me"] {
            serde_json::Value::Null if matches!(session.output, Output::Table) => {
                session.print("Follow Me is not set\n")
            }
            settings => session.print_item(&shape::FOLLOW_ME, settings),
        };
    }
    session.run_action(Action::ExtensionFollowMe {
        extension: args.name,
        enabled: args.state.map(|state| state == OnOff::On),
        numbers: args.to.map(|to| to.into_iter().filter(|number| !number.is_empty()).collect()),
        delay_s: args.delay_s,
        ring_s: args.ring_s,
        confirm: args.confirm.map(|state| state == OnOff::On),
    })
}
