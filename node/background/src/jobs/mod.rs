//! The durable job runner: retries, ordering, circuit breakers and dead letters for all work that leaves the cluster.
//!
//! Each kind of job implements [`Queue`]. Its adapter classifies each error by scope, and the runner applies the
//! retry policy. `docs/internals/extending.md` says how to add a kind.
//!
//! Pending work stays in its *source*: a cursor, a pending row or the outbox. A job holds only ids, so each attempt
//! reads the current rows, and memory does not grow with the backlog.
//!
//! A *job row* is written for an error, a claim, a discard, or an event that leaves the log undelivered. The commit
//! that makes a dead letter also removes the job from its source, or lets a cursor pass it. A retried dead letter runs
//! from its row alone. Below feature level 3 there are no rows, and attempts are counted in memory. Three kinds differ:
//!
//! - The outbox keeps claims, attempts and order in its messages. Its `fetch` claims, and its `settle` gets every
//!   verdict.
//! - Each node has its own queue of archive uploads, and another holder takes over when it fails. The retention sweep
//!   therefore deletes the open rows of a node that is down or removed. A retried dead letter waits for its node until
//!   that is removed.
//! - A case action or summary has only its job row. One commit stores its response and deletes the row, and later reports on it
//!   are refused.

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
