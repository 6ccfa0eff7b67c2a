//! The OpenAPI document's top-level metadata, which is independent of the operations.

use utoipa::OpenApi;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Strowger",
        description = "The REST API of a Strowger node, version 1. The response header `Strowger-Unknown-Inputs` names \
            unknown query parameters and body fields; send `Prefer: handling=strict` to have them refused."
    ),
    components(schemas(crate::ErrorBody, crate::Event, super::StatsGrouping, super::StatsInterval, super::Format))
)]
struct Description;

/// The header, and the schemas that no declared body refers to.
pub fn openapi_header() -> serde_json::Value {
    serde_json::json!(Description::openapi())
}
