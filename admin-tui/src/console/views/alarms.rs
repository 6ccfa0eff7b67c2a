//! Alarms, worst first, and customers awaiting follow-up. In languages other than English, alarm texts are translated
//! by code.

use strowger_api::{Alarm, BoardQueue};

use super::campaigns::CAMPAIGN_IDLE;
use super::talks::{CALLS_UNWRITTEN, REPORT_MISSING};
use super::targets::{CANARY_ROLLED_BACK, TARGET_BREACHED};
use super::{Line, ViewContext, heading, percent, plain, short_label, short_name, target_name, wrapped};
use crate::console::grid::{Column, Grid, Row, Tone, duration_cell, left, number_cell, right, row, text_cell};
use crate::console::model::Model;
use crate::console::target::{Target, TargetKind};
use crate::console::view::View;
use crate::console::words::english;
use crate::text;

/// Alarm code: an agent requests help.
const HELP: &str = "SW0670";
/// Maximum number of paused agents that an alarm lists.
const PAUSES: usize = 3;
/// Alarm code: cases are overdue.
const CASES_OVERDUE: &str = "SW0690";
/// Alarm code: set-aside, failed and unknown messages.
const MESSAGE_PROBLEMS: &str = "SW0801";
/// With fewer calls in half an hour, a missed goal may be noise.
const CALLERS_JUDGED_MIN: u64 = 10;

/// The overview shows only the problem and the action.
pub static COLUMNS: [Column; 5] =
    [left("PROBLEM", 30), left("ACTION", 12), right("TIME", 7), right("COUNT", 5), left("CODE", 6)];

/// Alarms in server order, then missed goals and follow-ups.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let alarms = look.model.board.alarms.iter();
    let mut rows: Vec<Row> = alarms.map(|alarm| alarm_row(look, alarm)).collect();
    rows.extend(below_goal(look.model).map(|late| goal_row(look, &late)));
    rows.extend(tasks(look));
    Grid::new(&COLUMNS, rows, look.words)
}

pub fn problem_count(model: &Model) -> usize {
    let is_unheard = model.mailboxes.iter().any(|one| one.new > 0);
    let tasks = usize::from(is_unheard) + usize::from(model.board.unreached > 0);
    model.board.alarms.len() + below_goal(model).count() + tasks + usize::from(conversations_waiting(model) > 0)
}

fn conversations_waiting(model: &Model) -> u64 {
    model.board.channels.iter().map(|channel| channel.waiting).sum()
}

/// A queue that missed its service-level goal in the last half hour. Values are permille.
struct BelowGoal<'m> {
    queue: &'m BoardQueue,
    level: u64,
    goal: u64,
}

/// Queues below their goal, except those that already have an alarm.
fn below_goal(model: &Model) -> impl Iterator<Item = BelowGoal<'_>> {
    model.board.queues.iter().filter_map(|queue| {
        let recent = queue.half_hour.as_ref()?;
        let (level, goal) = recent.sl_permille.zip(queue.sl_goal_permille)?;
        let is_told = model
            .board
            .alarms
            .iter()
            .any(|alarm| kind(&alarm.code) == Some(TargetKind::Queue) && alarm.about.contains(&queue.name));
        let is_late = recent.offered >= CALLERS_JUDGED_MIN && level < goal;
        (is_late && !is_told).then_some(BelowGoal { queue, level, goal })
    })
}

fn goal_row(look: &ViewContext<'_>, late: &BelowGoal<'_>) -> Row {
    let values = [("queue", late.queue.name.clone()), ("level", percent(late.level)), ("goal", percent(late.goal))];
    let what = look.format("{queue}: service level {level} in the last 30 minutes, goal {goal}", &values);
    let cells = vec![
        text_cell(&what).tone(Tone::Warn),
        text_cell(look.translate("Enter shows its agents")),
        text_cell(""),
        text_cell(""),
        text_cell(""),
    ];
    row(TargetKind::Queue, &late.queue.name, cells)
}

