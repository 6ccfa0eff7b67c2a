//! Customer-related shortcuts, as opposed to call control: offers, missing fields, cases, and campaign and lead calls.

use strowger_api::{Action, Case, CaseRequest};

use super::super::keys::AgentKeyAction;
use super::super::talk::{self, FieldPrompt};
use super::super::words::Text;
use super::lead::lead_summary;
use super::required::SKIP_REASONS;
use super::{App, Effect, Mode, give};
use crate::error::Failure;

impl App {
    pub(super) fn act_for_customer(&mut self, act: AgentKeyAction, now: i64) -> Vec<Effect> {
        let call = self.call_id();
        let answered = |result: &str| Action::Offer { call: call.clone(), result: result.to_owned() };
        match act {
            AgentKeyAction::Taken => return give(answered("taken")),
            AgentKeyAction::Declined => return give(answered("declined")),
            // Most sites have only one capture, so there is nothing to select.
            AgentKeyAction::Secret if self.desk.secrets.len() < 2 => {
                return give(Action::CallSecret { call, secret: None });
            }
            AgentKeyAction::Next => {
                return give(Action::TaskNext { preview: false, agent: self.desk.agent.clone(), campaign: None });
            }
            AgentKeyAction::CallBack => {
                let case = self.cases.selected(&self.desk);
                let case = case.map(|case| case.id.to_string());
                return case.map_or_else(Vec::new, |case| give(Action::CaseCall { case }));
            }
            AgentKeyAction::Step => {
                self.cases.begin_edit(&self.desk);
                let case = self.cases.selected(&self.desk);
                return self.change_case(CaseRequest {
                    step: Some(String::new()),
                    // The version check stops a second press before the response from skipping a step.
                    version: case.map(|case| case.version),
                    ..CaseRequest::default()
                });
            }
            AgentKeyAction::AllCases => {
                if self.cases.all.take().is_none() {
                    return vec![Effect::AllCases];
                }
                self.is_due = true;
            }
            AgentKeyAction::Records => self.is_whole = !self.is_whole,
            AgentKeyAction::Lead => self.begin_lead(),
            AgentKeyAction::CloseToo => self.talk.toggle_close_case(&self.desk, now),
            AgentKeyAction::NewCase if self.talk.case.is_some() => self.mode = Mode::Case,
            AgentKeyAction::Fill => self.begin_answer(),
            AgentKeyAction::Confirm => {
                let card = self.desk.card.as_ref();
                let known = card.and_then(|card| card.standing.unconfirmed.first());
                let field = known.map(|field| field.name.clone());
                return field.map_or_else(Vec::new, |field| give(Action::Confirm { call, field }));
            }
            AgentKeyAction::CaseNote => {
                self.cases.begin_edit(&self.desk);
                self.mode = Mode::Typing(act, self.cases.note.clone());
            }
            AgentKeyAction::CloseCase => {
                self.cases.begin_edit(&self.desk);
                self.mode = Mode::Choice(act);
            }
            _ => self.mode = Mode::Choice(act),
        }
        Vec::new()
    }

    /// Prompts for the first missing field, or else the first unconfirmed one. An unsaved answer is kept.
    fn begin_answer(&mut self) {
        let standing = self.desk.card.as_ref().map(|card| &card.standing);
        let wanted = standing.and_then(|one| one.missing.first().or(one.unconfirmed.first()));
        let Some(wanted) = wanted.cloned() else {
            return;
        };
        let is_chosen = !wanted.choices.is_empty();
        let asked = self.talk.asked.as_ref();
        if asked.is_none_or(|asked| asked.field.name != wanted.name) {
            self.talk.asked = Some(FieldPrompt::for_field(wanted));
        }
        self.mode = match is_chosen {
            true => Mode::Choice(AgentKeyAction::Fill),
            false => Mode::Missing,
        };
    }

    /// The option labels for a customer action.
    pub(super) fn choices_for_customer(&self, act: AgentKeyAction) -> Vec<String> {
        let word = |text: Text| text.say(self.language).to_owned();
        match act {
            AgentKeyAction::NewCase => {
                let offered = talk::case_choices(&self.desk, self.language).into_iter();
                offered.map(|(name, _)| name).collect()
            }
            AgentKeyAction::CallAgain => {
                let times = talk::follow_up_times(&self.desk, &self.zone).into_iter();
                times.map(|(text, _)| word(text)).collect()
            }
            AgentKeyAction::Fill => {
                let asked = self.talk.asked.as_ref();
                asked.map_or_else(Vec::new, |asked| asked.field.choices.clone())
            }
            AgentKeyAction::CaseField => {
                let choices = self.case_choices().into_iter();
                choices.map(|(name, _)| name).collect()
            }
            AgentKeyAction::Lead => self.interest_levels(),
            AgentKeyAction::CallLead => self.desk.leads.iter().map(lead_summary).collect(),
            AgentKeyAction::LeadProduct => {
                let products = self.talk.products.iter();
                products.map(|one| one.name.clone()).collect()
            }
            AgentKeyAction::Secret => {
                let secrets = self.desk.secrets.iter();
                secrets.map(|one| one.title.clone()).collect()
            }
            AgentKeyAction::SkipFields => SKIP_REASONS.map(|(_, label)| word(label)).into(),
            AgentKeyAction::Never => vec![word(Text::NeverSure)],
            AgentKeyAction::CloseCase => vec![word(Text::CloseSure)],
            _ => Vec::new(),
        }
    }

