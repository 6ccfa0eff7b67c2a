//! Dispatches operator and API actions on agents, calls and nodes, and implements the transfer and conference actions.
//!
//! A commanded transfer behaves as if a connected party had pressed the transfer button, with that party's dialling
//! permissions. The difference is that the PBX releases the transferor, whose phone did not request the transfer.

use strowger_model::call::join::OtherLeg;
use strowger_model::call::{CallRow, Caller, Cause, LegRow};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::{CallId, ClientName, Extension, LegId, TenantId};
use strowger_model::limits;
use strowger_model::pbx::transfer::TransferProgress;
use strowger_model::ports::Rows;

use crate::Engine;
use crate::pbx::transfer::TransferMode;

/// How rejections refer to the party whose permissions apply to a transfer.
const TRANSFEROR: &str = "the party that passes it on";
/// How rejections refer to the party who adds another to a call.
const INVITER: &str = "the party that adds it";

/// Describes why the destination refused the call. `by` is the party whose permissions applied.
fn describe_cause(cause: Cause, by: &str) -> String {
    let text = match cause {
        Cause::SLOT_OCCUPIED => "another call is parked there",
        Cause::TOO_MANY_PARKED => return format!("{by} has too many others parked"),
        Cause::OUTBOUND_CALL_LIMIT => return format!("{by} has too many calls over trunks"),
        Cause::NUMBER_BARRED => return format!("{by} may not call this number outside"),
        Cause::HOURS_BARRED => return format!("{by} may not call outside at this time"),
        Cause::LIMIT => "a limit for calls outside is reached (`strowger limit list`)",
        Cause::CLOSED => "it is closed",
        Cause::QUEUED_CALL_LIMIT => "that extension has as many calls in queues as it may",
        _ => match cause.status {
            403 => return format!("{by} may not call there"),
            404 => "no extension, number or route of the site takes it",
            480 => "no phone is registered there",
            482 => "it leads to a party of this call",
            486 => "it is busy",
            status => return format!("it failed with status {status}"),
        },
    };
    text.to_owned()
}

impl Engine {
    /// The transferor's leg: the party at `by`, or else the called party in preference to the caller.
    fn transferor_leg(&self, call: &CallRow, by: Option<&Extension>) -> Option<LegId> {
        let is_candidate = |leg: &&LegRow| {
            let is_match = by.is_none_or(|by| self.party_at(call, leg).extension.as_ref() == Some(by));
            is_match && self.can_transfer(call, leg.id)
        };
        let candidates = call.connected_legs().filter(is_candidate);
        candidates.last().map(|leg| leg.id)
    }

    /// Starts a blind or attended transfer of a connected party.
    pub(crate) fn transfer(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        (to, mode): (String, TransferMode),
        by: Option<&Extension>,
    ) -> Result<(), Rejection> {
        let call = self.state.calls.of_tenant(tenant, id)?;
        let leg = self.transferor_leg(call, by);
        if by.is_none()
            && matches!(mode, TransferMode::Blind)
            && let Some(result) = self.transfer_from_bot(id, &to)
        {
            return result;
        }
        let leg = leg.ok_or_else(|| {
            Rejection::Conflict(match by {
                Some(by) => format!("{by} cannot pass on a party of {id} now"),
                None => format!("nobody can pass on a party of {id} now"),
            })
        })?;
        self.handle_refer(id, (leg, 0), to.clone(), mode);
        let last = self.state.calls.get(&id).and_then(|call| call.transfers.last());
        match last.map(|last| last.progress) {
            Some(TransferProgress::Finished(cause)) if cause != Cause::NORMAL => {
                Err(Rejection::Conflict(format!("{to} does not take {id}: {}", describe_cause(cause, TRANSFEROR))))
            }
            _ => Ok(()),
        }
    }

