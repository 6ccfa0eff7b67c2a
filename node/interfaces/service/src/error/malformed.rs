//! Rewords the errors of serde and axum about malformed input, and finds the parameter or field that they concern.

use serde_json::Value;

use super::ApiError;

const NEXT: &str = "see /v1/openapi.json";
/// Bounds the search for a faulty field, which parses the body once per candidate.
const CANDIDATES_MAX: usize = 16;

/// Returns the error for a body, if any.
pub(super) type Parse<'a> = &'a dyn Fn(&[u8]) -> Option<String>;

/// The error for one of axum's rejections.
pub(super) fn rejection(text: &str) -> ApiError {
    let (kind, detail) = text.split_once(": ").unwrap_or(("", text));
    if kind.contains("query string") {
        let (path, problem) = split(detail);
        describe("query", path, problem)
    } else if kind.contains("Invalid URL") {
        ApiError::bad_request("a path parameter has the wrong format", NEXT)
    } else if kind.contains("as JSON") {
        ApiError(ApiError::bad_request(format!("the body is not valid JSON: {detail}"), NEXT).0.at("body"))
    } else if kind.contains("buffer") {
        ApiError::bad_request("the body is too large or incomplete", "see the limits in /v1/openapi.json")
    } else {
        ApiError::bad_request(text, NEXT)
    }
}

/// The error for valid JSON of the wrong shape.
pub(super) fn body(text: &str, json: &[u8], parse: Parse<'_>) -> ApiError {
    let (path, problem) = split(text.split_once(": ").map_or(text, |(_, detail)| detail));
    let found = path.is_empty().then(|| find_field(problem, json, parse)).flatten();
    describe("body", found.as_deref().unwrap_or(path), problem)
}

/// Splits `PATH: PROBLEM at line 1 column 9`. A problem starts with words, whereas a path has no spaces.
fn split(detail: &str) -> (&str, &str) {
    let detail = detail.rsplit_once(" at line ").map_or(detail, |(start, _)| start);
    let (path, problem) = detail.split_once(": ").filter(|(path, _)| !path.contains(' ')).unwrap_or(("", detail));
    (path.trim_matches('.'), problem)
}

/// Serde loses the path inside tagged and flattened types. The faulty field has the value that the error quotes, and
/// the error goes away with it.
fn find_field(problem: &str, json: &[u8], parse: Parse<'_>) -> Option<String> {
    let Value::Object(object) = serde_json::from_slice(json).ok()? else { return None };
    let candidates = object.iter().filter(|(_, value)| is_quoted(value, problem)).take(CANDIDATES_MAX);
    candidates.map(|(name, _)| name.clone()).find(|name| {
        let mut rest = object.clone();
        rest.remove(name);
        parse(Value::Object(rest).to_string().as_bytes()).is_none_or(|error| !error.contains(problem))
    })
}

fn is_quoted(value: &Value, problem: &str) -> bool {
    match value {
        Value::Null => problem.contains(": null"),
        Value::String(text) => {
            problem.contains(&format!("string {text:?}")) || problem.contains(&format!("variant `{text}`"))
        }
        Value::Array(items) => problem.contains(": sequence") || items.iter().any(|item| is_quoted(item, problem)),
        Value::Object(fields) => problem.contains(": map") || fields.values().any(|item| is_quoted(item, problem)),
        Value::Bool(_) | Value::Number(_) => problem.contains(&format!("`{value}`")),
    }
}

fn describe(source: &str, path: &str, problem: &str) -> ApiError {
    let quoted = problem.split('`').nth(1).unwrap_or_default();
    let choices = problem.split_once(", expected ").map_or("", |(_, choices)| choices);
    let (member, what) = match problem {
        _ if problem.starts_with("missing field") => (quoted, "is missing".to_owned()),
        _ if problem.starts_with("duplicate field") => (quoted, "is given twice".to_owned()),
        _ if problem.starts_with("unknown field") && path.ends_with(quoted) => ("", "is unknown".to_owned()),
        _ if problem.starts_with("unknown field") => (quoted, "is unknown".to_owned()),
        _ if problem.starts_with("unknown variant") => ("", format!("must be {choices}, not `{quoted}`")),
        _ => ("", expectation(problem)),
    };
    let location = Vec::from_iter([source, path, member].into_iter().filter(|part| !part.is_empty())).join(".");
    let subject = location.split_once('.').map_or_else(|| format!("the {source}"), |(_, name)| format!("`{name}`"));
    ApiError(ApiError::bad_request(format!("{subject} {what}"), NEXT).0.at(location))
}

fn expectation(problem: &str) -> String {
    let expected = problem.rsplit_once(", expected ").map_or(problem, |(_, expected)| expected);
    let is_unsigned = expected.strip_prefix('u').is_some_and(|bits| bits == "size" || bits.parse::<u8>().is_ok());
    let kind = match expected {
        "u8" => "a whole number from 0 to 255",
        "u16" => "a whole number from 0 to 65535",
        "i32" | "i64" => "a whole number",
        "f32" | "f64" | "invalid float literal" => "a number",
        "a boolean" | "provided string was not `true` or `false`" => "true or false",
        "a string" | "variant identifier" | "a borrowed string" => "a string",
        "a sequence" => "an array",
        "a map" => "an object",
        _ if is_unsigned
            || expected.contains("digit")
            || expected.contains("integer")
            || expected.contains("target type") =>
        {
            "a whole number that is neither negative nor too large"
        }
        _ if expected.starts_with("struct ") || expected.contains("tagged enum") && expected != problem => "an object",
        _ if ["enum", "struct", "tuple", "variant", "expected value"].iter().any(|word| expected.contains(word)) => {
            return "has the wrong type".to_owned();
        }
        _ if expected == problem => return format!("is invalid: {problem}"),
        _ => expected,
    };
    format!("must be {kind}")
}

#[cfg(test)]
mod tests {
    use axum::extract::Query;
    use strowger_api::ops::CustomerQuery;
    use strowger_api::{Command, CustomerProfile};

    use super::super::parse_body;
    use super::*;

    fn summary(ApiError(error): ApiError) -> String {
        format!("{}: {}", error.location.unwrap_or_default(), error.what)
    }

    #[test]
    fn errors_name_the_input_in_json_terms() {
        for (json, expected) in [
            (r#"{"id": "1", "type": "hold"}"#, "body.call: `call` is missing"),
            (r#"{"id": "1", "x": 5, "type": "hold", "call": 5}"#, "body.call: `call` must be a string"),
            (r#"{"id": "1", "type": "call_record", "call": "c", "on": "c"}"#, "body.on: `on` must be true or false"),
            (r#"{"id": "1", "type": "hlod"}"#, "body.type: `type` must be one of `"),
            ("7", "body: the body must be an object"),
            ("{", "body: the body is not valid JSON"),
        ] {
            let error = summary(parse_body::<Command>(json.as_bytes()).expect_err(json));
            assert!(error.starts_with(expected), "{json}: {error}");
        }
        let error = parse_body::<CustomerProfile>(br#"{"numbers": "030"}"#).expect_err("not an array");
        assert_eq!(summary(error), "body.numbers: `numbers` must be an array");
        let query = Query::<CustomerQuery>::try_from_uri(&"/?loose=1".parse().expect("a URI"));
        let error = rejection(&query.expect_err("not a boolean").body_text());
        assert_eq!(summary(error), "query.loose: `loose` must be true or false");
    }
}
