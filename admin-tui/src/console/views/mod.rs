//! The content of lists and detail pages. This module neither draws nor sends requests.

mod agents;
mod alarms;
mod call;
mod call_history;
mod calls;
mod campaign_live;
mod campaigns;
mod cases;
mod cdrs;
pub mod chart;
mod conversations;
mod customer_details;
mod funnel;
pub mod layouts;
mod lead_lists;
mod mailboxes;
mod nodes;
mod outcomes;
mod queues;
mod resource;
mod reviews;
mod search;
mod targets;
mod trunks;

use std::collections::HashMap;
use std::fmt::Display;
use std::time::Instant;

pub use self::alarms::{alarm_target, find_unacknowledged, has_call_alarms};
pub use self::cases::owner_label;
pub use self::nodes::gauges;
use super::grid::{Cell, Grid, Tone, optional_text_cell, text_cell as cell};
use super::i18n::{Translations, english, english_label};
use super::model::{Model, Topic};
use super::target::{HasTarget, Target, TargetKind};
use super::view::{Pane, View};
use crate::{limits, text};

#[derive(Clone, Copy, Debug)]
pub struct ViewContext<'a> {
    pub model: &'a Model,
    pub translations: &'a Translations,
    pub now: Instant,
}

impl ViewContext<'_> {
    pub fn translate<'s>(&'s self, english: &'s str) -> &'s str {
        self.translations.translate(english)
    }

    pub fn format(&self, english: &str, values: &[(&str, impl Display)]) -> String {
        self.translations.format(english, values)
    }

    /// A value with a translated label.
    fn field(&self, label: &str, value: Cell) -> Line {
        field(self.translate(label), value)
    }

    /// A field that shows an ID and links to its target; `None` if there is no ID.
    fn link(&self, label: &str, kind: TargetKind, id: Option<&str>) -> Option<Line> {
        id.map(|id| self.field(label, cell(id)).with_target(kind, id))
    }

    fn time_cell(&self, time: &str) -> Cell {
        cell(&self.model.local_time(time))
    }

    /// A time for a column: without seconds, and without the year if it is this one. It sorts by the full timestamp.
    fn short_time_cell(&self, time: &str) -> Cell {
        let Ok(stamp) = time.parse::<jiff::Timestamp>() else {
            // Shift times are local already.
            return cell(&time.replacen('T', " ", 1));
        };
        let now = self.model.clock_ms(self.now).and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
        let [local, now] = [stamp, now.unwrap_or(stamp)].map(|stamp| stamp.to_zoned_datetime(self.model.zone()));
        let format = if local.year() == now.year() { "%m-%d %H:%M" } else { "%Y-%m-%d %H:%M" };
        cell(&local.strftime(format).to_string()).with_sort_key(stamp.as_millisecond().unsigned_abs())
    }

    fn optional_time_cell(&self, time: Option<&str>) -> Cell {
        optional_text_cell(time.map(|time| self.model.local_time(time)).as_deref())
    }

    fn agent_cell(&self, id: Option<&str>) -> Cell {
        let name = id.map(|id| cases::agent_display_name(self.model, id));
        optional_text_cell(name.as_deref())
    }

    pub fn state_cell(&self, state: &str) -> Cell {
        cell(&self.display_state(state)).tone(state_tone(state))
    }

    /// Milliseconds since a time.
    pub fn since(&self, time: &str) -> Option<u64> {
        self.model.since_ms(time, self.now)
    }

    /// Milliseconds until a time; `None` once it has passed.
    pub fn until(&self, time: &str) -> Option<u64> {
        self.model.until_ms(time, self.now)
    }

    /// Formats a duration coarsely, in minutes, hours or days.
    pub fn format_duration(&self, ms: u64) -> String {
        let (text, count) = match ms / 60_000 {
            minutes @ 0..60 => (english("{n} min"), minutes),
            minutes @ 60..2_880 => (english("{n} h"), minutes / 60),
            minutes => (english("{n} d"), minutes / 1_440),
        };
        self.format(text, &[("n", count)])
    }

    /// The label of a case, campaign or task state. Translation keys are scoped, such as `case open`, because the bare
    /// word translates differently elsewhere.
    pub fn scoped_state_label(&self, scope: &str, state: &str) -> String {
        text::sanitise(state_label(self.translations, scope, state)).into_owned()
    }

    pub fn ago(&self, time: &str) -> String {
        self.since(time).map(text::duration).unwrap_or_default()
    }

    /// An agent's state. The API reports a chat as `talking`, like a call.
    pub fn agent_state(&self, agent: &strowger_api::Agent) -> String {
        match agent.state.as_str() {
            "talking" if agent.chats > 0 && agent.call.is_none() => self.translate("chatting").to_owned(),
            state => self.display_state(state),
        }
    }

    /// A state's display label: `wrap_up` becomes wrap-up, and `bridged` becomes talking.
    pub fn display_state(&self, state: &str) -> String {
        let state = state.replace('_', "-");
        let english = english_label(&format!("live {state}")).unwrap_or(&state);
        let translated = self.translations.find(&state);
        text::sanitise(translated.unwrap_or_else(|| self.translations.translate(english))).into_owned()
    }
}

