//! The content of each list, and of each thing that is opened. This module neither draws nor sends
//! requests.

mod actors;
mod adherence;
mod agents;
mod alarms;
mod call;
mod calls;
mod campaign_live;
mod campaigns;
mod card;
mod cases;
mod conversations;
mod customers;
mod history;
mod machines;
mod mailboxes;
mod nodes;
mod outcomes;
mod queues;
mod reviews;
mod steps;
mod talks;
mod targets;
mod trunks;

use std::collections::HashMap;
use std::time::Instant;

pub use self::alarms::{problem_count, unacknowledged};
pub use self::cases::owner_label;
pub use self::nodes::gauges;
use super::grid::{Cell, Grid, Tone, words as cell};
use super::model::{Model, Topic};
use super::target::{Aimed, Kind, Target};
use super::view::{Part, View};
use super::words::{Words, english};
use crate::text;

/// The things that views are made from.
#[derive(Clone, Copy, Debug)]
pub struct Look<'a> {
    /// The latest answers of the exchange.
    pub model: &'a Model,
    /// The language of the user.
    pub words: &'a Words,
    /// The time now.
    pub now: Instant,
}

impl Look<'_> {
    /// A text in the language of the user.
    pub fn say<'s>(&'s self, english: &'s str) -> &'s str {
        self.words.say(english)
    }

    /// Milliseconds since a time.
    pub fn since(&self, time: &str) -> Option<u64> {
        self.model.since_ms(time, self.now)
    }

    /// Milliseconds until a time; `None` once it has come.
    pub fn until(&self, time: &str) -> Option<u64> {
        self.model.until_ms(time, self.now)
    }

    /// A length of time that may be hours or days.
    pub fn span(&self, ms: u64) -> String {
        let (text, count) = match ms / 60_000 {
            minutes @ 0..60 => (english("{n} min"), minutes),
            minutes @ 60..2_880 => (english("{n} h"), minutes / 60),
            minutes => (english("{n} d"), minutes / 1_440),
        };
        let count = count.to_string();
        self.words.fill(text, &[("n", count.as_str())])
    }

    /// The word for the state of a case, a campaign or a task. Other languages have it as `case open`, for example,
    /// since such a word means something else elsewhere.
    pub fn word(&self, of: &str, state: &str) -> String {
        text::clean(state_label(self.words, of, state)).into_owned()
    }

    /// The time that has passed since then, as people read it.
    pub fn ago(&self, time: &str) -> String {
        self.since(time).map(text::duration).unwrap_or_default()
    }

    /// A state as people read it: `wrap_up` becomes wrap-up, and `bridged` talking.
    pub fn state(&self, state: &str) -> String {
        let state = state.replace('_', "-");
        let english = match state.as_str() {
            "bridged" => "talking",
            "talking" => "on call",
            "paused" => "not ready",
            "held" => "on hold",
            "signed-out" => "signed out",
            "no-phone" => "no phone",
            "catching-up" => "catching up",
            "no-answer" => "no answer",
            "node-lost" => "node failure",
            "callback-taken" => "callback",
            "resting" => "awaiting retry",
            "menu" => "IVR",
            "voter" => "follower",
            "join" => "barge",
            "take-over" => "take over",
            "taken" => "accepted",
            "queued" => "waiting",
            "offered" => "ringing",
            "dialling" => "calling",
            "clearing" => "ending",
            _ => state.as_str(),
        };
        let own = self.words.find(&state);
        text::clean(own.unwrap_or_else(|| self.words.say(english))).into_owned()
    }
}

/// The display label for the API state of a case, campaign or task.
fn state_label<'a>(words: &'a Words, of: &str, state: &'a str) -> &'a str {
    let english = match (of, state) {
        ("campaign", "later") => "scheduled",
        ("campaign", "over") => "ended",
        ("task", "again") => "retry",
        ("task", "never") => "DNC",
        ("result", "over_quota") => "over quota",
        _ => state,
    };
    words.find(&format!("{of} {state}")).unwrap_or(english)
}

/// The form of a line.
#[derive(Clone, Debug)]
pub enum Shape {
    /// The heading of a section.
    Heading(String),
    /// A field and its value.
    Field(String, Cell),
    /// Plain text.
    Text(Cell),
}

/// A line of details.
#[derive(Clone, Debug)]
pub struct Line {
    /// Its form.
    pub shape: Shape,
    /// The thing that it stands for, if it is another one than the one that is open.
    pub target: Option<Target>,
}

