//! The CSTA call model: calls, and connections between a call and a device.
//!
//! The model is derived purely from the shared call view, so every node reports the same IDs. The switch tracks a
//! consultation as part of its parent call, whereas CSTA presents it as a separate call. All phones of an extension
//! share one connection.

use std::sync::Arc;

use strowger_model::call::{CallRow, Cause, DesiredLegState};
use strowger_model::ids::LegId;
use strowger_model::named_enum;
use strowger_model::pbx::transfer::TransferProgress;

use super::xml::Element;
use crate::limits::CSTA_CALL_DATA_BYTES;
use crate::view::{self, Leg};

pub(super) const QUEUE: &str = "queue:";

named_enum! {
    /// A connection state of ECMA-269.
    #[derive(Clone, Copy, PartialEq, Eq)]
    pub(super) enum State {
        Null = "null",
        Initiated = "initiated",
        Alerting = "alerting",
        Connected = "connected",
        Hold = "hold",
        Queued = "queued",
        Fail = "fail",
    }
}

/// A device's participation in a call.
#[derive(Clone)]
pub(super) struct Connection {
    /// An extension or queue. An external party uses its leg ID, since its caller ID could collide with an extension.
    pub device: String,
    /// The number to display; empty if unknown.
    pub number: String,
    /// `None` for a queue.
    pub leg: Option<LegId>,
    pub state: State,
}

/// A call as CSTA clients see it.
#[derive(Clone)]
pub(super) struct Call {
    pub id: String,
    pub source: Arc<view::Call>,
    pub is_consult: bool,
    pub calling: String,
    pub called: String,
    pub connections: Vec<Connection>,
}

impl Call {
    /// Returns the main call, followed by its consultation call if there is one.
    pub fn project(source: &Arc<view::Call>) -> Vec<Self> {
        let row = &source.row;
        let first = source.legs.first();
        let caller = first.filter(|leg| !leg.is_outgoing || leg.is_answered || row.is_originating());
        let mut main = Self {
            id: source.id.to_string(),
            source: Arc::clone(source),
            is_consult: false,
            calling: caller.map(number).unwrap_or_default(),
            called: source.dialled.clone(),
            connections: Vec::new(),
        };
        let consulting = row.consulting_leg().filter(|leg| !source.is_over && !row.is_dialling_consult(*leg));
        let mut consult = consulting.and_then(|leg| source.leg(leg)).map(|leg| Self {
            id: consult_id(row),
            is_consult: true,
            calling: number(leg),
            called: source.transferred_to.clone(),
            ..main.clone()
        });
        for leg in source.legs.iter().filter(|leg| is_party(row, leg)) {
            let state = match leg.is_outgoing && !leg.is_answered {
                true if row.is_originating() => State::Initiated,
                true => State::Alerting,
                false if leg.is_held => State::Hold,
                false => State::Connected,
            };
            if row.consulting_leg() == Some(leg.id) {
                main.add(leg, State::Hold);
            }
            let is_first = first.is_some_and(|first| first.id == leg.id);
            consult.as_mut().filter(|_| !is_first).unwrap_or(&mut main).add(leg, state);
        }
        if let Some(queue) = source.queue.as_ref().filter(|_| !source.is_over) {
            let device = format!("{QUEUE}{queue}");
            let queued = Connection { number: device.clone(), device, leg: None, state: State::Queued };
            // Insert the queue before the agents' connections, so that the Queued event precedes Delivered.
            main.connections.insert(main.connections.len().min(1), queued);
        }
        std::iter::once(main).chain(consult).collect()
    }

    fn add(&mut self, leg: &Leg, state: State) {
        let device = leg.extension.as_ref().map_or_else(|| leg.id.to_string(), ToString::to_string);
        if self.connection_at(&device).is_none() {
            self.connections.push(Connection { device, number: number(leg), leg: Some(leg.id), state });
        }
    }

    pub fn connection_at(&self, device: &str) -> Option<&Connection> {
        self.connections.iter().find(|connection| connection.device == device)
    }

