//! Digital channels: their service level, open conversations, problem messages and transcripts.

use std::cmp::Reverse;

use strowger_api::{Conversation, ConversationMessage, Explanation, MessageProblem};

use super::{LINE_WIDTH, Line, ViewContext, heading, outsider, plain, short_name, styled, wrapped};
use crate::console::grid::{
    Cell, Column, Grid, Row, Tone, duration_cell, left, number_cell, optional_text_cell, percent_cell, priority_column,
    right, row, text_cell,
};
use crate::console::model::Model;
use crate::console::target::TargetKind;
use crate::console::words::english;
use crate::{limits, text};

pub static COLUMNS: [Column; 6] = [
    left("CHANNEL", 7),
    left("CUSTOMER", 14),
    left("QUEUE", 8),
    right("WAITED", 6),
    priority_column("STATE", 20),
    left("SUBJECT", 10),
];

pub static CHANNELS: [Column; 9] = [
    left("QUEUE", 8),
    left("CHANNEL", 7),
    right("WAIT", 4),
    right("LONGEST", 7),
    right("WITHIN", 7),
    right("SL DAY", 6),
    right("SL 30M", 6),
    right("ABAND", 5),
    right("AHT", 5),
];

/// The title of a digital channel; `None` for a voice channel.
pub fn channel_title<'a>(look: &'a ViewContext<'_>, channel: &str) -> Option<&'a str> {
    Some(match channel {
        "chat" => look.translate("chat"),
        "email" => look.translate("e-mail"),
        "sms" => look.translate("SMS"),
        "connector" => look.translate("messenger"),
        "fax" => look.translate("fax"),
        _ => return None,
    })
}

/// One row for each channel of each queue.
pub fn channels(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.board.channels.iter().map(|one| {
        let longest = one.waiting_since_at.as_deref().and_then(|since| look.since(since));
        let level = |permille: Option<u64>| match permille {
            Some(level) if level < one.sl_goal_permille => percent_cell(permille).tone(Tone::Warn),
            _ => percent_cell(permille),
        };
        let cells = vec![
            text_cell(&one.queue),
            optional_text_cell(channel_title(look, &one.channel)),
            number_cell(one.waiting),
            duration_cell(longest),
            duration_cell(one.sl_target_ms),
            level(one.today.sl_permille),
            level(one.half_hour.sl_permille),
            number_cell(one.today.abandoned),
            duration_cell(one.today.aht_ms),
        ];
        let is_late = one.sl_target_ms.is_some() && longest > one.sl_target_ms;
        row(TargetKind::Channel, &format!("{}:{}", one.channel, one.queue), cells).urgent(is_late)
    });
    Grid::new(&CHANNELS, rows.collect(), look.words)
}

/// The open conversations of a queue's channel.
pub fn channel_detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let (channel, queue) = id.split_once(':').unwrap_or_default();
    let own = by_urgency(look).into_iter().filter(|one| one.channel == channel && one.queue == queue);
    let lines = own.map(|one| {
        plain(&format!("{} {}", text::fit(&party(one), 24), state(look, one).text))
            .of(TargetKind::Conversation, &one.id)
    });
    std::iter::once(heading(id)).chain(lines).collect()
}

/// Problem messages, then open conversations.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let problems = look.model.message_problems.iter().map(|problem| problem_row(look, problem));
    let open = by_urgency(look).into_iter().map(|one| {
        let cells = vec![
            optional_text_cell(channel_title(look, &one.channel)),
            text_cell(&party(one)),
            text_cell(&one.queue),
            duration_cell(unanswered_ms(look, one)),
            state(look, one),
            text_cell(&one.subject),
        ];
        row(TargetKind::Conversation, &one.id, cells).with_alias(Some(one.address.as_str()))
    });
    let longest = look.model.conversations.len().max(look.model.message_problems.len());
    Grid::new(&COLUMNS, problems.chain(open).collect(), look.words).truncated(longest >= limits::CONVERSATIONS_SHOWN)
}

fn by_urgency<'a>(look: &ViewContext<'a>) -> Vec<&'a Conversation> {
    let mut open: Vec<_> = look.model.conversations.iter().collect();
    open.sort_by_cached_key(|one| {
        (
            matches!(one.state.as_str(), "pending" | "snoozed"),
            one.state == "deferred",
            one.state == "active",
            Reverse(unanswered_ms(look, one)),
        )
    });
    open
}

fn unanswered_ms(look: &ViewContext<'_>, conversation: &Conversation) -> Option<u64> {
    look.since(conversation.unanswered_at.as_deref()?)
}

fn problem_row(look: &ViewContext<'_>, problem: &MessageProblem) -> Row {
    let channel = problem.account.split(':').next().unwrap_or_default();
    let cells = vec![
        optional_text_cell(channel_title(look, channel)),
        text_cell(&problem.address),
        optional_text_cell(None),
        duration_cell(look.since(&problem.at)),
        status(look, &problem.status),
        optional_text_cell(problem.error.as_deref()),
    ];
    row(TargetKind::MessageProblem, &format!("{}.{}", problem.interaction, problem.seq), cells).urgent(true)
}

fn party(conversation: &Conversation) -> String {
    text::sanitise(&outsider(Some(conversation.name.as_str()), &conversation.address)).into_owned()
}

/// The external party of a conversation or message.
pub fn name(model: &Model, id: &str) -> Option<String> {
    let id = id.split('.').next()?;
    let mut known = model.conversations.iter().chain([&model.transcript.conversation]);
    let problem = model.message_problems.iter().find(|problem| problem.interaction == id);
    known.find(|one| one.id == id).map(party).or(problem.map(|problem| problem.address.clone()))
}

