//! Call routing: by dialled number, menu or flow, extension forwarding, ring group fallback, or queue rule.
//!
//! These are mutually recursive, so they share one file. Functions that return an optional ending (a disposition and
//! cause) return `Some` when the call cannot be routed.
//!
//! Invariants: routing never loops, because each mechanism has a hop limit. A caller who leaves a queue by rule or DTMF
//! is counted once as overflowed, and the cause is recorded in the call. Forwarding settings never fail a call that
//! phones could answer: a forward that is currently unroutable is skipped, and the phones ring. The phones also ring,
//! whatever the settings, if the call may be an emergency callback.

use strowger_model::call::data::{Variables, failed_verification};
use strowger_model::call::stage::{AwaitingAck, Ivr, Stage};
use strowger_model::call::{
    CallRow, Cause, DesiredLegState, Disposition, ExitCause, ForwardInfo, ForwardReason, LegRole, LegTarget,
    ObservedLegState, QueueEntry, QueueExit,
};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{BlobId, CallId, Extension, GroupName, HoursName, MailboxName, QueueName, TenantKey};
use strowger_model::ivr::flow::{IvrAction, ScriptRun};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::{Destination, FeatureCode, route};
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_model::pbx::ring_group::GroupRing;
use strowger_model::site::{GroupMember, RingOrder, Script, Target};
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;
use strowger_state::call::parties::lookup_number;
use strowger_state::statistics::QueueContact;

use crate::Engine;
use crate::call::legs::reserve_fork_slots;

struct EntryOptions {
    greeting: Option<BlobId>,
    music: Option<BlobId>,
    /// A resumed position: its order, and the time from which the wait counts.
    position: Option<(u64, TimeMs)>,
    /// See [`QueueEntry::is_failover_requeue`].
    is_failover_requeue: bool,
}

