//! The engine and recorder without threads, on virtual time.
//!
//! Tests run as fast as the CPU allows, and deterministically however busy the machine is. The sockets are real: a
//! round reads whatever was sent before it.

use std::time::Instant;

use crate::engine::Engine;
use crate::error::StartError;
use crate::event::EventReceiver;
use crate::recorder::{ChunkReceiver, Recorder, RecorderWorker};
use crate::types::EngineConfig;
use crate::worker::Worker;

/// An engine with one worker and a recorder, both driven only by [`SimulatedEngine::run`].
///
/// Commands that wait for a worker's reply, such as [`Engine::stats`], therefore time out.
pub struct SimulatedEngine {
    /// Commands execute in the next round.
    pub engine: Engine,
    pub events: EventReceiver,
    pub recorder: Recorder,
    pub chunks: ChunkReceiver,
    worker: Worker,
    recorder_worker: RecorderWorker,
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
        let (recorder, chunks, recorder_worker) = Recorder::assemble(&engine, start);
        Ok(Self { engine, events, recorder, chunks, worker, recorder_worker })
    }

    /// Runs one non-blocking round at `now`, which must be monotonic. A busy engine runs a round every millisecond.
    pub fn run(&mut self, now: Instant) {
        self.worker.step_at(now);
        self.recorder_worker.step_at(now);
    }
}
