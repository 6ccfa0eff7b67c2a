//! IVR flows, data dips and TTS.

pub mod flow_test;
pub mod lookups;
pub mod tts;

routes! {
    flow_test => flow_test::flow,
    lookup_test => lookups::test,
    tts_export => tts::preview_audio,
    tts_play => tts::play,
}
