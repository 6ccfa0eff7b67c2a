//! Finds the query parameters and body fields that an operation does not declare. The response names them in a header.
//! Under `Prefer: handling=strict` (RFC 7240 §4.4), the request is refused before its handler runs. Otherwise, a
//! handler that replaces an object calls [`refuse_erasure`].

mod shape;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use axum::RequestExt;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Query, Request};
use axum::http::{HeaderMap, HeaderValue, Uri};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodRouter;
use futures_util::stream;
use strowger_api::ops::{Class, Content, Flag, Operation, percent_encode};
use strowger_platform::operator_error::code;
use strowger_service::error::ApiError;
use strowger_service::reader::ApiState;
use strowger_supervisor::task;

use self::shape::Shape;
use crate::limits;

const HEADER: &str = "strowger-unknown-inputs";
const NEXT: &str = "correct or remove them; see /v1/openapi.json";

tokio::task_local! {
    /// The current request's unknown body fields, except read-only ones.
    static MISSPELT: String;
}

/// Refuses a write that has an unknown field and leaves out a stored value, since the field was probably meant to be
/// that value. Each of `values` is a name, and whether the write would erase it.
pub fn refuse_erasure<const N: usize>(values: [(&str, bool); N]) -> Result<(), ApiError> {
    let (erased, unknown) = (values.into_iter().find(|(_, is_erased)| *is_erased), MISSPELT.try_with(String::clone));
    match (erased, unknown) {
        (Some((name, _)), Ok(unknown)) if !unknown.is_empty() => {
            let what = format!("unknown fields: {unknown}; the request would erase `{name}`");
            Err(ApiError(ApiError::new(code::UNKNOWN_INPUT, what, NEXT).0.at(unknown)))
        }
        _ => Ok(()),
    }
}

/// Wraps an operation's handler. Browser pages are exempt, since they do not declare their form fields.
pub fn checked(operation: &'static Operation, handler: MethodRouter<ApiState>) -> MethodRouter<ApiState> {
    if operation.flags.contains(&Flag::Unlisted) && matches!(operation.response, Content::File("text/html", _)) {
        return handler;
    }
    let cache: Arc<OnceLock<Arc<Inputs>>> = Arc::default();
    handler.route_layer(middleware::from_fn(move |request: Request, next: Next| {
        let inputs = cache.get_or_init(|| Arc::new(Inputs::for_operation(operation)));
        check(Arc::clone(inputs), request, next)
    }))
}

async fn check(inputs: Arc<Inputs>, request: Request, next: Next) -> Result<Response, ApiError> {
    let is_strict = prefers_strict(request.headers());
    let has_body = inputs.body.is_some() && !request.body().is_end_stream();
    let (request, body) = match has_body {
        true => buffer(request).await,
        false => (request, Bytes::new()),
    };
    let (uri, is_large) = (request.uri().clone(), body.len() > limits::BODY_BYTES_MAX);
    let shared = Arc::clone(&inputs);
    let find = move || shared.unknown_names(&uri, &body);
    let unknown = match is_large {
        true => task::spawn_blocking(find).await?,
        false => find(),
    };
    let mut response = if is_strict && !unknown.is_empty() {
        let what = format!("unknown parameters or fields: {unknown}");
        ApiError(ApiError::new(code::UNKNOWN_INPUT, what, NEXT).0.at(unknown.as_str())).into_response()
    } else {
        let is_misspelt = |name: &&str| name.strip_prefix("body.").is_some_and(|name| !inputs.response.declares(name));
        MISSPELT.scope(Vec::from_iter(unknown.split(", ").filter(is_misspelt)).join(", "), next.run(request)).await
    };
    let headers = response.headers_mut();
    if is_strict {
        headers.append("preference-applied", HeaderValue::from_static("handling=strict"));
    }
    if !unknown.is_empty()
        && let Ok(names) = HeaderValue::try_from(unknown)
    {
        headers.insert(HEADER, names);
    }
    Ok(response)
}

/// Only the first `handling` preference applies (RFC 7240 §2).
fn prefers_strict(headers: &HeaderMap) -> bool {
    let lists = headers.get_all("prefer").iter().filter_map(|list| list.to_str().ok());
    lists
        .flat_map(|list| list.split(','))
        .filter_map(|preference| preference.split(';').next()?.split_once('='))
        .find(|(name, _)| name.trim().eq_ignore_ascii_case("handling"))
        .is_some_and(|(_, value)| value.trim().trim_matches('"').eq_ignore_ascii_case("strict"))
}

/// Reads the body within the route's limit. A read error is passed on, for the handler to report.
async fn buffer(request: Request) -> (Request, Bytes) {
    let (parts, body) = request.with_limited_body().into_parts();
    let (body, bytes) = match axum::body::to_bytes(body, usize::MAX).await {
        Ok(bytes) => (Body::from(bytes.clone()), bytes),
        Err(error) => (Body::from_stream(stream::iter([Err::<Bytes, _>(error)])), Bytes::new()),
    };
    (Request::from_parts(parts, body), bytes)
}

