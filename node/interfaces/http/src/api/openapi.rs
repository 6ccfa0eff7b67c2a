//! The OpenAPI 3.1 document, derived from the declared operations.

mod enums;
mod event_fields;
mod examples;
mod postprocess;

use axum::Json;
use axum::http::StatusCode;
use serde_json::{Value, json};
use strowger_api::ops::{self, Class, Components, Content, Flag, Operation};

use super::paging::Paging;

pub async fn document() -> Json<Value> {
    Json(postprocess::complete(derive()))
}

fn derive() -> Value {
    let mut document = ops::openapi_header();
    let mut components = Components::new();
    for operation in ops::all().filter(|operation| !operation.flags.contains(&Flag::Unlisted)) {
        let (path, method) = (operation.standard_path(), operation.method.to_lowercase());
        let entry = describe(operation, &mut components);
        if path != operation.path {
            let old = &mut document["paths"][operation.path][&method];
            old.clone_from(&entry);
            old["deprecated"] = json!(true);
            old["description"] = json!(format!("Use `{} {path}`.", operation.method));
        }
        document["paths"][path][method] = entry;
    }
    for (name, schema) in std::collections::BTreeMap::from_iter(components) {
        document["components"]["schemas"][name] = json!(schema);
    }
    document
}

fn describe(operation: &Operation, components: &mut Components) -> Value {
    let lines: Vec<&str> = operation.doc.iter().map(|line| line.trim()).collect();
    let doc = lines.join("\n");
    let mut entry = match doc.split_once("\n\n") {
        Some((summary, description)) => json!({"summary": summary, "description": description}),
        None => json!({"summary": doc}),
    };
    let mut parameters = Vec::new();
    for (name, schema, description) in operation.parameters {
        let mut parameter = json!({"name": name, "in": "path", "required": true, "schema": schema(components)});
        if !description.is_empty() {
            parameter["description"] = json!(description);
        }
        parameters.push(parameter);
    }
    let query = operation.query.iter().flat_map(|query| query());
    parameters.extend(query.map(|parameter| json!(parameter)));
    let paging = Paging::of(operation);
    if let Some(paging) = paging {
        let standard = [
            ("cursor", "string", "The position in the list, from the previous page's `Link` header."),
            ("limit", "integer", "The page size."),
        ];
        for (name, kind, description) in standard {
            if parameters.iter().all(|known| known["name"] != name) && (name == "cursor" || paging.takes_limit()) {
                parameters
                    .push(json!({"name": name, "in": "query", "schema": {"type": kind}, "description": description}));
            }
        }
    }
    parameters.extend(operation.takes_idempotency_key().then(idempotency_key));
    if !parameters.is_empty() {
        entry["parameters"] = json!(parameters);
    }
    if let Some(content) = content(operation.body, components) {
        entry["requestBody"] = json!({"content": content, "required": true});
    }
    let responses = &mut entry["responses"];
    responses["200"] = match operation.response {
        Content::File(_, description) => json!({"description": description}),
        Content::Unspecified | Content::Json(_) | Content::List(_) => json!({}),
    };
    if let Some(content) = content(operation.response, components) {
        responses["200"]["content"] = content;
    }
    if paging.is_some() {
        responses["200"]["headers"]["Link"] =
            json!({"description": "`<PATH>; rel=\"next\"`, unless the list has ended.", "schema": {"type": "string"}});
    }
    for &status in operation.errors {
        // A failed probe reports its checks, not an error.
        let is_report = operation.class == Class::Probe && status == StatusCode::SERVICE_UNAVAILABLE;
        responses[status.to_string()] = match is_report {
            true => json!({}),
            false => json!({"content": postprocess::content("ErrorBody")}),
        };
    }
    if operation.class == Class::Login {
        entry["security"] = json!([{}]);
    }
    entry
}

fn idempotency_key() -> Value {
    json!({
        "name": "Idempotency-Key", "in": "header", "required": false,
        "schema": {"type": "string", "minLength": 1, "maxLength": strowger_api::IDEMPOTENCY_KEY_BYTES},
        "description": "A unique value, such as a UUID. For 24 hours, a retry on any node returns the first response, \
            with `Idempotent-Replayed: true`. The same key with another request returns 422.",
    })
}

fn content(content: Content, components: &mut Components) -> Option<Value> {
    const JSON: &str = "application/json";
    let (media_type, schema) = match content {
        Content::Unspecified | Content::File("", _) => return None,
        Content::File(media_type, _) => (media_type, json!({"type": "string"})),
        Content::Json(schema) => (JSON, schema(components)),
        Content::List(item) => (JSON, json!({"type": "array", "items": item(components)})),
    };
    Some(json!({media_type: {"schema": schema}}))
}

#[cfg(test)]
mod tests {
    use strowger_model::security::access::Role;

