//! Detail page of a live call: parties, state and duration, then the customer's recent interactions, then technical
//! details.

use strowger_api::{Call, Leg, Quality};

use super::calls::{name, position_cell, tone};
use super::card::contact;
use super::{Line, ViewContext, field, heading, starred};
use crate::console::grid::{Tone, duration_cell, optional_text_cell, text_cell};
use crate::console::target::TargetKind;
use crate::console::words::english;
use crate::text;

/// Below this MOS, many users are dissatisfied (ITU-T G.109).
const MOS_BAD: f64 = 3.6;
/// Recent interactions shown; the customer page has the rest.
const CONTACTS: usize = 5;

pub fn detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(call) = look.model.call(id) else {
        return Vec::new();
    };
    let mut lines = party_lines(look, id);
    let card = look.model.card.as_deref();
    let card = card.filter(|card| Some(&card.customer.id) == call.customer.as_ref());
    let contacts = card.map_or(&[][..], |card| card.interactions.as_slice());
    if !contacts.is_empty() {
        lines.push(heading(look.translate("Recent contacts")));
        let contacts = contacts.iter().take(CONTACTS);
        lines.extend(contacts.flat_map(|one| contact(look, one)));
    }
    lines.extend(technical(look, call));
    lines
}

/// A call's parties, state and duration.
pub fn party_lines(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(call) = look.model.call(id) else {
        return Vec::new();
    };
    let mut lines = vec![heading(&name(look.model, id).unwrap_or_default())];
    let (outside, number) = if call.calls_out { (&call.to_name, &call.to) } else { (&call.from_name, &call.from) };
    if let Some(customer) = &call.customer {
        let who = starred(call.tier.as_ref(), outside.as_deref(), number);
        let tier = call.tier.iter().map(String::as_str);
        let who = std::iter::once(who.as_str()).chain(tier);
        let who = who.collect::<Vec<_>>().join("  ");
        lines.push(look.field("customer", text_cell(&who)).of(TargetKind::Customer, customer));
    }
    lines.push(look.field("number", text_cell(super::calls::external_number(call))));
    if let Some(agent) = &call.agent {
        let who = super::cases::agent_display_name(look.model, agent);
        lines.push(look.field("agent", text_cell(&who)).of(TargetKind::Agent, agent));
    }
    lines.extend(look.link(english("queue"), TargetKind::Queue, call.queue.as_deref()));
    lines.extend([
        look.field("state", look.state_cell(&call.state).tone(tone(call))),
        look.field("duration", duration_cell(look.since(&call.started_at))),
    ]);
    let waited = call.wait_ms;
    lines.extend(waited.map(|waited| look.field("wait", duration_cell(Some(waited)))));
    if call.position.is_some() || call.parked_at.is_some() {
        lines.push(look.field("position", position_cell(call)));
    }
    let menu = call.menu.as_deref();
    lines.extend(menu.map(|menu| look.field("IVR", text_cell(menu))));
    lines.extend(call.listeners.iter().map(|one| {
        let how = format!("{} ({})", one.extension, look.display_state(&one.mode));
        look.field("monitored by", text_cell(&how))
    }));
    let recording = call.recording.as_deref();
    lines.extend(recording.map(|state| {
        let state = match state {
            "on" => look.translate("in progress"),
            "paused" => look.translate("recording paused"),
            _ => look.translate("caller opted out"),
        };
        look.field("recording", text_cell(state))
    }));
    for (name, parties) in [
        (look.translate("no audio from"), &call.sound.no_sound_from),
        (look.translate("no audio to"), &call.sound.no_sound_to),
    ] {
        let parties = parties.iter();
        let parties = parties.map(|one| super::cases::agent_display_name(look.model, one));
        lines.extend(parties.map(|one| field(name, text_cell(&one).tone(Tone::Bad))));
    }
    lines
}

