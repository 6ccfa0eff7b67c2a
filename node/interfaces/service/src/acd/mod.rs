//! ACD: agents, queues, callbacks and workforce planning.

pub mod dashboard_cache;
pub(crate) mod live;
pub mod planning;
