//! The simulated phones at the far end of each leg: callers, agents, extensions, and customers behind the trunk. They
//! belong to no node and survive all node failures. Their behaviour depends only on random draws.

use std::net::IpAddr;

use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::DtmfDigit;

use crate::carrier::OUTAGE_STATUS;
use crate::customers;
use crate::legs::{FromPbx, PROMPT_MS, retransmit_delay};
use crate::site;
use crate::world::{Event, World};

/// A message from a phone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FromPhone {
    /// INVITE.
    Invite,
    /// CANCEL.
    Cancel,
    /// ACK of our 200.
    Ack,
    /// ACK of a final error response.
    AckFailure,
    /// 180 Ringing.
    Ringing,
    /// 200 OK.
    Answer,
    /// A final error response, including the response to a cancelled INVITE.
    Final(u16),
    /// BYE.
    Bye,
    /// A re-INVITE for hold or resume.
    Hold(bool),
    /// A DTMF digit.
    Dtmf(DtmfDigit),
    /// A re-INVITE that only refreshes the session.
    Refresh,
    /// 200 to BYE.
    ByeOk,
    /// 481 to BYE or CANCEL.
    NoSuchCall,
}

impl FromPhone {
    /// True for messages that show that the far end has ended the call.
    pub fn is_end(&self) -> bool {
        matches!(self, Self::Cancel | Self::AckFailure | Self::Final(_) | Self::Bye | Self::ByeOk | Self::NoSuchCall)
    }

    /// True for messages that a phone retransmits: requests until they get a response, and its final response to an
    /// INVITE until the ACK (RFC 3261 §13.3.1.4, §17.2.1). It retransmits no other response unprompted.
    fn is_retransmitted(&self) -> bool {
        matches!(
            self,
            Self::Invite | Self::Cancel | Self::Answer | Self::Final(_) | Self::Bye | Self::Hold(_) | Self::Refresh
        )
    }
}

/// A scheduled action of a phone or its user.
#[derive(Clone, Debug)]
pub enum PhoneAction {
    /// The phone starts ringing.
    Ring,
    /// The user answers.
    Answer,
    /// The phone rejects the call with this status.
    Reject(u16),
    /// The phone's ring timeout expires.
    StopRinging,
    /// The user hangs up.
    HangUp,
    /// The user holds or resumes the call.
    Hold(bool),
    /// The user sends a DTMF digit.
    Dtmf(char),
    /// The phone refreshes its session.
    Refresh,
}

/// A far end's call state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FarEndState {
    /// A caller has sent an INVITE, or a called phone has received one.
    Calling,
    Ringing,
    /// Answered, waiting for the ACK.
    Answered,
    /// Established.
    Up,
    Ended,
}

/// The far end of one leg.
#[derive(Clone, Debug)]
pub struct FarEnd {
    /// The phone's name.
    pub phone: String,
    /// True for a caller.
    pub incoming: bool,
    /// The service address that it uses.
    pub address: IpAddr,
    /// Its leg, once the PBX has assigned one.
    pub leg: Option<LegId>,
    /// The highest epoch received. Requests from earlier epochs are rejected.
    pub epoch: u32,
    /// The epoch of the INVITE it received.
    invite_epoch: u32,
    pub state: FarEndState,
    /// Start time, in ms.
    pub started_at: u64,
    /// End time, in ms.
    pub ended_at: u64,
    /// Its hangup was lost: it timed out, got a 481, or reached a node that then crashed.
    pub is_end_lost: bool,
    /// The node and incarnation that received its hangup.
    pub end_received_by: Option<(u64, u64)>,
    /// The caller cancelled before the leg was created.
    pub cancelled_early: bool,
    /// Number dialled.
    pub to: String,
    /// The phone is unreachable and never responds.
    silent: bool,
    has_response: bool,
    /// The caller hung up before any response, so the CANCEL waits for the first one.
    is_cancel_pending: bool,
    cancel_done: bool,
    bye_done: bool,
    /// The PBX has acknowledged the error response.
    failure_acked: bool,
    reinvite_done: bool,
    refresh_done: bool,
}

