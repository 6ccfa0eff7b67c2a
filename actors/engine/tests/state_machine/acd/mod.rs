//! ACD: queues, agents and callbacks.

mod abandoned;
mod agent_first;
mod answer;
pub(crate) mod callback;
mod callback_hours;
mod devices;
mod dispatch;
mod estimated_wait;
mod fairness;
mod hold;
mod membership;
mod monitoring;
mod outage;
mod queue;
mod queue_pickup;
mod random_days;
mod redial;
pub(crate) mod survey;
mod temporary_assignments;
mod tiers;
mod treatment;
mod unreachable_phones;
