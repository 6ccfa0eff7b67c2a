//! Call control events, derived by diffing a call's connections before and after a log entry.

use std::collections::BTreeMap;

use strowger_model::call::{Cause, DesiredLegState, Disposition};
use strowger_model::pbx::transfer::TransferProgress;

use super::model::{Call, Connection, State, connection_id, has_transferred, number_or_unknown, private_data, subject};
use super::xml::Element;
use crate::view::{self, Change};

/// The element name of an event, and its name in monitor filters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Kind(pub &'static str, pub &'static str);

pub(super) const CALL_CLEARED: Kind = Kind("CallClearedEvent", "callCleared");
const CONFERENCED: Kind = Kind("ConferencedEvent", "conferenced");
const CLEARED: Kind = Kind("ConnectionClearedEvent", "connectionCleared");
const DELIVERED: Kind = Kind("DeliveredEvent", "delivered");
const DIVERTED: Kind = Kind("DivertedEvent", "diverted");
const ESTABLISHED: Kind = Kind("EstablishedEvent", "established");
const FAILED: Kind = Kind("FailedEvent", "failed");
const HELD: Kind = Kind("HeldEvent", "held");
const ORIGINATED: Kind = Kind("OriginatedEvent", "originated");
const QUEUED: Kind = Kind("QueuedEvent", "queued");
const RETRIEVED: Kind = Kind("RetrievedEvent", "retrieved");
const INITIATED: Kind = Kind("ServiceInitiatedEvent", "serviceInitiated");
/// The schema spells the element with one r.
const TRANSFERRED: Kind = Kind("TransferedEvent", "transferred");

/// All call control events, in the schema's order.
pub(super) const KINDS: [Kind; 13] = [
    CALL_CLEARED,
    CONFERENCED,
    CLEARED,
    DELIVERED,
    DIVERTED,
    ESTABLISHED,
    FAILED,
    HELD,
    ORIGINATED,
    QUEUED,
    RETRIEVED,
    INITIATED,
    TRANSFERRED,
];

type Observers = Vec<(String, Option<State>)>;

/// A CSTA event that is not yet addressed to a particular monitor.
pub(super) struct Event {
    pub kind: Kind,
    /// The call ID; `None` for an agent event.
    pub call: Option<String>,
    /// The parameters before `localConnectionInfo`.
    pub head: Vec<Element>,
    /// The parameters after `localConnectionInfo`.
    pub tail: Vec<Element>,
    /// The devices whose monitors report it, each with its local connection state.
    pub observers: Observers,
}

impl Event {
    /// The call that a transfer or conference has merged into this one.
    pub fn absorbed(&self) -> Option<&str> {
        self.head.iter().find(|element| element.name == "secondaryOldCall")?.value("callID")
    }
}

/// The events for one log entry; empty unless it changes a monitored call.
pub(super) fn from_call_changes(changes: &[Change<view::Call>], is_monitored: impl Fn(&Call) -> bool) -> Vec<Event> {
    let before = changes.iter().filter_map(|change| change.before.as_ref()).flat_map(Call::project);
    let mut before: BTreeMap<String, Call> = before.map(|call| (call.id.clone(), call)).collect();
    let after: Vec<Call> = changes.iter().flat_map(|change| Call::project(&change.after)).collect();
    let mut events = Events(Vec::new());
    if !before.values().chain(&after).any(is_monitored) {
        return events.0;
    }
    // Process transfers and conferences first. They move connections out of calls, and those connections would
    // otherwise be reported as cleared.
    for target in after.iter().filter(|call| !call.is_consult) {
        let Some(mut call) = before.remove(&target.id) else {
            continue;
        };
        let mut consult = Call::project(&call.source)
            .into_iter()
            .find(|old| old.is_consult && after.iter().all(|new| new.id != old.id));
        events.transfer(&mut call, &mut consult, &mut before, target);
        if let Some(consult) = consult {
            events.end_consult(&mut call, consult, target);
        }
        before.insert(call.id.clone(), call);
    }
    for target in &after {
        let old = before.remove(&target.id);
        let connections = old.as_ref().map(|old| old.connections.clone()).unwrap_or_default();
        events.advance(Call { connections, ..target.clone() }, target, old.as_ref());
    }
    // Anything left in `before` is a consultation call that has ended.
    for call in before.values().chain(after.iter().filter(|call| call.source.is_over)) {
        events.clear(call);
    }
    events.0
}

