//! Generated summaries: reading and correcting them.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::command::Command;
use strowger_model::ids::{CallId, InteractionId};
use strowger_model::quality::Contact;
use strowger_model::transcript::summary::{SUMMARY_BYTES, SummaryChange, SummaryRow};
use strowger_platform::masking::HIDDEN;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::security::principal::set_audit_target;
use strowger_service::view::quality::summary::summary;

use crate::api::conversation::messages::author;

fn find(reader: &Reader, id: &str) -> Result<(Contact, api::ContactSummary), ApiError> {
    let number = id.parse().map(|id: CallId| id.0).or_else(|_| id.parse().map(|id: InteractionId| id.0));
    let row = number.ok().and_then(|number| reader.row_by_key::<SummaryRow>(&number.to_be_bytes()));
    row.and_then(|row| Some((row.contact, summary(row)?)))
        .ok_or_else(|| ApiError::not_found(format!("summary of {id}")))
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::ContactSummary>, ApiError> {
    // An agent who may read a colleague's conversation may read its summary, and that is audited in the same way.
    let reader = match id.parse::<InteractionId>() {
        Ok(_) => reader.open_conversation(&id).await?.0,
        Err(_) => reader,
    };
    Ok(Json(find(&reader, &id)?.1))
}

pub async fn correct(
    reader: Reader,
    Path(id): Path<String>,
    Body(correction): Body<api::SummaryCorrection>,
) -> Result<Json<api::ContactSummary>, ApiError> {
    let (contact, current) = find(&reader, &id)?;
    if current.text == HIDDEN {
        return Err(reader.forbid("may not correct a summary that is masked for it"));
    }
    let (by, text) = (author(&reader), correction.text.trim().to_owned());
    if !(1..=SUMMARY_BYTES).contains(&text.len()) || text.contains(|c: char| c.is_control() && c != '\n') {
        let what = format!("the summary is empty, exceeds {SUMMARY_BYTES} bytes, or has control characters");
        return Err(ApiError::bad_request(what, "give a few sentences in `text`"));
    }
    set_audit_target(&id);
    reader.commit(&Command::Summary(contact, SummaryChange::Corrected { by: by.clone(), text: text.clone() })).await?;
    Ok(Json(api::ContactSummary { text, corrected_by: Some(by), outdated: false, ..current }))
}
