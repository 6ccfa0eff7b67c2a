//! The keys of the agent's screen: the letters, and the stages of the work in which each is there.
//! Dispatch and screen read the same table.

use strowger_api::Desk;

use super::desk::{DeskStage, required_fields};
use super::talk::existing_case;
use super::words::Text;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentKeyAction {
    Answer,
    /// Leaves the caller to another agent.
    NotNow,
    /// Says which of several customers is on the line.
    Who,
    Hold,
    /// Talks again.
    Resume,
    Transfer,
    Consult,
    /// Calls a third party and adds it.
    Add,
    /// Passes the caller on to the colleague who was asked.
    Complete,
    /// Goes back to the caller.
    TakeBack,
    /// Lets all three talk.
    Join,
    /// Asks the customer for secret digits, which the agent does not hear.
    Secret,
    HangUp,
    /// Records the talk, or pauses that.
    Record,
    /// Asks for a minute more after the call.
    MoreTime,
    /// Ends the time after a call.
    Done,
    /// Ends a pause, or calls one off.
    Ready,
    SignIn,
    SignOut,
    Dial,
    /// Calls the last caller.
    DialLast,
    Pause,
    Note,
    /// Searches in questions and answers.
    Search,
    /// The customer has taken the offer on the card.
    Taken,
    /// The customer has declined it.
    Declined,
    /// Writes down how serious the customer is about something to buy.
    Lead,
    /// Looks for the product of that lead.
    LeadProduct,
    /// Writes a note on it.
    LeadNote,
    /// Says on which day somebody is to go on with it.
    LeadNext,
    /// Calls the customer of a lead that is on the agent's list.
    CallLead,
    /// Begins a case, or goes on with one.
    NewCase,
    /// Fills in a field of it.
    CaseField,
    /// Notes when the customer is to be called again.
    CallAgain,
    /// Lets the outcome close the case as well.
    CloseToo,
    /// Answers the question for a missing field.
    Fill,
    SkipFields,
    /// Says that what is known of a customer is still right.
    Confirm,
    /// Nobody calls the customer for campaigns any more.
    Never,
    /// Shows all that belongs to the customer.
    Records,
    /// Calls the next customer for a campaign.
    Next,
    /// Calls the customer of the case at hand.
    CallBack,
    /// Goes on to the next step of that case.
    Step,
    /// Closes that case.
    CloseCase,
    /// Adds a note to that case.
    CaseNote,
    /// Shows all cases of the agent, or only those that are due.
    AllCases,
    /// Calls the supervisor.
    Help,
    /// Ends the program. The agent's state stays as it is.
    Quit,
}

impl AgentKeyAction {
    /// True if words are typed for it, and no number or question.
    pub fn takes_text(self) -> bool {
        matches!(
            self,
            Self::CaseNote | Self::CaseField | Self::CallAgain | Self::LeadProduct | Self::LeadNote | Self::LeadNext
        )
    }

    /// True for a key that stands beside the thing that it is about, and not among the others.
    pub fn is_inline(self) -> bool {
        matches!(self, Self::Taken | Self::Declined | Self::Confirm | Self::Fill | Self::Records | Self::Note)
    }
}

#[derive(Debug)]
pub struct AgentKeyBinding {
    pub letter: char,
    /// Its word on the screen.
    pub word: Text,
    /// The stages in which it is there.
    stages: &'static [DeskStage],
    pub act: AgentKeyAction,
    /// The command that it gives; empty if it is there whether or not the exchange takes one.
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
/// The line of the note is there with every call, and so is its key.
const NOTES: &[DeskStage] = &[Rings, Dials, Talking, Held, Consulting, WrapUp];
const BETWEEN_CALLS: &[DeskStage] = &[Free, Paused, NoPhone, WrapUp];
const AT_WORK: &[DeskStage] = &[Free, Paused, NoPhone, Rings, Dials, Talking, Held, Consulting, WrapUp];
/// The customer is on the line, or has just been.
const WITH_CUSTOMER: &[DeskStage] = &[Talking, Held, Consulting, WrapUp];
const CALLS_NEXT: &[DeskStage] = &[Free, WrapUp];
const ALWAYS: &[DeskStage] = &[SignedOut, Free, Paused, NoPhone, Rings, Dials, Talking, Held, Consulting, WrapUp];

/// Every key, in the order of the screen. The blank is the first letter of answering, and the second of
/// hanging up.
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
            // A caller is left to a colleague instead.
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