    /// `callingDevice` and `calledDevice`.
    pub fn parties(&self) -> [Element; 2] {
        [subject("callingDevice", &self.calling), subject("calledDevice", &self.called)]
    }

    /// The call's ID in the REST API and the CDR.
    pub fn linkage(&self) -> Element {
        Element::leaf("globallyUniqueCallLinkageID", self.source.id).wrap_in(&[
            "callLinkageData",
            "globalCallData",
            "globalCallLinkageID",
        ])
    }

    /// The device ID of the queue that offered the call to this connection's agent.
    pub fn distributing_queue(&self, connection: &Connection) -> Option<String> {
        self.source.leg(connection.leg?)?.agent.as_ref()?;
        let queue_entry = self.source.row.queue_entry.as_ref().filter(|_| !self.is_consult)?;
        Some(format!("{QUEUE}{}", queue_entry.queue))
    }

    /// The `extensions` parameter with the call data, if any.
    pub fn data(&self) -> Option<Element> {
        private_data(self.variables())
    }

    pub fn variables(&self) -> Option<Element> {
        let variables = &self.source.variables;
        let items = variables
            .iter()
            .map(|(name, value)| Element::new("variable").with_text("name", name).with_text("value", value));
        let data = (!variables.is_empty()).then(|| Element::new("callData").with_all(items))?;
        let fits = data.document().len() <= CSTA_CALL_DATA_BYTES;
        Some(if fits { data } else { Element::new("callDataTooLarge") })
    }
}

/// The call ID of a call's latest consult.
pub(super) fn consult_id(row: &CallRow) -> String {
    format!("{}-{}", row.id, row.transfers.len())
}

/// True once a party has transferred the call. The switch keeps the transferor's leg until the target answers; CSTA
/// drops it immediately.
pub(super) fn has_transferred(row: &CallRow, leg: LegId) -> bool {
    let last = row.transfers.iter().rfind(|transfer| transfer.leg == leg);
    last.is_some_and(|transfer| match transfer.progress {
        TransferProgress::Ringing => row.consulting_leg() != Some(leg),
        TransferProgress::Finished(cause) => cause == Cause::NORMAL,
        TransferProgress::Recalling(_) => false,
    })
}

fn is_party(row: &CallRow, leg: &Leg) -> bool {
    let is_ending = row
        .legs
        .iter()
        .filter(|leg_row| leg_row.id == leg.id)
        .all(|leg| matches!(leg.desired, DesiredLegState::End(_)));
    // A leg that is ending during a consultation remains a party for now. Its hangup determines the outcome of both
    // calls, so it is reported together with that outcome.
    let is_held = row.consulting_leg().is_some() && row.caller().is_some_and(|held| held.id == leg.id);
    let affects_consult = is_held || row.consult_peer(leg.id).is_some();
    leg.is_live() && (affects_consult || !is_ending) && !has_transferred(row, leg.id)
}

fn number(leg: &Leg) -> String {
    leg.extension.as_ref().map_or_else(|| leg.number.clone(), ToString::to_string)
}

/// A `ConnectionID` parameter.
pub(super) fn connection_id(name: &'static str, call: &str, device: &str) -> Element {
    Element::new(name).with_text("callID", call).with_text("deviceID", device)
}

/// A `SubjectDeviceID` parameter.
pub(super) fn subject(name: &'static str, number: &str) -> Element {
    Element::new(name).with(number_or_unknown("deviceIdentifier", number))
}

/// An element `name` holding the number, or `notKnown` if the number is empty.
pub(super) fn number_or_unknown(name: &'static str, number: &str) -> Element {
    Element::leaf(if number.is_empty() { "notKnown" } else { name }, number)
}

/// The `extensions` parameter, unless it would be empty. Elements are in our namespace by default.
pub(super) fn private_data(content: impl IntoIterator<Item = Element>) -> Option<Element> {
    let mut private = Element::new("private").with_all(content);
    for element in &mut private.children {
        element.namespace.get_or_insert("urn:strowger:csta");
    }
    (!private.children.is_empty()).then(|| private.wrap_in(&["extensions", "privateData"]))
}
