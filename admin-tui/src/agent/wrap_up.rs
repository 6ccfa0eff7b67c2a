//! Wrap-up data other than the note: the case, the follow-up call, and the value entered for a missing customer field.
//! All of it is autosaved while typing, and kept locally until the server has stored it.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use strowger_api::{Action, Case, CaseRequest, Desk, DeskDraft, DeskProduct, MissingField, NextCall};

use super::i18n::{Language, Text};
use crate::text;

/// Text is autosaved after this pause in typing.
const DEBOUNCE_MS: i64 = 700;
/// The delay before a failed save is retried.
const RETRY_DELAY_MS: i64 = 3_000;
/// Maximum text length in bytes, slightly below the server's limit.
const TEXT_BYTES_MAX: usize = 250;
const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

/// The prompt for a missing or unconfirmed field, and the answer so far.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FieldPrompt {
    pub field: MissingField,
    pub text: String,
    due: Option<i64>,
    is_saved: bool,
}

impl FieldPrompt {
    /// A prompt prefilled with the field's current value. Nothing is saved until the agent types.
    pub fn for_field(field: MissingField) -> Self {
        Self { text: field.value.clone().unwrap_or_default(), field, ..Self::default() }
    }

    pub fn new(field: MissingField, text: String, now: i64) -> Self {
        Self { due: (!text.is_empty()).then_some(now), is_saved: false, field, text }
    }
}

#[derive(Debug, Default)]
pub struct WrapUpEditor {
    call: String,
    /// The case to open or update when wrap-up is submitted.
    pub case: Option<CaseRequest>,
    pub next: Option<NextCall>,
    /// The field prompt that the agent is answering.
    pub prompt: Option<FieldPrompt>,
    /// The index of the case field that is being filled in.
    pub field_index: usize,
    /// The product search results to select from for the lead.
    pub products: Vec<DeskProduct>,
    /// When to autosave the case and follow-up call; `None` once sent.
    due: Option<i64>,
    /// When the server acknowledged the last save; `i64::MAX` until it has. A desk response requested before that time
    /// may contain an outdated draft.
    acked_at: i64,
}

impl WrapUpEditor {
    /// Adopts the server's draft for the desk's call, unless the local one is newer. If the call has changed, returns
    /// the commands that save the previous call's data. `requested_at` is when the desk was requested.
    pub fn sync_from(&mut self, desk: &Desk, is_typing: bool, requested_at: i64) -> Vec<Action> {
        let call = desk.call.as_ref().map(|call| call.id.as_str());
        let call = call.unwrap_or_default();
        let mut unsaved = Vec::new();
        // Moves on to the next prompt once this one is saved and closed.
        self.prompt.take_if(|prompt| prompt.is_saved && !is_typing);
        if call != self.call {
            unsaved = self.flush();
            *self = Self { call: call.to_owned(), ..Self::default() };
        } else if is_typing || self.due.is_some() || requested_at < self.acked_at {
            return unsaved;
        }
        let draft = desk.draft.as_ref().filter(|draft| draft.call == call);
        self.case = draft.and_then(|draft| draft.case.clone());
        self.next = draft.and_then(|draft| draft.next.clone());
        unsaved
    }

    /// The commands that save all changes whose debounce has elapsed.
    pub fn autosave(&mut self, now: i64) -> Vec<Action> {
        let is_due = |due: &mut i64| *due <= now;
        let draft = self.due.take_if(is_due).map(|_| self.draft());
        if draft.is_some() {
            self.acked_at = i64::MAX;
        }
        let answer = self.prompt.as_mut().and_then(|prompt| {
            prompt.due.take_if(is_due)?;
            Some(Action::KeyField {
                call: self.call.clone(),
                field: prompt.field.name.clone(),
                value: prompt.text.clone(),
            })
        });
        draft.into_iter().chain(answer).collect()
    }

    /// The commands that save everything now.
    pub fn flush(&mut self) -> Vec<Action> {
        self.autosave(i64::MAX)
    }

    /// The command that saves the case and follow-up call as a draft.
    fn draft(&self) -> Action {
        Action::SubmitWrapUp {
            call: self.call.clone(),
            outcome: None,
            note: None,
            offer: None,
            case: self.case.clone().map(Box::new),
            next: self.next.clone().map(Box::new),
            done: None,
            draft: Some(true),
        }
    }

