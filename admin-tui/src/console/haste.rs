//! Guards against unintended input: a key never acts on a row that has just moved under the cursor, and text meant for
//! another window does not trigger commands.

use std::time::{Duration, Instant};

use crossterm::event::KeyCode;

use super::app::{App, Mode};
use super::keys::{ConsoleKeyAction, find_binding};
use super::target::Target;

/// Time for a user to notice that the selection has changed.
const REACTION: Duration = Duration::from_secs(1);

/// Letters within this interval of a stray character count as typed text.
const TYPING: Duration = Duration::from_secs(1);

/// The selection before the list last changed, and the time of the last stray character.
#[derive(Clone, Debug, Default)]
pub struct InputGuard {
    before: Option<(Target, Instant)>,
    typed_at: Option<Instant>,
}

impl InputGuard {
    /// Records the previous selection. In a burst of changes, the first one wins.
    pub fn on_selection_moved(&mut self, before: Option<Target>, now: Instant) {
        if self.intended_target(now).is_none() {
            self.before = before.map(|target| (target, now));
        }
    }

    /// The target that the user still believes is selected.
    pub fn intended_target(&self, now: Instant) -> Option<&Target> {
        let (target, at) = self.before.as_ref()?;
        (now.saturating_duration_since(*at) < REACTION).then_some(target)
    }

    /// Called after a key press, when the user has seen the current selection.
    pub fn clear_target(&mut self) {
        self.before = None;
    }
}

impl App {
    /// True if the key must be ignored: an unbound character, or a letter within a second of a stray one.
    pub(super) fn is_stray_key(&mut self, code: KeyCode, now: Instant) -> bool {
        let KeyCode::Char(letter) = code else {
            self.haste.typed_at = None;
            return false;
        };
        let is_key = match &self.mode {
            Mode::Browse => find_binding(code, self.intended_target(now).map(|target| target.kind)).is_some(),
            // Cancelling does no harm.
            Mode::Confirm(_) | Mode::Bulk(_) if "nN:".contains(letter) => return false,
            Mode::Confirm(_) => "yY".contains(letter),
            Mode::Bulk(_) => "yYujkgG".contains(letter),
            Mode::Page(page) => {
                use ConsoleKeyAction::{Command, Go, Language, Quit, Show};
                let act = find_binding(code, None).map(|binding| binding.act);
                matches!(act, Some(Command | Go(_) | Language | Quit | Show(_)))
                    || page.keys(self.is_read_only).iter().any(|((_, key), _)| *key == code)
            }
            Mode::Filter | Mode::Help | Mode::Ask(_) | Mode::Link(_) | Mode::Form(_) | Mode::Credentials(_) => {
                return false;
            }
        };
        let is_soon = |at: Instant| now.saturating_duration_since(at) < TYPING;
        let is_text = (letter.is_alphabetic() || letter == ' ') && self.haste.typed_at.is_some_and(is_soon);
        if is_key && !is_text {
            return false;
        }
        self.haste.typed_at = Some(now);
        if is_text {
            let text = self.translations().translate("typing detected: wait a second, then press the key again");
            self.show_error(text.to_owned());
        }
        true
    }
}
