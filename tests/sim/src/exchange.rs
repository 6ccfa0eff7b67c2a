//! A node's signalling and media, modelled as messages between each leg and its far end. This replaces the SIP stack
//! and the RTP engine, which have their own tests. Messages that SIP retransmits are retransmitted here too.

use std::time::Duration;

use strowger_actors::ports::{LegAnswer, LegEvent, Legs};
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause, Codec, LegRole, ObservedLegState};
use strowger_model::ids::{BlobId, CallId, LegId};
use strowger_model::limits::LEG_RECOVERY_MS;
use strowger_model::pbx::transfer::TransferReport;
use strowger_model::time::TimeMs;

use crate::node::Lived;
use crate::phones::FromPhone;
use crate::world::{Duty, Event, Sender, World};

/// A message to a phone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FromExchange {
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
    AckRefusal,
    /// CANCEL of the INVITE of this epoch.
    Cancel(u32),
    /// BYE under this epoch.
    Bye(u32),
    /// A re-INVITE is accepted or rejected.
    Agree(bool),
    /// 200 to a refresh.
    Refreshed,
    /// 200 to BYE.
    Done,
    /// 200 to CANCEL.
    TakenBack,
    /// 481 Call/Transaction Does Not Exist.
    Gone,
}

/// Time allowed for a leg to end after we request it, in ms, as in the daemon.
const ENDING: u64 = 2_000;
/// The same for a leg that occupies a trunk channel.
const ENDING_TRUNK: u64 = 5_000;
/// How long a final response is retransmitted, and how long an INVITE waits for any response (64 · T1), in ms.
const PATIENCE: u64 = 32_000;
/// How long the response to a BYE waits for the commit, in ms.
const BYE_WAIT: u64 = 5_000;
/// Session refresh interval, in ms.
const REFRESH: u64 = 90_000;
/// Duration of every prompt, in ms.
pub const SOUND: u64 = 3_000;

/// A leg's signalling state in one incarnation.
#[derive(Clone, Debug)]
pub struct Entry {
    pub call: CallId,
    /// The far end's number.
    pub far: Option<u64>,
    /// The epoch under which the leg's messages are sent.
    pub epoch: u32,
    /// The epoch of its INVITE, which a CANCEL has to match.
    invite_epoch: u32,
    incoming: bool,
    answered: bool,
    acked: bool,
    heard: bool,
    /// Set once we are ending the leg. True while its agent is played the late-answer notice.
    ending: Option<bool>,
    /// The leg's end has been reported.
    pub ended: bool,
    /// The far end sent a BYE that has not been answered yet.
    bye_waits: bool,
    held: bool,
    /// The call actor no longer needs the leg.
    pub gone: bool,
    plays: u64,
    playing: Option<(u64, Audio)>,
    backlog: Vec<LegEvent>,
}

impl Entry {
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
            heard: false,
            ending: None,
            ended: false,
            bye_waits: false,
            held: false,
            gone: false,
            plays: 0,
            playing: None,
            backlog: Vec::new(),
        }
    }

    fn facts(&self) -> LegAnswer {
        LegAnswer {
            sip_call_id: format!("far-{}", self.far.unwrap_or(0)),
            remote: None,
            codec: Codec::Pcmu,
            checkpoint: checkpoint(self.far.unwrap_or(0)),
            is_secure: false,
        }
    }
}

/// A leg's checkpoint. Another node needs only the far end's number to resume it.
pub fn checkpoint(far: u64) -> Vec<u8> {
    far.to_be_bytes().to_vec()
}

/// Decodes the far end's number from a checkpoint.
pub fn far_of(checkpoint: &[u8]) -> Option<u64> {
    checkpoint.try_into().ok().map(u64::from_be_bytes)
}

fn ended(cause: Cause) -> LegEvent {
    LegEvent::Ended { sip_call_id: String::new(), cause, forward: Vec::new(), other_than: None, quality: None }
}

