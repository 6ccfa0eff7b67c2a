//! The parties of a live call, and the segments of an ended one.

use strowger_api as api;
use strowger_model::acd::monitoring::CallMonitor;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::segment::Segment;
use strowger_model::call::{CallRow, ForwardInfo, LegRole, LegRow};
use strowger_model::ids::LegId;
use strowger_model::ivr::flow::IvrSession;
use strowger_model::time::TimeMs;

pub fn parties(row: &CallRow) -> Vec<api::Party> {
    let live = row.legs.iter().filter(|leg| leg.is_live());
    let party = |leg: &LegRow| {
        let audio = row.steady_audio(leg);
        api::Party {
            leg: leg.id.into(),
            role: role(row, leg).to_owned(),
            transcoded: is_transcoded(row, leg, &audio),
            audio_sources: audio_sources(audio),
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
        both.is_some_and(|(other, codec)| !other.is_relay_compatible(codec))
    };
    match audio {
        Audio::Bridge(other) => differs(other),
        Audio::Mix(others) => others.iter().any(differs),
        Audio::Silence
        | Audio::Prompt(_)
        | Audio::Say(..)
        | Audio::Advert(_)
        | Audio::Whisper(_)
        | Audio::RecordingNotice(_)
        | Audio::Replay(..)
        | Audio::MenuPrompt(..)
        | Audio::Text(..)
        | Audio::Mailbox(..)
        | Audio::Music(_)
        | Audio::Tone(_)
        | Audio::Report(_)
        | Audio::Fax
        | Audio::Bot(_)
        | Audio::ConferenceTone(..)
        | Audio::Amd(_)
        | Audio::Ringing => false,
    }
}

pub fn monitors(row: &CallRow) -> Vec<api::CallMonitor> {
    let render = |monitor: &CallMonitor| api::CallMonitor {
        extension: monitor.extension.to_string(),
        mode: monitor.mode.as_str().to_owned(),
    };
    row.monitors.iter().map(render).collect()
}

/// Removes monitoring supervisors who are hidden from agents. Those who have barged in are audible anyway.
pub fn hide_monitors(call: &mut api::Call, row: &CallRow) {
    let is_hidden = |leg: &&LegRow| {
        let monitor = row.monitor_at(leg);
        leg.is_monitor() && !monitor.is_some_and(|monitor| monitor.is_visible)
    };
    let hidden = row.legs.iter().filter(is_hidden);
    let hidden: Vec<api::LegId> = hidden.map(|leg| leg.id.into()).collect();
    if hidden.is_empty() {
        return;
    }
    call.legs.retain(|leg| !hidden.contains(&leg.id));
    call.parties.retain(|party| !hidden.contains(&party.leg));
    let quality = &mut call.audio_quality.quality;
    quality.retain(|quality| !hidden.contains(&quality.leg));
    for party in &mut call.parties {
        party.audio_sources.retain(|leg| hidden.iter().all(|id| id != leg));
    }
    let is_visible = |rendered: &api::CallMonitor| {
        let mut monitors = row.monitors.iter();
        monitors.any(|monitor| monitor.is_visible && monitor.extension.as_str() == rendered.extension)
    };
    call.monitors.retain(is_visible);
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

fn audio_sources(audio: Audio) -> Vec<String> {
    let label = match audio {
        Audio::Silence | Audio::Amd(_) => return Vec::new(),
        Audio::Bridge(leg) => return vec![leg.to_string()],
        Audio::Mix(legs) => return legs.iter().map(ToString::to_string).collect(),
        Audio::Music(_) => "music",
        Audio::Ringing => "ringing",
        Audio::Tone(_) | Audio::Report(_) | Audio::ConferenceTone(..) => "tone",
        Audio::Fax => "fax",
        Audio::Bot(_) => "bot",
        Audio::Prompt(_)
        | Audio::Say(..)
        | Audio::Advert(_)
        | Audio::Whisper(_)
        | Audio::RecordingNotice(_)
        | Audio::Replay(..)
        | Audio::MenuPrompt(..)
        | Audio::Text(..)
        | Audio::Mailbox(..) => "announcement",
    };
    vec![label.to_owned()]
}

pub fn failed_forwards(row: &CdrRow) -> Vec<api::FailedForward> {
    let render = |forward: &ForwardInfo| api::FailedForward {
        by: forward.by.to_string(),
        to: forward.to.clone(),
        condition: forward.reason.as_str().to_owned(),
    };
    row.failed_forwards.iter().map(render).collect()
}

pub fn segments(row: &CdrRow) -> Vec<api::Segment> {
    let name = |role: &LegRole| strowger_dialplan::party::party(&row.from, role);
    let segment = |segment: &Segment| api::Segment {
        kind: segment.kind.as_str().to_owned(),
        party: name(&segment.party),
        with: match &segment.queue {
            Some(queue) => Some(queue.to_string()),
            None => segment.with.as_ref().map(name),
        },
        from: segment.from.into(),
        to: segment.to.map(Into::into),
        ended_by: segment.ended_by.as_ref().map(name),
        forwarded_by: segment.forwarded_by.iter().map(ToString::to_string).collect(),
        input: Vec::new(),
    };
    let menu = |session: &IvrSession| api::Segment {
        kind: "menu".to_owned(),
        party: name(&session.party),
        with: Some(session.script.to_string()),
        from: session.from.into(),
        to: session.to.map(Into::into),
        ended_by: None,
        forwarded_by: Vec::new(),
        input: session.inputs.clone(),
    };
    let segments = row.segments.iter().map(|stored| (stored.from, segment(stored)));
    let menus = row.menus.iter().map(|session| (session.from, menu(session)));
    let mut all: Vec<(TimeMs, api::Segment)> = segments.chain(menus).collect();
    all.sort_by_key(|(from, _)| *from);
    all.into_iter().map(|(_, segment)| segment).collect()
}
