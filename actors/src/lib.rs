//! Supervised actors for calls, agents, queues, trunks and connectors.
//!
//! An actor reads committed rows, computes a plan without side effects, performs the planned effects through a port (a
//! trait), and proposes what it observes. It makes no routing decisions and holds no state that must outlive it.
//!
//! [`placement`] assigns each actor to one node. On that node, [`call_registry`] runs the call actors and [`host`] runs
//! the others; both are woken through [`wake`]. No call waits for an agent, queue or trunk actor.

pub mod agent;
pub mod arrival_limiter;
pub mod call;
pub mod call_limiter;
pub mod call_registry;
pub mod command_client;
pub mod connector;
pub mod context;
pub mod entity;
pub mod hint;
pub mod host;
pub mod limits;
pub mod membership;
mod outbox;
pub mod placement;
pub mod ports;
pub mod probe;
pub mod queue;
mod registry;
pub mod trunk;
pub mod wake;
pub mod wake_dispatcher;
pub mod withdrawal;
