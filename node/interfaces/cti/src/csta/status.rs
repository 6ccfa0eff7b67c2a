//! CSTA system status registration: sends the client a `SystemStatus` request whenever the node's readiness changes.

use strowger_service::NodeContext;

use super::failure::{Failure, Response, required};
use super::xml::Element;

const ID: &str = "sysStatRegisterID";
/// A session has at most one registration.
const REGISTRATION_ID: &str = "1";

#[derive(Default)]
pub(super) struct StatusRegistration {
    /// The status at the last check; `None` unless registered.
    last: Option<&'static str>,
    subscribed: Vec<&'static str>,
}

impl StatusRegistration {
    /// Registers, or replaces the filter.
    pub fn register(&mut self, context: &NodeContext, request: &Element) -> Response {
        let others = ["requestSystemStatus", "switchingFunctionDevicesChanged"];
        if !request.flag("systemStatus") || others.iter().any(|name| request.flag(name)) {
            return Err(Failure::operation("invalidParameterValue", "set only systemStatus in requestTypes"));
        }
        let is_inverted = request.flag("invertFilter");
        let filter = request.find("requestedStatusFilter");
        self.subscribed = vec!["normal", "disabled"];
        self.subscribed.retain(|status| filter.is_none_or(|filter| filter.flag(status) == is_inverted));
        self.last = Some(current(context));
        Ok(Element::new("SystemRegisterResponse").with_text(ID, REGISTRATION_ID))
    }

    pub fn cancel(&mut self, request: &Element) -> Response {
        if required(request, ID)? != REGISTRATION_ID || self.last.take().is_none() {
            return Err(Failure::operation("invalidCrossRefID", "this session has no such system registration"));
        }
        Ok(Element::new("SystemRegisterCancelResponse"))
    }

    pub fn is_active(&self) -> bool {
        self.last.is_some()
    }

    /// A `SystemStatus` request, if the status has changed since the last check.
    pub fn poll_change(&mut self, context: &NodeContext) -> Option<Element> {
        let status = current(context);
        let last = std::mem::replace(self.last.as_mut()?, status);
        (status != last && self.subscribed.contains(&status))
            .then(|| Element::new("SystemStatus").with_text(ID, REGISTRATION_ID).with_text("systemStatus", status))
    }
}

/// The node's `systemStatus`.
pub(super) fn current(context: &NodeContext) -> &'static str {
    if context.unready_reasons().is_empty() { "normal" } else { "disabled" }
}