    fn connect_by_command(
        &mut self,
        tenant: &TenantId,
        (id, consult): (CallId, CallId),
        by: &Extension,
    ) -> Result<(), Rejection> {
        // A conference is always the transfer target.
        let is_conference = self.state.calls.get(&id).is_some_and(|call| self.transfer_room(call).is_some());
        let (id, consult) = if is_conference { (consult, id) } else { (id, consult) };
        let (row, _) = self.call_and_agent(tenant, consult, None)?;
        let mut live = row.legs.iter().filter(|leg| leg.is_live());
        let leg = live.find(|leg| self.party_at(row, leg).extension.as_ref() == Some(by));
        let leg = leg.ok_or_else(|| Rejection::Conflict(format!("{by} is not a party of {consult}")))?;
        let other = OtherLeg { call: consult, leg: leg.id };
        self.transfer(tenant, id, (self.consulted_number(other), TransferMode::AttendedOtherCall(other)), Some(by))
    }

    /// Parks a connected party in `slot`, or in the first free one.
    pub(crate) fn park_by_command(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        slot: Option<String>,
        by: Option<&Extension>,
    ) -> Result<(), Rejection> {
        let site = self.site(tenant);
        let slots = site.map(|site| site.parking.keys()).into_iter().flatten();
        let count = slots.clone().count();
        let occupied = self.taken_slots(tenant);
        let mut free = slots.filter(|slot| !occupied.contains(slot.as_str()));
        let slot = slot.or_else(|| free.next().cloned()).ok_or_else(|| {
            Rejection::Conflict(match count {
                0 => String::from("the site has no parking places; add [[park]]"),
                1 => String::from("the only parking place is taken"),
                _ => format!("all {count} parking places are taken"),
            })
        })?;
        if !site.is_some_and(|site| site.is_parking(&slot)) {
            return Err(Rejection::NotFound(format!("parking place {slot}")));
        }
        self.transfer(tenant, id, (slot, TransferMode::Blind), by)
    }

    /// The leg of the party that is consulting in this call and has finished dialling.
    fn require_consulting_leg(&self, tenant: &TenantId, id: CallId) -> Result<LegId, Rejection> {
        let call = self.state.calls.of_tenant(tenant, id)?;
        let consulting = call.consulting_leg().filter(|leg| !call.is_dialling_consult(*leg));
        consulting.ok_or_else(|| Rejection::Conflict(format!("nobody is being asked in {id}")))
    }

    /// Connects the held party to the consulted party, and releases the transferor. If the target is still ringing,
    /// this becomes a blind transfer.
    pub(crate) fn complete_transfer(&mut self, tenant: &TenantId, id: CallId) -> Result<(), Rejection> {
        let leg = self.require_consulting_leg(tenant, id)?;
        let consulted = self.state.calls.get(&id).and_then(|call| call.consult_peer(leg));
        match consulted.map(|consulted| consulted.id) {
            Some(consulted) => self.complete_attended_transfer(id, consulted),
            None => self.mark_ending(id, leg, Cause::NORMAL),
        }
        Ok(())
    }

    /// The party on whose behalf others are added: the one at `by`, or else the called party in preference to the
    /// caller.
    fn inviter(&self, call: &CallRow, by: Option<&Extension>) -> Option<Caller> {
        let is_candidate = |leg: &&LegRow| {
            let extension = self.party_at(call, leg).extension;
            extension.is_some() && by.is_none_or(|by| extension.as_ref() == Some(by))
        };
        let is_eligible = call.whisper_leg().is_none() && call.emergency.is_none();
        let all_answered = call.connected_legs().all(|leg| leg.answered_at.is_some());
        let candidates = call.connected_legs().filter(is_candidate);
        let inviter = candidates.last().filter(|_| is_eligible && all_answered);
        inviter.map(|leg| self.party_at(call, leg))
    }

