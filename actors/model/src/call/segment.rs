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

struct ActiveSegment<'a> {
    kind: SegmentKind,
    party: &'a LegRole,
    with: Option<&'a LegRole>,
    queue: Option<&'a QueueName>,
    forwarded_by: Vec<Extension>,
}

impl<'a> ActiveSegment<'a> {
    fn new(kind: SegmentKind, party: &'a LegRole, with: Option<&'a LegRole>) -> Self {
        Self { kind, party, with, queue: None, forwarded_by: Vec::new() }
    }

    fn matches(&self, segment: &Segment) -> bool {
        segment.to.is_none()
            && self.kind == segment.kind
            && *self.party == segment.party
            && self.with == segment.with.as_ref()
            && self.queue == segment.queue.as_ref()
    }
}

impl Segment {
    /// True while two parties are connected, even if one holds the other.
    pub fn is_connected(&self) -> bool {
        matches!(self.kind, SegmentKind::Talk | SegmentKind::Hold)
    }
}

impl CallRow {
    /// The segments brought up to date; `None` if unchanged.
    pub fn updated_segments(&self, now: TimeMs) -> Option<Vec<Segment>> {
        let current = self.active_segments();
        let is_over = |segment: &Segment| segment.to.is_none() && !current.iter().any(|active| active.matches(segment));
        let is_new = |active: &&ActiveSegment<'_>| !self.segments.iter().any(|old| active.matches(old));
        let started: Vec<&ActiveSegment<'_>> = current.iter().filter(is_new).collect();
        if started.is_empty() && !self.segments.iter().any(is_over) {
            return None;
        }
        let mut segments = self.close_segments(is_over, now);
        for current in started {
            evict_if_full(&mut segments);
            segments.push(Segment {
                kind: current.kind,
                party: current.party.clone(),
                with: current.with.cloned(),
                queue: current.queue.cloned(),
                from: self.segment_start(current.kind, now),
                to: None,
                ended_by: None,
                forwarded_by: current.forwarded_by.clone(),
            });
        }
        Some(segments)
    }

    pub(crate) fn final_segments(&self, now: TimeMs) -> Vec<Segment> {
        self.close_segments(|segment| segment.to.is_none(), now)
    }

    /// The segments, with those that are over closed. Talk segments are dropped if the caller never received our
    /// answer.
    fn close_segments(&self, is_over: impl Fn(&Segment) -> bool, now: TimeMs) -> Vec<Segment> {
        let was_transferred = self.transfers.last().is_some_and(|last| last.period.is_some());
        let was_unanswered = self.answered_at.is_none() && !was_transferred;
        let mut segments = self.segments.clone();
        segments.retain(|segment| !(segment.is_connected() && was_unanswered));
        for segment in segments.iter_mut().filter(|segment| is_over(segment)) {
            let talk_end = self.talk_ended_at.filter(|_| segment.is_connected());
            segment.to = Some(talk_end.unwrap_or(now).max(segment.from));
            segment.ended_by = self.ended_by(segment).cloned();
        }
        segments
    }

