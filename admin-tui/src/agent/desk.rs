//! The agent's present work, read from the desk as `/v1/desk` gives it.

use strowger_api::{Desk, DeskOutcome, DeskStep};

/// The agent's present work. The keys depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeskStage {
    SignedOut,
    /// Waits for a call.
    Free,
    Paused,
    /// The phone cannot be reached.
    NoPhone,
    /// The agent's phone rings and waits for an answer: for a call that is offered, or for one that the agent makes.
    Rings,
    /// The agent calls somebody.
    Dials,
    Talking,
    /// The other end hears music.
    Held,
    /// The agent asks a third party, and the caller hears music.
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

/// The answers that the agent has chosen in a script, in the call in which that was.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScriptProgress {
    pub call: String,
    pub script: String,
    /// The answers, from its first step on.
    pub answers: Vec<String>,
}

/// The answers chosen so far in the script on the desk. When the program was started anew, the exchange knows them.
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

/// The step of the script at which the agent is: the first one, unless answers have led on. After the call there is
/// none, since the digits choose the outcome.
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
