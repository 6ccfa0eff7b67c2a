//! The agent TUI's key bindings, and the stages in which each applies. Dispatch and rendering share this table.

use strowger_api::Desk;

use super::desk::{DeskStage, required_fields};
use super::talk::existing_case;
use super::words::Text;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentKeyAction {
    Answer,
    /// Declines the call, leaving it to another agent.
    NotNow,
    /// Selects which of several matching customers is on the line.
    Who,
    Hold,
    /// Takes the call off hold.
    Resume,
    Transfer,
    Consult,
    /// Dials a third party into a conference.
    Add,
    /// Completes an attended transfer.
    Complete,
    /// Ends the consultation and returns to the caller.
    TakeBack,
    /// Merges the consultation into a three-way conference.
    Join,
    /// Captures DTMF digits from the customer that the agent does not hear.
    Secret,
    HangUp,
    /// Starts or pauses recording.
    Record,
    /// Extends wrap-up by a minute.
    MoreTime,
    Done,
    /// Ends a pause, or cancels a pending one.
    Ready,
    SignIn,
    SignOut,
    Dial,
    /// Calls the last caller.
    DialLast,
    Pause,
    Note,
    /// Searches the FAQ.
    Search,
    /// The customer accepted the offer in the screen pop.
    Taken,
    Declined,
    /// Captures a sales lead, starting with its interest level.
    Lead,
    /// Searches for the lead's product.
    LeadProduct,
    /// Adds a note to the lead.
    LeadNote,
    /// Sets the lead's follow-up date.
    LeadNext,
    /// Calls a lead on the agent's list.
    CallLead,
    /// Starts or resumes a draft case.
    NewCase,
    /// Fills in a field of the draft case.
    CaseField,
    CallAgain,
    /// Toggles whether submitting the outcome also closes the case.
    CloseToo,
    /// Enters the value of a missing customer field.
    Fill,
    SkipFields,
    /// Confirms that a stored customer field is still correct.
    Confirm,
    /// Adds the customer to the do-not-call list.
    Never,
    /// Expands or collapses the customer's records.
    Records,
    /// Dials the next campaign task.
    Next,
    /// Calls the customer of the selected case.
    CallBack,
    /// Advances the selected case to its next step.
    Step,
    /// Closes the selected case.
    CloseCase,
    /// Adds a note to the selected case.
    CaseNote,
    /// Toggles between all of the agent's cases and only the due ones.
    AllCases,
    /// Requests help from a supervisor.
    Help,
    /// Exits without changing the agent's state.
    Quit,
}

impl AgentKeyAction {
    /// True if the action takes free text, rather than a number or an FAQ query.
    pub fn takes_text(self) -> bool {
        matches!(
            self,
            Self::CaseNote | Self::CaseField | Self::CallAgain | Self::LeadProduct | Self::LeadNote | Self::LeadNext
        )
    }

    /// True for a shortcut that is shown next to its subject instead of in the key bar.
    pub fn is_inline(self) -> bool {
        matches!(self, Self::Taken | Self::Declined | Self::Confirm | Self::Fill | Self::Records | Self::Note)
    }
}

#[derive(Debug)]
pub struct AgentKeyBinding {
    pub letter: char,
    pub word: Text,
    /// The stages in which it is available.
    stages: &'static [DeskStage],
    pub act: AgentKeyAction,
    /// The command that the desk must list as available; empty if none is required.
    command: &'static str,
}

macro_rules! keys {
    ($($letter:literal $word:ident $stages:ident $act:ident $command:literal;)*) => {
        &[$(AgentKeyBinding {
            letter: $letter,
            word: Text::$word,
            stages: $stages,
            act: AgentKeyAction::$act,
            command: $command,
        }),*]
    };
}

use DeskStage::{Consulting, Dials, Free, Held, NoPhone, Paused, Rings, SignedOut, Talking, WrapUp};

const RINGS: &[DeskStage] = &[Rings];
const TALKING: &[DeskStage] = &[Talking];
const HELD: &[DeskStage] = &[Held];
const CONSULTING: &[DeskStage] = &[Consulting];
const WITH_CALLER: &[DeskStage] = &[Talking, Held];
const ENDS: &[DeskStage] = &[Talking, Held, Dials, Rings];
const IN_CALL: &[DeskStage] = &[Talking, Held, Consulting];
const CALLED: &[DeskStage] = &[Rings, Talking, Held, Consulting];
const WRAP_UP: &[DeskStage] = &[WrapUp];
const PAUSED: &[DeskStage] = &[Paused];
const SIGNED_OUT: &[DeskStage] = &[SignedOut];
const AT_REST: &[DeskStage] = &[Free, Paused, NoPhone];
/// The note line and its shortcut are shown during every call.
const NOTES: &[DeskStage] = &[Rings, Dials, Talking, Held, Consulting, WrapUp];
const BETWEEN_CALLS: &[DeskStage] = &[Free, Paused, NoPhone, WrapUp];
const AT_WORK: &[DeskStage] = &[Free, Paused, NoPhone, Rings, Dials, Talking, Held, Consulting, WrapUp];
/// The customer is on the line, or has just been.
const WITH_CUSTOMER: &[DeskStage] = &[Talking, Held, Consulting, WrapUp];
const CALLS_NEXT: &[DeskStage] = &[Free, WrapUp];
const ALWAYS: &[DeskStage] = &[SignedOut, Free, Paused, NoPhone, Rings, Dials, Talking, Held, Consulting, WrapUp];

