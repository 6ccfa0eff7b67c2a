//! A node's signalling and media, modelled as messages between each leg and its far end. This replaces the SIP stack
//! and the RTP engine, which have their own tests. Messages that SIP retransmits are retransmitted here too.

use std::time::Duration;

use strowger_actors::ports::{LegAnswer, LegEvent, Legs};
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause, Codec, LegRole, ObservedLegState};
use strowger_model::cluster::handover::LegHandover;
use strowger_model::ids::{BlobId, CallId, LegId};
use strowger_model::limits::LEG_RECOVERY_MS;
use strowger_model::pbx::transfer::TransferReport;
use strowger_model::time::TimeMs;

use crate::node::NodeHandle;
use crate::phones::FromPhone;
use crate::world::{Event, LegTimer, Sender, World};

/// A message to a phone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FromPbx {
    /// INVITE, sent under this epoch.
    Invite(u32),
    /// 100 Trying.
    Trying,
    /// 180 Ringing.
    Ringing,
    /// Our 200 to the caller.
    Ok,
    /// A final error response to the caller.
    Final(u16),
    /// ACK of a phone's 200.
    Ack,
    /// ACK of a phone's final error response.
    AckFailure,
    /// CANCEL of the INVITE of this epoch.
    Cancel(u32),
    /// BYE under this epoch.
    Bye(u32),
    /// A re-INVITE is accepted or rejected.
    ReinviteResponse(bool),
    /// 200 to a refresh.
    RefreshOk,
    /// 200 to BYE.
    ByeOk,
    /// 200 to CANCEL.
    CancelOk,
    /// 481 Call/Transaction Does Not Exist.
    NoSuchCall,
}

/// Time allowed for a leg to end after we request it, in ms, as in the daemon.
const HANGUP_TIMEOUT_MS: u64 = 2_000;
/// The same for a leg that occupies a trunk channel.
const TRUNK_HANGUP_TIMEOUT_MS: u64 = 5_000;
/// How long a final response is retransmitted, and how long an INVITE waits for any response (64 · T1), in ms.
const TRANSACTION_TIMEOUT_MS: u64 = 32_000;
/// How long the response to a BYE waits for the commit, in ms.
const BYE_COMMIT_TIMEOUT_MS: u64 = 5_000;
/// Session refresh interval, in ms.
const SESSION_REFRESH_MS: u64 = 90_000;
/// Duration of every prompt, in ms.
pub const PROMPT_MS: u64 = 3_000;

/// A leg's signalling state in one incarnation.
#[derive(Clone, Debug)]
pub struct Leg {
    pub call: CallId,
    /// The simulation's id for the far end.
    pub far: Option<u64>,
    /// The epoch under which the leg's messages are sent.
    pub epoch: u32,
    /// The epoch of its INVITE, which a CANCEL has to match.
    invite_epoch: u32,
    incoming: bool,
    answered: bool,
    acked: bool,
    has_response: bool,
    /// `Some` once we have begun to end the leg. The value is true while the agent hears the late-answer notice, which
    /// is played when an answer crosses our hangup.
    ending: Option<bool>,
    /// The leg's end has been reported.
    pub ended: bool,
    /// The far end sent a BYE that has not been answered yet.
    is_bye_pending: bool,
    held: bool,
    /// The call actor no longer needs the leg.
    pub is_discarded: bool,
    playback_count: u64,
    playing: Option<(u64, Audio)>,
    backlog: Vec<LegEvent>,
}

impl Leg {
    /// A new leg with no events.
    pub fn new(call: CallId, far: Option<u64>, epoch: u32, incoming: bool) -> Self {
        Self {
            call,
            far,
            epoch,
            invite_epoch: epoch,
            incoming,
            answered: false,
            acked: false,
            has_response: false,
            ending: None,
            ended: false,
            is_bye_pending: false,
            held: false,
            is_discarded: false,
            playback_count: 0,
            playing: None,
            backlog: Vec::new(),
        }
    }

    fn answer_info(&self) -> LegAnswer {
        LegAnswer {
            sip_call_id: format!("far-{}", self.far.unwrap_or(0)),
            remote: None,
            codec: Codec::Pcmu,
            checkpoint: checkpoint(self.far.unwrap_or(0)),
            is_secure: false,
        }
    }
}

/// Encodes a leg's checkpoint. Another node needs only the far end's id to resume the leg.
pub fn checkpoint(far: u64) -> Vec<u8> {
    far.to_be_bytes().to_vec()
}

