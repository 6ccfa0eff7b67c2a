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
            "{messages} voicemail messages have lost their audio: find them with `strowger \
             voicemail list`, return the calls and delete the messages"
        ));
    }
    if calls > 0 {
        lost.push(format!(
            "{calls} recordings have lost their audio: restore the old node's `recordings` \
             directory if you have a copy; otherwise they expire with the retention period"
        ));
    }
    let weight = if messages > 0 { Outcome::Warning } else { Outcome::Note };
    let fine = "no audio files missing".to_owned();
    check("recordings have their sound", &lost, fine).counts_as(weight)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::operations::doctor::tests::cluster;

    #[test]
    fn lost_sound_is_told_and_weighs_more_for_a_message() {
        for (calls, messages, outcome, words) in [
            (0, 0, Outcome::Fine, "no audio files missing"),
            (340, 0, Outcome::Note, "340 recordings"),
            (340, 2, Outcome::Warning, "2 voicemail messages"),
        ] {
            let mut cluster = cluster(None);
            (cluster.recordings_lost, cluster.messages_lost) = (calls, messages);
            let found = check_recording_audio(&cluster);
            assert_eq!(found.outcome, outcome, "{calls}, {messages}");
            assert!(found.detail.starts_with(words), "{}", found.detail);
        }
    }
}
