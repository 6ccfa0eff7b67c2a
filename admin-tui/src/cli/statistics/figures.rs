//! `strowger stats`: statistics of queues, agents, teams, clients, tiers and tenants, with their definitions and the
//! underlying calls.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use strowger_api::{MEANINGS, OutcomeCount, ops};

use crate::cli::call::cdr::{self, CdrFilterArgs, ListArgs, resolve_time};
use crate::cli::{Session, recording};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, Shape, shape};
use crate::{limits, text};

/// Selects the subject and period of the statistics.
#[derive(Debug, clap::Args)]
pub struct StatsArgs {
    /// Statistics for all queues (the default), or one by name or prefix
    #[arg(long, value_name = "NAME", num_args = 0..=1, group = "of")]
    pub queue: Option<Option<String>>,
    /// Statistics for all agents, or one by ID, name or prefix
    #[arg(long, value_name = "AGENT", num_args = 0..=1, group = "of")]
    pub agent: Option<Option<String>>,
    /// Statistics for all teams, or the named one
    #[arg(long, value_name = "NAME", num_args = 0..=1, group = "of")]
    pub team: Option<Option<String>>,
    /// Statistics for all clients, or the named one
    #[arg(long, value_name = "NAME", num_args = 0..=1, group = "of")]
    pub client: Option<Option<String>>,
    /// Statistics for all VIP tiers with a wait target, or the named one
    #[arg(long, value_name = "NAME", num_args = 0..=1, group = "of")]
    pub tier: Option<Option<String>>,
    /// IVR containment for all entry menus and flows, or the named one, such as menu:main
    #[arg(long, value_name = "NAME", num_args = 0..=1, group = "of")]
    pub ivr: Option<Option<String>>,
    /// Statistics for all tenants, or the named one
    #[arg(long, value_name = "NAME", num_args = 0..=1, group = "of")]
    pub tenant: Option<Option<String>>,
    /// Digital channels instead of calls, by queue or with --agent; all, or the named one
    #[arg(long, value_name = "CHANNEL", num_args = 0..=1, value_parser = crate::cli::conversation::CHANNELS,
        conflicts_with_all = ["team", "client", "tier", "ivr", "tenant", "calls", "outcome", "pauses"])]
    pub channel: Option<Option<String>>,
    /// Since midnight in the site's time zone
    #[arg(long, conflicts_with_all = ["last", "from", "to"])]
    pub today: bool,
    /// The previous day in the site's time zone
    #[arg(long, conflicts_with_all = ["today", "last", "from", "to"])]
    pub yesterday: bool,
    /// Trailing period, such as 30m or 7d; its start is rounded down to a 15-minute boundary
    #[arg(long, value_name = "TIME", value_parser = text::duration_s,
        conflicts_with_all = ["from", "to"])]
    pub last: Option<u64>,
    /// Start time: 2026-11-22 or RFC 3339
    #[arg(long, value_name = "TIME")]
    pub from: Option<String>,
    /// End time (exclusive)
    #[arg(long, value_name = "TIME")]
    pub to: Option<String>,
    /// Break down by interval
    #[arg(long, value_enum, value_name = "INTERVAL")]
    pub by: Option<IntervalArg>,
    /// List the calls counted in a statistic, such as `abandoned` or `answered_late`
    #[arg(long, value_name = "STATISTIC", conflicts_with = "by")]
    pub calls: Option<String>,
    /// Call counts by outcome (disposition code); defaults to today
    #[arg(long, conflicts_with = "calls")]
    pub outcomes: bool,
    /// Not ready time by reason code, for agents (the default), teams or tenants
    #[arg(long, conflicts_with_all = ["queue", "client", "tier", "ivr", "calls", "outcome", "outcomes", "file"])]
    pub pauses: bool,
    /// List calls with this outcome, including sub-outcomes
    #[arg(long, value_name = "NAME", conflicts_with_all = ["by", "calls", "outcomes"])]
    pub outcome: Option<String>,
    /// Export to this file (.xlsx or .csv); overwritten if it exists
    #[arg(long, value_name = "FILE", conflicts_with_all = ["calls", "outcome", "outcomes"])]
    pub file: Option<PathBuf>,
}