/// A phone's session refresh interval, in ms.
const SESSION_REFRESH_MS: u64 = 60_000;
/// A phone's own ring timeout, in ms.
pub const RING_TIMEOUT_MS: u64 = 60_000;

impl FarEnd {
    /// True for a caller, and for a phone that has received its INVITE.
    pub fn has_invite(&self) -> bool {
        self.incoming || self.is_live() || self.ended_at > 0
    }

    /// True until the call has ended.
    pub fn is_live(&self) -> bool {
        self.state != FarEndState::Ended
    }
}

/// A phone that can be called.
#[derive(Clone, Debug, Default)]
pub struct Phone {
    /// This phone's most recent far ends, which may still be live.
    pub far_ends: Vec<u64>,
}

impl World {
    fn add_far_end(&mut self, phone: &str, incoming: bool, address: IpAddr, to: &str) -> u64 {
        self.last_far += 1;
        let far = FarEnd {
            phone: phone.to_owned(),
            incoming,
            address,
            leg: None,
            epoch: 0,
            invite_epoch: 0,
            state: FarEndState::Calling,
            started_at: self.now(),
            ended_at: 0,
            is_end_lost: false,
            end_received_by: None,
            cancelled_early: false,
            to: to.to_owned(),
            silent: false,
            has_response: false,
            is_cancel_pending: false,
            cancel_done: false,
            bye_done: false,
            failure_acked: false,
            reinvite_done: true,
            refresh_done: true,
        };
        self.far_ends.insert(self.last_far, far);
        self.last_far
    }

    /// Places one call and schedules the next.
    pub fn place_call(&mut self) {
        if self.is_settling {
            return;
        }
        let pause = self.rng.range(1, self.plan.call_every_ms);
        self.schedule(pause, Event::Call);
        let is_extension = self.rng.chance_per_mille(150);
        let from = if is_extension {
            format!("10{:02}", self.rng.range(1, site::EXTENSIONS))
        } else if self.plan.customers > 0 && self.rng.chance_per_mille(900) {
            let n = self.any_customer();
            customers::site::number(n).to_string()
        } else {
            format!("5{:03}", self.rng.range(0, 60))
        };
        let to = match self.rng.range(0, 99) {
            0..=36 => "4001",
            37..=39 => crate::attendant::NUMBER,
            40..=64 => "4002",
            65..=79 => "4003",
            80..=89 => "4004",
            90..=94 if is_extension => "1002",
            95 if is_extension => "*43",
            96 if is_extension => "*280",
            97..=98 if is_extension => "0777",
            97..=98 => crate::voicemail::NUMBER,
            99 => "4999",
            _ => "4001",
        };
        let addresses = site::service_addresses();
        let Some(address) = self.rng.pick(&addresses).copied() else {
            return;
        };
        let far = self.add_far_end(&from, true, address, to);
        self.add_trace(&format!("far end {far}: {from} calls {to} at {address}"));
        self.send_from_phone(far, FromPhone::Invite, 0);
        if to == crate::attendant::NUMBER {
            for (at, digit) in crate::attendant::input(far) {
                self.schedule(at, Event::PhoneAction(far, PhoneAction::Dtmf(digit)));
            }
        }
        let min = if self.plan.loses_dialogs { 20_000 } else { 5 };
        let patience = self.rng.log_uniform(min, 120_000);
        self.schedule(patience, Event::PhoneAction(far, PhoneAction::HangUp));
        if self.rng.chance_per_mille(100) {
            let at = self.rng.log_uniform(100, 20_000);
            self.schedule(at, Event::PhoneAction(far, PhoneAction::Dtmf('1')));
        }
        if self.rng.chance_per_mille(100) {
            let at = self.rng.log_uniform(100, 20_000);
            self.schedule(at, Event::PhoneAction(far, PhoneAction::Dtmf('2')));
        }
        if to == crate::voicemail::NUMBER {
            let (at, zeroes_out) = (self.rng.log_uniform(500, 10_000), self.rng.chance_per_mille(300));
            self.schedule(
                at,
                Event::PhoneAction(far, if zeroes_out { PhoneAction::Dtmf('0') } else { PhoneAction::HangUp }),
            );
        }
        self.maybe_hold(far);
    }

