//! Customer-related shortcuts, as opposed to call control: offers, missing fields, cases, and campaign and lead calls.

use strowger_api::{Action, Case, CaseRequest};

use super::super::i18n::Text;
use super::super::keys::AgentKeyAction;
use super::super::wrap_up::{self, FieldPrompt};
use super::lead::lead_summary;
use super::required_fields::SKIP_REASONS;
use super::{App, Effect, Mode, send_command};
use crate::error::Failure;

impl App {
    pub(super) fn run_customer_action(&mut self, key_action: AgentKeyAction, now: i64) -> Vec<Effect> {
        let call = self.call_id();
        let offer_result = |result: &str| Action::Offer { call: call.clone(), result: result.to_owned() };
        match key_action {
            AgentKeyAction::OfferAccepted => return send_command(offer_result("taken")),
            AgentKeyAction::OfferDeclined => return send_command(offer_result("declined")),
            // Start immediately if the site has only one secure DTMF capture, as most do.
            AgentKeyAction::SecureDtmf if self.desk.secure_captures.len() < 2 => {
                return send_command(Action::CallSecureDtmf { call, secret: None });
            }
            AgentKeyAction::NextTask => {
                return send_command(Action::TaskNext {
                    preview: false,
                    agent: self.desk.agent.clone(),
                    campaign: None,
                });
            }
            AgentKeyAction::CallBack => {
                let case = self.cases.selected(&self.desk);
                let case = case.map(|case| case.id.to_string());
                return case.map_or_else(Vec::new, |case| send_command(Action::CaseCall { case }));
            }
            AgentKeyAction::NextStep => {
                self.cases.begin_edit(&self.desk);
                let case = self.cases.selected(&self.desk);
                return self.edit_case(CaseRequest {
                    step: Some(String::new()),
                    // Sending the version prevents a double press from advancing the case by two steps.
                    version: case.map(|case| case.version),
                    ..CaseRequest::default()
                });
            }
            AgentKeyAction::AllCases => {
                if self.cases.all.take().is_none() {
                    return vec![Effect::FetchAllCases];
                }
                self.needs_refresh = true;
            }
            AgentKeyAction::Records => self.records_expanded = !self.records_expanded,
            AgentKeyAction::Lead => self.begin_lead(),
            AgentKeyAction::ToggleCloseCase => self.editor.toggle_close_case(&self.desk, now),
            AgentKeyAction::NewCase if self.editor.case.is_some() => self.mode = Mode::Case,
            AgentKeyAction::FillField => self.begin_answer(),
            AgentKeyAction::Confirm => {
                let screen_pop = self.desk.screen_pop.as_ref();
                let unconfirmed = screen_pop.and_then(|screen_pop| screen_pop.segmentation.unconfirmed.first());
                let field = unconfirmed.map(|field| field.name.clone());
                return field.map_or_else(Vec::new, |field| send_command(Action::Confirm { call, field }));
            }
            AgentKeyAction::CaseNote => {
                self.cases.begin_edit(&self.desk);
                self.mode = Mode::Typing(key_action, self.cases.note.clone());
            }
            AgentKeyAction::CloseCase => {
                self.cases.begin_edit(&self.desk);
                self.mode = Mode::Choice(key_action);
            }
            _ => self.mode = Mode::Choice(key_action),
        }
        Vec::new()
    }

    /// Prompts for the first missing field, or else the first unconfirmed one. An unsaved answer is kept.
    fn begin_answer(&mut self) {
        let segmentation = self.desk.screen_pop.as_ref().map(|screen_pop| &screen_pop.segmentation);
        let field =
            segmentation.and_then(|segmentation| segmentation.missing.first().or(segmentation.unconfirmed.first()));
        let Some(field) = field.cloned() else {
            return;
        };
        let has_choices = !field.choices.is_empty();
        let prompt = self.editor.prompt.as_ref();
        if prompt.is_none_or(|prompt| prompt.field.name != field.name) {
            self.editor.prompt = Some(FieldPrompt::for_field(field));
        }
        self.mode = match has_choices {
            true => Mode::Choice(AgentKeyAction::FillField),
            false => Mode::FieldAnswer,
        };
    }

    /// The option labels for a customer action.
    pub(super) fn customer_choices(&self, key_action: AgentKeyAction) -> Vec<String> {
        let localise = |text: Text| text.localise(self.language).to_owned();
        match key_action {
            AgentKeyAction::NewCase => {
                let choices = wrap_up::case_choices(&self.desk, self.language).into_iter();
                choices.map(|(name, _)| name).collect()
            }
            AgentKeyAction::ScheduleCallback => {
                let times = wrap_up::follow_up_times(&self.desk, &self.zone).into_iter();
                times.map(|(text, _)| localise(text)).collect()
            }
            AgentKeyAction::FillField => {
                let prompt = self.editor.prompt.as_ref();
                prompt.map_or_else(Vec::new, |prompt| prompt.field.choices.clone())
            }
            AgentKeyAction::CaseField => {
                let choices = self.case_choices().into_iter();
                choices.map(|(name, _)| name).collect()
            }
            AgentKeyAction::Lead => self.interest_levels(),
            AgentKeyAction::CallLead => self.desk.leads.iter().map(lead_summary).collect(),
            AgentKeyAction::LeadProduct => {
                let products = self.editor.products.iter();
                products.map(|product| product.name.clone()).collect()
            }
            AgentKeyAction::SecureDtmf => {
                let captures = self.desk.secure_captures.iter();
                captures.map(|capture| capture.title.clone()).collect()
            }
            AgentKeyAction::SkipFields => SKIP_REASONS.map(|(_, label)| localise(label)).into(),
            AgentKeyAction::AddToDnc => vec![localise(Text::ConfirmDnc)],
            AgentKeyAction::CloseCase => vec![localise(Text::ConfirmClose)],
            _ => Vec::new(),
        }
    }

