//! ACD: the rules that `apply` runs.

pub(crate) mod abandoned;
pub(crate) mod agent_transfer;
pub(crate) mod agents;
pub(crate) mod assign;
pub(crate) mod callback;
pub(crate) mod callback_cancel;
pub(crate) mod callback_start;
pub(crate) mod loans;
pub(crate) mod long_hold;
mod manual_wrap_up;
pub mod monitoring;
pub(crate) mod offer;
pub(crate) mod outage;
pub mod queue_order;
pub(crate) mod queue_pickup;
pub(crate) mod queued_extensions;
pub(crate) mod queued_guests;
pub(crate) mod queues;
mod receivers;
pub(crate) mod redial;
mod route_wait;
pub(crate) mod shifts;
pub(crate) mod silent_guests;
pub(crate) mod survey;
pub(crate) mod tiers;
pub mod treatment;
pub(crate) mod web_callback;