fn state_label<'a>(translations: &'a Translations, scope: &str, state: &'a str) -> &'a str {
    translations.label(&format!("{scope} {state}")).unwrap_or(state)
}

#[derive(Clone, Debug)]
pub enum LineStyle {
    Heading(String),
    Field(String, Cell),
    Text(Cell),
}

#[derive(Clone, Debug)]
pub struct Line {
    pub style: LineStyle,
    /// The target that this line links to, if it is not the open one.
    pub target: Option<Target>,
}

impl HasTarget for Line {
    fn target(&self) -> Option<&Target> {
        self.target.as_ref()
    }
}

impl Line {
    fn new(style: LineStyle) -> Self {
        Self { style, target: None }
    }

    pub fn with_target(self, kind: TargetKind, id: &str) -> Self {
        Self { target: Some(Target::new(kind, id)), ..self }
    }
}

fn heading(text: &str) -> Line {
    Line::new(LineStyle::Heading(cell(text).text))
}

fn field(name: &str, value: Cell) -> Line {
    Line::new(LineStyle::Field(name.to_owned(), value))
}

fn plain(text: &str) -> Line {
    styled(cell(text))
}

pub fn styled(text: Cell) -> Line {
    Line::new(LineStyle::Text(text))
}

fn wrapped(content: &str) -> Vec<Line> {
    let lines = text::wrap(&text::sanitise(content), LINE_WIDTH);
    lines.iter().map(|line| plain(line)).collect()
}

fn wrapped_field(name: &str, value: &Cell, width: usize) -> Vec<Line> {
    let parts = text::wrap(&value.text, width).into_iter().enumerate();
    parts.map(|(index, part)| field(if index == 0 { name } else { "" }, cell(&part).tone(value.tone))).collect()
}

/// Width of a line of details; longer text continues on the next line.
const LINE_WIDTH: usize = 56;