impl Engine {
    /// Routes a new call to its destination. Returns the call's ending on failure.
    pub(crate) fn route_call(
        &mut self,
        id: CallId,
        destination: Destination,
        called: Option<E164>,
    ) -> Option<(Disposition, Cause)> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        match destination {
            Destination::Emergency { number } => {
                self.begin_emergency(id, number);
                None
            }
            Destination::Refused(cause) => Some((Disposition::Rejected, cause)),
            Destination::Extension(number) => {
                let key = (tenant, number);
                let mut targets = self.extension_targets(&key);
                let calls_itself = self.exclude_calling_phone(id, &key.1, &mut targets);
                if !calls_itself {
                    self.route_to_extension(id, &key.1, None)
                } else if targets.is_empty() {
                    Some((Disposition::Busy, Cause::BUSY))
                } else {
                    self.ring(id, &LegRole::Extension(key.1), targets)
                }
            }
            Destination::Trunk { to, .. } => {
                self.set_external_target(id, to);
                self.ring_trunk(id, called, None)
            }
            Destination::Queue { queue, greeting, music } => {
                self.arrive_in_queue(id, queue, greeting, music);
                None
            }
            Destination::Group(group) => self.ring_group(id, group, None),
            Destination::Script(script) => self.enter_ivr(id, script),
            Destination::Code(FeatureCode::Pickup(target), extension) => {
                self.pick_up(id, &(tenant, extension), target.as_ref())
            }
            Destination::Code(FeatureCode::Intercom(to), by) => self.start_intercom(id, &(tenant, by), to),
            Destination::Code(FeatureCode::Page(number), by) => self.start_page(id, &(tenant, by), &number),
            Destination::Code(FeatureCode::Voicemail(target), extension) => {
                self.start_voicemail_retrieval(id, &(tenant, extension), target);
                None
            }
            Destination::Code(FeatureCode::NextTask, extension) => {
                // Tasks are on-disk rows, so the request is deferred to the end of the command.
                self.state.batch.tasks.task_requests.push((id, (tenant, extension)));
                None
            }
            Destination::Parking(slot) => self.retrieve_parked(id, &slot),
            Destination::Room(room) => {
                let by = self.state.calls.get(&id)?.from.extension.clone();
                self.route_to_room(id, room, by.as_ref())
            }
            Destination::Code(FeatureCode::NightMode(hours), extension) => {
                self.toggle_night_mode(id, &(tenant, extension), &hours);
                None
            }
            Destination::Code(FeatureCode::EchoTest, extension) => {
                self.start_echo_test(id, &(tenant, extension));
                None
            }
            Destination::Code(FeatureCode::SignIn, extension) => {
                self.handle_sign_in_code(id, &(tenant, extension));
                None
            }
            Destination::Code(code, extension) => {
                self.run_feature_code(id, code, &(tenant, extension));
                None
            }
            Destination::Closed(language) => {
                self.announce_closed(id, language);
                None
            }
        }
    }

    /// Handles a routing failure. A caller who chose the target in a menu returns to that menu. Any other call ends,
    /// after an announcement if it was already answered.
    pub(crate) fn fail_call(&mut self, id: CallId, ending: (Disposition, Cause)) {
        if ending.0 == Disposition::Answered {
            // A deliberate hangup, as configured by the site.
            return self.clear_call(id, ending);
        }
        if let Some((menu, history)) = self.prepare_menu_return(id)
            && self.enter_ivr(id, menu).is_none()
        {
            self.explain_menu_return(id, history, ending);
        } else {
            self.announce_failure(id, ending);
        }
    }

    /// Applies the queue's entry rules: stores the estimated wait, and overflows the caller if the queue is full or
    /// unstaffed.
    fn apply_entry_rules(&mut self, id: CallId) {
        let Some((queue, position)) = self.queue_and_position(id) else {
            return;
        };
        let queue_entry = self.state.calls.queue_entry(id);
        let is_failover_requeue = queue_entry.is_some_and(|queue_entry| queue_entry.is_failover_requeue);
        let expected_ms = queue_entry
            .filter(|_| !is_failover_requeue)
            .and_then(|queue_entry| self.estimated_wait_ms(&queue, queue_entry.order, position));
        let Some(treatment) = self.queue_treatment(&queue).cloned() else {
            return;
        };
        if let Some(queue_entry) = self.queue_entry_mut(id) {
            queue_entry.expected_ms = expected_ms;
            queue_entry.advert = treatment.advert.map(|(_, blob)| blob);
        }
        // The count includes this call, which has already entered the queue.
        let waiting = self.waiting_count(&queue);
        let has_capacity = self.has_guest_capacity(id, &queue);
        match treatment.max_length {
            _ if is_failover_requeue => {}
            Some((max_length, target)) if !has_capacity || waiting > u64::from(max_length) => {
                return self.overflow_call(id, &target, ExitCause::Full);
            }
            None if !has_capacity => {
                return self.fail_call(id, (Disposition::Rejected, Cause::CONGESTION));
            }
            Some(_) | None => {}
        }
        if let Some(target) = treatment.unstaffed
            && self.staffed_agents(&queue) == Some(0)
        {
            return self.overflow_call(id, &target, ExitCause::Unstaffed);
        }
        if let Some((max_ms, _)) = treatment.max_wait {
            self.set_deadline_in(max_ms, Deadline::Wait(id));
        }
    }

    /// Removes a waiting caller from the queue as overflowed, and routes them to `target`.
    pub(crate) fn overflow_call(&mut self, id: CallId, target: &Target, cause: ExitCause) {
        let now = self.state.meta.now;
        let Some((queue, _)) = self.queue_and_position(id) else {
            return;
        };
        self.cancel_offers(id);
        self.dequeue_call(id, Disposition::Overflowed);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let entered_at = call.queue_entry.as_ref().map_or(now, |queue_entry| queue_entry.entered_at);
        call.exits.push(QueueExit { queue: queue.1.clone(), cause, at: now, waited_ms: now.since(entered_at) });
        if call.exits.len() > limits::EXITS_RETAINED {
            call.exits.remove(0);
        }
        let overflows = call.consecutive_overflows();
        let fields = [
            ("queue", Value::from(queue.1.as_str())),
            ("cause", cause.as_str().into()),
            ("to", target.to_string().into()),
        ];
        self.event("call.overflowed", id, fields);
        // Queues may overflow to each other in a cycle.
        if overflows > limits::EXITS_PER_CALL {
            return self.fail_call(id, (Disposition::Overflowed, Cause::CONGESTION));
        }
        if let Target::Queue(name) = target {
            // The position in the new queue is based on the call's arrival.
            return self.enter_other_queue(id, name.clone());
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.queue_entry = None;
        }
        if let Some((_, cause)) = self.route_to_target(id, target) {
            self.fail_call(id, (Disposition::Overflowed, cause));
        }
    }

    /// Routes a forwarded call. Returns false if it cannot be routed, which is recorded and has no other effect.
    pub(crate) fn forward_to(&mut self, id: CallId, forwarded: &ForwardInfo) -> bool {
        let first_event = self.state.batch.events.len();
        if !self.route_forwarded_call(id, forwarded) {
            self.record_failed_forward(id, forwarded);
            return false;
        }
        let fields = [
            ("by", Value::from(forwarded.by.as_str())),
            ("to", forwarded.to.as_str().into()),
            ("why", forwarded.reason.as_str().into()),
        ];
        self.event("call.forwarded", id, fields);
        // Emit this event ahead of those that the forward caused.
        if let Some(events) = self.state.batch.events.get_mut(first_event..) {
            events.rotate_right(1);
        }
        true
    }

    fn route_forwarded_call(&mut self, id: CallId, forwarded: &ForwardInfo) -> bool {
        if forwarded.earlier.len() >= limits::FORWARD_HOPS {
            return false;
        }
        let Some(tenant) = self.state.calls.get(&id).map(|call| call.tenant.clone()) else {
            return false;
        };
        match self.route_forward(id, &forwarded.by, &forwarded.to) {
            to if self.exceeds_delegation(id, forwarded, &to) => false,
            Destination::Extension(extension) => {
                let is_loop = self.is_forwarding_loop(id, &extension, forwarded);
                !is_loop && self.route_to_extension(id, &extension, Some(forwarded)).is_none()
            }
            Destination::Trunk { to, .. } => {
                let payer = (tenant, forwarded.by.clone());
                let forwarded = ForwardInfo { to, ..forwarded.clone() };
                let is_routed = self.admit_outbound_call(&payer, None) && self.dial_out(id, Some(forwarded)).is_ok();
                if is_routed {
                    self.restart_ring_timeout(id);
                }
                is_routed
            }
            // Prevent a loop: that queue overflowed the caller in this same command.
            Destination::Queue { queue, .. } if self.has_just_left_queue(id, &queue) => false,
            Destination::Queue { queue, greeting, music } => {
                self.send_to_queue(id, queue, (greeting, music), Some(forwarded)).is_none()
            }
            Destination::Group(group) => {
                // A failed forward must have no effect, but `ring_group` may change these fields before it fails.
                let call = self.state.calls.get(&id);
                let saved = call.map(|call| (call.stage.clone(), call.external_target.clone()));
                let is_routed = self.ring_group(id, group, Some(forwarded)).is_none();
                if !is_routed && let Some((call, saved)) = self.state.calls.get_mut(&id).zip(saved) {
                    (call.stage, call.external_target) = saved;
                }
                is_routed
            }
            Destination::Closed(language) => {
                self.cancel_ringing_legs(id);
                self.transfer_succeeded(id);
                self.announce_closed(id, language);
                true
            }
            Destination::Script(_) if !self.can_enter_ivr(id) => false,
            Destination::Script(script) => {
                self.cancel_ringing_legs(id);
                self.route_to_ivr(id, script).is_none()
            }
            // Parking and conferencing require a user action; they are not valid forwarding targets.
            Destination::Emergency { .. }
            | Destination::Code(..)
            | Destination::Parking(_)
            | Destination::Room(_)
            | Destination::Refused(_) => false,
        }
    }

    /// Moves a ringing call into a queue. Returns the call's ending on failure.
    fn send_to_queue(
        &mut self,
        id: CallId,
        queue: QueueName,
        (greeting, music): (Option<BlobId>, Option<BlobId>),
        forwarded: Option<&ForwardInfo>,
    ) -> Option<(Disposition, Cause)> {
        let caller = self.state.calls.caller(id);
        if caller.is_some_and(|caller| matches!(caller.role, LegRole::Agent(_))) {
            // An agent's own leg cannot be queued to wait for another agent.
            return Some((Disposition::Rejected, Cause::FORBIDDEN));
        }
        if self.exceeds_queued_call_limit(id) {
            return Some((Disposition::Rejected, Cause::QUEUED_CALL_LIMIT));
        }
        self.cancel_ringing_legs(id);
        self.transfer_succeeded(id);
        self.arrive_in_queue(id, queue, greeting, music);
        self.exclude_transferor(id);
        let forwarders = forwarded.map(ForwardInfo::forwarders).unwrap_or_default();
        if let Some(call) = self.state.calls.get_mut(&id).filter(|_| !forwarders.is_empty()) {
            call.set_forwarders(forwarders.into_iter().map(|forwarder| forwarder.by).collect());
        }
        None
    }

    /// Routes a call that an extension cannot take to its voicemail. Returns false if no voicemail applies.
    pub(crate) fn try_voicemail(&mut self, id: CallId, key: &TenantKey<Extension>, when: ForwardWhen) -> bool {
        // A transferee is recalled to the transferor, who may only have wanted to consult.
        let call = self.state.calls.get(&id);
        let recalls = call.is_some_and(|call| self.recalls_before_voicemail(call));
        let applies = when != ForwardWhen::Always && self.has_mailbox(key);
        if !applies || recalls || !self.can_enter_ivr(id) {
            return false;
        }
        self.cancel_ringing_legs(id);
        let mailbox = Script::Mailbox(MailboxName::from(key.1.as_str()));
        let is_routed = self.route_to_ivr(id, mailbox).is_none();
        if is_routed && when == ForwardWhen::Busy {
            self.play_busy_greeting(id);
        }
        is_routed
    }

    /// Rings an extension's phones, or follows its forwarding. `via` is the forwarding chain so far, if any. Returns
    /// the call's ending on failure.
    pub(crate) fn route_to_extension(
        &mut self,
        id: CallId,
        extension: &Extension,
        via: Option<&ForwardInfo>,
    ) -> Option<(Disposition, Cause)> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        let key = (tenant, extension.clone());
        let targets = self.extension_targets(&key);
        let is_emergency_callback = self.may_be_emergency_callback(id, &key);
        let is_busy = !is_emergency_callback && self.is_busy_or_dnd(&key, Some(id));
        let conditions = [(ForwardWhen::Always, !is_emergency_callback), (ForwardWhen::Busy, is_busy)];
        for (when, _) in conditions.into_iter().filter(|(_, applies)| *applies) {
            if self.try_forward(id, &key, when, via) {
                return None;
            }
        }
        if !is_emergency_callback && !is_busy && self.start_follow_me(id, &key, via).is_some() {
            return None;
        }
        if targets.is_empty() && self.try_forward(id, &key, ForwardWhen::Unreachable, via) {
            return None;
        }
        if is_busy {
            return Some((Disposition::Busy, Cause::BUSY));
        }
        let role = LegRole::Extension(key.1);
        if via.is_none() {
            return self.ring(id, &role, targets);
        }
        let failure = self.add_legs(id, &role, targets, via);
        if failure.is_none() {
            self.restart_ring_timeout(id);
        }
        failure
    }

    /// Follows an extension's forwarding for condition `when`, falling back to its voicemail. Returns false if neither
    /// applies.
    pub(crate) fn try_forward(
        &mut self,
        id: CallId,
        key: &TenantKey<Extension>,
        when: ForwardWhen,
        via: Option<&ForwardInfo>,
    ) -> bool {
        let row = self.state.forwarding.get(key);
        let to = row.and_then(|row| row.target_for(when));
        let forwarded = to.map(|to| ForwardInfo::new(&key.1, to, ForwardReason::Setting(when), via));
        forwarded.is_some_and(|forwarded| self.forward_to(id, &forwarded)) || self.try_voicemail(id, key, when)
    }

    /// Rings a ring group. Returns the call's ending on failure.
    pub(crate) fn ring_group(
        &mut self,
        id: CallId,
        name: GroupName,
        forwarded: Option<&ForwardInfo>,
    ) -> Option<(Disposition, Cause)> {
        let group = GroupRing { name, members_tried: 0, groups: 1, forwarded: forwarded.cloned() };
        self.ring_members(id, group)
    }

    /// Rings the group's next members, or takes its fallback if none is left.
    pub(crate) fn ring_members(&mut self, id: CallId, mut group: GroupRing) -> Option<(Disposition, Cause)> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        let site = self.site(&tenant);
        let spec = site.and_then(|site| site.ring_groups.get(&group.name));
        let Some(spec) = spec.cloned() else {
            return Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        };
        let mut batch: Vec<(Extension, Vec<LegTarget>)> = Vec::new();
        let (mut is_batch_complete, mut rings_external) = (false, false);
        for member in spec.ring_order().into_iter().skip(group.members_tried) {
            if is_batch_complete {
                break;
            }
            group.members_tried += 1;
            let key = match member {
                GroupMember::Extension(extension) => (tenant.clone(), extension.clone()),
                GroupMember::External(to) => {
                    rings_external |=
                        self.ring_external_number(id, to, spec.confirm, group.forwarded.as_ref()).is_some();
                    is_batch_complete = rings_external && spec.ring == RingOrder::Sequential;
                    continue;
                }
            };
            if self.can_ring_member(id, &key) {
                // If this phone may be offline, ring the next member in parallel.
                is_batch_complete = spec.ring == RingOrder::Sequential && !self.is_unresponsive(&key);
                let targets = self.extension_targets(&key);
                batch.push((key.1, targets));
            }
        }
        if batch.is_empty() && !rings_external {
            return self.route_to_group_fallback(id, &group, spec.otherwise.as_ref());
        }
        let until = self.state.meta.now.plus(spec.ring_ms);
        let forwarded = group.forwarded.clone();
        self.set_stage(id, Stage::ringing_group(until, group));
        self.state.set_deadline(until, Deadline::Call(id));
        for (member, targets) in batch {
            self.add_legs(id, &LegRole::Extension(member), targets, forwarded.as_ref());
        }
        None
    }

    /// Routes an unanswered group call to the group's fallback target.
    fn route_to_group_fallback(
        &mut self,
        id: CallId,
        group: &GroupRing,
        otherwise: Option<&Target>,
    ) -> Option<(Disposition, Cause)> {
        let forwarded = group.forwarded.as_ref();
        match otherwise {
            None => Some((Disposition::NoAnswer, Cause::NO_ANSWER)),
            Some(Target::Group(_)) if group.groups >= limits::RING_GROUPS_PER_CALL => {
                Some((Disposition::Failed, Cause::CONGESTION))
            }
            Some(Target::Group(next)) => {
                let next = GroupRing {
                    name: next.clone(),
                    members_tried: 0,
                    groups: group.groups + 1,
                    forwarded: forwarded.cloned(),
                };
                self.ring_members(id, next)
            }
            Some(Target::Queue(queue)) => {
                let tenant = self.state.calls.get(&id)?.tenant.clone();
                let spec = self.queue_spec(&(tenant, queue.clone()));
                let music = spec.and_then(|spec| spec.music);
                let greeting = self.client_greeting(id, queue);
                self.send_to_queue(id, queue.clone(), (greeting, music), forwarded)
            }
            Some(Target::Script(_)) if !self.can_enter_ivr(id) => Some((Disposition::Rejected, Cause::FORBIDDEN)),
            Some(Target::Script(script)) => {
                self.cancel_ringing_legs(id);
                self.route_to_ivr(id, script.clone())
            }
            // The fallback extension itself forwarded the call to this group, so routing there would loop.
            Some(Target::Extension(extension)) if is_forwarder(forwarded, extension) => {
                Some((Disposition::NoAnswer, Cause::NO_ANSWER))
            }
            Some(Target::Extension(extension)) => {
                self.ring_non_member(id, |engine| engine.route_to_extension(id, extension, forwarded))
            }
            Some(Target::External(number)) => self.ring_non_member(id, |engine| {
                engine.set_external_target(id, number.clone());
                let forwarded = forwarded.map(|forward| ForwardInfo { to: number.clone(), ..forward.clone() });
                engine.ring_trunk(id, None, forwarded)
            }),
        }
    }

    /// Routes the caller to a menu, flow or mailbox. On failure the call ends, unless it is a transfer that can be
    /// recalled, in which case the ending is returned.
    pub(crate) fn route_to_ivr(&mut self, id: CallId, script: Script) -> Option<(Disposition, Cause)> {
        let ending = self.enter_ivr(id, script)?;
        let can_recall = self.state.calls.get(&id).is_some_and(CallRow::is_transferring);
        if can_recall && ending.0 != Disposition::Answered {
            return Some(ending);
        }
        self.fail_call(id, ending);
        None
    }

    /// Enters a menu, flow or mailbox. Returns the call's ending on failure.
    pub(crate) fn enter_ivr(&mut self, id: CallId, script: Script) -> Option<(Disposition, Cause)> {
        let call = self.state.calls.get_mut(&id)?;
        // Unanswered legs can accumulate when a caller keeps returning to menus.
        reserve_fork_slots(call);
        let (tenant, prompts) = (call.tenant.clone(), call.prompts);
        // Guard against loops: an extension may forward calls back to the flow that they came from.
        let (last, hops) = self.state.batch.ivr_hops;
        let hops = if last == id { hops + 1 } else { 1 };
        self.state.batch.ivr_hops = (id, hops);
        if hops > limits::SCRIPTS_PER_ENTRY {
            return Some((Disposition::Failed, Cause::CONGESTION));
        }
        if let Script::Fax(line) = script {
            return self.answer_fax(id, line);
        }
        if let Some(mailbox) = script.mailbox() {
            return self.route_to_mailbox(id, mailbox);
        }
        let Some(site) = self.site(&tenant).cloned() else {
            return Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        };
        let call = self.state.calls.get(&id)?;
        // A caller ID that failed verification may be spoofed, so the flow must not look it up.
        let caller = lookup_number(self.served_party(call)).filter(|_| !failed_verification(&call.data.variables));
        let station = self.served_party(call).extension;
        let client = call
            .client
            .clone()
            .or_else(|| site.extensions.get(&station?)?.client.clone())
            .filter(|_| self.has_level(3));
        // Earlier input must not count as survey answers.
        let data = if call.is_in_survey() { Variables::new() } else { call.data.variables.clone() };
        let is_open = |hours: &HoursName| self.is_open(&tenant, hours);
        let (run, next) =
            ScriptRun::begin(script, (prompts, caller, client), data, self.canary_choices(id), &site, &is_open);
        self.advance_ivr(id, run, next)
    }

    /// Executes the next IVR action: a prompt, a lookup or an exit. Returns the call's ending on failure.
    pub(crate) fn advance_ivr(&mut self, id: CallId, run: ScriptRun, next: IvrAction) -> Option<(Disposition, Cause)> {
        let now = self.state.meta.now;
        self.detect_flow_opt_out(id, &run);
        let (mut run, next, recording) = self.sync_record_step(id, run, next);
        self.attach_flow_data(id, &mut run);
        self.mark_canaries(id, &mut run);
        self.mark_response_pending(id);
        let stays_in_ivr = matches!(next, IvrAction::Play | IvrAction::Lookup | IvrAction::Record | IvrAction::Bot);
        if stays_in_ivr {
            self.transfer_succeeded(id);
        }
        let call = self.state.calls.get(&id)?;
        let site = self.site(&call.tenant);
        let ivr = site.and_then(|site| Ivr::from_run(&run, &next, recording, site));
        let is_survey = call.is_in_survey();
        let asks_for_secret = stays_in_ivr && self.has_level(4) && site.is_some_and(|site| run.asks_for_secret(site));
        let answers = site.filter(|_| is_survey).map(|site| run.collected_values(site));
        let call = self.state.calls.get_mut(&id)?;
        call.prompts = run.prompt;
        if let Some((survey, answers)) = call.survey.as_mut().zip(answers) {
            survey.answers = answers;
            survey.is_over = !stays_in_ivr;
        }
        let is_new_session = call.track_ivr_session(stays_in_ivr.then_some(&run.script), now);
        if let Some(session) = call.menus.last_mut().filter(|_| asks_for_secret) {
            session.codes_accepted.get_or_insert(0);
        }
        let is_answered = call.caller().is_some_and(|leg| leg.observed == ObservedLegState::Answered);
        match (next, ivr) {
            (IvrAction::Play | IvrAction::Lookup | IvrAction::Record | IvrAction::Bot, Some(ivr)) => {
                let name = run.script.to_string();
                // The call may yet be routed to a phone, so do not answer until there is audio to play.
                let has_audio = ivr.lookup.is_none();
                call.stage = Stage::Ivr(Box::new(ivr));
                call.open_bot_session();
                if let Some(first) = call.legs.first_mut().filter(|_| has_audio) {
                    first.desired = DesiredLegState::Answer;
                }
                if is_new_session {
                    self.event("call.menu", id, [("menu", Value::from(name))]);
                }
                None
            }
            (IvrAction::Exit(target), _) => self.route_to_target(id, &target),
            (IvrAction::HangUp, _) if is_answered => self.end_ivr(id, &run),
            // Nothing was played, so the caller was not answered.
            (IvrAction::HangUp, _) => run.failure.or(Some((Disposition::Rejected, Cause::CLOSED))),
            (IvrAction::Removed | IvrAction::Play | IvrAction::Lookup | IvrAction::Record | IvrAction::Bot, _) => {
                self.reroute_call(id)
            }
        }
    }

    /// Like `advance_ivr`, but fails the call on error.
    pub(crate) fn continue_ivr(&mut self, id: CallId, run: ScriptRun, next: IvrAction) {
        if let Some(ending) = self.advance_ivr(id, run, next) {
            self.fail_call(id, ending);
        }
    }

    /// Re-routes the dialled number, because its menu or flow was removed from the site. Returns the call's ending on
    /// failure.
    fn reroute_call(&mut self, id: CallId) -> Option<(Disposition, Cause)> {
        let until = self.state.meta.now.plus(limits::EXTENSION_RING_MS);
        let call = self.state.calls.get(&id)?;
        let to = call.transfers.last().map_or(&call.to, |last| &last.to);
        let is_open = |hours: &HoursName| self.is_open(&call.tenant, hours);
        let site = self.site(&call.tenant)?;
        let destination = route(site, is_open, &self.served_party(call), to);
        let is_routable = matches!(
            destination,
            Destination::Script(_)
                | Destination::Queue { .. }
                | Destination::Extension(_)
                | Destination::Group(_)
                | Destination::Closed(_)
        );
        if !is_routable {
            return Some((Disposition::Rejected, Cause::REMOVED));
        }
        self.state.calls.get_mut(&id)?.stage = Stage::ringing(until);
        self.route_call(id, destination, None)
    }

    /// Routes a caller from a queue, menu or flow to a configured target. Returns the call's ending on failure.
    pub(crate) fn route_to_target(&mut self, id: CallId, target: &Target) -> Option<(Disposition, Cause)> {
        let until = self.state.meta.now.plus(limits::EXTENSION_RING_MS);
        let call = self.state.calls.get_mut(&id)?;
        call.stage = Stage::ringing(until);
        let tenant = call.tenant.clone();
        let has_waited = call.transfers.is_empty() && !call.exits.is_empty();
        match target {
            // The caller keeps their position, as in a direct queue-to-queue overflow.
            Target::Queue(queue) if has_waited => {
                self.enter_other_queue(id, queue.clone());
                None
            }
            Target::Queue(_) if self.exceeds_queued_call_limit(id) => {
                Some((Disposition::Rejected, Cause::QUEUED_CALL_LIMIT))
            }
            Target::Queue(queue) => {
                let spec = self.queue_spec(&(tenant, queue.clone()));
                let music = spec.and_then(|spec| spec.music);
                self.transfer_succeeded(id);
                self.arrive_in_queue(id, queue.clone(), self.client_greeting(id, queue), music);
                self.exclude_transferor(id);
                None
            }
            Target::Extension(number) => self.route_to_extension(id, number, None),
            Target::Group(group) => self.ring_group(id, group.clone(), None),
            Target::External(number) => {
                self.set_external_target(id, number.clone());
                self.ring_trunk(id, None, None)
            }
            Target::Script(script) => self.enter_ivr(id, script.clone()),
        }
    }

    pub(crate) fn arrive_in_queue(
        &mut self,
        id: CallId,
        queue: QueueName,
        greeting: Option<BlobId>,
        music: Option<BlobId>,
    ) {
        let now = self.state.meta.now;
        let next = AwaitingAck { queue, greeting, music, forwarded_by: Vec::new() };
        if self.outage_before_queue(id, &next) {
            return;
        }
        let lacks_ack = |call: &CallRow| call.lacks_ack(now);
        if self.state.calls.get(&id).is_some_and(lacks_ack)
            && let Some(call) = self.state.calls.get_mut(&id)
        {
            call.await_ack(next);
            return self.state.set_deadline(now.plus(limits::ACK_ASSUMED_MS), Deadline::Call(id));
        }
        let queue = next.queue;
        let position = self.take_saved_position(id, &queue);
        let entry =
            EntryOptions { greeting: self.tier_greeting(id).or(greeting), music, position, is_failover_requeue: false };
        self.enter_queue(id, queue, entry);
    }

    fn enter_queue(&mut self, id: CallId, queue: QueueName, entry: EntryOptions) {
        let now = self.state.meta.now;
        // Ids increase with the log. A call that enters the queue after its arrival gets a new order id, behind those
        // who joined in the meantime.
        let is_new = id.index() == self.state.meta.index;
        let position = entry.position;
        let (mut order, mut since) = position.unwrap_or_else(|| (if is_new { id.0 } else { self.mint_id() }, now));
        let inherited =
            if entry.is_failover_requeue { self.head_position(id, &queue) } else { self.callback_position(id, &queue) };
        let guest_penalty = self.guest_priority_penalty(id, &queue);
        let tenant = self.state.calls.get(&id).map(|call| call.tenant.clone());
        let site = tenant.and_then(|tenant| self.site(&tenant));
        let hold_music = site.and_then(|site| site.hold_music(Some(&queue)));
        let client = site.and_then(|site| site.client_of_queue(&queue)).cloned();
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let mut priority = call.priority.saturating_sub(guest_penalty);
        if let Some(inherited) = inherited {
            // The caller had a callback pending in this queue, and inherits its position.
            (order, since) = (order.min(inherited.0), since.min(inherited.1));
            priority = inherited.2;
        }
        call.stage = Stage::Waiting;
        call.hold_music = hold_music;
        call.client = call.client.take().or(client);
        call.wait_reason = None;
        call.greeting = entry.greeting;
        call.queue_entry = Some(QueueEntry {
            priority,
            preferred: call.preferred.clone(),
            music: entry.music,
            guest_penalty,
            is_failover_requeue: entry.is_failover_requeue,
            ..QueueEntry::new(queue.clone(), order, now, since)
        });
        call.answer_first_leg();
        let key = (call.tenant.clone(), queue);
        let priority_index = self.state.priority_indexes.entry(key.clone()).or_default();
        priority_index.insert(priority, since, order);
        self.state.waiting.entry(key.clone()).or_default().insert(order, id);
        if !entry.is_failover_requeue {
            self.start_route_wait(id, &key);
            self.count_queue(&key.0, &key.1, StatsEvent::Entered);
            self.attach_stats_event(id, Some(&key.1), None, StatsEvent::Entered);
            self.state.batch.contacts.push(QueueContact { call: id, queue: key.1.clone(), agent: None });
        }
        self.state.batch.external_crm.callers.push((id, None));
        self.event("call.queued", id, [("queue", Value::from(key.1.as_str()))]);
        self.advance_skill_relaxation(id);
        self.arm_guest_media_timer(id);
        let queue_entry = self.state.calls.queue_entry(id);
        if let Some(agent) = queue_entry.and_then(|queue_entry| queue_entry.preferred.clone()) {
            self.reserve_for_agent(id, &agent);
        }
        self.apply_entry_rules(id);
        // A caller who overflows immediately, for example from a full queue, keeps their callback.
        if self.is_waiting_in(id, &key.1) {
            self.supersede_callback(id);
        }
    }

    /// Moves a caller to another queue, at a position based on the call's arrival.
    pub(crate) fn enter_other_queue(&mut self, id: CallId, queue: QueueName) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let site = self.site(&call.tenant);
        let Some(music) = site.and_then(|site| site.queues.get(&queue)).map(|spec| spec.music) else {
            return self.fail_call(id, (Disposition::Overflowed, Cause::UNKNOWN_NUMBER));
        };
        let entry = EntryOptions {
            greeting: call.greeting,
            music,
            position: Some((id.0, call.started_at)),
            is_failover_requeue: false,
        };
        self.enter_queue(id, queue, entry);
    }

    /// Queues a caller who lost an agent in a failover.
    pub(super) fn enter_queue_head(&mut self, id: CallId, queue: QueueName) {
        let spec = self.state.calls.get(&id).and_then(|call| self.queue_spec(&(call.tenant.clone(), queue.clone())));
        let entry = EntryOptions {
            greeting: None,
            music: spec.and_then(|spec| spec.music),
            position: None,
            is_failover_requeue: true,
        };
        self.enter_queue(id, queue, entry);
    }

    /// Queues a called-back customer at the callback's position.
    pub(crate) fn enter_queue_at(
        &mut self,
        id: CallId,
        queue: QueueName,
        music: Option<BlobId>,
        position: (u64, TimeMs),
    ) {
        let entry = EntryOptions { greeting: None, music, position: Some(position), is_failover_requeue: false };
        self.enter_queue(id, queue, entry);
    }
}

pub(crate) fn is_forwarder(forwarded: Option<&ForwardInfo>, extension: &Extension) -> bool {
    let forwarders = forwarded.map(ForwardInfo::forwarders).unwrap_or_default();
    forwarders.iter().any(|forwarder| forwarder.by == *extension)
}
