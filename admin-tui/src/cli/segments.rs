//! `strowger segment …`: segments of customers, what customers are worth, and formulas that are tried before they are
//! saved. Also the steps from a name to a sale, and what stands about one customer.

use std::io::{self, IsTerminal};

use clap::Subcommand;
use serde_json::{Value, json};
use strowger_api::{CustomerSegments, CustomerStanding, CustomerSteps, SegmentTry, Sorting};

use super::Session;
use super::customer::with_query;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// Verbs of segments.
#[derive(Debug, Subcommand)]
pub enum SegmentVerb {
    /// List them with the numbers of their customers, and how far sorting has come
    List,
    /// Show one
    Show {
        /// Its name in the site
        name: String,
    },
    /// List the values that are worked out for each customer, with their formulas
    Values,
    /// Count the customers whom a formula picks, and say why it picks the first ones; nothing is saved
    #[command(visible_alias = "count")]
    Try {
        /// A formula in single quotes, such as 'money > 500'; or the name of a segment
        #[arg(value_name = "FORMULA")]
        what: String,
        /// Only customers of this client company
        #[arg(long, value_name = "NAME")]
        client: Option<String>,
        /// Show so many of them, at most 100
        #[arg(long, value_name = "N", default_value_t = 20)]
        show: usize,
    },
}

/// Runs a verb of segments.
pub fn run(session: &Session, verb: SegmentVerb) -> Result<Exit, Failure> {
    match verb {
        SegmentVerb::List => list(session),
        SegmentVerb::Show { name } => {
            let all: Value = session.client.get("/v1/segments")?;
            let segments = all["segments"].as_array();
            let mut segments = segments.into_iter().flatten();
            match segments.find(|one| one["name"] == name) {
                Some(one) => session.one(&shape::CUSTOMER_SEGMENT, one),
                None => Err(Failure::Usage {
                    what: format!("there is no segment {name}"),
                    next: "strowger segment list names them".to_owned(),
                }),
            }
        }
        SegmentVerb::Values => {
            let all: Value = session.client.get("/v1/segments")?;
            let values = all["values"].as_array();
            let values = values.map_or(&[][..], Vec::as_slice);
            session.print(&render::list(
                session.output,
                &shape::CUSTOMER_VALUE,
                values,
            ))
        }
        SegmentVerb::Try { what, client, show } => try_out(session, &what, client, show),
    }
}

fn list(session: &Session) -> Result<Exit, Failure> {
    let all: Value = session.client.get("/v1/segments")?;
    let segments = all["segments"].as_array();
    let segments = segments.map_or(&[][..], Vec::as_slice);
    let mut text = render::list(session.output, &shape::CUSTOMER_SEGMENT, segments);
    let sorting = all.get("sorting").cloned().unwrap_or_default();
    let sorting = serde_json::from_value::<Option<Sorting>>(sorting);
    if session.output == Output::Table
        && let Ok(Some(sorting)) = sorting
    {
        let customers = all["customers"].as_u64().unwrap_or_default();
        text.push_str(&format!("\n{}\n", progress(&sorting, customers)));
    }
    session.print(&text)
}

/// How far the last look at all customers has come, such as `sorted 3,400,000 of 10,000,000`.
fn progress(sorting: &Sorting, customers: u64) -> String {
    let (looked, changed) = (grouped(sorting.looked), grouped(sorting.changed));
    match sorting.state.as_str() {
        "running" => format!("sorted {looked} of {}", grouped(customers)),
        "waiting" => {
            "customers are not sorted by these rules yet; that begins within seconds, so look again"
                .to_owned()
        }
        _ => format!("all {looked} were sorted, for {changed} something has changed"),
    }
}

/// A number as people read it.
fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

fn try_out(
    session: &Session,
    what: &str,
    client: Option<String>,
    show: usize,
) -> Result<Exit, Failure> {
    let known: CustomerSegments = session.client.get("/v1/segments")?;
    let is_name = known.segments.iter().any(|one| one.name == what);
    let key = if is_name { "name" } else { "when" };
    let mut sum = SegmentTry::default();
    loop {
        let left = show.saturating_sub(sum.customers.len());
        let query = [
            (key, Some(what.to_owned())),
            ("client", client.clone()),
            ("after", sum.cursor.take()),
            ("show", Some(left.to_string())),
        ];
        let part: SegmentTry = session
            .client
            .get(&with_query("/v1/segments/try", &query))?;
        sum.looked += part.looked;
        sum.found += part.found;
        sum.customers.extend(part.customers);
        sum.cursor = part.cursor;
        if sum.cursor.is_none() {
            break;
        }
        if io::stderr().is_terminal() {
            let (looked, found) = (grouped(sum.looked), grouped(sum.found));
            eprintln!("{found} of {looked} so far …");
        }
    }
    if session.output != Output::Table {
        return session.one(&shape::SEGMENT_TRY, &json!(sum));
    }
    session.print(&tried(&sum))
}