/// Interval length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum IntervalArg {
    /// 15 minutes
    Quarter,
    /// One hour
    Hour,
    /// One day in the tenant's time zone
    Day,
    /// One month in the tenant's time zone
    Month,
}

/// What the statistics cover: a kind, and optionally a single name.
#[derive(Clone, Copy)]
struct Subject<'a> {
    of: &'static str,
    name: Option<&'a str>,
}

impl Subject<'_> {
    /// Whether the statistics describe waiting callers rather than agent work.
    fn has_callers(self) -> bool {
        !matches!(self.of, "agent" | "team")
    }
}

impl StatsArgs {
    fn subject(&self) -> Subject<'_> {
        let all = [
            ("agent", &self.agent),
            ("team", &self.team),
            ("client", &self.client),
            ("tier", &self.tier),
            ("ivr", &self.ivr),
            ("tenant", &self.tenant),
            ("queue", &self.queue),
        ];
        let mut given = all.into_iter().filter_map(|(of, given)| given.as_ref().map(|name| (of, name.as_deref())));
        let default = if self.pauses { "agent" } else { "queue" };
        let (of, name) = given.next().unwrap_or((default, None));
        Subject { of, name }
    }

    /// Query parameters for the period; `None` for totals since the cluster was created.
    fn times(&self, now: jiff::Timestamp) -> Option<[(&'static str, Option<String>); 3]> {
        let by = match self.by {
            None => "whole",
            Some(IntervalArg::Quarter) => "quarter",
            Some(IntervalArg::Hour) => "hour",
            Some(IntervalArg::Day) => "day",
            Some(IntervalArg::Month) => "month",
        };
        let last = self.last.map(|seconds| resolve_time(&format!("{seconds}s"), now));
        let from = last.or_else(|| self.from.as_deref().map(|from| resolve_time(from, now)));
        let from = from.or_else(|| self.yesterday.then(|| "yesterday".to_owned()));
        let is_past = self.by.is_some() || from.is_some() || self.to.is_some();
        let has_outcomes = self.outcomes || self.outcome.is_some();
        let needs_one = self.today || self.calls.is_some() || has_outcomes || self.file.is_some();
        if !is_past && !needs_one {
            return None;
        }
        let from = match from {
            None if self.today || !is_past => Some("today".to_owned()),
            from => from,
        };
        let to = self.to.as_deref().map(|to| resolve_time(to, now));
        let to = to.or_else(|| self.yesterday.then(|| "today".to_owned()));
        Some([("by", Some(by.to_owned())), ("from", from), ("to", to)])
    }
}

/// Prints statistics, lists the calls behind one of them, or exports them.
pub fn run(session: &Session, asked: &StatsArgs) -> Result<Exit, Failure> {
    if let Some(channel) = &asked.channel {
        return channels(session, asked, channel.as_deref());
    }
    let subject = asked.subject();
    let name = subject.name.map(ToString::to_string);
    let mut query = vec![("of", Some(subject.of.to_owned())), ("name", name)];
    let times = asked.times(jiff::Timestamp::now());
    let is_past = times.is_some();
    query.extend(times.into_iter().flatten());
    if let Some(file) = &asked.file {
        return write(session, &query, file);
    }
    let request = if is_past { ops::statistics_intervals() } else { ops::statistics_live() };
    let mut items = session.client.call(request.params(&query).json_items())?;
    let figure = asked.outcome.as_ref().map(|_| "outcomes");
    if let Some(figure) = asked.calls.as_deref().or(figure) {
        return calls(session, subject, (figure, asked.outcome.as_ref()), &items);
    }
    let shape = match (subject.has_callers(), is_past) {
        _ if asked.outcomes => &shape::OUTCOME_CALLS,
        _ if asked.pauses => &shape::PAUSES,
        _ if asked.ivr.is_some() => &shape::IVR,
        (true, false) => &shape::FIGURES,
        (true, true) => &shape::FIGURES_INTERVAL,
        (false, false) => &shape::WORK,
        (false, true) => &shape::WORK_INTERVAL,
    };
    session.localise(shape, &mut items);
    // JSON output already includes the outcomes.
    if asked.outcomes && session.output != Output::Json {
        items = by_outcome(&items, session.output == Output::Table);
        return session.rows(shape, &items);
    }
    if asked.pauses && session.output != Output::Json {
        items = items.iter().flat_map(pauses).collect();
    }
    if session.output != Output::Table || asked.pauses || asked.ivr.is_some() {
        return session.rows(shape, &items);
    }
    match items.as_slice() {
        [one] if subject.name.is_some() && asked.by.is_none() => session.print(&in_words(one, subject.has_callers())),
        _ => session.print(&with_legend(shape, &items, subject.has_callers())),
    }
}