struct Events(Vec<Event>);

impl Events {
    /// Reports the end of a call. It has no devices left, so only call-type monitors receive this.
    fn clear(&mut self, call: &Call) {
        let head = vec![Element::leaf("callID", &call.id).wrap_in(&["clearedCall"])];
        let tail = vec![Element::leaf("cause", "normalClearing"), call.linkage()];
        self.push(call, CALL_CLEARED, head, tail, Vec::new());
    }

    fn push(&mut self, call: &Call, kind: Kind, head: Vec<Element>, tail: Vec<Element>, observers: Observers) {
        self.0.push(Event { call: Some(call.id.clone()), kind, head, tail, observers });
    }

    /// Reports a transfer, if there was one, and merges its consultation call into `call`.
    fn transfer(
        &mut self,
        call: &mut Call,
        consult: &mut Option<Call>,
        others: &mut BTreeMap<String, Call>,
        target: &Call,
    ) {
        let row = &target.source.row;
        let has_left = |connection: &&Connection| connection.leg.is_some_and(|leg| has_transferred(row, leg));
        let transferor = call.connections.iter().find(has_left).cloned();
        let Some(transferor) = transferor.filter(|_| !target.connections.is_empty()) else {
            return;
        };
        let separate = || others.remove(&row.transfers.last()?.consult?.to_string());
        let secondary = consult.take().or_else(separate);
        let to = target.source.transferred_to.clone();
        self.merge(TRANSFERRED, call, secondary, (&transferor, &to));
    }

    /// Reports a consult that ended without a transfer: its parties were merged into the call, or cleared.
    fn end_consult(&mut self, call: &mut Call, mut consult: Call, target: &Call) {
        let (initiator, consulted): (Vec<_>, Vec<_>) = consult
            .connections
            .iter()
            .cloned()
            .partition(|connection| call.connection_at(&connection.device).is_some());
        let added = consulted.iter().find(|connection| target.connection_at(&connection.device).is_some());
        if let Some((initiator, added)) = initiator.first().zip(added) {
            self.release(call, target);
            return self.merge(CONFERENCED, call, Some(consult), (initiator, &added.number));
        }
        let progress = target.source.row.transfers.last().map(|last| last.progress);
        if let Some(TransferProgress::Finished(cause)) = progress {
            self.fail(&mut consult, cause);
        }
        for connection in consulted.iter().chain(&initiator) {
            self.report_connection(&mut consult, connection, CLEARED, "normalClearing");
        }
    }

    fn merge(&mut self, kind: Kind, call: &mut Call, secondary: Option<Call>, (initiator, to): (&Connection, &str)) {
        let (names, causes, state) = match kind == TRANSFERRED {
            true => (
                ["transferringDevice", "transferredToDevice", "transferredConnections"],
                ["singleStepTransfer", "transfer"],
                State::Null,
            ),
            false => (
                ["conferencingDevice", "addedParty", "conferenceConnections"],
                ["singleStepConference", "conference"],
                State::Connected,
            ),
        };
        let mut head = vec![connection_id("primaryOldCall", &call.id, &initiator.device)];
        if let Some(secondary) = &secondary {
            head.push(connection_id("secondaryOldCall", &secondary.id, &initiator.device));
            call.connections.extend(
                secondary.connections.iter().filter(|connection| connection.device != initiator.device).cloned(),
            );
        }
        let observers = set_state(call, initiator, state);
        let items = call.connections.iter().map(|connection| {
            let old = secondary.as_ref().filter(|old| old.connection_at(&connection.device).is_some());
            Element::new("connectionListItem")
                .with(connection_id("newConnection", &call.id, &connection.device))
                .with_all(old.map(|old| connection_id("oldConnection", &old.id, &connection.device)))
                .with(number_or_unknown("deviceID", &connection.number).wrap_in(&["endpoint"]))
        });
        head.extend([
            subject(names[0], &initiator.number),
            subject(names[1], to),
            Element::new(names[2]).with_all(items),
        ]);
        let tail = vec![Element::leaf("cause", causes[usize::from(secondary.is_some())])];
        self.push(call, kind, head, tail, observers);
    }

