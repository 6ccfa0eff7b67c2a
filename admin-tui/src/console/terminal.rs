//! Sets up the terminal for the console, and restores it at the end, on a signal and on a panic.

use std::io::{self, Stdout, Write};
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use crossterm::clipboard::CopyToClipboard;
use crossterm::cursor::Show;
use crossterm::event::{DisableBracketedPaste, DisableMouseCapture, EnableBracketedPaste, EnableMouseCapture};
use crossterm::execute;
use crossterm::terminal::{EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode};
use ratatui::Terminal;
use ratatui::backend::CrosstermBackend;

static IS_ACTIVE: AtomicBool = AtomicBool::new(false);
static PANIC_HOOK: Once = Once::new();

/// The terminal while the console uses it. Dropping this restores it.
pub struct Screen {
    pub terminal: Terminal<CrosstermBackend<Stdout>>,
}

impl Screen {
    /// Sets up the terminal. Without mouse capture, the terminal's own text selection works.
    pub fn enter(with_mouse: bool) -> io::Result<Self> {
        PANIC_HOOK.call_once(|| {
            let previous_hook = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                restore();
                previous_hook(panic);
            }));
        });
        enable_raw_mode()?;
        IS_ACTIVE.store(true, Ordering::SeqCst);
        // Bracketed paste distinguishes pasted text from keys, so that it is not read as
        // commands.
        execute!(io::stdout(), EnterAlternateScreen, EnableBracketedPaste).inspect_err(|_| restore())?;
        if with_mouse {
            execute!(io::stdout(), EnableMouseCapture).inspect_err(|_| restore())?;
        }
        let terminal = Terminal::new(CrosstermBackend::new(io::stdout())).inspect_err(|_| restore())?;
        Ok(Self { terminal })
    }

    pub fn ring_bell(&mut self) -> io::Result<()> {
        execute!(io::stdout(), crossterm::style::Print('\x07'))
    }

    /// Copies text to the user's local clipboard (OSC 52). Some terminals silently ignore this.
    pub fn copy_to_clipboard(&mut self, text: &str) -> io::Result<()> {
        execute!(io::stdout(), CopyToClipboard::to_clipboard_from(text))
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        restore();
    }
}

/// Undoes the changes of [`Screen::enter`], once. Errors are ignored: the terminal may be gone.
fn restore() {
    if IS_ACTIVE.swap(false, Ordering::SeqCst) {
        let mut out = io::stdout();
        let _ = execute!(out, DisableMouseCapture, DisableBracketedPaste, LeaveAlternateScreen, Show);
        let _ = disable_raw_mode();
        let _ = out.flush();
    }
}
