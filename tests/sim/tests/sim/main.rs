//! Integration tests of the simulator.

mod bugs;
mod decisions;
mod seeds;