    /// Reports the remaining differences between a call's connections and the target's.
    fn advance(&mut self, mut call: Call, target: &Call, old: Option<&Call>) {
        let row = &target.source.row;
        if let Some((Disposition::Busy | Disposition::NoAnswer | Disposition::Rejected | Disposition::Failed, cause)) =
            row.ending
            && (target.connections.is_empty() || is_announcing_failure(target))
            && !old.is_some_and(is_announcing_failure)
        {
            self.fail(&mut call, cause);
        }
        // Report the answer before the call leaves the queue, so that the queue's monitor sees who answered.
        for new in &target.connections {
            let (kind, cause) = match (call.connection_at(&new.device).map(|old| old.state), new.state) {
                (Some(State::Initiated), State::Connected) => (ORIGINATED, "makeCall"),
                (Some(State::Alerting), State::Connected) => (ESTABLISHED, "normal"),
                (Some(State::Hold), State::Connected) => (RETRIEVED, "normal"),
                (Some(State::Connected), State::Hold) if row.consulting_leg() == new.leg => (HELD, "consultation"),
                (Some(State::Connected), State::Hold) => (HELD, "normal"),
                _ => continue,
            };
            self.report_connection(&mut call, new, kind, cause);
        }
        self.release(&mut call, target);
        let is_queued = target.source.queue.is_some();
        for new in &target.connections {
            if call.connection_at(&new.device).is_some_and(|old| old.state == new.state || old.state == State::Fail) {
                continue;
            }
            let is_first = old.is_none() && call.connections.is_empty();
            let is_recall = old.zip(new.leg).is_some_and(|(old, leg)| has_transferred(&old.source.row, leg));
            let (kind, cause) = match new.state {
                State::Initiated => (INITIATED, "makeCall"),
                State::Queued => (QUEUED, "enteringDistribution"),
                State::Alerting if is_queued => (DELIVERED, "distributed"),
                State::Alerting if row.conference().is_some() => (DELIVERED, "singleStepConference"),
                State::Alerting => (DELIVERED, "newCall"),
                State::Connected if is_first && target.is_consult => (ORIGINATED, "consultation"),
                State::Connected if is_first => (ORIGINATED, "newCall"),
                State::Connected | State::Hold if is_recall => (ESTABLISHED, "recall"),
                State::Connected | State::Hold => (ESTABLISHED, "normal"),
                State::Null | State::Fail => continue,
            };
            if row.conference().is_some() && call.connections.len() > 1 {
                self.add_party(&mut call, new);
            }
            self.report_connection(&mut call, new, kind, cause);
            if new.state == State::Hold {
                self.report_connection(&mut call, new, HELD, "normal");
            }
        }
    }

    /// Reports a single-step conference. The call row does not record who requested it, so the last connected extension
    /// is reported as the initiator.
    fn add_party(&mut self, call: &mut Call, added: &Connection) {
        let initiator = call
            .connections
            .iter()
            .rfind(|connection| connection.state == State::Connected && connection.device == connection.number);
        if let Some(initiator) = initiator.cloned() {
            set_state(call, added, added.state);
            self.merge(CONFERENCED, call, None, (&initiator, &added.number));
        }
    }

    /// Reports the connections missing from `target`, starting with the party that hung up.
    fn release(&mut self, call: &mut Call, target: &Call) {
        let mut dropped = call.connections.clone();
        dropped.retain(|connection| target.connection_at(&connection.device).is_none());
        let row = &target.source.row;
        dropped.sort_by_key(|connection| {
            connection
                .leg
                .is_none_or(|leg| row.leg(leg).is_some_and(|leg| matches!(leg.desired, DesiredLegState::End(_))))
        });
        for connection in &dropped {
            let mut others = target.connections.iter().skip(1);
            let (next, cause) = match connection.state {
                State::Queued if row.agent.is_some() => (others.next(), "distributed"),
                State::Queued => (others.next(), "overflow"),
                State::Alerting => (
                    others.find(|connection| {
                        matches!(connection.state, State::Alerting | State::Queued)
                            && call.connection_at(&connection.device).is_none()
                    }),
                    "redirected",
                ),
                State::Null | State::Initiated | State::Connected | State::Hold | State::Fail => (None, "normal"),
            };
            let Some(next) = next else {
                self.report_connection(call, connection, CLEARED, "normalClearing");
                continue;
            };
            let mut head = vec![
                connection_id("connection", &call.id, &connection.device),
                subject("divertingDevice", &connection.number),
                subject("newDestination", &next.number),
            ];
            head.extend(routing_parameters(call, None));
            let mut observers = set_state(call, connection, State::Null);
            // Clients interpret Diverted as the end of their own connection.
            observers.retain(|(device, _)| *device == connection.device);
            let tail = vec![Element::leaf("cause", cause)];
            self.push(call, DIVERTED, head, tail, observers);
        }
    }

