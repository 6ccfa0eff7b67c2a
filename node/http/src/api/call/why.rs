//! The story of a call in one sentence: its end, and why it came to that.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_service::error::Refused;
use strowger_service::named::One;
use strowger_service::reader::Reader;
use strowger_service::view;

pub async fn sentence(
    reader: Reader,
    Path(id): Path<String>,
) -> Result<Json<api::Sentence>, Refused> {
    let sentence = match id.starts_with("int_") {
        true => view::conversation::sentence(&reader.conversation(&reader.find(&id)?)),
        false => reader.call_summary(&id)?,
    };
    Ok(Json(api::Sentence { sentence }))
}

pub async fn why(reader: Reader, Path(id): Path<String>) -> One<Vec<api::Explanation>> {
    reader
        .blocking(move |reader| reader.explanations(&id))
        .await?
        .map(Json)
}
