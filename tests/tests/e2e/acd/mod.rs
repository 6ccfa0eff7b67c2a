//! ACD: queues, agents and callbacks.

mod answer_latency;
mod answer_races;
mod callback;
mod missed_offers;
mod queue;
mod redial;
mod shared_agents;
mod treatment;
mod unreachable_phones;
