//! Recording scores, reviews and links.

use crossterm::event::KeyCode;
use serde_json::json;
use strowger_api::ops;

use super::{Plan, UserAction, WriteRequest};
use crate::console::app::{App, Effect, Mode};
use crate::console::i18n::english;
use crate::console::prompt::{InputPrompt, PromptPurpose};
use crate::console::target::{Target, TargetKind};
use crate::console::views::target_name;
use crate::error::Failure;

impl App {
    /// Prompts for a score for a finished call's recording.
    pub(super) fn plan_rating_prompt(&self, call: &Target) -> Plan {
        let format = self.formatter("call", call);
        let text = format("score {call}: 1 to 5, then a comment");
        let purpose = PromptPurpose::Score(call.id.clone());
        Plan::Prompt(InputPrompt::free_text(text, purpose))
    }

    /// Adds a finished call to the review list.
    pub(super) fn plan_review(&self, call: &Target) -> Plan {
        let format = self.formatter("call", call);
        let request = WriteRequest::send(ops::review_add(), json!({ "contact": call.id }));
        Plan::Run(UserAction::new(&format("add {call} to the review list"), request, None))
    }

    /// Handles the result of creating a link. It is always copied to the clipboard, since the user may have moved on.
    pub(in crate::console) fn on_link_created(&mut self, result: Result<String, Failure>) -> Vec<Effect> {
        match result {
            Ok(link) => {
                if self.mode == Mode::Browse {
                    self.mode = Mode::Link(link.clone());
                }
                vec![Effect::Copy(link)]
            }
            Err(failure) => {
                self.show_error(failure.summary());
                Vec::new()
            }
        }
    }

    /// Handles a key while a link is shown. It stays on the screen until the user leaves it, since a browser may
    /// fail to open.
    pub(in crate::console) fn handle_link_key(&mut self, code: KeyCode) -> Vec<Effect> {
        if let Mode::Link(link) = &self.mode
            && code == KeyCode::Enter
            && self.has_browser
        {
            return vec![Effect::Browse(link.clone())];
        }
        if matches!(code, KeyCode::Enter | KeyCode::Esc | KeyCode::Char('q')) {
            self.mode = Mode::Browse;
        }
        Vec::new()
    }

    /// Plans a rating from an answer that consists of a score and an optional comment.
    pub(super) fn plan_rating(&self, call: &str, answer: &str) -> Plan {
        let translations = self.translations();
        let mut chars = answer.trim().chars();
        let score = chars.next().and_then(|c| c.to_digit(10));
        let comment = chars.as_str();
        let is_multi_digit = comment.starts_with(|c: char| c.is_ascii_digit());
        let score = score.filter(|score| (1..=5).contains(score) && !is_multi_digit);
        let Some(score) = score else {
            return self.refuse(english("start with a score from 1 to 5"));
        };
        let name = target_name(&self.model, &Target::new(TargetKind::Cdr, call));
        let description = translations.format("score {call}: {mark}", &[("mark", score.to_string()), ("call", name)]);
        let review = json!({ "mark": score, "text": comment.trim() });
        let request = WriteRequest::send(ops::recording_mark(call), review);
        Plan::Run(UserAction::new(&description, request, None))
    }
}
