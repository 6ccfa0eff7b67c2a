//! Colours, and text styles that replace them when `NO_COLOR` is set. No information is shown by
//! colour alone.

use ratatui::style::{Color, Modifier, Style};

use crate::console::grid::Tone;

#[derive(Clone, Copy, Debug)]
pub struct Theme {
    color: bool,
}

impl Theme {
    pub fn new(color: bool) -> Self {
        Self { color }
    }

    /// Disables colour if `NO_COLOR` is set and non-empty.
    pub fn from_env() -> Self {
        Self::new(std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()))
    }

    fn fg(self, color: Color) -> Style {
        if self.color { Style::new().fg(color) } else { Style::new() }
    }

    pub fn title(self) -> Style {
        let style = Style::new().add_modifier(Modifier::BOLD);
        if self.color { style.fg(Color::White).bg(Color::Blue) } else { style.add_modifier(Modifier::REVERSED) }
    }

    pub fn selected(self) -> Style {
        Style::new().add_modifier(Modifier::REVERSED)
    }

    pub fn heading(self) -> Style {
        self.fg(Color::Cyan).add_modifier(Modifier::BOLD)
    }

    /// Emphasised text.
    pub fn strong(self) -> Style {
        Style::new().add_modifier(Modifier::BOLD)
    }

    /// Keys on the key bar.
    pub fn key(self) -> Style {
        self.fg(Color::Cyan).add_modifier(Modifier::BOLD)
    }

    /// A modal popup.
    pub fn popup(self) -> Style {
        self.fg(Color::Yellow).add_modifier(Modifier::BOLD)
    }

    /// A critical state or stale data.
    pub fn alarm(self) -> Style {
        self.badge(Color::White, Color::Red)
    }

    /// A warning in the title line.
    pub fn warning(self) -> Style {
        self.badge(Color::Black, Color::Yellow)
    }

    /// Sets both colours explicitly, because reverse video would make the title bar's blue background the text colour.
    fn badge(self, text: Color, background: Color) -> Style {
        if self.color { Style::new().fg(text).bg(background) } else { self.title() }
    }

    /// The style of a cell with this tone.
    pub fn tone(self, tone: Tone) -> Style {
        match tone {
            Tone::Plain => Style::new(),
            Tone::Good => self.fg(Color::Green),
            Tone::Warn => self.fg(Color::Yellow),
            Tone::Bad => self.fg(Color::Red).add_modifier(Modifier::BOLD),
            Tone::Dim => Style::new().add_modifier(Modifier::DIM),
        }
    }
}
