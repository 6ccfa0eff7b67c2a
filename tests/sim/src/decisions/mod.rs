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
mod names;

use std::fmt::Write as _;

use serde_json::{Value, json};
use strowger_model::command::Command;
use strowger_model::command::codec::{decode_command, encode_command};
use strowger_model::ports::{EntryMeta, Proposal, RequestId};

use self::decide::Core;

/// Entries of context shown before the first difference.
const BEFORE: usize = 5;
/// Maximum differences shown for one entry.
const TOLD: usize = 12;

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
    let words: Vec<&str> = line.split(' ').collect();
    let [_, index, stamp, rest @ ..] = words.as_slice() else {
        return None;
    };
    let meta = EntryMeta { index: index.parse().ok()?, stamp_ms: stamp.parse().ok()? };
    let proposals = rest.chunks(2).map(|pair| {
        let numbers: Result<Vec<u64>, _> = pair.first()?.split('/').map(str::parse).collect();
        let command = names::read_hex(pair.get(1)?)?;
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
    let mut core = Core::default();
    let mut lines = String::new();
    for (meta, batch) in log {
        let proposals: Vec<Value> = batch
            .iter()
            .map(|one| {
                let command = decode_command(&one.command);
                let command = serde_json::to_value(command).expect("a command serialises as JSON");
                let by = [one.request.node, one.request.incarnation, one.request.sequence];
                json!({ "by": by, "command": core.names.known(command) })
            })
            .collect();
        let entry = json!({
            "entry": meta.index,
            "stamp": meta.stamp_ms,
            "proposals": proposals,
            "decided": core.decide(*meta, batch),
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
    let mut core = Core::default();
    let mut before: Vec<&str> = Vec::new();
    for line in record.lines() {
        let entry: Value = serde_json::from_str(line).map_err(|error| error.to_string())?;
        let (meta, batch) = proposals(&entry, &core).map_err(|why| format!("{why}\n{line}"))?;
        let decided = core.decide(meta, &batch);
        let mut differences = Vec::new();
        differ("", &entry["decided"], &decided, &mut differences);
        if !differences.is_empty() {
            let mut text = String::new();
            for earlier in before.iter().rev().take(BEFORE).rev() {
                let _ = writeln!(text, "before: {earlier}");
            }
            let _ = writeln!(text, "entry {}: {}", meta.index, entry["proposals"]);
            let more = differences.len().saturating_sub(TOLD);
            for one in differences.iter().take(TOLD) {
                let _ = writeln!(text, "  {one}");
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
fn proposals(entry: &Value, core: &Core) -> Result<(EntryMeta, Vec<Proposal>), String> {
    let number = |name: &str| entry[name].as_u64().ok_or(format!("no number `{name}`"));
    let meta = EntryMeta { index: number("entry")?, stamp_ms: number("stamp")? };
    let listed = entry["proposals"].as_array();
    let read = |one: &Value| {
        let by: Vec<u64> = serde_json::from_value(one["by"].clone()).unwrap_or_default();
        let command = core.names.today(one["command"].clone());
        let command: Option<Command> = serde_json::from_value(command).map_err(|error| error.to_string())?;
        Ok(Proposal {
            request: request(&by).ok_or("a proposal without its request")?,
            command: command.map_or_else(Vec::new, |command| encode_command(&command)),
        })
    };
    let batch = listed.ok_or("no proposals")?.iter().map(read);
    Ok((meta, batch.collect::<Result<_, String>>()?))
}

/// Appends the paths at which two values differ.
fn differ(path: &str, recorded: &Value, today: &Value, found: &mut Vec<String>) {
    match (recorded, today) {
        _ if recorded == today => {}
        (Value::Object(one), Value::Object(other)) => {
            for key in one.keys().chain(other.keys().filter(|key| !one.contains_key(*key))) {
                let value = |of: &serde_json::Map<String, Value>| of.get(key).cloned();
                let (one, other) = (value(one), value(other));
                differ(&format!("{path}.{key}"), &one.unwrap_or_default(), &other.unwrap_or_default(), found);
            }
        }
        (Value::Array(one), Value::Array(other)) if one.len() == other.len() => {
            for (at, (one, other)) in one.iter().zip(other).enumerate() {
                differ(&format!("{path}[{at}]"), one, other, found);
            }
        }
        (Value::String(one), Value::String(other))
            if path.ends_with(".hears") && without_type_names(one).eq(without_type_names(other)) => {}
        _ => found.push(format!("{path}: {recorded} was recorded, now {today}")),
    }
}

/// Splits `Debug` text and drops the names of nested structs, since renaming a type changes no decision.
fn without_type_names(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(" {").map(|part| {
        part.strip_suffix(" {")
            .map(|head| head.trim_end_matches(char::is_alphanumeric))
            .filter(|head| head.ends_with('('))
            .unwrap_or(part)
    })
}