    fn maybe_hold(&mut self, far: u64) {
        if self.rng.chance_per_mille(100) {
            let at = self.rng.log_uniform(500, 30_000);
            self.schedule(at, Event::PhoneAction(far, PhoneAction::Hold(true)));
            let resume_at = at + self.rng.log_uniform(50, 10_000);
            self.schedule(resume_at, Event::PhoneAction(far, PhoneAction::Hold(false)));
        }
    }

    /// The far end that was already invited for this leg and epoch, if any. Another such INVITE is a retransmission to
    /// it.
    pub fn invited_callee(&self, leg: LegId, epoch: u32) -> Option<u64> {
        let number = *self.far_end_by_leg.get(&leg)?;
        (self.far_ends.get(&number)?.invite_epoch == epoch).then_some(number)
    }

    /// Creates the far end of an outgoing leg; `None` if no phone has that address.
    pub fn new_callee(&mut self, uri: &str, address: IpAddr, (leg, epoch): (LegId, u32)) -> Option<u64> {
        // There is a phone for each number behind the trunk.
        let (name, host) = uri.strip_prefix("sip:")?.rsplit_once('@').unwrap_or(("", ""));
        let phone = if host.starts_with("127.0.4.") { format!("pstn:{name}") } else { uri.to_owned() };
        let far = self.add_far_end(&phone, false, address, "");
        if let Some(far) = self.far_ends.get_mut(&far) {
            (far.leg, far.invite_epoch, far.epoch) = (Some(leg), epoch, epoch);
            // The far end is not live until the INVITE arrives.
            far.state = FarEndState::Ended;
        }
        self.far_end_by_leg.insert(leg, far);
        Some(far)
    }

    /// Sends a message from a phone, and retransmits it until it gets a response. `attempt` counts the retransmissions
    /// so far.
    pub fn send_from_phone(&mut self, number: u64, message: FromPhone, attempt: u32) {
        let Some(far) = self.far_ends.get(&number) else {
            return;
        };
        let has_response = match &message {
            FromPhone::Invite => far.has_response,
            FromPhone::Cancel => far.cancel_done,
            FromPhone::Bye => far.bye_done,
            FromPhone::Answer => far.state != FarEndState::Answered,
            FromPhone::Final(_) => far.failure_acked,
            FromPhone::Hold(_) => far.reinvite_done || !far.is_live(),
            FromPhone::Refresh => far.refresh_done || !far.is_live(),
            _ => false,
        };
        if has_response && attempt > 0 {
            return;
        }
        if message.is_retransmitted() {
            match retransmit_delay(attempt) {
                Some(delay_ms) => {
                    let retransmission = Event::PhoneSend(number, message.clone(), attempt + 1);
                    self.schedule(delay_ms, retransmission);
                }
                None => return self.on_transaction_timeout(number, &message),
            }
        }
        let lost = !self.is_settling && self.rng.chance_per_mille(self.plan.loss_per_mille);
        if lost {
            return self.add_trace(&format!("far end {number} sends {message:?}, lost"));
        }
        let delay = self.rng.range(1, 20);
        self.schedule(delay, Event::ToPbx(number, message));
    }

    /// Handles a transaction that got no response within 32 s.
    fn on_transaction_timeout(&mut self, number: u64, message: &FromPhone) {
        self.add_trace(&format!("far end {number} times out on {message:?}"));
        if let Some(far) = self.far_ends.get_mut(&number) {
            // After an unanswered refresh, the phone stays in the call and retries later.
            far.is_end_lost |= !matches!(message, FromPhone::Refresh);
        }
        if matches!(message, FromPhone::Answer | FromPhone::Invite) {
            self.end_far_end(number);
        }
    }

    fn end_far_end(&mut self, number: u64) {
        let now = self.now();
        if let Some(far) = self.far_ends.get_mut(&number)
            && far.is_live()
        {
            far.state = FarEndState::Ended;
            far.ended_at = now;
            self.add_trace(&format!("far end {number} has ended"));
        }
    }