    fn active_segments(&self) -> Vec<ActiveSegment<'_>> {
        let caller = self.caller().map(|leg| &leg.role);
        let mut current = Vec::new();
        let queue = self.queue_entry.as_ref().map(|entry| &entry.queue);
        if let Some(party) = caller.filter(|_| self.has_queue_position()) {
            current.push(ActiveSegment {
                kind: SegmentKind::Queue,
                party,
                with: None,
                queue,
                forwarded_by: self.queue_entry.as_ref().map(|entry| entry.forwarded_by.clone()).unwrap_or_default(),
            });
        }
        if let Some(party) = caller.filter(|_| self.parked_slot().is_some()) {
            current.push(ActiveSegment::new(SegmentKind::Park, party, None));
        }
        if let Some((party, with)) = self.connected_pair() {
            let holder = if with.held && !party.held { with } else { party };
            let other = if holder.id == party.id { with } else { party };
            let is_held = party.held || with.held;
            let kind = if is_held { SegmentKind::Hold } else { SegmentKind::Talk };
            current.push(ActiveSegment::new(kind, &holder.role, Some(&other.role)));
        }
        if self.is_multiparty() {
            // Two phones of one extension are one party here.
            let mut roles: Vec<&LegRole> = Vec::new();
            for leg in self.connected_legs() {
                if !roles.contains(&&leg.role) {
                    roles.push(&leg.role);
                }
            }
            current.extend(roles.into_iter().map(|party| ActiveSegment::new(SegmentKind::Conference, party, None)));
        }
        let consulting = self.consulting_leg().and_then(|leg| self.leg(leg));
        if let Some(consulting) = consulting {
            let consulted = self.consult_peer(consulting.id).map(|leg| &leg.role);
            let parts = [(SegmentKind::Hold, caller), (SegmentKind::Consult, consulted)];
            let parts = parts.into_iter().filter(|(_, with)| with.is_some());
            current.extend(parts.map(|(kind, with)| ActiveSegment::new(kind, &consulting.role, with)));
        }
        // During a consultation, phones ring on behalf of the consulting party.
        let rung_for = consulting.map(|leg| &leg.role).or(caller);
        let is_ringing = |leg: &&LegRow| {
            let is_rung = leg.target.is_some() && !leg.is_monitor();
            is_rung && leg.observed == ObservedLegState::Fresh && leg.desired == DesiredLegState::Alert
                || leg.is_confirming()
        };
        for leg in self.legs.iter().filter(is_ringing) {
            let is_listed =
                current.iter().any(|current| current.kind == SegmentKind::Ring && *current.party == leg.role);
            if !is_listed {
                current.push(ActiveSegment {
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
    fn connected_pair(&self) -> Option<(&LegRow, &LegRow)> {
        if self.whisper_leg().is_some() || self.is_multiparty() {
            return None;
        }
        let talking = self.connected_legs().chain(self.secure_dtmf_legs());
        let mut talking = talking.filter(|leg| leg.is_live());
        talking.next().zip(talking.next())
    }

    /// The start time of a new segment. The first talk segment starts at the answer, even if a whisper announcement
    /// followed it.
    fn segment_start(&self, kind: SegmentKind, now: TimeMs) -> TimeMs {
        let is_connected = matches!(kind, SegmentKind::Talk | SegmentKind::Hold);
        let answered_at = self.answered_at.filter(|_| is_connected);
        let is_later = |at: &TimeMs| {
            let mut talk_segments = self.segments.iter().filter(|segment| segment.is_connected());
            talk_segments.any(|segment| segment.from >= *at)
        };
        answered_at.filter(|at| !is_later(at)).unwrap_or(now)
    }

    /// The party who ended a segment by hanging up, declining or transferring.
    fn ended_by<'a>(&'a self, segment: &'a Segment) -> Option<&'a LegRole> {
        let has_left = |role: &&LegRole| {
            let mut legs = self.legs.iter().filter(|leg| leg.role == **role).peekable();
            legs.peek().is_some()
                && legs.clone().all(|leg| !leg.is_live())
                && legs.any(|leg| !matches!(leg.desired, DesiredLegState::End(_)))
        };
        let parties = [Some(&segment.party), segment.with.as_ref()];
        let mut left = parties.into_iter().flatten().filter(has_left);
        match (left.next(), left.next()) {
            (Some(role), None) => Some(role),
            (Some(_), Some(_)) => None,
            (None, _) if segment.is_connected() => {
                let last = self.transfers.last()?;
                // A call that was merged into another is over, although no party hung up.
                let continues = !self.is_over() || self.joined.is_some();
                let was_transferred = last.at >= segment.from && continues;
                let leg = self.leg(last.leg).filter(|_| was_transferred)?;
                Some(&leg.role)
            }
            (None, _) => None,
        }
    }
}

fn forwarders(leg: &LegRow) -> Vec<Extension> {
    let forwarders = leg.forwarded.as_ref().map(ForwardInfo::forwarders);
    let forwarders = forwarders.into_iter().flatten();
    forwarders.map(|forwarder| forwarder.by).collect()
}

/// At the segment limit, evicts the oldest finished ring or hold, or else the oldest segment.
fn evict_if_full(segments: &mut Vec<Segment>) {
    if segments.len() < limits::SEGMENTS_PER_CALL {
        return;
    }
    let is_evictable =
        |segment: &Segment| segment.to.is_some() && matches!(segment.kind, SegmentKind::Ring | SegmentKind::Hold);
    let oldest = segments.iter().position(is_evictable).unwrap_or(0);
    segments.remove(oldest);
}
