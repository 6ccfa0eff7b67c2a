//! Registered phones and opening hours.

use strowger_api::{Hours, Registration};

use super::{Line, Look, field, heading};
use crate::console::grid::{Column, Grid, Tone, left, maybe, row, words};
use crate::console::target::Kind;
use crate::console::words::english;
use crate::text;

/// Columns of the phones.
pub static PHONES: [Column; 5] = [
    left("EXTENSION", 9),
    left("NODE", 8),
    left("VIA", 4),
    left("EXPIRES", 9),
    left("CONTACT", 20),
];

/// Columns of the hours.
pub static HOURS: [Column; 4] = [
    left("HOURS", 12),
    left("STATE", 7),
    left("NEXT CHANGE", 10),
    left("NUMBERS", 10),
];

/// Registered phones.
pub fn phones(look: &Look<'_>) -> Grid {
    let zone = look.model.zone();
    let rows = look.model.phones.iter().map(|phone| {
        let cells = vec![
            words(&phone.extension),
            maybe(phone.node.as_deref()),
            words(&phone.transport),
            words(&text::time_of_day(&phone.expires_at, &zone)),
            words(&phone.contact),
        ];
        row(Kind::Phone, &key(phone), cells)
    });
    Grid::new(&PHONES, rows.collect(), look.words)
}

/// A registered phone.
pub fn phone(look: &Look<'_>, id: &str) -> Vec<Line> {
    let Some(phone) = look.model.phones.iter().find(|phone| key(phone) == id) else {
        return Vec::new();
    };
    vec![
        heading(&phone.extension),
        field(look.say("contact"), words(&phone.contact)),
        field(look.say("transport"), words(&phone.transport)),
        field(look.say("node"), maybe(phone.node.as_deref())),
        field(
            look.say("expires"),
            words(&look.model.moment(&phone.expires_at)),
        ),
    ]
}

/// The extension comes first: commands need it.
fn key(phone: &Registration) -> String {
    format!("{} {}", phone.extension, phone.contact)
}

/// Opening hours.
pub fn hours(look: &Look<'_>) -> Grid {
    let zone = look.model.zone();
    let rows = look.model.hours.iter().map(|hours| {
        let tone = match (&*hours.state, &hours.overridden_until_at) {
            (_, Some(_)) => Tone::Warn,
            ("open", None) => Tone::Good,
            _ => Tone::Plain,
        };
        let next = hours.next_change_at.as_deref();
        let next = next.map(|time| text::time_of_day(time, &zone));
        let cells = vec![
            words(&hours.name),
            words(look.say(state(hours))).tone(tone),
            maybe(next.as_deref()),
            words(&hours.numbers.join(" ")),
        ];
        row(Kind::Hours, &hours.name, cells)
    });
    Grid::new(&HOURS, rows.collect(), look.words)
}

/// In other languages, hours that are open and a row that is opened need different words.
fn state(hours: &Hours) -> &'static str {
    if hours.state == "open" {
        english("open now")
    } else {
        english("closed now")
    }
}

/// One of the opening hours.
pub fn hours_detail(look: &Look<'_>, name: &str) -> Vec<Line> {
    let Some(hours) = look.model.hours.iter().find(|hours| hours.name == name) else {
        return Vec::new();
    };
    let moment = |time: &Option<String>| {
        let time = time.as_deref().map(|time| look.model.moment(time));
        maybe(time.as_deref())
    };
    vec![
        heading(name),
        field(look.say("state"), words(look.say(state(hours)))),
        field(look.say("next change"), moment(&hours.next_change_at)),
        field(
            look.say("override until"),
            moment(&hours.overridden_until_at),
        ),
        field(look.say("time zone"), words(&hours.timezone)),
        field(look.say("numbers"), words(&hours.numbers.join(" "))),
    ]
}
