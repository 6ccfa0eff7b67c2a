//! Recording scores, reviews and links.

use crossterm::event::KeyCode;
use serde_json::json;
use strowger_api::ops;

use super::{Plan, UserAction, WriteRequest};
use crate::console::app::{App, Effect, Mode};
use crate::console::ask::{InputPrompt, PromptPurpose};
use crate::console::target::{Target, TargetKind};
use crate::console::views::target_name;
use crate::console::words::english;
use crate::error::Failure;

impl App {
    /// Prompts for a score for a finished call's recording.
    pub(super) fn plan_rating_prompt(&self, call: &Target) -> Plan {
        let with = self.formatter("call", call);
        let text = with("score {call}: 1 to 5, then a comment");
        let then = PromptPurpose::Mark(call.id.clone());
        Plan::Ask(InputPrompt::free_text(text, then))
    }

    /// Adds a finished call to the review list.
    pub(super) fn plan_review(&self, call: &Target) -> Plan {
        let with = self.formatter("call", call);
        let order = WriteRequest::send(ops::review_add(), json!({ "contact": call.id }));
        Plan::Now(UserAction::new(&with("add {call} to the review list"), order, None))
    }

    /// Handles the result of creating a link. It is always copied to the clipboard, since the user may have moved on.
    pub(in crate::console) fn on_link_created(&mut self, made: Result<String, Failure>) -> Vec<Effect> {
        match made {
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
    pub(in crate::console) fn link_key(&mut self, code: KeyCode) -> Vec<Effect> {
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
        let words = self.translations();
        let mut letters = answer.trim().chars();
        let mark = letters.next().and_then(|letter| letter.to_digit(10));
        let sentence = letters.as_str();
        let is_longer = sentence.starts_with(|letter: char| letter.is_ascii_digit());
        let mark = mark.filter(|mark| (1..=5).contains(mark) && !is_longer);
        let Some(mark) = mark else {
            return self.refuse(english("start with a score from 1 to 5"));
        };
        let who = target_name(&self.model, &Target::new(TargetKind::Talk, call));
        let what = words.format("score {call}: {mark}", &[("mark", mark.to_string()), ("call", who)]);
        let review = json!({ "mark": mark, "text": sentence.trim() });
        let order = WriteRequest::send(ops::recording_mark(call), review);
        Plan::Now(UserAction::new(&what, order, None))
    }
}