/// The result of a trial: how many, then the first ones with the reason.
fn tried(sum: &SegmentTry) -> String {
    let (found, looked) = (grouped(sum.found), grouped(sum.looked));
    let mut out = format!("{found} of {looked} customers\n");
    for one in &sum.customers {
        out.push_str(&format!(
            "\n{}  {}\n",
            text::clean(&one.id),
            text::clean(&one.name)
        ));
        for line in &one.why {
            out.push_str(&format!("  {}\n", text::clean(line)));
        }
    }
    let shown = u64::try_from(sum.customers.len()).unwrap_or(u64::MAX);
    let more = sum.found.saturating_sub(shown);
    if more > 0 {
        out.push_str(&format!("\n{} more: see --show\n", grouped(more)));
    }
    out
}

/// Shows the steps from a name to a sale.
pub fn steps(session: &Session, client: Option<String>) -> Result<Exit, Failure> {
    let path = with_query("/v1/steps", &[("client", client)]);
    let steps: CustomerSteps = session.client.get(&path)?;
    if session.output != Output::Table {
        return session.one(&shape::CUSTOMER_STEPS, &json!(steps));
    }
    let missing = steps.missing.iter().take(3);
    let missing =
        missing.map(|one| format!("{} is missing for {}", one.title, grouped(one.customers)));
    let known = steps.unconfirmed.iter().take(3);
    let known = known.map(|one| format!("{} is old for {}", one.title, grouped(one.customers)));
    let missing: Vec<String> = missing.chain(known).collect();
    let answers = format!(
        "taken {} times, declined {} times",
        grouped(steps.taken),
        grouped(steps.declined)
    );
    let lines = [
        ("all customers", steps.customers, String::new()),
        (
            "1 all key fields known",
            steps.effective,
            missing.join(", "),
        ),
        ("2 in a segment", steps.in_segments, String::new()),
        ("3 worth something", steps.valued, String::new()),
        ("4 with an offer", steps.with_offer, answers),
    ];
    let lines = lines.map(|(step, customers, remark)| {
        let share = customers.saturating_mul(1_000).checked_div(steps.customers);
        json!({ "step": step, "customers": customers, "share_permille": share, "remark": remark })
    });
    session.print(&render::list(Output::Table, &shape::CUSTOMER_STEP, &lines))
}

/// The standing of a customer, for people.
pub fn standing(standing: &CustomerStanding) -> String {
    let titles = standing.segments.iter().map(|one| one.title.clone());
    let titles: Vec<String> = titles.collect();
    let values = standing.values.iter();
    let values = values.map(|one| format!("{} {}", one.title, one.value));
    let values: Vec<String> = values.collect();
    let missing = standing.missing.iter().map(|one| match one.ask.as_str() {
        "" => one.title.clone(),
        ask => format!("{} (ask: {ask})", one.title),
    });
    let missing: Vec<String> = missing.collect();
    let known = standing.unconfirmed.iter();
    let known = known.map(|one| one.title.clone());
    let known: Vec<String> = known.collect();
    let offer = standing.offer.as_ref().map(|offer| offer.text.as_str());
    let words = |texts: &[String]| Some(texts.join(", ")).filter(|text| !text.is_empty());
    let answered = standing.answered.as_ref();
    let answered = answered.map(|one| format!("{}: {}", one.segment, one.result));
    let shown = json!({
        "missing": words(&missing),
        "unconfirmed": words(&known),
        "served_as": standing.tier,
        "segments": words(&titles),
        "values": words(&values),
        "offer": offer,
        "last_answer": answered,
    });
    render::one(Output::Table, &shape::STANDING, &shown)
}

#[cfg(test)]
mod tests {
    use strowger_api::Picked;

    use super::*;

    #[test]
    fn progress_is_told_in_numbers_that_people_read() {
        for (state, wanted) in [
            ("running", "sorted 3,400,000 of 10,000,000"),
            (
                "ended",
                "all 3,400,000 were sorted, for 12 something has changed",
            ),
        ] {
            let sorting = Sorting {
                state: state.to_owned(),
                looked: 3_400_000,
                changed: 12,
                ..Sorting::default()
            };
            assert_eq!(progress(&sorting, 10_000_000), wanted);
        }
        let numbers = [0, 999, 1_000, 12_345_678].map(grouped);
        assert_eq!(numbers, ["0", "999", "1,000", "12,345,678"]);
    }

    #[test]
    fn a_trial_says_how_many_and_why() {
        let sum = SegmentTry {
            looked: 2_000,
            found: 1,
            customers: vec![Picked {
                id: "C1".to_owned(),
                name: "Ann".to_owned(),
                why: vec!["money 998 > 500: yes".to_owned()],
            }],
            cursor: None,
        };
        let text = "1 of 2,000 customers\n\nC1  Ann\n  money 998 > 500: yes\n";
        assert_eq!(tried(&sum), text);
        let many = SegmentTry { found: 28, ..sum };
        assert!(tried(&many).ends_with("\n27 more: see --show\n"));
    }
}