/// Builds a pane's grid. The overview ignores the filter.
pub fn grid(pane: Pane, ctx: &ViewContext<'_>, filter: &str) -> Grid {
    let view = match pane {
        Pane::Alarms => return alarms::grid(ctx),
        Pane::Queues | Pane::List(View::Overview) => return queues::grid(ctx, true),
        Pane::Callers => return queues::callers(ctx),
        Pane::Agents => return agents::attention_grid(ctx),
        Pane::Work => return alarms::waiting_work(ctx),
        Pane::Stuck => return calls::stuck_grid(ctx),
        Pane::List(View::Search) => return search::global_search(ctx, filter),
        Pane::List(View::Cases) => return cases::grid(ctx, filter),
        Pane::List(View::History) => return call_history::grid(ctx, filter),
        Pane::List(view) => view,
    };
    let grid = match view {
        View::Replay | View::QueueStatistics | View::AgentStatistics | View::Staffing | View::FullText => {
            return super::historical::grid(ctx, view, filter);
        }
        View::Queues => queues::grid(ctx, false),
        View::Agents => agents::grid(ctx),
        View::Calls => calls::grid(ctx),
        View::Conversations => conversations::grid(ctx),
        View::Channels => conversations::channels(ctx),
        View::Resources => resource::grid(ctx),
        View::CallReasons => cases::call_reasons(ctx),
        View::Campaigns => campaigns::grid(ctx),
        View::Funnel => funnel::grid(ctx),
        View::Targets => targets::grid(ctx),
        _ => match layouts::of_list(view.title()) {
            Some(layout) => {
                let is_truncated = view == View::Recordings && ctx.model.recordings.len() >= limits::RECORDINGS_SHOWN;
                resource::configured(ctx, layout).truncated(is_truncated)
            }
            None => alarms::grid(ctx),
        },
    };
    grid.filtered(filter)
}

/// All column headings, for checking their translations.
#[cfg(test)]
pub fn all_headings() -> impl Iterator<Item = &'static str> {
    #[rustfmt::skip]
    let all = [
        conversations::COLUMNS, conversations::CHANNELS, alarms::COLUMNS, queues::CALLERS, queues::COLUMNS,
        &agents::ATTENTION_COLUMNS, agents::COLUMNS, calls::STUCK, calls::COLUMNS, &resource::INDEX, &search::SEARCH,
        targets::COLUMNS, cases::COLUMNS, cases::CALL_REASON_COLUMNS, campaigns::COLUMNS, funnel::COLUMNS,
        call_history::COLUMNS,
    ];
    let all = all.into_iter().chain(layouts::ALL.iter().map(|layout| layout.columns));
    let headings = all.flatten().chain(super::historical::columns()).map(|column| column.heading);
    headings.filter(|heading| !heading.is_empty())
}

/// The lines of a detail page; never empty.
pub fn detail(target: &Target, ctx: &ViewContext<'_>) -> Vec<Line> {
    let lines = cached_detail(target, ctx);
    if !lines.is_empty() {
        return lines;
    }
    let is_loading = target.kind.main_topic().is_some_and(|topic| {
        // If a single object no longer exists, the server returns an error, so missing data here means that it is still
        // loading.
        Topic::TARGET_SCOPED.contains(&topic) || ctx.model.scheduler.age(topic, ctx.now).is_none()
    });
    if is_loading {
        return vec![plain(ctx.translate("loading…"))];
    }
    let values = [("thing", target.id.as_str())];
    vec![plain(&ctx.format("{thing} no longer exists", &values))]
}

/// The detail page of a target whose request was rejected: any cached details, then `reason`.
pub fn rejection_lines(target: &Target, ctx: &ViewContext<'_>, reason: &str) -> Vec<Line> {
    // A call in progress has no CDR yet.
    if target.kind == TargetKind::Cdr && ctx.model.call(&target.id).is_some() {
        return vec![plain(ctx.translate("call in progress")).with_target(TargetKind::Call, &target.id)];
    }
    let mut lines = cached_detail(target, ctx);
    lines.extend(wrapped(reason));
    lines
}

