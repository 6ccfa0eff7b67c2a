//! `strowger campaign …`: outbound campaigns, their statistics, and rule previews.

use clap::Subcommand;
use serde_json::{Value, json};
use strowger_api::{CampaignDryRun, CampaignPerson, ops};

use crate::cli::Session;
use crate::cli::site::edit::{self, ObjectVerb};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};

/// Default number of matches that a preview lists.
const NAMED: usize = 20;

/// Campaign subcommands.
#[derive(Debug, Subcommand)]
pub enum CampaignVerb {
    /// Preview which customers match the campaign's rule and why, without dialling
    #[command(visible_alias = "preview")]
    Try {
        /// Campaign name
        name: String,
        /// Maximum customers to list (default 20)
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
    /// Report a predictive campaign's abandon rate per 30-day period
    Compliance {
        /// Campaign name
        name: String,
        /// One row per day
        #[arg(long)]
        daily: bool,
    },
    /// Show conversions, the A/B test, survey answers, delivery and AMD results
    Results {
        /// Campaign name
        name: String,
    },
    #[command(flatten)]
    Edit(ObjectVerb),
}

pub fn run(session: &Session, verb: CampaignVerb) -> Result<Exit, Failure> {
    match verb {
        CampaignVerb::Edit(verb) => edit::run_in(session, "campaign", verb),
        CampaignVerb::Try { name, limit } => trial(session, &name, limit.unwrap_or(NAMED)),
        CampaignVerb::Compliance { name, daily } => {
            session.list(ops::campaign_compliance(&name).param("daily", daily), &shape::COMPLIANCE)
        }
        CampaignVerb::Results { name } => {
            let campaign = session.client.call(ops::campaign_show(&name))?;
            super::campaign_results::print(session, &campaign)
        }
    }
}

pub fn show(session: &Session, mut campaign: Value) -> Result<Exit, Failure> {
    if let Some(fields) = campaign.as_object_mut().filter(|_| session.output != Output::Json) {
        fields.retain(|name, _| name != "results");
    }
    // In a table, each nested field gets a line of its own.
    for (field, prefix) in [("round", "rule_"), ("dialer", "")] {
        if session.output == Output::Table
            && let Some(fields) = campaign.as_object_mut()
            && let Some(Value::Object(nested)) = fields.remove(field)
        {
            fields.extend(nested.into_iter().map(|(name, value)| (format!("{prefix}{name}"), value)));
        }
    }
    session.one(&shape::CAMPAIGN, &campaign)
}

/// Scans all customers page by page, and lists the first `limit` matches.
fn trial(session: &Session, name: &str, limit: usize) -> Result<Exit, Failure> {
    let mut all = CampaignDryRun::default();
    loop {
        let wanted = limit.saturating_sub(all.people.len()).to_string();
        let query = [("after", all.next.take()), ("limit", Some(wanted))];
        let part = session.client.call(ops::campaign_try(name).params(&query))?;
        all.customers += part.customers;
        all.found += part.found;
        all.callable += part.callable;
        all.people.extend(part.people);
        all.next = part.next;
        if all.next.is_none() {
            break;
        }
        if session.output == Output::Table {
            eprintln!("{} customers scanned", all.customers);
        }
    }
    if session.output != Output::Table {
        let all = serde_json::to_value(all).unwrap_or(Value::Null);
        return session.one(&shape::CAMPAIGN_TRIAL, &all);
    }
    let (customers, found, callable) = (all.customers, all.found, all.callable);
    session.print(&format!("{found} of {customers} customers match, {callable} would be called\n\n"))?;
    let people: Vec<Value> = all.people.iter().map(person).collect();
    let mut text = render::list(session.output, &shape::CAMPAIGN_PERSON, &people);
    let more = found.saturating_sub(u64::try_from(people.len()).unwrap_or(u64::MAX));
    if more > 0 {
        text.push_str(&format!("{more} more: use --limit\n"));
    }
    session.print(&text)
}

fn person(person: &CampaignPerson) -> Value {
    // Indentation is meaningless once the lines are joined.
    let why = person.why.iter().map(|line| line.trim_start());
    let why: Vec<&str> = why.collect();
    json!({
        "customer": person.customer,
        "name": person.name,
        "number": person.number,
        "hindrance": person.hindrance,
        "why": why.join("; "),
    })
}
