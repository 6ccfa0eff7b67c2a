//! Digital channels: their service level, open conversations, problem messages and transcripts.

use std::cmp::Reverse;

use strowger_api::{Conversation, ConversationMessage, DashboardChannel, MessageProblem};

use super::{LINE_WIDTH, Line, ViewContext, heading, party_label, plain, short_name, styled, wrapped};
use crate::console::grid::{
    Cell, Grid, Row, Tone, columns, duration_cell, left, number_cell, optional_text_cell, percent_cell,
    priority_column, right, row, text_cell,
};
use crate::console::i18n::english;
use crate::console::model::Model;
use crate::console::target::TargetKind;
use crate::{limits, text};

columns!(COLUMNS, cells(ctx: &ViewContext<'_>, conversation: &Conversation) {
    left("CHANNEL", 7) => optional_text_cell(channel_title(ctx, &conversation.channel)),
    left("CUSTOMER", 14) => text_cell(&party(conversation)),
    left("QUEUE", 8) => text_cell(&conversation.queue),
    right("WAITED", 6) => duration_cell(unanswered_ms(ctx, conversation)),
    priority_column("STATE", 20) => conversation_state_cell(ctx, conversation),
    left("SUBJECT", 10) => text_cell(&conversation.subject),
});

columns!(CHANNELS, channel_cells(ctx: &ViewContext<'_>, channel: &DashboardChannel, longest: Option<u64>) {
    let is_low = |level: Option<u64>| level.is_some_and(|level| level < channel.sl_goal_permille);
    let level = |level| if is_low(level) { percent_cell(level).tone(Tone::Warn) } else { percent_cell(level) };
    left("QUEUE", 8) => text_cell(&channel.queue),
    left("CHANNEL", 7) => optional_text_cell(channel_title(ctx, &channel.channel)),
    right("WAIT", 4) => number_cell(channel.waiting),
    right("LONGEST", 7) => duration_cell(longest),
    right("WITHIN", 7) => duration_cell(channel.sl_target_ms),
    right("SL DAY", 6) => level(channel.today.sl_permille),
    right("SL 30M", 6) => level(channel.half_hour.sl_permille),
    right("ABAND", 5) => number_cell(channel.today.abandoned),
    right("AHT", 5) => duration_cell(channel.today.aht_ms),
});

/// The title of a digital channel; `None` for a voice channel.
pub fn channel_title<'a>(ctx: &'a ViewContext<'_>, channel: &str) -> Option<&'a str> {
    Some(match channel {
        "chat" => ctx.translate("chat"),
        "email" => ctx.translate("e-mail"),
        "sms" => ctx.translate("SMS"),
        "connector" => ctx.translate("messenger"),
        "fax" => ctx.translate("fax"),
        _ => return None,
    })
}

/// One row for each channel of each queue.
pub fn channels(ctx: &ViewContext<'_>) -> Grid {
    let rows = ctx.model.dashboard.channels.iter().map(|channel| {
        let longest = channel.waiting_since_at.as_deref().and_then(|since| ctx.since(since));
        let is_late = channel.sl_target_ms.is_some() && longest > channel.sl_target_ms;
        row(
            TargetKind::Channel,
            &format!("{}:{}", channel.channel, channel.queue),
            channel_cells(ctx, channel, longest),
        )
        .urgent(is_late)
    });
    Grid::new(CHANNELS, rows.collect(), ctx.translations)
}

/// The open conversations of a queue's channel.
pub fn channel_detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let (channel, queue) = id.split_once(':').unwrap_or_default();
    let matching = by_urgency(ctx)
        .into_iter()
        .filter(|conversation| conversation.channel == channel && conversation.queue == queue);
    let lines = matching.map(|conversation| {
        plain(&format!("{} {}", text::fit(&party(conversation), 24), conversation_state_cell(ctx, conversation).text))
            .with_target(TargetKind::Conversation, &conversation.id)
    });
    std::iter::once(heading(id)).chain(lines).collect()
}

