//! The device monitors of one application session, with their filters.

use std::collections::BTreeMap;

use super::agents;
use super::events::{self, Kind};
use super::failure::{Failure, Response, required};
use super::xml::Element;
use crate::limits::{CSTA_MONITORS, CSTA_MONITORS_PER_DEVICE};
use crate::view::Update;

struct Monitor {
    id: String,
    kinds: Vec<Kind>,
}

#[derive(Default)]
pub(super) struct Monitors {
    by_device: BTreeMap<String, Vec<Monitor>>,
    /// The device of each cross-reference ID.
    devices: BTreeMap<String, String>,
    started: u64,
}

impl Monitors {
    pub fn start(&mut self, device: &str, request: &Element) -> Response {
        let on_device = self.by_device.get(device).map_or(0, Vec::len);
        if self.devices.len() >= CSTA_MONITORS || on_device >= CSTA_MONITORS_PER_DEVICE {
            let detail = format!(
                "a session may have {CSTA_MONITORS} monitors, {CSTA_MONITORS_PER_DEVICE} per device: stop one"
            );
            return Err(Failure::resource("overallMonitorLimitExceeded", detail));
        }
        // A standard filter lists the events to suppress. With Avaya's `invertFilter` it lists those to send.
        let is_inverted = request.flag("invertFilter");
        let filter = request.find("requestedMonitorFilter");
        let passes = |kind: &Kind| filter.is_none_or(|filter| filter.flag(kind.1) == is_inverted);
        let kinds = events::KINDS
            .into_iter()
            .chain(agents::KINDS)
            .filter(passes)
            .collect();
        self.started += 1;
        let id = self.started.to_string();
        let response = Element::new("MonitorStartResponse")
            .with_text("monitorCrossRefID", &id)
            .with_text("monitorExistingCalls", true);
        self.devices.insert(id.clone(), device.to_owned());
        self.by_device
            .entry(device.to_owned())
            .or_default()
            .push(Monitor { id, kinds });
        Ok(response)
    }

    pub fn stop(&mut self, request: &Element) -> Response {
        let id = required(request, "monitorCrossRefID")?;
        let device = self.devices.remove(id);
        let device = device.ok_or_else(|| {
            Failure::operation(
                "invalidMonitorCrossRefID",
                format!("this session has no monitor {id}"),
            )
        })?;
        let mut monitors = self.by_device.remove(&device).unwrap_or_default();
        monitors.retain(|monitor| monitor.id != id);
        if !monitors.is_empty() {
            self.by_device.insert(device, monitors);
        }
        Ok(Element::new("MonitorStopResponse"))
    }

    /// The event reports of one log entry.
    pub fn reports(&self, update: &Update) -> Vec<Element> {
        let calls =
            events::from_call_changes(&update.calls, |device| self.by_device.contains_key(device));
        let mut reports = Vec::new();
        for event in calls
            .into_iter()
            .chain(update.agents.iter().flat_map(agents::events))
        {
            for (device, state) in &event.observers {
                let monitors = self.by_device.get(device).into_iter().flatten();
                reports.extend(
                    monitors
                        .filter(|monitor| monitor.kinds.contains(&event.kind))
                        .map(|monitor| {
                            Element::new(event.kind.0)
                                .with_text("monitorCrossRefID", &monitor.id)
                                .with_all(event.head.iter().cloned())
                                .with_all(state.map(|state| {
                                    Element::leaf("localConnectionInfo", state.as_str())
                                }))
                                .with_all(event.tail.iter().cloned())
                        }),
                );
            }
        }
        reports
    }
}
