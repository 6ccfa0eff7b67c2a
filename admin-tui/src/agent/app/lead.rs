//! Lead capture during a call: interest level, product search, note, and follow-up date. Each is saved immediately, and
//! Esc skips the rest. Also shows FAQ search results and reports the top result as viewed.

use strowger_api::{Action, DeskProduct, DueLead, Faq};

use super::super::i18n::Text;
use super::super::keys::AgentKeyAction;
use super::{App, Effect, Mode, send_command};
use crate::error::Failure;

/// The command that saves one field of a lead.
fn lead_action(call: String, key_action: AgentKeyAction, text: String) -> Action {
    let value_for = |field: AgentKeyAction| (key_action == field).then(|| text.clone());
    Action::Lead {
        call,
        interest: value_for(AgentKeyAction::Lead),
        product: value_for(AgentKeyAction::LeadProduct),
        note: value_for(AgentKeyAction::LeadNote),
        next: value_for(AgentKeyAction::LeadNext),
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
        let needs_interest = !self.interest_levels().is_empty();
        self.mode = match needs_interest {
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
    pub(super) fn save_lead_field(&mut self, key_action: AgentKeyAction, text: String) -> Vec<Effect> {
        self.advance_lead(key_action);
        send_command(lead_action(self.note.call.clone(), key_action, text))
    }

    /// Moves to the lead field after `completed`, prefilled with its saved value.
    fn advance_lead(&mut self, completed: AgentKeyAction) {
        let lead = self.desk.call.as_ref().and_then(|call| call.lead.as_ref());
        let (next, text) = match completed {
            AgentKeyAction::Lead => (AgentKeyAction::LeadProduct, None),
            AgentKeyAction::LeadProduct => (AgentKeyAction::LeadNote, lead.and_then(|lead| lead.note.clone())),
            AgentKeyAction::LeadNote => (AgentKeyAction::LeadNext, lead.and_then(|lead| lead.next.clone())),
            _ => return,
        };
        self.mode = Mode::Typing(next, text.unwrap_or_default());
    }

    /// Handles Enter on empty input, which skips a lead's product or note, or a case field.
    pub(super) fn submit_empty(&mut self, key_action: AgentKeyAction, now: i64) -> Vec<Effect> {
        match key_action {
            AgentKeyAction::CaseField => self.write_case_field(String::new(), now),
            AgentKeyAction::LeadProduct | AgentKeyAction::LeadNote => self.advance_lead(key_action),
            _ => {}
        }
        Vec::new()
    }

    pub(super) fn products_loaded(
        &mut self,
        (call, query): (String, String),
        results: Result<Vec<DeskProduct>, Failure>,
        now: i64,
    ) -> Vec<Effect> {
        // Ignores the results if the agent has moved on or the call has changed.
        let is_stale = self.desk.call.is_none() || call != self.note.call;
        if self.mode != Mode::Normal || is_stale {
            return Vec::new();
        }
        let reason = match results {
            Ok(results) => match results.as_slice() {
                [only] => return self.save_lead_field(AgentKeyAction::LeadProduct, only.id.clone()),
                [] => self.localise(Text::NoResults).to_owned(),
                _ => {
                    self.editor.products = results;
                    self.mode = Mode::Choice(AgentKeyAction::LeadProduct);
                    return Vec::new();
                }
            },
            Err(failure) => failure.summary(),
        };
        self.show_notice(reason, true, now);
        self.mode = Mode::Typing(AgentKeyAction::LeadProduct, query);
        Vec::new()
    }

    /// Ends lead capture because the call has changed or the phone rings. A partly typed note is saved as is.
    pub(super) fn interrupt_lead(&mut self, now: i64) {
        if let Mode::Typing(AgentKeyAction::LeadNote, text) = &self.mode {
            let lead = lead_action(self.note.call.clone(), AgentKeyAction::LeadNote, text.clone());
            self.retries.push((now, lead));
        }
        if let Mode::Typing(key_action, _) | Mode::Choice(key_action) = &self.mode
            && matches!(
                key_action,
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
    pub(super) fn lead_failed(&mut self, actions: &[Action], is_unreachable: bool, retry_at: i64) {
        let [lead @ Action::Lead { note, next, .. }] = actions else {
            return;
        };
        let can_reopen = match &self.mode {
            Mode::Normal => true,
            Mode::Typing(AgentKeyAction::LeadNext, typed) => typed.is_empty(),
            _ => false,
        };
        let typed = match (note, next) {
            (Some(note), _) => Some((AgentKeyAction::LeadNote, note)),
            (None, Some(next)) => Some((AgentKeyAction::LeadNext, next)),
            (None, None) => None,
        };
        match typed {
            _ if is_unreachable => self.retries.push((retry_at, lead.clone())),
            Some((key_action, text)) if can_reopen => self.mode = Mode::Typing(key_action, text.clone()),
            _ => {}
        }
    }

    /// Shows FAQ results. The best match is shown in full, and counts as viewed.
    pub(super) fn faq_loaded(&mut self, results: Result<Vec<Faq>, Failure>, now: i64) -> Vec<Effect> {
        let results = match results {
            Ok(results) => results,
            Err(failure) => {
                self.show_failure(&failure, now);
                return Vec::new();
            }
        };
        let best = results.first().map(|best| best.question.clone());
        self.faq_results = Some(results);
        let viewed = best.map(|question| Effect::SendCommands(vec![Action::FaqOpened { question }]));
        viewed.into_iter().collect()
    }
}
