//! Workforce planning and rehearsal.

mod follow_shifts;
mod forecasts;
mod rehearse;
mod rehearse_history;
