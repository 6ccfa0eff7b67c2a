//! The observations of a call that are not committed yet, in order.

use std::time::Duration;

use strowger_model::command::{Command, DelayedObservation, Observation};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::flow::bot::BotStatus;
use tokio::time::Instant;

/// From this age on, an observation is proposed with its age. Below it, the time of the commit
/// counts as the time of the event.
const AGE_MIN: Duration = Duration::from_millis(500);

#[derive(Clone, Debug)]
pub struct TimedObservation {
    at: Instant,
    observation: Observation,
}

/// Observations that are not committed yet. The first ones may be under way in a proposal.
#[derive(Default)]
pub struct Outbox {
    noted: Vec<TimedObservation>,
    in_flight: usize,
}

impl Outbox {
    pub fn push(&mut self, mut observation: Observation) {
        // Without quorum, a bot's data would fill the outbox and crowd out its result.
        let waiting = self.noted.iter_mut().skip(self.in_flight).next_back();
        if let Observation::Bot {
            leg,
            prompt,
            report,
        } = &mut observation
            && let Some(Observation::Bot {
                leg: last_leg,
                prompt: last_prompt,
                report: last,
            }) = waiting.map(|one| &mut one.observation)
            && (leg, prompt) == (last_leg, last_prompt)
// A failure must not hide that the bot had responded.
&& !matches!(report.status, BotStatus::Failed(_))
        {
            last.data.append(&mut report.data);
            last.status = report.status.clone();
            return;
        }
        self.noted.push(TimedObservation::now(observation));
    }

    /// True while a proposal is under way.
    pub fn is_in_flight(&self) -> bool {
        self.in_flight > 0
    }

    /// True when nothing waits and nothing is under way.
    pub fn is_empty(&self) -> bool {
        self.noted.is_empty()
    }

    /// How many observations wait.
    pub fn len(&self) -> usize {
        self.noted.len()
    }

    /// Drops all after the first `len`, except ends of legs.
    pub fn truncate(&mut self, len: usize) {
        let mut place = 0;
        self.noted.retain(|one| {
            place += 1;
            place <= len || one.is_end()
        });
    }

    /// How many key presses wait.
    pub fn pending_digits(&self) -> usize {
        let is_key = |one: &&TimedObservation| {
            let seen = &one.observation;
            matches!(
                seen,
                Observation::KeyPressed { .. }
                    | Observation::Dialled { .. }
                    | Observation::PinTyped { .. }
                    | Observation::ModeratorPinTyped { .. }
                    | Observation::MenuAnswered { .. }
            )
        };
        self.noted.iter().filter(is_key).count()
    }

    /// True while a transfer is not committed for which the far end of this leg has asked.
    pub fn has_pending_transfer(&self, by: LegId) -> bool {
        let mut noted = self.noted.iter().map(|one| &one.observation);
        noted.any(|one| matches!(one, Observation::Referred { leg, .. } if *leg == by))
    }

    /// True while it is not committed that something has come from this leg.
    pub fn has_pending_activity(&self, from: LegId) -> bool {
        let mut noted = self.noted.iter().map(|one| &one.observation);
        noted.any(|one| matches!(one, Observation::LegHeard { leg } if *leg == from))
    }

    /// The transfers for which phones ask in the proposal under way: the leg, and its request.
    pub fn transfers(&self) -> impl Iterator<Item = (LegId, u32)> {
        let sent = self.noted.iter().take(self.in_flight);
        sent.filter_map(|one| match one.observation {
            Observation::Referred { leg, request, .. } => Some((leg, request)),
            _ => None,
        })
    }

    /// Makes a proposal of all observations. It is under way from now on.
    pub fn propose(&mut self, call: CallId, epoch: u32) -> Command {
        self.in_flight = self.noted.len();
        observations_command(call, epoch, &self.noted)
    }

    /// The proposal has come back. If it was merged, its observations are removed. Returns the legs
    /// whose end is committed now.
    pub fn finish_proposal(&mut self, merged: bool) -> Vec<LegId> {
        let sent = std::mem::take(&mut self.in_flight);
        let sent = if merged { sent } else { 0 };
        let merged = self.noted.drain(..sent.min(self.noted.len()));
        merged.filter_map(|one| one.ended()).collect()
    }

    /// Empties the outbox and forgets the proposal under way. Returns the observations that stay
    /// true whichever node owns the call, and may be proposed again.
    pub fn drain_for_handover(&mut self) -> Vec<TimedObservation> {
        let under_way = std::mem::take(&mut self.in_flight);
        let left = self.noted.drain(..).enumerate();
        // Merging an end twice does no harm. A key press under way would count twice.
        let once_more = |at: usize, one: &TimedObservation| one.is_end() || at >= under_way;
        left.filter(|(at, one)| one.observation.outlives_owner() && once_more(*at, one)).map(|(_, one)| one).collect()
    }
}

impl TimedObservation {
    pub fn now(observation: Observation) -> Self {
        let at = Instant::now();
        Self { at, observation }
    }

    /// True for the end of a leg.
    pub fn is_end(&self) -> bool {
        self.ended().is_some()
    }

    fn ended(&self) -> Option<LegId> {
        match self.observation {
            Observation::LegEnded { leg, .. } => Some(leg),
            _ => None,
        }
    }
}

pub fn observations_command(call: CallId, epoch: u32, noted: &[TimedObservation]) -> Command {
    let late = noted.iter().any(|one| one.at.elapsed() >= AGE_MIN);
    let seen = noted.iter().cloned();
    if late {
        let observations = seen.map(|one| DelayedObservation {
            age_ms: u64::try_from(one.at.elapsed().as_millis()).unwrap_or(u64::MAX),
            observation: one.observation,
        });
        Command::CallObservedLate { call, epoch, observations: observations.collect() }
    } else {
        Command::CallObserved { call, epoch, observations: seen.map(|one| one.observation).collect() }
    }
}