/// Ids, addresses, codecs and SIP dialogs.
fn technical(look: &ViewContext<'_>, call: &Call) -> Vec<Line> {
    let anchored = format!("{} epoch {}", call.address, call.epoch);
    let mut lines = vec![
        heading(look.translate("Technical details")),
        look.field("call", text_cell(&call.id)),
        look.field("from", text_cell(&call.from)),
        look.field("to", text_cell(&call.to)),
        look.field("started", look.time_cell(&call.started_at)),
    ];
    lines.extend(look.link(english("node"), TargetKind::Node, call.node.as_deref()));
    lines.push(look.field("address", text_cell(&anchored)));
    for leg in &call.legs {
        let mut parties = call.parties.iter();
        let is_transcoded = parties.any(|party| party.leg == leg.id && party.transcoded);
        let codec = leg.codec.as_deref().map(|codec| {
            let mut shown = vec![codec];
            shown.extend(is_transcoded.then(|| look.translate("transcoded")));
            shown.extend(leg.media.as_deref().map(|media| match media {
                "srtp" => look.translate("encrypted"),
                _ => look.translate("unencrypted"),
            }));
            shown.join(", ")
        });
        lines.extend(leg_lines(look, leg, codec.as_deref()));
        let own = call.sound.quality.iter().filter(|one| one.leg == leg.id);
        lines.extend(own.map(|one| sound_line(look, one)));
    }
    lines
}

fn sound_line(look: &ViewContext<'_>, quality: &Quality) -> Line {
    let name = if quality.way == "to" { look.translate("audio sent") } else { look.translate("audio received") };
    let mut parts = Vec::new();
    if let (Some(mos), Some(worst)) = (quality.mos, quality.mos_worst) {
        let values = [("mos", mos), ("worst", worst)];
        parts.push(look.format("MOS {mos} (worst {worst})", &values));
    }
    let mut part = |text: &str, value: Option<String>| {
        parts.extend(value.map(|value| look.format(text, &[("value", value)])));
    };
    let ms = |ms: Option<u64>| ms.map(|ms| format!("{ms} ms"));
    part(english("loss {value}"), quality.loss_permille.map(text::format_percent));
    part(english("jitter {value}"), ms(quality.jitter_ms));
    part(english("RTT {value}"), ms(quality.round_trip_ms));
    part(english("silence {value}"), quality.silent_ms.map(text::duration));
    let is_bad = quality.mos.is_some_and(|mos| mos < MOS_BAD);
    let tone = Tone::Warn.when(is_bad);
    field(name, text_cell(&parts.join(", ")).tone(tone))
}

fn leg_lines(look: &ViewContext<'_>, leg: &Leg, codec: Option<&str>) -> [Line; 6] {
    let title = format!("{} {} {}", leg.party, leg.direction, leg.id);
    [
        heading(&title),
        look.field("state", look.state_cell(&leg.state)),
        look.field("codec", optional_text_cell(codec)),
        look.field("remote", optional_text_cell(leg.remote.as_deref())),
        look.field("answered", look.optional_time_cell(leg.answered_at.as_deref())),
        field("Call-ID", text_cell(&leg.sip_call_id)),
    ]
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::console::model::Model;
    use crate::console::views::LineStyle;
    use crate::console::words::Translations;

    #[test]
    fn sound_is_told_in_one_line_as_far_as_it_is_known() {
        let (model, own) = (Model::default(), Translations::default());
        let look = ViewContext { model: &model, words: &own, now: Instant::now() };
        let told = |quality: &Quality| match sound_line(&look, quality).shape {
            LineStyle::Field(name, cell) => (name, cell.text, cell.tone),
            LineStyle::Heading(_) | LineStyle::Text(_) => panic!("not a field"),
        };
        let quality = Quality { way: "from".to_owned(), silent_ms: Some(50_000), ..Quality::default() };
        let silent = ("audio received".to_owned(), "silence 0:50".to_owned(), Tone::Plain);
        assert_eq!(told(&quality), silent);
        let quality = Quality {
            way: "to".to_owned(),
            mos: Some(3.21),
            mos_worst: Some(2.0),
            loss_permille: Some(120),
            jitter_ms: Some(9),
            round_trip_ms: Some(80),
            ..Quality::default()
        };
        let words = "MOS 3.21 (worst 2), loss 12.0%, jitter 9 ms, RTT 80 ms";
        let bad = ("audio sent".to_owned(), words.to_owned(), Tone::Warn);
        assert_eq!(told(&quality), bad);
    }
}
