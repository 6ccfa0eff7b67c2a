//! Selects an object from a list by its name, and parses ids.

use std::str::FromStr;

use axum::Json;

use crate::error::ApiError;

pub type JsonResult<T> = Result<Json<T>, ApiError>;

/// Finds the item whose `key` equals `name`.
pub fn find_by_name<T>(mut list: Vec<T>, kind: &str, name: &str, key: impl Fn(&T) -> &str) -> JsonResult<T> {
    match list.iter().position(|item| key(item) == name) {
        Some(index) => Ok(Json(list.swap_remove(index))),
        None => Err(ApiError::unknown_name(kind, name, list.iter().map(&key))),
    }
}

/// Parses an id from a request. A malformed one is reported like an unknown one.
pub fn parse_id<T: FromStr>(kind: &str, text: &str) -> Result<T, ApiError> {
    text.parse().map_err(|_| ApiError::not_found(format!("{kind} {text}")))
}