    /// Starts or extends an ad hoc conference: dials `to`, or without it adds the consulted party.
    pub(crate) fn conference_by_command(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        to: Option<String>,
        by: Option<&Extension>,
    ) -> Result<(), Rejection> {
        let Some(to) = to else {
            self.require_consulting_leg(tenant, id)?;
            let message = format!("nobody has answered yet who is asked in {id}");
            return self.merge_consultation(id).then_some(()).ok_or(Rejection::Conflict(message));
        };
        let call = self.state.calls.of_tenant(tenant, id)?;
        if let Some(room) = call.dial_in_instructions() {
            // Adding parties would bypass the room's PIN, tones and participant limit.
            return Err(Rejection::Conflict(format!("{id} is in {room}")));
        }
        let parties = call.connected_legs().count();
        if parties >= limits::CONFERENCE_PARTIES {
            let message = format!("{parties} parties talk in {id} already");
            return Err(Rejection::Conflict(message));
        }
        let by = self.inviter(call, by).ok_or_else(|| {
            Rejection::Conflict(match by {
                Some(by) => format!("{by} cannot add anybody to {id} now"),
                None => format!("nobody can be added to {id} now"),
            })
        })?;
        let added = self.add_party(id, &by, &to);
        added.map_err(|cause| {
            Rejection::Conflict(format!("{to} does not join {id}: {}", describe_cause(cause, INVITER)))
        })
    }

    /// Cancels a consultation or secure DTMF capture, and reconnects the original parties.
    pub(crate) fn reconnect_by_command(&mut self, tenant: &TenantId, id: CallId) -> Result<(), Rejection> {
        let call = self.state.calls.get(&id).filter(|call| call.tenant == *tenant);
        if call.is_some_and(|call| call.secure_dtmf_requester().is_some()) {
            self.end_secure_dtmf(id);
            return Ok(());
        }
        self.require_consulting_leg(tenant, id)?;
        self.cancel_consult(id);
        Ok(())
    }

    pub(crate) fn apply_action(&mut self, rows: &dyn Rows, id: String, tenant: &TenantId, action: Action) -> Reply {
        let permitted = self.check_annotated_call(rows, tenant, &action);
        let offered = match &action {
            Action::Offer { call, .. } => self.check_call_has_offer(rows, *call),
            _ => Ok(()),
        };
        let client = match &action {
            Action::Outcome { call, agent, .. } | Action::AgentScript { call, agent, .. } => {
                self.client_of_call(rows, tenant, (*call, agent.as_ref()))
            }
            _ => None,
        };
        let result = permitted.and(offered);
        let result = result.and_then(|()| self.dispatch_action(tenant, client.as_ref(), action));
        if !id.is_empty() {
            self.record_command_outcome(&id, result.as_ref().err());
        }
        match result {
            Ok(()) => Reply::Done,
            Err(rejection) => Reply::Refused(rejection),
        }
    }

