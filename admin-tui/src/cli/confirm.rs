//! Confirmation prompts for irreversible actions.

use std::io::{self, BufRead, IsTerminal, Read};

use serde_json::Value;
use strowger_api::ops;

use super::Session;
use crate::error::Failure;
use crate::{limits, render};

pub fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

pub fn prompt_yes_no(question: &str) -> Result<bool, Failure> {
    eprint!("{question} [yes/no] ");
    let mut answer = String::new();
    let mut input = io::stdin().lock().take(limits::PROMPT_INPUT_MAX);
    let read = input.read_line(&mut answer);
    read.map_err(|error| Failure::terminal(format!("cannot read input: {error}")))?;
    Ok(matches!(answer.trim(), "yes" | "y"))
}

/// Fails unless `--yes` is given or the user confirms the deletion at a terminal.
pub fn require_deletion_confirmed(yes: bool, question: &str) -> Result<(), Failure> {
    if yes || is_interactive() && prompt_yes_no(question)? {
        return Ok(());
    }
    Err(Failure::usage("the deletion was not confirmed", "add --yes"))
}

/// Lists the ID, name and numbers of the matching customers, for a confirmation prompt.
pub fn describe_customers(session: &Session, customer: Option<&str>, number: Option<&str>) -> Result<String, Failure> {
    let customers: Vec<Value> = match customer {
        Some(id) => vec![session.client.call(ops::customer_show(id).json())?],
        None => {
            let query = [("number", number.map(str::to_owned))];
            session.client.call(ops::customer_list().params(&query).json_items())?
        }
    };
    if customers.is_empty() {
        return Ok("no customer has this number".to_owned());
    }
    let describe = |customer: &Value| {
        let [id, name, numbers] = ["id", "name", "numbers"].map(|part| render::cell("", &customer[part]));
        format!("{id}: {name}, {numbers}")
    };
    let lines: Vec<String> = customers.iter().map(describe).collect();
    Ok(lines.join("\n"))
}
