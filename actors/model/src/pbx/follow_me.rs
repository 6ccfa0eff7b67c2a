//! Follow Me: further numbers that ring with an extension's own phones, immediately or after a delay.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::call::{CallRow, DesiredLegState, ForwardInfo};
use crate::ids::Extension;
use crate::limits;
use crate::pbx::forwarding::ForwardWhen;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct FollowMe {
    /// Whether it is on. The other settings are kept while it is off.
    pub enabled: bool,
    /// External numbers and extensions, as the extension would dial them.
    pub numbers: Vec<String>,
    /// How long the extension's own phones ring alone, ms.
    pub delay_ms: u64,
    #[default(25_000)]
    pub ring_ms: u64,
    /// External numbers need answer confirmation.
    #[default(true)]
    pub confirm: bool,
}

/// A change of [`FollowMe`]; `None` leaves a setting as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowMeChange {
    /// If `None`, setting a non-empty list of numbers turns Follow Me on, and setting an empty list turns it off.
    pub enabled: Option<bool>,
    /// Replaces the list.
    pub numbers: Option<Vec<String>>,
    pub delay_ms: Option<u64>,
    pub ring_ms: Option<u64>,
    pub confirm: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FollowMeError {
    /// Follow Me would be enabled without any numbers.
    #[error("Follow Me has no numbers: set one before turning it on")]
    NoNumbers,
    #[error("Follow Me takes at most {} numbers", limits::FOLLOW_ME_NUMBERS)]
    TooManyNumbers,
    #[error("duplicate Follow Me number {0}")]
    Duplicate(String),
    /// A number is unroutable or barred.
    #[error(
        "invalid Follow Me number \"{0}\": use another extension, or an outside number that has a route and is not barred"
    )]
    Number(String),
    #[error("the Follow Me delay must be 0 to {} s", limits::FOLLOW_ME_DELAY_MS_MAX / 1_000)]
    Delay,
    #[error("the Follow Me ring time must be {} to {} s", limits::FOLLOW_ME_RING_MS.start() / 1_000, limits::FOLLOW_ME_RING_MS.end() / 1_000)]
    RingTime,
}

impl FollowMe {
    /// The numbers that ring: none while it is off.
    pub fn active_numbers(&self) -> &[String] {
        if self.enabled { &self.numbers } else { &[] }
    }

    /// The settings after a change.
    ///
    /// # Errors
    /// A value is out of range. The numbers' routability is not checked here.
    pub fn with_change(&self, change: FollowMeChange) -> Result<Self, FollowMeError> {
        let implied = change.numbers.as_ref().map(|numbers| !numbers.is_empty());
        let next = Self {
            enabled: change.enabled.or(implied).unwrap_or(self.enabled),
            numbers: change.numbers.unwrap_or_else(|| self.numbers.clone()),
            delay_ms: change.delay_ms.unwrap_or(self.delay_ms),
            ring_ms: change.ring_ms.unwrap_or(self.ring_ms),
            confirm: change.confirm.unwrap_or(self.confirm),
        };
        let mut seen = std::collections::BTreeSet::new();
        if next.numbers.len() > limits::FOLLOW_ME_NUMBERS {
            Err(FollowMeError::TooManyNumbers)
        } else if let Some(number) = next.numbers.iter().find(|number| !seen.insert(String::clone(number))) {
            Err(FollowMeError::Duplicate(number.clone()))
        } else if next.enabled && next.numbers.is_empty() {
            Err(FollowMeError::NoNumbers)
        } else if next.delay_ms > limits::FOLLOW_ME_DELAY_MS_MAX {
            Err(FollowMeError::Delay)
        } else if !limits::FOLLOW_ME_RING_MS.contains(&next.ring_ms) {
            Err(FollowMeError::RingTime)
        } else {
            Ok(next)
        }
    }
}

/// The progress of a call to an extension with Follow Me.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowMeRing {
    pub extension: Extension,
    /// Set if the call was forwarded to this extension.
    pub via: Option<ForwardInfo>,
    pub since: TimeMs,
    /// When the delay ends; `None` once the numbers are dialled.
    pub dial_at: Option<TimeMs>,
}

impl FollowMeRing {
    /// The forwarding rule that applies when all legs have ended before the timeout.
    pub fn failure(&self, call: &CallRow) -> ForwardWhen {
        let legs = call.legs.iter().filter(|leg| leg.target.is_some() && leg.started_at >= self.since);
        let mut causes = legs.filter_map(|leg| match leg.desired {
            DesiredLegState::End(cause) => Some(cause),
            DesiredLegState::Alert | DesiredLegState::Answer => leg.cause,
        });
        if causes.clone().any(|cause| matches!(cause.status, 486 | 600 | 603)) {
            ForwardWhen::Busy
        } else if causes.all(|cause| matches!(cause.status, 404 | 408 | 410 | 500..=599)) {
            ForwardWhen::Unreachable
        } else {
            ForwardWhen::NoAnswer
        }
    }
}
