//! `strowger segment …`: customer segments, computed values and formula previews. Also formats the sales funnel and a
//! customer's computed profile.

use std::io::{self, IsTerminal};

use clap::Subcommand;
use serde_json::json;
use strowger_api::{ComputedProfile, SegmentPreview, SegmentationRun, ops};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// Segment subcommands.
#[derive(Debug, Subcommand)]
pub enum SegmentVerb {
    /// List segments with customer counts and segmentation progress
    List,
    /// Show a segment
    Show {
        /// Segment name
        name: String,
    },
    /// List computed customer values and their formulas
    Values,
    /// Count the customers matching a formula and explain the first matches, without saving
    #[command(visible_alias = "count")]
    Try {
        /// Segment name or single-quoted formula, such as 'money > 500'
        #[arg(value_name = "FORMULA")]
        what: String,
        /// Filter by client
        #[arg(long, value_name = "NAME")]
        client: Option<String>,
        /// Number of matches to show, up to 100
        #[arg(long, value_name = "N", default_value_t = 20)]
        show: usize,
    },
}

pub fn run(session: &Session, verb: SegmentVerb) -> Result<Exit, Failure> {
    match verb {
        SegmentVerb::List => list(session),
        SegmentVerb::Show { name } => {
            let all = session.client.call(ops::segment_list().json())?;
            let segments = all["segments"].as_array();
            let mut segments = segments.into_iter().flatten();
            match segments.find(|one| one["name"] == name) {
                Some(one) => session.one(&shape::CUSTOMER_SEGMENT, one),
                None => Err(Failure::usage(format!("unknown segment {name}"), "see `strowger segment list`")),
            }
        }
        SegmentVerb::Values => {
            let all = session.client.call(ops::segment_list().json())?;
            let values = all["values"].as_array();
            let values = values.map_or(&[][..], Vec::as_slice);
            session.rows(&shape::CUSTOMER_VALUE, values)
        }
        SegmentVerb::Try { what, client, show } => try_out(session, &what, client, show),
    }
}

fn list(session: &Session) -> Result<Exit, Failure> {
    let (known, all) = session.client.call_with_json(ops::segment_list())?;
    let segments = all["segments"].as_array();
    let segments = segments.map_or(&[][..], Vec::as_slice);
    let mut text = render::list(session.output, &shape::CUSTOMER_SEGMENT, segments);
    if session.output == Output::Table
        && let Some(sorting) = known.sorting
    {
        text.push_str(&format!("\n{}\n", progress(&sorting, known.customers)));
    }
    session.print(&text)
}

/// Progress of the latest segmentation run, such as `segmented 3,400,000 of 10,000,000`.
fn progress(sorting: &SegmentationRun, customers: u64) -> String {
    let (looked, changed) = (grouped(sorting.looked), grouped(sorting.changed));
    match sorting.state.as_str() {
        "running" => format!("segmented {looked} of {}", grouped(customers)),
        "waiting" => "segmentation with these rules starts in a few seconds; check again shortly".to_owned(),
        _ => format!("segmented all {looked} customers, {changed} changed"),
    }
}

/// Formats a number with thousands separators.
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

fn try_out(session: &Session, what: &str, client: Option<String>, show: usize) -> Result<Exit, Failure> {
    let known = session.client.call(ops::segment_list())?;
    let is_name = known.segments.iter().any(|one| one.name == what);
    let key = if is_name { "name" } else { "when" };
    let mut sum = SegmentPreview::default();
    loop {
        let left = show.saturating_sub(sum.customers.len());
        let query = [
            (key, Some(what.to_owned())),
            ("client", client.clone()),
            ("after", sum.cursor.take()),
            ("show", Some(left.to_string())),
        ];
        let part = session.client.call(ops::segment_try().params(&query))?;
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

/// Formats a preview: the match count, then the first matches with explanations.
fn tried(sum: &SegmentPreview) -> String {
    let (found, looked) = (grouped(sum.found), grouped(sum.looked));
    let mut out = format!("{found} of {looked} customers\n");
    for one in &sum.customers {
        out.push_str(&format!("\n{}  {}\n", text::sanitise(&one.id), text::sanitise(&one.name)));
        for line in &one.why {
            out.push_str(&format!("  {}\n", text::sanitise(line)));
        }
    }
    let shown = u64::try_from(sum.customers.len()).unwrap_or(u64::MAX);
    let more = sum.found.saturating_sub(shown);
    if more > 0 {
        out.push_str(&format!("\n{} more: use --show\n", grouped(more)));
    }
    out
}

/// Prints the sales funnel.
pub fn print_funnel(session: &Session, client: Option<String>) -> Result<Exit, Failure> {
    let request = ops::customer_steps().params(&[("client", client)]);
    let steps = session.client.call(request)?;
    if session.output != Output::Table {
        return session.one(&shape::CUSTOMER_STEPS, &json!(steps));
    }
    let missing = steps.missing.iter().take(3);
    let missing = missing.map(|one| format!("{} is missing for {}", one.title, grouped(one.customers)));
    let known = steps.unconfirmed.iter().take(3);
    let known = known.map(|one| format!("{} is stale for {}", one.title, grouped(one.customers)));
    let missing: Vec<String> = missing.chain(known).collect();
    let answers = format!("accepted {} times, declined {} times", grouped(steps.taken), grouped(steps.declined));
    let lines = [
        ("all customers", steps.customers, String::new()),
        ("1 key fields complete", steps.effective, missing.join(", ")),
        ("2 in a segment", steps.in_segments, String::new()),
        ("3 with a value", steps.valued, String::new()),
        ("4 with an offer", steps.with_offer, answers),
    ];
    let lines = lines.map(|(step, customers, remark)| {
        let share = customers.saturating_mul(1_000).checked_div(steps.customers);
        json!({ "step": step, "customers": customers, "share_permille": share, "remark": remark })
    });
    session.print(&render::list(Output::Table, &shape::CUSTOMER_STEP, &lines))
}

pub fn format_profile(standing: &ComputedProfile) -> String {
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
    use strowger_api::SegmentMatch;

    use super::*;

    #[test]
    fn progress_is_told_in_numbers_that_people_read() {
        for (state, wanted) in [
            ("running", "segmented 3,400,000 of 10,000,000"),
            ("ended", "segmented all 3,400,000 customers, 12 changed"),
        ] {
            let sorting = SegmentationRun {
                state: state.to_owned(),
                looked: 3_400_000,
                changed: 12,
                ..SegmentationRun::default()
            };
            assert_eq!(progress(&sorting, 10_000_000), wanted);
        }
        let numbers = [0, 999, 1_000, 12_345_678].map(grouped);
        assert_eq!(numbers, ["0", "999", "1,000", "12,345,678"]);
    }

    #[test]
    fn a_trial_says_how_many_and_why() {
        let sum = SegmentPreview {
            looked: 2_000,
            found: 1,
            customers: vec![SegmentMatch {
                id: "C1".into(),
                name: "Ann".to_owned(),
                why: vec!["money 998 > 500: yes".to_owned()],
            }],
            cursor: None,
        };
        let text = "1 of 2,000 customers\n\nC1  Ann\n  money 998 > 500: yes\n";
        assert_eq!(tried(&sum), text);
        let many = SegmentPreview { found: 28, ..sum };
        assert!(tried(&many).ends_with("\n27 more: use --show\n"));
    }
}
