//! The agent script: digits select the customer's answers, which are stored with the call.

use strowger_api::Action;

use super::super::desk_stage::{ScriptProgress, current_step, script_answers};
use super::{App, Effect, RETRY_DELAY_MS};

/// The maximum number of script answers that the server stores.
const ANSWERS_MAX: usize = 30;

impl App {
    /// Advances the script and sends all answers so far.
    pub(super) fn advance_script(&mut self, index: usize) -> Vec<Effect> {
        let desk = &self.desk;
        let step = current_step(desk, &self.script_progress);
        let choice = step.and_then(|step| step.choices.get(index));
        let (Some(choice), Some(call), Some(script)) = (choice, &desk.call, &desk.script) else {
            return Vec::new();
        };
        let mut answers = script_answers(desk, &self.script_progress).to_vec();
        answers.push(choice.label.clone());
        self.script_progress = ScriptProgress { call: call.id.to_string(), script: script.name.clone(), answers };
        self.script_retry_at = None;
        vec![Effect::SendCommands(vec![self.script_action()])]
    }

    /// The command with all answers so far.
    fn script_action(&self) -> Action {
        let ScriptProgress { call, script, mut answers } = self.script_progress.clone();
        answers.truncate(ANSWERS_MAX);
        Action::Script { call, script, answers }
    }

    /// Handles the result of a script command. All answers are resent if an older, shorter command may have overtaken
    /// the latest, or if the command was lost in a node failure.
    pub(super) fn on_script_response(&mut self, action: &Action, is_accepted: bool, is_unreachable: bool, now: i64) {
        if !matches!(action, Action::Script { call, .. } if *call == self.script_progress.call) {
            return;
        }
        if is_accepted && *action != self.script_action() {
            self.script_retry_at = Some(now);
        } else if is_unreachable {
            self.script_retry_at = Some(now + RETRY_DELAY_MS);
        }
    }

    /// Resends the script answers if a retry is due.
    pub(super) fn retry_script_answers(&mut self, now: i64) -> Option<Effect> {
        let due = self.script_retry_at.take_if(|due| *due <= now);
        due.map(|_| Effect::SendCommands(vec![self.script_action()]))
    }
}
