//! Rules of fax lines.

mod dispatch;
mod stages;
