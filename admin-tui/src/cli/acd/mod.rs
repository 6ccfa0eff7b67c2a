//! ACD: agents, queues, callbacks and workforce planning.

pub mod agent;
pub mod callback;
pub mod outage;
pub mod planning;
pub mod queue;
pub mod queue_log;
