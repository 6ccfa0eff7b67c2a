//! Campaigns: progress, the reason for a stall, tasks and rule dry runs.

use strowger_api::{Campaign, Task, TaskAttempt};

use super::cases::{agent_display_name, indented};
use super::talks::alarm_lines;
use super::{Line, ViewContext, campaign_live, field, heading, outsider, plain, styled, wrapped};
use crate::console::grid::{Cell, Column, Grid, Tone, left, number_cell, right, row, text_cell as cell};
use crate::console::model::Model;
use crate::console::paths;
use crate::console::target::{Target, TargetKind};
use crate::console::view::View;
use crate::console::words::english;
use crate::text;

/// Alarm code: no agents are dialling for a campaign.
pub const CAMPAIGN_IDLE: &str = "SW0702";

pub static COLUMNS: [Column; 10] = [
    left("CAMPAIGN", 14),
    left("STATE", 12),
    right("LEFT", 4),
    right("REACHED", 7),
    right("DONE", 4),
    right("DNC", 5),
    right("DUE", 5),
    right("RETRY", 5),
    right("TODAY", 7),
    left("HOURS", 8),
];

/// Campaigns in configuration order.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.campaigns.iter().map(|campaign| {
        let cells = vec![
            cell(title(campaign)),
            state(look, campaign),
            number_cell(campaign.left),
            number_cell(campaign.reached),
            number_cell(campaign.done),
            number_cell(campaign.never),
            number_cell(campaign.due),
            number_cell(campaign.again),
            today(campaign),
            cell(&campaign.hours),
        ];
        row(TargetKind::Campaign, &campaign.name, cells).urgent(stands_still(campaign)).with_alias(Some(&campaign.name))
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}

fn title(campaign: &Campaign) -> &str {
    text::non_empty(&campaign.title).unwrap_or(&campaign.name)
}

/// True if tasks are callable but no eligible agent is signed in.
fn stands_still(campaign: &Campaign) -> bool {
    campaign.left > campaign.later && campaign.held_up.as_deref() == Some("nobody_at_work")
}

/// Today's calls and the daily limit.
fn today(campaign: &Campaign) -> Cell {
    match campaign.calls_per_day {
        Some(most) => {
            let shown = format!("{}/{most}", campaign.calls_today);
            cell(&shown).with_sort_key(campaign.calls_today)
        }
        None => number_cell(campaign.calls_today),
    }
}

/// Whether the campaign is dialling, and if not, why.
fn state(look: &ViewContext<'_>, campaign: &Campaign) -> Cell {
    let has_calls = campaign.calls_per_day.is_none_or(|most| campaign.calls_today < most);
    let word = |word: &str| cell(&look.scoped_state_label("campaign", word));
    match (campaign.state.as_str(), campaign.held_up.as_deref()) {
        ("calling", _) if campaign.left == 0 => cell(look.translate("list exhausted")).tone(Tone::Dim),
        ("calling", _) if campaign.blocked_by.is_some() => cell(look.translate("held back")).tone(Tone::Warn),
        ("calling", None) => word("calling").tone(Tone::Good),
        ("calling", Some("nobody_at_work")) => cell(look.translate("unstaffed")).tone(Tone::Bad),
        ("calling", Some("on_pause")) => cell(look.translate("agents not ready")).tone(Tone::Warn),
        ("calling", Some("callers_wait")) => cell(look.translate("inbound priority")).tone(Tone::Warn),
        ("calling", Some(_)) => cell(look.translate("agents busy")),
        ("closed", _) if !has_calls => cell(look.translate("daily limit reached")),
        ("closed", _) => cell(&opens(look, campaign)),
        ("paused", _) => word("paused").tone(Tone::Warn),
        (other, _) => word(other).tone(Tone::Dim),
    }
}

/// When the calling hours next open.
fn opens(look: &ViewContext<'_>, campaign: &Campaign) -> String {
    let next = campaign.hours_change_at.as_deref();
    match next.and_then(|time| look.until(time)) {
        Some(left) => look.format("opens in {time}", &[("time", look.format_duration(left))]),
        None => look.translate("outside hours").to_owned(),
    }
}