/// Delay before the next retransmission in ms; `None` once the transaction times out (RFC 3261 §17.1.2.2, timers E and
/// F; error responses use the same intervals, §17.2.1, timers G and H).
pub fn repeat_after(attempt: u32) -> Option<u64> {
    let sent_for: u64 = (0..attempt).map(|n| (500u64 << n.min(3)).min(4_000)).sum();
    (sent_for < PATIENCE).then(|| (500u64 << attempt.min(3)).min(4_000))
}

/// One incarnation's signalling and media, as used by its call actors.
pub struct SimLegs(pub Lived);

impl SimLegs {
    fn act<T>(&self, otherwise: T, act: impl FnOnce(&mut World, u64, u64) -> T) -> T {
        let result = {
            let mut world = self.0.sim.world();
            if world.life(self.0.node, self.0.life).is_none() {
                return otherwise;
            }
            act(&mut world, self.0.node, self.0.life)
        };
        self.0.sim.stirred.notify_one();
        result
    }
}

impl Legs for SimLegs {
    fn resume(&self, call: &CallRow, leg: LegId, patient: bool) -> bool {
        self.act(true, |world, node, life| world.resume(node, life, call, leg, patient))
    }

    fn invite(&self, call: &CallRow, leg: LegId) {
        self.act((), |world, node, life| {
            world.tell_orphaned_legs(node, life);
            world.check_not_rejected(call);
            world.invite(node, life, call, leg);
        });
    }

    fn alert(&self, leg: LegId, _early: Option<LegId>) {
        self.act((), |world, node, life| {
            world.say(node, life, leg, FromExchange::Ringing);
        });
    }

    fn build_answer(&self, call: &CallRow, leg: LegId) {
        self.act((), |world, node, life| {
            world.check_not_rejected(call);
            let Some(own) = world.life(node, life) else {
                return;
            };
            let known = own.legs.get(&leg).filter(|entry| entry.far.is_some());
            let event = match known {
                Some(entry) => LegEvent::Answered(entry.facts()),
                // The caller's leg was lost when its admission was interrupted.
                None => {
                    own.legs.entry(leg).or_insert_with(|| Entry::new(call.id, None, call.epoch, true));
                    ended(Cause::FAILURE)
                }
            };
            world.report(node, life, leg, event);
        });
    }

    fn answer(&self, leg: LegId) {
        self.act((), |world, node, life| world.answer_caller(node, life, leg));
    }

    fn send_ack(&self, leg: LegId) {
        self.act((), |world, node, life| {
            world.with_leg(node, life, leg, |entry| entry.acked = true);
            world.say(node, life, leg, FromExchange::Ack);
            world.duty_after(REFRESH, (node, life), leg, Duty::Refresh);
        });
    }

    fn answer_reinvite(&self, leg: LegId, yes: bool) {
        self.act((), |world, node, life| {
            world.say(node, life, leg, FromExchange::Agree(yes));
        });
    }

    fn notify_transfer(&self, _leg: LegId, _report: TransferReport) {
        // Simulated phones never request a transfer.
    }

    fn end(&self, leg: LegId, cause: Cause) {
        self.act((), |world, node, life| world.end(node, life, leg, cause));
    }

    fn wall_clock(&self) -> TimeMs {
        TimeMs(self.0.sim.world().clock(self.0.node))
    }

    fn can_signal(&self) -> bool {
        self.act(false, |world, node, _| world.has_lease(node))
    }

    fn set_audio(&self, _call: CallId, leg: LegId, audio: Audio) {
        self.act((), |world, node, life| {
            let lasts = match audio {
                Audio::Prompt(_)
                | Audio::Say(..)
                | Audio::Advert(_)
                | Audio::Whisper(_)
                | Audio::Informs(_)
                | Audio::Replay(..)
                | Audio::MenuPrompt(..)
                | Audio::Text(..)
                | Audio::Mailbox(..) => SOUND,
                Audio::Tone(_) | Audio::Report(_) | Audio::Notice(..) | Audio::Fax => 600,
                Audio::Silence
                | Audio::Bridge(_)
                | Audio::Mix(_)
                | Audio::Music(_)
                | Audio::Amd(_)
                | Audio::Bot(_)
                | Audio::Ringing => 0,
            };
            if audio.may_be_abandon_message() {
                world.report(node, life, leg, LegEvent::PlaybackStarted);
            }
            let token = world.with_leg(node, life, leg, |entry| {
                entry.plays += 1;
                entry.playing = Some((entry.plays, audio));
                entry.plays
            });
            if let Some(token) = token.filter(|_| lasts > 0) {
                world.duty_after(lasts, (node, life), leg, Duty::Played(token));
            }
        });
    }

