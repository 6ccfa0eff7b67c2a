//! The ordered queue of a call's uncommitted observations.

use std::time::Duration;

use strowger_model::command::{Command, DelayedObservation, Observation};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::flow::bot::BotStatus;
use tokio::time::Instant;

/// Observations at least this old are proposed with their age. For younger ones, the commit time counts as the event
/// time.
const AGE_MIN: Duration = Duration::from_millis(500);

#[derive(Clone, Debug)]
pub struct TimedObservation {
    at: Instant,
    observation: Observation,
}

/// Uncommitted observations. The first `in_flight` are part of a pending proposal.
#[derive(Default)]
pub struct Outbox {
    pending: Vec<TimedObservation>,
    in_flight: usize,
}

impl Outbox {
    pub fn push(&mut self, mut observation: Observation) {
        // Merge consecutive bot reports. Otherwise, while there is no quorum, a bot's data would fill the outbox and
        // crowd out its result.
        // Observations in flight cannot be merged into: their proposal is already built.
        let waiting = self.pending.iter_mut().skip(self.in_flight).next_back();
        if let Observation::Bot {
            leg,
            prompt,
            report,
        } = &mut observation
            && let Some(Observation::Bot {
                leg: last_leg,
                prompt: last_prompt,
                report: last,
            }) = waiting.map(|observation| &mut observation.observation)
            && (leg, prompt) == (last_leg, last_prompt)
// A failure must not hide that the bot had responded.
&& !matches!(report.status, BotStatus::Failed(_))
        {
            last.data.append(&mut report.data);
            last.status = report.status.clone();
            return;
        }
        self.pending.push(TimedObservation::now(observation));
    }

    /// Whether a proposal is in flight.
    pub fn is_in_flight(&self) -> bool {
        self.in_flight > 0
    }

    /// Whether nothing is queued or in flight.
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// The number of observations, including those in flight.
    pub fn len(&self) -> usize {
        self.pending.len()
    }

    /// Drops all observations after the first `len`, except leg ends.
    pub fn truncate(&mut self, len: usize) {
        let mut position = 0;
        self.pending.retain(|observation| {
            position += 1;
            position <= len || observation.is_end()
        });
    }

    /// The number of uncommitted DTMF inputs.
    pub fn pending_digits(&self) -> usize {
        let is_dtmf = |observation: &&TimedObservation| {
            let inner = &observation.observation;
            matches!(
                inner,
                Observation::Dtmf { .. }
                    | Observation::Dialled { .. }
                    | Observation::PinEntered { .. }
                    | Observation::ModeratorPinEntered { .. }
                    | Observation::MenuAnswered { .. }
            )
        };
        self.pending.iter().filter(is_dtmf).count()
    }

    /// Whether a REFER from this leg is uncommitted.
    pub fn has_pending_transfer(&self, transferor: LegId) -> bool {
        let mut pending = self.pending.iter().map(|observation| &observation.observation);
        pending.any(|observation| matches!(observation, Observation::Referred { leg, .. } if *leg == transferor))
    }

    /// Whether this leg's first activity is uncommitted.
    pub fn has_pending_activity(&self, from: LegId) -> bool {
        let mut pending = self.pending.iter().map(|observation| &observation.observation);
        pending.any(|observation| matches!(observation, Observation::LegVerified { leg } if *leg == from))
    }

    /// The REFERs in the in-flight proposal, as leg and request number.
    pub fn transfers(&self) -> impl Iterator<Item = (LegId, u32)> {
        let sent = self.pending.iter().take(self.in_flight);
        sent.filter_map(|observation| match observation.observation {
            Observation::Referred { leg, request, .. } => Some((leg, request)),
            _ => None,
        })
    }

    /// Builds a proposal of all observations, and marks them as in flight.
    pub fn propose(&mut self, call: CallId, epoch: u32) -> Command {
        self.in_flight = self.pending.len();
        observations_command(call, epoch, &self.pending)
    }

    /// Completes the in-flight proposal. If `merged` is set, the state machine has applied its observations, so they
    /// are removed. Returns the legs whose end is now committed.
    pub fn finish_proposal(&mut self, merged: bool) -> Vec<LegId> {
        let sent = std::mem::take(&mut self.in_flight);
        let sent = if merged { sent } else { 0 };
        let merged = self.pending.drain(..sent.min(self.pending.len()));
        merged.filter_map(|observation| observation.ended_leg()).collect()
    }

    /// Empties the outbox and abandons the in-flight proposal. Returns the observations that stay valid after a change
    /// of owner and are safe to propose again.
    pub fn drain_for_handover(&mut self) -> Vec<TimedObservation> {
        let in_flight = std::mem::take(&mut self.in_flight);
        let remaining = self.pending.drain(..).enumerate();
        // Merging a leg end twice is harmless, but an in-flight DTMF digit would count twice.
        let can_repeat = |index: usize, observation: &TimedObservation| observation.is_end() || index >= in_flight;
        remaining
            .filter(|(index, observation)| observation.observation.outlives_owner() && can_repeat(*index, observation))
            .map(|(_, observation)| observation)
            .collect()
    }
}

impl TimedObservation {
    pub fn now(observation: Observation) -> Self {
        let at = Instant::now();
        Self { at, observation }
    }

    /// True for the end of a leg.
    pub fn is_end(&self) -> bool {
        self.ended_leg().is_some()
    }

    fn ended_leg(&self) -> Option<LegId> {
        match self.observation {
            Observation::LegEnded { leg, .. } => Some(leg),
            _ => None,
        }
    }
}

pub fn observations_command(call: CallId, epoch: u32, pending: &[TimedObservation]) -> Command {
    let is_late = pending.iter().any(|observation| observation.at.elapsed() >= AGE_MIN);
    let timed = pending.iter().cloned();
    if is_late {
        let observations = timed.map(|observation| DelayedObservation {
            age_ms: u64::try_from(observation.at.elapsed().as_millis()).unwrap_or(u64::MAX),
            observation: observation.observation,
        });
        Command::CallObservedLate { call, epoch, observations: observations.collect() }
    } else {
        Command::CallObserved { call, epoch, observations: timed.map(|observation| observation.observation).collect() }
    }
}
