//! Queues and their current state.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_service::name_lookup::{JsonResult, find_by_name};
use strowger_service::reader::Reader;

pub async fn queues(reader: Reader) -> Json<Vec<api::Queue>> {
    Json(reader.queues())
}

pub async fn queue(reader: Reader, Path(name): Path<String>) -> JsonResult<api::Queue> {
    find_by_name(reader.queues(), "queue", &name, |queue| &queue.name)
}
