//! The far ends: callers, agents, extensions, and customers behind the trunk. They belong to no node and survive all
//! node failures. Their behaviour depends only on random draws.

use std::net::IpAddr;

use strowger_model::ids::LegId;
use strowger_model::ivr::speech::DtmfDigit;

use crate::carrier::OUTAGE_STATUS;
use crate::customers;
use crate::exchange::{FromExchange, SOUND, repeat_after};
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
    AckRefusal,
    /// 180 Ringing.
    Ringing,
    /// 200 OK.
    Answer,
    /// A final error response, including the response to a cancelled INVITE.
    Final(u16),
    /// BYE.
    Bye,
    /// A re-INVITE for hold or resume.
    Change(bool),
    /// A DTMF digit.
    Key(DtmfDigit),
    /// A re-INVITE that only refreshes the session.
    Refresh,
    /// 200 to BYE.
    Done,
    /// 481 to BYE or CANCEL.
    Gone,
}

impl FromPhone {
    /// True for messages that show that the far end has ended the call.
    pub fn is_end(&self) -> bool {
        matches!(self, Self::Cancel | Self::AckRefusal | Self::Final(_) | Self::Bye | Self::Done | Self::Gone)
    }

    /// True for messages that a phone retransmits: requests until they get a response, and its final response to an
    /// INVITE until the ACK (RFC 3261 §13.3.1.4, §17.2.1). It retransmits no other response unprompted.
    fn is_repeated(&self) -> bool {
        matches!(
            self,
            Self::Invite | Self::Cancel | Self::Answer | Self::Final(_) | Self::Bye | Self::Change(_) | Self::Refresh
        )
    }
}

/// A scheduled action of a phone or its user.
#[derive(Clone, Debug)]
pub enum Habit {
    /// The phone starts ringing.
    Ring,
    /// The user answers.
    Answer,
    /// The phone rejects the call with this status.
    Refuse(u16),
    /// The phone's ring timeout expires.
    StopRinging,
    /// The user hangs up.
    HangUp,
    /// The user holds or resumes the call.
    Hold(bool),
    /// The user sends a DTMF digit.
    Key(char),
    /// The phone refreshes its session.
    Refresh,
}

/// A far end's call state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Progress {
    /// A caller has sent an INVITE, or a called phone has received one.
    Calling,
    Ringing,
    /// Answered, waiting for the ACK.
    Answered,
    /// Established.
    Up,
    Over,
}

/// The far end of one leg.
#[derive(Clone, Debug)]
pub struct Far {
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
    invited_under: u32,
    pub progress: Progress,
    /// Start time, in ms.
    pub began: u64,
    /// End time, in ms.
    pub over_at: u64,
    /// As far as it knows, its hangup has not reached the PBX.
    pub unheard: bool,
    /// The node and incarnation that received its hangup.
    pub heard_by: Option<(u64, u64)>,
    /// The caller cancelled before the leg was created.
    pub withdrawn: bool,
    /// Number dialled.
    pub to: String,
    /// The phone is unreachable and never responds.
    silent: bool,
    tried: bool,
    /// The caller hung up before any response, so the CANCEL waits for the first one.
    leaving: bool,
    taken_back: bool,
    parted: bool,
    /// The PBX has acknowledged the error response.
    refusal_acked: bool,
    agreed: bool,
    refreshed: bool,
}

/// A phone's session refresh interval, in ms.
const REFRESH: u64 = 60_000;
/// A phone's own ring timeout, in ms.
pub const RINGS_MAX: u64 = 60_000;

impl Far {
    /// True for a caller, and for a phone that has received its INVITE.
    pub fn is_rung(&self) -> bool {
        self.incoming || self.is_live() || self.over_at > 0
    }

    /// True until the call has ended.
    pub fn is_live(&self) -> bool {
        self.progress != Progress::Over
    }
}

/// A phone that can be called.
#[derive(Clone, Debug, Default)]
pub struct Phone {
    /// This phone's most recent far ends, which may still be live.
    pub fars: Vec<u64>,
}

