//! A standalone state machine, and the decisions it makes for each entry.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strowger_engine::PbxMachine;
use strowger_model::call::CallRow;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::reconcile::{Audio, CallObserved, Effect, LegObserved, LegPhase, reconcile_plan};
use strowger_model::command::codec::decode_reply;
use strowger_model::crm::Interaction;
use strowger_model::encoding::decode_row;
use strowger_model::ids::LegId;
use strowger_model::operations::event::EventRow;
use strowger_model::ports::{EntryMeta, Machine, Proposal, RowsRead, Table};
use strowger_model::statistics::counters::{StatsCounters, StatsRow};
use strowger_state::{SharedState, Wake, WakeSink};

use super::ids::IdMap;
use crate::disk::Disk;

/// Discards all wake-ups.
struct NoWakes;

impl WakeSink for NoWakes {
    fn wake(&mut self, _wakes: Vec<Wake>) {}
}

/// The state machine with its own rows.
pub struct Replayer {
    machine: PbxMachine,
    disk: Disk,
    /// The ids seen so far.
    pub ids: IdMap,
}

impl Default for Replayer {
    fn default() -> Self {
        Self {
            machine: PbxMachine::new(SharedState::default(), Box::new(NoWakes)),
            disk: Disk::default(),
            ids: IdMap::default(),
        }
    }
}

impl Replayer {
    /// Applies an entry and returns its decisions.
    pub fn decide(&mut self, meta: EntryMeta, batch: &[Proposal]) -> Value {
        let mut overlay = self.disk.overlay();
        let replies = self.machine.apply(&mut overlay, meta, batch);
        let writes = overlay.writes;
        let mut decided: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        for ((table, key), value) in &writes {
            let before = self.disk.get(*table, key);
            let decision = match table {
                Table::Event => value.as_deref().and_then(event),
                Table::Call => changed_call_state(value.as_deref(), before.as_deref()),
                Table::Cdr => value.as_deref().and_then(json_of::<CdrRow>),
                Table::Interaction => value.as_deref().and_then(json_of::<Interaction>),
                Table::Stats => changed_counters::<StatsRow>(value.as_deref(), before.as_deref()),
                Table::Interval => changed_counters::<StatsCounters>(value.as_deref(), before.as_deref()),
                _ => None,
            };
            if let Some(decision) = decision {
                decided.entry(table.name()).or_default().push(decision);
            }
        }
        self.disk.write(meta.index, writes);
        let replies = replies.iter().filter_map(|reply| decode_reply(reply));
        let replies = replies.map(|reply| strip_defaults(json(&reply)));
        let replies = self.ids.normalise(Value::Array(replies.collect()));
        let mut all = json!({ "reply": replies });
        // Events come first, because they mention new ids in creation order.
        for table in [Table::Event, Table::Call, Table::Cdr, Table::Interaction, Table::Stats, Table::Interval] {
            if let Some(decisions) = decided.remove(table.name()) {
                all[table.name()] = self.ids.normalise(Value::Array(decisions));
            }
        }
        all
    }
}

fn json<T: Serialize>(value: &T) -> Value {
    serde_json::to_value(value).unwrap_or_else(|error| Value::String(error.to_string()))
}

/// Decodes a row as JSON, without its zero, empty or absent fields.
fn json_of<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<Value> {
    decode_row::<T>(bytes).map(|row| strip_defaults(json(&row)))
}

/// Omits fields that are zero, empty or absent.
fn strip_defaults(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.into_iter().map(|(name, value)| (name, strip_defaults(value)));
            Value::Object(fields.filter(|(_, value)| !is_default(value)).collect())
        }
        Value::Array(list) => Value::Array(list.into_iter().map(strip_defaults).collect()),
        other => other,
    }
}

fn is_default(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Number(number) => number.as_u64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(list) => list.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(true) => false,
    }
}

fn event(bytes: &[u8]) -> Option<Value> {
    let row: EventRow = decode_row(bytes)?;
    let fields = row.fields.iter().map(|(name, value)| {
        let value = match value {
            strowger_model::operations::event::Value::Text(text) => Value::from(text.as_str()),
            strowger_model::operations::event::Value::Number(number) => Value::from(*number),
            strowger_model::operations::event::Value::Absent => Value::Null,
        };
        (name.clone(), value)
    });
    let fields: serde_json::Map<String, Value> = fields.collect();
    Some(json!([row.at, row.kind, row.entity, fields]))
}

/// The counters of a statistics row that have changed.
fn changed_counters<T: Serialize + DeserializeOwned>(value: Option<&[u8]>, before: Option<&[u8]>) -> Option<Value> {
    let before = before.and_then(json_of::<T>).unwrap_or_default();
    let after = value.and_then(json_of::<T>).unwrap_or_default();
    let change = changed_fields(&before, &after);
    (!is_default(&change)).then_some(change)
}

/// The fields of `after` that differ from `before`. The labels are kept, since they identify what is counted.
fn changed_fields(before: &Value, after: &Value) -> Value {
    let Value::Object(fields) = after else {
        return after.clone();
    };
    let changed = fields.iter().filter_map(|(name, value)| {
        let old = before.get(name).unwrap_or(&Value::Null);
        if name == "tenant" || name == "subject" {
            return Some((name.clone(), value.clone()));
        }
        (old != value).then(|| (name.clone(), changed_fields(old, value)))
    });
    Value::Object(changed.collect())
}

/// A call's desired state, if it has changed.
fn changed_call_state(value: Option<&[u8]>, before: Option<&[u8]>) -> Option<Value> {
    let desired_state = |bytes: &[u8]| decode_row::<CallRow>(bytes).map(|row| desired_state_json(&row));
    let after = value.and_then(desired_state)?;
    let before = before.and_then(desired_state);
    (before.as_ref() != Some(&after)).then_some(after)
}

/// A call's stage, its participants, and the audio on each leg.
fn desired_state_json(row: &CallRow) -> Value {
    let up = LegObserved { is_resumed: true, phase: LegPhase::Up, ..LegObserved::default() };
    let live = row.legs.iter().filter(|leg| leg.is_live());
    let observed =
        CallObserved { legs: live.map(|leg| (leg.id, up.clone())).collect(), greeted: true, ..CallObserved::default() };
    let effects = reconcile_plan(Some(row), &observed);
    let audio_by_leg: BTreeMap<LegId, String> = effects
        .into_iter()
        .filter_map(|effect| match effect {
            Effect::SetAudio(leg, Audio::Bridge(other)) => Some((leg, other.to_string())),
            Effect::SetAudio(leg, audio) => Some((leg, format!("{audio:?}"))),
            _ => None,
        })
        .collect();
    let legs = row.legs.iter().map(|leg| {
        json!({
            "leg": leg.id,
            "who": leg.role,
            "at": leg.target.as_ref().map(|target| &target.uri),
            "want": leg.desired,
            "seen": leg.observed,
            "hears": audio_by_leg.get(&leg.id),
        })
    });
    strip_defaults(json!({
        "call": row.id,
        "state": row.state(),
        "owner": row.owner,
        "agent": row.agent,
        "legs": legs.collect::<Vec<_>>(),
    }))
}
