//! The agent TUI's key bindings, and the stages in which each applies. Dispatch and rendering share this table.

use strowger_api::Desk;

use super::desk_stage::{DeskStage, required_fields};
use super::i18n::Text;
use super::wrap_up::existing_case;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentKeyAction {
    Answer,
    /// Declines the call, leaving it to another agent.
    Decline,
    /// Selects which of several matching customers is on the line.
    SelectCustomer,
    Hold,
    /// Takes the call off hold.
    Resume,
    Transfer,
    Consult,
    /// Dials a third party into a conference.
    AddParty,
    /// Completes an attended transfer.
    CompleteTransfer,
    /// Ends the consultation and returns to the caller.
    Reconnect,
    /// Merges the consultation into a three-way conference.
    Join,
    /// Captures DTMF digits from the customer that the agent does not hear.
    SecureDtmf,
    HangUp,
    /// Starts or pauses recording.
    Record,
    /// Extends wrap-up by a minute.
    ExtendWrapUp,
    EndWrapUp,
    /// Ends a pause, or cancels a pending one.
    Ready,
    SignIn,
    SignOut,
    Dial,
    /// Calls the last caller.
    Redial,
    Pause,
    Note,
    /// Searches the FAQ.
    Search,
    /// The customer accepted the offer in the screen pop.
    OfferAccepted,
    OfferDeclined,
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
    ScheduleCallback,
    /// Toggles whether submitting the outcome also closes the case.
    ToggleCloseCase,
    /// Enters the value of a missing customer field.
    FillField,
    SkipFields,
    /// Confirms that a stored customer field is still correct.
    Confirm,
    /// Adds the customer to the do-not-call list.
    AddToDnc,
    /// Expands or collapses the customer's records.
    Records,
    /// Dials the next campaign task.
    NextTask,
    /// Calls the customer of the selected case.
    CallBack,
    /// Advances the selected case to its next step.
    NextStep,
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
            Self::CaseNote
                | Self::CaseField
                | Self::ScheduleCallback
                | Self::LeadProduct
                | Self::LeadNote
                | Self::LeadNext
        )
    }

    /// True for a shortcut that is shown next to its subject instead of in the key bar.
    pub fn is_inline(self) -> bool {
        matches!(
            self,
            Self::OfferAccepted | Self::OfferDeclined | Self::Confirm | Self::FillField | Self::Records | Self::Note
        )
    }
}

#[derive(Debug)]
pub struct AgentKeyBinding {
    pub shortcut: char,
    pub label: Text,
    /// The stages in which it is available.
    stages: &'static [DeskStage],
    pub action: AgentKeyAction,
    /// The command that the desk must list as available; empty if none is required.
    command: &'static str,
}

macro_rules! keys {
    ($($shortcut:literal $label:ident $stages:ident $action:ident $command:literal;)*) => {
        &[$(AgentKeyBinding {
            shortcut: $shortcut,
            label: Text::$label,
            stages: $stages,
            action: AgentKeyAction::$action,
            command: $command,
        }),*]
    };
}

use DeskStage::{Consulting, Dialling, Held, Idle, NoPhone, Paused, Ringing, SignedOut, Talking, WrapUp};

const RINGING: &[DeskStage] = &[Ringing];
const TALKING: &[DeskStage] = &[Talking];
const HELD: &[DeskStage] = &[Held];
const CONSULTING: &[DeskStage] = &[Consulting];
const WITH_CALLER: &[DeskStage] = &[Talking, Held];
const CAN_HANG_UP: &[DeskStage] = &[Talking, Held, Dialling, Ringing];
const IN_CALL: &[DeskStage] = &[Talking, Held, Consulting];
const RINGING_OR_IN_CALL: &[DeskStage] = &[Ringing, Talking, Held, Consulting];
const WRAP_UP: &[DeskStage] = &[WrapUp];
const PAUSED: &[DeskStage] = &[Paused];
const SIGNED_OUT: &[DeskStage] = &[SignedOut];
const NO_CALL: &[DeskStage] = &[Idle, Paused, NoPhone];
/// The note line and its shortcut are shown during every call.
const ANY_CALL: &[DeskStage] = &[Ringing, Dialling, Talking, Held, Consulting, WrapUp];
const BETWEEN_CALLS: &[DeskStage] = &[Idle, Paused, NoPhone, WrapUp];
const SIGNED_IN: &[DeskStage] = &[Idle, Paused, NoPhone, Ringing, Dialling, Talking, Held, Consulting, WrapUp];
/// The customer is on the line, or has just been.
const WITH_CUSTOMER: &[DeskStage] = &[Talking, Held, Consulting, WrapUp];
const CAN_DIAL_NEXT: &[DeskStage] = &[Idle, WrapUp];
const ALWAYS: &[DeskStage] = &[SignedOut, Idle, Paused, NoPhone, Ringing, Dialling, Talking, Held, Consulting, WrapUp];

