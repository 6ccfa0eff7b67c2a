//! Required customer fields that are missing in wrap-up, or were skipped.

use strowger_api as api;
use strowger_model::crm::field::find_spec;
use strowger_model::desktop::notes::WrapUpSummary;
use strowger_model::desktop::session::LastCall;
use strowger_model::site::Site;

use crate::view::crm::segmentation::choices;

pub(super) fn missing(site: &Site, last: Option<&LastCall>) -> Vec<api::RequiredField> {
    let Some(last) = last else {
        return Vec::new();
    };
    let field = |name: &String| {
        let spec = find_spec(&site.records.customer_fields, name);
        api::RequiredField {
            name: name.clone(),
            title: spec.map_or(name, |spec| &spec.title).clone(),
            choices: choices(spec),
            editable: last.customer.is_some() && spec.is_some_and(|spec| spec.key),
        }
    };
    last.missing_fields.iter().map(field).collect()
}

pub(super) fn skipped(summary: &WrapUpSummary) -> Vec<api::SkippedFields> {
    summary
        .skipped_fields
        .iter()
        .map(|fields| api::SkippedFields {
            agent: fields.agent.to_string(),
            fields: fields.fields.clone(),
            reason: fields.reason.as_str().to_owned(),
        })
        .collect()
}
