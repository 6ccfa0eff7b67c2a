//! The voice bot step of a flow. The call's owner streams the audio; only the bot's data and the result are committed.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{IsOpen, IvrAction, IvrSession, Position, ScriptRun, Trigger};
use crate::call::data::Variables;
use crate::site::{BotStep, FlowStep, Script, Site};

/// A caller's session with a bot, for the CDR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BotSession {
    pub bot: String,
    /// The last status. It is not final if the call ended or was transferred first.
    pub status: BotStatus,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BotReport {
    /// The variables set since the last report.
    pub data: Variables,
    pub status: BotStatus,
    /// Why the session failed, without personal data; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub error: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum BotStatus {
    /// The bot has sent neither audio nor data yet.
    Connecting,
    Active,
    /// It closed the connection normally.
    #[default]
    Completed,
    /// It chose this destination.
    Handover(String),
    /// The caller goes to `otherwise`.
    Failed(BotFailure),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BotFailure {
    /// The WebSocket could not be opened.
    Unreachable,
    /// It broke, or was closed with an error code.
    Disconnected,
    /// The first audio, a write or a ping timed out.
    Timeout,
    /// `idle_s` passed without audio.
    Idle,
    /// `max_s` passed.
    MaxDuration,
    /// A message was malformed or exceeded a limit.
    InvalidMessage,
    /// The step does not list the destination.
    InvalidHandover,
}

impl BotStatus {
    pub fn as_str(&self) -> &'static str {
        self.name_and_description().0
    }

    fn name_and_description(&self) -> (&'static str, &'static str) {
        match self {
            Self::Connecting => ("connecting", "had not responded yet"),
            Self::Active => ("active", "took the call"),
            Self::Completed => ("completed", "completed its session"),
            Self::Handover(_) => ("handover", "handed over to"),
            Self::Failed(BotFailure::Unreachable) => ("unreachable", "was unreachable"),
            Self::Failed(BotFailure::Disconnected) => ("disconnected", "dropped the connection"),
            Self::Failed(BotFailure::Timeout) => ("timeout", "timed out"),
            Self::Failed(BotFailure::Idle) => ("idle", "was silent for too long"),
            Self::Failed(BotFailure::MaxDuration) => ("max_duration", "reached its time limit"),
            Self::Failed(BotFailure::InvalidMessage) => ("invalid_message", "sent an invalid message"),
            Self::Failed(BotFailure::InvalidHandover) => {
                ("invalid_handover", "chose a destination that is not in `handover`")
            }
        }
    }
}

/// A phrase that follows the bot's name, such as "timed out".
impl fmt::Display for BotStatus {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.name_and_description().1)?;
        if let Self::Handover(to) = self {
            write!(out, " {to}")?;
        }
        Ok(())
    }
}

impl IvrSession {
    /// Whether the caller entered DTMF or talked to a working bot.
    pub fn has_input(&self) -> bool {
        let is_successful =
            |session: &BotSession| !matches!(session.status, BotStatus::Connecting | BotStatus::Failed(_));
        !self.inputs.is_empty() || self.bots.iter().any(is_successful)
    }
}

impl ScriptRun {
    pub fn bot_step<'s>(&self, site: &'s Site) -> Option<&'s BotStep> {
        match self.position(site)? {
            Position::Step(FlowStep::Bot(step)) => Some(step),
            Position::Step(_) | Position::Menu(_) => None,
        }
    }

    /// Applies a report from `bot`. Returns the validated status, and the next action if the session has ended.
    pub fn apply_bot_report(
        &mut self,
        site: &Site,
        is_open: IsOpen<'_>,
        bot: &str,
        report: BotReport,
    ) -> (BotStatus, Option<IvrAction>) {
        let BotReport { mut data, mut status, .. } = report;
        data.retain(|name, _| site.bots.get(bot).is_some_and(|spec| spec.fields.contains(name)));
        self.values.append(&mut data);
        let step = self.locate_bot(site, bot);
        let mut chosen = None;
        if let BotStatus::Handover(to) = &status {
            let mut allowed = step.into_iter().flat_map(|step| step.handover.iter().chain([&step.otherwise]));
            chosen = allowed.find(|target| target.to_string() == *to);
            if chosen.is_none() {
                status = BotStatus::Failed(BotFailure::InvalidHandover);
            }
        }
        let next = match (&status, step) {
            (BotStatus::Connecting | BotStatus::Active, _) => None,
            (_, None) => Some(self.restart(site, is_open).next),
            (BotStatus::Completed, Some(_)) => Some(self.advance(site, is_open)),
            (BotStatus::Handover(_) | BotStatus::Failed(_), Some(step)) => {
                Some(self.go_to(chosen.unwrap_or(&step.otherwise), Trigger::Automatic, site, is_open))
            }
        };
        (status, next)
    }

    /// Moves to the nearest step that uses `bot`. The flow may have been edited during the session, which can last
    /// minutes, and the caller must not have to repeat the session.
    fn locate_bot<'s>(&mut self, site: &'s Site, bot: &str) -> Option<&'s BotStep> {
        let Script::Flow(name) = &self.script else {
            return None;
        };
        let steps = site.flows.get(name)?.steps.iter().enumerate();
        let bot_steps = steps.filter(|(_, step)| matches!(step, FlowStep::Bot(step) if step.bot == bot));
        self.step = bot_steps.map(|(index, _)| index).min_by_key(|index| index.abs_diff(self.step))?;
        self.bot_step(site)
    }
}
