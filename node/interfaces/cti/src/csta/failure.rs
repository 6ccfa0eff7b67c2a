//! Negative acknowledgements: `CSTAErrorCode`.

use strowger_platform::operator_error::code;
use strowger_service::error::ApiError;

use super::xml::Element;

/// Caps the detail text, which quotes the request and must fit in a frame.
const DETAIL_CHARS: usize = 400;
/// The error category for resource failures, misspelt exactly as in the CSTA schema.
const RESOURCE: &str = "systemResourceAvailibility";

pub(super) type Response = Result<Element, Failure>;

/// An ECMA-269 error value, with an explanation.
pub(super) struct Failure {
    category: &'static str,
    value: &'static str,
    detail: String,
}

impl Failure {
    /// The request is invalid.
    pub fn operation(value: &'static str, detail: impl Into<String>) -> Self {
        Self { category: "operation", value, detail: detail.into() }
    }

    /// The request is incompatible with the object's state.
    pub fn state(value: &'static str, detail: impl Into<String>) -> Self {
        Self { category: "stateIncompatibility", ..Self::operation(value, detail) }
    }

    /// A limit is reached, or the cluster is unavailable.
    pub fn resource(value: &'static str, detail: impl Into<String>) -> Self {
        Self { category: RESOURCE, ..Self::operation(value, detail) }
    }

    pub fn missing(name: &str) -> Self {
        Self::operation("invalidParameterValue", format!("{name} is missing or empty"))
    }

    /// Builds the `CSTAErrorCode` message. The schema has no field for the detail, so it is sent as an XML comment.
    pub fn element(self) -> Element {
        let detail: String = self.detail.chars().take(DETAIL_CHARS).collect();
        Element::new("CSTAErrorCode").with_text(self.category, self.value).with(Element::comment(&detail))
    }
}

impl From<ApiError> for Failure {
    fn from(ApiError(error): ApiError) -> Self {
        let detail = format!("{}: {}; {}", error.code, error.what, error.next);
        match &*error.code {
            code::UNAUTHORIZED => Self::operation("securityViolation", detail),
            code::FORBIDDEN => Self::operation("privilegeViolationSpecifiedDevice", detail),
            code::NOT_FOUND => Self::operation("objectNotKnown", detail),
            code::BAD_REQUEST => Self::operation("invalidParameterValue", detail),
            code::REFUSED => Self::state("invalidObjectState", detail),
            code::BUSY | code::API_QUOTA => Self::resource("resourceBusy", detail),
            code::NO_QUORUM => Self::resource("resourceOutOfService", detail),
            _ => Self::resource("generic", detail),
        }
    }
}

pub(super) fn required<'r>(request: &'r Element, name: &str) -> Result<&'r str, Failure> {
    request.value(name).ok_or_else(|| Failure::missing(name))
}

/// Rejects optional parameters that would otherwise be silently ignored, each with its own error value.
pub(super) fn reject_unsupported(request: &Element, parameters: &[(&str, &'static str)]) -> Result<(), Failure> {
    let is_set = |found: &Element| !found.children.is_empty() || !found.text.trim().is_empty();
    match parameters.iter().find(|(name, _)| request.find(name).is_some_and(is_set)) {
        Some((name, value)) => Err(Failure::operation(value, format!("{name} is not supported: omit it"))),
        None => Ok(()),
    }
}