/// A campaign's task counts, each linking to its tasks, and the newest tasks.
pub fn detail(look: &ViewContext<'_>, name: &str) -> Vec<Line> {
    let Some(campaign) = look.model.campaign(name) else {
        return Vec::new();
    };
    let figure = |title: &str, state: &str, count: u64| {
        let line = field(title, number_cell(count));
        line.of(TargetKind::Tasks, &format!("{state} {name}"))
    };
    let mut lines = vec![heading(title(campaign))];
    lines.extend(alarm_lines(look, CAMPAIGN_IDLE, name));
    lines.push(look.field("state", self::state(look, campaign)));
    lines.extend(campaign_live::lines(look, campaign));
    lines.push(figure(look.translate("due"), "due", campaign.due));
    if campaign.later > 0 {
        lines.push(look.field("scheduled", number_cell(campaign.later)));
    }
    lines.extend([
        figure(look.translate("dialling"), "dialling", campaign.dialling),
        figure(look.translate("awaiting retry"), "again", campaign.again),
        look.field("remaining", number_cell(campaign.left)),
        figure(look.translate("done"), "done", campaign.done),
        figure(look.translate("do not call"), "never", campaign.never),
        look.field("total", number_cell(campaign.all)),
        look.field("reached", number_cell(campaign.reached)),
        look.field("calls today", today(campaign)),
        hours(look, campaign),
    ]);
    lines.extend(look.link(english("queue"), TargetKind::Queue, campaign.queue.as_deref()));
    if let Some(rule) = &campaign.when {
        lines.push(heading(look.translate("Selection rule")));
        lines.extend(wrapped(rule));
        lines.extend(round(look, campaign));
    }
    lines.push(heading(look.translate("Tasks, newest first")));
    lines.extend(listed(look, &Target::new(TargetKind::Campaign, name)));
    lines
}

fn hours(look: &ViewContext<'_>, campaign: &Campaign) -> Line {
    let next = campaign.hours_change_at.as_deref();
    let next = next.map(|time| look.model.local_time(time));
    let next = next.unwrap_or_else(|| "-".to_owned());
    let values = [("hours", campaign.hours.as_str()), ("time", next.as_str())];
    let told = look.format("{hours}, next change {time}", &values);
    look.field("hours", cell(&told)).of(TargetKind::List, View::Hours.title())
}

/// Progress of the selection rule's latest run.
fn round(look: &ViewContext<'_>, campaign: &Campaign) -> Option<Line> {
    let round = campaign.round.as_ref()?;
    let values = [
        ("n", round.customers.to_string()),
        ("made", round.made.to_string()),
        ("time", look.model.local_time(&round.begun_at)),
    ];
    let told = look.format("{time}: {n} evaluated, {made} new tasks", &values);
    Some(plain(&told))
}

/// The tasks fetched for `target`.
fn listed(look: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let Some(page) = look.model.tasks.for_path(&paths::tasks(target)) else {
        return vec![plain(look.translate("loading…"))];
    };
    let mut lines: Vec<Line> = page.tasks.iter().map(|task| line(look, task)).collect();
    if lines.is_empty() {
        lines.push(plain(look.translate("none")));
    }
    if page.next.is_some() {
        lines.push(plain(look.translate("older tasks not shown")));
    }
    lines
}

/// One line per task: state, callee, agent and reason.
fn line(look: &ViewContext<'_>, task: &Task) -> Line {
    let state = text::fit(&look.scoped_state_label("task", &task.state), 10);
    let who = text::fit(&text::sanitise(&person(task)), 20);
    let agent = task.agent.as_ref();
    let agent = agent.or(task.attempts.last().map(|last| &last.agent));
    let agent = agent.map(|id| agent_display_name(look.model, id));
    let why = text::non_empty(&task.note).unwrap_or(&task.why);
    let parts = [agent.as_deref().unwrap_or_default(), why];
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    let parts: Vec<&str> = parts.collect();
    let told = format!("{state} {who} {}", parts.join(", "));
    let tone = match task.state.as_str() {
        "dialling" => Tone::Good,
        "done" | "never" => Tone::Dim,
        _ => Tone::Plain,
    };
    styled(cell(told.trim_end()).tone(tone)).of(TargetKind::Task, &task.id)
}

/// The callee, by name if known.
fn person(task: &Task) -> String {
    let lead = task.lead.as_ref().map(|lead| &lead.name).filter(|name| !name.is_empty());
    let name = task.name.as_ref().or(lead).or(task.data.get("name"));
    outsider(name.map(String::as_str), task.data.get("email").unwrap_or(&task.number))
}

