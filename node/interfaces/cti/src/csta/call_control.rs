//! The call control services. Each maps to one REST API command.

use strowger_api::{Action, LegAction};
use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_model::call::data::Variables;
use strowger_supervisor::task;

use super::failure::{Failure, Response, reject_unsupported, required};
use super::model::{Call, Connection, State, connection_id, consult_id};
use super::services::Services;
use super::xml::Element;

const UNSUPPORTED: [(&str, &str); 4] = [
    ("accountCode", "accountCodeNotSupported"),
    ("authCode", "authorisationCodeNotSupported"),
    ("correlatorData", "correlatorDataNotSupported"),
    ("userData", "userDataNotSupported"),
];

impl Services {
    /// Executes a service, and returns the connection that its response names, if any.
    pub async fn call_control(&self, request: &Element) -> Result<Option<Element>, Failure> {
        reject_unsupported(request, &UNSUPPORTED)?;
        let (action, result) = match &*request.name {
            "MakeCall" => return self.make_call(request).await.map(Some),
            "ConsultationCall" => return self.consult(request).await.map(Some),
            "AnswerCall" => (self.leg_action(request, "callToBeAnswered", LegAction::Answer)?, None),
            "HoldCall" => (self.leg_action(request, "callToBeHeld", LegAction::Hold)?, None),
            "RetrieveCall" => (self.leg_action(request, "callToBeRetrieved", LegAction::Resume)?, None),
            "ClearConnection" => (self.leg_action(request, "connectionToBeCleared", LegAction::Hangup)?, None),
            "ClearCall" => (clear(&self.call(request, "callToBeCleared")?), None),
            "SingleStepTransferCall" => {
                let (call, requester) = self.transferor(request, "activeCall")?;
                let to = required(request, "transferredTo")?;
                (transfer(&call, &requester, to, false), Some(connection_id("transferredCall", &call.id, to)))
            }
            "SingleStepConferenceCall" => self.add_party(request)?,
            "TransferCall" | "ConferenceCall" | "ReconnectCall" => self.end_consult(request)?,
            name => {
                return Err(Failure::operation(
                    "serviceNotSupported",
                    format!("{name} is not supported: see GetCSTAFeatures"),
                ));
            }
        };
        self.session.command(action).await?;
        Ok(result)
    }

    async fn make_call(&self, request: &Element) -> Response {
        let device = self.device(request, "callingDevice")?;
        let auto_answer = match request.value("autoOriginate") {
            Some("doNotPrompt") => true,
            Some("prompt") | None => false,
            Some(_) => {
                return Err(Failure::operation("invalidParameterValue", "autoOriginate must be prompt or doNotPrompt"));
            }
        };
        let mut data = Variables::new();
        for variable in request.find("callData").into_iter().flat_map(|data| &data.children) {
            data.insert(required(variable, "name")?.to_owned(), variable.value("value").unwrap_or_default().to_owned());
        }
        let dial = Action::CallDial {
            extension: device.to_owned(),
            to: required(request, "calledDirectoryNumber")?.to_owned(),
            auto_answer,
            data,
            caller_id: None,
            customer_first: false,
            timeout_ms: None,
        };
        let call = self.session.command(dial).await?.call.unwrap_or_default();
        Ok(connection_id("callingDevice", &call, device))
    }

    async fn consult(&self, request: &Element) -> Response {
        let (call, requester) = self.transferor(request, "existingCall")?;
        let to = required(request, "consultedDevice")?;
        let site = self.context.site()?;
        let dialled = Subscriber::without_context(to.to_owned());
        let resolve = move || Directory::from_site(&site).resolve(&site, &dialled);
        let number = task::spawn_blocking(resolve).await.unwrap_or_else(|_| to.to_owned());
        let reader = self.session.reader()?;
        if requester.leg.is_some_and(|leg| reader.is_blind_only(call.source.id, leg, &number)) {
            return Err(Failure::operation(
                "requestIncompatibleWithCalledDevice",
                format!("{to} is a queue, IVR, mailbox, conference or parking slot: use SingleStepTransferCall"),
            ));
        }
        self.session.command(transfer(&call, &requester, to, true)).await?;
        let id = reader.get::<strowger_model::call::CallRow>(&call.source.id).as_ref().map(consult_id);
        let id = id.ok_or_else(|| Failure::state("noActiveCall", format!("{} has ended", call.id)))?;
        Ok(connection_id("initiatedCall", &id, &requester.device))
    }

