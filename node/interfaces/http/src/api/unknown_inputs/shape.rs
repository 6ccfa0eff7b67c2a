//! The field names that a request body's schema allows. Serde cannot report unknown fields inside flattened structs and
//! tagged enums.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use serde_json::{Value, json};
use strowger_api::ops::{Components, SchemaFn};

use super::member_path;

/// The fields of an object, or of each object in an array. The default allows anything.
#[derive(Default)]
pub struct Shape {
    /// The declared fields; `None` if the schema declares none.
    fields: Option<BTreeMap<String, Shape>>,
    /// The additional fields of each tagged variant, keyed by the value of `type`.
    variants: BTreeMap<String, Shape>,
    /// The shape of the values, if the object is a map.
    values: Option<Box<Shape>>,
}

impl Shape {
    pub fn from_schema(schema: SchemaFn) -> Self {
        let (mut shape, mut components) = (Self::default(), Components::new());
        let root = schema(&mut components);
        shape.add(&root, &json!(BTreeMap::from_iter(components)), &[]);
        shape
    }

    pub fn empty_object() -> Self {
        Self { fields: Some(BTreeMap::new()), ..Self::default() }
    }

    pub fn declares(&self, name: &str) -> bool {
        self.field(name).is_some()
    }

    /// Reports the path and name of each unknown field. Values stay unparsed, since they may be whole files.
    pub fn find_unknown(&self, json: &str, path: &str, report: &mut dyn FnMut(&str, &str)) {
        if self.allows_anything() {
            return;
        }
        if !json.starts_with('[') {
            return self.check_object(json, path, report);
        }
        for item in serde_json::from_str::<Vec<&RawValue>>(json).unwrap_or_default() {
            self.check_object(item.get(), path, report);
        }
    }

    fn check_object(&self, json: &str, path: &str, report: &mut dyn FnMut(&str, &str)) {
        let object: BTreeMap<String, &RawValue> = serde_json::from_str(json).unwrap_or_default();
        let tag = object.get("type").and_then(|tag| serde_json::from_str::<String>(tag.get()).ok());
        let variant = tag.and_then(|tag| self.variants.get(&tag));
        if variant.is_none() && !self.variants.is_empty() {
            // The `type` is missing or unknown, which the handler will reject.
            return;
        }
        for (name, value) in &object {
            match variant.and_then(|shape| shape.field(name)).or_else(|| self.field(name)) {
                Some(shape) if shape.allows_anything() => {}
                Some(shape) => shape.find_unknown(value.get(), &member_path(path, name), report),
                None => report(path, name),
            }
        }
    }

    fn field(&self, name: &str) -> Option<&Self> {
        let declared = self.fields.as_ref().and_then(|fields| fields.get(name));
        declared.or(self.values.as_deref())
    }

    fn allows_anything(&self) -> bool {
        self.fields.is_none() && self.variants.is_empty() && self.values.as_deref().is_none_or(Self::allows_anything)
    }

    /// Merges a schema into this shape. `parents` are the references followed so far, so that a recursive schema is
    /// expanded only once.
    fn add(&mut self, schema: &Value, components: &Value, parents: &[&str]) {
        let reference = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next());
        if let Some(name) = reference.filter(|name| !parents.contains(name)) {
            self.add(&components[name], components, &[parents, &[name]].concat());
        }
        for part in items(&schema["allOf"]).chain(schema.get("items")) {
            self.add(part, components, parents);
        }
        for part in items(&schema["oneOf"]).chain(items(&schema["anyOf"])) {
            let tag = items(&part["allOf"])
                .chain([part])
                .find_map(|value| value.pointer("/properties/type/enum/0")?.as_str());
            match tag {
                Some(tag) => self.variants.entry(tag.to_owned()).or_default().add(part, components, parents),
                None => self.add(part, components, parents),
            }
        }
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let fields = self.fields.get_or_insert_default();
            fields.entry(name.clone()).or_default().add(field, components, parents);
        }
        if let Some(values) = schema.get("additionalProperties").filter(|value| value.as_bool() != Some(false)) {
            self.values.get_or_insert_default().add(values, components, parents);
        }
    }
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
