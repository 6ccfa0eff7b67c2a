//! Mailboxes of queues and extensions, and the messages in them.

use super::{Line, Look, field, heading, plain, styled};
use crate::console::grid::{Column, Grid, Tone, left, maybe, number, right, row, words};
use crate::console::model::Model;
use crate::console::target::Kind;
use crate::text;

/// Columns of the list.
pub static COLUMNS: [Column; 4] = [
    left("MAILBOX", 12),
    left("TYPE", 9),
    right("NEW", 7),
    right("OLD", 5),
];

/// Mailboxes, those with unheard messages first.
pub fn grid(look: &Look<'_>) -> Grid {
    let mut mailboxes: Vec<_> = look.model.mailboxes.iter().collect();
    mailboxes.sort_by_key(|one| one.new == 0);
    let rows = mailboxes.into_iter().map(|mailbox| {
        let tone = if mailbox.new > 0 {
            Tone::Warn
        } else {
            Tone::Plain
        };
        let cells = vec![
            words(&mailbox.name),
            words(look.say(&mailbox.of)),
            number(mailbox.new).tone(tone),
            number(mailbox.heard),
        ];
        row(Kind::Mailbox, &mailbox.name, cells)
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}

/// The messages of a mailbox, the unheard ones first.
pub fn detail(look: &Look<'_>, name: &str) -> Vec<Line> {
    let mut lines = vec![heading(name)];
    let messages = look.model.messages.iter().filter(|one| one.mailbox == name);
    let mut messages: Vec<_> = messages.collect();
    messages.sort_by_key(|one| one.heard_at.is_some());
    for message in messages {
        let (mark, tone) = match message.heard_at {
            None => ("●", Tone::Plain),
            Some(_) => (" ", Tone::Dim),
        };
        let from = text::fit(&text::clean(&message.from), 18);
        let lasts = text::fit_right(&text::duration(message.length_ms), 6);
        let left = look.model.moment(&message.left_at);
        let lost = if message.lost {
            format!("  {}", look.say("no audio"))
        } else {
            String::new()
        };
        let line = words(&format!("{mark} {from} {lasts}  {left}{lost}")).tone(tone);
        lines.push(styled(line).of(Kind::Message, &message.id));
    }
    if lines.len() == 1 {
        lines.push(plain(look.say("no messages")));
    }
    let mut mailboxes = look.model.mailboxes.iter();
    let own = mailboxes.find(|one| one.name == name);
    if let Some(greeting) = own.and_then(|one| one.greeting.as_deref()) {
        let line = plain(look.say("personal greeting"));
        lines.push(line.of(Kind::Message, greeting));
    }
    lines
}

/// True if this is the greeting that the owner of a mailbox has spoken.
pub fn is_greeting(model: &Model, id: &str) -> bool {
    let mut mailboxes = model.mailboxes.iter();
    mailboxes.any(|one| one.greeting.as_deref() == Some(id))
}

/// A message, or a greeting.
pub fn message(look: &Look<'_>, id: &str) -> Vec<Line> {
    if is_greeting(look.model, id) {
        return vec![heading(look.say("personal greeting"))];
    }
    let Some(message) = look.model.messages.iter().find(|one| one.id == id) else {
        return Vec::new();
    };
    let heard = message.heard_at.as_deref();
    let heard = heard.map(|time| look.model.moment(time));
    let mut lines = vec![
        heading(&message.from),
        field(look.say("dialled"), words(&message.to)),
        field(
            look.say("received"),
            words(&look.model.moment(&message.left_at)),
        ),
        field(
            look.say("length"),
            words(&text::duration(message.length_ms)),
        ),
        field(look.say("played"), maybe(heard.as_deref())),
    ];
    if let Some(customer) = &message.customer {
        lines.push(field(look.say("customer"), words(customer)).of(Kind::Customer, customer));
    }
    lines
}