/// A task's display name.
pub fn task_name(model: &Model, id: &str) -> Option<String> {
    model.find_task(id).map(person)
}

/// A campaign's display name.
pub fn name(model: &Model, name: &str) -> Option<String> {
    model.campaign(name).map(|one| title(one).to_owned())
}

/// The tasks of a campaign in one state.
pub fn tasks(look: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let (state, campaign) = target.id.split_once(' ').unwrap_or_default();
    let campaign = name(look.model, campaign).unwrap_or_else(|| campaign.to_owned());
    let state = look.scoped_state_label("task", state);
    let mut lines = vec![heading(&format!("{campaign}: {state}"))];
    lines.extend(listed(look, target));
    lines
}

/// A task with its call attempts.
pub fn task(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(task) = look.model.task.as_deref().filter(|task| task.id == id) else {
        return Vec::new();
    };
    let campaign = name(look.model, &task.campaign);
    let campaign = campaign.unwrap_or_else(|| task.campaign.clone());
    let who = look.field("customer", cell(&person(task)));
    let mut lines = vec![
        heading(&person(task)),
        match &task.customer {
            Some(customer) => who.of(TargetKind::Customer, customer),
            None => who,
        },
        look.field("number", cell(&task.number)),
        look.field("campaign", cell(&campaign)).of(TargetKind::Campaign, &task.campaign),
        look.field("state", cell(&look.scoped_state_label("task", &task.state))),
        look.field("not before", look.time_cell(&task.due_at)),
        look.field("scheduled by", look.agent_cell(task.agent.as_deref())),
    ];
    lines.extend(campaign_live::response(look, task));
    lines.extend(look.link(english("case"), TargetKind::Case, task.case.as_deref()));
    for (title, told) in [
        (look.translate("Reason"), &task.why),
        (look.translate("Note"), &task.note),
        (look.translate("Consent"), &task.consent),
    ] {
        if !told.is_empty() {
            lines.push(heading(title));
            lines.extend(wrapped(told));
        }
    }
    lines.push(heading(look.translate("Added")));
    let by = task.made_by.as_deref();
    let by = by.unwrap_or_else(|| look.translate("campaign rule"));
    lines.push(plain(&format!("{}  {by}", look.model.local_time(&task.made_at))));
    lines.push(heading(look.translate("Attempts")));
    lines.extend(task.attempts.iter().rev().map(|one| attempt(look, one)));
    lines
}

fn attempt(look: &ViewContext<'_>, attempt: &TaskAttempt) -> Line {
    let result = match attempt.result.as_ref().or(attempt.disposition.as_ref()) {
        Some(how) => look.display_state(how),
        None => look.translate("in progress").to_owned(),
    };
    let agent = agent_display_name(look.model, &attempt.agent);
    let outcome = attempt.outcome.as_deref().unwrap_or_default();
    let at = look.model.local_time(&attempt.at);
    let told = format!("{at}  {agent}  {result}  {outcome}");
    plain(told.trim_end()).of(TargetKind::Talk, &attempt.call)
}

/// The customers matched by a campaign's rule: who would be called, and why.
pub fn dry_run(look: &ViewContext<'_>, campaign: &str) -> Vec<Line> {
    let trial = &look.model.trial;
    if trial.campaign != campaign {
        return Vec::new();
    }
    let sum = &trial.sum;
    let title = name(look.model, campaign).unwrap_or_else(|| campaign.to_owned());
    let values = [("n", sum.customers), ("found", sum.found), ("callable", sum.callable)];
    let told = look.format("{found} of {n} customers match, {callable} would be called", &values);
    let mut lines = vec![heading(&title), plain(&told)];
    lines.push(plain(match trial.next_path() {
        Some(_) => look.translate("evaluating remaining customers…"),
        None => look.translate("dry run: no calls were placed"),
    }));
    for person in &sum.people {
        let told = outsider(Some(person.name.as_str()), &person.customer);
        let told = text::fit(&text::sanitise(&told), 24);
        let told = format!("{told} {}", person.number.as_deref().unwrap_or("-"));
        lines.push(plain(&told).of(TargetKind::Customer, &person.customer));
        if let Some(hindrance) = &person.hindrance {
            let told = look.format("skipped: {why}", &[("why", hindrance)]);
            lines.push(styled(cell(&format!("    {told}")).tone(Tone::Warn)));
        }
        lines.extend(person.why.iter().flat_map(|why| indented(why)));
    }
    lines
}