    fn audio_duration(&self, _sound: BlobId) -> Duration {
        Duration::from_millis(SOUND)
    }

    fn relinquish(&self, leg: LegId) {
        self.act((), |world, node, life| {
            world.with_leg(node, life, leg, |entry| entry.bye_waits = false);
        });
        self.discard(leg);
    }

    fn end_committed(&self, leg: LegId) {
        self.act((), |world, node, life| world.parted(node, life, leg));
    }

    fn discard(&self, leg: LegId) {
        self.act((), |world, node, life| {
            let Some(own) = world.life(node, life) else {
                return;
            };
            // A leg that has ended locally is kept, so that its far end is still hung up properly.
            match own.legs.get_mut(&leg) {
                Some(entry) if entry.ended => entry.gone = true,
                _ => drop(own.legs.remove(&leg)),
            }
            world.duty_after(PATIENCE * 2, (node, life), leg, Duty::Drop);
        });
    }
}

impl World {
    fn with_leg<T>(&mut self, node: u64, life: u64, leg: LegId, act: impl FnOnce(&mut Entry) -> T) -> Option<T> {
        self.life(node, life)?.legs.get_mut(&leg).map(act)
    }

    fn sender(&mut self, node: u64, life: u64, leg: LegId) -> Option<Sender> {
        let far = self.with_leg(node, life, leg, |entry| entry.far)??;
        Some(Sender { node, life, leg, far })
    }

    /// Sends a message on a leg.
    fn say(&mut self, node: u64, life: u64, leg: LegId, message: FromExchange) {
        if let Some(sender) = self.sender(node, life, leg) {
            self.leave(sender, message, 0);
        }
    }

    fn duty_after(&mut self, ms: u64, (node, life): (u64, u64), leg: LegId, duty: Duty) {
        if let Some(sender) = self.sender(node, life, leg) {
            self.after(ms, Event::Duty(sender, duty));
        }
    }

    /// Passes an event to the call actor, or buffers it until the actor is running.
    pub fn report(&mut self, node: u64, life: u64, leg: LegId, event: LegEvent) {
        self.note(&format!("node {node} reports for {leg}: {event:?}"));
        let Some(own) = self.life(node, life) else {
            return;
        };
        let Some(entry) = own.legs.get_mut(&leg) else {
            return;
        };
        if matches!(event, LegEvent::Ended { .. }) && std::mem::replace(&mut entry.ended, true) {
            return;
        }
        let call = entry.call;
        let board = own.call_registry.as_ref();
        let heard = board.is_some_and(|board| board.send_leg_event(call, leg, event.clone()));
        if !heard && let Some(entry) = own.legs.get_mut(&leg) {
            entry.backlog.push(event);
        }
    }

    /// Delivers the buffered events once the call actor is running.
    pub fn opened(&mut self, node: u64, life: u64, leg: LegId) {
        let Some(own) = self.life(node, life) else {
            return;
        };
        let Some(entry) = own.legs.get_mut(&leg) else {
            return;
        };
        let (call, backlog) = (entry.call, std::mem::take(&mut entry.backlog));
        for event in backlog {
            if let Some(board) = &own.call_registry {
                board.send_leg_event(call, leg, event);
            }
        }
    }

