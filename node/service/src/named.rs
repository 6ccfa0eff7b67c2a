//! Selects an object from a list by its name.

use axum::Json;

use crate::error::Refused;

/// A JSON response, or an error.
pub type One<T> = Result<Json<T>, Refused>;

/// The thing of this name in a list of its kind, where `key` says what each is called.
pub fn one<T>(mut list: Vec<T>, kind: &str, name: &str, key: impl Fn(&T) -> &str) -> One<T> {
    match list.iter().position(|one| key(one) == name) {
        Some(place) => Ok(Json(list.swap_remove(place))),
        None => Err(Refused::unknown(kind, name, list.iter().map(&key))),
    }
}