impl World {
    fn add_far(&mut self, phone: &str, incoming: bool, address: IpAddr, to: &str) -> u64 {
        self.last_far += 1;
        let far = Far {
            phone: phone.to_owned(),
            incoming,
            address,
            leg: None,
            epoch: 0,
            invited_under: 0,
            progress: Progress::Calling,
            began: self.now(),
            over_at: 0,
            unheard: false,
            heard_by: None,
            withdrawn: false,
            to: to.to_owned(),
            silent: false,
            tried: false,
            leaving: false,
            taken_back: false,
            parted: false,
            refusal_acked: false,
            agreed: true,
            refreshed: true,
        };
        self.fars.insert(self.last_far, far);
        self.last_far
    }

    /// Places one call and schedules the next.
    pub fn somebody_calls(&mut self) {
        if self.calm {
            return;
        }
        let pause = self.chance.within(1, self.plan.call_every_ms);
        self.after(pause, Event::Call);
        let line = self.chance.once_in(150);
        let from = if line {
            format!("10{:02}", self.chance.within(1, site::EXTENSIONS))
        } else if self.plan.customers > 0 && self.chance.once_in(900) {
            let n = self.any_customer();
            customers::site::number(n).to_string()
        } else {
            format!("5{:03}", self.chance.within(0, 60))
        };
        let to = match self.chance.within(0, 99) {
            0..=36 => "4001",
            37..=39 => crate::attendant::NUMBER,
            40..=64 => "4002",
            65..=79 => "4003",
            80..=89 => "4004",
            90..=94 if line => "1002",
            95 if line => "*43",
            96 if line => "*280",
            97..=98 if line => "0777",
            97..=98 => crate::voicemail::NUMBER,
            99 => "4999",
            _ => "4001",
        };
        let addresses = site::service_addresses();
        let Some(address) = self.chance.pick(&addresses).copied() else {
            return;
        };
        let far = self.add_far(&from, true, address, to);
        self.note(&format!("far end {far}: {from} calls {to} at {address}"));
        self.send(far, FromPhone::Invite, 0);
        if to == crate::attendant::NUMBER {
            for (at, key) in crate::attendant::input(far) {
                self.after(at, Event::Habit(far, Habit::Key(key)));
            }
        }
        let least = if self.plan.loses_dialogs { 20_000 } else { 5 };
        let patience = self.chance.span(least, 120_000);
        self.after(patience, Event::Habit(far, Habit::HangUp));
        if self.chance.once_in(100) {
            let at = self.chance.span(100, 20_000);
            self.after(at, Event::Habit(far, Habit::Key('1')));
        }
        if self.chance.once_in(100) {
            let at = self.chance.span(100, 20_000);
            self.after(at, Event::Habit(far, Habit::Key('2')));
        }
        if to == crate::voicemail::NUMBER {
            let (at, zeroes_out) = (self.chance.span(500, 10_000), self.chance.once_in(300));
            self.after(at, Event::Habit(far, if zeroes_out { Habit::Key('0') } else { Habit::HangUp }));
        }
        self.may_hold(far);
    }

    fn may_hold(&mut self, far: u64) {
        if self.chance.once_in(100) {
            let at = self.chance.span(500, 30_000);
            self.after(at, Event::Habit(far, Habit::Hold(true)));
            let back = at + self.chance.span(50, 10_000);
            self.after(back, Event::Habit(far, Habit::Hold(false)));
        }
    }

    /// The far end for which an INVITE with this leg and epoch is a retransmission.
    pub fn invited_callee(&self, leg: LegId, epoch: u32) -> Option<u64> {
        let number = *self.far_of.get(&leg)?;
        (self.fars.get(&number)?.invited_under == epoch).then_some(number)
    }

    /// Creates the far end of an outgoing leg; `None` if no phone has that address.
    pub fn new_callee(&mut self, uri: &str, address: IpAddr, (leg, epoch): (LegId, u32)) -> Option<u64> {
        // There is a phone for each number behind the trunk.
        let (name, host) = uri.strip_prefix("sip:")?.rsplit_once('@').unwrap_or(("", ""));
        let phone = if host.starts_with("127.0.4.") { format!("pstn:{name}") } else { uri.to_owned() };
        let far = self.add_far(&phone, false, address, "");
        if let Some(far) = self.fars.get_mut(&far) {
            (far.leg, far.invited_under, far.epoch) = (Some(leg), epoch, epoch);
            // The far end is not live until the INVITE arrives.
            far.progress = Progress::Over;
        }
        self.far_of.insert(leg, far);
        Some(far)
    }

