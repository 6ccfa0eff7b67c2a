//! Dispatches service requests, resolves their devices and connections, and implements the query services.

use std::sync::Arc;

use strowger_api::ops;
use strowger_model::ids::{CallId, QueueName};
use strowger_model::site::Target;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::ScopedResource;

use super::events::{self, Kind};
use super::failure::{Failure, Response, required};
use super::model::{Call, Connection, QUEUE, connection_id, subject};
use super::monitors::{MonitorObject, Monitors};
use super::routing::Routing;
use super::status::{self, StatusRegistration};
use super::xml::Element;
use super::{AVAYA, NAMESPACE, agents};
use crate::session::Session;

/// The services as `GetCSTAFeatures` lists them, in the schema's order.
const FEATURES: [(&str, &[&str]); 7] = [
    ("capExchangeServList", &["getCSTAFeatures"]),
    ("systemStatServList", &["systemRegister", "systemStatusRegisterCancel", "requestSystemStatus", "systemStatus"]),
    ("monitoringServList", &["monitorStart", "monitorStop"]),
    ("snapshotServList", &["snapshotCall", "snapshotDevice"]),
    (
        "callControlServList",
        &[
            "answerCall",
            "clearCall",
            "clearConnection",
            "conferenceCall",
            "consultationCall",
            "holdCall",
            "makeCall",
            "reconnectCall",
            "retrieveCall",
            "singleStepConference",
            "singleStepTransfer",
            "transferCall",
        ],
    ),
    (
        "routeingServList",
        &[
            "routeRegister",
            "routeRegisterCancel",
            "routeEnd",
            "routeReject",
            "routeRequest",
            "routeSelect",
            "routeUsed",
        ],
    ),
    ("logicalServList", &["getAgentState", "setAgentState"]),
];

/// The services of an authenticated client.
pub(super) struct Services {
    pub context: Arc<NodeContext>,
    pub session: Session,
    pub monitors: Monitors,
    pub routing: Routing,
    pub status: StatusRegistration,
}

impl Services {
    /// The positive or negative acknowledgement of a request.
    pub async fn respond(&mut self, request: &Element) -> Element {
        self.dispatch(request).await.unwrap_or_else(Failure::element)
    }

    async fn dispatch(&mut self, request: &Element) -> Response {
        let response = Element::new(format!("{}Response", request.name));
        Ok(match &*request.name {
            "GetCSTAFeatures" => response.with_all(features()),
            "SystemStatus" => response,
            "RequestSystemStatus" => response.with_text("systemStatus", status::current(&self.context)),
            "SystemRegister" => self.status.register(&self.context, request)?,
            "SystemRegisterCancel" => self.status.cancel(request)?,
            "RouteRegister" => self.register_route(request)?,
            "RouteRegisterCancel" => self.routing.cancel(request)?,
            "MonitorStart" => self.start_monitor(request)?,
            "MonitorStop" => self.monitors.stop(request)?,
            "SnapshotDevice" => response.with(self.snapshot_device(request)?),
            "SnapshotCall" => response.with_all(self.snapshot_call(request)?),
            "GetAgentState" => self.agent_state(request)?,
            "SetAgentState" => self.set_agent_state(request).await?,
            // DMCC clients request a device ID before using a number. Our device ID is the number itself.
            "GetDeviceId" | "GetThirdPartyDeviceId" => {
                response.in_namespace(AVAYA).with_text("device", required(request, "extension")?)
            }
            "ReleaseDeviceId" => response.in_namespace(AVAYA),
            "GetCallLinkageData" => {
                // The parameter is Avaya's, but its type is CSTA's.
                let mut linkage = self.call(request, "call")?.linkage();
                for child in &mut linkage.children {
                    child.namespace = Some(NAMESPACE);
                }
                response.in_namespace(AVAYA).with(linkage)
            }
            _ => response.with_all(self.call_control(request).await?),
        })
    }

    fn start_monitor(&mut self, request: &Element) -> Response {
        self.session.authorize(ops::events::OPERATION)?;
        let object = match (request.find("callObject"), request.value("monitorType")) {
            (Some(_), None | Some("call")) => MonitorObject::Call(self.call(request, "callObject")?.id),
            (None, None | Some("device")) => {
                MonitorObject::Device(self.device_or_queue_number(request, "deviceObject")?)
            }
            (None, Some("call")) => MonitorObject::CallsVia(self.device_or_queue_number(request, "deviceObject")?),
            _ => {
                return Err(Failure::operation(
                    "monitorTypeNotSupported",
                    "use the monitorType call, or device with a deviceObject",
                ));
            }
        };
        self.monitors.start(object, request)
    }

