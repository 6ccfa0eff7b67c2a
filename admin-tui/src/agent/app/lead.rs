//! Lead capture during a call: interest level, product search, note, and follow-up date. Each is saved immediately, and
//! Esc skips the rest. Also handles FAQ results, whose views are counted.

use strowger_api::{Action, DeskProduct, DueLead, Faq};

use super::super::keys::AgentKeyAction;
use super::super::words::Text;
use super::{App, Effect, Mode, give};
use crate::error::Failure;

/// The command that saves one field of a lead.
fn part(call: String, act: AgentKeyAction, text: String) -> Action {
    let own = |part: AgentKeyAction| (act == part).then(|| text.clone());
    Action::Lead {
        call,
        interest: own(AgentKeyAction::Lead),
        product: own(AgentKeyAction::LeadProduct),
        note: own(AgentKeyAction::LeadNote),
        next: own(AgentKeyAction::LeadNext),
        owner: None,
    }
}

pub fn lead_summary(lead: &DueLead) -> String {
    let parts = [&lead.name, &lead.interest, &lead.product, &lead.note];
    let parts: Vec<&str> = parts.into_iter().flatten().map(String::as_str).collect();
    parts.join("   ")
}

impl App {
    /// Starts or resumes lead capture.
    pub(super) fn begin_lead(&mut self) {
        let is_asked = !self.interest_levels().is_empty();
        self.mode = match is_asked {
            true => Mode::Choice(AgentKeyAction::Lead),
            false => Mode::Typing(AgentKeyAction::LeadProduct, String::new()),
        };
    }

    /// The selectable interest levels; empty once one is set.
    pub(super) fn interest_levels(&self) -> Vec<String> {
        let lead = self.desk.call.as_ref().and_then(|call| call.lead.as_ref());
        let lead = lead.filter(|lead| lead.interest.is_none());
        lead.map_or_else(Vec::new, |lead| lead.interests.clone())
    }

    /// Saves a lead field. The call may have ended by now.
    pub(super) fn write_lead(&mut self, act: AgentKeyAction, text: String) -> Vec<Effect> {
        self.advance_lead(act);
        give(part(self.note.call.clone(), act, text))
    }

    /// Moves to the lead field after `completed`, prefilled with its saved value.
    fn advance_lead(&mut self, done: AgentKeyAction) {
        let lead = self.desk.call.as_ref().and_then(|call| call.lead.as_ref());
        let (next, text) = match done {
            AgentKeyAction::Lead => (AgentKeyAction::LeadProduct, None),
            AgentKeyAction::LeadProduct => (AgentKeyAction::LeadNote, lead.and_then(|lead| lead.note.clone())),
            AgentKeyAction::LeadNote => (AgentKeyAction::LeadNext, lead.and_then(|lead| lead.next.clone())),
            _ => return,
        };
        self.mode = Mode::Typing(next, text.unwrap_or_default());
    }

    /// Handles Enter on empty input, which skips a lead's product or note, or a case field.
    pub(super) fn submit_empty(&mut self, act: AgentKeyAction, now: i64) -> Vec<Effect> {
        match act {
            AgentKeyAction::CaseField => self.write_case_field(String::new(), now),
            AgentKeyAction::LeadProduct | AgentKeyAction::LeadNote => self.advance_lead(act),
            _ => {}
        }
        Vec::new()
    }

    pub(super) fn products_loaded(
        &mut self,
        (call, words): (String, String),
        found: Result<Vec<DeskProduct>, Failure>,
        now: i64,
    ) -> Vec<Effect> {
        // Ignores the results if the agent has moved on or the call has changed.
        let is_over = self.desk.call.is_none() || call != self.note.call;
        if self.mode != Mode::Keys || is_over {
            return Vec::new();
        }
        let why = match found {
            Ok(found) => match found.as_slice() {
                [only] => return self.write_lead(AgentKeyAction::LeadProduct, only.id.clone()),
                [] => self.say(Text::NothingFound).to_owned(),
                _ => {
                    self.talk.products = found;
                    self.mode = Mode::Choice(AgentKeyAction::LeadProduct);
                    return Vec::new();
                }
            },
            Err(failure) => failure.summary(),
        };
        self.tell(why, true, now);
        self.mode = Mode::Typing(AgentKeyAction::LeadProduct, words);
        Vec::new()
    }

    /// Ends lead capture because the call has changed or the phone rings. A partly typed note is saved as is.
    pub(super) fn leave_lead(&mut self, now: i64) {
        if let Mode::Typing(AgentKeyAction::LeadNote, text) = &self.mode {
            let lead = part(self.note.call.clone(), AgentKeyAction::LeadNote, text.clone());
            self.late.push((now, lead));
        }
        if let Mode::Typing(act, _) | Mode::Choice(act) = &self.mode
            && matches!(
                act,
                AgentKeyAction::Lead
                    | AgentKeyAction::LeadProduct
                    | AgentKeyAction::LeadNote
                    | AgentKeyAction::LeadNext
            )
        {
            self.cancel_input();
        }
    }

    /// Handles a failed lead command: retries it if no node responded, or reopens a rejected note or date for
    /// correction.
    pub(super) fn lead_failed(&mut self, actions: &[Action], is_silence: bool, again: i64) {
        let [lead @ Action::Lead { note, next, .. }] = actions else {
            return;
        };
        let is_free = match &self.mode {
            Mode::Keys => true,
            Mode::Typing(AgentKeyAction::LeadNext, typed) => typed.is_empty(),
            _ => false,
        };
        let typed = match (note, next) {
            (Some(note), _) => Some((AgentKeyAction::LeadNote, note)),
            (None, Some(next)) => Some((AgentKeyAction::LeadNext, next)),
            (None, None) => None,
        };
        match typed {
            _ if is_silence => self.late.push((again, lead.clone())),
            Some((act, text)) if is_free => self.mode = Mode::Typing(act, text.clone()),
            _ => {}
        }
    }

    /// Shows FAQ results. The best match is shown in full, and counts as viewed.
    pub(super) fn faq_loaded(&mut self, found: Result<Vec<Faq>, Failure>, now: i64) -> Vec<Effect> {
        let found = match found {
            Ok(found) => found,
            Err(failure) => {
                self.show_failure(&failure, now);
                return Vec::new();
            }
        };
        let best = found.first().map(|best| best.question.clone());
        self.found = Some(found);
        let read = best.map(|question| Effect::Give(vec![Action::FaqOpened { question }]));
        read.into_iter().collect()
    }
}