    pub fn apply_to(&self, desk: &mut Desk) {
        let has_draft = self.case.is_some() || self.next.is_some();
        desk.draft = has_draft.then(|| DeskDraft {
            call: self.call.as_str().into(),
            case: self.case.clone(),
            next: self.next.clone(),
        });
    }

    /// The commands that submit the wrap-up. The data is kept locally until the server accepts it.
    pub fn submit(&mut self, outcome: Option<String>, note: Option<String>) -> Vec<Action> {
        // The server may still have a draft case that was just discarded, and would open it on submit.
        let is_discarded = self.case.is_none() && self.next.is_none() && self.acked_at == i64::MAX;
        let draft = is_discarded.then(|| self.draft());
        (self.due, self.acked_at) = (None, i64::MAX);
        let submit = Action::SubmitWrapUp {
            call: self.call.clone(),
            outcome,
            note,
            offer: None,
            case: self.case.clone().map(Box::new),
            next: self.next.clone().map(Box::new),
            done: Some(true),
            draft: None,
        };
        draft.into_iter().chain([submit]).collect()
    }

    /// Handles a command's result, and schedules a retry if needed. `is_unreachable` means that no node responded.
    pub fn on_response(&mut self, action: &Action, is_accepted: bool, is_unreachable: bool, now: i64) {
        let retry_at = (!is_accepted && is_unreachable).then_some(now + RETRY_DELAY_MS);
        match action {
            Action::SubmitWrapUp { call, draft, .. } if *call == self.call => {
                // Rejected text is kept locally, so that it can be corrected.
                self.acked_at = if is_accepted { now } else { i64::MAX };
                let has_draft = self.case.is_some() || self.next.is_some();
                // If the submit failed, the data is saved as a draft instead.
                let submit_failed = !is_accepted && has_draft && *draft != Some(true);
                self.due = self.due.or(retry_at).or(submit_failed.then_some(now));
            }
            Action::KeyField { call, field, value } if *call == self.call => {
                if let Some(prompt) = &mut self.prompt {
                    let is_same = prompt.field.name == *field && prompt.text == *value;
                    prompt.due = prompt.due.or(retry_at.filter(|_| is_same));
                    prompt.is_saved = is_accepted && is_same;
                }
            }
            _ => {}
        }
    }

    /// The subject of a new case, or the note on an existing one.
    pub fn case_text(&self) -> &str {
        let case = self.case.as_ref();
        let text = case.and_then(|case| match case.case {
            Some(_) => case.note.as_deref(),
            None => case.subject.as_deref(),
        });
        text.unwrap_or_default()
    }

    pub fn edit_case_text(&mut self, edit: impl FnOnce(&mut String), now: i64) {
        let Some(case) = &mut self.case else {
            return;
        };
        let text = match case.case {
            Some(_) => &mut case.note,
            None => &mut case.subject,
        };
        edit(text.get_or_insert_default());
        self.due = Some(now + DEBOUNCE_MS);
    }

    /// Sets a case field. Empty text removes it.
    pub fn set_case_field(&mut self, name: String, text: String, now: i64) {
        let Some(case) = &mut self.case else {
            return;
        };
        match text.is_empty() {
            true => case.fields.remove(&name),
            false => case.fields.insert(name, Some(text)),
        };
        self.due = Some(now + DEBOUNCE_MS);
    }

    pub fn edit_answer(&mut self, edit: impl FnOnce(&mut String), now: i64) {
        if let Some(prompt) = &mut self.prompt {
            edit(&mut prompt.text);
            (prompt.due, prompt.is_saved) = (Some(now + DEBOUNCE_MS), false);
        }
    }

    pub fn defer_answer(&mut self, now: i64) {
        if let Some(prompt) = &mut self.prompt {
            prompt.due = prompt.due.map(|_| now + DEBOUNCE_MS);
        }
    }

    pub fn begin_case(&mut self, case: CaseRequest, now: i64) {
        self.case = Some(case);
        self.due = Some(now + DEBOUNCE_MS);
    }

    pub fn discard_case(&mut self, now: i64) {
        self.case = None;
        self.due = Some(now);
    }

