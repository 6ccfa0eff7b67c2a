//! The HTTP and WebSocket interface of a node, and its figures for monitoring.
//!
//! | module | what it does |
//! |---|---|
//! | [`api`] | all operations of the interface |
//! | [`metrics`] | figures for Prometheus |

pub mod api;
pub mod limits;
pub mod metrics;