    fn snapshot_device(&self, request: &Element) -> Response {
        self.session.authorize(ops::call_list::OPERATION)?;
        let device = self.device_or_queue_number(request, "snapshotObject")?;
        let device = device.as_str();
        let calls = self.session.calls();
        let items = calls.iter().flat_map(Call::project).filter_map(|call| {
            let others = call.connections.iter().filter(|connection| connection.device != device);
            let states = std::iter::once(call.connection_at(device)?).chain(others);
            let states = states.map(|connection| Element::leaf("localConnectionState", connection.state.as_str()));
            let item = Element::new("snapshotDeviceResponseInfo")
                .with(connection_id("connectionIdentifier", &call.id, device))
                .with(Element::new("compoundCallState").with_all(states).wrap_in(&["localCallState"]));
            Some(item)
        });
        Ok(snapshot(items))
    }

    fn snapshot_call(&self, request: &Element) -> Result<Vec<Element>, Failure> {
        self.session.authorize(ops::call_list::OPERATION)?;
        let call = self.call(request, "snapshotObject")?;
        let items = call.connections.iter().map(|connection| {
            Element::new("snapshotCallResponseInfo")
                .with(subject("deviceOnCall", &connection.number))
                .with(connection_id("callIdentifier", &call.id, &connection.device))
                .with_text("localConnectionInfo", connection.state.as_str())
        });
        let mut parameters = vec![snapshot(items)];
        parameters.extend(call.parties());
        parameters.push(call.linkage());
        parameters.extend(call.data());
        Ok(parameters)
    }

    /// The extension or queue named by a parameter. Devices outside the token's scope are reported as nonexistent.
    pub fn device<'r>(&self, request: &'r Element, name: &str) -> Result<&'r str, Failure> {
        let device = required(request, name)?;
        let is_visible = match device.strip_prefix(QUEUE) {
            Some(queue) => self.can_see_queue(queue)?,
            None => self.session.can_see_extension(device) || self.agent_at(device).is_some(),
        };
        let unknown = || {
            Failure::operation(
                "invalidDeviceID",
                format!(
                    "no such device {device}: use an extension, a queue's number or queue:NAME within the token's scope"
                ),
            )
        };
        is_visible.then_some(device).ok_or_else(unknown)
    }

    /// Like [`Self::device`], but a number that routes to a queue resolves to that queue.
    pub fn device_or_queue_number(&self, request: &Element, name: &str) -> Result<String, Failure> {
        let site = self.context.site()?;
        let number = site.numbers.get(required(request, name)?);
        if let Some(Target::Queue(queue)) = number.map(|number| &number.target)
            && self.can_see_queue(queue.as_str())?
        {
            return Ok(format!("{QUEUE}{queue}"));
        }
        self.device(request, name).map(str::to_owned)
    }

    fn can_see_queue(&self, queue: &str) -> Result<bool, Failure> {
        let exists = self.context.site()?.queues.contains_key(&QueueName::from(queue));
        Ok(exists && self.session.reader()?.can_view(ScopedResource::Queue(queue)))
    }

    /// The call of a `ConnectionID` parameter.
    pub fn call(&self, request: &Element, name: &str) -> Result<Call, Failure> {
        let id = required(request.find(name).ok_or_else(|| Failure::missing(name))?, "callID")?;
        let source: Option<CallId> = id.split('-').next().and_then(|id| id.parse().ok());
        let source = self.session.calls().into_iter().find(|call| Some(call.id) == source);
        let call = source.iter().flat_map(Call::project).find(|call| call.id == id && !call.connections.is_empty());
        call.ok_or_else(|| Failure::operation("invalidCallID", format!("no such live call {id}")))
    }

    /// The connection of a `ConnectionID` parameter. An external party may also be named by its number.
    pub fn connection(&self, request: &Element, name: &str) -> Result<(Call, Connection), Failure> {
        let call = self.call(request, name)?;
        let device = required(request.find(name).ok_or_else(|| Failure::missing(name))?, "deviceID")?;
        let by_number = || call.connections.iter().find(|connection| connection.number == device);
        match call.connection_at(device).or_else(by_number).cloned() {
            Some(connection) => Ok((call, connection)),
            None => Err(Failure::operation("invalidConnectionID", format!("{device} is not in {}", call.id))),
        }
    }
}

fn snapshot(items: impl Iterator<Item = Element>) -> Element {
    Element::new("snapshotData").with_all(items).wrap_in(&["crossRefIDorSnapshotData"])
}

fn features() -> [Element; 2] {
    let services =
        FEATURES.map(|(list, names)| Element::new(list).with_all(names.iter().map(|name| Element::new(*name))));
    let list =
        |name: &'static str, kinds: &[Kind]| Element::new(name).with_all(kinds.iter().map(|kind| Element::new(kind.1)));
    [
        Element::new("supportedServices").with_all(services),
        Element::new("supportedEvents")
            .with(list("callControlEvtsList", &events::KINDS))
            .with(list("logicalEvtsList", &agents::KINDS)),
    ]
}