    /// Reports that the destination was not reached, unless the call was cancelled.
    fn fail(&mut self, call: &mut Call, cause: Cause) {
        let cause = match cause.q850 {
            _ if cause.status < 400 => return,
            16 | 26 | 31 => return,
            1 => "numberUnallocated",
            17 => "busy",
            18 | 19 => "callNotAnswered",
            21 | 29 => "blocked",
            34 => "networkCongestion",
            _ => "destNotObtainable",
        };
        let alerting = call.connections.iter().find(|connection| connection.state == State::Alerting);
        if let Some(connection) = alerting.or(call.connections.first()).cloned() {
            self.report_connection(call, &connection, FAILED, cause);
        }
    }

    /// Applies and reports an event about one connection.
    fn report_connection(&mut self, call: &mut Call, connection: &Connection, kind: Kind, cause: &str) {
        let (id, device, state) = match kind {
            INITIATED => ("initiatedConnection", "initiatingDevice", State::Initiated),
            ORIGINATED => ("originatedConnection", "callingDevice", State::Connected),
            QUEUED => ("queuedConnection", "queue", State::Queued),
            DELIVERED => ("connection", "alertingDevice", State::Alerting),
            ESTABLISHED => ("establishedConnection", "answeringDevice", State::Connected),
            HELD => ("heldConnection", "holdingDevice", State::Hold),
            RETRIEVED => ("retrievedConnection", "retrievingDevice", State::Connected),
            FAILED => ("failedConnection", "failingDevice", State::Fail),
            _ => ("droppedConnection", "releasingDevice", State::Null),
        };
        let mut head = vec![connection_id(id, &call.id, &connection.device), subject(device, &connection.number)];
        let mut tail = vec![Element::leaf("cause", cause), call.linkage()];
        if kind == ORIGINATED {
            head.push(subject("calledDevice", &call.called));
        } else if matches!(kind, QUEUED | DELIVERED | ESTABLISHED | FAILED) {
            let queue = call.distributing_queue(connection);
            head.extend(routing_parameters(call, queue.as_deref()));
            let acd = queue.filter(|_| kind != FAILED).map(|queue| {
                Element::new(format!("{}PrivateData", kind.0)).in_namespace(super::AVAYA).with_text("acdGroup", queue)
            });
            tail.extend(private_data(call.variables().into_iter().chain(acd)));
        }
        let observers = set_state(call, connection, state);
        self.push(call, kind, head, tail, observers);
    }
}

fn routing_parameters(call: &Call, queue: Option<&str>) -> [Element; 3] {
    let redirection = queue.map_or_else(|| Element::new("notSpecified"), |queue| Element::leaf("numberDialed", queue));
    let [calling, called] = call.parties();
    [calling, called, redirection.wrap_in(&["lastRedirectionDevice"])]
}

/// True while a failure announcement plays to the caller. Failed is reported when it starts.
fn is_announcing_failure(call: &Call) -> bool {
    call.source.row.ending.is_some() && !call.source.row.is_over()
}

/// Changes, adds or removes a connection, and returns the devices that observe it.
fn set_state(call: &mut Call, connection: &Connection, state: State) -> Observers {
    match call.connections.iter_mut().find(|existing| existing.device == connection.device) {
        Some(existing) => existing.state = state,
        None => call.connections.push(Connection { state, ..connection.clone() }),
    }
    let observers =
        call.connections.iter().map(|connection| (connection.device.clone(), Some(connection.state))).collect();
    call.connections.retain(|connection| connection.state != State::Null);
    observers
}
