//! The durable job runner: retries, ordering, circuit breakers and dead letters for all work that leaves the cluster.
//!
//! Each kind of job implements [`Queue`]. See `docs/internals/jobs.md`.

mod attempt;
mod limits;
pub mod metrics;
mod policy;
mod queue;
mod runner;
#[cfg(test)]
mod tests;
mod window;

pub use strowger_model::operations::job::{Job, JobKind};
pub use strowger_platform::external_error::{Failure, Scope};

pub(crate) use self::attempt::wait_stored;
pub use self::attempt::{Attempt, commit};
pub use self::queue::{Batch, Fetch, Outcome, Queue, Spec, Verdict};
pub use self::runner::{run, run_on_leader};
