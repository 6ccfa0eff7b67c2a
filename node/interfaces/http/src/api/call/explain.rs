//! A one-sentence explanation of how a call ended and why.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Reader;
use strowger_service::view;

pub async fn explain_call(reader: Reader, Path(id): Path<String>) -> Result<Json<api::CallExplanation>, ApiError> {
    let summary = match id.starts_with("int_") {
        true => view::conversation::routing_summary(&reader.conversation(&reader.find(&id)?)),
        false => reader.call_summary(&id)?,
    };
    Ok(Json(api::CallExplanation { summary }))
}

pub async fn routing_decisions(reader: Reader, Path(id): Path<String>) -> JsonResult<Vec<api::Explanation>> {
    reader.blocking(move |reader| reader.explanations(&id)).await?.map(Json)
}
