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
    let mut typed = io::stdin().lock().take(limits::ANSWER_LETTERS_MAX);
    let read = typed.read_line(&mut answer);
    read.map_err(|error| Failure::terminal(format!("cannot read input: {error}")))?;
    Ok(matches!(answer.trim(), "yes" | "y"))
}

/// Fails unless `--yes` is given or the user confirms the deletion at a terminal.
pub fn deletion(yes: bool, question: &str) -> Result<(), Failure> {
    if yes || is_interactive() && prompt_yes_no(question)? {
        return Ok(());
    }
    Err(Failure::usage("the deletion was not confirmed", "add --yes"))
}

/// Lists the ID, name and numbers of the matching customers, for a confirmation prompt.
pub fn describe_customers(session: &Session, customer: Option<&str>, number: Option<&str>) -> Result<String, Failure> {
    let found: Vec<Value> = match customer {
        Some(id) => vec![session.client.call(ops::customer_show(id).json())?],
        None => {
            let query = [("number", number.map(str::to_owned))];
            session.client.call(ops::customer_list().params(&query).json_items())?
        }
    };
    if found.is_empty() {
        return Ok("no customer has this number".to_owned());
    }
    let person = |one: &Value| {
        let [id, name, numbers] = ["id", "name", "numbers"].map(|part| render::cell("", &one[part]));
        format!("{id}: {name}, {numbers}")
    };
    let people: Vec<String> = found.iter().map(person).collect();
    Ok(people.join("\n"))
}
