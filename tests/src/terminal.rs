//! Runs a program in a pseudo-terminal of a given size, sends it keystrokes and reads the screen.

use std::fs::File;
use std::io::{Read, Write};
use std::process::{Child, Command};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use nix::pty::{Winsize, openpty};

use crate::poll::poll_until;

/// A program in a pseudo-terminal, killed on drop.
pub struct Terminal {
    child: Child,
    input: File,
    screen: Arc<Mutex<vt100::Parser>>,
}

impl Terminal {
    /// Runs `command` on a screen of `rows` by `columns`.
    pub fn start(command: &Command, rows: u16, columns: u16) -> Self {
        let size = Winsize { ws_row: rows, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 };
        let pair = openpty(Some(&size), None).expect("openpty succeeds");
        let slave = File::from(pair.slave);
        let handle = || slave.try_clone().expect("clonable file handle");
        // `setsid --ctty` makes the pty the program's controlling terminal.
        let mut wrapped = Command::new("setsid");
        wrapped.args(["--ctty", "--wait"]).arg(command.get_program()).args(command.get_args());
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => wrapped.env(name, value),
                None => wrapped.env_remove(name),
            };
        }
        let child = wrapped
            .env("TERM", "xterm-256color")
            // This terminal does not answer a query for its background colour.
            .env("COLORFGBG", "15;0")
            .env("LANG", "C.UTF-8")
            .stdin(handle())
            .stdout(handle())
            .stderr(handle())
            .spawn()
            .expect("setsid is installed");
        drop(slave);
        let input = File::from(pair.master);
        let mut output = input.try_clone().expect("clonable file handle");
        let [rows, columns] = [rows, columns].map(|size| size.try_into().expect("a positive size"));
        let screen = Arc::new(Mutex::new(vt100::Parser::new(rows, columns, 0)));
        let parser = Arc::clone(&screen);
        std::thread::spawn(move || {
            let mut chunk = [0u8; 8_192];
            // The read fails once the program has exited and the pty is closed.
            while let Ok(length @ 1..) = output.read(&mut chunk) {
                parser.lock().unwrap_or_else(PoisonError::into_inner).process(&chunk[..length]);
            }
        });
        Self { child, input, screen }
    }

    /// Types text; `\u{1b}` is Esc, `\r` is Enter.
    pub fn send(&mut self, keys: &str) {
        self.input.write_all(keys.as_bytes()).expect("the program's terminal is open");
    }

    /// The screen's text, one line for each row, without trailing blanks.
    pub fn text(&self) -> String {
        let screen = self.screen.lock().unwrap_or_else(PoisonError::into_inner);
        screen.screen().contents()
    }

    /// Waits until the screen's text satisfies `predicate`, and returns it.
    pub fn wait(&self, timeout: Duration, predicate: impl Fn(&str) -> bool) -> Option<String> {
        poll_until(timeout, || Some(self.text()).filter(|text| predicate(text)))
    }

    /// Waits for the program to exit, and returns its exit code.
    pub fn wait_exit(&mut self, timeout: Duration) -> Option<i32> {
        poll_until(timeout, || self.child.try_wait().ok().flatten())?.code()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        if self.child.try_wait().ok().flatten().is_none() {
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_gets_terminal_size_and_input() {
        let mut command = Command::new("sh");
        command.args(["-c", "stty size; tty >/dev/tty && read line && echo \"got $line\""]);
        let mut terminal = Terminal::start(&command, 24, 80);
        let text = terminal.wait(Duration::from_secs(5), |text| text.contains("24 80"));
        assert!(text.is_some(), "{}", terminal.text());
        terminal.send("hello\r");
        let text = terminal.wait(Duration::from_secs(5), |text| text.contains("got hello"));
        assert!(text.is_some(), "{}", terminal.text());
        assert_eq!(terminal.wait_exit(Duration::from_secs(5)), Some(0));
    }
}