fn alarm_row(look: &ViewContext<'_>, alarm: &Alarm) -> Row {
    let (what, next) = sentences(look, alarm);
    let cells = vec![
        text_cell(&what).tone(tone(alarm)),
        text_cell(&next),
        duration_cell(look.since(&alarm.since_at)),
        number_cell(alarm.count),
        text_cell(&alarm.code),
    ];
    let Target { kind, id } = meant(alarm);
    row(kind, &id, cells).urgent(alarm.severity != "warning" && alarm.acknowledged_by.is_none())
}

pub fn unacknowledged<'m>(model: &'m Model, target: &Target) -> Option<&'m Alarm> {
    let mut alarms = model.board.alarms.iter();
    alarms.find(|alarm| alarm.acknowledged_by.is_none() && meant(alarm) == *target)
}

fn meant(alarm: &Alarm) -> Target {
    let list = |view: View| Target::new(TargetKind::List, view.title());
    match (alarm.code.as_str(), alarm.about.as_slice()) {
        // Target the agent directly, so that open, listen and message work from this row.
        (HELP, [agent]) => Target::new(TargetKind::Agent, agent),
        // Link to the list where the problem can be handled.
        (CASES_OVERDUE, [kind]) => Target::new(TargetKind::Cases, kind),
        (CASES_OVERDUE, _) => list(View::Cases),
        (CAMPAIGN_IDLE, [campaign]) => Target::new(TargetKind::Campaign, campaign),
        (CAMPAIGN_IDLE, _) => list(View::Campaigns),
        (MESSAGE_PROBLEMS, _) => list(View::Conversations),
        (REPORT_MISSING, _) => Target::new(TargetKind::List, "Reports"),
        (CALLS_UNWRITTEN, _) => list(View::Unwritten),
        (TARGET_BREACHED, [name]) => Target::new(TargetKind::Talks, &format!("target\t{name}")),
        (CANARY_ROLLED_BACK, [name]) => Target::new(TargetKind::Talks, &format!("canary\t{name}")),
        (TARGET_BREACHED | CANARY_ROLLED_BACK, _) => list(View::Targets),
        // Likewise target a single no-audio call or waiting VIP directly.
        (code, [call]) if kind(code) == Some(TargetKind::Call) => Target::new(TargetKind::Call, call),
        _ => Target::new(TargetKind::Alarm, &id(alarm)),
    }
}

/// True if an alarm is about calls.
pub fn has_call_alarms(model: &Model) -> bool {
    let mut alarms = model.board.alarms.iter();
    alarms.any(|alarm| kind(&alarm.code) == Some(TargetKind::Call))
}

pub fn for_agent(look: &ViewContext<'_>, agent: &str) -> Vec<Line> {
    let alarms = look.model.board.alarms.iter();
    let own = alarms
        .filter(|alarm| kind(&alarm.code) == Some(TargetKind::Agent) && alarm.about.iter().any(|about| about == agent));
    own.flat_map(|alarm| {
        // The translation would omit the agent's own message.
        let (what, next) = (wrapped(&alarm.what), sentences(look, alarm).1);
        what.into_iter().chain(wrapped(&next))
    })
    .collect()
}

/// Rows for customers awaiting follow-up; these are not alarms.
fn tasks(look: &ViewContext<'_>) -> Vec<Row> {
    let unheard = look.model.mailboxes.iter().filter(|one| one.new > 0);
    let names: Vec<&str> = unheard.clone().map(|one| one.name.as_str()).collect();
    let tasks = [
        (
            View::Conversations,
            conversations_waiting(look.model),
            english("conversations waiting: {n}"),
            english("press X to view"),
        ),
        (
            View::Unreached,
            look.model.board.unreached,
            english("abandoned callers not yet reached: {n}"),
            english("press 9 to view"),
        ),
        (
            View::Mailboxes,
            unheard.map(|one| one.new).sum(),
            english("new voicemail: {n} ({names})"),
            english("press 0 to view"),
        ),
    ];
    let tasks = tasks.into_iter().filter(|(_, count, ..)| *count > 0);
    let rows = tasks.map(|(view, count, what, next)| {
        let what = look.format(what, &[("n", count.to_string()), ("names", names.join(", "))]);
        let cells =
            vec![text_cell(&what), text_cell(look.translate(next)), text_cell(""), number_cell(count), text_cell("")];
        row(TargetKind::List, view.title(), cells)
    });
    rows.collect()
}