/// All bindings, in display order.
pub static KEYS: &[AgentKeyBinding] = keys![
    ' ' Answer RINGING Answer "answer";
    'd' Decline RINGING Decline "decline";
    'w' SelectCustomer RINGING_OR_IN_CALL SelectCustomer "";
    'h' Hold TALKING Hold "hold";
    'h' Resume HELD Resume "resume";
    't' Transfer WITH_CALLER Transfer "call_transfer";
    'a' Consult WITH_CALLER Consult "call_transfer";
    'c' AddParty TALKING AddParty "call_join";
    'd' SecureDtmf TALKING SecureDtmf "call_secret";
    't' CompleteTransfer CONSULTING CompleteTransfer "call_complete";
    'b' Reconnect CONSULTING Reconnect "call_reconnect";
    'c' Join CONSULTING Join "call_join";
    'x' HangUp CAN_HANG_UP HangUp "call_hangup";
    '*' Record TALKING Record "call_record";
    '+' ExtendWrapUp WRAP_UP ExtendWrapUp "wrap_up_more";
    'r' Done WRAP_UP EndWrapUp "wrap_up_done";
    'z' SkipFields WRAP_UP SkipFields "";
    'i' SignIn SIGNED_OUT SignIn "agent_sign_in";
    'r' Ready PAUSED Ready "agent_ready";
    'r' CancelPause IN_CALL Ready "agent_ready";
    'n' Note ANY_CALL Note "note";
    'y' OfferAccepted WITH_CUSTOMER OfferAccepted "offer";
    'u' OfferDeclined WITH_CUSTOMER OfferDeclined "offer";
    'j' Confirm WITH_CUSTOMER Confirm "confirm";
    'e' FillField WITH_CUSTOMER FillField "key_field";
    'v' Records ANY_CALL Records "";
    'i' Lead WITH_CUSTOMER Lead "lead";
    'k' NewCase WITH_CUSTOMER NewCase "end_talk";
    'l' ScheduleCallback WITH_CUSTOMER ScheduleCallback "end_talk";
    'c' AlsoCloseCase WRAP_UP ToggleCloseCase "end_talk";
    's' AddToDnc WITH_CUSTOMER AddToDnc "opt_out";
    'g' NextTask CAN_DIAL_NEXT NextTask "task_next";
    'b' CallBack NO_CALL CallBack "case_call";
    'k' CallLead NO_CALL CallLead "lead_call";
    's' NextStep NO_CALL NextStep "";
    'c' CloseCase NO_CALL CloseCase "";
    'n' Note NO_CALL CaseNote "";
    'd' Dial BETWEEN_CALLS Dial "call_dial";
    'l' Redial NO_CALL Redial "call_dial";
    'p' Pause SIGNED_IN Pause "agent_pause";
    'o' SignOut NO_CALL SignOut "agent_sign_out";
    '!' Help SIGNED_IN Help "help";
    'f' Search SIGNED_IN Search "";
    'v' AllCases NO_CALL AllCases "";
    'q' Quit ALWAYS Quit "";
];

pub fn available_keys(desk: &Desk) -> impl Iterator<Item = &'static AgentKeyBinding> {
    let stage = DeskStage::from_desk(desk);
    let is_available = move |command: &str| desk.available_commands.iter().any(|available| available == command);
    let is_applicable = move |key_action: AgentKeyAction| match key_action {
        AgentKeyAction::Redial => desk.last_caller.is_some(),
        AgentKeyAction::HangUp => {
            // A ringing inbound call is declined instead.
            let call = desk.call.as_ref();
            stage != Ringing || call.is_some_and(|call| call.direction == "out")
        }
        AgentKeyAction::SelectCustomer => {
            let screen_pop = desk.screen_pop.as_ref();
            screen_pop.is_some_and(|screen_pop| screen_pop.candidates.len() > 1)
        }
        AgentKeyAction::Records => {
            let screen_pop = desk.screen_pop.as_ref();
            screen_pop.is_some_and(|screen_pop| !screen_pop.records.is_empty())
        }
        AgentKeyAction::ScheduleCallback => {
            let draft = desk.draft.as_ref();
            desk.tasks.task.is_some() || draft.is_some_and(|draft| draft.case.is_some())
        }
        AgentKeyAction::SkipFields => !required_fields(desk).is_empty(),
        AgentKeyAction::ToggleCloseCase => existing_case(desk).is_some(),
        AgentKeyAction::CallBack | AgentKeyAction::CloseCase | AgentKeyAction::CaseNote => !desk.cases.is_empty(),
        AgentKeyAction::NextStep => desk.cases.iter().any(|case| case.step.is_some()),
        _ => true,
    };
    KEYS.iter().filter(move |key| {
        let is_allowed = key.command.is_empty() || is_available(key.command);
        key.stages.contains(&stage) && is_allowed && is_applicable(key.action)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortcuts_are_unique_within_a_stage() {
        for (index, binding) in KEYS.iter().enumerate() {
            for other in &KEYS[index + 1..] {
                let overlaps = binding.stages.iter().any(|stage| other.stages.contains(stage));
                assert!(!(overlaps && binding.shortcut == other.shortcut), "{binding:?} {other:?}");
            }
        }
    }
}