impl Aimed for Line {
    fn target(&self) -> Option<&Target> {
        self.target.as_ref()
    }
}

impl Line {
    fn new(shape: Shape) -> Self {
        Self {
            shape,
            target: None,
        }
    }

    /// The line, which stands for this thing.
    fn of(self, kind: Kind, id: &str) -> Self {
        Self {
            target: Some(Target::new(kind, id)),
            ..self
        }
    }
}

fn heading(text: &str) -> Line {
    Line::new(Shape::Heading(cell(text).text))
}

fn field(name: &str, value: Cell) -> Line {
    Line::new(Shape::Field(name.to_owned(), value))
}

fn plain(text: &str) -> Line {
    styled(cell(text))
}

fn styled(text: Cell) -> Line {
    Line::new(Shape::Text(text))
}

/// Long text in as many lines as it needs.
fn wrapped(long: &str) -> Vec<Line> {
    let lines = text::wrap(&text::clean(long), LINE_WIDTH);
    lines.iter().map(|line| plain(line)).collect()
}

/// Width of a line of details; longer text continues on the next line.
const LINE_WIDTH: usize = 56;

/// A list. On the first screen the filter has no effect.
pub fn grid(part: Part, look: &Look<'_>, filter: &str) -> Grid {
    let view = match part {
        Part::Alarms => return alarms::grid(look),
        Part::Queues | Part::List(View::Now) => return queues::board(look),
        Part::Callers => return queues::callers(look),
        Part::Agents => return agents::notices(look),
        Part::Stuck => return calls::stuck(look),
        Part::List(View::Anyone) => return customers::anyone(look, filter),
        Part::List(View::Cases) => return cases::grid(look, filter),
        Part::List(View::History) => return history::grid(look, filter),
        Part::List(view) => view,
    };
    let grid = match view {
        View::Queues => queues::grid(look),
        View::Agents => agents::grid(look),
        View::Calls => calls::grid(look),
        View::Phones => machines::phones(look),
        View::Nodes => nodes::grid(look),
        View::Trunks => trunks::grid(look),
        View::Unreached => customers::unreached(look),
        View::Mailboxes => mailboxes::grid(look),
        View::Callbacks => customers::callbacks(look),
        View::Conversations => conversations::grid(look),
        View::Channels => conversations::channels(look),
        View::Actors => actors::grid(look),
        View::Adherence => adherence::grid(look),
        View::Hours => machines::hours(look),
        View::Causes => cases::causes(look),
        View::Campaigns => campaigns::grid(look),
        View::Steps => steps::grid(look),
        View::Reports => talks::reports(look),
        View::Unwritten => talks::unwritten(look),
        View::Targets => targets::grid(look),
        View::Recordings => talks::recordings(look),
        View::Reviews => reviews::grid(look),
        View::Now | View::Alarms | View::Anyone | View::Cases | View::History => alarms::grid(look),
    };
    grid.filtered(filter)
}

/// The headings of all lists: they have translations.
#[cfg(test)]
pub fn heads() -> impl Iterator<Item = &'static str> {
    let all: [&'static [super::grid::Column]; 30] = [
        &conversations::COLUMNS,
        &conversations::CHANNELS,
        &alarms::COLUMNS,
        &queues::BOARD,
        &queues::CALLERS,
        &queues::COLUMNS,
        &agents::NOTICES,
        &agents::COLUMNS,
        &calls::STUCK,
        &calls::COLUMNS,
        &machines::PHONES,
        &actors::COLUMNS,
        &adherence::COLUMNS,
        &machines::HOURS,
        &nodes::COLUMNS,
        &trunks::COLUMNS,
        &customers::UNREACHED,
        &customers::CALLBACKS,
        &customers::ANYONE,
        &mailboxes::COLUMNS,
        &targets::COLUMNS,
        &cases::COLUMNS,
        &cases::CAUSES,
        &campaigns::COLUMNS,
        &steps::COLUMNS,
        &talks::REPORTS,
        &talks::UNWRITTEN,
        &talks::RECORDINGS,
        &reviews::COLUMNS,
        &history::COLUMNS,
    ];
    let heads = all.into_iter().flatten().map(|column| column.head);
    heads.filter(|head| !head.is_empty())
}

