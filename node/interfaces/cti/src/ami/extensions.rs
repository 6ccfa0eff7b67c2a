//! Extension states (hints) and endpoints.

use std::collections::BTreeMap;

use strowger_api::ops;
use strowger_model::ids::Extension;
use strowger_model::pbx::registration::Binding;
use strowger_service::crm::customers::tenant_and_site;

use super::Manager;
use super::call_actions::all_channels;
use super::channel::{INTERNAL, parse_endpoint};
use super::message::{Message, Request};
use super::response::{Failure, Outcome, Response};
use crate::view::Presence;

impl Manager {
    pub(super) fn extension_state(&self, request: &Request, response: &mut Response) -> Outcome {
        let number = request.get("Exten").ok_or("Extension not specified")?;
        let presence = self.presences(Some(number))?.pop().map(|(_, presence)| presence);
        put_status(response.success().put("Message", "Extension Status"), number, request.get("Context"), presence);
        Ok(())
    }

    pub(super) fn extension_states(&self, response: &mut Response) -> Outcome {
        let presences = self.presences(None)?;
        response.start_list("Extension Statuses will follow");
        for (number, presence) in presences {
            put_status(&mut response.item("ExtensionStatus"), number.as_str(), None, Some(presence));
        }
        response.end_list("ExtensionStateListComplete")
    }

    pub(super) fn device_states(&self, response: &mut Response) -> Outcome {
        let presences = self.presences(None)?;
        response.start_list("Device State Changes will follow");
        for (number, presence) in presences {
            put_device_state(&mut response.item("DeviceStateChange"), &number, presence);
        }
        response.end_list("DeviceStateListComplete")
    }

    pub(super) fn endpoints(&self, response: &mut Response) -> Outcome {
        let presences = self.presences(None)?;
        let (contacts, active) = (self.contacts(None).unwrap_or_default(), self.active_channels());
        response.start_list("A listing of Endpoints follows, presented as EndpointList events");
        for (number, presence) in presences {
            let bindings = contacts.get(&number).map_or(&[][..], Vec::as_slice);
            response
                .item("EndpointList")
                .put("ObjectType", "endpoint")
                .put("ObjectName", &number)
                .put("Transport", "")
                .put("Aor", &number)
                .put("Auths", &number)
                .put("OutboundAuths", "")
                .put("Contacts", contact_list(&number, bindings))
                .put("DeviceState", status_fields(presence).2)
                .put("ActiveChannels", active.get(&number).map_or("", String::as_str));
        }
        response.end_list("EndpointListComplete")
    }

    pub(super) fn endpoint(&self, request: &Request, response: &mut Response) -> Outcome {
        let name = parse_endpoint(request.get("Endpoint").ok_or("PJSIPShowEndpoint requires an endpoint name")?);
        let (number, presence) =
            self.presences(Some(name))?.pop().ok_or_else(|| Failure(format!("Unable to retrieve endpoint {name}")))?;
        let bindings = self.contacts(Some(name)).unwrap_or_default().remove(&number).unwrap_or_default();
        let (_, site) = tenant_and_site(&self.cti.context)?;
        let display = site.extensions.get(&number).and_then(|spec| spec.name.as_deref()).unwrap_or_default();
        response.start_list("Following are Events for each object associated with the Endpoint");
        response
            .item("EndpointDetail")
            .put("ObjectType", "endpoint")
            .put("ObjectName", &number)
            .put("Context", INTERNAL)
            .put("Callerid", format!("\"{display}\" <{number}>"))
            .put("Aors", &number)
            .put("Auth", &number)
            .put("DeviceState", status_fields(presence).2)
            .put("ActiveChannels", self.active_channels().remove(&number).unwrap_or_default());
        response
            .item("AorDetail")
            .put("ObjectType", "aor")
            .put("ObjectName", &number)
            .put("Contacts", contact_list(&number, &bindings).trim_end_matches(','))
            .put("TotalContacts", bindings.len())
            .put("ContactsRegistered", bindings.len())
            .put("EndpointName", &number);
        list_contacts(response, &number, &bindings);
        response.end_list("EndpointDetailComplete")
    }

