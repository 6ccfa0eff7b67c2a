//! Click-to-dial: a user or API client originates a call for an extension. Its phones ring first, then the number is
//! dialled on its behalf. Alternatively, a recording or TTS text is played to it.
//!
//! Invariants: the extension must be allowed to dial the number. Emergency numbers and feature codes, except call
//! pickup, must be dialled from a phone. The call counts against the extension's limits and is billed to it.

use strowger_model::acd::stages::callback_dial::Anchor;
use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, Caller, Cause, Disposition, LegRole};
use strowger_model::command::{CallArrived, Dial, Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, HoursName, LegId, RecordingId, TenantId};
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::{Destination, FeatureCode, route};
use strowger_model::ports::{Rows, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::training::Training;
use strowger_state::store::read_row;

use crate::Engine;
use crate::call::legs::endpoints;

/// Why a call is originated.
pub(crate) enum DialPurpose {
    Manual,
    /// Its customer is matched later, within the campaign's client.
    Campaign,
    Training(Training),
}

impl Engine {
    pub(crate) fn dial(&mut self, rows: &dyn Rows, id: String, tenant: TenantId, request: Dial) -> Reply {
        let started = if request.options.customer_first {
            let from = Caller::from_extension(request.extension.clone());
            let routes = [request.to.as_str(), request.extension.as_str()]
                .map(|number| self.route_dialled(&tenant, &from, number));
            self.dial_customer_first(rows, tenant, &request, &routes).map_err(Rejection::CallControl)
        } else {
            self.begin_dial(rows, tenant, request, self.pick_source_address(), DialPurpose::Manual)
        };
        let (outcome, call, error) = match &started {
            Ok((call, _)) => ("done", Some(call.to_string()), None),
            Err(rejection) => ("refused", None, Some(rejection.to_string())),
        };
        if !id.is_empty() {
            let fields = [("outcome", outcome.into()), ("error", Value::from(error)), ("call", call.into())];
            self.event("command.outcome", id, fields);
        }
        match started {
            Ok((call, leg)) => Reply::Call { call, leg },
            Err(rejection) => Reply::Refused(rejection),
        }
    }

    /// Originates a call for an extension: its phones ring, and the number is dialled once one answers.
    pub(crate) fn begin_dial(
        &mut self,
        rows: &dyn Rows,
        tenant: TenantId,
        request: Dial,
        anchor: Option<Anchor>,
        purpose: DialPurpose,
    ) -> Result<(CallId, LegId), Rejection> {
        let (extension, to) = (request.extension.clone(), request.to.clone());
        let site = self.site(&tenant).filter(|site| site.extensions.contains_key(&extension));
        site.ok_or_else(|| Rejection::NotFound(format!("extension {extension}")))?;
        let from = Caller::from_extension(extension.clone());
        let destination = self.route_dialled(&tenant, &from, &to);
        if let Some(recording) = request.recording {
            check_recording(rows, &tenant, recording)?;
        } else if request.text.is_none()
            && let Some(reason) = dial_rejection_reason(&extension, &to, &destination)
        {
            return Err(Rejection::Conflict(reason));
        }
        if self.reject_over_call_limit(&tenant, &from, &destination).is_some() {
            let reason = format!("extension {extension} has as many live calls as it may");
            return Err(Rejection::Conflict(reason));
        }
        self.originate(rows, tenant, &request, anchor, purpose)
    }

    /// Creates the call, and rings the extension's phones.
    pub(crate) fn originate(
        &mut self,
        rows: &dyn Rows,
        tenant: TenantId,
        request: &Dial,
        anchor: Option<Anchor>,
        purpose: DialPurpose,
    ) -> Result<(CallId, LegId), Rejection> {
        let (extension, site) = (request.extension.clone(), self.site(&tenant).cloned());
        let targets = self.extension_targets(&(tenant.clone(), extension.clone()));
        if targets.is_empty() {
            let reason = format!("no phone is registered at extension {extension}");
            return Err(Rejection::Conflict(reason));
        }
        let (address, epoch, node) = anchor.ok_or_else(|| Rejection::Conflict("no node can call now".to_owned()))?;
        let from = Caller::from_extension(extension.clone());
        let arrived = CallArrived {
            called: request.called,
            data: request.data.clone(),
            ..CallArrived::new(tenant, address, node, epoch, from, request.to.clone())
        };
        let party = matches!(purpose, DialPurpose::Manual).then(|| self.match_customer(rows, &arrived)).flatten();
        let mut call = self.new_call(arrived);
        let id = call.id;
        let until = self.state.meta.now.plus(request.options.ring_ms());
        call.caller_id = request.options.caller_id;
        call.stage = Stage::originating(until, request);
        // The leg that answers becomes the caller's leg.
        call.legs.clear();
        let fields = endpoints(call.from.number.as_str(), call.to.as_str());
        if let DialPurpose::Training(training) = purpose {
            (call.client, call.placed_by) = (None, Some(training.agent.clone()));
            call.training = Some(Box::new(training));
        } else {
            self.event("call.dialled", id, fields);
            if let Some((party, site)) = party.zip(site) {
                self.attach_matched_customer(&mut call, &site, party);
            }
        }
        self.state.calls.insert(call);
        self.state.set_deadline(until, Deadline::Call(id));
        let role = LegRole::Extension(extension);
        let legs = targets.into_iter();
        let legs: Vec<LegId> = legs.map(|target| self.add_leg(id, role.clone(), target)).collect();
        Ok((id, legs.first().copied().unwrap_or_default()))
    }

    /// Dials the destination once the extension has answered. Returns the call's ending if that is no longer possible.
    pub(crate) fn dial_destination(&mut self, id: CallId, called: Option<E164>) -> Option<(Disposition, Cause)> {
        let call = self.state.calls.get(&id)?;
        // The hours and the route are checked again, since either may have changed while the phone rang.
        if self.is_outside_calling_hours(call) {
            return Some((Disposition::Rejected, Cause::CLOSED));
        }
        let extension = call.from.extension.clone()?;
        let destination = self.route_dialled(&call.tenant, &call.from, &call.to);
        if dial_rejection_reason(&extension, &call.to, &destination).is_some() {
            return Some((Disposition::Rejected, Cause::UNKNOWN_NUMBER));
        }
        self.route_call(id, destination, called)
    }

    pub(crate) fn route_dialled(&self, tenant: &TenantId, from: &Caller, to: &str) -> Destination {
        let is_open = |hours: &HoursName| self.is_open(tenant, hours);
        match self.site(tenant) {
            Some(site) => self.or_direct_voicemail(site, from, to, route(site, is_open, from, to)),
            None => Destination::Refused(Cause::UNKNOWN_NUMBER),
        }
    }

    /// Whether a campaign's calling hours ended while the agent's phone was ringing.
    pub(crate) fn is_outside_calling_hours(&self, call: &CallRow) -> bool {
        let site = self.site(&call.tenant);
        let opens_at = call.task.as_ref().and_then(|task| {
            self.calling_hours_open_at(site?, site?.campaign(&task.campaign)?, task.number, &task.time_zones)
        });
        opens_at.is_some()
    }
}

/// Rejects a recording of another tenant.
fn check_recording(rows: &dyn Rows, tenant: &TenantId, recording: RecordingId) -> Result<(), Rejection> {
    let row = read_row::<RecordingRow>(rows, Table::Recording, &recording.0.to_be_bytes());
    // Another tenant's recording gets the same error as one that does not exist.
    if row.is_none_or(|row| row.tenant != *tenant) {
        return Err(Rejection::NotFound(format!("recording {recording}")));
    }
    Ok(())
}

/// The reason why click-to-dial cannot call this destination, if any.
fn dial_rejection_reason(extension: &Extension, to: &str, destination: &Destination) -> Option<String> {
    match destination {
        Destination::Extension(_)
        | Destination::Queue { .. }
        | Destination::Trunk { .. }
        | Destination::Group(_)
        | Destination::Script(_)
        | Destination::Parking(_)
        | Destination::Room(_)
        | Destination::Closed(_)
        | Destination::Code(FeatureCode::Pickup(_), _) => None,
        Destination::Emergency { .. } | Destination::Code(..) => {
            Some(format!("{to} is an emergency number or a feature code: it is dialled at a phone"))
        }
        Destination::Refused(_) => Some(format!("extension {extension} cannot call {to}")),
    }
}