/// Problem messages, then open conversations.
pub fn grid(ctx: &ViewContext<'_>) -> Grid {
    let problems = ctx.model.message_problems.iter().map(|problem| problem_row(ctx, problem));
    let open = by_urgency(ctx).into_iter().map(|conversation| {
        row(TargetKind::Conversation, &conversation.id, cells(ctx, conversation))
            .with_alias(Some(conversation.address.as_str()))
    });
    let longest = ctx.model.conversations.len().max(ctx.model.message_problems.len());
    Grid::new(COLUMNS, problems.chain(open).collect(), ctx.translations)
        .truncated(longest >= limits::CONVERSATIONS_SHOWN)
}

fn by_urgency<'a>(ctx: &ViewContext<'a>) -> Vec<&'a Conversation> {
    let mut open: Vec<_> = ctx.model.conversations.iter().collect();
    open.sort_by_cached_key(|conversation| {
        (
            matches!(conversation.state.as_str(), "pending" | "snoozed"),
            conversation.state == "deferred",
            conversation.state == "active",
            Reverse(unanswered_ms(ctx, conversation)),
        )
    });
    open
}

fn unanswered_ms(ctx: &ViewContext<'_>, conversation: &Conversation) -> Option<u64> {
    ctx.since(conversation.unanswered_at.as_deref()?)
}

fn problem_row(ctx: &ViewContext<'_>, problem: &MessageProblem) -> Row {
    let channel = problem.account.split(':').next().unwrap_or_default();
    let cells = vec![
        optional_text_cell(channel_title(ctx, channel)),
        text_cell(&problem.address),
        optional_text_cell(None),
        duration_cell(ctx.since(&problem.at)),
        message_status_cell(ctx, &problem.status),
        optional_text_cell(problem.error.as_deref()),
    ];
    row(TargetKind::MessageProblem, &format!("{}.{}", problem.interaction, problem.seq), cells).urgent(true)
}

fn party(conversation: &Conversation) -> String {
    text::sanitise(&party_label(Some(conversation.name.as_str()), &conversation.address)).into_owned()
}

/// The external party of a conversation or message.
pub fn name(model: &Model, id: &str) -> Option<String> {
    let id = id.split('.').next()?;
    let mut conversations = model.conversations.iter().chain([&model.transcript.conversation]);
    let problem = model.message_problems.iter().find(|problem| problem.interaction == id);
    conversations
        .find(|conversation| conversation.id == id)
        .map(party)
        .or(problem.map(|problem| problem.address.clone()))
}

/// The assigned agent, or the wait reason.
fn conversation_state_cell(ctx: &ViewContext<'_>, conversation: &Conversation) -> Cell {
    let agent = conversation.agent.as_ref().or(conversation.owner.as_ref());
    let agent = agent.map(|id| short_name(ctx.model, id)).unwrap_or_else(|| "-".to_owned());
    let until = conversation.snoozed_until.as_deref().map(|at| ctx.model.local_time(at)).unwrap_or_default();
    let values = [("agent", agent.as_str()), ("time", until.as_str())];
    let reason = match (conversation.state.as_str(), conversation.wait_reason.as_deref()) {
        ("active", _) => return text_cell(&ctx.format("handled by {agent}", &values)),
        ("offered", _) => return text_cell(&ctx.format("offered to {agent}", &values)),
        ("assigned", _) => return text_cell(&ctx.format("assigned to {agent}", &values)),
        ("pending", _) => {
            return text_cell(&ctx.format("pending ({agent})", &values)).tone(Tone::Dim);
        }
        ("snoozed", _) => {
            return text_cell(&ctx.format("snoozed until {time} ({agent})", &values)).tone(Tone::Dim);
        }
        ("closed", _) => return text_cell(&ctx.scoped_state_label("case", "closed")),
        (_, Some("closed_hours")) => ctx.translate("outside business hours"),
        (_, Some("no_queue")) => ctx.translate("its queue was removed"),
        (_, Some("kept")) => ctx.translate("reserved for an agent"),
        (_, Some("nobody_at_work")) => ctx.translate("no eligible agent signed in"),
        (_, Some("skills")) => ctx.translate("no ready agent has the skills"),
        (_, Some("missed")) => ctx.translate("ready agents did not answer"),
        _ => ctx.translate("no agent has capacity"),
    };
    text_cell(reason).tone(Tone::Warn)
}

