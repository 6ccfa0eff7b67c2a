//! Redirects a queued, ringing or IVR caller by command. If the destination is known to be unavailable, the command is
//! rejected and the call is unchanged.

use strowger_model::call::control::ControlError;
use strowger_model::call::{CallRow, Caller, Cause, ExitCause, ForwardInfo, ForwardReason, LegRole};
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::ivr::flow::IvrAction;
use strowger_model::operations::event::Value;
use strowger_model::pbx::calls::is_ringing_leg;
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::site::Target;

use crate::Engine;
use crate::call::legs::reserve_fork_slots;
use crate::ivr::stages::bot::internal_target;

impl Engine {
    pub(crate) fn redirect_call(&mut self, id: CallId, to: &str) -> Result<(), ControlError> {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id).filter(|call| is_redirectable(call) && self.can_enter_ivr(id));
        let call = call.ok_or(ControlError::NotRedirectable)?;
        let Some(target) = self.redirect_target(call, to) else {
            return self.deflect_external(id, to);
        };
        self.check_redirect_target(call, &target, to)?;
        let (is_waiting, run) = (call.is_waiting(), call.ivr().map(|ivr| ivr.run.clone()));
        self.event("call.redirected", id, [("to", Value::from(to))]);
        if let Some(call) = self.state.calls.get_mut(&id) {
            reserve_fork_slots(call);
            call.return_path.clear();
            (call.returned_at, call.redirected_to) = (now, Some(to.to_owned()));
            (call.forward, call.external_target, call.paced_since) = (None, None, None);
        }
        let ending = if is_waiting {
            self.overflow_call(id, &target, ExitCause::Redirect);
            None
        } else if let Some(run) = run {
            self.advance_ivr(id, run, IvrAction::Exit(target))
        } else {
            self.cancel_ringing_legs(id);
            self.route_to_target(id, &target)
        };
        if let Some(ending) = ending {
            self.end_or_recall(id, ending);
        }
        Ok(())
    }

    /// Resolves `to` to an extension, queue, site number or voicemail box.
    fn redirect_target(&self, call: &CallRow, to: &str) -> Option<Target> {
        internal_target(self.site(&call.tenant)?, to).or_else(|| {
            // Any extension may dial a voicemail box.
            let anyone = Caller::from_extension(Extension::from(""));
            let Destination::Script(script) = self.route_dialled(&call.tenant, &anyone, to) else {
                return None;
            };
            Some(Target::Script(script))
        })
    }

    fn check_redirect_target(&self, call: &CallRow, target: &Target, to: &str) -> Result<(), ControlError> {
        let (is_current, is_unavailable) = match target {
            Target::Queue(queue) => (self.is_waiting_in(call.id, queue), false),
            Target::Extension(extension) => (
                self.served_party(call).extension.as_ref() == Some(extension)
                    || call.may_forward() && ringing_extension(call) == Some(extension),
                self.extension_rejection(&(call.tenant.clone(), extension.clone())).is_some(),
            ),
            Target::Group(_) | Target::External(_) | Target::Script(_) => (false, false),
        };
        match (is_current, is_unavailable) {
            (true, _) => Err(ControlError::AlreadyThere(to.to_owned())),
            (false, true) => Err(ControlError::Unavailable(to.to_owned())),
            (false, false) => Ok(()),
        }
    }

    /// Forwards a ringing call to an external number as if the ringing phone had done so, under that extension's
    /// permissions and toll limits.
    fn deflect_external(&mut self, id: CallId, to: &str) -> Result<(), ControlError> {
        let call = self.state.calls.get(&id).filter(|call| call.may_forward());
        let (call, by) = call
            .and_then(|call| Some((call, ringing_extension(call)?)))
            .ok_or_else(|| ControlError::NotInternal(to.to_owned()))?;
        let ringing = || call.legs.iter().filter(|leg| is_ringing_leg(leg));
        let via = ringing().find_map(|leg| leg.forwarded.as_ref());
        let forwarded = ForwardInfo::new(by, to, ForwardReason::Phone, via);
        let cancelled: Vec<LegId> = ringing().map(|leg| leg.id).collect();
        if !self.forward_to(id, &forwarded) {
            return Err(ControlError::Unavailable(to.to_owned()));
        }
        for leg in cancelled {
            self.mark_ending(id, leg, Cause::ANSWERED_ELSEWHERE);
        }
        Ok(())
    }
}

fn is_redirectable(call: &CallRow) -> bool {
    let is_ringing = call.is_ringing() && call.consulting_leg().is_none() && !call.is_dialling_task();
    let is_in_ivr = call.ivr().is_some_and(|ivr| ivr.recording.is_none()) && !call.is_in_survey();
    call.emergency.is_none() && (call.is_waiting() || is_ringing || is_in_ivr)
}

fn ringing_extension(call: &CallRow) -> Option<&Extension> {
    call.legs.iter().filter(|leg| is_ringing_leg(leg)).find_map(|leg| {
        let LegRole::Extension(extension) = &leg.role else {
            return None;
        };
        Some(extension)
    })
}
