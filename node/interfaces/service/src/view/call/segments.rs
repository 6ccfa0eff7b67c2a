//! The parties of a live call, and the segments of an ended one.

use strowger_api as api;
use strowger_model::acd::monitoring::CallMonitor;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::segment::Segment;
use strowger_model::call::{CallRow, ForwardInfo, LegRole, LegRow};
use strowger_model::ids::LegId;
use strowger_model::ivr::flow::MenuVisit;
use strowger_model::time::TimeMs;

pub fn parties(row: &CallRow) -> Vec<api::Party> {
    let live = row.legs.iter().filter(|leg| leg.is_live());
    let party = |leg: &LegRow| {
        let audio = row.steady_audio(leg);
        api::Party {
            leg: leg.id.into(),
            role: role(row, leg).to_owned(),
            transcoded: is_transcoded(row, leg, &audio),
            hears: hears(audio),
            state: super::leg_state(leg).to_owned(),
        }
    };
    live.map(party).collect()
}

/// True if audio from another leg must be transcoded for this one.
fn is_transcoded(row: &CallRow, leg: &LegRow, audio: &Audio) -> bool {
    let differs = |other: &LegId| {
        let other = row.leg(*other).and_then(|other| other.codec);
        let both = other.zip(leg.codec);
        both.is_some_and(|(other, own)| !other.is_relay_compatible(own))
    };
    match audio {
        Audio::Bridge(other) => differs(other),
        Audio::Mix(others) => others.iter().any(differs),
        Audio::Silence
        | Audio::Prompt(_)
        | Audio::Say(..)
        | Audio::Advert(_)
        | Audio::Whisper(_)
        | Audio::Informs(_)
        | Audio::Replay(..)
        | Audio::MenuPrompt(..)
        | Audio::Text(..)
        | Audio::Mailbox(..)
        | Audio::Music(_)
        | Audio::Tone(_)
        | Audio::Report(_)
        | Audio::Fax
        | Audio::Bot(_)
        | Audio::Notice(..)
        | Audio::Amd(_)
        | Audio::Ringing => false,
    }
}

pub fn listeners(row: &CallRow) -> Vec<api::Listener> {
    let listener =
        |one: &CallMonitor| api::Listener { extension: one.at.to_string(), mode: one.mode.as_str().to_owned() };
    row.listeners.iter().map(listener).collect()
}

/// Removes monitoring supervisors who are hidden from agents. Those who have barged in are audible anyway.
pub fn hide_listeners(call: &mut api::Call, row: &CallRow) {
    let is_hidden = |leg: &&LegRow| {
        let listener = row.monitor_at(leg);
        leg.is_monitor() && !listener.is_some_and(|one| one.is_shown)
    };
    let hidden = row.legs.iter().filter(is_hidden);
    let hidden: Vec<api::LegId> = hidden.map(|leg| leg.id.into()).collect();
    if hidden.is_empty() {
        return;
    }
    call.legs.retain(|leg| !hidden.contains(&leg.id));
    call.parties.retain(|party| !hidden.contains(&party.leg));
    let quality = &mut call.sound.quality;
    quality.retain(|one| !hidden.contains(&one.leg));
    for party in &mut call.parties {
        party.hears.retain(|leg| hidden.iter().all(|id| id != leg));
    }
    let is_shown = |one: &api::Listener| {
        let mut known = row.listeners.iter();
        known.any(|known| known.is_shown && known.at.as_str() == one.extension)
    };
    call.listeners.retain(is_shown);
}

fn role(row: &CallRow, leg: &LegRow) -> &'static str {
    match leg.role {
        LegRole::Caller if row.from.extension.is_none() => "customer",
        LegRole::Caller | LegRole::Extension(_) => "extension",
        LegRole::Agent(_) => "agent",
        LegRole::Trunk(..) => "outside",
        LegRole::Supervisor(_) => "supervisor",
    }
}

fn hears(audio: Audio) -> Vec<String> {
    let word = match audio {
        Audio::Silence | Audio::Amd(_) => return Vec::new(),
        Audio::Bridge(leg) => return vec![leg.to_string()],
        Audio::Mix(legs) => return legs.iter().map(ToString::to_string).collect(),
        Audio::Music(_) => "music",
        Audio::Ringing => "ringing",
        Audio::Tone(_) | Audio::Report(_) | Audio::Notice(..) => "tone",
        Audio::Fax => "fax",
        Audio::Bot(_) => "bot",
        Audio::Prompt(_)
        | Audio::Say(..)
        | Audio::Advert(_)
        | Audio::Whisper(_)
        | Audio::Informs(_)
        | Audio::Replay(..)
        | Audio::MenuPrompt(..)
        | Audio::Text(..)
        | Audio::Mailbox(..) => "announcement",
    };
    vec![word.to_owned()]
}

pub fn not_forwarded(row: &CdrRow) -> Vec<api::FailedForward> {
    let shown = |one: &ForwardInfo| api::FailedForward {
        by: one.by.to_string(),
        to: one.to.clone(),
        why: one.why.as_str().to_owned(),
    };
    row.not_forwarded.iter().map(shown).collect()
}

pub fn segments(row: &CdrRow) -> Vec<api::Segment> {
    let name = |role: &LegRole| strowger_dialplan::party::party(&row.from, role);
    let segment = |one: &Segment| api::Segment {
        kind: one.kind.as_str().to_owned(),
        party: name(&one.party),
        with: match &one.queue {
            Some(queue) => Some(queue.to_string()),
            None => one.with.as_ref().map(name),
        },
        from: one.from.into(),
        to: one.to.map(Into::into),
        ended_by: one.ended_by.as_ref().map(name),
        forwarded_by: one.forwarded_by.iter().map(ToString::to_string).collect(),
        keys: Vec::new(),
    };
    let menu = |one: &MenuVisit| api::Segment {
        kind: "menu".to_owned(),
        party: name(&one.party),
        with: Some(one.script.to_string()),
        from: one.from.into(),
        to: one.to.map(Into::into),
        ended_by: None,
        forwarded_by: Vec::new(),
        keys: one.keys.clone(),
    };
    let segments = row.segments.iter().map(|one| (one.from, segment(one)));
    let menus = row.menus.iter().map(|one| (one.from, menu(one)));
    let mut all: Vec<(TimeMs, api::Segment)> = segments.chain(menus).collect();
    all.sort_by_key(|(from, _)| *from);
    all.into_iter().map(|(_, one)| one).collect()
}