    fn resume(&mut self, node: u64, life: u64, call: &CallRow, leg: LegId, patient: bool) -> bool {
        // The old process may still hold the ports briefly.
        let occupied = patient && self.chance.once_in(100);
        let Some(own) = self.life(node, life) else {
            return true;
        };
        if own.legs.get(&leg).is_some_and(|entry| !entry.ended) {
            return true;
        }
        if occupied || !own.bound.contains(&call.address) {
            return false;
        }
        let Some(row) = call.leg(leg) else {
            return true;
        };
        if row.continued_epoch().is_some() {
            self.count("continued INVITEs");
            self.invite(node, life, call, leg);
            return true;
        }
        let incoming = row.role == LegRole::Caller && row.target.is_none();
        let far = row.checkpoint.as_deref().and_then(far_of);
        let answered = row.seen == ObservedLegState::Answered;
        // The caller's INVITE may already have been retransmitted and admitted as another call.
        let taken = !answered && own.legs.values().any(|entry| entry.far == far && !entry.ended);
        let mut entry = Entry::new(call.id, far.filter(|_| !taken), call.epoch, incoming);
        (entry.answered, entry.held) = (answered, row.held);
        entry.acked = answered;
        entry.heard = true;
        let now = own.state.read().meta.now;
        let recent = now.since(row.answered_at.unwrap_or_default()) < PATIENCE;
        let is_recoverable = own.state.read().has_level(3)
            && answered
            && matches!(row.transport_role(), LegRole::Agent(_) | LegRole::Extension(_));
        own.legs.insert(leg, entry);
        let Some(far) = far.filter(|_| !taken) else {
            self.report(node, life, leg, ended(Cause::FAILURE));
            return true;
        };
        if let Some(far) = self.fars.get_mut(&far) {
            far.leg = Some(leg);
        }
        self.track_failover(call.id);
        self.note(&format!("node {node} resumes {leg}, far end {far}"));
        if answered {
            self.duty_after(REFRESH, (node, life), leg, Duty::Refresh);
        }
        if answered && incoming && recent {
            self.answer_caller(node, life, leg);
        }
        if is_recoverable && self.plan.loses_dialogs {
            self.report(node, life, leg, LegEvent::DialogLost);
            let delay =
                if self.chance.once_in(500) { 2 * LEG_RECOVERY_MS } else { self.chance.span(100, LEG_RECOVERY_MS) };
            self.duty_after(delay, (node, life), leg, Duty::Recovered);
        }
        true
    }

    fn invite(&mut self, node: u64, life: u64, call: &CallRow, leg: LegId) {
        let Some(row) = call.leg(leg) else { return };
        let Some(target) = row.target.clone() else {
            return;
        };
        let epoch = row.continued_epoch().unwrap_or(call.epoch);
        let far = self.invited_callee(leg, epoch).or_else(|| self.new_callee(&target.uri, call.address, (leg, epoch)));
        let failover = {
            let Some(own) = self.life(node, life) else {
                return;
            };
            let mut entry = Entry::new(call.id, far, call.epoch, false);
            entry.invite_epoch = epoch;
            own.legs.insert(leg, entry);
            let patience = own.state.read().trunk_timeout(call, row);
            patience.map(|patience| patience.next_ms)
        };
        if far.is_none() {
            return self.report(node, life, leg, ended(Cause::UNKNOWN_NUMBER));
        }
        self.say(node, life, leg, FromExchange::Invite(epoch));
        self.duty_after(PATIENCE, (node, life), leg, Duty::Unanswered);
        if let Some(patience) = failover {
            self.duty_after(patience, (node, life), leg, Duty::Silent);
        }
    }

    fn answer_caller(&mut self, node: u64, life: u64, leg: LegId) {
        let fresh = self.with_leg(node, life, leg, |entry| {
            entry.acked = false;
            !std::mem::replace(&mut entry.answered, true)
        });
        if fresh == Some(true) {
            self.duty_after(REFRESH, (node, life), leg, Duty::Refresh);
        }
        self.duty_after(0, (node, life), leg, Duty::Repeat(0));
    }