/// The topic from which a thing of this kind is known.
pub fn main_topic(kind: Kind) -> Option<Topic> {
    match kind {
        Kind::Call => Some(Topic::Calls),
        Kind::Customer => Some(Topic::Card),
        Kind::Talk => Some(Topic::Talk),
        Kind::Review => Some(Topic::Review),
        Kind::Talks => Some(Topic::Talks),
        Kind::Conversation | Kind::MessageProblem => Some(Topic::Transcript),
        Kind::Case => Some(Topic::Case),
        Kind::Campaign => Some(Topic::Campaigns),
        Kind::Tasks => Some(Topic::Tasks),
        Kind::Task => Some(Topic::Task),
        Kind::Trial => Some(Topic::Trial),
        Kind::Step | Kind::Segment => Some(Topic::Steps),
        Kind::Report => Some(Topic::Reports),
        // They are parts of lists that the screen has anyway, or have other ways to say that they are gone.
        Kind::Alarm
        | Kind::Queue
        | Kind::Agent
        | Kind::Unreached
        | Kind::Callback
        | Kind::Mailbox
        | Kind::Message
        | Kind::Phone
        | Kind::Node
        | Kind::Trunk
        | Kind::Actor
        | Kind::Channel
        | Kind::Hours
        | Kind::Cases
        | Kind::List => None,
    }
}

/// The lines of a thing that is open. There is at least one.
pub fn detail(target: &Target, look: &Look<'_>) -> Vec<Line> {
    let lines = known(target, look);
    if !lines.is_empty() {
        return lines;
    }
    let is_coming = main_topic(target.kind).is_some_and(|topic| {
        // If a single thing is gone, the exchange says so.
        Topic::OF_ONE.contains(&topic) || look.model.books.age(topic, look.now).is_none()
    });
    if is_coming {
        return vec![plain(look.say("loading…"))];
    }
    let values = [("thing", target.id.as_str())];
    vec![plain(&look.words.fill("{thing} no longer exists", &values))]
}

/// The lines of a thing about which the exchange tells nothing, or nothing more, for this reason.
pub fn refused(target: &Target, look: &Look<'_>, why: &str) -> Vec<Line> {
    // A call that goes on has no record yet.
    if target.kind == Kind::Talk && look.model.call(&target.id).is_some() {
        return vec![plain(look.say("call in progress")).of(Kind::Call, &target.id)];
    }
    let mut lines = known(target, look);
    lines.extend(wrapped(why));
    lines
}

/// The lines with everything that is known about a thing; none if that is nothing.
fn known(target: &Target, look: &Look<'_>) -> Vec<Line> {
    let id = target.id.as_str();
    match target.kind {
        Kind::Alarm => alarms::detail(look, id),
        Kind::Queue => queues::detail(look, target),
        Kind::Agent => agents::detail(look, target),
        Kind::Call => call::detail(look, id),
        Kind::Unreached => customers::unreached_detail(look, id),
        Kind::Callback => customers::callback_detail(look, id),
        Kind::Customer => card::card(look, id),
        Kind::Talk => talks::detail(look, id),
        Kind::Review => reviews::detail(look, id),
        Kind::Talks => outcomes::talks(look, target),
        Kind::Case => cases::detail(look, id),
        Kind::Campaign => campaigns::detail(look, id),
        Kind::Tasks => campaigns::tasks(look, target),
        Kind::Task => campaigns::task(look, id),
        Kind::Trial => campaigns::trial(look, id),
        Kind::Step => steps::step(look, id),
        Kind::Segment => steps::segment(look, id),
        Kind::Report => talks::report(look, id),
        Kind::Mailbox => mailboxes::detail(look, id),
        Kind::Message => mailboxes::message(look, id),
        Kind::Phone => machines::phone(look, id),
        Kind::Conversation | Kind::MessageProblem => conversations::detail(look, id),
        Kind::Channel => conversations::channel_detail(look, id),
        Kind::Actor => actors::detail(look, id),
        Kind::Hours => machines::hours_detail(look, id),
        Kind::Node => nodes::detail(look, id),
        Kind::Trunk => trunks::detail(look, id),
        Kind::Cases | Kind::List => Vec::new(),
    }
}

/// An agent by name and id.
pub fn agent_label(name: Option<&str>, id: &str) -> String {
    match name.filter(|name| !name.is_empty() && *name != id) {
        Some(name) => format!("{name} {id}"),
        None => id.to_owned(),
    }
}

/// The name of an agent whose id a list shows.
fn name_of<'m>(model: &'m Model, agent: Option<&String>) -> Option<&'m str> {
    model.agent(agent?)?.name.as_deref()
}

