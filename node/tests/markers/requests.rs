//! Builds requests from an operation's declaration, its schemas and the values in `requests.txt`.

use std::fmt;

use serde_json::{Map, Value, json};
use strowger_api::ops::{Content, Operation, percent_encode};

use super::{data_file, expand, statements};

#[derive(Clone, PartialEq)]
pub(crate) struct Request {
    pub method: String,
    pub path: String,
    /// A string is sent as a file.
    pub body: Value,
}

impl Request {
    pub fn new(method: &str, path: &str, body: Value) -> Self {
        Self { method: method.to_owned(), path: path.to_owned(), body }
    }
}

impl fmt::Display for Request {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {} {}", self.method, self.path, self.body)
    }
}

/// The lines of `requests.txt`, with one person's IDs.
pub(crate) struct Values(Vec<(String, Map<String, Value>)>);

impl Values {
    pub fn new(lookup: impl Fn(&str) -> String) -> Self {
        let parse = |line: &str| {
            let (selectors, values) = line.split_once(" = ").expect(line);
            (selectors.to_owned(), serde_json::from_str(&expand(values, &lookup)).expect(line))
        };
        Self(statements(&data_file("requests.txt")).map(parse).collect())
    }

    /// The request templates for an operation: one for each `type` variant of its body, or a single one if it has none.
    pub fn templates(&self, operation: &'static Operation) -> Vec<Template> {
        let template = self.template(operation, operation.command);
        match template.tags.as_slice() {
            [] => vec![template],
            tags => tags.iter().map(|tag| self.template(operation, Some(tag))).collect(),
        }
    }

    fn template(&self, operation: &'static Operation, tag: Option<&str>) -> Template {
        let route = format!("{} {}$", operation.method, operation.path);
        let selects = |selector: &str| match selector.contains('/') {
            true => route.contains(selector),
            false => tag == Some(selector),
        };
        let lines = self.0.iter().filter(|(selectors, _)| selectors.split(", ").any(selects));
        let settings: Map<_, _> = lines.flat_map(|(_, values)| values.clone()).collect();
        let mut template = Template { operation, settings, inputs: Vec::new(), tags: Vec::new(), schemas: Map::new() };
        for (name, ..) in operation.parameters {
            template.add(Location::Path, name, &Value::Null, true);
        }
        for parameter in operation.query.iter().flat_map(|query| query()) {
            let described = json!(parameter);
            template.add(Location::Query, &parameter.name, &described["schema"], described["required"] == true);
        }
        if let Content::Json(schema) = operation.body {
            let mut components = Vec::new();
            let schema = schema(&mut components);
            template.schemas.extend(components.into_iter().map(|(name, schema)| (name, json!(schema))));
            template.add_body(&schema, tag);
        }
        template
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Location {
    Path,
    Query,
    Body,
}

struct Input {
    location: Location,
    name: String,
    values: Vec<Value>,
    is_required: bool,
}

pub(crate) struct Template {
    pub operation: &'static Operation,
    settings: Map<String, Value>,
    inputs: Vec<Input>,
    /// The variants of the body, if none was selected.
    tags: Vec<String>,
    schemas: Map<String, Value>,
}

impl Template {
    pub fn setting(&self, name: &str) -> &Value {
        self.settings.get(name).unwrap_or(&Value::Null)
    }

    /// The request with only the required inputs.
    pub fn minimal(&self) -> Request {
        self.request(None)
    }

    /// The minimal request, plus one request for each additional value of each input.
    pub fn requests(&self) -> Vec<Request> {
        let variants = self.inputs.iter().flat_map(|input| {
            input
                .values
                .iter()
                .skip(usize::from(input.is_required))
                .map(move |value| self.request(Some((input, value))))
        });
        [self.minimal()].into_iter().chain(variants).collect()
    }

    /// The minimal request with one input at a time taken from another person's template.
    pub fn mixed_with(&self, other: &Self, is_skipped: impl Fn(&str) -> bool) -> Vec<Request> {
        let pairs = self.inputs.iter().zip(&other.inputs).filter(|(input, _)| !is_skipped(&input.name));
        let mixed = pairs.flat_map(|(input, other)| {
            let foreign = other.values.iter().filter(|value| !input.values.contains(value));
            foreign.map(move |value| self.request(Some((input, value))))
        });
        mixed.collect()
    }

    fn request(&self, variant: Option<(&Input, &Value)>) -> Request {
        let body = self.settings.get("$body").cloned().unwrap_or(json!({}));
        let mut request = Request::new(self.operation.method, self.operation.path, body);
        for input in &self.inputs {
            let value = match variant {
                Some((varied, value)) if std::ptr::eq(varied, input) => value,
                _ if input.is_required => &input.values[0],
                _ => continue,
            };
            let text = percent_encode(&value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            let (name, path) = (&input.name, &request.path);
            match input.location {
                // A value that contains a slash spans the next path parameter too; that parameter's own value is then
                // empty.
                Location::Path => {
                    request.path =
                        path.replace(&format!("{{{name}}}"), &text.replace("%2F", "/")).trim_end_matches('/').to_owned()
                }
                Location::Query => {
                    request.path = format!("{path}{}{name}={text}", if path.contains('?') { '&' } else { '?' })
                }
                Location::Body => request.body[name] = value.clone(),
            }
        }
        request
    }

    fn resolve<'a>(&'a self, schema: &'a Value) -> &'a Value {
        let name = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next());
        name.and_then(|name| self.schemas.get(name)).unwrap_or(schema)
    }

    fn add_body(&mut self, schema: &Value, tag: Option<&str>) {
        let schema = self.resolve(schema).clone();
        for part in items(&schema["allOf"]) {
            self.add_body(part, tag);
        }
        for variant in items(&schema["oneOf"]) {
            let variant_tag = variant["properties"]["type"]["enum"][0].as_str();
            if tag.is_none() {
                self.tags.extend(variant_tag.map(str::to_owned));
            } else if variant_tag == tag {
                self.add_body(variant, tag);
            }
        }
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            self.add(Location::Body, name, property, items(&schema["required"]).any(|value| value == name));
        }
    }

    fn add(&mut self, location: Location, name: &str, schema: &Value, is_required: bool) {
        let is_required = is_required || items(self.setting("$with")).any(|value| value == name);
        let schema = self.resolve(schema);
        let in_path = self.settings.get(&format!("{{{name}}}")).filter(|_| location == Location::Path);
        let values = match in_path.unwrap_or(self.setting(name)) {
            Value::String(text) => text.split('|').map(Value::from).collect(),
            Value::Null if schema["enum"].is_array() => items(&schema["enum"]).cloned().collect(),
            Value::Null if !is_required => return,
            Value::Null => vec![match schema["type"].as_str() {
                Some("integer" | "number") => json!(1),
                Some("boolean") => json!(true),
                Some("array") => json!([]),
                Some("object") => json!({}),
                _ => json!("x"),
            }],
            value => vec![value.clone()],
        };
        self.inputs.push(Input { location, name: name.to_owned(), values, is_required });
    }
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