    fn end(&mut self, node: u64, life: u64, leg: LegId, cause: Cause) {
        let entry = self.with_leg(node, life, leg, |entry| {
            let before = entry.ending.replace(false);
            (entry.clone(), before)
        });
        let Some((entry, _)) = entry else { return };
        if entry.far.is_none() {
            return self.report(node, life, leg, ended(cause));
        }
        let trunk = {
            let own = self.life(node, life);
            own.is_some_and(|own| {
                let state = own.state.read();
                let row = state.calls.get(&entry.call);
                let role = row.and_then(|row| row.leg(leg)).map(|leg| leg.role.clone());
                matches!(role, Some(LegRole::Trunk(..)))
            })
        };
        let patience = if trunk { ENDING_TRUNK } else { ENDING };
        self.duty_after(patience, (node, life), leg, Duty::Force);
        if entry.incoming && !entry.answered {
            let status = if (300..700).contains(&cause.status) { cause.status } else { 480 };
            self.say(node, life, leg, FromExchange::Final(status));
            self.report(node, life, leg, ended(cause));
        } else if entry.answered {
            // The agent's answer crossed the hangup, so play the late-answer notice first.
            let parts = !entry.incoming && !entry.acked && self.is_agent(node, life, leg);
            if parts && self.chance.once_in(700) {
                self.part(node, life, leg);
            } else if !entry.incoming {
                self.say(node, life, leg, FromExchange::Ack);
                self.say(node, life, leg, FromExchange::Bye(entry.epoch));
            } else if entry.acked {
                self.say(node, life, leg, FromExchange::Bye(entry.epoch));
            }
            // A caller who has not acknowledged our 200 gets the BYE only after the ACK (RFC 3261
            // §15).
        } else {
            self.say(node, life, leg, FromExchange::Cancel(entry.invite_epoch));
        }
    }

    /// Plays the late-answer notice to an agent, and then ends the leg.
    fn part(&mut self, node: u64, life: u64, leg: LegId) {
        self.with_leg(node, life, leg, |entry| {
            entry.acked = true;
            entry.ending = Some(true);
        });
        self.say(node, life, leg, FromExchange::Ack);
        let words = self.chance.within(1_500, 5_000);
        self.duty_after(words, (node, life), leg, Duty::Parted);
    }

    fn is_agent(&mut self, node: u64, life: u64, leg: LegId) -> bool {
        let Some(own) = self.life(node, life) else {
            return false;
        };
        let state = own.state.read();
        let mut calls = state.calls.values();
        calls.any(|call| call.leg(leg).is_some_and(|leg| matches!(leg.role, LegRole::Agent(_))))
    }

    /// Transmits a message, unless the incarnation has ended, is frozen or has no lease, or the network drops it.
    /// Messages that need a response are then retransmitted.
    pub fn leave(&mut self, sender: Sender, message: FromExchange, attempt: u32) {
        let has_lease = self.has_lease(sender.node);
        let frozen = self.is_frozen(sender.node);
        let Some(own) = self.life(sender.node, sender.life) else {
            return;
        };
        let entry = own.legs.get(&sender.leg);
        let gone = entry.is_none_or(|entry| entry.ended);
        let own_leg = matches!(message, FromExchange::Invite(_) | FromExchange::Ringing);
        // Nothing is sent for a leg that another node owns now.
        if own_leg && gone {
            return;
        }
        // A CANCEL waits for the first response to its INVITE (RFC 3261 §9.1).
        let early =
            matches!(message, FromExchange::Cancel(_)) && self.fars.get(&sender.far).is_some_and(|far| !far.is_rung());
        if early {
            if let Some(pause) = repeat_after(attempt) {
                let pause = pause / 10;
                self.after(pause, Event::Leave(sender, message, attempt + 1));
            }
            return;
        }
        if frozen {
            if let Some(node) = self.nodes.get_mut(&sender.node) {
                node.held.push(Event::Leave(sender, message, attempt));
            }
            return;
        }
        let always = matches!(message, FromExchange::Done | FromExchange::TakenBack);
        let quiet = !has_lease && !always;
        let lost = !self.calm && self.chance.once_in(self.plan.lost);
        if !quiet {
            let fate = if lost { ", lost" } else { "" };
            self.note(&format!("node {} -> far end {} of {}: {message:?}{fate}", sender.node, sender.far, sender.leg));
        }
        if !quiet && !lost {
            let travel = self.chance.within(1, 20);
            return self.after(travel, Event::ToPhone(sender.far, message));
        }
        // If the ACK of an error response is lost, the phone retransmits the response and gets another ACK.
        let once = matches!(message, FromExchange::Trying | FromExchange::Ringing | FromExchange::AckRefusal);
        if let Some(pause) = repeat_after(attempt).filter(|_| !once) {
            self.after(pause, Event::Leave(sender, message, attempt + 1));
        }
    }

