//! Application sessions (ECMA-354): login, session timer and termination.

use std::sync::Arc;
use std::time::Duration;

use strowger_platform::operator_error::code;
use tokio::time::Instant;

use super::NAMESPACE;
use super::xml::Element;
use crate::Cti;
use crate::connection::Connection;
use crate::limits::{CSTA_SESSION_DEFAULT_S, CSTA_SESSION_MAX_S};
use crate::session::Session;

pub(super) const START: &str = "StartApplicationSession";
const STOP: &str = "StopApplicationSession";
const RESET: &str = "ResetApplicationSessionTimer";
const ECMA_354: &str = "http://www.ecma-international.org/standards/ecma-354/appl_session";

/// An application session. It ends with its TCP connection.
pub(super) struct Application {
    id: String,
    duration_s: u64,
    pub expires: Instant,
    pub is_stopped: bool,
}

impl Application {
    /// Handles `StartApplicationSession`. The error is the negative response.
    pub async fn start(
        cti: &Arc<Cti>,
        connection: &mut Connection,
        request: &Element,
    ) -> Result<(Element, Self, Session), Element> {
        let version = negotiate_version(request).ok_or_else(|| {
            let detail = format!("request {NAMESPACE}");
            negative_response(START, "requestedProtocolVersionNotSupported", &detail)
        })?;
        if request.value("sessionID").is_some() {
            let detail = "sessions cannot be recovered: start a new one, and restart the monitors";
            return Err(negative_response(START, "invalidApplicationInfo", detail));
        }
        let login = cti.login(connection, request.value("password").unwrap_or_default()).await;
        let session = login.map_err(|error| {
            let api_error = error.0;
            let (error, next) = match &*api_error.code {
                code::UNAUTHORIZED | code::LOGIN_FAILED | code::FORBIDDEN => {
                    ("invalidApplicationInfo", "send a valid token as the password")
                }
                _ => ("serverResourcesBusy", &*api_error.next),
            };
            negative_response(START, error, &format!("{}: {}; {next}", api_error.code, api_error.what))
        })?;
        let mut application = Self {
            id: format!("{:032X}", rand::random::<u128>()),
            duration_s: CSTA_SESSION_DEFAULT_S,
            expires: Instant::now(),
            is_stopped: false,
        };
        let response = positive_response(START)
            .with_text("sessionID", &application.id)
            .with_text("actualProtocolVersion", version)
            .with(application.reset(request));
        Ok((response, application, session))
    }

    /// Handles a session management request; `None` for any other request.
    pub fn respond(&mut self, request: &Element) -> Option<Element> {
        Some(match &*request.name {
            START => negative_response(START, "maxNumberSessions", "this connection already has a session"),
            name @ (STOP | RESET) if request.value("sessionID") != Some(self.id.as_str()) => {
                negative_response(name, "invalidSessionID", "use the sessionID of this connection")
            }
            RESET => positive_response(RESET).with(self.reset(request)),
            STOP => {
                self.is_stopped = true;
                positive_response(STOP)
            }
            _ => return None,
        })
    }

    /// The notification that the server has terminated the session.
    pub fn terminated(&self, reason: Element) -> Element {
        Element::new("ApplicationSessionTerminated")
            .in_namespace(ECMA_354)
            .with_text("sessionID", &self.id)
            .with(reason.wrap_in(&["sessionTermReason"]))
    }

    fn reset(&mut self, request: &Element) -> Element {
        let requested = request.value("requestedSessionDuration").and_then(|text| text.parse().ok());
        self.duration_s = requested.unwrap_or(self.duration_s).clamp(1, CSTA_SESSION_MAX_S);
        self.expires = Instant::now() + Duration::from_secs(self.duration_s);
        Element::leaf("actualSessionDuration", self.duration_s)
    }
}

/// The first requested version that is edition 3. DMCC clients append the version of their private data.
fn negotiate_version(request: &Element) -> Option<&str> {
    let Some(list) = request.find("requestedProtocolVersions") else {
        return Some(NAMESPACE);
    };
    let mut versions = list.children.iter().map(|version| version.text.trim());
    versions.find(|version| {
        version.strip_prefix(NAMESPACE).is_some_and(|rest| rest.is_empty() || rest.starts_with("/priv"))
    })
}

fn positive_response(service: &str) -> Element {
    Element::new(format!("{service}PosResponse")).in_namespace(ECMA_354)
}

fn negative_response(service: &str, error: &str, detail: &str) -> Element {
    Element::new(format!("{service}NegResponse"))
        .in_namespace(ECMA_354)
        .with(Element::leaf("definedError", error).wrap_in(&["errorCode"]))
        .with(Element::comment(detail))
}
