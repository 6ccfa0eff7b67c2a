//! Customer-first calls: an external number is dialled, and on answer it is connected to an extension, queue, ring
//! group or IVR.
//!
//! An extension is billed for the call, and becomes its caller by answering. Without an extension, only numbers
//! permitted for callbacks are dialled. No agent is on the line when the customer answers, so the DNC lists apply.

use strowger_model::call::control::{ControlError, CustomerFirst};
use strowger_model::call::stage::{Outdial, Stage};
use strowger_model::call::{Caller, Cause, Disposition, LegRole};
use strowger_model::command::{CallArrived, Dial};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, ClientName, LegId, TenantId};
use strowger_model::outbound::person::Person;
use strowger_model::outbound::task::dnc_entry;
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::ports::Rows;
use strowger_model::site::Site;
use strowger_state::State;

use crate::Engine;
use crate::call::legs::endpoints;

impl Engine {
    /// Rings the customer. `routes` are the destinations of the first and second party.
    pub(crate) fn dial_customer_first(
        &mut self,
        rows: &dyn Rows,
        tenant: TenantId,
        request: &Dial,
        routes: &[Destination; 2],
    ) -> Result<(CallId, LegId), ControlError> {
        let site = self.site(&tenant).cloned().ok_or(ControlError::NoTrunk)?;
        self.check_customer_first(rows, &site, request, routes)?;
        let (address, epoch, node) = self.pick_source_address().ok_or(ControlError::NoTrunk)?;
        let from = Caller::from_extension(request.extension.clone());
        // Customers and clients are matched as for a call to the second party's number.
        let mut arrived = CallArrived {
            called: request.called,
            data: request.data.clone(),
            ..CallArrived::new(tenant, address, node, epoch, from, request.extension.to_string())
        };
        let party = self.match_customer(rows, &arrived);
        // The second party may be a queue, ring group or IVR, which is not billed as an extension.
        arrived.from.extension.take_if(|number| !site.extensions.contains_key(&*number));
        let mut call = self.new_call(arrived);
        let (id, until) = (call.id, self.state.meta.now.plus(request.options.ring_ms()));
        call.to.clone_from(&request.to);
        call.stage = Stage::from(Outdial { until });
        call.legs.clear();
        call.caller_id = request.options.caller_id;
        call.customer_first =
            Some(Box::new(CustomerFirst { number: request.called, auto_answer: request.auto_answer, answered: None }));
        let fields = endpoints(request.extension.as_str(), request.to.as_str());
        self.event("call.dialled", id, fields);
        if let Some(party) = party {
            self.attach_matched_customer(&mut call, &site, party);
        }
        self.state.calls.insert(call);
        if let Some(ending) = self.ring_trunk(id, request.called, None) {
            self.close_call(id, ending);
            return Err(match ending {
                (_, Cause::NUMBER_BARRED) => ControlError::Barred,
                (Disposition::Rejected, _) => ControlError::Limited,
                _ => ControlError::NoTrunk,
            });
        }
        self.state.set_deadline(until, Deadline::Call(id));
        let leg = self.state.calls.get(&id).and_then(|call| Some(call.caller()?.id));
        Ok((id, leg.unwrap_or_default()))
    }

    fn check_customer_first(
        &self,
        rows: &dyn Rows,
        site: &Site,
        request: &Dial,
        [first, second]: &[Destination; 2],
    ) -> Result<(), ControlError> {
        let is_available = match second {
            Destination::Extension(extension) => {
                let key = (site.tenant.clone(), extension.clone());
                !self.extension_targets(&key).is_empty() && !self.is_busy_or_dnd(&key, None)
            }
            Destination::Closed(_) => false,
            _ if is_internal(second) => true,
            _ => return Err(ControlError::NotInternal(request.extension.to_string())),
        };
        let number = match first {
            Destination::Trunk { to, number } if *to == request.to => number,
            Destination::Refused(Cause::FORBIDDEN) => return Err(ControlError::Barred),
            _ => return Err(ControlError::NotExternal),
        };
        let extension = site.extensions.get(&request.extension);
        if extension.is_none() && !State::can_call_back(site, number) {
            return Err(ControlError::Barred);
        }
        let client: Option<&ClientName> =
            site.client_of_number(request.extension.as_str()).or_else(|| extension?.client.as_ref());
        let numbers = match self.has_level(4) {
            true => Person::of_number(rows, site, client, (request.called, None)).numbers,
            false => request.called.into_iter().collect(),
        };
        if numbers.into_iter().any(|number| dnc_entry(rows, &site.tenant, client, number).is_some()) {
            return Err(ControlError::DoNotCall);
        }
        if !is_available {
            return Err(ControlError::Unavailable(request.extension.to_string()));
        }
        Ok(())
    }

    /// Routes the customer, who has answered on `leg`. On failure, returns the call's ending.
    pub(crate) fn route_answered_customer(
        &mut self,
        (id, leg): (CallId, LegId),
        destination: Destination,
    ) -> Option<(Disposition, Cause)> {
        let now = self.state.meta.now;
        let call = self.state.calls.get_mut(&id)?;
        call.returned_at = now;
        let customer_first = call.customer_first.as_mut()?;
        customer_first.answered = Some(leg);
        let auto_answer = customer_first.auto_answer;
        self.restart_ring_timeout(id);
        match destination {
            Destination::Extension(extension) => {
                let ending = self.route_to_extension(id, &extension, None);
                let role = LegRole::Extension(extension);
                for leg in &mut self.state.calls.get_mut(&id)?.legs {
                    leg.auto_answer |= auto_answer && leg.role == role;
                }
                ending
            }
            other if is_internal(&other) => self.route_call(id, other, None),
            _ => Some((Disposition::Rejected, Cause::REMOVED)),
        }
    }

    /// Makes the originating extension the caller once it answers, so that the rest is an ordinary outbound call. `None`
    /// for any other answer.
    pub(crate) fn connect_originator(&mut self, id: CallId, leg: LegId) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|call| call.transfers.is_empty())?;
        let customer = call.customer_first.as_ref()?.answered?;
        let role = LegRole::Extension(call.from.extension.clone()?);
        if call.leg(leg)?.role != role || call.caller()?.id != customer {
            return None;
        }
        let call = self.state.calls.get_mut(&id)?;
        call.leg_mut(leg)?.role = LegRole::Caller;
        call.move_leg_first(leg);
        self.bridge(id, customer);
        Some(())
    }
}

fn is_internal(destination: &Destination) -> bool {
    matches!(
        destination,
        Destination::Queue { .. } | Destination::Group(_) | Destination::Script(_) | Destination::Closed(_)
    )
}
