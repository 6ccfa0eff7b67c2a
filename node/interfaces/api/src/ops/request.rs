//! A client's request for a declared operation, independent of the HTTP library.

use std::fmt::{self, Display};
use std::marker::PhantomData;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::QueryFn;

/// A request whose response is an `R`, and whose body is a `B`. It is displayed as its path and query.
#[derive(Clone, Debug)]
#[must_use]
pub struct Request<R = Value, B = ()> {
    method: &'static str,
    target: String,
    declared: &'static [QueryFn],
    types: PhantomData<fn(B) -> R>,
}

impl<R, B> Request<R, B> {
    pub(super) fn new(method: &'static str, target: String, declared: &'static [QueryFn]) -> Self {
        Self { method, target, declared, types: PhantomData }
    }

    /// The HTTP method.
    pub fn method(&self) -> &'static str {
        self.method
    }

    /// The path and query.
    pub fn target(&self) -> &str {
        &self.target
    }

    /// Adds a query parameter. Debug builds panic unless the operation declares it.
    pub fn param(mut self, name: &str, value: impl Display) -> Self {
        append(&mut self.target, self.declared, name, Some(&value.to_string()));
        self
    }

    /// Adds those query parameters that have a value.
    pub fn params(mut self, params: &[(&str, Option<String>)]) -> Self {
        for (name, value) in params {
            append(&mut self.target, self.declared, name, value.as_deref());
        }
        self
    }

    /// Leaves the response as JSON, for output that must include fields that this build does not know.
    pub fn json(self) -> Request<Value, B> {
        self.cast()
    }

    /// Overrides the declared types, to decode only part of a response or to store requests of several operations.
    pub fn cast<T, U>(self) -> Request<T, U> {
        Request::new(self.method, self.target, self.declared)
    }
}

impl<T, B> Request<Vec<T>, B> {
    /// As [`Self::json`], for each item of a list.
    pub fn json_items(self) -> Request<Vec<Value>, B> {
        self.cast()
    }
}

impl<R, B> PartialEq for Request<R, B> {
    fn eq(&self, other: &Self) -> bool {
        (self.method, &self.target) == (other.method, &other.target)
    }
}

impl<R, B> Eq for Request<R, B> {}

impl<R, B> Display for Request<R, B> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.target)
    }
}

fn append(target: &mut String, declared: &[QueryFn], name: &str, value: Option<&str>) {
    // Every operation accepts `numbers`, which masks the response.
    debug_assert!(
        name == "numbers" || declared.iter().flat_map(|query| query()).any(|parameter| parameter.name == name),
        "{target} has no parameter {name}"
    );
    if let Some(value) = value {
        let separator = if target.contains('?') { "&" } else { "?" };
        target.extend([separator, name, "=", &percent_encode(value)]);
    }
}

/// Escapes a path segment or query value.
pub fn percent_encode(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Reverses [`percent_encode`]; `None` unless the result is UTF-8.
pub fn percent_decode(bytes: &[u8]) -> Option<String> {
    String::from_utf8(percent_encoding::percent_decode(bytes).collect()).ok()
}
