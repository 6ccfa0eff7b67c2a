//! Call stages for recordings.

mod replaying;
