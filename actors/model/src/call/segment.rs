//! Call segments: who rang, queued, talked or held, with whom and when.
//!
//! They are derived solely from the row after each change, so no stage has to report them. The CDR shows them as the
//! call's timeline.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::{CallRow, DesiredLegState, ForwardInfo, LegRole, LegRow, ObservedLegState};
use crate::ids::{Extension, QueueName};
use crate::limits;
use crate::time::TimeMs;

named_enum! {
    /// The kind of a call segment.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum SegmentKind {
        /// The phones of `party` ring.
        Ring = "ring",
        /// `party` waits in a queue.
        Queue = "queue",
        /// Two parties are connected.
        Talk = "talk",
        /// `party` has the other on hold.
        Hold = "hold",
        /// `party` is parked.
        Park = "park",
        /// `party` consults another before a transfer.
        Consult = "consult",
        /// `party` is in an ad hoc conference or a conference room.
        Conference = "conference",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Segment {
    pub kind: SegmentKind,
    pub party: LegRole,
    pub with: Option<LegRole>,
    pub queue: Option<QueueName>,
    pub from: TimeMs,
    /// When it ended; `None` while in progress.
    pub to: Option<TimeMs>,
    /// The party that hung up, declined or transferred; `None` if the switch ended it, or the call moved on to its next
    /// segment.
    pub ended_by: Option<LegRole>,
    /// The extensions that forwarded the call to this party or queue, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub forwarded_by: Vec<Extension>,
}

struct Current<'a> {
    kind: SegmentKind,
    party: &'a LegRole,
    with: Option<&'a LegRole>,
    queue: Option<&'a QueueName>,
    forwarded_by: Vec<Extension>,
}

impl<'a> Current<'a> {
    fn new(kind: SegmentKind, party: &'a LegRole, with: Option<&'a LegRole>) -> Self {
        Self { kind, party, with, queue: None, forwarded_by: Vec::new() }
    }

    fn is(&self, segment: &Segment) -> bool {
        segment.to.is_none()
            && self.kind == segment.kind
            && *self.party == segment.party
            && self.with == segment.with.as_ref()
            && self.queue == segment.queue.as_ref()
    }
}

impl Segment {
    /// True while two parties are connected, even if one holds the other.
    pub fn is_talk(&self) -> bool {
        matches!(self.kind, SegmentKind::Talk | SegmentKind::Hold)
    }
}

impl CallRow {
    /// The segments brought up to date; `None` if unchanged.
    pub fn updated_segments(&self, now: TimeMs) -> Option<Vec<Segment>> {
        let current = self.current();
        let is_over = |one: &Segment| one.to.is_none() && !current.iter().any(|now| now.is(one));
        let has_begun = |one: &&Current<'_>| !self.segments.iter().any(|old| one.is(old));
        let begun: Vec<&Current<'_>> = current.iter().filter(has_begun).collect();
        if begun.is_empty() && !self.segments.iter().any(is_over) {
            return None;
        }
        let mut segments = self.closed(is_over, now);
        for one in begun {
            make_room(&mut segments);
            segments.push(Segment {
                kind: one.kind,
                party: one.party.clone(),
                with: one.with.cloned(),
                queue: one.queue.cloned(),
                from: self.began(one.kind, now),
                to: None,
                ended_by: None,
                forwarded_by: one.forwarded_by.clone(),
            });
        }
        Some(segments)
    }

    pub(crate) fn final_segments(&self, now: TimeMs) -> Vec<Segment> {
        self.closed(|one| one.to.is_none(), now)
    }

    /// The segments, with those that are over closed. Talk segments are dropped if the caller never received our
    /// answer.
    fn closed(&self, is_over: impl Fn(&Segment) -> bool, now: TimeMs) -> Vec<Segment> {
        let was_passed_on = self.transfers.last().is_some_and(|last| last.talk.is_some());
        let was_no_talk = self.answered_at.is_none() && !was_passed_on;
        let mut segments = self.segments.clone();
        segments.retain(|one| !(one.is_talk() && was_no_talk));
        for one in segments.iter_mut().filter(|one| is_over(one)) {
            let talked_until = self.talk_ended_at.filter(|_| one.is_talk());
            one.to = Some(talked_until.unwrap_or(now).max(one.from));
            one.ended_by = self.ended_by(one).cloned();
        }
        segments
    }

