//! `strowger customer remove`, which lists the open cases that are deleted with the customer.

use strowger_api::ops;

use crate::cli::Session;
use crate::cli::confirm::{describe_customers, is_interactive, prompt_yes_no};
use crate::error::{Exit, Failure};
use crate::text::sanitise;

/// Removes a customer. Without a terminal there is no prompt, so deleted open cases are reported afterwards.
pub fn run(session: &Session, id: &str, yes: bool) -> Result<Exit, Failure> {
    let mut warning = None;
    if !yes {
        // Look up the customer first, because the case filter would treat an unknown ID as a name.
        let description = describe_customers(session, Some(id), None)?;
        let cases = open_cases(session, id)?;
        let question = match &cases {
            Some(cases) => format!(
                "{description}\nOpen cases:\n{cases}\nDelete this customer, these open cases and all \
                 their records and conversations?"
            ),
            None => {
                format!("{description}\nDelete this customer and all their records and conversations?")
            }
        };
        if !is_interactive() {
            warning = cases;
        } else if !prompt_yes_no(&question)? {
            session.print("nothing was removed\n")?;
            return Ok(Exit::Refused);
        }
    }
    session.client.call(ops::customer_remove(id))?;
    if let Some(cases) = warning {
        eprintln!("warning: these open cases were deleted with the customer:\n{cases}");
    }
    session.print("done\n")
}

/// One line per open case; `None` if there are none.
fn open_cases(session: &Session, id: &str) -> Result<Option<String>, Failure> {
    let page = session.client.call(ops::case_list().params(&[("customer", Some(id.to_owned()))]))?;
    let lines = page
        .cases
        .iter()
        .map(|case| format!("  {} ({}) {}", sanitise(&case.id), sanitise(&case.kind), sanitise(&case.subject)));
    let lines: Vec<String> = lines.chain(page.next.as_ref().map(|_| "  and more".to_owned())).collect();
    Ok((!lines.is_empty()).then(|| lines.join("\n")))
}