    /// Handles a message at a phone.
    pub fn deliver_to_phone(&mut self, number: u64, message: FromPbx) {
        let Some(far) = self.far_ends.get_mut(&number) else {
            return;
        };
        if far.silent {
            return;
        }
        match message {
            FromPbx::Invite(epoch) => {
                let known = far.ended_at > 0 || far.is_live();
                far.epoch = far.epoch.max(epoch);
                if !known {
                    self.on_invite(number);
                } else if far.state == FarEndState::Ringing {
                    self.send_from_phone(number, FromPhone::Ringing, 0);
                }
            }
            FromPbx::Trying => self.on_provisional(number),
            FromPbx::Ringing => {
                self.on_provisional(number);
                let Some(far) = self.far_ends.get_mut(&number) else {
                    return;
                };
                if far.state == FarEndState::Calling {
                    far.state = FarEndState::Ringing;
                }
            }
            FromPbx::Ok => {
                far.has_response = true;
                match far.state {
                    FarEndState::Calling | FarEndState::Ringing => {
                        far.state = FarEndState::Up;
                        self.schedule(SESSION_REFRESH_MS, Event::PhoneAction(number, PhoneAction::Refresh));
                    }
                    FarEndState::Answered | FarEndState::Up => {}
                    FarEndState::Ended => {
                        // The caller has already hung up, so end the answered call.
                        self.send_from_phone(number, FromPhone::Ack, 0);
                        return self.send_from_phone(number, FromPhone::Bye, 0);
                    }
                }
                self.send_from_phone(number, FromPhone::Ack, 0);
            }
            FromPbx::Final(_) => {
                far.has_response = true;
                if far.state < FarEndState::Up {
                    far.is_end_lost = false;
                    self.end_far_end(number);
                }
                if let Some(far) = self.far_ends.get_mut(&number) {
                    far.cancel_done = true;
                }
                self.send_from_phone(number, FromPhone::AckFailure, 0);
            }
            FromPbx::Ack => {
                if far.state == FarEndState::Answered {
                    far.state = FarEndState::Up;
                    self.on_established(number);
                }
            }
            FromPbx::AckFailure => far.failure_acked = true,
            FromPbx::Cancel(epoch) if epoch != far.invite_epoch => {
                self.send_from_phone(number, FromPhone::NoSuchCall, 0);
            }
            FromPbx::Cancel(_) => match far.state {
                FarEndState::Calling | FarEndState::Ringing if !far.incoming => {
                    self.end_far_end(number);
                    self.send_from_phone(number, FromPhone::Final(487), 0);
                }
                FarEndState::Ended => {
                    // A CANCEL that arrived before its INVITE finds nothing to cancel.
                    self.send_from_phone(number, FromPhone::NoSuchCall, 0);
                }
                _ => {}
            },
            FromPbx::Bye(epoch) => {
                if epoch < far.epoch {
                    // A stale CSeq gets a 500 and changes nothing.
                    return;
                }
                if epoch != u32::MAX {
                    far.epoch = epoch;
                }
                let unanswered = far.state < FarEndState::Answered;
                if !unanswered {
                    far.is_end_lost = false;
                    self.end_far_end(number);
                }
                self.send_from_phone(number, FromPhone::ByeOk, 0);
            }
            FromPbx::ReinviteResponse(_) => far.reinvite_done = true,
            FromPbx::RefreshOk => far.refresh_done = true,
            FromPbx::ByeOk => {
                far.bye_done = true;
                // The responding node may have crashed since, losing the BYE.
                let receiver = far.end_received_by;
                let is_alive = receiver.is_none_or(|(node, incarnation)| self.process_mut(node, incarnation).is_some());
                if let Some(far) = self.far_ends.get_mut(&number) {
                    far.is_end_lost = !is_alive;
                }
            }
            FromPbx::CancelOk => far.cancel_done = true,
            FromPbx::NoSuchCall => {
                (far.cancel_done, far.bye_done, far.refresh_done) = (true, true, true);
                if far.state == FarEndState::Up {
                    // A re-INVITE found no leg, so the call has ended.
                    far.reinvite_done = true;
                    self.end_far_end(number);
                }
                if let Some(far) = self.far_ends.get_mut(&number) {
                    far.is_end_lost = true;
                }
            }
        }
    }