/// The details available for a target; empty if there are none.
fn cached_detail(target: &Target, ctx: &ViewContext<'_>) -> Vec<Line> {
    let id = target.id.as_str();
    match target.kind {
        TargetKind::Alarm => alarms::detail(ctx, id),
        TargetKind::Queue => queues::detail(ctx, target),
        TargetKind::Agent => agents::detail(ctx, target),
        TargetKind::Call => call::detail(ctx, id),
        TargetKind::Customer => customer_details::detail(ctx, id),
        TargetKind::Cdr => cdrs::detail(ctx, id),
        TargetKind::Explanation => call::explanation(ctx, id),
        TargetKind::Review => reviews::detail(ctx, id),
        TargetKind::OutcomeCalls => outcomes::outcome_calls(ctx, target),
        TargetKind::Case => cases::detail(ctx, id),
        TargetKind::Campaign => campaigns::detail(ctx, id),
        TargetKind::LeadList => lead_lists::detail(ctx, id),
        TargetKind::Tasks => campaigns::task_list_detail(ctx, target),
        TargetKind::Task => campaigns::task_detail(ctx, id),
        TargetKind::DryRun => campaigns::dry_run_detail(ctx, id),
        TargetKind::FunnelStage => funnel::stage_detail(ctx, id),
        TargetKind::Segment => funnel::segment_detail(ctx, id),
        TargetKind::Document => resource::document(ctx),
        TargetKind::Mailbox => mailboxes::detail(ctx, id),
        TargetKind::Message if mailboxes::is_greeting(ctx.model, id) => {
            vec![heading(ctx.translate("personal greeting"))]
        }
        TargetKind::Conversation | TargetKind::MessageProblem => conversations::detail(ctx, id),
        TargetKind::Channel => conversations::channel_detail(ctx, id),
        TargetKind::Resource
        | TargetKind::Message
        | TargetKind::Abandoned
        | TargetKind::Callback
        | TargetKind::Phone
        | TargetKind::Hours => resource::detail(ctx, target).unwrap_or_default(),
        TargetKind::Node => nodes::detail(ctx, id),
        TargetKind::Trunk => trunks::detail(ctx, id),
        TargetKind::Ladder => super::historical::ladder::detail(ctx, id),
        TargetKind::Historical | TargetKind::Cases | TargetKind::List => Vec::new(),
    }
}

/// The detail pane of a row, with values wrapped at `width`; empty if there is nothing to add to the row. It uses only
/// data that the view keeps fresh, so moving the cursor sends no request.
pub fn preview(ctx: &ViewContext<'_>, target: &Target, width: usize) -> Vec<Line> {
    let lines = match target.kind {
        TargetKind::Agent | TargetKind::Call | TargetKind::Trunk => cached_detail(target, ctx),
        TargetKind::Queue => {
            ctx.model.queue(&target.id).map(|queue| queues::stats_lines(ctx, queue)).unwrap_or_default()
        }
        TargetKind::Phone | TargetKind::Mailbox => Vec::new(),
        _ => resource::detail(ctx, target).unwrap_or_default(),
    };
    let lines = lines.into_iter().flat_map(|line| match &line.style {
        LineStyle::Field(name, value) => wrapped_field(name, value, width),
        LineStyle::Heading(_) | LineStyle::Text(_) => vec![line],
    });
    lines.collect()
}

pub fn agent_label(name: Option<&str>, id: &str) -> String {
    match name.filter(|name| !name.is_empty() && *name != id) {
        Some(name) => format!("{name} {id}"),
        None => id.to_owned(),
    }
}

/// [`short_label`] of an agent known only by id.
fn short_name(model: &Model, id: &str) -> String {
    let name = model.agent(id).and_then(|agent| agent.name.as_deref());
    short_label(model, id, name)
}

/// An agent's name, plus the extension if the name is ambiguous.
fn short_label(model: &Model, id: &str, name: Option<&str>) -> String {
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return id.to_owned();
    };
    let mut agents = model.agents.iter();
    if !agents.any(|agent| agent.id != id && agent.name.as_deref() == Some(name)) {
        return name.to_owned();
    }
    let extension = model.agent(id).and_then(|agent| agent.extension.as_deref());
    format!("{name} {}", extension.unwrap_or(id))
}

/// All agents' short labels by id. Calling [`short_label`] per row would be quadratic.
fn short_labels(model: &Model) -> HashMap<&str, String> {
    let mut name_counts: HashMap<&str, u32> = HashMap::new();
    for name in model.agents.iter().filter_map(|agent| agent.name.as_deref()) {
        *name_counts.entry(name).or_default() += 1;
    }
    let labels = model.agents.iter().map(|agent| {
        let name = agent.name.as_deref().filter(|name| !name.is_empty());
        let label = match name {
            Some(name) if name_counts.get(name) == Some(&1) => name.to_owned(),
            Some(name) => format!("{name} {}", agent.extension.as_deref().unwrap_or(&agent.id)),
            None => agent.id.clone(),
        };
        (agent.id.as_str(), label)
    });
    labels.collect()
}