    /// Applies the option at `index`; `None` if there is none.
    pub(super) fn pick_for_customer(&mut self, act: AgentKeyAction, place: usize, now: i64) -> Option<Vec<Effect>> {
        let name = self.choices_for_customer(act).into_iter().nth(place)?;
        match act {
            AgentKeyAction::NewCase => {
                let offered = talk::case_choices(&self.desk, self.language);
                let (_, case) = offered.into_iter().nth(place)?;
                self.talk.begin_case(case, now);
                self.mode = Mode::Case;
            }
            AgentKeyAction::CallAgain => {
                let times = talk::follow_up_times(&self.desk, &self.zone);
                let tomorrow = times[2].1.clone().unwrap_or_default();
                match times.into_iter().nth(place)?.1 {
                    Some(at) => self.talk.schedule_follow_up(&self.desk, at, now),
                    None => self.mode = Mode::Typing(act, tomorrow),
                }
            }
            AgentKeyAction::Fill => {
                let field = self.talk.asked.take()?.field;
                self.talk.asked = Some(FieldPrompt::new(field, name, now));
            }
            AgentKeyAction::Lead => return Some(self.write_lead(act, name)),
            AgentKeyAction::LeadProduct => {
                let product = self.talk.products.get(place)?.id.to_string();
                return Some(self.write_lead(act, product));
            }
            AgentKeyAction::CaseField => {
                let (_, text) = self.case_choices().into_iter().nth(place)?;
                self.write_case_field(text, now);
            }
            AgentKeyAction::CallLead => {
                let lead = self.desk.leads.get(place)?.id.clone();
                return Some(give(Action::LeadCall { lead }));
            }
            AgentKeyAction::Secret => {
                let call = self.desk.call.as_ref()?.id.to_string();
                let secret = Some(self.desk.secrets.get(place)?.name.clone());
                return Some(give(Action::CallSecret { call, secret }));
            }
            AgentKeyAction::SkipFields => return Some(vec![self.skip_fields(place)?]),
            AgentKeyAction::Never => {
                let call = self.desk.call.as_ref()?.id.to_string();
                return Some(give(Action::OptOut { call }));
            }
            AgentKeyAction::CloseCase => {
                return Some(
                    self.change_case(CaseRequest { state: Some("closed".to_owned()), ..CaseRequest::default() }),
                );
            }
            _ => return None,
        }
        Some(Vec::new())
    }

    /// Submits the text entered for a customer action.
    pub(super) fn typed_for_customer(&mut self, act: AgentKeyAction, text: String, now: i64) -> Vec<Effect> {
        match act {
            AgentKeyAction::CallAgain => {
                self.talk.schedule_follow_up(&self.desk, text, now);
                return Vec::new();
            }
            AgentKeyAction::CaseField => {
                self.write_case_field(text, now);
                return Vec::new();
            }
            AgentKeyAction::LeadProduct => {
                return vec![Effect::Products(self.note.call.clone(), text)];
            }
            AgentKeyAction::LeadNote | AgentKeyAction::LeadNext => {
                return self.write_lead(act, text);
            }
            _ => {}
        }
        // Kept until the server has stored it.
        self.cases.note.clone_from(&text);
        self.change_case(CaseRequest { note: Some(text), ..CaseRequest::default() })
    }

    pub(super) fn case_loaded(&mut self, read: Result<Case, Failure>, now: i64) {
        let case = match read {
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
        let rest = self.talk.flush().into_iter();
        rest.map(|action| Effect::Give(vec![action])).collect()
    }

    /// Flushes unsaved input and quits.
    pub(super) fn quit(&mut self) -> Vec<Effect> {
        let mut last = match self.send_note() {
            Some(Effect::Give(note)) => note,
            _ => Vec::new(),
        };
        last.extend(self.talk.flush());
        if last.is_empty() { vec![Effect::Quit] } else { vec![Effect::Give(last), Effect::Quit] }
    }

    pub(super) fn pick_case(&mut self, place: usize) -> Vec<Effect> {
        let id = self.cases.select(&self.desk, place);
        id.map(Effect::Open).into_iter().collect()
    }

    /// Edits the case that was selected when editing began.
    fn change_case(&self, wish: CaseRequest) -> Vec<Effect> {
        let case = self.cases.meant.clone();
        let change = case.map(|case| Effect::Change(case.into(), Box::new(wish)));
        change.into_iter().collect()
    }
}