fn message_status_cell(ctx: &ViewContext<'_>, status: &str) -> Cell {
    let (text, tone) = match status {
        "set_aside" => (ctx.translate("quarantined"), Tone::Bad),
        "failed" => (ctx.translate("not delivered"), Tone::Bad),
        "unknown" => (ctx.translate("delivery unknown"), Tone::Bad),
        "queued" | "sending" => (ctx.translate("in the outbox"), Tone::Warn),
        "sent" => (ctx.translate("sent"), Tone::Dim),
        "delivered" => (ctx.translate("delivered"), Tone::Dim),
        _ => ("", Tone::Dim),
    };
    text_cell(text).tone(tone)
}

/// A conversation with its latest messages and its routing decisions.
pub fn detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let transcript = &ctx.model.transcript;
    let conversation = &transcript.conversation;
    if id.split('.').next() != Some(conversation.id.as_str()) {
        return Vec::new();
    }
    let mut lines = vec![
        heading(&format!("{}  {}", party(conversation), conversation.subject)),
        plain(&format!("{}  {}", conversation.account, conversation.id)),
        ctx.field("address", text_cell(&conversation.address)),
        ctx.field("state", conversation_state_cell(ctx, conversation)),
        ctx.field("queue", text_cell(&conversation.queue)),
    ];
    lines.extend(conversation.claimed.iter().map(|claimed| ctx.field("unverified", text_cell(claimed))));
    lines.extend(ctx.link(english("customer"), TargetKind::Customer, conversation.customer.as_deref()));
    lines.extend(ctx.link(english("case"), TargetKind::Case, conversation.case.as_deref()));
    lines.extend(conversation.outcome.iter().map(|outcome| ctx.field("outcome", text_cell(outcome))));
    lines.extend(ctx.link(english("merged into"), TargetKind::Conversation, conversation.merged_into.as_deref()));
    lines.push(heading(ctx.translate("Latest messages")));
    lines.extend(transcript.messages.iter().flat_map(|message| message_lines(ctx, message)));
    if !transcript.offers.is_empty() {
        lines.push(heading(ctx.translate("Routing decisions")));
    }
    lines.extend(transcript.offers.iter().flat_map(|offer| super::call::offer_lines(ctx, offer)));
    lines
}

fn message_lines(ctx: &ViewContext<'_>, message: &ConversationMessage) -> Vec<Line> {
    let sender = match message.sender.as_str() {
        "customer" => ctx.translate("customer"),
        "agent" => ctx.translate("agent"),
        "note" => ctx.translate("note"),
        _ => ctx.translate("automatic"),
    };
    let (status, at) = (message_status_cell(ctx, &message.status), ctx.model.local_time(&message.at));
    let author = message.author.as_deref().unwrap_or_default();
    let mut header =
        styled(text_cell(&format!("#{} {at} {sender} {author}  {}", message.seq, status.text)).tone(status.tone));
    if status.tone == Tone::Bad {
        header = header.with_target(TargetKind::MessageProblem, &format!("{}.{}", message.interaction, message.seq));
    }
    let whole =
        message.subject.as_ref().map_or_else(|| message.text.clone(), |subject| format!("{subject}\n{}", message.text));
    let mut body: String = whole.chars().take(limits::MESSAGE_CHARACTERS_SHOWN).collect();
    if body.len() < whole.len() {
        body.push('…');
    }
    let mut lines = vec![header];
    lines.extend(message.error.iter().flat_map(|error| wrapped(error)));
    let quoted = body.lines().flat_map(|line| text::wrap(&text::sanitise(line), LINE_WIDTH));
    lines.extend(quoted.map(|line| plain(&format!("> {line}"))));
    lines.extend(message.attachments.iter().map(|file| ctx.field("attachment", text_cell(&file.name))));
    lines
}
