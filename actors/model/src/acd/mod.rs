//! ACD: queues, agents, skills-based routing and callbacks.

pub mod abandoned;
pub mod agent;
pub mod agent_span;
pub mod assignment;
pub mod callback;
mod calls;
pub mod dispatch;
pub mod estimator;
pub mod explanation;
pub mod last_contact;
pub mod membership;
pub mod monitoring;
pub mod outage;
pub mod saved_position;
pub mod shift;
pub mod skill;
pub mod stages;
pub mod survey;
pub mod wait_reason;
pub mod waiting_line;
pub mod web_callback;
