//! The agent script: digits select the customer's answers, which are stored with the call.

use strowger_api::Action;

use super::super::desk::{ScriptProgress, current_step, script_answers};
use super::{App, Effect, NOTE_AGAIN_MS};

/// The maximum number of script answers that the server stores.
const ANSWERS_MAX: usize = 30;

impl App {
    /// Advances the script and sends all answers so far.
    pub(super) fn advance_script(&mut self, place: usize) -> Vec<Effect> {
        let desk = &self.desk;
        let step = current_step(desk, &self.followed);
        let choice = step.and_then(|step| step.choices.get(place));
        let (Some(choice), Some(call), Some(script)) = (choice, &desk.call, &desk.script) else {
            return Vec::new();
        };
        let mut answers = script_answers(desk, &self.followed).to_vec();
        answers.push(choice.label.clone());
        self.followed = ScriptProgress { call: call.id.to_string(), script: script.name.clone(), answers };
        self.way_due = None;
        vec![Effect::Give(vec![self.way()])]
    }

    /// The command with all answers so far.
    fn way(&self) -> Action {
        let ScriptProgress { call, script, mut answers } = self.followed.clone();
        answers.truncate(ANSWERS_MAX);
        Action::Script { call, script, answers }
    }

    /// Handles the result of a script command. All answers are resent if an older, shorter command may have overtaken
    /// the latest, or if the command was lost in a node failure.
    pub(super) fn script_path_sent(&mut self, given: &Action, is_taken: bool, is_silence: bool, now: i64) {
        if !matches!(given, Action::Script { call, .. } if *call == self.followed.call) {
            return;
        }
        if is_taken && *given != self.way() {
            self.way_due = Some(now);
        } else if is_silence {
            self.way_due = Some(now + NOTE_AGAIN_MS);
        }
    }

    /// Resends the script answers if a retry is due.
    pub(super) fn retry_script_path(&mut self, now: i64) -> Option<Effect> {
        let due = self.way_due.take_if(|due| *due <= now);
        due.map(|_| Effect::Give(vec![self.way()]))
    }
}
