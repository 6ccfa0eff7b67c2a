//! The agent's current stage, derived from the `/v1/desk` response.

use strowger_api::{Desk, DeskOutcome, DeskStep};

/// The agent's current stage, which determines the available shortcuts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeskStage {
    SignedOut,
    /// Waiting for a call.
    Free,
    Paused,
    /// The phone cannot be reached.
    NoPhone,
    /// The agent's phone is ringing, for an offered call or one that the agent originated.
    Rings,
    /// An outbound call is ringing at the far end.
    Dials,
    Talking,
    /// The far end is on hold.
    Held,
    /// The agent is consulting a third party, with the caller on hold.
    Consulting,
    WrapUp,
}

impl DeskStage {
    pub fn from_desk(desk: &Desk) -> Self {
        let call = desk.call.as_ref();
        let waits = desk.can.iter().any(|word| word == "answer");
        match call.map(|call| (call.state.as_str(), call.direction.as_str())) {
            Some(("ringing", "out")) if !waits => Self::Dials,
            Some(("offered" | "ringing", _)) => Self::Rings,
            Some(("talking", _)) => Self::Talking,
            Some(("held", _)) => Self::Held,
            Some(("consulting", _)) => Self::Consulting,
            Some(_) => Self::WrapUp,
            None if desk.wrap_up.is_some() => Self::WrapUp,
            None => match desk.state.as_str() {
                "signed_out" | "" => Self::SignedOut,
                "paused" => Self::Paused,
                "no_phone" => Self::NoPhone,
                _ => Self::Free,
            },
        }
    }
}

pub fn child_outcomes<'d>(desk: &'d Desk, chosen: &[String]) -> &'d [DeskOutcome] {
    let first = &desk.outcomes.tree[..];
    chosen.iter().fold(first, |level, name| {
        let found = level.iter().find(|one| one.name == *name);
        found.map(|one| &one.children[..]).unwrap_or_default()
    })
}

/// The answers selected in a script during one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScriptProgress {
    pub call: String,
    pub script: String,
    /// In order, from the first step.
    pub answers: Vec<String>,
}

/// The answers selected so far in the desk's script. After a restart of the TUI, they come from the server.
pub fn script_answers<'d>(desk: &'d Desk, followed: &'d ScriptProgress) -> &'d [String] {
    let (Some(call), Some(script)) = (&desk.call, &desk.script) else {
        return &[];
    };
    if call.id == followed.call && followed.script == script.name {
        return &followed.answers;
    }
    let known = call.scripts.iter().find(|one| one.script == script.name);
    known.map(|one| &one.answers[..]).unwrap_or_default()
}

/// The current script step, found by following the answers from the first step. `None` during wrap-up, when digits
/// select the outcome.
pub fn current_step<'d>(desk: &'d Desk, followed: &ScriptProgress) -> Option<&'d DeskStep> {
    desk.call.as_ref().filter(|call| call.state != "wrap_up")?;
    let steps = &desk.script.as_ref()?.steps;
    let mut now = steps.first()?;
    for answer in script_answers(desk, followed) {
        let choice = now.choices.iter().find(|choice| choice.label == *answer);
        let next = choice.and_then(|choice| steps.iter().find(|step| step.id == choice.go));
        now = next.unwrap_or(now);
    }
    Some(now)
}

/// The customer fields that must be set or skipped before wrap-up ends.
pub fn required_fields(desk: &Desk) -> &[strowger_api::RequiredField] {
    desk.wrap_up.as_ref().map(|one| one.missing_fields.as_slice()).unwrap_or_default()
}
