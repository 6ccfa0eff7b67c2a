//! A node's HTTP and WebSocket API, and its metrics.
//!
//! | module | purpose |
//! |---|---|
//! | [`api`] | all API operations |
//! | [`metrics`] | Prometheus metrics |

pub mod api;
pub mod limits;
pub mod metrics;
