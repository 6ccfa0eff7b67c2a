//! The operator's tools in `strowgerd`.
//!
//! | module | what it does |
//! |---|---|
//! | [`setup`] | `init`, `join` and `move`: node file, checks of the machine |
//! | [`backup`] | snapshot and continuous backup, restore, migration and the recording archive |
//! | [`doctor`] | examining the data of a stopped node |
//! | [`recover`] | going on with one survivor |
//! | [`repair`] | replacing a damaged store from the peers |
//! | [`demo`] | a three-node cluster on one machine |

pub mod backup;
pub mod demo;
pub mod doctor;
pub mod limits;
pub mod recover;
pub mod repair;
pub mod setup;

use strowger_engine::ExchangeMachine;
use strowger_state::{NoopWakeSink, SharedState};

/// A state machine that wakes no actors, with its state.
fn offline_machine() -> (SharedState, ExchangeMachine) {
    let state = SharedState::default();
    let machine = ExchangeMachine::new(state.clone(), Box::new(NoopWakeSink));
    (state, machine)
}