    /// Applies the option at `index`; `None` if there is none.
    pub(super) fn select_customer_option(
        &mut self,
        key_action: AgentKeyAction,
        index: usize,
        now: i64,
    ) -> Option<Vec<Effect>> {
        let name = self.customer_choices(key_action).into_iter().nth(index)?;
        match key_action {
            AgentKeyAction::NewCase => {
                let choices = wrap_up::case_choices(&self.desk, self.language);
                let (_, case) = choices.into_iter().nth(index)?;
                self.editor.begin_case(case, now);
                self.mode = Mode::Case;
            }
            AgentKeyAction::ScheduleCallback => {
                let times = wrap_up::follow_up_times(&self.desk, &self.zone);
                let tomorrow = times[2].1.clone().unwrap_or_default();
                match times.into_iter().nth(index)?.1 {
                    Some(at) => self.editor.schedule_follow_up(&self.desk, at, now),
                    None => self.mode = Mode::Typing(key_action, tomorrow),
                }
            }
            AgentKeyAction::FillField => {
                let field = self.editor.prompt.take()?.field;
                self.editor.prompt = Some(FieldPrompt::new(field, name, now));
            }
            AgentKeyAction::Lead => return Some(self.save_lead_field(key_action, name)),
            AgentKeyAction::LeadProduct => {
                let product = self.editor.products.get(index)?.id.to_string();
                return Some(self.save_lead_field(key_action, product));
            }
            AgentKeyAction::CaseField => {
                let (_, text) = self.case_choices().into_iter().nth(index)?;
                self.write_case_field(text, now);
            }
            AgentKeyAction::CallLead => {
                let lead = self.desk.leads.get(index)?.id.clone();
                return Some(send_command(Action::LeadCall { lead }));
            }
            AgentKeyAction::SecureDtmf => {
                let call = self.desk.call.as_ref()?.id.to_string();
                let capture = Some(self.desk.secure_captures.get(index)?.name.clone());
                return Some(send_command(Action::CallSecureDtmf { call, secret: capture }));
            }
            AgentKeyAction::SkipFields => return Some(vec![self.skip_fields(index)?]),
            AgentKeyAction::AddToDnc => {
                let call = self.desk.call.as_ref()?.id.to_string();
                return Some(send_command(Action::OptOut { call }));
            }
            AgentKeyAction::CloseCase => {
                return Some(
                    self.edit_case(CaseRequest { state: Some("closed".to_owned()), ..CaseRequest::default() }),
                );
            }
            _ => return None,
        }
        Some(Vec::new())
    }

    /// Submits the text entered for a customer action.
    pub(super) fn submit_customer_input(&mut self, key_action: AgentKeyAction, text: String, now: i64) -> Vec<Effect> {
        match key_action {
            AgentKeyAction::ScheduleCallback => {
                self.editor.schedule_follow_up(&self.desk, text, now);
                return Vec::new();
            }
            AgentKeyAction::CaseField => {
                self.write_case_field(text, now);
                return Vec::new();
            }
            AgentKeyAction::LeadProduct => {
                return vec![Effect::SearchProducts(self.note.call.clone(), text)];
            }
            AgentKeyAction::LeadNote | AgentKeyAction::LeadNext => {
                return self.save_lead_field(key_action, text);
            }
            _ => {}
        }
        // Keep the note until the server has stored it.
        self.cases.note.clone_from(&text);
        self.edit_case(CaseRequest { note: Some(text), ..CaseRequest::default() })
    }

    pub(super) fn case_loaded(&mut self, result: Result<Case, Failure>, now: i64) {
        let case = match result {
            Ok(case) => case,
            Err(failure) => {
                return self.show_failure(&failure, now);
            }
        };
        let last = case.notes.last();
        if last.is_some_and(|last| last.text == self.cases.note) {
            self.cases.note.clear();
        }
        self.cases.update(case, &mut self.desk);
    }

    pub(super) fn save_customer_input(&mut self) -> Vec<Effect> {
        let unsaved = self.editor.flush().into_iter();
        unsaved.map(|action| Effect::SendCommands(vec![action])).collect()
    }

    /// Flushes unsaved input and quits.
    pub(super) fn quit(&mut self) -> Vec<Effect> {
        let mut unsaved = match self.send_note() {
            Some(Effect::SendCommands(note)) => note,
            _ => Vec::new(),
        };
        unsaved.extend(self.editor.flush());
        if unsaved.is_empty() { vec![Effect::Quit] } else { vec![Effect::SendCommands(unsaved), Effect::Quit] }
    }

    pub(super) fn select_case(&mut self, index: usize) -> Vec<Effect> {
        let id = self.cases.select(&self.desk, index);
        id.map(Effect::FetchCase).into_iter().collect()
    }

    /// Edits the case that was selected when editing began.
    fn edit_case(&self, request: CaseRequest) -> Vec<Effect> {
        let case = self.cases.editing.clone();
        let effect = case.map(|case| Effect::EditCase(case.into(), Box::new(request)));
        effect.into_iter().collect()
    }
}
