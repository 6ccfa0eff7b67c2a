//! Rules of fax lines.

mod calls;
mod dispatch;
