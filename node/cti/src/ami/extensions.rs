//! Extension states (hints) and endpoints.

use strowger_api::ops;
use strowger_core::ids::Extension;
use strowger_service::security::access_scope::ScopedResource;

use super::Manager;
use super::channel::INTERNAL;
use super::message::{Message, Request};
use super::response::{Outcome, Response};
use crate::view::Presence;

impl Manager {
    pub(super) fn extension_state(&self, request: &Request, response: &mut Response) -> Outcome {
        let number = request.get("Exten").ok_or("Extension not specified")?;
        let presence = self
            .presences(Some(number))?
            .pop()
            .map(|(_, presence)| presence);
        put_status(
            response.success().put("Message", "Extension Status"),
            number,
            request.get("Context"),
            presence,
        );
        Ok(())
    }

    pub(super) fn extension_states(&self, response: &mut Response) -> Outcome {
        let presences = self.presences(None)?;
        response.start_list("Extension Statuses will follow");
        for (number, presence) in presences {
            put_status(
                &mut response.item("ExtensionStatus"),
                number.as_str(),
                None,
                Some(presence),
            );
        }
        response.end_list("ExtensionStateListComplete")
    }

    pub(super) fn endpoints(&self, response: &mut Response) -> Outcome {
        let presences = self.presences(None)?;
        response.start_list("A listing of Endpoints follows, presented as EndpointList events");
        for (number, presence) in presences {
            response
                .item("EndpointList")
                .put("ObjectType", "endpoint")
                .put("ObjectName", &number)
                .put("Aor", &number)
                .put("DeviceState", names(presence).2);
        }
        response.end_list("EndpointListComplete")
    }

    /// The extensions in scope, or only one of them.
    fn presences(&self, only: Option<&str>) -> Outcome<Vec<(Extension, Presence)>> {
        let scope = self.session.authorize(ops::call_list::OPERATION)?.scope;
        let state = self.cti.context.state.read();
        let mut presences = Vec::new();
        for (tenant, row) in state.sites.iter() {
            for number in row.site.extensions.keys() {
                if only.is_none_or(|only| only == number.as_str())
                    && scope.sees(&state, ScopedResource::Extension(number.as_str()))
                {
                    presences.push((
                        number.clone(),
                        Presence::for_extension(&state, &(tenant.clone(), number.clone())),
                    ));
                }
            }
        }
        Ok(presences)
    }
}

pub(super) fn put_status(
    message: &mut Message<'_>,
    number: &str,
    context: Option<&str>,
    presence: Option<Presence>,
) {
    let (status, text, _) = presence.map_or((-1, "Unknown", ""), names);
    let hint = presence
        .map(|_| format!("PJSIP/{number}"))
        .unwrap_or_default();
    message
        .put("Exten", number)
        .put("Context", context.unwrap_or(INTERNAL))
        .put("Hint", hint)
        .put("Status", status)
        .put("StatusText", text);
}

/// `Status`, `StatusText` and `DeviceState`.
fn names(presence: Presence) -> (i8, &'static str, &'static str) {
    match presence {
        Presence::Idle => (0, "Idle", "Not in use"),
        Presence::InUse => (1, "InUse", "In use"),
        Presence::Dnd => (2, "Busy", "Busy"),
        Presence::Unavailable => (4, "Unavailable", "Unavailable"),
        Presence::Ringing => (8, "Ringing", "Ringing"),
        Presence::InUseRinging => (9, "InUse&Ringing", "Ring+Inuse"),
    }
}
