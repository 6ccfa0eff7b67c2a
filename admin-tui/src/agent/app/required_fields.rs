//! Required customer fields at wrap-up: asking for them, and skipping them with a reason.

use strowger_api::{Action, FieldSkipRequest, MissingField};

use super::super::desk_stage::{DeskStage, required_fields};
use super::super::i18n::Text;
use super::{App, Effect, Mode};

/// The API's skip reasons, with their labels.
pub(super) const SKIP_REASONS: [(&str, Text); 4] = [
    ("refused", Text::SkipRefused),
    ("unknown", Text::SkipUnknown),
    ("disconnected", Text::SkipDisconnected),
    ("not_applicable", Text::SkipNotApplicable),
];

impl App {
    /// Moves the first required field to the front of the screen pop's questions.
    pub(super) fn prompt_for_required_field(&mut self) {
        let required = required_fields(&self.desk).iter().find(|field| field.editable).cloned();
        if DeskStage::from_desk(&self.desk) == DeskStage::WrapUp
            && let Some(required) = required
            && let Some(screen_pop) = &mut self.desk.screen_pop
        {
            let missing = &mut screen_pop.segmentation.missing;
            let field = match missing.iter().position(|field| field.name == required.name) {
                Some(index) => missing.remove(index),
                None => MissingField {
                    name: required.name,
                    title: required.title,
                    choices: required.choices,
                    ..MissingField::default()
                },
            };
            missing.insert(0, field);
            self.desk.available_commands.push("key_field".to_owned());
        }
    }

    /// Postpones autosave while a required field is being typed, because saving a partial value would end wrap-up.
    pub(super) fn defer_required_answer(&mut self, now: i64) {
        if self.mode == Mode::FieldAnswer && !required_fields(&self.desk).is_empty() {
            self.editor.defer_answer(now);
        }
    }

    /// Submits an outcome. It ends wrap-up only if no required fields are missing, because the server would otherwise
    /// reject the whole request.
    pub(super) fn submit_outcome(&mut self, outcome: String, note: Option<String>) -> Effect {
        let mut actions = self.editor.submit(Some(outcome), note);
        if let Some(Action::SubmitWrapUp { done, .. }) = actions.last_mut() {
            *done = Some(required_fields(&self.desk).is_empty());
        }
        Effect::SendCommands(actions)
    }

    pub(super) fn skip_fields(&self, index: usize) -> Option<Effect> {
        let request = FieldSkipRequest {
            reason: SKIP_REASONS.get(index)?.0.to_owned(),
            call: Some(self.desk.wrap_up.as_ref()?.call.to_string()),
        };
        Some(Effect::SkipFields(self.desk.agent.clone(), request))
    }
}
