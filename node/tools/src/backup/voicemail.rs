//! Voicemail and greeting audio in a backup. It is always included, because it is small and often the only record of a
//! caller's request. Call recordings are included on request, in the same format.
//!
//! The audio stays encrypted with the key in its row. Files have the same layout as on a node: a chunk starts at each
//! multiple of [`chunk::MAX_BYTES`].

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use strowger_audio::recording::chunk;
use strowger_audio::recording::store::Store;
use strowger_model::ids::RecordingId;

use super::manifest::Manifest;

/// The number of samples restored for each message and greeting.
pub(super) type SampleCounts = BTreeMap<RecordingId, u64>;

/// Restores all voicemail audio in a backup to a node's data directory.
pub(super) fn restore(manifest: &Manifest, from: &Path, data: &Path) -> io::Result<SampleCounts> {
    let store = Store::new(data);
    let mut restored = SampleCounts::new();
    for file in manifest.voicemails() {
        let name = Path::new(&file.path).file_name();
        let id = name.and_then(|name| name.to_str()?.parse::<RecordingId>().ok());
        let id = id.ok_or_else(|| io::Error::other(format!("{} is not a voicemail message", file.path)))?;
        for bytes in std::fs::read(from.join(&file.path))?.chunks(chunk::MAX_BYTES) {
            store.add(id, bytes)?;
        }
        store.sync(id)?;
        let chunks = store.chunks(id).into_iter();
        let samples = chunks.map(|(_, header)| u64::from(header.samples)).sum();
        restored.insert(id, samples);
    }
    Ok(restored)
}

#[cfg(test)]
mod tests {
    use strowger_cluster::online_copy::CopyPosition;

    use super::super::manifest::FileHash;
    use super::*;
    use strowger_platform::secrets::Vault;

    #[test]
    fn restored_message_has_all_chunks() {
        let (backup, data) = (tempfile::tempdir(), tempfile::tempdir());
        let (backup, data) = (backup.expect("temp dir"), data.expect("temp dir"));
        let id = RecordingId(7);
        let vault = Vault::new(|context| blake3::derive_key(context, &[7; 32]));
        let key = vault.open_audio_key(id, &vault.new_audio_key(id));
        let key = key.expect("key decrypts");
        let mut file = chunk::seal(&key, id, 1, 0, &[1; 600]);
        file.resize(chunk::MAX_BYTES, 0);
        file.extend(chunk::seal(&key, id, 2, 300, &[2; 200]));
        let path = format!("messages/{id}");
        std::fs::create_dir(backup.path().join("messages")).expect("writable");
        std::fs::write(backup.path().join(&path), &file).expect("writable");
        let manifest = Manifest {
            format: 1,
            key_id: None,
            lineage: Default::default(),
            cluster: String::new(),
            name: String::new(),
            node: 1,
            position: CopyPosition { term: 1, leader: 1, index: 9 },
            state_hash: String::new(),
            feature_level: 1,
            version: String::new(),
            taken_at: String::new(),
            rows: 0,
            files: vec![FileHash { path, bytes: 0, blake3: String::new() }],
        };
        let restored = restore(&manifest, backup.path(), data.path()).expect("written");
        assert_eq!(restored, SampleCounts::from([(id, 400)]));
        let store = Store::new(data.path());
        let audio = |number| chunk::open(&key, id, &store.read_chunk(id, number)?);
        assert_eq!(audio(0), Some(vec![1; 600]));
        assert_eq!(audio(1), Some(vec![2; 200]));
    }
}
