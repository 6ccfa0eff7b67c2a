//! Generates `api.d.ts` from the OpenAPI document. It contains the schemas that the web pages reference as `api.Name`
//! in their `types.d.ts`, and their dependencies.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value;

use super::bench;

const PAGES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/web");
const REGENERATE: &str = "Regenerate with: STROWGER_RECORD=1 make test ONLY=typescript";

#[tokio::test(flavor = "multi_thread")]
async fn generated_types_are_current() {
    let bench = bench().await;
    let document = bench.get("/v1/openapi.json").await;
    bench.context.stop.cancel();
    let mut pending = Vec::new();
    for page in ["desk", "review"] {
        let text = fs::read_to_string(format!("{PAGES}/{page}/types.d.ts")).expect("readable types.d.ts");
        for rest in text.split("api.").skip(1) {
            pending.push(rest.chars().take_while(char::is_ascii_alphanumeric).collect::<String>());
        }
    }
    let mut types = BTreeMap::new();
    while let Some(name) = pending.pop() {
        let schema = &document["components"]["schemas"][&name];
        assert!(schema.is_object(), "the API has no schema {name}");
        types.entry(name).or_insert_with(|| type_of(schema, &mut pending));
    }
    let mut text = format!("// Generated from /v1/openapi.json. {REGENERATE}\n");
    text.extend(types.iter().map(|(name, body)| format!("\nexport type {name} = {body};\n")));
    let file = format!("{PAGES}/api.d.ts");
    if std::env::var_os("STROWGER_RECORD").is_some() {
        fs::write(&file, &text).expect("the repository is writable");
    }
    let stored = fs::read_to_string(&file).expect("the generated types");
    assert!(stored == text, "{file} is out of date. {REGENERATE}");
}

/// Converts a JSON schema to a TypeScript type. No property is optional, since responses write absent values as `null`.
/// Pages use `Partial` for request bodies.
fn type_of(schema: &Value, referenced: &mut Vec<String>) -> String {
    if let Some((_, name)) = schema["$ref"].as_str().and_then(|path| path.rsplit_once('/')) {
        referenced.push(name.to_owned());
        return name.to_owned();
    }
    for (keyword, operator) in [("enum", " | "), ("oneOf", " | "), ("allOf", " & "), ("type", " | ")] {
        if let Some(parts) = schema[keyword].as_array() {
            let parts = parts.iter().map(|part| match keyword {
                "enum" => part.to_string(),
                "type" => simple_type(part, schema, referenced),
                _ => type_of(part, referenced),
            });
            return parts.collect::<Vec<_>>().join(operator);
        }
    }
    simple_type(&schema["type"], schema, referenced)
}

fn simple_type(name: &Value, schema: &Value, referenced: &mut Vec<String>) -> String {
    let mut nested = |schema| type_of(schema, referenced);
    match (name.as_str().unwrap_or("unknown"), schema["properties"].as_object()) {
        ("integer", _) => "number".to_owned(),
        ("array", _) => format!("Array<{}>", nested(&schema["items"])),
        ("object", None) => format!("Record<string, {}>", nested(&schema["additionalProperties"])),
        ("object", Some(fields)) => {
            let lines = fields.iter().map(|(name, field)| format!("  {name}: {};\n", nested(field)));
            format!("{{\n{}}}", lines.collect::<String>())
        }
        (other, _) => other.to_owned(),
    }
}