/// Console equivalents of next steps that name a CLI command; the server cannot know where an alarm is displayed.
static HERE: [(&str, &str); 8] = [
    (MESSAGE_PROBLEMS, "press X, then r to retry or d to dismiss"),
    ("SW0612", "check with agent; r sets Ready"),
    ("SW0613", "check with agent; r sets Ready"),
    ("SW0615", "after maintenance, press r to undrain it"),
    ("SW0617", "after maintenance, press 8, then r to enable it"),
    ("SW0620", "check with agent; Enter shows the call"),
    ("SW0690", "press Enter to view"),
    ("SW0702", "sign agents in, or pause the campaign with p"),
];

/// The server's next step, with CLI commands replaced or removed.
fn next_step(alarm: &Alarm) -> &str {
    let names_command = alarm.next.contains("`strowger ");
    let mut here = HERE.iter().filter(|_| names_command);
    let own = here.find(|(code, _)| *code == alarm.code);
    let Some((_, text)) = own else {
        // Otherwise strip the command that follows the advice.
        let advice = alarm.next.split_once("; `strowger ");
        return advice.map_or(alarm.next.as_str(), |(advice, _)| advice);
    };
    text
}

/// Display names of an alarm's entities.
fn names(look: &ViewContext<'_>, alarm: &Alarm) -> Vec<String> {
    let kind = kind(&alarm.code).filter(|kind| matches!(kind, TargetKind::Agent | TargetKind::Call));
    let names = alarm.about.iter().enumerate().map(|(at, id)| {
        let told = alarm.names.get(at).filter(|name| !name.is_empty());
        match (told, kind) {
            (Some(name), _) if name != id => name.clone(),
            (_, Some(TargetKind::Agent)) => short_name(look.model, id),
            (_, Some(kind)) => target_name(look.model, &Target::new(kind, id)),
            (_, None) => id.clone(),
        }
    });
    names.collect()
}

/// A queue's paused agents, each with the reason and duration.
fn pauses(look: &ViewContext<'_>, queue: Option<&String>) -> String {
    let agents = look.model.agents.iter();
    let paused = agents.filter(|agent| {
        let serves = queue.is_some_and(|queue| agent.queues.contains(queue));
        serves && agent.state == "paused"
    });
    let paused = paused.take(PAUSES).map(|agent| {
        let name = short_label(look.model, &agent.id, agent.name.as_deref());
        let reason = agent.reason.as_deref().unwrap_or_default();
        format!("{name} {reason} {}", look.ago(&agent.since_at))
    });
    paused.collect::<Vec<_>>().join(", ")
}

/// The localised description and next step.
fn sentences(look: &ViewContext<'_>, alarm: &Alarm) -> (String, String) {
    let queue = alarm.about.first().and_then(|name| look.model.queue(name));
    let values = [
        ("about", names(look, alarm).join(", ")),
        ("count", alarm.count.to_string()),
        ("waiting", queue.map_or(0, BoardQueue::all_waiting).to_string()),
        ("paused", queue.map_or(0, |queue| queue.paused).to_string()),
        ("pauses", pauses(look, alarm.about.first())),
    ];
    let own = |key: &str, english: &str| match look.words.find(key) {
        Some(_) => look.format(key, &values),
        None => english.to_owned(),
    };
    let next = own(&format!("{} next", alarm.code), next_step(alarm));
    // Some alarms have a separate translation for critical severity.
    let key = format!("{} {}", alarm.code, alarm.severity);
    let key = if look.words.find(&key).is_some() { key } else { alarm.code.clone() };
    let what = own(&key, &alarm.what);
    match &alarm.acknowledged_by {
        Some(by) => {
            let by = look.format("acknowledged by {who}", &[("who", by)]);
            (format!("✓ {what}"), format!("{by}; {next}"))
        }
        None => (what, next),
    }
}

