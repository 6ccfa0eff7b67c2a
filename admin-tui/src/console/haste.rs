//! Rows that move under the hand: a key never means a row that the user has not seen. And letters of a text
//! that was meant for another window are no keys.

use std::time::{Duration, Instant};

use crossterm::event::KeyCode;

use super::app::{App, Mode};
use super::keys::{ConsoleKeyAction, find_binding};
use super::target::Target;

/// People need so long to see that another row is selected than before.
const REACTION: Duration = Duration::from_secs(1);

/// A letter that follows a letter of a text so soon belongs to the text.
const TYPING: Duration = Duration::from_secs(1);

/// The row that was selected before the list changed, and when a letter of a text was typed last.
#[derive(Clone, Debug, Default)]
pub struct InputGuard {
    before: Option<(Target, Instant)>,
    typed_at: Option<Instant>,
}

impl InputGuard {
    /// Notes the thing that was selected until now. Of several changes in a row the first counts.
    pub fn on_selection_moved(&mut self, before: Option<Target>, now: Instant) {
        if self.intended_target(now).is_none() {
            self.before = before.map(|target| (target, now));
        }
    }

    /// The thing that the user still believes to be selected.
    pub fn intended_target(&self, now: Instant) -> Option<&Target> {
        let (target, at) = self.before.as_ref()?;
        (now.saturating_duration_since(*at) < REACTION).then_some(target)
    }

    /// The user has pressed a key, and sees what is selected now.
    pub fn clear_target(&mut self) {
        self.before = None;
    }
}

impl App {
    /// True for a letter that is no key, or that follows such a letter within a second. It must do nothing.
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
