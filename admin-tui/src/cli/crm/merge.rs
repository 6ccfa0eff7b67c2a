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
pub fn run(session: &Session, asked: &MergeArgs) -> Result<Exit, Failure> {
    if asked.dry_run {
        let preview = merge(session, asked, true)?;
        return session.one(&shape::MERGE, &row(&preview));
    }
    if !asked.yes && is_interactive() {
        let preview = merge(session, asked, true)?;
        let from = describe_customers(session, Some(&preview.customer), None)?;
        let into = describe_customers(session, Some(&preview.into), None)?;
        let all = render::one(Output::Table, &shape::MERGE, &row(&preview));
        let question = format!("{from}\n{into}\n\n{all}\nMerge these customers?");
        if !prompt_yes_no(&question)? {
            session.print("nothing was merged\n")?;
            return Ok(Exit::Refused);
        }
    }
    let done = merge(session, asked, false)?;
    if session.output == Output::Table {
        let [from, into] = [&*done.customer, &done.into].map(text::sanitise);
        return session.print(&format!("merged {from} into {into}\n"));
    }
    session.one(&shape::MERGE, &row(&done))
}

fn merge(session: &Session, asked: &MergeArgs, dry_run: bool) -> Result<CustomerMerge, Failure> {
    let wish = MergeRequest { command: (!dry_run).then(command_id), into: asked.into.clone(), dry_run };
    session.client.send(ops::customer_merge(&asked.from), &wish)
}

/// The merge result as a table row, with conflicts spelled out.
fn row(merge: &CustomerMerge) -> Value {
    let mut row = json!(merge);
    let left = merge.left_out.iter();
    let told = |one: &MergeConflict| {
        let MergeConflict { name, stays, goes } = one;
        format!("{name}: discard {goes}, keep {stays}")
    };
    let left: Vec<String> = left.map(told).collect();
    if !left.is_empty() {
        row["left_out"] = json!(left.join("; "));
    }
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_that_go_are_told_beside_those_that_stay() {
        let merge = CustomerMerge {
            left_out: vec![MergeConflict {
                name: "city".to_owned(),
                stays: "Berlin".to_owned(),
                goes: "Bonn".to_owned(),
            }],
            ..CustomerMerge::default()
        };
        let text = render::one(Output::Table, &shape::MERGE, &row(&merge));
        assert!(text.contains("city: discard Bonn, keep Berlin"), "{text}");
    }
}