    fn current(&self) -> Vec<Current<'_>> {
        let caller = self.caller().map(|leg| &leg.role);
        let mut current = Vec::new();
        let queue = self.visit.as_ref().map(|visit| &visit.queue);
        if let Some(party) = caller.filter(|_| self.has_queue_position()) {
            current.push(Current {
                kind: SegmentKind::Queue,
                party,
                with: None,
                queue,
                forwarded_by: self.visit.as_ref().map(|visit| visit.forwarded_by.clone()).unwrap_or_default(),
            });
        }
        if let Some(party) = caller.filter(|_| self.parked_slot().is_some()) {
            current.push(Current::new(SegmentKind::Park, party, None));
        }
        if let Some((party, with)) = self.both_talking() {
            let holder = if with.held && !party.held { with } else { party };
            let other = if holder.id == party.id { with } else { party };
            let is_held = party.held || with.held;
            let kind = if is_held { SegmentKind::Hold } else { SegmentKind::Talk };
            current.push(Current::new(kind, &holder.role, Some(&other.role)));
        }
        if self.is_multiparty() {
            // Two phones of one extension are one party here.
            let mut roles: Vec<&LegRole> = Vec::new();
            for leg in self.connected_legs() {
                if !roles.contains(&&leg.role) {
                    roles.push(&leg.role);
                }
            }
            current.extend(roles.into_iter().map(|party| Current::new(SegmentKind::Conference, party, None)));
        }
        let asks = self.consulting_leg().and_then(|leg| self.leg(leg));
        if let Some(asks) = asks {
            let asked = self.consult_peer(asks.id).map(|leg| &leg.role);
            let parts = [(SegmentKind::Hold, caller), (SegmentKind::Consult, asked)];
            let parts = parts.into_iter().filter(|(_, with)| with.is_some());
            current.extend(parts.map(|(kind, with)| Current::new(kind, &asks.role, with)));
        }
        // During a consultation, phones ring on behalf of the consulting party.
        let rung_for = asks.map(|leg| &leg.role).or(caller);
        let rings = |leg: &&LegRow| {
            let is_rung = leg.target.is_some() && !leg.is_monitor();
            is_rung && leg.seen == ObservedLegState::Fresh && leg.want == DesiredLegState::Alert || leg.is_confirming()
        };
        for leg in self.legs.iter().filter(rings) {
            let is_noted = current.iter().any(|one| one.kind == SegmentKind::Ring && *one.party == leg.role);
            if !is_noted {
                current.push(Current {
                    kind: SegmentKind::Ring,
                    party: &leg.role,
                    with: rung_for.filter(|other| **other != leg.role),
                    queue: None,
                    forwarded_by: forwarders(leg),
                });
            }
        }
        current
    }

    /// The two connected legs, whether or not on hold. Secure DTMF capture does not interrupt the segment.
    fn both_talking(&self) -> Option<(&LegRow, &LegRow)> {
        if self.whisper_leg().is_some() || self.is_multiparty() {
            return None;
        }
        let talking = self.connected_legs().chain(self.secure_dtmf_legs());
        let mut talking = talking.filter(|leg| leg.is_live());
        talking.next().zip(talking.next())
    }

    /// The start time of a new segment. The first talk segment starts at the answer, even if a whisper announcement
    /// followed it.
    fn began(&self, kind: SegmentKind, now: TimeMs) -> TimeMs {
        let is_talk = matches!(kind, SegmentKind::Talk | SegmentKind::Hold);
        let answered_at = self.answered_at.filter(|_| is_talk);
        let is_later = |at: &TimeMs| {
            let mut talks = self.segments.iter().filter(|one| one.is_talk());
            talks.any(|one| one.from >= *at)
        };
        answered_at.filter(|at| !is_later(at)).unwrap_or(now)
    }

    /// The party whose own action ended a segment.
    fn ended_by<'a>(&'a self, segment: &'a Segment) -> Option<&'a LegRole> {
        let has_left = |role: &&LegRole| {
            let mut own = self.legs.iter().filter(|leg| leg.role == **role).peekable();
            own.peek().is_some()
                && own.clone().all(|leg| !leg.is_live())
                && own.any(|leg| !matches!(leg.want, DesiredLegState::End(_)))
        };
        let parties = [Some(&segment.party), segment.with.as_ref()];
        let mut left = parties.into_iter().flatten().filter(has_left);
        match (left.next(), left.next()) {
            (Some(one), None) => Some(one),
            (Some(_), Some(_)) => None,
            (None, _) if segment.is_talk() => {
                let last = self.transfers.last()?;
                // A call that was merged into another is over, although no party hung up.
                let goes_on = !self.is_over() || self.joined.is_some();
                let passed = last.at >= segment.from && goes_on;
                let leg = self.leg(last.leg).filter(|_| passed)?;
                Some(&leg.role)
            }
            (None, _) => None,
        }
    }
}

fn forwarders(leg: &LegRow) -> Vec<Extension> {
    let forwarders = leg.forwarded.as_ref().map(ForwardInfo::forwarders);
    let forwarders = forwarders.into_iter().flatten();
    forwarders.map(|one| one.by).collect()
}

/// At the segment limit, evicts the oldest finished ring or hold, or else the oldest segment.
fn make_room(segments: &mut Vec<Segment>) {
    if segments.len() < limits::SEGMENTS_PER_CALL {
        return;
    }
    let is_detail = |one: &Segment| one.to.is_some() && matches!(one.kind, SegmentKind::Ring | SegmentKind::Hold);
    let oldest = segments.iter().position(is_detail).unwrap_or(0);
    segments.remove(oldest);
}