/// Statistics of digital channels.
fn channels(session: &Session, asked: &StatsArgs, channel: Option<&str>) -> Result<Exit, Failure> {
    let subject = asked.subject();
    let (of, shape) =
        if subject.has_callers() { ("channel", &shape::CHANNEL) } else { ("agent_channel", &shape::AGENT_CHANNEL) };
    let times = asked.times(jiff::Timestamp::now());
    let request = if times.is_some() { ops::statistics_intervals() } else { ops::statistics_live() };
    let mut query = vec![("of", Some(of.to_owned()))];
    query.extend(times.into_iter().flatten());
    if let Some(file) = &asked.file {
        if let Some(name) = channel.or(subject.name) {
            return Err(Failure::usage("--file exports all channels", format!("omit {name}, or use --output csv")));
        }
        return write(session, &query, file);
    }
    let mut items = session.client.call(request.params(&query).json_items())?;
    // The node resolves prefixes and agents' names.
    let resolve = |name| {
        let request = ops::statistics_live().param("of", subject.of);
        session.client.call(request.param("name", name))
    };
    let resolved = subject.name.map(resolve).transpose()?;
    items.retain(|one| {
        let (own, owner) = one["name"].as_str().and_then(|name| name.split_once(':')).unwrap_or_default();
        channel.is_none_or(|channel| channel == own)
            && resolved.as_ref().is_none_or(|found| found.first().is_some_and(|one| one.name == owner))
    });
    session.localise(shape, &mut items);
    if asked.outcomes && session.output != Output::Json {
        let lines = by_outcome(&items, session.output == Output::Table);
        return session.rows(&shape::OUTCOME_CALLS, &lines);
    }
    session.rows(shape, &items)
}

/// One line for each pause reason.
fn pauses(one: &Value) -> impl Iterator<Item = Value> {
    one["pauses"].as_array().into_iter().flatten().map(|pause| {
        let mut line = one.clone();
        for field in ["reason", "paused_ms"] {
            line[field] = pause[field].clone();
        }
        line
    })
}

/// One row per outcome, each group followed by its children.
fn by_outcome(items: &[Value], is_table: bool) -> Vec<Value> {
    let mut lines = Vec::new();
    for one in items {
        for (outcome, is_below) in outcomes(one) {
            let indent = if is_below && is_table { "  " } else { "" };
            lines.push(json!({
                "tenant": one["tenant"], "of": one["of"], "name": one["name"],
                "from_at": one["from_at"], "to_at": one["to_at"],
                "outcome": format!("{indent}{}", outcome.outcome), "calls": outcome.calls,
            }));
        }
    }
    lines
}

/// Flattens a row's outcomes, each with a flag that marks it as a child of the preceding group.
fn outcomes(one: &Value) -> Vec<(OutcomeCount, bool)> {
    let groups = serde_json::from_value::<Vec<OutcomeCount>>(one["outcomes"].clone());
    // An older node sends no outcomes.
    let groups = groups.unwrap_or_default().into_iter();
    let all = groups.flat_map(|mut group| {
        let below = std::mem::take(&mut group.below).into_iter();
        std::iter::once((group, false)).chain(below.map(|one| (one, true)))
    });
    all.collect()
}

/// Metrics that apply to queues but not to agents.
const OF_CALLERS: [&str; 9] = [
    "offered",
    "abandoned",
    "overflowed",
    "callback_taken",
    "node_lost",
    "waiting",
    "sl_permille",
    "wait_p90_ms",
    "wait_max_ms",
];

