//! The monitors of one application session, with their filters.

use std::collections::{BTreeMap, BTreeSet};

use super::agents;
use super::events::{self, CALL_CLEARED, Event, Kind};
use super::failure::{Failure, Response, required};
use super::model::{Call, State};
use super::xml::Element;
use crate::limits::{CSTA_MONITORS, CSTA_MONITORS_PER_DEVICE};
use crate::view::Update;

const ID: &str = "monitorCrossRefID";

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MonitorObject {
    /// Device-type monitor: a device, and calls while they are at that device.
    Device(String),
    /// Call-type monitor on a device: every call from its arrival there until it is cleared.
    CallsVia(String),
    Call(String),
}

struct Monitor {
    id: String,
    kinds: Vec<Kind>,
}

#[derive(Default)]
pub(super) struct Monitors {
    by_object: BTreeMap<MonitorObject, Vec<Monitor>>,
    /// The object of each cross-reference ID.
    objects: BTreeMap<String, MonitorObject>,
    /// The call-type monitors that follow each live call.
    followers: BTreeMap<String, BTreeSet<MonitorObject>>,
    last_id: u64,
}

impl Monitors {
    pub fn start(&mut self, object: MonitorObject, request: &Element) -> Response {
        let on_object = self.by_object.get(&object).map_or(0, Vec::len);
        if self.objects.len() >= CSTA_MONITORS || on_object >= CSTA_MONITORS_PER_DEVICE {
            let detail = format!(
                "a session may have {CSTA_MONITORS} monitors, {CSTA_MONITORS_PER_DEVICE} per object and type: stop one"
            );
            return Err(Failure::resource("overallMonitorLimitExceeded", detail));
        }
        // A standard filter lists the events to suppress. With Avaya's `invertFilter` it lists those to send.
        let is_inverted = request.flag("invertFilter");
        let filter = request.find("requestedMonitorFilter");
        let passes = |kind: &Kind| filter.is_none_or(|filter| filter.flag(kind.1) == is_inverted);
        let kinds = events::KINDS.into_iter().chain(agents::KINDS).filter(passes).collect();
        self.last_id += 1;
        let id = self.last_id.to_string();
        let response = Element::new("MonitorStartResponse").with_text(ID, &id).with_text("monitorExistingCalls", true);
        if let MonitorObject::Call(call) = &object {
            self.follow(call, object.clone());
        }
        self.objects.insert(id.clone(), object.clone());
        self.by_object.entry(object).or_default().push(Monitor { id, kinds });
        Ok(response)
    }

    pub fn stop(&mut self, request: &Element) -> Response {
        let id = required(request, ID)?;
        let object = self.objects.remove(id).ok_or_else(|| {
            Failure::operation("invalidMonitorCrossRefID", format!("this session has no monitor {id}"))
        })?;
        let mut monitors = self.by_object.remove(&object).unwrap_or_default();
        monitors.retain(|monitor| monitor.id != id);
        if !monitors.is_empty() {
            self.by_object.insert(object, monitors);
        }
        Ok(Element::new("MonitorStopResponse"))
    }

    /// The event reports of one log entry.
    pub fn reports(&mut self, update: &Update) -> Vec<Element> {
        let calls = events::from_call_changes(&update.calls, |call| self.observes(call));
        let mut reports = Vec::new();
        for event in calls.into_iter().chain(update.agents.iter().flat_map(agents::events)) {
            for (device, state) in &event.observers {
                reports.extend(self.reports_for(&event, &MonitorObject::Device(device.clone()), *state));
            }
            if let Some(call) = &event.call {
                self.report_to_followers(call, &event, &mut reports);
            }
        }
        reports
    }

    fn observes(&self, call: &Call) -> bool {
        let mut objects = call.connections.iter().flat_map(|connection| {
            [MonitorObject::Device(connection.device.clone()), MonitorObject::CallsVia(connection.device.clone())]
        });
        self.followers.contains_key(&call.id) || objects.any(|object| self.by_object.contains_key(&object))
    }

    fn follow(&mut self, call: &str, object: MonitorObject) {
        self.followers.entry(call.to_owned()).or_default().insert(object);
    }

    fn report_to_followers(&mut self, call: &str, event: &Event, reports: &mut Vec<Element>) {
        let inherited = event.absorbed().and_then(|old| self.followers.remove(old));
        let devices = event.observers.iter().map(|(device, _)| MonitorObject::CallsVia(device.clone()));
        for object in devices.chain(inherited.unwrap_or_default()) {
            if self.by_object.contains_key(&object) {
                self.follow(call, object);
            }
        }
        for object in self.followers.get(call).into_iter().flatten() {
            reports.extend(self.reports_for(event, object, None));
        }
        if event.kind != CALL_CLEARED {
            return;
        }
        let followers = self.followers.remove(call).unwrap_or_default();
        for object in followers.iter().filter(|object| matches!(object, MonitorObject::Call(_))) {
            for monitor in self.by_object.remove(object).unwrap_or_default() {
                self.objects.remove(&monitor.id);
                reports.push(Element::new("MonitorStop").with_text(ID, monitor.id));
            }
        }
    }

    /// Builds one event report for each monitor of `object` whose filter passes the event.
    fn reports_for(&self, event: &Event, object: &MonitorObject, state: Option<State>) -> Vec<Element> {
        let monitors = self.by_object.get(object).into_iter().flatten();
        monitors
            .filter(|monitor| monitor.kinds.contains(&event.kind))
            .map(|monitor| {
                Element::new(event.kind.0)
                    .with_text(ID, &monitor.id)
                    .with_all(event.head.iter().cloned())
                    .with_all(state.map(|state| Element::leaf("localConnectionInfo", state.as_str())))
                    .with_all(event.tail.iter().cloned())
            })
            .collect()
    }
}