    /// Handles a provisional response. A caller who has already hung up sends the CANCEL now.
    fn on_provisional(&mut self, number: u64) {
        if let Some(far) = self.far_ends.get_mut(&number) {
            far.has_response = true;
            if std::mem::take(&mut far.is_cancel_pending) {
                self.send_from_phone(number, FromPhone::Cancel, 0);
            }
        }
    }

    /// Handles a new INVITE at a phone.
    fn on_invite(&mut self, number: u64) {
        let now = self.now();
        let Some(far) = self.far_ends.get_mut(&number) else {
            return;
        };
        (far.state, far.started_at) = (FarEndState::Calling, now);
        let name = far.phone.clone();
        let callee = self.phones.entry(name.clone()).or_default();
        let previous = std::mem::take(&mut callee.far_ends);
        let far_ends = &self.far_ends;
        let live = |far: &u64| far_ends.get(far).is_some_and(FarEnd::is_live);
        let live_far_ends: Vec<u64> = previous.into_iter().filter(live).collect();
        let busy = !live_far_ends.is_empty();
        if let Some(phone) = self.phones.get_mut(&name) {
            phone.far_ends = live_far_ends;
            phone.far_ends.push(number);
        }
        self.add_trace(&format!("far end {number} at {name} gets an INVITE, busy: {busy}"));
        if name.starts_with("pstn:") && self.is_carrier_down() {
            return self.schedule(5, Event::PhoneAction(number, PhoneAction::Reject(OUTAGE_STATUS)));
        }
        if name.strip_prefix("pstn:").is_some_and(crate::customers::leads::is_unallocated) {
            return self.schedule(5, Event::PhoneAction(number, PhoneAction::Reject(404)));
        }
        let is_agent = name.contains("agent");
        let draw = if self.is_settling { 0 } else { self.rng.range(0, 99) };
        if draw >= 97 || name.ends_with(site::UNREACHABLE_HOST) {
            // The phone is unreachable and never responds.
            if let Some(far) = self.far_ends.get_mut(&number) {
                (far.silent, far.state, far.ended_at) = (true, FarEndState::Ended, now.max(1));
            }
            return;
        }
        let ring = self.rng.range(5, 150);
        self.schedule(ring, Event::PhoneAction(number, PhoneAction::Ring));
        self.schedule(RING_TIMEOUT_MS, Event::PhoneAction(number, PhoneAction::StopRinging));
        let (at, action) = match draw {
            _ if busy => (10, PhoneAction::Reject(486)),
            0..=77 if is_agent => (self.rng.log_uniform(20, 9_000), PhoneAction::Answer),
            0..=69 => (self.rng.log_uniform(50, 15_000), PhoneAction::Answer),
            70..=85 => return,
            86..=91 => (self.rng.log_uniform(20, 5_000), PhoneAction::Reject(486)),
            92..=93 => (self.rng.log_uniform(20, 5_000), PhoneAction::Reject(603)),
            _ => (5, PhoneAction::Reject(503)),
        };
        self.schedule(at, Event::PhoneAction(number, action));
    }

    /// Schedules a called phone's actions once its call is established.
    fn on_established(&mut self, number: u64) {
        self.maybe_confirm(number);
        self.schedule(SESSION_REFRESH_MS, Event::PhoneAction(number, PhoneAction::Refresh));
        let talk_ms = if self.is_settling {
            // Outlast the agent announcement, because the caller is connected only after it.
            PROMPT_MS + self.rng.range(500, 3_000)
        } else if self.plan.loses_dialogs {
            // Long enough for a failover and the grace period.
            self.rng.range(30_000, 40_000)
        } else {
            // An agent on a campaign call stays until the customer has answered.
            let min = if self.plan.customers > 0 { 2_000 } else { 20 };
            self.rng.log_uniform(min, 40_000)
        };
        self.schedule(talk_ms, Event::PhoneAction(number, PhoneAction::HangUp));
        self.maybe_hold(number);
    }

