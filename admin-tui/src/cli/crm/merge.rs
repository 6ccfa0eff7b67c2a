//! `strowger customer merge`: merges duplicate customers.

use serde_json::{Value, json};
use strowger_api::{CustomerMerge, MergeConflict, MergeRequest, ops};

use crate::cli::confirm::{describe_customers, is_interactive, prompt_yes_no};
use crate::cli::{Session, command_id};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// Arguments of `customer merge`.
#[derive(Debug, clap::Args)]
pub struct MergeArgs {
    /// Duplicate customer to merge and remove
    pub from: String,
    /// Customer to keep, who receives the duplicate's data
    pub into: String,
    /// Preview the merge without changing anything
    #[arg(long)]
    pub dry_run: bool,
    /// Skip confirmation; implied without a terminal
    #[arg(long, conflicts_with = "dry_run")]
    pub yes: bool,
}

/// Merges two customers. At a terminal it first shows a preview and asks for confirmation.
pub fn run(session: &Session, args: &MergeArgs) -> Result<Exit, Failure> {
    if args.dry_run {
        let preview = merge(session, args, true)?;
        return session.print_item(&shape::MERGE, &row(&preview));
    }
    if !args.yes && is_interactive() {
        let preview = merge(session, args, true)?;
        let from = describe_customers(session, Some(&preview.customer), None)?;
        let into = describe_customers(session, Some(&preview.into), None)?;
        let details = render::item(Output::Table, &shape::MERGE, &row(&preview));
        let question = format!("{from}\n{into}\n\n{details}\nMerge these customers?");
        if !prompt_yes_no(&question)? {
            session.print("nothing was merged\n")?;
            return Ok(Exit::Refused);
        }
    }
    let merged = merge(session, args, false)?;
    if session.output == Output::Table {
        let [from, into] = [&*merged.customer, &merged.into].map(text::sanitise);
        return session.print(&format!("merged {from} into {into}\n"));
    }
    session.print_item(&shape::MERGE, &row(&merged))
}

fn merge(session: &Session, args: &MergeArgs, dry_run: bool) -> Result<CustomerMerge, Failure> {
    let request = MergeRequest { command: (!dry_run).then(command_id), into: args.into.clone(), dry_run };
    session.client.send(ops::customer_merge(&args.from), &request)
}

/// The merge result as a table row, with conflicts spelled out.
fn row(merge: &CustomerMerge) -> Value {
    let mut row = json!(merge);
    let conflicts = merge.conflicts.iter();
    let describe = |conflict: &MergeConflict| {
        let MergeConflict { name, retained, discarded } = conflict;
        format!("{name}: discard {discarded}, keep {retained}")
    };
    let conflicts: Vec<String> = conflicts.map(describe).collect();
    if !conflicts.is_empty() {
        row["left_out"] = json!(conflicts.join("; "));
    }
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_show_discarded_and_retained_values() {
        let merge = CustomerMerge {
            conflicts: vec![MergeConflict {
                name: "city".to_owned(),
                retained: "Berlin".to_owned(),
                discarded: "Bonn".to_owned(),
            }],
            ..CustomerMerge::default()
        };
        let text = render::item(Output::Table, &shape::MERGE, &row(&merge));
        assert!(text.contains("city: discard Bonn, keep Berlin"), "{text}");
    }
}