    /// Sends a message from a phone, and retransmits it until it gets a response. `attempt` counts the retransmissions
    /// so far.
    pub fn send(&mut self, number: u64, message: FromPhone, attempt: u32) {
        let Some(far) = self.fars.get(&number) else {
            return;
        };
        let answered = match &message {
            FromPhone::Invite => far.tried,
            FromPhone::Cancel => far.taken_back,
            FromPhone::Bye => far.parted,
            FromPhone::Answer => far.progress != Progress::Answered,
            FromPhone::Final(_) => far.refusal_acked,
            FromPhone::Change(_) => far.agreed || !far.is_live(),
            FromPhone::Refresh => far.refreshed || !far.is_live(),
            _ => false,
        };
        if answered && attempt > 0 {
            return;
        }
        if message.is_repeated() {
            match repeat_after(attempt) {
                Some(pause) => {
                    let again = Event::ToExchange(number, message.clone(), attempt + 1);
                    self.after(pause, again);
                }
                None => return self.given_up(number, &message),
            }
        }
        let lost = !self.calm && self.chance.once_in(self.plan.lost);
        if lost {
            return self.note(&format!("far end {number} sends {message:?}, lost"));
        }
        let travel = self.chance.within(1, 20);
        self.after(travel, Event::Arrive(number, message));
    }

    /// Handles a transaction that got no response within 32 s.
    fn given_up(&mut self, number: u64, message: &FromPhone) {
        self.note(&format!("far end {number} times out on {message:?}"));
        if let Some(far) = self.fars.get_mut(&number) {
            // After an unanswered refresh, the phone stays in the call and retries later.
            far.unheard |= !matches!(message, FromPhone::Refresh);
        }
        if matches!(message, FromPhone::Answer | FromPhone::Invite) {
            self.over(number);
        }
    }

    fn over(&mut self, number: u64) {
        let now = self.now();
        if let Some(far) = self.fars.get_mut(&number)
            && far.is_live()
        {
            far.progress = Progress::Over;
            far.over_at = now;
            self.note(&format!("far end {number} has ended"));
        }
    }

    /// Handles a message at a phone.
    pub fn reach_phone(&mut self, number: u64, message: FromExchange) {
        let Some(far) = self.fars.get_mut(&number) else {
            return;
        };
        if far.silent {
            return;
        }
        match message {
            FromExchange::Invite(epoch) => {
                let known = far.over_at > 0 || far.is_live();
                far.epoch = far.epoch.max(epoch);
                if !known {
                    self.rung(number);
                } else if far.progress == Progress::Ringing {
                    self.send(number, FromPhone::Ringing, 0);
                }
            }
            FromExchange::Trying => self.may_take_back(number),
            FromExchange::Ringing => {
                self.may_take_back(number);
                let Some(far) = self.fars.get_mut(&number) else {
                    return;
                };
                if far.progress == Progress::Calling {
                    far.progress = Progress::Ringing;
                }
            }
            FromExchange::Ok => {
                far.tried = true;
                match far.progress {
                    Progress::Calling | Progress::Ringing => {
                        far.progress = Progress::Up;
                        self.after(REFRESH, Event::Habit(number, Habit::Refresh));
                    }
                    Progress::Answered | Progress::Up => {}
                    Progress::Over => {
                        // The caller has already hung up, so end the answered call.
                        self.send(number, FromPhone::Ack, 0);
                        return self.send(number, FromPhone::Bye, 0);
                    }
                }
                self.send(number, FromPhone::Ack, 0);
            }
            FromExchange::Final(_) => {
                far.tried = true;
                if far.progress < Progress::Up {
                    far.unheard = false;
                    self.over(number);
                }
                if let Some(far) = self.fars.get_mut(&number) {
                    far.taken_back = true;
                }
                self.send(number, FromPhone::AckRefusal, 0);
            }
            FromExchange::Ack => {
                if far.progress == Progress::Answered {
                    far.progress = Progress::Up;
                    self.picked_up(number);
                }
            }
            FromExchange::AckRefusal => far.refusal_acked = true,
            FromExchange::Cancel(epoch) if epoch != far.invited_under => {
                self.send(number, FromPhone::Gone, 0);
            }
            FromExchange::Cancel(_) => match far.progress {
                Progress::Calling | Progress::Ringing if !far.incoming => {
                    self.over(number);
                    self.send(number, FromPhone::Final(487), 0);
                }
                Progress::Over => {
                    // A CANCEL that arrived before its INVITE finds nothing to cancel.
                    self.send(number, FromPhone::Gone, 0);
                }
                _ => {}
            },
            FromExchange::Bye(epoch) => {
                if epoch < far.epoch {
                    // A stale CSeq gets a 500 and changes nothing.
                    return;
                }
                if epoch != u32::MAX {
                    far.epoch = epoch;
                }
                let unanswered = far.progress < Progress::Answered;
                if !unanswered {
                    far.unheard = false;
                    self.over(number);
                }
                self.send(number, FromPhone::Done, 0);
            }
            FromExchange::Agree(_) => far.agreed = true,
            FromExchange::Refreshed => far.refreshed = true,
            FromExchange::Done => {
                far.parted = true;
                // The responding node may have crashed since, losing the BYE.
                let taken_in_by = far.heard_by;
                let lives = taken_in_by.is_none_or(|(node, life)| self.life(node, life).is_some());
                if let Some(far) = self.fars.get_mut(&number) {
                    far.unheard = !lives;
                }
            }
            FromExchange::TakenBack => far.taken_back = true,
            FromExchange::Gone => {
                (far.taken_back, far.parted, far.refreshed) = (true, true, true);
                if far.progress == Progress::Up {
                    // A re-INVITE found no leg, so the call has ended.
                    far.agreed = true;
                    self.over(number);
                }
                if let Some(far) = self.fars.get_mut(&number) {
                    far.unheard = true;
                }
            }
        }
    }

