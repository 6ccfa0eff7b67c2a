//! Guards against unintended input: a key never acts on a row that has just moved under the cursor, and text meant for
//! another window does not trigger commands.

use std::time::{Duration, Instant};

use crossterm::event::KeyCode;

use super::app::{App, Mode};
use super::keys::{ConsoleKeyAction, find_binding};
use super::target::Target;

/// Time for a user to notice that the selection has changed.
const REACTION_TIME: Duration = Duration::from_secs(1);

/// Letters within this interval of a stray character count as typed text.
const TYPING_INTERVAL: Duration = Duration::from_secs(1);

/// Tracks the selection from before the list last changed, and when an unbound character was last typed.
#[derive(Clone, Debug, Default)]
pub struct InputGuard {
    previous: Option<(Target, Instant)>,
    typed_at: Option<Instant>,
}

impl InputGuard {
    /// Records the previous selection. In a burst of changes, the first one wins.
    pub fn on_selection_moved(&mut self, previous: Option<Target>, now: Instant) {
        if self.intended_target(now).is_none() {
            self.previous = previous.map(|target| (target, now));
        }
    }

    /// The target that the user still believes is selected.
    pub fn intended_target(&self, now: Instant) -> Option<&Target> {
        let (target, at) = self.previous.as_ref()?;
        (now.saturating_duration_since(*at) < REACTION_TIME).then_some(target)
    }

    /// Called after a key press, when the user has seen the current selection.
    pub fn clear_target(&mut self) {
        self.previous = None;
    }
}

impl App {
    /// Whether to ignore the key as accidental typing: either it is an unbound character, or it is a letter or space
    /// typed within a second of an ignored key.
    pub(super) fn is_stray_key(&mut self, code: KeyCode, now: Instant) -> bool {
        let KeyCode::Char(c) = code else {
            self.input_guard.typed_at = None;
            return false;
        };
        let is_bound = match &self.mode {
            Mode::Browse => find_binding(code, self.intended_target(now).map(|target| target.kind)).is_some(),
            // Cancelling does no harm.
            Mode::Confirm(_) | Mode::Bulk(_) if "nN:".contains(c) => return false,
            Mode::Confirm(_) => "yY".contains(c),
            Mode::Bulk(_) => "yYujkgG".contains(c),
            Mode::Page(page) => {
                use ConsoleKeyAction::{Command, Language, Navigate, Quit, Show};
                let action = find_binding(code, None).map(|binding| binding.action);
                matches!(action, Some(Command | Navigate(_) | Language | Quit | Show(_)))
                    || page.keys(self.is_read_only).iter().any(|((_, key), _)| *key == code)
            }
            Mode::Filter | Mode::Help | Mode::Prompt(_) | Mode::Link(_) | Mode::Form(_) | Mode::Credentials(_) => {
                return false;
            }
        };
        let is_recent = |at: Instant| now.saturating_duration_since(at) < TYPING_INTERVAL;
        let is_typing = (c.is_alphabetic() || c == ' ') && self.input_guard.typed_at.is_some_and(is_recent);
        if is_bound && !is_typing {
            return false;
        }
        self.input_guard.typed_at = Some(now);
        if is_typing {
            let text = self.translations().translate("typing detected: wait a second, then press the key again");
            self.show_error(text.to_owned());
        }
        true
    }
}
