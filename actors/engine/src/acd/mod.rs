//! ACD state transitions.

mod abandoned;
mod agent_transfer;
mod agents;
mod assign;
mod callback;
mod callback_cancel;
mod callback_start;
mod long_hold;
mod manual_wrap_up;
mod membership;
mod monitoring;
pub(crate) mod offer;
mod outage;
mod queue_login;
mod queue_pickup;
mod queued_guests;
mod queues;
mod redial;
mod secondary_agents;
mod shifts;
mod silent_guests;
mod stages;
mod survey;
mod temporary_assignments;
mod tiers;
mod web_callback;