    /// Handles a provisional response. A caller who has already hung up sends the CANCEL now.
    fn may_take_back(&mut self, number: u64) {
        if let Some(far) = self.fars.get_mut(&number) {
            far.tried = true;
            if std::mem::take(&mut far.leaving) {
                self.send(number, FromPhone::Cancel, 0);
            }
        }
    }

    /// Handles a new INVITE at a phone.
    fn rung(&mut self, number: u64) {
        let now = self.now();
        let Some(far) = self.fars.get_mut(&number) else {
            return;
        };
        (far.progress, far.began) = (Progress::Calling, now);
        let name = far.phone.clone();
        let others = self.phones.entry(name.clone()).or_default();
        let before = std::mem::take(&mut others.fars);
        let fars = &self.fars;
        let live = |far: &u64| fars.get(far).is_some_and(Far::is_live);
        let before: Vec<u64> = before.into_iter().filter(live).collect();
        let busy = !before.is_empty();
        if let Some(phone) = self.phones.get_mut(&name) {
            phone.fars = before;
            phone.fars.push(number);
        }
        self.note(&format!("far end {number} at {name} gets an INVITE, busy: {busy}"));
        if name.starts_with("pstn") && self.is_carrier_down() {
            return self.after(5, Event::Habit(number, Habit::Refuse(OUTAGE_STATUS)));
        }
        if name.strip_prefix("pstn").is_some_and(crate::customers::leads::is_dead) {
            return self.after(5, Event::Habit(number, Habit::Refuse(404)));
        }
        let agent = name.contains("agent");
        let draw = if self.calm { 0 } else { self.chance.within(0, 99) };
        if draw >= 97 || name.ends_with(site::DEAD) {
            // The phone is unreachable and never responds.
            if let Some(far) = self.fars.get_mut(&number) {
                (far.silent, far.progress, far.over_at) = (true, Progress::Over, now.max(1));
            }
            return;
        }
        let ring = self.chance.within(5, 150);
        self.after(ring, Event::Habit(number, Habit::Ring));
        self.after(RINGS_MAX, Event::Habit(number, Habit::StopRinging));
        let (at, habit) = match draw {
            _ if busy => (10, Habit::Refuse(486)),
            0..=77 if agent => (self.chance.span(20, 9_000), Habit::Answer),
            0..=69 => (self.chance.span(50, 15_000), Habit::Answer),
            70..=85 => return,
            86..=91 => (self.chance.span(20, 5_000), Habit::Refuse(486)),
            92..=93 => (self.chance.span(20, 5_000), Habit::Refuse(603)),
            _ => (5, Habit::Refuse(503)),
        };
        self.after(at, Event::Habit(number, habit));
    }

