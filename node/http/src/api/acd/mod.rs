//! ACD: agents, queues, callbacks and workforce planning.

pub mod agents;
pub mod board;
pub mod callbacks;
pub mod loans;
pub mod monitoring;
pub mod outages;
pub mod planning;
pub mod queues;