/// Decodes the far end's id from a checkpoint.
pub fn parse_checkpoint(checkpoint: &[u8]) -> Option<u64> {
    checkpoint.try_into().ok().map(u64::from_be_bytes)
}

fn ended(cause: Cause) -> LegEvent {
    LegEvent::Ended { sip_call_id: String::new(), cause, forward: Vec::new(), failed_address: None, quality: None }
}

/// Delay before the next retransmission in ms; `None` once the transaction times out (RFC 3261 §17.1.2.2, timers E and
/// F; error responses use the same intervals, §17.2.1, timers G and H).
pub fn retransmit_delay(attempt: u32) -> Option<u64> {
    let sent_for: u64 = (0..attempt).map(|n| (500u64 << n.min(3)).min(4_000)).sum();
    (sent_for < TRANSACTION_TIMEOUT_MS).then(|| (500u64 << attempt.min(3)).min(4_000))
}

/// One incarnation's signalling and media, as used by its call actors.
pub struct SimLegs(pub NodeHandle);

impl SimLegs {
    fn with_world<T>(&self, default: T, f: impl FnOnce(&mut World, u64, u64) -> T) -> T {
        let result = {
            let mut world = self.0.sim.world();
            if world.process_mut(self.0.node, self.0.incarnation).is_none() {
                return default;
            }
            f(&mut world, self.0.node, self.0.incarnation)
        };
        self.0.sim.event_added.notify_one();
        result
    }
}

impl Legs for SimLegs {
    fn resume(&self, call: &CallRow, leg: LegId, may_retry: bool) -> bool {
        self.with_world(true, |world, node, incarnation| world.resume(node, incarnation, call, leg, may_retry))
    }

    fn invite(&self, call: &CallRow, leg: LegId) {
        self.with_world((), |world, node, incarnation| {
            world.terminate_orphaned_legs(node, incarnation);
            world.check_not_rejected(call);
            world.invite(node, incarnation, call, leg);
        });
    }

    fn prepare_handover(&self, leg: LegId) -> Option<LegHandover> {
        self.with_world(None, |world, node, incarnation| {
            let sim_leg = world.with_leg(node, incarnation, leg, |sim_leg| sim_leg.clone())?;
            let far = sim_leg.far?;
            // One far end in ten is connected over TLS.
            if far.is_multiple_of(10) {
                return Some(LegHandover::Pinned);
            }
            if sim_leg.incoming {
                return Some(LegHandover::Movable);
            }
            sim_leg
                .has_response
                .then(|| LegHandover::Ringing { epoch: sim_leg.invite_epoch, checkpoint: checkpoint(far) })
        })
    }

    fn alert(&self, leg: LegId, _early: Option<LegId>) {
        self.with_world((), |world, node, incarnation| {
            world.send_on_leg(node, incarnation, leg, FromPbx::Ringing);
        });
    }

    fn build_answer(&self, call: &CallRow, leg: LegId) {
        self.with_world((), |world, node, incarnation| {
            world.check_not_rejected(call);
            let Some(process) = world.process_mut(node, incarnation) else {
                return;
            };
            let existing = process.legs.get(&leg).filter(|sim_leg| sim_leg.far.is_some());
            let event = match existing {
                Some(sim_leg) => LegEvent::Answered(sim_leg.answer_info()),
                // The caller's leg was lost when its admission was interrupted.
                None => {
                    process.legs.entry(leg).or_insert_with(|| Leg::new(call.id, None, call.epoch, true));
                    ended(Cause::FAILURE)
                }
            };
            world.report(node, incarnation, leg, event);
        });
    }

    fn answer(&self, leg: LegId) {
        self.with_world((), |world, node, incarnation| world.answer_caller(node, incarnation, leg));
    }

    fn send_ack(&self, leg: LegId) {
        self.with_world((), |world, node, incarnation| {
            world.with_leg(node, incarnation, leg, |sim_leg| sim_leg.acked = true);
            world.send_on_leg(node, incarnation, leg, FromPbx::Ack);
            world.start_timer(SESSION_REFRESH_MS, (node, incarnation), leg, LegTimer::Refresh);
        });
    }

    fn answer_reinvite(&self, leg: LegId, is_accepted: bool) {
        self.with_world((), |world, node, incarnation| {
            world.send_on_leg(node, incarnation, leg, FromPbx::ReinviteResponse(is_accepted));
        });
    }

