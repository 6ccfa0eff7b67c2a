//! Mailboxes of queues and extensions, and the messages in them.

use super::{Line, ViewContext, heading, plain, styled};
use crate::console::grid::{Column, Grid, Tone, left, number_cell, right, row, text_cell};
use crate::console::model::Model;
use crate::console::target::TargetKind;
use crate::console::words::english;
use crate::text;

pub static COLUMNS: [Column; 4] = [left("MAILBOX", 12), left("TYPE", 9), right("NEW", 7), right("OLD", 5)];

/// Mailboxes, those with new messages first.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let mut mailboxes: Vec<_> = look.model.mailboxes.iter().collect();
    mailboxes.sort_by_key(|one| one.new == 0);
    let rows = mailboxes.into_iter().map(|mailbox| {
        let tone = Tone::Warn.when(mailbox.new > 0);
        let cells = vec![
            text_cell(&mailbox.name),
            text_cell(look.translate(&mailbox.of)),
            number_cell(mailbox.new).tone(tone),
            number_cell(mailbox.heard),
        ];
        row(TargetKind::Mailbox, &mailbox.name, cells)
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}

/// A mailbox's messages, new ones first.
pub fn detail(look: &ViewContext<'_>, name: &str) -> Vec<Line> {
    let mut lines = vec![heading(name)];
    let messages = look.model.messages.iter().filter(|one| one.mailbox == name);
    let mut messages: Vec<_> = messages.collect();
    messages.sort_by_key(|one| one.heard_at.is_some());
    for message in messages {
        let (mark, tone) = match message.heard_at {
            None => ("●", Tone::Plain),
            Some(_) => (" ", Tone::Dim),
        };
        let from = text::fit(&text::sanitise(&message.from), 18);
        let lasts = text::fit_right(&text::duration(message.length_ms), 6);
        let left = look.model.local_time(&message.left_at);
        let lost = if message.lost { format!("  {}", look.translate("no audio")) } else { String::new() };
        let line = text_cell(&format!("{mark} {from} {lasts}  {left}{lost}")).tone(tone);
        lines.push(styled(line).of(TargetKind::Message, &message.id));
    }
    if lines.len() == 1 {
        lines.push(plain(look.translate("no messages")));
    }
    let mut mailboxes = look.model.mailboxes.iter();
    let own = mailboxes.find(|one| one.name == name);
    if let Some(own) = own {
        for (label, greeting) in [
            (look.translate("personal greeting"), &own.greeting),
            (look.translate("busy greeting"), &own.busy_greeting),
            (look.translate("temporary greeting"), &own.temporary_greeting),
        ] {
            lines.extend(greeting.as_deref().map(|id| plain(label).of(TargetKind::Message, id)));
        }
    }
    lines
}

/// True if `id` is a mailbox's recorded greeting.
pub fn is_greeting(model: &Model, id: &str) -> bool {
    let mut mailboxes = model.mailboxes.iter();
    mailboxes.any(|one| {
        [&one.greeting, &one.busy_greeting, &one.temporary_greeting]
            .iter()
            .any(|greeting| greeting.as_deref() == Some(id))
    })
}

/// A message, or a greeting.
pub fn voicemail_detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    if is_greeting(look.model, id) {
        return vec![heading(look.translate("personal greeting"))];
    }
    let Some(message) = look.model.messages.iter().find(|one| one.id == id) else {
        return Vec::new();
    };
    let mut lines = vec![
        heading(&message.from),
        look.field("dialled", text_cell(&message.to)),
        look.field("received", look.time_cell(&message.left_at)),
        look.field("length", text_cell(&text::duration(message.length_ms))),
        look.field("played", look.optional_time_cell(message.heard_at.as_deref())),
    ];
    lines.extend(look.link(english("customer"), TargetKind::Customer, message.customer.as_deref()));
    lines
}