/// The assigned agent, or the wait reason.
fn state(look: &ViewContext<'_>, conversation: &Conversation) -> Cell {
    let agent = conversation.agent.as_ref().or(conversation.owner.as_ref());
    let agent = agent.map(|id| short_name(look.model, id)).unwrap_or_else(|| "-".to_owned());
    let until = conversation.snoozed_until.as_deref().map(|at| look.model.local_time(at)).unwrap_or_default();
    let values = [("agent", agent.as_str()), ("time", until.as_str())];
    let reason = match (conversation.state.as_str(), conversation.waits_for.as_deref()) {
        ("active", _) => return text_cell(&look.format("handled by {agent}", &values)),
        ("offered", _) => return text_cell(&look.format("offered to {agent}", &values)),
        ("assigned", _) => return text_cell(&look.format("assigned to {agent}", &values)),
        ("pending", _) => {
            return text_cell(&look.format("pending ({agent})", &values)).tone(Tone::Dim);
        }
        ("snoozed", _) => {
            return text_cell(&look.format("snoozed until {time} ({agent})", &values)).tone(Tone::Dim);
        }
        ("closed", _) => return text_cell(&look.scoped_state_label("case", "closed")),
        (_, Some("closed_hours")) => look.translate("outside business hours"),
        (_, Some("no_queue")) => look.translate("its queue was removed"),
        (_, Some("kept")) => look.translate("reserved for an agent"),
        (_, Some("nobody_at_work")) => look.translate("no eligible agent signed in"),
        (_, Some("skills")) => look.translate("no ready agent has the skills"),
        (_, Some("missed")) => look.translate("ready agents did not answer"),
        _ => look.translate("no agent has capacity"),
    };
    text_cell(reason).tone(Tone::Warn)
}

fn status(look: &ViewContext<'_>, status: &str) -> Cell {
    let (text, tone) = match status {
        "set_aside" => (look.translate("set aside"), Tone::Bad),
        "failed" => (look.translate("not delivered"), Tone::Bad),
        "unknown" => (look.translate("delivery unknown"), Tone::Bad),
        "queued" | "sending" => (look.translate("in the outbox"), Tone::Warn),
        "sent" => (look.translate("sent"), Tone::Dim),
        "delivered" => (look.translate("delivered"), Tone::Dim),
        _ => ("", Tone::Dim),
    };
    text_cell(text).tone(tone)
}

/// A conversation with its latest messages and its routing decisions.
pub fn detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let transcript = &look.model.transcript;
    let one = &transcript.conversation;
    if id.split('.').next() != Some(one.id.as_str()) {
        return Vec::new();
    }
    let mut lines = vec![
        heading(&format!("{}  {}", party(one), one.subject)),
        plain(&format!("{}  {}", one.account, one.id)),
        look.field("address", text_cell(&one.address)),
        look.field("state", state(look, one)),
        look.field("queue", text_cell(&one.queue)),
    ];
    lines.extend(one.claimed.iter().map(|claimed| look.field("unverified", text_cell(claimed))));
    lines.extend(look.link(english("customer"), TargetKind::Customer, one.customer.as_deref()));
    lines.extend(look.link(english("case"), TargetKind::Case, one.case.as_deref()));
    lines.extend(one.outcome.iter().map(|outcome| look.field("outcome", text_cell(outcome))));
    lines.extend(look.link(english("merged into"), TargetKind::Conversation, one.merged_into.as_deref()));
    lines.push(heading(look.translate("Latest messages")));
    lines.extend(transcript.messages.iter().flat_map(|message| message_lines(look, message)));
    if !transcript.offers.is_empty() {
        lines.push(heading(look.translate("Routing decisions")));
    }
    lines.extend(transcript.offers.iter().flat_map(|offer| offer_lines(look, offer)));
    lines
}

fn message_lines(look: &ViewContext<'_>, message: &ConversationMessage) -> Vec<Line> {
    let sender = match message.sender.as_str() {
        "customer" => look.translate("customer"),
        "agent" => look.translate("agent"),
        "note" => look.translate("note"),
        _ => look.translate("automatic"),
    };
    let (status, at) = (status(look, &message.status), look.model.local_time(&message.at));
    let author = message.author.as_deref().unwrap_or_default();
    let mut header =
        styled(text_cell(&format!("#{} {at} {sender} {author}  {}", message.seq, status.text)).tone(status.tone));
    if status.tone == Tone::Bad {
        header = header.of(TargetKind::MessageProblem, &format!("{}.{}", message.interaction, message.seq));
    }
    let mut body: String = message.text.chars().take(limits::MESSAGE_CHARACTERS_SHOWN).collect();
    if body.len() < message.text.len() {
        body.push('…');
    }
    let mut lines = vec![header];
    lines.extend(message.error.iter().flat_map(|error| wrapped(error)));
    let quoted = body.lines().flat_map(|line| text::wrap(&text::sanitise(line), LINE_WIDTH));
    lines.extend(quoted.map(|line| plain(&format!("> {line}"))));
    lines.extend(message.attachments.iter().map(|file| look.field("attachment", text_cell(&file.name))));
    lines
}

fn offer_lines(look: &ViewContext<'_>, offer: &Explanation) -> Vec<Line> {
    let agents = offer.winners.join(", ");
    let offered = look.format("offered to {agent}", &[("agent", &agents)]);
    let mut lines = wrapped(&format!("{} {offered} ({})", look.model.local_time(&offer.at), offer.strategy));
    lines.extend(offer.missed.iter().map(|missed| plain(&format!("  {missed}"))));
    lines.extend(
        offer.excluded.iter().map(|one| plain(&format!("  {}: {}", one.agent, look.display_state(&one.reason)))),
    );
    lines
}
