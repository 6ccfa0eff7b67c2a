//! Adds what validators and client generators need to the derived document: operation IDs, the security scheme,
//! and commands and events as discriminated unions.

use axum::http::StatusCode;
use serde_json::{Map, Value, json};
use strowger_api::ops;
use strowger_model::operations::event_types::{self, EVENT_TYPES};

pub fn complete(mut document: Value) -> Value {
    document["paths"][ops::events::OPERATION.path] = event_stream();
    for (path, methods) in entries(&mut document["paths"]) {
        for (method, operation) in entries(methods) {
            complete_operation(method, path, operation);
        }
    }
    document["security"] = json!([{"token": []}]);
    let components = &mut document["components"];
    components["securitySchemes"] = json!({"token": {"type": "http", "scheme": "bearer"}});
    let schemas = &mut components["schemas"];
    let actions = schemas.as_object_mut().and_then(|schemas| schemas.remove("Action"));
    let actions = actions.as_ref().and_then(|schema| schema["oneOf"].as_array());
    let common = schemas["Command"]["allOf"][1].take();
    add_union(schemas, "Command", &common, actions.into_iter().flatten().cloned());
    let mut common = schemas["Event"].take();
    common["properties"]["author"] =
        json!({"type": "string", "description": "Name of the token whose request caused the event."});
    add_union(schemas, "Event", &common, EVENT_TYPES.iter().map(event));
    super::enums::add_enums(&mut document);
    describe_tags(&mut document["components"]);
    super::examples::add_examples(&mut document);
    document
}

/// IDs and tags derive from the route, so they are as stable as the route is.
fn complete_operation(method: &str, path: &str, operation: &mut Value) {
    let resource = path.strip_prefix("/v1").unwrap_or(path);
    let id = resource.replace('{', "by_").replace('}', "").replace(['/', '-'], "_");
    operation["operationId"] = json!(format!("{method}{id}"));
    operation["tags"] = json!([resource.split('/').nth(1)]);
    if path.starts_with("/health/") {
        operation["security"] = json!([]);
    } else {
        operation["responses"]["default"] = json!({"content": content("ErrorBody")});
    }
    for (status, response) in entries(&mut operation["responses"]) {
        if response["description"].as_str().is_none_or(str::is_empty) {
            let status = status.parse::<StatusCode>().ok();
            let reason = status.and_then(|status| status.canonical_reason());
            response["description"] = json!(reason.unwrap_or("Error"));
        }
        for (media_type, body) in response.get_mut("content").into_iter().flat_map(entries) {
            if !matches!(media_type.as_str(), "application/json" | "text/plain") {
                body["schema"]["format"] = json!("binary");
            }
        }
    }
}

/// Gives each variant a named schema that includes the `common` fields, since generators cannot handle `allOf` around
/// `oneOf`.
fn add_union(schemas: &mut Value, name: &str, common: &Value, variants: impl Iterator<Item = Value>) {
    let mut mapping = Map::new();
    let mut shared = common["properties"].clone();
    for mut variant in variants {
        for (field, schema) in entries(&mut shared).filter(|(field, _)| *field != "type") {
            variant["properties"][field] = schema.clone();
        }
        let required = [common, &variant].map(|schema| schema["required"].as_array());
        variant["required"] = required.into_iter().flatten().flatten().cloned().collect();
        let tag = variant["properties"]["type"]["enum"][0].as_str().unwrap_or_default();
        let words = tag.split(['.', '_']).filter_map(|word| word.split_at_checked(1));
        let title = words.map(|(first, rest)| first.to_uppercase() + rest).collect::<String>() + name;
        mapping.insert(tag.to_owned(), json!(reference(&title)));
        schemas[title] = variant;
    }
    schemas[name] = json!({
        "properties": shared,
        "oneOf": mapping.values().map(|target| json!({"$ref": target})).collect::<Value>(),
        "discriminator": {"propertyName": "type", "mapping": mapping},
    });
}

fn event((kind, description, fields): &(&str, &str, &str)) -> Value {
    let mut properties = json!({"type": {"type": "string", "enum": [kind]}});
    for (name, is_integer) in event_types::fields(fields) {
        properties[name] = json!({"type": [if is_integer { "integer" } else { "string" }, "null"]});
        properties[name]["description"] = json!(super::event_fields::description(kind, name));
    }
    json!({"type": "object", "description": description, "properties": properties})
}

/// The `type` of a tagged variant has no doc comment of its own.
fn describe_tags(schema: &mut Value) {
    if let Some(Value::Object(tag)) = schema.pointer_mut("/properties/type") {
        tag.entry("description").or_insert_with(|| json!("Selects the other fields."));
    }
    match schema {
        Value::Object(parts) => parts.values_mut().for_each(describe_tags),
        Value::Array(parts) => parts.iter_mut().for_each(describe_tags),
        _ => {}
    }
}

fn event_stream() -> Value {
    json!({"get": {
        "summary": "Streams events over a WebSocket.",
        "description": "Events come in commit order, filtered by the token's scope, and are retained for 24 hours. \
            Cursors are the same on all nodes: reconnect to any node with the last one, and no event is \
            skipped or repeated. Before the first event there is no cursor, so start over. A browser \
            authenticates by offering the subprotocols `strowger` and `bearer.TOKEN`.\n\n\
            Resume on another node if the connection closes without a code, with 1001 (the node is \
            stopping) or with 1013 (it is behind your cursor). 1008 means that you did not read for 5 \
            s. After 4000 (SW0607, the cursor has expired), reload your lists and use `from=now`. 4001 \
            means that the token was revoked or has expired. The node pings every 5 s; after 30 s of \
            silence, switch nodes. A node serves 256 streams, at most 64 per non-admin token.\n\n\
            `call.ringing` and `call.answered` name the `extension`, and the `agent` signed in there, \
            on every call: direct, queued, transferred, picked up or click-to-dial. Like \
            `call.ended`, they have the call's `from`, `to`, `direction` and `customer`. An extension's \
            phones share one `call.ringing`, and each of its Follow Me numbers has another.\n\n\
            `coalesce` suits a dashboard that only needs to know when to refresh. Under load, events \
            then arrive every 100 ms, with one `agent.state`, `call.arrived`, `call.queued`, \
            `call.offered`, `call.ringing`, `call.answered` and `call.bridged` per batch. Other types \
            are complete.",
        "parameters": [{
            "name": "from", "in": "query", "schema": {"type": "string", "default": "now"},
            "description": "`now`, `0` for the oldest retained event, or the cursor of the last event received.",
        }, {
            "name": "coalesce", "in": "query", "schema": {"type": "boolean", "default": false},
            "description": "Under load, send batches without repeated routine events.",
        }],
        "responses": {"101": {"description": "Each text message is one event.", "content": content("Event")}},
    }})
}

pub fn content(schema: &str) -> Value {
    json!({"application/json": {"schema": {"$ref": reference(schema)}}})
}

pub fn reference(schema: &str) -> String {
    format!("#/components/schemas/{schema}")
}

pub fn entries(object: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    object.as_object_mut().into_iter().flatten()
}
