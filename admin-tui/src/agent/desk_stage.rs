//! The agent's current stage, derived from the `/v1/desk` response.

use strowger_api::{Desk, DeskOutcome, DeskStep};

/// The agent's current stage, which determines the available shortcuts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeskStage {
    SignedOut,
    /// Waiting for a call.
    Idle,
    Paused,
    /// The phone cannot be reached.
    NoPhone,
    /// The agent's phone is ringing, for an offered call or one that the agent originated.
    Ringing,
    /// An outbound call is ringing at the far end.
    Dialling,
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
        let can_answer = desk.available_commands.iter().any(|command| command == "answer");
        match call.map(|call| (call.state.as_str(), call.direction.as_str())) {
            Some(("ringing", "out")) if !can_answer => Self::Dialling,
            Some(("offered" | "ringing", _)) => Self::Ringing,
            Some(("talking", _)) => Self::Talking,
            Some(("held", _)) => Self::Held,
            Some(("consulting", _)) => Self::Consulting,
            Some(_) => Self::WrapUp,
            None if desk.wrap_up.is_some() => Self::WrapUp,
            None => match desk.state.as_str() {
                "signed_out" | "" => Self::SignedOut,
                "paused" => Self::Paused,
                "no_phone" => Self::NoPhone,
                _ => Self::Idle,
            },
        }
    }
}

pub fn child_outcomes<'d>(desk: &'d Desk, path: &[String]) -> &'d [DeskOutcome] {
    let roots = &desk.outcomes.tree[..];
    path.iter().fold(roots, |level, name| {
        let outcome = level.iter().find(|outcome| outcome.name == *name);
        outcome.map(|outcome| &outcome.children[..]).unwrap_or_default()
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
pub fn script_answers<'d>(desk: &'d Desk, progress: &'d ScriptProgress) -> &'d [String] {
    let (Some(call), Some(script)) = (&desk.call, &desk.script) else {
        return &[];
    };
    if call.id == progress.call && progress.script == script.name {
        return &progress.answers;
    }
    let stored = call.scripts.iter().find(|path| path.script == script.name);
    stored.map(|path| &path.answers[..]).unwrap_or_default()
}

/// The current script step, found by following the answers from the first step. `None` during wrap-up, when digits
/// select the outcome.
pub fn current_step<'d>(desk: &'d Desk, progress: &ScriptProgress) -> Option<&'d DeskStep> {
    desk.call.as_ref().filter(|call| call.state != "wrap_up")?;
    let steps = &desk.script.as_ref()?.steps;
    let mut current = steps.first()?;
    for answer in script_answers(desk, progress) {
        let choice = current.choices.iter().find(|choice| choice.label == *answer);
        let next = choice.and_then(|choice| steps.iter().find(|step| step.id == choice.next_step));
        current = next.unwrap_or(current);
    }
    Some(current)
}

/// The customer fields that must be set or skipped before wrap-up ends.
pub fn required_fields(desk: &Desk) -> &[strowger_api::RequiredField] {
    desk.wrap_up.as_ref().map(|wrap_up| wrap_up.missing_fields.as_slice()).unwrap_or_default()
}
