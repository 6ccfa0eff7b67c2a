//! ACD: agents, queues, callbacks and workforce planning.

pub mod board_cache;
pub(crate) mod live;
pub mod planning;