/// An external party's name, or else the number.
fn party_label(name: Option<&str>, number: &str) -> String {
    name.and_then(text::non_empty).unwrap_or(number).to_owned()
}

/// Like [`party_label`], with a star if the customer has a tier.
fn starred_label(tier: Option<&String>, name: Option<&str>, number: &str) -> String {
    let star = if tier.is_some() { "★" } else { "" };
    format!("{star}{}", party_label(name, number))
}

/// A target's display name for prompts, since users do not know call ids.
pub fn target_name(model: &Model, target: &Target) -> String {
    let id = target.id.as_str();
    let name = match target.kind {
        TargetKind::Agent => model.agent(id).map(|agent| agent_label(agent.name.as_deref(), id)),
        TargetKind::Call | TargetKind::Cdr => calls::name(model, id).or_else(|| cdrs::name(model, id)),
        TargetKind::Conversation | TargetKind::MessageProblem => conversations::name(model, id),
        TargetKind::Resource => resource::name(model, id),
        TargetKind::Case => cases::name(model, id),
        TargetKind::Campaign | TargetKind::DryRun => campaigns::name(model, id),
        TargetKind::LeadList => model.lead_list(id).map(|list| list.name.clone()),
        TargetKind::Task => campaigns::task_name(model, id),
        TargetKind::OutcomeCalls => Some(outcomes::name(id).to_owned()),
        TargetKind::Segment => funnel::name(model, id),
        TargetKind::Abandoned | TargetKind::Callback | TargetKind::Customer => search::name(model, target),
        TargetKind::Message => {
            let message = model.messages.iter().find(|message| message.id == id);
            message.map(|message| message.from.clone())
        }
        // A phone's id also contains its contact address.
        TargetKind::Phone => id.split(' ').next().map(str::to_owned),
        _ => None,
    };
    text::sanitise(&name.unwrap_or_else(|| id.to_owned())).into_owned()
}

/// A target's label in the breadcrumb trail.
pub fn breadcrumb(model: &Model, translations: &Translations, target: &Target) -> String {
    match target.kind {
        TargetKind::Ladder if target.id.contains('#') => translations.translate("full text").to_owned(),
        TargetKind::Ladder => translations.translate("SIP ladder").to_owned(),
        TargetKind::Explanation => translations.translate("Routing decisions").to_owned(),
        TargetKind::DryRun => translations.translate("dry run").to_owned(),
        TargetKind::Message if mailboxes::is_greeting(model, &target.id) => {
            translations.translate("personal greeting").to_owned()
        }
        TargetKind::FunnelStage => translations.translate(funnel::stage_title(&target.id).unwrap_or("")).to_owned(),
        TargetKind::Tasks => {
            let state = target.id.split(' ').next().unwrap_or_default();
            state_label(translations, "task", state).to_owned()
        }
        _ => target_name(model, target),
    }
}

/// The tone of a state, which is the same for everything that can be in it.
pub fn state_tone(state: &str) -> Tone {
    match state {
        "ready" | "up" | "bridged" | "current" => Tone::Good,
        "paused" | "no_phone" | "queued" | "abandoned" | "registering" | "suspect" | "draining" | "catching_up"
        | "disputed" | "retrying" | "behind" => Tone::Warn,
        "down" | "failed" | "node_lost" => Tone::Bad,
        "signed_out" | "clearing" => Tone::Dim,
        _ => Tone::Plain,
    }
}

/// Formats permille as a whole percentage, rounding down so that 79.9 does not show as 80.
pub fn percent(permille: u64) -> String {
    format!("{}%", permille / 10)
}