/// Agent time metrics. Queues have none, because an agent may serve several at once.
const OF_STAFF: [&str; 3] = ["staffed_ms", "paused_ms", "occupancy_permille"];

const OF_IVR: [&str; 3] = ["ivr_calls", "self_service", "containment_permille"];

/// Formats one subject's metrics, one per line, with their definitions.
fn in_words(one: &Value, has_callers: bool) -> String {
    let has = |field: &str| one[field].as_u64().is_some_and(|count| count > 0);
    let has_staff = !has_callers || has("staffed_ms");
    let meant = MEANINGS
        .iter()
        .filter(|meaning| has_callers || !OF_CALLERS.contains(&meaning.field))
        .filter(|meaning| has_staff || !OF_STAFF.contains(&meaning.field))
        .filter(|meaning| has("outbound") || !meaning.field.starts_with("outbound"))
        .filter(|meaning| has("ivr_calls") || !OF_IVR.contains(&meaning.field));
    let lines = meant.map(|meaning| {
        let words = match meaning.field {
            "sl_permille" => one["sl_words"].as_str().unwrap_or_default(),
            _ => meaning.words,
        };
        let value = render::cell(meaning.field, &one[meaning.field]);
        json!({ "figure": meaning.label(), "value": value, "words": words })
    });
    let outcomes = outcomes(one).into_iter().map(|(outcome, is_below)| {
        let indent = if is_below { "  " } else { "" };
        json!({
            "figure": format!("{indent}outcome {}", outcome.outcome),
            "value": outcome.calls.to_string(),
            "words": "calls with this outcome; list them with --outcome NAME",
        })
    });
    let pauses = pauses(one).map(|pause| {
        json!({
            "figure": format!("not ready: {}", render::cell("reason", &pause["reason"])),
            "value": render::cell("paused_ms", &pause["paused_ms"]),
            "words": "Not ready time with this reason code",
        })
    });
    let lines: Vec<Value> = lines.chain(pauses).chain(outcomes).collect();
    let name = render::cell("name", &one["name"]);
    let time = match (&one["from_at"], &one["to_at"]) {
        (Value::String(from), Value::String(to)) => {
            let [from, to] = [from, to].map(|time| text::format_timestamp(time));
            format!("{from} to {to}")
        }
        _ => "since cluster creation".to_owned(),
    };
    let table = render::list(Output::Table, &shape::FIGURE, &lines);
    format!("{name}, {time}\n\n{table}")
}

/// Formats a statistics table, followed by the service level formulas it uses.
fn with_legend(shape: &Shape, items: &[Value], has_callers: bool) -> String {
    let mut text = render::list(Output::Table, shape, items);
    let mut known: Vec<String> = Vec::new();
    for one in items.iter().filter(|_| has_callers) {
        let [formula, words] = ["sl_formula", "sl_words"].map(|field| one[field].as_str());
        let (Some(formula), Some(words)) = (formula, words) else {
            continue;
        };
        let line = format!("{}: {}\n", text::sanitise(formula), text::sanitise(words));
        if !words.is_empty() && !known.contains(&line) {
            known.push(line);
        }
    }
    if !known.is_empty() {
        text.push_str(&format!("\n{}", known.concat()));
    }
    text
}

/// Lists the calls counted in a metric, optionally filtered by outcome.
fn calls(
    session: &Session,
    subject: Subject<'_>,
    (figure, outcome): (&str, Option<&String>),
    items: &[Value],
) -> Result<Exit, Failure> {
    let mut selection =
        CdrFilterArgs { counted: Some(figure.to_owned()), outcome: outcome.cloned(), ..CdrFilterArgs::default() };
    let name = subject.name.map(str::to_owned);
    match subject.of {
        "agent" => selection.agent = name,
        "team" => selection.team = name,
        "client" => selection.client = name,
        "queue" => selection.queue = name,
        "tenant" => {}
        _ => {
            return Err(Failure::usage(
                format!("cannot list calls for {} statistics", subject.of),
                "use --agent ID or --queue NAME",
            ));
        }
    }
    // All rows share one interval here, so any of them gives the period.
    let time = |field: &str| items.iter().find_map(|one| one[field].as_str());
    let (Some(from), Some(to)) = (time("from_at"), time("to_at")) else {
        return session.rows(&shape::CDR, &[]);
    };
    (selection.from, selection.to) = (Some(from.to_owned()), Some(to.to_owned()));
    let wanted = ListArgs { selection, limit: Some(limits::FIGURE_CALLS_MAX), ..ListArgs::default() };
    cdr::list(session, &wanted)
}

