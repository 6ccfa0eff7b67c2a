//! Collects the API's responses to the requests in `requests.txt`.

use serde_json::{Map, Value};
use strowger_tests::api::Api;

use super::input;
use crate::compat::releases::fixture::response;

pub fn collect(api: &Api) -> Value {
    let (mut responses, mut failed) = (Map::new(), Vec::new());
    let mut parent = Value::Null;
    let requests = input("requests.txt");
    for line in requests.lines().filter(|line| !line.starts_with('#')) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let Some((template, omitted)) = words.split_first() else {
            continue;
        };
        let path = format!("/v1/{}", expand(template, &parent).trim_start_matches("/v1/"));
        let mut body = response(api, &path);
        if !line.starts_with(' ') {
            parent = body.clone();
        }
        if body.is_string() || body == Value::Array(Vec::new()) {
            failed.push(format!("{path}: {body}"));
        }
        if omitted != ["*"] {
            remove_fields(&mut body, omitted);
            responses.insert(path, body);
        }
    }
    assert!(failed.is_empty(), "failed or empty: {failed:#?}");
    responses.into()
}

/// Replaces each `{POINTER}` with that string of `parent`.
fn expand(template: &str, parent: &Value) -> String {
    let parts = template.split(['{', '}']).enumerate();
    parts
        .map(|(index, part)| match index % 2 {
            0 => part,
            _ => parent.pointer(part).and_then(Value::as_str).unwrap_or(part),
        })
        .collect()
}

fn remove_fields(value: &mut Value, names: &[&str]) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !names.contains(&name.as_str()));
            fields.values_mut().for_each(|field| remove_fields(field, names));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| remove_fields(item, names)),
        _ => {}
    }
}
