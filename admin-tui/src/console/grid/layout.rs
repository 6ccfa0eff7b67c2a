//! Column widths, and truncation that keeps names distinct.

use std::collections::HashSet;

use super::Grid;
use crate::console::target::TargetKind;
use crate::text;

/// Headings of the columns whose values must stay distinguishable when truncated.
const NAME_COLUMNS: [&str; 11] =
    ["QUEUE", "AGENT", "TEAM", "CAMPAIGN", "TRUNK", "MAILBOX", "NAME", "ID", "TARGET", "ENTITY", "TO"];

/// With more names, trying every position of the ellipsis would delay the redraw.
const SEARCHED_NAMES_MAX: usize = 500;

/// Sizes of the columns that fit in the available width.
#[derive(Clone, Debug)]
pub struct Layout {
    pub widths: Vec<usize>,
    /// Per column, the width kept after the ellipsis; see [`text::fit_middle`].
    pub tails: Vec<usize>,
}

impl Grid {
    /// Fits the columns into `space`, two spaces apart. Each gets its minimum width, dropping columns from the right;
    /// the remainder goes to those that need more, priority columns first. This reads every row, so the result is
    /// cached.
    pub fn layout(&self, space: usize) -> Layout {
        match self.layout.get_or_init(|| (space, self.measure(space))) {
            (cached, layout) if *cached == space => layout.clone(),
            _ => self.measure(space),
        }
    }

    fn measure(&self, space: usize) -> Layout {
        let (mut widths, mut needs, mut names) = (Vec::new(), Vec::new(), Vec::new());
        let mut used = 0;
        for (index, (column, head)) in self.columns.iter().zip(&self.heads).enumerate() {
            let cells = self.rows.iter().filter_map(|row| row.cells.get(index));
            let texts = cells.map(|cell| cell.text.as_str());
            let need = texts.clone().map(text::width).max().unwrap_or(0);
            let mut least = column.min.max(text::width(head));
            if index == 0 && column.head == "QUEUE" {
                // Queue names tend to share a client prefix.
                least = least.max(need.min(space * 3 / 10));
            }
            let is_name = NAME_COLUMNS.contains(&column.head) || NAME_COLUMNS.contains(&head.as_str());
            let long: HashSet<&str> = texts.filter(|name| is_name && text::width(name) > least).collect();
            let gap = if index == 0 { 0 } else { 2 };
            least = (least..=space / 2).find(|width| distinct_tail(&long, *width).is_some()).unwrap_or(least);
            if used + gap + least > space {
                break;
            }
            used += gap + least;
            widths.push(least);
            needs.push(need);
            names.push(long);
        }
        used -= self.reclaim_padding(&mut widths, &needs, space - used);
        for is_first in [true, false] {
            loop {
                let before = used;
                for ((column, width), need) in self.columns.iter().zip(&mut widths).zip(&needs) {
                    if *width < *need && used < space && (column.is_vital || !is_first) {
                        *width += 1;
                        used += 1;
                    }
                }
                if used == before {
                    break;
                }
            }
        }
        let tails =
            names.iter().zip(&widths).map(|(names, width)| distinct_tail(names, *width).unwrap_or(width / 2)).collect();
        Layout { widths, tails }
    }

    /// Narrows the columns of a generic list to their content if `spare` cannot prevent truncation, and returns the
    /// width gained. Other views keep their minimums, so that live values do not shift the columns.
    fn reclaim_padding(&self, widths: &mut [usize], needs: &[usize], spare: usize) -> usize {
        let is_generic = self.rows.first().is_some_and(|row| row.target.kind == TargetKind::Resource);
        let lacking: usize = needs.iter().zip(widths.iter()).map(|(need, width)| need.saturating_sub(*width)).sum();
        if !is_generic || lacking <= spare {
            return 0;
        }
        let mut gained = 0;
        for ((width, need), head) in widths.iter_mut().zip(needs).zip(&self.heads) {
            let padding = width.saturating_sub(text::width(head).max(*need));
            *width -= padding;
            gained += padding;
        }
        gained
    }
}

/// A tail length that keeps `names` distinct in `width` columns: none if possible, otherwise preferably half.
fn distinct_tail(names: &HashSet<&str>, width: usize) -> Option<usize> {
    [0, width / 2].into_iter().chain((1..width).filter(|_| names.len() <= SEARCHED_NAMES_MAX)).find(|tail| {
        let mut seen = HashSet::new();
        names.iter().all(|name| text::width(name) <= width || seen.insert(text::ends(name, width, *tail)))
    })
}
