//! The operator tools in `strowgerd`.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`setup`] | `init`, `join` and `move`: node file and host checks |
//! | [`backup`] | snapshot and continuous backup, restore, migration and the recording archive |
//! | [`doctor`] | checking the data of a stopped node |
//! | [`recover`] | recovery from quorum loss with one surviving node |
//! | [`repair`] | replacing a damaged store from the peers |
//! | [`demo`] | a three-node cluster on one host |

pub mod backup;
pub mod demo;
pub mod doctor;
pub mod limits;
pub mod recover;
pub mod repair;
pub mod setup;

use strowger_engine::PbxMachine;
use strowger_model::operations::lineage::LogPoint;
use strowger_model::time::TimeMs;
use strowger_state::{NoopWakeSink, SharedState};

/// Creates a state machine for offline use, which wakes no actors, and returns it with its shared state.
fn offline_machine() -> (SharedState, PbxMachine) {
    let state = SharedState::default();
    let machine = PbxMachine::new(state.clone(), Box::new(NoopWakeSink));
    (state, machine)
}

/// See [`LogPoint::unreached_index`]. If this host's clock is behind the point, elapsed time gives no bound, so the
/// index is drawn at random.
fn unreached_index(point: &LogPoint, now: TimeMs) -> u64 {
    point.unreached_index(now).unwrap_or(point.index + rand::random_range(1 << 28..1 << 32))
}
