//! A cache of the decoded prompts and music of the active sites.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use strowger_media::Clip;
use strowger_model::ids::BlobId;
use strowger_platform::blobs::BlobSource;
use tokio::sync::Notify;
use tracing::warn;

/// Cache capacity: about four hours of decoded audio. The least recently used clips are evicted, and decoded again on
/// demand.
const CLIPS_BYTES_MAX: usize = 512 << 20;

/// Bytes per cached sample: PCM plus both G.711 encodings.
const SAMPLE_BYTES: usize = 4;

pub struct AudioCache {
    blobs: Arc<dyn BlobSource>,
    clips: RwLock<Clips>,
    bytes_max: usize,
}

#[derive(Default)]
struct Clips {
    entries: HashMap<BlobId, CacheEntry>,
    bytes: usize,
    /// A logical clock for the LRU order, incremented on every access.
    clock: AtomicU64,
    /// Blobs that were accepted as audio but cannot be decoded.
    unreadable: BTreeSet<BlobId>,
}

struct CacheEntry {
    clip: Arc<Clip>,
    /// The value of `Clips::clock` at the last access.
    last_used: AtomicU64,
}

impl CacheEntry {
    fn bytes(&self) -> usize {
        self.clip.pcm().len() * SAMPLE_BYTES
    }
}

impl Clips {
    fn get(&self, id: BlobId) -> Option<Arc<Clip>> {
        let entry = self.entries.get(&id)?;
        let now = self.clock.fetch_add(1, Ordering::Relaxed);
        entry.last_used.store(now, Ordering::Relaxed);
        Some(Arc::clone(&entry.clip))
    }

    fn insert(&mut self, id: BlobId, clip: Arc<Clip>, bytes_max: usize) {
        let last_used = AtomicU64::new(self.clock.fetch_add(1, Ordering::Relaxed));
        let entry = CacheEntry { clip, last_used };
        self.bytes += entry.bytes();
        let replaced = self.entries.insert(id, entry);
        self.bytes -= replaced.map_or(0, |entry| entry.bytes());
        while self.bytes > bytes_max && self.entries.len() > 1 {
            let last_used = |(_, entry): &(&BlobId, &CacheEntry)| entry.last_used.load(Ordering::Relaxed);
            let Some(oldest) = self.entries.iter().min_by_key(last_used).map(|(id, _)| *id) else {
                return;
            };
            let evicted = self.entries.remove(&oldest);
            self.bytes -= evicted.map_or(0, |entry| entry.bytes());
        }
    }
}

impl AudioCache {
    pub fn new(blobs: Arc<dyn BlobSource>) -> Self {
        Self::with_capacity(blobs, CLIPS_BYTES_MAX)
    }

    pub fn with_capacity(blobs: Arc<dyn BlobSource>, bytes_max: usize) -> Self {
        Self { blobs, clips: RwLock::default(), bytes_max }
    }

    /// Notifies one listener when a blob has arrived at this node.
    pub fn blob_arrived(&self) -> Arc<Notify> {
        self.blobs.arrivals()
    }

    /// Caches a clip that has no backing blob, until it is evicted. `id` must not be a real blob's ID.
    pub fn insert(&self, id: BlobId, clip: Arc<Clip>) {
        self.clips.write().insert(id, clip, self.bytes_max);
    }

    /// The decoded audio of a blob; `None` if this node does not have it (yet).
    pub fn clip(&self, id: BlobId) -> Option<Arc<Clip>> {
        {
            let clips = self.clips.read();
            if let Some(clip) = clips.get(id) {
                return Some(clip);
            }
            if clips.unreadable.contains(&id) {
                return None;
            }
        }
        let bytes = self.blobs.blob(id)?;
        match Clip::from_wav(&bytes) {
            Ok(clip) => {
                let clip = Arc::new(clip);
                let mut clips = self.clips.write();
                clips.insert(id, Arc::clone(&clip), self.bytes_max);
                Some(clip)
            }
            Err(reason) => {
                warn!(blob = %id, %reason, "cannot decode stored audio file");
                self.clips.write().unreadable.insert(id);
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn least_recently_used_clips_are_evicted_first() {
        let clip = || Arc::new(Clip::from_pcm(vec![0; 100]));
        let id = |n: u8| BlobId([n; 32]);
        let mut clips = Clips::default();
        let capacity = 3 * 100 * SAMPLE_BYTES;
        for n in 1..=3 {
            clips.insert(id(n), clip(), capacity);
        }
        assert!(clips.get(id(1)).is_some());
        clips.insert(id(3), clip(), capacity);
        clips.insert(id(4), clip(), capacity);
        let cached = [1, 2, 3, 4].map(|n| clips.get(id(n)).is_some());
        assert_eq!(cached, [true, false, true, true]);
        assert_eq!(clips.bytes, capacity);
        clips.insert(id(5), Arc::new(Clip::from_pcm(vec![0; 1_000])), capacity);
        assert_eq!(clips.entries.len(), 1, "an oversized clip evicts all others");
    }
}