    /// Performs a scheduled action.
    pub fn perform_phone_action(&mut self, number: u64, action: PhoneAction) {
        /// Numbers that may end in voicemail or the echo test.
        const UNQUEUED: [&str; 3] = [crate::voicemail::NUMBER, "4004", "*43"];
        // Once the faults have stopped, queued callers wait for an agent instead of abandoning.
        let is_patient = self.is_settling;
        let Some(far) = self.far_ends.get_mut(&number) else {
            return;
        };
        match (action, far.state) {
            (_, FarEndState::Ended) => {}
            (PhoneAction::Ring, FarEndState::Calling) => {
                far.state = FarEndState::Ringing;
                self.send_from_phone(number, FromPhone::Ringing, 0);
            }
            (PhoneAction::Answer, FarEndState::Calling | FarEndState::Ringing) => {
                far.state = FarEndState::Answered;
                self.send_from_phone(number, FromPhone::Answer, 0);
            }
            (PhoneAction::Reject(status), FarEndState::Calling | FarEndState::Ringing) => {
                self.end_far_end(number);
                self.send_from_phone(number, FromPhone::Final(status), 0);
            }
            (PhoneAction::HangUp, FarEndState::Up)
                if is_patient && far.incoming && !UNQUEUED.contains(&far.to.as_str()) => {}
            (PhoneAction::HangUp, FarEndState::Up) => {
                self.end_far_end(number);
                self.send_from_phone(number, FromPhone::Bye, 0);
            }
            (PhoneAction::HangUp, FarEndState::Calling | FarEndState::Ringing) if far.incoming => {
                let has_response = far.has_response;
                far.is_cancel_pending = !has_response;
                self.end_far_end(number);
                if has_response {
                    self.send_from_phone(number, FromPhone::Cancel, 0);
                }
            }
            (PhoneAction::StopRinging, FarEndState::Calling | FarEndState::Ringing) => {
                self.end_far_end(number);
                self.send_from_phone(number, FromPhone::Final(480), 0);
            }
            (PhoneAction::Refresh, FarEndState::Up) => {
                far.refresh_done = false;
                self.schedule(SESSION_REFRESH_MS, Event::PhoneAction(number, PhoneAction::Refresh));
                self.send_from_phone(number, FromPhone::Refresh, 0);
            }
            (PhoneAction::Hold(held), FarEndState::Up) => {
                far.reinvite_done = false;
                self.send_from_phone(number, FromPhone::Hold(held), 0);
            }
            (PhoneAction::Dtmf(digit), FarEndState::Up) => {
                if let Some(digit) = DtmfDigit::parse(digit) {
                    self.send_from_phone(number, FromPhone::Dtmf(digit), 0);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;
    use crate::world::Sim;

    #[tokio::test(start_paused = true)]
    async fn final_response_is_retransmitted_until_ack_but_180_is_not() {
        let sim = Sim::new(Plan { loss_per_mille: 1_000, ..Plan::short(1) });
        let far = {
            let mut world = sim.world();
            let address = IpAddr::from([127, 0, 1, 1]);
            let leg = (LegId::default(), 1);
            let far = world.new_callee("sip:line1@127.0.3.1", address, leg);
            let far = far.expect("a phone has this address");
            let phone = world.far_ends.get_mut(&far).expect("it was just added");
            phone.state = FarEndState::Calling;
            world.perform_phone_action(far, PhoneAction::Ring);
            world.perform_phone_action(far, PhoneAction::Reject(486));
            far
        };
        // Every message is lost, and the trace has a line for each.
        let sent = |message: &str| sim.world().trace.text().matches(message).count();
        sim.run_until(2_000).await;
        assert_eq!(sent("Final(486), lost"), 3, "after 0, 0.5 and 1.5 s");
        sim.world().deliver_to_phone(far, FromPbx::AckFailure);
        sim.run_until(40_000).await;
        assert_eq!(sent("Final(486), lost"), 3, "the ACK stops retransmission");
        assert_eq!(sent("Ringing, lost"), 1, "180 is sent once");
    }
}
