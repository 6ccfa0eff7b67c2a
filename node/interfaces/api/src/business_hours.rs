//! Business hours.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// Current state of a business hours schedule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Hours {
    /// The name in the site file.
    pub name: String,
    /// `open` or `closed`.
    pub state: String,
    /// Time of the next state change; `null` if unknown.
    pub next_change_at: Option<Timestamp>,
    /// End of the manual override; `null` if there is none.
    pub overridden_until_at: Option<Timestamp>,
    /// Time zone.
    pub timezone: String,
    /// DIDs that use this schedule.
    pub numbers: Vec<String>,
    /// True if night mode lasts until it is toggled off, instead of until the next opening.
    #[serde(default)]
    pub night_until_toggled: bool,
}

/// Business hours on one day.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HoursDay {
    /// The name in the site file.
    pub name: String,
    /// The day, such as `2027-01-01`.
    pub date: String,
    /// True if holiday hours apply.
    pub holiday: bool,
    /// Time zone.
    pub timezone: String,
    /// Open periods in local time, such as `09:00-12:00`; empty if closed all day.
    pub spans: Vec<String>,
    /// The same in UTC.
    pub times: Vec<HoursTime>,
}

/// An open period.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HoursTime {
    /// Opening time.
    pub from_at: Timestamp,
    /// Closing time.
    pub to_at: Timestamp,
}