    fn notify_transfer(&self, _leg: LegId, _report: TransferReport) {
        // Simulated phones never request a transfer.
    }

    fn end(&self, leg: LegId, cause: Cause) {
        self.with_world((), |world, node, incarnation| world.end(node, incarnation, leg, cause));
    }

    fn wall_clock(&self) -> TimeMs {
        TimeMs(self.0.sim.world().clock(self.0.node))
    }

    fn can_signal(&self) -> bool {
        self.with_world(false, |world, node, _| world.has_lease(node))
    }

    fn set_audio(&self, _call: CallId, leg: LegId, audio: Audio) {
        self.with_world((), |world, node, incarnation| {
            let duration_ms = match audio {
                Audio::Prompt(_)
                | Audio::Say(..)
                | Audio::Advert(_)
                | Audio::Whisper(_)
                | Audio::RecordingNotice(_)
                | Audio::Replay(..)
                | Audio::MenuPrompt(..)
                | Audio::Text(..)
                | Audio::Mailbox(..) => PROMPT_MS,
                Audio::Tone(_) | Audio::Report(_) | Audio::ConferenceTone(..) | Audio::Fax => 600,
                Audio::Silence
                | Audio::Bridge(_)
                | Audio::Mix(_)
                | Audio::Music(_)
                | Audio::Amd(_)
                | Audio::Bot(_)
                | Audio::Ringing => 0,
            };
            if audio.may_be_abandon_message() {
                world.report(node, incarnation, leg, LegEvent::PlaybackStarted);
            }
            let token = world.with_leg(node, incarnation, leg, |sim_leg| {
                sim_leg.playback_count += 1;
                sim_leg.playing = Some((sim_leg.playback_count, audio));
                sim_leg.playback_count
            });
            if let Some(token) = token.filter(|_| duration_ms > 0) {
                world.start_timer(duration_ms, (node, incarnation), leg, LegTimer::Played(token));
            }
        });
    }

    fn audio_duration(&self, _audio: BlobId) -> Duration {
        Duration::from_millis(PROMPT_MS)
    }

    fn relinquish(&self, leg: LegId) {
        self.with_world((), |world, node, incarnation| {
            world.with_leg(node, incarnation, leg, |sim_leg| sim_leg.is_bye_pending = false);
        });
        self.discard(leg);
    }

    fn end_committed(&self, leg: LegId) {
        self.with_world((), |world, node, incarnation| world.respond_to_bye(node, incarnation, leg));
    }

    fn discard(&self, leg: LegId) {
        self.with_world((), |world, node, incarnation| {
            let Some(process) = world.process_mut(node, incarnation) else {
                return;
            };
            // A leg that has ended locally is kept, so that its far end is still hung up properly.
            match process.legs.get_mut(&leg) {
                Some(sim_leg) if sim_leg.ended => sim_leg.is_discarded = true,
                _ => drop(process.legs.remove(&leg)),
            }
            world.start_timer(TRANSACTION_TIMEOUT_MS * 2, (node, incarnation), leg, LegTimer::Drop);
        });
    }
}

impl World {
    fn with_leg<T>(&mut self, node: u64, incarnation: u64, leg: LegId, f: impl FnOnce(&mut Leg) -> T) -> Option<T> {
        self.process_mut(node, incarnation)?.legs.get_mut(&leg).map(f)
    }

