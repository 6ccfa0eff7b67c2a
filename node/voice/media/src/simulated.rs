//! The engine and the recorder without threads, on a time that a test keeps.
//!
//! Ten minutes of sound pass as fast as the processor allows, and always in the same way, however
//! busy the machine is. All sockets are real: a round finds what was sent to them before it.

use std::time::Instant;

use crate::engine::Engine;
use crate::error::StartError;
use crate::event::EventReceiver;
use crate::recorder::{ChunkReceiver, Recorder, RecorderWorker};
use crate::types::EngineConfig;
use crate::worker::Worker;

/// An engine with one worker and a recorder. Both do nothing but in [`SimulatedEngine::run`].
///
/// So commands that wait for the answer of a worker, such as [`Engine::stats`], get none.
pub struct SimulatedEngine {
    /// Takes commands as always. They are carried out in the next round.
    pub engine: Engine,
    pub events: EventReceiver,
    pub recorder: Recorder,
    pub passages: ChunkReceiver,
    worker: Worker,
    takes: RecorderWorker,
}

impl std::fmt::Debug for SimulatedEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Simulated({:?})", self.engine)
    }
}

impl SimulatedEngine {
    /// An engine whose time begins at `start`.
    pub fn new(config: EngineConfig, start: Instant) -> Result<Self, StartError> {
        let config = EngineConfig { workers: 1, ..config };
        let (engine, events, workers) = Engine::assemble(config, Some(start))?;
        let parts = workers.into_iter().next().ok_or(StartError::Workers(0))?;
        let worker = Worker::simulated(parts, start)?;
        let (recorder, passages, takes) = Recorder::assemble(&engine, start);
        Ok(Self { engine, events, recorder, passages, worker, takes })
    }

    /// Does everything that there is to do at this time, and does not wait. The time never goes
    /// back. A busy engine has a round each millisecond.
    pub fn run(&mut self, now: Instant) {
        self.worker.step_at(now);
        self.takes.step_at(now);
    }
}
