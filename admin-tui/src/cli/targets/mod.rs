//! `strowger target …` and `strowger canary …`.

use clap::Subcommand;
use serde_json::Value;
use strowger_api::ops;

use super::Session;
use super::call::cdr::{self, CdrFilterArgs, ListArgs};
use super::site::edit;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// The subcommands of `target`.
#[derive(Debug, Subcommand)]
pub enum TargetVerb {
    /// List a target's daily results and drivers
    History {
        /// Target name
        name: String,
        /// Such as last-week, 30d or 2026-11
        #[arg(long, value_name = "PERIOD", default_value = "14d")]
        period: String,
    },
    /// List the calls that counted against a target, by default in the check behind its state
    Calls(CallsArgs),
    #[command(flatten)]
    Edit(edit::ObjectVerb),
}

/// The subcommands of `canary`.
#[derive(Debug, Subcommand)]
pub enum CanaryVerb {
    /// List the candidate's calls that counted against a target
    Calls(CallsArgs),
    #[command(flatten)]
    Edit(edit::ObjectVerb),
}

/// The options of `list_calls`.
#[derive(Debug, clap::Args)]
pub struct CallsArgs {
    /// Target or canary name
    name: String,
    /// Start of the period: a date, a time or an age such as 2h
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// End of the period, exclusive
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// Maximum number of calls; 100 by default
    #[arg(long, value_name = "N")]
    last: Option<usize>,
    /// Continue a list at this cursor
    #[arg(long, value_name = "CURSOR")]
    before: Option<String>,
}

pub fn run(session: &Session, verb: TargetVerb) -> Result<Exit, Failure> {
    match verb {
        TargetVerb::History { name, period } => print_history(session, &name, &period),
        TargetVerb::Calls(args) => list_calls(session, args, |selection| &mut selection.target),
        TargetVerb::Edit(verb) => edit::run_for_section(session, "target", verb),
    }
}

pub fn canary(session: &Session, verb: CanaryVerb) -> Result<Exit, Failure> {
    match verb {
        CanaryVerb::Calls(args) => list_calls(session, args, |selection| &mut selection.canary),
        CanaryVerb::Edit(verb) => edit::run_for_section(session, "canary", verb),
    }
}

pub fn print_canary(session: &Session, mut canary: Value) -> Result<Exit, Failure> {
    let fields = canary.as_object_mut().filter(|_| session.output == Output::Table);
    let results = fields.and_then(|fields| fields.remove("targets"));
    let exit = session.print_item(&shape::CANARY, &canary)?;
    let Some(Value::Array(results)) = results else {
        return Ok(exit);
    };
    session.print(&format!("\n{}", render::list(Output::Table, &shape::CANARY_RESULT, &results)))
}

fn print_history(session: &Session, name: &str, period: &str) -> Result<Exit, Failure> {
    let mut days = session.client.call(ops::target_history(name).param("period", period).json_items())?;
    for day in days.iter_mut().filter(|_| session.output != Output::Json) {
        let drivers = day["drivers"].as_object().into_iter().flatten();
        let drivers = drivers.map(|(field, value)| match field.strip_suffix("_ms").zip(value.as_u64()) {
            Some((name, ms)) => format!("{} {}", name.to_uppercase(), text::duration(ms)),
            None => format!("{field} {value}"),
        });
        let drivers = drivers.collect::<Vec<_>>().join(", ");
        day["drivers"] = drivers.into();
    }
    session.print_rows(&shape::TARGET_DAY, &days)
}

fn list_calls(
    session: &Session,
    args: CallsArgs,
    field: fn(&mut CdrFilterArgs) -> &mut Option<String>,
) -> Result<Exit, Failure> {
    let mut selection = CdrFilterArgs { from: args.from, to: args.to, last: args.last, ..CdrFilterArgs::default() };
    *field(&mut selection) = Some(args.name);
    cdr::list(session, &ListArgs { selection, before: args.before, ..ListArgs::default() })
}