struct Inputs {
    query: BTreeSet<String>,
    is_csv_query: bool,
    /// `None` if the body is not inspected.
    body: Option<Shape>,
    /// A write's response, whose read-only fields a client may send back.
    response: Shape,
}

impl Inputs {
    fn for_operation(operation: &Operation) -> Self {
        let query = operation.query.iter().flat_map(|query| query());
        let body = match operation.body {
            Content::Json(schema) | Content::List(schema) => Some(Shape::from_schema(schema)),
            Content::File(..) => None,
            // Probes and streams have no request timeout, so waiting for a body could block forever.
            Content::Unspecified
                if operation.method == "GET" && matches!(operation.class, Class::Probe | Class::Untimed) =>
            {
                None
            }
            Content::Unspecified => Some(Shape::empty_object()),
        };
        Self {
            query: query.map(|parameter| parameter.name).collect(),
            is_csv_query: operation.flags.contains(&Flag::CsvQuery),
            body,
            response: match operation.response {
                Content::Json(schema) if operation.method == "PUT" => Shape::from_schema(schema),
                _ => Shape::default(),
            },
        }
    }

    /// Lists the unknown inputs, formatted as the response header's value. Malformed input is left for the handler to
    /// reject.
    fn unknown_names(&self, uri: &Uri, body: &[u8]) -> String {
        let mut names = BTreeSet::new();
        let mut report = |path: &str, name: &str| {
            if names.len() < limits::UNKNOWN_INPUTS_MAX {
                let mut name = member_path(path, name);
                name.truncate(limits::UNKNOWN_INPUT_BYTES_MAX);
                names.insert(name);
            }
        };
        let ignores_query = self.is_csv_query && body.trim_ascii_start().starts_with(b"{");
        let query = Query::<Vec<(String, String)>>::try_from_uri(uri);
        for (name, value) in query.map(|query| query.0).unwrap_or_default() {
            // Every operation accepts `numbers=last4`, which masks its response.
            let is_known = name == "numbers" && value == "last4" || !ignores_query && self.query.contains(&name);
            if !is_known {
                report("query", &name);
            }
        }
        if let (Some(shape), Ok(json)) = (&self.body, std::str::from_utf8(body)) {
            shape.find_unknown(json.trim_start(), "body", &mut report);
        }
        Vec::from_iter(names).join(", ")
    }
}

/// Appends a field name to a dotted path, percent-encoded so that the path stays ASCII.
fn member_path(path: &str, name: &str) -> String {
    let (name, _) = name.split_at(name.floor_char_boundary(limits::UNKNOWN_INPUT_BYTES_MAX));
    format!("{path}.{}", percent_encode(name))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use strowger_api::ops;

    use super::*;

    fn unknown(operation: &Operation, query: &str, body: &Value) -> String {
        let uri = format!("/?{query}").parse().expect("a URI");
        Inputs::for_operation(operation).unknown_names(&uri, body.to_string().as_bytes())
    }

    #[test]
    fn fields_are_checked_in_variants_and_rows_but_not_in_maps() {
        let hold = json!({"id": "1", "type": "hold", "call": "c", "to": "1001"});
        assert_eq!(unknown(ops::command::OPERATION, "numbers=last4", &hold), "body.to");
        assert_eq!(unknown(ops::command::OPERATION, "", &json!({"type": "hlod", "call": "c"})), "");
        let rows = json!({"rows": [{"fields": {"any": "x"}}, {"nmae": "A"}, {"nmae": "B"}]});
        assert_eq!(unknown(ops::customer_import::OPERATION, "", &rows), "body.rows.nmae");
        assert_eq!(unknown(ops::logout::OPERATION, "numbers=1", &json!({"all": 1})), "body.all, query.numbers");
    }

    #[test]
    fn csv_options_are_unknown_with_a_json_body() {
        let import = ops::phone_import::OPERATION;
        assert_eq!(unknown(import, "dry_run=true", &json!("mac")), "");
        assert_eq!(unknown(import, "dry_run=true", &json!({})), "query.dry_run");
    }

    #[test]
    fn header_is_escaped_and_bounded() {
        let logout = ops::logout::OPERATION;
        assert_eq!(unknown(logout, "", &json!({"a,\r\n": 1})), "body.a%2C%0D%0A");
        let many: Value = (0..99).map(|n| (format!("{n}{}", "王".repeat(99)), n)).collect();
        let header = unknown(logout, "", &many);
        assert_eq!(header.split(", ").count(), limits::UNKNOWN_INPUTS_MAX);
        assert!(header.len() < 2_048);
    }

    #[test]
    fn strict_preference_is_parsed_from_a_list() {
        for (value, is_strict) in [
            ("wait=5, Handling = \"strict\"; x", true),
            ("handling=lenient, handling=strict", false),
            ("strict", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("prefer", HeaderValue::from_static(value));
            assert_eq!(prefers_strict(&headers), is_strict, "{value}");
        }
    }
}