/// All bindings, in display order.
pub static KEYS: &[AgentKeyBinding] = keys![
    ' ' Answer RINGS Answer "answer";
    'd' NotNow RINGS NotNow "decline";
    'w' Who CALLED Who "";
    'h' Hold TALKING Hold "hold";
    'h' Resume HELD Resume "resume";
    't' Transfer WITH_CALLER Transfer "call_transfer";
    'a' Consult WITH_CALLER Consult "call_transfer";
    'c' Add TALKING Add "call_join";
    'd' Secret TALKING Secret "call_secret";
    't' Complete CONSULTING Complete "call_complete";
    'b' TakeBack CONSULTING TakeBack "call_reconnect";
    'c' Join CONSULTING Join "call_join";
    'x' HangUp ENDS HangUp "call_hangup";
    '*' Record TALKING Record "call_record";
    '+' MoreTime WRAP_UP MoreTime "wrap_up_more";
    'r' Done WRAP_UP Done "wrap_up_done";
    'z' SkipFields WRAP_UP SkipFields "";
    'i' SignIn SIGNED_OUT SignIn "agent_sign_in";
    'r' Ready PAUSED Ready "agent_ready";
    'r' NoPause IN_CALL Ready "agent_ready";
    'n' Note NOTES Note "note";
    'y' TookIt WITH_CUSTOMER Taken "offer";
    'u' Declined WITH_CUSTOMER Declined "offer";
    'j' Confirm WITH_CUSTOMER Confirm "confirm";
    'e' Fill WITH_CUSTOMER Fill "key_field";
    'v' Records NOTES Records "";
    'i' Lead WITH_CUSTOMER Lead "lead";
    'k' NewCase WITH_CUSTOMER NewCase "end_talk";
    'l' CallAgain WITH_CUSTOMER CallAgain "end_talk";
    'c' CloseToo WRAP_UP CloseToo "end_talk";
    's' Never WITH_CUSTOMER Never "opt_out";
    'g' Next CALLS_NEXT Next "task_next";
    'b' CallBack AT_REST CallBack "case_call";
    'k' CallLead AT_REST CallLead "lead_call";
    's' Step AT_REST Step "";
    'c' CloseCase AT_REST CloseCase "";
    'n' Note AT_REST CaseNote "";
    'd' Dial BETWEEN_CALLS Dial "call_dial";
    'l' DialLast AT_REST DialLast "call_dial";
    'p' Pause AT_WORK Pause "agent_pause";
    'o' SignOut AT_REST SignOut "agent_sign_out";
    '!' Help AT_WORK Help "help";
    'f' Search AT_WORK Search "";
    'v' AllCases AT_REST AllCases "";
    'q' Quit ALWAYS Quit "";
];

pub fn available_keys(desk: &Desk) -> impl Iterator<Item = &'static AgentKeyBinding> {
    let stage = DeskStage::from_desk(desk);
    let is_taken = move |command: &str| desk.can.iter().any(|one| one == command);
    let has_sense = move |act: AgentKeyAction| match act {
        AgentKeyAction::DialLast => desk.last_caller.is_some(),
        AgentKeyAction::HangUp => {
            // A ringing inbound call is declined instead.
            let call = desk.call.as_ref();
            stage != Rings || call.is_some_and(|call| call.direction == "out")
        }
        AgentKeyAction::Who => {
            let card = desk.card.as_ref();
            card.is_some_and(|card| card.candidates.len() > 1)
        }
        AgentKeyAction::Records => {
            let card = desk.card.as_ref();
            card.is_some_and(|card| !card.records.is_empty())
        }
        AgentKeyAction::CallAgain => {
            let draft = desk.draft.as_ref();
            desk.tasks.task.is_some() || draft.is_some_and(|draft| draft.case.is_some())
        }
        AgentKeyAction::SkipFields => !required_fields(desk).is_empty(),
        AgentKeyAction::CloseToo => existing_case(desk).is_some(),
        AgentKeyAction::CallBack | AgentKeyAction::CloseCase | AgentKeyAction::CaseNote => !desk.cases.is_empty(),
        AgentKeyAction::Step => desk.cases.iter().any(|case| case.step.is_some()),
        _ => true,
    };
    KEYS.iter().filter(move |key| {
        let is_known = key.command.is_empty() || is_taken(key.command);
        key.stages.contains(&stage) && is_known && has_sense(key.act)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_letter_has_two_meanings_in_one_stage() {
        for (place, one) in KEYS.iter().enumerate() {
            for other in &KEYS[place + 1..] {
                let both = one.stages.iter().any(|stage| other.stages.contains(stage));
                assert!(!(both && one.letter == other.letter), "{one:?} {other:?}");
            }
        }
    }
}
