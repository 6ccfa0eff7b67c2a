//! The response to an action, including any list events. Each message echoes the `ActionID`.

use std::fmt::Display;

use strowger_platform::operator_error::code;
use strowger_service::error::ApiError;

use super::message::{Message, Request};

/// The `Message` of an error response.
pub(super) struct Failure(pub(super) String);

pub(super) type Outcome<T = ()> = Result<T, Failure>;

impl From<&str> for Failure {
    fn from(message: &str) -> Self {
        Self(message.to_owned())
    }
}

impl From<ApiError> for Failure {
    fn from(ApiError(error): ApiError) -> Self {
        match error.code == code::FORBIDDEN {
            true => "Permission denied".into(),
            false => Self(format!("{}; {} ({})", error.what, error.next, error.code)),
        }
    }
}

#[derive(Default)]
pub(super) struct Response {
    action_id: Option<String>,
    items: usize,
    pub(super) text: String,
}

impl Response {
    pub(super) fn for_request(request: &Request) -> Self {
        Self { action_id: request.get("ActionID").map(str::to_owned), ..Self::default() }
    }

    pub(super) fn begin(&mut self, kind: &str, name: &str) -> Message<'_> {
        let mut message = Message::new(&mut self.text, kind, name);
        if let Some(id) = &self.action_id {
            message.put("ActionID", id);
        }
        message
    }

    pub(super) fn success(&mut self) -> Message<'_> {
        self.begin("Response", "Success")
    }

    pub(super) fn done(&mut self, message: &str) -> Outcome {
        self.success().put("Message", message);
        Ok(())
    }

    pub(super) fn error(&mut self, message: impl Display) {
        self.begin("Response", "Error").put("Message", message);
    }

    pub(super) fn start_list(&mut self, message: &str) {
        self.success().put("EventList", "start").put("Message", message);
    }

    pub(super) fn item(&mut self, event: &str) -> Message<'_> {
        self.items += 1;
        self.begin("Event", event)
    }

    pub(super) fn end_list(&mut self, event: &str) -> Outcome {
        let items = self.items;
        let mut message = self.begin("Event", event);
        message.put("EventList", "Complete").put("ListItems", items);
        if event == "StatusComplete" {
            message.put("Items", items);
        }
        if event == "ParkedCallsComplete" {
            message.put("Total", items);
        }
        Ok(())
    }
}