    /// Schedules a called phone's actions once its call is established.
    fn picked_up(&mut self, number: u64) {
        self.may_confirm(number);
        self.after(REFRESH, Event::Habit(number, Habit::Refresh));
        let talk = if self.calm {
            // An agent who hangs up during the announcement has served no caller.
            SOUND + self.chance.within(500, 3_000)
        } else if self.plan.loses_dialogs {
            // Long enough for a failover and the grace period.
            self.chance.within(30_000, 40_000)
        } else {
            // An agent on a campaign call stays until the customer has answered.
            let least = if self.plan.customers > 0 { 2_000 } else { 20 };
            self.chance.span(least, 40_000)
        };
        self.after(talk, Event::Habit(number, Habit::HangUp));
        self.may_hold(number);
    }

    /// Performs a scheduled action.
    pub fn habit(&mut self, number: u64, habit: Habit) {
        /// Numbers that may end in voicemail or the echo test.
        const UNQUEUED: [&str; 3] = [crate::voicemail::NUMBER, "4004", "*43"];
        // Once the faults have stopped, queued callers wait for an agent instead of abandoning.
        let is_patient = self.calm;
        let Some(far) = self.fars.get_mut(&number) else {
            return;
        };
        match (habit, far.progress) {
            (_, Progress::Over) => {}
            (Habit::Ring, Progress::Calling) => {
                far.progress = Progress::Ringing;
                self.send(number, FromPhone::Ringing, 0);
            }
            (Habit::Answer, Progress::Calling | Progress::Ringing) => {
                far.progress = Progress::Answered;
                self.send(number, FromPhone::Answer, 0);
            }
            (Habit::Refuse(status), Progress::Calling | Progress::Ringing) => {
                self.over(number);
                self.send(number, FromPhone::Final(status), 0);
            }
            (Habit::HangUp, Progress::Up) if is_patient && far.incoming && !UNQUEUED.contains(&far.to.as_str()) => {}
            (Habit::HangUp, Progress::Up) => {
                self.over(number);
                self.send(number, FromPhone::Bye, 0);
            }
            (Habit::HangUp, Progress::Calling | Progress::Ringing) if far.incoming => {
                let tried = far.tried;
                far.leaving = !tried;
                self.over(number);
                if tried {
                    self.send(number, FromPhone::Cancel, 0);
                }
            }
            (Habit::StopRinging, Progress::Calling | Progress::Ringing) => {
                self.over(number);
                self.send(number, FromPhone::Final(480), 0);
            }
            (Habit::Refresh, Progress::Up) => {
                far.refreshed = false;
                self.after(REFRESH, Event::Habit(number, Habit::Refresh));
                self.send(number, FromPhone::Refresh, 0);
            }
            (Habit::Hold(held), Progress::Up) => {
                far.agreed = false;
                self.send(number, FromPhone::Change(held), 0);
            }
            (Habit::Key(key), Progress::Up) => {
                if let Some(key) = DtmfDigit::parse(key) {
                    self.send(number, FromPhone::Key(key), 0);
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
    async fn a_refusal_is_repeated_until_its_ack_and_ringing_is_not() {
        let sim = Sim::new(Plan { lost: 1_000, ..Plan::short(1) });
        let far = {
            let mut world = sim.world();
            let address = IpAddr::from([127, 0, 1, 1]);
            let leg = (LegId::default(), 1);
            let far = world.new_callee("sip:line1@127.0.3.1", address, leg);
            let far = far.expect("a phone has this address");
            let phone = world.fars.get_mut(&far).expect("it was just added");
            phone.progress = Progress::Calling;
            world.habit(far, Habit::Ring);
            world.habit(far, Habit::Refuse(486));
            far
        };
        // Every message is lost, and the trace has a line for each.
        let sent = |message: &str| sim.world().trace.text().matches(message).count();
        sim.play(2_000).await;
        assert_eq!(sent("Final(486), lost"), 3, "after 0, 0.5 and 1.5 s");
        sim.world().reach_phone(far, FromExchange::AckRefusal);
        sim.play(40_000).await;
        assert_eq!(sent("Final(486), lost"), 3, "the ACK stops retransmission");
        assert_eq!(sent("Ringing, lost"), 1, "180 is sent once");
    }
}