    /// Schedules a follow-up call for the campaign task, or else for the case.
    pub fn schedule_follow_up(&mut self, desk: &Desk, at: String, now: i64) {
        if desk.tasks.task.is_some() {
            let next = self.next.take().unwrap_or_default();
            self.next = Some(NextCall { at, ..next });
        } else if let Some(case) = &mut self.case {
            case.call_back = Some(at);
        }
        self.due = Some(now);
    }

    /// Toggles whether submitting the outcome also closes the call's case.
    pub fn toggle_close_case(&mut self, desk: &Desk, now: i64) {
        let existing = match &self.case {
            Some(case) => case.case.clone(),
            None => existing_case(desk),
        };
        let Some(id) = existing else {
            return;
        };
        let case = self.case.get_or_insert_default();
        case.case = Some(id);
        case.state = match case.state {
            Some(_) => None,
            None => Some("closed".to_owned()),
        };
        self.due = Some(now);
    }

    /// True if submitting the outcome also closes the case.
    pub fn closes_case(&self) -> bool {
        let case = self.case.as_ref();
        case.is_some_and(|case| case.state.as_deref() == Some("closed"))
    }
}

pub fn push_char(text: &mut String, c: char) {
    if !c.is_control() && text.len() + c.len_utf8() <= TEXT_BYTES_MAX {
        text.push(c);
    }
}

pub fn pop_char(text: &mut String) {
    text.pop();
}

pub fn case_label(case: &Case) -> String {
    let parts = [case.title.as_str(), case.subject.as_str()];
    let parts: Vec<&str> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    parts.join(": ")
}

/// The customer's open cases, with those linked to the call first.
pub fn open_cases(desk: &Desk) -> Vec<&Case> {
    let call_cases = desk.call.iter().flat_map(|call| &call.cases);
    let customer_cases = desk.screen_pop.iter().flat_map(|screen_pop| &screen_pop.cases);
    let mut cases: Vec<&Case> = Vec::new();
    for case in call_cases.chain(customer_cases) {
        if cases.iter().all(|listed| listed.id != case.id) {
            cases.push(case);
        }
    }
    cases
}

/// The call's existing case, which the outcome can close.
pub fn existing_case(desk: &Desk) -> Option<String> {
    let draft = desk.draft.as_ref().and_then(|draft| draft.case.as_ref());
    if let Some(draft) = draft {
        return draft.case.clone();
    }
    let task_case = desk.tasks.task.as_ref().and_then(|task| task.case.clone());
    let task_case = task_case.map(String::from);
    task_case.or_else(|| Some(desk.call.as_ref()?.cases.first()?.id.to_string()))
}

/// The case options: a new case of each type, then the open cases.
pub fn case_choices(desk: &Desk, language: Language) -> Vec<(String, CaseRequest)> {
    let new = Text::New.localise(language);
    let kinds = desk.case_kinds.iter().map(|kind| {
        let request = CaseRequest { kind: Some(kind.name.clone()), ..CaseRequest::default() };
        (format!("{new} {}", kind.title), request)
    });
    let open = open_cases(desk).into_iter().map(|case| {
        let request = CaseRequest { case: Some(case.id.to_string()), ..CaseRequest::default() };
        (case_label(case), request)
    });
    kinds.chain(open).collect()
}

/// Preset follow-up times in the API's format. The last option is entered manually.
pub fn follow_up_times(desk: &Desk, zone: &TimeZone) -> [(Text, Option<String>); 5] {
    let now = text::parse_timestamp_ms(&desk.at).unwrap_or_default();
    let at = |ms: i64| Timestamp::from_millisecond(now + ms).unwrap_or_default();
    let morning = |ms: i64| {
        let day = at(ms).to_zoned_datetime(zone.clone());
        Some(day.strftime("%Y-%m-%d 09:00").to_string())
    };
    [
        (Text::InOneHour, Some(at(HOUR_MS).to_string())),
        (Text::InThreeHours, Some(at(3 * HOUR_MS).to_string())),
        (Text::Tomorrow, morning(DAY_MS)),
        (Text::InAWeek, morning(7 * DAY_MS)),
        (Text::OtherTime, None),
    ]
}
