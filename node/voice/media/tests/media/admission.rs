//! Admission of calls by media CPU load.

use std::time::Instant;

use strowger_media::{EngineConfig, MediaWorkload, SimulatedEngine};

#[test]
fn burst_of_transcoded_calls_leaves_room_for_relayed_ones() {
    let simulated = SimulatedEngine::new(EngineConfig::default(), Instant::now()).expect("starts");
    let admitted = |work| (0..200).filter(|_| simulated.engine.admit(work)).count();
    assert_eq!(admitted(MediaWorkload::Transcoding), 30);
    assert_eq!(admitted(MediaWorkload::Relay), 200);
}
