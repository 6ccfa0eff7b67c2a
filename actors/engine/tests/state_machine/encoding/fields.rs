//! Schema evolution: records written by an older release lack some fields, and records written by a newer release have
//! unknown fields. Both must decode.
//!
//! The tests edit the encoded records with an independent MessagePack library.

use std::sync::Arc;

use rmpv::Value;
use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_model::call::CallRow;
use strowger_model::command::{Command, SiteApply};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::QueueName;
use strowger_model::site::Site;

use crate::harness::{World, site};

fn decode_value(bytes: &[u8]) -> Value {
    let mut rest = bytes;
    let value = rmpv::decode::read_value(&mut rest).expect("MessagePack");
    assert!(rest.is_empty(), "no trailing bytes");
    value
}

/// The fields of the nested record at `path`.
fn fields<'v>(value: &'v mut Value, path: &[&str]) -> &'v mut Vec<(Value, Value)> {
    match (value, path) {
        (Value::Map(fields), []) => fields,
        (Value::Array(items), _) => fields(items.last_mut().expect("an item"), path),
        (Value::Map(inner), [name, rest @ ..]) => {
            let found = inner.iter_mut().find(|(key, _)| key.as_str() == Some(name));
            let (_, value) = found.unwrap_or_else(|| panic!("no field {name}"));
            fields(value, rest)
        }
        (other, _) => panic!("not a record: {other}"),
    }
}

/// Encodes `record`, applies `change` to the encoded form, and decodes the result.
fn decode_modified<T: Serialize + DeserializeOwned>(record: &T, change: impl FnOnce(&mut Value)) -> T {
    let before = encode_row(record);
    let mut value = decode_value(&before);
    change(&mut value);
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, &value).expect("writing to a Vec succeeds");
    assert_ne!(bytes, before);
    decode_row(&bytes).expect("the modified record decodes")
}

/// Adds fields that a newer release might have: a number, a string, and a nested record.
fn add_unknown(fields: &mut Vec<(Value, Value)>) {
    let record = Value::Map(vec![
        ("list".into(), Value::Array(vec![1.into(), Value::Nil])),
        ("bytes".into(), Value::Binary(vec![0; 300])),
    ]);
    fields.insert(0, ("first_of_all".into(), 7.into()));
    fields.push(("colour".into(), "blue".into()));
    fields.push(("more".into(), record));
}

fn remove(fields: &mut Vec<(Value, Value)>, name: &str) {
    let before = fields.len();
    fields.retain(|(key, _)| key.as_str() != Some(name));
    assert_eq!(fields.len() + 1, before, "no field {name}");
}

fn waiting_call() -> CallRow {
    let mut world = World::new();
    world.invite_at(1, "1001", "4008");
    world.row(world.arrived[0])
}

#[test]
fn unknown_call_fields_are_ignored() {
    let row = waiting_call();
    let read = decode_modified(&row, |row| {
        add_unknown(fields(row, &[]));
        add_unknown(fields(row, &["from"]));
        add_unknown(fields(row, &["legs"]));
    });
    assert_eq!(read, row);
}

#[test]
fn missing_call_fields_get_their_defaults() {
    let mut row = waiting_call();
    let read = decode_modified(&row, |row| {
        remove(fields(row, &[]), "greeting");
        remove(fields(row, &["visit"]), "music");
    });
    assert!(row.greeting.take().is_some());
    let queue_entry = row.queue_entry.as_mut().expect("a queue entry");
    assert!(queue_entry.music.take().is_some());
    assert_eq!(read, row);
}

fn site_apply() -> SiteApply {
    SiteApply {
        site: Arc::new(site()),
        text: "[tenant]".to_owned(),
        base: 0,
        secrets: vec![("1001".into(), vec![200; 40])],
        times: Vec::new(),
    }
}

#[test]
fn commands_and_site_tolerate_added_and_missing_fields() {
    let apply = site_apply();
    let command = Command::SiteApply(apply.clone());
    let read = decode_modified(&command, |command| {
        add_unknown(fields(command, &["SiteApply"]));
        add_unknown(fields(command, &["SiteApply", "site"]));
        add_unknown(fields(command, &["SiteApply", "site", "queues", "sales"]));
        add_unknown(fields(command, &["SiteApply", "site", "agents", "amy"]));
        remove(fields(command, &["SiteApply", "site"]), "music");
        remove(fields(command, &["SiteApply", "site", "queues", "sales"]), "music");
    });
    let mut without_music: Site = (*apply.site).clone();
    without_music.music = None;
    let sales = without_music.queues.get_mut(&QueueName::from("sales"));
    sales.expect("a queue").music = None;
    let expected = Command::SiteApply(SiteApply { site: Arc::new(without_music), ..site_apply() });
    assert_eq!(read, expected);
}
