//! Converts record kinds to their API representation.

use strowger_api as api;
use strowger_model::crm::{FieldSpec, FieldType};
use strowger_model::site::Site;

pub fn to_api_kind(name: &str, title: &str, fields: &[FieldSpec]) -> api::Kind {
    let field = |field: &FieldSpec| {
        let mut api_field = api::KindField {
            name: field.name.clone(),
            title: field.title.clone(),
            value_type: field.field_type.as_str().to_owned(),
            choices: Vec::new(),
            link: None,
            key: field.key,
            question: Some(field.ask.clone()).filter(|question| !question.is_empty()),
        };
        if let FieldType::Choice(choices) = &field.field_type {
            api_field.choices.clone_from(choices);
        }
        if let FieldType::Link(kind) = &field.field_type {
            api_field.link = Some(kind.to_string());
        }
        api_field
    };
    api::Kind { name: name.to_owned(), title: title.to_owned(), fields: fields.iter().map(field).collect() }
}

pub fn customer_kind(site: &Site) -> api::Kind {
    to_api_kind("customer", "Customer", &site.records.customer_fields)
}
