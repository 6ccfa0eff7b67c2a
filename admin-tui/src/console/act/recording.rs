//! Marks that supervisors leave on recordings, and links to these.

use crossterm::event::KeyCode;
use serde_json::json;
use strowger_api::ops;

use super::{Deed, Order, Plan};
use crate::console::app::{App, Effect, Mode, Notice};
use crate::console::ask::{Freedom, Question, Then};
use crate::console::target::{Kind, Target};
use crate::console::views::thing_name;
use crate::error::{self, Failure};
use crate::text;

impl App {
    /// Asks for the mark on the recording of a call that is over.
    pub(super) fn plan_to_mark(&self, call: &Target) -> Plan {
        let who = thing_name(&self.model, call);
        let text = self.words().fill(
            "score {call}: 1 to 5, then a comment",
            &[("call", who.as_str())],
        );
        let then = Then::Mark(call.id.clone());
        Plan::Ask(Question::new(text, then, Vec::new(), Freedom::Text))
    }

    /// Adds a finished call to the review list.
    pub(super) fn plan_review(&self, call: &Target) -> Plan {
        let who = thing_name(&self.model, call);
        let what = self
            .words()
            .fill("add {call} to the review list", &[("call", who.as_str())]);
        Plan::Now(Deed {
            what: text::clean(&what).into_owned(),
            order: Order::send(ops::review_add(), json!({ "contact": call.id })),
            back: None,
        })
    }

    /// The exchange has made a link, or says why not. It gets to the clipboard in any case: the user may be busy
    /// with something else by now.
    pub(in crate::console) fn linked(&mut self, made: Result<String, Failure>) -> Vec<Effect> {
        match made {
            Ok(link) => {
                if self.mode == Mode::Browse {
                    self.mode = Mode::Link(link.clone());
                }
                vec![Effect::Copy(link)]
            }
            Err(failure) => {
                let text = error::sentence(&failure.problem());
                self.notice = Some(Notice { text, is_bad: true });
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

    /// Plans to leave the mark with which an answer begins, and the sentence behind it.
    pub(super) fn mark(&self, call: &str, answer: &str) -> Plan {
        let words = self.words();
        let mut letters = answer.trim().chars();
        let mark = letters.next().and_then(|letter| letter.to_digit(10));
        let sentence = letters.as_str();
        let is_longer = sentence.starts_with(|letter: char| letter.is_ascii_digit());
        let mark = mark.filter(|mark| (1..=5).contains(mark) && !is_longer);
        let Some(mark) = mark else {
            let why = words.say("start with a score from 1 to 5");
            return Plan::No(why.to_owned());
        };
        let who = thing_name(&self.model, &Target::new(Kind::Talk, call));
        let shown = mark.to_string();
        let what = words.fill(
            "score {call}: {mark}",
            &[("mark", shown.as_str()), ("call", who.as_str())],
        );
        let review = json!({ "mark": mark, "text": sentence.trim() });
        Plan::Now(Deed {
            what: text::clean(&what).into_owned(),
            order: Order::send(ops::recording_mark(call), review),
            back: None,
        })
    }
}
