//! Workforce planning and rehearsal.

mod forecasts;
mod rehearse;
mod rehearse_history;