    use super::*;
    use crate::api::pages;
    use strowger_api::ops::Grant;
    use strowger_service::security::permissions::{self, Permissions};

    /// Collects the command types that a schema describes.
    fn collect_types(schema: &Value, found: &mut Vec<String>) {
        let tag = schema.pointer("/properties/type/enum/0");
        found.extend(tag.and_then(Value::as_str).map(str::to_owned));
        match schema {
            Value::Object(parts) => parts.values().for_each(|part| collect_types(part, found)),
            Value::Array(parts) => parts.iter().for_each(|part| collect_types(part, found)),
            _ => {}
        }
    }

    /// The conversation command types. They are authorised through their shared route, not individually.
    fn conversation_commands(document: &Value) -> Vec<String> {
        let mut found = Vec::new();
        collect_types(&document["components"]["schemas"]["ConversationCommand"], &mut found);
        found
    }

    #[test]
    fn every_command_declares_its_roles() {
        let document = derive();
        let mut commands = Vec::new();
        collect_types(&document["components"]["schemas"], &mut commands);
        assert!(commands.len() > 10, "{commands:?}");
        commands.retain(|command| permissions::for_command(command).is_none());
        commands.retain(|command| !conversation_commands(&document).contains(command));
        assert!(commands.is_empty(), "add to COMMANDS: {commands:?}");
    }

    #[test]
    fn agents_may_send_every_command_used_by_the_web_ui() {
        let document = derive();
        let mut known = Vec::new();
        collect_types(&document["components"]["schemas"], &mut known);
        let agent = Role::Agent;
        let mut sent = 0;
        let mut violations = Vec::new();
        let markers = ["type: '", "needs: '", "Command('", "release('"];
        for file in pages::FILES {
            let uses = markers.iter().flat_map(|marker| file.text.split(*marker).skip(1));
            for rest in uses {
                let command = rest.split('\'').next().unwrap_or_default();
                // These are not commands, but the types of an input field, an autosave and a blob.
                if matches!(command, "date" | "draft") || command.contains('/') {
                    continue;
                }
                let operation = if conversation_commands(&document).iter().any(|name| name == command) {
                    permissions::for_request("POST", "/v1/interactions/{id}/commands").next()
                } else {
                    permissions::for_command(command)
                };
                let is_permitted = operation.is_some_and(|operation| operation.grant(agent) != Grant::No);
                if !is_permitted || !known.iter().any(|name| name == command) {
                    violations.push(format!("{}: {command}", file.name));
                }
                sent += 1;
            }
        }
        assert!(sent > 10, "only {sent} commands found");
        assert!(violations.is_empty(), "unknown, or not for agents: {violations:?}");
    }

    #[test]
    fn every_property_is_described_and_every_operation_has_an_example() {
        fn collect_undescribed(schema: &Value, found: &mut Vec<String>) {
            for (name, property) in schema["properties"].as_object().into_iter().flatten() {
                let mut parts = property["oneOf"].as_array().into_iter().flatten().chain([property]);
                found.extend((!parts.any(|part| part["description"].is_string())).then(|| name.clone()));
            }
            let parts = schema.as_object().into_iter().flat_map(|parts| parts.values());
            parts.chain(schema.as_array().into_iter().flatten()).for_each(|part| collect_undescribed(part, found));
        }
        let (document, mut undescribed) = (postprocess::complete(derive()), Vec::new());
        collect_undescribed(&document["components"], &mut undescribed);
        assert_eq!(undescribed, [""; 0], "add a doc comment, or a line to event_fields.txt");
        let command = &document["paths"]["/v1/calls/{id}/record"]["post"]["x-codeSamples"][0]["source"];
        let expected =
            r#"curl -X POST -H "Authorization: Bearer $TOKEN" "$API/v1/calls/$ID/record" --json '{"on":false}'"#;
        assert_eq!(command, expected);
    }

    /// Any other media type would need a new override in integrators' generator configurations.
    #[test]
    fn responses_use_only_released_media_types() {
        let released = ["application/json", "application/octet-stream", "application/zip", "audio/wav"];
        let document = derive();
        for (path, item) in document["paths"].as_object().expect("paths") {
            let content = item["get"]["responses"]["200"]["content"].as_object();
            for (name, _) in content.into_iter().flatten() {
                assert!(name.starts_with("text/") || released.contains(&name.as_str()), "{path}: {name}");
            }
        }
    }

    #[test]
    fn document_covers_the_main_paths_and_schemas() {
        let text = derive().to_string();
        let expected = [
            "/v1/nodes",
            "/v1/commands",
            "/v1/site/rollback",
            "SiteChange",
            "/v1/extensions/import",
            "\"Cdr\"",
            "/v1/customers/import",
            "\"CustomerCard\"",
            "\"no_new_calls\"",
        ];
        for name in expected {
            assert!(text.contains(name), "{name}");
        }
    }
}
