//! Rules of fax lines.

mod dispatch;