    /// Handles a message for a leg on this node.
    pub fn signal(&mut self, node: u64, life: u64, leg: LegId, message: &FromPhone) {
        let Some(entry) = self.with_leg(node, life, leg, |entry| {
            entry.heard = true;
            entry.clone()
        }) else {
            return;
        };
        match message {
            FromPhone::Invite if entry.answered => {
                self.say(node, life, leg, FromExchange::Ok);
            }
            FromPhone::Invite => self.say(node, life, leg, FromExchange::Trying),
            FromPhone::Cancel => {
                self.say(node, life, leg, FromExchange::TakenBack);
                if !entry.answered {
                    self.report(node, life, leg, ended(Cause::CANCELLED));
                }
            }
            FromPhone::AckRefusal => {
                let refused_here = entry.answered || entry.ended || entry.ending.is_some();
                if entry.incoming && !refused_here {
                    self.report(node, life, leg, ended(Cause::CANCELLED));
                }
            }
            FromPhone::Ack => {
                self.with_leg(node, life, leg, |entry| entry.acked = true);
                if entry.incoming && entry.ending.is_some() && !entry.acked {
                    self.say(node, life, leg, FromExchange::Bye(entry.epoch));
                }
            }
            FromPhone::Bye if entry.bye_waits => {}
            FromPhone::Bye => {
                let waits = entry.answered && !entry.ended;
                self.with_leg(node, life, leg, |entry| entry.bye_waits = true);
                if waits {
                    self.duty_after(BYE_WAIT, (node, life), leg, Duty::AnswerBye);
                } else {
                    self.parted(node, life, leg);
                }
                self.report(node, life, leg, ended(Cause::NORMAL));
            }
            // The phone responds to a stale CANCEL in the same way; its INVITE gets a separate response.
            FromPhone::Done if !entry.answered => {}
            FromPhone::Done | FromPhone::Gone => {
                if entry.ending.is_some() {
                    self.report(node, life, leg, ended(Cause::NORMAL));
                }
            }
            FromPhone::Ringing if !entry.answered => {
                self.report_ringing((node, life), entry.call, leg);
                let event = LegEvent::Alerting { early_media: false };
                self.report(node, life, leg, event);
            }
            FromPhone::Ringing => {}
            FromPhone::Answer => self.far_answered(node, life, leg, &entry),
            // The phone stopped ringing on its own, or because of a CANCEL.
            FromPhone::Final(status) => {
                self.say(node, life, leg, FromExchange::AckRefusal);
                self.report(node, life, leg, ended(Cause::from_status(*status)));
            }
            FromPhone::Change(held) if entry.answered && entry.ending.is_none() => {
                self.with_leg(node, life, leg, |entry| entry.held = *held);
                let event = LegEvent::Changed { held: *held, codec: None, checkpoint: entry.facts().checkpoint };
                self.report(node, life, leg, event);
            }
            // The session of a leg that has ended is not refreshed.
            FromPhone::Refresh if entry.ended => self.say(node, life, leg, FromExchange::Gone),
            FromPhone::Refresh => self.say(node, life, leg, FromExchange::Refreshed),
            FromPhone::Change(_) => self.say(node, life, leg, FromExchange::Agree(false)),
            FromPhone::Key(key) => self.report(node, life, leg, LegEvent::Key(*key)),
        }
    }

    /// Responds to the far end's pending BYE, at most once.
    fn parted(&mut self, node: u64, life: u64, leg: LegId) {
        let waits = |entry: &mut Entry| std::mem::take(&mut entry.bye_waits);
        if self.with_leg(node, life, leg, waits) == Some(true) {
            self.say(node, life, leg, FromExchange::Done);
        }
    }

