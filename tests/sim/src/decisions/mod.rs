//! Records the state machine's decisions for a log as JSON, so that a refactoring can be checked against an earlier
//! commit.
//!
//! A recording has one line per log entry: the commands, and the resulting decisions (replies, events, calls and their
//! legs, CDRs, statistics). It contains no encoded rows or hashes. Ids are numbered in order of appearance, so they may
//! be allocated in a different order. Zero, empty and absent fields are omitted, so a new field at its default is not a
//! difference.
//!
//! [`record`] writes the decisions of the current build. [`compare`] replays the recorded commands on the current build
//! and reports the first difference. If a command's format has changed since the recording, migrate it in [`compare`].

mod decide;
mod ids;

use std::fmt::Write as _;

use serde_json::{Value, json};
use strowger_model::command::Command;
use strowger_model::command::codec::{decode_command, encode_command};
use strowger_model::ports::{EntryMeta, Proposal, RequestId};

use self::decide::Replayer;

/// Entries of context shown before the first difference.
const CONTEXT_ENTRIES: usize = 5;
/// Maximum differences shown for one entry.
const DIFFERENCES_MAX: usize = 12;

/// A log: entries in order, each with its proposals.
pub type Log = Vec<(EntryMeta, Vec<Proposal>)>;

/// The golden log of the state machine's tests.
const GOLDEN: &str = include_str!("../../../../actors/engine/tests/state_machine/encoding/golden-1.log");

/// Parses the golden log of the state machine's tests.
///
/// # Panics
/// If the log is malformed.
pub fn golden_log() -> Log {
    let entries = GOLDEN.lines().filter(|line| line.starts_with("entry "));
    entries.map(|line| read_entry(line).expect("a well-formed golden log entry")).collect()
}

/// Reads `entry INDEX STAMP [NODE/INCARNATION/SEQUENCE COMMAND]...`.
fn read_entry(line: &str) -> Option<(EntryMeta, Vec<Proposal>)> {
    let tokens: Vec<&str> = line.split(' ').collect();
    let [_, index, stamp, rest @ ..] = tokens.as_slice() else {
        return None;
    };
    let meta = EntryMeta { index: index.parse().ok()?, stamp_ms: stamp.parse().ok()? };
    let proposals = rest.chunks(2).map(|pair| {
        let numbers: Result<Vec<u64>, _> = pair.first()?.split('/').map(str::parse).collect();
        let command = ids::read_hex(pair.get(1)?)?;
        Some(Proposal { request: request(&numbers.ok()?)?, command })
    });
    Some((meta, proposals.collect::<Option<_>>()?))
}

fn request(numbers: &[u64]) -> Option<RequestId> {
    let [node, incarnation, sequence] = *numbers else {
        return None;
    };
    Some(RequestId { node, incarnation, sequence })
}

/// Records a log: one line per entry, with the current build's decisions.
///
/// # Panics
/// If a command cannot be serialised as JSON.
pub fn record(log: &Log) -> String {
    let mut replayer = Replayer::default();
    let mut lines = String::new();
    for (meta, batch) in log {
        let proposals: Vec<Value> = batch
            .iter()
            .map(|proposal| {
                let command = decode_command(&proposal.command);
                let command = serde_json::to_value(command).expect("a command serialises as JSON");
                let by = [proposal.request.node, proposal.request.incarnation, proposal.request.sequence];
                json!({ "by": by, "command": replayer.ids.normalise_known(command) })
            })
            .collect();
        let entry = json!({
            "entry": meta.index,
            "stamp": meta.stamp_ms,
            "proposals": proposals,
            "decided": replayer.decide(*meta, batch),
        });
        let _ = writeln!(lines, "{entry}");
    }
    lines
}

/// Replays a recording's commands on the current build.
///
/// # Errors
/// Describes the first entry whose decisions differ, with the preceding entries.
pub fn compare(record: &str) -> Result<(), String> {
    let mut replayer = Replayer::default();
    let mut before: Vec<&str> = Vec::new();
    for line in record.lines() {
        let entry: Value = serde_json::from_str(line).map_err(|error| error.to_string())?;
        let (meta, batch) = proposals(&entry, &replayer).map_err(|reason| format!("{reason}\n{line}"))?;
        let decided = replayer.decide(meta, &batch);
        let mut differences = Vec::new();
        diff("", &entry["decided"], &decided, &mut differences);
        if !differences.is_empty() {
            let mut text = String::new();
            for earlier in before.iter().rev().take(CONTEXT_ENTRIES).rev() {
                let _ = writeln!(text, "before: {earlier}");
            }
            let _ = writeln!(text, "entry {}: {}", meta.index, entry["proposals"]);
            let more = differences.len().saturating_sub(DIFFERENCES_MAX);
            for difference in differences.iter().take(DIFFERENCES_MAX) {
                let _ = writeln!(text, "  {difference}");
            }
            if more > 0 {
                let _ = writeln!(text, "  and {more} more");
            }
            return Err(text);
        }
        before.push(line);
    }
    Ok(())
}