    fn dispatch_action(
        &mut self,
        tenant: &TenantId,
        client: Option<&ClientName>,
        action: Action,
    ) -> Result<(), Rejection> {
        match action {
            Action::SignIn { agent, extension } => self.sign_in(&(tenant.clone(), agent), extension),
            Action::Membership(agent, change) => self.change_membership(&(tenant.clone(), agent), change),
            Action::ResetQueue(queue) => self.reset_queue_counters(&(tenant.clone(), queue)),
            Action::UserEvent(headers) => {
                self.state.batch.user_events.push(headers);
                Ok(())
            }
            Action::SignOut { agent } => self.sign_out(&(tenant.clone(), agent)),
            Action::Pause { agent, reason } => self.pause(&(tenant.clone(), agent), reason),
            Action::Ready { agent } => self.set_ready(&(tenant.clone(), agent)),
            Action::Hangup { call } => self.hang_up(tenant, call),
            Action::Drain { node, on } => self.set_draining(node, on),
            Action::ForgetNode { node } => self.forget_node(node),
            Action::Prioritize { call, weight } => self.prioritize(tenant, call, weight),
            Action::Prefer { call, agent } => self.set_preferred_agent(tenant, call, agent),
            Action::SetData { call, data } => self.set_call_data(tenant, call, data),
            Action::StartWrapUp { agent } => self.request_wrap_up(&(tenant.clone(), agent)),
            Action::Distribute { call } => self.end_route_wait(tenant, call, None),
            Action::RankAgents { call, agents } => self.end_route_wait(tenant, call, Some(agents)),
            Action::ExtendWrapUp { agent, by_ms } => self.extend_wrap_up(&(tenant.clone(), agent), by_ms),
            Action::OverrideHours { hours, open, until } => self.override_hours(tenant, hours, open, until),
            Action::CancelCallback { callback } => self.cancel_callback_by_command(tenant, callback),
            Action::CallBack { caller } => self.call_back_abandoned(tenant, caller),
            Action::EnableTrunk { trunk, on } => self.set_trunk_enabled(&(tenant.clone(), trunk), on),
            Action::Forward { extension, request } => self.set_forwards(&(tenant.clone(), extension), request),
            Action::FollowMe { extension, change } => self.set_follow_me(&(tenant.clone(), extension), change),
            Action::DoNotDisturb { extension, on } => self.set_do_not_disturb(&(tenant.clone(), extension), on),
            Action::Transfer { call, to, by } => self.transfer(tenant, call, (to, TransferMode::Blind), by.as_ref()),
            Action::Consult { call, to, by } => {
                self.transfer(tenant, call, (to, TransferMode::AttendedInCall), by.as_ref())
            }
            Action::Connect { call, consult, by } => self.connect_by_command(tenant, (call, consult), &by),
            Action::Redirect { call, to } => {
                let (row, _) = self.call_and_agent(tenant, call, None)?;
                if self.transferor_leg(row, None).is_some() || row.bot_session().is_some() {
                    return self.transfer(tenant, call, (to, TransferMode::Blind), None);
                }
                self.redirect_call(call, &to).map_err(Rejection::CallControl)
            }
            Action::SendDtmf { call, leg, sequence, agent } => {
                self.queue_dtmf(tenant, (call, leg), sequence, agent.as_ref())
            }
            Action::CompleteTransfer { call } => self.complete_transfer(tenant, call),
            Action::Reconnect { call } => self.reconnect_by_command(tenant, call),
            Action::Conference { call, to, by } => self.conference_by_command(tenant, call, to, by.as_ref()),
            Action::Monitor { call, extension, mode, whisper_to } => {
                self.start_monitoring(tenant, call, extension, (mode, whisper_to))
            }
            Action::Park { call, slot, by } => self.park_by_command(tenant, call, slot, by.as_ref()),
            Action::Record { call, on } => self.record_by_command(tenant, call, on),
            Action::Answer { call, agent } => self.answer_by_command(tenant, call, agent.as_ref()),
            Action::Decline { call, agent } => self.decline_by_command(tenant, call, agent.as_ref()),
            Action::Hold { call, on, agent } => self.hold_by_command(tenant, call, (on, agent.as_ref())),
            Action::CaptureSecureDtmf { call, secret, agent } => {
                self.secure_dtmf_by_command(tenant, call, (secret, agent.as_ref()))
            }
            Action::Leg { call, leg, action, agent } => self.control_leg(tenant, (call, leg), action, agent.as_ref()),
            Action::Leave { call, agent } => self.leave_by_command(tenant, call, &agent),
            Action::Outcome { call, agent, outcome, note } => {
                self.choose_outcome(tenant, (call, agent), client, (outcome, note))
            }
            Action::Note { call, agent, text } => self.write_note(tenant, (call, agent), text),
            Action::Offer { call, agent, result } => self.record_offer_result(tenant, (call, agent), result),
            Action::AgentScript { call, agent, script, answers } => {
                self.record_script_path(tenant, (call, agent), client, (script, answers))
            }
            Action::EndWrapUp { agent } => self.end_wrap_up(&(tenant.clone(), agent)),
            Action::Help { agent, text } => self.request_help(&(tenant.clone(), agent), text),
            Action::AcknowledgeHelp { agent } => self.clear_help_request(&(tenant.clone(), agent)),
            Action::Message { agent, text } => self.send_agent_message(&(tenant.clone(), agent), text),
        }
    }
}
