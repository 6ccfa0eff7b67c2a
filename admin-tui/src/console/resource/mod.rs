//! Generic views and actions, derived from the API's operation declarations.
//!
//! [`catalogue`] relates lists to their actions, [`listing`] pages through the open list, and [`invocation`] turns an
//! action into a form and a request. `views::resource` renders them, and `action::resource` drives them.

pub mod catalogue;
pub mod invocation;
pub mod labels;
pub mod listing;
pub mod permissions;
pub mod rows;
pub mod schema;

use serde_json::{Map, Value};

/// An operation's inputs by name, whether they go into its path, query or body.
pub type Arguments = Map<String, Value>;

/// A value as it appears in a URL.
pub fn plain_text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(plain_text).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
