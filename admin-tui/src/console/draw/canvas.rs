//! The drawing surface: text, styles and clickable areas.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::widgets::{Clear, Widget};

use super::Theme;
use crate::console::mouse::{ClickAction, HitArea};
use crate::text;

pub struct Canvas<'b> {
    buf: &'b mut Buffer,
    pub theme: Theme,
    /// Clickable areas, topmost last.
    pub hit_areas: Vec<HitArea>,
}

/// Row `y` of an area.
pub fn line(area: Rect, y: u16) -> Rect {
    Rect { y: area.y.saturating_add(y), height: 1, ..area }.intersection(area)
}

/// The area below its first `lines` rows.
pub fn below(area: Rect, lines: u16) -> Rect {
    let lines = lines.min(area.height);
    Rect { y: area.y + lines, height: area.height - lines, ..area }
}

/// The `width` columns of an area, starting at `x`.
pub fn strip(area: Rect, x: u16, width: u16) -> Rect {
    Rect { x: area.x + x, width, ..area }
}

impl<'b> Canvas<'b> {
    pub fn new(buf: &'b mut Buffer, theme: Theme) -> Self {
        Self { buf, theme, hit_areas: Vec::new() }
    }

    /// Whether the screen has at least this many columns.
    pub fn is_wide(&self, columns: u16) -> bool {
        self.buf.area.width >= columns
    }

    /// Writes text at (`x`, `y`) of `area`, cut at the edge. Returns the column after it.
    pub fn put(&mut self, area: Rect, (x, y): (u16, u16), text: &str, style: Style) -> u16 {
        if x >= area.width || y >= area.height {
            return x;
        }
        let space = usize::from(area.width - x);
        let fitted = if text::width(text) > space { text::fit(text, space) } else { text.to_owned() };
        let position = (area.x + x, area.y + y);
        let (after, _) = self.buf.set_stringn(position.0, position.1, fitted, space, style);
        after - area.x
    }

    /// Like `put`, for clickable text.
    pub fn put_clickable(
        &mut self,
        area: Rect,
        (x, y): (u16, u16),
        (text, style): (&str, Style),
        hit: ClickAction,
    ) -> u16 {
        let after = self.put(area, (x, y), text, style);
        self.add_hit_area(strip(line(area, y), x, after.saturating_sub(x)), hit);
        after
    }

    pub fn add_hit_area(&mut self, area: Rect, hit: ClickAction) {
        if !area.is_empty() {
            self.hit_areas.push(HitArea { area, hit });
        }
    }

    pub fn style(&mut self, area: Rect, style: Style) {
        self.buf.set_style(area, style);
    }

    pub fn clear(&mut self, area: Rect) {
        Clear.render(area, self.buf);
    }
}
