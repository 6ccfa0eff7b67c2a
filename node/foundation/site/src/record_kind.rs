//! Converts record kinds to their API representation.

use strowger_api as api;
use strowger_model::crm::{FieldSpec, FieldType};
use strowger_model::site::Site;

pub fn kind(name: &str, title: &str, fields: &[FieldSpec]) -> api::Kind {
    let field = |field: &FieldSpec| {
        let mut shown = api::KindField {
            name: field.name.clone(),
            title: field.title.clone(),
            form: field.form.as_str().to_owned(),
            choices: Vec::new(),
            link: None,
            key: field.key,
            ask: Some(field.ask.clone()).filter(|ask| !ask.is_empty()),
        };
        if let FieldType::Choice(words) = &field.form {
            shown.choices.clone_from(words);
        }
        if let FieldType::Link(kind) = &field.form {
            shown.link = Some(kind.to_string());
        }
        shown
    };
    api::Kind { name: name.to_owned(), title: title.to_owned(), fields: fields.iter().map(field).collect() }
}

pub fn customer_kind(site: &Site) -> api::Kind {
    kind("customer", "Customer", &site.records.customer_fields)
}
