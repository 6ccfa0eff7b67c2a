//! CSTA routing services, with which an application selects the destination of calls that enter a queue.
//!
//! A routing dialog stays open while its call waits in that queue. Dialogs are local to the session and only the
//! queue's `route_wait_s` timeout is replicated, so a lost session never delays a caller beyond that timeout.

use std::collections::BTreeMap;

use strowger_api::Action;
use strowger_model::ids::CallId;
use strowger_model::time::TimeMs;
use strowger_service::security::permissions::{self, Permissions};

use super::failure::{Failure, Response, reject_unsupported, required};
use super::model::{Call, QUEUE, connection_id, subject};
use super::services::Services;
use super::xml::Element;
use crate::view::{self, Update};

/// The application's replies to a `RouteRequest`. They have no positive acknowledgement.
pub(super) const REPLIES: [&str; 3] = ["RouteSelect", "RouteEnd", "RouteReject"];
const REGISTRATION: &str = "routeRegisterReqID";

/// Identifies a queue entry: the queue's device ID and the time of entry.
type QueueEntryKey = (String, TimeMs);

#[derive(Clone)]
struct Dialog {
    id: String,
    registration: String,
    queue_entry: QueueEntryKey,
}

/// A session's registrations and dialogs: at most one for each queue and each live call.
#[derive(Default)]
pub(super) struct Routing {
    /// Registration IDs by device.
    registrations: BTreeMap<String, String>,
    dialogs: BTreeMap<CallId, Dialog>,
    serial: u64,
}

impl Routing {
    pub fn cancel(&mut self, request: &Element) -> Response {
        let id = required(request, REGISTRATION)?;
        if !self.registrations.values().any(|registered| registered == id) {
            return Err(Failure::operation(
                "invalidRouteRegistrationCrossRefID",
                format!("this session has no route registration {id}"),
            ));
        }
        self.registrations.retain(|_, registered| registered.as_str() != id);
        self.dialogs.retain(|_, dialog| dialog.registration != id);
        Ok(Element::new("RouteRegisterCancelResponse"))
    }

    /// The `RouteEnd` and `RouteRequest` messages for calls that leave or enter a registered queue in one log entry.
    pub fn requests(&mut self, update: &Update) -> Vec<Element> {
        let mut requests = Vec::new();
        if self.registrations.is_empty() {
            return requests;
        }
        for change in &update.calls {
            let current = queue_entry_key(&change.after);
            if current == change.before.as_deref().and_then(queue_entry_key) {
                continue;
            }
            requests.extend(self.dialogs.remove(&change.after.id).map(|dialog| dialog.message("RouteEnd")));
            if let Some((current, call)) = current.zip(Call::project(&change.after).first()) {
                requests.extend(self.open(call, current));
            }
        }
        requests
    }

    fn open(&mut self, call: &Call, queue_entry: QueueEntryKey) -> Option<Element> {
        let registration = self.registrations.get(&queue_entry.0)?.clone();
        self.serial += 1;
        let dialog = Dialog { id: self.serial.to_string(), registration, queue_entry };
        let queue = &dialog.queue_entry.0;
        let request = dialog
            .message("RouteRequest")
            .with(subject("currentRoute", &call.called))
            .with(subject("callingDevice", &call.calling))
            .with(subject("routeingDevice", queue))
            .with(connection_id("routedCall", &call.id, queue))
            .with(call.linkage())
            .with_all(call.data());
        self.dialogs.insert(call.source.id, dialog);
        Some(request)
    }
}

impl Services {
    pub fn register_route(&mut self, request: &Element) -> Response {
        let principal = self.session.principal()?;
        let command = permissions::for_command("call_distribute");
        if !command.is_some_and(|command| command.permits(principal.role, &principal.scope)) {
            return Err(Failure::operation(
                "privilegeViolationSpecifiedDevice",
                "routing needs a supervisor or admin token",
            ));
        }
        let device = self.device_or_queue_number(request, "routeingDevice")?;
        if !device.starts_with(QUEUE) {
            return Err(Failure::operation("requestIncompatibleWithDevice", "routeingDevice must be a queue"));
        }
        self.routing.serial += 1;
        let next = self.routing.serial.to_string();
        let id = self.routing.registrations.entry(device).or_insert(next);
        Ok(Element::new("RouteRegisterResponse").with_text(REGISTRATION, id))
    }

    /// Executes one of [`REPLIES`] and returns the follow-up messages to send. On failure the dialog stays open.
    pub async fn route(&mut self, reply: &Element) -> Result<Vec<Element>, Failure> {
        reject_unsupported(reply, &[("correlatorData", "correlatorDataNotSupported")])?;
        let (id, dialog) = self.dialog(required(reply, "crossRefIdentifier")?)?;
        let call = id.to_string();
        let mut messages = Vec::new();
        let mut target = None;
        if reply.name == "RouteSelect" {
            let to = required(reply, "routeSelected")?;
            let device = self.device_or_queue_number(reply, "routeSelected").ok();
            // Re-entering the same queue would reset the caller's position and open another dialog.
            target = (device.as_ref() != Some(&dialog.queue_entry.0)).then(|| to.to_owned());
            if reply.flag("routeUsedReq") {
                messages.push(dialog.message("RouteUsed").with(subject("routeUsed", to)));
            }
            messages.push(dialog.message("RouteEnd"));
        }
        let live_call = self.session.calls().into_iter().find(|live| live.id == id);
        let is_held = live_call.is_some_and(|live| {
            live.row.queue_entry.as_ref().is_some_and(|queue_entry| queue_entry.route_until.is_some())
        });
        let action = match target {
            Some(to) => Some(Action::CallRedirect { call, to }),
            None => is_held.then_some(Action::CallDistribute { call, scores: Default::default() }),
        };
        if let Some(action) = action {
            self.session.command(action).await?;
        }
        self.routing.dialogs.remove(&id);
        Ok(messages)
    }

    /// Looks up an open dialog. Also checks that the call is still in the queue, since the current call state may be
    /// newer than the events processed so far.
    fn dialog(&self, id: &str) -> Result<(CallId, Dialog), Failure> {
        let open = self.session.calls().into_iter().find_map(|call| {
            let dialog = self.routing.dialogs.get(&call.id)?;
            (dialog.id == id && queue_entry_key(&call).as_ref() == Some(&dialog.queue_entry))
                .then(|| (call.id, dialog.clone()))
        });
        open.ok_or_else(|| {
            Failure::operation(
                "invalidRouteingCrossRefID",
                format!("no open routing dialog {id}: the call may have left the queue"),
            )
        })
    }
}

impl Dialog {
    fn message(&self, name: &'static str) -> Element {
        Element::new(name).with_text("crossRefIdentifier", &self.id).with_text(REGISTRATION, &self.registration)
    }
}

fn queue_entry_key(call: &view::Call) -> Option<QueueEntryKey> {
    Some((format!("{QUEUE}{}", call.queue.as_ref()?), call.row.queue_entry.as_ref()?.entered_at))
}