/// Rebuilds the log entry for a recorded line, with the current build's ids.
fn proposals(entry: &Value, replayer: &Replayer) -> Result<(EntryMeta, Vec<Proposal>), String> {
    let number = |name: &str| entry[name].as_u64().ok_or(format!("no number `{name}`"));
    let meta = EntryMeta { index: number("entry")?, stamp_ms: number("stamp")? };
    let listed = entry["proposals"].as_array();
    let parse_proposal = |value: &Value| {
        let by: Vec<u64> = serde_json::from_value(value["by"].clone()).unwrap_or_default();
        let command = replayer.ids.resolve(value["command"].clone());
        let command: Option<Command> = serde_json::from_value(command).map_err(|error| error.to_string())?;
        Ok(Proposal {
            request: request(&by).ok_or("a proposal without its request")?,
            command: command.map_or_else(Vec::new, |command| encode_command(&command)),
        })
    };
    let batch = listed.ok_or("no proposals")?.iter().map(parse_proposal);
    Ok((meta, batch.collect::<Result<_, String>>()?))
}

/// Appends the paths at which two values differ.
fn diff(path: &str, recorded: &Value, current: &Value, differences: &mut Vec<String>) {
    match (recorded, current) {
        _ if recorded == current => {}
        (Value::Object(map), Value::Object(other)) => {
            for key in map.keys().chain(other.keys().filter(|key| !map.contains_key(*key))) {
                let value = |object: &serde_json::Map<String, Value>| object.get(key).cloned();
                let (recorded_field, other) = (value(map), value(other));
                diff(
                    &format!("{path}.{key}"),
                    &recorded_field.unwrap_or_default(),
                    &other.unwrap_or_default(),
                    differences,
                );
            }
        }
        (Value::Array(items), Value::Array(other)) if items.len() == other.len() => {
            for (index, (value, other)) in items.iter().zip(other).enumerate() {
                diff(&format!("{path}[{index}]"), value, other, differences);
            }
        }
        (Value::String(text), Value::String(other))
            if path.ends_with(".hears") && normalise(text) == normalise(other) => {}
        _ => differences.push(format!("{path}: {recorded} was recorded, now {current}")),
    }
}

/// Variants and fields within `Audio` as older builds print them, with their current names.
const FORMER_NAMES: &[(&str, &str)] = &[
    ("CallbackKept", "CallbackConfirmed"),
    ("Done", "Success"),
    ("HelpCalled", "HelpRequested"),
    ("Informs", "RecordingNotice"),
    ("ModeratorPinAsked", "ModeratorPinPrompt"),
    ("NotCalled", "CallbackSkipped"),
    ("Notice", "ConferenceTone"),
    ("PassedOn", "Forwarded"),
    ("PinAsked", "PinPrompt"),
    ("Refused", "Error"),
    ("Rings", "DndOff"),
    ("RoomFull", "ConferenceFull"),
    ("RoomWaiting", "WaitingForModerator"),
    ("Silent", "DndOn"),
    ("Sound", "Audio"),
    ("SoundMissing", "AudioMissing"),
    ("Speak", "RecordGreeting"),
    ("Spoken", "Recorded"),
    ("Words", "Prompts"),
    ("heard", "old"),
    ("own_words", "prompt_set"),
    ("place", "position"),
    ("said", "phrases"),
];

/// Drops the names of nested structs from `Debug` text and updates [`FORMER_NAMES`]: a rename changes no decision.
fn normalise(text: &str) -> String {
    let untyped = text.split_inclusive(" {").map(|part| {
        part.strip_suffix(" {")
            .map(|head| head.trim_end_matches(char::is_alphanumeric))
            .filter(|head| head.ends_with('('))
            .unwrap_or(part)
    });
    let is_separator = |c: char| !c.is_alphanumeric() && c != '_';
    let tokens = untyped.flat_map(|part| part.split_inclusive(is_separator));
    tokens
        .flat_map(|token| {
            let name = token.trim_end_matches(is_separator);
            let current = FORMER_NAMES.iter().find(|(former, _)| *former == name).map_or(name, |(_, current)| current);
            [current, &token[name.len()..]]
        })
        .collect()
}