    /// Resolves the call and connection of the party requesting a transfer or consultation, and checks that the session
    /// may act for that party.
    fn transferor(&self, request: &Element, name: &str) -> Result<(Call, Connection), Failure> {
        let (call, requester) = self.connection(request, name)?;
        let leg = requester
            .leg
            .and_then(|leg| call.source.leg(leg))
            .ok_or_else(|| Failure::state("invalidConnectionState", "a queue cannot transfer a call"))?;
        if !self.session.can_transfer_as(leg)? {
            return Err(Failure::operation(
                "privilegeViolationSpecifiedDevice",
                format!("{name} must name the agent's own connection"),
            ));
        }
        Ok((call, requester))
    }

    fn leg_action(&self, request: &Element, name: &str, action: LegAction) -> Result<Action, Failure> {
        let (call, connection) = self.connection(request, name)?;
        let row = &call.source.row;
        let leg = match (action, connection.leg) {
            (LegAction::Hangup, leg) if call.is_consult || leg.is_none() => {
                return Ok(clear(&call));
            }
            // The consulting party uses one leg for both calls, so clearing its connection to the held call hangs up
            // the held party's leg instead.
            (LegAction::Hangup, leg) if row.consulting_leg() == leg => row.caller().map(|held| held.id),
            (LegAction::Answer, _) if !matches!(connection.state, State::Alerting | State::Initiated) => {
                return Err(Failure::state("noCallToAnswer", format!("{} is not ringing", connection.device)));
            }
            (_, leg) => leg,
        };
        let leg = leg.ok_or_else(|| Failure::state("invalidConnectionState", "a queue cannot hold a call"))?;
        Ok(Action::CallLeg { call: row.id.to_string(), leg: leg.to_string(), action })
    }

    fn add_party(&self, request: &Element) -> Result<(Action, Option<Element>), Failure> {
        if request.value("participationType").is_some_and(|kind| kind != "active") {
            return Err(Failure::operation("invalidParticipationType", "only active participation is supported"));
        }
        let (call, requester) = self.connection(request, "activeCall")?;
        let to = required(request, "deviceToJoin")?;
        let join =
            Action::CallJoin { call: call.source.id.to_string(), to: Some(to.to_owned()), by: Some(requester.device) };
        Ok((join, Some(connection_id("conferencedCall", &call.id, to))))
    }

    /// Transfers, conferences or reconnects a held call and an active one.
    fn end_consult(&self, request: &Element) -> Result<(Action, Option<Element>), Failure> {
        let (held, requester) = self.connection(request, "heldCall")?;
        let (active, active_connection) = self.connection(request, "activeCall")?;
        if requester.device != active_connection.device {
            return Err(Failure::operation("notSameDevice", "heldCall and activeCall must name the same device"));
        }
        if held.is_consult || held.id == active.id {
            return Err(Failure::operation(
                "invalidHeldCallID",
                "heldCall must be the original call, and activeCall the consult",
            ));
        }
        let target = active.connections.iter().find(|connection| connection.device != requester.device);
        let transferred = Some(connection_id(
            "transferredCall",
            &held.id,
            target.map_or(&active.called, |connection| &connection.device),
        ));
        let call = held.id.clone();
        Ok(match (&*request.name, held.source.id == active.source.id) {
            ("TransferCall", true) => (Action::CallComplete { call }, transferred),
            ("TransferCall", false) => {
                (Action::CallConnect { call, consult: active.id, extension: requester.device }, transferred)
            }
            ("ConferenceCall", true) => (
                Action::CallJoin { call, to: None, by: None },
                Some(connection_id("conferenceCall", &held.id, &requester.device)),
            ),
            (_, true) => (Action::CallReconnect { call }, None),
            (_, false) => {
                return Err(Failure::operation(
                    "requestIncompatibleWithActiveConnection",
                    "start activeCall with ConsultationCall",
                ));
            }
        })
    }
}

fn transfer(call: &Call, requester: &Connection, to: &str, consult: bool) -> Action {
    Action::CallTransfer {
        call: call.source.id.to_string(),
        to: to.to_owned(),
        by: Some(requester.device.clone()),
        consult,
    }
}

fn clear(cleared: &Call) -> Action {
    let call = cleared.source.id.to_string();
    match cleared.is_consult {
        true => Action::CallReconnect { call },
        false => Action::CallHangup { call },
    }
}