    fn sender(&mut self, node: u64, incarnation: u64, leg: LegId) -> Option<Sender> {
        let far = self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.far)??;
        Some(Sender { node, incarnation, leg, far })
    }

    /// Sends a message on a leg.
    fn send_on_leg(&mut self, node: u64, incarnation: u64, leg: LegId, message: FromPbx) {
        if let Some(sender) = self.sender(node, incarnation, leg) {
            self.transmit(sender, message, 0);
        }
    }

    fn start_timer(&mut self, ms: u64, (node, incarnation): (u64, u64), leg: LegId, timer: LegTimer) {
        if let Some(sender) = self.sender(node, incarnation, leg) {
            self.schedule(ms, Event::LegTimer(sender, timer));
        }
    }

    /// Passes an event to the call actor, or buffers it until the actor is running.
    pub fn report(&mut self, node: u64, incarnation: u64, leg: LegId, event: LegEvent) {
        self.add_trace(&format!("node {node} reports for {leg}: {event:?}"));
        let Some(process) = self.process_mut(node, incarnation) else {
            return;
        };
        let Some(sim_leg) = process.legs.get_mut(&leg) else {
            return;
        };
        if matches!(event, LegEvent::Ended { .. }) && std::mem::replace(&mut sim_leg.ended, true) {
            return;
        }
        let call = sim_leg.call;
        let registry = process.call_registry.as_ref();
        let is_delivered = registry.is_some_and(|registry| registry.send_leg_event(call, leg, event.clone()));
        if !is_delivered && let Some(sim_leg) = process.legs.get_mut(&leg) {
            sim_leg.backlog.push(event);
        }
    }

    /// Delivers the buffered events once the call actor is running.
    pub fn flush_backlog(&mut self, node: u64, incarnation: u64, leg: LegId) {
        let Some(process) = self.process_mut(node, incarnation) else {
            return;
        };
        let Some(sim_leg) = process.legs.get_mut(&leg) else {
            return;
        };
        let (call, backlog) = (sim_leg.call, std::mem::take(&mut sim_leg.backlog));
        for event in backlog {
            if let Some(registry) = &process.call_registry {
                registry.send_leg_event(call, leg, event);
            }
        }
    }

    fn resume(&mut self, node: u64, incarnation: u64, call: &CallRow, leg: LegId, may_retry: bool) -> bool {
        // The old process may still hold the ports briefly.
        let are_ports_busy = may_retry && self.rng.chance_per_mille(100);
        let Some(process) = self.process_mut(node, incarnation) else {
            return true;
        };
        if process.legs.get(&leg).is_some_and(|sim_leg| !sim_leg.ended) {
            return true;
        }
        if are_ports_busy || !process.bound.contains(&call.address) {
            return false;
        }
        let Some(row) = call.leg(leg) else {
            return true;
        };
        if let Some((far, invite_epoch)) =
            row.pending_invite.as_deref().and_then(parse_checkpoint).zip(row.invite_epoch)
        {
            let ringing = Leg { invite_epoch, has_response: true, ..Leg::new(call.id, Some(far), call.epoch, false) };
            process.legs.insert(leg, ringing);
            self.count("ringing legs handed over");
            self.report(node, incarnation, leg, LegEvent::Alerting { early_media: false });
            return true;
        }
        if row.continued_epoch().is_some() {
            self.count("continued INVITEs");
            self.invite(node, incarnation, call, leg);
            return true;
        }
        let incoming = row.role == LegRole::Caller && row.target.is_none();
        let far = row.checkpoint.as_deref().and_then(parse_checkpoint);
        let answered = row.observed == ObservedLegState::Answered;
        // The caller's INVITE may already have been retransmitted and admitted as another call.
        let is_superseded = !answered && process.legs.values().any(|sim_leg| sim_leg.far == far && !sim_leg.ended);
        let mut sim_leg = Leg::new(call.id, far.filter(|_| !is_superseded), call.epoch, incoming);
        (sim_leg.answered, sim_leg.held) = (answered, row.held);
        sim_leg.acked = answered;
        sim_leg.has_response = true;
        let now = process.state.read().meta.now;
        let is_recent = now.since(row.answered_at.unwrap_or_default()) < TRANSACTION_TIMEOUT_MS;
        let is_recoverable = process.state.read().has_level(3)
            && answered
            && matches!(row.transport_role(), LegRole::Agent(_) | LegRole::Extension(_));
        process.legs.insert(leg, sim_leg);
        let Some(far) = far.filter(|_| !is_superseded) else {
            self.report(node, incarnation, leg, ended(Cause::FAILURE));
            return true;
        };
        if let Some(far) = self.far_ends.get_mut(&far) {
            far.leg = Some(leg);
        }
        self.track_failover(call.id);
        self.add_trace(&format!("node {node} resumes {leg}, far end {far}"));
        if answered {
            self.start_timer(SESSION_REFRESH_MS, (node, incarnation), leg, LegTimer::Refresh);
        }
        if answered && incoming && is_recent {
            self.answer_caller(node, incarnation, leg);
        }
        if is_recoverable && self.plan.loses_dialogs {
            self.report(node, incarnation, leg, LegEvent::DialogLost);
            let delay = if self.rng.chance_per_mille(500) {
                2 * LEG_RECOVERY_MS
            } else {
                self.rng.log_uniform(100, LEG_RECOVERY_MS)
            };
            self.start_timer(delay, (node, incarnation), leg, LegTimer::Recovered);
        }
        true
    }

    fn invite(&mut self, node: u64, incarnation: u64, call: &CallRow, leg: LegId) {
        let Some(row) = call.leg(leg) else { return };
        let Some(target) = row.target.clone() else {
            return;
        };
        let epoch = row.continued_epoch().unwrap_or(call.epoch);
        let far = self.invited_callee(leg, epoch).or_else(|| self.new_callee(&target.uri, call.address, (leg, epoch)));
        let failover = {
            let Some(process) = self.process_mut(node, incarnation) else {
                return;
            };
            let mut sim_leg = Leg::new(call.id, far, call.epoch, false);
            sim_leg.invite_epoch = epoch;
            process.legs.insert(leg, sim_leg);
            let timeout = process.state.read().trunk_timeout(call, row);
            timeout.map(|timeout| timeout.failover_ms)
        };
        if far.is_none() {
            return self.report(node, incarnation, leg, ended(Cause::UNKNOWN_NUMBER));
        }
        self.send_on_leg(node, incarnation, leg, FromPbx::Invite(epoch));
        self.start_timer(TRANSACTION_TIMEOUT_MS, (node, incarnation), leg, LegTimer::InviteTimeout);
        if let Some(timeout) = failover {
            self.start_timer(timeout, (node, incarnation), leg, LegTimer::TrunkTimeout);
        }
    }

    fn answer_caller(&mut self, node: u64, incarnation: u64, leg: LegId) {
        let is_first_answer = self.with_leg(node, incarnation, leg, |sim_leg| {
            sim_leg.acked = false;
            !std::mem::replace(&mut sim_leg.answered, true)
        });
        if is_first_answer == Some(true) {
            self.start_timer(SESSION_REFRESH_MS, (node, incarnation), leg, LegTimer::Refresh);
        }
        self.start_timer(0, (node, incarnation), leg, LegTimer::RetransmitOk(0));
    }

    fn end(&mut self, node: u64, incarnation: u64, leg: LegId, cause: Cause) {
        let sim_leg = self.with_leg(node, incarnation, leg, |sim_leg| {
            let before = sim_leg.ending.replace(false);
            (sim_leg.clone(), before)
        });
        let Some((sim_leg, _)) = sim_leg else { return };
        if sim_leg.far.is_none() {
            return self.report(node, incarnation, leg, ended(cause));
        }
        let is_trunk = {
            let process = self.process_mut(node, incarnation);
            process.is_some_and(|process| {
                let state = process.state.read();
                let row = state.calls.get(&sim_leg.call);
                let role = row.and_then(|row| row.leg(leg)).map(|leg| leg.role.clone());
                matches!(role, Some(LegRole::Trunk(..)))
            })
        };
        let timeout_ms = if is_trunk { TRUNK_HANGUP_TIMEOUT_MS } else { HANGUP_TIMEOUT_MS };
        self.start_timer(timeout_ms, (node, incarnation), leg, LegTimer::HangupTimeout);
        if sim_leg.incoming && !sim_leg.answered {
            let status = if (300..700).contains(&cause.status) { cause.status } else { 480 };
            self.send_on_leg(node, incarnation, leg, FromPbx::Final(status));
            self.report(node, incarnation, leg, ended(cause));
        } else if sim_leg.answered {
            // The agent's answer crossed the hangup, so play the late-answer notice first.
            let is_late_answer = !sim_leg.incoming && !sim_leg.acked && self.is_agent(node, incarnation, leg);
            if is_late_answer && self.rng.chance_per_mille(700) {
                self.play_late_answer_notice(node, incarnation, leg);
            } else if !sim_leg.incoming {
                self.send_on_leg(node, incarnation, leg, FromPbx::Ack);
                self.send_on_leg(node, incarnation, leg, FromPbx::Bye(sim_leg.epoch));
            } else if sim_leg.acked {
                self.send_on_leg(node, incarnation, leg, FromPbx::Bye(sim_leg.epoch));
            }
            // A caller who has not acknowledged our 200 gets the BYE only after the ACK (RFC 3261
            // §15).
        } else {
            self.send_on_leg(node, incarnation, leg, FromPbx::Cancel(sim_leg.invite_epoch));
        }
    }

    /// Plays the late-answer notice to an agent, and then ends the leg.
    fn play_late_answer_notice(&mut self, node: u64, incarnation: u64, leg: LegId) {
        self.with_leg(node, incarnation, leg, |sim_leg| {
            sim_leg.acked = true;
            sim_leg.ending = Some(true);
        });
        self.send_on_leg(node, incarnation, leg, FromPbx::Ack);
        let notice_ms = self.rng.range(1_500, 5_000);
        self.start_timer(notice_ms, (node, incarnation), leg, LegTimer::NoticePlayed);
    }

    fn is_agent(&mut self, node: u64, incarnation: u64, leg: LegId) -> bool {
        let Some(process) = self.process_mut(node, incarnation) else {
            return false;
        };
        let state = process.state.read();
        let mut calls = state.calls.values();
        calls.any(|call| call.leg(leg).is_some_and(|leg| matches!(leg.role, LegRole::Agent(_))))
    }

    /// Transmits a message, unless the incarnation has ended, is frozen or has no lease, or the network drops it.
    /// Messages that need a response are then retransmitted.
    pub fn transmit(&mut self, sender: Sender, message: FromPbx, attempt: u32) {
        let has_lease = self.has_lease(sender.node);
        let frozen = self.is_frozen(sender.node);
        let Some(process) = self.process_mut(sender.node, sender.incarnation) else {
            return;
        };
        let sim_leg = process.legs.get(&sender.leg);
        let has_ended = sim_leg.is_none_or(|sim_leg| sim_leg.ended);
        let needs_live_leg = matches!(message, FromPbx::Invite(_) | FromPbx::Ringing);
        // Nothing is sent for a leg that another node owns now.
        if needs_live_leg && has_ended {
            return;
        }
        // A CANCEL waits for the first response to its INVITE (RFC 3261 §9.1).
        let is_premature = matches!(message, FromPbx::Cancel(_))
            && self.far_ends.get(&sender.far).is_some_and(|far| !far.has_invite());
        if is_premature {
            if let Some(delay_ms) = retransmit_delay(attempt) {
                let delay_ms = delay_ms / 10;
                self.schedule(delay_ms, Event::PbxSend(sender, message, attempt + 1));
            }
            return;
        }
        if frozen {
            if let Some(node) = self.nodes.get_mut(&sender.node) {
                node.deferred.push(Event::PbxSend(sender, message, attempt));
            }
            return;
        }
        let is_lease_exempt = matches!(message, FromPbx::ByeOk | FromPbx::CancelOk);
        let is_suppressed = !has_lease && !is_lease_exempt;
        let lost = !self.is_settling && self.rng.chance_per_mille(self.plan.loss_per_mille);
        if !is_suppressed {
            let suffix = if lost { ", lost" } else { "" };
            self.add_trace(&format!(
                "node {} -> far end {} of {}: {message:?}{suffix}",
                sender.node, sender.far, sender.leg
            ));
        }
        if !is_suppressed && !lost {
            let delay = self.rng.range(1, 20);
            return self.schedule(delay, Event::ToPhone(sender.far, message));
        }
        // If the ACK of an error response is lost, the phone retransmits the response and gets another ACK.
        let is_sent_once = matches!(message, FromPbx::Trying | FromPbx::Ringing | FromPbx::AckFailure);
        if let Some(delay_ms) = retransmit_delay(attempt).filter(|_| !is_sent_once) {
            self.schedule(delay_ms, Event::PbxSend(sender, message, attempt + 1));
        }
    }

    /// Handles a message for a leg on this node.
    pub fn handle_leg_message(&mut self, node: u64, incarnation: u64, leg: LegId, message: &FromPhone) {
        let Some(sim_leg) = self.with_leg(node, incarnation, leg, |sim_leg| {
            sim_leg.has_response = true;
            sim_leg.clone()
        }) else {
            return;
        };
        match message {
            FromPhone::Invite if sim_leg.answered => {
                self.send_on_leg(node, incarnation, leg, FromPbx::Ok);
            }
            FromPhone::Invite => self.send_on_leg(node, incarnation, leg, FromPbx::Trying),
            FromPhone::Cancel => {
                self.send_on_leg(node, incarnation, leg, FromPbx::CancelOk);
                if !sim_leg.answered {
                    self.report(node, incarnation, leg, ended(Cause::CANCELLED));
                }
            }
            FromPhone::AckFailure => {
                let is_finished_locally = sim_leg.answered || sim_leg.ended || sim_leg.ending.is_some();
                if sim_leg.incoming && !is_finished_locally {
                    self.report(node, incarnation, leg, ended(Cause::CANCELLED));
                }
            }
            FromPhone::Ack => {
                self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.acked = true);
                if sim_leg.incoming && sim_leg.ending.is_some() && !sim_leg.acked {
                    self.send_on_leg(node, incarnation, leg, FromPbx::Bye(sim_leg.epoch));
                }
            }
            FromPhone::Bye if sim_leg.is_bye_pending => {}
            FromPhone::Bye => {
                let await_commit = sim_leg.answered && !sim_leg.ended;
                self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.is_bye_pending = true);
                if await_commit {
                    self.start_timer(BYE_COMMIT_TIMEOUT_MS, (node, incarnation), leg, LegTimer::RespondToBye);
                } else {
                    self.respond_to_bye(node, incarnation, leg);
                }
                self.report(node, incarnation, leg, ended(Cause::NORMAL));
            }
            // On an unanswered leg, this is the phone's 200 to a stale CANCEL. The INVITE gets its own final response.
            FromPhone::ByeOk if !sim_leg.answered => {}
            FromPhone::ByeOk | FromPhone::NoSuchCall => {
                if sim_leg.ending.is_some() {
                    self.report(node, incarnation, leg, ended(Cause::NORMAL));
                }
            }
            FromPhone::Ringing if !sim_leg.answered => {
                self.report_ringing((node, incarnation), sim_leg.call, leg);
                let event = LegEvent::Alerting { early_media: false };
                self.report(node, incarnation, leg, event);
            }
            FromPhone::Ringing => {}
            FromPhone::Answer => self.on_answer(node, incarnation, leg, &sim_leg),
            // The phone stopped ringing on its own, or because of a CANCEL.
            FromPhone::Final(status) => {
                self.send_on_leg(node, incarnation, leg, FromPbx::AckFailure);
                self.report(node, incarnation, leg, ended(Cause::from_status(*status)));
            }
            FromPhone::Hold(held) if sim_leg.answered && sim_leg.ending.is_none() => {
                self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.held = *held);
                let event =
                    LegEvent::Reinvited { held: *held, codec: None, checkpoint: sim_leg.answer_info().checkpoint };
                self.report(node, incarnation, leg, event);
            }
            // The session of a leg that has ended is not refreshed.
            FromPhone::Refresh if sim_leg.ended => self.send_on_leg(node, incarnation, leg, FromPbx::NoSuchCall),
            FromPhone::Refresh => self.send_on_leg(node, incarnation, leg, FromPbx::RefreshOk),
            FromPhone::Hold(_) => self.send_on_leg(node, incarnation, leg, FromPbx::ReinviteResponse(false)),
            FromPhone::Dtmf(digit) => self.report(node, incarnation, leg, LegEvent::Dtmf(*digit)),
        }
    }

    /// Responds to the far end's pending BYE, at most once.
    fn respond_to_bye(&mut self, node: u64, incarnation: u64, leg: LegId) {
        let take_pending = |sim_leg: &mut Leg| std::mem::take(&mut sim_leg.is_bye_pending);
        if self.with_leg(node, incarnation, leg, take_pending) == Some(true) {
            self.send_on_leg(node, incarnation, leg, FromPbx::ByeOk);
        }
    }

    fn on_answer(&mut self, node: u64, incarnation: u64, leg: LegId, sim_leg: &Leg) {
        self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.answered = true);
        match sim_leg.ending {
            None if !sim_leg.answered => {
                self.report(node, incarnation, leg, LegEvent::Answered(sim_leg.answer_info()));
            }
            None if sim_leg.acked => self.send_on_leg(node, incarnation, leg, FromPbx::Ack),
            // The answer is still being committed.
            None => {}
            Some(true) => self.send_on_leg(node, incarnation, leg, FromPbx::Ack),
            Some(false) => {
                let may_play_notice = self.has_lease(node) && self.is_agent(node, incarnation, leg);
                if may_play_notice && !sim_leg.answered && self.rng.chance_per_mille(700) {
                    self.play_late_answer_notice(node, incarnation, leg);
                    self.report(node, incarnation, leg, LegEvent::Answered(sim_leg.answer_info()));
                } else {
                    self.send_on_leg(node, incarnation, leg, FromPbx::Ack);
                    self.send_on_leg(node, incarnation, leg, FromPbx::Bye(sim_leg.epoch));
                }
            }
        }
    }

    fn answer_redial(&mut self, sender: Sender, sim_leg: &Leg) {
        if sim_leg.ending.is_none() {
            self.count("recovered legs");
            self.report(sender.node, sender.incarnation, sender.leg, LegEvent::Answered(sim_leg.answer_info()));
        }
    }

    /// Handles a signalling or media timer.
    pub fn on_timer(&mut self, sender: Sender, timer: LegTimer) {
        let (node, incarnation, leg) = (sender.node, sender.incarnation, sender.leg);
        if self.is_frozen(node) {
            if let Some(frozen) = self.nodes.get_mut(&node) {
                frozen.deferred.push(Event::LegTimer(sender, timer));
            }
            return;
        }
        if let LegTimer::RetryLookup(message, retries) = &timer {
            return self.handle_phone_message(node, incarnation, sender.far, message, (false, *retries));
        }
        let Some(sim_leg) = self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.clone()) else {
            return;
        };
        if sim_leg.far != Some(sender.far) {
            return;
        }
        match timer {
            LegTimer::Drop => {
                if sim_leg.is_discarded
                    && let Some(process) = self.process_mut(node, incarnation)
                {
                    process.legs.remove(&leg);
                }
            }
            LegTimer::RetransmitOk(attempt) if sim_leg.ended => {
                if sim_leg.acked {
                    return;
                }
                match retransmit_delay(attempt) {
                    Some(delay_ms) => {
                        self.send_on_leg(node, incarnation, leg, FromPbx::Ok);
                        self.start_timer(delay_ms, (node, incarnation), leg, LegTimer::RetransmitOk(attempt + 1));
                    }
                    None => self.send_on_leg(node, incarnation, leg, FromPbx::Bye(sim_leg.epoch)),
                }
            }
            LegTimer::RespondToBye => self.respond_to_bye(node, incarnation, leg),
            _ if sim_leg.ended => {}
            LegTimer::Played(token) => {
                if let Some((playing, audio)) = sim_leg.playing.filter(|(current, _)| *current == token) {
                    let _ = playing;
                    self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.playing = None);
                    self.report(node, incarnation, leg, LegEvent::Played(audio));
                }
            }
            LegTimer::Recovered => self.answer_redial(sender, &sim_leg),
            LegTimer::HangupTimeout => {
                if sim_leg.ending == Some(false) {
                    self.report(node, incarnation, leg, ended(Cause::NORMAL));
                }
            }
            LegTimer::RetransmitOk(attempt) => {
                if sim_leg.acked {
                    return;
                }
                match retransmit_delay(attempt) {
                    Some(delay_ms) => {
                        self.send_on_leg(node, incarnation, leg, FromPbx::Ok);
                        self.start_timer(delay_ms, (node, incarnation), leg, LegTimer::RetransmitOk(attempt + 1));
                    }
                    None => {
                        self.send_on_leg(node, incarnation, leg, FromPbx::Bye(sim_leg.epoch));
                        self.report(node, incarnation, leg, ended(Cause::NO_RESPONSE));
                    }
                }
            }
            LegTimer::Refresh => {
                let is_live = self.far_ends.get(&sender.far).is_some_and(|far| far.is_live());
                if is_live {
                    self.start_timer(SESSION_REFRESH_MS, (node, incarnation), leg, LegTimer::Refresh);
                } else if self.has_lease(node) {
                    self.report(node, incarnation, leg, ended(Cause::NO_RESPONSE));
                }
            }
            LegTimer::NoticePlayed => {
                self.with_leg(node, incarnation, leg, |sim_leg| sim_leg.ending = Some(false));
                self.send_on_leg(node, incarnation, leg, FromPbx::Bye(sim_leg.epoch));
                self.start_timer(HANGUP_TIMEOUT_MS, (node, incarnation), leg, LegTimer::HangupTimeout);
            }
            LegTimer::InviteTimeout if !sim_leg.has_response => {
                self.report(node, incarnation, leg, ended(Cause::NO_RESPONSE));
            }
            LegTimer::TrunkTimeout if !sim_leg.has_response => {
                let silent = LegEvent::NoResponse { failed_address: None };
                self.report(node, incarnation, leg, silent);
            }
            LegTimer::InviteTimeout | LegTimer::TrunkTimeout => {}
            LegTimer::RetryLookup(..) => {}
        }
    }
}