/// Finds an alarm by id. If alarms were merged or split, falls back to the one with the same code and entity.
fn found<'a>(look: &ViewContext<'a>, wanted: &str) -> Option<&'a Alarm> {
    let alarms = &look.model.board.alarms;
    let (code, about) = wanted.split_once(' ').unwrap_or((wanted, ""));
    let is_same = |alarm: &&Alarm| {
        let mut names = alarm.about.iter();
        alarm.code == code && (about.is_empty() || names.any(|name| name == about))
    };
    let own = alarms.iter().find(|alarm| id(alarm) == wanted);
    own.or_else(|| alarms.iter().find(is_same))
}

/// The "alarm cleared" line, which links to the alarm's entity.
fn over(look: &ViewContext<'_>, wanted: &str) -> Line {
    let (code, about) = wanted.split_once(' ').unwrap_or((wanted, ""));
    let Some(kind) = kind(code).filter(|_| !about.is_empty()) else {
        return plain(look.translate("alarm cleared"));
    };
    let name = target_name(look.model, &Target::new(kind, about));
    plain(&look.format("alarm cleared: {about}", &[("about", name)])).of(kind, about)
}

/// An alarm with its full text and everything it concerns.
pub fn detail(look: &ViewContext<'_>, wanted: &str) -> Vec<Line> {
    let Some(alarm) = found(look, wanted) else {
        return vec![over(look, wanted)];
    };
    let (what, next) = sentences(look, alarm);
    let mut lines = vec![heading(look.translate("Problem"))];
    lines.extend(wrapped(&what));
    if !what.ends_with(&*text::sanitise(&alarm.what)) {
        lines.extend(wrapped(&alarm.what));
    }
    lines.push(heading(look.translate("Action")));
    lines.extend(wrapped(&next));
    // A translation is per code, so it lacks the specifics.
    if !next.ends_with(next_step(alarm)) {
        lines.extend(wrapped(next_step(alarm)));
    }
    lines.push(heading(look.translate("Affected")));
    for name in &alarm.about {
        lines.push(match kind(&alarm.code) {
            Some(kind) => plain(&target_name(look.model, &Target::new(kind, name))).of(kind, name),
            None => plain(name),
        });
    }
    let severity = text_cell(look.translate(&alarm.severity)).tone(tone(alarm));
    lines.extend([
        heading(&alarm.code),
        look.field("severity", severity),
        look.field("duration", duration_cell(look.since(&alarm.since_at))),
    ]);
    lines
}

/// The kind of entity that an alarm code refers to, so that the alarm can link to it.
fn kind(code: &str) -> Option<TargetKind> {
    match code {
        "SW0619" | "SW0624" | "SW1223" => Some(TargetKind::Queue),
        "SW0612" | "SW0613" | "SW0620" | "SW0670" | "SW0671" => Some(TargetKind::Agent),
        "SW0621" | "SW0636" => Some(TargetKind::Call),
        "SW0614" | "SW0615" | "SW0633" | "SW0655" => Some(TargetKind::Node),
        "SW0616" | "SW0617" | "SW0631" | "SW0634" | "SW0653" => Some(TargetKind::Trunk),
        _ => None,
    }
}

fn tone(alarm: &Alarm) -> Tone {
    match alarm.severity.as_str() {
        "warning" => Tone::Warn,
        _ => Tone::Bad,
    }
}

/// Identifies an alarm even if its text changes.
fn id(alarm: &Alarm) -> String {
    let about = alarm.about.first().filter(|_| alarm.count == 1);
    format!("{} {}", alarm.code, about.map_or("", String::as_str))
}