/// An agent by name; also by extension if another one has the same name.
fn short_label(model: &Model, id: &str, name: Option<&str>) -> String {
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return id.to_owned();
    };
    let mut agents = model.agents.iter();
    if !agents.any(|one| one.id != id && one.name.as_deref() == Some(name)) {
        return name.to_owned();
    }
    let own = model.agent(id).and_then(|one| one.extension.as_deref());
    format!("{name} {}", own.unwrap_or(id))
}

/// The short labels of all agents by id: a list with many of them would look through all for each.
fn short_labels(model: &Model) -> HashMap<&str, String> {
    let mut numbers: HashMap<&str, u32> = HashMap::new();
    for name in model.agents.iter().filter_map(|one| one.name.as_deref()) {
        *numbers.entry(name).or_default() += 1;
    }
    let labels = model.agents.iter().map(|one| {
        let name = one.name.as_deref().filter(|name| !name.is_empty());
        let label = match name {
            Some(name) if numbers.get(name) == Some(&1) => name.to_owned(),
            Some(name) => format!("{name} {}", one.extension.as_deref().unwrap_or(&one.id)),
            None => one.id.clone(),
        };
        (one.id.as_str(), label)
    });
    labels.collect()
}

/// True if a problem is about calls, so that they are shown.
pub fn has_calls_among_problems(model: &Model) -> bool {
    alarms::has_calls(model)
}

/// A person outside by name, or else by number.
fn outsider(name: Option<&str>, number: &str) -> String {
    name.filter(|name| !name.is_empty())
        .unwrap_or(number)
        .to_owned()
}

/// The same with a star if the customer has a tier.
fn starred(tier: Option<&String>, name: Option<&str>, number: &str) -> String {
    let star = if tier.is_some() { "★" } else { "" };
    format!("{star}{}", outsider(name, number))
}

/// A thing as a question names it: people do not know ids of calls.
pub fn thing_name(model: &Model, target: &Target) -> String {
    let id = target.id.as_str();
    let known = match target.kind {
        Kind::Agent => model
            .agent(id)
            .map(|one| agent_label(one.name.as_deref(), id)),
        Kind::Call | Kind::Talk => calls::name(model, id).or_else(|| talks::name(model, id)),
        Kind::Conversation | Kind::MessageProblem => conversations::name(model, id),
        Kind::Case => cases::name(model, id),
        Kind::Campaign | Kind::Trial => campaigns::name(model, id),
        Kind::Task => campaigns::task_name(model, id),
        Kind::Talks => Some(outcomes::name(id).to_owned()),
        Kind::Segment => steps::name(model, id),
        Kind::Unreached | Kind::Callback | Kind::Customer => customers::name(model, target),
        Kind::Message => {
            let message = model.messages.iter().find(|one| one.id == id);
            message.map(|one| one.from.clone())
        }
        // The row of a phone has its address, too.
        Kind::Phone => id.split(' ').next().map(str::to_owned),
        Kind::Alarm
        | Kind::Queue
        | Kind::Mailbox
        | Kind::Node
        | Kind::Trunk
        | Kind::Actor
        | Kind::Review
        | Kind::Channel
        | Kind::Hours
        | Kind::Cases
        | Kind::Tasks
        | Kind::Step
        | Kind::Report
        | Kind::List => None,
    };
    text::clean(&known.unwrap_or_else(|| id.to_owned())).into_owned()
}

/// A thing as the way to it names it.
pub fn page_name(model: &Model, words: &Words, target: &Target) -> String {
    match target.kind {
        Kind::Trial => words.say("dry run").to_owned(),
        Kind::Message if mailboxes::is_greeting(model, &target.id) => {
            words.say("personal greeting").to_owned()
        }
        Kind::Step => words
            .say(steps::step_title(&target.id).unwrap_or(""))
            .to_owned(),
        Kind::Tasks => {
            let state = target.id.split(' ').next().unwrap_or_default();
            state_label(words, "task", state).to_owned()
        }
        _ => thing_name(model, target),
    }
}

/// A text, unless it is empty.
fn maybe_text(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

/// The tone of an agent's state.
fn agent_tone(state: &str) -> Tone {
    match state {
        "ready" => Tone::Good,
        "paused" | "no_phone" => Tone::Warn,
        "signed_out" => Tone::Dim,
        _ => Tone::Plain,
    }
}

/// Thousandths as whole per cent. It is never rounded up: 79.9 is not 80.
pub fn percent(permille: u64) -> String {
    format!("{}%", permille / 10)
}
