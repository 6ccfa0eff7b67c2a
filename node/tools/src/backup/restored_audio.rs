//! Rewrites voicemail and recording rows during a restore, to reflect which audio is still playable.

use std::path::Path;

use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::NodeId;
use strowger_model::recording::RecordingRow;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_platform::secrets::{SealKey, Vault};

use super::voicemail::SampleCounts;

/// Tracks which audio was restored and which is missing.
pub(super) struct RestoredAudio {
    /// The node that holds the restored audio.
    node: NodeId,
    messages: SampleCounts,
    /// Call recordings whose audio is missing.
    missing_recordings: u64,
    /// Voicemail messages whose audio is missing.
    missing_messages: u64,
}

impl RestoredAudio {
    /// `messages` is the audio that was restored to `node`.
    pub(super) fn new(node: NodeId, messages: SampleCounts) -> Self {
        Self { node, messages, missing_recordings: 0, missing_messages: 0 }
    }

    /// Rewrites a recording row for the new cluster: its key is re-encrypted, and its only replica is the restored one.
    /// Without the old cluster's key, the audio cannot be played.
    pub(super) fn rewrite_recording(&mut self, vault: &Vault, old: Option<&SealKey>, value: Vec<u8>) -> Vec<u8> {
        let Some(row) = decode_row::<RecordingRow>(&value) else {
            return value;
        };
        let key = old.and_then(|old| vault.reseal_audio_key(old, row.id, &row.key));
        let samples = self.messages.get(&row.id).copied();
        if !row.is_message && row.samples > 0 && samples.is_none() && row.archived().is_none() {
            self.missing_recordings += 1;
        }
        encode_row(&RecordingRow {
            key: key.unwrap_or_default(),
            replicas: samples.map(|_| self.node).into_iter().collect(),
            // A non-zero count without replicas marks the audio as lost.
            samples: samples.unwrap_or(row.samples),
            ..row
        })
    }

    /// Rewrites a voicemail row, flagging it if its audio is lost.
    pub(super) fn rewrite_voicemail(&mut self, value: Vec<u8>) -> Vec<u8> {
        let Some(row) = decode_row::<VoicemailRow>(&value) else {
            return value;
        };
        let is_lost = !self.messages.contains_key(&row.id);
        if row.is_message() && is_lost {
            self.missing_messages += 1;
        }
        encode_row(&VoicemailRow { is_lost, ..row })
    }

    /// Reports missing audio on standard error.
    pub(super) fn report_missing(&self, data: &Path) {
        if self.missing_recordings > 0 {
            eprintln!(
                "the audio of {} call recordings is not in this backup. If you have an old node's \
                 `recordings` directory, copy it into {} before starting this node",
                self.missing_recordings,
                data.join("recordings").display()
            );
        }
        if self.missing_messages > 0 {
            eprintln!(
                "the audio of {} voicemail messages is missing: see `strowger voicemail list`",
                self.missing_messages
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;
    use strowger_model::ids::{CallId, RecordingId, TenantId};
    use strowger_model::time::TimeMs;

    use super::*;

    /// A backup with the audio of message 8, restored to node 3.
    fn restored_audio() -> RestoredAudio {
        RestoredAudio {
            node: NodeId(3),
            messages: SampleCounts::from([(RecordingId(8), 400)]),
            missing_recordings: 0,
            missing_messages: 0,
        }
    }

    #[test]
    fn restored_voicemail_is_flagged_if_audio_is_missing() {
        let vault = Vault::new(|context| blake3::derive_key(context, &[1; 32]));
        let mut audio = restored_audio();
        for (id, has_audio) in [(8, true), (9, false)] {
            let row = json!({
                "id": id, "tenant": "t", "mailbox": "1001", "to": "1001", "customer": null, "call": 1,
                "from": {"number": "1", "display": "", "extension": null, "trunk": null, "e164": null,
                    "hidden": false},
                "left_at": 1, "ended_at": 9, "heard_at": null,
            });
            let row: VoicemailRow = serde_json::from_value(row).expect("a message");
            let restored = audio.rewrite_voicemail(encode_row(&row));
            let restored = decode_row::<VoicemailRow>(&restored).expect("a message");
            assert_eq!(restored.is_lost, !has_audio, "{id}");
            let row = json!({
                "id": id, "call": 1, "tenant": "t", "from": "1", "to": "1001", "queue": null, "agents": [],
                "began_at": 1, "ended_at": 9, "is_held": false, "review": null, "copies": [1, 2],
                "samples": 500, "is_message": true,
            });
            let row: RecordingRow = serde_json::from_value(row).expect("a recording");
            let restored = audio.rewrite_recording(&vault, None, encode_row(&row));
            let restored = decode_row::<RecordingRow>(&restored).expect("a recording");
            let (replicas, samples) =
                if has_audio { (BTreeSet::from([NodeId(3)]), 400) } else { (BTreeSet::new(), 500) };
            assert_eq!((restored.replicas, restored.samples), (replicas, samples), "{id}");
        }
        assert_eq!((audio.missing_recordings, audio.missing_messages), (0, 1));
    }

    #[test]
    fn recordings_decrypt_only_with_the_old_key() {
        let vault = |seed: u8| Vault::new(move |context| blake3::derive_key(context, &[seed; 32]));
        let (old, new) = (vault(1), vault(2));
        let id = RecordingId(7);
        let row = RecordingRow {
            ended_at: Some(TimeMs(9)),
            is_held: true,
            key: old.new_audio_key(id),
            replicas: BTreeSet::from([NodeId(1)]),
            samples: 9,
            ..RecordingRow::empty(id, CallId(1), TenantId::from("acme"), TimeMs(0))
        };
        let key = old.open_audio_key(id, &row.key).expect("key decrypts");
        let sealed = key.seal(b"place", b"sound");
        let restored = |old: Option<&SealKey>| {
            let row = restored_audio().rewrite_recording(&new, old, encode_row(&row));
            let row = decode_row::<RecordingRow>(&row).expect("a recording");
            assert!(row.is_held && row.replicas.is_empty(), "no replica yet");
            assert_eq!(row.samples, 9, "the sample count is preserved");
            let key = new.open_audio_key(id, &row.key)?;
            key.open(b"place", &sealed)
        };
        let old_key = SealKey::parse(&old.export_key()).expect("a key");
        assert_eq!(restored(Some(&old_key)).as_deref(), Some(&b"sound"[..]));
        assert_eq!(restored(None), None);
    }
}
