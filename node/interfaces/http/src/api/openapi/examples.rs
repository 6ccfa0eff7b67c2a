//! Adds examples to each operation: a `curl` command, and its request and response bodies. They are derived from the
//! schemas, so they cannot go stale, and show the format rather than a real case.

use serde_json::{Map, Value, json};

use super::postprocess::entries;

const JSON: &str = "application/json";
/// Deeper arrays are left empty, which ends the recursion and keeps the examples short.
const DEPTH_MAX: usize = 3;

pub fn add_examples(document: &mut Value) {
    let schemas = document["components"]["schemas"].clone();
    for (path, methods) in entries(&mut document["paths"]) {
        for (method, operation) in entries(methods) {
            let mut url = path.clone();
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            for parameter in parameters.filter(|parameter| parameter["required"] == true) {
                let name = parameter["name"].as_str().unwrap_or_default();
                let variable = format!("${}", name.to_uppercase());
                url = match parameter["in"] == "path" {
                    true => url.replace(&format!("{{{name}}}"), &variable),
                    false => format!("{url}{}{name}={variable}", if url.contains('?') { '&' } else { '?' }),
                };
            }
            let mut command =
                format!("curl -X {} -H \"Authorization: Bearer $TOKEN\" \"$API{url}\"", method.to_uppercase());
            if let Some(content) = operation.pointer_mut("/requestBody/content") {
                command += &add_example(content, &schemas)
                    .map_or(" --data-binary @FILE".to_owned(), |body| format!(" --json '{body}'"));
            }
            if let Some(content) = operation.pointer_mut("/responses/200/content") {
                add_example(content, &schemas);
            }
            operation["x-codeSamples"] = json!([{"lang": "Shell", "label": "curl", "source": command}]);
        }
    }
}

fn add_example(content: &mut Value, schemas: &Value) -> Option<Value> {
    let media = content.get_mut(JSON)?;
    media["example"] = example("", &media["schema"], schemas, 0);
    Some(media["example"].clone())
}

fn example(name: &str, schema: &Value, schemas: &Value, depth: usize) -> Value {
    let nested = |schema| example(name, schema, schemas, depth);
    let list = |key: &str| schema[key].as_array().into_iter().flatten();
    if let Some(target) = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next()) {
        return nested(&schemas[target]);
    }
    if let Some(value) = list("enum").next() {
        return value.clone();
    }
    if let Some(variant) = list("oneOf").find(|variant| variant["type"] != "null") {
        return nested(variant);
    }
    if schema.get("allOf").is_some() {
        let fields = list("allOf").filter_map(|part| nested(part).as_object().cloned());
        return Value::Object(fields.flatten().collect());
    }
    match schema["type"].as_str().or(schema["type"][0].as_str()) {
        Some("string") => json!(text(name)),
        Some("integer" | "number") if name.ends_with("_ms") => json!(30_000),
        Some("integer" | "number") => json!(1),
        Some("boolean") => json!(false),
        Some("array") if depth >= DEPTH_MAX => json!([]),
        Some("array") => match schema.get("prefixItems") {
            Some(_) => list("prefixItems").map(nested).collect(),
            None => json!([example(name.strip_suffix('s').unwrap_or(name), &schema["items"], schemas, depth + 1)]),
        },
        _ => {
            let properties = schema["properties"].as_object().into_iter().flatten();
            let is_optional = list("required").next().is_none();
            let shown = properties.filter(|(field, _)| match is_optional {
                true => depth == 0 && text(field) != "example",
                false => list("required").any(|required| required == *field),
            });
            let fields = shown.map(|(field, schema)| (field.clone(), example(field, schema, schemas, depth + 1)));
            Value::Object(Map::from_iter(fields))
        }
    }
}

fn text(name: &str) -> &'static str {
    match name {
        "agent" | "owner" => "ann",
        "call" => "call_000000001A000",
        "campaign" => "renewals",
        "case" => "case_000000001B000",
        "client" => "acme",
        "customer" => "C-4711",
        "email" | "address" => "anna@example.com",
        "extension" => "1001",
        "name" => "Anna Meyer",
        "note" | "text" | "reason" => "Asked about the delivery date.",
        "number" | "from" | "to" => "+493023125100",
        "queue" => "main",
        "trunk" => "carrier",
        _ if name == "at" || name.ends_with("_at") => "2027-01-05T09:30:00.000Z",
        _ => "example",
    }
}