    pub(super) fn contact_statuses(&self, response: &mut Response) -> Outcome {
        let contacts = self.contacts(None)?;
        response.start_list("Following are ContactStatusEvents for each Inbound registration");
        for (number, bindings) in &contacts {
            list_contacts(response, number, bindings);
        }
        response.end_list("ContactStatusDetailComplete")
    }

    /// The registrations of all extensions, or of `only`. Requires an unscoped token.
    fn contacts(&self, only: Option<&str>) -> Outcome<BTreeMap<Extension, Vec<Binding>>> {
        let bindings = self.session.reader()?.bindings(only).ok_or("Permission denied")?;
        self.session.authorize(ops::registration_list::OPERATION)?;
        Ok(bindings)
    }

    /// Each extension's channel names, separated by commas.
    fn active_channels(&self) -> BTreeMap<Extension, String> {
        let mut active: BTreeMap<Extension, Vec<String>> = BTreeMap::new();
        for channel in all_channels(&self.session.calls()) {
            if let Some(number) = &channel.leg.extension {
                active.entry(number.clone()).or_default().push(channel.name());
            }
        }
        active.into_iter().map(|(number, names)| (number, names.join(","))).collect()
    }

    /// The presence of all extensions in scope, or of `only`.
    fn presences(&self, only: Option<&str>) -> Outcome<Vec<(Extension, Presence)>> {
        Ok(self.session.authorize(ops::call_list::OPERATION)?.map_extensions(only, Presence::for_extension))
    }
}

pub(super) fn put_status(message: &mut Message<'_>, number: &str, context: Option<&str>, presence: Option<Presence>) {
    let (status, text, _) = presence.map_or((-1, "Unknown", ""), status_fields);
    let hint = presence.map(|_| format!("PJSIP/{number}")).unwrap_or_default();
    message
        .put("Exten", number)
        .put("Context", context.unwrap_or(INTERNAL))
        .put("Hint", hint)
        .put("Status", status)
        .put("StatusText", text);
}

pub(super) fn put_device_state(message: &mut Message<'_>, number: &Extension, presence: Presence) {
    let state = match presence {
        Presence::Idle => "NOT_INUSE",
        Presence::InUse => "INUSE",
        Presence::Dnd => "BUSY",
        Presence::Unavailable => "UNAVAILABLE",
        Presence::Ringing => "RINGING",
        Presence::InUseRinging => "RINGINUSE",
    };
    message.put("Device", format_args!("PJSIP/{number}")).put("State", state);
}

fn contact_list(number: &Extension, bindings: &[Binding]) -> String {
    bindings.iter().flat_map(|binding| [number.as_str(), "/", binding.contact.as_str(), ","]).collect()
}

fn list_contacts(response: &mut Response, number: &Extension, bindings: &[Binding]) {
    for binding in bindings {
        response
            .item("ContactStatusDetail")
            .put("AOR", number)
            .put("URI", &binding.contact)
            .put("UserAgent", binding.user_agent.as_deref().unwrap_or("unknown"))
            .put("RegExpire", binding.expires_at.0 / 1_000)
            .put("ViaAddress", binding.flow.remote)
            .put("CallID", &binding.call_id)
            .put("Status", if binding.is_unresponsive { "Unreachable" } else { "Reachable" })
            .put("RoundtripUsec", "N/A")
            .put("EndpointName", number)
            .put("ID", format!("{number};@{}", binding.contact))
            .put("AuthenticateQualify", 0)
            .put("OutboundProxy", "")
            .put("Path", binding.flow.path.join(","))
            .put("QualifyFrequency", 0)
            .put("QualifyTimeout", "0.000")
            .put("Qualify2xxOnly", 0);
    }
}

/// Maps a presence to the values of the `Status`, `StatusText` and `DeviceState` headers.
fn status_fields(presence: Presence) -> (i8, &'static str, &'static str) {
    match presence {
        Presence::Idle => (0, "Idle", "Not in use"),
        Presence::InUse => (1, "InUse", "In use"),
        Presence::Dnd => (2, "Busy", "Busy"),
        Presence::Unavailable => (4, "Unavailable", "Unavailable"),
        Presence::Ringing => (8, "Ringing", "Ringing"),
        Presence::InUseRinging => (9, "InUse&Ringing", "Ring+Inuse"),
    }
}