fn write(session: &Session, query: &[(&str, Option<String>)], file: &Path) -> Result<Exit, Failure> {
    let ending = file.extension().unwrap_or_default();
    let mut formats = ["xlsx", "csv"].into_iter();
    let format = formats.find(|format| ending.eq_ignore_ascii_case(format));
    let format = format
        .ok_or_else(|| Failure::usage(format!("unsupported file type {}", file.display()), "use .xlsx or .csv"))?;
    let request = ops::statistics_export().params(query).param("format", format);
    recording::download_audio(session, request.target(), file)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        figures: StatsArgs,
    }

    #[test]
    fn times_are_those_that_people_mean() {
        let now: jiff::Timestamp = "2026-11-22T09:00:00Z".parse().expect("valid timestamp");
        for (line, wanted) in [
            ("", None),
            ("--queue main", None),
            ("--today", Some("&by=whole&from=today")),
            ("--last 30m", Some("&by=whole&from=2026-11-22T08%3A30%3A00Z")),
            ("--yesterday", Some("&by=whole&from=yesterday&to=today")),
            ("--by hour", Some("&by=hour")),
            ("--by hour --today", Some("&by=hour&from=today")),
            ("--to 2026-11-22", Some("&by=whole&to=2026-11-22")),
            ("--calls abandoned", Some("&by=whole&from=today")),
            ("--outcome order", Some("&by=whole&from=today")),
            ("--outcomes", Some("&by=whole&from=today")),
            ("--outcomes --by day", Some("&by=day")),
        ] {
            let words = std::iter::once("figures").chain(line.split_whitespace());
            let parsed = Line::try_parse_from(words);
            let asked = parsed.map_err(|why| why.to_string()).expect(line).figures;
            let base = ops::statistics_intervals().param("of", "queue");
            let query = asked.times(now).map(|times| base.clone().params(&times).target().replace(base.target(), ""));
            assert_eq!(query.as_deref(), wanted, "{line}");
        }
    }

    #[test]
    fn one_subject_has_its_formulas_beside_it() {
        let one = json!({"name": "main", "offered": 12, "sl_permille": 800, "asa_ms": 9_000,
            "sl_words": "answered within 0:20, divided by all offered"});
        let text = in_words(&one, true);
        for wanted in ["main, since cluster creation", "80.0%", "divided by all offered", "0:09"] {
            assert!(text.contains(wanted), "{wanted}: {text}");
        }
        assert!(!in_words(&one, false).contains("service level"));
        assert!(!text.contains("signed in"), "a queue has no agent time metrics");
        assert!(in_words(&one, false).contains("occupancy"));
    }

    #[test]
    fn outcomes_stand_below_their_group() {
        let late = json!({"outcome": "complaint/late", "calls": 2});
        let complaint = json!({"outcome": "complaint", "calls": 3, "below": [late]});
        let one = json!({"name": "main", "outcomes": [complaint, {"outcome": "order", "calls": 1}]});
        let lines = by_outcome(std::slice::from_ref(&one), true);
        let told = render::list(Output::Table, &shape::OUTCOME_CALLS, &lines);
        let told: Vec<&str> = told.lines().collect();
        let wanted = [
            "FROM  TO  NAME  OUTCOME           CALLS",
            "-     -   main  complaint             3",
            "-     -   main    complaint/late      2",
            "-     -   main  order                 1",
        ];
        assert_eq!(told, wanted);
        assert!(in_words(&one, false).contains("outcome complaint/late"));
    }
}