    fn far_answered(&mut self, node: u64, life: u64, leg: LegId, entry: &Entry) {
        self.with_leg(node, life, leg, |entry| entry.answered = true);
        match entry.ending {
            None if !entry.answered => {
                self.report(node, life, leg, LegEvent::Answered(entry.facts()));
            }
            None if entry.acked => self.say(node, life, leg, FromExchange::Ack),
            // The answer is still being committed.
            None => {}
            Some(true) => self.say(node, life, leg, FromExchange::Ack),
            Some(false) => {
                let may = self.has_lease(node) && self.is_agent(node, life, leg);
                if may && !entry.answered && self.chance.once_in(700) {
                    self.part(node, life, leg);
                    self.report(node, life, leg, LegEvent::Answered(entry.facts()));
                } else {
                    self.say(node, life, leg, FromExchange::Ack);
                    self.say(node, life, leg, FromExchange::Bye(entry.epoch));
                }
            }
        }
    }

    fn answer_redial(&mut self, sender: Sender, entry: &Entry) {
        if entry.ending.is_none() {
            self.count("recovered legs");
            self.report(sender.node, sender.life, sender.leg, LegEvent::Answered(entry.facts()));
        }
    }

    /// Handles a signalling or media timer.
    pub fn duty(&mut self, sender: Sender, duty: Duty) {
        let (node, life, leg) = (sender.node, sender.life, sender.leg);
        if self.is_frozen(node) {
            if let Some(own) = self.nodes.get_mut(&node) {
                own.held.push(Event::Duty(sender, duty));
            }
            return;
        }
        if let Duty::Seek(message, looks) = &duty {
            return self.take_in_message(node, life, sender.far, message, (false, *looks));
        }
        let Some(entry) = self.with_leg(node, life, leg, |entry| entry.clone()) else {
            return;
        };
        if entry.far != Some(sender.far) {
            return;
        }
        match duty {
            Duty::Drop => {
                if entry.gone
                    && let Some(own) = self.life(node, life)
                {
                    own.legs.remove(&leg);
                }
            }
            Duty::Repeat(attempt) if entry.ended => {
                if entry.acked {
                    return;
                }
                match repeat_after(attempt) {
                    Some(pause) => {
                        self.say(node, life, leg, FromExchange::Ok);
                        self.duty_after(pause, (node, life), leg, Duty::Repeat(attempt + 1));
                    }
                    None => self.say(node, life, leg, FromExchange::Bye(entry.epoch)),
                }
            }
            Duty::AnswerBye => self.parted(node, life, leg),
            _ if entry.ended => {}
            Duty::Played(token) => {
                if let Some((playing, audio)) = entry.playing.filter(|(now, _)| *now == token) {
                    let _ = playing;
                    self.with_leg(node, life, leg, |entry| entry.playing = None);
                    self.report(node, life, leg, LegEvent::Played(audio));
                }
            }
            Duty::Recovered => self.answer_redial(sender, &entry),
            Duty::Force => {
                if entry.ending == Some(false) {
                    self.report(node, life, leg, ended(Cause::NORMAL));
                }
            }
            Duty::Repeat(attempt) => {
                if entry.acked {
                    return;
                }
                match repeat_after(attempt) {
                    Some(pause) => {
                        self.say(node, life, leg, FromExchange::Ok);
                        self.duty_after(pause, (node, life), leg, Duty::Repeat(attempt + 1));
                    }
                    None => {
                        self.say(node, life, leg, FromExchange::Bye(entry.epoch));
                        self.report(node, life, leg, ended(Cause::SILENCE));
                    }
                }
            }
            Duty::Refresh => {
                let lives = self.fars.get(&sender.far).is_some_and(|far| far.is_live());
                if lives {
                    self.duty_after(REFRESH, (node, life), leg, Duty::Refresh);
                } else if self.has_lease(node) {
                    self.report(node, life, leg, ended(Cause::SILENCE));
                }
            }
            Duty::Parted => {
                self.with_leg(node, life, leg, |entry| entry.ending = Some(false));
                self.say(node, life, leg, FromExchange::Bye(entry.epoch));
                self.duty_after(ENDING, (node, life), leg, Duty::Force);
            }
            Duty::Unanswered if !entry.heard => {
                self.report(node, life, leg, ended(Cause::SILENCE));
            }
            Duty::Silent if !entry.heard => {
                let silent = LegEvent::Silent { other_than: None };
                self.report(node, life, leg, silent);
            }
            Duty::Unanswered | Duty::Silent => {}
            Duty::Seek(..) => {}
        }
    }
}
