//! Checks for recordings and voicemail with missing audio.

use strowger_api::Cluster;

use super::{Check, Outcome, check};

/// Finds audio that no node has any more. Lost voicemail is more severe than a lost recording, because the caller
/// expects a reply.
pub(super) fn check_recording_audio(cluster: &Cluster) -> Check {
    let (calls, messages) = (cluster.recordings_lost, cluster.messages_lost);
    let mut lost = Vec::new();
    if messages > 0 {
        lost.push(format!(
            "{messages} voicemail messages are missing their audio files: find them with `strowger \
             voicemail list`, return the calls and delete the messages"
        ));
    }
    if calls > 0 {
        lost.push(format!(
            "{calls} recordings are missing their audio files: restore the old node's `recordings` \
             directory if you have a copy; otherwise they expire with the retention period"
        ));
    }
    let severity = if messages > 0 { Outcome::Warning } else { Outcome::Note };
    let ok_detail = "no audio files missing".to_owned();
    check("recordings have their sound", &lost, ok_detail).with_severity(severity)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::operations::doctor::tests::cluster;

    #[test]
    fn lost_voicemail_is_more_severe_than_lost_recordings() {
        for (calls, messages, outcome, prefix) in [
            (0, 0, Outcome::Passed, "no audio files missing"),
            (340, 0, Outcome::Note, "340 recordings"),
            (340, 2, Outcome::Warning, "2 voicemail messages"),
        ] {
            let mut cluster = cluster(None);
            (cluster.recordings_lost, cluster.messages_lost) = (calls, messages);
            let result = check_recording_audio(&cluster);
            assert_eq!(result.outcome, outcome, "{calls}, {messages}");
            assert!(result.detail.starts_with(prefix), "{}", result.detail);
        }
    }
}
